/*
 * One member's view of the cluster's feature level (cluster version,
 * common/node_base/feature_level.h), and the rules for raising it during a rolling upgrade. This
 * module does no I/O.
 *
 *   all announce support --> all confirm support --> DECIDED --> STORED --> USED
 *         rule U1                 rule U2            rule U3     rule U4    rule U5
 *
 * U1  Each member announces in its handshake the highest level that its program supports (`known`).
 *     The announcement is valid only as long as its connection.
 * U2  When all members of a roster (member list) have announced a new level, a member sends each of
 *     them a query to confirm that support. If all reply before a connection or the roster changes,
 *     it proposes the level. An announcement alone is not enough: a connection can outlast its
 *     process, and that member may have been downgraded.
 * U3  The cluster log (the replicated log of the membership) commits the level, unless it has
 *     committed a newer roster first.
 * U4  A member that learns of a committed level disconnects and refuses programs that do not
 *     support it. It also writes the level to its node file (its local metadata file).
 * U5  A member uses a level only after both steps of U4. Each network frame carries the level that
 *     its sender uses. A member that has not completed U4 for that level drops the frame, and
 *     learns the level from it.
 *
 * To drop fewer frames, a member notifies the others of the level it has stored, and waits briefly
 * for them before it uses that level. Safety does not depend on that.
 *
 * Invariants of one member (tn__levels_check):
 *   1. used <= stored <= decided <= known, and none of them decreases.
 *   2. Each connected program supports the level in use.
 * Invariants of the cluster, by their names in the model check (tests/explore/levels_test.c):
 *   inv.U1  No data in a level's format reaches a member that has not stored the level.
 *   inv.U2  A level is decided only after all members of a roster have, at one instant, run
 *           programs that support it.
 */
#ifndef TN_REPLICA_LEVELS_H
#define TN_REPLICA_LEVELS_H

#include "common/node_base/feature_level.h"
#include "paxos/wire/handshake.h"
#include "paxos/wire/level_codec.h"

struct tn__levels_peer {
    uint8_t known; /* the highest feature level that the peer supports; 0: not connected */
    uint8_t stored;
    bool has_disk; /* false: the peer is diskless, which blocks raising the feature level */
};

struct tn__levels {
    uint32_t known;
    uint32_t decided;
    uint32_t stored;
    uint32_t used;
    /* Sequence number of this member's latest query, which asks the other members to confirm that
     * they support a new feature level (cluster version) (U2). */
    uint64_t question;
    uint32_t asked_version; /* member list version at the last feature level query; 0: ask again */
    tn_member_set answered;
    struct tn__levels_peer peers[TN_MEMBERS_MAX]; /* by member index */
};

/* Initialize at startup. `known`: the highest feature level (cluster version) that this program
 * supports. `stored`: the level that this node has saved on disk. `question`: the initial sequence
 * number for the queries that ask peers to confirm support for a new level. It must be at least as
 * high as any such number that this node sent before its restart. */
void tn__levels_init(struct tn__levels *levels, uint32_t known, uint32_t stored, uint64_t question);

/* Record what a peer has announced in its handshake (U1): the highest feature level (cluster
 * version) that it supports, and the cluster's level as far as the peer knows. The handshake has
 * already checked that each side supports the cluster level that the other side knows of. */
void tn__levels_connected(struct tn__levels *levels, uint32_t member,
                          const struct tn__program *program);
void tn__levels_disconnected(struct tn__levels *levels, uint32_t member);

/* The next feature level (cluster version) to propose: the highest that this program and all
 * `others` support. Returns 0 if the cluster has already committed that level or a higher one. */
uint32_t tn__levels_next(const struct tn__levels *levels, tn_member_set others);

/* Before a new feature level (cluster version) is proposed, all `others` must confirm that they
 * support it (U2). `version` is the version of the member list. Returns the members that have not
 * confirmed yet: send them a query with the sequence number levels->question. If it returns 0,
 * propose tn__levels_next(). Precondition: tn__levels_next() is not 0. */
tn_member_set tn__levels_ask(struct tn__levels *levels, tn_member_set others, uint32_t version);

/* Handle a peer's LEVEL message: record the feature level (cluster version) that the peer has
 * stored. If the message replies to this member's latest query, also mark the peer as having
 * answered. Precondition: this program supports the level in the message. */
void tn__levels_hear(struct tn__levels *levels, uint32_t member,
                     const struct tn__level_message *message);

/* Record that the cluster has committed this feature level. Precondition: this program supports
 * it. */
void tn__levels_learn(struct tn__levels *levels, uint32_t level);

/* Record that this member has durably saved this feature level (cluster version) on disk (U4). */
void tn__levels_written(struct tn__levels *levels, uint32_t level);

/* Start using the highest feature level (cluster version) that this member has saved on disk and
 * that all connected peers support (U5). A peer drops messages of a level that it has not saved, so
 * also wait for those peers to save it. `has_waited`: that wait is over, so skip this condition. */
void tn__levels_use(struct tn__levels *levels, bool has_waited);

/* May this member accept a network message whose sender uses this feature level (U5)? Precondition:
 * this program supports the level. */
bool tn__levels_take(struct tn__levels *levels, uint32_t level);

void tn__levels_check(const struct tn__levels *levels);

#endif
