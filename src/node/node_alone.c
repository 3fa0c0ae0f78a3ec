/* See node_alone.h. */
#define _GNU_SOURCE
#include "node/node_alone.h"

#include "base/lasting.h"
#include "node/node_internal.h"

void tn__node_report_alone(const struct tn_node *node, enum tn_level level)
{
    tn__node_log(node, level,
                 "data directory %s holds a cluster of its own, in which this node is the only "
                 "member. So --join is not used. To join another cluster, stop this node and "
                 "move the directory aside. Keep it: it has the only copy of its keys",
                 node->config.data_dir);
}

void tn__node_check_alone(struct tn_node *node, tn_time before, tn_time now)
{
    tn_time due = node->opened_at + TN_LASTING_S * TN_SECOND;
    if (before < due && due <= now && node->config.join_count > 0 && tn__node_is_alone(node)) {
        tn__node_report_alone(node, TN_LEVEL_WARNING);
    }
}
