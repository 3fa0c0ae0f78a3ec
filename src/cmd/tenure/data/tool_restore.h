/* What the commands that make data directories share: init, setup, restore, recover. */
#ifndef TN_CMD_TOOL_RESTORE_H
#define TN_CMD_TOOL_RESTORE_H

#include "cmd/common/cmd_restore.h"
#include "cmd/tenure/tool.h"

struct tn__restore_file {
    uint64_t bytes;
    uint64_t ceiling;   /* of the cluster that was saved */
    uint8_t digest[16]; /* the beginning of its SHA-256 */
};

/* Check a backup and load it. "-" is standard input. Returns the command's status. */
int tn__restore_load(struct tn__tool *tool, const char *path, struct tn__kv *kv,
                     struct tn__restore_file *file);

/* The same from a file that is open, unless `opened` is below 0. Then `path` is only its name. */
int tn__restore_load_from(struct tn__tool *tool, int opened, const char *path, struct tn__kv *kv,
                          struct tn__restore_file *file);

/* Print the group, slot and machines of a group's backup. With --json they are added to `fields`,
 * which this takes. Returns the command's status. */
int tn__restore_print_group(const struct tn__tool *tool, const char *path, json_t *fields);

/* The ceiling of a cluster that takes the place of one with the ceiling `known`. Warns if the date
 * does not fit. Returns the command's status. */
int tn__restore_ceiling(const struct tn__tool *tool, uint64_t known, uint64_t *ceiling);

/* Make the first member of a new cluster. `cluster` may be NULL. Returns the command's status. */
int tn__tool_found(const struct tn__tool *tool, const char *name, const char *cluster,
                   const char *directory);

#endif
