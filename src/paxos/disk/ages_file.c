/* See ages_file.h. */
#include "paxos/disk/ages_file.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"

#define AGES_MAGIC "tnages1"

enum { AGES_CHECKSUM = 8, AGES_RUN = 12, AGES_CLUSTER = 20, AGES_HEAD_BYTES = 36 };

static uint32_t checksum_of_ages(const uint8_t head[AGES_HEAD_BYTES], const struct tn__buffer *ages)
{
    uint32_t checksum = tn__crc32c(0, head + AGES_RUN, AGES_HEAD_BYTES - AGES_RUN);
    return tn__crc32c(checksum, ages->bytes, ages->length);
}

int tn__ages_file_write(const struct tn__buffer *ages, const struct tn__node_file *node_file,
                        tn__file directory)
{
    const struct tn__files *files = &node_file->files;
    if (ages->length == 0) {
        return TN_OK;
    }
    uint8_t head[AGES_HEAD_BYTES] = AGES_MAGIC;
    tn__put_u64(head + AGES_RUN, node_file->restart_word);
    memcpy(head + AGES_CLUSTER, node_file->record.members.cluster_id,
           AGES_HEAD_BYTES - AGES_CLUSTER);
    tn__put_u32(head + AGES_CHECKSUM, checksum_of_ages(head, ages));
    tn__file file;
    int error = files->operations->open(files->context, directory, TN_AGES_FILE,
                                        TN_FILE_WRITE | TN_FILE_CREATE | TN_FILE_EXCLUSIVE, &file);
    if (error != TN_OK) {
        return error;
    }
    error = tn__file_write_all(files, file, 0, head, sizeof(head));
    if (error == TN_OK) {
        error = tn__file_write_all(files, file, sizeof(head), ages->bytes, ages->length);
    }
    error = error == TN_OK ? files->operations->sync(files->context, file) : error;
    files->operations->close(files->context, file);
    return error == TN_OK ? files->operations->sync_directory(files->context, directory) : error;
}

static int read_ages_file(uint8_t head[AGES_HEAD_BYTES], struct tn__buffer *ages,
                          const struct tn__memory *memory, const struct tn__files *files,
                          tn__file file)
{
    uint64_t bytes;
    int error = files->operations->size(files->context, file, &bytes);
    if (error != TN_OK) {
        return error;
    }
    if (bytes <= AGES_HEAD_BYTES || bytes > SIZE_MAX / 2) {
        return TN_ERROR_DAMAGED;
    }
    if (!tn__buffer_make_room(ages, memory, (size_t)bytes - AGES_HEAD_BYTES)) {
        return TN_ERROR_NO_MEMORY;
    }
    ages->length = (size_t)bytes - AGES_HEAD_BYTES;
    error = tn__file_read_all(files, file, 0, head, AGES_HEAD_BYTES);
    if (error == TN_OK) {
        error = tn__file_read_all(files, file, AGES_HEAD_BYTES, ages->bytes, ages->length);
    }
    if (error != TN_OK) {
        return error;
    }
    bool is_whole = memcmp(head, AGES_MAGIC, sizeof(AGES_MAGIC)) == 0 &&
                    tn__get_u32(head + AGES_CHECKSUM) == checksum_of_ages(head, ages);
    return is_whole ? TN_OK : TN_ERROR_DAMAGED;
}

/* Y15: each release counts its start in the node file before it answers anything. So a run that
 * does not know this file voids it, too. A restore and a recovery change the cluster id. */
static bool is_of_last_run(const uint8_t head[AGES_HEAD_BYTES],
                           const struct tn__node_record *record)
{
    uint32_t last = record->restarts - 1;
    uint64_t word = (uint64_t)last << 32 | record->own_starts[last % TN_STARTS_KEPT];
    bool is_same_cluster = memcmp(head + AGES_CLUSTER, record->members.cluster_id,
                                  AGES_HEAD_BYTES - AGES_CLUSTER) == 0;
    return is_same_cluster && tn__get_u64(head + AGES_RUN) == word;
}

/* Y15: the removal voids the file even if the disk loses this start's write of the node file. */
static int remove_ages_file(const struct tn__files *files, tn__file directory)
{
    int error = files->operations->unlink(files->context, directory, TN_AGES_FILE);
    return error == TN_OK ? files->operations->sync_directory(files->context, directory) : error;
}

int tn__ages_file_take(struct tn__buffer *ages, const struct tn__memory *memory,
                       const struct tn__node_file *node_file)
{
    const struct tn__files *files = &node_file->files;
    uint8_t head[AGES_HEAD_BYTES] = {0};
    tn__file file;
    tn_assert(ages->bytes == NULL);
    int error = files->operations->open(files->context, node_file->directory, TN_AGES_FILE,
                                        TN_FILE_READ, &file);
    if (error == TN_ERROR_NOT_FOUND) {
        return TN_OK;
    }
    if (error == TN_OK) {
        error = read_ages_file(head, ages, memory, files, file);
        files->operations->close(files->context, file);
    }
    int removal = remove_ages_file(files, node_file->directory);
    error = error == TN_OK ? removal : error;
    if (ages->bytes != NULL && (error != TN_OK || !is_of_last_run(head, &node_file->record))) {
        (void)memory->allocate(memory->context, ages->bytes, 0);
        *ages = (struct tn__buffer){0};
    }
    return error;
}
