/* One adopter or owner of a lock, and the single answers that decide its next step (H10 to H15). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/node_base/lease_flags.h"
#include "paxos/lease/lease_locks.h"
#include "support/lease_bench.h"

#define TAG 77U

static void acquire(struct bench *bench, uint64_t tag, bool adopts)
{
    struct tn_request request = {
        .kind = TN_REQUEST_ACQUIRE, .name = "x", .name_bytes = 1, .turn = TN_TURN_WAIT};
    tn__request_set_tag(&request, tag);
    if (adopts) {
        tn__request_set_adopts(&request);
    }
    submit_request(bench, request);
}

static struct bench *using_tags(void)
{
    struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
    tn__lease_use_tags(bench->lease);
    return bench;
}

static void H12_a_lock_has_ended_only_if_the_same_majority_lacks_its_tag_twice(void **state)
{
    (void)state;
    for (uint64_t tag = 0; tag <= TAG; tag += TAG) {
        struct bench *bench = using_tags();
        acquire(bench, TAG, true);
        struct tn_ballot attempt = step_attempt(bench);
        assert_null(hear(bench, 2, PROMISE, attempt));
        assert_null(hear(bench, 3, PROMISE, ballot(0, 1)));
        assert_int_equal(hear(bench, 3, PROMISE, attempt)->to, 2 | 4);
        assert_null(hear(bench, 2, PROMISE, attempt, .flags = TN__MESSAGE_CONFIRMS));
        hear(bench, 1, PROMISE, attempt, .flags = TN__MESSAGE_CONFIRMS); /* it was not asked */
        assert_counted(bench, late);
        hear(bench, 3, PROMISE, attempt); /* a copy from the first round */
        assert_counted(bench, late);
        hear(bench, 3, PROMISE, attempt, .flags = TN__MESSAGE_CONFIRMS, .token = tag);
        assert_int_equal(step_notice(bench, TN_NOTICE_FAILED)->reason == TN__REASON_GONE, tag == 0);
        end(bench);
    }
}

static void H12_a_repeated_request_leaves_an_adoption_alone_and_another_tag_ends_it(void **state)
{
    (void)state;
    struct bench *bench = using_tags();
    acquire(bench, TAG, true);
    assert_int_equal(step_sent(bench, TN_MESSAGE_PREPARE)->flags, TN__MESSAGE_ADOPTS);
    acquire(bench, TAG, true);
    assert_attempts(bench, false);
    acquire(bench, TAG, false);
    assert_attempts(bench, false);
    acquire(bench, TAG + 1, false);
    assert_attempts(bench, true);
    assert_int_equal(step_sent(bench, TN_MESSAGE_PREPARE)->flags, 0);
    end(bench);
}

static void H14_only_the_owner_of_a_lock_that_has_not_let_go_is_displaced(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 4; i++) { /* a lock, no lock, a delayed release, no tags in use */
        struct bench *bench = settled(8, TN_OBSERVE_ONLINE);
        (i == 3 ? tn__lease_read_tags : tn__lease_use_tags)(bench->lease);
        acquire(bench, i == 1 ? 0 : TAG, false);
        grant_attempt(bench);
        if (i == 2) {
            request_x(bench, RELEASE, .not_before = bench->now + TN_SECOND);
        }
        hear(bench, 2, LEARN, ballot(9, 2), .remaining = D_P);
        assert_int_equal(step_notice(bench, TN_NOTICE_LOST) != NULL, i == 0);
        assert_null(step_sent(bench, TN_MESSAGE_RELEASE));
        end(bench);
    }
}

static void H14_a_waiter_does_not_wait_for_an_owner_that_an_adopter_has_displaced(void **state)
{
    (void)state;
    for (uint32_t has_voted = 0; has_voted <= 1; has_voted++) {
        struct bench *bench = using_tags();
        if (has_voted) {
            hear(bench, 2, ACCEPT, ballot(5, 2), .token = TAG);
        } else {
            hear(bench, 2, LEARN, ballot(5, 2), .remaining = D_P);
        }
        acquire(bench, TAG + 1, false);
        hear(bench, 3, ACCEPT, ballot(6, 3), .token = TAG, .flags = TN__MESSAGE_ADOPTS);
        assert_attempts(bench, false);
        hear(bench, 3, LEARN, ballot(6, 3), .remaining = D_P);
        hear(bench, 3, RELEASE, ballot(6, 3));
        assert_attempts(bench, true);
        end(bench);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(H12_a_lock_has_ended_only_if_the_same_majority_lacks_its_tag_twice),
        cmocka_unit_test(H12_a_repeated_request_leaves_an_adoption_alone_and_another_tag_ends_it),
        cmocka_unit_test(H14_only_the_owner_of_a_lock_that_has_not_let_go_is_displaced),
        cmocka_unit_test(H14_a_waiter_does_not_wait_for_an_owner_that_an_adopter_has_displaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
