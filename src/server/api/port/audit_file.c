/* See audit_file.h. */
#define _GNU_SOURCE
#include "server/api/port/audit_file.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "server/api/port/audit_output.h"
#include "common/base/numbers.h"
#include "node/runtime/node_front.h"
#include "common/os/clock.h"
#include "common/node_os/file_posix.h"
#include "common/os/thread.h"

/* Lines are gathered for so long, or up to so many bytes, to share one wake-up and one write. */
#define GATHER_NS (100 * TN_MILLISECOND)
#define GATHER_BYTES (256U << 10)

#define SYNC_NS TN_SECOND
#define CHECK_NS TN_SECOND /* how often an idle writer looks for a deletion, and for lost lines */
#define REPEAT_NS (60 * TN_SECOND) /* between two messages about lost lines */
#define CLOSE_NS TN_SECOND

struct tn__audit_file {
    /* Guarded by the worker's mutex, which no thread holds during a system call on the file. */
    struct tn__worker worker;      /* the writer */
    struct tn__audit_lines filled; /* in a buffer of TN_AUDIT_BUFFER_BYTES, as `taken` is */
    uint64_t taken_count;          /* lines that the writer is writing */
    uint64_t written_count;
    uint64_t synced_count; /* written lines whose sync has ended */
    uint64_t lost_count;
    uint64_t noted_count;   /* lost lines whose number the file has */
    tn_time quiet_until;    /* no message about lost lines before */
    bool has_unsynced_note; /* a line about the audit log itself, which no count includes */
    bool wants_reopen;
    bool has_ended;                     /* the threads do not use the object any more */
    bool is_abandoned;                  /* the object is closed, so the writer frees it */
    char line[TN_AUDIT_LINE_BYTES_MAX]; /* of tn__audit_file_add() */

    /* A thread holds this mutex, and not the worker's, while it writes a message. So the
     * program's on_log() may wait for the loop. */
    pthread_mutex_t node_mutex;
    const struct tn_node *node; /* NULL: the object is closed */

    struct tn__worker syncer; /* the writer stops it */

    /* The writer's own. */
    struct tn__audit_lines taken;
    struct tn__audit_output output;
    bool owes_deletion_note; /* the file was deleted, and its successor does not say so yet */
    char note[TN_AUDIT_LINE_BYTES_MAX];
};

static uint64_t calendar_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* With the worker's mutex. Returns whether a message about the loss is due. */
static bool lose(struct tn__audit_file *file, uint64_t count)
{
    file->lost_count += count;
    bool is_due = count > 0 && tn__clock_awake() >= file->quiet_until;
    file->quiet_until = is_due ? tn__clock_awake() + REPEAT_NS : file->quiet_until;
    return is_due;
}

static void report_loss(struct tn__audit_file *file, const char *reason)
{
    tn__node_log(file->node, TN_LEVEL_ERROR,
                 "the audit log %s loses lines, %llu since the start: %s. Requests are served all "
                 "the same. Check its disk",
                 file->output.path, (unsigned long long)tn__audit_file_status(file).lost_count,
                 reason);
}

/* ---- The threads: these functions run without the mutex -------------------------------------- */

__attribute__((format(printf, 3, 4))) static void
report(struct tn__audit_file *file, enum tn_level level, const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    pthread_mutex_lock(&file->node_mutex);
    if (file->node != NULL) {
        tn__node_log(file->node, level, "the audit log %s %s", file->output.path, text);
    }
    pthread_mutex_unlock(&file->node_mutex);
}

static void report_error(struct tn__audit_file *file, int error)
{
    pthread_mutex_lock(&file->node_mutex);
    if (file->node != NULL) {
        report_loss(file, strerror(error));
    }
    pthread_mutex_unlock(&file->node_mutex);
}

/* The syncer calls this, and so does the writer before it leaves a file. */
static void sync_written(struct tn__audit_file *file)
{
    pthread_mutex_lock(&file->worker.mutex);
    uint64_t written_count = file->written_count;
    bool is_needed = written_count > file->synced_count || file->has_unsynced_note;
    file->has_unsynced_note = false;
    pthread_mutex_unlock(&file->worker.mutex);
    int error = is_needed ? tn__audit_output_sync(&file->output) : 0;
    pthread_mutex_lock(&file->worker.mutex);
    uint64_t count = written_count - tn__smaller(written_count, file->synced_count);
    file->synced_count += count;
    bool reports = error != 0 && lose(file, count);
    pthread_mutex_unlock(&file->worker.mutex);
    if (reports) {
        report_error(file, error);
    }
}

static void *run_syncer(void *argument)
{
    tn__thread_name("tn-audit-sync");
    struct tn__audit_file *file = argument;
    pthread_mutex_lock(&file->syncer.mutex);
    while (!file->syncer.stop) {
        tn_time next = tn__clock_awake() + SYNC_NS;
        pthread_mutex_unlock(&file->syncer.mutex);
        sync_written(file);
        pthread_mutex_lock(&file->syncer.mutex);
        if (!file->syncer.stop) {
            tn__worker_sleep(&file->syncer, next);
        }
    }
    pthread_mutex_unlock(&file->syncer.mutex);
    return NULL;
}

/* Write a line about the audit log itself. `count` is -1 if it has none. */
static int write_note(struct tn__audit_file *file, const char *method, int64_t count)
{
    struct tn__audit_record record;
    uint64_t whole_count;
    tn__audit_begin(&record, method);
    record.count = count;
    const struct tn__audit_lines note = {file->note,
                                         tn__audit_line(&record, calendar_us(), file->note), 1};
    int error = tn__audit_output_write(&file->output, &note, &whole_count);
    pthread_mutex_lock(&file->worker.mutex);
    file->has_unsynced_note = true;
    pthread_mutex_unlock(&file->worker.mutex);
    return error;
}

/* If the file is deleted, create it again. Returns 0 if lines can be written. */
static int replace_deleted(struct tn__audit_file *file)
{
    int error = 0;
    if (tn__audit_output_is_deleted(&file->output)) {
        if (!file->owes_deletion_note) {
            report(file, TN_LEVEL_ERROR,
                   "was deleted, and its lines with it. Further lines go to a new file. To rotate "
                   "the file, rename it and send SIGHUP");
        }
        file->owes_deletion_note = true;
        error = tn__audit_output_open(&file->output);
    }
    if (error == 0 && file->owes_deletion_note) {
        error = write_note(file, "FileDeleted", -1);
        file->owes_deletion_note = error != 0;
    }
    return error;
}

static void reopen_path(struct tn__audit_file *file)
{
    sync_written(file);
    int error = tn__audit_output_open(&file->output);
    if (error == 0) {
        report(file, TN_LEVEL_INFO, "is opened again");
    } else {
        report(file, TN_LEVEL_ERROR,
               "can't be opened again: %s. Lines go to the former file until the next reload",
               strerror(error));
    }
}

/* ---- The writer: these functions begin and end with the mutex -------------------------------- */

static void write_filled(struct tn__audit_file *file)
{
    const struct tn__audit_lines lines = file->filled;
    uint64_t unnoted_count = file->lost_count - file->noted_count;
    uint64_t whole_count = 0;
    bool reopens = file->wants_reopen;
    file->wants_reopen = false;
    file->filled = (struct tn__audit_lines){.bytes = file->taken.bytes};
    file->taken = lines;
    file->taken_count = lines.count;
    pthread_mutex_unlock(&file->worker.mutex);
    if (reopens) {
        reopen_path(file);
    }
    int error = replace_deleted(file);
    if (error == 0 && unnoted_count > 0) {
        error = write_note(file, "LostLines", (int64_t)unnoted_count);
    }
    if (error == 0) {
        error = tn__audit_output_write(&file->output, &lines, &whole_count);
    } else {
        unnoted_count = 0;
    }
    pthread_mutex_lock(&file->worker.mutex);
    file->taken_count = 0;
    file->noted_count += unnoted_count;
    file->written_count += whole_count;
    if (lose(file, lines.count - whole_count)) {
        pthread_mutex_unlock(&file->worker.mutex);
        report_error(file, error);
        pthread_mutex_lock(&file->worker.mutex);
    }
}

static void await_work(struct tn__audit_file *file)
{
    struct tn__worker *worker = &file->worker;
    if (!worker->stop && !file->wants_reopen && file->filled.count == 0) {
        tn__worker_sleep(worker, tn__clock_awake() + CHECK_NS);
    }
    if (!worker->stop && !file->wants_reopen && file->filled.count > 0 &&
        file->filled.length < GATHER_BYTES) {
        tn__worker_sleep(worker, tn__clock_awake() + GATHER_NS);
    }
}

static void free_file(struct tn__audit_file *file)
{
    if (file->output.fd >= 0) {
        close(file->output.fd);
    }
    free(file->filled.bytes);
    free(file->taken.bytes);
    free(file);
}

static void *run_writer(void *argument)
{
    tn__thread_name("tn-audit-write");
    struct tn__audit_file *file = argument;
    pthread_mutex_lock(&file->worker.mutex);
    for (bool is_last = false; !is_last;) {
        await_work(file);
        is_last = file->worker.stop;
        write_filled(file);
    }
    pthread_mutex_unlock(&file->worker.mutex);
    tn__worker_stop(&file->syncer);
    sync_written(file);
    close(file->output.fd); /* on a network file system this can hang, too */
    file->output.fd = -1;
    pthread_mutex_lock(&file->worker.mutex);
    bool is_abandoned = file->is_abandoned;
    file->has_ended = true;
    pthread_cond_signal(&file->worker.wanted);
    pthread_mutex_unlock(&file->worker.mutex);
    if (is_abandoned) {
        free_file(file);
    }
    return NULL;
}

/* ---- For other threads ----------------------------------------------------------------------- */

int tn__audit_file_open(struct tn__audit_file **file, const struct tn_node *node, const char *path,
                        char *why, size_t why_size)
{
    struct tn__audit_file *made = calloc(1, sizeof(*made));
    if (made == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    pthread_mutex_init(&made->node_mutex, NULL); /* does not fail on Linux */
    made->node = node;
    made->output.fd = -1;
    made->filled.bytes = malloc(TN_AUDIT_BUFFER_BYTES);
    made->taken.bytes = malloc(TN_AUDIT_BUFFER_BYTES);
    snprintf(made->output.path, sizeof(made->output.path), "%s", path);
    int error = made->filled.bytes != NULL && made->taken.bytes != NULL
                    ? tn__audit_output_open(&made->output)
                    : ENOMEM;
    if (error != 0) {
        snprintf(why, why_size,
                 "audit_log_file (--audit-log): %.200s can't be opened: %s. Name a file in a "
                 "directory where this user may write; under systemd that is /var/log/tenure. "
                 "For the journal, name " TN_AUDIT_JOURNAL_SOCKET,
                 path, strerror(error));
        error = tn__file_posix_error(error);
    } else {
        error = tn__worker_start(&made->worker, run_writer, made);
    }
    if (error != 0) {
        free_file(made);
        return error;
    }
    error = tn__worker_start(&made->syncer, run_syncer, made); /* it uses the writer's mutex */
    if (error != 0) {
        tn__audit_file_close(made);
        return error;
    }
    *file = made;
    return 0;
}

void tn__audit_file_add(struct tn__audit_file *file, const struct tn__audit_record *record)
{
    struct tn__audit_lines *filled = &file->filled;
    pthread_mutex_lock(&file->worker.mutex);
    size_t length = record != NULL ? tn__audit_line(record, calendar_us(), file->line) : 0;
    size_t before = filled->length;
    bool reports = false;
    if (record == NULL || length > TN_AUDIT_BUFFER_BYTES - before) {
        reports = lose(file, 1);
    } else {
        memcpy(filled->bytes + before, file->line, length);
        filled->length += length;
        filled->count += 1;
    }
    bool wakes = before == 0 || (before < GATHER_BYTES && filled->length >= GATHER_BYTES);
    pthread_mutex_unlock(&file->worker.mutex);
    if (wakes) {
        pthread_cond_signal(&file->worker.wanted);
    }
    if (reports) {
        report_loss(file, record != NULL ? "its disk is too slow, or hangs" : "there is no memory");
    }
}

void tn__audit_file_reopen(struct tn__audit_file *file)
{
    pthread_mutex_lock(&file->worker.mutex);
    file->wants_reopen = true;
    pthread_cond_signal(&file->worker.wanted);
    pthread_mutex_unlock(&file->worker.mutex);
}

struct tn__audit_status tn__audit_file_status(struct tn__audit_file *file)
{
    struct tn__audit_status status = {0};
    if (file != NULL) {
        pthread_mutex_lock(&file->worker.mutex);
        status = (struct tn__audit_status){file->written_count, file->lost_count,
                                           file->lost_count > file->noted_count};
        pthread_mutex_unlock(&file->worker.mutex);
    }
    return status;
}

void tn__audit_file_close(struct tn__audit_file *file)
{
    if (file == NULL) {
        return;
    }
    struct tn__worker *worker = &file->worker;
    pthread_t thread = worker->thread;
    tn_time until = tn__clock_awake() + CLOSE_NS;
    pthread_mutex_lock(&worker->mutex);
    worker->stop = true;
    pthread_cond_signal(&worker->wanted);
    while (!file->has_ended && tn__clock_awake() < until) {
        tn__worker_sleep(worker, until);
    }
    uint64_t missing_count =
        file->lost_count - file->noted_count + file->taken_count + file->filled.count;
    pthread_mutex_unlock(&worker->mutex);
    pthread_mutex_lock(&file->node_mutex);
    if (missing_count > 0) {
        tn__node_log(file->node, TN_LEVEL_ERROR,
                     "the audit log %s lacks up to %llu lines at its end: check its disk",
                     file->output.path, (unsigned long long)missing_count);
    }
    file->node = NULL;
    pthread_mutex_unlock(&file->node_mutex);
    pthread_mutex_lock(&worker->mutex);
    bool has_ended = file->has_ended;
    file->is_abandoned = !has_ended;
    pthread_mutex_unlock(&worker->mutex);
    if (has_ended) {
        pthread_join(thread, NULL);
        free_file(file);
    } else {
        pthread_detach(thread);
    }
}
