/* Locks: which client of this node holds a name while the node owns it, and which is next.
 *
 * The owner in the protocol is a node's incarnation. Clients hold through it ("Clients of a node"
 * in lease.md). Each name has a queue, first come first served, and at most one holder:
 *
 *              first client: ACQUIRE               OPENED
 *     (unused) ---------------------> ASKED ------------------> HELD <-----------+
 *        ^                             ^  |                      |               |
 *        |                             |  | little time: REOPEN  | holder ends,  | REOPENED
 *        |                        LOST |  v                      v queue: REOPEN |
 *        |                             +--------------------- REOPENING ---------+
 *        +--- no holder and no queue: RELEASE (from any state)
 *
 * Rules
 *   C1  A name goes to the next client only after the holder released it, or after the time that
 *       the holder was told is over.
 *   C2  Time is counted from the client's send. `valid_ns` is the span from the receipt of the
 *       request to the end, times 1 - 2 rho, which is at most (1 - rho) / (1 + rho). So the
 *       client's count is over before the end on this node's clock, if both clocks keep within rho.
 *       A clock that moves in steps shows the receipt too early, so the span begins `lag_ns` later.
 *   C3  No client is told a time beyond the deadline of the node's own lease.
 *   C4  Each lock has a token of its own: that of the activation that was asked for after the
 *       client was chosen (OPENED or REOPENED). So the tokens of a name rise strictly.
 *   C5  While a client holds a name, the machine must not hand it over by itself (H3). A priority
 *       is for competing only, so each request to the machine has `never_yields`.
 *   C6  An operator ends a lock by a hand-over (H1) or by force: it can't be renewed any more, and
 *       the name goes on when the holder releases it or when its time is over.
 *   C7  A lock belongs to one client. For every other client its id is an unknown one. An
 *       adoption needs the id and the same certificate, but not the same address.
 *   C9  A lock can move to another member with its client (H4). The next owner keeps the name for
 *       this client until its old time is over, and tells it no time before the node owns the name.
 *       The client finds its lock by the id of its request. A client that comes before its old time
 *       is over may go on under its old token.
 *   C8  Each lock and each wait takes a place of its table at this node. No client can take more
 *       places than it leaves free (common/node_base/shares.h).
 *   C10 A try is refused as HELD only when the name has an owner: a client of this node, or a node
 *       that the members have confirmed (L2). While attempts of several nodes block each other, the
 *       try stays in the queue and the machine tries again. It ends as UNDECIDED after
 *       TN__CLIENT_TRY_LEASES lease times.
 *   C11 After each lock the name goes to another member that waits, unless a waiter of this node
 *       has a better priority (H5). The machine reports RELEASED, and the queue waits again.
 *   C19 A client can have this node adopt its lock (H10 to H15). The lock enters like one that has
 *       moved: see lease_clients_adoption.c.
 *
 * A holder must renew. Its end is `ttl_ns` after the grant or the last renewal, or, when the
 * connection of its session is closed, the last time that it was told.
 *
 * Invariants (tn__lease_clients_check)
 *   1  HELD exactly if the name has a holder
 *   2  a name in use has a holder or a queue
 *   3  every client in use stands in exactly one queue or holds exactly one name
 *   4  while a client holds, each try in the queue has its verdict, except during an adoption;
 *      a queue's counts are right
 *   5  what a holder was told lies within the node's lease as of then, and within its own end
 *   6  every client in use is in the heap of ends
 *   7  every client in use has a place, and is found by its request if it has one
 *
 * Pure; one block of memory taken at init. Relies on the caller for: times of one clock that never
 * go back; requests put out are carried out before any event but the notices of the step in
 * progress is given; notices come in the order in which the machine put them out. */
#ifndef TN_LOCKS_LEASE_CLIENTS_H
#define TN_LOCKS_LEASE_CLIENTS_H

#include <stdbool.h>

#include <tenure/event.h>
#include <tenure/types.h>

#include "node/locks/lock_values.h"
#include "paxos/wire/lock_codec.h"

/* C10: after a fault, the votes of a failed attempt can block a name for one lease time. */
#define TN__CLIENT_TRY_LEASES 6U

#define TN__CLIENT_PRIORITIES 16U

struct tn__lease_clients; /* Opaque. */

struct tn__lease_clients_options {
    uint32_t clients_max; /* at most TN__CLIENTS_MAX */
    uint32_t drift_ppm;   /* rho */
    uint32_t tables_count;
    uint32_t members_count;
    tn_node_id member;                  /* this node, which its ids name (C12) */
    uint8_t run;                        /* the low bits of its count of starts */
    uint64_t random;                    /* fresh and secret: seeds the index of names */
    tn_time lag_ns;                     /* C2: how far a reading of the clock may lag */
    tn_time proposer_ns[TN_TABLES_MAX]; /* D_P of each table */
    uint32_t names_max[TN_TABLES_MAX]; /* of each table: C8 shares them among members and clients */
};

/* The member that the id names, or 0; and its run. */
tn_node_id tn__lock_id_member(struct tn__lock_id id);
uint8_t tn__lock_id_run(struct tn__lock_id id);

/* Does the id name another member? */
bool tn__lock_is_foreign(const struct tn__lease_clients *clients, struct tn__lock_id id);

/* What happened to a client's lock or wait. Every end is reported, so that it can be logged. The
 * caller passes it on to the client where `cookie` still leads to a connection that has this lock.
 */
struct tn__client_answer {
    uint8_t kind;      /* enum tn__client_answer_kind */
    uint8_t verdict;   /* enum tn__client_verdict */
    tn_node_id node;   /* HELD: the owner, as far as known; 0: a client of this node, or unknown */
    uint32_t renewals; /* how many renew calls preceded: which send valid_ns counts from */
    uint32_t places;   /* LIMIT: how many this client has */
    uint32_t search;   /* for lease_forward.h */
    uint64_t cookie;   /* of the client's acquire */
    struct tn__lock_id lock;
    uint64_t token;   /* 0: none is offered */
    tn_time valid_ns; /* C2: counted from the client's send */
    tn_time told;     /* when that is over on this node's clock */
    tn_time ttl_ns;
    tn_time remaining;     /* HELD: when it may be free; a hint */
    tn_time origin_offset; /* for lease_forward.h */
    bool is_new;           /* no member has granted this lock any time before */
    bool is_adopted;       /* C19: this node has adopted the lock */
    bool is_adoptable;     /* H10: a majority has accepted the lock's tag */
    uint8_t table;         /* what it is about; name_bytes 0: a call that was refused at once */
    uint8_t name_bytes;
    uint8_t label_bytes;
    uint8_t client_bytes;
    char name[TN_NAME_BYTES_MAX];
    char label[TN_LABEL_BYTES_MAX];
    char client[TN__CLIENT_NAME_BYTES_MAX];
};

#define TN__CLIENT_ANSWERS_MAX 40
#define TN__CLIENT_REQUESTS_MAX 40

/* What one call asks its caller to do: answers first, then the requests, in order. The caller's. */
struct tn__lease_clients_output {
    uint32_t answers_count;
    uint32_t requests_count;
    tn_node_id moved_to; /* C9: send `moved` to this member; 0: there is none */
    uint16_t reserved[3];
    struct tn__moved_lock moved;
    struct tn__client_answer answers[TN__CLIENT_ANSWERS_MAX];
    struct tn_request requests[TN__CLIENT_REQUESTS_MAX];
};

size_t tn__lease_clients_size(const struct tn__lease_clients_options *options);

/* Build in `memory`: zeroed, aligned to 64 bytes, the caller's until the last call. */
struct tn__lease_clients *tn__lease_clients_init(void *memory,
                                                 const struct tn__lease_clients_options *options);

/* Each call below overwrites the counts of its output. */

struct tn__client_acquire {
    uint64_t cookie;
    tn_time now;               /* of the receipt */
    tn_time wait_ns;           /* 0: try */
    tn_time ttl_ns;            /* within TN__CLIENT_TTL_NS_*; 0: the table's D_P */
    tn_time remaining;         /* of the lease of `node` */
    struct tn__lock_id secret; /* fresh bits of a cryptographic source */
    uint64_t client;           /* C7: stands for the client's name */
    uint64_t request;          /* a seeded hash of the request's id; 0: it has none */
    tn_node_id node;           /* C10: an owner that is certain, and is no client; 0: none */
    uint8_t table;
    uint8_t priority; /* H3, at most 15 */
    uint8_t name_bytes;
    uint8_t label_bytes;
    uint8_t address_bytes;
    uint8_t client_bytes;  /* of the whole name, for the tag. The name that is kept may be cut */
    uint8_t request_bytes; /* at most TN_LOCK_REQUEST_BYTES_MAX */
    uint8_t certified;     /* 1: the client's name is that of its certificate */
    uint8_t adopts;        /* 1: H11, the client has the lock, and `secret` is one of its ids */
    const char *name;
    const char *label;
    const char *address;
    const char *client_name;
    const char *request_text; /* the id of which `request` is the hash */
};

struct tn__client_place {
    struct tn__lock_id lock; /* of the waiter, and of its lock later */
    uint32_t position;       /* at most so many are before it */
};

/* A client wants a name. OK: it waits (or was granted already, as the output says): `place` is
 * filled in. Else the verdict why not: HELD, BUSY, LIMIT; and `refused` says what is known of the
 * owner. A request that comes again gets the same place, or the same lock, which it renews.
 * An adoption may also be refused with NO_HOLDING, ENDING or CANNOT_ADOPT. */
enum tn__client_verdict tn__lease_clients_acquire(struct tn__lease_clients *clients,
                                                  const struct tn__client_acquire *acquire,
                                                  struct tn__client_place *place,
                                                  struct tn__client_answer *refused,
                                                  struct tn__lease_clients_output *output);

/* A holder asks for more time. OK: `renewed` is filled in. NO_HOLDING, ENDING; ADOPTING.
 * ttl_ns 0: as before. */
enum tn__client_verdict tn__lease_clients_renew(struct tn__lease_clients *clients,
                                                struct tn__lock_id lock, uint64_t client,
                                                tn_time ttl_ns, tn_time now,
                                                struct tn__client_answer *renewed);

/* A holder has stopped, or a waiter gives up. OK, NO_HOLDING. */
enum tn__client_verdict tn__lease_clients_release(struct tn__lease_clients *clients,
                                                  struct tn__lock_id lock, uint64_t client,
                                                  tn_time now,
                                                  struct tn__lease_clients_output *output);

/* The connection that waits, or whose session this lock is, is gone. A wait is cancelled. A lock
 * ends with the time that its holder was told (C1), unless it is renewed by then. Harmless for ids
 * that have ended. */
void tn__lease_clients_gone(struct tn__lease_clients *clients, struct tn__lock_id lock,
                            uint64_t client, tn_time now, struct tn__lease_clients_output *output);

/* C6. `successor` 0: by force, in favour of no member. OK: done, as the output says; ENDING:
 * `remaining` says how long the holder may still act; NOT_OWNER. */
enum tn__client_verdict tn__lease_clients_hand_over(struct tn__lease_clients *clients,
                                                    uint8_t table, const char *name,
                                                    uint32_t name_bytes, tn_node_id successor,
                                                    tn_time now, tn_time *remaining,
                                                    struct tn__lease_clients_output *output);

/* C9: give the next lock away that can go on at another member. `returns`: of those that have come
 * from it, and whose clients have not come. `cursor` begins with 0. The output has a request, and
 * that of the notice that follows it has the lock. False: there is none left. A lock that returns,
 * and whose name the node does not own yet, is given away with the notice that it does. */
bool tn__lease_clients_give(struct tn__lease_clients *clients, tn_node_id successor, bool returns,
                            uint32_t *cursor, tn_time now, struct tn__lease_clients_output *output);

/* How this node knows the client of a lock that comes to it. */
struct tn__client_keys {
    struct tn__lock_id secret; /* as in struct tn__client_acquire, as are the next two */
    uint64_t client;
    uint64_t request;
};

/* C9: take a lock over from the member `from`. OK; HELD: the node has the lock already, or another
 * client has it; BUSY, LIMIT. */
enum tn__client_verdict tn__lease_clients_take(struct tn__lease_clients *clients,
                                               const struct tn__moved_lock *lock,
                                               const struct tn__client_keys *keys, tn_node_id from,
                                               tn_time now,
                                               struct tn__lease_clients_output *output);

/* Until when the holder of this lock may act, on this node's clock; 0: it still waits, or is none.
 */
tn_time tn__lease_clients_told(const struct tn__lease_clients *clients, struct tn__lock_id lock,
                               uint64_t client);

/* Return the name of the lease that this lock holds or awaits, and its length in `name_bytes`. It
 * is borrowed until the next call that changes anything. NULL: the client has no such lock. */
const char *tn__lease_clients_name_of(const struct tn__lease_clients *clients,
                                      struct tn__lock_id lock, uint64_t client, size_t *name_bytes);

/* Does this acquire repeat the request of the name's holder? Only its name, table, `client`,
 * `request` and `certified` count. */
bool tn__lease_clients_repeats_holder(struct tn__lease_clients *clients,
                                      const struct tn__client_acquire *acquire);

/* A notice of the machine. */
void tn__lease_clients_notice(struct tn__lease_clients *clients, const struct tn_notice *notice,
                              tn_time now, struct tn__lease_clients_output *output);

/* The deadline has come; harmless at any other time. Does bounded work. */
void tn__lease_clients_timer(struct tn__lease_clients *clients, tn_time now,
                             struct tn__lease_clients_output *output);

/* When tn__lease_clients_timer() is due next, or TN_TIME_NEVER. */
tn_time tn__lease_clients_deadline(const struct tn__lease_clients *clients);

/* What clients make of one name. Texts are borrowed until the next call that changes anything. */
struct tn__lease_clients_view {
    bool used; /* it has a holder or a queue: the machine's lease on it is the clients' */
    bool held;
    uint32_t waiting;
    uint8_t label_bytes;
    uint8_t address_bytes;
    const char *label;
    const char *address;
    tn_time since;     /* when it was granted */
    tn_time remaining; /* until the lock ends unless renewed */
};

void tn__lease_clients_who(const struct tn__lease_clients *clients, uint8_t table, const char *name,
                           uint32_t name_bytes, tn_time now, struct tn__lease_clients_view *view);

#define TN__LEASE_CLIENTS_COUNTER_TABLE(X)                                                         \
    X(granted, "locks granted to clients")                                                         \
    X(renewed, "renewals asked for by clients")                                                    \
    X(released, "locks released by clients")                                                       \
    X(ran_out, "locks that were not renewed in time")                                              \
    X(lost, "locks lost with the node's lease")                                                    \
    X(cancelled, "waits given up by clients")                                                      \
    X(refused_held, "acquires refused: held by another")                                           \
    X(refused_timeout, "acquires refused: the wait was over")                                      \
    X(refused_no_quorum, "acquires refused: no majority answered")                                 \
    X(refused_undecided, "acquires refused: attempts of several members blocked each other")       \
    X(refused_full, "acquires refused: the members have no room for the name")                     \
    X(refused_busy, "acquires refused: this node has no room for the client")                      \
    X(refused_limit, "acquires refused: the client has as many names as are free")                 \
    X(no_holding, "calls about locks that have ended")                                             \
    X(forced, "locks ended by force")                                                              \
    X(handed_over, "names handed over on request")                                                 \
    X(given, "locks that have moved to another member")                                            \
    X(taken, "locks that have come from another member")                                           \
    X(adopted, "locks that this member has adopted for their clients")                             \
    X(not_adopted, "adoptions that were refused or have failed")                                   \
    X(displaced, "locks that another member has adopted while this one had them")

struct tn__lease_clients_status {
    uint32_t holding;
    uint32_t waiting;
    uint32_t names;
    uint32_t reserved;
#define TN__LEASE_CLIENTS_COUNTER_FIELD(name, sentence) uint64_t name;
    TN__LEASE_CLIENTS_COUNTER_TABLE(TN__LEASE_CLIENTS_COUNTER_FIELD)
#undef TN__LEASE_CLIENTS_COUNTER_FIELD
};

void tn__lease_clients_status(const struct tn__lease_clients *clients,
                              struct tn__lease_clients_status *status);

/* The node uses another D_P in this table from now on. */
void tn__lease_clients_use_time(struct tn__lease_clients *clients, uint32_t table,
                                tn_time proposer_ns);

/* C2: what may be told of a span from a receipt to an end on this node's clock. */
tn_time tn__lease_clients_valid(tn_time received, tn_time end, uint32_t drift_ppm);

/* The same, where `read_at` is a reading of this node's clock, which may lag. */
tn_time tn__lease_clients_valid_from(const struct tn__lease_clients *clients, tn_time read_at,
                                     tn_time end);

/* What may be told at `now` of a time that ends at `told`, where the client counts from when it
 * gets the answer: C2, less a tenth for the way. */
tn_time tn__lease_clients_remaining(tn_time now, tn_time told, uint32_t drift_ppm);

/* Verify the invariants; aborts with the violated one. Walks everything: for tests. */
void tn__lease_clients_check(const struct tn__lease_clients *clients, tn_time now);

#endif
