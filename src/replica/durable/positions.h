/* The positions that a witness stores of one group (X3, X5; log/log_witness.h).
 *
 * A position is stored as a checkpoint that has tenure's own state and no machine. So a start finds
 * it as it finds any checkpoint. One side owns the job at a time:
 *
 *   FREE    the loop      A position is due. Stores GIVEN and wakes the executor.
 *   GIVEN   the executor  Writes the file, syncs and renames it.
 *   DONE    the loop      The log machine goes on from there, and the log before it is dropped.
 *
 * A resting witness has voted on nothing after its position, so a newer one can wait in memory. It
 * is due at once when the witness is needed, or when the configurations change.
 *
 * X5. While a full member is missing, no position is safe, and the witness keeps the log. When half
 * of the bound is used, it notes the newest position. At the bound that one is due. */
#ifndef TN_REPLICA_POSITIONS_H
#define TN_REPLICA_POSITIONS_H

#include <stdatomic.h>

#include "log/log_witness.h"

/* Between two positions that a resting witness stores. */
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

    /* The job. */
    _Atomic uint32_t job; /* enum tn__transfer_job */
    struct tn__log_position storing;
    uint64_t random; /* for the id of the file */
    uint64_t bytes;  /* DONE: of the file */
    int error;       /* DONE */
};

/* The log machine allows this position. `known`: its own configurations. */
void tn__positions_allow(struct tn__positions *positions, const struct tn__log_position *position,
                         const struct tn_log_configurations *known);

/* X5: the groups of this witness keep `all_bytes` together, and may keep `bytes_max`. `newest`: the
 * last position that the leader has sent. */
void tn__positions_bound(struct tn__positions *positions, const struct tn__log_position *newest,
                         uint64_t all_bytes, uint64_t bytes_max);

/* Is a position to be stored now? Then the job is GIVEN. `stored`: the slot of the stored one. */
bool tn__positions_begin(struct tn__positions *positions, uint64_t stored, bool rests, tn_time now,
                         uint64_t random);

/* Is the job DONE? Then it is FREE again, and `storing` and `error` have its result. The log had
 * the slots after `former` up to `committed`. */
bool tn__positions_end(struct tn__positions *positions, uint64_t former, uint64_t committed,
                       tn_time now);

#endif
