/* Crowds: when calls that come wait for others, so that they share records, frames and syncs.
 *
 * A *wave* is the calls that went to the disk together. While the disk writes one wave, further
 * calls wait, and their callers do not wake the loop. After the write of a large wave the loop
 * waits once more, until as many calls have arrived as the wave had: callers that get an answer are
 * likely to propose again. So the calls under way make one wave, not two of half the size, and the
 * cost of a batch is paid half as often. The caller that completes the number wakes the loop. After
 * a small wave no call waits.
 *
 *   open --begin--> writing --written--> filling --enough, or its time is over--> open
 *                      '------- small, or failed; too many; too long ------------^
 *
 * inv. 1: the loop looks at every call that was left. Either its caller wakes the loop, or the call
 * is counted in `left`. Then the caller that reaches `enough` wakes the loop, or the loop turns
 * when the disk is done, or at `until`.
 *
 * Every thread may call tn__crowd_left(), after the call is where the loop finds it. All other
 * functions are for the loop. */
#ifndef TN_NODE_NODE_CROWD_H
#define TN_NODE_NODE_CROWD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <tenure/types.h>

/* Calls wait at most this long, and at most this many of them. */
#define TN_CROWD_NS (2 * TN_MILLISECOND)
#define TN_CROWD_CALLS_MAX 512U

/* A wave that is waited for again has so many calls at least. */
#define TN_CROWD_WAVE_MIN 32U

/* How long, in units of what its write took: a majority has it, it is executed and its callers are
 * back after two or three. */
#define TN_CROWD_PATIENCE 4U

struct tn__crowd {
    _Atomic bool holds;      /* calls wait */
    _Atomic bool writing;    /* for the disk; else for each other */
    _Atomic uint32_t left;   /* calls that were ever left; this and all counts below wrap around */
    _Atomic uint32_t enough; /* of `left`, for a wave */

    /* Loop. */
    uint32_t taken;   /* calls that were ever taken up */
    uint32_t flushed; /* of them: given, or refused */
    uint32_t given;   /* calls that go to the disk with this turn's batch */
    uint32_t wave;
    tn_time began; /* to write the wave */
    tn_time until; /* no call waits longer */
    bool reopened; /* calls stopped waiting in this turn */
};

/* A caller has left calls for the loop. True: wake the loop. */
bool tn__crowd_left(struct tn__crowd *crowd, uint32_t count);

/* True: the calls that were taken up still wait. False: from now on no call waits. */
bool tn__crowd_waits(struct tn__crowd *crowd, tn_time now);

/* The batch with the calls that were given goes to the disk; false: there are none. */
bool tn__crowd_begin(struct tn__crowd *crowd, tn_time now);

/* A batch is written. */
void tn__crowd_written(struct tn__crowd *crowd, tn_time now);

/* No call waits any more. */
void tn__crowd_end(struct tn__crowd *crowd);

/* TN_TIME_NEVER: no call waits. */
tn_time tn__crowd_until(const struct tn__crowd *crowd);

#endif
