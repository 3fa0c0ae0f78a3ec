/* A client's wait in the queue of a durable lock: see tool_durable.h.
 *
 * The client reads earlier keys, and locks/durable_queue.h decides which of them to watch. The
 * watch stays open until one of these is deleted. Meanwhile the lease is renewed on the other
 * connection. */
#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "cmd/tenure/locks/tool_durable.h"
#include "cmd/tenure/locks/tool_queue.h"
#include "cmd/tenure/calls/tool_store.h"
#include "os/clock.h"

/* More watchers would not fit into a request. */
#define WATCHERS_MAX 1000U

/* An idle watch sends nothing, so TCP keep-alives have to detect a dead connection. */
#define KEEPALIVE_SECONDS 5
#define KEEPALIVE_PROBES 3

struct watch {
    json_t *keys;     /* an object whose names are the keys, in base64 */
    int64_t revision; /* at which the queue was read */
};

/* ---- The queue ------------------------------------------------------------------------------- */

/* Was this program started by a `tenure lock` that holds a lock of the same name? If `token` is not
 * 0, that outer lock must also have this token. */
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

/* Would the wait be a deadlock? The outer locks, under which this program runs, stay until it ends.
 * So does each later writer, which waits for them. Overwrites the queue's modes with those of these
 * keys. */
static bool waits_for_outer(const struct tn__keeper *keeper, struct tn__tool_queue *queue)
{
    size_t staying = 0;
    for (size_t i = 0; i < queue->count; i++) {
        if (is_outer(keeper, tn__queue_token(queue, i)) ||
            (staying > 0 && queue->modes[i].kind == TN_DURABLE_WRITER)) {
            queue->modes[staying++] = queue->modes[i];
        }
    }
    queue->modes[staying] = keeper->mode;
    return tn__durable_decide(queue->modes, staying).verdict == TN_DURABLE_WAITS;
}

/* Warn once about a blocking key without a lease. Such a foreign key never expires. */
static void warn_of_key(struct tn__keeper *keeper, const json_t *pair)
{
    if (keeper->has_warned || tn__tool_integer(pair, "lease") != 0) {
        return;
    }
    struct tn__tool_bytes key = tn__tool_decode(pair, "key");
    keeper->has_warned = true;
    tn__cmd_print(stderr,
                  "tenure: the key \"%.1200s\" is no lock, but blocks \"%s\" as each key below it "
                  "does: move that key, or give the lock another name\n",
                  key.at == NULL ? "" : key.at, keeper->name);
    free(key.at);
}

static json_t *keys_to_watch(const struct tn__tool_queue *queue,
                             struct tn__durable_decision decision)
{
    json_t *keys = json_object();
    for (size_t i = 0; i < decision.watched; i++) {
        const json_t *pair = json_array_get(queue->pairs, decision.blocker + i);
        if (json_object_set_new(keys, tn__tool_text(pair, "key", ""), json_true()) != 0) {
            json_decref(keys);
            return NULL;
        }
    }
    return keys;
}

/* Decide whether the client holds the lock. `queue` has only the keys before the client's own. If
 * the outcome is LOCKED, watch->keys has the keys to watch. */
static enum tn__keeper_outcome decide_turn(struct tn__keeper *keeper, struct tn__tool_queue *queue,
                                           struct watch *watch)
{
    char modes[2][TN_QUEUE_MODE_BYTES];
    queue->modes[queue->count] = keeper->mode;
    struct tn__durable_decision decision = tn__durable_decide(queue->modes, queue->count);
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
    bool is_key = queue->modes[decision.blocker].kind == TN_DURABLE_FOREIGN;
    if (keeper->horizon == 0 && waits_for_outer(keeper, queue)) {
        return tn__keeper_decide(keeper, TN_WAIT_REFUSED, TN_TOOL_LOCKED, "held",
                                 "\"%s\" is locked already by the command that this one runs "
                                 "under, and stays so until this one has ended",
                                 keeper->name);
    }
    keeper->horizon = tn__queue_token(queue, decision.horizon);
    warn_of_key(keeper, json_array_get(queue->pairs, decision.blocker));
    watch->keys = keys_to_watch(queue, decision);
    return tn__keeper_decide(keeper, TN_WAIT_LOCKED, TN_TOOL_LOCKED, "held",
                             "\"%s\" is %s. To wait for it, leave out --wait 0", keeper->name,
                             is_key ? "blocked by a key below it" : "locked by another client");
}

/* The client has lost its key, and must queue again. */
static enum tn__keeper_outcome key_is_gone(struct tn__keeper *keeper)
{
    return tn__keeper_decide(
        keeper, TN_WAIT_ELSEWHERE, TN_CMD_FAILED, "store",
        "the key of this client for \"%s\" was deleted, or its lease has ended", keeper->name);
}

/* Read the nearest `keys` keys before the client's own (0: all of them), and decide whether the
 * client holds the lock. `*is_full` is set if there may be further keys before those. */
static enum tn__keeper_outcome read_window(struct tn__keeper *keeper, size_t keys, tn_time until,
                                           struct watch *watch, bool *is_full)
{
    struct tn__tool_answer answer;
    struct tn__tool_queue queue;
    json_int_t token = (json_int_t)keeper->token;
    json_t *range = tn__queue_request(keeper->name);
    json_object_update_new(range,
                           json_pack("{s:I, s:I}", "limit", (json_int_t)keys, "max_create_revision",
                                     keeper->horizon != 0 ? keeper->horizon : token - 1));
    json_t *request = json_pack("{s:[{s:o, s:s, s:s, s:I}], s:[{s:o}]}", "compare", "key",
                                tn__durable_key(keeper), "target", "CREATE", "result", "EQUAL",
                                "create_revision", token, "success", "request_range", range);
    enum tn__keeper_outcome outcome =
        tn__durable_request(keeper, "/v3/kv/txn", request, until, &answer);
    if (outcome != TN_WAIT_GRANTED) {
        return outcome;
    }
    const json_t *first = json_array_get(json_object_get(answer.json, "responses"), 0);
    watch->revision = tn__tool_integer(json_object_get(answer.json, "header"), "revision");
    if (!tn__queue_open(&queue, keeper->name, json_object_get(first, "response_range"))) {
        outcome =
            tn__keeper_decide(keeper, TN_WAIT_REFUSED, TN_CMD_FAILED, "memory", "out of memory");
    } else {
        *is_full = keys > 0 && queue.count >= keys;
        outcome = tn__tool_flag(answer.json, "succeeded") ? decide_turn(keeper, &queue, watch)
                                                          : key_is_gone(keeper);
    }
    tn__queue_close(&queue);
    json_decref(answer.json);
    return outcome;
}

/* GRANTED: the client holds the lock. LOCKED: `watch` is set. */
static enum tn__keeper_outcome read_turn(struct tn__keeper *keeper, tn_time until,
                                         struct watch *watch)
{
    bool needs_all =
        keeper->horizon == 0 && (keeper->mode.kind != TN_DURABLE_WRITER || is_outer(keeper, 0));
    for (size_t keys = needs_all ? 0 : tn__durable_window(keeper->mode);; keys *= 2) {
        bool is_full = false;
        enum tn__keeper_outcome outcome = read_window(keeper, keys, until, watch, &is_full);
        if (outcome != TN_WAIT_GRANTED || !is_full) {
            return outcome;
        }
    }
}

/* ---- The watch ------------------------------------------------------------------------------- */

/* Takes ownership of `range`. */
static bool add_watcher(FILE *body, const struct watch *watch, json_t *range)
{
    int result = json_object_update_new(range, json_pack("{s:I, s:[s]}", "start_revision",
                                                         (json_int_t)watch->revision + 1, "filters",
                                                         "NOPUT"));
    json_t *request = json_pack("{s:o}", "create_request", range);
    bool is_added = result == 0 && json_dumpf(request, body, JSON_COMPACT) == 0;
    json_decref(request);
    return is_added;
}

/* Build the watch request, with one watcher for each key. etcd's JSON gateway may drop all but the
 * first request of a body. So at etcd, one watcher covers the whole queue, and the client ignores
 * the other keys. NULL: out of memory. */
static char *watch_body(const struct tn__keeper *keeper, const struct watch *watch)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *body = open_memstream(&text, &bytes);
    bool is_whole = body != NULL && watch->keys != NULL;
    if (json_object_size(watch->keys) > (keeper->server == TN_SERVER_TENURED ? WATCHERS_MAX : 1)) {
        is_whole = is_whole && add_watcher(body, watch, tn__queue_range(keeper->name));
    } else {
        for (void *at = json_object_iter(watch->keys); is_whole && at != NULL;
             at = json_object_iter_next(watch->keys, at)) {
            is_whole =
                add_watcher(body, watch, json_pack("{s:s}", "key", json_object_iter_key(at)));
        }
    }
    if ((body != NULL && fclose(body) != 0) || !is_whole) {
        free(text);
        return NULL;
    }
    return text;
}

/* A Unix socket refuses these options, and needs none. */
static void keep_alive(int socket)
{
    const int on = 1;
    const int seconds = KEEPALIVE_SECONDS;
    const int probes = KEEPALIVE_PROBES;
    (void)setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof(seconds));
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
}

/* LOCKED: the watch is open. */
static enum tn__keeper_outcome open_watch(struct tn__keeper *keeper, const struct watch *watch,
                                          tn_time until)
{
    struct tn__http *session = &keeper->session;
    struct tn__http_answer head;
    char *body = watch_body(keeper, watch);
    if (body == NULL) {
        return tn__keeper_decide(keeper, TN_WAIT_REFUSED, TN_CMD_FAILED, "memory", "out of memory");
    }
    int result = tn__http_begin(session, "POST", "/v3/watch", body, until, &head);
    free(body);
    if (result == TN_OK && head.status == 200) {
        keep_alive(session->socket);
        return TN_WAIT_LOCKED;
    }
    result = result == TN_OK ? tn__http_rest(session, until, &head) : result;
    if (result != TN_OK) {
        return tn__keeper_broken(keeper, result, session->why);
    }
    json_t *error = json_loadb(head.body, head.body_bytes, 0, NULL);
    enum tn__keeper_outcome outcome = tn__keeper_refused(keeper, session, head.status, error);
    json_decref(error);
    free(head.body);
    return outcome;
}

static bool has_watched_key(const struct watch *watch, const json_t *events)
{
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *pair = json_object_get(json_array_get(events, i), "kv");
        if (json_object_get(watch->keys, tn__tool_text(pair, "key", "")) != NULL) {
            return true;
        }
    }
    return false;
}

/* Handle one line of the watch. GRANTED: read the queue again. LOCKED: keep watching. If the server
 * cancels a watcher, the wait goes on: if the cause is permanent, the next read of the queue fails
 * too. */
static enum tn__keeper_outcome take_line(struct tn__keeper *keeper, const struct watch *watch,
                                         const char *text)
{
    enum tn__keeper_outcome outcome = TN_WAIT_LOCKED;
    json_t *line = json_loads(text, 0, NULL);
    const json_t *result = json_object_get(line, "result");
    if (has_watched_key(watch, json_object_get(result, "events")) ||
        tn__tool_integer(result, "compact_revision") != 0) {
        outcome = TN_WAIT_GRANTED;
    } else if (result == NULL || tn__tool_flag(result, "canceled")) {
        outcome = tn__keeper_decide(
            keeper, TN_WAIT_ELSEWHERE, TN_CMD_FAILED, "store",
            "%.100s has ended the watch of \"%s\": %.300s", keeper->session.endpoint, keeper->name,
            result == NULL ? tn__refusal_message(line)
                           : tn__tool_text(result, "cancel_reason", "it gives no reason"));
    }
    json_decref(line);
    return outcome;
}

/* Renew the waiter's lease. Returns TN_WAIT_GRANTED if its lease and its key still exist. */
static enum tn__keeper_outcome renew_place(struct tn__keeper *keeper, tn_time answer_ns)
{
    enum tn__keeper_state state;
    enum tn__keeper_outcome outcome =
        tn__durable_refresh(keeper, tn__clock_now() + answer_ns, &state);
    return outcome == TN_WAIT_GRANTED && state == TN_KEEPER_LOST ? key_is_gone(keeper) : outcome;
}

/* Watch and renew until a deletion, or until `end`. GRANTED: read the queue again. */
static enum tn__keeper_outcome await_deletion(struct tn__keeper *keeper, const struct watch *watch,
                                              tn_time end, tn_time answer_ns)
{
    struct tn__http *session = &keeper->session;
    tn_time answer_by = tn__clock_now() + answer_ns;
    enum tn__keeper_outcome outcome = open_watch(keeper, watch, answer_by);
    while (outcome == TN_WAIT_LOCKED && tn__clock_now() < end) {
        if (tn__clock_now() >= keeper->renew_at) {
            enum tn__keeper_outcome renewed = renew_place(keeper, answer_ns);
            if (renewed != TN_WAIT_GRANTED) {
                return renewed;
            }
        }
        char *line = NULL;
        int result =
            tn__http_long_line(session, &line, keeper->renew_at < end ? keeper->renew_at : end);
        if (result == TN_OK) {
            outcome = take_line(keeper, watch, line);
            free(line);
        } else if (result != TN_ERROR_TIMEOUT) {
            /* A proxy closes a watch that has been idle for long. That is no fault. */
            bool was_idle = result != TN_ERROR_CANCELLED && tn__clock_now() >= answer_by;
            const char *why =
                result == TN_ERROR_NOT_FOUND ? "the server has ended the watch" : session->why;
            return was_idle ? TN_WAIT_GRANTED : tn__keeper_broken(keeper, result, why);
        }
    }
    return outcome == TN_WAIT_LOCKED ? TN_WAIT_GRANTED : outcome;
}

enum tn__keeper_outcome tn__durable_await_turn(struct tn__keeper *keeper, tn_time end,
                                               tn_time answer_ns)
{
    for (bool has_waited = false;; has_waited = true) {
        struct watch watch = {0};
        enum tn__keeper_outcome outcome = read_turn(keeper, tn__clock_now() + answer_ns, &watch);
        if (outcome == TN_WAIT_GRANTED && has_waited && keeper->detached) {
            /* With --detach, the TTL counts from the grant. */
            return renew_place(keeper, answer_ns);
        }
        if (outcome != TN_WAIT_LOCKED || tn__clock_now() >= end) {
            json_decref(watch.keys);
            return outcome;
        }
        keeper->error[0] = '\0'; /* forget earlier errors, so that the next one is reported */
        outcome = await_deletion(keeper, &watch, end, answer_ns);
        tn__http_disconnect(&keeper->session);
        json_decref(watch.keys);
        if (outcome != TN_WAIT_GRANTED) {
            return outcome;
        }
    }
}
