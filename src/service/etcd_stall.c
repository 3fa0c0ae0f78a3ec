/* See etcd_stall.h. */
#include "service/etcd_stall.h"

#include <string.h>

#include "base/assert.h"
#include "service/etcd_internal.h"

/* The timeout of the read. After so long without a question, nothing is known any more. */
#define STALL_MEMORY_NS (30 * TN_SECOND)

static void on_stall_read(struct tn__etcd_ask *ask, enum tn__etcd_error error)
{
    if (error == TN_ETCD_ERROR_NONE) {
        ask->service->stall.known_until = 0;
    }
}

static bool may_have_key(struct tn__service *service, struct tn__span name, tn__key_filter *filter)
{
    uint8_t from[TN_LOCK_NAME_BYTES_MAX + 1];
    uint8_t end[TN_LOCK_NAME_BYTES_MAX + 1];
    tn_assert(name.count > 0 && name.count < sizeof(from));
    memcpy(from, name.at, name.count);
    memcpy(end, name.at, name.count);
    from[name.count] = '/';
    end[name.count] = '/' + 1;
    const struct tn__etcd_range_request range = {.key = {from, name.count + 1},
                                                 .range_end = {end, name.count + 1}};
    struct tn__kv_scan *scan = NULL;
    if (tn__kv_scan_begin(service->kv, &range, &scan) != TN_ETCD_ERROR_NONE) {
        return true;
    }
    struct tn__arena arena;
    struct tn__etcd_range_response part = {0};
    tn__etcd_arena_init(service, &arena);
    bool may = tn__kv_scan_next(scan, service->options.step_looks_max, SIZE_MAX, &arena, &part);
    for (size_t i = 0; i < part.kvs.count && !may; i++) {
        const struct tn__etcd_pair *pair = &part.kvs.at[i];
        may = filter((const char *)pair->key.at, pair->key.count, name.count, pair->lease);
    }
    tn__kv_scan_free(scan);
    tn__arena_clear(&arena);
    return may;
}

bool tn__service_is_stalled(struct tn__service *service, struct tn__span name,
                            tn__key_filter *filter, tn_time now)
{
    struct tn__etcd_stall *stall = &service->stall;
    struct tn__kv_status status;
    tn__etcd_event_begin(service, now);
    tn__etcd_lock(service);
    tn__kv_status(service->kv, &status);
    if (now >= stall->known_until || status.revision != stall->revision ||
        service->opened_at > stall->since) {
        stall->since = now;
        stall->revision = status.revision;
    }
    stall->known_until = now + STALL_MEMORY_NS;
    bool is_stalled = now >= stall->since + tn__etcd_hold(service->options.election_ns) &&
                      !may_have_key(service, name, filter);
    tn__etcd_unlock(service);
    if (service->is_open && stall->ask.state == TN_ETCD_ASK_IDLE) {
        stall->ask = (struct tn__etcd_ask){
            .service = service, .done = on_stall_read, .avoids_read_lease = true};
        tn__etcd_read_once(&stall->ask, STALL_MEMORY_NS);
    }
    tn__etcd_event_end(service);
    return is_stalled;
}
