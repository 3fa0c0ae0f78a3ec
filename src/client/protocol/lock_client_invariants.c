/* What holds for the client of a lock between two events: see lock_client.h.
 *
 *   1  The client has an action and its handler unless it is idle. Each request has a timeout.
 *   2  A round always has an endpoint left to ask.
 *   3  A lock is used only with a grant, and a grant that ends has a reason.
 *   4  A holder's request ends by the lock's deadline, and never joins a queue.
 *   5  Only a live grant is renewed, and a release renews nothing.
 *   6  After a request for an adoption, each release of the lock goes to all members.
 *   7  An idle client without a grant has no lease. */
#include <string.h>

#include "common/base/assert.h"
#include "client/protocol/lock_client_internal.h"

static bool uses_lock_grant(const struct tn__lock_client *client)
{
    return client->phase == TN_LOCK_PHASE_CHECKING || client->phase == TN_LOCK_PHASE_HOLDING;
}

static void check_client_action(const struct tn__lock_client *client)
{
    const struct tn__lock_action *action = &client->action;
    bool is_idle = client->phase == TN_LOCK_PHASE_IDLE;
    tn_assert(is_idle == (action->kind == TN_LOCK_DO_NOTHING));
    tn_assert(is_idle == (client->handler == NULL));
    if (action->kind == TN_LOCK_DO_HOLD) {
        tn_assert(client->phase == TN_LOCK_PHASE_HOLDING && action->listens);
        tn_assert(action->deadline == TN_TIME_NEVER ||
                  action->deadline < tn__lock_client_held_until(client));
    } else if (client->phase == TN_LOCK_PHASE_HOLDING) {
        tn_assert(action->deadline <= tn__larger(client->now, client->deadline));
    } else {
        tn_assert(action->deadline != TN_TIME_NEVER);
    }
    tn_assert(client->durable.late_count <=
              (client->phase == TN_LOCK_PHASE_HOLDING ? TN_LOCK_LATE_MAX : 0));
    if (action->resumes && client->options.is_durable) {
        tn_assert(action->late_index < client->durable.late_count);
    } else if (action->resumes || action->yields_to_renewal) {
        tn_assert(client->session.link == TN_HOME_IS_LATE);
        tn_assert((action->disconnects >> client->home & 1U) == 0);
    }
}

static void check_client_endpoints(const struct tn__lock_client *client)
{
    const struct tn__lock_endpoints *endpoints = client->options.endpoints;
    tn_assert(endpoints->count >= 1 && endpoints->count <= TN_LOCK_ENDPOINTS_MAX);
    uint32_t all = (1U << endpoints->count) - 1;
    tn_assert(endpoints->current < endpoints->count && client->home < endpoints->count);
    tn_assert(client->action.endpoint < endpoints->count);
    tn_assert(client->session.successor <= endpoints->count);
    tn_assert(endpoints->silent <= all && client->action.disconnects <= all);
    tn_assert(client->check.asked < all && client->wait.probed < all);
    /* A holder that has returned to its member begins the next round only when it needs one. */
    tn_assert(client->asked < all || (client->asked == all && uses_lock_grant(client)));
}

static void check_client_grant(const struct tn__lock_client *client)
{
    bool is_locked = client->state == TN_GRANT_LOCKED;
    tn_assert(!is_locked || !client->dismissed);
    tn_assert(client->session.waits_count <= TN_LOCK_WAITS_MAX);
    if (uses_lock_grant(client)) {
        tn_assert(client->state != TN_GRANT_NONE && client->id[0] != '\0');
        tn_assert(client->locked <= client->now && !client->turns.is_joining);
    }
    if (client->phase == TN_LOCK_PHASE_HOLDING) {
        tn_assert(is_locked || client->reason.why != TN_LOCK_WHY_NONE);
        tn_assert(client->margin > 0 || client->options.is_detached);
    }
    if (client->options.is_durable && is_locked && uses_lock_grant(client)) {
        tn_assert(client->lease != 0 && client->token != 0);
        tn_assert(client->deadline <= client->now + client->lease_ns);
    }
    if (client->phase == TN_LOCK_PHASE_IDLE && client->state == TN_GRANT_NONE) {
        tn_assert(client->lease == 0 && client->turns.former_lease == 0);
    }
}

static void check_client_request(const struct tn__lock_client *client)
{
    const struct tn__lock_action *call = &client->action;
    bool waits = client->phase == TN_LOCK_PHASE_WAITING;
    bool may_renew = uses_lock_grant(client) && client->state == TN_GRANT_LOCKED;
    bool has_own_id = call->id[0] != '\0' && strcmp(call->id, client->id) == 0;
    switch (call->operation) {
    case TN_LOCK_OP_OPEN_SESSION:
    case TN_LOCK_OP_ACQUIRE:
        tn_assert(!tn__lock_is_in_queue(client));
        tn_assert(waits || call->wait_ns == 0);
        tn_assert(waits || client->state == TN_GRANT_LOCKED ||
                  (client->phase == TN_LOCK_PHASE_RELEASING && call->id[0] == '\0'));
        tn_assert(call->id[0] == '\0' || (has_own_id && client->session.may_be_adopted));
        break;
    case TN_LOCK_OP_RENEW: /* a waiter's renewal is a probe */
        tn_assert(!tn__lock_is_in_queue(client));
        tn_assert(waits ? client->session.is_queued : may_renew);
        tn_assert(waits || (call->endpoint == client->home && (has_own_id || call->resumes)));
        break;
    case TN_LOCK_OP_RELEASE:
        tn_assert(!client->options.is_durable && !uses_lock_grant(client));
        tn_assert(!has_own_id || call->names_lock == client->session.may_be_adopted);
        break;
    case TN_LOCK_OP_GRANT_LEASE:
    case TN_LOCK_OP_PUT_KEY:
    case TN_LOCK_OP_READ_QUEUE:
    case TN_LOCK_OP_OPEN_WATCH:
        tn_assert(waits && tn__lock_is_in_queue(client) && call->lease != 0);
        break;
    case TN_LOCK_OP_KEEP_ALIVE:
        tn_assert((waits || may_renew) && call->lease != 0);
        break;
    case TN_LOCK_OP_REVOKE:
        tn_assert(!uses_lock_grant(client) && call->lease != 0);
        break;
    default:
        break;
    }
}

void tn__lock_client_check(const struct tn__lock_client *client)
{
    check_client_endpoints(client);
    check_client_action(client);
    check_client_grant(client);
    if (client->action.kind == TN_LOCK_DO_CALL) {
        check_client_request(client);
    }
}
