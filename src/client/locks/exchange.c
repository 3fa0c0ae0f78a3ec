/* What the requests of a lock's client share, and its probes: see exchange.h. */
#define _GNU_SOURCE
#include "client/locks/exchange.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void tn__exchange_fail(struct tn__exchange *exchange, enum tn__lock_event_kind kind,
                       const char *error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(exchange->text, sizeof(exchange->text), format, arguments);
    va_end(arguments);
    exchange->event.kind = kind;
    exchange->event.error = error;
    exchange->event.text = exchange->text;
}

bool tn__exchange_result(struct tn__exchange *exchange, int result)
{
    struct tn__lock_event *event = &exchange->event;
    bool is_of_gateway = tn__is_gateway_error(result, &exchange->answer);
    bool is_lost = result == TN_ERROR_CLOSED || is_of_gateway;
    event->kind = result == TN_OK                ? TN_LOCK_GOT_OK
                  : result == TN_ERROR_TIMEOUT   ? TN_LOCK_GOT_TIMEOUT
                  : result == TN_ERROR_CANCELLED ? TN_LOCK_GOT_CANCELLED
                  : is_lost                      ? TN_LOCK_GOT_CLOSED
                                                 : TN_LOCK_GOT_UNREACHABLE;
    event->error = is_of_gateway ? "busy" : exchange->node->is_witness ? "witness" : NULL;
    event->text = result == TN_OK ? NULL : exchange->node->why;
    event->is_witness = exchange->node->is_witness;
    event->is_silent = result == TN_ERROR_CANCELLED && exchange->node->is_silent;
    event->sent = exchange->answer.sent;
    return result == TN_OK;
}

/* Some final answers end only one attempt. The next one gets a new lease, or logs in again: the
 * server has accepted the password, but has refused the new token at once (client_http.h). */
static bool may_retry(const struct tn__exchange *exchange)
{
    const struct tn__call_answer *answer = &exchange->answer;
    enum tn__answer_reason reason = tn__reason_of(answer->json);
    int64_t status = tn__json_number(tn__error_in(answer->json), "http_code", answer->status);
    return tn__verdict_of(TN_OK, answer->status, answer->json) != TN_ANSWER_FINAL ||
           reason == TN_REFUSED_LEASE_NOT_FOUND || reason == TN_REFUSED_LEASE_EXISTS ||
           (status == 401 && *tn__http_token(exchange->node) != '\0');
}

void tn__exchange_refusal(struct tn__exchange *exchange)
{
    struct tn__keeper *keeper = exchange->keeper;
    const json_t *error = exchange->answer.json;
    (void)snprintf(keeper->refusal, sizeof(keeper->refusal), "%s",
                   tn__refusal_code(exchange->answer.status, error));
    bool lacks_user =
        tn__reason_of(error) == TN_REFUSED_NO_USER && keeper->caller->tls.login == NULL;
    char explained[TN_CALL_MESSAGE_BYTES];
    const char *message = tn__refusal_message(error);
    if (tn__reason_of(error) == TN_REFUSED_NO_SPACE) {
        tn__caller_explain_no_space(keeper->caller, message, explained);
        message = explained;
    }
    bool is_of_store =
        tn__lock_is_in_queue(&keeper->client) || tn__reason_of(error) == TN_REFUSED_PASSWORD;
    tn__exchange_fail(exchange, may_retry(exchange) ? TN_LOCK_GOT_UNAVAILABLE : TN_LOCK_GOT_REFUSED,
                      is_of_store ? "store" : tn__json_text(error, "error", "unknown"),
                      "\"%s\" can't be locked through %.100s: %s%s", keeper->name,
                      exchange->node->endpoint, message,
                      lacks_user ? ". Authentication is on: give --user NAME" : "");
}

bool tn__exchange_log_in(struct tn__exchange *exchange)
{
    struct tn__keeper *keeper = exchange->keeper;
    if (keeper->caller->user == NULL || keeper->caller->has_logged_in) {
        return true;
    }
    json_decref(exchange->answer.json);
    int result = tn__caller_login_at(keeper->caller, exchange->node, exchange->action->deadline,
                                     &exchange->answer);
    keeper->caller->has_logged_in =
        tn__exchange_result(exchange, result) && exchange->answer.status == 200;
    return keeper->caller->has_logged_in;
}

bool tn__exchange_call(struct tn__exchange *exchange, const char *path, json_t *body)
{
    json_decref(exchange->answer.json);
    int result = tn__call_endpoint(exchange->node, body != NULL ? "POST" : "GET", path, body,
                                   exchange->action->deadline, &exchange->answer);
    return tn__exchange_result(exchange, result);
}

bool tn__exchange_resume(struct tn__exchange *exchange, struct tn__http *node, const char *path)
{
    struct tn__http_answer late;
    int result = tn__http_resume(node, exchange->action->deadline, &late);
    exchange->answer = (struct tn__call_answer){.status = late.status, .sent = late.sent};
    if (result == TN_OK) {
        result = tn__call_decode(node, path, &late, &exchange->answer);
    }
    return tn__exchange_result(exchange, result);
}

void tn__lock_url(char url[TN_CALL_URL_BYTES], const char *prefix, const char *name,
                  const char *table)
{
    (void)snprintf(url, TN_CALL_URL_BYTES, "%sname=", prefix);
    (void)tn__http_encode(url, TN_CALL_URL_BYTES, name); /* each name fits */
    if (table != NULL) {
        size_t length = strlen(url);
        (void)snprintf(url + length, TN_CALL_URL_BYTES - length, "&table=");
        (void)tn__http_encode(url, TN_CALL_URL_BYTES, table);
    }
}

bool tn__exchange_get(struct tn__exchange *exchange, const char *prefix, const char *table)
{
    char url[TN_CALL_URL_BYTES];
    tn__lock_url(url, prefix, exchange->keeper->name, table);
    return tn__exchange_call(exchange, url, NULL);
}

bool tn__exchange_open(struct tn__exchange *exchange, const char *path, char *body)
{
    struct tn__http_answer head;
    tn_time deadline = exchange->action->deadline;
    if (body == NULL) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_REFUSED, "memory", "out of memory");
        return false;
    }
    int result = tn__http_begin(exchange->node, "POST", path, body, deadline, &head);
    free(body);
    if (result == TN_OK && head.status != 200) {
        result = tn__http_rest(exchange->node, deadline, &head);
    }
    exchange->answer = (struct tn__call_answer){.status = head.status, .sent = head.sent};
    if (head.body != NULL) {
        result = tn__call_decode(exchange->node, path, &head, &exchange->answer);
    }
    return tn__exchange_result(exchange, result);
}

json_t *tn__exchange_request_id(const struct tn__exchange *exchange)
{
    const uint64_t *id = exchange->keeper->client.request_id;
    return json_sprintf("%016llx%016llx", (unsigned long long)id[0], (unsigned long long)id[1]);
}

tn_time tn__exchange_time(const struct tn__exchange *exchange, const char *field)
{
    return (tn_time)tn__json_number(exchange->answer.json, field, 0) * TN_MILLISECOND;
}

/* ---- Probes ---------------------------------------------------------------------------------- */

/* The reason of the first failed check in an answer of /readyz that matters for locks; NULL: none.
 * Locks need no store, and no vote of this member while the others vote. */
static const char *find_lock_fault(char *checks)
{
    static const char *const needed[] = {"[-]node failed: ", "[-]latest-data failed: ",
                                         "[-]majority failed: ", "[-]data-dir failed: "};
    for (char *line; (line = strsep(&checks, "\n")) != NULL;) {
        for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
            if (strncmp(line, needed[i], strlen(needed[i])) == 0) {
                return line + strlen(needed[i]);
            }
        }
    }
    return NULL;
}

void tn__exchange_probe(struct tn__exchange *exchange)
{
    static const char *const paths[] = {
        [TN_LOCK_OP_HAS_MAJORITY] = "/readyz/majority",
        [TN_LOCK_OP_VOTES] = "/readyz/non_learner",
        [TN_LOCK_OP_SERVES] = "/serving?exclude=NOSPACE",
        [TN_LOCK_OP_CAN_GRANT] = "/readyz",
    };
    const struct tn__lock_action *action = exchange->action;
    struct tn__http_answer answer;
    int result = tn__http_call(exchange->node, "GET", paths[action->operation], NULL,
                               action->deadline, &answer);
    if (!tn__exchange_result(exchange, result)) {
        return;
    }
    const char *fault = answer.status == 503 ? find_lock_fault(answer.body) : NULL;
    if (action->operation != TN_LOCK_OP_CAN_GRANT) {
        exchange->event.kind = answer.status == 503 ? TN_LOCK_GOT_UNAVAILABLE : TN_LOCK_GOT_OK;
    } else if (fault != NULL) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_UNAVAILABLE, "no_quorum",
                          "\"%s\" can't be locked through %.100s now: %.300s",
                          exchange->keeper->name, exchange->node->endpoint, fault);
    } else if (answer.status != 200 && answer.status != 503) {
        exchange->event.kind = TN_LOCK_GOT_REFUSED;
    }
    free(answer.body);
}
