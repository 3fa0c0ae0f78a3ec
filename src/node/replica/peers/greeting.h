/* Greetings: may another process count as a member of this cluster?
 *
 * Before two members exchange votes, each reads the other's HELLO (paxos/wire/handshake.h) and
 * accepts or refuses it. This object decides that, and remembers what the decision needs. The world
 * around it carries the bytes and checks keys and certificates.
 *
 *     a HELLO arrives   --> tn__greeting_answer()  --> refused, with the reason for both operators
 *                                  | accepted
 *     both have accepted --> tn__greeting_agreed() --> the connection counts; a new start of the
 *                                                      member is to be made durable
 *     a REFUSAL arrives --> tn__greeting_refused() --> this node's data directory is out of date:
 *                                                      make that durable, and end all connections
 *
 * What is refused, and why it must be:
 *   versions   the program of one does not know the feature level that the other has (U4)
 *   cluster    the two belong to different clusters
 *   F3         the members differ: two majorities need not meet. Where they can change, the list
 *   with
 *              the higher version counts: tn__greeting_has_news(), tn__greeting_learn()
 *   J10        the sender has left the cluster
 *   T2, T3     the drift bound differs, or a duration where Q1 and Q2 do not hold: an owner may act
 *              after the acceptors have let its lease go. The tables' order counts too, as messages
 *              name a table by its index.
 *   V4         the data directory is not the latest one of that member, so promises may be lost:
 *              an older copy, a backup, or a new directory under an old name. Diskless nodes have
 *              none.
 *   identity   the process has this node's own name, or is not the member that was dialled
 *   fallback   the process at a fallback address lacks the known id of the cluster, the member or
 *              its disk. Nothing is learned from it, and it is not admitted
 *   address    a newcomer has neither a key nor a certificate, and does not answer at an address
 *              that an operator has given to the cluster. peer_gate.h has the exception
 *
 * Invariants
 *   1. No start that is remembered is replaced by an earlier one of the same directory.
 *   2. A node whose directory is out of date accepts no greeting, for ever.
 *   3. No greeting is remembered before both sides have accepted it. */
#ifndef TN_REPLICA_GREETING_H
#define TN_REPLICA_GREETING_H

#include "paxos/wire/handshake.h"

struct tn__greeting {
    struct tn__hello hello; /* what this node states about itself */
    uint32_t self;          /* its index among the members */
    bool out_of_date;       /* V4: this node's data directory is; it stays so */
    bool removed;           /* J10: this node has left the cluster */
    struct tn__member_start starts[TN_MEMBERS_MAX]; /* V4: the latest known of each member */
    struct tn__listed listed[TN_MEMBERS_MAX];       /* G1: of the last start that has greeted */
    struct tn__program programs[TN_MEMBERS_MAX];    /* likewise; zeros: none has */
};

/* `hello` is copied. `starts` and `out_of_date` are what the data directory has; a diskless node
 * gives zeros. Precondition: tn__hello_valid(). */
void tn__greeting_init(struct tn__greeting *greeting, const struct tn__hello *hello,
                       const struct tn__member_start starts[TN_MEMBERS_MAX], bool out_of_date);

/* Does the HELLO show a later version of the members? Then have the replica learn them before the
 * answer. */
bool tn__greeting_has_news(const struct tn__greeting *greeting, const struct tn__hello *theirs);

/* May this node learn the members from the HELLO, or admit its sender? At a fallback address the
 * sender must be the member that was dialled, with its latest data directory. */
bool tn__greeting_may_trust(const struct tn__greeting *greeting,
                            const struct tn__hello_arrival *arrival);

/* The members have changed. The place of this node stays. */
void tn__greeting_learn(struct tn__greeting *greeting, const struct tn__roster *members);

/* U4: refuse programs that do not know this feature level. */
void tn__greeting_raise(struct tn__greeting *greeting, uint32_t level);

/* Fill in the answer to a HELLO that has arrived. Its errors: TN_ERROR_VERSION,
 * TN_ERROR_WRONG_CLUSTER, TN_ERROR_REMOVED, TN_ERROR_WRONG_CONFIGURATION, TN_ERROR_WRONG_MEMBER,
 * TN_ERROR_OUT_OF_DATE, TN_ERROR_CLOSED (this node's own directory is out of date),
 * TN_ERROR_MALFORMED, TN_ERROR_BUSY (a bulk connection without its control connection). */
void tn__greeting_answer(const struct tn__greeting *greeting,
                         const struct tn__hello_arrival *arrival, struct tn__hello_answer *answer);

/* Would the answer be TN_ERROR_REMOVED? Only then its reason is appended to `why`. */
bool tn__greeting_has_left(const struct tn__greeting *greeting, const struct tn__hello *theirs,
                           struct tn__text *why);

enum tn__greeting_outcome {
    TN_GREETING_KNOWN = 0, /* the connection counts */
    TN_GREETING_STARTED,   /* so does this one; `starts` has changed and is to be made durable */
    TN_GREETING_OVERTAKEN, /* another start of it, or a level, came first: it may greet again */
};

/* The same for a node that asks to become a member (TN_HELLO_NEWCOMER). True: nothing speaks
 * against it, and the replica decides. Else the answer is a refusal. */
bool tn__greeting_answer_newcomer(const struct tn__greeting *greeting,
                                  const struct tn__hello_arrival *arrival,
                                  struct tn__hello_answer *answer);

/* Must this newcomer pass tn__gate_rule_for()? Not if it has the key or a certificate, and not if
 * its directory was admitted already. */
bool tn__greeting_needs_address(const struct tn__greeting *greeting,
                                const struct tn__hello_arrival *arrival);

/* `address`: where the cluster expects the newcomer. `found`: what answers there. Both are NULL if
 * the newcomer is not expected. True: the process that asks is the one that answers. Else the
 * answer is a refusal: TN_ERROR_WRONG_MEMBER, or TN_ERROR_BUSY while nothing is found yet. */
bool tn__greeting_answer_found(const struct tn__hello *theirs, const char *address,
                               const struct tn__hello_found *found,
                               struct tn__hello_answer *answer);

/* Both sides have accepted. `accepted` is that of the answer. */
enum tn__greeting_outcome tn__greeting_agreed(struct tn__greeting *greeting, uint32_t member,
                                              const struct tn__hello_accepted *accepted);

/* A member has refused this node with this error. `member` is TN_HELLO_NO_MEMBER if nothing shows
 * that the refusal is a member's. True: this node must fall silent from now on. Then `out_of_date`
 * or `removed` is set, and the first is to be made durable. */
bool tn__greeting_refused(struct tn__greeting *greeting, uint32_t member,
                          const struct tn__frame_header *header, int error);

/* The reason why a node that is out of date has no connections: the same sentence at all members.
 * `why_size` is at least 1. */
void tn__greeting_silence(const struct tn__greeting *greeting, char *why, size_t why_size);

/* Abort if an invariant is broken. */
void tn__greeting_check(const struct tn__greeting *greeting);

#endif
