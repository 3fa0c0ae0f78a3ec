/*
 * The members of a group exchange their status: their settings (settings.h), and how far they have
 * executed (lag.h). For replica*.c only.
 *
 *   a round of the comparison, or a member that is late --> STATUS_QUERY to all others --> STATUS
 *
 * Both messages have the same fields, and the receiver uses either. They may be lost, and are never
 * stored. A healthy group with recorded settings sends none.
 */
#ifndef TN_REPLICA_REPLICA_STATUS_H
#define TN_REPLICA_REPLICA_STATUS_H

#include "replica/replica.h"

/* Handle a STATUS_QUERY or STATUS message. */
void tn__replica_take_status(struct tn__replica_group *group, const struct tn_log_message *message);

/* Add this member's settings to an outgoing PREPARE (G7). */
void tn__replica_stamp_prepare(const struct tn__replica_group *group,
                               struct tn_log_message *message);

/* May this message reach the log machine (G7)? Also records and strips a PREPARE's settings. */
bool tn__replica_admits(struct tn__replica_group *group, struct tn_log_message *message);

/* G7: use the recorded settings, compare with the other members, and propose the record when all
 * agree. `coordinates`: this member acts for a free group without a leader. Returns false while the
 * members of the group must not change. */
bool tn__replica_follow_settings(struct tn__replica_group *group, bool coordinates);

/* S4: the executor has work, so begin to check its progress. */
void tn__replica_watch_lag(struct tn__replica_group *group);
/* S4: group->lag.check_at has come. */
void tn__replica_check_lag(struct tn__replica_group *group);

/* replica_members.c: propose a value of this node. No caller waits for the result. */
void tn__replica_propose_value(struct tn__replica_group *group, const struct tn_log_value *value);

/* replica_leaders.c: could this member lead the group now? */
bool tn__replica_is_fit(const struct tn__replica_group *group);

#endif
