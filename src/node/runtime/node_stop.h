/* The orderly stop of a node, and of one group. node/replica/replica_stop.h decides about the
 * groups.
 *
 *   running --tn_node_stop()--> finishing --nothing is left--> `stopping`
 *           --no client's connection lingers--> the loop ends
 *
 * A node that is finishing takes no new work from its program, and ends the program's waits. It
 * still votes, forwards and executes. It is done when all of these hold:
 *
 *   - The program has no lease. The node renews none, and keeps each one until the program releases
 *     it, closes the node, or the deadline is over (P6).
 *   - All groups have stopped.
 *   - The clients' commands have their results, or TN_STOP_NS has passed.
 *
 * Then the clients' locks move to another member, and all other names are released. A lease that a
 * client still relies on runs out by itself. Connections end when the other members have read their
 * output, or after TN_STOP_FLUSH_NS. Meanwhile the connections that clients have just used linger
 * (server/http/linger.h). The node has no turns any more, and only the front's linger() runs. */
#ifndef TN_NODE_NODE_STOP_H
#define TN_NODE_NODE_STOP_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <tenure/node.h>

#include "node/net/stream.h"

struct tn__group_closer;

struct tn__node_stop {
    tn_time clients_until;            /* the end of the wait for clients; 0: the node is running */
    struct tn__group_closer *closers; /* the threads that wait in tn__node_stop_group() */
    uv_prepare_t linger;              /* runs the front's linger() before each poll */
    uv_timer_t linger_timer;          /* ends that poll */
};

/* Begin to finish, if tn_node_stop() was called. */
void tn__node_stop_begin(struct tn_node *node);

/* The program closes the node, and so gives up its leases and leads [not callback]. */
void tn__node_stop_for_close(struct tn_node *node);

/* Stop the group with this key, and wait until it may be closed [not callback]. */
void tn__node_stop_group(struct tn_node *node, uint32_t key);

/* For the replica: see `has_commands` in node/replica/replica.h. */
bool tn__node_has_commands(void *context, uint32_t group);

/* Call this after each turn. It ends the loop when the node is done. */
void tn__node_stop_poll(struct tn_node *node);

/* When tn__node_stop_poll() needs a turn, or TN_TIME_NEVER. */
tn_time tn__node_stop_deadline(const struct tn_node *node);

/* Close the handles of the loop, so that it ends. Also for a node that has failed to open. */
void tn__node_close_handles(struct tn_node *node);

#endif
