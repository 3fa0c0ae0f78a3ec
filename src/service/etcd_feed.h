/* The feed: it follows the store's journal with one cursor (kv/kv.h), and wakes the *followers*
 * that a change concerns. Watchers, observers, and bids that wait are followers.
 *
 *                  .--the cursor passes one of its events--.
 *                  |                                       v
 *   OFF --follow--> SYNCED <--it has taken them---------- WOKEN
 *    |               ^                                     |  very many events wait,
 *    |               |  it has reached the end             v  or the cursor jumps
 *    '--begins in the history---------------------------> BEHIND
 *
 * SYNCED  It has no position: it has seen all that the cursor has passed. So it costs nothing, and
 *         no compaction can cancel it.
 * WOKEN   It has the places of its first and its last event in the journal, and reads between them.
 *         Without such places it was woken because the rights of clients have changed.
 * BEHIND  It reads the journal by itself, and is not in the index. So a client that does not read
 *         costs the cursor nothing.
 *
 * Compaction. The cursor's pin keeps what the cursor has not passed. While followers have events to
 * take, it stays back, by one or two seconds. So a compaction cancels only a follower that has left
 * an event for longer.
 *
 * A checkpoint or TN_KV_RAISE makes the cursor jump. Then each follower that may have missed
 * something is BEHIND, and finds out by itself whether that is compacted.
 *
 * Steps. A step does a bounded amount of work. It may end within a revision, or among the followers
 * of one change. The timer takes the next step, and so does each turn of a follower's call.
 *
 * Invariants
 *   F1  The cursor is open, and the host reports changes, exactly while there are followers.
 *   F2  The index has exactly the followers that are SYNCED or WOKEN.
 *   F3  Only a follower that is WOKEN has places.
 *   F4  Unless a jump is being told, a SYNCED follower has taken all its events up to `seen`. */
#ifndef TN_SERVICE_ETCD_FEED_H
#define TN_SERVICE_ETCD_FEED_H

#include "service/etcd_internal.h"

enum tn__etcd_following {
    TN_ETCD_FOLLOWER_OFF = 0,
    TN_ETCD_FOLLOWER_SYNCED,
    TN_ETCD_FOLLOWER_WOKEN,
    TN_ETCD_FOLLOWER_BEHIND,
};

/* Zeroed at first. */
struct tn__etcd_follower {
    struct tn__etcd_entry entry; /* the first member */
    struct tn__kv_watcher watcher;
    enum tn__etcd_following state;
    uint32_t events_count; /* that the cursor has found since it was SYNCED */
    /* It is SYNCED no longer. This must not change any follower. NULL: `owner` is a call, which is
     * queued. */
    void (*wake)(struct tn__etcd_follower *follower);
    void *owner;
};

/* Has it something to look at? */
static inline bool tn__etcd_has_news(const struct tn__etcd_follower *follower)
{
    return follower->state == TN_ETCD_FOLLOWER_WOKEN || follower->state == TN_ETCD_FOLLOWER_BEHIND;
}

/* ---- With the lock --------------------------------------------------------------------------- */

/* Begin as tn__kv_watch_begin() does. The owner has set `wake` and `owner`. */
void tn__etcd_follow(struct tn__service *service, struct tn__etcd_follower *follower,
                     const struct tn__etcd_watch_create_request *request);

/* Also for one that is OFF. */
void tn__etcd_unfollow(struct tn__service *service, struct tn__etcd_follower *follower);

/* Take a step. Returns false while a jump is being told: then no follower may read. */
bool tn__etcd_feed_step(struct tn__service *service);

/* tn__kv_watch_next() for a follower that has news, behind a step that has returned true. The
 * follower stays where it is: `moved` gets its watcher behind these news. */
enum tn__kv_watch_outcome tn__etcd_find_news(struct tn__service *service,
                                             const struct tn__etcd_follower *follower,
                                             size_t bytes_max, struct tn__arena *arena,
                                             struct tn__kv_watcher *moved,
                                             struct tn__etcd_watch_response *response);

/* The follower goes behind what was just found. */
void tn__etcd_take_news(struct tn__service *service, struct tn__etcd_follower *follower,
                        const struct tn__kv_watcher *moved);

#endif
