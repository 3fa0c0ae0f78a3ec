/* Whose turn it is: notices of the machine, ends. The rules are in lease_clients.h. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "server/locks/lease_clients_internal.h"

/* What one timer step ends at most; each may yield one answer and two requests. */
#define ENDS_PER_STEP 16U

_Static_assert(ENDS_PER_STEP + 4 <= TN__CLIENT_ANSWERS_MAX, "answers of a step must fit");
_Static_assert(2 * ENDS_PER_STEP + 4 <= TN__CLIENT_REQUESTS_MAX, "requests of a step must fit");

struct tn__clients_turn tn__clients_begin(struct tn__lease_clients *clients, tn_time now,
                                          struct tn__lease_clients_output *output)
{
    output->answers_count = 0;
    output->requests_count = 0;
    output->moved_to = 0;
    return (struct tn__clients_turn){.clients = clients, .output = output, .now = now};
}

void tn__lease_clients_use_time(struct tn__lease_clients *clients, uint32_t table,
                                tn_time proposer_ns)
{
    tn_assert(table < clients->options.tables_count && proposer_ns > 0);
    clients->options.proposer_ns[table] = proposer_ns;
}

/* C2: (1 - 2 rho) (1 + rho) = 1 - rho - 2 rho^2 < 1 - rho, so the product with 1 - 2 rho is safe.
 */
tn_time tn__lease_clients_valid(tn_time received, tn_time end, uint32_t drift_ppm)
{
    tn_assert(drift_ppm <= TN_DRIFT_PPM_MAX);
    if (end <= received) {
        return 0;
    }
    tn_time span = end - received;
    tn_time lost = (tn_time)(((tn__u128)span * 2 * drift_ppm + 999999) / 1000000);
    return lost < span ? span - lost : 0;
}

tn_time tn__lease_clients_valid_from(const struct tn__lease_clients *clients, tn_time read_at,
                                     tn_time end)
{
    return tn__lease_clients_valid(read_at + clients->options.lag_ns, end,
                                   clients->options.drift_ppm);
}

/* The tenth is far more than what the drift adds on the way. */
tn_time tn__lease_clients_remaining(tn_time now, tn_time told, uint32_t drift_ppm)
{
    return tn__lease_clients_valid(now, told, drift_ppm) / 10 * 9;
}

/* ---- Putting out ------------------------------------------------------------------------- */

/* H10: the tag of the lock that the name's next lease is for. */
static uint64_t next_tag(const struct tn__lease_clients *clients,
                         const struct tn__clients_name *name)
{
    const struct tn__client *client = tn__clients_client(
        clients, name->holder != TN__NO_CLIENT ? name->holder : tn__index_list_first(&name->queue));
    return client->is_revoked ? 0 : client->tag;
}

struct tn_request *tn__clients_request(struct tn__clients_turn *turn,
                                       const struct tn__clients_name *name,
                                       enum tn_request_kind kind)
{
    tn_assert(turn->output->requests_count < TN__CLIENT_REQUESTS_MAX);
    struct tn_request *asked = &turn->output->requests[turn->output->requests_count++];
    *asked = (struct tn_request){
        .kind = (uint8_t)kind, .table = name->table, .name_bytes = name->name_bytes};
    if (kind == TN_REQUEST_ACQUIRE) {
        asked->priority = name->priority;
        asked->never_yields = 1; /* C5 */
        asked->turn = name->trying > 0 && name->patient == 0 ? TN_TURN_TRY : TN_TURN_WAIT;
    }
    if (kind == TN_REQUEST_ACQUIRE || kind == TN_REQUEST_REOPEN) {
        tn__request_set_tag(asked, next_tag(turn->clients, name));
    }
    memcpy(asked->name, name->name, name->name_bytes);
    return asked;
}

void tn__clients_fill(const struct tn__lease_clients *clients, const struct tn__client *client,
                      enum tn__client_answer_kind kind, struct tn__client_answer *answer)
{
    const struct tn__clients_name *name = tn__clients_name(clients, client->name);
    /* C3: the time of a lock that has moved here may be longer by what the clocks may err. */
    tn_time told =
        name->node_deadline != 0 ? tn__smaller(client->told, name->node_deadline) : client->told;
    if (client->is_adopted) { /* H13 may keep the name for longer than the client has asked for */
        told = tn__smaller(told, tn__larger(client->received, client->since) + client->ttl_ns);
    }
    *answer = (struct tn__client_answer){
        .kind = (uint8_t)kind,
        .renewals = client->renewals,
        .search = client->search,
        .cookie = client->cookie,
        .lock = client->id,
        .token = client->token,
        .valid_ns = tn__lease_clients_valid_from(clients, client->received, told),
        .told = told,
        .ttl_ns = client->ttl_ns,
        .origin_offset = client->origin_offset,
        .is_adopted = client->is_adopted,
        .is_adoptable = client->is_adoptable && !client->is_revoked,
        .table = name->table,
        .name_bytes = name->name_bytes,
        .label_bytes = client->label_bytes,
        .client_bytes = client->client_bytes,
    };
    memcpy(answer->name, name->name, name->name_bytes);
    memcpy(answer->label, client->label, client->label_bytes);
    memcpy(answer->client, client->client, client->client_bytes);
}

struct tn__client_answer *tn__clients_answer(struct tn__clients_turn *turn,
                                             const struct tn__client *client,
                                             enum tn__client_answer_kind kind,
                                             enum tn__client_verdict verdict)
{
    tn_assert(turn->output->answers_count < TN__CLIENT_ANSWERS_MAX);
    struct tn__client_answer *told = &turn->output->answers[turn->output->answers_count++];
    tn__clients_fill(turn->clients, client, kind, told);
    told->verdict = (uint8_t)verdict;
    return told;
}

/* ---- Turns ------------------------------------------------------------------------------- */

void tn__clients_tell_time(struct tn__clients_turn *turn, const struct tn__clients_name *name,
                           struct tn__client *holder)
{
    tn_assert(name->node_deadline != 0);
    tn_time wanted = turn->now + holder->ttl_ns;
    holder->told = tn__larger(holder->told, tn__smaller(wanted, name->node_deadline));
}

void tn__clients_dequeue(struct tn__clients_turn *turn, struct tn__clients_name *name,
                         uint32_t slot)
{
    const struct tn__client *client = tn__clients_client(turn->clients, slot);
    tn__index_list_remove(&name->queue, tn__clients_links(turn->clients), slot);
    name->waiting--;
    name->trying -= client->tries != 0 && client->verdict == TN__CLIENT_OK;
    name->patient -= client->tries == 0;
    name->waiting_with[client->priority]--;
    turn->clients->status.waiting--;
}

/* Of a queue that is not empty. */
static uint8_t best_priority(const struct tn__clients_name *name)
{
    uint8_t priority = 0;
    while (priority + 1U < TN__CLIENT_PRIORITIES && name->waiting_with[priority] == 0) {
        priority++;
    }
    return priority;
}

/* C4: grant the name to its next client, under the token of the activation that was waited for. */
static void grant_to_next(struct tn__clients_turn *turn, uint32_t slot)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    tn_assert(name->holder == TN__NO_CLIENT && name->waiting > 0);
    tn_assert(name->node_deadline != 0);
    uint32_t next = tn__index_list_first(&name->queue);
    struct tn__client *client = tn__clients_client(turn->clients, next);
    tn__clients_dequeue(turn, name, next);
    name->holder = next;
    name->phase = TN__CLIENTS_HELD;
    client->tries = 0;
    client->since = tn__larger(turn->now, 1);
    client->token = name->token;
    tn__clients_tell_time(turn, name, client);
    tn__clients_end_at(turn->clients, next, turn->now + client->ttl_ns);
    turn->clients->status.holding++;
    turn->clients->status.granted++;
    tn__clients_answer(turn, client, TN__CLIENT_GRANTED, TN__CLIENT_OK)->is_new = true;
    tn__clients_end_tries(turn, slot, TN__CLIENT_HELD, 0, client->ttl_ns);
}

void tn__clients_turn_over(struct tn__clients_turn *turn, uint32_t slot)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    tn_assert(name->holder == TN__NO_CLIENT);
    bool owned = name->node_deadline != 0;
    if (name->ending == TN__CLIENT_HANDED_OVER && owned) { /* C6 */
        tn__clients_request(turn, name, TN_REQUEST_HAND_OVER)->successor = name->successor;
        turn->clients->status.handed_over++;
        name->node_deadline = 0;
        owned = false;
    } else if (name->waiting == 0) {
        tn__clients_request(turn, name, TN_REQUEST_RELEASE)->turn = TN_TURN_WAIT; /* C11 */
    }
    name->ending = TN__CLIENT_OK;
    name->successor = 0;
    if (name->waiting == 0) {
        tn__clients_drop_name(turn->clients, slot);
        return;
    }
    name->phase = owned ? TN__CLIENTS_REOPENING : TN__CLIENTS_ASKED;
    if (owned) {
        struct tn_request *reopen = tn__clients_request(turn, name, TN_REQUEST_REOPEN); /* C4 */
        reopen->turn = TN_TURN_WAIT;                                                    /* C11 */
        reopen->priority = best_priority(name);
    } else {
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE);
    }
}

void tn__clients_end_holding(struct tn__clients_turn *turn, uint32_t slot)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    tn_assert(name->phase == TN__CLIENTS_HELD);
    uint32_t holder = name->holder;
    tn__clients_drop(turn->clients, holder);
    name->holder = TN__NO_CLIENT;
    turn->clients->status.holding--;
    tn__clients_turn_over(turn, slot);
}

void tn__clients_end_waiting(struct tn__clients_turn *turn, uint32_t waiter)
{
    struct tn__client *client = tn__clients_client(turn->clients, waiter);
    tn_assert(!tn__lock_is_none(client->id) && client->since == 0);
    uint32_t slot = client->name;
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    bool was_first = tn__index_list_first(&name->queue) == waiter;
    tn__clients_dequeue(turn, name, waiter);
    tn__clients_drop(turn->clients, waiter);
    if (name->waiting == 0 && name->holder == TN__NO_CLIENT) {
        tn__clients_turn_over(turn, slot);
    } else if (was_first && name->phase == TN__CLIENTS_ASKED &&
               tn__clients_client(turn->clients, tn__index_list_first(&name->queue))->verdict ==
                   TN__CLIENT_OK) {
        /* H10: only the tag changes. This saves reopening the name for the next waiter. */
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE)->turn = TN_TURN_NONE;
    }
}

void tn__clients_count_refusal(struct tn__lease_clients *clients, enum tn__client_verdict verdict)
{
    clients->status.refused_held += verdict == TN__CLIENT_HELD;
    clients->status.refused_timeout += verdict == TN__CLIENT_TIMEOUT;
    clients->status.refused_no_quorum += verdict == TN__CLIENT_NO_QUORUM;
    clients->status.refused_undecided += verdict == TN__CLIENT_UNDECIDED;
    clients->status.refused_full += verdict == TN__CLIENT_FULL;
    clients->status.refused_busy += verdict == TN__CLIENT_BUSY;
    clients->status.refused_limit += verdict == TN__CLIENT_LIMIT;
}

static void fail_waiting(struct tn__clients_turn *turn, uint32_t waiter,
                         enum tn__client_verdict verdict)
{
    const struct tn__client *client = tn__clients_client(turn->clients, waiter);
    struct tn__client_answer *told = tn__clients_answer(turn, client, TN__CLIENT_FAILED, verdict);
    told->node = client->node;
    told->remaining = client->remaining;
    tn__clients_count_refusal(turn->clients, verdict);
    tn__clients_end_waiting(turn, waiter);
}

/* The wait ends with this verdict when the timer gets to it. */
static void set_verdict(struct tn__clients_turn *turn, uint32_t slot,
                        enum tn__client_verdict verdict)
{
    struct tn__client *waiter = tn__clients_client(turn->clients, slot);
    tn__clients_name(turn->clients, waiter->name)->trying -=
        waiter->tries != 0 && waiter->verdict == TN__CLIENT_OK;
    waiter->verdict = (uint8_t)verdict;
    tn__clients_end_at(turn->clients, slot, turn->now);
}

/* Tries stay for a short time, so they are found from the end of the queue. The oldest one is
 * answered now, and the others by the timer, because the output of a step is bounded. */
void tn__clients_end_tries(struct tn__clients_turn *turn, uint32_t slot,
                           enum tn__client_verdict verdict, tn_node_id node, tn_time remaining)
{
    const struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    uint32_t oldest = TN__NO_CLIENT;
    for (uint32_t next = name->queue.last; name->trying > 0;) {
        tn_assert(next != 0);
        struct tn__client *waiter = tn__clients_client(turn->clients, next - 1);
        if (waiter->tries != 0 && waiter->verdict == TN__CLIENT_OK) {
            oldest = next - 1;
            waiter->node = node;
            waiter->remaining = remaining;
            set_verdict(turn, oldest, verdict);
        }
        next = waiter->link.previous;
    }
    if (oldest != TN__NO_CLIENT) {
        fail_waiting(turn, oldest, verdict);
    }
}

/* ---- Notices ----------------------------------------------------------------------------- */

/* The node does not own the name any more. A holder that was told a later time (the clocks are in
 * doubt: TN_REASON_CLOCK) stays until then, so that no other client follows too soon (C1). Returns
 * false if the name went out of use. */
static bool lose_name(struct tn__clients_turn *turn, uint32_t slot)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    name->node_deadline = 0;
    if (name->phase == TN__CLIENTS_REOPENING) {
        name->phase = TN__CLIENTS_ASKED;
    }
    if (name->phase != TN__CLIENTS_HELD) {
        return true;
    }
    struct tn__client *holder = tn__clients_client(turn->clients, name->holder);
    name->ending = TN__CLIENT_OK;
    if (holder->lost == 0) {
        holder->lost = 1;
        turn->clients->status.lost++;
        tn__clients_answer(turn, holder, TN__CLIENT_LOST, TN__CLIENT_LEASE_LOST);
        tn__clients_end_at(turn->clients, name->holder, holder->told);
    }
    if (turn->now < holder->told) {
        return true;
    }
    bool used = name->waiting > 0;
    tn__clients_end_holding(turn, slot);
    return used;
}

/* P4: the node owns the name, under a token larger than all earlier ones. */
static void name_activated(struct tn__clients_turn *turn, uint32_t slot,
                           const struct tn_notice *notice)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    name->node_deadline = notice->deadline;
    name->token = notice->token;
    name->blocked_ns = 0;
    if (name->phase == TN__CLIENTS_HELD) {
        tn__clients_own(turn, slot, notice);
        return;
    }
    /* C3: an attempt that took long leaves little of its lease. A holder with so little time would
     * lose its lock by the first short fault, so renew first. Only once for each client, as a slow
     * network may never leave more. */
    tn_time lease_ns = turn->clients->options.proposer_ns[name->table];
    struct tn__client *next = tn__clients_client(turn->clients, tn__index_list_first(&name->queue));
    bool is_short = name->phase == TN__CLIENTS_ASKED && !next->is_deferred &&
                    notice->deadline < turn->now + lease_ns / 3 * 2;
    if (is_short || !tn__notice_serves(notice, next->tag)) { /* H10: a waiter may have left */
        next->is_deferred = true;
        name->phase = TN__CLIENTS_REOPENING;
        tn__clients_request(turn, name, TN_REQUEST_REOPEN);
        return;
    }
    next->is_adoptable = tn__notice_tag(notice) == next->tag;
    grant_to_next(turn, slot);
}

static void opened(struct tn__clients_turn *turn, uint32_t slot, const struct tn_notice *notice)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    if (name->node_deadline != 0 && !lose_name(turn, slot)) {
        return; /* a new tenure without a word of the old one's end: that one is over all the same
                 */
    }
    name_activated(turn, slot, notice);
}

/* The holder learns of it when it renews. */
static void renewed(struct tn__clients_turn *turn, uint32_t slot, const struct tn_notice *notice)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    if (name->node_deadline != 0) {
        name->node_deadline = tn__larger(name->node_deadline, notice->deadline);
        if (name->holder != TN__NO_CLIENT) {
            tn__clients_note_tag(turn, tn__clients_client(turn->clients, name->holder), notice);
        }
    }
}

/* This node can't get the name, so every wait fails. The timer answers them, some a step. */
static void fail_all(struct tn__clients_turn *turn, struct tn__clients_name *name,
                     enum tn__client_verdict verdict)
{
    uint32_t next = name->queue.first;
    while (next != 0) {
        set_verdict(turn, next - 1, verdict);
        next = tn__clients_client(turn->clients, next - 1)->link.next;
    }
}

/* An attempt has failed: the tries may have their answer (C10). */
static void attempt_over(struct tn__clients_turn *turn, uint32_t slot,
                         const struct tn_notice *notice)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    if (name->phase != TN__CLIENTS_ASKED) {
        return;
    }
    bool is_contended = notice->reason == TN_REASON_CONTENDED || notice->reason == TN_REASON_OUTBID;
    tn_time at_least =
        tn__larger(name->blocked_ns, turn->clients->options.proposer_ns[name->table]);
    name->blocked_ns = is_contended ? tn__larger(at_least, notice->remaining) : 0;
    if (notice->reason == TN_REASON_FULL) {
        fail_all(turn, name, TN__CLIENT_FULL);
    } else if (notice->reason == TN_REASON_CEILING) {
        fail_all(turn, name, TN__CLIENT_NO_QUORUM);
    } else if (notice->reason == TN_REASON_HELD) {
        tn__clients_end_tries(turn, slot, TN__CLIENT_HELD, notice->node, notice->remaining);
    } else if (!is_contended) { /* else the machine goes on trying */
        tn__clients_end_tries(turn, slot, TN__CLIENT_NO_QUORUM, 0, 0);
    }
}

/* C10: the owner's announcement may be older than a try, so the members must confirm it. */
static void confirm_owner(struct tn__clients_turn *turn, const struct tn__clients_name *name)
{
    if (name->phase == TN__CLIENTS_ASKED && name->trying > 0) {
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE)->turn = TN_TURN_TRY;
    }
}

/* C11: the name has gone to another member, so the queue competes with its best priority. */
static void compete_again(struct tn__clients_turn *turn, struct tn__clients_name *name)
{
    if (name->phase == TN__CLIENTS_ASKED && name->priority != best_priority(name)) {
        name->priority = best_priority(name);
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE);
    }
}

void tn__lease_clients_notice(struct tn__lease_clients *clients, const struct tn_notice *notice,
                              tn_time now, struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    uint32_t slot =
        notice->name_bytes == 0
            ? TN__NO_CLIENT
            : tn__clients_find_name(clients, notice->table, notice->name, notice->name_bytes);
    if (slot == TN__NO_CLIENT) {
        return;
    }
    const struct tn__client *holder = tn__clients_holder(clients, slot);
    if (holder != NULL && tn__client_awaits_adoption(holder)) {
        /* All other notices are about an attempt or a lease that the adoption has replaced. */
        if (notice->kind == TN_NOTICE_FAILED) {
            tn__clients_adoption_refused(&turn, slot, notice->reason);
        } else if (notice->kind == TN_NOTICE_OPENED && tn__notice_is_adopted(notice)) {
            name_activated(&turn, slot, notice);
        }
        return;
    }
    switch ((enum tn_notice_kind)notice->kind) {
    case TN_NOTICE_OPENED:
        opened(&turn, slot, notice);
        break;
    case TN_NOTICE_REOPENED:
        if (tn__clients_name(clients, slot)->phase == TN__CLIENTS_REOPENING) {
            name_activated(&turn, slot, notice);
        } else {
            renewed(&turn, slot, notice);
        }
        break;
    case TN_NOTICE_RENEWED:
        renewed(&turn, slot, notice);
        break;
    case TN_NOTICE_RELEASED:
        if (tn__clients_name(clients, slot)->ending == TN__CLIENT_MOVED) { /* C9 */
            tn__clients_moved(&turn, slot, notice);
        } else if (lose_name(&turn, slot)) {
            compete_again(&turn, tn__clients_name(clients, slot));
        }
        break;
    case TN_NOTICE_LOST:
        if (holder != NULL && notice->reason == TN__REASON_DISPLACED) {
            tn__clients_displaced(&turn, slot);
        } else {
            (void)lose_name(&turn, slot);
        }
        break;
    case TN_NOTICE_FAILED:
        attempt_over(&turn, slot, notice);
        break;
    case TN_NOTICE_LEARNED:
        confirm_owner(&turn, tn__clients_name(clients, slot));
        break;
    case TN_NOTICE_FREED:
    case TN_NOTICE_INCIDENT:
    case TN_NOTICE_VOTES:
        break;
    }
}

/* ---- Ends -------------------------------------------------------------------------------- */

/* C10: the time of a try is over. It goes on if other attempts are in its way. */
static void end_try(struct tn__clients_turn *turn, uint32_t slot)
{
    const struct tn__client *client = tn__clients_client(turn->clients, slot);
    const struct tn__clients_name *name = tn__clients_name(turn->clients, client->name);
    tn_time limit = client->asked + TN__CLIENT_TRY_LEASES * name->blocked_ns;
    if (name->blocked_ns == 0) {
        fail_waiting(turn, slot, TN__CLIENT_NO_QUORUM);
    } else if (turn->now < limit) {
        tn__clients_end_at(turn->clients, slot, limit);
    } else {
        fail_waiting(turn, slot, TN__CLIENT_UNDECIDED);
    }
}

static void end_client(struct tn__clients_turn *turn, uint32_t slot)
{
    struct tn__client *client = tn__clients_client(turn->clients, slot);
    if (tn__client_awaits_adoption(client)) {
        tn__clients_fail_adoption(turn, client->name, TN__CLIENT_NO_QUORUM);
        return;
    }
    if (client->since != 0) { /* C1: its time is over */
        enum tn__client_verdict ending = tn__clients_name(turn->clients, client->name)->ending;
        tn_assert(client->told <= turn->now);
        if (client->lost == 0) {
            turn->clients->status.ran_out++;
            tn__clients_answer(turn, client, TN__CLIENT_LOST,
                               ending != TN__CLIENT_OK ? ending : TN__CLIENT_EXPIRED);
        }
        tn__clients_end_holding(turn, client->name);
        return;
    }
    enum tn__client_verdict verdict = (enum tn__client_verdict)client->verdict;
    if (verdict == TN__CLIENT_OK && client->tries != 0) {
        end_try(turn, slot);
    } else {
        fail_waiting(turn, slot, verdict != TN__CLIENT_OK ? verdict : TN__CLIENT_TIMEOUT);
    }
}

void tn__lease_clients_timer(struct tn__lease_clients *clients, tn_time now,
                             struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    for (uint32_t i = 0; i < ENDS_PER_STEP; i++) {
        uint32_t first = tn__clients_first_end(clients);
        if (first == TN__NO_CLIENT || tn__clients_client(clients, first)->end > now) {
            return;
        }
        end_client(&turn, first);
    }
}
