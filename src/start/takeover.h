/* A takeover: the voters of a stopped etcd cluster turn their data directories into those of one
 * restored cluster. This object is one voter's part. Its host reads, writes and sends.
 *
 *   READING --> STATED --> PREPARING <--> PREPARED --> FENCING --> MOVING --> DONE
 *      |          '--> REFUSED <-----------'  ^                      ^
 *      '--------------------------------------'                      a start that finds the fence
 *
 * In a state that ends with -ING the host works, and then calls tn__takeover_done().
 *
 * Each voter sends its statement (takeover_rule.h) to all others. The hash of all statements names
 * a *plan*. A voter whose state equals the source's *keeps* it: it prepares a restored directory,
 * with the plan as the name of its backup. Each other voter prepares nothing, and later copies the
 * store as an empty member does. The *fence* is a file that keeps etcd from starting.
 *
 *   X5  A voter stores the plan with the hash of its own statement, and then sends it. The stored
 *       plan is void if etcd has changed that statement.
 *   X6  The source fences when all voters have stored the plan. That decides the takeover.
 *   X7  Another voter fences when a restored member greets it with the plan that it has stored.
 *
 * After DONE the node opens, and the census (start/census.h) founds the cluster. The census waits
 * for all voters, and a voter refuses it until DONE. So no member serves before all are fenced, and
 * a member that is done needs this object no more.
 *
 * It relies on: etcd can't run on the files from READING on; the messages of one voter come in
 * their order, and none comes after a later start of that voter has connected. Pure. */
#ifndef TN_START_TAKEOVER_H
#define TN_START_TAKEOVER_H

#include "start/takeover_rule.h"
#include "wire/handshake.h"

#define TN_TAKEOVER_PLAN_BYTES 16U
#define TN_TAKEOVER_MESSAGE_BYTES_MAX (TN_TAKEOVER_PLAN_BYTES + TN_TAKEOVER_STATEMENT_BYTES_MAX)

enum tn__takeover_state {
    TN_TAKEOVER_READING = 1, /* the host loads the database, and fills in its own statement */
    TN_TAKEOVER_STATED,
    TN_TAKEOVER_PREPARING, /* it drops the stored plan, prepares, and stores `plan.record` */
    TN_TAKEOVER_PREPARED,
    TN_TAKEOVER_FENCING, /* it makes the stored plan the fence */
    TN_TAKEOVER_MOVING,  /* it moves what is prepared into place */
    TN_TAKEOVER_DONE,
    TN_TAKEOVER_REFUSED, /* the host has changed none of etcd's files */
};

/* What is stored. All zero: nothing. */
struct tn__takeover_record {
    uint8_t plan[TN_TAKEOVER_PLAN_BYTES];
    uint64_t own; /* hash of this voter's statement, without the secret */
};

struct tn__takeover_plan {
    struct tn__takeover_record record;
    uint32_t source;
    bool keeps; /* this voter does */
};

struct tn__takeover_options {
    uint64_t cluster;             /* etcd's id */
    uint64_t ids[TN_MEMBERS_MAX]; /* etcd's, of the voters, rising. They give the places. */
    char names[TN_MEMBERS_MAX][TN_MEMBER_NAME_BYTES_MAX + 1]; /* for messages only */
    uint32_t count;
    uint32_t self;
    struct tn__takeover_record stored; /* by an earlier start */
};

struct tn__takeover {
    struct tn__takeover_options options;
    enum tn__takeover_state state;
    tn_member_set heard;  /* their statements are here; they stay when a connection ends */
    tn_member_set unsent; /* they lack this voter's latest message */
    struct tn__takeover_statement statements[TN_MEMBERS_MAX];
    uint8_t prepared[TN_MEMBERS_MAX][TN_TAKEOVER_PLAN_BYTES]; /* the stored plan of each */
    struct tn__takeover_plan plan;                            /* valid in PREPARING */
    char other[TN_MEMBER_NAME_BYTES_MAX + 1]; /* it is restored, with a plan that is not stored */
    char why[400];                            /* REFUSED */
};

void tn__takeover_init(struct tn__takeover *takeover, const struct tn__takeover_options *options);

/* READING is over. */
void tn__takeover_read(struct tn__takeover *takeover, const struct tn__takeover_statement *own);

/* PREPARING, FENCING or MOVING is over, and durable. */
void tn__takeover_done(struct tn__takeover *takeover);

/* Make this voter's HELLO of a node's one. No node accepts it. */
void tn__takeover_hello(const struct tn__takeover *takeover, struct tn__hello *hello);

/* A HELLO has arrived. `ours` is that of tn__takeover_hello(). */
void tn__takeover_greet(struct tn__takeover *takeover, const struct tn__hello *ours,
                        const struct tn__hello_arrival *arrival, struct tn__hello_answer *answer);

void tn__takeover_connected(struct tn__takeover *takeover, uint32_t voter);
void tn__takeover_disconnected(struct tn__takeover *takeover, uint32_t voter);

/* A message of a connected voter. False: it is not valid. */
bool tn__takeover_hear(struct tn__takeover *takeover, uint32_t voter, struct tn__span message);

/* Write the next message, at most TN_TAKEOVER_MESSAGE_BYTES_MAX. Returns the voters to which the
 * host sends it; 0: there is none. The host drops it for those that are not connected. */
tn_member_set tn__takeover_next(struct tn__takeover *takeover, uint8_t *bytes, size_t *count);

/* Add what this voter does or waits for, and what an operator has to do. Returns the voters that it
 * waits for. */
tn_member_set tn__takeover_say(const struct tn__takeover *takeover, struct tn__text *text);

#endif
