/* See node_health.h. */
#define _GNU_SOURCE
#include "node/node_health.h"

#include "base/random.h"
#include "node/node_group_halt.h"
#include "node/node_internal.h"
#include "node/node_store_fault.h"

static bool expires_soon(const struct tn__tls_context *context)
{
    return context != NULL && tn__tls_context_left_s(context) < TN_TLS_EXPIRY_DAYS * 86400;
}

void tn__node_health_report(struct tn_node *node)
{
    bool expires = expires_soon(node->peer_tls) || expires_soon(node->client_tls);
    uint32_t troubles = (node->failure.reason != NULL ? TN_TROUBLE_DAMAGED : 0) |
                        (tn__node_halt_fault(node) != NULL ? TN_TROUBLE_HALTED : 0) |
                        (tn__node_disk_fault(node) != NULL ? TN_TROUBLE_DISK_FAULT : 0) |
                        (atomic_load(&node->health.backup_fails) ? TN_TROUBLE_BACKUP : 0) |
                        (expires ? TN_TROUBLE_CERTIFICATE : 0);
    tn__replica_report_health(node->replica, troubles, tn__node_enter(node),
                              tn__random_next(&node->random));
    tn__node_leave(node);
}

void tn__node_health_tick(void *owner)
{
    struct tn_node *node = owner;
    atomic_fetch_add(&node->health.ticks, 1);
    if (node->stopping) {
        return;
    }
    tn__node_health_report(node);
    node->greeting.hello.last_write = (struct tn__last_write){
        .slot = tn__replica_last_slot(node->replica),
        .revision = node->front.context != NULL ? node->front.revision(node->front.context) : 0,
    };
    tn__peers_state_last_write(node->peers, node->greeting.hello.last_write);
}

uint64_t tn__node_ticks(const struct tn_node *node)
{
    return atomic_load(&node->health.ticks);
}
