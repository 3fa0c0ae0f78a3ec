/* See former_log.h. */
#include "node/convert/former_log.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "paxos/disk/wal_codec.h"

enum {
    FORMER_BLOCK_BYTES = 512, /* each write batch in the WAL begins at a multiple of this */
    FORMER_PIECE_BYTES = 1 << 20,

    FORMER_RECORD_BYTES = 4,
    FORMER_RECORD_GROUP = 8,
    FORMER_RECORD_FLAGS = 13,
    FORMER_RECORD_COUNT = 14,
    FORMER_RECORD_SLOT = 16,
    FORMER_RECORD_NODE = 68,
    FORMER_ENTRY_KIND = 8,
    FORMER_ENTRY_FLAGS = 10,
    FORMER_BALLOT_BYTES = 32,
    /*
     * A flag bit of the old WAL format, with two meanings. In the flags of a WAL record: the node
     * may have made and lost a Paxos promise higher than the one in this record. In the flags of a
     * log entry inside a record: a ballot follows the entry.
     */
    FORMER_FLAG = 2,
    CONVERTED_FLAG = 1,

    FORMER_ENVELOPE_VERSION = 4,
    FORMER_ENVELOPE_NUMBER = 16,
    FORMER_ENVELOPE_BYTES = 40,
};

/* State for converting one WAL segment file to the current format. */
struct segment_pass {
    struct tn__former_log *log;
    uint64_t number;
    uint64_t file_bytes;
    uint32_t former_seed;
    uint32_t seed;
};

/* ---- Records --------------------------------------------------------------------------------- */

/*
 * Set the version in a payload's header (envelope) to 0, which tells readers that the header has
 * the old layout. The payload's CRC must not change, because the log checksums that members compare
 * depend on it. A CRC is linear, so changing four other bytes can compensate. The four bytes are
 * taken from the header's request number. That number is safe to change: the proposing node needed
 * it only to answer its caller.
 */
static void convert_envelope(uint8_t *payload)
{
    uint32_t before = tn__crc32c(0, payload, FORMER_ENVELOPE_NUMBER);
    payload[FORMER_ENVELOPE_VERSION] = 0;
    uint32_t change = before ^ tn__crc32c(0, payload, FORMER_ENVELOPE_NUMBER);
    uint8_t *number = payload + FORMER_ENVELOPE_NUMBER;
    tn__put_u32(number, tn__get_u32(number) ^ change);
}

static uint32_t former_entry_bytes(const uint8_t *entry)
{
    return TN_WAL_ENTRY_BYTES + (entry[FORMER_ENTRY_FLAGS] != 0 ? FORMER_BALLOT_BYTES : 0);
}

/*
 * Convert the entries of one log record in place. Returns false if they do not fit into the record,
 * or were not written by the old release c710730.
 */
static bool convert_entries(uint8_t *record, uint32_t length, uint32_t count)
{
    uint64_t value = TN_WAL_RECORD_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        if (value + TN_WAL_ENTRY_BYTES > length ||
            (record[value + FORMER_ENTRY_FLAGS] & ~FORMER_FLAG) != 0) {
            return false;
        }
        value += former_entry_bytes(record + value);
    }
    uint8_t *entry = record + TN_WAL_RECORD_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t bytes = tn__get_u32(entry);
        bool is_payload = entry[FORMER_ENTRY_KIND] == TN_LOG_VALUE_PAYLOAD;
        if (value + bytes > length || (is_payload && bytes < FORMER_ENVELOPE_BYTES)) {
            return false;
        }
        if (is_payload) {
            convert_envelope(record + value);
        }
        entry[FORMER_ENTRY_FLAGS] = entry[FORMER_ENTRY_FLAGS] != 0 ? CONVERTED_FLAG : 0;
        value += bytes;
        entry += former_entry_bytes(entry);
    }
    return value == length;
}

/*
 * Convert a log record in place, except for its checksum. Returns false if the record was not
 * written by the old release c710730.
 */
static bool convert_record(struct tn__former_log *log, uint8_t *record, uint32_t length)
{
    uint32_t count = tn__get_u16(record + FORMER_RECORD_COUNT);
    uint32_t node = tn__get_u16(record + FORMER_RECORD_NODE);
    uint8_t flags = record[FORMER_RECORD_FLAGS];
    log->group = (uint32_t)tn__larger(log->group, tn__get_u32(record + FORMER_RECORD_GROUP));
    log->other_node = node != 0 && node != log->node ? node : log->other_node;
    record[FORMER_RECORD_FLAGS] = flags != 0 ? CONVERTED_FLAG : 0;
    if (count == 0) {
        tn__put_u64(record + FORMER_RECORD_SLOT, 0);
    }
    return (flags & ~FORMER_FLAG) == 0 && convert_entries(record, length, count);
}

/*
 * Compute a WAL record's checksum from `seed` and its position. Store it in the record, and return
 * it.
 */
static uint32_t sum_record(uint8_t *record, uint32_t length, uint32_t seed,
                           struct tn__wal_place place)
{
    return tn__wal_record_place(record, tn__wal_record_sum(record, length), seed, place);
}

/*
 * Convert the intact records of one WAL write batch to the current format. Stop at the first record
 * with an invalid length, as recovery does (tn__wal_scan_salvage()). The batch's checksum is
 * adjusted so that a valid one stays valid, and an invalid one stays invalid.
 */
static bool convert_records(const struct segment_pass *pass, struct tn__wal_batch_head *head,
                            uint8_t *batch)
{
    uint32_t former_sum = 0;
    uint32_t sum = 0;
    for (uint64_t at = TN_WAL_BATCH_BYTES; head->used - at >= TN_WAL_RECORD_BYTES;) {
        const struct tn__wal_place place = {pass->number, head->place.offset + at};
        uint8_t *record = batch + at;
        uint32_t crc = tn__get_u32(record);
        uint32_t length = tn__get_u32(record + FORMER_RECORD_BYTES);
        if (length < TN_WAL_RECORD_BYTES || length > head->used - at) {
            break;
        }
        bool is_whole = sum_record(record, length, pass->former_seed, place) == crc;
        tn__put_u32(record, crc);
        former_sum = tn__crc32c(former_sum, record, sizeof(crc));
        if (is_whole) {
            if (!convert_record(pass->log, record, length)) {
                return false;
            }
            (void)sum_record(record, length, pass->seed, place);
        }
        sum = tn__crc32c(sum, record, sizeof(crc));
        at += length;
    }
    head->records_crc ^= former_sum ^ sum;
    return true;
}

/* ---- Segments -------------------------------------------------------------------------------- */

static int convert_header(const struct segment_pass *pass, uint8_t *bytes)
{
    const struct tn__former_log *log = pass->log;
    struct tn__wal_head head;
    enum tn__wal_verdict verdict = tn__wal_head_decode(bytes, &head);
    if (verdict != TN_WAL_WHOLE) {
        return verdict == TN_WAL_BAD ? TN_OK : TN_ERROR_VERSION;
    }
    if (memcmp(head.cluster_id, log->cluster_id, sizeof(head.cluster_id)) != 0 ||
        (memcmp(head.disk_id, log->former_disk_id, sizeof(head.disk_id)) != 0 &&
         memcmp(head.disk_id, log->disk_id, sizeof(head.disk_id)) != 0)) {
        return TN_ERROR_NOT_EMPTY;
    }
    memcpy(head.disk_id, log->disk_id, sizeof(head.disk_id));
    tn__wal_head_encode(&head, bytes);
    return TN_OK;
}

/*
 * Does a WAL write batch of the old format start at `offset`? The segment header, which has the
 * block size, may be damaged, so both block sizes are tried.
 */
static bool is_former_batch(const struct segment_pass *pass, const uint8_t *bytes, uint64_t offset,
                            struct tn__wal_batch_head *head)
{
    const struct tn__wal_place place = {pass->number, offset};
    return tn__wal_batch_head_decode(bytes, pass->former_seed, place, FORMER_BLOCK_BYTES, head) ||
           tn__wal_batch_head_decode(bytes, pass->former_seed, place, TN_WAL_BLOCK_BYTES_MAX, head);
}

/*
 * Convert in place the *length bytes that were read from a WAL segment at `offset`. If they end
 * within a write batch, *length is reduced to exclude that batch, and *needed is set to its length.
 */
static int convert_piece(const struct segment_pass *pass, uint8_t *bytes, uint64_t offset,
                         uint64_t *length, uint64_t *needed)
{
    int error = offset == 0 && *length >= TN_WAL_HEAD_BYTES ? convert_header(pass, bytes) : TN_OK;
    uint64_t step = 0;
    for (uint64_t at = 0; error == TN_OK && at + TN_WAL_BATCH_BYTES <= *length; at += step) {
        struct tn__wal_batch_head head;
        step = FORMER_BLOCK_BYTES;
        if (!is_former_batch(pass, bytes + at, offset + at, &head)) {
            continue;
        }
        if (head.bytes <= *length - at) {
            error = convert_records(pass, &head, bytes + at) ? TN_OK : TN_ERROR_VERSION;
            step = head.bytes;
        } else if (head.bytes <= pass->file_bytes - offset - at) {
            *length = at;
            *needed = head.bytes;
            break;
        }
        tn__wal_batch_head_encode(&head, pass->seed, bytes + at);
    }
    return error;
}

static int convert_file(const struct segment_pass *pass, tn__file from, tn__file to)
{
    const struct tn__former_log *log = pass->log;
    uint8_t *bytes = NULL;
    uint64_t needed = 0;
    int error = TN_OK;
    for (uint64_t offset = 0; error == TN_OK && offset < pass->file_bytes;) {
        uint64_t length =
            tn__smaller(pass->file_bytes - offset, tn__larger(needed, FORMER_PIECE_BYTES));
        uint8_t *grown = log->memory->allocate(log->memory->context, bytes, length);
        bytes = grown != NULL ? grown : bytes;
        error = grown != NULL ? tn__file_read_all(log->files, from, offset, bytes, length)
                              : TN_ERROR_NO_MEMORY;
        if (error == TN_OK) {
            error = convert_piece(pass, bytes, offset, &length, &needed);
        }
        if (error == TN_OK && to != TN_FILE_NONE) {
            error = tn__file_write_all(log->files, to, offset, bytes, length);
        }
        offset += length;
    }
    tn__memory_free(log->memory, bytes);
    return error;
}

int tn__former_log_convert(struct tn__former_log *log, uint64_t number, tn__file to)
{
    const struct tn__files *files = log->files;
    struct segment_pass pass = {
        .log = log,
        .number = number,
        .former_seed = tn__wal_seed(log->cluster_id, log->former_disk_id),
        .seed = tn__wal_seed(log->cluster_id, log->disk_id),
    };
    char name[TN_WAL_NAME_BYTES];
    tn__file from;
    tn__wal_name(name, number, false);
    int error = files->operations->open(files->context, log->directory, name, TN_FILE_READ, &from);
    if (error != TN_OK) {
        return error;
    }
    error = files->operations->size(files->context, from, &pass.file_bytes);
    if (error == TN_OK) {
        log->segment_bytes = tn__larger(log->segment_bytes, pass.file_bytes);
        error = convert_file(&pass, from, to);
    }
    files->operations->close(files->context, from);
    return error;
}

struct segment_search {
    uint64_t after;
    uint64_t next;
};

static bool visit_former_segment(void *visitor, const char *name)
{
    struct segment_search *search = visitor;
    bool is_fresh;
    uint64_t number = tn__wal_name_number(name, &is_fresh);
    if (number > search->after && !is_fresh && (search->next == 0 || number < search->next)) {
        search->next = number;
    }
    return true;
}

int tn__former_log_next(const struct tn__former_log *log, uint64_t *number)
{
    struct segment_search search = {.after = *number};
    int error = log->files->operations->list(log->files->context, log->directory,
                                             visit_former_segment, &search);
    *number = search.next;
    return error;
}
