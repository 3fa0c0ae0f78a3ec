/*
 * The opener: the thread that opens the node's own groups, the cluster log and the key-value store.
 * Opening reads and writes files, and waits for the loop, so the loop can't do it.
 *
 *   IDLE --tn__node_opener_add()--> QUEUED --run() succeeds--> DONE
 *                                    '--' else again after TN_OPENER_RETRY_NS
 */
#ifndef TN_NODE_GROUP_NODE_OPENER_H
#define TN_NODE_GROUP_NODE_OPENER_H

/* The system's headers must show more than plain C17. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "os/thread.h"

#define TN_OPENER_RETRY_NS (5 * TN_SECOND)

struct tn_node;

/* Zeroed but for `run` and `context`. It must last until the opener has stopped. */
struct tn__opener_job {
    bool (*run)(void *context); /* false: it has logged why, and is to be tried again */
    void *context;
    enum { TN_JOB_IDLE = 0, TN_JOB_QUEUED, TN_JOB_DONE } state;
    tn_time due; /* by tn__clock_awake(); 0: it was not tried yet */
    struct tn__opener_job *next;
};

struct tn__node_opener {
    struct tn__worker worker; /* its mutex guards the list and the jobs' states */
    struct tn__opener_job *first;
};

/* Errors: TN_ERROR_NO_MEMORY. */
int tn__node_opener_start(struct tn_node *node);

/* Have the job run, unless it was added before [any]. */
void tn__node_opener_add(struct tn_node *node, struct tn__opener_job *job);

/* Jobs that were not tried yet run first. */
void tn__node_opener_stop(struct tn_node *node);

#endif
