/* When the waiter of a durable lock has its own stream, and when the shared one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/protocol/waiter_stream.h"

constexpr tn_time START = 100 * TN_SECOND;

#define REPORT(news, step)                                                                         \
    assert_int_equal(tn__waiter_stream_report(&waiter, TN_WAITER_GOT_##news, START),               \
                     TN_WAITER_DO_##step)

static struct tn__waiter_stream waiter;

static void begin_with_both(void)
{
    waiter = tn__waiter_stream_begin(TN_WAITER_OWN_STREAMS_MAX - 1, START - TN_WAITER_MOMENT_NS);
    assert_false(tn__waiter_stream_shares(&waiter, START - 1));
    assert_true(tn__waiter_stream_shares(&waiter, START));
}

static void begin_in_a_crowd(void)
{
    waiter = tn__waiter_stream_begin(TN_WAITER_OWN_STREAMS_MAX, START);
    assert_true(tn__waiter_stream_shares(&waiter, START));
}

static void the_own_stream_stays_until_the_shared_one_has_its_watchers(void **)
{
    begin_with_both();
    REPORT(NOTHING, LISTEN);
    REPORT(CREATED, CLOSE_OWN);
    REPORT(CREATED, LISTEN);
    REPORT(FAULT, REPORT_FAULT);
    assert_false(tn__waiter_stream_shares(&waiter, TN_TIME_NEVER));
    begin_with_both();
    REPORT(DELETION, READ_QUEUE);
}

static void a_waiter_with_its_own_stream_outlasts_a_fault_of_the_shared_one(void **)
{
    begin_with_both();
    REPORT(FAULT, LEAVE_SHARED);
    assert_false(tn__waiter_stream_shares(&waiter, START + TN_WAITER_RETRY_NS - 1));
    assert_true(tn__waiter_stream_shares(&waiter, START + TN_WAITER_RETRY_NS));
    REPORT(NO_SHARING, LEAVE_SHARED);
    assert_false(tn__waiter_stream_shares(&waiter, TN_TIME_NEVER));
}

static void a_waiter_without_its_own_stream_is_never_left_without_one(void **)
{
    begin_in_a_crowd();
    REPORT(CREATED, LISTEN);
    REPORT(DELETION, READ_QUEUE);
    begin_in_a_crowd();
    REPORT(NO_SHARING, READ_QUEUE);
    begin_in_a_crowd();
    REPORT(FAULT, REPORT_FAULT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_own_stream_stays_until_the_shared_one_has_its_watchers),
        cmocka_unit_test(a_waiter_with_its_own_stream_outlasts_a_fault_of_the_shared_one),
        cmocka_unit_test(a_waiter_without_its_own_stream_is_never_left_without_one),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
