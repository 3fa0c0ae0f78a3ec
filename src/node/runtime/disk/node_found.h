/* Founding a cluster in a data directory, while no node uses it. */
#ifndef TN_NODE_NODE_FOUND_H
#define TN_NODE_NODE_FOUND_H

#include <stddef.h>

/* Make the member `name` the first one of a new cluster. `cluster` NULL: the default name. `why`
 * gets a sentence. Errors: TN_ERROR_INVALID, TN_ERROR_NOT_EMPTY; those of tn_node_open() about data
 * directories. */
int tn__node_found(const char *name, const char *cluster, const char *data_dir, char *why,
                   size_t why_size);

#endif
