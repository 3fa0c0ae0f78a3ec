/* Do the database files of a stopped etcd cluster hold every write that it has acknowledged?
 *
 * etcd acknowledges a write when a majority has it in the log, and writes its database later. Each
 * voter makes a *statement* about both files. The *top* is the highest index of a database.
 *
 *   X1  The *source* is the first voter whose database is at the top.
 *   X2  Databases at the top have equal keys and revisions. Directories that were restored from
 *       different snapshots have the same index, too.
 *   X3  No log names a snapshot above the top. Its state would be in neither file.
 *   X4  No entry above the top that can change data is in the logs of a majority, with the same
 *       term. Each acknowledged entry is. One that only a minority has was never acknowledged.
 *
 * The bytes of a statement are in docs/wire_format.md. Pure. */
#ifndef TN_START_TAKEOVER_RULE_H
#define TN_START_TAKEOVER_RULE_H

#include "etcd/raft_log.h"

#define TN_TAKEOVER_RUNS_MAX 256U
#define TN_TAKEOVER_SECRET_BYTES 32U

/* What helps whenever the files of a voter are behind or in doubt. */
#define TN_TAKEOVER_ADVICE                                                                         \
    "Stop the clients, start etcd at all members, write one key (etcdctl put k v), and stop etcd " \
    "with SIGTERM. Then start tenured again. A full etcd first needs a higher quota, and "         \
    "etcdctl alarm disarm"

struct tn__takeover_statement {
    uint64_t index;      /* of the last entry that the database has */
    uint64_t revision;   /* of the database */
    uint64_t keys_hash;  /* of the keys that exist */
    uint64_t state_hash; /* of all that a store has after it has loaded the database */
    uint64_t snapshot;   /* index of the log's highest snapshot record */
    uint64_t omitted;    /* the last index of the runs that did not fit; 0: all fit */
    uint32_t runs_count;
    struct tn__raft_run runs[TN_TAKEOVER_RUNS_MAX]; /* the last entries above `index` */
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    uint8_t secret[TN_TAKEOVER_SECRET_BYTES]; /* random; the source's one signs logins */
};

/* Set `snapshot`, `omitted` and the runs. */
void tn__takeover_state_log(struct tn__takeover_statement *statement,
                            const struct tn__raft_log *log);

/* Judge the statements of all voters. False: `why` gets the reason, and what to do. */
bool tn__takeover_judge(const struct tn__takeover_statement *statements, uint32_t count,
                        uint32_t *source, struct tn__text *why);

#define TN_TAKEOVER_RUN_BYTES 25U
#define TN_TAKEOVER_STATEMENT_BYTES_MAX                                                            \
    (48U + TN_MEMBER_NAME_BYTES_MAX + 1U + TN_TAKEOVER_RUNS_MAX * TN_TAKEOVER_RUN_BYTES +          \
     TN_TAKEOVER_SECRET_BYTES)

/* Returns the length. The secret comes last. */
size_t tn__takeover_statement_write(const struct tn__takeover_statement *statement, uint8_t *bytes);

/* False: the bytes are no statement, and `statement` is as before. */
bool tn__takeover_statement_read(struct tn__span bytes, struct tn__takeover_statement *statement);

#endif
