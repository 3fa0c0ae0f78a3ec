/*
 * Reads etcd's write-ahead log: see raft_log.h.
 *
 * One pass reads all records. It buffers the membership entries, because a later record can
 * overwrite them. Then the newest .snap file that a record refers to gives the members, and the
 * buffered entries above its index are applied to them.
 */
#include "server/etcd/raft_log.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"
#include "server/etcd/raft_entry.h"

#define RAFT_SECTOR_BYTES 512U
#define RAFT_WINDOW_BYTES (256U << 10) /* size of one read, unless a record is longer */

enum raft_record {
    RAFT_RECORD_IDS = 1, /* member id and cluster id; the second record of each WAL segment */
    RAFT_RECORD_ENTRY = 2,
    RAFT_RECORD_STATE = 3,
    RAFT_RECORD_SUM = 4, /* the running CRC; the first record of each WAL segment */
    RAFT_RECORD_SNAPSHOT = 5,
};

/* A Raft entry that changes or renames members, buffered until the whole WAL is read. */
struct raft_kept {
    uint64_t index;
    size_t at; /* offset in raft_reader.kept_bytes */
    size_t bytes;
};

struct raft_reader {
    const struct tn__raft_files *files;
    const struct tn__memory *memory;
    struct tn__raft_log *log;
    struct tn__text *why;
    uint64_t above;

    const struct tn__raft_file *file;
    uint64_t at;              /* file offset of the current WAL record's length prefix */
    uint64_t records;         /* number of WAL records in `file` before offset `at` */
    struct tn__buffer window; /* read buffer: bytes of `file` from `window_at` on */
    uint64_t window_at;

    uint32_t sum;
    uint64_t unbroken_from; /* the Raft log has no gap from this index to its end */
    uint64_t full_from;     /* index of the entry that raised NOSPACE; 0: no such alarm */
    /*
     * True once an entry may have raised or cleared the CORRUPT alarm. When CORRUPT is cleared,
     * etcd accepts writes again, even if NOSPACE is still raised. So from then on, the reader
     * cannot assume that etcd has refused a write because of NOSPACE.
     */
    bool was_corrupt;
    uint64_t v2_index;                /* the last entry that writes a v2 key */
    const struct tn__raft_file *snap; /* NULL: no record refers to an existing .snap file */
    uint64_t snap_index;
    struct tn__buffer runs; /* array of struct tn__raft_run */
    struct tn__buffer kept; /* array of struct raft_kept */
    struct tn__buffer kept_bytes;
};

static int refuse_raft_file(const struct raft_reader *reader, const char *what)
{
    tn__text_add(reader->why, "%s is damaged at byte %llu: %s", reader->file->name,
                 (unsigned long long)reader->at, what);
    return TN_ERROR_DAMAGED;
}

static void append_for_raft(const struct raft_reader *reader, struct tn__buffer *buffer,
                            const void *bytes, size_t count)
{
    bool room = tn__buffer_make_room(buffer, reader->memory, count);
    tn_assert(room);
    memcpy(buffer->bytes + buffer->length, bytes, count);
    buffer->length += count;
}

/* The last item of the array in `buffer`, or NULL if it is empty. */
static void *last_item_of(const struct tn__buffer *buffer, size_t item_bytes)
{
    return buffer->length == 0 ? NULL : buffer->bytes + buffer->length - item_bytes;
}

/* ---- Bytes ----------------------------------------------------------------------------------- */

static void begin_raft_file(struct raft_reader *reader, const struct tn__raft_file *file)
{
    reader->file = file;
    reader->at = reader->records = reader->window_at = 0;
    reader->window.length = 0;
}

/* Read `count` bytes at offset `at`, or fewer at the file's end. Valid until the next call. */
static int view_raft_file(struct raft_reader *reader, uint64_t at, uint64_t count,
                          struct tn__span *bytes)
{
    const struct tn__bolt_source *source = &reader->file->source;
    struct tn__buffer *window = &reader->window;
    *bytes = (struct tn__span){0};
    if (at >= source->bytes) {
        return TN_OK;
    }
    count = tn__smaller(count, source->bytes - at);
    int error = TN_OK;
    if (at < reader->window_at || at + count > reader->window_at + window->length) {
        size_t length =
            (size_t)tn__smaller(tn__larger(count, RAFT_WINDOW_BYTES), source->bytes - at);
        window->length = 0;
        bool room = tn__buffer_make_room(window, reader->memory, length);
        tn_assert(room);
        window->length = length;
        reader->window_at = at;
        error = source->read(source->context, at, window->bytes, length);
    }
    *bytes = (struct tn__span){window->bytes + (at - reader->window_at), (size_t)count};
    return error;
}

static int expect_only_zeros(struct raft_reader *reader, uint64_t at)
{
    for (; at < reader->file->source.bytes; at += RAFT_WINDOW_BYTES) {
        struct tn__span bytes;
        int error = view_raft_file(reader, at, RAFT_WINDOW_BYTES, &bytes);
        if (error != TN_OK) {
            return error;
        }
        if (!tn__all_zero(bytes.at, bytes.count)) {
            return refuse_raft_file(reader, "a record is not whole, and more data follows it");
        }
    }
    return TN_OK;
}

/*
 * Split `bytes` at the boundaries of disk sectors, and return true if any piece is all zeros. `at`
 * is the file offset of `bytes`.
 */
static bool has_empty_sector(struct tn__span bytes, uint64_t at)
{
    for (size_t i = 0, count; i < bytes.count; i += count) {
        count =
            (size_t)tn__smaller(RAFT_SECTOR_BYTES - (at + i) % RAFT_SECTOR_BYTES, bytes.count - i);
        if (tn__all_zero(bytes.at + i, count)) {
            return true;
        }
    }
    return false;
}

/* ---- Records --------------------------------------------------------------------------------- */

static void drop_raft_entries(struct raft_reader *reader, uint64_t from)
{
    struct tn__raft_run *run;
    while ((run = last_item_of(&reader->runs, sizeof(*run))) != NULL && run->first >= from) {
        reader->runs.length -= sizeof(*run);
    }
    if (run != NULL) {
        run->last = tn__smaller(run->last, from - 1);
    }
    const struct raft_kept *kept;
    while ((kept = last_item_of(&reader->kept, sizeof(*kept))) != NULL && kept->index >= from) {
        reader->kept_bytes.length = kept->at;
        reader->kept.length -= sizeof(*kept);
    }
}

static void add_to_runs(struct raft_reader *reader, struct tn__raft_run one)
{
    struct tn__raft_run *run = last_item_of(&reader->runs, sizeof(*run));
    if (run != NULL && run->last + 1 == one.first && run->term == one.term &&
        run->is_harmless == one.is_harmless) {
        run->last = one.last;
    } else {
        append_for_raft(reader, &reader->runs, &one, sizeof(one));
    }
}

/*
 * Can this Raft entry be dropped without losing data? Two such cases are an entry that raises
 * NOSPACE, and a write that etcd refused under that alarm. etcd 3.4 stores its applied index only
 * with a successful write. So these entries look unapplied even if etcd has processed them, and
 * they must not be mistaken for data that the database lacks.
 */
static bool is_harmless_entry(struct raft_reader *reader, enum tn__raft_effect effect,
                              uint64_t index)
{
    if (reader->full_from >= index || effect == TN_RAFT_CLEARS_NOSPACE) {
        reader->full_from = 0;
    }
    if (effect == TN_RAFT_RAISES_NOSPACE && reader->full_from == 0) {
        reader->full_from = index;
    }
    reader->was_corrupt |= effect == TN_RAFT_CHANGES_CORRUPT;
    return effect == TN_RAFT_HARMLESS || effect == TN_RAFT_NAMES_MEMBER ||
           effect == TN_RAFT_RAISES_NOSPACE ||
           (effect == TN_RAFT_NEEDS_SPACE && reader->full_from != 0 && !reader->was_corrupt);
}

static int take_raft_entry(struct raft_reader *reader, const struct tn__raft_fields *entry,
                           struct tn__span bytes)
{
    struct tn__raft_log *log = reader->log;
    uint64_t term = entry->at[2].value;
    uint64_t index = entry->at[3].value;
    if (index == 0 ||
        (log->last_index != 0 && index - 1 > tn__larger(log->last_index, log->snapshot))) {
        return refuse_raft_file(reader, "entries are missing");
    }
    if (index - 1 > log->last_index || index < reader->unbroken_from) {
        reader->unbroken_from = index;
        /*
         * Entries before `index` are missing from the WAL, and one of them may have cleared the
         * NOSPACE alarm. So reset `full_from`: is_harmless_entry() must not conclude that etcd has
         * refused the following writes because of that alarm.
         */
        reader->full_from = 0;
    }
    drop_raft_entries(reader, index);
    log->last_index = index;
    log->term = tn__larger(log->term, term);
    enum tn__raft_effect effect = tn__raft_entry_effect(entry);
    if (effect == TN_RAFT_NAMES_MEMBER || effect == TN_RAFT_CHANGES_MEMBERS) {
        const struct raft_kept kept = {index, reader->kept_bytes.length, bytes.count};
        append_for_raft(reader, &reader->kept, &kept, sizeof(kept));
        append_for_raft(reader, &reader->kept_bytes, bytes.at, bytes.count);
    } else if (effect == TN_RAFT_WRITES_V2_KEY) {
        reader->v2_index = tn__larger(reader->v2_index, index);
    }
    bool is_harmless = is_harmless_entry(reader, effect, index);
    if (index > reader->above) {
        add_to_runs(reader, (struct tn__raft_run){index, index, term, is_harmless});
    }
    return TN_OK;
}

static void take_snapshot_record(struct raft_reader *reader, uint64_t index, uint64_t term)
{
    char name[40];
    struct tn__text text;
    tn__text_init(&text, name, sizeof(name));
    tn__text_add(&text, "%016llx-%016llx.snap", (unsigned long long)term,
                 (unsigned long long)index);
    reader->log->snapshot = tn__larger(reader->log->snapshot, index);
    reader->log->term = tn__larger(reader->log->term, term);
    for (size_t i = 0; i < reader->files->snaps_count && index > reader->snap_index; i++) {
        if (tn__span_compare(tn__span_of(reader->files->snaps[i].name), tn__span_of(name)) == 0) {
            reader->snap = &reader->files->snaps[i];
            reader->snap_index = index;
        }
    }
}

/* Handle a WAL record whose CRC is valid. The CRC does not cover `type`, so validate the type. */
static int take_raft_record(struct raft_reader *reader, uint64_t type, struct tn__span data)
{
    struct tn__raft_log *log = reader->log;
    struct tn__raft_fields fields;
    if (!tn__raft_fields_read(data, &fields) ||
        (type == RAFT_RECORD_STATE && fields.at[4].number != 0) ||
        (type == RAFT_RECORD_SUM) != (reader->records == 0) ||
        (type == RAFT_RECORD_IDS) != (reader->records == 1)) {
        return refuse_raft_file(reader, "a record has a wrong form");
    }
    switch (type) {
    case RAFT_RECORD_SUM:
        return TN_OK;
    case RAFT_RECORD_IDS:
        if (reader->file != reader->files->segments &&
            (log->member != fields.at[1].value || log->cluster != fields.at[2].value)) {
            return refuse_raft_file(reader, "it belongs to another member");
        }
        log->member = fields.at[1].value;
        log->cluster = fields.at[2].value;
        return TN_OK;
    case RAFT_RECORD_ENTRY:
        return take_raft_entry(reader, &fields, data);
    case RAFT_RECORD_STATE:
        log->term = tn__larger(log->term, fields.at[1].value);
        return TN_OK;
    case RAFT_RECORD_SNAPSHOT:
        take_snapshot_record(reader, fields.at[1].value, fields.at[2].value);
        return TN_OK;
    default:
        return refuse_raft_file(reader, "a record has an unknown type");
    }
}

/* ---- Frames ---------------------------------------------------------------------------------- */

/*
 * Handle an invalid record of etcd's WAL that ends at offset `end`: a torn tail, or damage. The
 * first two records of a segment cannot be torn, because etcd syncs them before it names the file.
 */
static int take_invalid_frame(struct raft_reader *reader, struct tn__span body, uint64_t end)
{
    const struct tn__raft_files *files = reader->files;
    if (reader->records == 0) {
        return refuse_raft_file(reader, "it does not follow the segment before it");
    }
    if (reader->file != &files->segments[files->segments_count - 1] || reader->records == 1 ||
        (end <= reader->file->source.bytes && !has_empty_sector(body, reader->at + 8))) {
        return refuse_raft_file(reader, "a record has a wrong checksum");
    }
    reader->log->is_torn = true;
    return expect_only_zeros(reader, end);
}

/* Read the WAL record at `reader->at`, whose length prefix is `head`, and advance past it. */
static int take_raft_frame(struct raft_reader *reader, uint64_t head)
{
    uint64_t length = head & ((UINT64_C(1) << 56) - 1);
    uint64_t end = reader->at + 8 + length + (head >> 63 != 0 ? (head >> 56) & 7 : 0);
    if (length > TN_BOLT_RECORD_BYTES_MAX || end % 8 != 0) {
        return refuse_raft_file(reader, "a record has a wrong length");
    }
    struct tn__span body;
    int error = view_raft_file(reader, reader->at + 8, length, &body);
    if (error != TN_OK) {
        return error;
    }
    /*
     * Stop decoding after the data field (3), the last one of a WAL record. If a corrupt length
     * prefix is too large, the bytes after the record could otherwise be decoded as fields and
     * replace its CRC or data. The CRC check would then fail, and an intact record could pass for a
     * torn write.
     */
    struct tn__raft_fields record = {0};
    struct tn__protobuf_field field;
    struct tn__span rest = body;
    while (record.at[3].number == 0 && tn__protobuf_take(&rest, &field) && field.number <= 3) {
        record.at[field.number] = field;
    }
    if (reader->file == reader->files->segments && reader->records == 0) {
        /* The first CRC is trusted: it covers segments that etcd may have deleted. */
        reader->sum = (uint32_t)record.at[2].value;
    }
    struct tn__span data = record.at[3].bytes;
    uint32_t sum = data.count == 0 ? reader->sum : tn__crc32c(reader->sum, data.at, data.count);
    if (sum != record.at[2].value || (data.count == 0 && reader->records > 0)) {
        error = take_invalid_frame(reader, body, end);
    } else if (rest.count > 0 || body.count < length) {
        error = refuse_raft_file(reader, "a record has a wrong length");
    } else {
        error = take_raft_record(reader, record.at[1].value, data);
    }
    reader->sum = sum;
    reader->at = end;
    reader->records++;
    return error;
}

static int read_raft_segment(struct raft_reader *reader, const struct tn__raft_file *segment)
{
    begin_raft_file(reader, segment);
    while (!reader->log->is_torn) {
        struct tn__span head;
        int error = view_raft_file(reader, reader->at, 8, &head);
        if (error != TN_OK) {
            return error;
        }
        if (tn__all_zero(head.at, head.count)) {
            return reader->records < 2 ? refuse_raft_file(reader, "it lacks its first records")
                                       : expect_only_zeros(reader, reader->at);
        }
        error = head.count < 8 ? take_invalid_frame(reader, head, reader->at + 8)
                               : take_raft_frame(reader, tn__get_u64(head.at));
        if (error != TN_OK) {
            return error;
        }
    }
    return TN_OK;
}

/* ---- Members --------------------------------------------------------------------------------- */

static int refuse_raft_members(const struct raft_reader *reader)
{
    tn__text_add(reader->why, "the cluster has more than %u members", TN_RAFT_MEMBERS_MAX);
    return TN_ERROR_DAMAGED;
}

static int read_raft_snap(struct raft_reader *reader)
{
    begin_raft_file(reader, reader->snap);
    struct tn__span bytes;
    int error = view_raft_file(reader, 0, TN_BOLT_RECORD_BYTES_MAX, &bytes);
    if (error != TN_OK) {
        return error;
    }
    struct tn__raft_fields file;
    struct tn__raft_fields snapshot;
    struct tn__raft_fields about;
    if (!tn__raft_fields_read(bytes, &file) || file.at[2].bytes.count == 0 ||
        tn__crc32c(0, file.at[2].bytes.at, file.at[2].bytes.count) != file.at[1].value) {
        return refuse_raft_file(reader, "it has a wrong checksum, or more than 256 MiB");
    }
    if (!tn__raft_fields_read(file.at[2].bytes, &snapshot) ||
        !tn__raft_fields_read(snapshot.at[2].bytes, &about) ||
        about.at[2].value != reader->snap_index) {
        return refuse_raft_file(reader, "it is not the snapshot that its name stands for");
    }
    bool fit = tn__raft_members_load(reader->log, about.at[1].bytes, snapshot.at[1].bytes);
    return fit ? TN_OK : refuse_raft_members(reader);
}

static int find_raft_members(struct raft_reader *reader)
{
    uint64_t missing =
        reader->unbroken_from > 0 ? reader->unbroken_from - 1 : reader->log->snapshot;
    if (missing > reader->snap_index && missing <= reader->above && reader->files->stored != NULL) {
        reader->log->members = *reader->files->stored;
        reader->snap = NULL;
        reader->snap_index = reader->above;
    }
    if (reader->unbroken_from > 0 && reader->unbroken_from - 1 > reader->snap_index) {
        tn__text_add(reader->why, "the log begins at entry %llu, and no .snap file reaches there",
                     (unsigned long long)reader->unbroken_from);
        return TN_ERROR_DAMAGED;
    }
    int error = reader->snap == NULL ? TN_OK : read_raft_snap(reader);
    reader->log->has_v2_keys |= reader->v2_index > reader->snap_index;
    for (size_t at = 0; at < reader->kept.length && error == TN_OK;
         at += sizeof(struct raft_kept)) {
        struct raft_kept kept;
        struct tn__raft_fields entry;
        memcpy(&kept, reader->kept.bytes + at, sizeof(kept));
        (void)tn__raft_fields_read(
            (struct tn__span){reader->kept_bytes.bytes + kept.at, kept.bytes}, &entry);
        if (kept.index > reader->snap_index &&
            !tn__raft_members_execute(&reader->log->members, &entry)) {
            error = refuse_raft_members(reader);
        }
    }
    return error;
}

/* ---- The whole log --------------------------------------------------------------------------- */

int tn__raft_log_read(const struct tn__raft_files *files, uint64_t above,
                      const struct tn__memory *memory, struct tn__raft_log *log,
                      struct tn__text *why)
{
    struct raft_reader reader = {
        .files = files, .memory = memory, .log = log, .why = why, .above = above};
    memset(log, 0, sizeof(*log));
    if (files->segments_count == 0) {
        tn__text_add(why, "the write-ahead log has no file");
        return TN_ERROR_DAMAGED;
    }
    int error = TN_OK;
    for (size_t i = 0; i < files->segments_count && error == TN_OK; i++) {
        error = read_raft_segment(&reader, &files->segments[i]);
    }
    error = error == TN_OK ? find_raft_members(&reader) : error;
    log->runs = (void *)reader.runs.bytes;
    log->runs_count = reader.runs.length / sizeof(*log->runs);
    tn__memory_free(memory, reader.window.bytes);
    tn__memory_free(memory, reader.kept.bytes);
    tn__memory_free(memory, reader.kept_bytes.bytes);
    if (error != TN_OK) {
        tn__raft_log_free(log, memory);
    }
    return error;
}

void tn__raft_log_free(struct tn__raft_log *log, const struct tn__memory *memory)
{
    tn__memory_free(memory, log->runs);
    log->runs = NULL;
    log->runs_count = 0;
}
