/*
 * The election RPCs Leader and Observe. An election's leader is its oldest key (etcd_election.c).
 */
#include "server/service/etcd_leader.h"

#include <string.h>

#include "common/base/assert.h"

/* ---- The keys of an election or lock --------------------------------------------------------- */

bool tn__etcd_make_place(struct tn__etcd_call *call, struct tn__span name,
                         struct tn__etcd_place *place)
{
    uint8_t *bytes = tn__arena_take(&call->arena, 2 * (name.count + 1));
    if (bytes == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return false;
    }
    for (uint32_t i = 0; i < 2; i++) {
        uint8_t *copy = bytes + i * (name.count + 1);
        if (name.count > 0) {
            memcpy(copy, name.at, name.count);
        }
        copy[name.count] = (uint8_t)('/' + i); /* '/' for the start key, '/' + 1 for the end key */
    }
    place->from = (struct tn__span){bytes, name.count + 1};
    place->end = (struct tn__span){bytes + name.count + 1, name.count + 1};
    place->wanted = (struct tn__etcd_range_request){.key = place->from,
                                                    .range_end = place->end,
                                                    .limit = 1,
                                                    .sort_order = TN_ETCD_SORT_ASCEND,
                                                    .sort_target = TN_ETCD_SORT_CREATE};
    return true;
}

bool tn__etcd_may_read_place(struct tn__etcd_call *call, const struct tn__etcd_place *place)
{
    enum tn__etcd_error error =
        tn__kv_may_read(call->service->kv, &call->client, place->from, place->end);
    if (error != TN_ETCD_ERROR_NONE) {
        tn__etcd_fail(call, error);
    }
    return error == TN_ETCD_ERROR_NONE;
}

bool tn__etcd_search_place(struct tn__etcd_call *call, struct tn__etcd_place *place,
                           struct tn__arena *arena, struct tn__etcd_range_response *found)
{
    struct tn__service *service = call->service;
    enum tn__etcd_error error = place->search == NULL
                                    ? tn__kv_scan_begin(service->kv, &place->wanted, &place->search)
                                    : TN_ETCD_ERROR_NONE;
    if (error != TN_ETCD_ERROR_NONE) {
        tn__etcd_fail(call, error);
        return false;
    }
    if (tn__kv_scan_next(place->search, service->options.step_looks_max, SIZE_MAX, arena, found)) {
        tn__etcd_queue_step(call);
        return false;
    }
    tn__kv_scan_free(place->search);
    place->search = NULL;
    return true;
}

void tn__etcd_end_search(struct tn__service *service, const struct tn__etcd_place *place)
{
    if (place->search != NULL) {
        tn__etcd_lock(service);
        tn__kv_scan_free(place->search);
        tn__etcd_unlock(service);
    }
}

void tn__etcd_follow_key(struct tn__etcd_call *call, struct tn__etcd_follower *follower,
                         struct tn__span key, struct tn__span range_end, int64_t first,
                         bool only_deletions)
{
    uint32_t filter = TN_ETCD_NOPUT;
    tn__etcd_unfollow(call->service, follower);
    follower->owner = call;
    tn__etcd_follow(
        call->service, follower,
        &(struct tn__etcd_watch_create_request){.key = key,
                                                .range_end = range_end,
                                                .start_revision = first,
                                                .filters = {&filter, only_deletions ? 1 : 0}});
}

/* ---- The leader ------------------------------------------------------------------------------ */

/* Send the election's leader. `revision`: the store's revision at which it was the leader. */
static void tell_leader(struct tn__etcd_call *call, struct tn__etcd_pair *leader, int64_t revision,
                        bool is_last)
{
    struct tn__etcd_header header;
    tn__etcd_header(call->service, &header);
    header.revision = revision;
    tn__etcd_result(call, &tn__etcd_leader_response_type,
                    &(struct tn__etcd_leader_response){.header = &header, .kv = leader}, is_last);
}

static void find_leader(struct tn__etcd_call *call)
{
    struct tn__arena arena;
    struct tn__etcd_range_response found;
    tn__etcd_arena_init(call->service, &arena);
    tn__etcd_lock(call->service);
    if (!tn__etcd_may_read_place(call, call->detail) ||
        !tn__etcd_search_place(call, call->detail, &arena, &found)) {
        /* The call has failed, or the search for the oldest key continues in a later step. */
    } else if (found.kvs.count > 0) {
        tell_leader(call, &found.kvs.at[0], found.header->revision, true);
    } else {
        tn__etcd_refuse(call, TN_ETCD_ELECTION_CODE, "election: no leader");
    }
    tn__etcd_unlock(call->service);
    tn__arena_clear(&arena);
}

static void end_leader(struct tn__etcd_call *call)
{
    tn__etcd_end_search(call->service, call->detail);
}

void tn__etcd_leader(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family family = {.make_more = find_leader, .end = end_leader};
    const struct tn__etcd_leader_request *request = call->request;
    call->detail = tn__arena_take(&call->arena, sizeof(struct tn__etcd_place));
    if (call->detail == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
    } else if (tn__etcd_make_place(call, request->name, call->detail)) {
        call->family = &family;
        find_leader(call);
    }
}

/*
 * State of an Observe call. It watches the current leader's key, or all keys of the election while
 * there is no leader.
 */
struct observation {
    struct tn__etcd_place place;
    struct tn__buffer key; /* key of the election's current winner; empty: there is none */
    struct tn__etcd_follower follower;
    struct tn__kv_events *events; /* unsent events of a large revision; or NULL */
};

static void begin_leader(struct tn__etcd_call *call, struct tn__arena *arena)
{
    struct observation *observation = call->detail;
    struct tn__buffer *key = &observation->key;
    tn_assert(key->length == 0);
    struct tn__etcd_place *place = &observation->place;
    struct tn__etcd_range_response found;
    /* Stop watching first: the watched key range may point into `key`, which is rewritten below. */
    tn__etcd_unfollow(call->service, &observation->follower);
    if (!tn__etcd_search_place(call, place, arena, &found)) {
        return;
    }
    int64_t revision = found.header->revision;
    if (found.kvs.count == 0) {
        tn__etcd_follow_key(call, &observation->follower, place->from, place->end, revision + 1,
                            false);
        return;
    }
    struct tn__etcd_pair *leader = &found.kvs.at[0];
    if (!tn__etcd_keep(call, leader->key.count) ||
        !tn__buffer_make_room(key, call->service->options.heap, leader->key.count)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_MANY_REQUESTS);
        return;
    }
    memcpy(key->bytes, leader->key.at, leader->key.count);
    key->length = leader->key.count;
    tn__etcd_follow_key(call, &observation->follower, (struct tn__span){key->bytes, key->length},
                        (struct tn__span){0}, revision + 1, false);
    /* A revision whose events exceed `whole_bytes_max` is read in several steps. With UINT32_MAX, a
     * revision is split only if it has very many changes, which bounds the work per step. The value
     * 0 would turn off all splitting. */
    observation->follower.watcher.whole_bytes_max = UINT32_MAX;
    tell_leader(call, leader, revision, false);
}

static void drop_observed(struct observation *observation)
{
    if (observation->events != NULL) {
        tn__kv_events_free(observation->events);
        observation->events = NULL;
    }
}

/* Read the next events of the key that an Observe call watches. False: they were compacted. */
static bool find_observed(struct tn__service *service, struct observation *observation,
                          struct tn__arena *arena, struct tn__etcd_watch_response *response)
{
    if (observation->events != NULL) {
        uint32_t looks_count =
            tn__kv_events_look(observation->events, service->options.step_looks_max,
                               TN_ETCD_STEP_BYTES, arena, response);
        service->feed.looks_count += looks_count;
        if (!tn__kv_events_pass(observation->events, looks_count)) {
            drop_observed(observation);
        }
        return true;
    }
    struct tn__kv_watcher moved;
    struct tn__etcd_follower *follower = &observation->follower;
    enum tn__kv_watch_outcome outcome =
        tn__etcd_find_news(service, follower, TN_ETCD_STEP_BYTES, arena, &moved, response);
    if (outcome == TN_KV_WATCH_LONG) {
        observation->events = tn__kv_events_begin(service->kv, &follower->watcher, &moved);
    }
    tn__etcd_take_news(service, follower, &moved);
    return outcome != TN_KV_WATCH_COMPACTED;
}

static bool has_unobserved(const struct observation *observation)
{
    return observation->events != NULL || tn__etcd_has_news(&observation->follower);
}

/* Send the client the new values of the election leader's key. True: there may be more to send. */
static bool follow_leader(struct tn__etcd_call *call, struct tn__arena *arena)
{
    struct observation *observation = call->detail;
    tn_assert(observation->follower.entry.key.at == observation->key.bytes);
    struct tn__etcd_watch_response response = {0};
    if (!tn__etcd_feed_step(call->service)) {
        return true;
    }
    if (!has_unobserved(observation)) {
        return false;
    }
    bool is_gone = !find_observed(call->service, observation, arena, &response);
    for (size_t i = 0; i < response.events.count && !is_gone; i++) {
        is_gone = response.events.at[i].type == TN_ETCD_DELETE;
        if (!is_gone) {
            struct tn__etcd_pair *leader = response.events.at[i].kv;
            tell_leader(call, leader, leader->mod_revision, false);
        }
    }
    if (is_gone) {
        drop_observed(observation);
        observation->key.length = 0;
    }
    return is_gone || has_unobserved(observation);
}

static void go_on_observing(struct tn__etcd_call *call)
{
    struct observation *observation = call->detail;
    struct tn__arena arena;
    if (!tn__etcd_await_room(call, TN_ETCD_STEP_BYTES)) {
        return;
    }
    tn__etcd_arena_init(call->service, &arena);
    tn__etcd_lock(call->service);
    if (!tn__etcd_may_read_place(call, &observation->place)) {
        /* tn__etcd_may_read_place() has already failed the call with a permission error. */
    } else if (observation->key.length == 0) {
        begin_leader(call, &arena);
        call->has_more = call->has_more || tn__etcd_has_news(&observation->follower);
    } else {
        call->has_more = follow_leader(call, &arena);
    }
    tn__etcd_unlock(call->service);
    tn__arena_clear(&arena);
}

static void end_observing(struct tn__etcd_call *call)
{
    struct observation *observation = call->detail;
    tn__etcd_end_search(call->service, &observation->place);
    tn__etcd_lock(call->service);
    drop_observed(observation);
    tn__etcd_unfollow(call->service, &observation->follower);
    tn__etcd_unlock(call->service);
    tn__memory_free(call->service->options.heap, observation->key.bytes);
}

static const struct tn__etcd_family observation_family = {
    .make_more = go_on_observing,
    .end = end_observing,
};

void tn__etcd_observe(struct tn__etcd_call *call)
{
    const struct tn__etcd_leader_request *request = call->request;
    struct observation *observation = tn__arena_take(&call->arena, sizeof(*observation));
    if (observation == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
        return;
    }
    call->detail = observation;
    call->family = &observation_family;
    if (tn__etcd_make_place(call, request->name, &observation->place)) {
        tn__etcd_queue(call);
    }
}
