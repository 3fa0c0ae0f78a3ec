/* See causes.h. */
#include "client/calls/causes.h"

#include <stdio.h>
#include <string.h>

#include "common/base/numbers.h"
#include "common/os/clock.h"

const char *tn__call_timeout_advice(bool is_late)
{
    return is_late ? ". To wait longer, raise --timeout" : "";
}

/* The time of --timeout may be used up, so the search for a cause takes a fifth more at most. */
static tn_time end_of_search(const struct tn__caller *caller)
{
    return tn__clock_now() + tn__smaller(caller->timeout / 5, TN_SECOND);
}

void tn__caller_add_short_lease(struct tn__caller *caller, struct tn__text *text)
{
    struct tn__call_answer answer;
    (void)tn__call_endpoint(&caller->nodes[caller->current], "GET", "/v1/status", NULL,
                            end_of_search(caller), &answer);
    const json_t *lease = tn__json_condition(answer.json, TN_CONDITION_SHORT_LEASE);
    if (lease != NULL) {
        tn__text_add(text, ". The member reports: %.300s", tn__json_text(lease, "reason", "?"));
    }
    json_decref(answer.json);
}

/* A lease time that is too short fails no probe. The status has it, and comes first, as /health may
 * wait for a read. */
struct tn__call_cause tn__caller_find_cause(struct tn__caller *caller, const char *otherwise)
{
    struct tn__call_cause cause;
    struct tn__text text;
    struct tn__call_answer answer;
    struct tn__http *node = &caller->nodes[caller->current];
    tn_time end = end_of_search(caller);
    tn__text_init(&text, cause.text, sizeof(cause.text));
    tn__caller_add_short_lease(caller, &text);
    (void)tn__call_endpoint(node, "GET", "/health?exclude=NOSPACE", NULL, end, &answer);
    const char *reason = tn__json_text(answer.json, "reason", "");
    if (reason[0] != '\0' && strstr(reason, "etcdserver: ") == NULL) {
        tn__text_add(&text, ". %.100s is not healthy: %.500s", node->endpoint, reason);
    } else if (text.length == 0) {
        tn__text_add(&text, "%s", otherwise);
    }
    json_decref(answer.json);
    return cause;
}

/* A member that demands a login serves /version to each user, and explains its refusal. */
void tn__caller_explain_denial(struct tn__caller *caller, const char *error,
                               char message[TN_CALL_MESSAGE_BYTES])
{
    struct tn__call_answer answer;
    if (caller->tls.certificate_file == NULL) {
        return;
    }
    tn__http_disconnect(&caller->nodes[caller->current]); /* the denial may be a line of a stream */
    (void)tn__call_endpoint(&caller->nodes[caller->current], "GET", "/version", NULL,
                            tn__clock_now() + caller->timeout, &answer);
    const char *reason = tn__json_text(answer.json, "message", NULL);
    if (reason != NULL && (answer.status == 401 || answer.status == 403)) {
        bool is_known = strcmp(error, reason) == 0;
        snprintf(message, TN_CALL_MESSAGE_BYTES, "%.300s%s%.500s", is_known ? "" : error,
                 is_known ? "" : ": ", reason);
    }
    json_decref(answer.json);
}

/* The member's status names the member whose quota is reached. etcd has no such status. */
void tn__caller_explain_no_space(struct tn__caller *caller, const char *error,
                                 char message[TN_CALL_MESSAGE_BYTES])
{
    struct tn__call_answer answer;
    struct tn__text text;
    (void)tn__call_endpoint(&caller->nodes[caller->current], "GET", "/v1/status", NULL,
                            tn__clock_now() + caller->timeout, &answer);
    const json_t *alarm = tn__json_condition(answer.json, TN_CONDITION_NOSPACE);
    const json_t *disk = tn__json_condition(answer.json, TN_CONDITION_DISK_FULL);
    tn__text_init(&text, message, TN_CALL_MESSAGE_BYTES);
    tn__text_add(&text, "%.300s: ", error);
    if (alarm == NULL && disk != NULL) {
        tn__text_add(&text, "%s", tn__json_text(disk, "reason", "?"));
    } else if (alarm != NULL) {
        tn__text_add(&text, "%s", tn__json_text(alarm, "reason", "?"));
    } else {
        (void)tn__condition_describe(TN_CONDITION_NOSPACE, NULL, &text);
    }
    json_decref(answer.json);
}
