/* See node_health.h. */
#define _GNU_SOURCE
#include "node/runtime/node_health.h"

#include "common/base/assert.h"
#include "common/node_base/lasting.h"
#include "common/base/random.h"
#include "node/runtime/group/node_group_halt.h"
#include "node/runtime/group/node_group_members.h"
#include "node/runtime/node_internal.h"
#include "node/runtime/disk/node_store_fault.h"

/* ---- Failure of the node --------------------------------------------------------------------- */

static void report(const struct tn__node_failure *failure)
{
    if (failure->reason != NULL && failure->on_failure != NULL) {
        failure->on_failure(failure->reason, failure->data);
    }
}

void tn__node_fail(struct tn_node *node, const char *reason)
{
    tn_assert(reason != NULL);
    if (node->failure.reason == NULL) {
        node->failure.reason = reason;
        report(&node->failure);
    }
}

static int watch_on_loop(struct tn_node *node, void *argument)
{
    const struct tn__node_failure *watcher = argument;
    node->failure.on_failure = watcher->on_failure;
    node->failure.data = watcher->data;
    report(&node->failure);
    return 0;
}

int tn__node_watch_failure(struct tn_node *node, tn__node_on_failure *on_failure, void *data)
{
    struct tn__node_failure watcher = {.on_failure = on_failure, .data = data};
    return tn__node_call(node, watch_on_loop, &watcher, true);
}

/* ---- Alone with --join ----------------------------------------------------------------------- */

void tn__node_report_alone(const struct tn_node *node, enum tn_level level)
{
    tn__node_log(node, level,
                 "data directory %s holds a cluster of its own, with this node as its only member, "
                 "so --join is not used. That is normal after tenure init or tenure recover: start "
                 "the other members with empty directories and this node's address in --join, "
                 "without --peers and --bootstrap. If this node was meant to join another "
                 "cluster, stop it and move the directory aside, without deleting its keys",
                 node->config.data_dir);
}

void tn__node_check_alone(struct tn_node *node, tn_time before, tn_time now)
{
    tn_time due = node->opened_at + TN_LASTING_S * TN_SECOND;
    if (before < due && due <= now && node->config.join_count > 0 && tn__node_is_alone(node)) {
        tn__node_report_alone(node, TN_LEVEL_WARNING);
    }
}

/* ---- Reports --------------------------------------------------------------------------------- */

void tn__node_health_report(struct tn_node *node)
{
    bool expires = tn__tls_context_expires_soon(node->peer_tls) ||
                   tn__tls_context_expires_soon(node->client_tls);
    bool wal_lacks_space = atomic_load(&node->health.wal_error) == TN_ERROR_DISK_FULL;
    uint32_t conditions = (wal_lacks_space ? TN_TROUBLE_DISK_FULL : 0) |
                          (node->failure.reason != NULL ? TN_TROUBLE_DAMAGED : 0) |
                          (tn__node_halted_group(node) != NULL ? TN_TROUBLE_HALTED : 0) |
                          (tn__node_disk_fault(node) != NULL ? TN_TROUBLE_DISK_FAULT : 0) |
                          (atomic_load(&node->health.backup_fails) ? TN_TROUBLE_BACKUP : 0) |
                          (atomic_load(&node->health.openings) != 0 ? TN_TROUBLE_REPLAYING : 0) |
                          (expires ? TN_TROUBLE_CERTIFICATE : 0);
    tn_time now = tn__node_enter(node);
    uint64_t usable = tn__free_space_usable(tn__node_free_bytes(node),
                                            atomic_load(&node->file_writer.free_inodes));
    tn__replica_free_space(node->replica, usable, node->config.log_segment_bytes, now);
    tn__replica_report_health(node->replica, conditions, now, tn__random_next(&node->random));
    tn__node_check_unleased_write(node, now);
    tn__node_leave(node);
}

void tn__node_health_tick(void *owner)
{
    struct tn_node *node = owner;
    atomic_fetch_add(&node->health.ticks, 1);
    if (node->stopping) {
        return;
    }
    tn__node_group_members_tick(node);
    tn__node_health_report(node);
    tn__node_log_conditions(node, &node->health.log);
    node->greeting.hello.last_write = (struct tn__last_write){
        .slot = node->config.store ? 0 : tn__replica_last_slot(node->replica),
        .revision = node->front.context != NULL ? node->front.revision(node->front.context) : 0,
    };
    tn__peers_state_last_write(node->peers, node->greeting.hello.last_write);
}

uint64_t tn__node_free_bytes(const struct tn_node *node)
{
    return atomic_load(&node->file_writer.free_bytes);
}

uint64_t tn__node_ticks(const struct tn_node *node)
{
    return atomic_load(&node->health.ticks);
}

void tn__node_note_opening(struct tn_node *node, bool begins)
{
    if (begins) {
        atomic_fetch_add(&node->health.openings, 1);
    } else {
        atomic_fetch_sub(&node->health.openings, 1);
    }
}

void tn__node_note_backup(struct tn_node *node, bool has_failed)
{
    atomic_store(&node->health.backup_fails, has_failed);
}
