/* Decides when a witness stores its *position* in one group: the slot up to which it drops the log
 * (X3, X5; log/log_witness.h).
 *
 * A position is stored as a checkpoint that has tenure's own state and no machine. So a start finds
 * it as it finds any checkpoint. One thread at a time owns the job of writing it:
 *
 *   FREE    the loop      A position is due. Stores GIVEN and wakes the executor.
 *   GIVEN   the executor  Writes the file, syncs and renames it.
 *   DONE    the loop      The log machine goes on from there, and the log before it is dropped.
 *
 * A resting witness has voted on nothing after its position, so a newer one can wait in memory. It
 * is due at once when the witness is needed, or when the configurations change.
 *
 * X5. While a full member is missing, no position is safe, and the witness keeps the log. When the
 * log reaches half of its size limit, the witness remembers the newest position. When the log
 * reaches the limit, the witness stores that position. */
#ifndef TN_REPLICA_POSITIONS_H
#define TN_REPLICA_POSITIONS_H

#include <stdatomic.h>

#include "log/log_witness.h"

/* The minimum interval between two positions that a resting witness stores. */
#define TN_POSITIONS_APART_NS (2 * TN_SECOND)

#define TN_WITNESS_BYTES_DEFAULT (1ULL << 30)

struct tn__positions {
    /* The loop. */
    struct tn__log_position next;   /* the newest that may be stored; slot 0: none */
    struct tn__log_position middle; /* X5; slot 0: none */
    bool is_urgent;                 /* `next` is due, though the witness rests */
    uint64_t kept_bytes;            /* of the committed slots after the stored position, about */
    tn_time stored_at;              /* when the last job has ended, or the present one has begun */
    bool has_failed;                /* the last job */
    bool is_at_bound;               /* X5: from the bound until a safe position is stored */
    /* X5: only these full members are known to have the slots up to the stored position. 0: that
     * position is safe, or there is none. */
    tn_member_set holders;

    /* The job of writing a position. The state `job` decides which thread owns these fields. */
    _Atomic uint32_t job; /* enum tn__transfer_job */
    struct tn__log_position storing;
    uint64_t random; /* the random id of the new file */
    uint64_t bytes;  /* in state DONE: the size of the file */
    int error;       /* in state DONE: the result */
};

/* Record that the log machine allows storing this position. `known` has that machine's current
 * configurations. */
void tn__positions_allow(struct tn__positions *positions, const struct tn__log_position *position,
                         const struct tn_log_configurations *known);

/* X5: enforce the size limit. The logs of all groups of this witness take `all_bytes`, and may take
 * `bytes_max`. `newest` is the last position that the leader has sent. */
void tn__positions_bound(struct tn__positions *positions, const struct tn__log_position *newest,
                         uint64_t all_bytes, uint64_t bytes_max);

/* If a position is due, set the job to GIVEN and return true. `stored` is the slot of the position
 * that is on disk. */
bool tn__positions_begin(struct tn__positions *positions, uint64_t stored, bool rests, tn_time now,
                         uint64_t random);

/* If the job is DONE, set it to FREE and return true. `storing` and `error` then have its result.
 * Before the job, the log held the slots after `former`, up to `committed`. */
bool tn__positions_end(struct tn__positions *positions, uint64_t former, uint64_t committed,
                       tn_time now);

#endif
