/* See audit_file.h. */
#define _GNU_SOURCE
#include "api/port/audit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "node/node_front.h"
#include "os/clock.h"
#include "os/file_posix.h"
#include "os/thread.h"

/* Lines are gathered for so long, or up to so many bytes, to share one wake-up and one write. */
#define GATHER_NS (100 * TN_MILLISECOND)
#define GATHER_BYTES (256U << 10)

#define RETRY_NS TN_SECOND         /* between two tries to write the number of lost lines */
#define REPEAT_NS (60 * TN_SECOND) /* between two messages about lost lines */
#define CLOSE_NS TN_SECOND

struct lines {
    char *bytes; /* TN_AUDIT_BUFFER_BYTES */
    size_t length;
    uint64_t count;
};

struct tn__audit_file {
    /* Guarded by the worker's mutex, which no thread holds during a system call on the file. */
    struct tn__worker worker;
    struct lines filled;
    uint64_t taken_count; /* lines that the thread is writing */
    uint64_t written_count;
    uint64_t lost_count;
    uint64_t noted_count; /* lost lines whose number the file has */
    tn_time quiet_until;  /* no message about lost lines before */
    bool wants_reopen;
    bool has_ended;    /* the thread does not use the object any more */
    bool is_abandoned; /* the object is closed, so the thread frees it */

    /* The thread holds this mutex, and not the worker's, while it writes a message. So the
     * program's on_log() may wait for the loop. */
    pthread_mutex_t node_mutex;
    const struct tn_node *node; /* NULL: the object is closed */

    /* The thread's own. */
    struct lines taken;
    int fd;
    bool is_torn; /* the file does not end with a line end */
    char path[PATH_MAX];
    char note[TN_AUDIT_LINE_BYTES_MAX];

    char line[TN_AUDIT_LINE_BYTES_MAX]; /* of tn__audit_file_add() */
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
                 file->path, (unsigned long long)tn__audit_file_status(file).lost_count, reason);
}

/* ---- The file: these functions return 0 or an errno ------------------------------------------ */

/* A crash of the machine can leave a part of a line. */
static bool ends_within_line(const char *path, int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size == 0) {
        return false;
    }
    char last = '\n';
    int reader = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_torn = reader >= 0 && pread(reader, &last, 1, status.st_size - 1) == 1 && last != '\n';
    if (reader >= 0) {
        close(reader);
    }
    return is_torn;
}

/* With O_NONBLOCK, a named pipe without a reader is an error, and does not block the start. */
static int open_path(struct tn__audit_file *file)
{
    int fd =
        open(file->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0600);
    if (fd < 0) {
        return errno;
    }
    (void)fcntl(fd, F_SETFL, O_APPEND); /* else a full pipe loses lines earlier */
    if (file->fd >= 0) {
        close(file->fd);
    }
    file->fd = fd;
    file->is_torn = ends_within_line(file->path, fd);
    return 0;
}

/* Remove the last bytes that were written, unless another program has truncated the file since. */
static bool cut_off(int fd, size_t count)
{
    struct stat status;
    off_t end = lseek(fd, 0, SEEK_CUR);
    return end >= (off_t)count && fstat(fd, &status) == 0 && status.st_size == end &&
           ftruncate(fd, end - (off_t)count) == 0;
}

static int write_bytes(int fd, const char *bytes, size_t length, size_t *done)
{
    for (*done = 0; *done < length;) {
        ssize_t count = write(fd, bytes + *done, length - *done);
        if (count > 0) {
            *done += (size_t)count;
        } else if (count == 0 || errno != EINTR) {
            return count == 0 ? EIO : errno;
        }
    }
    return 0;
}

/* `*whole_count` gets the number of lines that the file has got. */
static int write_lines(struct tn__audit_file *file, const struct lines *lines,
                       uint64_t *whole_count)
{
    size_t done = 0;
    *whole_count = 0;
    int error = file->is_torn && lines->count > 0 ? write_bytes(file->fd, "\n", 1, &done) : 0;
    if (error != 0 || lines->count == 0) {
        return error;
    }
    error = write_bytes(file->fd, lines->bytes, lines->length, &done);
    size_t part = 0;
    for (size_t i = 0; error != 0 && i < done; i++) {
        *whole_count += lines->bytes[i] == '\n' ? 1 : 0;
        part = lines->bytes[i] == '\n' ? 0 : part + 1;
    }
    *whole_count = error == 0 ? lines->count : *whole_count;
    file->is_torn = part > 0 && !cut_off(file->fd, part);
    return error;
}

static int write_lost_count(struct tn__audit_file *file, uint64_t count)
{
    struct tn__audit_record record;
    uint64_t whole_count;
    tn__audit_begin(&record, "LostLines");
    record.count = (int64_t)count;
    const struct lines note = {file->note, tn__audit_line(&record, calendar_us(), file->note), 1};
    return write_lines(file, &note, &whole_count);
}

/* ---- The thread: these functions begin and end with the mutex -------------------------------- */

static void reopen_path(struct tn__audit_file *file)
{
    char text[128];
    file->wants_reopen = false;
    pthread_mutex_unlock(&file->worker.mutex);
    int error = open_path(file);
    pthread_mutex_lock(&file->node_mutex);
    if (file->node != NULL && error == 0) {
        tn__node_log(file->node, TN_LEVEL_INFO, "the audit log %s is opened again", file->path);
    } else if (file->node != NULL) {
        tn__node_log(file->node, TN_LEVEL_ERROR,
                     "the audit log %s can't be opened again: %s. Lines go to the former file "
                     "until the next reload",
                     file->path, strerror_r(error, text, sizeof(text)));
    }
    pthread_mutex_unlock(&file->node_mutex);
    pthread_mutex_lock(&file->worker.mutex);
}

static void write_filled(struct tn__audit_file *file)
{
    const struct lines lines = file->filled;
    uint64_t unnoted_count = file->lost_count - file->noted_count;
    uint64_t whole_count = 0;
    file->filled = (struct lines){.bytes = file->taken.bytes};
    file->taken = lines;
    file->taken_count = lines.count;
    pthread_mutex_unlock(&file->worker.mutex);
    int error = unnoted_count > 0 ? write_lost_count(file, unnoted_count) : 0;
    if (error == 0) {
        error = write_lines(file, &lines, &whole_count);
    } else {
        unnoted_count = 0;
    }
    pthread_mutex_lock(&file->worker.mutex);
    file->taken_count = 0;
    file->noted_count += unnoted_count;
    file->written_count += whole_count;
    if (lose(file, lines.count - whole_count)) {
        char text[128];
        pthread_mutex_unlock(&file->worker.mutex);
        pthread_mutex_lock(&file->node_mutex);
        if (file->node != NULL) {
            report_loss(file, strerror_r(error, text, sizeof(text)));
        }
        pthread_mutex_unlock(&file->node_mutex);
        pthread_mutex_lock(&file->worker.mutex);
    }
}

static void await_work(struct tn__audit_file *file)
{
    struct tn__worker *worker = &file->worker;
    if (!worker->stop && !file->wants_reopen && file->filled.count == 0) {
        bool is_losing = file->lost_count > file->noted_count;
        tn__worker_sleep(worker, is_losing ? tn__clock_awake() + RETRY_NS : TN_TIME_NEVER);
    }
    if (!worker->stop && !file->wants_reopen && file->filled.length < GATHER_BYTES) {
        tn__worker_sleep(worker, tn__clock_awake() + GATHER_NS);
    }
}

static void free_file(struct tn__audit_file *file)
{
    if (file->fd >= 0) {
        close(file->fd);
    }
    free(file->filled.bytes);
    free(file->taken.bytes);
    free(file);
}

static void *run_writer(void *argument)
{
    struct tn__audit_file *file = argument;
    pthread_mutex_lock(&file->worker.mutex);
    for (bool is_last = false; !is_last;) {
        await_work(file);
        is_last = file->worker.stop;
        if (file->wants_reopen) {
            reopen_path(file);
        }
        write_filled(file);
    }
    int fd = file->fd;
    file->fd = -1;
    pthread_mutex_unlock(&file->worker.mutex);
    close(fd); /* on a network file system this can hang, too */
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
    made->fd = -1;
    made->filled.bytes = malloc(TN_AUDIT_BUFFER_BYTES);
    made->taken.bytes = malloc(TN_AUDIT_BUFFER_BYTES);
    snprintf(made->path, sizeof(made->path), "%s", path);
    int error = made->filled.bytes != NULL && made->taken.bytes != NULL ? open_path(made) : ENOMEM;
    if (error != 0) {
        char text[128];
        snprintf(why, why_size,
                 "audit_log_file (--audit-log): %.200s can't be opened: %s. Name a file in a "
                 "directory where this user may write; under systemd that is /var/log/tenure",
                 path, strerror_r(error, text, sizeof(text)));
        error = tn__file_posix_error(error);
    } else {
        error = tn__worker_start(&made->worker, run_writer, made);
    }
    if (error != 0) {
        free_file(made);
        return error;
    }
    *file = made;
    return 0;
}

void tn__audit_file_add(struct tn__audit_file *file, const struct tn__audit_record *record)
{
    size_t length = record != NULL ? tn__audit_line(record, calendar_us(), file->line) : 0;
    struct lines *filled = &file->filled;
    pthread_mutex_lock(&file->worker.mutex);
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
                     file->path, (unsigned long long)missing_count);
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
