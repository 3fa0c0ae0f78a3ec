/* Single records, read by any thread beside the writer.
 *
 * A read takes exactly the bytes of its record, through the page cache. The records of all groups
 * alternate in a segment, so the bytes after a record are mostly of no use to the same reader. The
 * kernel keeps them for the other groups, and reads ahead where the reads are dense.
 *
 * Direct writes bypass the cache. The kernel evicts the pages that they overwrite, but open(2) does
 * not promise that. A stale page can't pass for a record: the checksum covers segment and offset,
 * and each such place is written once. So a record that fails its check is read once more, directly
 * if the writes are direct. Only then it counts as damaged.
 *
 * A few readers are kept, each with an open segment. A thread takes one without waiting, by an
 * atomic flag. If the wanted segment is open nowhere, any free reader is turned to it. If none is
 * free, a new one lives for this read.
 *
 * With large direct reads, each group would read the whole log. With small ones, each record would
 * wait for the disk. A start evicts the log from the cache instead of scanning it by direct I/O,
 * because the replay would fetch the same bytes again, and some file systems have no direct I/O. */
#include "paxos/disk/wal_internal.h"

#include <string.h>

#include "common/base/assert.h"

enum {
    READERS_COUNT = 4,
};

struct reader {
    uint32_t taken;   /* atomic */
    uint32_t used_at; /* a turn of `turns`: the one used longest ago is turned over */
    tn__file file;
    uint64_t segment; /* 0: none */
};

struct tn__wal_readers {
    struct tn__wal_memory memory;
    uint64_t first; /* atomic: segments below are gone */
    uint32_t turns; /* atomic */
    struct reader items[READERS_COUNT];
};

struct tn__wal_readers *tn__wal_readers_new(const struct tn__wal_memory *memory)
{
    struct tn__wal_readers *readers =
        memory->allocate(memory->context, NULL, sizeof(*readers), false);
    if (readers != NULL) {
        *readers = (struct tn__wal_readers){.memory = *memory};
        for (uint32_t i = 0; i < READERS_COUNT; i++) {
            readers->items[i].file = TN_FILE_NONE;
        }
    }
    return readers;
}

static void reader_close(struct reader *reader, const struct tn__files *files)
{
    if (reader->file != TN_FILE_NONE) {
        files->operations->close(files->context, reader->file);
    }
    reader->file = TN_FILE_NONE;
    reader->segment = 0;
}

void tn__wal_readers_free(struct tn__wal_readers *readers, const struct tn__files *files)
{
    if (readers == NULL) {
        return;
    }
    struct tn__wal_memory memory = readers->memory;
    for (uint32_t i = 0; i < READERS_COUNT; i++) {
        reader_close(&readers->items[i], files);
    }
    tn__wal_memory_free(&memory, readers, false);
}

static bool reader_take(struct reader *reader)
{
    return __atomic_exchange_n(&reader->taken, 1, __ATOMIC_SEQ_CST) == 0;
}

static void reader_close_if_gone(struct tn__wal_readers *readers, struct reader *reader,
                                 const struct tn__files *files)
{
    uint64_t first = __atomic_load_n(&readers->first, __ATOMIC_SEQ_CST);
    if (reader->segment < first) {
        reader_close(reader, files);
    }
}

/* Give it back. If segments were removed meanwhile, that found it taken, so look again now. */
static void reader_give(struct tn__wal_readers *readers, struct reader *reader,
                        const struct tn__files *files)
{
    uint64_t segment = reader->segment;
    __atomic_store_n(&reader->taken, 0, __ATOMIC_SEQ_CST);
    if (segment < __atomic_load_n(&readers->first, __ATOMIC_SEQ_CST) && reader_take(reader)) {
        reader_close_if_gone(readers, reader, files);
        __atomic_store_n(&reader->taken, 0, __ATOMIC_SEQ_CST);
    }
}

void tn__wal_readers_forget(struct tn__wal_readers *readers, const struct tn__files *files,
                            uint64_t segment)
{
    __atomic_store_n(&readers->first, segment, __ATOMIC_SEQ_CST);
    for (uint32_t i = 0; i < READERS_COUNT; i++) {
        struct reader *reader = &readers->items[i];
        if (reader_take(reader)) {
            reader_close_if_gone(readers, reader, files);
            __atomic_store_n(&reader->taken, 0, __ATOMIC_SEQ_CST);
        }
    }
}

/* One with the segment open if there is, else the free one used longest ago. NULL: none is free. */
static struct reader *readers_take(struct tn__wal_readers *readers, uint64_t segment)
{
    struct reader *chosen = NULL;
    for (uint32_t i = 0; i < READERS_COUNT; i++) {
        struct reader *reader = &readers->items[i];
        if (!reader_take(reader)) {
            continue;
        }
        struct reader *other = reader;
        bool hit = chosen != NULL && chosen->segment == segment;
        if (!hit && (chosen == NULL || reader->segment == segment ||
                     (int32_t)(reader->used_at - chosen->used_at) < 0)) {
            other = chosen;
            chosen = reader;
        }
        if (other != NULL) {
            __atomic_store_n(&other->taken, 0, __ATOMIC_SEQ_CST);
        }
    }
    if (chosen != NULL) {
        chosen->used_at = __atomic_add_fetch(&readers->turns, 1, __ATOMIC_RELAXED);
    }
    return chosen;
}

static int open_segment(const struct tn__wal *wal, uint64_t segment, uint32_t mode, tn__file *file)
{
    const struct tn__files *files = &wal->options.files;
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, segment, false);
    return files->operations->open(files->context, wal->options.directory, name, mode, file);
}

static int reader_turn(const struct tn__wal *wal, struct reader *reader, uint64_t segment)
{
    if (reader->segment == segment) {
        return TN_OK;
    }
    reader_close(reader, &wal->options.files);
    int error = open_segment(wal, segment, TN_FILE_READ, &reader->file);
    if (error != TN_OK) {
        reader->file = TN_FILE_NONE;
        return error;
    }
    reader->segment = segment;
    return TN_OK;
}

static int read_cached(const struct tn__wal *wal, const struct tn__wal_position *position,
                       uint8_t *buffer)
{
    const struct tn__files *files = &wal->options.files;
    struct reader single = {.file = TN_FILE_NONE};
    struct reader *kept = readers_take(wal->readers, position->segment);
    struct reader *reader = kept != NULL ? kept : &single;
    int error = reader_turn(wal, reader, position->segment);
    if (error == TN_OK) {
        error = tn__file_read_all(files, reader->file, position->offset, buffer, position->bytes);
    }
    if (kept != NULL) {
        reader_give(wal->readers, kept, files);
    } else {
        reader_close(&single, files);
    }
    return error;
}

/* Read whole blocks, up to the record's end. An earlier run may have had smaller blocks, so its
 * file may end within the last one. */
static int read_direct(const struct tn__wal *wal, const struct tn__wal_position *position,
                       uint8_t *buffer)
{
    const struct tn__files *files = &wal->options.files;
    uint64_t block = wal->options.block_bytes;
    uint64_t lead = position->offset % block;
    uint64_t needed = lead + position->bytes;
    uint64_t length = (needed + block - 1) / block * block;
    uint8_t *blocks = wal->memory.allocate(wal->memory.context, NULL, (size_t)length, true);
    if (blocks == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    tn__file file;
    int error = open_segment(wal, position->segment, TN_FILE_READ | TN_FILE_DIRECT, &file);
    if (error == TN_OK) {
        for (uint64_t have = 0; have < needed && error == TN_OK;) {
            size_t done = 0;
            error = files->operations->read(files->context, file, position->offset - lead + have,
                                            blocks + have, (size_t)(length - have), &done);
            have += done;
            bool has_ended = done == 0 || done % TN_WAL_HEAD_BYTES != 0;
            error = error == TN_OK && has_ended && have < needed ? TN_ERROR_DAMAGED : error;
        }
        files->operations->close(files->context, file);
    }
    if (error == TN_OK) {
        memcpy(buffer, blocks + lead, position->bytes);
    }
    tn__wal_memory_free(&wal->memory, blocks, true);
    return error;
}

static int read_and_check(const struct tn__wal *wal, const struct tn__wal_position *position,
                          bool is_direct, uint8_t *buffer, struct tn__wal_record *record)
{
    int error = is_direct ? read_direct(wal, position, buffer) : read_cached(wal, position, buffer);
    if (error != TN_OK) {
        return error;
    }
    uint32_t crc;
    const struct tn__wal_place place = {position->segment, position->offset};
    bool is_whole = tn__wal_record_check(buffer, position->bytes, wal->seed, place, record, &crc) &&
                    record->bytes == position->bytes;
    return is_whole ? TN_OK : TN_ERROR_DAMAGED;
}

int tn__wal_read_record(const struct tn__wal *wal, const struct tn__wal_position *position,
                        uint8_t *buffer, struct tn__wal_record *record)
{
    int error = read_and_check(wal, position, false, buffer, record);
    if (error == TN_ERROR_DAMAGED) {
        error = read_and_check(wal, position, wal->options.direct != 0, buffer, record);
    }
    /* The file of a segment that went meanwhile may be another segment now. */
    bool is_gone = position->segment < __atomic_load_n(&wal->readers->first, __ATOMIC_SEQ_CST);
    return error == TN_ERROR_DAMAGED && is_gone ? TN_ERROR_NOT_FOUND : error;
}

int tn__wal_read(const struct tn__wal *wal, const struct tn__wal_position *position, void *buffer,
                 size_t buffer_bytes, struct tn_log_record *record, struct tn_log_entry *entries,
                 const void **bytes, uint32_t entries_max)
{
    tn_assert(buffer_bytes >= position->bytes);
    struct tn__wal_record found;
    int error = tn__wal_read_record(wal, position, buffer, &found);
    if (error != TN_OK) {
        return error;
    }
    if (found.count > entries_max) {
        return TN_ERROR_TOO_LARGE;
    }
    *record = (struct tn_log_record){
        .group = found.group,
        .kind = found.kind,
        .entries_count = found.count,
        .ballot = found.ballot,
        .committed = found.committed,
        .checksum = found.checksum,
    };
    tn__wal_record_entries(buffer, &found, entries, bytes);
    return TN_OK;
}

/* ---- Slot by slot ---------------------------------------------------------------------------- */

static int slots_load(const struct tn__wal *wal, struct tn__wal_slots *slots,
                      const struct tn__wal_position *position)
{
    slots->loaded = false;
    slots->memory = wal->memory;
    if (!tn__wal_memory_grow(&wal->memory, &slots->buffer, &slots->capacity, position->bytes, 1,
                             false)) {
        return TN_ERROR_NO_MEMORY;
    }
    int error = tn__wal_read(wal, position, slots->buffer, (size_t)slots->capacity, &slots->record,
                             slots->entries, slots->bytes, TN_LOG_RUN_MAX);
    slots->position = *position;
    slots->loaded = error == TN_OK;
    return error;
}

int tn__wal_slots_read(const struct tn__wal *wal, struct tn__wal_slots *slots,
                       const struct tn__wal_position *position, uint32_t group, uint64_t slot,
                       const struct tn_log_entry **entry, const void **bytes)
{
    int error = TN_OK;
    if (!slots->loaded || slots->position.segment != position->segment ||
        slots->position.offset != position->offset) {
        error = slots_load(wal, slots, position);
    }
    if (error != TN_OK) {
        return error;
    }
    const struct tn_log_record *record = &slots->record;
    if (record->entries_count == 0 || record->group != group) {
        return TN_ERROR_DAMAGED;
    }
    /* Entries of a record are in slot order, seldom with gaps. */
    uint64_t first = slots->entries[0].slot;
    uint32_t at = slot - first < record->entries_count ? (uint32_t)(slot - first) : 0;
    for (uint32_t i = 0; i < record->entries_count && slots->entries[at].slot != slot; i++) {
        at = i;
    }
    if (slots->entries[at].slot != slot) {
        return TN_ERROR_DAMAGED;
    }
    *entry = &slots->entries[at];
    *bytes = slots->bytes[at];
    return TN_OK;
}

void tn__wal_slots_end(struct tn__wal_slots *slots)
{
    if (slots != NULL) {
        tn__wal_memory_free(&slots->memory, slots->buffer, false);
        slots->buffer = NULL;
        slots->capacity = 0;
        slots->loaded = false;
    }
}
