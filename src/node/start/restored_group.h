/* The first checkpoint of a group that begins with data (tenure/backup.h). The group's log begins
 * after it, so every other member can get the state only by a transfer. Pure. */
#ifndef TN_START_RESTORED_GROUP_H
#define TN_START_RESTORED_GROUP_H

#include "common/node_base/roster.h"
#include "node/replica/durable/checkpoints.h"

/* Write the export of a group whose only state is the `files` of one machine, in their place. On
 * success the caller owns `*file`. Errors: those of the files. */
int tn__restored_group_export(const struct tn_files *files, uint32_t group, uint32_t machine,
                              uint64_t covered, tn__file *file);

/* Copy a checkpoint of another cluster to `to`, whose head has the new slot, and finish that. The
 * only member of `alone` becomes the only voter, and there is no leader. Errors: those of
 * tn__checkpoints_load_system() and of the files. */
int tn__restored_group_convert(struct tn_checkpoint *from, struct tn_checkpoint *to,
                               const struct tn__roster *alone);

#endif
