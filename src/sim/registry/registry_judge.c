/* The rules of the registry: see registry.h. */
#include <inttypes.h>
#include <stdlib.h>

#include "client/protocol/watch_changes.h"
#include "common/base/assert.h"
#include "server/kv/kv_internal.h"
#include "sim/registry/registry_internal.h"

#define BREAKS(rule, ...) tn__world_object(registry->world, TN_WORLD_NONE, rule, __VA_ARGS__)

static bool is_in_registry(struct tn__span key)
{
    return tn__span_compare(key, tn__span_of(TN_REGISTRY_FIRST)) >= 0 &&
           tn__span_compare(key, tn__span_of(TN_REGISTRY_END)) < 0;
}

/* ---- Services -------------------------------------------------------------------------------- */

/* NULL: the key does not exist now. */
static const struct tn__etcd_pair *find_pair(const struct tn__registry *registry,
                                             struct tn__span key)
{
    const struct tn__kv_model_state *now = &tn__service_judge_model(registry->store)->now;
    for (size_t i = 0; i < now->count; i++) {
        if (tn__span_compare(now->pairs[i].key, key) == 0) {
            return &now->pairs[i];
        }
    }
    return NULL;
}

/* Call this after each change of the model. */
static void look_at_key(struct tn__registry_service *service)
{
    const struct tn__registry *registry = service->program.registry;
    const struct tn__etcd_pair *pair = find_pair(registry, service->put.key);
    service->had_key_at = service->has_key ? registry->world->now : service->had_key_at;
    service->had_value_at = service->has_value ? registry->world->now : service->had_value_at;
    service->has_key = pair != NULL && pair->lease == service->put.lease;
    service->has_value = service->has_key && tn__span_compare(pair->value, service->put.value) == 0;
}

/* A service that starts withdrawn may displace one other, until it has been active. Nothing is
 * known of one that has been started anew since it sent the write. */
static bool may_displace(struct tn__registry *registry, int64_t lease, int64_t other)
{
    bool may = (lease & TN_REGISTRY_CHECKED) != 0;
    for (uint32_t i = 0; i < TN_REGISTRY_SERVICES; i++) {
        struct tn__registry_service *service = &registry->services[i];
        if (service->put.lease == lease) {
            may = may && !service->was_active &&
                  (service->displaced == 0 || service->displaced == other);
            service->displaced = other;
        }
    }
    return may;
}

/* Only services send transactions for these keys, and only after their start. */
static void judge_write(struct tn__registry *registry, const struct tn__etcd_event *change)
{
    const struct tn__etcd_pair *former = change->prev_kv;
    if (former != NULL && former->lease != 0 &&
        (former->lease != change->kv->lease
             ? !may_displace(registry, change->kv->lease, former->lease)
             : tn__span_compare(former->value, change->kv->value) == 0)) {
        BREAKS("registry.write", "revision %" PRId64 " %s", change->kv->mod_revision,
               former->lease != change->kv->lease ? "replaces a successor's key"
                                                  : "changes nothing");
    }
}

/* The model has just executed this command, unless another member was first. */
static void see_stored(struct tn__registry *registry, struct tn__span command)
{
    const struct tn__kv_model *model = tn__service_judge_model(registry->store);
    struct tn__kv_client client;
    (void)tn__kv_take_client(&command, &client);
    if (registry->judged_count < model->events_count) {
        tn_time *times = realloc(registry->event_times, model->events_count * sizeof(*times));
        tn_assert(times != nullptr);
        registry->event_times = times;
    }
    for (; registry->judged_count < model->events_count; registry->judged_count++) {
        registry->event_times[registry->judged_count] = registry->world->now;
        const struct tn__etcd_event *change = &model->events[registry->judged_count];
        if (command.at[0] == TN_KV_TXN && is_in_registry(change->kv->key)) {
            judge_write(registry, change);
        }
    }
    for (uint32_t i = 0; i < TN_REGISTRY_SERVICES; i++) {
        struct tn__registry_service *service = &registry->services[i];
        bool has_lease = tn__service_judge_is_alive(registry->store, service->put.lease);
        if (has_lease && !service->has_lease) {
            service->covered_until = registry->world->now + registry->options.ttl_ns;
        }
        service->has_lease = has_lease;
        look_at_key(service);
    }
}

void tn__registry_see(void *context, const struct tn__sight *sight)
{
    struct tn__registry *registry = context;
    if (sight->kind == TN_SIGHT_STORED) {
        see_stored(registry, sight->stored->command);
    } else if (sight->kind == TN_SIGHT_NEW_CLUSTER) {
        registry->first_stream = registry->world->streams_count;
        registry->judged_count = tn__service_judge_model(registry->store)->events_count;
    }
}

void tn__registry_judge_skip(struct tn__registry_service *service)
{
    const struct tn__registry *registry = service->program.registry;
    look_at_key(service);
    if (!service->has_value && service->had_value_at < service->program.sent_at) {
        BREAKS("registry.value", "a service skips its read, and the key lacks its value");
    }
}

/* A recovery may have lost the close. */
void tn__registry_judge_service(struct tn__registry_service *service)
{
    const struct tn__registry *registry = service->program.registry;
    const struct tn__etcd_pair *pair = find_pair(registry, service->put.key);
    if (service->decisions.active_until > service->covered_until) {
        BREAKS("registry.active", "a service counts on %" PRIu64 " ns that its lease may lack",
               service->decisions.active_until - service->covered_until);
    }
    look_at_key(service);
    if (!service->has_key &&
        service->decisions.active_until > service->had_key_at + service->decisions.ttl_ns) {
        BREAKS("registry.key", "a service counts a renewal that it has sent without its key");
    }
    if (service->decisions.is_withdrawn &&
        (service->decisions.active_until != 0 || service->step == TN_REGISTRATION_DO_PUT ||
         service->step == TN_REGISTRATION_DO_RENEW || service->step == TN_REGISTRATION_DO_WRITE ||
         service->step == TN_REGISTRATION_DO_DELETE)) {
        BREAKS("registry.withdrawn", "a withdrawn service keeps or changes its key");
    }
    if (service->step == TN_REGISTRATION_END_CLOSED && pair != NULL &&
        pair->lease == service->put.lease && service->close_number >= registry->first_stream) {
        BREAKS("registry.closed", "a service is closed, and its key of revision %" PRId64 " stays",
               pair->mod_revision);
    }
}

bool tn__registry_has_keys(const struct tn__registry *registry)
{
    const struct tn__registry_service *end = registry->services + TN_REGISTRY_SERVICES;
    bool has = true;
    for (const struct tn__registry_service *one = registry->services; one < end; one++) {
        const struct tn__etcd_pair *pair = find_pair(registry, one->put.key);
        bool is_settled =
            !tn__registry_service_is_offered(one) && (pair == NULL || pair->lease == 0);
        for (const struct tn__registry_service *owner = registry->services; owner < end; owner++) {
            is_settled |= pair != NULL && pair->lease == owner->put.lease &&
                          tn__registry_service_is_offered(owner) &&
                          tn__span_compare(pair->value, owner->put.value) == 0 &&
                          registry->world->now < owner->decisions.active_until;
        }
        has = has && is_settled;
    }
    return has;
}

/* ---- Watchers -------------------------------------------------------------------------------- */

/* The first change of the registry among the model's events from `at` on; NULL: there is none. */
static const struct tn__etcd_event *find_change(const struct tn__kv_model *model,
                                                const struct tn__etcd_event *at)
{
    while (at < model->events + model->events_count && !is_in_registry(at->kv->key)) {
        at++;
    }
    return at < model->events + model->events_count ? at : NULL;
}

/* The first change after `revision`; NULL: there is none. */
static const struct tn__etcd_event *find_after(const struct tn__kv_model *model, int64_t revision)
{
    size_t first = model->events_count;
    while (first > 0 && model->events[first - 1].kv->mod_revision > revision) {
        first--;
    }
    return first < model->events_count ? find_change(model, &model->events[first]) : NULL;
}

/* The first change that the watcher lacks; NULL: it has all. */
static const struct tn__etcd_event *find_due(const struct tn__registry_watcher *watcher)
{
    return find_after(tn__service_judge_model(watcher->program.registry->store),
                      watcher->delivered);
}

/* The sum of the pairs' revisions stands for the pairs. The judge undoes the later changes. */
void tn__registry_judge_list(const struct tn__registry_watcher *watcher)
{
    const struct tn__registry *registry = watcher->program.registry;
    const struct tn__kv_model *model = tn__service_judge_model(registry->store);
    int64_t sum = 0;
    for (size_t i = 0; i < model->now.count; i++) {
        sum += is_in_registry(model->now.pairs[i].key) ? model->now.pairs[i].mod_revision : 0;
    }
    for (const struct tn__etcd_event *change = find_due(watcher); change != nullptr;
         change = find_change(model, change + 1)) {
        sum += change->prev_kv != nullptr ? change->prev_kv->mod_revision : 0;
        sum -= change->type != TN_ETCD_DELETE ? change->kv->mod_revision : 0;
    }
    if (sum != watcher->listed_sum && watcher->list_number >= registry->first_stream) {
        BREAKS("watch.list", "the pages of a list are not the keys of revision %" PRId64,
               watcher->delivered);
    }
}

static int64_t read_revision(const void *message, size_t index)
{
    return ((const struct tn__etcd_watch_response *)message)->events.at[index].kv->mod_revision;
}

/* The model no longer has the history of a lost cluster, whose last messages may still arrive. */
void tn__registry_judge_delivery(struct tn__registry_watcher *watcher,
                                 const struct tn__etcd_watch_response *message,
                                 const struct tn__world_stream *stream, int64_t first)
{
    const struct tn__registry *registry = watcher->program.registry;
    if (watcher->list_number < registry->first_stream) {
        if (stream->number >= registry->first_stream) {
            BREAKS("watch.changes", "a watcher of a lost cluster gets changes of the new one");
        }
        return;
    }
    const struct tn__etcd_event *due = find_due(watcher);
    const struct tn__watch_changes changes = {message, message->events.count, read_revision};
    for (size_t i = tn__watch_changes_skip(&changes, 0, first); i < changes.count; i++) {
        const struct tn__etcd_pair *got = message->events.at[i].kv;
        if (due == NULL || due->kv->mod_revision != got->mod_revision ||
            tn__span_compare(due->kv->key, got->key) != 0) {
            BREAKS("watch.changes", "revision %" PRId64 " is delivered after %" PRId64,
                   got->mod_revision, watcher->delivered);
            return;
        }
        watcher->delivered = got->mod_revision;
        due = find_change(tn__service_judge_model(registry->store), due + 1);
        bool has_more = due != nullptr && due->kv->mod_revision == got->mod_revision;
        if (tn__watch_changes_have_more(&changes, i) != has_more) {
            BREAKS("watch.more", "a reader is told that revision %" PRId64 " %s", got->mod_revision,
                   has_more ? "is complete" : "has a further change");
        }
    }
}

void tn__registry_judge_watcher(struct tn__registry_watcher *watcher)
{
    const struct tn__registry *registry = watcher->program.registry;
    if (watcher->list_number < registry->first_stream) {
        return;
    }
    if (watcher->watcher.end == TN_WATCHER_BEHIND || watcher->watcher.end == TN_WATCHER_FOREIGN) {
        BREAKS("watch.reset", "a watcher takes its store for a restored one");
    }
    const struct tn__etcd_event *due = find_due(watcher);
    if (due != NULL && due->kv->mod_revision < watcher->watcher.next) {
        BREAKS("watch.changes", "a watcher passes revision %" PRId64 ", which it lacks",
               due->kv->mod_revision);
    }
}

/* The last moment at which the store's keys were equal to the reader's copy. They are equal again
 * when all keys that were created since have been deleted, if no other key has changed. */
static tn_time find_last_agreement(const struct tn__registry_watcher *watcher)
{
    const struct tn__registry *registry = watcher->program.registry;
    const struct tn__kv_model *model = tn__service_judge_model(registry->store);
    tn_time agreed_at = 0;
    int64_t new_keys = 0;
    for (const struct tn__etcd_event *change = find_after(model, watcher->given); change != nullptr;
         change = find_change(model, change + 1)) {
        size_t index = (size_t)(change - model->events);
        if (new_keys == 0) {
            agreed_at = index < registry->judged_count ? registry->event_times[index]
                                                       : registry->world->now;
        }
        if (change->prev_kv != nullptr && change->prev_kv->create_revision <= watcher->given) {
            return agreed_at;
        }
        new_keys += change->type == TN_ETCD_DELETE ? -1 : change->prev_kv == nullptr;
    }
    return new_keys == 0 ? registry->world->now : agreed_at;
}

void tn__registry_judge_contact(struct tn__registry_watcher *watcher, bool has_warned)
{
    const struct tn__registry *registry = watcher->program.registry;
    tn_time until = tn__watch_buffer_in_touch_until(&watcher->watcher.buffer);
    if (until > watcher->promised) {
        bool is_lost = watcher->list_number < registry->first_stream;
        tn_time agreed_at = is_lost ? TN_TIME_NEVER : find_last_agreement(watcher);
        tn_time since = tn__smaller(agreed_at, watcher->heard_at);
        if (until > since + 2 * TN_REGISTRY_TIMEOUT_NS) {
            BREAKS("watch.touch", "a watcher is in touch for %" PRIu64 " ms after %s",
                   (uint64_t)((until - since) / TN_MILLISECOND),
                   since == agreed_at ? "a change that its reader lacks" : "its last message");
        }
        watcher->promised = until;
        watcher->owes_warning = true;
    }
    watcher->owes_warning = watcher->owes_warning && !has_warned;
    if (watcher->owes_warning && registry->world->now >= watcher->promised) {
        BREAKS("watch.touch", "a watcher is out of touch, and has not warned");
    }
}

bool tn__registry_is_followed(const struct tn__registry *registry)
{
    bool is = true;
    for (uint32_t i = 0; i < TN_REGISTRY_WATCHERS; i++) {
        const struct tn__registry_watcher *watcher = &registry->watchers[i];
        is = is && watcher->is_listed && watcher->list_number >= registry->first_stream &&
             find_due(watcher) == NULL;
    }
    return is;
}
