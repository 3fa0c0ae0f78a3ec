/* Events, actions and reasons of the client of a lock: see lock_client.h. */
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "client/protocol/lock_client_internal.h"

/* ---- Actions --------------------------------------------------------------------------------- */

void tn__lock_sleep(struct tn__lock_client *client, tn_time until, tn__lock_handler *handler)
{
    tn_assert(client->handler == NULL);
    client->handler = handler;
    client->action.kind = TN_LOCK_DO_SLEEP;
    client->action.deadline = until;
}

void tn__lock_listen(struct tn__lock_client *client, tn_time until, tn__lock_handler *handler)
{
    tn__lock_sleep(client, until, handler);
    client->action.listens = true;
}

struct tn__lock_action *tn__lock_call(struct tn__lock_client *client,
                                      enum tn__lock_operation operation, tn_time deadline,
                                      tn__lock_handler *handler)
{
    struct tn__lock_action *action = &client->action;
    tn__lock_sleep(client, deadline, handler);
    action->kind = TN_LOCK_DO_CALL;
    action->operation = operation;
    action->lease = client->lease;
    action->endpoint = client->options.endpoints->current;
    action->uses_stream =
        operation == TN_LOCK_OP_OPEN_SESSION || operation == TN_LOCK_OP_OPEN_WATCH;
    client->called_at = client->now;
    return action;
}

void tn__lock_finish(struct tn__lock_client *client)
{
    client->phase = TN_LOCK_PHASE_IDLE;
    client->action.closes_stream = true;
}

void tn__lock_copy_id(char to[TN_LOCK_ID_BYTES], const char *id)
{
    (void)snprintf(to, TN_LOCK_ID_BYTES, "%s", id);
}

bool tn__lock_pass_over(struct tn__lock_client *client)
{
    struct tn__lock_endpoints *endpoints = client->options.endpoints;
    client->action.disconnects |= 1U << endpoints->current;
    endpoints->current = tn__lock_endpoints_next(endpoints, endpoints->current, &client->asked);
    return client->asked != 0;
}

tn_time tn__lock_share(const struct tn__lock_client *client, tn_time end)
{
    uint32_t asked_count = (uint32_t)__builtin_popcount(client->asked);
    return tn__lock_left(client, end) / (client->options.endpoints->count - asked_count);
}

/* ---- Reasons --------------------------------------------------------------------------------- */

void tn__lock_fill_reason(const struct tn__lock_client *client, struct tn__lock_reason *reason,
                          enum tn__lock_why why, const struct tn__lock_event *event)
{
    reason->why = why;
    reason->endpoint = client->last_call.endpoint;
    reason->is_late = false;
    (void)snprintf(reason->error, sizeof(reason->error), "%s",
                   event != NULL && event->error != NULL ? event->error : "");
    (void)snprintf(reason->text, sizeof(reason->text), "%s",
                   event != NULL && event->text != NULL ? event->text : "");
}

/* The reason that a server gives is more useful than the error of a connection. */
static int weight_of_reason(enum tn__lock_why why)
{
    switch (why) {
    case TN_LOCK_WHY_NONE:
        return 0;
    case TN_LOCK_WHY_NOT_RETURNED:
        return 1;
    case TN_LOCK_WHY_NO_MORE_TIME:
        return 2;
    case TN_LOCK_WHY_UNREACHABLE:
    case TN_LOCK_WHY_NOT_READY:
        return 3;
    case TN_LOCK_WHY_NO_ANSWER:
    case TN_LOCK_WHY_NO_DECISION:
        return 4;
    default:
        return 5;
    }
}

/* Rule 6. The first failure of a renewal had the most time. */
static bool timeout_explains_loss(const struct tn__lock_client *client)
{
    tn_time usual_ns = tn__lock_usual_time(client);
    tn_time usable = usual_ns - tn__smaller(usual_ns, client->margin);
    return weight_of_reason(client->reason.why) <= weight_of_reason(TN_LOCK_WHY_NO_MORE_TIME) &&
           client->last_call.deadline >= client->called_at + usable / 16;
}

void tn__lock_note(struct tn__lock_client *client, enum tn__lock_why why,
                   const struct tn__lock_event *event)
{
    bool is_better = why == TN_LOCK_WHY_NO_ANSWER && client->phase != TN_LOCK_PHASE_WAITING
                         ? timeout_explains_loss(client)
                         : weight_of_reason(why) >= weight_of_reason(client->reason.why);
    if (is_better) {
        tn__lock_fill_reason(client, &client->reason, why, event);
    }
}

enum tn__lock_outcome tn__lock_note_failure(struct tn__lock_client *client,
                                            const struct tn__lock_event *event)
{
    if (event->kind == TN_LOCK_GOT_CANCELLED) {
        return TN_LOCK_FAILED;
    }
    enum tn__lock_why why = tn__lock_is_answer(event)            ? TN_LOCK_WHY_REFUSED
                            : event->kind == TN_LOCK_GOT_TIMEOUT ? TN_LOCK_WHY_NO_ANSWER
                                                                 : TN_LOCK_WHY_UNREACHABLE;
    if (!event->is_witness || client->reason.why == TN_LOCK_WHY_NONE) {
        tn__lock_note(client, why, event); /* a witness must not hide the fault of a server */
    }
    client->wait.is_unanswered =
        event->kind == TN_LOCK_GOT_CLOSED || event->kind == TN_LOCK_GOT_END;
    client->wait.witnesses |= (uint32_t)event->is_witness << client->last_call.endpoint;
    return event->kind == TN_LOCK_GOT_REFUSED ? TN_LOCK_FAILED : TN_LOCK_RETRY;
}

/* ---- Events ---------------------------------------------------------------------------------- */

void tn__lock_client_init(struct tn__lock_client *client,
                          const struct tn__lock_client_options *options)
{
    memset(client, 0, sizeof(*client));
    client->options = *options;
    client->request_id[0] = options->random[0];
    client->request_id[1] = options->random[1];
    client->random = options->random[2];
}

static void end_lock_action(struct tn__lock_client *client, tn_time now)
{
    if (client->action.kind == TN_LOCK_DO_CALL) {
        client->last_call = client->action;
    }
    client->action = (struct tn__lock_action){0};
    client->handler = NULL;
    client->now = now;
}

void tn__lock_client_start(struct tn__lock_client *client, tn_time until, tn_time now)
{
    tn_assert(client->action.kind == TN_LOCK_DO_NOTHING || client->action.kind == TN_LOCK_DO_HOLD);
    end_lock_action(client, now);
    client->wait = (struct tn__lock_wait){.begun_at = now, .until = until};
    client->check.rule.has_met = client->turns.is_joining = false;
    client->turns.pauses_count = client->turns.timeouts_count = client->durable.late_count = 0;
    tn__lock_wait_begin(client);
}

static bool shows_endpoint_fault(const struct tn__lock_event *event)
{
    return event->kind == TN_LOCK_GOT_UNAVAILABLE ||
           (!tn__lock_is_answer(event) && event->kind != TN_LOCK_GOT_CANCELLED);
}

static void rate_called_endpoint(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    uint32_t endpoint = client->last_call.endpoint;
    if (event->kind == TN_LOCK_GOT_TIMEOUT || event->is_silent || tn__lock_is_answer(event)) {
        tn__lock_endpoints_note(client->options.endpoints, endpoint, !tn__lock_is_answer(event));
    }
    if (event->kind == TN_LOCK_GOT_TIMEOUT) {
        client->options.endpoints->timeout_at = event->now;
    }
    if (shows_endpoint_fault(event)) {
        tn__lock_endpoints_distrust(client->options.endpoints, endpoint);
    }
    if (event->is_witness) {
        client->options.endpoints->witnesses |= 1U << endpoint;
    } else if (event->kind == TN_LOCK_GOT_OK &&
               client->last_call.operation > TN_LOCK_OP_CAN_GRANT) {
        client->options.endpoints->witnesses &= ~(1U << endpoint); /* the address was reused */
    }
    if (event->kind == TN_LOCK_GOT_UNAVAILABLE || event->kind == TN_LOCK_GOT_REFUSED) {
        client->action.disconnects |= 1U << endpoint;
    }
}

static bool is_acquire(enum tn__lock_operation operation)
{
    return operation == TN_LOCK_OP_OPEN_SESSION || operation == TN_LOCK_OP_ACQUIRE;
}

void tn__lock_client_take(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    tn__lock_handler *handler = client->handler;
    bool ends_call = client->action.kind == TN_LOCK_DO_CALL && !event->is_of_stream;
    tn_assert(handler != NULL && (client->action.listens || !event->is_of_stream));
    end_lock_action(client, event->now);
    if (ends_call) {
        rate_called_endpoint(client, event);
    }
    if (event->kind != TN_LOCK_GOT_CANCELLED || client->phase == TN_LOCK_PHASE_HOLDING) {
        handler(client, event);
    } else if (client->phase == TN_LOCK_PHASE_WAITING) {
        if (ends_call && is_acquire(client->last_call.operation) && event->sent == 0) {
            client->session.lacks_wait_id = false;
        }
        tn__lock_note(client, TN_LOCK_WHY_GIVEN_UP, NULL);
        tn__lock_withdraw(client);
    } else {
        tn_assert(client->phase == TN_LOCK_PHASE_CHECKING);
        tn__lock_note(client, TN_LOCK_WHY_GIVEN_UP, NULL);
        tn__lock_release(client, tn__lock_withdraw);
    }
    tn_assert((client->handler == NULL) == (client->phase == TN_LOCK_PHASE_IDLE));
}

void tn__lock_client_release(struct tn__lock_client *client, tn_time now)
{
    tn_assert(client->action.kind == TN_LOCK_DO_NOTHING || client->action.kind == TN_LOCK_DO_HOLD);
    end_lock_action(client, now);
    tn__lock_release(client,
                     client->session.lacks_wait_id ? tn__lock_withdraw_claim : tn__lock_finish);
}

tn_time tn__lock_client_term_at(const struct tn__lock_client *client)
{
    return client->deadline - tn__smaller(client->deadline, client->margin);
}

tn_time tn__lock_client_held_until(const struct tn__lock_client *client)
{
    return client->options.until_deadline ? client->deadline : tn__lock_client_term_at(client);
}

tn_time tn__lock_renewal_end(const struct tn__lock_client *client)
{
    tn_time term_at = tn__lock_client_term_at(client);
    return client->now < term_at ? term_at : tn__lock_client_held_until(client);
}

bool tn__lock_client_needs_connections(const struct tn__lock_client *client)
{
    return client->state == TN_GRANT_LOCKED &&
           (client->session.must_follow || client->session.link == TN_HOME_IS_LATE);
}

struct tn__lock_claim tn__lock_client_claim(const struct tn__lock_client *client)
{
    const struct tn__lock_session *session = &client->session;
    bool waits = client->state == TN_GRANT_NONE;
    struct tn__lock_claim claim = {
        .is_locked = client->state == TN_GRANT_LOCKED,
        .is_adoptable = session->is_adoptable,
        .may_be_adopted = session->may_be_adopted,
        .lacks_wait_id = session->lacks_wait_id,
        .endpoint = waits ? client->options.endpoints->current : client->home,
        .lease = client->lease,
        .deadline = client->deadline,
        .request_id = {client->request_id[0], client->request_id[1]},
    };
    bool has_wait = waits && session->waits_count > 0;
    tn__lock_copy_id(claim.id, has_wait ? session->waits[session->waits_count - 1] : client->id);
    return claim;
}

void tn__lock_client_inherit(struct tn__lock_client *client, const struct tn__lock_claim *claim)
{
    tn_assert(client->phase == TN_LOCK_PHASE_IDLE);
    /* The server may have granted the lock to a waiter that has not read the answer. */
    client->state = claim->is_locked ? TN_GRANT_LOCKED : TN_GRANT_ENDING;
    client->home = client->options.endpoints->current = claim->endpoint;
    client->lease = claim->lease;
    client->deadline = claim->deadline;
    client->session.is_adoptable = claim->is_adoptable;
    client->session.may_be_adopted = claim->may_be_adopted;
    client->session.lacks_wait_id = claim->lacks_wait_id;
    memcpy(client->request_id, claim->request_id, sizeof(client->request_id));
    tn__lock_copy_id(client->id, claim->id);
}
