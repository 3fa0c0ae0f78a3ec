/* lock --durable: a lock that is a key of the key-value store. See tool_keeper.h.
 *
 * The client has a lease, whose id it chooses, and a key with that lease. locks/durable_queue.h has
 * the names of the keys, and the rules by which they hold the lock. `etcdctl lock NAME` takes part.
 *
 * Each step can be repeated at any server. So when a server fails, this program asks the next one,
 * and loses neither the lock nor its place among the waiting programs.
 *
 * Time. A lease ends no sooner than its TTL after a renewal has reached the server, which is later
 * than the sending of the request. A thousandth is taken off for clocks that run at other rates. */
#define _GNU_SOURCE
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/tenure/tool_auth.h"
#include "cmd/tenure/tool_keeper.h"
#include "cmd/tenure/tool_queue.h"
#include "cmd/tenure/tool_refusal.h"
#include "cmd/tenure/tool_store.h"
#include "os/clock.h"
#include "os/entropy.h"

#define TTL_NS_DEFAULT (10 * TN_SECOND)
#define RELEASE_NS (2 * TN_SECOND)

/* What a waiter watches. */
struct blocker {
    json_t *range;    /* one key, or all of the queue */
    int64_t revision; /* at which the queue was read */
};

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

/* This client's key as JSON. */
static json_t *own_key(const struct tn__keeper *keeper)
{
    char key[TN_NAME_BYTES_MAX + TN_DURABLE_SUFFIX_BYTES];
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
        if (result != TN_OK || !tn__refusal_is_in(answer) || tool->user == NULL || attempt > 0 ||
            tn__refusal_classify(node, answer->status, answer->json) != TN_REFUSAL_LOGIN) {
            break;
        }
        json_decref(answer->json);
        keeper->has_logged_in = false;
    }
    json_decref(body);
    return result;
}

/* Ask the current server. Only with GRANTED `answer` has an object to release. */
static enum tn__keeper_outcome ask(struct tn__keeper *keeper, const char *path, json_t *body,
                                   tn_time until, struct tn__tool_answer *answer)
{
    int result = call(keeper, path, body, until, answer);
    if (result == TN_ERROR_CANCELLED && keeper->state == TN_KEEPER_LOCKED) {
        return TN_WAIT_REFUSED; /* the command has ended */
    }
    if (result != TN_OK) {
        return tn__keeper_broken(keeper, result, keeper->calls->why);
    }
    if (!tn__refusal_is_in(answer)) {
        return TN_WAIT_GRANTED;
    }
    enum tn__keeper_outcome outcome =
        tn__keeper_refused(keeper, keeper->calls, answer->status, answer->json);
    json_decref(answer->json);
    answer->json = NULL;
    return outcome;
}

/* ---- The lease ------------------------------------------------------------------------------- */

static void take_ttl(struct tn__keeper *keeper, const json_t *from, tn_time sent)
{
    tn_time ttl = (tn_time)tn__tool_integer(from, "TTL") * TN_SECOND;
    tn_time deadline = sent + ttl - ttl / 1000;
    keeper->lease_ns = ttl;
    keeper->deadline = deadline > keeper->deadline ? deadline : keeper->deadline;
}

/* Renew the lease. GRANTED: it goes on, or has ended: then keeper->lease is 0. */
static enum tn__keeper_outcome renew_lease(struct tn__keeper *keeper, tn_time until)
{
    struct tn__tool_answer answer;
    enum tn__keeper_outcome outcome =
        ask(keeper, "/v3/lease/keepalive", json_pack("{s:I}", "ID", (json_int_t)keeper->lease),
            until, &answer);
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
    enum tn__keeper_outcome outcome =
        ask(keeper, "/v3/lease/grant",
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
        own_key(keeper), "target", "CREATE", "result", "EQUAL", "create_revision", 0, "success",
        "request_put", "key", own_key(keeper), "value", tn__tool_encode(label, strlen(label)),
        "lease", (json_int_t)keeper->lease, "failure", "request_range", "key", own_key(keeper));
    enum tn__keeper_outcome outcome = ask(keeper, "/v3/kv/txn", body, until, &answer);
    if (outcome == TN_WAIT_GRANTED) {
        const json_t *first = json_array_get(json_object_get(answer.json, "responses"), 0);
        const json_t *range = json_object_get(first, "response_range");
        const json_t *pair = json_array_get(json_object_get(range, "kvs"), 0);
        keeper->token =
            (uint64_t)(pair != NULL
                           ? tn__tool_integer(pair, "create_revision")
                           : tn__tool_integer(json_object_get(answer.json, "header"), "revision"));
        json_decref(answer.json);
    }
    return outcome;
}

/* Does this program run under a lock of the same name? With a `token`: under that one? */
static bool is_outer(const struct tn__keeper *keeper, int64_t token)
{
    for (size_t i = 0; i < json_array_size(keeper->outer); i++) {
        const json_t *lock = json_array_get(keeper->outer, i);
        if (strcmp(tn__tool_text(lock, "name", ""), keeper->name) == 0 &&
            *tn__tool_text(lock, "table", "") == '\0' &&
            (token == 0 || tn__tool_integer(lock, "token") == token)) {
            return true;
        }
    }
    return false;
}

/* Would the wait never end? The outer locks stay until this program ends, and so does each later
 * writer, which waits for them. Reduces the queue's modes to these keys. */
static bool waits_for_outer(const struct tn__keeper *keeper, struct tn__tool_queue *queue)
{
    size_t staying = 0;
    for (size_t i = 0; i + 1 < queue->count; i++) {
        if (is_outer(keeper, tn__queue_token(queue, i)) ||
            (staying > 0 && queue->modes[i].kind == TN_DURABLE_WRITER)) {
            queue->modes[staying++] = queue->modes[i];
        }
    }
    queue->modes[staying] = keeper->mode;
    return tn__durable_decide(queue->modes, staying).verdict == TN_DURABLE_WAITS;
}

/* A foreign key without a lease does not go away by itself. */
static void warn_of_key(struct tn__keeper *keeper, const json_t *pair)
{
    if (keeper->has_warned || tn__tool_integer(pair, "lease") != 0) {
        return;
    }
    struct tn__tool_bytes key = tn__tool_decode(pair, "key");
    keeper->has_warned = true;
    tn__cmd_print(stderr,
                  "tenure: the key \"%.200s\" is no lock, but blocks \"%s\" as each key below it "
                  "does: move that key, or give the lock another name\n",
                  key.at == NULL ? "" : key.at, keeper->name);
    free(key.at);
}

/* The queue ends with this client's key. */
static enum tn__keeper_outcome decide_turn(struct tn__keeper *keeper, struct tn__tool_queue *queue,
                                           struct blocker *blocker)
{
    struct tn__durable_decision decision = tn__durable_decide(queue->modes, queue->count - 1);
    char modes[2][TN_QUEUE_MODE_BYTES];
    if (decision.verdict == TN_DURABLE_HOLDS) {
        return TN_WAIT_GRANTED;
    }
    if (decision.verdict == TN_DURABLE_REFUSED) {
        return tn__keeper_decide(
            keeper, TN_WAIT_REFUSED, TN_CMD_FAILED, "limit_differs",
            "\"%s\" is in use with --%s, and this client asks for --%s: give all clients of a "
            "name the same option",
            keeper->name, tn__queue_mode_text(modes[0], queue->modes[decision.blocker]),
            tn__queue_mode_text(modes[1], keeper->mode));
    }
    bool is_key = decision.blocker != TN_DURABLE_ANY_KEY &&
                  queue->modes[decision.blocker].kind == TN_DURABLE_FOREIGN;
    if (waits_for_outer(keeper, queue)) {
        return tn__keeper_decide(keeper, TN_WAIT_REFUSED, TN_TOOL_LOCKED, "held",
                                 "\"%s\" is locked already by the command that this one runs "
                                 "under, and stays so until this one has ended",
                                 keeper->name);
    }
    if (decision.blocker == TN_DURABLE_ANY_KEY) {
        char prefix[TN_NAME_BYTES_MAX + 2];
        int length = snprintf(prefix, sizeof(prefix), "%s/", keeper->name);
        blocker->range = tn__tool_range(prefix, (size_t)length, true);
    } else {
        const json_t *pair = json_array_get(queue->pairs, decision.blocker);
        blocker->range = json_pack("{s:O}", "key", json_object_get(pair, "key"));
        warn_of_key(keeper, pair);
    }
    blocker->revision = queue->revision;
    return tn__keeper_decide(keeper, TN_WAIT_LOCKED, TN_TOOL_LOCKED, "held",
                             "\"%s\" is %s. To wait for it, leave out --wait 0", keeper->name,
                             is_key ? "blocked by a key below it" : "locked by another client");
}

/* Whose turn is it? GRANTED: that of this program. LOCKED: `blocker` is set. */
static enum tn__keeper_outcome look(struct tn__keeper *keeper, tn_time until,
                                    struct blocker *blocker)
{
    struct tn__tool_answer answer;
    struct tn__tool_queue queue;
    bool needs_all = keeper->mode.kind != TN_DURABLE_WRITER || is_outer(keeper, 0);
    json_t *request = tn__queue_request(keeper->name);
    json_object_update_new(request, json_pack("{s:i, s:I}", "limit", needs_all ? 0 : 2,
                                              "max_create_revision", (json_int_t)keeper->token));
    enum tn__keeper_outcome outcome = ask(keeper, "/v3/kv/range", request, until, &answer);
    if (outcome != TN_WAIT_GRANTED) {
        return outcome;
    }
    if (!tn__queue_open(&queue, keeper->name, answer.json)) {
        outcome =
            tn__keeper_decide(keeper, TN_WAIT_REFUSED, TN_CMD_FAILED, "memory", "out of memory");
    } else if (queue.count == 0 ||
               tn__queue_token(&queue, queue.count - 1) != (int64_t)keeper->token) {
        outcome = tn__keeper_decide(keeper, TN_WAIT_ELSEWHERE, TN_CMD_FAILED, "store",
                                    "the key of this client for \"%s\" was deleted, or its lease "
                                    "has ended",
                                    keeper->name);
    } else {
        outcome = decide_turn(keeper, &queue, blocker);
    }
    tn__queue_close(&queue);
    json_decref(answer.json);
    return outcome;
}

/* Wait for a deletion, at most until a time. It may also return sooner. Takes the range. */
static enum tn__keeper_outcome await_deletion(struct tn__keeper *keeper, struct blocker blocker,
                                              tn_time answer_by, tn_time until)
{
    struct tn__http *session = &keeper->session;
    struct tn__http_answer head;
    json_object_update_new(blocker.range,
                           json_pack("{s:I, s:[s]}", "start_revision",
                                     (json_int_t)blocker.revision + 1, "filters", "NOPUT"));
    json_t *body = json_pack("{s:o}", "create_request", blocker.range);
    char *text = json_dumps(body, JSON_COMPACT);
    json_decref(body);
    int result = tn__http_begin(session, "POST", "/v3/watch", text, answer_by, &head);
    free(text);
    for (bool has_news = false; result == TN_OK && !has_news;) {
        char *line = NULL;
        result = tn__http_long_line(session, &line, until);
        has_news = result == TN_OK &&
                   (strstr(line, "\"events\"") != NULL || strstr(line, "\"canceled\"") != NULL ||
                    strstr(line, "\"error\"") != NULL);
        free(line);
    }
    tn__http_disconnect(session);
    return result == TN_OK || (result == TN_ERROR_TIMEOUT && tn__clock_now() >= until)
               ? TN_WAIT_GRANTED
               : tn__keeper_broken(keeper, result, session->why);
}

/* ---- The keeper's parts ---------------------------------------------------------------------- */

/* Have a lease and its key. */
static enum tn__keeper_outcome claim(struct tn__keeper *keeper, tn_time answer_by)
{
    enum tn__keeper_outcome outcome =
        keeper->lease != 0 ? renew_lease(keeper, answer_by) : TN_WAIT_GRANTED;
    if (outcome == TN_WAIT_GRANTED && keeper->lease == 0) {
        outcome = begin_lease(keeper, answer_by);
    }
    return outcome == TN_WAIT_GRANTED ? put_key(keeper, answer_by) : outcome;
}

enum tn__keeper_outcome tn__durable_ask(struct tn__keeper *keeper, tn_time wait, tn_time answer_by)
{
    tn_time begun = tn__clock_now();
    tn_time answer_ns = answer_by > begun ? answer_by - begun : 0;
    keeper->calls = &keeper->tool->nodes[keeper->tool->current];
    for (;;) {
        struct blocker blocker = {0};
        tn_time now = tn__clock_now();
        enum tn__keeper_outcome outcome = claim(keeper, now + answer_ns);
        outcome = outcome == TN_WAIT_GRANTED ? look(keeper, now + answer_ns, &blocker) : outcome;
        if (outcome == TN_WAIT_GRANTED) {
            keeper->state = TN_KEEPER_LOCKED;
            keeper->dismissed = false;
            keeper->why[0] = '\0';
            keeper->locked = tn__clock_now();
            snprintf(keeper->id, sizeof(keeper->id), "%" PRId64, keeper->lease);
            return outcome;
        }
        now = tn__clock_now();
        if (outcome != TN_WAIT_LOCKED || now - begun >= wait) {
            json_decref(blocker.range);
            return outcome == TN_WAIT_LOCKED && wait > 0 ? TN_WAIT_TIMED_OUT : outcome;
        }
        keeper->error[0] = '\0'; /* a fault of the server is news from here on */
        tn_time renew_at = now + keeper->lease_ns / 3;
        tn_time end = begun + wait;
        outcome = await_deletion(keeper, blocker, now + answer_ns, renew_at < end ? renew_at : end);
        if (outcome != TN_WAIT_GRANTED) {
            return outcome;
        }
    }
}

/* The key is looked at as well. An operator may have deleted it, or written to it (unlock --force).
 * After a failure the next server is asked the next time. */
enum tn__keeper_state tn__durable_renew(struct tn__keeper *keeper, int wake, tn_time until)
{
    struct tn__tool *tool = keeper->tool;
    struct tn__http *calls = keeper->calls;
    struct tn__tool_answer answer;
    calls->wake = wake;
    enum tn__keeper_outcome outcome = renew_lease(keeper, until);
    enum tn__keeper_state state = keeper->lease != 0 ? TN_KEEPER_LOCKED : TN_KEEPER_LOST;
    if (outcome == TN_WAIT_GRANTED && state == TN_KEEPER_LOCKED) {
        outcome =
            ask(keeper, "/v3/kv/range", json_pack("{s:o}", "key", own_key(keeper)), until, &answer);
        if (outcome == TN_WAIT_GRANTED) {
            const json_t *pair = json_array_get(json_object_get(answer.json, "kvs"), 0);
            state = pair == NULL                            ? TN_KEEPER_LOST
                    : tn__tool_integer(pair, "version") > 1 ? TN_KEEPER_ENDING
                                                            : TN_KEEPER_LOCKED;
            json_decref(answer.json);
        }
    }
    calls->wake = -1;
    if (outcome == TN_WAIT_ELSEWHERE) {
        tool->current = (tool->current + 1) % tool->nodes_count;
        keeper->calls = &tool->nodes[tool->current];
    }
    return state;
}

void tn__durable_release(struct tn__keeper *keeper)
{
    struct tn__tool *tool = keeper->tool;
    tn_time end = tn__clock_now() + RELEASE_NS;
    for (uint32_t left = tool->nodes_count; left > 0 && keeper->lease != 0; left--) {
        struct tn__tool_answer answer;
        json_t *body = json_pack("{s:I}", "ID", (json_int_t)keeper->lease);
        keeper->calls = &tool->nodes[tool->current];
        if (call(keeper, "/v3/lease/revoke", body, tn__http_share(end, left), &answer) == TN_OK) {
            bool is_gone = answer.status == 200 || answer.status == 404;
            if (is_gone || tn__refusal_classify(keeper->calls, answer.status, answer.json) !=
                               TN_REFUSAL_TRANSIENT) {
                keeper->lease = 0;
            }
            json_decref(answer.json);
        }
        tool->current = (tool->current + 1) % tool->nodes_count;
    }
    keeper->lease = 0; /* without an answer it ends by itself */
}
