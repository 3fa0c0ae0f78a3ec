/* The requests of jobs at a simulated port of locks, in place of api/v1 and HTTP. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "locks/acquire_gate.h"
#include "sim/jobs/jobs_internal.h"

#define ALIVE_NS (10 * TN_SECOND)
#define PAUSED_POLL_NS (100 * TN_MILLISECOND)
#define CHECK_LABEL "c"

static struct tn__lock_port *port_of(const struct tn__job_request *request)
{
    return &request->job->jobs->locks->ports[request->process];
}

static struct tn__forward_identity identity_of(const struct tn__job *job)
{
    return (struct tn__forward_identity){.client = {(const uint8_t *)&job->name, 1}};
}

static struct tn__job_request *find_request(const struct tn__jobs *jobs, uint64_t cookie)
{
    struct tn__job_request *request = jobs->newest;
    while (request->cookie != cookie) {
        request = request->older;
    }
    return request;
}

static const char *print_id(char text[TN_LOCK_ID_BYTES], struct tn__lock_id id)
{
    (void)snprintf(text, TN_LOCK_ID_BYTES, "%" PRIx64 " %" PRIx64, id.high, id.low);
    return text;
}

struct tn__lock_id tn__job_parse_id(const char *text)
{
    char *rest = NULL;
    uint64_t high = strtoull(text, &rest, 16);
    return (struct tn__lock_id){high, strtoull(rest, NULL, 16)};
}

/* ---- Answers --------------------------------------------------------------------------------- */

static void reply_last(struct tn__job_request *request, struct tn__lock_event event)
{
    request->has_ended = true;
    request->lock = (struct tn__lock_id){0};
    tn__job_reply(request, event);
}

static void reply_kind(struct tn__job_request *request, enum tn__lock_event_kind kind)
{
    reply_last(request, (struct tn__lock_event){.kind = kind});
}

static enum tn__lock_event_kind kind_of_refusal(uint8_t verdict, bool is_check)
{
    switch (verdict) {
    case TN__CLIENT_HELD:
        return TN_LOCK_GOT_HELD;
    case TN__CLIENT_TIMEOUT:
        return is_check ? TN_LOCK_GOT_UNAVAILABLE : TN_LOCK_GOT_WAIT_OVER;
    case TN__CLIENT_UNDECIDED:
        return is_check ? TN_LOCK_GOT_UNAVAILABLE : TN_LOCK_GOT_REFUSED;
    case TN__CLIENT_NO_HOLDING:
        return TN_LOCK_GOT_NOT_FOUND;
    case TN__CLIENT_ENDING:
        return TN_LOCK_GOT_ENDING;
    default:
        return TN_LOCK_GOT_UNAVAILABLE;
    }
}

static void answer_request(struct tn__job_request *request, const struct tn__client_answer *answer)
{
    static const enum tn__lock_event_kind in_session[] = {
        [TN__CLIENT_GRANTED] = TN_LOCK_GOT_GRANTED,
        [TN__CLIENT_LEAVING] = TN_LOCK_GOT_ENDING,
        [TN__CLIENT_LOST] = TN_LOCK_GOT_LOST,
        [TN__CLIENT_RELEASED] = TN_LOCK_GOT_LOST,
    };
    enum tn__lock_operation operation = request->action.operation;
    bool is_session = operation == TN_LOCK_OP_OPEN_SESSION;
    char id[TN_LOCK_ID_BYTES];
    struct tn__lock_event event = {
        .kind = TN_LOCK_GOT_OK,
        .is_owner_silent = answer->verdict == TN__CLIENT_UNREACHABLE,
        .id = print_id(id, answer->lock),
        .token = answer->token,
        .valid_ns = answer->valid_ns,
        .ttl_ns = answer->ttl_ns,
        .is_adoptable = answer->is_adoptable,
        .successor = port_of(request)->successor,
        .why = answer->kind == TN__CLIENT_RELEASED    ? TN_LOCK_WHY_UNLOCKED
               : answer->verdict == TN__CLIENT_FORCED ? TN_LOCK_WHY_FORCED
                                                      : TN_LOCK_WHY_EXPIRED,
    };
    if (answer->kind == TN__CLIENT_FAILED || (!is_session && answer->verdict != TN__CLIENT_OK)) {
        event.kind = kind_of_refusal(answer->verdict, operation == TN_LOCK_OP_CHECK_ACQUIRE);
    } else if (is_session) {
        event.kind =
            answer->verdict == TN__CLIENT_MOVED ? TN_LOCK_GOT_MOVED : in_session[answer->kind];
    }
    if (!is_session) {
        reply_last(request, event);
        return;
    }
    request->lock = answer->lock; /* it may be one that another member has */
    tn__job_reply(request, event);
    if (event.kind != TN_LOCK_GOT_GRANTED && event.kind != TN_LOCK_GOT_ENDING) {
        reply_kind(request, TN_LOCK_GOT_END);
    }
}

static void answer_check(struct tn__job_request *request, enum tn__client_verdict verdict)
{
    bool is_known = verdict == TN__CLIENT_OK || verdict == TN__CLIENT_HELD;
    reply_last(request,
               (struct tn__lock_event){.kind = is_known ? TN_LOCK_GOT_OK : TN_LOCK_GOT_UNAVAILABLE,
                                       .is_in_use = verdict == TN__CLIENT_HELD,
                                       .is_impossible = verdict == TN__CLIENT_UNCHECKED});
}

static void take_answer(void *jobs, const struct tn__forward_caller *caller,
                        const struct tn__client_answer *answer)
{
    struct tn__job_request *request = find_request(jobs, caller->cookie);
    enum tn__lock_operation operation = request->action.operation;
    if (request->has_ended || !tn__lock_same_slot(request->lock, caller->lock)) {
        return;
    }
    if (operation == TN_LOCK_OP_CHECK_QUERY || operation == TN_LOCK_OP_CHECK_STALL) {
        answer_check(request, answer->verdict);
    } else {
        answer_request(request, answer);
    }
}

static bool identify(void *jobs, uint64_t cookie, struct tn__forward_identity *identity)
{
    const struct tn__job_request *request = find_request(jobs, cookie);
    *identity = identity_of(request->job);
    return !request->has_ended;
}

/* After a crash the connections are reset. After a loss of power they are silent. */
static void end_connections(void *context, uint32_t process)
{
    struct tn__jobs *jobs = context;
    bool is_silent = tn__jobs_below(jobs, 4) == 0;
    for (struct tn__job_request *request = jobs->newest; request != NULL;
         request = request->older) {
        if (request->process == process && request->call == NULL && !request->has_ended) {
            request->has_ended = true;
            if (!is_silent) {
                reply_kind(request, TN_LOCK_GOT_CLOSED);
            }
        }
    }
}

struct tn__lock_guests tn__job_port_guests(struct tn__jobs *jobs)
{
    return (struct tn__lock_guests){jobs, take_answer, identify, end_connections};
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void send_alive(void *context, uint64_t unused)
{
    (void)unused;
    struct tn__job_request *request = context;
    struct tn__world *world = request->job->jobs->world;
    if (request->has_ended || request->is_closed) {
        return;
    }
    if (tn__lock_port_serves(port_of(request))) {
        tn__job_reply(request, (struct tn__lock_event){.kind = TN_LOCK_GOT_ALIVE});
    }
    tn__world_wake(world, world->now + ALIVE_NS, send_alive, request, 0);
}

static struct tn_lease_view view_at(const struct tn__world *world, uint32_t process)
{
    struct tn_lease_view view;
    bool is_known = tn__world_view(world, process, 0, TN_JOBS_LOCK, 1, &view);
    return is_known ? view : (struct tn_lease_view){0};
}

/* In a world without a cluster log, only the lease machine has the voters. */
static bool refuses_acquire(const struct tn__job_request *request)
{
    const struct tn__world *world = request->job->jobs->world;
    const struct tn__world_process *process = &world->processes[request->process];
    struct tn__roster roster = process->replica->members.roster;
    if (world->options.changes == 0) {
        struct tn_lease_status status;
        tn_lease_status(process->lease, tn__world_local(world, request->process), &status);
        roster =
            (struct tn__roster){.version = 1, .voters = status.voters, .followers = ~status.voters};
    }
    const struct tn__acquire_gate gate = {
        .roster = &roster,
        .self = process->member,
        .connected = 1U << process->member | process->replica->frames.connected[TN_CHANNEL_CONTROL],
        .has_left = process->greeting.removed};
    return tn__acquire_gate_decide(&gate, request->action.id[0] != '\0') != TN_ACQUIRE_ADMITTED;
}

static void acquire(struct tn__job_request *request)
{
    struct tn__jobs *jobs = request->job->jobs;
    struct tn__lock_port *port = port_of(request);
    bool is_check = request->action.operation == TN_LOCK_OP_CHECK_ACQUIRE;
    bool adopts = request->action.id[0] != '\0';
    const struct tn__lock_id fresh = {.high = tn__random_next(&jobs->random)};
    const struct tn__client_acquire call = {
        .cookie = request->cookie,
        .now = tn__lock_port_now(port),
        .wait_ns = request->action.wait_ns,
        .ttl_ns = is_check ? TN_KIND_TTL_NS : 0,
        .secret = adopts ? tn__job_parse_id(request->action.id) : fresh,
        .adopts = adopts,
        .client = tn__lock_client_key(request->job->name),
        .request = request->request_id,
        .name_bytes = 1,
        .label_bytes = is_check,
        .client_bytes = 1,
        .request_bytes = sizeof(request->request_id),
        .name = TN_JOBS_LOCK,
        .label = CHECK_LABEL,
        .address = "",
        .client_name = &request->job->name,
        .request_text = (const char *)&request->request_id,
    };
    struct tn__client_place place;
    struct tn__client_answer refused;
    struct tn__lease_clients_output output;
    char id[TN_LOCK_ID_BYTES];
    tn__lease_clients_use_time(port->queue, 0,
                               jobs->world->processes[request->process].replica->lease_ns[0]);
    if (tn__lease_clients_acquire(port->queue, &call, &place, &refused, &output) != TN__CLIENT_OK) {
        reply_kind(request, kind_of_refusal(refused.verdict, is_check));
        tn__lock_port_carry_out(port, &output);
        return;
    }
    request->lock = place.lock;
    if (!is_check) {
        tn__job_reply(request, (struct tn__lock_event){.kind = TN_LOCK_GOT_OK});
        tn__job_reply(request, (struct tn__lock_event){
                                   .kind = TN_LOCK_GOT_QUEUED,
                                   .id = print_id(id, place.lock),
                                   .valid_ns = view_at(jobs->world, request->process).remaining});
        tn__world_wake(jobs->world, jobs->world->now + ALIVE_NS, send_alive, request, 0);
    }
    tn__forward_acquired(port->forward, place.lock, call.client, call.now);
    tn__lock_port_carry_out(port, &output);
}

static void call_by_id(struct tn__job_request *request, enum tn__forward_operation operation)
{
    struct tn__lock_port *port = port_of(request);
    struct tn__lock_id lock = tn__job_parse_id(request->action.id);
    uint64_t key = tn__lock_client_key(request->job->name);
    tn_time now = tn__lock_port_now(port);
    bool has_name = request->action.names_lock;
    if (has_name || tn__lock_is_foreign(port->queue, lock)) {
        const struct tn__forward_request forwarded = {
            .operation = (uint8_t)(has_name ? TN_FORWARD_RELEASE_ALL : operation),
            .lock = lock,
            .name = {(const uint8_t *)TN_JOBS_LOCK, has_name}};
        const struct tn__forward_caller caller = {.cookie = request->cookie};
        tn__forward_submit(port->forward, &forwarded, &caller, now);
        tn__lock_port_plan_timer(port);
        return;
    }
    struct tn__lease_clients_output output = {0};
    struct tn__client_answer answer = {0};
    enum tn__client_verdict verdict =
        operation == TN_FORWARD_RELEASE
            ? tn__lease_clients_release(port->queue, lock, key, now, &output)
            : tn__lease_clients_renew(port->queue, lock, key, 0, now, &answer);
    answer.verdict = (uint8_t)verdict;
    answer_request(request, &answer);
    tn__lock_port_carry_out(port, &output);
}

static void ask_members(struct tn__job_request *request, enum tn__forward_operation operation)
{
    struct tn__lock_port *port = port_of(request);
    const struct tn__forward_caller caller = {.cookie = request->cookie};
    if (!tn__forward_can_check(port->forward) || request->job->plan.is_former) {
        reply_kind(request,
                   operation == TN_FORWARD_QUERY ? TN_LOCK_GOT_REFUSED : TN_LOCK_GOT_UNAVAILABLE);
    } else if (!tn__forward_check_name(port->forward, operation, tn__span_of(TN_JOBS_LOCK), &caller,
                                       tn__lock_port_now(port))) {
        reply_kind(request, TN_LOCK_GOT_UNAVAILABLE);
    }
    tn__lock_port_plan_timer(port);
}

/* The holder, as the running members would report it. */
static struct tn__lock_event find_holder(const struct tn__jobs *jobs)
{
    for (uint32_t i = 0; i < jobs->world->nodes_count; i++) {
        const struct tn__lock_port *port = &jobs->locks->ports[i];
        struct tn__lease_clients_view view = {0};
        if (tn__lock_port_serves(port)) {
            tn__lease_clients_who(port->queue, 0, TN_JOBS_LOCK, 1, tn__lock_port_now(port), &view);
        }
        if (view.held) {
            return (struct tn__lock_event){.kind = TN_LOCK_GOT_OK,
                                           .token = view_at(jobs->world, i).token,
                                           .is_check = view.label_bytes != 0};
        }
    }
    return (struct tn__lock_event){.kind = TN_LOCK_GOT_OK};
}

/* Probes and other requests that change nothing. */
static void report(struct tn__job_request *request)
{
    const struct tn__world *world = request->job->jobs->world;
    const struct tn__world_process *process = &world->processes[request->process];
    enum tn__lock_operation operation = request->action.operation;
    struct tn_lease_status status;
    tn_lease_status(process->lease, tn__world_local(world, request->process), &status);
    tn_member_set self = 1U << status.self;
    tn_member_set reached = self | process->replica->frames.connected[TN_CHANNEL_CONTROL];
    bool has_majority =
        2 * __builtin_popcount(reached & status.voters) > __builtin_popcount(status.voters);
    const struct tn__job *outer = operation == TN_LOCK_OP_STATUS ? request->job->plan.outer : NULL;
    bool votes = (status.voters & self) != 0;
    bool passes = operation == TN_LOCK_OP_VOTES ? votes
                  : operation == TN_LOCK_OP_SERVES
                      ? votes && has_majority
                      : has_majority || operation > TN_LOCK_OP_CAN_GRANT;
    const struct tn__lock_event event = {
        .kind = passes ? TN_LOCK_GOT_OK : TN_LOCK_GOT_UNAVAILABLE,

        .is_impossible = tn__world_local(world, request->process) < status.restart_wait_end,
        .drift_ppm = world->options.lease.drift_ppm,
        .is_in_use = operation == TN_LOCK_OP_WHO && view_at(world, request->process).node != 0,
        .is_outer = outer != NULL,
        .outer_lease = outer != NULL && !request->job->plan.is_former ? outer->client.lease : 0,
        .is_tenured = true};
    reply_last(request, event);
}

/* True: the port takes the request now. A paused one takes it later. */
static bool reaches_port(struct tn__job_request *request, tn__happening *again)
{
    struct tn__world *world = request->job->jobs->world;
    if (request->has_ended) {
        return false;
    }
    if (port_of(request)->queue == NULL) {
        reply_kind(request, TN_LOCK_GOT_UNREACHABLE);
    } else if (!tn__lock_port_serves(port_of(request))) {
        tn__world_wake_uncounted(world, world->now + PAUSED_POLL_NS, again, request, 0);
    }
    return tn__lock_port_serves(port_of(request));
}

void tn__job_port_serve(void *context, uint64_t unused)
{
    (void)unused;
    struct tn__job_request *request = context;
    if (!reaches_port(request, tn__job_port_serve)) {
        return;
    }
    if (request->is_connecting) {
        tn__job_reply(request, (struct tn__lock_event){.kind = TN_LOCK_GOT_OK});
        return;
    }
    if (tn__world_is_witness(request->job->jobs->world, request->process)) {
        reply_last(request,
                   (struct tn__lock_event){.kind = TN_LOCK_GOT_UNREACHABLE, .is_witness = true});
        return;
    }
    switch (request->action.operation) {
    case TN_LOCK_OP_OPEN_SESSION:
    case TN_LOCK_OP_CHECK_ACQUIRE:
        if (refuses_acquire(request)) {
            reply_kind(request, TN_LOCK_GOT_UNAVAILABLE);
        } else {
            acquire(request);
        }
        break;
    case TN_LOCK_OP_CHECK_QUERY:
        ask_members(request, TN_FORWARD_QUERY);
        break;
    case TN_LOCK_OP_CHECK_STALL:
        ask_members(request, TN_FORWARD_STALL);
        break;
    case TN_LOCK_OP_CHECK_HOLDER:
        reply_last(request, find_holder(request->job->jobs));
        break;
    case TN_LOCK_OP_RENEW:
        call_by_id(request, TN_FORWARD_RENEW);
        break;
    case TN_LOCK_OP_RELEASE:
    case TN_LOCK_OP_CHECK_RELEASE:
        call_by_id(request, TN_FORWARD_RELEASE);
        break;
    default:
        report(request);
        break;
    }
}

void tn__job_port_hang_up(void *context, uint64_t unused)
{
    (void)unused;
    struct tn__job_request *request = context;
    struct tn__lock_port *port = port_of(request);
    if (!reaches_port(request, tn__job_port_hang_up)) {
        return;
    }
    request->has_ended = true;
    if (tn__lock_is_foreign(port->queue, request->lock)) {
        const struct tn__forward_caller caller = {.cookie = request->cookie, .lock = request->lock};
        const struct tn__forward_identity identity = identity_of(request->job);
        tn__forward_gone(port->forward, &caller, &identity);
    } else if (!tn__lock_is_none(request->lock)) {
        struct tn__lease_clients_output output;
        tn__lease_clients_gone(port->queue, request->lock, tn__lock_client_key(request->job->name),
                               tn__lock_port_now(port), &output);
        tn__lock_port_carry_out(port, &output);
    }
}
