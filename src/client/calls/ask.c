/* See ask.h. */
#include "client/calls/ask.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/json/json_dump.h"
#include "common/json/json_load.h"

static int decode_answer(struct tn__http *node, const char *path, const struct tn__http_answer *got,
                         struct tn__json_sink *sink, struct tn__call_answer *answer)
{
    json_t *json = tn__json_load_with_sink(got->body, got->body_bytes, JSON_ALLOW_NUL,
                                           got->status == 200 ? sink : NULL);
    free(got->body);
    *answer = (struct tn__call_answer){.status = got->status, .sent = got->sent};
    const struct tn__answer_fields fields = tn__answer_decode(got->status, json);
    if (!tn__answer_is_foreign(path, &fields)) {
        if (tn__reason_needs_login(tn__answer_reason_of(&fields))) {
            tn__http_reject_token(node);
        }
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

void tn__ask_start_without_memory(struct tn__ask *ask, struct tn__http *node)
{
    *ask = (struct tn__ask){.state = TN_ASK_LACKS_MEMORY, .node = node};
}

void tn__ask_start_request(struct tn__ask *ask, struct tn__http *node,
                           const struct tn__call_request *request, tn_time deadline)
{
    char *dumped = request->body != nullptr ? tn__json_dump(request->body, 0) : nullptr;
    if (request->body != nullptr && dumped == nullptr) {
        tn__ask_start_without_memory(ask, node);
        return;
    }
    *ask = (struct tn__ask){.state = request->is_stream ? TN_ASK_AWAITS_HEAD : TN_ASK_AWAITS_ALL,
                            .node = node,
                            .path = request->path,
                            .sink = request->sink,
                            .dumped = dumped,
                            .deadline = deadline};
    tn__http_start(node, request->method, request->path, dumped != nullptr ? dumped : request->text,
                   request->is_stream ? TN_HTTP_HEAD : TN_HTTP_WHOLE, deadline);
}

void tn__ask_start(struct tn__ask *ask, struct tn__http *node, const char *method, const char *path,
                   json_t *body, tn_time deadline)
{
    const struct tn__call_request request = {.method = method, .path = path, .body = body};
    tn__ask_start_request(ask, node, &request, deadline);
    json_decref(body);
}

static void end_ask(struct tn__ask *ask)
{
    free(ask->dumped);
    ask->dumped = nullptr;
    ask->state = TN_ASK_IDLE;
}

int tn__ask_step(struct tn__ask *ask, struct tn__task *task, struct tn__call_answer *answer)
{
    struct tn__http *node = ask->node;
    struct tn__http_answer got = {};
    tn_assert(ask->state != TN_ASK_IDLE);
    int result = TN_ERROR_NO_MEMORY;
    if (ask->state == TN_ASK_LACKS_MEMORY) {
        (void)snprintf(node->why, sizeof(node->why), "out of memory");
    } else {
        result = tn__http_step(node, task, &got);
    }
    if (result == TN_OK && ask->state == TN_ASK_AWAITS_HEAD && got.status != 200) {
        ask->state = TN_ASK_AWAITS_ALL;
        tn__http_start_rest(node, ask->deadline);
        result = tn__http_step(node, task, &got);
    }
    if (result == TN_PENDING) {
        return result;
    }
    bool is_stream = ask->state == TN_ASK_AWAITS_HEAD;
    end_ask(ask);
    *answer =
        (struct tn__call_answer){.status = result == TN_OK ? got.status : 0, .sent = got.sent};
    return result != TN_OK || is_stream ? result
                                        : decode_answer(node, ask->path, &got, ask->sink, answer);
}

void tn__ask_stop(struct tn__ask *ask)
{
    if (ask->state != TN_ASK_IDLE) {
        tn__http_stop(ask->node);
        end_ask(ask);
    }
}
