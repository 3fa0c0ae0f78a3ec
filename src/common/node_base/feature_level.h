/* Feature levels: what a cluster may store and send. levels.h has the rules by which the
 * level rises, and TN_FEATURE_LEVEL is the highest one that this program knows.
 *
 * Each name below is the level from which a feature may be used. A released level never changes.
 *
 * This header has only constants. */
#ifndef TN_BASE_FEATURE_LEVEL_H
#define TN_BASE_FEATURE_LEVEL_H

#include <tenure/version.h>

/* Message text to follow the name of a file that has a valid checksum but an unknown format. */
#define TN_WRITTEN_LATER                                                                           \
    "was written by a later version of this program: use that version, or a newer one"

/* Message text to follow the name of a data directory in an old format that has not been converted
 * (node/convert/convert.h). */
#define TN_WRITTEN_EARLIER                                                                         \
    "was written by an earlier version of this program. Start its node once, which converts a "    \
    "directory of release c710730"

/* The lowest feature level (cluster-wide format version). It stands for the formats of tenure 0.1.0
 * (commit afc5a8d9). A member of that release sends its peers neither a level nor a version. */
#define TN_FEATURE_LEVEL_FIRST 1U
#define TN_RELEASE_FIRST_LEVEL "0.1.0"

/* An old release of tenure (commit c710730) stores no feature level (format version). Its data
 * directories and log entries get this level when they are converted to the current format. */
#define TN_FEATURE_CONVERTED 2U

/* From this feature level on, the writer's feature level is stored in the node's metadata file, in
 * each network frame between members, and in each checkpoint. */
#define TN_FEATURE_LEVELS 2U

/* From this feature level on, a member that proposes a key-value command sets a marker bit in each
 * unknown protobuf enum value from the client (protobuf.h). So if a member applies a command and
 * finds an unknown value without that bit, a later version of tenure has defined the value. */
#define TN_FEATURE_MARKED_VALUES 2U

/* From this feature level on, a full table for deduplicating proposals evicts cached results
 * instead of client sessions. */
#define TN_FEATURE_DROPPED_RESULTS 2U

/* From this feature level (format version) on, an application may choose its own client ids, which
 * a replicated log uses to detect duplicate proposals. New ids can be chosen only until the first
 * client registers with that log to get an id assigned. */
#define TN_FEATURE_CHOSEN_IDS 2U

/* From this feature level on, a checkpoint may omit the state machines that persist their own
 * state. */
#define TN_FEATURE_TRUNCATION 2U

/* From this feature level on, the stored member list has more fields, such as client URLs. A
 * learner can be kept from automatic promotion, and a membership change is acknowledged only when
 * it is complete. */
#define TN_FEATURE_MEMBER_ORDERS 2U

/* From this feature level on, a new member can join even if the member lists that the voters were
 * started with do not name it (old_lists.h). At lower levels such a member is refused. */
#define TN_FEATURE_OLD_LISTS 2U

/* From this feature level on, members may be configured with different lease durations
 * (paxos/lease/lease_times.h). */
#define TN_FEATURE_LEASE_TIMES 2U

/* From this feature level on, renewals of etcd leases are replicated in memory, not in the log
 * (server/service/etcd_renewals.h). */
#define TN_FEATURE_HELD_RENEWALS 2U

/* From this feature level on, a member can ask another member which client holds a lock, and how
 * many log entries it has yet to apply. The replies are only displayed
 * (server/api/v1/api_hints.h). */
#define TN_FEATURE_HINTS 2U

/* From this feature level on, the Snapshot RPC sends etcd's file format, and the store can import
 * such a file. */
#define TN_FEATURE_SNAPSHOTS 2U

/* From this level on, members that start on etcd's data directories compare their contents before
 * they take the data over (server/takeover/takeover.h). */
#define TN_FEATURE_TAKEOVER 2U

/* From this feature level on, a transaction that can write may read any amount of data. At lower
 * levels, its range requests may return at most TN_KV_TXN_BYTES_MAX in total. */
#define TN_FEATURE_LONG_ANSWERS 2U

/* From this feature level on, each replicated log records two settings, and its members compare
 * them (node/replica/members/settings.h): how many slots may be in flight, and whether a leader
 * needs a lease. */
#define TN_FEATURE_GROUP_SETTINGS 3U

/* From this feature level (format version) on, a member that applies the log more slowly than its
 * peers does not campaign, and steps down if it is the leader (node/replica/apply/lag.h). */
#define TN_FEATURE_LAG_QUERIES 3U

/* From this feature level on, a checkpoint has two more parts. One has the last executed log slot
 * of each state machine that is in the checkpoint and also persists its own state. The other lists
 * the slots that had no effect, such as duplicate requests (node/replica/apply/skipped_slots.h). */
#define TN_FEATURE_CHECKPOINT_SLOTS 3U

/* From this feature level on, a checkpoint may omit the state machines that keep their state in
 * files, and a transfer sends those files after it (paxos/disk/machine_files.h). */
#define TN_FEATURE_MACHINE_FILES 3U

/* From this feature level on, a member may have several peer addresses in the member list. */
#define TN_FEATURE_ADDRESS_LISTS 3U

/* From this feature level (format version) on, members report their health problems to each other
 * (node/replica/peers/health.h). */
#define TN_FEATURE_HEALTH 3U

/* From this feature level on, a member may be a witness (paxos/log/log_witness.h), and a group may
 * have members of its own (node/replica/members/placement.h). */
#define TN_FEATURE_HOLDINGS 3U

/* From this feature level on, a member can ask the others for their busiest clients and slow
 * requests (server/service/etcd_activity.c). */
#define TN_FEATURE_ACTIVITY 3U

/* A program that knows this feature level can have a connection that the member with the lower id
 * has made (node/net/peers.h). No message differs, so the cluster's level does not matter. */
#define TN_FEATURE_EITHER_DIALS 3U

/* From this feature level on, a member sends the long name of a lock to the other members, which
 * display it (server/api/v1/api_hints.h). The lock itself works at each level
 * (server/locks/lock_name.h). */
#define TN_FEATURE_LONG_NAMES 4U

/* From this feature level on, members report which logs they can vote in (group_report.h). */
#define TN_FEATURE_GROUP_REPORTS 4U

/* From this feature level on, members whose values wait exchange reports and probes, by which a
 * leader finds that it holds them up (node/replica/give_way.h). */
#define TN_FEATURE_GIVING_WAY 4U

/* From this feature level on, the removal of a member can be cancelled. Earlier programs rely on a
 * leaving member to leave. */
#define TN_FEATURE_CANCELLING 4U

/* From this feature level on, a value may be valid only on the state that it was prepared on
 * (node/replica/apply/machine_versions.h). */
#define TN_FEATURE_PREPARED_VALUES 4U

/* From this feature level on, a member may send state machines that are ahead of the checkpoint
 * that they come with (node/replica/apply/executor_files.c). */
#define TN_FEATURE_MACHINES_AHEAD 4U

/* From this feature level on, a member passes requests about locks on to the member that decides
 * them (server/locks/lease_forward.h). */
#define TN_FEATURE_FORWARDING 5U

/* From this feature level on, members report their delays (node/replica/peers/health.h), confirm
 * probes, and test the speed of their links (node/replica/peers/links.h). */
#define TN_FEATURE_DELAYS 5U

/* From this feature level on, nothing long travels on the control connection where there is a bulk
 * connection (node/replica/peers/frames.h). */
#define TN_FEATURE_SHORT_CONTROL 5U

/* From this feature level on, the store records the certificates that `tenure cert` issues, and a
 * command names the certificate of its client (server/kv/kv_certificates.h). */
#define TN_FEATURE_CERTIFICATES 5U

/* From this feature level on, a lease of the store has a user (server/kv/kv_lease_users.h), and the
 * store has quotas. */
#define TN_FEATURE_QUOTAS 5U

/* A program that knows this feature level reads the cause in a REFUSAL (paxos/wire/refusal_name.h).
 * The cluster's level does not matter. */
#define TN_FEATURE_REFUSAL_CAUSES 5U

/* A program that knows this feature level sends each cause as a code, also to a member. So the text
 * of its REFUSAL is only for people. The cluster's level does not matter. */
#define TN_FEATURE_REFUSAL_CODES 6U

/* From this feature level on, the secret that signs auth tokens can be replaced, and one of a lower
 * level is not valid (server/kv/kv_secret.h). */
#define TN_FEATURE_NEW_SECRETS 5U

/* From this feature level on, members compare the digests of their states. */
#define TN_FEATURE_DIGESTS 6U

/* From this feature level on, members answer the checks by which the two kinds of lock exclude each
 * other (server/locks/lease_forward_check.c). */
#define TN_FEATURE_KIND_CHECKS 6U

/* From this feature level on, a member may have several client URLs in the member list, with commas
 * between them. Its greeting has only the first one. */
#define TN_FEATURE_URL_LISTS 6U

/* Each member gives a machine with covered() only values that its log has stored. */
#define TN_FEATURE_LOG_FIRST 6U

/* From this feature level on, a restore or a recovery raises the store's revision to a floor that
 * follows the date (common/node_base/recoveries.h). */
#define TN_FEATURE_REVISION_FLOOR 6U

/* From this feature level on, that floor has at most 14 digits, unless the store's revision has
 * more already. */
#define TN_FEATURE_LOW_FLOOR 7U

/* From this feature level on, the lease of a lock has a tag, and another member can adopt the lock
 * (paxos/lease/lease_locks.h). A member can also ask the acceptors whether a name is free. */
#define TN_FEATURE_ADOPTION 6U

/* From this feature level on, a cluster that may have lost slots gives once-only ids and leader
 * versions that are no slots (node/replica/apply/cluster_tag.h). */
#define TN_FEATURE_TAGGED_IDS 6U

/* From this feature level on, the alarm NOSPACE allows the forced unlock of a durable lock. */
#define TN_FEATURE_UNLOCK_WHEN_FULL 6U

/* From this feature level on, a member can recall its forwarded proposals (paxos/log/log_recall.c),
 * and announces that it closes a group (node/replica/replica_stop.c). */
#define TN_FEATURE_RECALLS 7U

/* From this feature level on, a leader's lease may be stretched (paxos/lease/lease_stretch.h). */
#define TN_FEATURE_STRETCHING 7U

#endif
