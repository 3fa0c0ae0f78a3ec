/* How the pure client keeps and releases a plain lock. lock_client_test.c has more on adoptions. */
#include "unit/client/protocol/lock_stage.h"

#define GRANT(id_, token_)                                                                         \
    GRANTED, .id = (id_), .token = (token_), .valid_ns = LEASE, .ttl_ns = LEASE
#define RENEWED(valid) OK, .valid_ns = (valid), .is_adoptable = true

static void hold_plain(uint32_t count)
{
    start(count);
    get_plain_lock();
}

static void hold_adoptable(uint32_t count)
{
    hold_with_endpoints(count);
    ANSWER(RENEW, 0, RENEWED(LEASE));
}

/* ---- Enough time to begin -------------------------------------------------------------------- */

static void get_grant(tn_time valid_ns, tn_time ttl_ns)
{
    queue_at(0, "a");
    TAKE(GRANTED, .is_of_stream = true, .id = "a", .valid_ns = valid_ns, .ttl_ns = ttl_ns);
    now += valid_ns / 40; /* so the grant is renewed */
    ANSWER(CHECK_KEYS, 0, OK);
}

static void the_margin_is_a_quarter_of_the_time_and_at_least_100_ms(void **)
{
    static const tn_time rows[][3] = {{LEASE + MS, 10 * LEASE, LEASE / 4},
                                      {LEASE, LEASE / 2, LEASE / 8},
                                      {300 * MS, 300 * MS, 100 * MS}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        start(1);
        get_grant(rows[i][0], rows[i][1]);
        ANSWER(RENEW, 0, OK, .valid_ns = rows[i][0]);
        assert_int_equal(client.action.kind, TN_LOCK_DO_HOLD);
        assert_int_equal(tn__lock_client_term_at(&client), client.deadline - rows[i][2]);
    }
}

static void a_grant_with_too_little_time_is_renewed_three_times_and_then_given_back(void **)
{
    START(1, FOREVER, .margin_ns = 4 * TN_SECOND);
    for (int grants = 0; grants < 10; grants++) {
        get_grant(TN_SECOND, LEASE);
        for (int renewals = 0; renewals < 3; renewals++) {
            ANSWER(RENEW, 0, OK, .valid_ns = 5 * TN_SECOND + MS); /* exactly 1.25 margins */
        }
        ANSWER(RELEASE, 0, OK);
    }
    EXPECT("IDLE closes");
    REASON(MARGIN, false);

    START(1, FOREVER, .margin_ns = 4 * TN_SECOND);
    get_grant(TN_SECOND, LEASE);
    STEP("RENEW@0 242ms id=a", OK, .valid_ns = 5 * TN_SECOND + 2 * MS);
    EXPECT("HOLD");
}

static void a_margin_of_the_whole_ttl_is_refused_at_once(void **)
{
    START(1, FOREVER, .margin_ns = LEASE);
    get_grant(LEASE, LEASE);
    STEP("RENEW@0 id=a", OK, .valid_ns = LEASE);
    STEP("RELEASE@0 id=a", OK);
    EXPECT("IDLE closes");
    REASON(MARGIN, false);
}

static void a_lock_that_is_lost_before_its_use_is_waited_for_again(void **)
{
    start(1);
    get_grant(LEASE, LEASE);
    STEP("RENEW@0 id=a", NOT_FOUND);
    LINE("SLEEP now listens", LOST, .why = TN_LOCK_WHY_FORCED);
    STEP("SLEEP now listens", TIMEOUT);
    EXPECT("OPEN_SESSION@0 waits request=2 stream closes");
    get_plain_lock();
    assert_false(client.dismissed);
}

/* ---- Renewals -------------------------------------------------------------------------------- */

static void a_renewal_counts_from_its_request_and_never_shortens_the_lock(void **)
{
    hold_plain(1);
    STEP("HOLD", TIMEOUT);
    tn_time sent = now;
    take_after(100 * MS, (struct tn__lock_event){.kind = TN_LOCK_GOT_OK, .valid_ns = LEASE});
    assert_int_equal(client.deadline, sent + LEASE);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a", OK, .valid_ns = TN_SECOND);
    assert_int_equal(client.deadline, sent + LEASE);
    REASON(NONE, false);
    now = client.deadline - LEASE / 8 * 3;
    STEP("HOLD now", TIMEOUT);
    STEP("RENEW@0 id=a", OK, .valid_ns = TN_SECOND);
    REASON(NO_MORE_TIME, false);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a", TIMEOUT); /* it has had enough time to explain a loss */
    REASON(NO_ANSWER, false);
}

static void a_timeout_with_little_time_does_not_explain_a_loss(void **)
{
    hold_plain(1);
    tn_time sixteenth = (LEASE - client.margin) / 16;
    now = tn__lock_client_term_at(&client) - 2 * sixteenth + MS;
    STEP("HOLD now", TIMEOUT);
    STEP("RENEW@0 id=a", TIMEOUT);
    REASON(NONE, false);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@0 request=1 stream closes drops=0", TIMEOUT);
    REASON(NOT_RETURNED, false);

    hold_plain(1);
    now = tn__lock_client_term_at(&client) - 2 * sixteenth;
    STEP("HOLD now", TIMEOUT);
    STEP("RENEW@0 id=a", TIMEOUT);
    REASON(NO_ANSWER, false);
}

static void no_renewal_begins_within_the_margin(void **)
{
    hold_plain(1);
    now = tn__lock_client_term_at(&client);
    STEP("HOLD now", TIMEOUT);
    EXPECT("HOLD forever");
}

static void a_renewal_that_is_cut_short_is_no_failure(void **)
{
    hold_plain(2);
    STEP("HOLD", CANCELLED);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a", CANCELLED);
    REASON(NONE, false);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a", REFUSED);
    STEP("HOLD drops=0", TIMEOUT);
    STEP("RENEW@0 id=a", ENDING);
    EXPECT("HOLD forever");
    REASON(OPERATOR, false);
    assert_true(client.dismissed && client.state == TN_GRANT_ENDING);
}

/* ---- Events of the session ------------------------------------------------------------------- */

static void the_session_ends_a_lock_with_its_first_reason(void **)
{
    hold_plain(1);
    LINE("HOLD", ENDING, .why = TN_LOCK_WHY_HANDED_OVER);
    LINE("HOLD forever", ENDING, .why = TN_LOCK_WHY_STOPPING);
    REASON(HANDED_OVER, false);
    assert_true(client.dismissed && client.state == TN_GRANT_ENDING);
    LINE("HOLD forever", LOST, .why = TN_LOCK_WHY_EXPIRED);
    assert_int_equal(client.state, TN_GRANT_LOST);
    release();
    EXPECT("IDLE closes");

    hold_plain(1); /* a server that stops lets the lock run out */
    LINE("HOLD", LOST, .why = TN_LOCK_WHY_STOPPING);
    assert_true(!client.dismissed && client.state == TN_GRANT_ENDING);
}

static void an_adoptable_lock_outlives_its_id_but_not_a_forced_unlock(void **)
{
    hold_adoptable(2);
    LINE("HOLD", LOST, .why = TN_LOCK_WHY_EXPIRED);
    REASON(EXPIRED, false);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream", TIMEOUT);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@0 id=a request=1 stream drops=1", OK);
    LINE("SLEEP listens", QUEUED, .id = "other");
    REASON(EXPIRED, false);
    LINE("SLEEP listens", QUEUED, .id = "a");
    REASON(NONE, false);

    hold_adoptable(2);
    LINE("HOLD", ENDING, .why = TN_LOCK_WHY_STOPPING);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream", OK);
    LINE("SLEEP listens", QUEUED, .id = "a");
    REASON(STOPPING, false);
    LINE("SLEEP listens", ENDING, .why = TN_LOCK_WHY_STOPPING);
    LINE("SLEEP listens", GRANT("b", 9), .is_adoptable = true);
    REASON(NONE, false);
    STEP("HOLD drops=0", TIMEOUT);
    STEP("RENEW@1 id=b late", RENEWED(LEASE));
    STEP("HOLD", TIMEOUT);
    EXPECT("RENEW@1 id=b late");

    hold_adoptable(2);
    LINE("HOLD", LOST, .why = TN_LOCK_WHY_FORCED);
    assert_int_equal(client.state, TN_GRANT_LOST);

    hold_adoptable(2);
    LINE("HOLD", ENDING, .why = TN_LOCK_WHY_OPERATOR);
    LINE("HOLD forever", LOST, .why = TN_LOCK_WHY_EXPIRED);
    assert_int_equal(client.state, TN_GRANT_LOST);

    hold_adoptable(2);
    now = tn__lock_client_term_at(&client) - MS;
    LINE("HOLD now", LOST, .why = TN_LOCK_WHY_EXPIRED);
    assert_int_equal(client.state, TN_GRANT_LOST);
}

static void a_lock_that_has_moved_is_followed_to_its_successor(void **)
{
    hold_plain(3);
    LINE("HOLD", MOVED, .successor = 2);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@2 request=1 stream closes drops=0", UNAVAILABLE);
    STEP("HOLD closes drops=2", TIMEOUT);
    tn_time sent = now;
    STEP("OPEN_SESSION@1 request=1 stream drops=2", OK);
    LINE("SLEEP listens", GRANT("b", 9));
    assert_int_equal(client.deadline, sent + LEASE);
    assert_int_equal(client.token, 7);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@1 id=b", OK, .valid_ns = LEASE);
    STEP("HOLD", TIMEOUT);
    EXPECT("RENEW@1 id=b");

    hold_plain(3);
    LINE("HOLD", MOVED, .successor = 3); /* none of the endpoints */
    STEP("HOLD now", TIMEOUT);
    EXPECT("OPEN_SESSION@1 request=1 stream closes drops=0");
}

static void after_a_failed_renewal_the_client_follows_and_renews_in_turns(void **)
{
    hold_plain(3);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a", UNREACHABLE);
    STEP("HOLD", TIMEOUT);
    STEP("OPEN_SESSION@1 request=1 stream closes drops=0", NOT_FOUND);
    assert_int_equal(client.state, TN_GRANT_LOCKED);
    STEP("HOLD closes", TIMEOUT);
    STEP("RENEW@0 id=a", UNAVAILABLE);
    STEP("HOLD drops=0", TIMEOUT);
    STEP("OPEN_SESSION@2 request=1 stream drops=1", UNREACHABLE);
    STEP("HOLD closes", TIMEOUT);
    STEP("RENEW@0 id=a", OK, .valid_ns = LEASE);
    REASON(NONE, false);
    assert_true(endpoints.current == 0 && client.asked == 0);
    EXPECT("HOLD");
}

static void a_broken_session_is_replaced_but_not_one_that_has_ended(void **)
{
    hold_plain(2);
    LINE("HOLD", END);
    STEP("HOLD closes", TIMEOUT);
    EXPECT("RENEW@0 id=a");

    hold_plain(2);
    LINE("HOLD", CLOSED);
    STEP("HOLD closes", TIMEOUT);
    EXPECT("OPEN_SESSION@1 request=1 stream drops=0");

    hold_adoptable(2); /* sooner, and first at the same member */
    LINE("HOLD", CLOSED);
    STEP("HOLD 798ms closes", TIMEOUT);
    EXPECT("OPEN_SESSION@0 id=a request=1 stream");

    hold_adoptable(3);
    LINE("HOLD", MOVED, .successor = 2);
    LINE("HOLD now", CLOSED);
    STEP("HOLD now closes", TIMEOUT);
    EXPECT("OPEN_SESSION@2 id=a request=1 stream");
}

static void the_same_token_continues_a_lock_even_after_its_deadline(void **)
{
    hold_plain(1);
    LINE("HOLD", CLOSED);
    STEP("HOLD closes", TIMEOUT);
    now = client.deadline;
    tn_time sent = now;
    STEP("OPEN_SESSION@0 now request=1 stream drops=0", OK);
    LINE("SLEEP now listens", GRANT("a", 7));
    assert_true(client.state == TN_GRANT_LOCKED && client.deadline == sent + LEASE);

    hold_plain(1);
    LINE("HOLD", CLOSED);
    STEP("HOLD closes", TIMEOUT);
    now = client.deadline - 2 * MS;
    STEP("OPEN_SESSION@0 now request=1 stream drops=0", OK);
    LINE("SLEEP now listens", GRANT("b", 9)); /* at the very deadline */
    assert_int_equal(client.state, TN_GRANT_ENDING);
    REASON(EXPIRED, false);
}

static void without_tokens_no_grant_continues_a_lock_after_its_deadline(void **)
{
    hold_plain(1);
    client.token = 0; /* the members have no data directories */
    LINE("HOLD", CLOSED);
    STEP("HOLD closes", TIMEOUT);
    now = client.deadline;
    STEP("OPEN_SESSION@0 now request=1 stream drops=0", OK);
    LINE("SLEEP now listens", GRANT("a", 0));
    assert_int_equal(client.state, TN_GRANT_ENDING);
    REASON(EXPIRED, false);
}

/* ---- Adoptions ------------------------------------------------------------------------------- */

static void a_member_with_a_shorter_lease_time_is_not_left_for_that(void **)
{
    hold_adoptable(2);
    now = client.deadline - 3 * TN_SECOND;
    LINE("HOLD now", MOVED, .successor = 1);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream", OK);
    LINE("SLEEP listens", GRANTED, .id = "b", .valid_ns = 3500 * MS, .ttl_ns = LEASE,
         .is_adoptable = true);
    STEP("HOLD drops=0", TIMEOUT);
    EXPECT("RENEW@1 350ms id=b late");

    hold_adoptable(2); /* the same member, which can't renew its own lease */
    now = client.deadline - 3 * TN_SECOND;
    LINE("HOLD now", CLOSED);
    STEP("HOLD now closes", TIMEOUT);
    STEP("OPEN_SESSION@0 id=a request=1 stream", OK);
    LINE("SLEEP listens", GRANTED, .id = "a", .valid_ns = 3500 * MS, .ttl_ns = LEASE,
         .is_adoptable = true);
    STEP("HOLD now drops=0", TIMEOUT);
    EXPECT("OPEN_SESSION@1 id=a request=1 stream closes drops=0");
}

static void a_refused_adoption_is_followed_by_a_renewal(void **)
{
    hold_adoptable(3);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a late", UNREACHABLE);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream closes drops=0", UNAVAILABLE);
    STEP("HOLD now closes drops=1", TIMEOUT);
    STEP("OPEN_SESSION@2 id=a request=1 stream drops=1", REFUSED, .text = "denied");
    assert_string_equal(client.reason.text, "denied");
    STEP("HOLD closes drops=2", TIMEOUT);
    STEP("RENEW@0 id=a late", RENEWED(LEASE));
    release();
    EXPECT("RELEASE@0 id=a by-name");
}

static void an_adoption_that_has_waited_behind_others_does_not_go_to_its_former_member(void **)
{
    hold_adoptable(3);
    LINE("HOLD", MOVED, .successor = 1);
    for (uint32_t endpoint = 1; endpoint <= 2; endpoint++) {
        STEP("HOLD now", TIMEOUT);
        ANSWER(OPEN_SESSION, endpoint, TIMEOUT, .is_busy = true);
    }
    STEP("HOLD now", TIMEOUT);
    expect_call(TN_LOCK_OP_OPEN_SESSION, 1);

    hold_adoptable(2);
    LINE("HOLD", MOVED, .successor = 1);
    STEP("HOLD now", TIMEOUT);
    ANSWER(OPEN_SESSION, 1, TIMEOUT, .is_busy = true);
    STEP("HOLD now", TIMEOUT);
    expect_call(TN_LOCK_OP_OPEN_SESSION, 1);
}

static void a_late_renewal_is_looked_for_until_its_connection_ends(void **)
{
    hold_adoptable(3);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a late", TIMEOUT);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream yields", TIMEOUT);
    STEP("RENEW@0 now late resumes", TIMEOUT);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@2 id=a request=1 stream yields drops=1", UNAVAILABLE);
    STEP("RENEW@0 now late resumes drops=2", CLOSED);
    STEP("HOLD", TIMEOUT);
    STEP("OPEN_SESSION@2 id=a request=1 stream closes drops=2", UNAVAILABLE);
    STEP("HOLD now closes drops=2", TIMEOUT);
    EXPECT("OPEN_SESSION@0 id=a request=1 stream drops=2");
}

static void an_adoption_behind_a_load_balancer_gets_short_timeouts(void **)
{
    hold_adoptable(1);
    STEP("HOLD", TIMEOUT);
    STEP("RENEW@0 id=a late", RENEWED(LEASE / 3));
    STEP("HOLD", TIMEOUT);
    STEP("OPEN_SESSION@0 200ms id=a request=1 stream", TIMEOUT);
    STEP("RENEW@0 id=a late", RENEWED(LEASE / 3));
    STEP("HOLD", TIMEOUT);
    STEP("OPEN_SESSION@0 300ms id=a request=1 stream", OK);
    STEP("SLEEP 611ms listens", TIMEOUT);
    EXPECT("HOLD now closes");
}

static void a_slow_first_answer_lengthens_the_time_for_the_votes(void **)
{
    hold_adoptable(1);
    LINE("HOLD", MOVED);
    STEP("HOLD now", TIMEOUT);
    take_after(TN_SECOND, (struct tn__lock_event){.kind = TN_LOCK_GOT_OK});
    STEP("SLEEP 2500ms listens", TIMEOUT);
    STEP("HOLD now closes", TIMEOUT);
    EXPECT("OPEN_SESSION@0 id=a request=1 stream");
}

/* ---- The release ----------------------------------------------------------------------------- */

static void a_release_asks_each_endpoint_for_a_lock_that_may_have_moved(void **)
{
    hold_plain(3);
    release();
    STEP("RELEASE@0 id=a", NOT_FOUND);
    STEP("OPEN_SESSION@1 request=1 stream closes drops=0", HELD);
    STEP("OPEN_SESSION@2 request=1 stream closes drops=1", UNREACHABLE);
    STEP("OPEN_SESSION@0 request=1 stream closes drops=2", NOT_FOUND);
    EXPECT("IDLE closes drops=0");
    assert_false(client.release.is_confirmed);

    hold_plain(2);
    release();
    STEP("RELEASE@0 id=a", UNREACHABLE);
    STEP("OPEN_SESSION@1 request=1 stream closes drops=0", UNREACHABLE);
    STEP("OPEN_SESSION@0 request=1 stream closes drops=1", UNAVAILABLE);
    STEP("SLEEP closes drops=0", TIMEOUT);
    STEP("OPEN_SESSION@1 request=1 stream", OK);
    LINE("SLEEP listens", GRANT("b", 9));
    STEP("RELEASE@1 id=b", UNAVAILABLE);
    STEP("SLEEP drops=1", TIMEOUT);
    STEP("OPEN_SESSION@1 request=1 stream closes", OK);
    LINE("SLEEP listens", GRANT("b", 9));
    STEP("RELEASE@1 id=b", OK);
    EXPECT("IDLE closes");
    assert_true(client.release.is_confirmed && client.state == TN_GRANT_NONE);
}

static void a_lock_that_is_found_again_is_not_confirmed_as_released(void **)
{
    hold_adoptable(3);
    release();
    STEP("RELEASE@0 id=a", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream closes drops=0", NOT_FOUND);
    STEP("OPEN_SESSION@2 id=a request=1 stream closes drops=1", OK);
    LINE("SLEEP listens", GRANT("b", 9), .is_adoptable = true);
    now += 4 * TN_SECOND;
    STEP("RELEASE@2 now id=b by-name drops=0", TIMEOUT);
    EXPECT("IDLE closes drops=2");
    assert_false(client.release.is_confirmed);
}

static void a_lock_that_ends_is_released_only_by_its_id(void **)
{
    hold_plain(2);
    LINE("HOLD", ENDING, .why = TN_LOCK_WHY_OPERATOR);
    release();
    STEP("RELEASE@0 id=a", UNREACHABLE);
    STEP("SLEEP drops=0", TIMEOUT);
    STEP("RELEASE@0 id=a", NOT_FOUND);
    EXPECT("IDLE closes");
    assert_true(client.release.is_confirmed);
    REASON(OPERATOR, false);
}

static void an_expired_lock_is_never_acquired_for_its_release(void **)
{
    hold_plain(2);
    now = client.deadline;
    release();
    STEP("RELEASE@0 id=a", UNREACHABLE);
    EXPECT("IDLE closes drops=0");

    hold_adoptable(3); /* after a request for an adoption, any member takes the release */
    LINE("HOLD", MOVED, .successor = 1);
    STEP("HOLD now", TIMEOUT);
    STEP("OPEN_SESSION@1 id=a request=1 stream", UNREACHABLE);
    now = client.deadline;
    release();
    STEP("RELEASE@0 id=a by-name", UNREACHABLE);
    STEP("RELEASE@0 id=a by-name drops=1", UNREACHABLE);
    STEP("SLEEP drops=0 drops=2", TIMEOUT);
    STEP("RELEASE@0 id=a by-name", OK);
    assert_true(client.release.is_confirmed);
}

static void a_detached_lock_is_followed_without_a_session(void **)
{
    START(2, TN_LOCK_ONCE, .is_detached = true);
    pass_probes(0);
    STEP("ACQUIRE@0 request=1", GRANT("a", 7));
    STEP("CHECK_KEYS@0 closes", OK);
    release();
    STEP("RELEASE@0 id=a", NOT_FOUND);
    STEP("ACQUIRE@1 request=1 drops=0", GRANT("b", 9));
    STEP("RELEASE@1 id=b", OK);
    EXPECT("IDLE");
}

static void an_adoption_with_less_time_than_the_lock_has_does_not_lower_the_usual_time(void **)
{
    hold_adoptable(3);
    TAKE(MOVED, .is_of_stream = true, .successor = 1);
    TAKE(TIMEOUT);
    ANSWER(OPEN_SESSION, 1, OK);
    TAKE(GRANTED, .is_of_stream = true, .id = "b", .valid_ns = LEASE / 4, .is_adoptable = true);
    TAKE(TIMEOUT);
    expect_call(TN_LOCK_OP_OPEN_SESSION, 2);
}

static void a_silent_adoption_is_followed_by_no_renewal_at_a_member_that_has_failed(void **)
{
    hold_with_endpoints(3);
    ANSWER(RENEW, 0, UNREACHABLE);
    TAKE(TIMEOUT);
    ANSWER(OPEN_SESSION, 1, TIMEOUT);
    STEP("HOLD now closes", TIMEOUT);
    EXPECT("OPEN_SESSION@2 id=a request=1 stream drops=1");
}

static void a_lock_that_an_adoption_shows_as_ended_gets_no_further_request(void **)
{
    hold_with_endpoints(3);
    ANSWER(RENEW, 0, TIMEOUT);
    TAKE(TIMEOUT);
    ANSWER(OPEN_SESSION, 1, NOT_FOUND);
    EXPECT("HOLD forever closes");
    REASON(UNKNOWN_ID, false);
}

static void a_release_keeps_the_reason_of_a_loss(void **)
{
    hold_adoptable(2);
    TAKE(LOST, .is_of_stream = true, .why = TN_LOCK_WHY_EXPIRED);
    release();
    ANSWER(RELEASE, 0, NOT_FOUND);
    ANSWER(OPEN_SESSION, 1, OK);
    TAKE(QUEUED, .is_of_stream = true, .id = "a");
    REASON(EXPIRED, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_margin_is_a_quarter_of_the_time_and_at_least_100_ms),
        cmocka_unit_test(a_grant_with_too_little_time_is_renewed_three_times_and_then_given_back),
        cmocka_unit_test(a_margin_of_the_whole_ttl_is_refused_at_once),
        cmocka_unit_test(a_lock_that_is_lost_before_its_use_is_waited_for_again),
        cmocka_unit_test(a_renewal_counts_from_its_request_and_never_shortens_the_lock),
        cmocka_unit_test(a_timeout_with_little_time_does_not_explain_a_loss),
        cmocka_unit_test(no_renewal_begins_within_the_margin),
        cmocka_unit_test(a_renewal_that_is_cut_short_is_no_failure),
        cmocka_unit_test(the_session_ends_a_lock_with_its_first_reason),
        cmocka_unit_test(an_adoptable_lock_outlives_its_id_but_not_a_forced_unlock),
        cmocka_unit_test(a_lock_that_has_moved_is_followed_to_its_successor),
        cmocka_unit_test(after_a_failed_renewal_the_client_follows_and_renews_in_turns),
        cmocka_unit_test(a_broken_session_is_replaced_but_not_one_that_has_ended),
        cmocka_unit_test(the_same_token_continues_a_lock_even_after_its_deadline),
        cmocka_unit_test(without_tokens_no_grant_continues_a_lock_after_its_deadline),
        cmocka_unit_test(a_member_with_a_shorter_lease_time_is_not_left_for_that),
        cmocka_unit_test(a_refused_adoption_is_followed_by_a_renewal),
        cmocka_unit_test(
            an_adoption_that_has_waited_behind_others_does_not_go_to_its_former_member),
        cmocka_unit_test(a_late_renewal_is_looked_for_until_its_connection_ends),
        cmocka_unit_test(an_adoption_behind_a_load_balancer_gets_short_timeouts),
        cmocka_unit_test(a_slow_first_answer_lengthens_the_time_for_the_votes),
        cmocka_unit_test(a_release_asks_each_endpoint_for_a_lock_that_may_have_moved),
        cmocka_unit_test(a_lock_that_is_found_again_is_not_confirmed_as_released),
        cmocka_unit_test(a_lock_that_ends_is_released_only_by_its_id),
        cmocka_unit_test(an_expired_lock_is_never_acquired_for_its_release),
        cmocka_unit_test(a_detached_lock_is_followed_without_a_session),
        cmocka_unit_test(
            an_adoption_with_less_time_than_the_lock_has_does_not_lower_the_usual_time),
        cmocka_unit_test(a_silent_adoption_is_followed_by_no_renewal_at_a_member_that_has_failed),
        cmocka_unit_test(a_lock_that_an_adoption_shows_as_ended_gets_no_further_request),
        cmocka_unit_test(a_release_keeps_the_reason_of_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
