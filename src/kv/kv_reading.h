/* An answer that is read from the store in steps: that of a transaction that only reads, or the
 * long one of a command. All functions need the store's lock, which is released between two steps.
 *
 *     tn__kv_reading_begin() --> DECIDES: the compares, also of inner transactions
 *                                   v
 *     a command was executed --> READS: one piece after the other --> tn__kv_reading_end()
 *                                 ^--' behind the last one
 *
 * The answer consists of *pieces*, in the order of its bytes: the transaction, then each operation
 * of the branch that is taken. The operations of an inner transaction follow it at once. A step
 * gives a *stretch* of them. All errors are found before the first piece is given.
 *
 * The reading of a command (struct tn__kv_long_result) holds no pair. A put or a deletion finds
 * what it has replaced in the journal, and a range sees the changes of the operations before it. A
 * pin keeps all that, also when the store is compacted or replaced. */
#ifndef TN_KV_KV_READING_H
#define TN_KV_KV_READING_H

#include "kv/kv.h"

struct tn__kv_changed;

/* A transaction or an operation. */
struct tn__kv_piece {
    struct tn__kv_piece *next;  /* NULL: it is the last one */
    struct tn__kv_piece *outer; /* the transaction that has it; NULL: it is the first one */
    uint32_t depth;             /* how many transactions are around it */
    const struct tn__etcd_request_op *op;
    /* An operation has the part of the last step here. Only its first part has a header. */
    struct tn__etcd_response_op *answer;
    size_t bytes; /* for the caller; 0 at first */

    /* The reading's own. */
    int64_t revision;                     /* of the store behind the operation */
    const struct tn__kv_changed *changed; /* by the operations before it */
    uint64_t place;                       /* of its first change in the journal */
    uint64_t changes_count;
};

/* If it begins with the first piece and `is_end`, then that piece's answer is the whole one. */
struct tn__kv_stretch {
    struct tn__kv_piece *first; /* NULL: the step has only looked at compares */
    struct tn__kv_piece *last;
    size_t bytes; /* about how long it is */
    bool is_open; /* `last` is a range or a deletion, which goes on in the next stretch */
    bool is_end;  /* the next step begins anew with the first piece */
};

/* tn__kv_check() has accepted the request, and tn__kv_only_reads() holds. The request and the arena
 * must stay until tn__kv_reading_end(). */
struct tn__kv_reading *tn__kv_reading_begin(struct tn__kv *kv,
                                            const struct tn__etcd_txn_request *request,
                                            struct tn__arena *arena);

/* One step, with the bounds of tn__kv_scan_next(). The parts are in `arena`, and point
 * into the store. No step may follow an error: CORRUPT, COMPACTED, FUTURE_REVISION. */
enum tn__etcd_error tn__kv_reading_next(struct tn__kv_reading *reading, uint32_t looks_max,
                                        size_t bytes_max, struct tn__arena *arena,
                                        struct tn__kv_stretch *stretch);
void tn__kv_reading_end(struct tn__kv_reading *reading);

#endif
