/* May a read be answered now from the state at this node? Any thread asks, without a lock and
 * without a message (R7 of read leases, paxos/log/log_read_lease.h).
 *
 * After each step of the log machine, and before it sends the messages of that step, the loop
 * stores two words: `until`, a time, and `slot`. A read may be answered at a moment M between its
 * beginning and its end, if at M the clock is before `until` and all slots up to `slot` are
 * executed here.
 *
 * The order of the loads. The reader
 *   1. loads how far the executor has executed,
 *   2. loads `until` and `slot`, which belong together (a sequence lock),
 *   3. reads the clock.
 * Let M be the moment of 2. The executed slot never falls, so what 1 has seen was executed at M.
 * The clock never falls, so a clock that is before `until` in 3 was before it at M. So both
 * conditions held at M. The reader looks into the state machine afterwards, and that state is not
 * older.
 *
 * What another node commits. A slot is committed only after this node has acknowledged it, or
 * after the lease has ended. In both cases the loop has stored the words before the message left:
 * a larger `slot`, or `until` 0. A program learns of that commit by a message that was sent later.
 * So a read that begins after this program has learnt of it sees the new words.
 *
 * `was_read` tells the loop that the state is in use, so that it renews the read lease. The reader
 * stores it only if it is not set, so that readers on many processors do not take the words from
 * each other.
 *
 * `has_deadlines` is a second note of readers for the loop: the program uses the deadlines of
 * tn_group_is_leader(), so the group's lease must not be released before them. The reader sets the
 * note, then reads the tenure. The loop clears the tenure, then reads the note. Both use a
 * read-modify-write, so either the loop sees the note, or the reader sees no tenure. */
#ifndef TN_REPLICA_LATEST_H
#define TN_REPLICA_LATEST_H

#include <stdatomic.h>
#include <stdbool.h>

#include <tenure/types.h>

struct tn__latest {
    _Atomic uint32_t sequence; /* odd while the loop writes the words */
    _Atomic uint32_t was_read; /* since tn__latest_was_read() */
    _Atomic uint64_t until;    /* 0: reads must ask other members */
    _Atomic uint64_t slot;
    _Atomic uint32_t has_deadlines; /* 1 from the first call that asks for one */
};

/* The loop. */
void tn__latest_publish(struct tn__latest *latest, tn_time until, uint64_t slot);
bool tn__latest_was_read(struct tn__latest *latest);
bool tn__latest_has_deadlines(struct tn__latest *latest);

/* Any thread, before it reads the deadline of the tenure. */
void tn__latest_note_deadline(struct tn__latest *latest);

/* Any thread. The state is the latest if this returns a time that the clock, read afterwards, has
 * not reached. `executed`: loaded before the call. */
tn_time tn__latest_until(struct tn__latest *latest, uint64_t executed);

#endif
