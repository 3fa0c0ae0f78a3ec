/* See group_name.h. */
#define _GNU_SOURCE
#include "node/runtime/group/group_name.h"

#include <stdio.h>

#include "node/runtime/node_internal.h"

struct tn__group_name tn__group_name(uint32_t group)
{
    if (group == TN_STORE_GROUP) {
        return (struct tn__group_name){"the store"};
    }
    if (group == TN_CLUSTER_GROUP) {
        return (struct tn__group_name){"the log of members"};
    }
    struct tn__group_name name;
    snprintf(name.text, sizeof(name.text), "group %u", (unsigned)group);
    return name;
}
