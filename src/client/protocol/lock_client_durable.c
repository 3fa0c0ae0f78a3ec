/* A durable lock at one endpoint: see lock_client.h. durable_queue.h has the rules of its queue.
 *
 *   status --> lease --> key --> read the queue --> holds
 *                                  ^        | waits
 *                          deleted |        v
 *                                  +----- watch <--> renew, check the key, read the blocker
 *
 * The client chooses the id of its lease, so each step can be repeated at any endpoint. A waiter
 * keeps its place when it moves, and its renewals are its probes (rule 3).
 *
 * A lease ends no sooner than its TTL after a renewal was sent. Twice the cluster's drift is taken
 * off, because the server's clock may be fast while this one is slow.
 *
 * A renewal needs no login, but a read does. So the client reads its key only if the answer to the
 * renewal does not show it as unchanged (rule 8). The token is the revision of the unchanged key.
 *
 * A holder cannot tell a slow member from a frozen one. So after a timeout it renews at the next
 * endpoint, but keeps its first two unanswered renewals open, and looks for their answers after
 * each further failure. It need not wait on all these connections at once, because each attempt
 * gets only a part of the time that is left. With all renewals on one stream, as in etcd's client,
 * the lock would end when that stream's member freezes. */
#include <stdio.h>

#include "client/protocol/lock_client_internal.h"

#define ETCD_DRIFT_PPM 500U /* etcd states none */

/* A renewal is slow if it takes more than this part of the lease time. */
#define SLOW_RENEWAL_PARTS 20U

static tn__lock_step read_queue_turn, await_deletion;

/* ---- The lease ------------------------------------------------------------------------------- */

static void take_lease_ttl(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->ttl_ns == 0) {
        client->lease = 0;
        return;
    }
    client->lease_ns = event->ttl_ns - event->ttl_ns / 1000000 * 2 * client->durable.drift_ppm;
    client->renewal.due = event->sent + client->lease_ns / 3;
    client->durable.renewed_until = event->sent + client->lease_ns;
}

static void count_lease_time(struct tn__lock_client *client)
{
    client->deadline = tn__larger(client->deadline, client->durable.renewed_until);
}

static void on_own_key(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind != TN_LOCK_GOT_OK) {
        client->durable.done(client, tn__lock_note_failure(client, event));
        return;
    }
    /* `unlock --force` writes to the key. */
    client->durable.loss = event->version == 0  ? TN_LOCK_WHY_KEY_DELETED
                           : event->version > 1 ? TN_LOCK_WHY_FORCED
                                                : TN_LOCK_WHY_NONE;
    if (client->durable.loss == TN_LOCK_WHY_NONE) {
        count_lease_time(client);
    }
    client->durable.done(client, TN_LOCK_SUCCEEDED);
}

/* The renewal has shown that the lease's only key is newer than the token, so the lock has ended.
 * The read only finds out how. It fails if the login has ended, and the holder must still stop. */
static void on_changed_key(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind == TN_LOCK_GOT_OK || event->kind == TN_LOCK_GOT_CANCELLED) {
        on_own_key(client, event);
        return;
    }
    client->durable.loss = TN_LOCK_WHY_FORCED;
    client->durable.done(client, TN_LOCK_SUCCEEDED);
}

/* A slow renewal may have used up its timeout, so a holder's read gets half of the time left. */
static tn_time own_key_deadline(const struct tn__lock_client *client)
{
    bool waits = client->phase == TN_LOCK_PHASE_WAITING;
    tn_time left = waits ? 0 : tn__lock_left(client, tn__lock_renewal_end(client));
    return tn__larger(client->last_call.deadline, client->now + left / 2);
}

static void take_refreshed_lease(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    take_lease_ttl(client, event);
    client->durable.late_count = 0;
    if (client->lease == 0) {
        client->durable.loss = TN_LOCK_WHY_LEASE_ENDED;
        client->durable.done(client, TN_LOCK_SUCCEEDED);
    } else if (tn__lease_keys_are_unchanged(event->keys, (int64_t)client->token)) {
        count_lease_time(client);
        client->durable.done(client, TN_LOCK_SUCCEEDED);
    } else {
        bool is_changed = client->phase != TN_LOCK_PHASE_WAITING && event->keys.count == 1 &&
                          event->keys.revision > (int64_t)client->token;
        tn__lock_call(client, TN_LOCK_OP_READ_KEY, own_key_deadline(client),
                      is_changed ? on_changed_key : on_own_key);
    }
}

static tn__lock_handler on_late_refresh;

/* Look at the first `count` outstanding renewals. The newest comes first, as it gives most time. */
static void look_for_late_refresh(struct tn__lock_client *client, uint32_t count)
{
    if (count == 0) {
        client->durable.done(client, TN_LOCK_RETRY);
        return;
    }
    struct tn__lock_action *look =
        tn__lock_call(client, TN_LOCK_OP_KEEP_ALIVE, client->now, on_late_refresh);
    look->resumes = true;
    look->late_index = count - 1;
    look->endpoint = client->durable.late_endpoints[count - 1];
}

static void on_late_refresh(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind != TN_LOCK_GOT_OK) {
        look_for_late_refresh(client, client->last_call.late_index);
        return;
    }
    client->options.endpoints->current = client->home = client->last_call.endpoint;
    client->renewal.begun_at = event->sent;
    take_refreshed_lease(client, event);
}

static void on_lease_refreshed(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_durable *durable = &client->durable;
    if (client->now - client->called_at > client->lease_ns / SLOW_RENEWAL_PARTS) {
        durable->slow_until = client->now + client->lease_ns;
    }
    if (event->kind == TN_LOCK_GOT_OK) {
        take_refreshed_lease(client, event);
        return;
    }
    uint32_t earlier_count = durable->late_count;
    if (event->kind == TN_LOCK_GOT_TIMEOUT && client->last_call.may_be_late) {
        durable->late_endpoints[durable->late_count++] = client->last_call.endpoint;
    }
    if (tn__lock_note_failure(client, event) == TN_LOCK_RETRY) {
        look_for_late_refresh(client, earlier_count);
    } else {
        durable->done(client, TN_LOCK_FAILED);
    }
}

void tn__lock_durable_refresh(struct tn__lock_client *client, tn_time deadline, tn__lock_done *done)
{
    struct tn__lock_durable *durable = &client->durable;
    durable->loss = TN_LOCK_WHY_NONE;
    durable->done = done;
    struct tn__lock_action *renew =
        tn__lock_call(client, TN_LOCK_OP_KEEP_ALIVE, deadline, on_lease_refreshed);
    renew->may_be_late =
        client->phase == TN_LOCK_PHASE_HOLDING && durable->late_count < TN_LOCK_LATE_MAX;
    renew->late_index = durable->late_count;
}

/* ---- The watch ------------------------------------------------------------------------------- */

/* If another endpoint can take over, a silent one must not use up the waiter's lease. */
static tn_time waiter_deadline(const struct tn__lock_client *client)
{
    tn_time patience = tn__larger(client->lease_ns / 3, TN_LOCK_PROBE_NS_MIN);
    bool is_first = client->options.endpoints->count > 1 && client->asked == 0 &&
                    client->wait.failed_rounds == 0 && client->durable.has_waited;
    return client->now +
           (is_first ? tn__smaller(patience, client->wait.answer_ns) : client->wait.answer_ns);
}

/* The outcome of a waiter's refresh. A waiter that has lost its key must queue again. */
static enum tn__lock_outcome outcome_for_place(struct tn__lock_client *client,
                                               enum tn__lock_outcome outcome)
{
    enum tn__lock_why loss = client->durable.loss;
    if (loss != TN_LOCK_WHY_KEY_DELETED && loss != TN_LOCK_WHY_LEASE_ENDED) {
        return outcome;
    }
    tn__lock_note(client, TN_LOCK_WHY_PLACE_LOST, NULL);
    return TN_LOCK_RETRY;
}

static void on_blocker_key(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind != TN_LOCK_GOT_OK) {
        tn__lock_attempt_fail(client, event);
    } else if (event->version == 0) {
        read_queue_turn(client);
    } else {
        await_deletion(client);
    }
}

static void after_waiter_refresh(struct tn__lock_client *client, enum tn__lock_outcome outcome)
{
    outcome = outcome_for_place(client, outcome);
    if (outcome != TN_LOCK_SUCCEEDED) {
        tn__lock_attempt_end(client, outcome);
        return;
    }
    tn__lock_wait_reset(client);
    /* A proxy may keep a dead watch open, or a load balancer may have led it to a silent member. */
    tn__lock_call(client, TN_LOCK_OP_READ_BLOCKER, waiter_deadline(client), on_blocker_key);
}

static void on_queue_event(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    const struct tn__lock_durable *durable = &client->durable;
    bool is_quiet = event->kind == TN_LOCK_GOT_TIMEOUT || event->kind == TN_LOCK_GOT_OK;
    /* A proxy closes a watch that has been idle for long. That is no fault. */
    bool was_idle = !is_quiet && !tn__lock_is_answer(event) &&
                    client->now >= durable->watched_at + client->wait.answer_ns;
    if (event->kind == TN_LOCK_GOT_DELETED || was_idle ||
        (is_quiet && client->now >= durable->end)) {
        read_queue_turn(client);
    } else if (!is_quiet) {
        tn__lock_attempt_fail(client, event);
    } else if (client->now >= client->renewal.due) {
        tn__lock_durable_refresh(client, waiter_deadline(client), after_waiter_refresh);
    } else {
        await_deletion(client);
    }
}

static void await_deletion(struct tn__lock_client *client)
{
    tn__lock_listen(client, tn__smaller(client->renewal.due, client->durable.end), on_queue_event);
}

static void on_watch_opened(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind == TN_LOCK_GOT_OK) {
        on_queue_event(client, event);
    } else {
        tn__lock_attempt_fail(client, event);
    }
}

/* ---- The queue ------------------------------------------------------------------------------- */

/* Would the wait be a deadlock? The outer locks stay until this program ends. So does each later
 * writer, which waits for them. Overwrites the queue's modes with those of these keys. */
static bool waits_for_outer(const struct tn__lock_client *client,
                            const struct tn__lock_queue *queue)
{
    size_t staying = 0;
    for (size_t i = 0; i < queue->count; i++) {
        if (queue->keys[i].is_outer || (staying > 0 && queue->modes[i].kind == TN_DURABLE_WRITER)) {
            queue->modes[staying++] = queue->modes[i];
        }
    }
    queue->modes[staying] = client->options.mode;
    return tn__durable_decide(queue->modes, staying).verdict == TN_DURABLE_WAITS;
}

static void wait_for_blockers(struct tn__lock_client *client, const struct tn__lock_queue *queue)
{
    struct tn__lock_durable *durable = &client->durable;
    bool is_foreign = queue->modes[durable->turn.blocker].kind == TN_DURABLE_FOREIGN;
    if (is_foreign && client->turns.is_joining) { /* other data blocks no plain lock */
        tn__lock_attempt_end(client, TN_LOCK_FAILED);
        return;
    }
    if (durable->horizon == 0 && waits_for_outer(client, queue)) {
        tn__lock_note(client, TN_LOCK_WHY_DEADLOCK, NULL);
        tn__lock_attempt_end(client, TN_LOCK_FAILED);
        return;
    }
    durable->horizon = queue->keys[durable->turn.horizon].token;
    if (!durable->has_warned && is_foreign) {
        durable->has_warned = true;
        client->action.warnings |= TN_LOCK_WARN_FOREIGN_KEY;
    }
    if (client->now >= durable->end) {
        tn__lock_note(client, is_foreign ? TN_LOCK_WHY_BLOCKED : TN_LOCK_WHY_HELD, NULL);
        tn__lock_attempt_end(client, TN_LOCK_TAKEN);
        return;
    }
    client->reason.why = TN_LOCK_WHY_NONE; /* so that the next failure is reported */
    durable->has_waited = true;
    durable->watched_at = client->now;
    tn__lock_call(client, TN_LOCK_OP_OPEN_WATCH, waiter_deadline(client), on_watch_opened);
}

static void end_durable_attempt(struct tn__lock_client *client, enum tn__lock_outcome outcome)
{
    outcome = outcome_for_place(client, outcome);
    if (outcome == TN_LOCK_SUCCEEDED && client->options.is_durable) {
        (void)snprintf(client->id, sizeof(client->id), "%lld", (long long)client->lease);
    }
    tn__lock_attempt_end(client, outcome);
}

static tn__lock_handler on_queue_window;

static void read_queue_window(struct tn__lock_client *client, size_t keys_max, tn_time deadline)
{
    struct tn__lock_action *read =
        tn__lock_call(client, TN_LOCK_OP_READ_QUEUE, deadline, on_queue_window);
    read->keys_max = keys_max;
    read->revision_max =
        client->durable.horizon != 0 ? client->durable.horizon : (int64_t)client->token - 1;
}

static void on_queue_window(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_durable *durable = &client->durable;
    const struct tn__lock_queue *queue = &event->queue;
    size_t keys_max = client->last_call.keys_max;
    if (event->kind == TN_LOCK_GOT_NOT_FOUND) {
        tn__lock_note(client, TN_LOCK_WHY_PLACE_LOST, NULL);
        tn__lock_attempt_end(client, TN_LOCK_RETRY);
        return;
    }
    if (event->kind != TN_LOCK_GOT_OK) {
        tn__lock_attempt_fail(client, event);
        return;
    }
    queue->modes[queue->count] = client->options.mode;
    durable->turn = tn__durable_decide(queue->modes, queue->count);
    if (durable->turn.verdict == TN_DURABLE_REFUSED) {
        tn__lock_note(client, TN_LOCK_WHY_OTHER_LIMIT, NULL);
        tn__lock_attempt_end(client, TN_LOCK_FAILED);
    } else if (durable->turn.verdict == TN_DURABLE_WAITS) {
        wait_for_blockers(client, queue);
    } else if (keys_max > 0 && queue->count >= keys_max) { /* an earlier key may block */
        read_queue_window(client, 2 * keys_max, client->last_call.deadline);
    } else if (durable->has_waited && client->options.is_detached) {
        /* The TTL of a detached lock counts from the grant. */
        tn__lock_durable_refresh(client, waiter_deadline(client), end_durable_attempt);
    } else {
        end_durable_attempt(client, TN_LOCK_SUCCEEDED);
    }
}

static void read_queue_turn(struct tn__lock_client *client)
{
    const struct tn__lock_client_options *options = &client->options;
    bool needs_all = client->durable.horizon == 0 &&
                     (options->mode.kind != TN_DURABLE_WRITER || options->has_durable_outer);
    client->action.closes_stream = true;
    read_queue_window(client, needs_all ? 0 : tn__durable_window(options->mode),
                      waiter_deadline(client));
    /* An outer lock may be one of the readers. */
    client->action.skips_readers =
        needs_all && options->mode.kind == TN_DURABLE_READER && !options->has_durable_outer;
}

/* ---- A lease and its key --------------------------------------------------------------------- */

static void on_former_revoked(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (!tn__lock_is_answer(event) || event->kind == TN_LOCK_GOT_UNAVAILABLE) {
        tn__lock_attempt_fail(client, event);
        return;
    }
    client->turns.former_lease = 0;
    read_queue_turn(client);
}

static void on_key_put(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind != TN_LOCK_GOT_OK) {
        tn__lock_attempt_fail(client, event);
        return;
    }
    if (event->token != client->token) {
        client->token = event->token;
        client->durable.horizon = 0;
    }
    if (client->turns.former_lease != 0) {
        tn__lock_call(client, TN_LOCK_OP_REVOKE, waiter_deadline(client), on_former_revoked)
            ->lease = client->turns.former_lease;
    } else {
        read_queue_turn(client);
    }
}

static tn__lock_handler on_lease_claimed;

static void claim_key_lease(struct tn__lock_client *client, tn_time deadline)
{
    if (client->lease != 0) {
        tn__lock_call(client, TN_LOCK_OP_KEEP_ALIVE, deadline, on_lease_claimed);
        return;
    }
    /* It has 19 digits, by which `tenure unlock` knows it. */
    client->lease = (int64_t)(tn__random_next(&client->random) >> 1 | 1ULL << 62);
    client->deadline = 0;
    client->durable.horizon = 0;
    tn__lock_call(client, TN_LOCK_OP_GRANT_LEASE, deadline, on_lease_claimed);
}

static void on_lease_claimed(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    if (event->kind != TN_LOCK_GOT_OK) {
        tn__lock_attempt_fail(client, event);
        return;
    }
    take_lease_ttl(client, event);
    if (client->lease != 0) {
        count_lease_time(client); /* no lock is granted before a read of the queue finds the key */
        tn__lock_call(client, TN_LOCK_OP_PUT_KEY, tn__lock_whole_deadline(client), on_key_put);
    } else if (client->last_call.operation == TN_LOCK_OP_KEEP_ALIVE) {
        claim_key_lease(client, tn__lock_whole_deadline(client));
    } else {
        tn__lock_note(client, TN_LOCK_WHY_PLACE_LOST, NULL);
        tn__lock_attempt_end(client, TN_LOCK_RETRY);
    }
}

/* All members of a cluster have the same drift bound. */
static void learn_lease_server(struct tn__lock_durable *durable, bool is_tenured,
                               uint32_t drift_ppm)
{
    durable->knows_server = true;
    durable->is_tenured = is_tenured;
    durable->drift_ppm = is_tenured ? drift_ppm : ETCD_DRIFT_PPM;
}

/* The answer of etcd is not trusted for later locks. If a tenured took its place, they would skip
 * the check for the other kind. */
static void on_server_status(struct tn__lock_client *client, const struct tn__lock_event *event)
{
    struct tn__lock_endpoints *endpoints = client->options.endpoints;
    if (event->kind != TN_LOCK_GOT_OK) {
        tn__lock_attempt_fail(client, event);
        return;
    }
    learn_lease_server(&client->durable, event->is_tenured, event->drift_ppm);
    if (event->is_tenured) {
        endpoints->status = (struct tn__lock_trust){client->last_call.endpoint,
                                                    client->called_at + TN_LOCK_STATUS_TRUST_NS};
        endpoints->drift_ppm = event->drift_ppm;
    }
    client->turns.former_lease = event->outer_lease;
    client->check.is_nested = event->is_outer;
    claim_key_lease(client, tn__lock_whole_deadline(client));
}

void tn__lock_durable_attempt(struct tn__lock_client *client)
{
    struct tn__lock_durable *durable = &client->durable;
    const struct tn__lock_endpoints *endpoints = client->options.endpoints;
    tn_time deadline = client->now + client->wait.answer_ns;
    durable->end = client->now + client->wait.span_ns;
    durable->has_waited = false;
    durable->loss = TN_LOCK_WHY_NONE;
    /* A nested lock finds its outer lock only by an answer of its own. */
    if (!client->options.has_outer &&
        tn__lock_endpoints_trusts(endpoints, &endpoints->status, client->now)) {
        learn_lease_server(durable, true, endpoints->drift_ppm);
    }
    if (durable->knows_server) {
        claim_key_lease(client, deadline);
    } else {
        tn__lock_call(client, TN_LOCK_OP_STATUS, deadline, on_server_status);
    }
}
