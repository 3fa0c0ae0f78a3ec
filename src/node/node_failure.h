/*
 * A node failure that lasts until the next restart, such as a log that cannot be written (W2).
 *
 *   WORKS --tn__node_fail()--> FAILED
 *
 * A failed node keeps running, because it may be embedded in another program's process. All its
 * health probes fail. tenured exits on the failure, so that its supervisor restarts it.
 */
#ifndef TN_NODE_NODE_FAILURE_H
#define TN_NODE_NODE_FAILURE_H

#include <tenure/node.h>

typedef void tn__node_on_failure(const char *reason, void *data);

struct tn__node_failure {
    const char *reason;              /* of the first failure; NULL: the node works */
    tn__node_on_failure *on_failure; /* NULL: no callback */
    void *data;
};

/* Record a failure [loop]. `reason` is a string constant without quotes, which probes show. */
void tn__node_fail(struct tn_node *node, const char *reason);

/* Have `on_failure` called once, on the loop, when the node fails or has failed [any]. Errors:
 * TN_ERROR_CLOSED. */
int tn__node_watch_failure(struct tn_node *node, tn__node_on_failure *on_failure, void *data);

#endif
