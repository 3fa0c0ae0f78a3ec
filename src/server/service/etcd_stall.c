/* See etcd_stall.h. */
#include "server/service/etcd_stall.h"

#include <string.h>

#include "common/base/assert.h"
#include "server/service/etcd_internal.h"

/* The timeout of the read. After so long without a question, nothing is known any more. */
#define STALL_MEMORY_NS (30 * TN_SECOND)

/* The results of so many long searches are kept, and so many run at once. */
#define COPY_SEARCHES_MAX 64U

static void on_stall_read(struct tn__etcd_ask *ask, enum tn__etcd_error error)
{
    if (error == TN_ETCD_ERROR_NONE && !tn__etcd_brief_view(ask->service).has_halted) {
        ask->service->stall.known_until = 0;
    }
}

/* A search of the keys below NAME/. */
struct key_search {
    uint8_t from[TN_LOCK_NAME_BYTES_MAX + 1];
    uint8_t end[TN_LOCK_NAME_BYTES_MAX + 1];
    struct tn__etcd_range_request range;
    struct tn__kv_scan *scan;
};

enum key_finding { KEY_NONE, KEY_FOUND, KEY_SEARCH_GOES_ON, KEY_SEARCH_FAILED };

static void init_key_search(struct key_search *search, struct tn__span name)
{
    tn_assert(name.count > 0 && name.count < sizeof(search->from));
    memcpy(search->from, name.at, name.count);
    memcpy(search->end, name.at, name.count);
    search->from[name.count] = '/';
    search->end[name.count] = '/' + 1;
    search->range = (struct tn__etcd_range_request){.key = {search->from, name.count + 1},
                                                    .range_end = {search->end, name.count + 1}};
    search->scan = NULL;
}

/* The caller of this function and the next one holds the store's lock. */
static enum key_finding step_key_search(struct tn__service *service, struct key_search *search,
                                        tn__key_filter *filter)
{
    if (search->scan == NULL &&
        tn__kv_scan_begin(service->kv, &search->range, &search->scan) != TN_ETCD_ERROR_NONE) {
        return KEY_SEARCH_FAILED;
    }
    struct tn__arena arena;
    struct tn__etcd_range_response part = {0};
    tn__etcd_arena_init(service, &arena);
    bool has_more =
        tn__kv_scan_next(search->scan, service->options.step_looks_max, SIZE_MAX, &arena, &part);
    bool has_key = false;
    for (size_t i = 0; i < part.kvs.count && !has_key; i++) {
        const struct tn__etcd_pair *pair = &part.kvs.at[i];
        has_key = filter((const char *)pair->key.at, pair->key.count, search->range.key.count - 1,
                         pair->lease);
    }
    tn__arena_clear(&arena);
    return has_key ? KEY_FOUND : has_more ? KEY_SEARCH_GOES_ON : KEY_NONE;
}

static void end_key_search(const struct key_search *search)
{
    if (search->scan != NULL) {
        tn__kv_scan_free(search->scan);
    }
}

/* ---- This member's copy ---------------------------------------------------------------------- */

/* A search that needs several steps. Its result answers a later question about the same name. */
struct tn__copy_search {
    struct tn__copy_search *next;
    struct key_search keys;
    tn__key_filter *filter;
    enum key_finding finding;
};

static void step_copy_search(struct tn__service *service, struct tn__copy_search *search)
{
    tn__etcd_lock(service);
    if (search->keys.scan == NULL) {
        search->keys.scan = tn__kv_scan_copy(service->kv, &search->keys.range);
    }
    search->finding = step_key_search(service, &search->keys, search->filter);
    if (search->finding != KEY_SEARCH_GOES_ON) {
        end_key_search(&search->keys);
    }
    tn__etcd_unlock(service);
}

static void drop_copy_search(struct tn__service *service, struct tn__copy_search **link)
{
    struct tn__copy_search *search = *link;
    *link = search->next;
    if (search->finding == KEY_SEARCH_GOES_ON) {
        tn__etcd_lock(service);
        end_key_search(&search->keys);
        tn__etcd_unlock(service);
    }
    tn__memory_free(service->options.heap, search);
}

void tn__etcd_stall_end(struct tn__service *service)
{
    while (service->stall.searches != NULL) {
        drop_copy_search(service, &service->stall.searches);
    }
}

static struct tn__copy_search *first_unfinished_search(const struct tn__service *service)
{
    struct tn__copy_search *search = service->stall.searches;
    while (search != NULL && search->finding != KEY_SEARCH_GOES_ON) {
        search = search->next;
    }
    return search;
}

tn_time tn__etcd_stall_deadline(const struct tn__service *service)
{
    return first_unfinished_search(service) != NULL ? service->now + 1 : TN_TIME_NEVER;
}

void tn__etcd_stall_timer(struct tn__service *service)
{
    struct tn__copy_search *search = first_unfinished_search(service);
    if (search != NULL) {
        step_copy_search(service, search);
    }
}

static enum key_finding search_own_copy(struct tn__service *service, struct tn__span name,
                                        tn__key_filter *filter)
{
    const struct tn__memory *heap = service->options.heap;
    struct tn__copy_search **first = &service->stall.searches;
    struct tn__copy_search **link = first;
    uint32_t count = 0;
    for (; *link != NULL; link = &(*link)->next, count++) {
        const struct tn__span prefix = (*link)->keys.range.key;
        if (prefix.count == name.count + 1 && memcmp(prefix.at, name.at, name.count) == 0) {
            return (*link)->finding;
        }
    }
    struct tn__copy_search *search = *link = heap->allocate(heap->context, NULL, sizeof(*search));
    if (search == NULL) {
        return KEY_SEARCH_FAILED;
    }
    *search = (struct tn__copy_search){.filter = filter};
    init_key_search(&search->keys, name);
    step_copy_search(service, search);
    enum key_finding finding = search->finding;
    if (finding != KEY_SEARCH_GOES_ON) {
        drop_copy_search(service, link);
    } else if (count == COPY_SEARCHES_MAX) {
        drop_copy_search(service, (*first)->finding != KEY_SEARCH_GOES_ON ? first : link);
    }
    return finding;
}

bool tn__service_is_stalled(struct tn__service *service, struct tn__span name,
                            tn__key_filter *filter, bool has_files, tn_time now)
{
    struct tn__etcd_stall *stall = &service->stall;
    struct tn__kv_status status;
    tn__etcd_event_begin(service, now);
    tn__etcd_lock(service);
    tn__kv_status(service->kv, &status);
    tn__etcd_unlock(service);
    if (status.revision != stall->revision) {
        tn__etcd_stall_end(service);
    }
    if (now >= stall->known_until || status.revision != stall->revision ||
        service->opened_at > stall->since) {
        stall->since = now;
        stall->revision = status.revision;
    }
    stall->known_until = now + STALL_MEMORY_NS;
    bool is_loaded = !has_files || service->member.opening != TN_ETCD_OPENING_CLOSED;
    bool cannot_read =
        status.corrupt || now >= stall->since + tn__etcd_hold(service->options.election_ns);
    bool is_stalled =
        is_loaded && cannot_read && search_own_copy(service, name, filter) == KEY_NONE;
    if (service->is_open && stall->ask.state == TN_ETCD_ASK_IDLE) {
        stall->ask = (struct tn__etcd_ask){
            .service = service, .done = on_stall_read, .avoids_read_lease = true};
        tn__etcd_read_once(&stall->ask, STALL_MEMORY_NS);
    }
    tn__etcd_event_end(service);
    return is_stalled;
}

/* ---- A read for another member --------------------------------------------------------------- */

struct peer_read {
    struct tn__etcd_ask ask; /* must be the first field */
    struct tn__key_read request;
    struct key_search search;
    char token[TN_ETCD_TOKEN_BYTES_MAX + 1];
    char user[TN_KV_USER_BYTES_MAX + 1];
};

/* A text that is too long names no user. */
static void copy_credential(char *text, size_t size, struct tn__span bytes)
{
    if (bytes.count > 0 && bytes.count < size) {
        memcpy(text, bytes.at, bytes.count);
    }
}

static enum tn__etcd_error deny_peer_read(const struct peer_read *read)
{
    struct tn__service *service = read->ask.service;
    const struct tn__etcd_range_request *range = &read->search.range;
    struct tn__etcd_token token = {0};
    struct tn__kv_client client = {.user = tn__span_of(read->user)};
    if (read->request.token.count > 0) {
        client.user = tn__etcd_user_of_token(service, read->token, &token);
        client.since = token.since;
    }
    const struct tn__span name = {range->key.at, range->key.count - 1};
    if (tn__etcd_may_acquire(service, &client, read->request.policy, name)) {
        return TN_ETCD_ERROR_NONE;
    }
    tn__etcd_lock(service);
    enum tn__etcd_error denial =
        tn__kv_may_read(service->kv, &client, range->key, range->range_end);
    tn__etcd_unlock(service);
    return denial;
}

/* Each further step of a long search follows another read, so that other work runs in between. */
static void on_peer_read(struct tn__etcd_ask *ask, enum tn__etcd_error error)
{
    struct peer_read *read = (struct peer_read *)(void *)ask;
    struct tn__service *service = ask->service;
    if (error == TN_ETCD_ERROR_NONE && tn__etcd_brief_view(service).has_halted) {
        error = TN_ETCD_ERROR_STOPPED; /* this copy may differ from the others */
    }
    enum tn__etcd_error denial =
        error == TN_ETCD_ERROR_NONE ? deny_peer_read(read) : TN_ETCD_ERROR_NONE;
    tn__etcd_lock(service);
    enum key_finding finding = error != TN_ETCD_ERROR_NONE ? KEY_SEARCH_FAILED
                               : denial != TN_ETCD_ERROR_NONE
                                   ? KEY_NONE
                                   : step_key_search(service, &read->search, read->request.filter);
    if (finding != KEY_SEARCH_GOES_ON) {
        end_key_search(&read->search);
    }
    tn__etcd_unlock(service);
    if (finding == KEY_SEARCH_GOES_ON) {
        (void)tn__etcd_read(ask);
        return;
    }
    if (finding != KEY_SEARCH_FAILED) {
        read->request.done(&read->request, denial, finding == KEY_FOUND);
    }
    tn__memory_free(service->options.heap, read);
}

void tn__service_read_keys(struct tn__service *service, const struct tn__key_read *read,
                           tn_time now)
{
    const struct tn__memory *heap = service->options.heap;
    struct peer_read *own =
        service->is_open ? heap->allocate(heap->context, NULL, sizeof(*own)) : NULL;
    if (own == NULL) {
        return;
    }
    *own = (struct peer_read){
        .ask = {.service = service, .done = on_peer_read, .avoids_read_lease = true},
        .request = *read};
    init_key_search(&own->search, read->name);
    copy_credential(own->token, sizeof(own->token), read->token);
    copy_credential(own->user, sizeof(own->user), read->certified_user);
    tn__etcd_event_begin(service, now);
    (void)tn__etcd_read(&own->ask); /* without a read lease, `done` is always called */
    tn__etcd_event_end(service);
}
