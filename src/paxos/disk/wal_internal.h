/* The log's parts, as its files share them.
 *
 *   wal.c           opening and closing, writing, healing
 *   wal_batch.c     a turn's records, encoded
 *   wal_segment.c   the segment being written and the one being made ahead
 *   wal_space.c     the free space of the disk, and what the log may take of it
 *   wal_recover.c   what a start finds, shows and rewrites (over wal_scan.c)
 *   wal_read.c      single records, by any thread
 *   wal_move.c      records of the oldest segment, written again so that it can go
 *   wal_states.c    what is restated of each group       wal_index.c   where each slot is
 *   wal_codec.c     bytes                                wal_window.c  reading in pieces
 *
 * The writer's thread owns all of struct tn__wal but `index` (the caller's lock), `readers` and
 * what is marked atomic. */
#ifndef TN_STORE_WAL_INTERNAL_H
#define TN_STORE_WAL_INTERNAL_H

#include "paxos/disk/wal.h"
#include "paxos/disk/wal_codec.h"
#include "paxos/disk/wal_index.h"
#include "paxos/disk/wal_memory.h"
#include "paxos/disk/wal_scan.h"
#include "paxos/disk/wal_states.h"

/* Groups whose end the writer has not heard of yet. More are not remembered: their state is
 * restated once more, which costs a record and harms nothing. */
#define TN_WAL_DROPS_MAX 64

/* The first segment of a run is small, so that many starts take neither time nor space. */
#define TN_WAL_FIRST_DIVISOR 16

/* A damaged log's batches are numbered from the start's number times 2^40 on: a million millions of
 * batches for each of eight million starts, below 2^63 at most. */
#define TN_WAL_START_BITS 40
#define TN_WAL_STARTS_MASK ((1ULL << 23) - 1)

/* One record of a batch. */
struct tn__wal_item {
    uint64_t offset; /* in the batch */
    uint32_t sum;    /* its checksum without its place */
};

struct tn__wal_batch {
    struct tn__wal_memory memory;
    uint32_t block_bytes;
    uint32_t reserved;
    uint8_t *bytes; /* aligned; the header's room first */
    uint64_t used;
    uint64_t capacity; /* whole blocks */
    struct tn__wal_item *items;
    uint64_t items_count;
    uint64_t items_capacity;
    struct tn__wal_place place; /* where it was written; segment 0: it was not */
};

/* The segment being written. */
struct tn__wal_current {
    tn__file file;
    uint64_t number;
    uint64_t bytes;    /* of the file */
    uint64_t at;       /* the next batch goes here */
    uint64_t retry_at; /* the disk had no space for the next segment: try again at this offset */
};

/* The one after it: made as NUMBER.new, zeroed, synced, given a header, and only then its name. Its
 * file may be a spare one, which needs no zeros:
 *
 *   NUMBER.wal --a durable batch says that it is not needed--> NUMBER.new, spare --.
 *        ^                                                                         | next begins
 *        '---------- header, name -------- LATER.new, the next one <---------------'
 */
struct tn__wal_next {
    tn__file file; /* NONE: not begun */
    uint64_t number;
    uint64_t former; /* the segment that the file was before; 0: the file is new */
    uint64_t bytes;  /* it shall have */
    uint64_t zeroed; /* so far */
    bool named;
    bool synced;
};

/* K9. All fields are atomic. The writer sets them, apart from `leave_bytes`. */
struct tn__wal_space {
    uint64_t measurement;
    uint64_t free_bytes;
    uint64_t ready_bytes;
    uint64_t spare_bytes;
    uint64_t files_bytes;
    uint64_t current;   /* the number of that segment */
    uint64_t reclaimed; /* the last tn__wal_reclaim() has dealt with the segments below this one */
    uint64_t leave_bytes;
};

struct tn__wal_readers;
struct tn__wal_moves;

struct tn__wal {
    struct tn__wal_options options;
    struct tn__wal_memory memory;
    uint32_t seed;
    int failed;             /* the error that ended it (W2) */
    bool lacked_space;      /* that error was a lack of space for an overwrite */
    uint64_t sequence;      /* of the last batch written */
    uint64_t durable;       /* of the last batch synced: the mark of the next */
    uint64_t healed;        /* W3 */
    uint64_t before;        /* all damage that this start found lies at or below */
    uint64_t segment_first; /* said by each batch: those below are not needed */
    uint64_t oldest;        /* files below are gone, or spare */
    uint64_t spare;         /* files from here up to `oldest` can become segments again */
    uint64_t expected;      /* atomic: bytes that the log needs before more is given up */
    uint64_t usual_first;   /* the first segment of this run with the usual length */
    uint64_t pinned;     /* atomic; W3: segments from here on stay until tn__wal_heal(); 0: none */
    uint64_t unreadable; /* atomic: a segment whose records could not be moved: it stays; 0: none */
    bool damaged;        /* W3: until then every group counts as damaged */
    bool owes_states;    /* V4: tn__wal_doubt() has added a state that no batch has yet */
    bool sealed;         /* the last batch holds nothing that a later one must confirm */
    struct tn__wal_current current;
    struct tn__wal_next next;
    struct tn__wal_space space;
    struct tn__wal_states states;
    uint64_t turn;               /* the group that was restated last */
    struct tn__wal_batch *own;   /* of the log itself: STATE, what recovery rewrites, seals */
    struct tn__wal_batch *moved; /* records that are moved while the disk is full */
    uint8_t *block;              /* aligned, a block */
    uint8_t *zeros;              /* aligned; NULL: the caller has given some in `options` */
    uint64_t zeros_bytes;

    struct tn__wal_index index;       /* the caller's to lock */
    uint64_t needed;                  /* atomic: no run points below this segment */
    uint64_t live;                    /* atomic: the space of all runs */
    uint32_t drops[TN_WAL_DROPS_MAX]; /* atomic: group + 1 */
    struct tn__wal_readers *readers;
    struct tn__wal_moves *moves; /* NULL: not needed so far */
};

/* ---- wal_batch.c ---- */

/* Append a record of which `bytes` are those on disk. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_batch_copy(struct tn__wal_batch *batch, const struct tn__wal_record *record,
                       const uint8_t *bytes);
/* Append the STATE of a group. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_batch_state(struct tn__wal_batch *batch, const struct tn__wal_state *state);
/* Whole blocks that it takes. */
uint64_t tn__wal_batch_padded(const struct tn__wal_batch *batch);
/* Give header, records and padding their last bytes; `head` needs all but sizes and sums. */
void tn__wal_batch_finish(struct tn__wal_batch *batch, struct tn__wal_batch_head *head,
                          uint32_t seed);

/* ---- wal_segment.c ---- */

/* The length of a short segment, such as the first one of a run. */
uint64_t tn__wal_first_bytes(const struct tn__wal *wal);

/* Make the next segment, at least `bytes` long, going on where it was left. `zeros`: how many may
 * be written now; *done: it is ready. Errors: those of the operations; after one the file is
 * gone. */
int tn__wal_next_make(struct tn__wal *wal, uint64_t bytes, uint64_t zeros, bool *done);
/* It is ready, and that long. */
bool tn__wal_next_is_made(const struct tn__wal *wal, uint64_t bytes);
/* By parts: without a name yet. `head` of the segment. */
int tn__wal_next_begin(struct tn__wal *wal, uint64_t number, uint64_t bytes);
int tn__wal_next_zero(struct tn__wal *wal, uint64_t zeros);
int tn__wal_next_name(struct tn__wal *wal, const struct tn__wal_head *head);
void tn__wal_next_abandon(struct tn__wal *wal);
/* The next segment becomes the current one. */
void tn__wal_next_enter(struct tn__wal *wal);
/* Restate every group in wal->own. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_restate(struct tn__wal *wal);
/* Write a batch into the current segment, where it must fit; durable if `sync`. */
int tn__wal_put(struct tn__wal *wal, struct tn__wal_batch *batch, bool sync);
/* By parts: what to write where; and that it was written. */
void tn__wal_put_begin(const struct tn__wal *wal, struct tn__wal_batch *batch,
                       struct tn__wal_pending *pending);
void tn__wal_put_end(struct tn__wal *wal, struct tn__wal_batch *batch, bool synced);
/* Take files below segment_first out of the log, at most `limit`. They become spare. */
void tn__wal_remove_old(struct tn__wal *wal, uint64_t limit);
/* How many spare files the log does not need. */
uint64_t tn__wal_surplus(const struct tn__wal *wal);
/* Remove spare files, at most `limit`. */
void tn__wal_remove_spare(struct tn__wal *wal, uint64_t limit);

/* ---- wal_space.c ---- */

/* Update what tn__wal_usage() shows of the files. */
void tn__wal_publish_usage(struct tn__wal *wal);
/* The same with a new measurement. Spare files are removed while too little is free. */
void tn__wal_measure(struct tn__wal *wal);
/* May the next segment have `bytes`, by the last measurement? */
bool tn__wal_may_grow(const struct tn__wal *wal, uint64_t bytes);

/* ---- wal_recover.c ---- */

int tn__wal_recover(struct tn__wal *wal, const struct tn__wal_visitor *visitor,
                    struct tn__wal_report *report, struct tn__text *why);

/* ---- wal_read.c ---- */

/* NULL: no memory. */
struct tn__wal_readers *tn__wal_readers_new(const struct tn__wal_memory *memory);
void tn__wal_readers_free(struct tn__wal_readers *readers, const struct tn__files *files);
/* Segments below are gone: let go of their files. */
void tn__wal_readers_forget(struct tn__wal_readers *readers, const struct tn__files *files,
                            uint64_t segment);
/* As tn__wal_read(), but the record stays as it is on disk. */
int tn__wal_read_record(const struct tn__wal *wal, const struct tn__wal_position *position,
                        uint8_t *buffer, struct tn__wal_record *record);

/* ---- wal_move.c ---- */

void tn__wal_moves_free(struct tn__wal_moves *moves);

#endif
