/* lock --durable: a lock that is a key of the key-value store. See tool_keeper.h.
 *
 * The client has a lease, whose id it chooses, and a key with that lease. locks/durable_queue.h has
 * the names of the keys, and the rules by which they hold the lock. `etcdctl lock NAME` takes part.
 *
 * Each step can be repeated at any server. So when a server fails, this program asks the next one,
 * and loses neither the lock nor its place among the waiting programs.
 *
 * Time. A lease ends no sooner than its TTL after a renewal has reached the server, which is later
 * than the sending of the request. Twice the drift that the cluster states is taken off, because
 * the server's clock may be fast while this one is slow. */
#include "cmd/tenure/locks/tool_durable.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cmd/tenure/access/tool_auth.h"
#include "cmd/tenure/calls/tool_store.h"
#include "cmd/tenure/locks/tool_will.h"
#include "os/clock.h"
#include "os/entropy.h"

#define TTL_NS_DEFAULT (10 * TN_SECOND)
#define DRIFT_PPM_OF_ETCD 500 /* etcd states none */
#define RELEASE_NS (2 * TN_SECOND)

/* ---- Options --------------------------------------------------------------------------------- */

/* TENURE_LIMIT is for `get`. It must not admit more holders to the locks of the same script. A
 * limit that is out of range becomes 0. */
struct tn__durable_mode tn__durable_mode_of(const struct tn__flags *options)
{
    if (options->values[tn__flags_find(options, "limit")].source == TN_FROM_FLAG) {
        uint64_t limit = tn__flag_number(options, "limit");
        return (struct tn__durable_mode){TN_DURABLE_LIMITED,
                                         limit > TN_DURABLE_LIMIT_MAX ? 0 : (uint32_t)limit};
    }
    return (struct tn__durable_mode){
        .kind = tn__flag_switch(options, "shared") ? TN_DURABLE_READER : TN_DURABLE_WRITER};
}

bool tn__durable_is_wanted(const struct tn__flags *options)
{
    return tn__flag_switch(options, "durable") ||
           tn__durable_mode_of(options).kind != TN_DURABLE_WRITER;
}

/* ---- Requests -------------------------------------------------------------------------------- */

json_t *tn__durable_key(const struct tn__keeper *keeper)
{
    char key[TN_LOCK_NAME_BYTES_MAX + TN_DURABLE_SUFFIX_BYTES];
    size_t length = (size_t)snprintf(key, sizeof(key), "%s", keeper->name);
    length += tn__durable_suffix(key + length, keeper->mode, keeper->lease);
    return tn__tool_encode(key, length);
}

/* Send a request to the current server. With --user, log in before the first request, because a
 * server would take the name in the certificate for the user, and again if the server demands it.
 * If a login is refused, that refusal is the answer. As tn__tool_call_node() otherwise. */
static int call(struct tn__keeper *keeper, const char *path, json_t *body, tn_time until,
                struct tn__tool_answer *answer)
{
    struct tn__tool *tool = keeper->tool;
    struct tn__http *node = keeper->calls;
    int result = TN_OK;
    for (int attempt = 0;; attempt++) {
        if (tool->user != NULL && !keeper->has_logged_in) {
            result = tn__tool_login_at(tool, node, until, answer);
            if (result != TN_OK || answer->status != 200) {
                break;
            }
            json_decref(answer->json);
            keeper->has_logged_in = true;
        }
        result = tn__tool_call_node(node, "POST", path, json_incref(body), until, answer);
        enum tn__answer_reason reason = tn__reason_of(answer->json);
        bool needs_login = reason == TN_REFUSED_NO_USER || reason == TN_REFUSED_OLD_TOKEN;
        if (!needs_login || tool->user == NULL || attempt > 0) {
            break;
        }
        json_decref(answer->json);
        keeper->has_logged_in = false;
    }
    json_decref(body);
    return result;
}

enum tn__keeper_outcome tn__durable_request(struct tn__keeper *keeper, const char *path,
                                            json_t *body, tn_time until,
                                            struct tn__tool_answer *answer)
{
    int result = call(keeper, path, body, until, answer);
    if (result == TN_ERROR_CANCELLED && keeper->state == TN_KEEPER_LOCKED) {
        return TN_WAIT_REFUSED; /* the command has ended */
    }
    if (result != TN_OK) {
        return tn__keeper_broken(keeper, result, keeper->calls->why);
    }
    if (!tn__is_refusal(answer->status, answer->json)) {
        return TN_WAIT_GRANTED;
    }
    enum tn__keeper_outcome outcome =
        tn__keeper_refused(keeper, keeper->calls, answer->status, answer->json);
    json_decref(answer->json);
    answer->json = NULL;
    tn__http_disconnect(keeper->calls); /* a load balancer may choose another member */
    return outcome;
}

/* ---- The lease ------------------------------------------------------------------------------- */

/* All members of a cluster have the same drift bound. etcd does not know the path, and a proxy may
 * forbid it. */
static enum tn__keeper_outcome learn_drift(struct tn__keeper *keeper, tn_time until)
{
    struct tn__tool_answer answer;
    struct tn__http *node = keeper->calls;
    int result = tn__tool_call_node(node, "GET", "/v1/status", NULL, until, &answer);
    if (result != TN_OK && (answer.status == 0 || answer.status >= 500)) {
        return tn__keeper_broken(keeper, result, node->why);
    }
    enum tn__keeper_outcome outcome = TN_WAIT_GRANTED;
    int64_t drift = tn__tool_number(answer.json, "drift_ppm", -1);
    const char *not_ready = tn__tool_text(answer.json, "not_ready", NULL);
    bool is_closed = answer.status == 403 || answer.status == 404;
    if (drift < 0 && not_ready != NULL) { /* it is no member yet */
        outcome = tn__keeper_decide(keeper, TN_WAIT_ELSEWHERE, TN_CMD_FAILED, "store",
                                    "\"%s\" can't be locked through %.100s: %.300s", keeper->name,
                                    node->endpoint, not_ready);
    } else if (result == TN_OK && answer.status != 200 && !is_closed) {
        outcome = tn__keeper_refused(keeper, node, answer.status, answer.json);
    } else {
        tn__keeper_take_tables(keeper, answer.json);
        keeper->server = drift < 0 ? TN_SERVER_ETCD : TN_SERVER_TENURED;
        keeper->drift_ppm = drift < 0                  ? DRIFT_PPM_OF_ETCD
                            : drift > TN_DRIFT_PPM_MAX ? TN_DRIFT_PPM_MAX
                                                       : (uint32_t)drift;
    }
    json_decref(answer.json);
    return outcome;
}

static void take_ttl(struct tn__keeper *keeper, const json_t *from, tn_time sent)
{
    tn_time ttl = (tn_time)tn__tool_integer(from, "TTL") * TN_SECOND;
    tn_time valid = ttl - ttl / 1000000 * 2 * keeper->drift_ppm;
    keeper->lease_ns = valid;
    keeper->renew_at = sent + valid / 3;
    keeper->deadline = sent + valid > keeper->deadline ? sent + valid : keeper->deadline;
}

/* Renew the lease. GRANTED: it goes on, or has ended: then keeper->lease is 0. */
static enum tn__keeper_outcome renew_lease(struct tn__keeper *keeper, tn_time until)
{
    struct tn__tool_answer answer;
    enum tn__keeper_outcome outcome =
        tn__durable_request(keeper, "/v3/lease/keepalive",
                            json_pack("{s:I}", "ID", (json_int_t)keeper->lease), until, &answer);
    if (outcome == TN_WAIT_GRANTED) {
        const json_t *result = json_object_get(answer.json, "result");
        if (tn__tool_integer(result, "TTL") > 0) {
            take_ttl(keeper, result, answer.sent);
        } else {
            keeper->lease = 0;
        }
        json_decref(answer.json);
    }
    return outcome;
}

static enum tn__keeper_outcome begin_lease(struct tn__keeper *keeper, tn_time until)
{
    const struct tn__flags *options = &keeper->tool->options;
    tn_time ttl =
        tn__flag_given(options, "ttl") ? tn__flag_duration(options, "ttl") : TTL_NS_DEFAULT;
    struct tn__tool_answer answer;
    uint64_t id = 0;
    if (tn__entropy_draw(&id, sizeof(id)) != TN_OK) {
        return tn__keeper_decide(keeper, TN_WAIT_REFUSED, TN_CMD_FAILED, "random",
                                 "the system gives no random numbers");
    }
    keeper->lease = (int64_t)(id >> 1 | 1ULL << 62); /* 19 digits, by which `unlock` knows it */
    keeper->deadline = 0;
    tn__will_update(keeper);
    enum tn__keeper_outcome outcome = tn__durable_request(
        keeper, "/v3/lease/grant",
        json_pack("{s:I, s:I}", "TTL", (json_int_t)((ttl + TN_SECOND - 1) / TN_SECOND), "ID",
                  (json_int_t)keeper->lease),
        until, &answer);
    if (outcome == TN_WAIT_GRANTED) {
        take_ttl(keeper, answer.json, answer.sent);
        json_decref(answer.json);
    }
    return outcome;
}

/* ---- The key --------------------------------------------------------------------------------- */

/* Put the key, unless it is there. keeper->token gets the revision that has created it. */
static enum tn__keeper_outcome put_key(struct tn__keeper *keeper, tn_time until)
{
    const char *label = tn__flag_text(&keeper->tool->options, "label");
    label = label != NULL ? label : "";
    struct tn__tool_answer answer;
    json_t *body = json_pack(
        "{s:[{s:o, s:s, s:s, s:i}], s:[{s:{s:o, s:o, s:I}}], s:[{s:{s:o}}]}", "compare", "key",
        tn__durable_key(keeper), "target", "CREATE", "result", "EQUAL", "create_revision", 0,
        "success", "request_put", "key", tn__durable_key(keeper), "value",
        tn__tool_encode(label, strlen(label)), "lease", (json_int_t)keeper->lease, "failure",
        "request_range", "key", tn__durable_key(keeper));
    enum tn__keeper_outcome outcome =
        tn__durable_request(keeper, "/v3/kv/txn", body, until, &answer);
    if (outcome == TN_WAIT_GRANTED) {
        const json_t *first = json_array_get(json_object_get(answer.json, "responses"), 0);
        const json_t *range = json_object_get(first, "response_range");
        const json_t *pair = json_array_get(json_object_get(range, "kvs"), 0);
        uint64_t token =
            (uint64_t)(pair != NULL
                           ? tn__tool_integer(pair, "create_revision")
                           : tn__tool_integer(json_object_get(answer.json, "header"), "revision"));
        keeper->horizon = token == keeper->token ? keeper->horizon : 0;
        keeper->token = token;
        json_decref(answer.json);
    }
    return outcome;
}

/* ---- The keeper's parts ---------------------------------------------------------------------- */

/* Have a lease and its key. */
static enum tn__keeper_outcome claim(struct tn__keeper *keeper, tn_time answer_by)
{
    enum tn__keeper_outcome outcome =
        keeper->server != TN_SERVER_UNKNOWN ? TN_WAIT_GRANTED : learn_drift(keeper, answer_by);
    if (outcome == TN_WAIT_GRANTED && keeper->lease != 0) {
        outcome = renew_lease(keeper, answer_by);
    }
    if (outcome == TN_WAIT_GRANTED && keeper->lease == 0) {
        outcome = begin_lease(keeper, answer_by);
    }
    return outcome == TN_WAIT_GRANTED ? put_key(keeper, answer_by) : outcome;
}

enum tn__keeper_outcome tn__durable_ask(struct tn__keeper *keeper, tn_time wait, tn_time answer_by)
{
    tn_time begun = tn__clock_now();
    keeper->calls = &keeper->tool->nodes[keeper->tool->current];
    enum tn__keeper_outcome outcome = claim(keeper, answer_by);
    if (outcome == TN_WAIT_GRANTED) {
        outcome =
            tn__durable_await_turn(keeper, begun + wait, answer_by > begun ? answer_by - begun : 0);
    }
    if (outcome == TN_WAIT_GRANTED) {
        keeper->state = TN_KEEPER_LOCKED;
        keeper->dismissed = false;
        keeper->why[0] = '\0';
        keeper->locked = tn__clock_now();
        snprintf(keeper->id, sizeof(keeper->id), "%" PRId64, keeper->lease);
    }
    return outcome == TN_WAIT_LOCKED && wait > 0 ? TN_WAIT_TIMED_OUT : outcome;
}

enum tn__keeper_outcome tn__durable_refresh(struct tn__keeper *keeper, tn_time until,
                                            enum tn__keeper_state *state)
{
    struct tn__tool_answer answer;
    enum tn__keeper_outcome outcome = renew_lease(keeper, until);
    *state = keeper->lease != 0 ? TN_KEEPER_LOCKED : TN_KEEPER_LOST;
    if (outcome != TN_WAIT_GRANTED || *state == TN_KEEPER_LOST) {
        return outcome;
    }
    outcome = tn__durable_request(
        keeper, "/v3/kv/range", json_pack("{s:o}", "key", tn__durable_key(keeper)), until, &answer);
    if (outcome == TN_WAIT_GRANTED) {
        const json_t *pair = json_array_get(json_object_get(answer.json, "kvs"), 0);
        *state = pair == NULL                            ? TN_KEEPER_LOST
                 : tn__tool_integer(pair, "version") > 1 ? TN_KEEPER_ENDING
                                                         : TN_KEEPER_LOCKED;
        json_decref(answer.json);
    }
    return outcome;
}

/* After a failure the next server is asked the next time. */
enum tn__keeper_state tn__durable_renew(struct tn__keeper *keeper, int wake, tn_time until)
{
    struct tn__tool *tool = keeper->tool;
    enum tn__keeper_state state;
    keeper->calls->wake = wake;
    enum tn__keeper_outcome outcome = tn__durable_refresh(keeper, until, &state);
    keeper->calls->wake = -1;
    if (outcome == TN_WAIT_ELSEWHERE) {
        keeper->calls = tn__tool_pass_over(tool);
    }
    return state;
}

static enum tn__answer_verdict attempt_revoke(void *context, struct tn__http *node,
                                              tn_time deadline)
{
    struct tn__keeper *keeper = context;
    struct tn__tool_answer answer;
    keeper->calls = node;
    int result = call(keeper, "/v3/lease/revoke",
                      json_pack("{s:I}", "ID", (json_int_t)keeper->lease), deadline, &answer);
    bool is_over = result == TN_OK && (answer.status == 200 || answer.status == 404 ||
                                       !tn__keeper_may_retry(node, answer.status, answer.json));
    json_decref(answer.json);
    return is_over ? TN_ANSWER_FINAL : TN_ANSWER_ASK_ANOTHER;
}

void tn__durable_release(struct tn__keeper *keeper)
{
    const struct tn__tool_round round = {.attempt = attempt_revoke,
                                         .context = keeper,
                                         .is_repeatable = true,
                                         .end = tn__clock_now() + RELEASE_NS};
    while (keeper->lease != 0 && tn__tool_round(keeper->tool, &round) != TN_ANSWER_FINAL &&
           tn__keeper_await_retry(round.end)) {
    }
    keeper->lease = 0; /* without an answer it ends by itself */
}
