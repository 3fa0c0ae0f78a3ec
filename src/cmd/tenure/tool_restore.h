/* What the commands that make data directories share: init, restore, recover. */
#ifndef TN_CMD_TOOL_RESTORE_H
#define TN_CMD_TOOL_RESTORE_H

#include "cmd/tenure/tool.h"
#include "kv/kv.h"
#include "replica/system_state.h"
#include "store/node_file.h"

struct tn__restore {
    const char *name; /* of the first member */
    const char *cluster;
    const char *data_dir;
    struct tn__restored from; /* with the ceiling of tn__restore_ceiling() */
};

/* An empty store, for this thread alone. */
struct tn__kv *tn__restore_store(void);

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

/* The ceiling of a cluster that takes the place of one with the ceiling `known`. Warns if the date
 * does not fit. Returns the command's status. */
int tn__restore_ceiling(const struct tn__tool *tool, uint64_t known, uint64_t *ceiling);

/* The state of the store's log, whose slots up to this one are in a checkpoint. Errors:
 * TN_ERROR_INVALID. */
int tn__restore_state(const struct tn__node_record *record, uint64_t slot,
                      struct tn__system_state *state);

/* Make a data directory with this store. `why` may stay empty. Errors: TN_ERROR_NOT_EMPTY,
 * TN_ERROR_INVALID, those of the files. */
int tn__restore_directory(const struct tn__restore *restore, struct tn__kv *kv, char *why,
                          size_t why_size);

/* Files that root has made in a directory belong to the owner of another one from now on, or of the
 * same one, because a server seldom runs as root. */
void tn__restore_give(tn__file directory, tn__file of_owner);

/* G4: the member of this directory goes on alone, as a new cluster with the ceiling of `from`.
 * The rest of `from` is zero in a recovery. After tn__node_file_look(). Errors: as
 * tn__node_file_recover(). */
int tn__restore_alone(struct tn__node_file *file, const struct tn__restored *from);

#endif
