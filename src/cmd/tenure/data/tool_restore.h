/* What the commands that make data directories share: init, setup, restore, recover. */
#ifndef TN_CMD_TOOL_RESTORE_H
#define TN_CMD_TOOL_RESTORE_H

#include "cmd/common/cmd_restore.h"
#include "cmd/tenure/tool.h"

/* How the other members of a restored cluster start. */
#define TN_RESTORE_OTHERS                                                                          \
    "If the other members' list (--peers, --initial-cluster) names this member, each of them "     \
    "needs the same backup or an empty data directory, and the first start here needs that list, " \
    "too. Otherwise restore on this machine only, and start each other member with an empty data " \
    "directory, its --listen-peer and --join with this member's peer address, and without "        \
    "--peers, --initial-cluster and --bootstrap. With --bootstrap, or with a list that lacks "     \
    "this member, they would found a second cluster. If the members have no cluster key, first "   \
    "announce each of them: tenure members add NAME HOST:PORT"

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

/* The ceiling of a cluster that takes the place of one with the ceiling `known`. Fails without a
 * valid date, and warns if `known` is ahead of the date. Returns the command's status. */
int tn__restore_ceiling(const struct tn__tool *tool, uint64_t known, uint64_t *ceiling);

/* Store the name of a new cluster in its first member's directory, so that tenured does not need
 * the option. `cluster` may be NULL. Errors: those of the files. */
int tn__restore_write_name(const struct tn__files *files, tn__file directory, const char *cluster);

struct tn__cluster_option {
    char text[sizeof(" --cluster ''") + (size_t)4 * TN_NAME_BYTES_MAX];
};

/* " --cluster NAME", quoted for a shell. It is empty for the default name, and for "". */
struct tn__cluster_option tn__cluster_option(const char *cluster);

/* Print the last line of a restore: the new cluster's name. */
void tn__restore_print_name(const struct tn__tool *tool, const char *cluster);

/* Make the first member of a new cluster. `cluster` may be NULL. Returns the command's status. */
int tn__tool_found(const struct tn__tool *tool, const char *name, const char *cluster,
                   const char *directory);

#endif
