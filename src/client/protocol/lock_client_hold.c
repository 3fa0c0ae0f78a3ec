/* Keeping a lock: see lock_client.h.
 *
 * A durable lock is renewed at any endpoint. A plain lock is renewed at `home`, but a member that
 * stops gives its locks to another one, where they get new ids. So after a failed renewal or a
 * broken session the client *follows* its lock: it repeats the acquire at the next endpoint. Unless
 * the id is known to have ended, such attempts alternate with renewals.
 *
 * If the lock is adoptable, the repeated acquire asks the member to adopt it (H11). The client then
 * also follows after a renewal that is slow or gives little time. It asks one endpoint after the
 * other, and does not wait for a silent `home`, which would use up the time.
 *
 * But all members may be slow, and a new connection takes several round trips. So the session and
 * the connection to `home` stay open. After a failed attempt the client looks for the late answer
 * of its renewal. If `home` has answered, and an attempt gets no answer, it renews there again.
 *
 * The time, in lease times: a sound member grants at least 0.67, and the client renews while 0.6
 * are left. After a timeout of 0.1, it has 0.25 until the margin of 0.25 begins. A member that is
 * cut off is noticed when it grants less than 0.5, which leaves about as much. An adoption takes
 * one round trip of the client, and two between the members. */
#include <string.h>

#include "client/protocol/lock_client_internal.h"
#include "client/protocol/renewal_grid.h"

#define HOLD_MARGIN_NS_MIN (100 * TN_MILLISECOND)
#define HOLD_RETRY_NS_MIN (20 * TN_MILLISECOND)
#define HOLD_RETRY_NS_MAX TN_SECOND

/* Of the usual time: for the timeout of a renewal, and the adoption after it. */
#define HOLD_RESERVE_PERCENT 35U

/* A grant is fresh if it was requested less than this part of its time ago. */
#define HOLD_FRESH_PARTS 50U

/* Renewals of one grant, and grants of one wait, that may leave too little time. */
#define HOLD_ATTEMPTS_MAX 3U
#define HOLD_GRANTS_MAX 10U

/* The state only moves on, and the first reason for it stays. */
static void end_grant(struct tn__lock_client *client, enum tn__grant_state state,
                      enum tn__lock_why why, const struct tn__lock_event *event)
{
    if (client->state < state) {
        client->state = state;
        client->dismissed = why >= TN_LOCK_WHY_OPERATOR;
        tn__lock_fill_reason(client, &client->reason, why, event);
    }
}

/* Does this end of a session speak only of the id, so that another member may adopt the lock? */
static bool ends_only_id(const struct tn__lock_client *client, const struct tn__lock_event *event)
{
    return (event->kind == TN_LOCK_GOT_ENDING || event->kind == TN_LOCK_GOT_LOST) &&
           (event->why == TN_LOCK_WHY_STOPPING || event->why == TN_LOCK_WHY_EXPIRED) &&
           client->session.is_adoptable && client->state == TN_GRANT_LOCKED &&
           client->now < tn__lock_renewal_end(client);
}

/* The client follows, which opens a new session. */
static void replace_broken_session(struct tn__lock_client *client)
{
    struct tn__lock_session *session = &client->session;
    if (session->is_adoptable && !session->must_follow) {
        /* Only the connection may have failed, and a proxy may cut each new one, too. */
        session->successor = client->home + 1;
        client->renewal.due =
            tn__smaller(client->renewal.due, client->renewal.begun_at + session->usual_ns / 10);
    }
    session->must_follow = true;
}

static void take_holder_event(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_session *session = &client->session;
    if (event->kind == TN_LOCK_GOT_MOVED) {
        bool is_known = event->successor < client->options.endpoints->count;
        session->successor = is_known ? event->successor + 1 : 0;
        session->has_moved = session->must_follow = true;
        client->renewal.due = client->now;
    } else if (ends_only_id(client, event)) {
        tn__lock_note(client, event->why, event);
        session->has_moved = session->must_follow = true;
        client->renewal.due = client->now;
    } else if (event->kind == TN_LOCK_GOT_ENDING || event->kind == TN_LOCK_GOT_LOST) {
        /* A server that stops leaves the lock to run out by itself. */
        bool is_lost = event->kind == TN_LOCK_GOT_LOST && event->why != TN_LOCK_WHY_STOPPING;
        end_grant(client, is_lost ? TN_GRANT_LOST : TN_GRANT_ENDING, event->why, event);
    } else if (!tn__lock_is_answer(event)) {
        if (event->kind != TN_LOCK_GOT_END) {
            replace_broken_session(client);
        }
        client->action.closes_stream = true;
    }
}

/* ---- Following a plain lock ------------------------------------------------------------------ */

/* H11: a member that can't renew its lease grants less and less time. */
static void rate_granted_time(struct tn__lock_session *session, const struct tn__lock_event *event)
{
    session->is_adoptable = event->is_adoptable;
    session->usual_ns = tn__larger(session->usual_ns, event->valid_ns);
    session->must_follow = session->is_adoptable && event->valid_ns < session->usual_ns / 2;
}

static void take_followed_lock(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_session *session = &client->session;
    /* After the old time this may be a new lock, and another client may have held it. Only an
     * equal fencing token rules that out, and members without a data directory give none. */
    if (client->now < client->deadline || (event->token != 0 && event->token == client->token)) {
        client->deadline = tn__larger(client->deadline, session->sent + event->valid_ns);
    } else if (client->phase != TN_LOCK_PHASE_RELEASING) {
        end_grant(client, TN_GRANT_ENDING, TN_LOCK_WHY_EXPIRED, NULL);
    }
    if (strcmp(client->id, event->id) != 0 && client->deadline == session->sent + event->valid_ns) {
        session->usual_ns = 0; /* this member may have another lease time */
    }
    rate_granted_time(session, event);
    if (session->link != TN_HOME_USELESS) {
        client->action.disconnects |= 1U << client->home;
        session->link = TN_HOME_USELESS;
    }
    client->lease_ns = event->ttl_ns;
    client->home = client->options.endpoints->current;
    tn__lock_copy_id(client->id, event->id);
    session->has_moved = false;
}

static void note_failed_adoption(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind == TN_LOCK_GOT_NOT_FOUND) {
        end_grant(client, TN_GRANT_ENDING, TN_LOCK_WHY_UNKNOWN_ID, NULL);
    } else if (event->kind == TN_LOCK_GOT_ENDING) {
        end_grant(client, TN_GRANT_ENDING, TN_LOCK_WHY_OPERATOR, NULL);
    } else if (event->kind == TN_LOCK_GOT_REFUSED) {
        tn__lock_note(client, TN_LOCK_WHY_REFUSED, event);
    }
}

static bool may_return_home(const struct tn__lock_client *client)
{
    return client->session.link != TN_HOME_USELESS && client->phase == TN_LOCK_PHASE_HOLDING &&
           client->state == TN_GRANT_LOCKED;
}

static void keep_home_connections(struct tn__lock_client *client)
{
    if (may_return_home(client)) {
        client->action.disconnects &= ~(1U << client->home);
        client->action.closes_stream = false;
    }
}

static void on_follow_event(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_session *session = &client->session;
    bool is_dismissed = event->kind == TN_LOCK_GOT_ENDING && event->why != TN_LOCK_WHY_STOPPING;
    if (event->kind == TN_LOCK_GOT_QUEUED && client->phase != TN_LOCK_PHASE_RELEASING &&
        (client->reason.why == TN_LOCK_WHY_UNKNOWN_ID ||
         client->reason.why == TN_LOCK_WHY_EXPIRED) &&
        strcmp(event->id, client->id) == 0) {
        client->reason.why = TN_LOCK_WHY_NONE; /* the member takes the lock back */
    }
    if (!tn__lock_ends_acquire(event) && !is_dismissed) {
        tn__lock_listen(client, session->end, on_follow_event);
    } else if (event->kind == TN_LOCK_GOT_GRANTED) {
        take_followed_lock(client, event);
        session->done(client, TN_LOCK_SUCCEEDED);
    } else {
        bool may_retry = !tn__lock_is_answer(event) || event->kind == TN_LOCK_GOT_UNAVAILABLE;
        if (session->is_adoptable && client->phase != TN_LOCK_PHASE_RELEASING) {
            note_failed_adoption(client, event);
        } else if (session->is_adoptable && event->kind == TN_LOCK_GOT_NOT_FOUND) {
            client->release.is_confirmed = true; /* a majority has no such lock */
        }
        client->action.closes_stream = true;
        session->done(client, may_retry ? TN_LOCK_RETRY : TN_LOCK_FAILED);
    }
}

/* Two members that adopt at once hinder each other, so a sound one must have time for its two round
 * trips. Each takes a fiftieth of the lease time at most, unless the client's own was slower. */
static void allow_time_for_votes(struct tn__lock_client *client)
{
    struct tn__lock_session *session = &client->session;
    tn_time trip_ns = tn__larger(session->usual_ns / 50, client->now - session->sent);
    tn_time end = tn__smaller(client->now + trip_ns / 2 * 5, tn__lock_renewal_end(client));
    session->end = tn__larger(session->end, end);
}

/* A further member can share the handshakes. But `home` may be frozen, and would delay all. */
static uint32_t choose_after_busy_member(const struct tn__lock_client *client)
{
    const struct tn__lock_endpoints *endpoints = client->options.endpoints;
    uint32_t busy = client->last_call.endpoint;
    uint32_t avoided = 1U << busy | 1U << client->home | endpoints->witnesses;
    return (uint32_t)__builtin_popcount(avoided) < endpoints->count
               ? tn__lock_endpoints_best(endpoints, avoided)
               : busy;
}

static void on_follow_answer(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_session *session = &client->session;
    session->sent = event->sent;
    session->silence_ns =
        event->kind == TN_LOCK_GOT_TIMEOUT ? client->last_call.deadline - client->called_at : 0;
    if (event->is_busy) {
        session->successor = choose_after_busy_member(client) + 1;
    }
    if (event->kind == TN_LOCK_GOT_OK) {
        /* If all members are slow, the next timeouts are longer, and the adoptions cease. */
        session->trip_ns = session->renewal_ns = client->now - client->called_at;
        if (session->is_adoptable && client->phase != TN_LOCK_PHASE_RELEASING) {
            allow_time_for_votes(client);
        }
    }
    on_follow_event(client, event);
    keep_home_connections(client);
}

void tn__lock_follow(struct tn__lock_client *client, tn_time deadline, tn_time end,
                     tn__lock_done *done)
{
    struct tn__lock_session *session = &client->session;
    session->done = done;
    session->end = end;
    client->action.closes_stream = true;
    keep_home_connections(client);
    if (client->options.is_detached) {
        tn__lock_call(client, TN_LOCK_OP_ACQUIRE, end, on_follow_answer);
    } else {
        tn__lock_call(client, TN_LOCK_OP_OPEN_SESSION, deadline, on_follow_answer);
        /* An adoption displaces `home`, even if the client does not wait for the answer. So it is
         * sent only to a member that answers sooner than `home`. */
        client->action.yields_to_renewal =
            may_return_home(client) && session->link == TN_HOME_IS_LATE;
    }
    if (session->is_adoptable) {
        session->may_be_adopted = true;
        tn__lock_copy_id(client->action.id, client->id);
    }
}

/* ---- One renewal ----------------------------------------------------------------------------- */

static void end_lock_renewal(struct tn__lock_client *client, bool has_succeeded)
{
    /* A member that renews its own lease in time grants two thirds of the lease time, or more. */
    if (has_succeeded && client->state == TN_GRANT_LOCKED &&
        client->deadline < client->renewal.begun_at + tn__lock_usual_time(client) / 2) {
        tn__lock_note(client, TN_LOCK_WHY_NO_MORE_TIME, NULL);
    }
    client->renewal.then(client);
}

/* The endpoint `home` serves, so an earlier fault is over. */
static void settle_at_home(struct tn__lock_client *client)
{
    client->options.endpoints->current = client->home;
    if (!client->session.must_follow) {
        client->asked = 0;
        client->session.silence_ns = 0;
    }
    if (client->state == TN_GRANT_LOCKED) {
        client->reason.why = TN_LOCK_WHY_NONE;
    }
}

static tn__lock_step look_for_late_renewal;
static void renew_at_home(struct tn__lock_client *client, tn_time timeout_ns);

static void after_holder_follow(struct tn__lock_client *client, enum tn__lock_outcome outcome)
{
    struct tn__lock_session *session = &client->session;
    if (outcome == TN_LOCK_SUCCEEDED) {
        settle_at_home(client);
    } else {
        session->must_follow =
            session->has_moved || (session->is_adoptable && outcome == TN_LOCK_RETRY);
        tn__lock_note(client, TN_LOCK_WHY_NOT_RETURNED, NULL);
    }
    if (may_return_home(client) && session->link == TN_HOME_IS_LATE) {
        look_for_late_renewal(client);
    } else if (may_return_home(client) && session->silence_ns != 0 && !session->has_moved) {
        client->asked |= 1U << client->options.endpoints->current;
        renew_at_home(client, tn__lock_left(client, tn__lock_renewal_end(client)) / 2);
    } else {
        end_lock_renewal(client, outcome == TN_LOCK_SUCCEEDED);
    }
}

static void after_holder_refresh(struct tn__lock_client *client, enum tn__lock_outcome outcome)
{
    enum tn__lock_why loss = client->durable.loss;
    if (loss != TN_LOCK_WHY_NONE) {
        end_grant(client, loss == TN_LOCK_WHY_FORCED ? TN_GRANT_ENDING : TN_GRANT_LOST, loss, NULL);
    } else if (outcome == TN_LOCK_SUCCEEDED) {
        settle_at_home(client);
    } else if (outcome == TN_LOCK_RETRY) {
        (void)tn__lock_pass_over(client);
        client->home = client->options.endpoints->current;
    }
    end_lock_renewal(client, outcome == TN_LOCK_SUCCEEDED);
}

static void on_news_of_unknown_id(struct tn__lock_client *client,
                                  const struct tn__lock_event *event)
{
    if (event->is_of_stream) {
        take_holder_event(client, event);
        tn__lock_listen(client, client->now, on_news_of_unknown_id);
    } else {
        end_lock_renewal(client, false);
    }
}

static void on_plain_renewal(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_session *session = &client->session;
    session->link = !client->last_call.may_be_late       ? TN_HOME_USELESS
                    : event->kind == TN_LOCK_GOT_OK      ? TN_HOME_ANSWERS
                    : event->kind == TN_LOCK_GOT_TIMEOUT ? TN_HOME_IS_LATE
                                                         : TN_HOME_USELESS;
    if (event->kind == TN_LOCK_GOT_NOT_FOUND) {
        tn__lock_note(client, TN_LOCK_WHY_UNKNOWN_ID, NULL);
        session->has_moved = session->must_follow = true;
        tn__lock_listen(client, client->now, on_news_of_unknown_id); /* it may have the reason */
        return;
    }
    if (event->kind == TN_LOCK_GOT_OK) {
        /* An answer without more time is no failure: the member renews its lease soon. */
        client->deadline = tn__larger(client->deadline, event->sent + event->valid_ns);
        session->renewal_ns = client->now - session->renewed_at;
        rate_granted_time(session, event);
        session->must_follow |= session->has_moved;
        settle_at_home(client);
    } else if (event->kind == TN_LOCK_GOT_ENDING) {
        end_grant(client, TN_GRANT_ENDING, TN_LOCK_WHY_OPERATOR, NULL);
    } else {
        session->must_follow = tn__lock_note_failure(client, event) == TN_LOCK_RETRY;
    }
    end_lock_renewal(client, event->kind == TN_LOCK_GOT_OK);
}

static void on_late_renewal(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (tn__lock_is_answer(event)) {
        client->renewal.begun_at = client->session.renewed_at;
        on_plain_renewal(client, event);
    } else {
        client->session.link =
            event->kind == TN_LOCK_GOT_TIMEOUT ? TN_HOME_IS_LATE : TN_HOME_USELESS;
        end_lock_renewal(client, false);
    }
}

static void look_for_late_renewal(struct tn__lock_client *client)
{
    struct tn__lock_action *renew =
        tn__lock_call(client, TN_LOCK_OP_RENEW, client->now, on_late_renewal);
    renew->endpoint = client->home;
    renew->may_be_late = renew->resumes = true;
}

/* A frozen member gives no first answer. One that was just cut off answers, but gets no votes. So
 * both steps have a timeout. These are shorter with one endpoint, because a load balancer may
 * choose the faulty member again and again. The time is not divided into attempts that are shorter
 * than three round trips, because they would all fail. */
static void request_adoption(struct tn__lock_client *client, tn_time timeout_ns)
{
    const struct tn__lock_session *session = &client->session;
    tn_time tenth = session->usual_ns / 10;
    tn_time left = tn__lock_left(client, tn__lock_renewal_end(client));
    tn_time connection_ns = tn__larger(2 * session->trip_ns, 4 * session->renewal_ns);
    bool may_be_balanced = client->options.endpoints->count == 1;
    tn_time answer_ns = tn__larger(may_be_balanced ? tenth / 4 : tenth,
                                   tn__larger(connection_ns, session->silence_ns / 2 * 3));
    tn_time decision_ns = left == 0 ? timeout_ns : left / (may_be_balanced ? 4 : 2);
    tn_time shortest_ns = tn__smaller(3 * session->renewal_ns, tn__smaller(left, tenth));
    timeout_ns = tn__larger(timeout_ns, shortest_ns);
    answer_ns = tn__smaller(tn__larger(answer_ns, HOLD_RETRY_NS_MIN), timeout_ns);
    tn__lock_follow(client, client->now + answer_ns, client->now + decision_ns,
                    after_holder_follow);
}

static void follow_at_next_endpoint(struct tn__lock_client *client, tn_time timeout_ns)
{
    struct tn__lock_session *session = &client->session;
    (void)tn__lock_pass_over(client);
    if (session->successor != 0) {
        client->options.endpoints->current = session->successor - 1;
        session->successor = 0;
    }
    if (session->is_adoptable) {
        request_adoption(client, timeout_ns);
    } else {
        tn_time deadline = client->now + timeout_ns;
        tn__lock_follow(client, deadline, deadline, after_holder_follow);
    }
}

static void renew_at_home(struct tn__lock_client *client, tn_time timeout_ns)
{
    struct tn__lock_session *session = &client->session;
    bool may_be_late = session->is_adoptable && client->phase == TN_LOCK_PHASE_HOLDING;
    session->renewed_at = client->now;
    if (may_be_late) {
        /* H11, unless the member is known to be more distant. */
        timeout_ns =
            tn__smaller(timeout_ns, tn__larger(session->usual_ns / 10, 2 * session->renewal_ns));
    }
    struct tn__lock_action *renew =
        tn__lock_call(client, TN_LOCK_OP_RENEW, client->now + timeout_ns, on_plain_renewal);
    renew->endpoint = client->home;
    renew->may_be_late = may_be_late;
    tn__lock_copy_id(renew->id, client->id);
}

static void renew_lock(struct tn__lock_client *client, tn_time timeout_ns, tn__lock_step *then)
{
    struct tn__lock_session *session = &client->session;
    tn_time deadline = client->now + timeout_ns;
    client->renewal.begun_at = client->now;
    client->renewal.then = then;
    if (client->options.is_durable) {
        tn__lock_durable_refresh(client, deadline, after_holder_refresh);
    } else if (session->must_follow) {
        follow_at_next_endpoint(client, timeout_ns);
    } else {
        renew_at_home(client, timeout_ns);
    }
}

/* A renewal gets half of the time, so that a dead connection leaves time for a new one. The first
 * attempt so gets more than an eighth of the lease time, which a distant member needs. */
static bool renew_lock_if_due(struct tn__lock_client *client, tn__lock_step *then)
{
    tn_time left = tn__lock_left(client, tn__lock_renewal_end(client));
    bool is_due =
        client->state == TN_GRANT_LOCKED && client->now >= client->renewal.due && left > 0;
    if (is_due) {
        renew_lock(client, left / 2, then);
    }
    return is_due;
}

static void on_news_during_check(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->is_of_stream) {
        take_holder_event(client, event);
        tn__lock_listen(client, client->now, on_news_during_check);
    } else if (!renew_lock_if_due(client, client->renewal.then)) {
        client->renewal.then(client);
    }
}

void tn__lock_refresh(struct tn__lock_client *client, tn__lock_step *then)
{
    client->renewal.due =
        client->deadline - tn__smaller(client->deadline, tn__lock_usual_time(client) / 3 * 2);
    client->renewal.then = then;
    tn__lock_listen(client, client->now, on_news_during_check);
}

/* ---- Holding --------------------------------------------------------------------------------- */

static tn__lock_handler on_holder_event;

/* The key's renewal could take the connection of an outstanding one. */
static tn_time holder_key_due(const struct tn__lock_client *client)
{
    return client->session.link == TN_HOME_IS_LATE ? TN_TIME_NEVER : tn__lock_key_due(client);
}

static void hold_lock(struct tn__lock_client *client)
{
    bool renews = client->state == TN_GRANT_LOCKED && !client->options.is_detached &&
                  tn__larger(client->now, client->renewal.due) < tn__lock_client_held_until(client);
    client->phase = TN_LOCK_PHASE_HOLDING;
    tn_time due = tn__smaller(client->renewal.due, holder_key_due(client));
    tn__lock_listen(client, renews ? due : TN_TIME_NEVER, on_holder_event);
    client->action.kind = TN_LOCK_DO_HOLD;
}

/* The client pauses only when it has asked each endpoint to adopt. */
static bool adopts_at_once(const struct tn__lock_client *client)
{
    const struct tn__lock_endpoints *endpoints = client->options.endpoints;
    uint32_t asked = client->asked | 1U << endpoints->current;
    return client->session.is_adoptable && client->session.must_follow &&
           (uint32_t)__builtin_popcount(asked) < endpoints->count;
}

/* Renew after a third of the usable time, and early enough for an adoption. Do it sooner after a
 * failure, and while little time is left, because the answer or the member's own renewal was late.
 * A slow store needs longer to change its leader, so its lease is renewed sooner, too.
 * The wait counts from the start of the last attempt, so a slow attempt is followed at once. */
static void plan_lock_renewal(struct tn__lock_client *client)
{
    tn_time begun_at = client->renewal.begun_at;
    tn_time term_at = tn__lock_renewal_end(client);
    tn_time left = term_at - tn__smaller(begun_at, term_at);
    bool is_urgent =
        client->reason.why != TN_LOCK_WHY_NONE || term_at < client->now + client->margin / 2 * 3;
    bool is_slow = client->options.is_durable && client->now < client->durable.slow_until;
    tn_time wait = is_urgent ? tn__smaller(left / 8, HOLD_RETRY_NS_MAX) : left / (is_slow ? 8 : 3);
    if (client->session.is_adoptable) {
        tn_time reserve_ns = client->session.usual_ns / 100 * HOLD_RESERVE_PERCENT;
        wait = tn__smaller(wait, tn__larger(left - tn__smaller(left, reserve_ns), left / 8));
    }
    client->renewal.due = begun_at + tn__larger(wait, HOLD_RETRY_NS_MIN);
    if (!is_urgent && !is_slow && !client->session.must_follow) {
        client->renewal.due = (client->options.is_durable ? tn__grid_steady : tn__grid_varying)(
            begun_at, client->renewal.due - begun_at, client->options.phase);
    }
    if (adopts_at_once(client)) {
        client->renewal.due = client->now;
    }
    hold_lock(client);
}

static void on_holder_event(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->is_of_stream) {
        take_holder_event(client, event);
    }
    if (event->kind == TN_LOCK_GOT_TIMEOUT && client->now >= holder_key_due(client)) {
        tn__lock_renew_key(client, hold_lock);
    } else if (event->kind != TN_LOCK_GOT_TIMEOUT ||
               !renew_lock_if_due(client, plan_lock_renewal)) {
        hold_lock(client);
    }
}

/* ---- Enough time to begin -------------------------------------------------------------------- */

/* Too little time once is bad luck. Always too little is a margin that does not fit the lease. */
static void after_short_grant(struct tn__lock_client *client)
{
    if (client->margin < client->lease_ns && ++client->wait.grants_count < HOLD_GRANTS_MAX) {
        tn__lock_wait_begin(client);
    } else {
        tn__lock_note(client, TN_LOCK_WHY_MARGIN, NULL);
        tn__lock_withdraw(client);
    }
}

static tn__lock_step renew_new_grant;

static void choose_lock_margin(struct tn__lock_client *client)
{
    tn_time left = tn__lock_left(client, client->deadline);
    tn_time given = client->options.margin_ns;
    tn_time usual = tn__larger(tn__smaller(left, client->lease_ns) / 4, HOLD_MARGIN_NS_MIN);
    client->margin = given != 0 ? given : usual;
    if (given >= client->lease_ns) {
        tn__lock_release(client, after_short_grant);
    } else if (client->state != TN_GRANT_LOST && left > client->margin + client->margin / 4) {
        plan_lock_renewal(client);
    } else {
        renew_new_grant(client);
    }
}

/* A grant after a long wait may have little time left, so it is renewed at once. */
static void renew_new_grant(struct tn__lock_client *client)
{
    if (client->state != TN_GRANT_LOCKED || client->renewal.attempts_count++ == HOLD_ATTEMPTS_MAX) {
        tn__lock_release(client, after_short_grant);
        return;
    }
    tn_time left = tn__lock_left(client, client->deadline);
    renew_lock(client, tn__larger(left / 4, HOLD_RETRY_NS_MIN), choose_lock_margin);
}

/* A renewal would add next to nothing to a fresh grant, and so to the margin. */
static bool is_grant_fresh(const struct tn__lock_client *client)
{
    return client->state == TN_GRANT_LOCKED && client->reason.why == TN_LOCK_WHY_NONE &&
           client->now - client->wait.asked_at < tn__lock_usual_time(client) / HOLD_FRESH_PARTS;
}

void tn__lock_hold_begin(struct tn__lock_client *client)
{
    client->renewal.attempts_count = 0;
    if (client->options.is_detached && client->state == TN_GRANT_LOCKED) {
        hold_lock(client);
    } else if (is_grant_fresh(client)) {
        client->renewal.begun_at = client->wait.asked_at;
        client->session.renewal_ns = client->session.trip_ns;
        choose_lock_margin(client);
    } else {
        renew_new_grant(client);
    }
}
