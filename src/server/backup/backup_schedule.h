/* Backups that a member makes by itself: `tenured --backup-to DIR`.
 *
 *     NAME-20261224T081500Z-TAG.backup     the time in UTC, so the names rise with the time
 *
 * TAG is 16 hexadecimal digits that identify the cluster. Releases up to 0.9.0 wrote no "-TAG".
 *
 * After each new one, the oldest of this member's are removed, so that the wanted number stays, and
 * the newest one of each cluster. The next one is due a fixed time after the newest file, also
 * after a restart. A file whose time has not come yet was named by another clock. It counts as the
 * oldest, and delays nothing. Each backup follows a linearizable read, so none is stale.
 *
 * Backups leave the member the space that it needs (node/replica/durable/backup_space.h). The
 * thread measures the disk before and during each backup, and every few seconds between them.
 *
 * A thread of its own writes them, and rests as long as it has written. So the disk has at least
 * half of its time for the log. */
#ifndef TN_BACKUP_BACKUP_SCHEDULE_H
#define TN_BACKUP_BACKUP_SCHEDULE_H

#include "server/kv/kv.h"
#include "node/runtime/node_front.h"

struct tn__backup_schedule {
    /* The caller may set these before the start. The thread calls on_written() for each file. */
    void (*on_written)(void *context, const char *path);
    void *context;
    struct tn_group *group; /* the store's; no backup is made if a comparison has halted it */
    int (*await_latest)(struct tn_group *group); /* returns the result of a linearizable read */
    uint64_t cluster;                            /* from tn__backup_cluster_tag() */

    struct tn_node *node;
    struct tn__kv *kv;
    const struct tn__kv_host *host; /* has the lock of `kv` */
    struct tn__worker worker;
    bool is_ahead_told;     /* the worker's: it has warned of a file whose time has not come yet */
    bool is_stale;          /* the worker's: its last linearizable read has failed */
    uint64_t missing_bytes; /* the worker's: what the present backup lacks; 0: it fits */
};

/* The tag for the names of this member's backups, which is not 0. Call it on the event loop. */
uint64_t tn__backup_cluster_tag(const struct tn_node *node);

/* Can files be made in this directory? It is made if only its own name is missing. After an error
 * `why` has the reason. Errors: those of the files. */
int tn__backup_schedule_check(const char *path, char *why, size_t why_size);

/* Begin, if the node's options have a directory for backups. The store has its data. */
void tn__backup_schedule_start(struct tn__backup_schedule *schedule, struct tn_node *node,
                               struct tn__kv *kv, const struct tn__kv_host *host);

/* A file that is being written is removed. Also if nothing was started. */
void tn__backup_schedule_stop(struct tn__backup_schedule *schedule);

#endif
