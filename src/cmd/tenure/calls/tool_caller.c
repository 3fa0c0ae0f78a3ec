/* See tool_caller.h. */
#include "cmd/tenure/calls/tool_caller.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/tenure/calls/tool_waiting.h"
#include "os/clock.h"

/* ---- Rounds ---------------------------------------------------------------------------------- */

static void make_current(struct tn__tool *tool, const struct tn__http *node)
{
    tool->current = (uint32_t)(node - tool->nodes);
}

struct tn__http *tn__tool_pass_over(struct tn__tool *tool)
{
    tool->current = (tool->current + 1) % tool->nodes_count;
    return &tool->nodes[tool->current];
}

enum tn__answer_verdict tn__tool_round(struct tn__tool *tool, const struct tn__tool_round *round)
{
    tn_time end = round->end != 0 ? round->end : tn__clock_now() + tool->timeout;
    enum tn__answer_verdict verdict = TN_ANSWER_NOT_DONE;
    tn__waiting_begin();
    for (uint32_t left = tool->nodes_count; left > 0; left--) {
        struct tn__http *node = &tool->nodes[tool->current];
        verdict = round->attempt(round->context, node, tn__http_share(end, left));
        if (!tn__verdict_goes_on(verdict, round->is_repeatable)) {
            break;
        }
        tn__http_disconnect(node); /* next time, a load balancer may choose another member */
        (void)tn__tool_pass_over(tool);
    }
    tn__waiting_end();
    return verdict;
}

/* ---- One request to one endpoint ------------------------------------------------------------- */

/* Takes `body`. */
static int read_answer(struct tn__http *node, struct tn__http_answer *body,
                       struct tn__cmd_pairs *pairs, struct tn__tool_answer *answer)
{
    if (pairs != NULL && body->status == 200 &&
        tn__cmd_pairs_begin(pairs, body->body, body->body_bytes)) {
        answer->json = json_object();
        return TN_OK;
    }
    answer->json = json_loadb(body->body, body->body_bytes, JSON_ALLOW_NUL, NULL);
    free(body->body);
    if (json_is_object(answer->json)) {
        return TN_OK;
    }
    json_decref(answer->json);
    answer->json = NULL;
    (void)snprintf(node->why, sizeof(node->why),
                   "%s does not answer like tenured: is it the client port%s?", node->endpoint,
                   body->status == 404 ? ", and of this version" : "");
    return TN_ERROR_MALFORMED;
}

static int exchange(struct tn__http *node, const struct tn__tool_request *request, tn_time deadline,
                    struct tn__tool_answer *answer)
{
    struct tn__http_answer got;
    char *dumped = request->body != NULL ? json_dumps(request->body, JSON_COMPACT) : NULL;
    int result = tn__http_begin(node, request->method, request->path,
                                dumped != NULL ? dumped : request->text, deadline, &got);
    free(dumped);
    bool streams = request->is_stream && got.status == 200;
    if (result == TN_OK && !streams) {
        result = tn__http_rest(node, deadline, &got);
    }
    *answer = (struct tn__tool_answer){0};
    if (result != TN_OK) {
        return result;
    }
    answer->status = got.status;
    answer->sent = got.sent;
    return streams ? TN_OK : read_answer(node, &got, request->pairs, answer);
}

int tn__tool_call_node(struct tn__http *node, const char *method, const char *path, json_t *body,
                       tn_time deadline, struct tn__tool_answer *answer)
{
    const struct tn__tool_request request = {.method = method, .path = path, .body = body};
    int result = exchange(node, &request, deadline, answer);
    json_decref(body);
    return result;
}

/* ---- One request in a round ------------------------------------------------------------------ */

/* How much an answer tells the user. Of equal ones, the last counts. */
enum rank {
    RANK_NONE,
    RANK_ABOUT_MEMBER, /* a refusal that is only about the state of one member */
    RANK_ABOUT_REQUEST,
    RANK_BUSY, /* a command that waits repeats the request after this one */
};

static enum rank rank_of(enum tn__answer_verdict verdict, const json_t *answer)
{
    return verdict == TN_ANSWER_NOT_DONE              ? RANK_ABOUT_MEMBER
           : tn__reason_of(answer) == TN_REFUSED_BUSY ? RANK_BUSY
                                                      : RANK_ABOUT_REQUEST;
}

struct sending {
    const struct tn__tool_request *request;
    tn_time end;
    struct tn__tool_answer *answer; /* the best one so far */
    enum rank rank;
    const struct tn__http *from;
    struct tn__tool_failure *failure;
};

static void note_failure(struct tn__tool_failure *failure, const struct tn__http *node, int result)
{
    size_t length = strlen(failure->why);
    if (snprintf(failure->why + length, sizeof(failure->why) - length, "%s%s",
                 length == 0 ? "" : "; ", node->why) < 0) { /* a long list is cut off */
        failure->why[length] = '\0';
    }
    failure->is_late = failure->is_late || result == TN_ERROR_TIMEOUT;
}

/* Takes the JSON of `answer`. */
static void keep_best(struct sending *sending, const struct tn__http *node,
                      const struct tn__tool_answer *answer, enum rank rank)
{
    if (rank < sending->rank) {
        json_decref(answer->json);
        return;
    }
    json_decref(sending->answer->json);
    *sending->answer = *answer;
    sending->rank = rank;
    sending->from = node;
}

/* False: the endpoint does not answer, so the request is not sent to it. */
static bool prepare_once(struct sending *sending, struct tn__http *node, tn_time deadline)
{
    struct tn__tool_answer version;
    int result = tn__tool_call_node(node, "GET", "/version", NULL, deadline, &version);
    json_decref(version.json);
    if (result != TN_OK) {
        note_failure(sending->failure, node, result);
    }
    node->used = false; /* tn__http_begin() must not send the request a second time */
    return result == TN_OK;
}

static enum tn__answer_verdict attempt_request(void *context, struct tn__http *node,
                                               tn_time deadline)
{
    struct sending *sending = context;
    const struct tn__tool_request *request = sending->request;
    struct tn__tool_answer answer;
    if (request->is_once && !prepare_once(sending, node, deadline)) {
        return TN_ANSWER_NOT_DONE;
    }
    deadline = request->each_ns != 0 ? tn__clock_now() + request->each_ns
               : request->is_once    ? sending->end
                                     : deadline;
    int result = exchange(node, request, deadline, &answer);
    enum tn__answer_verdict verdict = tn__verdict_of(result, answer.status, answer.json);
    enum rank rank = rank_of(verdict, answer.json);
    if (request->elsewhere != NULL &&
        strcmp(tn__tool_text(answer.json, "error", ""), request->elsewhere) == 0) {
        verdict = TN_ANSWER_NOT_DONE;
    }
    if (request->judge != NULL && answer.status != 0) {
        verdict = request->judge(&answer, verdict);
    }
    if (!tn__verdict_goes_on(verdict, !request->is_once)) {
        /* Earlier refusals do not count, least of all one that says "not done". */
        sending->rank = RANK_NONE;
        keep_best(sending, node, &answer, result == TN_OK ? RANK_ABOUT_REQUEST : RANK_NONE);
    } else if (result == TN_OK) {
        keep_best(sending, node, &answer, rank);
    }
    if (result != TN_OK) {
        note_failure(sending->failure, node, result);
    }
    sending->failure->may_be_done |= verdict == TN_ANSWER_ASK_ANOTHER;
    return verdict;
}

bool tn__tool_send(struct tn__tool *tool, const struct tn__tool_request *request,
                   struct tn__tool_answer *answer, struct tn__tool_failure *failure)
{
    *answer = (struct tn__tool_answer){0};
    *failure = (struct tn__tool_failure){.is_once = request->is_once};
    struct sending sending = {
        .request = request,
        .end = request->end != 0 ? request->end : tn__clock_now() + tool->timeout,
        .answer = answer,
        .failure = failure,
    };
    (void)tn__tool_round(tool, &(struct tn__tool_round){.attempt = attempt_request,
                                                        .context = &sending,
                                                        .is_repeatable = !request->is_once,
                                                        .end = sending.end});
    json_decref(request->body);
    if (sending.rank != RANK_NONE) {
        make_current(tool, sending.from);
    }
    return sending.rank != RANK_NONE;
}

int tn__tool_unanswered(struct tn__tool *tool, const struct tn__tool_failure *failure)
{
    const char *doubt = failure->is_once && failure->may_be_done ? ". " TN_TOOL_MAY_BE_DONE : "";
    const char *advice = tn__tool_timeout_advice(true);
    if (!failure->is_late) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s%s", failure->why, doubt);
    }
    return tn__tool_fail(tool, TN_TOOL_TIMEOUT, "timeout", "%s%s%s", failure->why,
                         failure->may_be_done ? tn__tool_find_cause(tool, advice).text : advice,
                         doubt);
}

int tn__tool_request(struct tn__tool *tool, const struct tn__tool_request *request,
                     struct tn__tool_answer *answer)
{
    struct tn__tool_failure failure;
    return tn__tool_send(tool, request, answer, &failure) ? TN_CMD_DONE
                                                          : tn__tool_unanswered(tool, &failure);
}

int tn__tool_call(struct tn__tool *tool, const char *method, const char *path, json_t *body,
                  const char *elsewhere, struct tn__tool_answer *answer, int *status)
{
    const struct tn__tool_request request = {
        .method = method, .path = path, .body = body, .elsewhere = elsewhere};
    int outcome = tn__tool_request(tool, &request, answer);
    if (outcome == TN_CMD_DONE) {
        return TN_OK;
    }
    *status = outcome;
    return outcome == TN_TOOL_TIMEOUT ? TN_ERROR_TIMEOUT : TN_ERROR_REFUSED;
}

/* ---- Choosing a member ----------------------------------------------------------------------- */

enum tn__answer_verdict tn__tool_probe(struct tn__http *node, tn_time deadline)
{
    struct tn__tool_answer answer;
    (void)tn__tool_call_node(node, "GET", "/serving?exclude=NOSPACE", NULL, deadline, &answer);
    if (answer.status == 503) {
        (void)snprintf(node->why, sizeof(node->why), "%.100s does not serve: %.350s",
                       node->endpoint, tn__tool_text(answer.json, "reason", "it gives no reason"));
    }
    json_decref(answer.json);
    return answer.status == 0     ? TN_ANSWER_ASK_ANOTHER
           : answer.status == 503 ? TN_ANSWER_NOT_DONE
                                  : TN_ANSWER_FINAL;
}

/* `context` gets the first full member that answers. */
static enum tn__answer_verdict attempt_probe(void *context, struct tn__http *node, tn_time deadline)
{
    struct tn__http **fallback = (struct tn__http **)context;
    enum tn__answer_verdict verdict = tn__tool_probe(node, deadline);
    if (verdict == TN_ANSWER_NOT_DONE && *fallback == NULL) {
        *fallback = node;
    }
    return verdict;
}

void tn__tool_prefer_serving(struct tn__tool *tool)
{
    struct tn__http *fallback = NULL;
    const struct tn__tool_round round = {
        .attempt = attempt_probe, .context = (void *)&fallback, .is_repeatable = true};
    if (tool->nodes_count > 1 && tn__tool_round(tool, &round) != TN_ANSWER_FINAL &&
        fallback != NULL) {
        make_current(tool, fallback);
    }
}
