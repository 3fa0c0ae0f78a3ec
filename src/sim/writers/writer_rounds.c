/* The host of a writer's client: see writers.h.
 *
 *   write --> try --> round --> turn of an endpoint --> step --> request --> outcome --> step ...
 *              ^        ^-- pause in doubt --'
 *              '---------- pause ------------'
 *
 * A health check stands for the probe, and for each request that gets a 404. So a frozen member
 * answers neither. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "sim/faults/faults.h"
#include "sim/judges/service_judge.h"
#include "sim/writers/writers.h"

static tn__happening ask_login;
static void take_step(struct tn__sim_writer *writer, enum tn__write_step step);
static bool repeat_at_proxy(struct tn__sim_writer *writer);

static tn_time now_of(const struct tn__sim_writer *writer)
{
    return writer->all->world->now;
}

static void wake_at(struct tn__sim_writer *writer, tn_time at, tn__happening *happen)
{
    tn__world_wake(writer->all->world, tn__larger(at, now_of(writer)), happen, writer,
                   ++writer->generation);
}

static bool is_write(enum tn__write_step step)
{
    return step == TN_WRITE_DO_FIRST_COPY || step == TN_WRITE_DO_LATER_COPY ||
           step == TN_WRITE_DO_PLAIN_WRITE;
}

/* ---- Rounds ---------------------------------------------------------------------------------- */

static void begin_turn(struct tn__sim_writer *writer)
{
    take_step(writer, tn__write_client_turn(&writer->client, now_of(writer)));
}

static void begin_round(struct tn__sim_writer *writer)
{
    const struct tn__lock_endpoints choice = writer->round.choice;
    const struct tn__round_plan plan = {
        .is_repeatable = true, .whole_ns = TN_WRITER_ROUND_NS, .end = writer->times.end};
    writer->may_log_in = true;
    tn__round_begin(&writer->round, &choice, plan, now_of(writer));
    begin_turn(writer);
}

static void begin_try(struct tn__sim_writer *writer)
{
    writer->times = tn__send_times_begin(TN_WRITER_ROUND_NS, writer->repetition.try_end,
                                         writer->repetition.end, now_of(writer));
    writer->owes_round = false;
    if (writer->client.state == TN_WRITE_IDLE) {
        tn__write_client_begin(&writer->client, (uint32_t)tn__random_next(&writer->all->random));
    }
    begin_round(writer);
}

static void end_write(struct tn__sim_writer *writer)
{
    if (writer->client.state != TN_WRITE_IDLE) {
        writer->step = tn__write_client_give_up(&writer->client);
    }
    writer->is_writing = false;
    tn__sim_writer_ended(writer);
}

static void resume_round(void *context, uint64_t generation)
{
    struct tn__sim_writer *writer = context;
    if (generation == writer->generation) {
        tn__send_times_resume(&writer->times, now_of(writer));
        begin_round(writer);
    }
}

static void resume_try(void *context, uint64_t generation)
{
    struct tn__sim_writer *writer = context;
    if (generation != writer->generation) {
        return;
    }
    if (tn__repetition_resume(&writer->repetition, now_of(writer)) == TN_REPEAT_SEND) {
        begin_try(writer);
    } else {
        end_write(writer);
    }
}

/* No endpoint of the round has ended the write. */
static void end_round(struct tn__sim_writer *writer)
{
    struct tn__write_client *client = &writer->client;
    if (tn__send_times_pause(&writer->times, client, writer->owes_round, now_of(writer))) {
        wake_at(writer, writer->times.pause_end, resume_round);
        return;
    }
    if (!tn__write_client_can_resume(client)) {
        writer->step = tn__write_client_give_up(client);
    }
    const struct tn__repetition_outcome outcome = {.is_unserved =
                                                       writer->step != TN_WRITE_END_UNKNOWN,
                                                   .is_final = tn__write_client_is_final(client)};
    if (tn__repetition_report(&writer->repetition, outcome, now_of(writer)) == TN_REPEAT_PAUSE) {
        wake_at(writer, writer->repetition.pause_end, resume_try);
    } else {
        end_write(writer);
    }
}

static void end_turn(struct tn__sim_writer *writer, enum tn__write_step last)
{
    writer->attempt.verdict = tn__write_client_verdict(&writer->client, last);
    enum tn__round_step step = tn__round_report(&writer->round, writer->attempt, now_of(writer));
    writer->attempt = (struct tn__round_attempt){};
    if (step == TN_ROUND_END_HERE) {
        end_write(writer);
    } else if (step == TN_ROUND_END_IN_VAIN) {
        end_round(writer);
    } else {
        writer->may_log_in = true;
        begin_turn(writer);
    }
}

void tn__sim_writer_call(struct tn__sim_writer *writer)
{
    const struct tn__repetition_plan plan = {.timeout_ns = writer->all->options.limit_ns,
                                             .round_ns = TN_WRITER_ROUND_NS};
    writer->generation++;
    writer->is_writing = true;
    writer->was_repeated = false;
    (void)tn__repetition_begin(&writer->repetition, plan, now_of(writer));
    begin_try(writer);
}

/* ---- Outcomes -------------------------------------------------------------------------------- */

static void end_login(struct tn__sim_writer *writer, enum tn__write_outcome outcome,
                      const struct tn__sim_answer *answer)
{
    enum tn__login_outcome of_login = tn__sim_writer_end_login(writer, answer);
    for (uint32_t i = 0; i < writer->all->options.count; i++) {
        if (writer->all->all[i].awaits_login) {
            wake_at(&writer->all->all[i], 0, ask_login);
        }
    }
    if (of_login == TN_LOGIN_GOT_TOKEN || of_login == TN_LOGIN_GOT_NEEDLESS) {
        begin_turn(writer);
    } else if (outcome == TN_WRITE_GOT_FINAL_REFUSAL || outcome == TN_WRITE_GOT_CANCELLED) {
        take_step(writer, tn__write_client_give_up(&writer->client));
    } else {
        take_step(writer, TN_WRITE_DO_NEXT_ENDPOINT);
    }
}

static void end_request(struct tn__sim_writer *writer, enum tn__write_outcome outcome,
                        struct tn__sim_answer answer)
{
    writer->stream = NULL;
    writer->generation++;
    if (outcome == TN_WRITE_GOT_LOGIN_NEEDED) {
        tn__sim_writer_reject_token(writer);
    }
    writer->owes_round |= writer->step == TN_WRITE_DO_OPEN && outcome == TN_WRITE_GOT_SILENCE;
    if (is_write(writer->step)) {
        tn__write_judge_outcome(writer->all->judge, writer->mark, outcome);
    }
    if (writer->step == TN_WRITE_DO_LOG_IN) {
        end_login(writer, outcome, &answer);
    } else if (writer->step == TN_WRITE_DO_OPEN && outcome == TN_WRITE_GOT_RESULT) {
        const struct tn__etcd_session_open_response *response = writer->response;
        tn_assert(response->session.count == TN_WRITE_SESSION_BYTES);
        take_step(writer,
                  tn__write_client_opened(&writer->client, response->session.at, now_of(writer)));
    } else {
        take_step(writer, tn__write_client_report(&writer->client, outcome, now_of(writer)));
    }
}

/* A real member that stops answers the requests that it has not begun with "stopping". The
 * simulated transport just breaks their streams. */
static enum tn__write_outcome outcome_of(const struct tn__sim_writer *writer,
                                         const struct tn__world_parcel *end)
{
    const struct tn__world_parcel *unread = end->stream->sent.first;
    const struct tn__sim_answer answer = tn__sim_answer_of(end);
    if (end->kind == TN_PARCEL_GONE && writer->is_proxy_repeating) {
        return TN_WRITE_GOT_SILENCE; /* the proxy answers 502 */
    }
    if (end->kind == TN_PARCEL_GONE) {
        bool is_unread = unread != NULL && unread->kind == TN_PARCEL_OPEN;
        return writer->all->stops_are_orderly && is_unread
                   ? TN_WRITE_GOT_PASSING_REFUSAL
                   : tn__sim_write_outcome(&answer, writer->may_log_in);
    }
    if (writer->step == TN_WRITE_DO_PROBE) {
        const struct tn__world *world = writer->all->world;
        bool is_stopping = world->processes[end->stream->options.process].stage != TN_STAGE_RUNS;
        return is_stopping ? TN_WRITE_GOT_PASSING_REFUSAL : TN_WRITE_GOT_RESULT;
    }
    return writer->gets_404 ? TN_WRITE_GOT_NO_PATH
                            : tn__sim_write_outcome(&answer, writer->may_log_in);
}

static void take_answer(void *context, const struct tn__world_parcel *parcel)
{
    struct tn__sim_writer *writer = context;
    if (parcel->kind == TN_PARCEL_MESSAGE) {
        writer->response = parcel->message;
    } else if (!writer->loses_answer) {
        if (parcel->kind == TN_PARCEL_GONE && parcel->stream->restart_word != 0 &&
            repeat_at_proxy(writer)) {
            return;
        }
        writer->attempt.has_status = parcel->kind == TN_PARCEL_END;
        end_request(writer, outcome_of(writer, parcel), tn__sim_answer_of(parcel));
    }
}

/* ---- Requests -------------------------------------------------------------------------------- */

static bool is_cut(struct tn__sim_writers *writers)
{
    bool is =
        !writers->is_resting && tn__sim_writers_below(writers, 100) < writers->options.cut_percent;
    writers->world->counts.hits[TN_FAULT_CLIENT_CUT] += is;
    return is;
}

/* The member may notice the closed connection much later. */
static void close_connection(struct tn__sim_writer *writer, enum tn__write_outcome outcome)
{
    tn_time after_ns =
        is_cut(writer->all) ? tn__sim_writers_below(writer->all, TN_WRITER_ROUND_NS) : 0;
    tn__world_stream_leave(writer->stream, after_ns);
    end_request(writer, outcome, tn__sim_answer_of(nullptr));
}

static void time_out(void *context, uint64_t generation)
{
    struct tn__sim_writer *writer = context;
    if (generation == writer->generation) {
        writer->attempt.is_silent = true;
        close_connection(writer, TN_WRITE_GOT_SILENCE);
    }
}

/* The connection breaks, or the program cancels the call. */
static void interrupt(void *context, uint64_t generation)
{
    struct tn__sim_writer *writer = context;
    if (generation == writer->generation) {
        bool cancels = tn__sim_writers_below(writer->all, 8) == 0;
        if (cancels || !repeat_at_proxy(writer)) {
            close_connection(writer, cancels ? TN_WRITE_GOT_CANCELLED : TN_WRITE_GOT_SILENCE);
        }
    }
}

static void ignore_answer(void *, const struct tn__world_parcel *)
{
}

struct tn__world_stream *tn__sim_writers_send(struct tn__sim_writers *writers,
                                              struct tn__world_stream_options options,
                                              const void *request)
{
    options.take = options.take != NULL ? options.take : ignore_answer;
    options.delay_ns = writers->options.delay_ns;
    options.share_bytes = TN_ETCD_ARENA_BYTES_MAX;
    options.measures = tn__sim_writers_below(writers, 2) == 0;
    struct tn__world_stream *stream = tn__world_stream_open(writers->world, &options);
    writers->world->counts.calls++;
    if (request != NULL) {
        tn__world_stream_send(stream, stream->route->request, request);
    }
    tn__world_stream_close(stream);
    return stream;
}

static struct tn__etcd_session_txn_request copy_of(const struct tn__sim_writer *writer)
{
    return (struct tn__etcd_session_txn_request){
        .txn = writer->body,
        .session = {tn__sim_writer_session(writer), TN_WRITE_SESSION_BYTES},
        .number = writer->client.session.number};
}

/* The connection of a request has broken. True: the proxy hides that, and sends the copy to another
 * member. It repeats no plain write, which nothing could protect. */
static bool repeat_at_proxy(struct tn__sim_writer *writer)
{
    struct tn__sim_writers *writers = writer->all;
    struct tn__world_stream_options options = writer->stream->options;
    if (!writers->has_proxy || writers->is_resting || writer->is_proxy_repeating ||
        strcmp(options.method, "Store/SessionTxn") != 0) {
        return false;
    }
    options.process = (uint32_t)tn__sim_writers_below(writers, writers->world->nodes_count);
    options.late_ns = 0;
    if ((writers->without_sessions >> options.process & 1U) != 0) {
        return false;
    }
    const struct tn__etcd_session_txn_request request = copy_of(writer);
    if (!writer->stream->is_over) {
        tn__world_stream_leave(writer->stream, tn__sim_writers_below(writers, TN_WRITER_ROUND_NS));
    }
    writer->is_proxy_repeating = true;
    writer->loses_answer = false;
    writer->stream = tn__sim_writers_send(writers, options, &request);
    tn__write_judge_repeated(writers->judge, writer->mark, writer->stream);
    wake_at(writer, writer->deadline, time_out);
    return true;
}

static void send_request(struct tn__sim_writer *writer, const char *method, const void *request)
{
    static const struct tn__etcd_health_request health = {0};
    struct tn__sim_writers *writers = writer->all;
    struct tn__world_stream_options options = {.process = writer->round.choice.current,
                                               .method = method,
                                               .token = writer->login->token,
                                               .take = take_answer,
                                               .context = writer};
    bool is_probe = writer->step == TN_WRITE_DO_PROBE;
    writer->gets_404 = !is_probe && strncmp(method, "Store/", strlen("Store/")) == 0 &&
                       (writers->without_sessions >> options.process & 1U) != 0;
    if (is_probe || writer->gets_404) {
        options.method = "Health/Check";
        request = &health;
    } else {
        options.late_ns = writers->commit_ns;
    }
    if (is_probe || writer->gets_404 || writer->step == TN_WRITE_DO_LOG_IN) {
        options.token = NULL;
    }
    writer->is_proxy_repeating = false;
    writer->token_generation = writer->login->state.generation;
    writer->attempt = (struct tn__round_attempt){};
    tn_time deadline = writer->deadline = tn__send_times_step_deadline(
        &writer->times, &writer->round, &writer->client, writer->step, now_of(writer));
    bool is_late = is_write(writer->step) && is_cut(writers);
    writer->loses_answer = !is_probe && is_cut(writers);
    options.late_ns += is_late ? tn__sim_writers_below(writers, TN_WRITER_ROUND_NS) : 0;
    writer->stream = tn__sim_writers_send(writers, options, request);
    if (writers->loses_next_answer && is_write(writer->step)) {
        writers->loses_next_answer = false;
        writer->loses_answer = true;
        wake_at(writer, deadline, time_out);
    } else if ((is_late || writer->loses_answer) && tn__sim_writers_below(writers, 4) != 0) {
        tn_time at = now_of(writer) + tn__sim_writers_below(writers, writers->options.think_ns);
        wake_at(writer, tn__smaller(at, deadline), interrupt);
    } else {
        wake_at(writer, deadline, time_out);
    }
}

/* The admin switches the test user's password between "0" and "1". */
static void log_in(struct tn__sim_writer *writer)
{
    bool is_root = writer == writer->all->all;
    const char *password = writer->login->refusals_count % 2 == 0 ? "0" : "1";
    const struct tn__etcd_authenticate_request request = {
        .name = tn__span_of(is_root ? "root" : TN_SIM_USER),
        .password = tn__span_of(is_root ? TN_SIM_ROOT_PASSWORD : password)};
    writer->may_log_in = false;
    send_request(writer, "Auth/Authenticate", &request);
}

static void ask_login(void *context, uint64_t generation)
{
    struct tn__sim_writer *writer = context;
    if (generation != writer->generation) {
        return;
    }
    enum tn__login_step step = tn__sim_writer_ask_login(writer);
    if (step == TN_LOGIN_DO_LOG_IN) {
        log_in(writer);
    } else if (step == TN_LOGIN_DO_WAIT) {
        wake_at(writer, writer->login_request.ask_at, ask_login);
    } else if (step == TN_LOGIN_DO_USE_TOKEN) {
        begin_turn(writer);
    } else {
        take_step(writer, tn__write_client_give_up(&writer->client));
    }
}

static void send_write(struct tn__sim_writer *writer, bool follows_probe)
{
    struct tn__etcd_session_txn_request request = {0};
    tn_time now = now_of(writer);
    if (now > writer->times.send_by && writer->step != TN_WRITE_DO_LATER_COPY) {
        take_step(writer, tn__write_client_report(&writer->client, TN_WRITE_GOT_NEVER_SENT, now));
        return;
    }
    if (writer->step == TN_WRITE_DO_PLAIN_WRITE) {
        send_request(writer, "KV/Txn", &writer->body);
    } else {
        request = copy_of(writer);
        send_request(writer, "Store/SessionTxn", &request);
    }
    writer->was_repeated |= writer->step == TN_WRITE_DO_LATER_COPY;
    const struct tn__write_sending sending = {.mark = writer->mark,
                                              .stream = writer->stream,
                                              .session = request.session,
                                              .number = request.number,
                                              .changes_count =
                                                  tn__sim_writers_count_changes(&writer->body),
                                              .follows_probe = follows_probe};
    tn__write_judge_sent(writer->all->judge, &sending);
}

static void take_step(struct tn__sim_writer *writer, enum tn__write_step step)
{
    enum tn__write_step last = writer->step;
    writer->step = step;
    if (is_write(step)) {
        send_write(writer, last == TN_WRITE_DO_PROBE);
    } else if (step == TN_WRITE_DO_OPEN) {
        send_request(writer, "Store/SessionOpen", NULL);
    } else if (step == TN_WRITE_DO_PROBE) {
        send_request(writer, NULL, NULL);
    } else if (step == TN_WRITE_DO_LOG_IN) {
        tn__sim_writer_need_login(
            writer, tn__send_times_step_deadline(&writer->times, &writer->round, &writer->client,
                                                 step, now_of(writer)));
        ask_login(writer, writer->generation);
    } else {
        end_turn(writer, last);
    }
}
