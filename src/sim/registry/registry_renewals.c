/* The services as the host of client/protocol/renewal_batch.h, as if they were registrations of one
 * client: see registry.h. A service gets its result in an event of its own, like a woken task. */
#include "common/base/assert.h"
#include "sim/registry/registry_internal.h"

static tn__happening send_batch;

static struct tn__registry_service *service_of(struct tn__batched *batched)
{
    return (void *)((char *)batched - offsetof(struct tn__registry_service, batched));
}

/* Close the batch if it is empty, and plan those that gather. */
static void settle(struct tn__registry_renewals *changed)
{
    struct tn__registry *registry = changed->program.registry;
    if (changed->batch.count == 0) {
        tn__registry_hang_up(&changed->program);
        tn__batches_close(&registry->batches, &changed->batch);
    }
    for (uint32_t i = 0; i < TN_REGISTRY_SERVICES; i++) {
        struct tn__registry_renewals *renewals = &registry->renewals[i];
        if (renewals->batch.count > 0 && renewals->batch.state == TN_BATCH_GATHERS) {
            tn_time due = tn__batches_due(&registry->batches, &renewals->batch);
            tn__world_plan(registry->world, &renewals->program.timer,
                           tn__larger(due, registry->world->now + 1), send_batch, renewals, 0);
        }
    }
}

static void end_renewal(void *context, uint64_t goes_singly)
{
    struct tn__registry_service *service = context;
    if (goes_singly != 0) {
        tn__registry_service_renew_singly(service);
    } else {
        service->program.done(&service->program, service->program.response);
    }
}

/* `batched` has left its batch. `response` is NULL after a failure. */
static void deliver(const struct tn__registry_program *of_batch, struct tn__batched *batched,
                    const void *response, bool goes_singly)
{
    struct tn__registry_program *program = &service_of(batched)->program;
    struct tn__world *world = program->registry->world;
    program->sent_at = of_batch->sent_at;
    program->answer = of_batch->answer;
    program->response = response;
    tn__world_plan(world, &program->timer, world->now, end_renewal, program, goes_singly);
}

static void end_rest(struct tn__registry_renewals *renewals)
{
    struct tn__registry *registry = renewals->program.registry;
    const struct tn__sim_answer *answer = &renewals->program.answer;
    const struct tn__batch_end end = {
        .status = answer->fields.status,
        .is_refusal = answer->result == TN_OK && tn__answer_is_refusal(&answer->fields),
        .verdict = tn__answer_verdict_of(answer->result, &answer->fields),
        .reason = tn__answer_reason_of(&answer->fields)};
    enum tn__batch_rest rest =
        tn__batches_judge(&registry->batches, &renewals->batch, end, registry->world->now);
    for (struct tn__batched *batched; (batched = tn__batch_next(&renewals->batch, nullptr));) {
        tn__batch_leave(batched);
        deliver(&renewals->program, batched, nullptr, rest == TN_BATCH_GOES_SINGLY);
    }
}

static void take_parcel(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__registry_renewals *renewals = context;
    struct tn__registry_program *program = &renewals->program;
    if (program->loses_answer) {
        return;
    }
    program->answer = tn__sim_answer_of(parcel);
    if (parcel->kind == TN_PARCEL_MESSAGE) {
        const struct tn__etcd_lease_keep_alive_response *response = parcel->message;
        struct tn__batched *batched = tn__batch_take(
            &renewals->batch, (struct tn__renewal_id){.low = (uint64_t)response->id});
        if (batched != nullptr) {
            deliver(program, batched, response, false);
        }
    } else {
        end_rest(renewals);
    }
    settle(renewals);
}

static void send_batch(void *context, uint64_t)
{
    struct tn__registry_renewals *renewals = context;
    struct tn__registry *registry = renewals->program.registry;
    renewals->batch.state = TN_BATCH_SENT;
    renewals->program.endpoint = renewals->batch.lane.endpoint;
    registry->counts.of[TN_REGISTRY_BATCHED] += renewals->batch.count > 1;
    tn__registry_open_call(&renewals->program, "Lease/LeaseKeepAlive", take_parcel);
    for (uint32_t i = 0; i < TN_REGISTRY_SERVICES; i++) {
        const struct tn__registry_service *service = &registry->services[i];
        const struct tn__etcd_lease_keep_alive_request request = {.id = service->put.lease,
                                                                  .describe_keys = true};
        if (service->batched.batch == &renewals->batch) {
            tn__world_stream_send(renewals->program.call, &tn__etcd_lease_keep_alive_request_type,
                                  &request);
        }
    }
    tn__world_stream_close(renewals->program.call);
}

static struct tn__registry_renewals *renewals_of(const struct tn__registry_service *service)
{
    struct tn__registry_renewals *all = service->program.registry->renewals;
    uint32_t index = 0;
    while (index + 1 < TN_REGISTRY_SERVICES && &all[index].batch != service->batched.batch) {
        index++;
    }
    return &all[index];
}

static void expire(void *context, uint64_t)
{
    struct tn__registry_service *service = context;
    struct tn__registry_renewals *renewals = renewals_of(service);
    (void)tn__batch_expire(&service->batched);
    settle(renewals);
    service->program.answer = tn__sim_answer_of(nullptr);
    service->program.done(&service->program, nullptr);
}

void tn__registry_share_renewal(struct tn__registry_service *service)
{
    struct tn__registry_program *program = &service->program;
    struct tn__registry *registry = program->registry;
    const struct tn__renewal_plan plan = {.kind = TN_RENEWAL_OF_LEASE,
                                          .endpoint = program->endpoint,
                                          .id.low = (uint64_t)service->put.lease,
                                          .deadline = program->round.deadline};
    struct tn__renewal_batch *batch = tn__batches_find(&registry->batches, &plan);
    for (uint32_t i = 0; batch == nullptr; i++) {
        tn_assert(i < TN_REGISTRY_SERVICES); /* each batch has another service */
        if (registry->renewals[i].batch.count == 0) {
            registry->renewals[i].program.registry = registry;
            batch = &registry->renewals[i].batch;
            tn__batches_open(&registry->batches, batch, &plan);
        }
    }
    service->batched.plan = plan;
    (void)tn__batch_join(batch, &service->batched, registry->world->now);
    tn__world_plan(registry->world, &program->timer, plan.deadline, expire, service, 0);
    settle(renewals_of(service));
}

void tn__registry_leave_batch(struct tn__registry_service *service)
{
    if (service->batched.batch != nullptr) {
        struct tn__registry_renewals *renewals = renewals_of(service);
        tn__batch_leave(&service->batched);
        settle(renewals);
    }
}
