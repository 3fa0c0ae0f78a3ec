/* Ids and keys of groups. The logs, the messages and the replica know a group by its *key*: the
 * lower 16 bits are its id, and the upper 16 bits count how often that id was deleted. This header
 * has only constants. */
#ifndef TN_BASE_GROUP_KEYS_H
#define TN_BASE_GROUP_KEYS_H

#include <stdint.h>

#include <tenure/limits.h>

#define TN_GROUP_KEY_STEP ((uint32_t)TN_GROUP_ID_MAX + 1)
#define TN_NO_GROUP UINT32_MAX

/* The ids of the cluster log and of the key-value store. Programs have the lower ones. */
#define TN_CLUSTER_GROUP TN_GROUP_ID_MAX
#define TN_STORE_GROUP (TN_GROUP_ID_MAX - 1)

#endif
