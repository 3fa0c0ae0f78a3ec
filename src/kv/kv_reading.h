/* A transaction that only reads, in steps at one revision. All functions need the store's lock,
 * which is released between two steps.
 *
 *     DECIDES: the compares, also of inner transactions --> READS: one range after the other
 *                                                            ^--' behind the last one
 *
 * The answer consists of *pieces*, in the order of its bytes: the transaction, then each operation
 * of the branch that is taken. The operations of an inner transaction follow it at once. A step
 * gives a *stretch* of them. All errors are found before the first piece is given. */
#ifndef TN_KV_KV_READING_H
#define TN_KV_KV_READING_H

#include "kv/kv.h"

/* A transaction or a range. */
struct tn__kv_piece {
    struct tn__kv_piece *next;  /* NULL: it is the last one */
    struct tn__kv_piece *outer; /* the transaction that has it; NULL: it is the first one */
    uint32_t depth;             /* how many transactions are around it */
    const struct tn__etcd_request_op *op;
    /* A range has the part of the last step here. Only its first part has a header. */
    struct tn__etcd_response_op *answer;
    size_t bytes; /* for the caller; 0 at first */
};

/* If it begins with the first piece and `is_end`, then that piece's answer is the whole one. */
struct tn__kv_stretch {
    struct tn__kv_piece *first; /* NULL: the step has only looked at compares */
    struct tn__kv_piece *last;
    size_t bytes; /* about how long it is */
    bool is_open; /* `last` is a range, which goes on in the next stretch */
    bool is_end;  /* the next step begins anew with the first piece */
};

struct tn__kv_reading; /* Opaque. */

/* tn__kv_check() has accepted the request, and tn__kv_only_reads() holds. The request and the arena
 * must stay until tn__kv_reading_end(). */
struct tn__kv_reading *tn__kv_reading_begin(struct tn__kv *kv,
                                            const struct tn__etcd_txn_request *request,
                                            struct tn__arena *arena);

/* One step, with the bounds of tn__kv_scan_next(). The parts of ranges are in `arena`, and point
 * into the store. No step may follow an error: CORRUPT, COMPACTED, FUTURE_REVISION. */
enum tn__etcd_error tn__kv_reading_next(struct tn__kv_reading *reading, uint32_t looks_max,
                                        size_t bytes_max, struct tn__arena *arena,
                                        struct tn__kv_stretch *stretch);
void tn__kv_reading_end(struct tn__kv_reading *reading);

#endif
