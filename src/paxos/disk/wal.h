/* The write-ahead log: one for all groups of a node, one sync covers them all (W1).
 *
 * A directory holds segments "00000001.wal" ..., preallocated and zero-filled (W2). A segment is a
 * header block, then *batches*: what one turn of the node wrote, padded to whole blocks, written
 * and synced as one. No block that has been synced is written again while its segment is needed, so
 * a torn write can only hurt what was never vouched for. A batch says how far everything was synced
 * when it was built: the sync mark, by which recovery tells a torn tail from damage (W3). A new
 * segment restates each group's state (TN_LOG_RECORD_STATE), so no idle group pins an old one. The
 * file of a segment that is not needed any more becomes a later one, without zeros.
 * docs/internals/disk_format.md has the rules for that, and the bytes.
 *
 * Threads. Call tn__wal_open() before all else. A batch belongs to the thread that fills it. Only
 * one thread at a time, the writer, may call tn__wal_write(), its halves, prepare, seal and heal.
 * tn__wal_index(), tn__wal_locate(), tn__wal_retain() and tn__wal_drop() use the index, and the
 * caller must lock it. tn__wal_read() may run on any thread beside the writer, as positions never
 * change. Pure: files through common/node_base/file.h, memory through options.allocate. */
#ifndef TN_STORE_WAL_H
#define TN_STORE_WAL_H

#include <tenure/error.h>
#include <tenure/log.h>

#include "common/node_base/file.h"
#include "paxos/disk/wal_memory.h"

struct tn__wal; /* Opaque. */

/* Zeros written at once when a segment is made: the most that a write of the log may have to wait
 * for, about a millisecond. */
#define TN_WAL_ZEROS_BYTES ((uint64_t)1 << 20)

struct tn__wal_options {
    struct tn__files files;
    tn__file directory;     /* open, the caller's until tn__wal_close() */
    uint8_t cluster_id[16]; /* gid: a log of another cluster is refused (V4) */
    uint8_t disk_id[16];    /* of the data directory (V4) */
    uint64_t segment_bytes; /* [32 MiB]; the simulator takes 64 KiB */
    uint32_t block_bytes;   /* 512 or 4096: alignment of writes, buffers and lengths. [4096] */
    uint32_t direct;        /* files are opened with TN_FILE_DIRECT, writes are synchronous */
    uint64_t value_bytes_max;
    /* W3: a segment with this number or a higher one has existed, by what is remembered elsewhere
     * (tn__node_file); if none is there now the log is damaged. 0: there may be no log. */
    uint64_t segment_known;
    /* How often this directory was started, this time included, by what is remembered elsewhere
     * (the restart word): the batches of a damaged log get numbers above all that an earlier start
     * can have given, so that none of those, should it come back, passes for one of these. 0: not
     * known. */
    uint64_t starts;
    /* TN_WAL_ZEROS_BYTES of zeros, aligned, which are only read. NULL: the log allocates them. */
    const void *zeros;
    /* Grow, shrink or (bytes 0) free a block; `aligned`: to block_bytes. NULL: no memory. */
    void *(*allocate)(void *context, void *block, size_t bytes, bool aligned);
    void *allocate_context;
};

/* What recovery shows, in the order of the log; a later record overrules an earlier one. Of `state`
 * the fields promise, committed and checksum are what a segment's beginning restates;
 * what holds at the end of the log, tn__wal_found() tells. Each may be NULL. `bytes` of an entry
 * are borrowed until the call returns. A non-zero result ends recovery and is returned by
 * tn__wal_open(). */
struct tn__wal_visitor {
    void *context;
    int (*state)(void *context, const struct tn_log_record *record,
                 const struct tn_log_recovered *state);
    int (*record)(void *context, const struct tn_log_record *record,
                  const struct tn_log_entry *entries, const void *const *bytes);
};

/* What recovery found (docs/guides/replace_member.md says what to do about it). */
struct tn__wal_report {
    uint64_t segments_count;
    uint64_t records_count;
    uint64_t bytes_read;
    uint64_t bytes_cut;       /* a torn tail past the last sync mark (W3) */
    uint64_t bytes_rewritten; /* the tail past the mark that was whole: written again and synced */
    uint64_t segment; /* the one now being written: what tn__node_file_write_log() remembers */
    uint32_t damaged; /* W3: bytes before the mark are damaged or missing: see `why` */
    uint32_t lost;    /* so are some, damaged or healed since: see tn__wal_heal() */
};

/* Read the log, check every byte of it, rewrite its tail (W3), and make it ready to be written. An
 * empty directory is a log that begins. With damage before the sync mark it succeeds with
 * report->damaged set: what was readable has been shown, and every group counts as damaged. Errors:
 * TN_ERROR_IO, TN_ERROR_NO_MEMORY, TN_ERROR_DISK_FULL, TN_ERROR_READ_ONLY, TN_ERROR_VERSION,
 * TN_ERROR_NOT_EMPTY (a log of another cluster or directory), those of the visitor; `why` says in
 * a sentence which file, which offset, what is wrong and what to do. */
int tn__wal_open(struct tn__wal **wal, const struct tn__wal_options *options,
                 const struct tn__wal_visitor *visitor, struct tn__wal_report *report, char *why,
                 size_t why_size);

/* Writes nothing: see tn__wal_seal(). NULL is none. */
void tn__wal_close(struct tn__wal *wal);

/* What recovery found of a group, its last record and every segment considered; to be asked before
 * the first write. `applied` is left 0. `damaged` is 2 if the promise may be lost, too (V4): damage
 * after which nothing tells it, or a damaged log that knows nothing of the group. False: nothing is
 * known, *recovered is all zero but `damaged`. */
bool tn__wal_found(const struct tn__wal *wal, uint32_t group, struct tn_log_recovered *recovered);

/* ---- Writing --------------------------------------------------------------------------------- */

/* The bytes behind a handle, `value->bytes` of them. */
typedef const void *(*tn__wal_bytes)(void *context, uint64_t handle);

/* One turn's records, encoded as they are added; grows by options.allocate. */
struct tn__wal_batch;

int tn__wal_batch_new(struct tn__wal *wal, struct tn__wal_batch **batch);
void tn__wal_batch_free(struct tn__wal_batch *batch);
void tn__wal_batch_clear(struct tn__wal_batch *batch);
uint64_t tn__wal_batch_bytes(const struct tn__wal_batch *batch);
/* `entries` is the record's first one; entries_first is not looked at. A long run becomes several
 * records. Errors: TN_ERROR_NO_MEMORY (the batch is as before). */
int tn__wal_batch_add(struct tn__wal_batch *batch, const struct tn_log_record *record,
                      const struct tn_log_entry *entries, tn__wal_bytes bytes, void *context);

/* Make the batch durable: it is when this returns 0. Errors: TN_ERROR_DISK_FULL: nothing was
 * written, it may be tried again (W4). Anything else is final: what was written is unknown and the
 * log takes no more (W2); every later call returns the same. */
int tn__wal_write(struct tn__wal *wal, struct tn__wal_batch *batch);

/* The same in two halves, for a writer that does not wait for the disk: where the batch needs but
 * one direct write, _begin() says which, the caller carries it out, and tells _end() how it went;
 * the batch is durable when that returns 0. False: it needs more (the next segment) or cannot be:
 * tn__wal_write(), which may take the place of _end() at any time before the write was begun, too.
 * Between the two nothing else may be asked of the log but what other threads may ask. Errors of
 * _end(): as tn__wal_write(); TN_ERROR_DISK_FULL is none of them, the space is there already. */
struct tn__wal_pending {
    tn__file file;
    uint64_t offset;
    const void *bytes; /* the batch's */
    size_t length;
};
bool tn__wal_write_begin(struct tn__wal *wal, struct tn__wal_batch *batch,
                         struct tn__wal_pending *pending);
int tn__wal_write_end(struct tn__wal *wal, struct tn__wal_batch *batch, int error);

/* Make the next segment ahead of need, and give up old ones: one bounded step, about a millisecond
 * of zeros. While batches follow each other the next segment grows with the use of this one, so
 * that no batch waits for many zeros. While the writer is `idle`, all of it is made, from half of a
 * segment on. After tn__wal_seal() one that is begun is completed, and the files that wait to be
 * used again are removed. Two stay if tn__wal_expect() has announced a need. *more: an idle writer
 * has more to do. A full disk is no error here. Errors: as tn__wal_write(). */
int tn__wal_prepare(struct tn__wal *wal, bool idle, bool *more);
/* Is there anything for tn__wal_prepare() to do? Of the same thread. */
bool tn__wal_has_ahead(const struct tn__wal *wal, bool idle);

/* Vouch for the last batch, so that damage of it is told from a torn write, and say which segments
 * are not needed any more: an empty batch, unless all of that was written already. When nothing was
 * written for a while, and before a clean end. Errors: as tn__wal_write(). */
int tn__wal_seal(struct tn__wal *wal);

/* After TN_ERROR_IO: whether the disk had no space to overwrite a preallocated part of a segment.
 * That happens where the file system copies on write. Call it while no write is in progress. */
bool tn__wal_lacked_space(const struct tn__wal *wal);

/* W3: every group has fetched what the damage may have taken, and that is written, with a record of
 * each that calls all of it committed: later starts need not count it as damage any more. Should
 * the damaged part grow, they do not see it either: where report->lost is set, the caller holds
 * what is there against the checksum of the committed prefix, and what fails is damage of that
 * group. Until this was called the damaged segment and all after it stay, also after such a start:
 * without them a later start could not see that something is missing. Durable when it returns 0.
 * Errors: as tn__wal_write(). */
int tn__wal_heal(struct tn__wal *wal);

/* V4: this group has existed. If the damaged log knows nothing of it, its promise may be lost, and
 * the next write or tn__wal_heal() stores that [the writer]. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_doubt(struct tn__wal *wal, uint32_t group);

/* Enter a durable batch into the index of slots. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_index(struct tn__wal *wal, const struct tn__wal_batch *batch);

/* ---- Reading --------------------------------------------------------------------------------- */

/* Where the newest durable record that holds (group, slot) is. */
struct tn__wal_position {
    uint64_t segment;
    uint64_t offset;     /* of the record */
    uint32_t bytes;      /* of the record, header included */
    uint32_t count;      /* slots that it is the newest for: others in it are to be passed over */
    uint64_t slot_first; /* the first of them */
};

/* Errors: TN_ERROR_NOT_FOUND. */
int tn__wal_locate(const struct tn__wal *wal, uint32_t group, uint64_t slot,
                   struct tn__wal_position *position);

/* Read one record into `buffer` (position->bytes of it) and check it. Entries point into it.
 * A record has at most TN_LOG_RUN_MAX entries. Errors: TN_ERROR_DAMAGED, TN_ERROR_IO,
 * TN_ERROR_NOT_FOUND (dropped meanwhile), TN_ERROR_NO_MEMORY, TN_ERROR_TOO_LARGE (entries_max). */
int tn__wal_read(const struct tn__wal *wal, const struct tn__wal_position *position, void *buffer,
                 size_t buffer_bytes, struct tn_log_record *record, struct tn_log_entry *entries,
                 const void **bytes, uint32_t entries_max);

/* Reads a log slot by slot. It keeps the last record, so each record is read once for a run of
 * slots. All zero at first. */
struct tn__wal_slots {
    struct tn__wal_memory memory;
    struct tn__wal_position position;
    bool loaded;
    void *buffer;
    uint64_t capacity;
    struct tn_log_record record;
    struct tn_log_entry entries[TN_LOG_RUN_MAX];
    const void *bytes[TN_LOG_RUN_MAX];
};

/* The entry of a slot at the position from tn__wal_locate(). It and its bytes are valid until
 * the next call. Errors: as tn__wal_read(). */
int tn__wal_slots_read(const struct tn__wal *wal, struct tn__wal_slots *slots,
                       const struct tn__wal_position *position, uint32_t group, uint64_t slot,
                       const struct tn_log_entry **entry, const void **bytes);
/* Give back its memory, not itself. NULL is none. */
void tn__wal_slots_end(struct tn__wal_slots *slots);

/* ---- Space ----------------------------------------------------------------------------------- */

/* K1: the bytes of the segments that the group's slots from `first` to `last` take, with padding. A
 * record counts for its last slot. It uses the index, and visits each of these records. */
uint64_t tn__wal_space(const struct tn__wal *wal, uint32_t group, uint64_t first, uint64_t last);

/* K1: slots of the group below `slot` are not needed any more. After the next tn__wal_write(),
 * tn__wal_prepare() gives up the segments that are not needed any more. */
void tn__wal_retain(struct tn__wal *wal, uint32_t group, uint64_t slot);

/* K2: a record with `passed` leaves the group's slots below `end` in the index. They are committed.
 * Only tn__wal_retain() or the next start removes them. It uses the index. */
void tn__wal_keep(struct tn__wal *wal, uint32_t group, uint64_t end);

/* How long the log becomes before more of it is given up. Files that it does not need until then
 * are removed, and not kept to be used again. Without this call all are kept [any thread]. */
void tn__wal_expect(struct tn__wal *wal, uint64_t bytes);

#define TN_WAL_FREE_UNKNOWN UINT64_MAX

/* The writer measures the free space around each allocation of a segment, and in
 * tn__wal_reclaim(). The sizes of the files are estimated from their number. */
struct tn__wal_usage {
    uint64_t measurement;   /* counts the measurements */
    uint64_t free_bytes;    /* of the file system */
    uint64_t ready_bytes;   /* that the log can write without an allocation */
    uint64_t spare_bytes;   /* of the files that wait to be used again */
    uint64_t files_bytes;   /* of all files of the log */
    uint64_t segment_bytes; /* the usual length */
    bool has_dead_segments; /* tn__wal_reclaim() may find some to remove */
};

/* K9 [any thread]. */
struct tn__wal_usage tn__wal_usage(const struct tn__wal *wal);
uint64_t tn__wal_measurement(const struct tn__wal *wal);

/* K9: leave so much of the file system free [any thread]. The log removes spare files for that, and
 * makes no segment ahead of need. A batch that needs a segment still gets a short one. With 0 the
 * log takes what it can get. */
void tn__wal_leave_free(struct tn__wal *wal, uint64_t bytes);

/* K9: give up all segments that are not needed any more, and measure the free space [the writer].
 * Errors: as tn__wal_write(). */
int tn__wal_reclaim(struct tn__wal *wal);

/* The group is gone from this node, and its writes have ended. Its entries are not needed. Its
 * promise is kept unless the log has a record under a later key. */
void tn__wal_drop(struct tn__wal *wal, uint32_t group);

/* Segments go from the oldest on. If a slot of a quiet group holds many that others do not need any
 * more, what is needed of the oldest segment is written again with the next batch (wal_move.c has
 * the theory). In this order, by one thread at a time:
 *
 *   tn__wal_should_move()   [lock of the index] is it worth it? Cheap, asked before each batch
 *   tn__wal_move_find()     [lock of the index] which records; a bounded look
 *   tn__wal_move_read()     [any thread] reads them
 *   tn__wal_move_add()      [lock of the index] adds them to the batch that is written next, when
 *                           every batch written before is in the index
 *
 * On a full disk the next batch waits for the space that the move would free. So the records get a
 * batch of their own, which goes into the reserve at the end of the segment, before that one:
 *
 *   tn__wal_move_add()      with `batch` NULL
 *   tn__wal_move_write()    [the writer] before any other write
 *   tn__wal_move_index()    [lock of the index] if that has returned 0 */
bool tn__wal_should_move(const struct tn__wal *wal, bool saves_space);
/* K9, in its place while space is short: would moves free more than they write? That visits the
 * segments. */
bool tn__wal_can_shrink(const struct tn__wal *wal);
/* Errors: TN_ERROR_NOT_FOUND: none; *more: among those that were looked at. TN_ERROR_NO_MEMORY. */
int tn__wal_move_find(struct tn__wal *wal, bool *more);
/* After tn__wal_move_find() returned 0. After an error nothing is to be added. Errors: as
 * tn__wal_read(). But for TN_ERROR_NO_MEMORY, the segment stays until the next start, as it can't
 * be read. */
int tn__wal_move_read(struct tn__wal *wal);
/* After tn__wal_move_read() returned 0. Errors: TN_ERROR_NO_MEMORY: some were not added, and will
 * be found again. */
int tn__wal_move_add(struct tn__wal *wal, struct tn__wal_batch *batch);
/* Errors: as tn__wal_write(); TN_ERROR_DISK_FULL also if nothing was added. */
int tn__wal_move_write(struct tn__wal *wal);
/* Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_move_index(struct tn__wal *wal);

#endif
