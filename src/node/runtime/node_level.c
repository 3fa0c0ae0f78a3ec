/*
 * Applies two kinds of cluster-wide change to the running node: a new feature level (cluster
 * version, levels.h), and a new duration for a set of leases (replica_times.c, Q5). The
 * consensus code makes such a change only when all members agree.
 *
 * A new feature level takes effect in three stages:
 *   1. The level is committed. The handshake at once refuses peers that do not support it. Their
 *      existing connections are closed at the end of the event loop iteration.
 *   2. The level is written to disk, and tn__node_level_written() gets the result.
 *   3. This node enables the level's features, and tn_node_feature_level() returns the new level.
 */
#define _GNU_SOURCE
#include "node/runtime/node_level.h"

#include "common/base/random.h"
#include "common/base/text.h"
#include "node/runtime/node_internal.h"

void tn__node_level_change(void *context, const struct tn__levels *levels)
{
    struct tn_node *node = context;
    tn__greeting_raise(&node->greeting, levels->decided);
    if (levels->stored < levels->decided) {
        tn__node_file_writer_level(node, levels->decided);
    }
    if (atomic_exchange(&node->level, levels->used) != levels->used) {
        tn__node_log(node, TN_LEVEL_INFO,
                     "the cluster has feature level %u: members can no longer be downgraded to a "
                     "version below this level",
                     (unsigned)levels->used);
    }
}

void tn__node_level_written(struct tn_node *node, uint32_t level, int error)
{
    if (error != 0) {
        node->counters.write_failures += 1;
        tn__node_log(
            node, TN_LEVEL_ERROR,
            "data directory %s: feature level %u could not be written to the node file: %s. This "
            "node does not vote until a write succeeds. Free space, or check the disk",
            node->config.data_dir, (unsigned)level, tn_strerror(error));
        return;
    }
    tn__replica_level_written(node->replica, level, tn__node_enter(node),
                              tn__random_next(&node->random));
    tn__node_leave(node);
}

uint32_t tn_node_feature_level(const struct tn_node *node)
{
    return atomic_load(&node->level);
}

/* ---- Lease times ----------------------------------------------------------------------------- */

void tn__node_times_at_start(const struct tn_node *node, tn_time lease_ns[TN_TABLES_MAX])
{
    for (uint32_t i = 0; i < node->config.lease.tables_count; i++) {
        lease_ns[i] = node->file_writer.open ? node->file_writer.node_file.record.lease_ns[i]
                                             : node->config.lease.tables[i].proposer_ns;
    }
}

void tn__node_times_say_kept(const struct tn_node *node)
{
    for (uint32_t left = node->replica->pending_times; left != 0; left &= left - 1) {
        uint32_t table = (uint32_t)__builtin_ctz(left);
        char line[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        tn__text_init(&text, line, sizeof(line));
        tn__text_add(&text, "table %s keeps its lease time of ", node->config.table_names[table]);
        tn__text_add_duration(&text, node->replica->lease_ns[table]);
        tn__text_add(&text, " until all members run with ");
        tn__text_add_duration(&text, node->config.lease.tables[table].proposer_ns);
        tn__node_log(node, TN_LEVEL_INFO, "%s", line);
    }
}

void tn__node_times_change(void *context, uint32_t table, tn_time proposer_ns)
{
    struct tn_node *node = context;
    char time[32];
    struct tn__text text;
    tn__text_init(&text, time, sizeof(time));
    tn__text_add_duration(&text, proposer_ns);
    tn__node_log(node, TN_LEVEL_INFO, "table %s has a lease time of %s from now on",
                 node->config.table_names[table], time);
    tn__node_timer_pace(node);
    tn__node_file_writer_note(node);
    if (node->front.on_lease_time != NULL) {
        node->front.on_lease_time(node->front.context, table, proposer_ns);
    }
}
