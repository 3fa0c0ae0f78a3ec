/* Gives a backup the state of a running group: what a transfer would send to a member.
 *
 *   retain --> open --> the caller reads the checkpoint and the files --> close --> release
 *
 * A group without files gives a new checkpoint. A group with files gives an export
 * (replica/apply/executor_files.c). tn_group_close() waits while the group is retained. */
#ifndef TN_NODE_NODE_GROUP_EXPORT_H
#define TN_NODE_NODE_GROUP_EXPORT_H

#include <tenure/group.h>

#include "base/text.h"
#include "store/machine_files.h"

struct tn__group_export {
    tn__file checkpoint;
    struct tn_files files;
    uint64_t ceiling; /* F1: the fencing tokens of the cluster are below it */
};

/* The program's open group with this id, or NULL [loop]. */
struct tn_group *tn__group_find(const struct tn_node *node, uint32_t id);

/* False: the group is closing, and was not retained [any]. */
bool tn__group_retain(struct tn_group *group);
void tn__group_release(struct tn_group *group);

/* Wait until the closed group is not retained [not loop]. */
void tn__group_await_release(struct tn_group *group);

/* True: the group or its node is closing, so release the group soon [any]. */
bool tn__group_is_closing(const struct tn_group *group);

/* Errors, explained in `why`: as tn_group_backup() [not callback]. */
int tn__group_export_open(struct tn_group *group, tn_time timeout_ns,
                          struct tn__group_export *state, struct tn__text *why);
void tn__group_export_close(struct tn_group *group, struct tn__group_export *state);

#endif
