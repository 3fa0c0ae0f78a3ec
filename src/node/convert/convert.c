/* Converts a data directory of an old release. convert.h has the steps' order and invariants. */
#include "node/convert/convert.h"

#include <string.h>

#include "common/base/text.h"
#include "node/convert/former_groups.h"
#include "node/convert/former_log.h"
#include "node/convert/former_node_file.h"
#include "paxos/disk/wal_codec.h"

/*
 * Temporary name under which each converted file is written. The old and the current release both
 * treat a file with this name as an unfinished log segment. So if a crash leaves the file behind,
 * neither release mistakes it for data.
 */
static const char copy_name[] = "00000001.new";
static const char *const node_file_names[2] = {"words.0", "words.1"};

/*
 * Disk space that a conversion needs in addition to one log segment: four copies of the node file
 * (the member's metadata). The two existing copies grow to TN_NODE_RECORD_BYTES each, and startup
 * writes a temporary replacement for each of them.
 */
#define CONVERSION_SPARE_BYTES (4ULL * TN_NODE_RECORD_BYTES)

struct conversion {
    const struct tn__node_file_options *options;
    const struct tn__files *files;
    tn__file directory;
    struct tn__former_record former;
    struct tn__node_record record;
    struct tn__former_log log;
    struct tn__text why;
};

/* ---- Reading and checking -------------------------------------------------------------------- */

/*
 * Read one of the two copies of the node file (the member's metadata). If that copy is missing or
 * unreadable, *size is 0 and no error is returned, because the other copy is enough.
 */
static int read_node_file_copy(const struct conversion *conversion, uint32_t slot,
                               uint8_t bytes[TN_NODE_RECORD_BYTES], uint64_t *size)
{
    const struct tn__files *files = conversion->files;
    tn__file file;
    int error = files->operations->open(files->context, conversion->directory,
                                        node_file_names[slot], TN_FILE_READ, &file);
    if (error == TN_OK) {
        error = files->operations->size(files->context, file, size);
        if (error == TN_OK && *size <= TN_NODE_RECORD_BYTES) {
            error = tn__file_read_all(files, file, 0, bytes, *size);
        }
        files->operations->close(files->context, file);
    }
    *size = error == TN_OK ? *size : 0;
    return error == TN_ERROR_NOT_FOUND || error == TN_ERROR_IO || error == TN_ERROR_DAMAGED ? TN_OK
                                                                                            : error;
}

static bool is_one_history(const struct tn__former_record *early,
                           const struct tn__former_record *late)
{
    return early->ceiling <= late->ceiling && early->node == late->node &&
           memcmp(early->disk_id, late->disk_id, sizeof(late->disk_id)) == 0;
}

/*
 * Read both copies of the old node file (the member's metadata), and keep the newer intact one in
 * conversion->former. Errors: TN_ERROR_VERSION (the directory belongs to another release),
 * TN_ERROR_DAMAGED, file errors.
 */
static int read_former_record(struct conversion *conversion)
{
    struct tn__former_record found[2];
    uint32_t count = 0;
    bool has_new = false;
    if (tn__node_file_glance(conversion->files, conversion->directory) == TN_NODE_FILE_LATER) {
        return TN_ERROR_VERSION;
    }
    for (uint32_t slot = 0; slot < 2; slot++) {
        uint8_t bytes[TN_NODE_RECORD_BYTES];
        uint64_t size = 0;
        int error = read_node_file_copy(conversion, slot, bytes, &size);
        if (error != TN_OK) {
            return error;
        }
        if (tn__former_record_read(&found[count], bytes, size, slot)) {
            count++;
            continue;
        }
        enum tn__node_file_reading reading =
            tn__node_record_read(bytes, size, slot, &conversion->record);
        if (reading != TN_NODE_FILE_WHOLE && reading != TN_NODE_FILE_DAMAGED) {
            return TN_ERROR_VERSION;
        }
        has_new = has_new || reading == TN_NODE_FILE_WHOLE;
    }
    if (count == 0) {
        /*
         * Neither copy of the node file is usable, although tn__node_file_open() has just read one
         * of them intact. So report an I/O error, not damage.
         */
        return TN_ERROR_IO;
    }
    uint32_t late = count == 2 && found[1].sequence > found[0].sequence;
    conversion->former = found[late];
    if (count == 2 ? is_one_history(&found[1 - late], &found[late])
                   : !has_new || found[0].is_marked) {
        return TN_OK;
    }
    tn__text_add(&conversion->why,
                 "the two copies of the node file, words.0 and words.1, contradict each other. "
                 "Start this member with its latest data directory, or leave it down");
    return TN_ERROR_DAMAGED;
}

static int check_former_owner(struct conversion *conversion)
{
    const struct tn__node_file_options *options = conversion->options;
    const struct tn__former_record *former = &conversion->former;
    if (memcmp(former->cluster_id, options->cluster_id, sizeof(former->cluster_id)) != 0) {
        tn__text_add(&conversion->why,
                     "it belongs to another cluster. Use the same --cluster as before");
        return TN_ERROR_NOT_EMPTY;
    }
    if (former->node != options->node) {
        tn__text_add(&conversion->why,
                     "it belongs to the member with id %u, and this start has id %u. Use the same "
                     "--name and --peers as before",
                     former->node, (unsigned)options->node);
        return TN_ERROR_NOT_EMPTY;
    }
    return TN_OK;
}

static int check_former_segment(struct conversion *conversion, uint64_t number)
{
    int error = tn__former_log_convert(&conversion->log, number, TN_FILE_NONE);
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, number, false);
    if (error == TN_ERROR_NOT_EMPTY || error == TN_ERROR_VERSION) {
        tn__text_add(&conversion->why,
                     "log segment %s is of another %s. Put back the files of this directory", name,
                     error == TN_ERROR_VERSION ? "version" : "data directory");
    } else if (error == TN_ERROR_IO) {
        tn__text_add(&conversion->why,
                     "log segment %s can't be read. Check the disk, and copy the directory to a "
                     "sound one",
                     name);
    }
    return error;
}

static int each_former_segment(struct conversion *conversion,
                               int (*step)(struct conversion *, uint64_t))
{
    uint64_t number = 0;
    int error = tn__former_log_next(&conversion->log, &number);
    while (error == TN_OK && number != 0) {
        error = step(conversion, number);
        error = error == TN_OK ? tn__former_log_next(&conversion->log, &number) : error;
    }
    return error;
}

static int check_former_log(struct conversion *conversion)
{
    const struct tn__former_log *log = &conversion->log;
    int error = each_former_segment(conversion, check_former_segment);
    if (error == TN_OK && log->group > TN_FORMER_GROUP_MAX) {
        tn__text_add(&conversion->why,
                     "its log has the group %u, and ids above %u belong to tenure itself. With the "
                     "former release, copy your state into a new cluster that has lower ids",
                     log->group, (unsigned)TN_FORMER_GROUP_MAX);
        return TN_ERROR_RESERVED;
    }
    if (error == TN_OK && log->other_node != 0 && conversion->options->names_itself) {
        tn__text_add(&conversion->why,
                     "its cluster has a member with id %u, and this start names no members. Use "
                     "the same --peers as before",
                     log->other_node);
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    return error;
}

/* ---- Writing --------------------------------------------------------------------------------- */

static int remove_copy(const struct conversion *conversion)
{
    const struct tn__files *files = conversion->files;
    int error = files->operations->unlink(files->context, conversion->directory, copy_name);
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

static int begin_copy(const struct conversion *conversion, tn__file *copy)
{
    const struct tn__files *files = conversion->files;
    int error = remove_copy(conversion);
    return error != TN_OK
               ? error
               : files->operations->open(files->context, conversion->directory, copy_name,
                                         TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE, copy);
}

/*
 * Sync the temporary file `copy` and durably rename it to `name`. If `error` shows that writing the
 * file has failed, remove it instead.
 */
static int end_copy(const struct conversion *conversion, tn__file copy, int error, const char *name)
{
    const struct tn__file_operations *operations = conversion->files->operations;
    void *context = conversion->files->context;
    error = error == TN_OK ? operations->sync(context, copy) : error;
    operations->close(context, copy);
    if (error == TN_OK) {
        error = operations->rename(context, conversion->directory, copy_name, name);
    }
    if (error != TN_OK) {
        (void)remove_copy(conversion); /* if this fails, the next start removes it */
        return error;
    }
    return operations->sync_directory(context, conversion->directory);
}

static uint64_t conversion_bytes(const struct conversion *conversion)
{
    return conversion->log.segment_bytes + CONVERSION_SPARE_BYTES;
}

/*
 * Allocate the space that the conversion needs, and free it again. This detects a full disk while
 * the old release can still use the directory (inv. convert 1).
 */
static int try_space(const struct conversion *conversion)
{
    const struct tn__files *files = conversion->files;
    tn__file copy;
    int error = begin_copy(conversion, &copy);
    if (error != TN_OK) {
        return error;
    }
    error = files->operations->allocate(files->context, copy, conversion_bytes(conversion));
    error = error == TN_OK ? files->operations->sync(files->context, copy) : error;
    files->operations->close(files->context, copy);
    int removed = remove_copy(conversion);
    return error != TN_OK ? error : removed;
}

static int replace_node_files(const struct conversion *conversion, bool is_done)
{
    int error = TN_OK;
    for (uint32_t slot = 0; slot < 2 && error == TN_OK; slot++) {
        uint8_t bytes[TN_NODE_RECORD_BYTES];
        if (is_done) {
            tn__node_record_write(bytes, &conversion->record, slot);
        } else {
            tn__former_record_write_marked(bytes, &conversion->former, slot);
        }
        tn__file copy;
        error = begin_copy(conversion, &copy);
        if (error == TN_OK) {
            error = tn__file_write_all(conversion->files, copy, 0, bytes,
                                       is_done ? TN_NODE_RECORD_BYTES : TN_FORMER_RECORD_BYTES);
            error = end_copy(conversion, copy, error, node_file_names[slot]);
        }
    }
    return error;
}

/*
 * Replace a log segment by a copy in the current format. A segment that an interrupted conversion
 * has already replaced is rewritten too: if a sync failed in that attempt, the replacement may not
 * be durable (fault.D8).
 */
static int replace_segment(struct conversion *conversion, uint64_t number)
{
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, number, false);
    tn__file copy;
    int error = begin_copy(conversion, &copy);
    return error != TN_OK ? error
                          : end_copy(conversion, copy,
                                     tn__former_log_convert(&conversion->log, number, copy), name);
}

/* ---- The whole conversion -------------------------------------------------------------------- */

static int convert_locked(struct conversion *conversion, const struct tn__memory *memory)
{
    int error = read_former_record(conversion);
    error = error == TN_OK ? check_former_owner(conversion) : error;
    if (error != TN_OK) {
        return error;
    }
    tn__former_record_convert(&conversion->former, conversion->options, &conversion->record);
    conversion->log = (struct tn__former_log){
        .files = conversion->files,
        .memory = memory,
        .directory = conversion->directory,
        .cluster_id = conversion->former.cluster_id,
        .former_disk_id = conversion->former.disk_id,
        .disk_id = conversion->record.disk_id,
        .node = conversion->former.node,
    };
    error = check_former_log(conversion);
    error = error == TN_OK ? try_space(conversion) : error;
    error = error == TN_OK ? replace_node_files(conversion, false) : error;
    error = error == TN_OK ? each_former_segment(conversion, replace_segment) : error;
    return error == TN_OK ? replace_node_files(conversion, true) : error;
}

static int lock_and_convert(struct conversion *conversion, const struct tn__memory *memory)
{
    const struct tn__file_operations *operations = conversion->files->operations;
    void *context = conversion->files->context;
    int error = operations->open_directory(context, conversion->options->path, false,
                                           &conversion->directory);
    if (error != TN_OK) {
        return error;
    }
    tn__file lock;
    error = operations->open(context, conversion->directory, "lock", TN_FILE_READ | TN_FILE_WRITE,
                             &lock);
    if (error == TN_OK) {
        error = operations->lock(context, lock);
        error = error == TN_OK ? convert_locked(conversion, memory) : error;
        operations->close(context, lock);
    }
    operations->close(context, conversion->directory);
    return error;
}

/*
 * Convert a data directory of the old release c710730, and describe a failure in `why`. If the
 * directory belongs to any other release, `why` is left unchanged.
 */
static int convert_directory(const struct tn__node_file_options *options,
                             const struct tn__memory *memory, char *why, size_t why_size)
{
    char reason[TN_WHY_BYTES_MAX + 1];
    struct conversion conversion = {.options = options, .files = &options->files};
    tn__text_init(&conversion.why, reason, sizeof(reason));
    int error = lock_and_convert(&conversion, memory);
    if (error == TN_OK || (error == TN_ERROR_VERSION && reason[0] == '\0')) {
        return error;
    }
    if (error == TN_ERROR_DISK_FULL) {
        tn__text_add(&conversion.why, "no space left. Free %llu KiB, and start this version again",
                     (unsigned long long)(conversion_bytes(&conversion) + 1023) / 1024);
    } else if (reason[0] == '\0') {
        tn__text_add(&conversion.why, "%s. Repair that, and start this version again",
                     tn_strerror(error));
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    tn__text_add(&text, "data directory %s is of release c710730 and can't be converted: %s",
                 options->path, reason);
    return error;
}

/*
 * May the stored member list still be replaced, in a data directory that was converted from the old
 * format? Only if this member cannot have committed anything. That is the case if the list has
 * several members and this member has never connected to any of the others.
 */
static bool may_correct_members(const struct tn__node_record *record,
                                const struct tn__node_file_options *options)
{
    bool has_greeted = false;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        has_greeted = has_greeted || record->starts[i].restart_word != 0;
    }
    return tn__former_roster_is_marked(&record->members) && record->members.version == 1 &&
           record->members.count > 1 && record->node == options->node && !has_greeted;
}

/*
 * Replace the stored member list by the configured one. If may_correct_members() forbids that,
 * return TN_ERROR_WRONG_CONFIGURATION and leave `why` unchanged.
 */
static int correct_members(struct tn__node_file *node_file,
                           const struct tn__node_file_options *options, char *why, size_t why_size)
{
    char reason[TN_WHY_BYTES_MAX + 1];
    struct tn__roster members = *options->members;
    tn__former_roster_mark(&members);
    int error =
        tn__node_file_look(node_file, &options->files, options->path, reason, sizeof(reason));
    if (error == TN_OK) {
        error = may_correct_members(&node_file->record, options)
                    ? tn__node_file_recover(node_file, &members)
                    : TN_ERROR_WRONG_CONFIGURATION;
        tn__node_file_close(node_file);
    }
    if (error != TN_OK && error != TN_ERROR_WRONG_CONFIGURATION) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text, "data directory %s: its members can't be corrected: %s", options->path,
                     tn_strerror(error));
    }
    return error;
}

int tn__convert_open(struct tn__node_file *node_file, const struct tn__node_file_options *options,
                     const struct tn__memory *memory, bool *is_converted, char *why,
                     size_t why_size)
{
    int error = tn__node_file_open(node_file, options, why, why_size);
    *is_converted = false;
    if (error != TN_ERROR_VERSION && error != TN_ERROR_WRONG_CONFIGURATION) {
        return error;
    }
    error = error == TN_ERROR_VERSION ? convert_directory(options, memory, why, why_size)
                                      : correct_members(node_file, options, why, why_size);
    *is_converted = error == TN_OK;
    return error == TN_OK ? tn__node_file_open(node_file, options, why, why_size) : error;
}
