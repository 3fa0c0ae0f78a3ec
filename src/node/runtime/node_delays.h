/* The measured times of the members, for operators. */
#ifndef TN_NODE_NODE_DELAYS_H
#define TN_NODE_NODE_DELAYS_H

#include <tenure/node.h>

/* Each is 0 if it is not known, as for a member that is not connected. */
struct tn__member_delays {
    tn_time round_trip_ns; /* from this node: see common/node_base/round_trips.h */
    tn_time write_ns; /* of the member's last write, or of the one in flight if that is longer */
};

/* Call it on the event loop's thread. */
struct tn__member_delays tn__node_member_delays(const struct tn_node *node, tn_node_id id);

#endif
