/* Feature levels: what a cluster may store and send. replica/levels.h has the rules by which the
 * level rises, and TN_FEATURE_LEVEL is the highest one that this program knows.
 *
 * Each name below is the level from which a feature may be used. A released level never changes.
 *
 * Pure. */
#ifndef TN_BASE_FEATURE_LEVEL_H
#define TN_BASE_FEATURE_LEVEL_H

#include <tenure/version.h>

/* Message text to follow the name of a file that has a valid checksum but an unknown format. */
#define TN_WRITTEN_LATER                                                                           \
    "was written by a later version of this program: use that version, or a newer one"

/* Likewise, about a directory that is not converted (convert/convert.h). */
#define TN_WRITTEN_EARLIER                                                                         \
    "was written by an earlier version of this program. Start its node once, which converts a "    \
    "directory of release c710730"

/* The formats of release afc5a8d9, which announces neither a level nor its version to peers. */
#define TN_FEATURE_LEVEL_FIRST 1U
#define TN_RELEASE_FIRST_LEVEL "0.1.0"

/* Directories and envelopes of release c710730, once they are converted. */
#define TN_FEATURE_CONVERTED 2U

/* The node file, each frame and each checkpoint state their level. */
#define TN_FEATURE_LEVELS 2U

/* Commands of the store mark the enum values that their proposer does not know (protobuf.h). */
#define TN_FEATURE_MARKED_VALUES 2U

/* At its size limit, the deduplication table evicts cached results instead of client sessions. */
#define TN_FEATURE_DROPPED_RESULTS 2U

/* A group with no registered client accepts once-only (deduplication) ids chosen by the program. */
#define TN_FEATURE_CHOSEN_IDS 2U

/* A checkpoint may lack the state of machines that store it themselves. */
#define TN_FEATURE_TRUNCATION 2U

/*
 * The roster (member list) has its second part. A learner can be kept from automatic promotion, and
 * a membership change is acknowledged only when it is complete.
 */
#define TN_FEATURE_MEMBER_ORDERS 2U

/* The configured member list need not include members that join later (replica/old_lists.h). */
#define TN_FEATURE_OLD_LISTS 2U

/* Members may be configured with different lease times (lease/lease_times.h). */
#define TN_FEATURE_LEASE_TIMES 2U

/* Renewals of etcd leases are replicated in memory, not in the log (service/etcd_renewals.h). */
#define TN_FEATURE_HELD_RENEWALS 2U

/* Members ask each other for holders of locks and for their lag (api/v1/api_hints.h). */
#define TN_FEATURE_HINTS 2U

/* The Snapshot RPC sends etcd's file format, and the store can import such a file. */
#define TN_FEATURE_SNAPSHOTS 2U

/* Members that start on etcd's data directories compare them (start/takeover.h). */
#define TN_FEATURE_TAKEOVER 2U

/* Range results in a transaction that can write may have any size. */
#define TN_FEATURE_LONG_ANSWERS 2U

/* A group records its window and its mode, and its members compare them (replica/settings.h). */
#define TN_FEATURE_GROUP_SETTINGS 3U

/* A member that lags in execution lets another one become the leader (replica/lag.h). */
#define TN_FEATURE_LAG_QUERIES 3U

/* A checkpoint has the last slot of each machine, and the slots whose values were skipped. */
#define TN_FEATURE_CHECKPOINT_SLOTS 3U

/* A member may have several addresses in the roster. */
#define TN_FEATURE_ADDRESS_LISTS 3U

/* Members report their troubles to each other (replica/health.h). */
#define TN_FEATURE_HEALTH 3U

#endif
