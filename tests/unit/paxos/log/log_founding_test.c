/* The founding of a group (G5), and the record of its window and mode (G7). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "paxos/log/log_configuration.h"
#include "support/log_tap.h"

static struct tn_log_value settings(uint32_t version, uint32_t window_slots, uint8_t mode)
{
    return (struct tn_log_value){.kind = TN_LOG_VALUE_CONFIGURATION,
                                 .voters = 7,
                                 .version = version,
                                 .window_slots = window_slots,
                                 .mode = mode};
}

static void found(struct log_cluster *cluster, uint32_t node, struct tn_log_value value)
{
    const struct tn_log_entry entry = {1, cluster_ballot(cluster, 0, 0), value};
    cluster_step(
        cluster, node,
        &(struct tn_log_event){.kind = TN_LOG_EVENT_FOUND, .entries = &entry, .entries_count = 1});
}

static void commit_settings(struct log_cluster *cluster, struct tn_log_value value)
{
    cluster_propose_configuration(cluster, 0, &value);
    cluster_pass(cluster, TN_SECOND);
}

static void G5_a_group_has_no_members_until_slot_1_names_them_with_the_window_and_the_mode(void **)
{
    struct log_cluster *cluster =
        cluster_new(3, &(struct tn_log_options){.window_slots = 16, .unfounded = 1});
    assert_int_equal(log_cluster_status(cluster, 0).voters, 0);
    cluster_event(cluster, 0, TN_LOG_EVENT_STORE_FULL, 1);
    found(cluster, 0, settings(1, 8, TN_LOG_MODE_FREE));
    assert_int_equal(cluster->committed, 0);
    cluster_event(cluster, 0, TN_LOG_EVENT_STORE_FULL, 0);
    found(cluster, 0, settings(1, 8, TN_LOG_MODE_FREE));
    found(cluster, 1, settings(1, 8, TN_LOG_MODE_FREE));
    cluster_propose(cluster, 0, 1);
    cluster_pass(cluster, TN_SECOND);
    found(cluster, 0, settings(1, 8, TN_LOG_MODE_FREE)); /* it leads by now */
    assert_true(cluster_agrees(cluster, 2));
    struct tn_log_status status = log_cluster_status(cluster, 2);
    assert_int_equal(status.voters, 7);
    assert_int_equal(status.window_slots, 8);
    assert_int_equal(status.mode, TN_LOG_MODE_FREE);
    assert_int_equal(status.recorded, 1);
    assert_int_equal(status.promise.mode_number, 1);
    cluster_free(cluster);
}

static void G5_a_read_from_before_the_founding_waits_for_no_timer(void **)
{
    struct log_cluster *cluster = cluster_new(
        3, &(struct tn_log_options){.window_slots = 16, .unfounded = 1, .resend_ns = TN_SECOND});
    uint64_t number = cluster_read(cluster, 0);
    for (uint32_t node = 0; node < 3; node++) {
        found(cluster, node, settings(1, 16, TN_LOG_MODE_FREE));
    }
    cluster_pass(cluster, TN_SECOND / 2);
    assert_int_equal(cluster->nodes[0].reads[number].done, 1);
    cluster_free(cluster);
}

static void G7_a_record_is_in_slot_1_or_of_version_0_and_has_a_valid_window_and_mode(void **)
{
    const struct {
        uint64_t slot;
        uint32_t version, window_slots;
        uint8_t mode;
        bool is_record;
    } rows[] = {{1, 5, 8, 1, true},
                {2, 0, TN_LOG_WINDOW_MAX, 2, true},
                {2, 5, 8, 1, false},
                {2, 0, 4, 1, false},
                {2, 0, 2 * TN_LOG_WINDOW_MAX, 1, false},
                {2, 0, 24, 1, false},
                {2, 0, 8, 0, false},
                {2, 0, 8, 3, false}};
    for (uint32_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct tn_log_value value = settings(rows[i].version, rows[i].window_slots, rows[i].mode);
        assert_int_equal(tn__log_configuration_is_record(rows[i].slot, &value), rows[i].is_record);
        value.kind = TN_LOG_VALUE_NOOP;
        assert_false(tn__log_configuration_is_record(rows[i].slot, &value));
    }
}

static void G7_only_the_first_record_counts_and_a_free_group_keeps_the_last_token(void **)
{
    struct log_cluster *cluster = cluster_led(3, NULL);
    commit_settings(cluster, settings(0, 8, TN_LOG_MODE_FREE));
    commit_settings(cluster, settings(0, 16, TN_LOG_MODE_LEASED));
    assert_int_equal(log_cluster_status(cluster, 1).window_slots, 8);
    assert_int_equal(log_cluster_status(cluster, 1).configuration, 1);
    cluster_crash(cluster, 0);
    cluster_propose(cluster, 1, 1);
    cluster_pass(cluster, 10 * TN_SECOND);
    cluster_propose(cluster, 1, 1);
    cluster_pass(cluster, TN_SECOND);
    assert_int_equal(log_cluster_status(cluster, 1).state, TN_LOG_STATE_ACTIVE);
    assert_int_equal(log_cluster_status(cluster, 1).ballot.token, 1);
    cluster_free(cluster);
}

/* The slot from which that change governs would differ from member to member. */
static void
G7_a_member_stops_if_it_has_read_a_change_with_another_window_than_the_recorded_one(void **)
{
    for (uint32_t window_slots = 8; window_slots <= 16; window_slots += 8) {
        struct log_cluster *cluster = cluster_led(3, NULL);
        commit_settings(cluster, settings(2, 16, TN_LOG_MODE_LEASED));
        assert_int_equal(log_cluster_status(cluster, 0).recorded, 0);
        commit_settings(cluster, settings(0, window_slots, TN_LOG_MODE_LEASED));
        struct tn_log_status status = log_cluster_status(cluster, 0);
        assert_int_equal(status.state == TN_LOG_STATE_STOPPED, window_slots == 8);
        assert_int_equal(status.recorded, window_slots == 16);
        assert_int_equal(status.committed, window_slots == 8 ? 16 : 17);
        cluster_free(cluster);
    }
}

static void G2_a_leader_of_the_former_mode_begins_anew(void **)
{
    struct log_cluster *cluster = cluster_led(3, NULL);
    commit_settings(cluster, settings(2, 0, TN_LOG_MODE_FREE));
    assert_int_equal(log_cluster_status(cluster, 0).state, TN_LOG_STATE_FOLLOWER);
    cluster_propose(cluster, 0, 1);
    cluster_pass(cluster, 2 * TN_SECOND);
    assert_true(cluster_agrees(cluster, 17));
    assert_int_equal(log_cluster_status(cluster, 0).promise.mode_number, 2);
    cluster_free(cluster);
}

static void W3_a_witness_without_a_record_of_the_window_assumes_the_largest(void **)
{
    const struct tn_log_options options = {
        .window_slots = 16, .unfounded = 1, .mode = TN_LOG_MODE_FREE};
    for (uint32_t window_slots = 0; window_slots <= 16; window_slots += 16) {
        struct log_cluster *cluster = cluster_new_with_witnesses(3, &options, 1U << 2);
        for (uint32_t node = 0; node < 3; node++) {
            found(cluster, node, settings(1, window_slots, window_slots ? TN_LOG_MODE_FREE : 0));
        }
        cluster_propose(cluster, 0, 1);
        cluster_pass(cluster, TN_SECOND);
        cluster_crash(cluster, 2);
        cluster->nodes[2].votes_less = 1;
        log_cluster_start(cluster, 2);
        cluster_pass(cluster, 600 * TN_SECOND);
        assert_int_not_equal(log_cluster_status(cluster, 2).state, TN_LOG_STATE_DAMAGED);
        assert_int_equal(cluster->committed > TN_LOG_WINDOW_MAX, window_slots == 0);
        cluster_free(cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            G5_a_group_has_no_members_until_slot_1_names_them_with_the_window_and_the_mode),
        cmocka_unit_test(G5_a_read_from_before_the_founding_waits_for_no_timer),
        cmocka_unit_test(G7_a_record_is_in_slot_1_or_of_version_0_and_has_a_valid_window_and_mode),
        cmocka_unit_test(G7_only_the_first_record_counts_and_a_free_group_keeps_the_last_token),
        cmocka_unit_test(
            G7_a_member_stops_if_it_has_read_a_change_with_another_window_than_the_recorded_one),
        cmocka_unit_test(W3_a_witness_without_a_record_of_the_window_assumes_the_largest),
        cmocka_unit_test(G2_a_leader_of_the_former_mode_begins_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
