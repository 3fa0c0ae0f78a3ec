/* See node_delays.h. */
#define _GNU_SOURCE
#include "node/runtime/node_delays.h"

#include "node/runtime/node_internal.h"
#include "node/replica/peers/replica_delays.h"

struct tn__member_delays tn__node_member_delays(const struct tn_node *node, tn_node_id id)
{
    int32_t place = tn__roster_find(&node->config.roster, id);
    if (place < 0) {
        return (struct tn__member_delays){0};
    }
    return (struct tn__member_delays){
        .round_trip_ns = node->replica->round_trips.to[place].median_ns,
        .write_ns = tn__replica_write_time(node->replica, (uint32_t)place),
    };
}
