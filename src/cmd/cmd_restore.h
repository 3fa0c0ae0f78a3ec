/* The data directory of a new cluster, with a given store: for a restore, and for a takeover.
 *
 * The directory is made beside its place, and moved there when it is whole:
 *
 *   DIR/restored.new/   the node file of a new cluster, and a checkpoint of the store's log
 *        |  the checkpoint first, the node file last
 *        v
 *   DIR/
 *
 * A node refuses to start in a directory without a node file. So no node ever begins with half of a
 * restored directory, or with an empty store in the place of a full one.
 *
 * The cluster id is a new one. The ceiling is raised (store/recovery_ceiling.h), so fencing tokens
 * go on rising. The log begins behind the checkpoint, and members that join get the checkpoint.
 *
 * The node file names the backup. So members of a list that were each restored become one cluster
 * (start/census.h). Each keeps its checkpoint, so equal backups must give equal states. */
#ifndef TN_CMD_CMD_RESTORE_H
#define TN_CMD_CMD_RESTORE_H

#include "kv/kv.h"
#include "replica/system_state.h"
#include "store/node_file.h"
#include "store/recovery_ceiling.h"

struct tn__restore {
    const char *name; /* of the first member */
    const char *cluster;
    const char *data_dir;
    struct tn__restored from; /* with the ceiling of tn__restore_raise() */
};

/* It never returns NULL, but ends the program with a message. */
extern const struct tn__memory tn__restore_memory;

/* An empty store, for this thread alone. */
struct tn__kv *tn__restore_store(void);

/* The ceiling of a cluster that takes the place of one with the ceiling `known`, today. */
struct tn__recovery_ceiling tn__restore_raise(uint64_t known);

/* The state of the store's log, whose slots up to this one are in a checkpoint. Errors:
 * TN_ERROR_INVALID. */
int tn__restore_state(const struct tn__node_record *record, uint64_t slot,
                      struct tn__system_state *state);

/* Make a data directory with this store. `why` may stay empty. Errors: TN_ERROR_NOT_EMPTY,
 * TN_ERROR_INVALID, those of the files. */
int tn__restore_directory(const struct tn__restore *restore, struct tn__kv *kv, char *why,
                          size_t why_size);

/* Its two steps, in an open directory that may have other files. A move that a crash has cut can
 * be repeated. It does nothing if nothing is prepared. */
int tn__restore_prepare(const struct tn__restore *restore, tn__file directory, struct tn__kv *kv,
                        char *why, size_t why_size);
int tn__restore_move(tn__file opened);

/* Remove what was prepared. */
void tn__restore_clean_up(tn__file opened);

/* Files that root has made in a directory belong to the owner of another one from now on, or of the
 * same one, because a server seldom runs as root. */
void tn__restore_give(tn__file directory, tn__file of_owner);

/* G4: the member of this directory goes on alone, as a new cluster with the ceiling of `from`.
 * The rest of `from` is zero in a recovery. After tn__node_file_look(). Errors: as
 * tn__node_file_recover(). */
int tn__restore_alone(struct tn__node_file *file, const struct tn__restored *from);

#endif
