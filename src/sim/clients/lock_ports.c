/* The client port of a simulated process, as far as locks need it: the real queue of clients and
 * the real forwarding, whose notes travel as frames.
 *
 * What the queue wants from the lease machine happens at the same instant, when the turn in
 * progress has ended. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "locks/durable_queue.h"
#include "service/etcd_stall.h"
#include "sim/world/world_service.h"
#include "replica/peers/replica_relay.h"
#include "sim/clients/lock_clients_internal.h"

#define PLACES 32U  /* of clients at one node */
#define ENTRIES 32U /* of operations that it has passed on */

static tn__happening fire_timer, take_gift, run_request;

static struct tn__world_process *process_of(const struct tn__lock_port *port)
{
    return &port->clients->world->processes[port->process];
}

static bool is_of_guest(uint64_t cookie)
{
    return cookie / TN_LOCK_GUEST_COOKIE == 1;
}

bool tn__lock_port_serves(const struct tn__lock_port *port)
{
    return port->queue != NULL && !process_of(port)->is_paused;
}

tn_time tn__lock_port_now(const struct tn__lock_port *port)
{
    return tn__world_local(port->clients->world, port->process);
}

/* ---- The queue ------------------------------------------------------------------------------- */

void tn__lock_port_plan_timer(struct tn__lock_port *port)
{
    struct tn__world *world = port->clients->world;
    tn_time due = TN_TIME_NEVER;
    if (port->queue != NULL) {
        tn__forward_check(port->forward);
        due = tn__smaller(tn__lease_clients_deadline(port->queue),
                          tn__forward_deadline(port->forward));
    }
    tn_time at = due == TN_TIME_NEVER ? due : tn__world_real(world, port->process, due) + 1;
    tn__world_plan(world, &port->timer, at, fire_timer, port, 0);
}

/* While faults are injected, a gift may take up to a lease time. */
static void send_gift(struct tn__lock_port *port, const struct tn__moved_lock *lock)
{
    struct tn__lock_clients *clients = port->clients;
    struct tn__world *world = clients->world;
    uint32_t number = clients->gifts_count++ % TN_LOCK_GIFTS_KEPT;
    const struct tn__world_process *giver = process_of(port);
    struct tn_lease_status status;
    tn_lease_status(giver->lease, 0, &status);
    bool is_connected = (giver->greeted >> port->successor & 1U) != 0;
    clients->gifts[number] = (struct tn__lock_gift){
        .lock = *lock,
        .to = port->successor,
        .from = giver->id,
        .to_word = is_connected ? world->processes[port->successor].restart_word : 0,
        .header = {.kind = TN_EVENT_FRAME,
                   .from = giver->member,
                   .restart_word = giver->restart_word,
                   .counter = status.counter}};
    tn_time late = tn__lock_below(clients, world->options.lease.tables[0].proposer_ns);
    late /= clients->is_stopped ? 1000 : 1 + tn__lock_below(clients, 1000);
    tn__world_wake(world, world->now + late, take_gift, clients, number);
}

void tn__lock_port_carry_out(struct tn__lock_port *port,
                             const struct tn__lease_clients_output *output)
{
    struct tn__lock_clients *clients = port->clients;
    tn_time now = tn__lock_port_now(port);
    tn__lease_clients_check(port->queue, now);
    for (uint32_t i = 0; i < output->answers_count; i++) {
        const struct tn__client_answer *answer = &output->answers[i];
        if (answer->kind == TN__CLIENT_GRANTED) {
            tn__lock_judge_grant(clients, port->process, answer);
        } else if (answer->kind == TN__CLIENT_RELEASED) {
            clients->releases[clients->releases_count++ % TN_LOCK_RELEASES_KEPT] = answer->lock;
        }
        tn__lock_judge_event(port, answer, false);
        if (tn__forward_takes_answer(port->forward, answer, (struct tn__span){0}, now)) {
            continue;
        }
        if (is_of_guest(answer->cookie)) {
            const struct tn__forward_caller caller = {.cookie = answer->cookie,
                                                      .lock = answer->lock};
            clients->guests.answered(clients->guests.context, &caller, answer);
        } else if (answer->cookie / TN_LOCK_STRAY_COOKIE == 1) {
            tn__lock_take_stray_answer(clients, answer);
        } else {
            tn__lock_take_answer(clients, answer, 1);
        }
    }
    for (uint32_t i = 0; i < output->requests_count; i++) {
        uint32_t place = port->count++ % TN_LOCK_REQUESTS_KEPT;
        port->requests[place] = output->requests[i];
        tn__world_wake(clients->world, clients->world->now, run_request, port, place);
    }
    if (output->moved_to != 0) {
        send_gift(port, &output->moved);
    }
    tn__lock_port_plan_timer(port);
}

static void run_request(void *context, uint64_t place)
{
    const struct tn__lock_port *port = context;
    if (port->queue != NULL) {
        const struct tn_request request = port->requests[place];
        tn__world_request(port->clients->world, port->process, &request);
    }
}

static void fire_timer(void *context, uint64_t unused)
{
    (void)unused;
    struct tn__lock_port *port = context;
    if (tn__lock_port_serves(port)) {
        struct tn__lease_clients_output output;
        tn__forward_timer(port->forward, tn__lock_port_now(port));
        tn__lease_clients_timer(port->queue, tn__lock_port_now(port), &output);
        tn__lock_port_carry_out(port, &output);
    }
}

/* ---- Locks that move ------------------------------------------------------------------------- */

void tn__lock_port_give(struct tn__lock_port *port, uint32_t successor, bool returns)
{
    tn_node_id id = port->clients->world->processes[successor].id;
    uint32_t cursor = 0;
    struct tn__lease_clients_output output;
    port->successor = successor;
    while (successor != port->process && id != 0 &&
           tn__lease_clients_give(port->queue, id, returns, &cursor, tn__lock_port_now(port),
                                  &output)) {
        tn__lock_port_carry_out(port, &output);
    }
}

static struct tn__client_keys keys_of(struct tn__span client, struct tn__span request_id)
{
    struct tn__client_keys keys = {.client = tn__lock_client_key((char)client.at[0])};
    if (request_id.count > 0) {
        memcpy(&keys.request, request_id.at, sizeof(keys.request));
    }
    return keys;
}

/* H4: the heir's ballots must be above the giver's counter. */
static void take_gift_header(struct tn__world_process *process, const struct tn__lock_gift *gift)
{
    struct tn_event event = gift->header;
    event.now = tn__sim_now(process);
    event.random = tn__sim_random(process);
    tn__replica_lease(process->replica, &event);
    tn__sim_turn_end(process);
}

static void take_gift(void *context, uint64_t which)
{
    struct tn__lock_clients *clients = context;
    tn_time early = clients->options.granularity;
    const struct tn__lock_gift *gift = &clients->gifts[which];
    struct tn__lock_port *port = &clients->ports[gift->to];
    const struct tn__moved_lock *lock = &gift->lock;
    if (tn__lock_port_serves(port) && gift->to_word == process_of(port)->restart_word) {
        take_gift_header(process_of(port), gift);
    }
    if (!tn__lock_port_serves(port) || tn__world_is_witness(clients->world, gift->to)) {
        return;
    }
    struct tn__client_keys keys =
        keys_of((struct tn__span){(const uint8_t *)lock->client, lock->client_bytes},
                (struct tn__span){(const uint8_t *)lock->request, lock->request_bytes});
    keys.secret = (struct tn__lock_id){tn__random_next(&clients->random), 0};
    if (keys.client <= TN_LOCK_CLIENTS_MAX) { /* its time is read from one coarse clock more */
        tn_time *until = &clients->clients[keys.client - 1].until;
        *until -= early < *until ? early : *until;
    }
    struct tn__lease_clients_output output;
    tn__lease_clients_use_time(port->queue, 0, process_of(port)->replica->lease_ns[0]);
    (void)tn__lease_clients_take(port->queue, lock, &keys, gift->from, tn__lock_port_now(port),
                                 &output);
    tn__lock_port_carry_out(port, &output);
}

/* ---- The host of forwarding ------------------------------------------------------------------ */

static struct tn__forward_cluster get_cluster(void *context)
{
    const struct tn__world_process *process = process_of(context);
    return (struct tn__forward_cluster){.roster = &process->greeting.hello.members,
                                        .connected =
                                            process->replica->frames.connected[TN_CHANNEL_CONTROL],
                                        .level = tn__replica_level(process->replica),
                                        .relayed = tn__replica_relayed(process->replica)};
}

static void end_dying_turn(void *context, uint64_t unused)
{
    (void)unused;
    struct tn__world_process *process = context;
    if (process->is_dying && tn__world_runs(process->world, process->index)) {
        tn__sim_turn_end(process);
    }
}

/* An armed crash may strike at this effect, outside a turn of the replica. */
static void send_note(void *context, tn_node_id to, struct tn__span note)
{
    struct tn__world_process *process = process_of(context);
    tn__replica_route_note(process->replica, to, note);
    if (process->is_dying) {
        tn__world_wake(process->world, process->world->now, end_dying_turn, process, 0);
    }
}

static void carry_out(void *context, const struct tn__lease_clients_output *output)
{
    tn__lock_port_carry_out(context, output);
}

struct tn__forward_identity tn__lock_identity(const struct tn__hostile_client *client)
{
    return (struct tn__forward_identity){.client = {(const uint8_t *)&client->own_name, 1},
                                         .is_certified = (client->own_name - 'A') % 2 != 0};
}

/* A connection that its client has left without closing it stays open at the member. */
static bool identify(void *context, const struct tn__forward_caller *caller,
                     struct tn__forward_identity *identity)
{
    const struct tn__lock_port *port = context;
    if (is_of_guest(caller->cookie)) {
        const struct tn__lock_guests *guests = &port->clients->guests;
        return guests->identify(guests->context, caller->cookie, identity);
    }
    bool is_acquire = !tn__lock_is_none(caller->lock);
    const struct tn__hostile_client *client =
        &port->clients->clients[is_acquire ? caller->cookie % TN_LOCK_CLIENTS_MAX : caller->item];
    *identity = tn__lock_identity(client);
    return !is_acquire || caller->cookie != client->closed;
}

static void finish(void *context, const struct tn__forward_caller *caller,
                   const struct tn__forward_outcome *outcome)
{
    struct tn__lock_clients *clients = ((const struct tn__lock_port *)context)->clients;
    const struct tn__hostile_client *client =
        &clients->clients[caller->cookie % TN_LOCK_CLIENTS_MAX];
    tn__lock_judge_event(context, &outcome->answer, true);
    if (is_of_guest(caller->cookie)) {
        clients->guests.answered(clients->guests.context, caller, &outcome->answer);
    } else if (tn__lock_is_none(caller->lock)) {
        tn__lock_take_outcome(clients, caller->cookie, &outcome->answer, 2);
    } else if (tn__lock_equal(client->lock, caller->lock)) {
        tn__lock_take_answer(clients, &outcome->answer, 2);
    }
}

static struct tn__client_keys get_keys(void *context, const struct tn__forward_request *request)
{
    (void)context;
    return keys_of(request->identity.client, request->request_id);
}

static enum tn__client_verdict admit(void *context, const struct tn__forward_request *request,
                                     struct tn__span name)
{
    (void)context, (void)request, (void)name;
    return TN__CLIENT_OK;
}

static void operate(void *context, const struct tn__forward_request *request,
                    struct tn__forward_reply *reply)
{
    struct tn__lock_port *port = context;
    struct tn__lease_clients_output output;
    port->clients->forced_count++;
    port->clients->forced_at[request->name.at[0] - 'x'] = port->clients->world->now;
    tn__lock_judge_end(port->clients, port->process, request->connection);
    reply->verdict = (uint8_t)tn__lease_clients_hand_over(
        port->queue, 0, (const char *)request->name.at, (uint32_t)request->name.count, 0,
        tn__lock_port_now(port), &reply->remaining_ns, &output);
    tn__lock_port_carry_out(port, &output);
}

/* Simulated locks have short names. */
static void reveal_name(void *context, tn_node_id to, struct tn__span name)
{
    (void)context, (void)to, (void)name;
}

static bool is_stalled(void *context, struct tn__span name)
{
    const struct tn__lock_port *port = context;
    const struct tn__world *world = port->clients->world;
    struct tn__world_service *host = tn__world_service(world, port->process);
    if (host == NULL || tn__world_is_witness(world, port->process)) {
        return true;
    }
    tn__sim_service_wake(host, world->now);
    bool is = tn__service_is_stalled(&host->service, name, tn__durable_is_lock_key,
                                     tn__lock_port_now(port));
    tn__sim_service_turned(host, 1);
    return is;
}

static void on_keys_read(const struct tn__key_read *read, enum tn__etcd_error denial, bool has_key)
{
    const struct tn__lock_port *port = read->context;
    if (port->queue != NULL) {
        tn__forward_keys_read(port->forward, read->origin, read->number, read->sent,
                              denial != TN_ETCD_ERROR_NONE ? TN__CLIENT_FORBIDDEN
                              : has_key                    ? TN__CLIENT_HELD
                                                           : TN__CLIENT_OK);
    }
}

static void read_keys(void *context, tn_node_id origin, const struct tn__forward_request *request)
{
    const struct tn__lock_port *port = context;
    const struct tn__world *world = port->clients->world;
    struct tn__world_service *host = tn__world_service(world, port->process);
    const struct tn__key_read read = {.name = request->name,
                                      .filter = tn__durable_is_lock_key,
                                      .done = on_keys_read,
                                      .context = context,
                                      .origin = origin,
                                      .number = request->number,
                                      .sent = request->sent};
    if (host != NULL && !tn__world_is_witness(world, port->process)) {
        tn__sim_service_wake(host, world->now);
        tn__service_read_keys(&host->service, &read, tn__lock_port_now(port));
        tn__sim_service_turned(host, 1);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

void tn__lock_port_open(struct tn__lock_port *port)
{
    struct tn__lock_clients *clients = port->clients;
    const struct tn_lease_options *lease = &clients->world->options.lease;
    const struct tn__lease_clients_options queue = {.clients_max = PLACES,
                                                    .drift_ppm = lease->drift_ppm,
                                                    .tables_count = 1,
                                                    .members_count = 1,
                                                    .member = process_of(port)->id,
                                                    .run = (uint8_t)++port->runs,
                                                    .random = tn__lock_below(clients, UINT64_MAX),
                                                    .proposer_ns = {lease->tables[0].proposer_ns},
                                                    .names_max = {PLACES}};
    tn_assert(port->queue == NULL);
    port->queue = tn__lease_clients_init(tn__world_zeroed(tn__lease_clients_size(&queue)), &queue);
    /* No client asks for reports, or moves a leader. */
    const struct tn__forward_options forward = {.host = {.context = port,
                                                         .cluster = get_cluster,
                                                         .send = send_note,
                                                         .carry_out = carry_out,
                                                         .identify = identify,
                                                         .finish = finish,
                                                         .keys = get_keys,
                                                         .admit = admit,
                                                         .operate = operate,
                                                         .reveal_name = reveal_name,
                                                         .is_stalled = is_stalled,
                                                         .read_keys = read_keys},
                                                .clients = port->queue,
                                                .leases = process_of(port)->lease,
                                                .entries_max = ENTRIES,
                                                .random = tn__lock_below(clients, UINT64_MAX)};
    port->forward = tn__forward_init(tn__world_zeroed(tn__forward_size(ENTRIES)), &forward);
}

void tn__lock_port_close(struct tn__lock_port *port)
{
    if (port->clients->guests.context != NULL) {
        port->clients->guests.closed(port->clients->guests.context, port->process);
    }
    free(port->queue);
    free(port->forward);
    port->queue = NULL;
    port->forward = NULL;
}

static void see_while_open(struct tn__lock_port *port, const struct tn__sight *sight)
{
    struct tn__lock_clients *clients = port->clients;
    if (sight->kind == TN_SIGHT_RESUMED) {
        tn__lock_port_plan_timer(port);
    } else if (sight->kind == TN_SIGHT_TURN_ENDED) {
        const struct tn__world_process *process = &clients->world->processes[sight->process];
        tn__forward_follow_roster(port->forward, &process->greeting.hello.members, sight->local);
    } else if (sight->kind == TN_SIGHT_LOCK_NOTE) {
        if (!tn__forward_receive(port->forward, (tn_node_id)sight->word, *sight->note,
                                 sight->local)) {
            tn__world_object(clients->world, port->process, "wire", "a note of locks is refused");
        }
        tn__lock_port_plan_timer(port);
    } else if (sight->kind == TN_SIGHT_LEASE_EVENT && sight->word == TN_EVENT_CONNECTED) {
        tn__forward_connected(port->forward,
                              clients->world->processes[sight->lease_event->from].id);
    } else if (sight->kind == TN_SIGHT_LEASE) {
        struct tn__lease_clients_output output;
        if (sight->lease->kind == TN_NOTICE_OPENED &&
            sight->lease->name[0] == TN_LOCK_SCRIPTED_NAME && clients->listener.opened != NULL) {
            clients->listener.opened(clients->listener.context);
        }
        uint32_t name = (uint32_t)(sight->lease->name[0] - 'x');
        if (sight->lease->kind == TN_NOTICE_OPENED && name <= TN_LOCK_SCRIPTED) {
            port->opened_at[name] = clients->world->now;
        }
        tn__forward_notice(port->forward, sight->lease, sight->local);
        tn__lease_clients_notice(port->queue, sight->lease, sight->local, &output);
        tn__lock_port_carry_out(port, &output);
    }
}

void tn__lock_ports_see(void *context, const struct tn__sight *sight)
{
    struct tn__lock_clients *clients = context;
    if (sight->process >= clients->world->nodes_count) {
        return; /* a copy has no clients */
    }
    struct tn__lock_port *port = &clients->ports[sight->process];
    if (sight->kind == TN_SIGHT_STARTED) {
        tn__lock_port_open(port);
    } else if (sight->kind == TN_SIGHT_CRASHED) {
        tn__lock_port_close(port);
    } else if (port->queue != NULL) {
        see_while_open(port, sight);
    }
}
