/* See etcd_feed.h. */
#include "server/service/etcd_feed.h"

#include "common/base/assert.h"

/* A watcher with this many unread events becomes BEHIND (unsynced, in etcd's terms): it is not
 * notified of further changes, and scans the store's history by itself. */
#define FOLLOWER_EVENTS_MAX 1000U

/* Retry delay when another thread has the store's lock. */
#define FEED_PAUSE_NS (1 * TN_MILLISECOND)

/* ---- Subscribers ----------------------------------------------------------------------------- */

static bool is_indexed(enum tn__etcd_following state)
{
    return state == TN_ETCD_FOLLOWER_SYNCED || state == TN_ETCD_FOLLOWER_WOKEN;
}

static void move_follower(struct tn__etcd_feed *feed, struct tn__etcd_follower *follower,
                          enum tn__etcd_following state)
{
    struct tn__etcd_entry *entry = &follower->entry;
    bool had_news = tn__etcd_has_news(follower);
    tn_assert(is_indexed(follower->state) == (entry->height > 0)); /* F2 */
    tn_assert(feed->woken_count >= (had_news ? 1U : 0U));
    if (is_indexed(state) && !is_indexed(follower->state)) {
        tn__etcd_index_add(&feed->index, entry);
    } else if (!is_indexed(state) && is_indexed(follower->state)) {
        if (feed->next == entry) {
            feed->next = tn__etcd_index_next(&feed->index, entry, NULL);
        }
        tn__etcd_index_remove(&feed->index, entry);
    }
    follower->state = state;
    if (state != TN_ETCD_FOLLOWER_WOKEN) { /* F3 */
        follower->watcher.first = follower->watcher.end = 0;
        follower->events_count = 0;
    }
    feed->woken_count += tn__etcd_has_news(follower) ? 1 : 0;
    feed->woken_count -= had_news ? 1 : 0;
    if (had_news || !tn__etcd_has_news(follower)) {
        return;
    }
    if (follower->wake != NULL) {
        follower->wake(follower);
    } else {
        tn__etcd_queue(follower->owner);
    }
}

static int64_t present_revision(const struct tn__service *service)
{
    struct tn__kv_status status;
    tn__kv_status(service->kv, &status);
    return status.revision;
}

static int64_t compacted_revision(const struct tn__service *service)
{
    struct tn__kv_status status;
    tn__kv_status(service->kv, &status);
    return status.compacted;
}

static void move_pin(struct tn__service *service)
{
    const struct tn__etcd_feed *feed = &service->feed;
    tn_assert(feed->released <= feed->ticked && feed->ticked <= feed->seen);
    tn__kv_cursor_release(service->kv, feed->woken_count == 0 ? feed->seen : feed->released);
}

void tn__etcd_follow(struct tn__service *service, struct tn__etcd_follower *follower,
                     const struct tn__etcd_watch_create_request *request)
{
    struct tn__etcd_feed *feed = &service->feed;
    int64_t revision = present_revision(service);
    tn_assert(service->is_held && service->is_open);
    tn_assert(follower->state == TN_ETCD_FOLLOWER_OFF && follower->owner != NULL);
    if (feed->followers_count++ == 0) { /* F1 */
        tn_assert(feed->index.root == NULL && feed->woken_count == 0);
        tn__kv_cursor_begin(service->kv);
        feed->seen = feed->ticked = feed->released = revision;
        feed->rights = tn__kv_rights(service->kv);
        feed->compacted = compacted_revision(service);
        TN__HOST_WITH(service, follow, true);
    }
    tn__kv_watch_begin(service->kv, &follower->watcher, request);
    follower->entry.key = follower->watcher.key;
    follower->entry.end = follower->watcher.range_end;
    move_follower(feed, follower,
                  follower->watcher.next > revision ? TN_ETCD_FOLLOWER_SYNCED
                                                    : TN_ETCD_FOLLOWER_BEHIND);
}

void tn__etcd_unfollow(struct tn__service *service, struct tn__etcd_follower *follower)
{
    struct tn__etcd_feed *feed = &service->feed;
    tn_assert(service->is_held);
    if (follower->state == TN_ETCD_FOLLOWER_OFF) {
        return;
    }
    tn_assert(feed->followers_count > 0);
    move_follower(feed, follower, TN_ETCD_FOLLOWER_OFF);
    if (--feed->followers_count > 0) {
        move_pin(service);
        return;
    }
    tn_assert(feed->index.root == NULL && feed->woken_count == 0 && feed->next == NULL);
    feed->telling = TN_ETCD_TELLS_NOTHING;
    tn__kv_cursor_end(service->kv); /* F1 */
    TN__HOST_WITH(service, follow, false);
}

enum tn__kv_watch_outcome tn__etcd_find_news(struct tn__service *service,
                                             const struct tn__etcd_follower *follower,
                                             size_t bytes_max, struct tn__arena *arena,
                                             struct tn__kv_watcher *moved,
                                             struct tn__etcd_watch_response *response)
{
    bool is_behind = follower->state == TN_ETCD_FOLLOWER_BEHIND;
    *moved = follower->watcher;
    *response = (struct tn__etcd_watch_response){0};
    tn_assert(service->is_held && tn__etcd_has_news(follower));
    tn_assert(service->feed.telling != TN_ETCD_TELLS_JUMP);
    tn_assert(!is_behind || moved->first == moved->end); /* F3 */
    if (!is_behind && moved->first == moved->end) {
        return TN_KV_WATCH_SYNCED;
    }
    enum tn__kv_watch_outcome outcome = tn__kv_watch_next(
        service->kv, moved, service->options.step_looks_max, bytes_max, arena, response);
    service->feed.looks_count += moved->looks_count;
    return outcome;
}

struct tn__kv_watcher tn__etcd_skip_others(struct tn__service *service,
                                           const struct tn__etcd_follower *follower)
{
    struct tn__kv_watcher moved = follower->watcher;
    tn_assert(service->is_held && service->feed.telling != TN_ETCD_TELLS_JUMP);
    if (follower->state == TN_ETCD_FOLLOWER_BEHIND || moved.first < moved.end) {
        service->feed.looks_count +=
            tn__kv_watch_skip(service->kv, &moved, service->options.step_looks_max);
    }
    return moved;
}

void tn__etcd_take_news(struct tn__service *service, struct tn__etcd_follower *follower,
                        const struct tn__kv_watcher *moved)
{
    bool is_behind = follower->state == TN_ETCD_FOLLOWER_BEHIND;
    tn_assert(service->is_held && tn__etcd_has_news(follower));
    tn_assert(moved->next >= follower->watcher.next && moved->end == follower->watcher.end);
    follower->watcher = *moved;
    if (is_behind ? moved->next > present_revision(service) : moved->first == moved->end) {
        move_follower(&service->feed, follower, TN_ETCD_FOLLOWER_SYNCED);
        move_pin(service);
    }
}

/* ---- Steps ----------------------------------------------------------------------------------- */

/*
 * The store's revision has jumped ahead, as when it loads a snapshot. Mark the watcher BEHIND
 * (unsynced) if it has unread events, because its pointers into the history are invalid. Otherwise
 * it has seen everything before the jump, and becomes BEHIND only if it needs a skipped revision.
 */
static void notify_of_jump(struct tn__etcd_feed *feed, struct tn__etcd_follower *follower)
{
    struct tn__kv_watcher *watcher = &follower->watcher;
    bool has_events = watcher->first < watcher->end;
    if (!has_events && watcher->next < feed->jumped_from) {
        watcher->next = feed->jumped_from;
    }
    if (watcher->next <= feed->seen || has_events) {
        move_follower(feed, follower, TN_ETCD_FOLLOWER_BEHIND);
    }
}

static void notify_follower(struct tn__etcd_feed *feed, struct tn__etcd_follower *follower,
                            const struct tn__kv_news *news)
{
    tn_assert(is_indexed(follower->state)); /* F2 */
    if (feed->telling == TN_ETCD_TELLS_JUMP) {
        notify_of_jump(feed, follower);
    } else if (feed->telling == TN_ETCD_TELLS_RIGHTS) {
        move_follower(feed, follower, TN_ETCD_FOLLOWER_WOKEN);
    } else if (feed->telling == TN_ETCD_TELLS_COMPACTION) {
        if (follower->on_compaction != NULL) {
            follower->on_compaction(follower);
        }
    } else if (tn__kv_watch_note(&follower->watcher, news)) {
        bool is_slow = ++follower->events_count >= FOLLOWER_EVENTS_MAX;
        move_follower(feed, follower, is_slow ? TN_ETCD_FOLLOWER_BEHIND : TN_ETCD_FOLLOWER_WOKEN);
    }
}

static void begin_notification(struct tn__etcd_feed *feed, enum tn__etcd_notification telling,
                               const struct tn__span *key)
{
    feed->telling = telling;
    feed->next = tn__etcd_index_next(&feed->index, NULL, key);
}

/*
 * Select what to notify the watchers of next: a jump in the store's revision (as after loading a
 * snapshot), a changed key, changed permissions, or a compaction. False: nothing is pending.
 * Permission changes can safely come late: a watcher checks its permissions before each read, so
 * the delay exposes no event.
 */
static bool select_notification(struct tn__service *service, struct tn__kv_news *news)
{
    struct tn__etcd_feed *feed = &service->feed;
    enum tn__kv_cursor_outcome outcome = tn__kv_cursor_look(service->kv, news);
    tn_assert(news->seen >= feed->seen);
    if (outcome == TN_KV_CURSOR_JUMPED) {
        if (feed->telling != TN_ETCD_TELLS_JUMP) {
            feed->jumped_from = feed->seen + 1;
        }
        begin_notification(feed, TN_ETCD_TELLS_JUMP, NULL);
    } else if (feed->telling != TN_ETCD_TELLS_NOTHING) {
        tn_assert(feed->telling != TN_ETCD_TELLS_CHANGE || outcome == TN_KV_CURSOR_CHANGE);
    } else if (outcome == TN_KV_CURSOR_CHANGE) {
        begin_notification(feed, TN_ETCD_TELLS_CHANGE, &news->key);
    } else if (feed->rights != tn__kv_rights(service->kv)) {
        feed->rights = tn__kv_rights(service->kv);
        begin_notification(feed, TN_ETCD_TELLS_RIGHTS, NULL);
    } else if (feed->compacted != compacted_revision(service)) {
        feed->compacted = compacted_revision(service);
        feed->compacted_at = service->now;
        begin_notification(feed, TN_ETCD_TELLS_COMPACTION, NULL);
    }
    feed->seen = news->seen;
    return feed->telling != TN_ETCD_TELLS_NOTHING;
}

bool tn__etcd_feed_step(struct tn__service *service)
{
    struct tn__etcd_feed *feed = &service->feed;
    struct tn__kv_news news;
    uint64_t looks_begin = feed->looks_count;
    uint64_t looks_end = looks_begin + service->options.step_looks_max;
    tn_assert(service->is_held && service->events_count > 0);
    if (feed->followers_count == 0) {
        return true;
    }
    while (select_notification(service, &news) && feed->looks_count < looks_end) {
        const struct tn__span *key = feed->telling == TN_ETCD_TELLS_CHANGE ? &news.key : NULL;
        for (; feed->next != NULL && feed->looks_count < looks_end; feed->looks_count++) {
            struct tn__etcd_entry *entry = feed->next;
            feed->next = tn__etcd_index_next(&feed->index, entry, key);
            notify_follower(feed, (struct tn__etcd_follower *)(void *)entry, &news);
        }
        feed->looks_count += 1;
        if (feed->next == NULL && key != NULL) {
            tn__kv_cursor_pass(service->kv);
        }
        feed->telling = feed->next != NULL ? feed->telling : TN_ETCD_TELLS_NOTHING;
    }
    feed->told_count += feed->looks_count - looks_begin;
    if (feed->telling != TN_ETCD_TELLS_NOTHING) {
        tn__etcd_feed_soon(service);
    }
    move_pin(service);
    return feed->telling != TN_ETCD_TELLS_JUMP;
}

/* ---- Events ---------------------------------------------------------------------------------- */

void tn__service_changed(struct tn__service *service, tn_time now)
{
    tn__etcd_event_begin(service, now);
    if (service->feed.followers_count > 0) {
        tn__etcd_lock(service);
        (void)tn__etcd_feed_step(service);
        tn__etcd_unlock(service);
    }
    tn__etcd_event_end(service);
}

/* Continue dispatching changes to watchers 1 ns from now, so that other work can run first. */
void tn__etcd_feed_soon(struct tn__service *service)
{
    service->feed.step_at = service->now + 1;
}

void tn__etcd_feed_keep(struct tn__service *service, int64_t revision)
{
    struct tn__etcd_feed *feed = &service->feed;
    if (revision < feed->ticked) {
        feed->ticked = revision > feed->released ? revision : feed->released;
    }
}

void tn__etcd_feed_tick(struct tn__service *service)
{
    struct tn__etcd_feed *feed = &service->feed;
    feed->released = feed->ticked;
    feed->ticked = feed->seen;
    if (feed->woken_count > 0) {
        feed->step_at = service->now;
    }
}

void tn__etcd_feed_timer(struct tn__service *service)
{
    if (!tn__etcd_try_lock(service)) {
        service->feed.step_at = service->now + FEED_PAUSE_NS;
        return;
    }
    service->feed.step_at = TN_TIME_NEVER;
    tn__etcd_drop_watchers(service);
    if (tn__etcd_feed_step(service)) { /* else the timer is set again */
        tn__etcd_skip_further(service);
    }
    tn__etcd_unlock(service);
}

void tn__etcd_feed_check(const struct tn__service *service)
{
    const struct tn__etcd_feed *feed = &service->feed;
    tn_assert(feed->woken_count <= feed->followers_count);
    tn_assert(feed->index.root != NULL || feed->woken_count == feed->followers_count); /* F2 */
    tn_assert(feed->telling != TN_ETCD_TELLS_NOTHING || feed->next == NULL);
    tn_assert(feed->step_at != TN_TIME_NEVER ||
              (feed->telling == TN_ETCD_TELLS_NOTHING && service->left_watches == NULL));
    tn_assert(service->watch_count.watchers <= feed->followers_count);
    tn_assert(service->watch_count.behind <= feed->woken_count);
}
