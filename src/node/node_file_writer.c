/* The node file, written by a thread beside the loop: a disk that takes its time delays no renewal.
 *
 * The loop leaves the newest record; the thread takes it, writes, and wakes the loop. A record that
 * comes while another is being written replaces the one that waits (a later record replaces an
 * earlier one whole), so a slow disk costs one write at a time and no memory. One write ends all
 * numbers up to its own: they were asked for in order, and it contains at least what each of them
 * contained. When it fails, each of them has failed (F4).
 *
 * What this node knows of the members is written in between. No message waits for it. */
#define _GNU_SOURCE
#include "node/node_lobby.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "convert/convert.h"
#include "node/node_alone.h"
#include "node/node_level.h"
#include "os/entropy.h"
#include "os/file_posix.h"
#include "os/memory.h"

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
                     "they were removed, take them out of the list. They "
                     "join it if they start with empty data directories. With data of their own "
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
    if (writer->bootstrapped && !node->config.bootstrap && is_alone) {
        /* V4: a single node needs no bootstrap, so a lost directory looks like a first start. */
        tn__node_log(node, TN_LEVEL_INFO,
                     "data directory %s is new: fencing tokens begin anew. If this node has run "
                     "before, stop it and start it with its former directory",
                     path);
    } else if (writer->bootstrapped && node->config.bootstrap) {
        tn__node_log(node, TN_LEVEL_INFO, "data directory %s is new", path);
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

/* Open the directory for this start. `members`, `id` and `level` are those of a new directory. */
static int open_file(struct tn_node *node, const struct tn__roster *members, tn_node_id id,
                     uint32_t level, bool may_begin, uint32_t random,
                     const uint8_t disk_id[TN_DISK_ID_BYTES], char *why, size_t why_size)
{
    const struct tn__node_config *config = &node->config;
    struct tn__node_file_options options = {
        .files = tn__file_posix(),
        .path = config->data_dir,
        .node = id,
        .members = members,
        .names_itself = config->listed_count == 0,
        .table_names = (const char(*)[TN_NAME_BYTES_MAX + 1]) config->table_names,
        .tables_count = config->lease.tables_count,
        .configuration = (members->voters >> tn__roster_find(members, id) & 1U) != 0 ? 1 : 0,
        .level = level,
        .bootstrap = may_begin,
        .random = random,
    };
    for (uint32_t i = 0; i < options.tables_count; i++) {
        options.lease_ns[i] = config->lease.tables[i].proposer_ns;
    }
    memcpy(options.cluster_id, config->cluster_id, sizeof(options.cluster_id));
    memcpy(options.disk_id, disk_id, sizeof(options.disk_id));
    bool is_converted = false;
    int error = tn__convert_open(&node->file_writer.node_file, &options, &tn__memory_heap,
                                 &is_converted, why, why_size);
    if (is_converted) {
        char names[TN_WHY_BYTES_MAX + 1];
        struct tn__text text;
        tn__text_init(&text, names, sizeof(names));
        tn__roster_add(&text, members, sizeof(names) / 2);
        tn__node_log(node, TN_LEVEL_INFO,
                     "data directory %s of release c710730 is converted. Its members are %s",
                     config->data_dir, names);
    }
    return error;
}

/* Until there is a node file, the file for the lock has the id of the directory. So the members
 * know this node again if it is started once more before it has joined. Errors: those of the files.
 */
static int keep_disk_id(const struct tn__files *files, tn__file directory,
                        uint8_t disk_id[TN_DISK_ID_BYTES])
{
    tn__file file;
    uint64_t bytes = 0;
    int error = files->operations->open(files->context, directory, "lock",
                                        TN_FILE_READ | TN_FILE_WRITE | TN_FILE_CREATE, &file);
    if (error != 0) {
        return error;
    }
    error = files->operations->size(files->context, file, &bytes);
    if (error == 0 && bytes == TN_DISK_ID_BYTES) {
        error = tn__file_read_all(files, file, 0, disk_id, TN_DISK_ID_BYTES);
    } else if (error == 0) {
        error = tn__file_write_all(files, file, 0, disk_id, TN_DISK_ID_BYTES);
        error = error == 0 ? files->operations->sync(files->context, file) : error;
        error = error == 0 ? files->operations->sync_directory(files->context, directory) : error;
    }
    files->operations->close(files->context, file);
    return error;
}

/* Become a member, and open the directory as that one. `restored`: NULL: it is empty. */
static int enter(struct tn_node *node, uint32_t random, const uint8_t disk_id[TN_DISK_ID_BYTES],
                 const struct tn__node_record *restored, char *why, size_t why_size)
{
    struct tn__roster admitted;
    tn_node_id id;
    uint32_t level;
    int error = tn__node_join(node, disk_id, restored, &admitted, &id, &level, why, why_size);
    if (error == 0) {
        error =
            open_file(node, &admitted, id, level, restored == NULL, random, disk_id, why, why_size);
    }
    if (error == 0) {
        tn__node_log(node, TN_LEVEL_INFO, "joined as member %u", (unsigned)id);
    }
    return error;
}

int tn__node_keep_disk_id(const struct tn_node *node, uint8_t disk_id[TN_DISK_ID_BYTES], char *why,
                          size_t why_size)
{
    const struct tn__node_config *config = &node->config;
    const struct tn__files files = tn__file_posix();
    tn__file directory;
    int error = files.operations->open_directory(files.context, config->data_dir, true, &directory);
    if (error != 0) {
        return error; /* `why` has the reason */
    }
    error = keep_disk_id(&files, directory, disk_id);
    files.operations->close(files.context, directory);
    if (error != 0) {
        tn__node_why(why, why_size, tn_strerror(error));
    }
    return error;
}

/* The directory is empty, and the start does not found a cluster: join one. */
static int join(struct tn_node *node, uint32_t random, uint8_t disk_id[TN_DISK_ID_BYTES], char *why,
                size_t why_size)
{
    int error = tn__node_keep_disk_id(node, disk_id, why, why_size);
    return error == 0 ? enter(node, random, disk_id, NULL, why, why_size) : error;
}

int tn__node_file_writer_open(struct tn_node *node, char *why, size_t why_size)
{
    const struct tn__node_config *config = &node->config;
    struct tn_lease_options *lease = &node->config.lease;
    uint64_t random = 0;
    uint8_t disk_id[TN_DISK_ID_BYTES];
    int error = tn__entropy_draw(&random, sizeof(random));
    if (error == 0) {
        error = tn__entropy_draw(disk_id, sizeof(disk_id));
    }
    if (error != 0) {
        tn__node_why(why, why_size, "the operating system gives no randomness");
        return error;
    }
    atomic_store(&node->level, TN_FEATURE_LEVEL_FIRST);
    if (config->diskless) {
        lease->restart_word = tn__node_file_diskless_restart_word(random);
        return 0;
    }
    /* A node that does not listen for members is a cluster of one for ever. */
    bool founds = config->bootstrap || (config->members_count == 1 && config->join_count == 0 &&
                                        config->listen_peer[0] == '\0');
    struct tn__node_file *writer = &node->file_writer.node_file;
    /* Founders that have not met know nothing of each other's programs. */
    uint32_t level = config->members_count == 1 ? TN_FEATURE_LEVEL : TN_FEATURE_LEVEL_FIRST;
    error = open_file(node, &config->roster, config->ids[config->self], level, founds,
                      (uint32_t)random, disk_id, why, why_size);
    if (error == TN_ERROR_NOT_FOUND && !founds) {
        error = join(node, (uint32_t)random, disk_id, why, why_size);
    } else if (error == TN_ERROR_NOT_MEMBER) {
        const struct tn__node_record restored = writer->record;
        error = enter(node, (uint32_t)random, restored.disk_id, &restored, why, why_size);
    }
    if (error != 0) {
        return error;
    }
    const struct tn__node_record *record = &writer->record;
    node->file_writer.open = true;
    atomic_store(&node->level, record->level);
    lease->restart_word = writer->restart_word;
    lease->ceiling = record->ceiling;
    lease->configuration = record->configuration;
    lease->vanished_restart_wait_ns = record->vanished_ns;
    memcpy(lease->former_restart_wait_ns, record->restart_wait_ns, sizeof(record->restart_wait_ns));
    say_what_was_found(node);
    return 0;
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

/* The thread: wait, write, tell. */
static void *write_words(void *argument)
{
    struct tn__node_file_writer *writer = argument;
    pthread_mutex_lock(&writer->worker.mutex);
    while (!writer->worker.stop || writer->noted) {
        if (writer->pending && !writer->worker.stop) {
            write_record(writer);
        } else if (writer->noted) {
            write_members(writer);
        } else if (writer->next_level != 0) {
            write_level(writer);
        } else {
            tn__worker_sleep(&writer->worker, TN_TIME_NEVER);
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
        pthread_cond_signal(&writer->worker.wanted);
        pthread_mutex_unlock(&writer->worker.mutex);
    }
}

void tn__node_file_writer_level(struct tn_node *node, uint32_t level)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    if (writer->worker.running) { /* else the node stops */
        pthread_mutex_lock(&writer->worker.mutex);
        writer->next_level = level;
        pthread_cond_signal(&writer->worker.wanted);
        pthread_mutex_unlock(&writer->worker.mutex);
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
    pthread_cond_signal(&writer->worker.wanted);
    pthread_mutex_unlock(&writer->worker.mutex);
}

void tn__node_file_writer_stop(struct tn_node *node)
{
    struct tn__node_file_writer *writer = &node->file_writer;
    if (writer->worker.running) {
        tn__worker_stop(&writer->worker);
        uv_close((uv_handle_t *)&writer->wake, NULL);
    }
    if (writer->open) {
        tn__node_file_close(&writer->node_file);
        writer->open = false;
    }
}
