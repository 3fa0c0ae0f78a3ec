/* The refusal of a witness below feature level 3 names the member that holds the level back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/replica/peers/level_wait.h"

/* What member a answers. `b` and `c` are the levels that these know; 0: not connected. */
static void expect(uint8_t b, uint8_t c, tn_member_set leaving, const char *ending)
{
    const struct tn__roster roster = {
        .version = 1, .count = 3, .ids = {1, 2, 3}, .names = {"a", "b", "c"}, .leaving = leaving};
    const struct tn__levels levels = {.peers = {[1] = {.known = b}, [2] = {.known = c}}};
    char why[TN_WHY_BYTES_MAX + 1];
    tn__level_wait_explain(&levels, &roster, 0, why, sizeof(why));
    assert_true(strlen(why) > strlen(ending));
    assert_string_equal(why + strlen(why) - strlen(ending), ending);
}

static void Z6_the_refusal_names_a_step_that_is_still_to_be_done(void **state)
{
    (void)state;
    expect(4, 0, 0, "tenure members remove c");
    expect(0, 3, 0, "tenure members remove b");
    expect(2, 0, 0, "upgrade member b first");
    expect(4, 0, 1U << 2, "see tenure status");
    expect(3, 4, 0, "see tenure status");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(Z6_the_refusal_names_a_step_that_is_still_to_be_done),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
