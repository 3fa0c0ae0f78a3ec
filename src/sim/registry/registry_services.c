/* A simulated service as the host of its registration: see registry.h. Each step has one round over
 * the endpoints. */
#include "sim/registry/registry_internal.h"

static void take_step(struct tn__registry_service *service, enum tn__registration_step step);

static bool lacks_login(const struct tn__registry_service *service)
{
    return service->lacks_login && !service->program.registry->is_resting;
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void send_if_unchanged(struct tn__registry_service *service, struct tn__etcd_request_op op,
                              tn_time deadline)
{
    struct tn__etcd_compare unchanged = {.result = TN_ETCD_EQUAL,
                                         .target = TN_ETCD_COMPARE_MOD,
                                         .key = service->put.key,
                                         .which = 4 + TN_ETCD_COMPARE_MOD,
                                         .mod_revision = service->decisions.revision};
    const struct tn__etcd_txn_request txn = {.compare = {&unchanged, 1}, .success = {&op, 1}};
    tn__registry_call(&service->program, "KV/Txn", &txn, deadline);
}

static void deny_step(void *context, uint64_t)
{
    struct tn__registry_service *service = context;
    struct tn__registry *registry = service->program.registry;
    registry->counts.of[TN_REGISTRY_DENIED]++;
    take_step(service, tn__registration_report(&service->decisions, TN_REGISTRATION_GOT_DENIAL,
                                               registry->world->now));
}

void tn__registry_service_renew_singly(struct tn__registry_service *service)
{
    const struct tn__etcd_lease_keep_alive_request request = {
        .id = service->put.lease,
        .describe_keys = (service->put.lease & TN_REGISTRY_DESCRIBED) != 0};
    tn__registry_call(&service->program, "Lease/LeaseKeepAlive", &request,
                      service->program.round.deadline);
}

/* The first put is not repeated, so it gets all of the round's time. */
static void send_step(struct tn__registry_service *service)
{
    struct tn__registry_program *program = &service->program;
    program->endpoint = program->round.choice.current;
    tn_time deadline = program->round.deadline;
    int64_t lease = service->put.lease;
    int64_t seconds = (int64_t)(service->decisions.ttl_ns / TN_SECOND);
    struct tn__etcd_delete_range_request deletion = {.key = service->put.key};
    switch (service->step) {
    case TN_REGISTRATION_DO_GRANT:
        tn__registry_call(program, "Lease/LeaseGrant",
                          &(struct tn__etcd_lease_grant_request){.ttl = seconds, .id = lease},
                          deadline);
        break;
    case TN_REGISTRATION_DO_PUT:
        tn__registry_call(program, "KV/Put", &service->put, program->round.plan.end);
        break;
    case TN_REGISTRATION_DO_RENEW:
        if ((lease & TN_REGISTRY_DESCRIBED) != 0 &&
            tn__batches_accept(&program->registry->batches, TN_RENEWAL_OF_LEASE,
                               program->registry->world->now)) {
            tn__registry_share_renewal(service);
        } else {
            tn__registry_service_renew_singly(service);
        }
        break;
    case TN_REGISTRATION_DO_READ:
        tn__registry_call(program, "KV/Range",
                          &(struct tn__etcd_range_request){.key = service->put.key}, deadline);
        break;
    case TN_REGISTRATION_DO_WRITE:
        send_if_unchanged(
            service, (struct tn__etcd_request_op){TN_ETCD_OP_PUT, .request_put = &service->put},
            deadline);
        break;
    case TN_REGISTRATION_DO_DELETE:
        send_if_unchanged(service,
                          (struct tn__etcd_request_op){TN_ETCD_OP_DELETE_RANGE,
                                                       .request_delete_range = &deletion},
                          deadline);
        break;
    default:
        tn__registry_call(program, "Lease/LeaseRevoke",
                          &(struct tn__etcd_lease_revoke_request){lease}, deadline);
        break;
    }
}

/* ---- Answers --------------------------------------------------------------------------------- */

static enum tn__registration_outcome decode_read(struct tn__registry_service *service,
                                                 const struct tn__etcd_range_response *range)
{
    const struct tn__etcd_pair *pair = range->kvs.count > 0 ? range->kvs.at : NULL;
    tn__registration_note_revision(&service->decisions, pair != NULL ? pair->mod_revision : 0);
    if (pair == NULL || pair->lease != service->put.lease) {
        return pair == NULL       ? TN_REGISTRATION_GOT_MISSING
               : pair->lease == 0 ? TN_REGISTRATION_GOT_UNLEASED
                                  : tn__registration_find_other(&service->decisions, pair->lease);
    }
    return tn__span_compare(pair->value, service->put.value) == 0 ? TN_REGISTRATION_GOT_SAME
                                                                  : TN_REGISTRATION_GOT_OTHER_VALUE;
}

static enum tn__registration_outcome
decode_renewal(struct tn__registry_service *service,
               const struct tn__etcd_lease_keep_alive_response *renewal)
{
    struct tn__lease_keys keys = {0};
    if (renewal->keys != NULL) {
        keys = (struct tn__lease_keys){renewal->keys->count, renewal->keys->mod_revision};
    }
    if (keys.count > 0) {
        tn__batches_prove(&service->program.registry->batches, TN_RENEWAL_OF_LEASE);
    }
    if (renewal->id == service->put.lease) {
        service->covered_until = tn__larger(
            service->covered_until, service->program.sent_at + (tn_time)renewal->ttl * TN_SECOND);
    }
    return renewal->ttl > 0 ? tn__registration_find_renewed(&service->decisions, keys)
                            : TN_REGISTRATION_GOT_NO_LEASE;
}

static enum tn__registration_outcome decode(struct tn__registry_service *service,
                                            const void *response)
{
    const struct tn__sim_answer *answer = &service->program.answer;
    if (response == NULL) {
        return tn__registration_outcome_of(
            answer->result == TN_OK ? tn__answer_error(&answer->fields) : TN_ERROR_TIMEOUT,
            tn__answer_code(&answer->fields));
    }
    const struct tn__etcd_put_response *put = response;
    const struct tn__etcd_txn_response *txn = response;
    switch (service->step) {
    case TN_REGISTRATION_DO_RENEW:
        return decode_renewal(service, response);
    case TN_REGISTRATION_DO_PUT:
        tn__registration_note_revision(&service->decisions, put->header->revision);
        return TN_REGISTRATION_GOT_OK;
    case TN_REGISTRATION_DO_READ:
        return decode_read(service, response);
    case TN_REGISTRATION_DO_WRITE:
    case TN_REGISTRATION_DO_DELETE:
        if (!txn->succeeded) {
            return TN_REGISTRATION_GOT_CONFLICT;
        }
        tn__registration_note_revision(&service->decisions, txn->header->revision);
        return TN_REGISTRATION_GOT_OK;
    default:
        return TN_REGISTRATION_GOT_OK;
    }
}

static void end_request(struct tn__registry_program *program, const void *response)
{
    struct tn__registry_service *service = (struct tn__registry_service *)program;
    const struct tn__world *world = program->registry->world;
    uint64_t *counts = program->registry->counts.of;
    bool was_missing = service->decisions.revision == 0;
    enum tn__registration_outcome outcome = decode(service, response);
    if (tn__registry_go_on(program)) {
        send_step(service);
        return;
    }
    bool is_ok = outcome == TN_REGISTRATION_GOT_OK;
    counts[TN_REGISTRY_KEY_REPAIRED] +=
        is_ok && service->step == TN_REGISTRATION_DO_WRITE && was_missing;
    counts[TN_REGISTRY_LEASE_REGRANTED] +=
        is_ok && service->decisions.state == TN_REGISTRATION_GRANTING;
    counts[TN_REGISTRY_WITHDRAWN] +=
        is_ok && service->decisions.state == TN_REGISTRATION_WITHDRAWING;
    counts[TN_REGISTRY_TAKEN_OVER] += outcome == TN_REGISTRATION_GOT_PREDECESSOR;
    counts[TN_REGISTRY_SUPERSEDED] += outcome == TN_REGISTRATION_GOT_SUCCESSOR;
    if (service->step == TN_REGISTRATION_DO_RENEW && outcome == TN_REGISTRATION_GOT_SAME) {
        counts[TN_REGISTRY_READ_SKIPPED]++;
        counts[TN_REGISTRY_KEPT_WITHOUT_LOGIN] += lacks_login(service);
        tn__registry_judge_skip(service);
    }
    take_step(service, tn__registration_report(&service->decisions, outcome, world->now));
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static void begin_check(void *context, uint64_t)
{
    struct tn__registry_service *service = context;
    service->decisions.phase = service->program.registry->options.phase;
    take_step(service,
              tn__registration_check(&service->decisions, service->program.registry->world->now));
}

static void take_step(struct tn__registry_service *service, enum tn__registration_step step)
{
    struct tn__registry *registry = service->program.registry;
    struct tn__world *world = registry->world;
    service->step = step;
    service->was_active |= service->decisions.active_until != 0;
    tn__registry_judge_service(service);
    registry->counts.of[TN_REGISTRY_CLOSED] += step == TN_REGISTRATION_END_CLOSED;
    if (step == TN_REGISTRATION_DO_WAIT) {
        tn__world_plan(world, &service->program.timer,
                       tn__larger(service->decisions.check_at, world->now), begin_check, service,
                       0);
    } else if (service->decisions.state == TN_REGISTRATION_ENDED) {
        /* The program has exited. */
    } else if (lacks_login(service) && step != TN_REGISTRATION_DO_RENEW) {
        tn__world_plan(world, &service->program.timer, world->now + 2 * registry->options.delay_ns,
                       deny_step, service, 0);
    } else {
        tn__registry_begin_round(
            &service->program,
            (struct tn__round_plan){.is_repeatable = step != TN_REGISTRATION_DO_PUT,
                                    .whole_ns = tn__registration_round_ns(&service->decisions)});
        send_step(service);
    }
}

void tn__registry_service_start(struct tn__registry_service *service)
{
    struct tn__registry *registry = service->program.registry;
    service->program.done = end_request;
    service->program.round.choice = (struct tn__lock_endpoints){
        .count = registry->world->nodes_count,
        .current = (uint32_t)tn__registry_below(registry, registry->world->nodes_count)};
    service->put.lease = (int64_t)(tn__random_next(&registry->random) >> 1 | 1U);
    service->put.value = tn__registry_new_value(registry);
    service->has_lease = service->lacks_login = service->has_key = service->has_value = false;
    service->had_key_at = service->had_value_at = 0;
    service->covered_until = 0;
    service->was_active = false;
    service->displaced = 0;
    tn_time ttl_ns = registry->options.ttl_ns;
    tn_time now = registry->world->now;
    take_step(service, (service->put.lease & TN_REGISTRY_CHECKED) != 0
                           ? tn__registration_start_withdrawn(&service->decisions, ttl_ns, now)
                           : tn__registration_start(&service->decisions, ttl_ns, now));
}

void tn__registry_service_toggle(struct tn__registry_service *service)
{
    tn__registration_offer(&service->decisions, service->decisions.is_withdrawn);
    if (service->step == TN_REGISTRATION_DO_WAIT) {
        take_step(service, service->step);
    }
}

void tn__registry_service_update(struct tn__registry_service *service)
{
    service->put.value = tn__registry_new_value(service->program.registry);
    service->has_value = false;
    service->had_value_at = 0;
    tn__registration_update(&service->decisions);
    if (service->step == TN_REGISTRATION_DO_WAIT) {
        take_step(service, service->step);
    }
}

void tn__registry_service_close(struct tn__registry_service *service)
{
    tn__registry_hang_up(&service->program);
    tn__registry_leave_batch(service);
    service->close_number = service->program.registry->world->streams_count;
    take_step(service, tn__registration_close(&service->decisions));
}

void tn__registry_service_kill(struct tn__registry_service *service)
{
    tn__registry_hang_up(&service->program);
    tn__registry_leave_batch(service);
    service->decisions.state = TN_REGISTRATION_ENDED;
}
