/* The rules of a client's login. scripted_login_test.c counts the logins of a whole client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/protocol/login_state.h"

constexpr tn_time MS = TN_MILLISECOND;

#define ASK(request, ms, step)                                                                     \
    assert_int_equal(tn__login_ask(&state, &(request), (ms) * MS), TN_LOGIN_DO_##step)
#define REPORT(request, ms, outcome)                                                               \
    tn__login_report(&state, &(request), TN_LOGIN_GOT_##outcome, (ms) * MS)

static struct tn__login_state state;

/* A request that has 400 ms, and so a patience of 100 ms. */
static struct tn__login_request begin(tn_time ms)
{
    return tn__login_begin(&state, (ms + 400) * MS, ms * MS);
}

static void E1_only_the_present_generation_counts(void **)
{
    state = (struct tn__login_state){};
    tn__login_accept(&state);
    uint64_t former = state.generation;
    assert_true(tn__login_refresh(&state, former));
    assert_false(tn__login_refresh(&state, former));
    tn__login_reject(&state, former);
    struct tn__login_request request = begin(0);
    ASK(request, 0, USE_TOKEN);
    tn__login_reject(&state, state.generation);
    ASK(request, 0, LOG_IN);
}

static void E2_E3_a_wait_ends_although_each_login_hangs(void **)
{
    state = (struct tn__login_state){};
    struct tn__login_request first = begin(0), second = begin(0), third = begin(0);
    struct tn__login_request renewal = tn__login_begin(&state, 0, 0);
    ASK(first, 0, LOG_IN);
    ASK(second, 99, WAIT);
    ASK(second, 100, LOG_IN);
    ASK(third, 100, WAIT);
    REPORT(first, 110, FAILURE); /* the second one still runs */
    ASK(third, 110, WAIT);
    ASK(renewal, 150, LOG_IN);
    ASK(third, 199, WAIT);
    assert_int_equal(third.ask_at, 200 * MS);
    ASK(third, 200, LOG_IN);
    REPORT(third, 210, FAILURE);
    first = begin(210);
    ASK(first, 210, LOG_IN);
    REPORT(second, 220, TOKEN);
    REPORT(first, 230, REFUSAL); /* it does not end a token */
    third = begin(230);
    ASK(third, 230, USE_TOKEN);
}

static void E4_the_hold_of_a_refusal_grows_to_a_second(void **)
{
    static const tn_time holds_us[] = {0, 62500, 125000, 250000, 500000, 1000000, 1000000};
    state = (struct tn__login_state){};
    for (tn_time i = 0; i < sizeof(holds_us) / sizeof(holds_us[0]); i++) {
        struct tn__login_request first = begin(i * 1000), waiter = first;
        ASK(first, i * 1000, LOG_IN);
        REPORT(first, i * 1000, REFUSAL);
        ASK(waiter, i * 1000, TAKE_REFUSAL);
        assert_int_equal(state.hold_end, i * TN_SECOND + holds_us[i] * 1000);
    }
    struct tn__login_request later = begin(6999);
    ASK(later, 6999, TAKE_REFUSAL);
    later = begin(7000);
    ASK(later, 7000, LOG_IN);
    REPORT(later, 7000, NEEDLESS);
    assert_int_equal(state.refusals_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(E1_only_the_present_generation_counts),
        cmocka_unit_test(E2_E3_a_wait_ends_although_each_login_hangs),
        cmocka_unit_test(E4_the_hold_of_a_refusal_grows_to_a_second),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
