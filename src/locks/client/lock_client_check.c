/* The requests of the check for the other kind of lock. other_kind.h has its rules.
 *
 * The lock is held during the check, and may be shorter than an election timeout. So a request gets
 * half of the lock's time at most, and the lock is renewed between two requests. */
#include "locks/client/lock_client_internal.h"

#define CHECK_ELECTION_NS_DEFAULT TN_SECOND        /* until a server has stated its own */
#define CHECK_REQUEST_NS_MIN (50 * TN_MILLISECOND) /* from one request to the next */

static tn__lock_step send_kind_check;

static struct tn__lock_action *call_for_check(struct tn__lock_client *client,
                                              enum tn__lock_operation operation, tn_time deadline,
                                              tn__lock_handler *handler)
{
    deadline = tn__smaller(deadline, client->now + tn__lock_left(client, client->deadline) / 2);
    struct tn__lock_action *action = tn__lock_call(client, operation, deadline, handler);
    action->endpoint = client->check.endpoint;
    return action;
}

/* ---- The other kind has the name ------------------------------------------------------------- */

static void on_yield_pause(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    (void)event;
    tn__lock_wait_begin(client);
}

static void yield_to_other_kind(struct tn__lock_client *client)
{
    struct tn__lock_check *check = &client->check;
    tn_time until = client->wait.until;
    client->phase = TN_LOCK_PHASE_WAITING;
    client->action.warnings |= check->has_warned ? 0 : TN_LOCK_WARN_TWO_KINDS;
    check->has_warned = true;
    if (client->now >= until) {
        tn__lock_note(client, until == TN_LOCK_ONCE ? TN_LOCK_WHY_HELD : TN_LOCK_WHY_OTHER_KIND,
                      NULL);
        client->reason.is_late = until != TN_LOCK_ONCE;
        tn__lock_withdraw(client);
        return;
    }
    uint32_t random = (uint32_t)tn__random_next(&client->random);
    tn_time pause = tn__kind_pause(check->yields_count++, random);
    tn__lock_sleep(client, tn__smaller(until, client->now + pause), on_yield_pause);
}

/* ---- Answers --------------------------------------------------------------------------------- */

/* A lock that has ended during the check is not used: tn__lock_hold_begin() waits again. */
static void continue_kind_check(struct tn__lock_client *client)
{
    if (client->state == TN_GRANT_LOCKED && client->now >= client->deadline) {
        client->state = TN_GRANT_ENDING;
    }
    if (client->state != TN_GRANT_LOCKED) {
        tn__lock_hold_begin(client);
    } else if (client->check.step == TN_KIND_HOLD_UNCHECKED) {
        client->action.warnings |= TN_LOCK_WARN_UNCHECKED;
        tn__lock_hold_begin(client);
    } else {
        send_kind_check(client);
    }
}

static void take_kind_answer(struct tn__lock_client *client, enum tn__kind_answer answer,
                             uint64_t token)
{
    struct tn__lock_check *check = &client->check;
    check->step = tn__kind_check_take(&check->rule, answer, token, client->now);
    if (check->step == TN_KIND_HOLD) {
        tn__lock_hold_begin(client);
    } else if (check->step == TN_KIND_GIVE_UP) {
        tn__lock_release(client, yield_to_other_kind);
    } else {
        tn__lock_refresh(client, continue_kind_check);
    }
}

static void take_kind_silence(struct tn__lock_client *client)
{
    struct tn__lock_check *check = &client->check;
    if (check->step == TN_KIND_ASK) {
        client->action.disconnects |= 1U << check->endpoint;
        check->endpoint =
            tn__lock_endpoints_next(client->options.endpoints, check->endpoint, &check->asked);
        if (check->unasked_count > 0) {
            check->unasked_count--;
            tn__kind_check_fail_over(&check->rule, client->now);
        }
    }
    take_kind_answer(client, TN_KIND_NO_ANSWER, 0);
}

static void on_election_timeout(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->election_ns != 0) {
        client->check.election_ns = client->check.rule.election_ns = event->election_ns;
    }
    take_kind_silence(client);
}

static void ask_election_timeout(struct tn__lock_client *client)
{
    call_for_check(client, TN_LOCK_OP_CHECK_STATUS, client->now + CHECK_ELECTION_NS_DEFAULT / 4,
                   on_election_timeout);
}

/* The client of a plain lock needs the election timeout only if its check is slow. */
static void on_check_pause(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    (void)event;
    if (client->check.election_ns == 0) {
        tn__lock_refresh(client, ask_election_timeout);
    } else {
        take_kind_silence(client);
    }
}

/* If the release has failed, the lock of the check expires. */
static void on_check_released(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    (void)event;
    take_kind_answer(client, TN_KIND_FREE, 0);
}

static void on_plain_holder(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    take_kind_answer(client, TN_KIND_IN_USE, event->token);
}

static void on_kind_check(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_check *check = &client->check;
    if (event->kind == TN_LOCK_GOT_OK && client->options.is_durable) {
        struct tn__lock_action *release = call_for_check(
            client, TN_LOCK_OP_CHECK_RELEASE, client->now + TN_KIND_TTL_NS, on_check_released);
        tn__lock_copy_id(release->id, event->id);
    } else if (event->kind == TN_LOCK_GOT_OK) {
        take_kind_answer(client, event->is_in_use ? TN_KIND_IN_USE : TN_KIND_FREE, 0);
    } else if (event->kind == TN_LOCK_GOT_HELD) {
        call_for_check(client, TN_LOCK_OP_CHECK_HOLDER, client->now + check->rule.election_ns,
                       on_plain_holder);
    } else if (event->kind == TN_LOCK_GOT_REFUSED) {
        take_kind_answer(client, TN_KIND_NOT_OFFERED, 0);
    } else {
        if (event->kind != TN_LOCK_GOT_TIMEOUT || check->failure.why == TN_LOCK_WHY_NONE) {
            tn__lock_fill_reason(client, &check->failure, TN_LOCK_WHY_NO_ANSWER, event);
        }
        tn_time next = client->called_at + CHECK_REQUEST_NS_MIN;
        tn__lock_sleep(client, tn__smaller(next, client->last_call.deadline), on_check_pause);
    }
}

static void send_kind_check(struct tn__lock_client *client)
{
    const struct tn__lock_check *check = &client->check;
    enum tn__lock_operation operation =
        client->options.is_durable ? TN_LOCK_OP_CHECK_ACQUIRE : TN_LOCK_OP_CHECK_KEYS;
    struct tn__lock_action *action =
        call_for_check(client, operation, tn__kind_check_deadline(&check->rule), on_kind_check);
    action->wait_ns = check->step == TN_KIND_QUEUE ? TN_KIND_QUEUE_NS : 0;
}

void tn__lock_check_begin(struct tn__lock_client *client)
{
    const struct tn__lock_client_options *options = &client->options;
    struct tn__lock_check *check = &client->check;
    client->phase = TN_LOCK_PHASE_CHECKING;
    if ((options->is_durable && !client->durable.is_tenured) || options->has_durable_outer ||
        check->is_nested) {
        tn__lock_hold_begin(client);
        return;
    }
    tn_time election_ns = check->election_ns != 0 ? check->election_ns : CHECK_ELECTION_NS_DEFAULT;
    check->rule = tn__kind_check_begin(options->is_durable, election_ns, client->now);
    check->step = TN_KIND_ASK;
    check->endpoint = client->home;
    check->asked = 0;
    check->unasked_count = options->endpoints->count - 1;
    check->failure.why = TN_LOCK_WHY_NONE;
    send_kind_check(client);
}
