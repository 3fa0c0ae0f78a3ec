/*
 * The feed dispatches changes of the store to subscribers. It reads the store's journal of changes
 * with one cursor (server/kv/kv.h). For each change, it finds the affected subscribers in an index
 * of their key ranges, and wakes them. The code calls a subscriber a *follower* (unrelated to
 * Raft's): a watcher, an election observer or a lock waiter.
 *
 *                  .--the cursor passes one of its events--.
 *                  |                                       v
 *   OFF --follow--> SYNCED <--it has read them----------- WOKEN
 *    |               ^                                     |  very many events wait,
 *    |               |  it has reached the end             v  or the cursor jumps
 *    '--starts at a past revision-----------------------> BEHIND
 *
 * SYNCED  It has seen all that the cursor has passed, and has no position of its own. So it costs
 *         nothing, and no compaction can cancel it.
 * WOKEN   It has the journal positions of its first and last pending event, and reads between them.
 *         A change of permissions also wakes a follower, but gives it no positions.
 * BEHIND  It scans the journal by itself, and is not in the index. So a client that does not read
 *         does not slow the cursor down.
 *
 * Compaction. The cursor keeps the history ahead of it readable. While followers have pending
 * events, it also keeps what it has passed in the last one or two seconds. So a compaction cancels
 * only a follower that has left an event unread for longer. A stream whose client is busy reading
 * other answers extends that time (tn__etcd_feed_keep()).
 *
 * The cursor skips revisions (a *jump*) when the store loads a checkpoint, or raises its revision
 * after a disaster recovery (TN_KV_RAISE). Each follower that may have missed an event becomes
 * BEHIND, and finds out by itself whether that event is compacted.
 *
 * Steps. The feed dispatches changes in steps of bounded work. A step may end within a revision, or
 * among the followers of one change. A timer runs the next step. A follower's RPC also runs a step
 * before it reads events.
 *
 * Invariants
 *   F1  The cursor is open, and the service's host (its I/O layer) reports changes of the store,
 *       exactly while there are followers.
 *   F2  The index has exactly the followers that are SYNCED or WOKEN.
 *   F3  Only a WOKEN follower has journal positions.
 *   F4  Except while a jump is dispatched, a SYNCED follower has read all its events up to the last
 *       fully dispatched revision (`seen`).
 */
#ifndef TN_SERVICE_ETCD_FEED_H
#define TN_SERVICE_ETCD_FEED_H

#include "server/service/etcd_internal.h"

enum tn__etcd_following {
    TN_ETCD_FOLLOWER_OFF = 0,
    TN_ETCD_FOLLOWER_SYNCED,
    TN_ETCD_FOLLOWER_WOKEN,
    TN_ETCD_FOLLOWER_BEHIND,
};

/* One subscriber to changes of the store, such as a watcher. Its owner zeroes it before use. */
struct tn__etcd_follower {
    struct tn__etcd_entry entry; /* must be the first field */
    struct tn__kv_watcher watcher;
    enum tn__etcd_following state;
    uint32_t events_count; /* events queued for this subscriber since it was last up to date */
    /*
     * Callback for when this subscriber gets something to read. The callback must not change any
     * subscriber. If `wake` is NULL, `owner` must point to an RPC, which is scheduled to run
     * instead.
     */
    void (*wake)(struct tn__etcd_follower *follower);
    /* Callback after a compaction, under the same rule; or NULL. */
    void (*on_compaction)(struct tn__etcd_follower *follower);
    void *owner;
};

/* Does the subscriber have unread events or a pending permission check? */
static inline bool tn__etcd_has_news(const struct tn__etcd_follower *follower)
{
    return follower->state == TN_ETCD_FOLLOWER_WOKEN || follower->state == TN_ETCD_FOLLOWER_BEHIND;
}

/* Keep the changes after `revision` readable for one more tick, as far as they still are. Call it
 * in the tick of a call. */
void tn__etcd_feed_keep(struct tn__service *service, int64_t revision);

/* ---- With the store's lock ------------------------------------------------------------------- */

/* Subscribe to the changes of the keys in `request`. The caller has set `wake` and `owner`. */
void tn__etcd_follow(struct tn__service *service, struct tn__etcd_follower *follower,
                     const struct tn__etcd_watch_create_request *request);

/* Unsubscribe from the store's changes. Does nothing if the subscriber's state is OFF. */
void tn__etcd_unfollow(struct tn__service *service, struct tn__etcd_follower *follower);

/*
 * Dispatch a bounded number of the store's changes to the subscribers. If the store's revision has
 * jumped, as after loading a snapshot, all subscribers must be notified of that first. Until then
 * this function returns false, and no subscriber may read events.
 */
bool tn__etcd_feed_step(struct tn__service *service);

/*
 * Peek at a subscriber's unread events. Call it only after tn__etcd_feed_step() has returned true.
 * The subscriber does not advance: `moved` gets its position after these events.
 */
enum tn__kv_watch_outcome tn__etcd_find_news(struct tn__service *service,
                                             const struct tn__etcd_follower *follower,
                                             size_t bytes_max, struct tn__arena *arena,
                                             struct tn__kv_watcher *moved,
                                             struct tn__etcd_watch_response *response);

/* Compute where the subscriber (`follower`) would be in the store's history if it skipped a bounded
 * number of changes that it does not watch. The subscriber itself does not move. Call this only
 * after tn__etcd_feed_step() has returned true. */
struct tn__kv_watcher tn__etcd_skip_others(struct tn__service *service,
                                           const struct tn__etcd_follower *follower);

/* Advance the subscriber past the events that tn__etcd_find_news() has just returned. */
void tn__etcd_take_news(struct tn__service *service, struct tn__etcd_follower *follower,
                        const struct tn__kv_watcher *moved);

#endif
