/*
 * The opener: the thread that opens the node's own groups, the cluster log and the key-value store.
 * Opening reads and writes files, and waits for the loop, so the loop can't do it.
 *
 *   IDLE --tn__node_opener_add()--> QUEUED --run() succeeds--> DONE
 *                                    '--' else again after TN_OPENER_RETRY_NS
 */
#ifndef TN_NODE_GROUP_NODE_OPENER_H
#define TN_NODE_GROUP_NODE_OPENER_H

/* Needed for the POSIX and GNU declarations that the system headers hide in plain C17. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "os/thread.h"

#define TN_OPENER_RETRY_NS (5 * TN_SECOND)

struct tn_node;

/* A job for the thread that opens groups. The caller sets `run` and `context`, and zeroes the rest.
 * The struct must stay valid until that thread has stopped. */
struct tn__opener_job {
    bool (*run)(void *context); /* false: the job failed, logged why, and will be retried */
    void *context;
    enum { TN_JOB_IDLE = 0, TN_JOB_QUEUED, TN_JOB_DONE } state;
    tn_time due; /* time of the next try, by tn__clock_awake(); 0: not tried yet */
    struct tn__opener_job *next;
};

struct tn__node_opener {
    struct tn__worker worker; /* the thread; its mutex guards the list of jobs and their states */
    struct tn__opener_job *first;
};

/* Start the thread that opens the built-in groups. Errors: TN_ERROR_NO_MEMORY. */
int tn__node_opener_start(struct tn_node *node);

/* Queue a job for the thread that opens built-in groups. A job added before is ignored [any]. */
void tn__node_opener_add(struct tn_node *node, struct tn__opener_job *job);

/* Stop the thread that opens built-in groups. It first runs the queued jobs that it has not tried
 * yet. */
void tn__node_opener_stop(struct tn_node *node);

#endif
