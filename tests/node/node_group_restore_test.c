/* What a group begins with where some of its log is lost (W3): what was healed once may be lost
 * again, and is not to be executed with a hole, or with a value that was not chosen. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/group/node_groups.h"
#include "support/group_cluster.h"

static struct group_cluster cluster; /* too large for a stack */

static int never(void *data, const struct tn_execution *execution)
{
    (void)data;
    (void)execution;
    fail_msg("nothing is to be executed");
    return TN_EXECUTED;
}

static void await_voting(uint32_t index)
{
    tn_time since = 0;
    struct tn_group_status status;
    do {
        assert_int_equal(tn_group_status(cluster.groups[index], &status), 0);
    } while (status.log.state == TN_LOG_STATE_DAMAGED && cluster_patience(&since));
    assert_int_not_equal(status.log.state, TN_LOG_STATE_DAMAGED);
}

/* Damage a batch of a stopped node's log: of this segment the one with this number, from 1 on. */
static void damage_batch(uint32_t index, uint32_t segment, uint32_t number)
{
    char path[512];
    snprintf(path, sizeof(path), "%s/%08u.wal", cluster.cluster.nodes[index].data_dir, segment);
    int file = open(path, O_RDWR | O_CLOEXEC);
    assert_true(file >= 0);
    char magic[4] = "";
    off_t at = 0;
    for (uint32_t count = 0; count < number; count += memcmp(magic, "tnB1", 4) == 0) {
        at += 512;
        assert_int_equal(pread(file, magic, 4, at), 4);
    }
    char byte = 0;
    assert_int_equal(pread(file, &byte, 1, at + 100), 1);
    byte = (char)(byte ^ 0x40);
    assert_int_equal(pwrite(file, &byte, 1, at + 100), 1);
    close(file);
}

static void W3_damage_that_grows_after_a_healing_is_fetched_again(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
    uint64_t sum = 0;
    for (uint32_t i = 0; i < 100; i++) {
        sum = group_cluster_add(&cluster, 0, 'w', 1);
    }
    group_cluster_await_equal(&cluster, sum);
    group_cluster_stop(&cluster, 2);
    damage_batch(2, 2, 1); /* a promise that is restated: all slots are there */
    group_cluster_start(&cluster, 2);
    cluster_await_log(&cluster.cluster, 2, "the log is damaged");
    await_voting(2);
    sum = group_cluster_add(&cluster, 2, 'w', 1);
    cluster_await_log(&cluster.cluster, 2, "the damaged log is repaired");
    group_cluster_stop(&cluster, 2); /* waits for the healing */
    damage_batch(2, 1, 10);          /* slots, and sound when the log was healed */
    group_cluster_start(&cluster, 2);
    assert_int_equal(cluster.cluster.nodes[2].node->groups->store.report.damaged, 0);
    assert_int_equal(cluster.cluster.nodes[2].node->groups->store.report.lost, 1);
    sum = group_cluster_add(&cluster, 2, 'w', 1);
    group_cluster_await_equal(&cluster, sum);
    await_voting(2);
    for (uint32_t i = 0; i < 26; i++) {
        assert_int_equal(cluster.counters[2].sums[i], cluster.counters[0].sums[i]);
    }
    assert_int_equal(cluster.counters[2].digest, cluster.counters[0].digest);
    group_cluster_stop(&cluster, 2);
    group_cluster_start(&cluster, 2); /* whole: what was lost is there twice now */
    struct tn_group_status status;
    assert_int_equal(tn_group_status(cluster.groups[2], &status), 0);
    assert_int_not_equal(status.log.state, TN_LOG_STATE_DAMAGED);
    assert_int_equal(group_cluster_add(&cluster, 2, 'w', 1), sum + 1);
    group_cluster_await_equal(&cluster, sum + 1);
    group_cluster_end(&cluster);
}

/* The machine's own state covers the gap, the table of once-only ids does not: it would refuse what
 * the others execute. */
static void N4_a_gap_that_machines_cover_is_fetched_for_the_clients(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    cluster.keeps = true;
    group_cluster_start_all(&cluster);
    uint64_t sum = 0;
    for (uint32_t i = 0; i < 60; i++) {
        sum = group_cluster_add(&cluster, 0, 'n', 1); /* of one client */
    }
    group_cluster_await_equal(&cluster, sum);
    group_cluster_stop(&cluster, 2);
    damage_batch(2, 1, 10);
    group_cluster_start(&cluster, 2);
    cluster_await_log(&cluster.cluster, 2, "the log is damaged");
    sum = group_cluster_add(&cluster, 0, 'n', 1);
    group_cluster_await_equal(&cluster, sum);
    group_cluster_end(&cluster);
}

/* No other member has what was lost: the program decides. */
static void W3_a_node_that_is_alone_goes_on_if_the_program_accepts_the_loss(void **state)
{
    (void)state;
    for (uint32_t keeps = 0; keeps < 2; keeps++) {
        group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
        cluster.keeps = keeps == 1;
        group_cluster_start_all(&cluster);
        for (uint32_t i = 0; i < 100; i++) {
            (void)group_cluster_add(&cluster, 0, 'a', 1);
        }
        group_cluster_stop(&cluster, 0);
        damage_batch(0, 1, 10);
        group_cluster_start(&cluster, 0);
        cluster_await_log(&cluster.cluster, 0, "a single node cannot get the lost data");
        struct tn_group_status status;
        assert_int_equal(tn_group_status(cluster.groups[0], &status), 0);
        assert_int_equal(status.log.state, TN_LOG_STATE_DAMAGED);
        assert_int_equal(tn_group_close(cluster.groups[0]), 0);
        cluster.options.accept_loss = 1;
        if (keeps == 1) { /* its state covers what the log lacks */
            group_cluster_open(&cluster, 0);
            tn_time since = 0;
            while (group_cluster_try(&cluster, 0, 'a', 1, NULL, NULL) != 0) {
                assert_true(cluster_patience(&since));
            }
            assert_int_equal(atomic_load(&cluster.counters[0].sums[0]), 101);
        } else {
            struct tn_group_options options = cluster.options;
            struct tn_state_machine machine = {.id = 1, .execute = never};
            options.machines = &machine;
            options.machines_count = 1;
            assert_int_equal(tn_group_open(cluster.cluster.nodes[0].node, &options,
                                           &cluster.groups[0], cluster.why, sizeof(cluster.why)),
                             TN_ERROR_DAMAGED);
            assert_non_null(strstr(cluster.why, "keep this directory"));
            assert_int_equal(tn_group_delete(cluster.cluster.nodes[0].node, cluster.options.id,
                                             cluster.why, sizeof(cluster.why)),
                             0);
            cluster.clients[0] = 0;
            group_cluster_open(&cluster, 0);
            assert_int_equal(group_cluster_add(&cluster, 0, 'a', 1), 1);
        }
        group_cluster_end(&cluster);
    }
}

/* A single node puts off the mark of a repaired WAL for minutes, but not past an admission. */
static void accept_loss_and_admit(bool has_checkpoint)
{
    memset(&cluster, 0, sizeof(cluster));
    cluster_make_founded(&cluster.cluster);
    cluster.options = (struct tn_group_options){.id = 3, .mode = TN_LOG_MODE_FREE};
    cluster.keeps = true;
    group_cluster_start(&cluster, 0);
    (void)group_cluster_add(&cluster, 0, 'a', 1);
    assert_true(!has_checkpoint ||
                tn_group_checkpoint(cluster.groups[0], CLUSTER_PATIENCE_NS) == 0);
    for (uint32_t i = 0; i < 60; i++) {
        (void)group_cluster_add(&cluster, 0, 'a', 1);
    }
    group_cluster_stop(&cluster, 0);
    damage_batch(0, 1, 40); /* a gap that the machine covers */
    cluster.options.accept_loss = 1;
    group_cluster_start(&cluster, 0);
    cluster.options.accept_loss = 0;
    cluster.cluster.nodes[1].options.admission_wait_ns = CLUSTER_PATIENCE_NS;
    group_cluster_start(&cluster, 1);
    group_cluster_stop(&cluster, 0);
    group_cluster_start(&cluster, 0);
    struct tn_group_status status;
    assert_int_equal(tn_group_status(cluster.groups[0], &status), 0);
    assert_int_not_equal(status.log.state, TN_LOG_STATE_DAMAGED);
    cluster.clients[0] = cluster.sequences[0] = 0;
    assert_int_equal(group_cluster_add(&cluster, 0, 'a', 1), 62);
    assert_int_equal(group_cluster_add(&cluster, 1, 'a', 1), 63);
    group_cluster_end(&cluster);
}

static void W3_an_accepted_loss_is_stored_before_a_member_joins(void **state)
{
    (void)state;
    accept_loss_and_admit(true);
    accept_loss_and_admit(false);
}

static int propose_configuration(struct tn_node *node, void *argument)
{
    struct tn_log_entry entry = {.value = {.kind = TN_LOG_VALUE_CONFIGURATION,
                                           .voters = 1,
                                           .version = *(uint32_t *)argument}};
    struct tn_log_event event = {.kind = TN_LOG_EVENT_PROPOSE,
                                 .now = tn__node_enter(node),
                                 .number = 1U << 30, /* no call's */
                                 .entries = &entry,
                                 .entries_count = 1};
    tn__replica_log(node->replica, cluster.groups[0]->key, &event);
    tn__node_leave(node);
    return 0;
}

static void await_configuration(uint32_t version)
{
    tn_time since = 0;
    struct tn_group_status status;
    do {
        assert_int_equal(tn_group_status(cluster.groups[0], &status), 0);
    } while (status.log.configuration != version && cluster_patience(&since));
    assert_int_equal(status.log.configuration, version);
}

static void expect_configuration(uint32_t version)
{
    struct tn_group_status status;
    assert_int_equal(tn_group_status(cluster.groups[0], &status), 0);
    assert_int_equal(status.log.configuration, version);
}

static void G2_a_group_that_is_opened_again_knows_its_configuration(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    cluster.options.window_slots = 8;
    group_cluster_start_all(&cluster);
    (void)group_cluster_add(&cluster, 0, 'g', 1);
    for (uint32_t version = 2; version <= 3; version++) {
        assert_int_equal(
            tn__node_call(cluster.cluster.nodes[0].node, propose_configuration, &version, true), 0);
        for (uint32_t i = 0; i < 32; i++) {
            (void)group_cluster_add(&cluster, 0, 'g', 1);
        }
        await_configuration(version);
        assert_int_equal(tn_group_close(cluster.groups[0]), 0);
        group_cluster_open(&cluster, 0);
        expect_configuration(version);
        group_cluster_stop(&cluster, 0);
        group_cluster_start(&cluster, 0);
        expect_configuration(version);
    }
    group_cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G2_a_group_that_is_opened_again_knows_its_configuration),
        cmocka_unit_test(N4_a_gap_that_machines_cover_is_fetched_for_the_clients),
        cmocka_unit_test(W3_a_node_that_is_alone_goes_on_if_the_program_accepts_the_loss),
        cmocka_unit_test(W3_damage_that_grows_after_a_healing_is_fetched_again),
        cmocka_unit_test(W3_an_accepted_loss_is_stored_before_a_member_joins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
