/* A simulated client as the host of its streams: see registry.h. A health check stands for the
 * probe. */
#include <stddef.h>

#include "common/base/assert.h"
#include "sim/registry/registry_internal.h"

static void pass_event(struct tn__registry_stream *stream, struct tn__watch_event event);
static void follow_action(struct tn__registry_stream *stream, bool was_silent);
static void open_connection(struct tn__registry_stream *stream);

static void wake_at(struct tn__registry_stream *stream, tn_time at, tn__happening *happen)
{
    struct tn__world *world = stream->program.registry->world;
    tn__world_plan(world, &stream->program.timer, tn__larger(at, world->now), happen, stream, 0);
}

static struct tn__registry_watcher *owner_of(struct tn__watcher *watcher)
{
    return (void *)((char *)watcher - offsetof(struct tn__registry_watcher, watcher));
}

/* A balancer takes the members in turn, for each connection. It skips those that can't serve. */
void tn__registry_choose_endpoint(struct tn__registry_client *client,
                                  struct tn__registry_program *program)
{
    const struct tn__registry *registry = client->registry;
    const struct tn__world *world = registry->world;
    uint32_t *at = &client->balanced;
    for (uint32_t i = 0; client->has_balancer && i < world->nodes_count; i++) {
        *at = (*at + 1) % world->nodes_count;
        if (tn__world_runs(world, *at) && tn__world_is_full(world, *at) &&
            !tn__world_stays_faulty(world, *at) && (registry->stopped >> *at & 1U) == 0) {
            break;
        }
    }
    program->endpoint = client->has_balancer ? *at : program->round.choice.current;
}

void tn__registry_client_round(const struct tn__registry_client *client,
                               struct tn__registry_program *program, tn_time end)
{
    program->round.choice = client->choice;
    tn__registry_begin_round(program, (struct tn__round_plan){.is_repeatable = true,
                                                              .whole_ns = TN_REGISTRY_TIMEOUT_NS,
                                                              .end = end});
}

static struct tn__watch_event event_with(enum tn__watch_event_kind kind,
                                         const struct tn__etcd_header *header)
{
    return (struct tn__watch_event){.kind = kind,
                                    .revision = header->revision,
                                    .member = header->member_id,
                                    .cluster = header->cluster_id};
}

static void note_arrival(struct tn__registry_stream *stream)
{
    for (uint32_t i = 0; i < stream->decisions.slots_count; i++) {
        if (stream->decisions.watchers[i] != nullptr) {
            owner_of(stream->decisions.watchers[i])->heard_at =
                stream->program.registry->world->now;
        }
    }
}

/* ---- Requests beside the stream -------------------------------------------------------------- */

static void end_request(struct tn__registry_program *program, const void *response)
{
    struct tn__registry_stream *stream = (struct tn__registry_stream *)program;
    const struct tn__etcd_range_response *range = response;
    struct tn__watch_event event = {.kind = TN_WATCH_GOT_OK};
    if (response == NULL) {
        event.kind = tn__answer_reason_of(&program->answer.fields) == TN_REFUSED_COMPACTED
                         ? TN_WATCH_GOT_COMPACTED
                         : TN_WATCH_GOT_FAILED;
    } else if (stream->decisions.action.kind != TN_WATCH_DO_PROBE) {
        event = event_with(TN_WATCH_GOT_OK, range->header);
        event.keys = stream->decisions.action.kind == TN_WATCH_DO_SEARCH ? (int64_t)range->kvs.count
                                                                         : range->count;
    }
    if (response != nullptr) {
        note_arrival(stream);
    }
    pass_event(stream, event);
}

static void send_request(struct tn__registry_stream *stream)
{
    const struct tn__watch_action *action = &stream->decisions.action;
    bool is_search = action->kind == TN_WATCH_DO_SEARCH;
    const struct tn__etcd_range_request range = {.key = tn__span_of(TN_REGISTRY_FIRST),
                                                 .range_end = tn__span_of(TN_REGISTRY_END),
                                                 .revision = action->revision,
                                                 .limit = is_search,
                                                 .keys_only = is_search,
                                                 .count_only = !is_search,
                                                 .min_mod_revision =
                                                     is_search ? stream->decisions.client.next : 0};
    tn__registry_choose_endpoint(stream->client, &stream->program);
    if (action->kind == TN_WATCH_DO_PROBE) {
        tn__registry_call(&stream->program, "Health/Check", &(struct tn__etcd_health_request){0},
                          action->deadline);
    } else {
        tn__registry_call(&stream->program, "KV/Range", &range, action->deadline);
    }
}

/* ---- The connection -------------------------------------------------------------------------- */

static void close_connection(struct tn__registry_stream *stream)
{
    if (stream->connection != nullptr) {
        tn__world_stream_leave(stream->connection, 0);
    }
    stream->inbox = nullptr;
    stream->is_dead = false;
}

static struct tn__watch_message decode(const struct tn__etcd_watch_response *response)
{
    struct tn__watch_message message = {
        .event = {.kind = TN_WATCH_GOT_COMPACTED, .revision = response->compact_revision},
        .id = response->watch_id,
        .is_shared = response->stream_progress_ms != 0};
    if (response->compact_revision > 0) {
        return message;
    }
    tn_assert(!response->canceled); /* no login is needed */
    message.event = event_with(response->created ? TN_WATCH_GOT_CREATED : TN_WATCH_GOT_PROGRESS,
                               response->header);
    for (size_t i = 0; i < response->events.count; i++) {
        const struct tn__etcd_event *change = &response->events.at[i];
        message.event.kind = TN_WATCH_GOT_CHANGES;
        message.event.last_change = change->kv->mod_revision;
        message.event.keys += change->type == TN_ETCD_DELETE ? -1 : change->kv->version == 1;
    }
    return message;
}

/* Some changes count as large, so that a slow reader's buffer fills. */
static void take_message(struct tn__registry_stream *stream,
                         const struct tn__etcd_watch_response *response)
{
    struct tn__registry *registry = stream->program.registry;
    struct tn__watch_stream *decisions = &stream->decisions;
    struct tn__watch_message message = decode(response);
    struct tn__registry_batch *batch = nullptr;
    struct tn__watcher *watcher = nullptr;
    if (message.event.kind == TN_WATCH_GOT_CHANGES) {
        bool is_large = !registry->is_resting && tn__registry_below(registry, 8) == 0;
        batch = tn__arena_take(&registry->world->parcels, sizeof(*batch));
        *batch = (struct tn__registry_batch){.base.bytes = is_large ? TN_WATCH_BUFFER_BYTES / 2 : 1,
                                             .last_change = message.event.last_change};
        message.batch = &batch->base;
        watcher = decisions->watchers[decisions->slots_count > 1 ? message.id - 1 : 0];
    }
    bool was_merging = decisions->is_merging;
    (void)tn__watch_stream_take(decisions, &message, registry->world->now);
    registry->counts.of[TN_REGISTRY_MERGED] +=
        was_merging && !decisions->is_merging && decisions->watchers_count > 1;
    if (batch != nullptr && message.batch == nullptr) {
        registry->counts.of[TN_REGISTRY_DELIVERED]++;
        tn__registry_judge_delivery(owner_of(watcher), response, stream->connection,
                                    batch->base.first);
    }
    follow_action(stream, false);
}

static void end_connecting(struct tn__registry_stream *stream)
{
    const struct tn__registry_message *first = stream->inbox;
    bool is_open = first != nullptr && first->parcel->kind == TN_PARCEL_MESSAGE;
    if (!is_open) {
        close_connection(stream);
    }
    stream->program.answer = tn__sim_answer_of(first != nullptr ? first->parcel : nullptr);
    if (tn__registry_go_on(&stream->program)) {
        open_connection(stream);
        return;
    }
    stream->client->choice = stream->program.round.choice;
    pass_event(stream,
               (struct tn__watch_event){.kind = is_open ? TN_WATCH_GOT_OK : TN_WATCH_GOT_FAILED});
}

/* Something has arrived, or the deadline of CONNECT or LISTEN has come. */
static void end_wait(void *context, uint64_t)
{
    struct tn__registry_stream *stream = context;
    const struct tn__registry_message *first = stream->inbox;
    if (stream->decisions.action.kind == TN_WATCH_DO_CONNECT) {
        end_connecting(stream);
    } else if (first == nullptr || first->parcel->message == nullptr) {
        pass_event(stream,
                   (struct tn__watch_event){.kind = first == nullptr ? TN_WATCH_GOT_SILENCE
                                                                     : TN_WATCH_GOT_FAILED});
    } else {
        stream->inbox = first->next;
        take_message(stream, first->parcel->message);
    }
}

static void take_parcel(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__registry_stream *stream = context;
    struct tn__registry_message **end = &stream->inbox;
    enum tn__watch_action_kind kind = stream->decisions.action.kind;
    if (stream->is_dead) {
        return;
    }
    note_arrival(stream);
    while (*end != nullptr) {
        end = &(*end)->next;
    }
    *end = tn__arena_take(&parcel->stream->world->parcels, sizeof(**end));
    (*end)->parcel = parcel;
    if (kind == TN_WATCH_DO_CONNECT || kind == TN_WATCH_DO_LISTEN) {
        wake_at(stream, 0, end_wait);
    }
}

/* An old member is one that does not get the interval. */
static void open_connection(struct tn__registry_stream *stream)
{
    struct tn__registry *registry = stream->program.registry;
    const struct tn__etcd_type *type = &tn__etcd_watch_request_type;
    const struct tn__watch_stream *decisions = &stream->decisions;
    tn_time progress_ns = tn__watch_stream_prepare(&stream->decisions);
    bool is_old = stream->client->has_old_members && tn__registry_below(registry, 4) != 0;
    tn__registry_choose_endpoint(stream->client, &stream->program);
    const struct tn__world_stream_options options = {.process = stream->program.endpoint,
                                                     .method = "Watch/Watch",
                                                     .delay_ns = registry->options.delay_ns,
                                                     .share_bytes = TN_ETCD_ARENA_BYTES_MAX,
                                                     .take = take_parcel,
                                                     .context = stream};
    stream->connection = tn__world_stream_open(registry->world, &options);
    for (uint32_t i = 0; i < decisions->slots_count; i++) {
        struct tn__etcd_watch_create_request create = {
            .key = tn__span_of(TN_REGISTRY_FIRST),
            .range_end = tn__span_of(TN_REGISTRY_END),
            .start_revision = decisions->watchers[i]->next,
            .progress_notify = true,
            .watch_id = decisions->slots_count > 1 ? i + 1 : 0,
            .stream_progress_ms = i == 0 && !is_old ? progress_ns / TN_MILLISECOND : 0};
        tn__world_stream_send(stream->connection, type,
                              &(struct tn__etcd_watch_request){1, .create_request = &create});
    }
    struct tn__etcd_watch_progress_request progress = {};
    if (decisions->action.requests_progress) {
        tn__world_stream_send(stream->connection, type,
                              &(struct tn__etcd_watch_request){3, .progress_request = &progress});
    }
    tn__world_stream_close(stream->connection);
    wake_at(stream, stream->program.round.deadline, end_wait);
}

static void connect_stream(void *context, uint64_t)
{
    struct tn__registry_stream *stream = context;
    if (stream->decisions.action.leaves_endpoint) {
        tn__round_pass_over(&stream->program.round.choice);
        stream->client->choice = stream->program.round.choice;
    }
    tn__registry_client_round(stream->client, &stream->program, stream->decisions.action.deadline);
    open_connection(stream);
}

/* ---- Actions --------------------------------------------------------------------------------- */

static void resume(void *context, uint64_t)
{
    pass_event(context, (struct tn__watch_event){.kind = TN_WATCH_GOT_RESUME});
}

static void begin_action(struct tn__registry_stream *stream)
{
    const struct tn__watch_action *action = &stream->decisions.action;
    if (action->kind == TN_WATCH_DO_CONNECT) {
        close_connection(stream);
        wake_at(stream, action->not_before, connect_stream);
    } else if (action->kind == TN_WATCH_DO_LISTEN) {
        wake_at(stream, stream->inbox != nullptr ? 0 : action->deadline, end_wait);
    } else if (action->kind == TN_WATCH_DO_DELIVER) {
        wake_at(stream, stream->decisions.is_paused ? TN_TIME_NEVER : 0, resume);
    } else {
        send_request(stream);
    }
}

static void follow_action(struct tn__registry_stream *stream, bool was_silent)
{
    const struct tn__watch_stream *decisions = &stream->decisions;
    uint64_t *counts = stream->program.registry->counts.of;
    counts[TN_REGISTRY_BALANCED] += decisions->client.is_balanced;
    counts[TN_REGISTRY_OVERDUE] += was_silent && decisions->action.kind == TN_WATCH_DO_CONNECT;
    if (decisions->watchers_count > 0) {
        begin_action(stream);
    }
    for (uint32_t i = 0; i < decisions->slots_count; i++) {
        if (decisions->watchers[i] != nullptr) {
            tn__registry_watcher_tend(owner_of(decisions->watchers[i]),
                                      decisions->action.warning != TN_WATCH_WARN_NONE);
        }
    }
    tn__registry_client_settle(stream->client);
}

static void pass_event(struct tn__registry_stream *stream, struct tn__watch_event event)
{
    (void)tn__watch_stream_step(&stream->decisions, &event, stream->program.registry->world->now);
    follow_action(stream, event.kind == TN_WATCH_GOT_SILENCE);
}

/* ---- The set --------------------------------------------------------------------------------- */

static void open_due_stream(void *context, uint64_t)
{
    struct tn__registry_client *client = context;
    tn_time now = client->registry->world->now;
    if (tn__watch_set_is_due(&client->set, now)) {
        struct tn__registry_stream *stream = client->streams;
        while (stream->client != nullptr) {
            stream++;
            tn_assert(stream < client->streams + TN_REGISTRY_STREAMS);
        }
        stream->client = client;
        stream->program.registry = client->registry;
        stream->program.done = end_request;
        tn__watch_set_open(&client->set, &stream->decisions, now);
        wake_at(stream, now, resume);
    }
    tn__registry_client_settle(client);
}

void tn__registry_client_settle(struct tn__registry_client *client)
{
    struct tn__world *world = client->registry->world;
    struct tn__watcher *watcher;
    struct tn__watch_stream *decisions;
    while ((watcher = tn__watch_set_next_watcher(&client->set)) != nullptr) {
        tn__registry_watcher_tend(owner_of(watcher), false);
    }
    while ((decisions = tn__watch_set_next_stream(&client->set)) != nullptr) {
        struct tn__registry_stream *stream =
            (void *)((char *)decisions - offsetof(struct tn__registry_stream, decisions));
        if (decisions->watchers_count > 0) {
            wake_at(stream, 0, resume);
        } else {
            tn__registry_hang_up(&stream->program);
            close_connection(stream);
            stream->client = nullptr;
        }
    }
    tn__world_plan(world, &client->timer,
                   tn__larger(tn__watch_set_open_at(&client->set), world->now), open_due_stream,
                   client, 0);
}

void tn__registry_kill_streams(struct tn__registry *registry)
{
    for (uint32_t i = 0; i < TN_REGISTRY_CLIENTS * TN_REGISTRY_STREAMS; i++) {
        struct tn__registry_stream *stream =
            &registry->clients[i / TN_REGISTRY_STREAMS].streams[i % TN_REGISTRY_STREAMS];
        stream->is_dead = stream->connection != nullptr && !stream->connection->is_over;
    }
}

uint32_t tn__registry_begin_outage(struct tn__registry *registry)
{
    const struct tn__registry_client *client = &registry->clients[0];
    uint32_t process = client->choice.current;
    for (uint32_t i = 0; i < TN_REGISTRY_STREAMS; i++) {
        process =
            client->streams[i].client != nullptr ? client->streams[i].program.endpoint : process;
    }
    registry->counts.of[TN_REGISTRY_OUTAGE]++;
    registry->stopped = 1U << process;
    return process;
}
