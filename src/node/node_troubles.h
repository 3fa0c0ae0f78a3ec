/* Describes the health problems that this node finds by polling, for its probes and its log: too
 * little free space, a state machine that is stuck, a witness that drops writes, and links that
 * lose long packets. The functions run on the event loop's thread. */
#ifndef TN_NODE_NODE_TROUBLES_H
#define TN_NODE_NODE_TROUBLES_H

#include <tenure/node.h>

#include "base/text.h"

enum tn__polled_trouble {
    TN_POLLED_STUCK,
    TN_POLLED_LOW_SPACE, /* the disk is full, or nearly */
    TN_POLLED_SMALL_DISK,
    TN_POLLED_DROPS_WRITES,
    TN_POLLED_ISOLATED,
    TN_POLLED_END,
};

/* Enough for each description. */
#define TN_TROUBLE_TEXT_BYTES 256U

struct tn__trouble_log {
    bool is_logged[TN_POLLED_END];      /* its beginning was logged, and its end not yet */
    tn_time quiet_until[TN_POLLED_END]; /* no further beginning is logged before */
};

/* Append what is wrong and what to do. False: the node does not have this problem. */
bool tn__node_describe_trouble(const struct tn_node *node, enum tn__polled_trouble trouble,
                               struct tn__text *text);

/* Log each problem that has begun or ended. */
void tn__node_log_troubles(const struct tn_node *node, struct tn__trouble_log *log);

#endif
