/* Read leases, rule by rule. The exploration shows that together they keep reads from being stale
 * (exploration.md); here stands what each rule gives and refuses. Node 0 leads, 1 and 2
 * follow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "paxos/log/log_read_lease.h"

#define CAPACITY 8
#define DRIFT_PPM 500
#define SECOND TN_SECOND

struct leader {
    struct tn__log_proposer proposer;
    struct tn__log_proposal proposals[CAPACITY];
    struct tn_log_configurations configurations;
    struct tn__log_read_grants grants;
    struct tn__log_leadership leadership;
};

static struct tn_log_ballot ballot(uint64_t attempt)
{
    return (struct tn_log_ballot){
        .mode_number = 1, .token = 1, .attempt = attempt, .node = 1, .restart_word = 7};
}

static void promise(struct leader *leader, uint32_t member)
{
    uint64_t forgotten[1];
    uint32_t count;
    assert_int_equal(tn__log_proposer_promise(&leader->proposer, leader->proposals,
                                              &leader->configurations, member, ballot(1), 1, 1,
                                              true, 0, 0, NULL, 0, forgotten, &count),
                     TN__LOG_PAGE_COUNTED);
}

/* It leads since second 100, until second 110. */
static void lead(struct leader *leader)
{
    memset(leader, 0, sizeof(*leader));
    struct tn_log_configuration first = {
        .first_slot = 1, .voters = 7, .version = 1, .window_slots = 2, .mode = 1, .mode_number = 1};
    tn__log_configurations_init(&leader->configurations, &first);
    tn__log_proposer_init(&leader->proposer, CAPACITY);
    tn__log_proposer_begin(&leader->proposer, leader->proposals, ballot(1), 0);
    promise(leader, 0);
    promise(leader, 1);
    leader->leadership = (struct tn__log_leadership){.proposer = &leader->proposer,
                                                     .configurations = &leader->configurations,
                                                     .now = 100 * SECOND,
                                                     .tenure_end = 110 * SECOND};
}

static void propose(struct leader *leader, tn_member_set votes)
{
    struct tn_log_value value = {.kind = TN_LOG_VALUE_PAYLOAD, .bytes = 1, .digest = 1};
    uint64_t slot = leader->proposer.next;
    assert_int_equal(
        tn__log_proposer_next(&leader->proposer, leader->proposals, &leader->configurations, 0),
        TN__LOG_NEXT_FREE);
    tn__log_proposer_propose(&leader->proposer, leader->proposals, &value);
    for (uint32_t i = 0; i < 3; i++) {
        if ((votes >> i & 1U) != 0) {
            tn__log_proposer_accepted(&leader->proposer, leader->proposals, i, ballot(1), slot,
                                      slot + 1, 0);
        }
    }
}

static bool give(struct leader *leader, uint32_t holder, tn_time length,
                 struct tn__log_read_grant *grant)
{
    return tn__log_read_grants_give(&leader->grants, &leader->leadership, holder, 5, length,
                                    DRIFT_PPM, grant);
}

static bool commits(struct leader *leader, uint64_t slot, tn_time now)
{
    return tn__log_read_grants_commit(&leader->grants, &leader->proposer, leader->proposals,
                                      &leader->configurations, slot, now);
}

static void R2_a_grant_ends_within_the_tenure_on_any_clock_and_names_what_is_proposed(void **state)
{
    struct leader leader;
    struct tn__log_read_grant grant;
    (void)state;
    lead(&leader);
    propose(&leader, 1);
    assert_true(give(&leader, 2, 20 * SECOND, &grant));
    assert_int_equal(leader.grants.until[2], 110 * SECOND);
    assert_true(grant.duration < 10 * SECOND && grant.duration > 9 * SECOND);
    assert_true(grant.duration * 1000500 <= 10 * SECOND * 999500);
    assert_int_equal(grant.slot, 1); /* not committed yet */
    assert_true(give(&leader, 2, SECOND, &grant));
    assert_int_equal(leader.grants.until[2], 110 * SECOND); /* the longer one goes on */
    leader.leadership.now = 110 * SECOND;
    assert_false(give(&leader, 2, SECOND, &grant));
}

static void R2_a_leader_that_is_not_ready_grants_nothing(void **state)
{
    struct leader leader;
    struct tn__log_read_grant grant;
    (void)state;
    lead(&leader);
    leader.proposer.reported = 1; /* by Phase 1, and not committed */
    assert_false(give(&leader, 2, SECOND, &grant));
    leader.proposer.reported = 0;
    assert_true(give(&leader, 2, SECOND, &grant));
}

static void R4_a_slot_waits_for_holders_until_their_leases_are_over(void **state)
{
    struct leader leader;
    struct tn__log_read_grant grant;
    (void)state;
    lead(&leader);
    assert_true(give(&leader, 2, SECOND, &grant));
    propose(&leader, 3);
    propose(&leader, 7);
    assert_false(commits(&leader, 1, 100 * SECOND));
    assert_true(commits(&leader, 2, 100 * SECOND));
    assert_true(commits(&leader, 1, 101 * SECOND));
    assert_int_equal(leader.grants.holders, 0);
    leader.leadership.now = 102 * SECOND;
    assert_true(give(&leader, 2, SECOND, &grant));
    assert_false(commits(&leader, 1, 102 * SECOND));
    tn__log_read_grants_forget(&leader.grants, 2); /* a later incarnation was heard */
    assert_true(commits(&leader, 1, 102 * SECOND));
}

static void R6_no_release_before_every_lease_has_ended(void **state)
{
    struct leader leader;
    struct tn__log_read_grant grant;
    (void)state;
    lead(&leader);
    assert_true(give(&leader, 1, SECOND, &grant));
    assert_true(give(&leader, 2, 2 * SECOND, &grant));
    assert_int_equal(tn__log_read_grants_let_go(&leader.grants, ballot(1), 100 * SECOND), 6);
    assert_false(give(&leader, 1, SECOND, &grant));
    tn__log_read_grants_ended(&leader.grants, 2, ballot(2));
    assert_int_equal(tn__log_read_grants_end(&leader.grants, 100 * SECOND), 102 * SECOND);
    tn__log_read_grants_ended(&leader.grants, 2, ballot(1));
    assert_int_equal(tn__log_read_grants_end(&leader.grants, 100 * SECOND), 101 * SECOND);
    assert_int_equal(tn__log_read_grants_end(&leader.grants, 101 * SECOND), 0);
    tn__log_read_grants_renew(&leader.grants);
    assert_true(give(&leader, 1, SECOND, &grant));
    tn__log_read_grants_check(&leader.grants);
}

static struct tn__log_read_grant granted(uint64_t id, uint64_t slot)
{
    return (struct tn__log_read_grant){
        .ballot = ballot(2), .id = id, .slot = slot, .duration = SECOND};
}

static void R3_a_grant_counts_for_the_open_request_from_before_it_left(void **state)
{
    struct tn__log_read_lease lease = {0};
    struct tn__log_read_grant grant = granted(8, 3);
    (void)state;
    assert_false(tn__log_read_lease_take(&lease, ballot(1), &grant, 10 * SECOND));
    tn__log_read_lease_ask(&lease, 9, 10 * SECOND);
    assert_false(tn__log_read_lease_take(&lease, ballot(1), &grant, 10 * SECOND));
    grant.id = 9;
    assert_false(tn__log_read_lease_take(&lease, ballot(3), &grant, 10 * SECOND));
    assert_false(tn__log_read_lease_take(&lease, ballot(1), &grant, 11 * SECOND)); /* over */
    assert_true(tn__log_read_lease_take(&lease, ballot(1), &grant, 10 * SECOND + 5));
    assert_int_equal(lease.end, 11 * SECOND);
    assert_false(tn__log_read_lease_take(&lease, ballot(1), &grant, 10 * SECOND + 5));
}

static void R5_R6_a_higher_promise_ends_a_lease_and_so_does_the_leader(void **state)
{
    struct tn__log_read_lease lease = {0};
    struct tn__log_read_grant grant = granted(9, 3);
    (void)state;
    tn__log_read_lease_ask(&lease, 9, 10 * SECOND);
    assert_true(tn__log_read_lease_take(&lease, ballot(1), &grant, 10 * SECOND));
    tn__log_read_lease_promised(&lease, ballot(2));
    tn__log_read_lease_check(&lease, ballot(2));
    assert_int_equal(lease.end, 11 * SECOND);
    tn__log_read_lease_promised(&lease, ballot(3));
    assert_int_equal(lease.end, 0);
    tn__log_read_lease_ask(&lease, 10, 10 * SECOND);
    tn__log_read_lease_end(&lease);
    grant.id = 10;
    assert_false(tn__log_read_lease_take(&lease, ballot(1), &grant, 10 * SECOND));
}

static void R7_reads_see_what_was_granted_and_what_was_acknowledged(void **state)
{
    struct leader leader;
    struct tn__log_read_lease lease = {0};
    struct tn__log_read_grant grant = granted(9, 3);
    (void)state;
    lead(&leader);
    tn__log_read_lease_voted(&lease, ballot(2), 5); /* before it took the lease */
    tn__log_read_lease_ask(&lease, 9, 10 * SECOND);
    assert_true(tn__log_read_lease_take(&lease, ballot(2), &grant, 10 * SECOND));
    struct tn__log_current current = tn__log_read_lease_current(&lease, &leader.configurations);
    assert_int_equal(current.slot, 5);
    assert_int_equal(current.until, 11 * SECOND);
    leader.configurations.list[0].mode = TN_LOG_MODE_FREE;
    assert_int_equal(tn__log_read_lease_current(&lease, &leader.configurations).until, 0);
}

static void R7_a_leader_that_is_ready_reads_in_its_tenure(void **state)
{
    struct leader leader;
    (void)state;
    lead(&leader);
    assert_int_equal(tn__log_leadership_current(&leader.leadership).until, 110 * SECOND);
    leader.proposer.reported = 1;
    assert_int_equal(tn__log_leadership_current(&leader.leadership).until, 0);
}

/* The second leader would not wait for the rest of the first one's lease. */
static void R3_a_grant_of_another_ballot_takes_no_time_over_from_the_former_one(void **state)
{
    (void)state;
    struct tn__log_read_lease lease = {0};
    for (uint64_t id = 1; id <= 2; id++) {
        const struct tn__log_read_grant grant = {
            .ballot = {.token = id, .attempt = 1, .node = 1}, .id = id, .duration = 100 / id};
        tn__log_read_lease_ask(&lease, id, 1);
        assert_true(tn__log_read_lease_take(&lease, (struct tn_log_ballot){0}, &grant, 1));
        assert_int_equal(lease.end, 1 + grant.duration);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(R2_a_grant_ends_within_the_tenure_on_any_clock_and_names_what_is_proposed),
        cmocka_unit_test(R2_a_leader_that_is_not_ready_grants_nothing),
        cmocka_unit_test(R4_a_slot_waits_for_holders_until_their_leases_are_over),
        cmocka_unit_test(R6_no_release_before_every_lease_has_ended),
        cmocka_unit_test(R3_a_grant_counts_for_the_open_request_from_before_it_left),
        cmocka_unit_test(R5_R6_a_higher_promise_ends_a_lease_and_so_does_the_leader),
        cmocka_unit_test(R7_reads_see_what_was_granted_and_what_was_acknowledged),
        cmocka_unit_test(R7_a_leader_that_is_ready_reads_in_its_tenure),
        cmocka_unit_test(R3_a_grant_of_another_ballot_takes_no_time_over_from_the_former_one),
    };
    return cmocka_run_group_tests_name("log_read_lease", tests, NULL, NULL);
}
