/* The inside of forwarding, for its own files only.
 *
 *   lease_forward.c          the table, timers, and the operations of an origin     C12-C14 C16
 *   lease_forward_check.c    the checks for the other kind of lock
 *   lease_forward_search.c   an acquire that looks for itself                       C15
 *   lease_forward_ends.c     releases at all members, and operators that wait       C20 C21
 *   lease_forward_serve.c    the owner's replies                                    C16 C17 */
#ifndef TN_LOCKS_LEASE_FORWARD_INTERNAL_H
#define TN_LOCKS_LEASE_FORWARD_INTERNAL_H

#include "paxos/lease/lease_query.h"
#include "server/locks/lease_clients_internal.h"
#include "server/locks/lease_forward.h"

/* One operation in flight. */
struct tn__forward_entry {
    uint64_t number; /* of its requests, with its index in the low bits; 0: the entry is free */
    struct tn__forward_caller caller;
    tn_time received; /* when the client's request came */
    tn_time deadline; /* replies are awaited until then */
    tn_time pause_ns; /* FIND: until a member at which it waits is asked again */
    tn_time ttl_ns;
    uint64_t version;
    struct tn__lock_id lock; /* RENEW, RELEASE */
    uint32_t group;
    uint32_t next_free;    /* index + 1 */
    tn_member_set awaited; /* the places of the members whose reply is awaited */
    tn_member_set missing; /* of those that can't be reached, or have refused to reply */
    tn_member_set waits;   /* FIND: of those at which the same request waits. STALL: that object */
    tn_node_id member;     /* the one that is asked; 0: all are. FIND: the owner of `refusal` */
    tn_node_id successor;
    uint8_t operation; /* what the caller wants */
    uint8_t step;      /* the operation of the requests in flight */
    uint8_t refusal; /* the verdict if no member has what is looked for; FIND: OK while it waits */
    uint8_t table;
    uint8_t name_bytes;
    uint8_t request_bytes;
    tn_time remaining;            /* FIND: of `refusal` */
    struct tn__lease_query query; /* QUERY. STALL uses its voters */
    char name[TN_NAME_BYTES_MAX];
    char request_id[TN_LOCK_REQUEST_BYTES_MAX];
};

/* C13: a member has announced the end of this run, and has not connected since. */
struct tn__forward_stopped {
    tn_node_id member;
    uint8_t run;
};

struct tn__forward {
    struct tn__forward_options options;
    struct tn__forward_entry *entries;
    struct tn__heap timers;
    /* C13: the last roster that was followed, and when the leases of all members that had left it
     * have expired. */
    uint32_t roster_version;
    tn_time former_leases_end;
    uint64_t sequence;      /* of the last entry */
    uint32_t count;         /* entries in use */
    uint32_t used;          /* entries ever used; beyond them memory is untouched */
    uint32_t first_free;    /* index + 1 */
    uint32_t deferred_ends; /* C21: entries of operators' requests that wait here */
    struct tn__forward_stopped stopped[TN_MEMBERS_MAX]; /* by place */
};

#define TN__FORWARD_HOST(forward, function, ...)                                                   \
    (forward)->options.host.function((forward)->options.host.context, __VA_ARGS__)

static inline struct tn__forward_cluster tn__forward_cluster(const struct tn__forward *forward)
{
    return forward->options.host.cluster(forward->options.host.context);
}

/* ---- lease_forward.c --------------------------------------------------------------------- */

/* Take an entry for the request, with the places of all other full members in `awaited`. NULL: the
 * table is full. */
struct tn__forward_entry *tn__forward_add(struct tn__forward *forward,
                                          const struct tn__forward_request *request,
                                          const struct tn__forward_caller *caller, tn_time now);
void tn__forward_drop(struct tn__forward *forward, struct tn__forward_entry *entry);
void tn__forward_wake_at(struct tn__forward *forward, const struct tn__forward_entry *entry,
                         tn_time at);

/* Give the entry a new number, so that no reply to an earlier request matches. */
void tn__forward_renumber(struct tn__forward *forward, struct tn__forward_entry *entry);

void tn__forward_send(struct tn__forward *forward, tn_member_set to,
                      const struct tn__forward_request *request);

/* The set with the member's place; empty if it is no member. */
tn_member_set tn__forward_place(const struct tn__forward *forward, tn_node_id member);

/* The full members except this one. */
tn_member_set tn__forward_others(const struct tn__forward *forward);

/* By the measured round trips, a reply is overdue after this time; 0: none are measured. */
tn_time tn__forward_reply_ns(const struct tn__forward *forward);

/* Send the entry's request to the members in `awaited`. Those that are not connected move to
 * `missing`. False: the client has gone, and nothing was sent. */
bool tn__forward_ask(struct tn__forward *forward, struct tn__forward_entry *entry, tn_time now);

/* Drop the entry, and report a failure, or what a member has replied. */
void tn__forward_fail(struct tn__forward *forward, struct tn__forward_entry *entry,
                      enum tn__client_verdict verdict);
void tn__forward_finish(struct tn__forward *forward, struct tn__forward_entry *entry,
                        tn_node_id from, const struct tn__forward_reply *reply);

/* ---- lease_forward_check.c --------------------------------------------------------------- */

/* Another member has sent QUERY or STALL. */
void tn__forward_check_serve(struct tn__forward *forward, tn_node_id from,
                             const struct tn__forward_request *request, tn_time now);

/* A member has replied, or no further reply is awaited. */
void tn__forward_check_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                             tn_node_id from, const struct tn__forward_reply *reply, tn_time now);
void tn__forward_check_conclude(struct tn__forward *forward, struct tn__forward_entry *entry);

/* ---- lease_forward_search.c -------------------------------------------------------------- */

/* A member has replied, or the entry's timer is due. */
void tn__forward_search_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                              tn_node_id from, const struct tn__forward_reply *reply, tn_time now);
void tn__forward_search_timer(struct tn__forward *forward, struct tn__forward_entry *entry,
                              tn_time now);

/* An answer about the waiter of a search. Returns as tn__forward_takes_answer(). */
bool tn__forward_search_answer(struct tn__forward *forward, const struct tn__client_answer *answer,
                               tn_time now);

/* ---- lease_forward_ends.c ---------------------------------------------------------------- */

/* RELEASE_ALL at its origin: begin, take a member's reply, and end without further ones. */
void tn__forward_release_all(struct tn__forward *forward, struct tn__forward_entry *entry,
                             const struct tn__forward_request *request, tn_time now);
void tn__forward_release_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                               tn_node_id from, const struct tn__forward_reply *reply);
void tn__forward_release_conclude(struct tn__forward *forward, struct tn__forward_entry *entry);

/* RELEASE_ALL at each member. OK, NO_HOLDING. */
enum tn__client_verdict tn__forward_release_here(struct tn__forward *forward,
                                                 const struct tn__forward_request *request,
                                                 tn_time now,
                                                 struct tn__lease_clients_output *output);

/* No member owns the name of this END. Does the last known owner, which may have restarted, still
 * have a lease with a tag at this member's acceptor? */
bool tn__forward_may_be_adopted(const struct tn__forward *forward,
                                const struct tn__forward_entry *entry);

/* Answer one deferred request of an operator, or all that the clients' answer decides. */
void tn__forward_answer_end(struct tn__forward *forward, struct tn__forward_entry *entry,
                            enum tn__client_verdict verdict, tn_time now);
void tn__forward_confirm_ends(struct tn__forward *forward, const struct tn__client_answer *answer,
                              tn_time now);

/* ---- lease_forward_serve.c --------------------------------------------------------------- */

void tn__forward_serve(struct tn__forward *forward, tn_node_id from,
                       const struct tn__forward_request *request, tn_time now);

/* If the answer is for a session at another member, send it there. False: it is not. */
bool tn__forward_send_event(struct tn__forward *forward, const struct tn__client_answer *answer,
                            struct tn__span url, tn_time now);

#endif
