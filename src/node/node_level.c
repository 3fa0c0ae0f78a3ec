/*
 * The feature level in the runtime. The replica decides (replica/levels.h), and this file applies
 * the decisions:
 *
 *   decided --> the handshake refuses older programs at once; their connections end with the turn
 *           --> the writer of the node file --> tn__node_level_written()
 *   used    --> other threads read it by tn_node_feature_level()
 */
#define _GNU_SOURCE
#include "node/node_level.h"

#include "base/random.h"
#include "node/node_internal.h"

void tn__node_level_change(void *context, const struct tn__levels *levels)
{
    struct tn_node *node = context;
    tn__greeting_raise(&node->greeting, levels->decided);
    if (levels->stored < levels->decided) {
        tn__node_file_writer_level(node, levels->decided);
    }
    if (atomic_exchange(&node->level, levels->used) != levels->used) {
        tn__node_log(node, TN_LEVEL_INFO,
                     "the cluster has feature level %u: members can no longer be downgraded to a "
                     "version below this level",
                     (unsigned)levels->used);
    }
}

void tn__node_level_written(struct tn_node *node, uint32_t level, int error)
{
    if (error != 0) {
        node->counters.write_failures += 1;
        tn__node_log(
            node, TN_LEVEL_ERROR,
            "data directory %s: feature level %u could not be written to the node file: %s. This "
            "node does not vote until a write succeeds. Free space, or check the disk",
            node->config.data_dir, (unsigned)level, tn_strerror(error));
        return;
    }
    tn__replica_level_written(node->replica, level, tn__node_enter(node),
                              tn__random_next(&node->random));
    tn__node_leave(node);
}

uint32_t tn_node_feature_level(const struct tn_node *node)
{
    return atomic_load(&node->level);
}
