/*
 * One member's view of the cluster's feature level (base/feature_level.h), and the rules for
 * raising it during a rolling upgrade. Pure state and functions.
 *
 *   all have announced it --> all have answered --> DECIDED --> STORED --> USED
 *           U1                      U2                U3          U4        U5
 *
 * U1  The handshake announces the highest level that the program supports. The announcement is
 *     valid only as long as its connection.
 * U2  A member that has announcements from all members of a roster (member list) queries each of
 *     them. If all reply before a connection or the roster changes, it proposes the level. An
 *     announcement alone is not enough: a connection can outlast its process, and that member may
 *     have been downgraded.
 * U3  The cluster log commits the level, unless it has committed a newer roster first.
 * U4  A member that learns of a level disconnects and refuses programs that do not support it, and
 *     writes the level to its node file.
 * U5  A member uses a level only after all of U4. Each frame carries the level that its sender
 *     uses. A member that has not completed U4 for that level drops the frame, and learns the level
 *     from it.
 *
 * To drop fewer frames, a member notifies the others of the level it has stored, and waits briefly
 * for them before it uses that level. Safety does not depend on that.
 *
 * Invariants (tn__levels_check; tests/explore/levels_test.c model-checks the cluster-wide ones):
 *   1. used <= stored <= decided <= known, and none of them decreases.
 *   2. Each connected program supports the level in use.
 *   inv.U1  No data of a level reaches a member that has not stored the level.
 *   inv.U2  A level is decided only after all members of a roster have, at one instant, run
 *           programs that support it.
 */
#ifndef TN_REPLICA_LEVELS_H
#define TN_REPLICA_LEVELS_H

#include "base/feature_level.h"
#include "wire/handshake.h"
#include "wire/level_codec.h"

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
    /* Sequence number of the last query by which the members confirm that they support a new
     * feature level (U2). */
    uint64_t question;
    uint32_t asked_version; /* member list version at the last feature level query; 0: ask again */
    tn_member_set answered;
    struct tn__levels_peer peers[TN_MEMBERS_MAX]; /* by member index */
};

/* Initialize at startup. `known`: the highest feature level (cluster version) that this program
 * supports. `stored`: the level in the node file. `question`: at least as high as the sequence
 * number of any feature level query that this node sent before its restart. */
void tn__levels_init(struct tn__levels *levels, uint32_t known, uint32_t stored, uint64_t question);

/* Record the feature levels that a peer has announced in its handshake (U1). Precondition, which
 * the handshake ensures: the peer supports the decided level, and this program supports the peer's
 * level. */
void tn__levels_connected(struct tn__levels *levels, uint32_t member,
                          const struct tn__program *program);
void tn__levels_disconnected(struct tn__levels *levels, uint32_t member);

/* The highest feature level that this program and all `others` support; 0: that level is not above
 * the decided one. */
uint32_t tn__levels_next(const struct tn__levels *levels, tn_member_set others);

/* Before a feature level is proposed, all `others` in the member list of this `version` must reply
 * to a query (U2). Returns the members to which the caller must send levels->question. 0: all have
 * replied, so propose tn__levels_next(). Precondition: tn__levels_next() is not 0. */
tn_member_set tn__levels_ask(struct tn__levels *levels, tn_member_set others, uint32_t version);

/* Handle a peer's LEVEL message: record the feature level that the peer has stored, and whether it
 * answers this member's query. Precondition: this program supports that level. */
void tn__levels_hear(struct tn__levels *levels, uint32_t member,
                     const struct tn__level_message *message);

/* Record that the cluster has committed this feature level. Precondition: this program supports
 * it. */
void tn__levels_learn(struct tn__levels *levels, uint32_t level);

/* Record that the feature level is durable in the node file (U4). */
void tn__levels_written(struct tn__levels *levels, uint32_t level);

/* Start using the stored feature level if allowed (U5). `has_waited`: use it even if a peer has not
 * stored it yet. */
void tn__levels_use(struct tn__levels *levels, bool has_waited);

/* May this member accept a network message whose sender uses this feature level (U5)? Precondition:
 * this program supports the level. */
bool tn__levels_take(struct tn__levels *levels, uint32_t level);

void tn__levels_check(const struct tn__levels *levels);

#endif
