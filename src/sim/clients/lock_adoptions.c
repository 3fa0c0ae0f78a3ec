/* Adoptions that no careful client would send, and the judges of adoption (lock_clients.h).
 *
 * A *stray* adoption reaches a random member up to two lease times after it was sent. By then the
 * lock may have been adopted elsewhere, released or ended by force. A client that still has that
 * lock uses the time in the answer. */
#include "paxos/lease/lease_locks.h"
#include "server/locks/lease_clients_internal.h"
#include "sim/clients/lock_clients_internal.h"

/* ---- Judges ---------------------------------------------------------------------------------- */

bool tn__lock_was_released(const struct tn__lock_clients *clients, struct tn__lock_id lock)
{
    for (uint32_t i = 0; i < TN_LOCK_RELEASES_KEPT; i++) {
        if (tn__lock_same_secret(clients->releases[i], lock)) {
            return true;
        }
    }
    return false;
}

void tn__lock_note_lease(struct tn__lock_lease *lease, const struct tn_notice *notice)
{
    if (notice->kind == TN_NOTICE_OPENED || notice->kind == TN_NOTICE_RENEWED ||
        notice->kind == TN_NOTICE_REOPENED) {
        lease->tag_changes += lease->tag != tn__notice_tag(notice);
        lease->tag = tn__notice_tag(notice);
    }
}

void tn__lock_judge_tag(const struct tn__lock_port *port, const struct tn__client_answer *answer)
{
    uint32_t name = (uint32_t)(answer->name[0] - 'x');
    if (!answer->is_new || name > TN_LOCK_SCRIPTED) {
        return;
    }
    const struct tn__client *holder = tn__clients_holder(
        port->queue, tn__clients_find_name(port->queue, 0, answer->name, answer->name_bytes));
    if (holder != NULL && holder->tag != port->leases[name].tag) {
        tn__world_object(port->clients->world, port->process, "lock.H10",
                         "a lock is granted under a lease without its tag");
    }
}

void tn__lock_judge_adoption(struct tn__lock_clients *clients,
                             const struct tn__hostile_client *client,
                             const struct tn__client_answer *answer)
{
    if (answer->kind == TN__CLIENT_GRANTED &&
        !tn__lock_same_secret(answer->lock, client->adoptable)) {
        tn__world_object(clients->world, client->process, "lock.H10",
                         "an adoption returns another lock");
    }
    if (answer->kind == TN__CLIENT_FAILED && answer->verdict == TN__CLIENT_NO_HOLDING &&
        client->until > clients->world->now &&
        !tn__lock_same_secret(client->forced, client->adoptable)) {
        tn__world_object(clients->world, client->process, "lock.H12",
                         "an adoption reports the end of a lock whose time is not over");
    }
}

void tn__lock_note_end(struct tn__lock_clients *clients, struct tn__lock_call *call,
                       struct tn__lock_id lock)
{
    for (uint32_t i = 0; i < TN_LOCK_CLIENTS_MAX; i++) {
        struct tn__hostile_client *client = &clients->clients[i];
        if (tn__lock_same_secret(client->adoptable, lock)) {
            client->forced = lock; /* a late answer may begin another use of it */
            call->ended_use = client->use;
        }
    }
}

void tn__lock_note_acknowledged_end(struct tn__lock_clients *clients,
                                    const struct tn__lock_call *call, tn_time remaining)
{
    if (call->tagged_lease != NULL && call->tagged_lease->tag_changes == call->tag_changes &&
        !tn__lock_was_released(clients, call->ended)) {
        tn__world_object(clients->world, TN_WORLD_NONE, "lock.H15",
                         "an operator's request is acknowledged before a renewal without the tag");
    }
    /* `remaining` was measured by the owner's clock. */
    tn_time error = (remaining / 1000000 + 1) * 2 * clients->world->options.lease.drift_ppm +
                    clients->options.granularity;
    for (uint32_t i = 0; i < TN_LOCK_CLIENTS_MAX && call->ended_use != 0; i++) {
        struct tn__hostile_client *client = &clients->clients[i];
        if (client->use == call->ended_use) {
            client->forced_until = clients->world->now + remaining + error;
            tn__lock_judge_forced(clients, client);
        }
    }
}

void tn__lock_judge_forced(struct tn__lock_clients *clients,
                           const struct tn__hostile_client *client)
{
    if (client->forced_until != 0 && client->until > client->forced_until) {
        tn__world_object(clients->world, client->process, "lock.H15",
                         "a client keeps its lock for longer than an operator was promised");
    }
}

/* ---- Stray adoptions ------------------------------------------------------------------------- */

static void take_stray_answer(void *context, uint64_t number, const struct tn__lock_answer *whole)
{
    struct tn__lock_clients *clients = context;
    const struct tn__client_answer *answer = &whole->outcome.answer;
    const struct tn__lock_call *call = &clients->calls[number % TN_LOCK_CALLS_KEPT];
    struct tn__hostile_client *client = &clients->clients[call->client];
    if (call->number != number) {
        return;
    }
    if (call->is_forged && answer->kind == TN__CLIENT_GRANTED) {
        tn__world_object(clients->world, client->process, "lock.H10",
                         "a lock is adopted with a wrong secret or certificate");
    } else if (call->request == client->request && client->state != TN_LOCK_IDLE &&
               tn__lock_same_secret(call->lock, client->adoptable)) {
        tn__lock_judge_adoption(clients, client, answer);
        if (answer->kind == TN__CLIENT_GRANTED) {
            tn__lock_take_time(clients, client, call->sent, answer->valid_ns);
        }
    }
}

static void deliver_stray(void *context, uint64_t number)
{
    struct tn__lock_clients *clients = context;
    struct tn__lock_call *call = &clients->calls[number % TN_LOCK_CALLS_KEPT];
    struct tn__lock_port *port =
        &clients->ports[tn__lock_below(clients, clients->world->nodes_count)];
    if (clients->is_stopped || call->number != number || !tn__lock_port_serves(port) ||
        tn__world_is_witness(clients->world, port->process)) {
        return;
    }
    const struct tn__hostile_client *client = &clients->clients[call->client];
    const char name = (char)('x' + call->name);
    const struct tn__lock_user user = {take_stray_answer, clients, number,
                                       .name = client->own_name};
    const struct tn__lock_request request = {
        .method = TN_METHOD_ACQUIRE,
        .adopts = true,
        .name = tn__lock_text(&name, 1),
        .request_id = {(const uint8_t *)&call->request, sizeof(call->request)},
        .lock = call->lock,
        .ttl_ns = tn__lock_below(clients, 2) * TN__CLIENT_TTL_NS_MIN};
    call->sent = clients->world->now; /* the latest instant that C2 allows */
    tn__lock_port_request(port, user, request);
}

void tn__lock_send_stray(struct tn__lock_clients *clients, const struct tn__hostile_client *client)
{
    uint64_t number = tn__lock_begin_call(clients, client, client->adoptable);
    struct tn__lock_call *call = &clients->calls[number % TN_LOCK_CALLS_KEPT];
    uint64_t forgery = tn__lock_below(clients, 8);
    if (forgery == 0) {
        call->lock.high ^= 1ULL << tn__lock_below(clients, 64);
    } else if (forgery == 1) {
        call->client = (call->client | 1U) ^ 2U; /* odd clients have certificates */
    }
    call->is_forged = forgery < 2;
    call->request += call->is_forged;
    tn_time delay =
        tn__lock_below(clients, 2 * clients->world->options.lease.tables[0].proposer_ns);
    delay >>= tn__lock_below(clients, 10);
    tn__world_wake(clients->world, clients->world->now + delay, deliver_stray, clients, number);
}
