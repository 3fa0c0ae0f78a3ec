/*
 * The members of a consensus group exchange their status: their settings (settings.h), and the last
 * slot that they have applied (lag.h). For replica*.c only.
 *
 * A member sends STATUS_QUERY to all others when it needs to compare settings, or when it is slow
 * to apply committed entries. Each of them replies with STATUS.
 *
 * Both kinds of message carry the sender's status, and the receiver records it in both cases. They
 * may be lost, and are never stored. A healthy group whose log has recorded its settings sends
 * none.
 */
#ifndef TN_REPLICA_REPLICA_STATUS_H
#define TN_REPLICA_REPLICA_STATUS_H

#include "replica/replica.h"

/* Handle a STATUS_QUERY or STATUS message. */
void tn__replica_take_status(struct tn__replica_group *group, const struct tn_log_message *message);

/* Add this member's settings for the consensus group to an outgoing PREPARE (G7): the limit on
 * slots in flight, whether the leader needs a lease, and the namespace (table) of that lease. */
void tn__replica_stamp_prepare(const struct tn__replica_group *group,
                               struct tn_log_message *message);

/* May this message be passed to Multi-Paxos? False for a PREPARE or ABORT if the sender and this
 * member are configured with different lease tables (namespaces) for the leader's lease (G7). A
 * PREPARE also carries the sender's settings (settings.h), which this function records and removes
 * from the message. */
bool tn__replica_admits(struct tn__replica_group *group, struct tn_log_message *message);

/* Adopt the settings (settings.h) that the consensus group's log has recorded. If the log has none,
 * compare settings with the other members. When all members agree, the leader proposes the settings
 * (G7). A group that uses no leader lease (mode FREE) may be without a leader. Then this member
 * proposes them if `coordinates` is true. Returns false while the group's membership must not
 * change. */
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
