/* See caller.h. */
#include "client/calls/caller.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "common/json/json_dump.h"
#include "common/json/json_load.h"
#include "common/os/clock.h"

/* ---- Rounds ---------------------------------------------------------------------------------- */

/* A host may have dropped endpoints. */
struct tn__lock_endpoints tn__caller_choice(const struct tn__caller *caller)
{
    struct tn__lock_endpoints choice = tn__pool_choice(caller->tls.pool);
    choice.count = caller->nodes_count;
    choice.current = caller->current;
    choice.silent &= (1U << choice.count) - 1;
    choice.witnesses &= (1U << choice.count) - 1;
    return choice;
}

void tn__caller_choose(struct tn__caller *caller, struct tn__lock_endpoints *known,
                       const struct tn__lock_endpoints *choice)
{
    tn__pool_merge_choice(caller->tls.pool, known, choice);
    *known = *choice;
    caller->current = choice->current;
}

void tn__caller_make_current(struct tn__caller *caller, const struct tn__http *node)
{
    struct tn__lock_endpoints known = {.current = caller->current};
    const struct tn__lock_endpoints choice = {.current = (uint32_t)(node - caller->nodes)};
    tn__caller_choose(caller, &known, &choice);
}

struct tn__http *tn__caller_pass_over(struct tn__caller *caller)
{
    uint32_t asked = 0;
    const struct tn__lock_endpoints choice = tn__caller_choice(caller);
    tn__http_distrust(&caller->nodes[caller->current]);
    tn__caller_make_current(
        caller, &caller->nodes[tn__lock_endpoints_next(&choice, choice.current, &asked)]);
    return &caller->nodes[caller->current];
}

static void rate_endpoint(struct tn__lock_endpoints *choice, const struct tn__http *node,
                          enum tn__answer_verdict verdict)
{
    if (node->is_silent || node->response.status != 0) {
        tn__lock_endpoints_note(choice, choice->current, node->is_silent);
    }
    if (node->is_silent) {
        choice->timeout_at = tn__clock_now();
    }
    if (node->is_witness) {
        choice->witnesses |= 1U << choice->current;
    } else if (verdict == TN_ANSWER_FINAL && node->response.status != 0) {
        choice->witnesses &= ~(1U << choice->current);
    }
}

/* Next time, a load balancer may choose another member. But a server that has too many requests is
 * sound, and must not get a handshake for each idle connection, too. */
static void leave_endpoint(struct tn__http *node)
{
    if (node->response.status == 429) {
        tn__http_disconnect(node);
    } else {
        tn__http_distrust(node);
    }
}

/* An endpoint that need not share a short round gets as long as in a whole one. */
static tn_time share_of_round(const struct tn__caller *caller,
                              const struct tn__lock_endpoints *choice, uint32_t asked, tn_time end)
{
    tn_time now = tn__clock_now();
    tn_time share = tn__http_share(end, choice->count - (uint32_t)__builtin_popcount(asked));
    return tn__lock_endpoints_must_share(choice, asked, now)
               ? share
               : tn__larger(share, tn__smaller(end, now + caller->timeout / choice->count));
}

/* The share is meant for an endpoint that hangs. One that has answered other calls meanwhile is
 * only busy, as with many handshakes. At the next endpoint those would begin anew. */
static bool is_only_busy(const struct tn__http *node, enum tn__answer_verdict verdict,
                         tn_time asked_at)
{
    return verdict == TN_ANSWER_NOT_DONE && node->is_silent &&
           tn__pool_has_answered(node, asked_at);
}

/* The time by which a transfer has passed its share is not taken from the other endpoints. With
 * almost no time, they would count as silent. */
static tn_time end_after_transfer(const struct tn__call_round *round, tn_time end, tn_time deadline)
{
    tn_time now = tn__clock_now();
    return now > deadline ? tn__larger(end, tn__smaller(round->call_end, now + (end - deadline)))
                          : end;
}

enum tn__answer_verdict tn__caller_round(struct tn__caller *caller,
                                         const struct tn__call_round *round)
{
    tn_time end = round->end != 0 ? round->end : tn__clock_now() + caller->timeout;
    struct tn__lock_endpoints known = tn__caller_choice(caller);
    struct tn__lock_endpoints choice = known;
    uint32_t first = tn__lock_endpoints_first(&choice);
    uint32_t asked = 0;
    enum tn__answer_verdict verdict = TN_ANSWER_NOT_DONE;
    choice.current = first;
    tn__http_wait_begin();
    do {
        struct tn__http *node = &caller->nodes[choice.current];
        tn_time deadline;
        tn_time asked_at;
        bool has_moved;
        tn__caller_choose(caller, &known, &choice);
        do {
            asked_at = tn__clock_now();
            deadline = share_of_round(caller, &choice, asked, end);
            verdict = round->attempt(round->context, node, deadline);
            has_moved = tn__http_end_extension(node);
        } while (deadline < end && tn__clock_now() < end && is_only_busy(node, verdict, asked_at));
        rate_endpoint(&choice, node, verdict);
        if (!tn__verdict_goes_on(verdict, round->is_repeatable)) {
            break;
        }
        leave_endpoint(node);
        uint32_t next = tn__lock_endpoints_next(&choice, choice.current, &asked);
        choice.current = asked != 0 ? next : first;
        if (has_moved) {
            end = end_after_transfer(round, end, deadline);
        }
        if ((deadline == end && node->is_silent) || (has_moved && tn__clock_now() >= end)) {
            break; /* the next round begins at the next endpoint */
        }
    } while (asked != 0);
    tn__caller_choose(caller, &known, &choice);
    tn__http_wait_end();
    return verdict;
}

/* ---- One request to one endpoint ------------------------------------------------------------- */

static int decode_answer(struct tn__http *node, const char *path, const struct tn__http_answer *got,
                         struct tn__json_sink *sink, struct tn__call_answer *answer)
{
    json_t *json = tn__json_load_with_sink(got->body, got->body_bytes, JSON_ALLOW_NUL,
                                           got->status == 200 ? sink : NULL);
    free(got->body);
    *answer = (struct tn__call_answer){.status = got->status, .sent = got->sent};
    if (!tn__is_foreign_answer(path, got->status, json)) {
        answer->json = json;
        return TN_OK;
    }
    struct tn__text why;
    tn__text_init(&why, node->why, sizeof(node->why));
    tn__text_add(&why, "%s ", node->endpoint);
    tn__describe_foreign_answer(got->status, json, &why);
    json_decref(json);
    return TN_ERROR_MALFORMED;
}

int tn__call_decode(struct tn__http *node, const char *path, const struct tn__http_answer *got,
                    struct tn__call_answer *answer)
{
    return decode_answer(node, path, got, NULL, answer);
}

bool tn__is_gateway_error(int result, const struct tn__call_answer *answer)
{
    return result == TN_ERROR_MALFORMED && answer->status >= 500;
}

int tn__call_exchange(struct tn__http *node, const struct tn__call_request *request,
                      tn_time deadline, struct tn__call_answer *answer)
{
    struct tn__http_answer got;
    char *dumped = request->body != NULL ? tn__json_dump(request->body, 0) : NULL;
    if (request->body != NULL && dumped == NULL) {
        *answer = (struct tn__call_answer){0};
        (void)snprintf(node->why, sizeof(node->why), "out of memory");
        return TN_ERROR_NO_MEMORY;
    }
    int result = tn__http_begin(node, request->method, request->path,
                                dumped != NULL ? dumped : request->text, deadline, &got);
    free(dumped);
    bool streams = request->is_stream && got.status == 200;
    if (result == TN_OK && !streams) {
        result = tn__http_rest(node, deadline, &got);
    }
    *answer = (struct tn__call_answer){.sent = got.sent};
    if (result != TN_OK) {
        return result;
    }
    answer->status = got.status;
    return streams ? TN_OK : decode_answer(node, request->path, &got, request->sink, answer);
}

int tn__call_endpoint(struct tn__http *node, const char *method, const char *path, json_t *body,
                      tn_time deadline, struct tn__call_answer *answer)
{
    const struct tn__call_request request = {.method = method, .path = path, .body = body};
    int result = tn__call_exchange(node, &request, deadline, answer);
    json_decref(body);
    return result;
}

/* ---- Choosing a member ----------------------------------------------------------------------- */

enum tn__answer_verdict tn__call_probe(struct tn__http *node, tn_time deadline)
{
    struct tn__call_answer answer;
    (void)tn__call_endpoint(node, "GET", "/serving?exclude=NOSPACE", NULL, deadline, &answer);
    if (answer.status == 503) {
        (void)snprintf(node->why, sizeof(node->why), "%.100s does not serve: %.350s",
                       node->endpoint, tn__json_text(answer.json, "reason", "it gives no reason"));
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
    enum tn__answer_verdict verdict = tn__call_probe(node, deadline);
    if (verdict == TN_ANSWER_NOT_DONE && *fallback == NULL) {
        *fallback = node;
    }
    return verdict;
}

void tn__caller_prefer_serving(struct tn__caller *caller)
{
    struct tn__http *fallback = NULL;
    const struct tn__call_round round = {
        .attempt = attempt_probe, .context = (void *)&fallback, .is_repeatable = true};
    if (caller->nodes_count > 1 && tn__caller_round(caller, &round) != TN_ANSWER_FINAL &&
        fallback != NULL) {
        tn__caller_make_current(caller, fallback);
    }
}
