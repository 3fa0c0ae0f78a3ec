/* The requests of the registry's programs, and what happens at random: see registry.h. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "sim/faults/faults.h"
#include "sim/registry/registry_internal.h"

#define ACTION_NS (500 * TN_MILLISECOND) /* the longest pause between two random actions */

/* ---- Requests -------------------------------------------------------------------------------- */

static bool is_cut(struct tn__registry *registry)
{
    bool is =
        !registry->is_resting && tn__registry_below(registry, 100) < registry->options.cut_percent;
    registry->world->counts.hits[TN_FAULT_CLIENT_CUT] += is;
    return is;
}

static struct tn__world_stream *open_request(struct tn__registry *registry,
                                             struct tn__world_stream_options options)
{
    options.delay_ns = registry->options.delay_ns;
    options.late_ns = is_cut(registry) ? tn__registry_below(registry, TN_REGISTRY_LATE_NS) : 0;
    options.share_bytes = TN_ETCD_ARENA_BYTES_MAX;
    return tn__world_stream_open(registry->world, &options);
}

static void send_request(struct tn__world_stream *stream, const void *request)
{
    const struct tn__etcd_type *type = stream->route->request; /* NULL: it takes many requests */
    tn__world_stream_send(stream, type != NULL ? type : &tn__etcd_lease_keep_alive_request_type,
                          request);
    tn__world_stream_close(stream);
}

/* The member notices that late, so a late request may still be executed. */
void tn__registry_hang_up(struct tn__registry_program *program)
{
    tn__world_plan(program->registry->world, &program->timer, TN_TIME_NEVER, NULL, NULL, 0);
    if (program->call != NULL) {
        tn__world_stream_leave(program->call, TN_SECOND);
    }
}

static void time_out(void *context, uint64_t)
{
    struct tn__registry_program *program = context;
    program->answer = tn__sim_answer_of(nullptr);
    tn__registry_hang_up(program);
    program->done(program, nullptr);
}

static void take_answer(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__registry_program *program = context;
    if (parcel->kind == TN_PARCEL_MESSAGE) {
        program->response = parcel->message;
    } else if (!program->loses_answer) {
        bool is_ok = parcel->kind == TN_PARCEL_END && parcel->code == 0;
        tn__registry_hang_up(program);
        program->answer = tn__sim_answer_of(parcel);
        program->done(program, is_ok ? program->response : nullptr);
    }
}

void tn__registry_open_call(struct tn__registry_program *program, const char *method,
                            void (*take)(void *context, const struct tn__world_parcel *parcel))
{
    struct tn__registry *registry = program->registry;
    const struct tn__world_stream_options options = {
        .process = program->endpoint, .method = method, .take = take, .context = program};
    program->sent_at = registry->world->now;
    program->loses_answer = is_cut(registry);
    program->call = open_request(registry, options);
}

void tn__registry_call(struct tn__registry_program *program, const char *method,
                       const void *request, tn_time deadline)
{
    tn__registry_open_call(program, method, take_answer);
    send_request(program->call, request);
    tn__world_plan(program->registry->world, &program->timer, deadline, time_out, program, 0);
}

void tn__registry_begin_round(struct tn__registry_program *program, struct tn__round_plan plan)
{
    const struct tn__lock_endpoints choice = program->round.choice;
    tn__round_begin(&program->round, &choice, plan, program->registry->world->now);
}

bool tn__registry_go_on(struct tn__registry_program *program)
{
    const struct tn__sim_answer *answer = &program->answer;
    const struct tn__round_attempt attempt = {
        .verdict = tn__answer_verdict_of(answer->result, &answer->fields),
        .has_status = answer->result == TN_OK,
        .is_silent = answer->result == TN_ERROR_TIMEOUT};
    return tn__round_report(&program->round, attempt, program->registry->world->now) ==
           TN_ROUND_ASK_NEXT;
}

struct tn__span tn__registry_new_value(struct tn__registry *registry)
{
    uint8_t *value = tn__arena_take(&registry->world->parcels, sizeof(uint64_t));
    tn__put_u64(value, tn__random_next(&registry->random));
    return (struct tn__span){value, sizeof(uint64_t)};
}

/* ---- The operator ---------------------------------------------------------------------------- */

static void ignore_answer(void *context, const struct tn__world_parcel *parcel)
{
    (void)context, (void)parcel;
}

static void operate(struct tn__registry *registry, uint32_t process, const char *method,
                    const void *request)
{
    const struct tn__world_stream_options options = {
        .process = process, .method = method, .take = ignore_answer};
    send_request(open_request(registry, options), request);
}

static void put_without_lease(struct tn__registry *registry, uint32_t process, struct tn__span key)
{
    const struct tn__etcd_put_request put = {.key = key, .value = tn__registry_new_value(registry)};
    operate(registry, process, "KV/Put", &put);
}

void tn__registry_clear(struct tn__registry *registry, uint32_t process)
{
    const struct tn__etcd_delete_range_request all = {.key = tn__span_of(TN_REGISTRY_FIRST),
                                                      .range_end = tn__span_of(TN_REGISTRY_END)};
    operate(registry, process, "KV/DeleteRange", &all);
}

void tn__registry_touch(struct tn__registry *registry, uint32_t process)
{
    put_without_lease(registry, process, tn__span_of(TN_REGISTRY_FIRST "operator"));
}

/* ---- Random actions -------------------------------------------------------------------------- */

static void act_on(struct tn__registry *registry, struct tn__registry_service *service)
{
    uint32_t process = (uint32_t)tn__registry_below(registry, registry->world->nodes_count);
    uint64_t what = tn__registry_below(registry, 24);
    if (service->decisions.state == TN_REGISTRATION_ENDED) {
        tn__registry_service_start(service);
    } else if (what < 1) {
        tn__registry_service_kill(service);
    } else if (what < 3) {
        tn__registry_clear(registry, process);
    } else if (what < 5) {
        put_without_lease(registry, process, service->put.key);
    } else if (what < 7) {
        operate(registry, process, "Lease/LeaseRevoke",
                &(struct tn__etcd_lease_revoke_request){service->put.lease});
    } else if (what < 9 && is_cut(registry)) {
        tn__registry_kill_streams(registry);
    } else if (what < 11 && tn__registry_service_runs(service)) {
        tn__registry_service_close(service);
    } else if (what < 18 && tn__registry_service_runs(service)) {
        tn__registry_service_update(service);
    } else if (what >= 22) {
        service->lacks_login = !service->lacks_login;
    } else if ((service->put.lease & TN_REGISTRY_CHECKED) != 0 &&
               tn__registry_service_runs(service)) {
        tn__registry_service_toggle(service);
    }
}

static void act(void *context, uint64_t unused)
{
    struct tn__registry *registry = context;
    if (!registry->is_resting) {
        act_on(registry, &registry->services[tn__registry_below(registry, TN_REGISTRY_SERVICES)]);
    }
    tn_time at = registry->world->now + 1 + tn__registry_below(registry, ACTION_NS);
    tn__world_wake(registry->world, at, act, registry, unused);
}

/* ---- Creation and destruction ---------------------------------------------------------------- */

struct tn__registry *tn__registry_new(struct tn__world *world,
                                      const struct tn__service_judge *store,
                                      const struct tn__registry_options *options)
{
    if (options->ttl_ns == 0) {
        return NULL;
    }
    struct tn__registry *registry = calloc(1, sizeof(*registry));
    tn_assert(registry != NULL);
    registry->world = world;
    registry->store = store;
    registry->options = *options;
    registry->random = options->seed;
    for (uint32_t i = 0; i < TN_REGISTRY_SERVICES; i++) {
        struct tn__registry_service *service = &registry->services[i];
        service->program.registry = registry;
        service->put.key = tn__span_of(i == 0 ? TN_REGISTRY_FIRST "a" : TN_REGISTRY_FIRST "b");
        service->decisions.state = TN_REGISTRATION_ENDED;
    }
    for (uint32_t i = 0; i < TN_REGISTRY_CLIENTS; i++) {
        struct tn__registry_client *client = &registry->clients[i];
        client->registry = registry;
        client->has_balancer = i != 0;
        client->has_old_members = tn__registry_below(registry, 2) == 0;
        client->choice.count = i != 0 ? 1 : world->nodes_count;
        tn__watch_set_init(&client->set, TN_REGISTRY_TIMEOUT_NS, TN_REGISTRY_TIMEOUT_NS);
    }
    for (uint32_t i = 0; i < TN_REGISTRY_WATCHERS; i++) {
        registry->watchers[i].program.registry = registry;
        registry->watchers[i].client = &registry->clients[i % TN_REGISTRY_CLIENTS];
        tn__world_wake(world, world->now + 1, tn__registry_watcher_list, &registry->watchers[i], 0);
    }
    tn__world_observe(world, tn__registry_see, registry);
    tn__world_wake(world, world->now + 1, act, registry, 0);
    return registry;
}

void tn__registry_free(struct tn__registry *registry)
{
    if (registry != NULL) {
        tn__world_end_observing(registry->world, registry);
        free(registry->event_times);
    }
    free(registry);
}

void tn__registry_rest(struct tn__registry *registry, bool rests)
{
    if (registry != NULL) {
        registry->is_resting = rests;
    }
}

struct tn__registry_counts tn__registry_counts(const struct tn__registry *registry)
{
    return registry != NULL ? registry->counts : (struct tn__registry_counts){0};
}

void tn__registry_stop(struct tn__registry *registry)
{
    for (uint32_t i = 0; i < TN_REGISTRY_SERVICES; i++) {
        tn__registry_service_kill(&registry->services[i]);
    }
}
