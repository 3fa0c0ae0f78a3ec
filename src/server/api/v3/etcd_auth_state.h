/* Is authentication on? A request for a plain lock needs that answer at once, also while the store
 * is closed, loads or lags. Only if it is yes does the request wait for the store, which then
 * checks its user (server/service/access.h). The answer is yes if one of these shows it:
 *
 *   this member's copy   as far as it has executed the log
 *   another member       that has reported a higher version than the copy has (api_hints.h)
 *   the marker file      of an earlier run or of a restore, until the store is open
 *
 * A version (tn__kv_auth_version()) rises with each change, and is odd while authentication is on.
 *
 * The applier stores the copy's version, and queues a task if its last bit has changed. The loop
 * then reports it to the other members, and the opener thread creates or removes the marker. The
 * loop does that only while the store is open, because a replay passes through former states. */
#ifndef TN_API_ETCD_AUTH_STATE_H
#define TN_API_ETCD_AUTH_STATE_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "node/runtime/node_front.h"

struct tn__api;
struct tn__etcd_store;

struct tn__auth_state {
    _Atomic uint64_t version; /* of this member's copy */
    _Atomic bool is_queued;   /* the task `switched` */
    struct tn__errand switched;
    struct tn__opener_job marking;
    bool was_marked;        /* at the start */
    _Atomic bool is_marked; /* the marker exists, or `marking` is to create it */
};

/* The store has its `directory` and `had_log`. */
void tn__auth_state_init(struct tn__etcd_store *store);

/* Call this on the thread that has changed the store. */
void tn__auth_state_changed(struct tn__etcd_store *store);

/* ---- On the event loop ----------------------------------------------------------------------- */

/* The store has become open, or has turned authentication on or off. */
void tn__auth_state_publish(struct tn__etcd_store *store);

/* The version of this member's copy; 0: it has no store. */
uint64_t tn__auth_state_version(const struct tn__api *api);

bool tn__auth_state_expects(const struct tn__api *api);

#endif
