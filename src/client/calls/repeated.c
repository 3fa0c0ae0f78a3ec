/* See repeated.h. */
#include "client/calls/repeated.h"

#include <stdio.h>
#include <string.h>

#include "client/calls/login.h"
#include "common/base/assert.h"
#include "common/base/visible.h"
#include "common/os/clock.h"

/* ---- Rounds ---------------------------------------------------------------------------------- */

/* Start what the present step of the decisions needs. */
static void start_round(struct tn__repeated *repeated)
{
    struct tn__caller *caller = &repeated->channel->caller;
    struct tn__call_request request = repeated->request;
    if (repeated->decisions.step == TN_REPEAT_LOG_IN) {
        request = (struct tn__call_request){.method = "POST", .path = TN_HTTP_LOGIN_PATH};
    } else if (repeated->decisions.step != TN_REPEAT_SEND) {
        return;
    }
    request.end = repeated->decisions.try_end;
    json_incref(request.body);
    tn__send_start(&repeated->send, caller, &request);
}

/* Keep the error, the answer and the words of the round that has ended. */
static void take_round(struct tn__repeated *repeated, bool is_answered,
                       const struct tn__answer_fields *fields)
{
    struct tn__caller *caller = &repeated->channel->caller;
    const struct tn__call_failure *failure = &repeated->send.failure;
    struct tn__text text;
    tn__text_init(&text, repeated->why, sizeof(repeated->why));
    json_decref(repeated->answer.json);
    repeated->answer = repeated->send.answer;
    if (!is_answered) {
        repeated->error = failure->final_error != TN_OK ? failure->final_error : TN_ERROR_TIMEOUT;
        tn__text_add(&text, "%s", failure->why);
    } else if (tn__answer_is_refusal(fields)) {
        repeated->error = tn__answer_error(fields);
        tn__text_add(&text, "%s: %s", caller->nodes[caller->current].endpoint,
                     tn__refusal_message(repeated->answer.json));
    } else {
        repeated->error = TN_OK;
    }
    if (failure->is_once && failure->may_be_done) {
        repeated->error = TN_ERROR_UNKNOWN;
        tn__text_add(&text, ". " TN_CALL_MAY_BE_DONE);
        tn__http_disconnect(&caller->nodes[caller->current]);
        (void)tn__caller_pass_over(caller); /* an isolated member would take the next write, too */
    }
}

static void fail_with(struct tn__repeated *repeated, int error, const char *why)
{
    repeated->error = error;
    (void)snprintf(repeated->why, sizeof(repeated->why), "%s", why);
}

static bool has_only_witnesses(const struct tn__caller *caller)
{
    bool has = true;
    for (uint32_t i = 0; i < caller->nodes_count; i++) {
        has = has && caller->nodes[i].is_witness;
    }
    return has;
}

static void end_round(struct tn__repeated *repeated, bool is_answered)
{
    struct tn__channel *channel = repeated->channel;
    const struct tn__send *send = &repeated->send;
    const struct tn__write_client *writer = send->request.writer;
    const struct tn__answer_fields fields =
        tn__answer_decode(send->answer.status, send->answer.json);
    take_round(repeated, is_answered, &fields);
    const char *over =
        repeated->error == TN_ERROR_TIMEOUT ? tn__channels_why_over(channel->channels) : nullptr;
    if (over != nullptr) {
        fail_with(repeated, TN_ERROR_CLOSED, over);
    }
    const struct tn__repetition_outcome outcome = {
        .is_unserved = repeated->error == TN_ERROR_TIMEOUT,
        .is_final = send->failure.final_error != TN_OK ||
                    (writer != nullptr && tn__write_client_is_final(writer)),
        .needs_login = tn__reason_needs_login(tn__answer_reason_of(&fields)),
        .has_logged_in = repeated->error == TN_OK,
        .has_only_witnesses = has_only_witnesses(&channel->caller)};
    (void)tn__repetition_report(&repeated->decisions, outcome, tn__clock_now());
}

/* FNV-1a. */
static uint64_t hash_of_warning(const char *text)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (; *text != '\0'; text++) {
        hash = (hash ^ (uint8_t)*text) * UINT64_C(0x100000001b3);
    }
    return hash;
}

static void end_pause(struct tn__repeated *repeated)
{
    uint64_t hash = hash_of_warning(repeated->why);
    if (tn__repetition_warns(&repeated->decisions) && hash != repeated->warned) {
        repeated->warned = hash;
        tn__caller_warn(&repeated->channel->caller, "%s; trying again", repeated->why);
    }
    (void)tn__repetition_resume(&repeated->decisions, tn__clock_now());
}

/* TN_OK: the request has ended with its `error`. */
static int step_rounds(struct tn__repeated *repeated, struct tn__task *task)
{
    const struct tn__repetition *decisions = &repeated->decisions;
    while (decisions->step != TN_REPEAT_END && decisions->step != TN_REPEAT_END_WITNESSES) {
        bool pauses = decisions->step == TN_REPEAT_PAUSE;
        int result = pauses ? tn__task_pause(task, decisions->pause_end)
                            : tn__send_step(&repeated->send, task);
        if (result == TN_PENDING) {
            return result;
        }
        if (pauses && result != TN_OK) {
            const atomic_bool *is_whole = repeated->channel->channels->settings.is_cancelled;
            fail_with(repeated, result,
                      is_whole != nullptr && atomic_load(is_whole) ? "the client was cancelled"
                                                                   : "the call was cancelled");
            break;
        }
        if (pauses) {
            end_pause(repeated);
        } else {
            end_round(repeated, result == TN_OK);
        }
        start_round(repeated);
    }
    return TN_OK;
}

/* ---- The end --------------------------------------------------------------------------------- */

/* The search for the cause must end with the round. */
static void explain_denial(struct tn__repeated *repeated)
{
    struct tn__caller *caller = &repeated->channel->caller;
    const char *message = tn__refusal_message(repeated->answer.json);
    enum tn__answer_reason reason = tn__reason_of(repeated->answer.json);
    tn_time end = repeated->decisions.try_end;
    if (reason == TN_REFUSED_NO_SPACE) {
        repeated->state = TN_REPEATED_EXPLAINS;
        tn__causes_start_no_space(&repeated->causes, caller, message, repeated->why, end);
    } else if (reason == TN_REFUSED_NO_USER || reason == TN_REFUSED_DENIED) {
        (void)snprintf(repeated->why, sizeof(repeated->why), "%.300s. %s", message,
                       reason == TN_REFUSED_NO_USER
                           ? "Authentication is on: give the option user"
                           : "The client's user or certificate has no role that permits this key");
        repeated->state = TN_REPEATED_EXPLAINS;
        tn__causes_start_denial(&repeated->causes, caller, message, repeated->why, end);
    }
}

static void describe_failure(struct tn__repeated *repeated)
{
    const struct tn__caller *caller = &repeated->channel->caller;
    const struct tn__call_answer *answer = &repeated->answer;
    int error = repeated->error;
    if (error == TN_ERROR_DENIED || error == TN_ERROR_TOO_LARGE) {
        bool is_login = caller->user != nullptr && !repeated->decisions.has_logged_in;
        tn__visible_copy(repeated->code, sizeof(repeated->code),
                         is_login ? "unauthorized"
                                  : tn__refusal_code(answer->status, answer->json));
    } else if (repeated->decisions.step == TN_REPEAT_END_WITNESSES) {
        tn__visible_copy(repeated->code, sizeof(repeated->code), "witness");
    }
    if (error == TN_ERROR_DENIED) {
        explain_denial(repeated);
    } else if (tn__reason_of(answer->json) == TN_REFUSED_TOO_MANY_OPERATIONS) {
        size_t length = strlen(repeated->why);
        (void)snprintf(repeated->why + length, sizeof(repeated->why) - length,
                       ". Split the write, or start all members with a higher --max-txn-ops");
    }
}

void tn__repeated_stop(struct tn__repeated *repeated)
{
    if (repeated->state == TN_REPEATED_IDLE) {
        return;
    }
    if (repeated->state == TN_REPEATED_EXPLAINS) {
        tn__causes_stop(&repeated->causes);
    }
    tn__send_stop(&repeated->send);
    if (repeated->writer != nullptr) {
        if (repeated->writer->decisions.state != TN_WRITE_IDLE) {
            (void)tn__write_client_give_up(&repeated->writer->decisions); /* it is not in doubt */
        }
        tn__writer_return(repeated->channel->channels, repeated->writer);
    }
    json_decref(repeated->request.body);
    json_decref(repeated->answer.json);
    if (repeated->owns_channel) {
        tn__channels_return(repeated->channel);
    }
    repeated->state = TN_REPEATED_IDLE;
}

/* ---- The machine ----------------------------------------------------------------------------- */

/* `channel` NULL: out of memory. */
void tn__repeated_start(struct tn__repeated *repeated, struct tn__channel *channel,
                        const struct tn__call_request *request, tn_time timeout_ns)
{
    memset(repeated->code, 0, sizeof(repeated->code));
    repeated->why[0] = '\0';
    repeated->channel = channel;
    repeated->owns_channel = false;
    repeated->request = *request;
    repeated->answer = (struct tn__call_answer){};
    repeated->warned = 0;
    repeated->send.state = TN_SEND_IDLE;
    bool has_memory =
        channel != nullptr && (request->body != nullptr || request->perform != nullptr);
    repeated->writer =
        has_memory && request->is_once ? tn__writer_take(channel->channels) : nullptr;
    if (!has_memory || (request->is_once && repeated->writer == nullptr)) {
        repeated->state = TN_REPEATED_LACKS_MEMORY;
        fail_with(repeated, TN_ERROR_NO_MEMORY, "out of memory");
        return;
    }
    const struct tn__repetition_plan plan = {.timeout_ns = timeout_ns,
                                             .round_ns = channel->caller.timeout,
                                             .call_end = request->call_end,
                                             .has_user = channel->caller.user != nullptr,
                                             .has_logged_in =
                                                 !tn__caller_lacks_login(&channel->caller),
                                             .defers_login = request->defers_login};
    (void)tn__repetition_begin(&repeated->decisions, plan, tn__clock_now());
    repeated->state = TN_REPEATED_RUNS;
    repeated->request.method = "POST";
    repeated->request.writer = request->is_once ? &repeated->writer->decisions : nullptr;
    repeated->request.may_resume = true;
    repeated->request.call_end = repeated->decisions.end;
    start_round(repeated);
}

void tn__repeated_start_alone(struct tn__repeated *repeated, struct tn__channels *channels,
                              const struct tn__call_request *request, tn_time timeout_ns)
{
    tn__repeated_start(repeated, tn__channels_take(channels), request, timeout_ns);
    repeated->owns_channel = repeated->channel != nullptr;
}

int tn__repeated_step(struct tn__repeated *repeated, struct tn__task *task, json_t **answer)
{
    tn_assert(repeated->state != TN_REPEATED_IDLE);
    if (repeated->state == TN_REPEATED_RUNS) {
        if (step_rounds(repeated, task) == TN_PENDING) {
            return TN_PENDING;
        }
        if (repeated->error == TN_OK) {
            *answer = json_incref(repeated->answer.json);
        } else if (repeated->channel->refusal != nullptr) {
            json_decref(repeated->channel->refusal->json);
            *repeated->channel->refusal = repeated->answer;
            repeated->answer.json = nullptr;
        } else {
            describe_failure(repeated);
        }
    }
    if (repeated->state == TN_REPEATED_EXPLAINS &&
        tn__causes_step(&repeated->causes, task) == TN_PENDING) {
        return TN_PENDING;
    }
    tn__repeated_stop(repeated);
    return repeated->error;
}
