/* See node_opener.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_opener.h"

#include "node/runtime/node_internal.h"
#include "common/os/clock.h"

/* The queued job that is due first, or NULL if no job is queued. */
static struct tn__opener_job *find_next_job(const struct tn__node_opener *opener)
{
    struct tn__opener_job *next = NULL;
    for (struct tn__opener_job *job = opener->first; job != NULL; job = job->next) {
        if (job->state == TN_JOB_QUEUED && (next == NULL || job->due <= next->due)) {
            next = job;
        }
    }
    return next;
}

static void *run_jobs(void *argument)
{
    tn__thread_name("tn-opener");
    struct tn__node_opener *opener = argument;
    struct tn__worker *worker = &opener->worker;
    pthread_mutex_lock(&worker->mutex);
    for (;;) {
        struct tn__opener_job *job = find_next_job(opener);
        tn_time due = job != NULL ? job->due : TN_TIME_NEVER;
        if (worker->stop && due != 0) {
            break;
        }
        if (job == NULL || due > tn__clock_awake()) {
            tn__worker_sleep(worker, due);
            continue;
        }
        job->is_repeated = false;
        pthread_mutex_unlock(&worker->mutex);
        bool is_done = job->run(job->context);
        pthread_mutex_lock(&worker->mutex);
        job->state = is_done && !job->is_repeated ? TN_JOB_DONE : TN_JOB_QUEUED;
        job->due = tn__clock_awake() + (is_done ? 0 : TN_OPENER_RETRY_NS);
    }
    pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

int tn__node_opener_start(struct tn_node *node)
{
    return tn__worker_start(&node->opener.worker, run_jobs, &node->opener);
}

void tn__node_opener_add(struct tn_node *node, struct tn__opener_job *job)
{
    struct tn__node_opener *opener = &node->opener;
    pthread_mutex_lock(&opener->worker.mutex);
    if (job->state == TN_JOB_IDLE) {
        job->state = TN_JOB_QUEUED;
        job->next = opener->first;
        opener->first = job;
        pthread_cond_signal(&opener->worker.wanted);
    }
    pthread_mutex_unlock(&opener->worker.mutex);
}

void tn__node_opener_repeat(struct tn_node *node, struct tn__opener_job *job)
{
    struct tn__worker *worker = &node->opener.worker;
    tn__node_opener_add(node, job);
    pthread_mutex_lock(&worker->mutex);
    job->state = TN_JOB_QUEUED;
    job->is_repeated = true;
    pthread_cond_signal(&worker->wanted);
    pthread_mutex_unlock(&worker->mutex);
}

void tn__node_opener_stop(struct tn_node *node)
{
    tn__worker_stop(&node->opener.worker);
}
