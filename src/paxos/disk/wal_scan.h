/* Reading a whole log: every batch in its order, and what is wrong with it. Changes nothing.
 *
 *   segments in the order of their numbers
 *     batches one after the other: sequence n, n + 1, n + 2 ...
 *       a bad spot: no whole batch n where it should be.
 *         A later batch, here or in a later segment, says that n was synced      --> a gap: damage
 *         nothing does                                                           --> torn: cut
 *
 * A batch is written when all before it are synced, and says so by its mark. So a torn write can
 * only be the last one. A bad spot is damage, not a tear, if something shows that it was written
 * whole (fault.D16): a mark at or above n; bytes after a damaged batch whose header is whole; a
 * segment made by recovery, which was synced before it had a name. A block that cannot be read is
 * never taken for torn.
 *
 * A header or a record of a later version (wal_codec.h) is no bad spot: it ends the scan.
 *
 * Batches at or above the first one of any later segment made by recovery were rewritten into
 * that one (W3): here they are passed over.
 *
 * Zeros show that nothing was written there. In a file that was another segment before there are
 * none, so only the whole header of a batch shows that something was.
 *
 * A segment made by recovery vouches for its batches not being torn, but not for their being
 * durable: the directory may not have been synced, and its name be only in the cache. A number
 * missing in the row is no gap if the sequence goes on: such a segment was rewritten and is gone.
 *
 * The scan judges the disk. It evicts each segment from the page cache before it reads it, because
 * a cached copy hides damage, and may have bytes that a failed sync has never stored. What the scan
 * has read stays in the cache for the replay. Pages that wait for their write-back can't be
 * evicted. They belong to the tail, which recovery writes again.
 *
 * A gap counts unless its segment is below the first one needed, or what it held was fetched from
 * peers since (healed). */
#ifndef TN_STORE_WAL_SCAN_H
#define TN_STORE_WAL_SCAN_H

#include "common/base/text.h"
#include "paxos/disk/wal_codec.h"
#include "paxos/disk/wal_window.h"

struct tn__wal_scan_segment {
    uint64_t number;
    uint64_t bytes;       /* of the file */
    uint64_t made_bytes;  /* it had when it was made */
    uint64_t former;      /* the segment that the file was before; 0: the file was new */
    uint64_t end;         /* where its last whole batch ends */
    uint64_t batch_first; /* made by recovery: see struct tn__wal_head; 0: made ahead */
    uint64_t batch_last;
    uint64_t begins;  /* the sequence it begins with; 0: not known, or nothing in it */
    uint64_t vouched; /* what its first blocks vouch for */
    uint64_t later;   /* what those of later segments vouch for */
    uint64_t limit;   /* batches from here on are in later segments made by recovery; 0: none */
    uint32_t block_bytes;
    bool head_whole;
};

struct tn__wal_gap {
    uint64_t segment;
    uint64_t segment_last; /* of several files that are missing; else 0 */
    uint64_t offset;
    uint64_t sequence; /* the first batch that is missing; 1 if that is not known */
    uint64_t last;     /* the last one; UINT64_MAX: nothing follows */
    uint64_t bytes;    /* torn: what is cut */
    const char *what;
    bool torn;   /* nothing vouches for it */
    bool lost;   /* it was synced, in a segment that is needed */
    bool counts; /* and was not fetched again since: damage */
};

/* Each may be NULL; what is not 0 ends the scan and is its result. */
struct tn__wal_scan_visitor {
    void *context;
    int (*batch)(void *context, const struct tn__wal_batch_head *head);
    /* `head` is NULL for a record that was saved from a damaged batch. */
    int (*record)(void *context, const struct tn__wal_batch_head *head,
                  const struct tn__wal_record *record, struct tn__wal_place place,
                  const uint8_t *bytes);
};

struct tn__wal_scan {
    /* The caller's: */
    struct tn__wal_window window; /* with files and memory; file TN_FILE_NONE */
    tn__file directory;
    struct tn__wal_scan_visitor visitor;
    struct tn__text *why;
    uint64_t segment_known; /* one with this number or above has existed */
    uint32_t block_bytes;   /* of a segment whose header is damaged */
    bool any_identity;      /* take the ids of the first segment */
    uint8_t cluster_id[16];
    uint8_t disk_id[16];

    /* What was found: */
    struct tn__wal_scan_segment *segments;
    uint64_t segments_count;
    uint64_t segments_capacity;
    struct tn__wal_gap *gaps;
    uint64_t gaps_count;
    uint64_t gaps_capacity;
    struct tn__wal_batch_head *tail; /* whole batches that nothing vouches for yet */
    uint64_t tail_count;
    uint64_t tail_capacity;
    uint64_t batches_count;
    uint64_t records_count;
    uint64_t bytes_cut;
    uint64_t sequence; /* of the last whole batch; 0: none */
    uint64_t mark;     /* the highest of a whole batch: up to here all is durable */
    uint64_t vouched;  /* and of segments' headers: up to here all was synced, so is not torn */
    uint64_t healed;
    uint64_t segment_first;
    bool damaged;

    /* Its own: */
    uint32_t seed;
    uint64_t next;           /* the sequence expected; 0: any */
    uint64_t sequence_first; /* of the first whole batch; 0: none */
    int list_error;
};

/* Errors: those of the operations and of the visitor, TN_ERROR_NO_MEMORY, TN_ERROR_VERSION,
 * TN_ERROR_NOT_EMPTY; `why` says what and where. Release what was found in any case. */
int tn__wal_scan_run(struct tn__wal_scan *scan);
void tn__wal_scan_free(struct tn__wal_scan *scan);

/* The first segment that a start uses. Earlier files only wait to be removed or reused. If the
 * segment that the batches name is gone, an earlier one may have a copy of it, so all are kept. */
uint64_t tn__wal_scan_first_kept(const struct tn__wal_scan *scan);

/* The first gap that counts, in a sentence. */
void tn__wal_scan_describe(const struct tn__wal_scan *scan, struct tn__text *why);

/* Used by wal_scan.c and wal_scan_spot.c. */
int tn__wal_scan_gap(struct tn__wal_scan *scan, const struct tn__wal_gap *gap);
int tn__wal_scan_salvage(struct tn__wal_scan *scan, const struct tn__wal_batch_head *head);
/* No whole batch at `*at`: decide why. On return `*at` is where to go on, or the file's end. `head`
 * is NULL if not even the header is whole. */
int tn__wal_scan_spot(struct tn__wal_scan *scan, uint64_t index, uint64_t *at,
                      const struct tn__wal_batch_head *head);

#endif
