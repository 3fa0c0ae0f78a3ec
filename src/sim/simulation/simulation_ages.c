/* The trial of stored ages (Y14 to Y17 in renewals.md).
 *
 *   lease.ages  A lease keeps its age over two orderly restarts of all members. Each restart may
 *               take it back to the last renewal of the leader's lease.
 *
 * The second restart shows that the members store the ages which they have got from their files.
 * The judge of the service checks that no lease gets too old. */
#include <inttypes.h>

#include "sim/simulation/simulation_internal.h"

constexpr uint32_t RESTARTS = 2;
constexpr uint64_t SEEDS_PER_TRIAL = 4;

/* No client has this id, and no run lasts for this TTL. */
constexpr int64_t AGED_LEASE = 0x61676573;
constexpr int64_t AGED_TTL = 86400;

/* A TTL is reported in whole seconds. */
constexpr tn_time ROUNDING_NS = TN_SECOND;

struct aged_answer {
    bool is_over;
    enum tn__etcd_error error;
    const void *message; /* nullptr: the call has failed */
};

static void take_aged_answer(void *context, const struct tn__world_parcel *parcel)
{
    struct aged_answer *answer = context;
    answer->is_over = parcel->kind != TN_PARCEL_MESSAGE;
    answer->error = tn__world_parcel_error(parcel);
    answer->message = answer->is_over ? answer->message : parcel->message;
}

/* A member may refuse calls just after its start. nullptr: a rule is broken, or the store is full,
 * or an earlier try has granted the lease. */
static const void *call_until_answered(struct tn__simulation *simulation, const char *method,
                                       const void *request)
{
    struct tn__world *world = simulation->world;
    tn_time until = world->now + PATIENCE_NS;
    while (world->now < until && !has_failed(simulation)) {
        struct aged_answer *answer = tn__arena_take(&world->parcels, sizeof(*answer));
        *answer = (struct aged_answer){};
        const struct tn__world_stream_options options = {.method = method,
                                                         .delay_ns = TN_MILLISECOND,
                                                         .share_bytes = 1U << 20,
                                                         .take = take_aged_answer,
                                                         .context = answer};
        struct tn__world_stream *stream = tn__world_stream_open(world, &options);
        tn__world_stream_send(stream, stream->route->request, request);
        tn__world_stream_close(stream);
        do {
            run_for(simulation, 50 * TN_MILLISECOND);
        } while (!answer->is_over && world->now < until);
        if (answer->message != nullptr || answer->error == TN_ETCD_ERROR_NO_SPACE ||
            answer->error == TN_ETCD_ERROR_LEASE_EXISTS) {
            return answer->message;
        }
    }
    if (!has_failed(simulation)) {
        tn__world_object(world, 0, "lease.ages", "%s gets no answer without a fault", method);
    }
    return nullptr;
}

/* False: a rule is broken. */
static bool ask_age(struct tn__simulation *simulation, tn_time *age_ns)
{
    const struct tn__etcd_lease_time_to_live_response *response =
        call_until_answered(simulation, "Lease/LeaseTimeToLive",
                            &(struct tn__etcd_lease_time_to_live_request){.id = AGED_LEASE});
    *age_ns = response != nullptr ? (tn_time)(AGED_TTL - response->ttl) * TN_SECOND : 0;
    return response != nullptr;
}

/* The grant needs no login. All members are founders with a disk that works. */
static bool suits_stored_ages(const struct tn__simulation *simulation)
{
    const struct tn__world *world = simulation->world;
    return world->options.store != 0 && world->options.seed % SEEDS_PER_TRIAL == 1 &&
           world->options.changes == 0 && world->lasting == 0 &&
           simulation->swarm.callers.has_auth == 0 && !has_failed(simulation);
}

void tn__simulation_try_stored_ages(struct tn__simulation *simulation)
{
    const struct tn__etcd_lease_grant_request grant = {.ttl = AGED_TTL, .id = AGED_LEASE};
    if (!suits_stored_ages(simulation)) {
        return;
    }
    tn__simulation_await_stores(simulation);
    (void)call_until_answered(simulation, "Lease/LeaseGrant", &grant);
    if (!tn__service_judge_is_alive(simulation->service, AGED_LEASE)) {
        return;
    }
    tn_time loss_ns = table_of(simulation)->proposer_ns + ROUNDING_NS;
    run_for(simulation, stretched(simulation, 4 * loss_ns));
    tn_time before_ns;
    tn_time after_ns;
    for (uint32_t i = 0; i < RESTARTS && ask_age(simulation, &before_ns); i++) {
        tn__simulation_restart_members(simulation);
        tn__simulation_await_stores(simulation);
        if (ask_age(simulation, &after_ns) && after_ns + loss_ns < before_ns) {
            tn__world_object(simulation->world, TN_WORLD_NONE, "lease.ages",
                             "restart %u takes the age of a lease from %" PRIu64 " to %" PRIu64
                             " ns",
                             i + 1, before_ns, after_ns);
        }
    }
}
