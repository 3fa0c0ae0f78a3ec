/*
 * A *hint* is a cached reply from another member. It names the client that holds a lock through
 * that member, or shows how far that member's key-value store lags. A browser may only call the
 * member that served the status page, so the serving member queries the others. From feature level
 * TN_FEATURE_FORWARDING on, holders are asked for by server/locks/lease_forward.h instead.
 *
 *   HTTP request with ?ask=1 --> query --> other member --> reply --> cached for TN_HINT_KEPT_NS
 *
 * An HTTP request never waits for replies. It returns the cached hints, and its queries fill the
 * cache for the next request. Queries and replies may be lost. Hints are only displayed, and no
 * decision depends on them.
 *
 * Queries and replies are best-effort peer messages (*notes*), sent from feature level
 * TN_FEATURE_HINTS on. The query QUERY_LAG gets the reply LAG, and QUERY_HOLDER gets HOLDER. These
 * four kinds have higher numbers than the kinds in node/etcd/etcd_note.h. All have this format:
 *
 *   offset  bytes  field
 *        0      8  kind (enum tn__hint_kind)
 *        8      8  QUERY_LAG: a committed slot. LAG: how many slots up to it are not executed.
 *                  HOLDER: the fencing token
 *       16      8  HOLDER: nanoseconds since the grant
 *       24      8  HOLDER: nanoseconds until the lock ends
 *       32      4  HOLDER: clients that wait
 *       36      1  index of the lease table (a set of locks) that contains the lock
 *       37      3  lengths of the three texts
 *       40    192  the lock's name, the holder's label and the holder's address, 64 bytes each
 *
 * Unused fields are zero. A member ignores QUERY_HOLDER if none of its clients holds the lock. Only
 * a member whose store is open sends QUERY_LAG. If the receiver's is not, it opens it and does not
 * reply.
 *
 * A LAG does not show which query it answers, so it can't prove that a given slot is executed. For
 * that, a member sends QUERY_LAG for the slot UINT64_MAX. The reply is UINT64_MAX minus the last
 * executed slot, in each release. It is above INT64_MAX, which no real lag is.
 *
 * From feature level TN_FEATURE_LONG_NAMES on there is a fifth kind. LONG_NAME has the 8 bytes of
 * its kind, and then the whole long name of a lock (api_long_names.h). A member sends it to all
 * others when a client asks for the lock, and to the sender of each QUERY_HOLDER for the lock.
 */
#ifndef TN_API_API_HINTS_H
#define TN_API_API_HINTS_H

#include <tenure/lease.h>

#include "common/node_base/note_kinds.h"
#include "common/base/span.h"

#define TN_HINT_KEPT_NS (5 * TN_SECOND)
#define TN_HINT_TEXT_BYTES 64U
/* Capacity of the cache of lock holders. It exceeds the number of locks on one page of
 * /v1/leases. */
#define TN_HINT_HOLDERS_MAX 256U

enum tn__hint_kind {
    TN_HINT_QUERY_LAG = TN_HINT_KINDS_FIRST,
    TN_HINT_LAG,
    TN_HINT_QUERY_HOLDER,
    TN_HINT_HOLDER,
    TN_HINT_LONG_NAME,
    TN_HINT_KINDS_END,
};

enum tn__hint_text { TN_HINT_NAME = 0, TN_HINT_LABEL, TN_HINT_ADDRESS, TN_HINT_TEXTS_END };

struct tn__hint {
    enum tn__hint_kind kind;
    tn_node_id from; /* the member that sent it; 0: this cache entry is empty */
    tn_time at;      /* arrival time */
    uint64_t number;
    tn_time held_ns;
    tn_time remaining_ns;
    uint32_t waiting;
    uint8_t table;
    uint8_t lengths[TN_HINT_TEXTS_END];
    char texts[TN_HINT_TEXTS_END][TN_HINT_TEXT_BYTES];
};

struct tn__api_hints {
    struct tn__hint lags[TN_MEMBERS_MAX];    /* each member's last reported lag, by member index */
    struct tn__hint applied[TN_MEMBERS_MAX]; /* the same for its lag behind slot UINT64_MAX */
    struct tn__hint holders[TN_HINT_HOLDERS_MAX];
};

struct tn__api;

/* Is this peer message a query or reply about a lock's holder or a member's lag (a hint)? */
bool tn__hints_mean(struct tn__span note);

/* Handle a peer's message about a lock's holder or a member's lag: reply to a query, or cache a
 * reply. False: the message is malformed. */
bool tn__hints_take(struct tn__api *api, tn_node_id from, struct tn__span note, tn_time now);

/* Query a member, which may be this one, for its lag: the number of committed entries of the
 * store's log that it has not applied. This does not wait, and `slots` gets the cached reply to an
 * earlier query. False: none is cached. */
bool tn__hints_ask_lag(struct tn__api *api, tn_node_id member, tn_time now, uint64_t *slots);

/* The same for the last slot of the store's log that the member has applied. */
bool tn__hints_ask_applied(struct tn__api *api, tn_node_id member, tn_time now, uint64_t *slot);

/* The last slot of the store's log that is committed here. False: the store is not open. */
bool tn__hints_committed(struct tn__api *api, uint64_t *slot);

/* If the store is open here, make `member` open it, too. Otherwise only the store's leader would,
 * and a member without a link to it would take the store for unused below feature level 6. */
void tn__hints_announce_store(struct tn__api *api, tn_node_id member);

/* Ask which client holds the lock that `view` describes. A client gets a lock through one member,
 * and the query goes to that member. This function does not wait. It returns the cached reply to an
 * earlier query for the same fencing token, or NULL if there is none. The returned pointer is valid
 * until the next peer message arrives. */
const struct tn__hint *tn__hints_ask_holder(struct tn__api *api, const struct tn_lease_view *view,
                                            tn_time now);

/* Send the long name of this lease name, if it has one, to one member or to all others. */
void tn__hints_send_name(struct tn__api *api, tn_node_id to, const char *lease, size_t length);
void tn__hints_announce_name(struct tn__api *api, const char *lease, size_t length);

#endif
