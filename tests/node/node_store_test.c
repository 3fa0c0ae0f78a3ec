/* The log's writer as the node runs it: what it must not lose when memory ends, and when a damaged
 * log may count as whole. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "node/runtime/group/node_groups.h"
#include "common/os/clock.h"
#include "common/node_os/memory.h"
#include "paxos/disk/wal_internal.h"
#include "support/group_cluster.h"
#include "support/rot.h"

static struct group_cluster cluster;

static void *no_memory(void *context, void *block, size_t bytes, bool aligned)
{
    (void)context;
    (void)block;
    (void)bytes;
    (void)aligned;
    return NULL;
}

enum short_of {
    INDEX,
    BATCHES,
};

/* From now on neither the index nor a batch can grow. */
static int take_memory(struct tn_node *node, void *argument)
{
    struct tn__store *store = &node->groups->store;
    if (*(enum short_of *)argument == INDEX) {
        store->wal->index.memory.allocate = no_memory;
    }
    for (uint32_t i = 0; i < 2 && *(enum short_of *)argument == BATCHES; i++) {
        store->batches[i].wal->memory.allocate = no_memory;
    }
    return 0;
}

static int give_memory(struct tn_node *node, void *argument)
{
    struct tn__store *store = &node->groups->store;
    (void)argument;
    store->wal->index.memory.allocate = tn__memory_resize;
    store->batches[0].wal->memory.allocate = tn__memory_resize;
    store->batches[1].wal->memory.allocate = tn__memory_resize;
    return 0;
}

/* A record that is missing is a vote that is forgotten: nothing after it counts. */
static void V2_without_memory_for_a_record_the_group_stops(void **state)
{
    (void)state;
    static char value[64 << 10];
    for (enum short_of short_of = INDEX; short_of <= BATCHES; short_of++) {
        group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
        group_cluster_start_all(&cluster);
        (void)group_cluster_add(&cluster, 0, 'm', 1);
        struct tn_node *node = cluster.cluster.nodes[0].node;
        assert_int_equal(tn__node_call(node, take_memory, &short_of, true), 0);
        struct tn_group_status status;
        tn_time since = 0;
        do {
            struct tn_propose_options options = {.timeout_ns = 100 * TN_MILLISECOND,
                                                 .without_machine = 1};
            (void)tn_group_propose_wait(cluster.groups[0], value, sizeof(value), &options, NULL, 0,
                                        NULL);
            assert_int_equal(tn_group_status(cluster.groups[0], &status), 0);
        } while (status.log.state != TN_LOG_STATE_STOPPED && cluster_patience(&since));
        assert_int_equal(status.log.state, TN_LOG_STATE_STOPPED);
        cluster_await_log(&cluster.cluster, 0, "out of memory");
        assert_int_equal(tn__node_call(node, give_memory, NULL, true), 0);
        group_cluster_end(&cluster);
    }
}

/* The log was damaged, everything is fetched, ten minutes are over. But a record is not on the disk
 * yet: it may be what was fetched last. */
static int damage(struct tn_node *node, void *argument)
{
    struct tn__store *store = &node->groups->store;
    struct tn_group *group = cluster.groups[0];
    struct tn_log_status status;
    uint64_t *batch = argument;
    tn_log_status(group->log, tn__clock_now(), &status);
    tn__node_turn_begin(node);
    struct tn_log_record record = {
        .group = group->key, .kind = TN_LOG_RECORD_PROMISE, .ballot = status.promise, .write = 1};
    tn__store_append(store, &record, NULL);
    *batch = store->writer.gathering;
    store->report.damaged = store->report.lost = 1;
    store->writer.damaged = true;
    store->heal_at = 0;
    return 0;
}

static int look_at_batch(struct tn_node *node, void *argument)
{
    *(uint64_t *)argument = node->groups->store.writer.durable;
    return 0;
}

static void W3_a_damaged_log_is_whole_once_what_was_fetched_is_on_the_disk(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
    (void)group_cluster_add(&cluster, 0, 'h', 1);
    struct tn_node *node = cluster.cluster.nodes[0].node;
    uint64_t batch;
    uint64_t durable;
    assert_int_equal(tn__node_call(node, damage, &batch, true), 0);
    cluster_await_log(&cluster.cluster, 0, "the damaged log is repaired");
    assert_int_equal(tn__node_call(node, look_at_batch, &durable, true), 0);
    assert_true(durable >= batch);
    group_cluster_end(&cluster);
}

static void a_value_that_the_disk_has_lost_is_no_empty_one(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    cluster.options.window_slots = 8; /* so the other values are only on the disk */
    group_cluster_start_all(&cluster);
    for (uint32_t i = 0; i < 100; i++) {
        (void)group_cluster_add(&cluster, 0, 'w', 1);
    }
    assert_int_equal(rot_log(cluster.cluster.nodes[0].data_dir, "add w 1", 7, 20), 20);
    uint32_t lost = 0;
    for (uint64_t slot = 1; slot <= 100; slot++) {
        char text[64];
        lost += tn_group_value(cluster.groups[0], slot, text, sizeof(text), NULL, NULL) ==
                TN_ERROR_DAMAGED;
    }
    assert_in_range(lost, 1, 99);
    group_cluster_end(&cluster);
}

/* Its own thread may be opening the cluster log then, and read the disk. */
static void a_node_stops_at_any_moment_of_its_start(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
    for (uint32_t i = 0; i < 100; i++) {
        (void)group_cluster_add(&cluster, 0, 'w', 1);
    }
    group_cluster_stop(&cluster, 0);
    for (uint32_t i = 0; i < 200; i++) {
        group_cluster_start(&cluster, 0);
        nanosleep(&(struct timespec){.tv_nsec = 200000L * (i % 20)}, NULL);
        cluster_stop(&cluster.cluster, 0);
    }
    group_cluster_start(&cluster, 0);
    assert_int_equal(group_cluster_add(&cluster, 0, 'w', 1), 101);
    group_cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(V2_without_memory_for_a_record_the_group_stops),
        cmocka_unit_test(W3_a_damaged_log_is_whole_once_what_was_fetched_is_on_the_disk),
        cmocka_unit_test(a_value_that_the_disk_has_lost_is_no_empty_one),
        cmocka_unit_test(a_node_stops_at_any_moment_of_its_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
