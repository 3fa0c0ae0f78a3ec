/* Uses the library as a program of version 0.1.0 does: by plain symbols, without the current
 * headers. tests/install has complete programs of that version. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

const char *tn_version(void);

/* Such programs compare the result with the version string in their own header. */
static void the_version_is_that_of_their_headers(void **state)
{
    (void)state;
    assert_string_equal(tn_version(), "0.1.0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_version_is_that_of_their_headers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
