/* Files of the log: the one being written, the one being made, the ones that go away.
 *
 * A log that has no file to reuse must write zeros. Under steady load, a few percent of a single
 * proposer's values then wait for them. No other way to write them is better:
 *   - Writing them when a file is freed writes just as many bytes.
 *   - Without a sync of their own, through the page cache, or on another thread, they still make
 *     the log wait for the disk.
 *   - Smaller pieces lower the 99th percentile of the latency, but raise the median. With larger
 *     pieces, fewer values wait, but each of them waits longer.
 *   - If the file system only marks the space as zeros, the first write to each block still changes
 *     metadata.
 *
 * The number of files for reuse is not fixed, because the need depends on the groups and their
 * states. A process reuses only its own files: those of an earlier one may have had a write
 * error. */
#include "paxos/disk/wal_internal.h"

#include <string.h>

#include "common/base/assert.h"

/* ---- The next segment ---------------------------------------------------------------------- */

uint64_t tn__wal_first_bytes(const struct tn__wal *wal)
{
    uint64_t block = wal->options.block_bytes;
    return wal->options.segment_bytes / TN_WAL_FIRST_DIVISOR / block * block;
}

void tn__wal_next_abandon(struct tn__wal *wal)
{
    struct tn__wal_next *next = &wal->next;
    const struct tn__files *files = &wal->options.files;
    if (next->file == TN_FILE_NONE) {
        return;
    }
    files->operations->close(files->context, next->file);
    if (!next->named) {
        char name[TN_WAL_NAME_BYTES];
        tn__wal_name(name, next->number, true);
        /* If that fails the next attempt, or the next start, removes it. */
        (void)files->operations->unlink(files->context, wal->options.directory, name);
    }
    *next = (struct tn__wal_next){.file = TN_FILE_NONE};
}

/* Give a spare file the name `name`. Returns the segment that it was; 0: there is none. */
static uint64_t take_spare(struct tn__wal *wal, const char *name)
{
    const struct tn__files *files = &wal->options.files;
    while (wal->spare < wal->oldest) {
        char spare[TN_WAL_NAME_BYTES];
        uint64_t number = wal->spare++;
        tn__wal_name(spare, number, true);
        if (files->operations->rename(files->context, wal->options.directory, spare, name) ==
            TN_OK) {
            return number;
        }
    }
    return 0;
}

int tn__wal_next_begin(struct tn__wal *wal, uint64_t number, uint64_t bytes)
{
    struct tn__wal_next *next = &wal->next;
    const struct tn__file_operations *operations = wal->options.files.operations;
    void *context = wal->options.files.context;
    tn_assert(next->file == TN_FILE_NONE);
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, number, true);
    int error = operations->unlink(context, wal->options.directory, name);
    if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
        return error;
    }
    uint64_t former = take_spare(wal, name);
    /* Readers may have cached the former segment. Each direct write would have to evict a part. */
    uint32_t mode = TN_FILE_READ | TN_FILE_WRITE |
                    (former == 0 ? TN_FILE_CREATE | TN_FILE_EXCLUSIVE | TN_FILE_IN_PLACE : 0) |
                    (wal->options.direct ? TN_FILE_DIRECT | TN_FILE_EVICT : 0);
    *next = (struct tn__wal_next){.number = number, .former = former, .bytes = bytes};
    error = operations->open(context, wal->options.directory, name, mode, &next->file);
    if (error != TN_OK) {
        next->file = TN_FILE_NONE;
        return error;
    }
    if (former > 0) { /* all of it was really written once, so it needs no zeros */
        error = operations->size(context, next->file, &next->zeroed);
        next->bytes = next->zeroed > bytes ? next->zeroed : bytes;
    }
    return error == TN_OK && next->zeroed < bytes ? operations->allocate(context, next->file, bytes)
                                                  : error;
}

/* W2: the zeros are really written. An extent that is only reserved costs a journal write each time
 * a part of it is used. */
int tn__wal_next_zero(struct tn__wal *wal, uint64_t zeros)
{
    struct tn__wal_next *next = &wal->next;
    const struct tn__files *files = &wal->options.files;
    int error = TN_OK;
    while (next->zeroed < next->bytes && zeros > 0 && error == TN_OK) {
        uint64_t length = next->bytes - next->zeroed;
        length = length < wal->zeros_bytes ? length : wal->zeros_bytes;
        length = length < zeros ? length : zeros;
        error =
            tn__file_write_all(files, next->file, next->zeroed, wal->options.zeros, (size_t)length);
        /* Synced piece by piece, or the last piece would wait for them all. */
        if (error == TN_OK && !wal->options.direct) {
            error = files->operations->data_sync(files->context, next->file);
        }
        next->zeroed += length;
        next->synced = false;
        zeros -= zeros < length ? zeros : length;
    }
    return error;
}

int tn__wal_next_name(struct tn__wal *wal, const struct tn__wal_head *head)
{
    struct tn__wal_next *next = &wal->next;
    const struct tn__files *files = &wal->options.files;
    const struct tn__file_operations *operations = files->operations;
    char fresh[TN_WAL_NAME_BYTES];
    char name[TN_WAL_NAME_BYTES];
    memset(wal->block, 0, wal->options.block_bytes);
    tn__wal_head_encode(head, wal->block);
    int error = tn__file_write_all(files, next->file, 0, wal->block, wal->options.block_bytes);
    if (error == TN_OK) {
        error = operations->sync(files->context, next->file);
    }
    tn__wal_name(fresh, next->number, true);
    tn__wal_name(name, next->number, false);
    if (error == TN_OK) {
        error = operations->rename(files->context, wal->options.directory, fresh, name);
    }
    if (error == TN_OK) {
        next->named = true;
        error = operations->sync_directory(files->context, wal->options.directory);
    }
    next->synced = error == TN_OK;
    return error;
}

/* One step. */
static int next_step(struct tn__wal *wal, uint64_t bytes, uint64_t zeros, bool *done)
{
    struct tn__wal_next *next = &wal->next;
    const struct tn__files *files = &wal->options.files;
    *done = false;
    if (next->file == TN_FILE_NONE) {
        return tn__wal_next_begin(wal, wal->current.number + 1, bytes);
    }
    if (next->bytes < bytes) {
        next->bytes = bytes;
        return files->operations->allocate(files->context, next->file, bytes);
    }
    if (next->zeroed < next->bytes) {
        return tn__wal_next_zero(wal, zeros);
    }
    if (!next->named) {
        struct tn__wal_head head = {
            .number = next->number,
            .bytes = next->bytes,
            .former = next->former,
            .block_bytes = wal->options.block_bytes,
        };
        memcpy(head.cluster_id, wal->options.cluster_id, sizeof(head.cluster_id));
        memcpy(head.disk_id, wal->options.disk_id, sizeof(head.disk_id));
        return tn__wal_next_name(wal, &head);
    }
    if (!next->synced) {
        int error = files->operations->sync(files->context, next->file);
        next->synced = error == TN_OK;
        return error;
    }
    *done = true;
    return TN_OK;
}

bool tn__wal_next_is_made(const struct tn__wal *wal, uint64_t bytes)
{
    const struct tn__wal_next *next = &wal->next;
    return next->file != TN_FILE_NONE && next->bytes >= bytes && next->zeroed >= next->bytes &&
           next->named && next->synced;
}

int tn__wal_next_make(struct tn__wal *wal, uint64_t bytes, uint64_t zeros, bool *done)
{
    int error = next_step(wal, bytes, zeros, done);
    while (error == TN_OK && !*done && zeros == UINT64_MAX) {
        error = next_step(wal, bytes, zeros, done);
    }
    if (error != TN_OK) {
        tn__wal_next_abandon(wal);
    }
    return error;
}

void tn__wal_next_enter(struct tn__wal *wal)
{
    const struct tn__files *files = &wal->options.files;
    tn_assert(wal->next.named && wal->next.synced);
    if (wal->current.file != TN_FILE_NONE) {
        files->operations->close(files->context, wal->current.file);
    }
    wal->current = (struct tn__wal_current){
        .file = wal->next.file,
        .number = wal->next.number,
        .bytes = wal->next.bytes,
        .at = wal->options.block_bytes,
    };
    wal->next = (struct tn__wal_next){.file = TN_FILE_NONE};
    if (wal->usual_first == UINT64_MAX && wal->current.bytes >= wal->options.segment_bytes) {
        wal->usual_first = wal->current.number;
    }
}

/* ---- Batches ------------------------------------------------------------------------------- */

int tn__wal_restate(struct tn__wal *wal)
{
    int error = TN_OK;
    tn__wal_batch_clear(wal->own);
    for (uint64_t i = 0; i < wal->states.count && error == TN_OK; i++) {
        error = tn__wal_batch_state(wal->own, &wal->states.items[i]);
    }
    return error;
}

void tn__wal_put_begin(const struct tn__wal *wal, struct tn__wal_batch *batch,
                       struct tn__wal_pending *pending)
{
    const struct tn__wal_current *current = &wal->current;
    struct tn__wal_batch_head head = {
        .place = {current->number, current->at},
        .sequence = wal->sequence + 1,
        .mark = wal->durable,
        .healed = wal->healed,
        .segment_first = wal->segment_first,
    };
    tn__wal_batch_finish(batch, &head, wal->seed);
    tn_assert(head.bytes <= current->bytes - current->at);
    *pending = (struct tn__wal_pending){
        .file = current->file,
        .offset = current->at,
        .bytes = batch->bytes,
        .length = (size_t)head.bytes,
    };
}

void tn__wal_put_end(struct tn__wal *wal, struct tn__wal_batch *batch, bool synced)
{
    struct tn__wal_current *current = &wal->current;
    batch->place = (struct tn__wal_place){current->number, current->at};
    current->at += tn__wal_batch_padded(batch);
    tn_assert(current->at <= current->bytes);
    wal->sequence += 1;
    wal->durable = synced ? wal->sequence : wal->durable;
}

int tn__wal_put(struct tn__wal *wal, struct tn__wal_batch *batch, bool sync)
{
    const struct tn__files *files = &wal->options.files;
    struct tn__wal_pending pending;
    tn__wal_put_begin(wal, batch, &pending);
    int error =
        tn__file_write_all(files, pending.file, pending.offset, pending.bytes, pending.length);
    if (error == TN_OK && sync && !wal->options.direct) {
        error = files->operations->data_sync(files->context, pending.file);
    }
    if (error == TN_OK) {
        tn__wal_put_end(wal, batch, sync);
    }
    return error;
}

/* One file is begun, and the next one is being made. An expected log also fills a third one while
 * its checkpoint is saved. On a small disk, tn__wal_measure() removes spare files earlier (K9). */
static uint64_t count_needed_files(const struct tn__wal *wal)
{
    uint64_t expected = __atomic_load_n(&wal->expected, __ATOMIC_RELAXED);
    return expected == 0 ? 2 : expected / wal->options.segment_bytes + 3;
}

uint64_t tn__wal_surplus(const struct tn__wal *wal)
{
    uint64_t needed = count_needed_files(wal);
    uint64_t files = wal->current.number + 1 - wal->spare;
    uint64_t spare = wal->oldest - wal->spare;
    uint64_t surplus = files > needed ? files - needed : 0;
    return surplus < spare ? surplus : spare;
}

void tn__wal_remove_old(struct tn__wal *wal, uint64_t limit)
{
    const struct tn__files *files = &wal->options.files;
    if (wal->oldest < wal->segment_first) {
        tn__wal_readers_forget(wal->readers, files, wal->segment_first);
    }
    /* One at a time: the next write waits while the disk discards its blocks. */
    tn__wal_remove_spare(wal, tn__wal_surplus(wal) > 0 ? 1 : 0);
    for (; limit > 0 && wal->oldest < wal->segment_first; limit--) {
        char name[TN_WAL_NAME_BYTES];
        char spare[TN_WAL_NAME_BYTES];
        tn__wal_name(name, wal->oldest, false);
        tn__wal_name(spare, wal->oldest, true);
        /* Not the short ones that a run begins with, and none of an earlier run, which may have
         * ended because its file could not be written. */
        bool is_usable = wal->oldest >= wal->usual_first;
        int error =
            is_usable
                ? files->operations->rename(files->context, wal->options.directory, name, spare)
                : files->operations->unlink(files->context, wal->options.directory, name);
        if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
            return; /* tried again after the next write; it may stay until then */
        }
        wal->oldest++;
        wal->spare = is_usable ? wal->spare : wal->oldest;
    }
}

void tn__wal_remove_spare(struct tn__wal *wal, uint64_t limit)
{
    const struct tn__files *files = &wal->options.files;
    for (; limit > 0 && wal->spare < wal->oldest; limit--) {
        char name[TN_WAL_NAME_BYTES];
        tn__wal_name(name, wal->spare++, true);
        /* If that fails the next start removes it. */
        (void)files->operations->unlink(files->context, wal->options.directory, name);
    }
}
