/* The requests of the check for the other kind of lock: see exchange.h. */
#include <errno.h>
#include <string.h>

#include "client/locks/exchange.h"
#include "client/protocol/lock_words.h"

/* Does this answer of /v1/who show a holder? An owner that has no client for the name may keep it
 * for itself, as with --want. */
static bool shows_holder(const json_t *who)
{
    const json_t *holder = json_object_get(who, "holder");
    return holder != NULL ? strcmp(tn__json_text(holder, "label", ""), TN_KIND_LABEL) != 0
                          : json_array_size(json_object_get(who, "missing")) == 0 &&
                                tn__json_number(who, "waiting", 0) == 0;
}

/* A request that lacks memory is repeated, because a refusal would skip the check. */
static bool post(struct tn__exchange *exchange, const char *path, json_t *body)
{
    if (body == NULL) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_UNAVAILABLE, "memory", "out of memory");
        return false;
    }
    return tn__exchange_call(exchange, path, body);
}

static bool try_plain_lock(struct tn__exchange *exchange)
{
    errno = 0;
    json_t *body = json_pack("{s:s, s:s, s:o, s:I, s:I}", "name", exchange->keeper->name, "label",
                             TN_KIND_LABEL, "request_id", tn__exchange_request_id(exchange),
                             "ttl_ms", (json_int_t)(TN_KIND_TTL_NS / TN_MILLISECOND), "wait_ms",
                             (json_int_t)(exchange->action->wait_ns / TN_MILLISECOND));
    if (body == NULL && errno != ENOMEM) { /* the name is not UTF-8, so no plain lock has it */
        exchange->event.kind = TN_LOCK_GOT_REFUSED;
        return false;
    }
    return post(exchange, "/v1/acquire", body);
}

/* True: the answer is a JSON object. */
static bool send_request(struct tn__exchange *exchange)
{
    const char *table = exchange->keeper->options.table;
    switch (exchange->action->operation) {
    case TN_LOCK_OP_CHECK_KEYS:
        return tn__exchange_get(exchange, "/v1/durable?", table);
    case TN_LOCK_OP_CHECK_QUEUE:
        return post(exchange, "/v3/kv/range", tn__queue_request(exchange->keeper->name));
    case TN_LOCK_OP_CHECK_STALL:
        return tn__exchange_get(exchange, "/v1/durable?stalled=1&", table);
    case TN_LOCK_OP_CHECK_QUERY:
        return tn__exchange_get(exchange, "/v1/plain?", NULL);
    case TN_LOCK_OP_CHECK_ACQUIRE:
        return try_plain_lock(exchange);
    case TN_LOCK_OP_CHECK_RELEASE:
        return tn__exchange_call(exchange, "/v1/release",
                                 json_pack("{s:s}", "holding", exchange->action->id));
    case TN_LOCK_OP_CHECK_HOLDER: /* 0.4.0 does not know `ask` */
        return tn__exchange_get(exchange, "/v1/who?ask=1&", NULL) &&
               (exchange->answer.status != 400 || tn__exchange_get(exchange, "/v1/who?", NULL));
    default:
        return tn__exchange_call(exchange, "/v1/status", NULL);
    }
}

/* Has a member read the keys, or found that the client may not? */
static bool has_read_result(int status, const json_t *json)
{
    return status == 401 || status == 403 || json_is_boolean(json_object_get(json, "in_use"));
}

static struct tn__lock_words words_of(const json_t *json)
{
    const char *flag = tn__json_flag(json, "in_use")       ? "in_use"
                       : tn__json_flag(json, "stalled")    ? "stalled"
                       : tn__json_flag(json, "restarting") ? "restarting"
                                                           : "";
    return (struct tn__lock_words){"", tn__json_text(json, "error", flag)};
}

void tn__exchange_check(struct tn__exchange *exchange)
{
    struct tn__lock_event *event = &exchange->event;
    struct tn__http *node = exchange->node;
    struct tn__http_login *login = node->tls.login;
    /* A check is no reason to ask a person for a password. */
    node->tls.login = tn__caller_has_password(exchange->keeper->caller) ? login : NULL;
    bool is_object = send_request(exchange);
    node->tls.login = login;

    const json_t *json = exchange->answer.json;
    int status = exchange->answer.status;
    if (!is_object) {
        bool is_page_of_proxy = status / 100 == 4 && status != 408 && status != 429;
        event->kind = is_page_of_proxy ? TN_LOCK_GOT_REFUSED : event->kind;
    } else if (status >= 500 || tn__verdict_of(TN_OK, status, json) != TN_ANSWER_FINAL) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_UNAVAILABLE, "", "%.100s: %.400s", node->endpoint,
                          tn__refusal_message(json));
    } else if (tn__lock_words_decode(words_of(json), exchange->action->operation, event)) {
        event->text =
            tn__json_flag(json, "restarting") ? "too many members have just started" : NULL;
    } else if (status != 200) {
        event->kind = TN_LOCK_GOT_REFUSED;
    } else if (exchange->action->operation == TN_LOCK_OP_CHECK_QUEUE) {
        if (!tn__exchange_queue(exchange, json)) {
            event->kind = TN_LOCK_GOT_UNAVAILABLE; /* a refusal would skip the check */
        }
    } else {
        event->id = tn__json_text(json, "holding", "");
        event->token = shows_holder(json) ? (uint64_t)tn__json_number(json, "token", 0) : 0;
        event->is_check = json_object_get(json, "holder") != NULL && !shows_holder(json);
        event->is_impossible = tn__json_number(json, "restart_wait_ms", 0) > 0;
    }
    if (exchange->action->operation == TN_LOCK_OP_CHECK_STALL &&
        (event->kind == TN_LOCK_GOT_OK || event->kind == TN_LOCK_GOT_REFUSED) &&
        !(is_object && has_read_result(status, json))) {
        event->kind = TN_LOCK_GOT_UNAVAILABLE;
    }
}
