/* Names a consensus group in text for operators. The groups for the key-value store and for
 * membership get descriptive names, because operators do not know their ids. */
#ifndef TN_NODE_GROUP_NAME_H
#define TN_NODE_GROUP_NAME_H

#include <stdint.h>

struct tn__group_name {
    char text[32];
};

/* Name a consensus group in text for operators: "the store" for the key-value store, "the log of
 * members" for the group that replicates the membership, and otherwise its id, as in "group 7". */
struct tn__group_name tn__group_name(uint32_t group);

#endif
