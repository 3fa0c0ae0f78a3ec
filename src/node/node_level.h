/* The feature level in the runtime: see node_level.c [loop]. */
#ifndef TN_NODE_NODE_LEVEL_H
#define TN_NODE_NODE_LEVEL_H

#include "replica/levels.h"

struct tn_node;

/* The replica's callback world.levels. `context` is the node. */
void tn__node_level_change(void *context, const struct tn__levels *levels);

/* The write of this level to the node file has ended. */
void tn__node_level_written(struct tn_node *node, uint32_t level, int error);

#endif
