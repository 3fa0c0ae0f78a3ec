/* The words of tn_group_current(): what a reader may conclude from them (latest.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>

#include "node/replica/apply/latest.h"

static void R7_state_is_the_latest_when_the_slot_is_executed(void **state)
{
    struct tn__latest latest = {0};
    (void)state;
    assert_int_equal(tn__latest_until(&latest, 100), 0);
    tn__latest_publish(&latest, 50, 7);
    assert_int_equal(tn__latest_until(&latest, 6), 0);
    assert_int_equal(tn__latest_until(&latest, 7), 50);
    tn__latest_publish(&latest, 50, 8);
    assert_int_equal(tn__latest_until(&latest, 7), 0);
    tn__latest_publish(&latest, 0, 0);
    assert_int_equal(tn__latest_until(&latest, 100), 0);
}

static void the_loop_learns_that_the_state_is_read(void **state)
{
    struct tn__latest latest = {0};
    (void)state;
    assert_false(tn__latest_was_read(&latest));
    (void)tn__latest_until(&latest, 1);
    assert_true(tn__latest_was_read(&latest));
    assert_false(tn__latest_was_read(&latest));
}

#define ROUNDS 200000U

/* Each pair of words has until == 2 * slot. */
static void *publish_pairs(void *argument)
{
    for (uint64_t slot = 1; slot <= ROUNDS; slot++) {
        tn__latest_publish(argument, 2 * slot, slot);
    }
    return NULL;
}

static void a_reader_never_sees_words_that_do_not_belong_together(void **state)
{
    struct tn__latest latest = {0};
    pthread_t writer;
    (void)state;
    assert_int_equal(pthread_create(&writer, NULL, publish_pairs, &latest), 0);
    tn_time last = 0;
    while (last < 2 * (tn_time)ROUNDS) {
        uint64_t executed = last / 2 + 3; /* enough for few of the pairs to come */
        tn_time until = tn__latest_until(&latest, executed);
        assert_true(until <= 2 * executed);
        last = until != 0 ? until : last + 2;
    }
    assert_int_equal(pthread_join(writer, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(R7_state_is_the_latest_when_the_slot_is_executed),
        cmocka_unit_test(the_loop_learns_that_the_state_is_read),
        cmocka_unit_test(a_reader_never_sees_words_that_do_not_belong_together),
    };
    return cmocka_run_group_tests_name("latest", tests, NULL, NULL);
}
