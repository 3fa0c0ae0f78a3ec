/* What a log machine waits for, so that the replica can find a leader that holds up the others (S4,
 * node/replica/give_way.h). */
#ifndef TN_LOG_LOG_PROGRESS_H
#define TN_LOG_LOG_PROGRESS_H

#include <tenure/log.h>

enum tn__log_wait {
    TN_WAIT_NONE = 0,
    TN_WAIT_CATCH_UP, /* another member has committed more than this one */
    TN_WAIT_FORWARD,  /* a forwarded value has no answer */
    TN_WAIT_PROMISES, /* this member is to lead, and has not finished Phase 1 */
    TN_WAIT_VOTES,    /* this member leads, and the oldest open slot is not committed */
    TN_WAIT_OWN_DISK, /* this member leads, and the oldest open slot is not on its own disk */
};

struct tn__log_progress {
    enum tn__log_wait wait;
    uint64_t position; /* changes when the oldest thing of this kind has stopped waiting */
};

/* A leader's slot is *open* until it is both committed and on the leader's disk. */
struct tn__log_progress tn__log_progress(const struct tn_log *log);

/* Does this member lead, or is it about to? */
bool tn__log_is_proposer(const struct tn_log *log);

bool tn__log_needs_checkpoint(const struct tn_log *log);

/* C2: the copy of that checkpoint is busy while this member stores pieces of it, or loads it. If it
 * is not busy for a few seconds, the log fetches the slots from a witness instead. */
void tn__log_set_copying(struct tn_log *log, bool is_busy, tn_time now);

/* This member, and those that lacked its next slot too when it last heard from them. */
tn_member_set tn__log_lacking(const struct tn_log *log);

/* The members that have committed more than this one. A member whose answer to a FETCH was overdue
 * is not among them, until its next message. */
tn_member_set tn__log_ahead(const struct tn_log *log);

/* The next slot, if this member or one of `members` has accepted that far, and no member is known
 * to have committed it. Otherwise 0. */
uint64_t tn__log_unresolved_slot(const struct tn_log *log, tn_member_set members);

/* Could this log take part in a decision? It must be neither stopped nor damaged. If it needs a
 * checkpoint, a majority must lack the same slot (C2). */
bool tn__log_is_able(const struct tn_log *log);

tn_time tn__log_election_ns(const struct tn_log *log);
uint32_t tn__log_drift_ppm(const struct tn_log *log);

/* Would a new proposal only queue behind others? It would if one of this member waits here, or if a
 * leader that is still heard has slots in flight. */
bool tn__log_has_backlog(const struct tn_log *log, tn_time now);

/* Does an equal value wait here for a slot, or is it in one that this member has in flight? */
bool tn__log_is_proposing(const struct tn_log *log, const struct tn_log_value *value);

/* Leader: the members whose forwarded values wait here for a slot. */
tn_member_set tn__log_guest_members(const struct tn_log *log);

/* While `stands_aside` is true, this member does not lead a free group, and forwards its values.
 * Returns true if that is a change. It takes effect with the next step. */
bool tn__log_stand_aside(struct tn_log *log, bool stands_aside);

/* Is a heartbeat overdue, even for an idle group? False at the leader. */
bool tn__log_misses_leader(const struct tn_log *log, tn_time now);

/* C2: with the next step, ask these other members how far they have committed. */
void tn__log_poll(struct tn_log *log, tn_member_set members);

#endif
