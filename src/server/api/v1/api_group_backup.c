/* See api_group_backup.h. A thread reads the state, and the client sets its pace:
 *
 *   thread: fill `line` --filled--> loop: send it in the connection's turn --sent--> thread
 *   thread: set `error` --ended--> loop: end the response, and free the job */
#define _GNU_SOURCE
#include "server/api/v1/api_group_backup.h"

#include <stdlib.h>
#include <string.h>

#include "server/api/port/api.h"
#include "server/api/port/api_audit.h"
#include "node/backup/group_backup.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"

#define BLOB_BYTES_MAX (96U << 10)
#define WAIT_MS_MAX 3600000U

/* How often a thread that waits for the client checks whether the group is closing. */
#define POLL_NS (100 * TN_MILLISECOND)

struct tn__api_backup {
    struct tn__api *api;
    struct tn_group *group; /* retained until the thread ends */
    enum tn_read_kind kind;
    tn_time timeout_ns;
    struct tn__worker worker;
    struct tn__errand filled;
    struct tn__errand ended;
    bool is_sent; /* `line` is free again; guarded by the worker's mutex */

    /* The loop's. */
    struct tn__connection *connection; /* NULL: the client has gone */
    bool has_line;
    bool has_begun; /* the head of the response is sent */

    /* The thread writes these before it queues a task for the loop. */
    int error;
    char why[TN_API_MESSAGE_BYTES_MAX];
    size_t line_bytes;
    char line[BLOB_BYTES_MAX / 3 * 4 + sizeof("{\"blob\":\"\"}\n")];
};

/* ---- The thread ------------------------------------------------------------------------------ */

static int await_sent(struct tn__api_backup *job)
{
    struct tn__worker *worker = &job->worker;
    pthread_mutex_lock(&worker->mutex);
    while (!job->is_sent && !worker->stop && !tn__group_is_closing(job->group)) {
        tn__worker_sleep(worker, tn__clock_awake() + POLL_NS);
    }
    int error = job->is_sent ? TN_OK : TN_ERROR_CLOSED;
    job->is_sent = false;
    pthread_mutex_unlock(&worker->mutex);
    return error;
}

static int send_bytes(void *context, struct tn__span bytes)
{
    struct tn__api_backup *job = context;
    int error = TN_OK;
    for (size_t done = 0; error == TN_OK && done < bytes.count; done += BLOB_BYTES_MAX) {
        int count = (int)tn__smaller(bytes.count - done, BLOB_BYTES_MAX);
        char *end = stpcpy(job->line, "{\"blob\":\"");
        end += EVP_EncodeBlock((uint8_t *)end, bytes.at + done, count);
        job->line_bytes = (size_t)(stpcpy(end, "\"}\n") - job->line);
        error = tn__node_errand(job->api->node, &job->filled) ? await_sent(job) : TN_ERROR_CLOSED;
    }
    return error;
}

static void *run(void *argument)
{
    tn__thread_name("tn-backup");
    struct tn__api_backup *job = argument;
    const struct tn__backup_output output = {job, send_bytes};
    struct tn__text why;
    tn__text_init(&why, job->why, sizeof(job->why));
    job->error =
        tn__group_backup_write(job->group, job->kind, job->timeout_ns, &output, NULL, &why);
    tn__group_release(job->group);
    (void)tn__node_errand(job->api->node, &job->ended); /* else the node stops, and frees the job */
    return NULL;
}

/* ---- The loop -------------------------------------------------------------------------------- */

static void signal_thread(struct tn__api_backup *job, bool *flag)
{
    pthread_mutex_lock(&job->worker.mutex);
    *flag = true;
    pthread_cond_signal(&job->worker.wanted);
    pthread_mutex_unlock(&job->worker.mutex);
}

static void on_filled(struct tn__errand *errand)
{
    struct tn__api_backup *job = (void *)((char *)errand - offsetof(struct tn__api_backup, filled));
    job->has_line = true;
    if (job->connection != NULL) {
        tn__api_queue(job->connection);
    }
}

void tn__api_backup_go_on(struct tn__api *api)
{
    struct tn__api_backup *job = api->backup;
    struct tn__connection *connection = job->connection;
    if (!job->has_line) {
        return;
    }
    if (!job->has_begun) {
        job->has_begun = true;
        tn__api_audit_end(connection, TN_AUDIT_OK, NULL);
        tn__api_stream_begin(connection);
    }
    job->has_line = false;
    tn__api_charge(api, (uint32_t)(job->line_bytes / TN_API_GRPC_BYTES_PER_COST));
    tn__api_line_text(connection, job->line, job->line_bytes);
    signal_thread(job, &job->is_sent);
}

static void end_response(const struct tn__api_backup *job, struct tn__connection *connection)
{
    const char *why = job->error == TN_ERROR_CLOSED ? "the program has closed the group" : job->why;
    enum tn__api_error kind =
        job->error == TN_ERROR_TIMEOUT ? TN_API_ERROR_TIMEOUT : TN_API_ERROR_CONFLICT;
    if (!job->has_begun) {
        tn__api_fail(connection, kind, NULL, "%s", why);
        return;
    }
    if (job->error != TN_OK) {
        tn__api_line(connection,
                     json_pack("{s:s, s:s}", "error", tn__api_errors[kind].name, "message", why));
    }
    tn__api_stream_end(connection);
}

static void on_ended(struct tn__errand *errand)
{
    struct tn__api_backup *job = (void *)((char *)errand - offsetof(struct tn__api_backup, ended));
    if (job->connection != NULL) {
        end_response(job, job->connection);
    }
    tn__api_backup_free(job->api);
}

void tn__api_backup_gone(struct tn__api *api)
{
    api->backup->connection = NULL;
    signal_thread(api->backup, &api->backup->worker.stop);
}

void tn__api_backup_free(struct tn__api *api)
{
    if (api->backup != NULL) {
        tn__worker_stop(&api->backup->worker);
        free(api->backup);
        api->backup = NULL;
    }
}

/* False: there is no memory, or no thread. */
static bool start_job(struct tn__connection *connection, struct tn_group *group,
                      enum tn_read_kind kind, tn_time timeout_ns)
{
    struct tn__api_backup *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return false;
    }
    job->api = connection->api;
    job->group = group;
    job->kind = kind;
    job->timeout_ns = timeout_ns;
    job->filled.run = on_filled;
    job->ended.run = on_ended;
    job->connection = connection;
    if (tn__worker_start(&job->worker, run, job) != TN_OK) {
        free(job);
        return false;
    }
    connection->api->backup = job;
    connection->state = TN_API_BACKUP;
    return true;
}

void tn__api_group_backup(struct tn__api_call *call)
{
    struct tn__connection *connection = call->connection;
    uint64_t id = 0;
    uint64_t wait_ms = 0;
    bool is_serializable = false;
    if (!tn__api_take_number(call, "group", 0, TN_STORE_GROUP - 1, &id) ||
        !tn__api_take_flag(call, "serializable", &is_serializable) ||
        !tn__api_take_number(call, "wait_ms", 1, WAIT_MS_MAX, &wait_ms)) {
        return;
    }
    struct tn_group *group = tn__group_find(call->api->node, (uint32_t)id);
    if (call->api->backup != NULL) {
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL,
                     "this member sends another backup. Try again later, or at another member");
    } else if (group == NULL || !tn__group_retain(group)) {
        tn__api_fail(connection, TN_API_ERROR_NOT_FOUND, NULL,
                     "this member has no state of group %u. Ask one whose program has it open",
                     (unsigned)id);
    } else if (!start_job(connection, group, is_serializable ? TN_READ_STALE : TN_READ_LATEST,
                          wait_ms * TN_MILLISECOND)) {
        tn__group_release(group);
        tn__api_fail(connection, TN_API_ERROR_BUSY, NULL, "out of memory or threads");
    }
}
