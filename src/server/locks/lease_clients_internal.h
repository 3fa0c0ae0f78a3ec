/* The inside of the clients of a node, for its own files only.
 *
 *   lease_clients.c         memory, indexes, ends, views, check                        C7 C8
 *   lease_clients_calls.c   what clients and operators ask for                         C1-C3 C6
 *   lease_clients_turns.c   whose turn it is: notices of the machine, ends             C1-C6 C10-11
 *   lease_clients_moves.c   locks that go to another member, or come from one          C9
 *   lease_clients_adoption.c   tags, and locks that their clients bring here            C19 */
#ifndef TN_LOCKS_LEASE_CLIENTS_INTERNAL_H
#define TN_LOCKS_LEASE_CLIENTS_INTERNAL_H

#include "common/node_base/heap.h"
#include "common/node_base/index_list.h"
#include "common/node_base/shares.h"
#include "paxos/lease/lease_locks.h"
#include "server/locks/lease_clients.h"

#define TN__NO_CLIENT UINT32_MAX
#define TN__NO_CONNECTION UINT64_MAX /* as a cookie */

enum tn__clients_phase {
    TN__CLIENTS_UNUSED = 0,
    TN__CLIENTS_ASKED,     /* the machine tries; there is no holder */
    TN__CLIENTS_REOPENING, /* the node owns; the next client's token is on its way (C4) */
    TN__CLIENTS_HELD,
};

/* C9: of a holder whose lock has come from another member. */
enum tn__client_inheritance {
    TN__CLIENT_INHERITS = 1, /* the node does not own the name yet */
    TN__CLIENT_INHERITED,
};

/* C9: where a lock goes as soon as the node owns its name. */
enum tn__client_awaited {
    TN__AWAITED_BY_CLIENT = 1, /* the client has asked for it here */
    TN__AWAITED_BY_MEMBER,     /* the member that it has come from is back */
    TN__AWAITED_FOR_RELEASE,   /* C19: the client has released it during its adoption */
};

/* One client of one name: it waits, or it holds. */
struct tn__client {
    struct tn__lock_id id; /* with the slot in its low bits; none: the slot is free */
    uint64_t owner;        /* C7 */
    uint64_t request;      /* 0: it has none */
    uint64_t cookie;
    uint64_t tag; /* H10 */
    uint64_t token;
    tn_time received; /* of the request that its time counts from (C2) */
    union {
        tn_time asked;         /* waiter: when it came into the queue */
        tn_time origin_offset; /* holder with a session elsewhere: see lease_forward_serve.c */
    };
    tn_time told;   /* the latest time it was told, on this node's clock (C1); 0: none */
    tn_time since;  /* when it was granted; 0: it waits */
    tn_time ttl_ns; /* its end is so long after the grant or the last renewal */
    tn_time end;    /* its key in the heap; TN_TIME_NEVER: the slot is free */
    uint32_t name;  /* slot */
    uint32_t next;  /* index + 1: in its bucket of requests */
    uint32_t renewals;
    uint32_t search;        /* C15: see lease_forward_search.c; 0: it was not looked for */
    struct tn__link link;   /* in the queue of its name */
    tn_time remaining;      /* with `verdict`: when the name may be free */
    tn_node_id node;        /* with `verdict`: the owner */
    uint8_t verdict;        /* what its wait ends with, if it ends now; OK: that its time is over */
    uint8_t lost;           /* holder: the node lost the lease; it stays until its time is over */
    uint8_t tries;          /* waiter: it does not wait */
    uint8_t priority;       /* waiter: H3 */
    uint8_t has_ttl;        /* waiter: it has chosen `ttl_ns` */
    uint8_t has_seen_owner; /* C15: a notice has named another owner while it waited */
    uint8_t label_bytes;
    uint8_t address_bytes;
    uint8_t client_bytes;
    uint8_t request_bytes;
    uint8_t certified;
    uint8_t inherited;     /* enum tn__client_inheritance; 0: the lock was granted here */
    uint8_t awaited_by;    /* enum tn__client_awaited, while it INHERITS; 0: not awaited */
    bool is_deferred : 1;  /* waiter: a lease with little time left was not granted to it */
    bool is_adopted : 1;   /* C19: it is `inherited` by its client's request */
    bool is_adoptable : 1; /* a majority has accepted `tag` with the latest lease */
    bool is_revoked : 1;   /* H15: an operator has ended it, so further Accepts have no tag */
    tn_node_id from;       /* C9: the member that it has come from; 0: the client has come, too */
    char label[TN_LABEL_BYTES_MAX];
    char address[TN__CLIENT_ADDRESS_BYTES_MAX];
    char client[TN__CLIENT_NAME_BYTES_MAX];
    char request_text[TN_LOCK_REQUEST_BYTES_MAX];
};

/* C19: is it still undecided whether this holder has the lock? */
static inline bool tn__client_awaits_adoption(const struct tn__client *holder)
{
    return holder->is_adopted && holder->inherited == TN__CLIENT_INHERITS;
}

/* H15: could an adoption still undo what an operator has done to this lock? */
static inline bool tn__client_awaits_untagging(const struct tn__client *holder)
{
    return holder->is_revoked && holder->is_adoptable;
}

/* One name in use. */
struct tn__clients_name {
    tn_time node_deadline; /* of the node's lease; 0: it does not own the name */
    uint64_t token;        /* of the latest activation */
    tn_time blocked_ns;    /* C10: how long the votes of another attempt block the name; 0: the last
                           attempt has not failed because of another one */
    struct tn__index_list queue;                  /* of clients */
    uint32_t holder;                              /* slot of a client, or TN__NO_CLIENT */
    uint32_t waiting;                             /* clients in the queue */
    uint32_t trying;                              /* tries in the queue that have no verdict yet */
    uint32_t patient;                             /* clients in the queue that are no tries */
    uint32_t waiting_with[TN__CLIENT_PRIORITIES]; /* clients in the queue, by priority */
    uint32_t next;        /* index + 1: in its bucket, or in the free list */
    tn_node_id successor; /* HANDED_OVER: to which member */
    uint8_t ending;       /* C6: OK, or why the lock ends: HANDED_OVER, FORCED */
    uint8_t phase;        /* enum tn__clients_phase */
    uint8_t table;
    uint8_t priority; /* as the machine was told */
    uint8_t name_bytes;
    char name[TN_NAME_BYTES_MAX];
};

struct tn__lease_clients {
    struct tn__lease_clients_options options;
    struct tn__lease_clients_status status;
    struct tn__shares shares[TN_TABLES_MAX]; /* C8 */
    uint32_t buckets_mask;
    uint32_t clients_used; /* slots ever used; beyond them memory is untouched */
    uint32_t names_used;
    uint32_t client_free; /* index + 1 of the first free slot below clients_used; 0: none */
    uint32_t name_free;
    uint32_t ends_count;
    bool refuses_renewals; /* C13: this member leaves, and has announced the end of its ids */
    uint64_t clients_at;   /* offsets of the arrays from this struct */
    uint64_t names_at;
    uint64_t buckets_at;
    uint64_t requests_at;
    uint64_t ends_at;
    uint64_t places_at;
    uint64_t shares_at[TN_TABLES_MAX];
};

/* ---- lease_clients.c --------------------------------------------------------------------- */

struct tn__client *tn__clients_client(const struct tn__lease_clients *clients, uint32_t slot);
struct tn__clients_name *tn__clients_name(const struct tn__lease_clients *clients, uint32_t slot);

/* Where the links of the queues are. */
struct tn__links tn__clients_links(const struct tn__lease_clients *clients);

/* The slot of a name in use, or TN__NO_CLIENT. */
uint32_t tn__clients_find_name(const struct tn__lease_clients *clients, uint8_t table,
                               const char *name, uint32_t name_bytes);

/* Take a slot for a name that is not in use; there are as many as clients. */
uint32_t tn__clients_add_name(struct tn__lease_clients *clients, uint8_t table, const char *name,
                              uint32_t name_bytes);
void tn__clients_drop_name(struct tn__lease_clients *clients, uint32_t slot);

/* The slot of a client by its lock's id, or TN__NO_CLIENT. C7: a wrong owner and a wrong id are
 * found by one comparison. */
uint32_t tn__clients_find(const struct tn__lease_clients *clients, struct tn__lock_id lock,
                          uint64_t owner);

/* The same for an id that no client has sent. */
uint32_t tn__clients_find_id(const struct tn__lease_clients *clients, struct tn__lock_id lock);

/* The slot of the client that has asked for this name by this request, or TN__NO_CLIENT. */
uint32_t tn__clients_find_request(const struct tn__lease_clients *clients,
                                  const struct tn__client_acquire *acquire, uint32_t name);

/* Take a slot for what a client asks for, and a place of the table (C8). OK, BUSY, LIMIT. */
enum tn__client_verdict tn__clients_add(struct tn__lease_clients *clients,
                                        const struct tn__client_acquire *acquire, uint32_t *slot);

/* C7, C8: the client has come from another address. False: that one has no place left. */
bool tn__clients_set_owner(struct tn__lease_clients *clients, struct tn__client *client,
                           uint64_t owner);

/* H10: give the client in this slot the id and the tag of the request's secret. */
void tn__clients_set_secret(struct tn__lease_clients *clients, uint32_t slot,
                            const struct tn__client_acquire *acquire);

/* The holder of the name in this slot, which may be TN__NO_CLIENT. NULL: there is none. */
struct tn__client *tn__clients_holder(const struct tn__lease_clients *clients, uint32_t name);

/* Free the slot of a client that is in no queue and holds nothing. */
void tn__clients_drop(struct tn__lease_clients *clients, uint32_t slot);

/* From now on the client is not found by its request. */
void tn__clients_forget_request(struct tn__lease_clients *clients, uint32_t slot);

/* Set when the client's wait or lock ends by itself. */
void tn__clients_end_at(struct tn__lease_clients *clients, uint32_t slot, tn_time end);

/* The client whose end comes first, or TN__NO_CLIENT. */
uint32_t tn__clients_first_end(const struct tn__lease_clients *clients);

/* ---- lease_clients_turns.c --------------------------------------------------------------- */

/* One call's context. */
struct tn__clients_turn {
    struct tn__lease_clients *clients;
    struct tn__lease_clients_output *output;
    tn_time now;
};

struct tn__clients_turn tn__clients_begin(struct tn__lease_clients *clients, tn_time now,
                                          struct tn__lease_clients_output *output);

/* Put out a request about the name. */
struct tn_request *tn__clients_request(struct tn__clients_turn *turn,
                                       const struct tn__clients_name *name,
                                       enum tn_request_kind kind);

/* Fill in, or put out, what happened to the client. */
void tn__clients_fill(const struct tn__lease_clients *clients, const struct tn__client *client,
                      enum tn__client_answer_kind kind, struct tn__client_answer *answer);
struct tn__client_answer *tn__clients_answer(struct tn__clients_turn *turn,
                                             const struct tn__client *client,
                                             enum tn__client_answer_kind kind,
                                             enum tn__client_verdict verdict);

/* C1, C3: note what the holder may count on as of now. What it was told before stays true. */
void tn__clients_tell_time(struct tn__clients_turn *turn, const struct tn__clients_name *name,
                           struct tn__client *holder);

/* Take the waiter in this slot out of the queue. */
void tn__clients_dequeue(struct tn__clients_turn *turn, struct tn__clients_name *name,
                         uint32_t slot);

/* The holder's lock is over, or the waiter leaves the queue: the name goes on. */
void tn__clients_end_holding(struct tn__clients_turn *turn, uint32_t name);
void tn__clients_end_waiting(struct tn__clients_turn *turn, uint32_t waiter);

/* The name has no holder: it is the next client's turn, or the name goes out of use. */
void tn__clients_turn_over(struct tn__clients_turn *turn, uint32_t name);

/* C10: refuse all tries in the queue. `node` and `remaining` are those of struct tn__client_answer.
 * The name may go out of use, unless it has a holder. */
void tn__clients_end_tries(struct tn__clients_turn *turn, uint32_t name,
                           enum tn__client_verdict verdict, tn_node_id node, tn_time remaining);

/* ---- lease_clients_moves.c --------------------------------------------------------------- */

/* The machine has given the name away. */
void tn__clients_moved(struct tn__clients_turn *turn, uint32_t name,
                       const struct tn_notice *notice);

/* The node owns a name that has a holder. */
void tn__clients_own(struct tn__clients_turn *turn, uint32_t slot, const struct tn_notice *notice);

/* Make the client in `slot` the holder of the request's name, which has none. The node does not own
 * that name yet. Returns the name's slot. */
uint32_t tn__clients_inherit(struct tn__clients_turn *turn,
                             const struct tn__client_acquire *acquire, uint32_t slot);

/* The holder has asked for its lock, and gets it when the node owns the name. */
void tn__clients_await(struct tn__clients_turn *turn, struct tn__client *holder,
                       const struct tn__client_acquire *acquire);

/* A client without a certificate asks for a lock that has come from another member, perhaps from
 * another address. Its slot, which is this client's from now on, or TN__NO_CLIENT. */
uint32_t tn__clients_find_moved(struct tn__lease_clients *clients,
                                const struct tn__client_acquire *acquire, uint32_t name);

/* ---- lease_clients_adoption.c ------------------------------------------------------------ */

/* H10: the tag of the lock with the request's secret, name and certificate. It is never 0. */
uint64_t tn__clients_tag(const struct tn__client_acquire *acquire);

/* The holder that has this lock under any id, or NULL. */
struct tn__client *tn__clients_find_tagged(const struct tn__lease_clients *clients,
                                           const struct tn__client_acquire *acquire);

/* An acquire that adopts. Returns as tn__lease_clients_acquire(). */
enum tn__client_verdict tn__clients_adopt(struct tn__clients_turn *turn,
                                          const struct tn__client_acquire *acquire,
                                          struct tn__client_place *place);

/* The adoption for the name's holder has failed. The name may go out of use. */
void tn__clients_fail_adoption(struct tn__clients_turn *turn, uint32_t slot,
                               enum tn__client_verdict verdict);

/* An attempt of that adoption has failed. */
void tn__clients_adoption_refused(struct tn__clients_turn *turn, uint32_t slot, uint8_t reason);

/* H14: another member has won the name, which has a holder here. It may go out of use. */
void tn__clients_displaced(struct tn__clients_turn *turn, uint32_t slot);

/* The node has won a lease of the holder's name, with the tag or without. */
void tn__clients_note_tag(struct tn__clients_turn *turn, struct tn__client *holder,
                          const struct tn_notice *notice);

/* ---- lease_clients_calls.c --------------------------------------------------------------- */

/* Keep the texts of a request, and the connection that gets its answers. */
void tn__clients_describe(struct tn__client *client, const struct tn__client_acquire *acquire);

/* A request has come again, because its answer was lost. Returns true if it goes on with the place
 * in the queue, or the lock, that it has. Else the former one counts no more, and this one is new.
 */
bool tn__clients_take_up(struct tn__clients_turn *turn, const struct tn__client_acquire *acquire,
                         uint32_t slot, struct tn__client_place *place);

/* C15: an acquire has come to another member. If this node has granted it, it is repeated here.
 * OK: `granted` is filled in. REPEATED: it waits here, which does not change. NO_HOLDING. */
enum tn__client_verdict tn__clients_repeat(struct tn__lease_clients *clients,
                                           const struct tn__client_acquire *acquire,
                                           struct tn__client_answer *granted,
                                           struct tn__lease_clients_output *output);

void tn__clients_count_refusal(struct tn__lease_clients *clients, enum tn__client_verdict verdict);

#endif
