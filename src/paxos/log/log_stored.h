/* Queries about what the members of a log have stored, in addition to tn_log_status
 * (log_stored.c). */
#ifndef TN_LOG_LOG_STORED_H
#define TN_LOG_LOG_STORED_H

#include <tenure/log.h>

/* The `number` of a TN_LOG_EVENT_RETAIN that drops no slot. It always writes a record of how far
 * the log is committed, unless the disk is full or has failed. */
#define TN__LOG_RETAIN_ALL 1U

/* The members that are known to have committed this slot, this one included. */
tn_member_set tn__log_committed_by(const struct tn_log *log, uint64_t slot);

/* The entry that this member has accepted in a slot above its commit index. Its payload is borrowed
 * until the next step. False: it has none. */
bool tn__log_find_accepted(struct tn_log *log, uint64_t slot, struct tn_log_entry *entry);

/* Has any member shown a ballot to this machine? Unlike the leader, that is never forgotten. */
bool tn__log_has_seen_ballot(const struct tn_log *log);

/* V4: may damage to the disk have erased a promise of this member? If so, it never votes in the
 * group again. */
bool tn__log_has_lost_promise(const struct tn_log *log);

/* W3: is the log damaged in a way that the other members can repair? */
bool tn__log_is_fetching_loss(const struct tn_log *log);

/* V4: such a log will not be repaired. This member never votes in the group again. */
void tn__log_give_up_repair(struct tn_log *log);

/* Was this ballot made by this member? */
bool tn__log_is_own_ballot(const struct tn_log *log, struct tn_log_ballot ballot);

/* W3: the only voter has accepted a loss. Call this before the first step, with a slot after all
 * that it has. The member commits that slot as soon as it may lead, with a no-op if necessary. Its
 * disk then has a promise in place of a lost one, and the final value of each earlier slot. */
void tn__log_accept_loss(struct tn_log *log, uint64_t slot);

/* Is that slot not committed yet? */
bool tn__log_is_storing_loss(const struct tn_log *log);

#endif
