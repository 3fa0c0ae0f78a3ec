/* The node file, written by a thread beside the loop: a disk that takes its time delays no renewal.
 *
 * The loop leaves the newest record; the thread takes it, writes, and wakes the loop. A record that
 * comes while another is being written replaces the one that waits (a later record replaces an
 * earlier one whole), so a slow disk costs one write at a time and no memory. One write ends all
 * numbers up to its own: they were asked for in order, and it contains at least what each of them
 * contained. When it fails, each of them has failed (F4).
 *
 * What this node knows of the members is written in between. No message waits for it.
 *
 * The thread also measures the free space of the disk, because that call may block, too. */
#define _GNU_SOURCE
#include "node/runtime/node_internal.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "node/runtime/node_health.h"
#include "node/runtime/node_level.h"
#include "common/os/clock.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/file_probe.h"

#define MEASURE_EVERY_NS TN_SECOND

/* A list proves nothing (G1), so the directory counts. But nodes that the list names may run as
 * another cluster, and this node would never dial them. */
static void say_who_is_no_member(const struct tn_node *node)
{
    const struct tn__node_config *config = &node->config;
    const struct tn__roster *members = &node->file_writer.node_file.record.members;
    char names[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    tn__text_init(&text, names, sizeof(names));
    for (uint32_t i = 0; i < config->listed_count; i++) {
        if (tn__roster_find_name(members, config->listed[i].name) < 0) {
            tn__text_add(&text, "%s%s", names[0] != '\0' ? ", " : "", config->listed[i].name);
        }
    }
    if (names[0] != '\0') {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "data directory %s holds a cluster without these members of the list: %s. If "
                     "they were removed, take them out of the list. They join it if they start "
                     "with empty data directories, without --bootstrap, and with this node in "
                     "their list or in --join. With data of their own "
                     "they are a separate cluster, whose writes this node never sees: "
                     "do not delete that data",
                     config->data_dir, names);
    }
}

static void say_what_was_found(const struct tn_node *node)
{
    const struct tn__node_file *writer = &node->file_writer.node_file;
    const char *path = node->config.data_dir;
    const struct tn__roster *members = &writer->record.members;
    bool is_alone = __builtin_popcount(tn__roster_members(members)) == 1;
    if (writer->bootstrapped) {
        tn__node_log(node, TN_LEVEL_INFO, "data directory %s is new", path);
    }
    if (writer->is_founding && members->ceiling == 0) { /* F5 */
        tn__node_log(node, TN_LEVEL_WARNING,
                     "this machine has no valid date, so fencing tokens begin with small numbers, "
                     "unless most members have one. If a storage has tokens of an earlier cluster, "
                     "set the clock, and start all members with empty data directories");
    }
    if (is_alone && node->config.join_count > 0) {
        tn__node_report_alone(node, TN_LEVEL_INFO);
    }
    say_who_is_no_member(node);
    if (writer->repaired) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "data directory %s: one of the two copies of the node file was unreadable, "
                     "and is restored from the other. Check the disk",
                     path);
    }
}

void tn__node_file_writer_begin(struct tn_node *node)
{
    struct tn_lease_options *lease = &node->config.lease;
    const struct tn__node_file *writer = &node->file_writer.node_file;
    const struct tn__node_record *record = &writer->record;
    node->file_writer.open = true;
    atomic_store(&node->level, record->level);
    lease->restart_word = writer->restart_word;
    lease->ceiling = record->ceiling;
    lease->configuration = record->configuration;
    lease->vanished_restart_wait_ns = record->vanished_ns;
    memcpy(lease->former_restart_wait_ns, record->restart_wait_ns, sizeof(record->restart_wait_ns));
    say_what_was_found(node);
}

/* The next record; under the mutex, which is let go meanwhile. */
static void write_record(struct tn__node_file_writer *writer)
{
    struct tn_record record = writer->next;
    writer->pending = false;
    pthread_mutex_unlock(&writer->worker.mutex);
    pthread_mutex_lock(&writer->writing);
    int error = tn__node_file_write(&writer->node_file, &record);
    pthread_mutex_unlock(&writer->writing);
    pthread_mutex_lock(&writer->worker.mutex);
    writer->finished = record.write;
    writer->finished_error = error;
    if (!writer->worker.stop) {
        uv_async_send(&writer->wake);
    }
}

/* Likewise. If it fails, the next record that is written says the same. */
static void write_members(struct tn__node_file_writer *writer)
{
    struct tn__member_start starts[TN_MEMBERS_MAX];
    const struct tn__roster members = writer->members;
    memcpy(starts, writer->starts, sizeof(starts));
    tn_time lease_ns[TN_TABLES_MAX];
    memcpy(lease_ns, writer->lease_ns, sizeof(lease_ns));
    enum tn__directory_state state = writer->state;
    writer->noted = false;
    pthread_mutex_unlock(&writer->worker.mutex);
    pthread_mutex_lock(&writer->writing);
    (void)tn__node_file_write_members(&writer->node_file, &members, starts, state);
    (void)tn__node_file_write_times(&writer->node_file, lease_ns);
    pthread_mutex_unlock(&writer->writing);
    pthread_mutex_lock(&writer->worker.mutex);
}

/* Likewise. The loop learns of a success, and of the first of several failures. */
static void write_level(struct tn__node_file_writer *writer)
{
    uint32_t level = writer->next_level;
    writer->next_level = 0;
    pthread_mutex_unlock(&writer->worker.mutex);
    pthread_mutex_lock(&writer->writing);
    int error = tn__node_file_write_level(&writer->node_file, level);
    pthread_mutex_unlock(&writer->writing);
    pthread_mutex_lock(&writer->worker.mutex);
    if ((error == 0 || error != writer->level_error) && !writer->worker.stop) {
        writer->ended_level = level;
        writer->level_error = error;
        uv_async_send(&writer->wake);
    }
}

/* Likewise. Only real files have a file system. An allocation that fails may hold all free space
 * for a moment, so the larger one of this measurement and the `last` one counts. */
static void measure_space(struct tn__node_file_writer *writer, uint64_t *last)
{
    const struct tn__node_file *file = &writer->node_file;
    pthread_mutex_unlock(&writer->worker.mutex);
    pthread_mutex_lock(&writer->writing); /* tests replace the operations under this mutex */
    bool is_real = file->files.operations == tn__file_posix().operations;
    pthread_mutex_unlock(&writer->writing);
    if (is_real) {
        const struct tn__file_space space = tn__file_posix_free_space(file->directory);
        atomic_store(&writer->free_bytes, tn__larger(space.bytes, *last));
        atomic_store(&writer->free_inodes, space.inodes);
        *last = space.bytes;
    }
    pthread_mutex_lock(&writer->worker.mutex);
}

/* The thread: wait, write, tell. */
static void *write_words(void *argument)
{
    tn__thread_name("tn-node-file");
    struct tn__node_file_writer *writer = argument;
    tn_time measure_at = 0;
    uint64_t measured = 0;
    pthread_mutex_lock(&writer->worker.mutex);
    while (!writer->worker.stop || writer->noted) {
        if (writer->pending && !writer->worker.stop) {
            write_record(writer);
        } else if (writer->noted) {
            write_members(writer);
        } else if (writer->next_level != 0) {
            write_level(writer);
        } else if (tn__clock_awake() >= measure_at) {
            measure_space(writer, &measured);
            measure_at = tn__clock_awake() + MEASURE_EVERY_NS;
        } else {
            tn__worker_sleep(&writer->worker, measure_at);
        }
    }
    pthread_mutex_unlock(&writer->worker.mutex);
    return NULL;
}

static void tell_failed(struct tn_node *node, uint64_t from, uint64_t to, int error)
{
    node->counters.write_failures += 1;
    tn__node_log(node, TN_LEVEL_ERROR,
                 "data directory %s: the node file could not be written: %s. This node may not "
                 "vote until a write succeeds. Free space, or check the disk",
                 node->config.data_dir, tn_strerror(error));
    for (uint64_t write = from; write <= to; write++) {
        struct tn_event event = {.kind = TN_EVENT_WRITE_FAILED, .write = write};
        tn__node_step(node, &event);
    }
}

static void on_finished(uv_async_t *wake)
{
    struct tn_node *node = wake->data;
    struct tn__node_file_writer *writer = &node->file_writer;
    tn__node_turn_begin(node);
    pthread_mutex_lock(&writer->worker.mutex);
    uint64_t finished = writer->finished;
    int error = writer->finished_error;
    uint32_t level = writer->ended_level;
    int level_error = writer->level_error;
    writer->ended_level = 0;
    pthread_mutex_unlock(&writer->worker.mutex);
    if (level != 0) {
        tn__node_level_written(node, level, level_error);
    }
    if (finished <= writer->reported) {
        return;
    }
    uint64_t from = writer->reported + 1;
    writer->reported = finished;
    if (error != 0) {
        tell_failed(node, from, finished, error);
        return;
    }
    node->counters.writes += 1;
    struct tn_event event = {.kind = TN_EVENT_WRITTEN, .write = finished};
    tn__node_step(node, &event);
}

int tn__node_file_writer_start(struct tn_node *node)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    atomic_store(&writer->free_bytes, TN_SPACE_UNKNOWN);
    atomic_store(&writer->free_inodes, TN_SPACE_UNKNOWN);
    if (!writer->open) {
        return 0;
    }
    if (uv_async_init(&node->loop, &writer->wake, on_finished) != 0) {
        return TN_ERROR_NO_MEMORY;
    }
    writer->wake.data = node;
    pthread_mutex_init(&writer->writing, NULL); /* does not fail on Linux */
    bool has_other_times = memcmp(writer->node_file.record.lease_ns, node->replica->lease_ns,
                                  sizeof(node->replica->lease_ns)) != 0; /* Q5: it is alone */
    if (tn__worker_start(&writer->worker, write_words, writer) != 0) {
        uv_close((uv_handle_t *)&writer->wake, NULL);
        return TN_ERROR_NO_MEMORY;
    }
    if (has_other_times) {
        tn__node_file_writer_note(node);
    }
    return 0;
}

int tn__node_file_writer_log(struct tn_node *node, uint64_t segment)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    tn_assert(writer->worker.running);
    pthread_mutex_lock(&writer->writing);
    int error = tn__node_file_write_log(&writer->node_file, segment);
    pthread_mutex_unlock(&writer->writing);
    return error;
}

void tn__node_file_writer_note(struct tn_node *node)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    tn_assert(writer->open || !node->greeting.out_of_date); /* a diskless node never is */
    if (writer->worker.running) {
        pthread_mutex_lock(&writer->worker.mutex);
        writer->members = node->greeting.hello.members;
        memcpy(writer->starts, node->greeting.starts, sizeof(writer->starts));
        memcpy(writer->lease_ns, node->replica->lease_ns, sizeof(writer->lease_ns));
        writer->state = node->greeting.removed       ? TN_DIRECTORY_LEFT
                        : node->greeting.out_of_date ? TN_DIRECTORY_OUT_OF_DATE
                                                     : TN_DIRECTORY_IN_USE;
        writer->noted = true;
        pthread_mutex_unlock(&writer->worker.mutex);
        pthread_cond_signal(&writer->worker.wanted);
    }
}

void tn__node_file_writer_level(struct tn_node *node, uint32_t level)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    if (writer->worker.running) { /* else the node stops */
        pthread_mutex_lock(&writer->worker.mutex);
        writer->next_level = level;
        pthread_mutex_unlock(&writer->worker.mutex);
        pthread_cond_signal(&writer->worker.wanted);
    }
}

void tn__node_file_writer_append(struct tn_node *node, const struct tn_record *record)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    tn_assert(writer->worker.running); /* a diskless machine has no records */
    pthread_mutex_lock(&writer->worker.mutex);
    tn_assert(!writer->pending || record->write > writer->next.write);
    writer->next = *record;
    writer->pending = true;
    pthread_mutex_unlock(&writer->worker.mutex);
    pthread_cond_signal(&writer->worker.wanted);
}

void tn__node_file_writer_stop(struct tn_node *node)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    if (writer->worker.running) {
        tn__worker_stop(&writer->worker);
        uv_close((uv_handle_t *)&writer->wake, NULL);
    }
    if (writer->open) {
        writer->kept_directory = writer->node_file.directory;
        writer->node_file.directory = TN_FILE_NONE;
        tn__node_file_close(&writer->node_file);
        writer->open = false;
    }
}

void tn__node_file_writer_free(struct tn_node *node)
{
    const struct tn__node_file_writer *writer = &node->file_writer;
    const struct tn__files *files = &writer->node_file.files;
    if (writer->kept_directory != TN_FILE_NONE) {
        files->operations->close(files->context, writer->kept_directory);
    }
}
