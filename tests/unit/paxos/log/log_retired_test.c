/* N1, N2: a leader whose tenure ends while the members of its group change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "support/log_cluster.h"

#define MS TN_MILLISECOND

static uint32_t prepares;

/* The others hear nothing. */
static bool count_prepares(struct log_cluster *cluster, uint32_t from, uint32_t to,
                           const struct tn_log_message *message)
{
    (void)cluster;
    prepares += from == 0 && message->kind == TN_LOG_PREPARE;
    return from == to;
}

static void N1_a_retired_leader_asks_no_new_members(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, cluster->now + TN_SECOND);
    cluster_run(cluster, cluster->now + 10 * MS);
    struct tn_log_value change = {.voters = 1U | 8U | 16U, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    while (cluster->committed == 0) {
        cluster_deliver(cluster, 0);
    }
    cluster_drop_all(cluster); /* the slots before the change are in flight */
    cluster->filter = count_prepares;
    cluster_run(cluster, cluster->now + 900 * MS);
    assert_true(prepares > 0); /* N2 */
    cluster_run(cluster, cluster->now + 200 * MS);
    prepares = 0;
    cluster_run(cluster, cluster->now + 2 * TN_SECOND);
    assert_int_equal(prepares, 0);
    cluster_free(cluster);
}

static struct tn_log_message asked; /* the PREPARE to member 3 */

static bool keep_prepare(struct log_cluster *cluster, uint32_t from, uint32_t to,
                         const struct tn_log_message *message)
{
    (void)cluster;
    if (from == 0 && to == 3 && message->kind == TN_LOG_PREPARE) {
        asked = *message;
    }
    return true;
}

/* It has learned from the next leader what this one still waits for. A leader fetches nothing. */
static void N2_a_leader_gives_way_to_a_new_member_that_is_ahead(void **state)
{
    (void)state;
    struct tn_log_options base = {.window_slots = 8, .voters = 7};
    struct log_cluster *cluster = cluster_new(5, &base);
    cluster_tenure(cluster, 0, 1, cluster->now + 60 * TN_SECOND);
    cluster_run(cluster, cluster->now + 10 * MS);
    cluster->filter = keep_prepare;
    struct tn_log_value change = {.voters = 1U | 8U | 16U, .version = 2};
    cluster_propose_configuration(cluster, 0, &change);
    while (asked.kind == 0) {
        cluster_deliver(cluster, 0);
    }
    cluster_drop_all(cluster);
    struct tn_log_message promise = {.kind = TN_LOG_PROMISE,
                                     .flags = TN_LOG_FLAG_LAST_PAGE,
                                     .ballot = asked.ballot,
                                     .slot = asked.slot,
                                     .slot_end = asked.slot + 5,
                                     .committed = asked.slot + 4};
    cluster_forge(cluster, 3, 0, &promise);
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_FOLLOWER);
    cluster_free(cluster);
}

/* In the first configuration its place means another member, which has left. */
static void E12_a_newcomer_does_not_lead_in_the_place_of_another(void **state)
{
    (void)state;
    for (uint32_t since = 1; since <= 2; since++) {
        struct tn_log_options base = {.window_slots = 8, .voters = 1, .since = since};
        struct log_cluster *cluster = cluster_new(1, &base);
        cluster_tenure(cluster, 0, 1, cluster->now + 60 * TN_SECOND);
        cluster_run(cluster, cluster->now + 2 * TN_SECOND);
        assert_int_equal(log_cluster_status(cluster, 0).state == TN_LOG_STATE_FOLLOWER, since == 2);
        cluster_free(cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(E12_a_newcomer_does_not_lead_in_the_place_of_another),
        cmocka_unit_test(N1_a_retired_leader_asks_no_new_members),
        cmocka_unit_test(N2_a_leader_gives_way_to_a_new_member_that_is_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
