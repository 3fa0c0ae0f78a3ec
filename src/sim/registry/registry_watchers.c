/* A simulated watcher, with its list and its reader: see registry.h. */
#include <string.h>

#include "sim/registry/registry_internal.h"

static void wake_at(struct tn__registry_watcher *watcher, tn_time at, tn__happening *happen)
{
    struct tn__world *world = watcher->program.registry->world;
    tn__world_plan(world, &watcher->program.timer, tn__larger(at, world->now), happen, watcher, 0);
}

/* ---- The reader ------------------------------------------------------------------------------ */

/* How long the reader leaves a delivery. A slow phase builds a backlog, and a stall outlasts a
 * proof. */
static tn_time pick_reader_delay(struct tn__registry_watcher *watcher)
{
    struct tn__registry *registry = watcher->program.registry;
    tn_time now = registry->world->now;
    if (registry->is_resting) {
        return 0;
    }
    if (now >= watcher->slow_until && tn__registry_below(registry, 16) == 0) {
        watcher->slow_until = now + tn__registry_below(registry, 5 * TN_REGISTRY_TIMEOUT_NS);
    }
    if (now >= watcher->slow_until) {
        return 0;
    }
    bool stalls = tn__registry_below(registry, 8) == 0;
    return tn__registry_below(registry, (stalls ? 5 : 1) * TN_REGISTRY_TIMEOUT_NS / 2);
}

static void read_changes(void *context, uint64_t)
{
    struct tn__registry_watcher *watcher = context;
    struct tn__watch_buffer *buffer = &watcher->watcher.buffer;
    tn_time now = watcher->program.registry->world->now;
    if (buffer->first != nullptr && now >= watcher->read_at) {
        watcher->given =
            ((struct tn__registry_batch *)tn__watch_buffer_take(buffer, now))->last_change;
        watcher->read_at = 0;
    }
    tn__watch_set_resume(&watcher->client->set, &watcher->watcher);
    if (watcher->watcher.end == TN_WATCHER_UNREACHABLE) {
        tn__watch_set_add(&watcher->client->set, &watcher->watcher, now);
    }
    tn__registry_watcher_tend(watcher, false);
    tn__registry_client_settle(watcher->client);
}

void tn__registry_watcher_tend(struct tn__registry_watcher *watcher, bool has_warned)
{
    struct tn__registry *registry = watcher->program.registry;
    struct tn__watch_buffer *buffer = &watcher->watcher.buffer;
    enum tn__watcher_end end = watcher->watcher.end;
    uint64_t *counts = registry->counts.of;
    tn_time now = registry->world->now;
    if (!watcher->is_listed) {
        return;
    }
    bool is_behind = tn__watch_buffer_tick(buffer, now);
    counts[TN_REGISTRY_BEHIND] += is_behind && buffer->first != nullptr;
    counts[TN_REGISTRY_FULL] += watcher->watcher.state == TN_WATCHER_FULL;
    tn__registry_judge_watcher(watcher);
    tn__registry_judge_contact(watcher, has_warned || is_behind || end != TN_WATCHER_GOES_ON);
    if (end >= TN_WATCHER_COMPACTED) {
        counts[TN_REGISTRY_COMPACTED] += end == TN_WATCHER_COMPACTED;
        counts[TN_REGISTRY_FOREIGN] += end == TN_WATCHER_FOREIGN;
        tn__watch_set_remove(&watcher->watcher);
        watcher->is_listed = false;
        wake_at(watcher, now, tn__registry_watcher_list);
        return;
    }
    if (buffer->first != nullptr && watcher->read_at == 0) {
        watcher->read_at = now + pick_reader_delay(watcher);
    }
    tn_time at = end == TN_WATCHER_UNREACHABLE ? now + 100 * TN_MILLISECOND
                                               : tn__watch_buffer_warn_at(buffer);
    wake_at(watcher, buffer->first != nullptr ? tn__smaller(at, watcher->read_at) : at,
            read_changes);
}

/* ---- The list -------------------------------------------------------------------------------- */

static void ask_for_page(struct tn__registry_watcher *watcher)
{
    const struct tn__etcd_range_request page = {.key = watcher->first_key,
                                                .range_end = tn__span_of(TN_REGISTRY_END),
                                                .limit = watcher->page.limit,
                                                .revision = watcher->page.revision};
    tn__registry_choose_endpoint(watcher->client, &watcher->program);
    tn__registry_call(&watcher->program, "KV/Range", &page, watcher->program.round.deadline);
}

static void begin_page(struct tn__registry_watcher *watcher)
{
    const struct tn__repetition_plan plan = {.timeout_ns = TN_TIME_NEVER,
                                             .round_ns = TN_REGISTRY_TIMEOUT_NS};
    (void)tn__repetition_begin(&watcher->listing, plan, watcher->program.registry->world->now);
    tn__registry_client_round(watcher->client, &watcher->program, watcher->listing.try_end);
    ask_for_page(watcher);
}

static void resume_page(void *context, uint64_t)
{
    struct tn__registry_watcher *watcher = context;
    (void)tn__repetition_resume(&watcher->listing, watcher->program.registry->world->now);
    tn__registry_client_round(watcher->client, &watcher->program, watcher->listing.try_end);
    ask_for_page(watcher);
}

static void end_list(struct tn__registry_watcher *watcher)
{
    tn_time now = watcher->program.registry->world->now;
    watcher->given = watcher->delivered = watcher->watcher.reported = watcher->page.revision;
    watcher->watcher.next = watcher->page.revision + 1;
    tn__registry_judge_list(watcher);
    tn__watch_buffer_prove(&watcher->watcher.buffer,
                           watcher->listed_at + 2 * TN_REGISTRY_TIMEOUT_NS, now);
    tn__watch_set_add(&watcher->client->set, &watcher->watcher, now);
    watcher->read_at = 0;
    watcher->is_listed = true;
    watcher->heard_at = now;
    tn__registry_watcher_tend(watcher, true);
    tn__registry_client_settle(watcher->client);
}

static void take_page(struct tn__registry_watcher *watcher,
                      const struct tn__etcd_range_response *range)
{
    struct tn__registry *registry = watcher->program.registry;
    struct tn__page_answer answer = {.revision = range->header->revision, .has_more = range->more};
    if (watcher->page.revision == 0) {
        watcher->watcher = (struct tn__watcher){.cluster = range->header->cluster_id,
                                                .buffer.proof_ns = 2 * TN_REGISTRY_TIMEOUT_NS};
        watcher->listed_at = watcher->program.sent_at;
        watcher->list_number = watcher->program.call->number;
    }
    for (size_t i = 0; i < range->kvs.count; i++) {
        const struct tn__etcd_pair *pair = &range->kvs.at[i];
        uint8_t *key = tn__arena_take(&registry->world->parcels, pair->key.count + 1);
        watcher->first_key =
            (struct tn__span){memcpy(key, pair->key.at, pair->key.count), pair->key.count + 1};
        watcher->listed_sum += pair->mod_revision;
        answer.bytes += pair->key.count + pair->value.count;
    }
    registry->counts.of[TN_REGISTRY_PAGED] += watcher->page.revision != 0;
    watcher->page = tn__page_next(watcher->page, answer, true);
    (watcher->page.limit > 0 ? begin_page : end_list)(watcher);
}

static void end_page(struct tn__registry_program *program, const void *response)
{
    struct tn__registry_watcher *watcher = (struct tn__registry_watcher *)program;
    if (response == nullptr) {
        watcher->page.limit = tn__page_size_after_failure(watcher->page.limit, false, true);
    }
    if (tn__registry_go_on(program)) {
        ask_for_page(watcher);
        return;
    }
    watcher->client->choice = program->round.choice;
    if (response != nullptr) {
        take_page(watcher, response);
    } else if (tn__answer_error(&program->answer.fields) == TN_ERROR_COMPACTED) {
        wake_at(watcher, 0, tn__registry_watcher_list);
    } else {
        const struct tn__repetition_outcome outcome = {.is_unserved = true};
        (void)tn__repetition_report(&watcher->listing, outcome, program->registry->world->now);
        wake_at(watcher, watcher->listing.pause_end, resume_page);
    }
}

/* The registry has few keys, so half of the watchers begin with a page of one pair. */
void tn__registry_watcher_list(void *context, uint64_t)
{
    struct tn__registry_watcher *watcher = context;
    bool is_first = watcher < &watcher->program.registry->watchers[TN_REGISTRY_CLIENTS];
    watcher->program.done = end_page;
    watcher->page = (struct tn__page_plan){.limit = is_first ? TN_PAGE_PAIRS_FIRST : 1};
    watcher->first_key = tn__span_of(TN_REGISTRY_FIRST);
    watcher->listed_sum = 0;
    begin_page(watcher);
}
