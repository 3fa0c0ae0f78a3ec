/* The judge of etcd's server. It sees what clients send and get, and what the stores execute.
 *
 * The truth is the log. The first execution of each slot is repeated at a model (check/kv_model.h),
 * and gives the next *state*. A call lies between two states: the last one that any member had
 * executed when the client sent it, and that of its member when the answer was written. Its answer
 * must be true of one of them. So linearizability needs no search. Times are real ones.
 *
 *   store     all members get the model's result from each command
 *   linear    an answer is that of a state within its call; a serializable one may be as old as the
 *             member's store
 *   once      a command is executed no more often than it was sent, and never if it was refused
 *   lease.P1  no lease ends before its TTL has passed since its grant or an acknowledged renewal
 *   lease.P2  no renewal is acknowledged that was sent after the end was committed
 *   lease.P3  in a steady cluster a lease ends soon after its time
 *   watch     the rules of check/watch_judge.h; a watcher that has missed nothing is not cancelled
 *   holder    a Lock or Campaign is answered only for the oldest key, and no member deletes that
 *   rights    an answer is allowed, and a denial is due, by a state within the call
 *   silent    a member without a leader or without progress ends its calls; in a steady cluster
 *             each client gets what it waits for
 *   opened    no answer comes from less than the member had before its start, or than the cluster
 *             had when the member was added */
#ifndef TN_SIM_SERVICE_JUDGE_H
#define TN_SIM_SERVICE_JUDGE_H

#include "sim/world_service.h"

/* What the judge knows of the clients. Their keys and names begin with a letter from 'a' to
 * TN_GUARDED_LETTER. Beside "root" there is one user, with one role. It may always use the keys
 * before that letter. Its permission for the others comes and goes. A password is one letter. */
#define TN_SIM_ROOT_PASSWORD "r"
#define TN_GUARDED_LETTER 's'
#define TN_SIM_USER "user"

/* What must happen in a long campaign, or it shows nothing about it. */
#define TN_SERVED_TABLE(X)                                                                         \
    X(WRITE, "a write is answered")                                                                \
    X(READ, "a read is answered")                                                                  \
    X(LONG_WRITE, "the answer of a write comes in parts")                                          \
    X(LONG_READ, "a range comes in parts")                                                         \
    X(NO_LEADER, "a call ends with \"no leader\"")                                                 \
    X(TIMEOUT, "a call ends with \"timed out\"")                                                   \
    X(NO_SPACE, "a call ends with \"space exceeded\"")                                             \
    X(ABANDONED, "a client leaves a call")                                                         \
    X(RENEWAL, "a renewal is acknowledged")                                                        \
    X(EXPIRY, "a lease expires")                                                                   \
    X(TIMELY, "a lease expires in a steady cluster")                                               \
    X(OUTLIVED, "the same, after a restart or a change of leader")                                 \
    X(EVENT, "a watcher gets an event")                                                            \
    X(FRAGMENT, "a watcher gets a fragment")                                                       \
    X(PROGRESS, "a watcher is told its progress")                                                  \
    X(RESUMED, "a watcher begins at a revision")                                                   \
    X(COMPACTED, "a compaction cancels a watcher")                                                 \
    X(SENT_AWAY, "a member that can't serve ends a watch")                                         \
    X(HELD, "a Lock or Campaign is answered")                                                      \
    X(WITHDRAWN, "a member deletes the key of an abandoned one")                                   \
    X(OBSERVED, "an observer is told of a leader")                                                 \
    X(LOGIN, "a client logs in")                                                                   \
    X(DENIED, "a client is denied")                                                                \
    X(RISEN, "the store's feature level rises")

enum tn__served {
#define TN_SERVED_ENUM(name, sentence) TN_SERVED_##name,
    TN_SERVED_TABLE(TN_SERVED_ENUM)
#undef TN_SERVED_ENUM
        TN_SERVED_COUNT,
};

extern const char *const tn__served_words[TN_SERVED_COUNT];

struct tn__service_judge; /* Opaque. */

/* Of a new world, which the judge observes if it has a store. Without faults, a command takes far
 * less than `command_ns`. */
struct tn__service_judge *tn__service_judge_new(struct tn__world *world, tn_time command_ns);
void tn__service_judge_free(struct tn__service_judge *judge);

/* From now on there are no faults but restarts and hand-overs, one at a time; or there are some
 * again. A calm cluster is *steady* soon after the last of these. */
void tn__service_judge_calm(struct tn__service_judge *judge, bool is_calm);

/* A leader is about to hand over. */
void tn__service_judge_unsettle(struct tn__service_judge *judge);

/* Is the cluster steady, and has each client got all that it waits for? */
bool tn__service_judge_is_settled(struct tn__service_judge *judge);

/* Is a lease left that has at most this TTL, in seconds? */
bool tn__service_judge_has_lease(const struct tn__service_judge *judge, int64_t ttl_max);

/* When all members have executed all: each store has the pairs and the leases of the model. */
void tn__service_judge_stores(struct tn__service_judge *judge);

#endif
