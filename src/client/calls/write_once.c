/* See write_once.h. */
#include "client/calls/write_once.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "client/calls/login.h"
#include "client/calls/sending.h"
#include "common/os/clock.h"
#include "common/os/entropy.h"

#define SESSION_TEXT_BYTES 24U /* in base64 */

/* The route of a write, and its fields within a transaction. */
static const struct tn__write_route {
    const char *path;
    const char *copy_path;
    const char *request; /* NULL: it is a transaction */
    const char *response;
} write_routes[] = {
    {"/v3/kv/txn", "/v3/session/txn", NULL, NULL},
    {"/v3/kv/put", "/v3/session/txn", "request_put", "response_put"},
    {"/v3/kv/deleterange", "/v3/session/txn", "request_delete_range", "response_delete_range"},
    {TN_CALL_CHECKED_TXN_PATH, TN_CALL_CHECKED_TXN_PATH, NULL, NULL},
};

/* How one request has ended. */
struct reply {
    int result;
    struct tn__call_answer answer;
};

static const struct tn__write_route *find_route(const char *path)
{
    for (size_t i = 0; i < sizeof(write_routes) / sizeof(write_routes[0]); i++) {
        if (strcmp(write_routes[i].path, path) == 0) {
            return &write_routes[i];
        }
    }
    return NULL;
}

bool tn__is_store_write(const char *path)
{
    return find_route(path) != NULL;
}

/* ---- Replies --------------------------------------------------------------------------------- */

static enum tn__write_outcome classify(const struct tn__send *send, const struct reply *reply)
{
    const struct tn__call_answer *answer = &reply->answer;
    const struct tn__answer_fields fields = tn__answer_decode(answer->status, answer->json);
    return tn__write_outcome_of(reply->result, answer->sent != 0, &fields, send->may_log_in);
}

/* Keep only the words of a reply. As an answer, it would say something false about the write. */
static void note_reply(struct tn__send *send, const struct reply *reply)
{
    struct tn__http *node = send->round.node;
    const json_t *json = reply->answer.json;
    if (json != NULL) {
        (void)snprintf(node->why, sizeof(node->why), "%.100s: %.400s", node->endpoint,
                       tn__refusal_message(json));
    }
    tn__sending_note(send, tn__reason_of(json) == TN_REFUSED_TIMED_OUT ? TN_ERROR_TIMEOUT
                                                                       : reply->result);
    json_decref(reply->answer.json);
}

/* The write has ended without an answer that the caller could use. Earlier ones do not count. */
static void end_with_error(struct tn__send *send, const struct reply *reply, int error)
{
    json_decref(send->answer.json);
    send->answer = (struct tn__call_answer){0};
    send->rank = TN_RANK_NONE;
    send->failure.final_error = error;
    note_reply(send, reply);
}

static enum tn__write_step report(const struct tn__send *send, enum tn__write_outcome outcome)
{
    return tn__write_client_report(send->request.writer, outcome, tn__clock_now());
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static enum tn__write_step take_opening(struct tn__send *send, struct reply reply)
{
    char session[SESSION_TEXT_BYTES + 1];
    enum tn__write_outcome outcome = classify(send, &reply);
    if (outcome == TN_WRITE_GOT_RESULT &&
        strlen(tn__json_text(reply.answer.json, "session", "")) == SESSION_TEXT_BYTES &&
        tn__json_decode_into(reply.answer.json, "session", session) == TN_WRITE_SESSION_BYTES) {
        json_decref(reply.answer.json);
        return tn__write_client_opened(send->request.writer, (const uint8_t *)session,
                                       tn__clock_now());
    }
    /* A proxy may pass only the paths of etcd, and answer the others by itself. */
    if (outcome == TN_WRITE_GOT_RESULT ||
        (outcome == TN_WRITE_GOT_SILENCE && reply.answer.json == NULL && reply.answer.status != 0 &&
         !tn__is_gateway_error(reply.result, &reply.answer))) {
        outcome = TN_WRITE_GOT_FINAL_REFUSAL;
    }
    if (outcome == TN_WRITE_GOT_PASSING_REFUSAL) {
        (void)tn__sending_record(send, reply.result, &reply.answer);
    } else if (outcome == TN_WRITE_GOT_SILENCE || reply.answer.status == 0) {
        send->failure.is_stalled |= outcome == TN_WRITE_GOT_SILENCE;
        note_reply(send, &reply);
    } else {
        json_decref(reply.answer.json);
    }
    return report(send, outcome);
}

static enum tn__write_step take_probe(const struct tn__send *send, int result)
{
    return report(send, result == TN_OK                ? TN_WRITE_GOT_RESULT
                        : result == TN_ERROR_CANCELLED ? TN_WRITE_GOT_CANCELLED
                                                       : TN_WRITE_GOT_SILENCE);
}

/* NULL: out of memory. */
static json_t *make_copy(const struct tn__send *send)
{
    const struct tn__write_session *session = &send->request.writer->session;
    json_t *body = send->request.body;
    const char *field = send->route->request;
    return tn__json_merge(
        field != NULL ? json_pack("{s:[{s:O}]}", "success", field, body) : tn__json_copy(body),
        json_pack("{s:o, s:I}", "session",
                  tn__json_encode((const char *)session->bytes, sizeof(session->bytes)), "number",
                  (json_int_t)session->number));
}

static void start_copy(struct tn__send *send, tn_time deadline)
{
    struct tn__http *node = send->round.node;
    json_t *copy = make_copy(send);
    if (copy == nullptr) {
        tn__ask_start_without_memory(&send->visit.ask, node);
        return;
    }
    tn__http_extend(node, deadline, send->times.call_end);
    node->is_once = node->accepts_idle = true;
    tn__ask_start(&send->visit.ask, node, "POST", send->route->copy_path, copy, deadline);
}

/* Replace the result of a transaction by that of its one operation, which lacks most of the
 * header. */
static void unwrap(const struct tn__send *send, struct reply *reply)
{
    json_t *outer = reply->answer.json;
    json_t *inner = json_object_get(json_array_get(json_object_get(outer, "responses"), 0),
                                    send->route->response);
    if (json_object_set(inner, "header", json_object_get(outer, "header")) == 0) {
        reply->answer.json = json_incref(inner);
    } else {
        reply->answer.json = NULL;
        reply->result = TN_ERROR_MALFORMED;
        (void)snprintf(send->round.node->why, sizeof(send->round.node->why),
                       "the answer of %s is incomplete", send->round.node->endpoint);
    }
    json_decref(outer);
}

static enum tn__write_step take_copy(struct tn__send *send, struct reply reply)
{
    const struct tn__write_client *writer = send->request.writer;
    bool is_first = send->step == TN_WRITE_DO_FIRST_COPY;
    bool is_wrapped = send->route->request != NULL;
    send->round.node->is_once = send->round.node->accepts_idle = false;
    if (is_wrapped && classify(send, &reply) == TN_WRITE_GOT_RESULT) {
        unwrap(send, &reply);
    }
    enum tn__write_outcome outcome = classify(send, &reply);
    /* The largest put that a server accepts does not fit into a transaction. */
    if (is_wrapped && is_first && !writer->is_bound &&
        tn__reason_of(reply.answer.json) == TN_REFUSED_TOO_LARGE) {
        outcome = TN_WRITE_GOT_NO_PATH;
    }
    enum tn__write_step step = report(send, outcome);
    if (step == TN_WRITE_DO_PROBE || step == TN_WRITE_DO_LOG_IN) {
        json_decref(reply.answer.json);
    } else if (tn__write_is_refused_by_proxy(reply.result, reply.answer.status)) {
        end_with_error(send, &reply,
                       reply.answer.status == 413 ? TN_ERROR_TOO_LARGE : TN_ERROR_DENIED);
    } else if (is_first && outcome == TN_WRITE_GOT_SESSION_ENDED) {
        end_with_error(send, &reply, TN_ERROR_TIMEOUT);
    } else if (outcome == TN_WRITE_GOT_NO_LEASE) {
        (void)tn__sending_record(send, reply.result, &reply.answer);
        send->failure.may_be_done = false;
    } else if ((is_first && outcome != TN_WRITE_GOT_NO_PATH) || outcome == TN_WRITE_GOT_RESULT ||
               outcome == TN_WRITE_GOT_SILENCE) {
        (void)tn__sending_record(send, reply.result, &reply.answer);
    } else {
        note_reply(send, &reply); /* O11: it is only about this copy */
    }
    return step;
}

/* The parent sees the refusal that asks for a login. */
static enum tn__write_step take_plain(const struct tn__send *send, enum tn__answer_verdict verdict)
{
    const struct tn__call_answer *answer = &send->answer;
    if (tn__verdict_goes_on(verdict, !send->request.is_once)) {
        return report(send, TN_WRITE_GOT_PASSING_REFUSAL);
    }
    if (verdict == TN_ANSWER_ASK_ANOTHER || answer->json == NULL) {
        return report(send, TN_WRITE_GOT_SILENCE);
    }
    return report(send, tn__is_refusal(answer->status, answer->json) ? TN_WRITE_GOT_FINAL_REFUSAL
                                                                     : TN_WRITE_GOT_RESULT);
}

static enum tn__write_step take_login(struct tn__send *send, struct reply reply)
{
    struct tn__write_client *writer = send->request.writer;
    if (reply.result == TN_OK && reply.answer.status == 200) {
        json_decref(reply.answer.json);
        return tn__write_client_turn(writer, tn__clock_now());
    }
    bool is_final =
        tn__verdict_of(reply.result, reply.answer.status, reply.answer.json) == TN_ANSWER_FINAL;
    if (is_final && reply.result == TN_OK && writer->state != TN_WRITE_IN_DOUBT) {
        (void)tn__sending_record(send, reply.result, &reply.answer);
    } else {
        note_reply(send, &reply);
    }
    return is_final ? tn__write_client_give_up(writer) : TN_WRITE_DO_NEXT_ENDPOINT;
}

/* False: the step needs no request, and `*outcome` is its end. A plain write that may be repeated
 * needs no probe. */
static bool start_step(struct tn__send *send, enum tn__write_outcome *outcome)
{
    struct tn__ask *ask = &send->visit.ask;
    struct tn__http *node = send->round.node;
    tn_time deadline = tn__send_times_step_deadline(
        &send->times, &send->round.decisions, send->request.writer, send->step, tn__clock_now());
    if ((send->step == TN_WRITE_DO_FIRST_COPY || send->step == TN_WRITE_DO_PLAIN_WRITE) &&
        !tn__sending_has_time(send)) {
        *outcome = TN_WRITE_GOT_NEVER_SENT;
        return false;
    }
    if (send->request.writer->state == TN_WRITE_PROBING_PLAIN && !send->request.is_once) {
        *outcome = TN_WRITE_GOT_RESULT;
        return false;
    }
    switch (send->step) {
    case TN_WRITE_DO_OPEN:
        tn__ask_start_request(
            ask, node,
            &(struct tn__call_request){.method = "POST", .path = "/v3/session/open", .text = "{}"},
            deadline);
        break;
    case TN_WRITE_DO_PROBE:
        tn__sending_start_probe(send, deadline);
        break;
    case TN_WRITE_DO_FIRST_COPY:
    case TN_WRITE_DO_LATER_COPY:
        start_copy(send, deadline);
        break;
    case TN_WRITE_DO_PLAIN_WRITE:
        tn__sending_start_attempt(send);
        break;
    default:
        tn_assert(send->step == TN_WRITE_DO_LOG_IN);
        send->may_log_in = false;
        tn__login_start(ask, node, deadline);
    }
    return true;
}

/* False: the request of the step goes on. */
static bool finish_step(struct tn__send *send, struct tn__task *task, enum tn__write_step *next)
{
    struct reply reply = {};
    enum tn__answer_verdict verdict = TN_ANSWER_NOT_DONE;
    enum tn__write_step step = send->step;
    reply.result = step == TN_WRITE_DO_PROBE ? tn__sending_step_probe(send, task)
                   : step == TN_WRITE_DO_PLAIN_WRITE
                       ? tn__sending_step_attempt(send, task, &verdict)
                       : tn__ask_step(&send->visit.ask, task, &reply.answer);
    if (reply.result == TN_PENDING) {
        return false;
    }
    *next = step == TN_WRITE_DO_PROBE         ? take_probe(send, reply.result)
            : step == TN_WRITE_DO_PLAIN_WRITE ? take_plain(send, verdict)
            : step == TN_WRITE_DO_LOG_IN      ? take_login(send, reply)
            : step == TN_WRITE_DO_OPEN        ? take_opening(send, reply)
                                              : take_copy(send, reply);
    return true;
}

/* ---- Turns and rounds ------------------------------------------------------------------------ */

static enum tn__write_step begin_turn(struct tn__send *send)
{
    send->may_log_in = send->caller->user != NULL && send->caller->tls.login != NULL;
    return tn__write_client_turn(send->request.writer, tn__clock_now());
}

static void end_write(struct tn__send *send)
{
    const struct tn__call_request *request = &send->request;
    struct tn__write_client *writer = request->writer;
    bool stays = request->may_resume && tn__write_client_can_resume(writer);
    if (writer->state != TN_WRITE_IDLE && !stays) {
        send->step = tn__write_client_give_up(writer);
    }
    /* A plain write that is repeated may have been done, whatever its last answer is. */
    send->failure.may_be_done =
        send->step == TN_WRITE_END_UNKNOWN || (!request->is_once && send->failure.may_be_done);
    send->state = TN_SEND_ENDS;
}

static void end_round(struct tn__send *send)
{
    bool is_untried =
        send->failure.is_stalled || (send->caller->nodes_count == 1 && send->may_reach_another);
    if (tn__send_times_pause(&send->times, send->request.writer, is_untried, tn__clock_now())) {
        send->state = TN_SEND_PAUSES;
    } else {
        end_write(send);
    }
}

/* Follow the writer until a request has started, or the round has ended. */
static void follow_writer(struct tn__send *send, enum tn__write_step next)
{
    const struct tn__write_client *writer = send->request.writer;
    for (;;) {
        enum tn__write_step last = send->step;
        enum tn__write_outcome outcome;
        send->step = next;
        if (writer->state != TN_WRITE_IDLE && next != TN_WRITE_DO_NEXT_ENDPOINT) {
            if (start_step(send, &outcome)) {
                return;
            }
            next = report(send, outcome);
        } else if (tn__endpoint_round_next(&send->round, tn__write_client_verdict(writer, last))) {
            next = begin_turn(send);
        } else {
            end_round(send);
            return;
        }
    }
}

static void begin_round(struct tn__send *send)
{
    send->state = TN_SEND_WRITES;
    tn__endpoint_round_start(
        &send->round, send->caller,
        (struct tn__round_plan){.is_repeatable = true, .end = send->times.end});
    follow_writer(send, begin_turn(send));
}

static void begin_write(struct tn__send *send)
{
    struct tn__write_client *writer = send->request.writer;
    uint32_t random;
    send->route = find_route(send->request.path);
    send->step = TN_WRITE_DO_NEXT_ENDPOINT;
    tn_assert(send->route != NULL);
    if (send->request.may_resume && writer->state == TN_WRITE_READY) {
        begin_round(send);
    } else if (tn__entropy_draw(&random, sizeof(random)) == TN_OK) {
        tn__write_client_begin(writer, random);
        begin_round(send);
    } else {
        send->failure.final_error = TN_ERROR_NO_MEMORY;
        (void)snprintf(send->failure.why, sizeof(send->failure.why),
                       "a write needs random numbers: allow the system call getrandom");
        send->state = TN_SEND_ENDS;
    }
}

/* False: the pause goes on. */
static bool finish_pause(struct tn__send *send, struct tn__task *task)
{
    int result = tn__task_pause(task, send->times.pause_end);
    if (result == TN_OK) {
        tn__send_times_resume(&send->times, tn__clock_now());
        begin_round(send);
    } else if (result != TN_PENDING) {
        end_write(send);
    }
    return result != TN_PENDING;
}

int tn__write_once_step(struct tn__send *send, struct tn__task *task)
{
    if (send->state == TN_SEND_NEW) {
        begin_write(send);
    }
    while (send->state != TN_SEND_ENDS) {
        enum tn__write_step next;
        if (send->state == TN_SEND_WRITES && finish_step(send, task, &next)) {
            follow_writer(send, next);
        } else if (send->state == TN_SEND_WRITES || !finish_pause(send, task)) {
            return TN_PENDING;
        }
    }
    return TN_OK;
}

void tn__write_once_drop(struct tn__send *send)
{
    struct tn__write_client *writer = send->request.writer;
    if (writer->state != TN_WRITE_IDLE) {
        (void)tn__write_client_give_up(writer);
    }
}
