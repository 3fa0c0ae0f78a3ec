/* The files of a stopped etcd, read for a takeover (start/takeover.h). Nothing is written.
 *
 *   open: lock them, read the log --> load: read the database --> close
 *
 * A running etcd locks its database and its last log segment. Both are locked here, so an etcd that
 * starts meanwhile waits. */
#ifndef TN_CMD_DAEMON_ETCD_FILES_H
#define TN_CMD_DAEMON_ETCD_FILES_H

#include <stdatomic.h>

#include "start/takeover_rule.h"
#include "kv/kv.h"

struct tn__etcd_file {
    int descriptor; /* below 0: none */
    uint64_t bytes;
    char name[256];
    struct tn__text *why;  /* gets the reason when a read fails */
    _Atomic uint64_t read; /* bytes so far */
};

struct tn__etcd_files {
    struct tn__etcd_file database;
    int segment;                     /* the locked one; below 0: none */
    uint64_t index;                  /* of the last entry that the database has */
    struct tn__raft_members members; /* of the database */
    bool has_too_many;               /* of them */
    struct tn__raft_log log;
};

/* `wal_dir`: where the log is. Call tn__etcd_files_close() in any case. Errors, with `why`:
 * TN_ERROR_LOCKED, TN_ERROR_DAMAGED, those of the files. */
int tn__etcd_files_open(struct tn__etcd_files *files, const char *data_dir, const char *wal_dir,
                        struct tn__text *why);

/* Load the database into `kv`, and fill in the statement but for its name. `ceiling`: of fencing
 * tokens, if the data came from tenure. Errors, with `why`: as tn__kv_snapshot_load(). */
int tn__etcd_files_load(struct tn__etcd_files *files, struct tn__kv *kv,
                        struct tn__takeover_statement *statement, uint64_t *ceiling,
                        struct tn__text *why);

/* `keeps_locks`: until the process ends. An etcd that waits for them has not seen the fence. */
void tn__etcd_files_close(struct tn__etcd_files *files, bool keeps_locks);

#endif
