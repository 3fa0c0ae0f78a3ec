/*
 * The members of a group exchange their status: their settings (settings.h), and how far they have
 * executed (lag.h). For replica*.c only.
 *
 *   settings are compared, or this member applies late --> STATUS_QUERY to all others --> STATUS
 *
 * Both messages have the same fields, and the receiver uses either. They may be lost, and are never
 * stored. A healthy group with recorded settings sends none.
 */
#ifndef TN_REPLICA_REPLICA_STATUS_H
#define TN_REPLICA_REPLICA_STATUS_H

#include "replica/replica.h"

/* Handle a STATUS_QUERY or STATUS message. */
void tn__replica_take_status(struct tn__replica_group *group, const struct tn_log_message *message);

/* Add this member's group settings (window, mode, lease table) to an outgoing PREPARE (G7). */
void tn__replica_stamp_prepare(const struct tn__replica_group *group,
                               struct tn_log_message *message);

/* May this message be passed to Multi-Paxos? False for a PREPARE or ABORT from a member that takes
 * the group's leader lease from another lease table (G7). Also records the sender's group settings
 * from a PREPARE, and removes them from the message. */
bool tn__replica_admits(struct tn__replica_group *group, struct tn_log_message *message);

/* Adopt the group settings that the log has recorded. If it has none, compare settings with the
 * other members, and propose them when all agree (G7). `coordinates`: this member proposes if the
 * group has mode FREE and no leader. Returns false while the group's membership must not change. */
bool tn__replica_follow_settings(struct tn__replica_group *group, bool coordinates);

/* Start the periodic lag checks if committed entries are not applied yet (S4). */
void tn__replica_watch_lag(struct tn__replica_group *group);
/* Check whether this member applies entries too slowly to lead (S4). Call at
 * group->lag.check_at. */
void tn__replica_check_lag(struct tn__replica_group *group);

/* Propose a log entry on this node's own behalf, without waiting for the result. Defined in
 * replica_members.c. */
void tn__replica_propose_value(struct tn__replica_group *group, const struct tn_log_value *value);

/* replica_leaders.c: could this member lead the group now? */
bool tn__replica_is_fit(const struct tn__replica_group *group);

#endif
