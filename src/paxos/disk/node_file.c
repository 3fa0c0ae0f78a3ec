/* The node file: the order of writes and why it suffices stand in node_file.h. */
#include "paxos/disk/node_file.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "common/base/text.h"
#include "common/node_base/date_floor.h"
#include "paxos/disk/recovery_ceiling.h"

static const char *const slot_names[2] = {"words.0", "words.1"};
static const char *const fresh_names[2] = {"words.0.new", "words.1.new"};
static const char lock_name[] = "lock";

/* So much of each list of members, and of the digest of a cluster's name, stands in a message. */
#define MEMBERS_BYTES_SHOWN 70
#define CLUSTER_BYTES_SHOWN 4

/* What one file says. */
struct slot {
    enum tn__node_file_reading reading;
    bool empty;    /* there is no such file */
    bool unopened; /* it could not be opened, which says nothing about its content */
    struct tn__node_record record;
};

uint64_t tn__node_file_diskless_restart_word(uint64_t random)
{
    return random == UINT64_MAX || random == 0 ? 1 : random;
}

/* ---- Files ----------------------------------------------------------------------------------- */

/* A file that is longer than a record is damaged, unless it is a whole record of a later format. */
static int slot_read_long(const struct tn__files *files, tn__file file, uint64_t size,
                          uint8_t bytes[TN_NODE_RECORD_BYTES], struct slot *slot)
{
    uint32_t sum = 0;
    for (uint64_t at = 0; at < size - 4; at += TN_NODE_RECORD_BYTES) {
        size_t count = (size_t)tn__smaller(size - at, TN_NODE_RECORD_BYTES);
        int error = tn__file_read_all(files, file, at, bytes, count);
        if (error != TN_OK || (at == 0 && !tn__node_record_begins_later(bytes))) {
            return error;
        }
        sum = tn__crc32c(sum, bytes, (size_t)tn__smaller(count, size - 4 - at));
    }
    int error = tn__file_read_all(files, file, size - 4, bytes, 4);
    if (error == TN_OK && tn__get_u32(bytes) == sum) {
        slot->reading = TN_NODE_FILE_LATER;
    }
    return error;
}

/* Read one file. An unreadable sector is damage like any other; only what says nothing about the
 * file's content, such as a lack of permission, is an error. */
static int slot_read(struct tn__node_file *node_file, uint32_t index, struct slot *slot)
{
    memset(slot, 0, sizeof(*slot));
    const struct tn__file_operations *operations = node_file->files.operations;
    void *context = node_file->files.context;
    tn__file file = TN_FILE_NONE;
    int error =
        operations->open(context, node_file->directory, slot_names[index], TN_FILE_READ, &file);
    if (error == TN_ERROR_NOT_FOUND) {
        slot->empty = true;
        return TN_OK;
    }
    if (error == TN_ERROR_IO) {
        slot->unopened = true; /* one may be: it counts as damaged, and is made anew */
        return TN_OK;
    }
    if (error != TN_OK) {
        return error;
    }
    uint8_t bytes[TN_NODE_RECORD_BYTES];
    uint64_t size = 0;
    error = operations->size(context, file, &size);
    if (error == TN_OK && size <= sizeof(bytes)) {
        error = tn__file_read_all(&node_file->files, file, 0, bytes, size);
        if (error == TN_OK) {
            slot->reading = tn__node_record_read(bytes, size, index, &slot->record);
        }
    } else if (error == TN_OK) {
        error = slot_read_long(&node_file->files, file, size, bytes, slot);
    }
    operations->close(context, file);
    return error == TN_ERROR_IO || error == TN_ERROR_DAMAGED ? TN_OK : error;
}

static void slot_close(struct tn__node_file *node_file, uint32_t index)
{
    if (node_file->slots[index] != TN_FILE_NONE) {
        node_file->files.operations->close(node_file->files.context, node_file->slots[index]);
        node_file->slots[index] = TN_FILE_NONE;
    }
}

/* Make a file beside the old one. */
static int slot_make(struct tn__node_file *node_file, uint32_t index, const uint8_t *bytes)
{
    const struct tn__file_operations *operations = node_file->files.operations;
    void *context = node_file->files.context;
    int error = operations->unlink(context, node_file->directory, fresh_names[index]);
    if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
        return error;
    }
    error = operations->open(context, node_file->directory, fresh_names[index],
                             TN_FILE_READ | TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE |
                                 TN_FILE_IN_PLACE,
                             &node_file->slots[index]);
    if (error == TN_OK) {
        error = tn__file_write_all(&node_file->files, node_file->slots[index], 0, bytes,
                                   TN_NODE_RECORD_BYTES);
    }
    return error == TN_OK ? operations->sync(context, node_file->slots[index]) : error;
}

/* Write the old file in place, as there is no space for another. A crash may tear it. The other
 * file is whole then: the worse of the two is written first, and the second only when the first is
 * durable. */
static int slot_overwrite(struct tn__node_file *node_file, uint32_t index, const uint8_t *bytes)
{
    const struct tn__file_operations *operations = node_file->files.operations;
    void *context = node_file->files.context;
    slot_close(node_file, index);
    (void)operations->unlink(context, node_file->directory, fresh_names[index]);
    int error = operations->open(context, node_file->directory, slot_names[index],
                                 TN_FILE_READ | TN_FILE_WRITE, &node_file->slots[index]);
    if (error == TN_OK) {
        error = tn__file_write_all(&node_file->files, node_file->slots[index], 0, bytes,
                                   TN_NODE_RECORD_BYTES);
    }
    if (error == TN_OK) { /* it may have been longer */
        error = operations->truncate(context, node_file->slots[index], TN_NODE_RECORD_BYTES);
    }
    if (error == TN_OK) {
        error = operations->sync(context, node_file->slots[index]);
    }
    return error == TN_ERROR_NOT_FOUND ? TN_ERROR_DISK_FULL : error;
}

/* Make the file anew beside the old one, and put it in its place once it is durable. */
static int slot_replace(struct tn__node_file *node_file, uint32_t index, const uint8_t *bytes)
{
    const struct tn__file_operations *operations = node_file->files.operations;
    void *context = node_file->files.context;
    slot_close(node_file, index);
    int error = slot_make(node_file, index, bytes);
    if (error == TN_OK) {
        error = operations->rename(context, node_file->directory, fresh_names[index],
                                   slot_names[index]);
    }
    if (error == TN_ERROR_DISK_FULL) { /* the name still stands for the old file */
        error = slot_overwrite(node_file, index, bytes);
    }
    return error == TN_OK ? operations->sync_directory(context, node_file->directory) : error;
}

/* Write one file durably, in place if nothing has ever gone wrong with it. */
static int slot_write(struct tn__node_file *node_file, uint32_t index,
                      const struct tn__node_record *record)
{
    uint8_t bytes[TN_NODE_RECORD_BYTES];
    tn__node_record_write(bytes, record, index);
    bool fresh = node_file->fresh[index];
    node_file->fresh[index] = true; /* until it has worked */
    int error;
    if (fresh) {
        error = slot_replace(node_file, index, bytes);
    } else {
        error =
            tn__file_write_all(&node_file->files, node_file->slots[index], 0, bytes, sizeof(bytes));
        if (error == TN_OK) {
            error = node_file->files.operations->sync(node_file->files.context,
                                                      node_file->slots[index]);
        }
    }
    if (error != TN_OK) {
        slot_close(node_file, index); /* fault.D8: what it holds is unknown from now on */
        return error;
    }
    node_file->fresh[index] = false;
    return TN_OK;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* Write the record to both files, `first` first: the one that may be the worse. */
static int slots_write(struct tn__node_file *node_file, struct tn__node_record *record,
                       uint32_t first)
{
    tn_assert(first <= 1);
    tn_assert(node_file->sequence < UINT64_MAX);
    record->sequence = ++node_file->sequence;
    int error = slot_write(node_file, first, record);
    if (error == TN_OK) {
        error = slot_write(node_file, 1 - first, record); /* inv. node file 1 */
    }
    return error;
}

/* Write it, and only then believe it. */
static int commit(struct tn__node_file *node_file, struct tn__node_record *record)
{
    tn_assert(!(node_file->fresh[0] && node_file->fresh[1]));
    /* A write that has failed may be in one of the files all the same. What only grows must not be
     * less in a later one: a crash between its two files would leave a contradiction. */
    record->ceiling = tn__larger(record->ceiling, node_file->ceiling_asked);
    record->log_segment = tn__larger(record->log_segment, node_file->log_segment_asked);
    record->configuration =
        (uint32_t)tn__larger(record->configuration, node_file->configuration_asked); /* J4 */
    record->level = (uint32_t)tn__larger(record->level, node_file->level_asked);
    /* U4: a greeting can bring a roster before its level is stored. */
    record->level = (uint32_t)tn__larger(record->level, tn__roster_level(&record->members));
    node_file->level_asked = record->level;
    node_file->ceiling_asked = record->ceiling;
    node_file->log_segment_asked = record->log_segment;
    node_file->configuration_asked = record->configuration;
    /* A file that failed goes first: until it is whole again the other is the only good one. */
    int error = slots_write(node_file, record, node_file->fresh[1] ? 1 : 0);
    if (error == TN_OK) {
        node_file->record = *record;
    }
    return error;
}

int tn__node_file_write(struct tn__node_file *node_file, const struct tn_record *record)
{
    tn_assert(node_file->directory != TN_FILE_NONE);
    tn_assert(record->configuration >= node_file->record.configuration);
    struct tn__node_record next = node_file->record;
    /* F1: it never falls. The machine counts on the newest of several writes only, so after a
     * failure it may ask for less than an earlier one has made durable. */
    next.ceiling = tn__larger(record->ceiling, next.ceiling);
    next.configuration = record->configuration;
    memcpy(next.restart_wait_ns, record->restart_wait_ns, next.tables_count * sizeof(tn_time));
    next.vanished_ns = record->vanished_ns;
    return commit(node_file, &next);
}

int tn__node_file_write_log(struct tn__node_file *node_file, uint64_t number)
{
    tn_assert(node_file->directory != TN_FILE_NONE);
    if (number <= node_file->record.log_segment) {
        return TN_OK;
    }
    struct tn__node_record next = node_file->record;
    next.log_segment = number;
    return commit(node_file, &next);
}

int tn__node_file_write_level(struct tn__node_file *node_file, uint32_t level)
{
    tn_assert(node_file->directory != TN_FILE_NONE && level <= TN_FEATURE_LEVEL);
    if (level <= node_file->record.level) {
        return TN_OK;
    }
    struct tn__node_record next = node_file->record;
    next.level = level;
    return commit(node_file, &next);
}

int tn__node_file_write_times(struct tn__node_file *node_file,
                              const tn_time lease_ns[TN_TABLES_MAX])
{
    tn_assert(node_file->directory != TN_FILE_NONE);
    size_t bytes = node_file->record.tables_count * sizeof(tn_time);
    if (memcmp(node_file->record.lease_ns, lease_ns, bytes) == 0) {
        return TN_OK;
    }
    memcpy(node_file->record.lease_ns, lease_ns, bytes);
    struct tn__node_record next = node_file->record;
    return commit(node_file, &next);
}

int tn__node_file_write_members(struct tn__node_file *node_file, const struct tn__roster *members,
                                const struct tn__member_start starts[TN_MEMBERS_MAX],
                                enum tn__directory_state state)
{
    tn_assert(node_file->directory != TN_FILE_NONE);
    tn_assert(members->version >= node_file->record.members.version);
    node_file->record.members = *members;
    memcpy(node_file->record.starts, starts, sizeof(node_file->record.starts));
    node_file->record.state = (uint32_t)tn__larger(node_file->record.state, state);
    struct tn__node_record next = node_file->record;
    return commit(node_file, &next);
}

/* ---- Opening ------------------------------------------------------------------------------- */

const char *tn__node_file_advice(int error)
{
    switch (error) {
    case TN_ERROR_NOT_FOUND:
        return "it or its parent does not exist: name another";
    case TN_ERROR_INVALID:
        return "it is not a directory, or its name is too long: name another";
    case TN_ERROR_DISK_FULL:
        return "no space left: free at least 16 KiB and 4 inodes";
    case TN_ERROR_FILE_LIMIT:
        return "this process may not write files of 4 KiB: raise its file size limit (ulimit -f)";
    case TN_ERROR_READ_ONLY:
        return "it cannot be written: check its permissions and its mount";
    case TN_ERROR_LOCKED:
        return "another process is using it, probably a running member: stop that one first. Each "
               "member needs its own directory";
    case TN_ERROR_NO_MEMORY:
        return "out of memory or file descriptors: raise the limit";
    default:
        return "input or output failed: see the kernel's log, and replace the disk if it is "
               "failing";
    }
}

/* What is left to do when a node file is lost. */
static const char advice_when_lost[] =
    "it must not vote again, as the record of its earlier votes is lost: start it with its latest "
    "data directory, or leave this member down";

/* What the names in a directory without a node file show. */
struct names_seen {
    bool has_fence;
    bool has_etcd;
    bool has_prepared;
    bool has_own; /* a segment of the log, or a checkpoint */
};

static bool is_own_name(const char *name)
{
    size_t digits = strspn(name, "0123456789abcdef");
    const char *ending = name + digits;
    return digits >= 8 && (strcmp(ending, ".wal") == 0 || strcmp(ending, ".new") == 0 ||
                           strncmp(ending, ".checkpoint", strlen(".checkpoint")) == 0);
}

bool tn__node_file_is_data(const char *name)
{
    return is_own_name(name) || strcmp(name, slot_names[0]) == 0 ||
           strcmp(name, slot_names[1]) == 0 || strcmp(name, "member") == 0 ||
           strcmp(name, TN_NODE_FILE_FENCE) == 0;
}

static bool visit_used_name(void *visitor, const char *name)
{
    struct names_seen *seen = visitor;
    seen->has_fence |= strcmp(name, TN_NODE_FILE_FENCE) == 0;
    seen->has_etcd |= strcmp(name, "member") == 0;
    seen->has_prepared |= strcmp(name, TN_NODE_FILE_PREPARED) == 0;
    seen->has_own |= is_own_name(name);
    return true;
}

/* Neither file is there: a new directory, or one that has lost its node file? */
static int begin_new(struct tn__node_file *node_file, const struct tn__node_file_options *options,
                     struct tn__node_record *record, struct tn__text *why)
{
    struct names_seen seen = {0};
    int error = node_file->files.operations->list(node_file->files.context, node_file->directory,
                                                  visit_used_name, &seen);
    if (error != TN_OK) {
        tn__text_add(why, "data directory %s: %s", options->path, tn__node_file_advice(error));
        return error;
    }
    if (seen.has_prepared && !seen.has_fence && !seen.has_etcd) {
        tn__text_add(why, "data directory %s has an unfinished restore: run tenure restore again",
                     options->path);
        return TN_ERROR_DAMAGED;
    }
    if (seen.has_own) {
        tn__text_add(why,
                     "data directory %s: the node file (words.0 and words.1) is missing, but other "
                     "files of a member are there. %s",
                     options->path, advice_when_lost);
        return TN_ERROR_DAMAGED;
    }
    if (seen.has_etcd && !seen.has_fence) {
        tn__text_add(
            why,
            "data directory %s has etcd's folder \"member\". Only tenured takes over etcd's "
            "data, from member/snap. To start empty, name another directory",
            options->path);
        return TN_ERROR_NOT_EMPTY;
    }
    if (!options->bootstrap) {
        tn__text_add(why, "data directory %s is empty. If this member has ever run, %s",
                     options->path, advice_when_lost);
        return TN_ERROR_NOT_FOUND;
    }
    node_file->bootstrapped = true;
    memset(record, 0, sizeof(*record));
    record->configuration = options->configuration;
    record->level = (uint32_t)tn__larger(options->level, tn__roster_level(options->members));
    record->node = options->node;
    memcpy(record->cluster_id, options->cluster_id, sizeof(record->cluster_id));
    memcpy(record->disk_id, options->disk_id, sizeof(record->disk_id));
    record->members = *options->members;
    return TN_OK;
}

static const char *name_of(const struct tn__roster *members, tn_node_id node)
{
    int32_t index = tn__roster_find(members, node);
    return index >= 0 ? members->names[index] : "of an unknown name";
}

/* Choose the record to go on from, and the file to write first. */
static int choose_record(struct tn__node_file *node_file,
                         const struct tn__node_file_options *options, const struct slot slots[2],
                         struct tn__node_record *record, uint32_t *first, struct tn__text *why)
{
    if (slots[0].reading == TN_NODE_FILE_LATER || slots[1].reading == TN_NODE_FILE_LATER) {
        tn__text_add(why, "data directory %s " TN_WRITTEN_LATER, options->path);
        return TN_ERROR_VERSION;
    }
    if (slots[0].reading == TN_NODE_FILE_OTHER || slots[1].reading == TN_NODE_FILE_OTHER) {
        tn__text_add(why, "data directory %s " TN_WRITTEN_EARLIER, options->path);
        return TN_ERROR_VERSION;
    }
    if (slots[0].empty && slots[1].empty) {
        *first = 0;
        return begin_new(node_file, options, record, why);
    }
    bool whole[2] = {slots[0].reading == TN_NODE_FILE_WHOLE,
                     slots[1].reading == TN_NODE_FILE_WHOLE};
    /* inv. node file 2: the later of the whole ones, be it one or two. The other is written
     * first. */
    uint32_t latest =
        whole[1] && (!whole[0] || slots[1].record.sequence > slots[0].record.sequence);
    *first = 1 - latest;
    bool both = whole[0] && whole[1];
    if (!whole[latest] ||
        (both && !tn__node_record_follows(&slots[*first].record, &slots[latest].record))) {
        tn__text_add(why,
                     "data directory %s: the two copies of the node file, words.0 and words.1, %s. "
                     "If this was member %s, %s",
                     options->path, both ? "contradict each other" : "are both damaged",
                     name_of(options->members, options->node), advice_when_lost);
        return TN_ERROR_DAMAGED;
    }
    node_file->repaired = !both;
    *record = slots[latest].record;
    return TN_OK;
}

/* Does the directory belong to the node that wants it, in a cluster with the same members? */
static int check_owner(const struct tn__node_file_options *options,
                       const struct tn__node_record *record, struct tn__text *why)
{
    if (memcmp(record->cluster_id, options->cluster_id, sizeof(record->cluster_id)) != 0) {
        tn__text_add(why,
                     "data directory %s belongs to another cluster (the SHA-256 of its name "
                     "begins with ",
                     options->path);
        tn__text_add_hex(why, record->cluster_id, CLUSTER_BYTES_SHOWN);
        tn__text_add(why, ", this one's with ");
        tn__text_add_hex(why, options->cluster_id, CLUSTER_BYTES_SHOWN);
        tn__text_add(why, "): use the same --cluster (--initial-cluster-token) as before, also in "
                          "tenure restore, or another directory");
        return TN_ERROR_NOT_EMPTY;
    }
    if (record->state == TN_DIRECTORY_LEFT) {
        tn__text_add(
            why,
            "data directory %s belongs to member %s, which has left the cluster. To have it "
            "join again, start it with an empty data directory",
            options->path, name_of(&record->members, (tn_node_id)record->node));
        return TN_ERROR_REMOVED;
    }
    if (!options->names_itself && record->members.version <= 1 &&
        !tn__roster_equal(&record->members, options->members)) {
        tn__text_add(why, "data directory %s: this cluster has the members ", options->path);
        tn__roster_add(why, &record->members, MEMBERS_BYTES_SHOWN);
        tn__text_add(why, "; this start names ");
        tn__roster_add(why, options->members, MEMBERS_BYTES_SHOWN);
        tn__text_add(why,
                     ". Start with the old names; addresses may differ. To change the members, "
                     "start a new one with --join, or use: tenure members remove NAME");
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    const char *own = name_of(options->members, options->node);
    const char *former = name_of(&record->members, (tn_node_id)record->node);
    if (strcmp(own, former) == 0) {
        return TN_OK;
    }
    tn__text_add(
        why,
        "data directory %s belongs to member %s, this is %s: give each node a directory of "
        "its own. If the name is right and nothing in the directory is needed, move it aside",
        options->path, former, own);
    return TN_ERROR_NOT_EMPTY;
}

/* A restored directory is about to serve. Beside others it does so only as the member that they
 * have made of it (node/start/census.h). */
static int end_restore(const struct tn__node_file_options *options, struct tn__node_record *record,
                       struct tn__text *why)
{
    const struct tn__roster *members = options->members;
    const uint8_t *admitted = members->disk_ids[tn__roster_find(members, options->node)];
    if (members->count > 1) {
        if (memcmp(admitted, record->disk_id, sizeof(record->disk_id)) != 0) {
            tn__text_add(why, "data directory %s is restored from a backup, and has no cluster yet",
                         options->path);
            return TN_ERROR_NOT_MEMBER;
        }
        record->node = options->node;
        record->members = *members;
        record->configuration = options->configuration;
        record->ceiling = tn__larger(record->ceiling, members->ceiling);
        record->level = (uint32_t)tn__larger(record->level, options->level);
    }
    record->restored = (struct tn__restored){0};
    return TN_OK;
}

/* Open and lock the directory. */
static int directory_open(struct tn__node_file *node_file,
                          const struct tn__node_file_options *options)
{
    const struct tn__file_operations *operations = node_file->files.operations;
    void *context = node_file->files.context;
    int error = operations->open_directory(context, options->path, options->bootstrap,
                                           &node_file->directory);
    if (error == TN_OK) {
        error = operations->open(context, node_file->directory, lock_name,
                                 TN_FILE_READ | TN_FILE_WRITE | TN_FILE_CREATE, &node_file->lock);
    }
    if (error == TN_OK) {
        error = operations->lock(context, node_file->lock);
    }
    return error;
}

/* Count one more start, durably, and only then take the restart word into use. */
static int begin_incarnation(struct tn__node_file *node_file,
                             const struct tn__node_file_options *options,
                             struct tn__node_record *record, struct tn__text *why)
{
    if (record->restarts >= TN_NODE_FILE_RESTARTS_MAX) {
        tn__text_add(why, "data directory %s: all %lu starts of this member are used up",
                     options->path, (unsigned long)TN_NODE_FILE_RESTARTS_MAX);
        return TN_ERROR_INVALID;
    }
    node_file->is_founding = record->members.version == 1 &&
                             (node_file->bootstrapped || tn__node_record_is_founded(record));
    if (node_file->is_founding) { /* F5 */
        record->members.ceiling =
            tn__date_floor_to_store(tn__date_floor(options->date_ns), (tn_node_id)record->node);
    }
    record->restarts++;
    node_file->is_raised = !node_file->bootstrapped && record->level < TN_FEATURE_LEVEL_FLOOR;
    record->level = (uint32_t)tn__larger(record->level, TN_FEATURE_LEVEL_FLOOR);
    record->own_starts[record->restarts % TN_STARTS_KEPT] = options->random;
    tn__node_record_follow_tables(record, options->table_names, options->tables_count,
                                  options->lease_ns);
    node_file->sequence = record->sequence;
    node_file->fresh[0] =
        true; /* fault.D8: never trust what an earlier process left in the cache */
    node_file->fresh[1] = true;
    int error = slots_write(node_file, record, node_file->worse);
    if (error != TN_OK) {
        tn__text_add(why, "data directory %s: %s", options->path, tn__node_file_advice(error));
        return error;
    }
    node_file->restart_word = (uint64_t)record->restarts << 32 | options->random;
    node_file->record = *record;
    return TN_OK;
}

/* Open and lock the directory, and read what it holds. */
static int read_directory(struct tn__node_file *node_file,
                          const struct tn__node_file_options *options,
                          struct tn__node_record *record, struct tn__text *why)
{
    int error = directory_open(node_file, options);
    struct slot slots[2];
    for (uint32_t i = 0; i < 2 && error == TN_OK; i++) {
        error = slot_read(node_file, i, &slots[i]);
    }
    bool unopened = error == TN_OK && (slots[0].unopened || slots[1].unopened);
    if (unopened && slots[0].reading != TN_NODE_FILE_WHOLE &&
        slots[1].reading != TN_NODE_FILE_WHOLE) {
        error = TN_ERROR_IO;
    }
    if (error != TN_OK) {
        tn__text_add(why, "data directory %s: %s", options->path, tn__node_file_advice(error));
        return error;
    }
    return choose_record(node_file, options, slots, record, &node_file->worse, why);
}

/* All of opening but the clean-up. */
static int open_locked(struct tn__node_file *node_file, const struct tn__node_file_options *options,
                       struct tn__text *why)
{
    struct tn__node_record record;
    int error = read_directory(node_file, options, &record, why);
    if (error == TN_OK) {
        error = check_owner(options, &record, why);
    }
    if (error == TN_OK && options->asks_first && !node_file->bootstrapped &&
        (tn__is_restored(&record.restored) || tn__node_record_is_founded(&record))) {
        node_file->record = record;
        return TN_ERROR_NOT_MEMBER;
    }
    if (error == TN_OK && tn__is_restored(&record.restored)) {
        node_file->record = record;
        error = end_restore(options, &record, why);
    }
    if (error == TN_OK) {
        error = begin_incarnation(node_file, options, &record, why);
    }
    return error;
}

static void begin_node_file(struct tn__node_file *node_file, const struct tn__files *files)
{
    *node_file = (struct tn__node_file){
        .files = *files,
        .directory = TN_FILE_NONE,
        .lock = TN_FILE_NONE,
        .slots = {TN_FILE_NONE, TN_FILE_NONE},
    };
}

enum tn__node_file_reading tn__node_file_glance(const struct tn__files *files, tn__file directory)
{
    struct tn__node_file node_file = {.files = *files, .directory = directory};
    enum tn__node_file_reading reading = TN_NODE_FILE_DAMAGED;
    for (uint32_t i = 0; i < 2; i++) {
        struct slot slot;
        if (slot_read(&node_file, i, &slot) == TN_OK && slot.reading > reading) {
            reading = slot.reading;
        }
    }
    return reading;
}

bool tn__node_file_peek(const struct tn__files *files, tn__file directory,
                        struct tn__node_record *record)
{
    struct tn__node_file node_file = {.files = *files, .directory = directory};
    bool is_found = false;
    for (uint32_t i = 0; i < 2; i++) {
        struct slot slot;
        if (slot_read(&node_file, i, &slot) == TN_OK && slot.reading == TN_NODE_FILE_WHOLE &&
            (!is_found || slot.record.sequence > record->sequence)) {
            *record = slot.record;
            is_found = true;
        }
    }
    return is_found;
}

int tn__node_file_look(struct tn__node_file *node_file, const struct tn__files *files,
                       const char *path, char *why, size_t why_size)
{
    static const struct tn__roster nobody;
    const struct tn__node_file_options options = {
        .files = *files, .path = path, .members = &nobody};
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    begin_node_file(node_file, files);
    int error = read_directory(node_file, &options, &node_file->record, &text);
    if (error != TN_OK) {
        tn__node_file_close(node_file);
    }
    return error;
}

int tn__node_file_recover(struct tn__node_file *node_file, const struct tn__roster *members)
{
    struct tn__node_record next = node_file->record;
    tn_assert(node_file->directory != TN_FILE_NONE && node_file->restart_word == 0);
    next.members = *members;
    next.ceiling = tn__larger(next.ceiling, members->ceiling);
    memset(next.starts, 0, sizeof(next.starts)); /* nobody has greeted this cluster */
    node_file->sequence = next.sequence;
    node_file->fresh[0] = node_file->fresh[1] = true;
    return slots_write(node_file, &next, node_file->worse);
}

int tn__node_file_open(struct tn__node_file *node_file, const struct tn__node_file_options *options,
                       char *why, size_t why_size)
{
    tn_assert(options->path != NULL);
    tn_assert(tn__roster_find(options->members, options->node) >= 0);
    tn_assert(options->tables_count >= 1 && options->tables_count <= TN_TABLES_MAX);
    begin_node_file(node_file, &options->files);
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    int error = open_locked(node_file, options, &text);
    if (error != TN_OK) {
        tn__node_file_close(node_file);
    }
    return error;
}

void tn__node_file_close(struct tn__node_file *node_file)
{
    const struct tn__file_operations *operations = node_file->files.operations;
    void *context = node_file->files.context;
    slot_close(node_file, 0);
    slot_close(node_file, 1);
    if (node_file->lock != TN_FILE_NONE) {
        operations->close(context, node_file->lock); /* and with it the lock */
        node_file->lock = TN_FILE_NONE;
    }
    if (node_file->directory != TN_FILE_NONE) {
        operations->close(context, node_file->directory);
        node_file->directory = TN_FILE_NONE;
    }
}
