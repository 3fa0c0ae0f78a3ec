/* The node's part in replica/health.h: it finds the troubles that the replica can't see, and has
 * them reported at each tick of the connections. */
#ifndef TN_NODE_NODE_HEALTH_H
#define TN_NODE_NODE_HEALTH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct tn_node;

struct tn__node_health {
    _Atomic bool backup_fails; /* set by the thread that writes scheduled backups */
    _Atomic uint64_t ticks;    /* rises twice a second while the loop runs */
};

/* The peers' on_tick; `owner` is the node [loop]. */
void tn__node_health_tick(void *owner);

/* Send a report now [loop]. */
void tn__node_health_report(struct tn_node *node);

/* For a watchdog: the loop hangs if this number stays the same for some seconds [any]. */
uint64_t tn__node_ticks(const struct tn_node *node);

#endif
