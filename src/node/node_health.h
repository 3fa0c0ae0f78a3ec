/*
 * The health of a node.
 *
 * The node detects the health problems that the replica can't see (replica/health.h), and has them
 * sent to the other members at each timer tick of the peer connections.
 *
 * A failure lasts until the next restart, such as a log that cannot be written (W2). A failed node
 * keeps running, because it may be embedded in another program's process. All its health probes
 * fail. tenured exits on the failure, so that its supervisor restarts it.
 *
 * A node that was given addresses to join may be the only member of its cluster. That is normal for
 * the first member until the second joins. If it lasts (base/lasting.h), it is probably a mistake.
 */
#ifndef TN_NODE_NODE_HEALTH_H
#define TN_NODE_NODE_HEALTH_H

#include <stdatomic.h>

#include <tenure/node.h>

typedef void tn__node_on_failure(const char *reason, void *data);

struct tn__node_failure {
    const char *reason;              /* reason of the first failure; NULL: none */
    tn__node_on_failure *on_failure; /* NULL: no callback */
    void *data;
};

/* Mark the node as failed until its restart [loop]. Health probes show `reason`, which must be a
 * string constant that contains no quotation marks. */
void tn__node_fail(struct tn_node *node, const char *reason);

/* Have `on_failure` called once, on the loop, when the node fails or has failed [any]. Errors:
 * TN_ERROR_CLOSED. */
int tn__node_watch_failure(struct tn_node *node, tn__node_on_failure *on_failure, void *data);

void tn__node_report_alone(const struct tn_node *node, enum tn_level level);

/* Warn if a node with --join is still its cluster's only member TN_LASTING_S seconds after it
 * opened. Only the call whose interval (`before`, `now`] contains that moment warns. An idle event
 * loop does not run, so the warning may wait for the next event, such as a client's request. */
void tn__node_check_alone(struct tn_node *node, tn_time before, tn_time now);

struct tn__node_health {
    _Atomic bool backup_fails; /* set by the thread that writes scheduled backups */
    _Atomic uint64_t ticks; /* liveness counter: rises twice a second while the event loop runs */
};

/* The periodic callback (on_tick) of the peer connections. It sends this node's health report.
 * `owner` is the node [loop]. */
void tn__node_health_tick(void *owner);

/* Send this node's health report to the other members at once [loop]. */
void tn__node_health_report(struct tn_node *node);

/* Record whether the last scheduled backup has failed, for the health report [any]. */
void tn__node_note_backup(struct tn_node *node, bool has_failed);

/* For a watchdog: the loop hangs if this number stays the same for some seconds [any]. */
uint64_t tn__node_ticks(const struct tn_node *node);

#endif
