/* The pass over all segments. Bad spots are wal_scan_spot.c's. */
#include "paxos/disk/wal_scan.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/node_base/feature_level.h"
#include "common/node_base/mark.h"
#include "common/base/numbers.h"

/* Read at once: large enough for any disk, small enough for the processor's cache to matter little.
 */
#define AHEAD_BYTES ((uint64_t)1 << 20)

/* Of each segment's beginning. */
#define LOOK_BYTES ((uint64_t)TN_WAL_BLOCK_BYTES_MAX + TN_WAL_BATCH_BYTES)

/* ---- Segments ------------------------------------------------------------------------------ */

static bool visit_segment_name(void *visitor, const char *name)
{
    struct tn__wal_scan *scan = visitor;
    bool fresh;
    uint64_t number = tn__wal_name_number(name, &fresh);
    if (number == 0 || fresh) {
        return true;
    }
    void *block = scan->segments;
    if (!tn__wal_memory_grow(&scan->window.memory, &block, &scan->segments_capacity,
                             scan->segments_count + 1, sizeof(scan->segments[0]), false)) {
        scan->list_error = TN_ERROR_NO_MEMORY;
        return false;
    }
    scan->segments = block;
    uint64_t at = scan->segments_count++;
    for (; at > 0 && scan->segments[at - 1].number > number; at--) {
        scan->segments[at] = scan->segments[at - 1];
    }
    scan->segments[at] = (struct tn__wal_scan_segment){.number = number};
    return true;
}

static int segment_open(struct tn__wal_scan *scan, struct tn__wal_scan_segment *segment,
                        uint32_t mode)
{
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, segment->number, false);
    int error = tn__wal_window_open(&scan->window, scan->directory, name, mode);
    if (error != TN_OK) {
        tn__text_add(scan->why, "log segment %s cannot be opened: %s", name, tn_strerror(error));
    }
    return error;
}

static int refuse_later(struct tn__wal_scan *scan, struct tn__wal_place place)
{
    tn__text_add(scan->why, "log segment %08llu.wal, offset %llu, " TN_WRITTEN_LATER,
                 (unsigned long long)place.segment, (unsigned long long)place.offset);
    return TN_ERROR_VERSION;
}

/* A segment's header says whose it is. */
static int check_segment_identity(struct tn__wal_scan *scan, const struct tn__wal_head *head)
{
    if (scan->any_identity) {
        memcpy(scan->cluster_id, head->cluster_id, sizeof(scan->cluster_id));
        memcpy(scan->disk_id, head->disk_id, sizeof(scan->disk_id));
        scan->seed = tn__wal_seed(scan->cluster_id, scan->disk_id);
        scan->any_identity = false;
    }
    bool cluster = memcmp(head->cluster_id, scan->cluster_id, sizeof(scan->cluster_id)) == 0;
    if (cluster && memcmp(head->disk_id, scan->disk_id, sizeof(scan->disk_id)) == 0) {
        return TN_OK;
    }
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, head->number, false);
    tn__text_add(scan->why,
                 "log segment %s belongs to another %s: put back the files of this "
                 "directory, or give the node a directory of its own",
                 name, cluster ? "data directory" : "cluster");
    return TN_ERROR_NOT_EMPTY;
}

#define SMALL_BLOCK_BYTES 512U

/* Without the header, the place of the first batch shows the size of the blocks. */
static bool has_small_blocks(const struct tn__wal_scan *scan,
                             const struct tn__wal_scan_segment *segment, const uint8_t *bytes,
                             uint64_t length)
{
    struct tn__wal_batch_head first;
    const struct tn__wal_place place = {segment->number, SMALL_BLOCK_BYTES};
    return length >= place.offset + TN_WAL_BATCH_BYTES &&
           tn__wal_batch_head_decode(bytes + place.offset, scan->seed, place, SMALL_BLOCK_BYTES,
                                     &first);
}

/* Read what the segment begins with: its header, and that of its first batch. This is the scan's
 * first use of the file, so it evicts the cached copy. */
static int segment_look(struct tn__wal_scan *scan, struct tn__wal_scan_segment *segment)
{
    int error = segment_open(scan, segment, TN_FILE_READ | TN_FILE_EVICT);
    if (error != TN_OK) {
        return error;
    }
    struct tn__wal_window *window = &scan->window;
    segment->bytes = window->file_bytes;
    segment->block_bytes = scan->block_bytes;
    window->ahead_bytes = LOOK_BYTES;
    uint64_t length = segment->bytes < LOOK_BYTES ? segment->bytes : LOOK_BYTES;
    if (length < TN_WAL_HEAD_BYTES) {
        return TN_OK;
    }
    const uint8_t *bytes;
    error = tn__wal_window_get(window, 0, length, &bytes);
    if (error != TN_OK) {
        return error;
    }
    struct tn__wal_head head;
    enum tn__wal_verdict verdict = tn__wal_head_decode(bytes, &head);
    if (verdict == TN_WAL_NEWER) {
        return refuse_later(scan, (struct tn__wal_place){segment->number, 0});
    }
    if (verdict == TN_WAL_WHOLE && head.number == segment->number && length >= head.block_bytes) {
        error = check_segment_identity(scan, &head);
        segment->block_bytes = head.block_bytes;
        segment->made_bytes = head.bytes;
        segment->former = head.former;
        segment->batch_first = head.batch_first;
        segment->batch_last = head.batch_last;
        segment->head_whole =
            tn__wal_zeros(bytes + TN_WAL_HEAD_BYTES, head.block_bytes - TN_WAL_HEAD_BYTES);
    } else if (has_small_blocks(scan, segment, bytes, length)) {
        segment->block_bytes = SMALL_BLOCK_BYTES;
    }
    segment->begins = segment->batch_first;
    segment->vouched = segment->batch_last;
    struct tn__wal_batch_head first;
    struct tn__wal_place place = {segment->number, segment->block_bytes};
    if (error == TN_OK && length >= place.offset + TN_WAL_BATCH_BYTES &&
        tn__wal_batch_head_decode(bytes + place.offset, scan->seed, place, segment->block_bytes,
                                  &first)) {
        segment->begins = first.sequence;
        segment->vouched = first.mark > segment->vouched ? first.mark : segment->vouched;
    }
    return error;
}

/* ---- Gaps ---------------------------------------------------------------------------------- */

int tn__wal_scan_gap(struct tn__wal_scan *scan, const struct tn__wal_gap *gap)
{
    void *block = scan->gaps;
    if (!tn__wal_memory_grow(&scan->window.memory, &block, &scan->gaps_capacity,
                             scan->gaps_count + 1, sizeof(scan->gaps[0]), false)) {
        return TN_ERROR_NO_MEMORY;
    }
    scan->gaps = block;
    scan->gaps[scan->gaps_count] = *gap;
    scan->gaps[scan->gaps_count++].last = UINT64_MAX;
    return TN_OK;
}

static int gap_of_segment(struct tn__wal_scan *scan, uint64_t number, const char *what)
{
    struct tn__wal_gap gap = {
        .segment = number, .sequence = scan->next > 0 ? scan->next : 1, .what = what};
    return tn__wal_scan_gap(scan, &gap);
}

/* A gap before all batches that were read. It ends at the first of them, if there is one. */
static int gap_at_front(struct tn__wal_scan *scan, uint64_t number, const char *what)
{
    int error = gap_of_segment(scan, number, what);
    if (error == TN_OK && scan->sequence_first > 0) {
        scan->gaps[scan->gaps_count - 1].last = tn__larger(scan->sequence_first - 1, 1);
    }
    return error;
}

/* A whole batch follows: what is missing before it ends there. */
static void gaps_end(struct tn__wal_scan *scan, uint64_t sequence)
{
    for (uint64_t i = scan->gaps_count; i > 0 && scan->gaps[i - 1].last == UINT64_MAX; i--) {
        struct tn__wal_gap *gap = &scan->gaps[i - 1];
        gap->last = sequence > gap->sequence ? sequence - 1 : gap->sequence;
    }
}

/* All is read: which gaps are damage? */
static void gaps_judge(struct tn__wal_scan *scan)
{
    uint32_t torn_places = 0;
    for (uint64_t i = 0; i < scan->gaps_count; i++) {
        torn_places += scan->gaps[i].torn && scan->gaps[i].bytes > 0;
    }
    for (uint64_t i = 0; i < scan->gaps_count; i++) {
        struct tn__wal_gap *gap = &scan->gaps[i];
        /* Files that were not needed may be missing beside one that is. */
        if (gap->segment < scan->segment_first && gap->segment_last >= scan->segment_first) {
            gap->segment = scan->segment_first;
        }
        /* One write was under way at a time: two torn places are not both torn. */
        bool vouched = scan->vouched >= gap->sequence || (torn_places > 1 && gap->bytes > 0);
        gap->torn = gap->torn && !vouched;
        if (gap->torn && gap->bytes > 0) {
            tn_mark("wal: the last batch is torn");
        }
        scan->bytes_cut += gap->torn ? gap->bytes : 0;
        gap->lost = !gap->torn && gap->segment >= scan->segment_first;
        gap->counts = gap->lost && gap->last > scan->healed;
        scan->damaged = scan->damaged || gap->counts;
    }
}

/* ---- Batches ------------------------------------------------------------------------------- */

static int show_record(struct tn__wal_scan *scan, const struct tn__wal_batch_head *head,
                       const struct tn__wal_record *record, struct tn__wal_place place,
                       const uint8_t *bytes)
{
    scan->records_count++;
    return scan->visitor.record == NULL
               ? TN_OK
               : scan->visitor.record(scan->visitor.context, head, record, place, bytes);
}

/* Is every byte of the batch as it was written? */
static bool batch_is_whole(const struct tn__wal_scan *scan, const struct tn__wal_batch_head *head,
                           const uint8_t *bytes)
{
    uint64_t at = TN_WAL_BATCH_BYTES;
    uint32_t sum = 0;
    for (uint32_t i = 0; i < head->records_count; i++) {
        struct tn__wal_place place = {head->place.segment, head->place.offset + at};
        struct tn__wal_record record;
        uint32_t crc;
        if (!tn__wal_record_check(bytes + at, head->used - at, scan->seed, place, &record, &crc)) {
            return false;
        }
        uint8_t word[4];
        tn__put_u32(word, crc);
        sum = tn__crc32c(sum, word, sizeof(word));
        at += record.bytes;
    }
    return at == head->used && sum == head->records_crc &&
           tn__wal_zeros(bytes + at, head->bytes - at);
}

/* The batch is not whole. Errors: TN_ERROR_VERSION: one of its records is of a later version. */
static int look_for_later_record(struct tn__wal_scan *scan, const struct tn__wal_batch_head *head,
                                 const uint8_t *bytes)
{
    struct tn__wal_record record;
    for (uint64_t at = TN_WAL_BATCH_BYTES; at < head->used; at += record.bytes) {
        struct tn__wal_place place = {head->place.segment, head->place.offset + at};
        uint32_t crc;
        if (!tn__wal_record_check(bytes + at, head->used - at, scan->seed, place, &record, &crc) &&
            tn__wal_record_is_sealed(bytes + at, head->used - at, scan->seed, place)) {
            return refuse_later(scan, place);
        }
        if (record.bytes < TN_WAL_RECORD_BYTES) {
            break; /* where the next one begins is not known */
        }
    }
    return TN_OK;
}

/* Those that nothing vouches for yet. */
static int tail_add(struct tn__wal_scan *scan, const struct tn__wal_batch_head *head)
{
    uint64_t kept = 0;
    for (uint64_t i = 0; i < scan->tail_count; i++) {
        if (scan->tail[i].sequence > scan->mark) {
            scan->tail[kept++] = scan->tail[i];
        }
    }
    scan->tail_count = kept;
    if (head->sequence <= scan->mark) {
        return TN_OK;
    }
    void *block = scan->tail;
    if (!tn__wal_memory_grow(&scan->window.memory, &block, &scan->tail_capacity, kept + 1,
                             sizeof(scan->tail[0]), false)) {
        return TN_ERROR_NO_MEMORY;
    }
    scan->tail = block;
    scan->tail[scan->tail_count++] = *head;
    return TN_OK;
}

static int batch_take(struct tn__wal_scan *scan, const struct tn__wal_batch_head *head,
                      const uint8_t *bytes)
{
    if (scan->next > 0 && head->sequence > scan->next) {
        int error = gap_of_segment(scan, head->place.segment, "batches before this are missing");
        if (error != TN_OK) {
            return error;
        }
        scan->gaps[scan->gaps_count - 1].offset = head->place.offset;
    }
    gaps_end(scan, head->sequence);
    scan->sequence_first = scan->batches_count == 0 ? head->sequence : scan->sequence_first;
    scan->batches_count++;
    scan->sequence = head->sequence;
    scan->next = head->sequence + 1;
    scan->mark = head->mark > scan->mark ? head->mark : scan->mark;
    scan->vouched = scan->mark > scan->vouched ? scan->mark : scan->vouched;
    scan->healed = head->healed > scan->healed ? head->healed : scan->healed;
    if (head->segment_first > scan->segment_first) {
        scan->segment_first = head->segment_first;
    }
    int error = tail_add(scan, head);
    if (error == TN_OK && scan->visitor.batch != NULL) {
        error = scan->visitor.batch(scan->visitor.context, head);
    }
    for (uint64_t at = TN_WAL_BATCH_BYTES; at < head->used && error == TN_OK;) {
        struct tn__wal_place place = {head->place.segment, head->place.offset + at};
        struct tn__wal_record record;
        tn__wal_record_read(bytes + at, &record);
        error = show_record(scan, head, &record, place, bytes + at);
        at += record.bytes;
    }
    return error;
}

int tn__wal_scan_salvage(struct tn__wal_scan *scan, const struct tn__wal_batch_head *head)
{
    const uint8_t *bytes;
    int error = tn__wal_window_get(&scan->window, head->place.offset, head->used, &bytes);
    for (uint64_t at = TN_WAL_BATCH_BYTES;
         error == TN_OK && head->used - at >= TN_WAL_RECORD_BYTES;) {
        struct tn__wal_place place = {head->place.segment, head->place.offset + at};
        struct tn__wal_record record;
        uint32_t crc;
        uint64_t left = head->used - at;
        if (tn__wal_record_check(bytes + at, left, scan->seed, place, &record, &crc)) {
            tn_mark("wal: a record of a damaged batch is saved");
            error = show_record(scan, NULL, &record, place, bytes + at);
        } else if (record.bytes < TN_WAL_RECORD_BYTES || record.bytes > left) {
            break; /* where the next one begins is not known */
        }
        at += record.bytes;
    }
    return error;
}

/* ---- The pass ------------------------------------------------------------------------------ */

/* W3: does a later segment replace this batch? Its header says so, unless a lost write has left
 * that of an earlier file of the same name (D3). Then its first batch does. That block may be stale
 * too, so it counts for its own number alone. */
static bool is_rewritten(const struct tn__wal_scan *scan, uint64_t index, uint64_t sequence)
{
    uint64_t limit = scan->segments[index].limit;
    return (limit > 0 && sequence >= limit) ||
           (index + 1 < scan->segments_count && sequence == scan->segments[index + 1].begins);
}

/* One batch, or a bad spot; `*at` moves on. */
static int segment_step(struct tn__wal_scan *scan, uint64_t index, uint64_t *at)
{
    struct tn__wal_scan_segment *segment = &scan->segments[index];
    const uint8_t *bytes;
    struct tn__wal_batch_head head;
    int error = tn__wal_window_get(&scan->window, *at, TN_WAL_BATCH_BYTES, &bytes);
    if (error != TN_OK) {
        return error;
    }
    struct tn__wal_place place = {segment->number, *at};
    if (tn__wal_batch_head_is_later(bytes, scan->seed)) {
        return refuse_later(scan, place);
    }
    bool known = tn__wal_batch_head_decode(bytes, scan->seed, place, segment->block_bytes, &head) &&
                 head.sequence >= scan->next && head.bytes <= segment->bytes - *at;
    if (known && is_rewritten(scan, index, head.sequence)) {
        *at = segment->bytes;
        return TN_OK;
    }
    if (known) {
        error = tn__wal_window_get(&scan->window, *at, head.bytes, &bytes);
        if (error == TN_OK && batch_is_whole(scan, &head, bytes)) {
            *at += head.bytes;
            segment->end = *at;
            return batch_take(scan, &head, bytes);
        }
        error = error == TN_OK ? look_for_later_record(scan, &head, bytes) : error;
    }
    return error != TN_OK ? error : tn__wal_scan_spot(scan, index, at, known ? &head : NULL);
}

static int segment_walk(struct tn__wal_scan *scan, uint64_t index)
{
    struct tn__wal_scan_segment *segment = &scan->segments[index];
    uint64_t before = index > 0 ? scan->segments[index - 1].number : segment->number - 1;
    bool goes_on = scan->next > 0 && segment->begins == scan->next;
    int error = TN_OK;
    if (segment->number != before + 1 && !goes_on) {
        tn_mark("wal: a segment in the middle is missing");
        error = gap_of_segment(scan, before + 1, "the file is missing");
        if (error != TN_OK) {
            return error;
        }
        scan->gaps[scan->gaps_count - 1].segment_last = segment->number - 1;
        scan->next = 0;
    }
    if (!segment->head_whole) {
        tn_mark("wal: a segment's header is damaged");
        error = gap_of_segment(scan, segment->number, "its header is damaged");
    }
    if (error == TN_OK) {
        error = segment_open(scan, segment, TN_FILE_READ);
    }
    scan->window.ahead_bytes = AHEAD_BYTES;
    scan->vouched = segment->batch_last > scan->vouched ? segment->batch_last : scan->vouched;
    uint64_t at = segment->block_bytes;
    segment->end = at < segment->bytes ? at : segment->bytes;
    if (error == TN_OK && segment->bytes > scan->window.file_bytes) {
        segment->bytes = scan->window.file_bytes;
    }
    while (error == TN_OK && at < segment->bytes && segment->bytes - at >= TN_WAL_BATCH_BYTES) {
        error = segment_step(scan, index, &at);
    }
    return error;
}

/* What the row of segments as a whole lacks. */
static int row_judge(struct tn__wal_scan *scan)
{
    uint64_t first = scan->segments_count > 0 ? scan->segments[0].number : 0;
    uint64_t last = scan->segments_count > 0 ? scan->segments[scan->segments_count - 1].number : 0;
    int error = TN_OK;
    if (scan->segment_first == 0) {
        scan->segment_first = scan->segment_known > 0 ? scan->segment_known : first;
        scan->segment_first =
            first > 0 && first < scan->segment_first ? first : scan->segment_first;
    }
    /* Where the first segment begins no other one tells: something must stand there. */
    if (last > 0 && scan->segments[0].end <= scan->segments[0].block_bytes) {
        error = gap_at_front(scan, first, "it holds no batch at all");
    }
    /* Old segments are cut to what is in them, the last one never is. */
    if (error == TN_OK && last > 0 &&
        scan->segments[scan->segments_count - 1].bytes <
            scan->segments[scan->segments_count - 1].made_bytes) {
        error = gap_of_segment(scan, last, "the file is shorter than it was made");
    }
    if (error == TN_OK && last < scan->segment_known) {
        tn_mark("wal: the newest segment is missing");
        error =
            gap_of_segment(scan, last + 1 > scan->segment_first ? last + 1 : scan->segment_first,
                           "the file is missing");
    }
    if (error == TN_OK && first > scan->segment_first) {
        tn_mark("wal: the oldest segment is missing");
        error = gap_at_front(scan, scan->segment_first, "the file is missing");
    }
    return error;
}

int tn__wal_scan_run(struct tn__wal_scan *scan)
{
    struct tn__wal_window *window = &scan->window;
    tn_assert(window->file == TN_FILE_NONE);
    scan->seed = tn__wal_seed(scan->cluster_id, scan->disk_id);
    int error = window->files.operations->list(window->files.context, scan->directory,
                                               visit_segment_name, scan);
    error = error == TN_OK ? scan->list_error : error;
    for (uint64_t i = 0; i < scan->segments_count && error == TN_OK; i++) {
        error = segment_look(scan, &scan->segments[i]);
    }
    for (uint64_t i = scan->segments_count; i > 1; i--) {
        const struct tn__wal_scan_segment *later = &scan->segments[i - 1];
        struct tn__wal_scan_segment *segment = &scan->segments[i - 2];
        bool lower =
            later->batch_first > 0 && (later->limit == 0 || later->batch_first < later->limit);
        if (segment->made_bytes == 0 && segment->begins == 0) { /* nothing shows its block size */
            segment->block_bytes = (uint32_t)tn__smaller(segment->block_bytes, later->block_bytes);
        }
        segment->later = later->later > later->vouched ? later->later : later->vouched;
        segment->limit = lower ? later->batch_first : later->limit;
    }
    for (uint64_t i = 0; i < scan->segments_count && error == TN_OK; i++) {
        error = segment_walk(scan, i);
    }
    if (error == TN_OK) {
        error = row_judge(scan);
    }
    if (error == TN_OK) {
        gaps_judge(scan);
    }
    tn__wal_window_close(window);
    return error;
}

uint64_t tn__wal_scan_first_kept(const struct tn__wal_scan *scan)
{
    uint64_t i = 0;
    while (i < scan->segments_count && scan->segments[i].number < scan->segment_first) {
        i++;
    }
    bool there = i < scan->segments_count && scan->segments[i].number == scan->segment_first;
    return there || i == 0 ? scan->segment_first : scan->segments[0].number;
}

void tn__wal_scan_free(struct tn__wal_scan *scan)
{
    const struct tn__wal_memory *memory = &scan->window.memory;
    tn__wal_memory_free(memory, scan->segments, false);
    tn__wal_memory_free(memory, scan->gaps, false);
    tn__wal_memory_free(memory, scan->tail, false);
    tn__wal_window_free(&scan->window);
    scan->segments = NULL;
    scan->gaps = NULL;
    scan->tail = NULL;
}

void tn__wal_scan_describe(const struct tn__wal_scan *scan, struct tn__text *why)
{
    for (uint64_t i = 0; i < scan->gaps_count; i++) {
        const struct tn__wal_gap *gap = &scan->gaps[i];
        if (gap->counts) {
            char name[TN_WAL_NAME_BYTES];
            tn__wal_name(name, gap->segment, false);
            tn__text_add(why,
                         "log segment %s, offset %llu: %s. Votes and log entries may be lost. The "
                         "node does not vote while they are missing. Check the disk (tenure log "
                         "verify shows all damage)",
                         name, (unsigned long long)gap->offset, gap->what);
            return;
        }
    }
}
