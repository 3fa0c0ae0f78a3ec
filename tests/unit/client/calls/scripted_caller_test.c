/* Rounds over the endpoints: who gets a request, for how long, and what the outcome is. */
#define _GNU_SOURCE
#include <sys/eventfd.h>

#include "client/calls/ask.h"
#include "client/calls/causes.h"
#include "client/calls/endpoint_round.h"
#include "client/calls/fields.h"
#include "client/http/http_internal.h"
#include "client/http/pool.h"
#include "unit/client/scripted_caller.h"

#define SEND(...)                                                                                  \
    send_request((struct tn__call_request){.method = "GET", .path = "/r", __VA_ARGS__})
#define READ() SEND(.is_once = false)
#define WRITE() SEND(.is_once = true)
#define WITNESS OWN_ERROR(503, "witness")
#define GATEWAY "502 Bad Gateway"

static struct tn__call_answer answer;
static struct tn__call_failure failure;
static char message[TN_CALL_MESSAGE_BYTES]; /* of the answer */

static bool send_request(struct tn__call_request request)
{
    bool is_answered = tn__caller_send(&caller, &request, &answer, &failure);
    snprintf(message, sizeof(message), "%s", tn__json_text(answer.json, "message", ""));
    json_decref(answer.json);
    return is_answered;
}

/* ---- Reads ----------------------------------------------------------------------------------- */

static void the_endpoints_share_a_round_and_silent_ones_are_asked_last(void **)
{
    open_caller("abc");
    SERVE("a GET /r", "HANG");
    SERVE("+2000 b GET /r", "CLOSE");
    SERVE("+0 c GET /r", "HANG");
    assert_false(READ());
    assert_int_equal(elapsed_ms(), 6000);
    assert_matches(failure.why,
                   "a:1 did not answer in time; b:1 ended*; c:1 did not answer in time");
    assert_true(failure.is_late && failure.may_be_done && !failure.is_once);
    assert_int_equal(caller.current, 0);
    SERVE("b GET /r", NO_LEADER);
    SERVE("c GET /r", "200 {}");
    assert_true(READ());
    assert_int_equal(caller.current, 2);
    assert_int_equal(tn__caller_choice(&caller).silent, 1);
    assert_int_equal(tn__pool_choice(caller.tls.pool).current, 2);
}

static void a_short_round_is_not_shared_with_endpoints_that_were_just_silent(void **)
{
    open_caller("ab");
    SERVE("a GET /r", "HANG");
    SERVE("+500 b GET /r", "HANG");
    assert_false(SEND(.end = IN(1000)));
    SERVE("a GET /r", "HANG");
    assert_false(SEND(.end = IN(1000)));
    assert_int_equal(elapsed_ms(), 2000);
    SERVE("b GET /r", "HANG");
    SERVE("+3000 a GET /r", "200 {}");
    assert_true(SEND(.end = IN(4000)));
}

static void a_refused_connection_does_not_show_that_a_silent_endpoint_has_recovered(void **)
{
    open_caller("xa");
    struct tn__lock_endpoints known = tn__caller_choice(&caller);
    tn__caller_choose(&caller, &known,
                      &(struct tn__lock_endpoints){.silent = 0xFF, .witnesses = 0xFF});
    assert_int_equal(known.silent, 0xFF);
    SERVE("a GET /r", NO_LEADER);
    assert_true(READ());
    known = tn__caller_choice(&caller);
    assert_true(known.silent == 1 && known.witnesses == 3);
    assert_false(failure.is_late || failure.may_be_done);
}

static void a_witness_is_asked_last_until_it_serves(void **)
{
    open_caller("ab");
    SERVE("a GET /r", WITNESS);
    SERVE("b GET /r", "CLOSE");
    assert_false(READ());
    SERVE("b GET /r", NO_LEADER);
    SERVE("a GET /r", "200 {}");
    assert_true(READ());
    assert_int_equal(tn__caller_choice(&caller).witnesses, 0);
}

static void the_most_telling_refusal_is_the_answer(void **)
{
    static const char *const rows[][4] = {
        {NO_LEADER, TIMED_OUT, NO_LEADER, "b"},
        {OWN_ERROR(503, "busy"), TIMED_OUT, "CLOSE", "a"},
        {TIMED_OUT, "CLOSE", TIMED_OUT, "c"},
        {"CLOSE", NO_LEADER, GATEWAY, "b"},
        {OWN_ERROR(503, "busy"), NO_LEADER, DENIED, "c"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        open_caller("abc");
        SERVE("a GET /r", rows[i][0]);
        SERVE("b GET /r", rows[i][1]);
        SERVE("c GET /r", rows[i][2]);
        assert_true(READ());
        assert_int_equal(caller.current, rows[i][3][0] - 'a');
        assert_non_null(strstr(rows[i][caller.current], message));
    }
}

static void a_server_with_too_many_requests_keeps_the_idle_connections(void **)
{
    struct tn__http idle;
    for (int is_sound = 0; is_sound < 2; is_sound++) {
        open_caller("a");
        assert_int_equal(tn__http_connect(&caller.nodes[0], IN(1000)), TN_OK);
        assert_int_equal(tn__http_open(&idle, "a:1", &caller.tls), TN_OK);
        assert_int_equal(tn__http_connect(&idle, IN(1000)), TN_OK);
        tn__http_close(&idle);
        SERVE("a GET /r", is_sound ? OWN_ERROR(429, "limit") : NO_LEADER);
        assert_true(READ());
        assert_string_equal(open_connections(), is_sound ? "a" : "");
    }
}

static void a_single_endpoint_gets_a_second_round_if_it_may_lead_to_another_member(void **)
{
    static const char *const reasons[] = {GATEWAY, "500 ", OWN_ERROR(503, "stopping"),
                                          "503 {'code':14,'cause':'stopping'}"};
    open_caller("a");
    for (size_t i = 0; i < 4; i++) {
        SERVE("a GET /r", reasons[i]);
        SERVE("a GET /r", reasons[i]);
        assert_int_equal(READ(), i >= 2);
    }
    SERVE("a GET /r", GATEWAY);
    SERVE("a GET /r", GATEWAY);
    assert_false(READ());
    assert_matches(failure.why, "a:1 answers with HTTP status 502*or check the port");
    assert_null(strchr(failure.why, ';'));
    SERVE("a GET /r", "404 page");
    assert_false(READ());
    SERVE("a GET /version", "200 {}");
    SERVE("a GET /r", GATEWAY);
    assert_false(WRITE());
    assert_true(failure.may_be_done);
    open_caller("ab");
    SERVE("a GET /r", GATEWAY);
    SERVE("b GET /r", GATEWAY);
    assert_false(READ());
}

static enum tn__answer_verdict judge_final(const struct tn__call_answer *got,
                                           enum tn__answer_verdict verdict)
{
    assert_true(got->status == 503 && verdict == TN_ANSWER_NOT_DONE);
    return TN_ANSWER_FINAL;
}

static void a_request_may_change_the_verdict_of_an_answer(void **)
{
    open_caller("abc");
    SERVE("a GET /r", OWN_ERROR(404, "not_found"));
    SERVE("b GET /r", OWN_ERROR(403, "forbidden"));
    assert_true(SEND(.elsewhere = "not_found"));
    open_caller("abc");
    SERVE("a GET /r", "CLOSE");
    SERVE("b GET /r", NO_LEADER);
    assert_true(SEND(.judge = judge_final));
}

static void only_a_successful_answer_is_a_stream(void **)
{
    char line[8];
    open_caller("a");
    SERVE("a GET /r text", "STREAM one\n");
    assert_true(SEND(.text = "text", .is_stream = true));
    assert_int_equal(tn__http_line(&caller.nodes[0], line, sizeof(line), IN(0)), TN_OK);
    SERVE("a GET /r {'b':1}", DENIED);
    assert_true(SEND(.body = parse("{'b':1}"), .is_stream = true));
    assert_matches(message, "*denied");
}

/* ---- Writes ---------------------------------------------------------------------------------- */

static void a_write_goes_on_only_while_it_has_had_no_effect(void **)
{
    static const char *const unknown[] = {"CLOSE", "HANG", TIMED_OUT, GATEWAY};
    for (size_t i = 0; i < 4; i++) {
        open_caller("xabc");
        SERVE("a GET /version", "200 {}");
        SERVE("a GET /r", NO_LEADER);
        SERVE("b GET /version", "200 {}");
        SERVE("b GET /r", unknown[i]);
        assert_int_equal(WRITE(), i == 2); /* never by the refusal that means "not done" */
        assert_true(failure.may_be_done && failure.is_once);
        assert_matches(message, i == 2 ? "*timed out" : "");
        assert_false(caller.nodes[2].is_once);
    }
}

static void a_write_is_not_sent_to_an_endpoint_that_fails_its_probe(void **)
{
    open_caller("abcd");
    SERVE("a GET /version", "HANG");
    SERVE("+1500 b GET /version", OWN_ERROR(503, "stopping"));
    SERVE("c GET /version", "200 not JSON");
    SERVE_AFTER(3901, "d GET /version", "200 {}"); /* less than a tenth of the time is left */
    assert_false(WRITE());
    assert_matches(failure.why,
                   "a:1 did not*; b:1 is stopping; c:1 does not*; d:1 did not answer in time");
    assert_true(failure.is_late && !failure.may_be_done);

    open_caller("ab");
    SERVE("a GET /livez", GATEWAY);
    SERVE_AFTER(5399, "b GET /livez", "200 ok");
    SERVE("b POST /v1/x", "200 {}");
    assert_true(send_request((struct tn__call_request){"POST", "/v1/x", .is_once = true}));
    assert_false(failure.may_be_done);
}

static void a_write_that_is_sent_gets_more_than_its_share(void **)
{
    static const int rows[][3] = {{0, 0, 6000}, {8000, 0, 7000}, {6500, 0, 6500}, {0, 9000, 10000}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        open_caller("ab");
        SERVE_AFTER(1000, "a GET /version", "200 {}");
        SERVE("a GET /r", "HANG");
        assert_false(
            SEND(.is_once = true, .call_end = IN(rows[i][0]), .each_ns = (tn_time)rows[i][1] * MS));
        assert_int_equal(elapsed_ms(), rows[i][2]);
    }
    open_caller("a");
    SERVE_AFTER(5999, "a GET /version", "200 {}");
    SERVE("a GET /r", "200 {}");
    assert_true(SEND(.is_once = true, .each_ns = TN_SECOND));
}

static int cancel_request(void *context, struct tn__call_visit *visit, struct tn__task *task,
                          struct tn__call_answer *got)
{
    assert_ptr_equal(context, &caller);
    if (visit->is_new) {
        tn__ask_start(&visit->ask, visit->node, "GET", "/r", nullptr, visit->deadline);
    }
    task->is_cancelled = !visit->is_new;
    return tn__ask_step(&visit->ask, task, got);
}

static void a_cancelled_write_may_have_been_done(void **)
{
    open_caller("ab");
    SERVE("a GET /version", "200 {}");
    SERVE("a GET /r", "HANG");
    assert_false(SEND(.is_once = true, .perform = cancel_request, .context = &caller));
    assert_true(failure.may_be_done);
}

static void a_request_without_a_connection_has_had_no_effect(void **)
{
    open_caller("z");
    assert_false(READ());
    assert_true(failure.is_late && !failure.may_be_done);
}

/* ---- Rounds of other attempts ---------------------------------------------------------------- */

/* Each letter is one attempt. `b`: it times out, while another call gets an answer from the
 * endpoint. `u`: the same, but the request was sent. `r`: a refusal instead. `s`: silence. */
static enum tn__answer_verdict attempt_by_letter(char letter, struct tn__http *node,
                                                 tn_time deadline)
{
    assert_int_not_equal(letter, '\0');
    keep_warning(node->endpoint, NULL);
    if (letter != 's') {
        SERVE("* GET /other", "200 {}");
        assert_int_equal(tn__call_endpoint(node, "GET", "/other", NULL, deadline, &answer), TN_OK);
        json_decref(answer.json);
        tn__http_release(node);
    }
    assert_false(tn__http_await(-1, -1, deadline));
    node->is_silent = letter != 'r';
    return letter == 'u' ? TN_ANSWER_ASK_ANOTHER : TN_ANSWER_NOT_DONE;
}

static void note_begin(void)
{
    keep_warning("(", NULL);
}

static void an_endpoint_that_answers_other_calls_gets_another_share(void **)
{
    static const char *const rows[][2] = {
        {"bbsb", "(|a:1|a:1|a:1|b:1|"}, {"us", "(|a:1|b:1|"}, {"rs", "(|a:1|b:1|"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *letters = rows[i][0];
        open_caller("ab");
        tn__http_observe((struct tn__http_observer){.on_begin = note_begin});
        struct tn__endpoint_round round;
        tn__endpoint_round_start(&round, &caller, (struct tn__round_plan){.is_repeatable = true});
        enum tn__answer_verdict verdict;
        do {
            verdict = attempt_by_letter(*letters++, round.node, round.deadline);
        } while (tn__endpoint_round_next(&round, verdict));
        tn__http_observe((struct tn__http_observer){0});
        assert_warnings(rows[i][1]);
        assert_int_equal(elapsed_ms(), 6000);
    }
}

static void passing_over_closes_the_connection_and_moves_all_callers(void **)
{
    open_caller("abc");
    SERVE("a GET /r", "200 {}");
    assert_true(READ());
    assert_ptr_equal(tn__caller_pass_over(&caller), &caller.nodes[1]);
    assert_string_equal(open_connections(), "");
    assert_int_equal(tn__pool_choice(caller.tls.pool).current, 1);
}

/* A member that is cut off still accepts a watch, or a write. */
static void an_endpoint_that_is_passed_over_is_left_also_for_one_that_was_silent(void **)
{
    open_caller("ab");
    SERVE("a GET /r", "HANG");
    SERVE("b GET /r", "200 {}");
    assert_true(READ());
    (void)tn__caller_pass_over(&caller);
    SERVE("a GET /r", "200 {}");
    assert_true(READ());
}

static void a_member_that_serves_is_preferred_to_one_that_only_answers(void **)
{
    open_caller("a");
    tn__caller_prefer_serving(&caller);
    for (int serves = 0; serves < 2; serves++) {
        open_caller("abcd");
        SERVE("a GET /serving?exclude=NOSPACE", WITNESS);
        SERVE("b GET /serving*", "503 {'health':'false','reason':'it lags'}");
        SERVE("c GET /serving*", "503 {'health':'false'}");
        SERVE("d GET /serving*", serves ? "404 page" : "CLOSE");
        tn__caller_prefer_serving(&caller);
        assert_int_equal(caller.current, serves ? 3 : 1);
        assert_matches(caller.nodes[0].why, "a:1: it is witness");
        assert_matches(caller.nodes[1].why, "b:1 does not serve: it lags");
    }
    open_caller("xy");
    tn__caller_prefer_serving(&caller);
    assert_int_equal(caller.current, 0);
}

/* ---- Logins and causes ----------------------------------------------------------------------- */

static int step_login(struct tn__task *task)
{
    return tn__ask_step(task->context, task, &answer);
}

static int log_in(void)
{
    struct tn__ask ask;
    struct tn__task task;
    tn__login_start(&ask, &caller.nodes[0], IN(1000));
    tn__task_init(&task, nullptr, step_login, &ask);
    return tn__task_run(&task);
}

static void a_login_replaces_the_token_or_finds_that_none_is_needed(void **)
{
    static const struct {
        const char *answer;
        int result;
        int status;
        const char *token;
    } rows[] = {
        {"200 {'token':'new'}", TN_OK, 200, "new"},
        {AUTH_OFF, TN_OK, 200, ""},
        {OWN_ERROR(404, "not_found"), TN_OK, 200, ""},
        {BAD_PASSWORD, TN_OK, 400, "old"},
        {"200 not JSON", TN_ERROR_MALFORMED, 0, "old"},
        {"200 {}", TN_ERROR_MALFORMED, 0, "old"},
        {"200 {'token':'a\\n'}", TN_ERROR_MALFORMED, 0, "old"},
    };
    open_caller("ab");
    give_user();
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_true(tn__http_login_keep(&login, "old"));
        tn__login_reject(&login.state, login.state.generation);
        SERVE("a " LOGIN, rows[i].answer);
        assert_int_equal(log_in(), rows[i].result);
        assert_int_equal(answer.status, rows[i].status);
        assert_string_equal(tn__http_token(&caller.nodes[1]), rows[i].token);
        assert_int_equal(tn__is_refusal(200, answer.json) || json_object_size(answer.json) > 1,
                         i == 3);
        assert_matches(caller.nodes[0].why, i >= 4 ? "*without a usable token" : "");
        json_decref(answer.json);
    }
}

static void the_cause_of_a_failure_is_taken_from_status_and_health(void **)
{
    static const char *const rows[][3] = {
        {"200 {}", "200 {}", "otherwise"},
        {"200 {}", "503 {'health':'false','reason':'etcdserver: no leader'}", "otherwise"},
        {"200 {}", "503 {'health':'false','reason':'H'}", ". a:1 is not healthy: H"},
        {CONDITION("lease_too_short", ""), "200 {}", ". The member reports: R"},
    };
    open_caller("a");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        SERVE("a GET /v1/status", rows[i][0]);
        SERVE("a GET /health?exclude=NOSPACE", rows[i][1]);
        const struct tn__call_cause cause = tn__caller_find_cause(&caller, "otherwise");
        assert_string_equal(cause.text, rows[i][2]);
    }
    SERVE_AFTER(400, "a GET /v1/status", "200 {}");
    SERVE("a GET /health*", "HANG");
    (void)tn__caller_find_cause(&caller, "");
    assert_int_equal(elapsed_ms(), 1000);
}

static void a_denial_is_explained_only_for_a_certificate(void **)
{
    static const char *const rows[][2] = {
        {OWN_ERROR(401, "unauthorized"), "it is forbidden: it is unauthorized"},
        {OWN_ERROR(403, "forbidden"), "it is forbidden"},
        {OWN_ERROR(404, "not_found"), "unchanged"},
        {"403 {'error':'forbidden'}", "unchanged"},
    };
    open_caller("a");
    tn__caller_explain_denial(&caller, "", message);
    caller.tls.certificate_file = "file";
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        snprintf(message, sizeof(message), "unchanged");
        SERVE_AFTER(5000, "a GET /version", rows[i][0]);
        tn__caller_explain_denial(&caller, "it is forbidden", message);
        assert_string_equal(message, rows[i][1]);
        assert_int_equal(network.peers_count, i + 1);
    }
}

static void a_full_store_is_explained_by_the_members_condition(void **)
{
    static const char *const rows[][2] = {
        {CONDITION("disk_full", ""), "full: R"},
        {CONDITION("alarm_nospace", ""), "full: R"},
        {CONDITION("alarm_nospace", "},{'name':'disk_full'"), "full: R"},
        {"200 {}", "full: the key-value store is full*"},
    };
    open_caller("a");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        SERVE_AFTER(5000, "a GET /v1/status", rows[i][0]);
        tn__caller_explain_no_space(&caller, "full", message);
        assert_matches(message, rows[i][1]);
    }
}

static void a_round_that_is_cancelled_while_it_connects_asks_no_further_endpoint(void **)
{
    int wake = eventfd(1, 0);
    open_caller("zb");
    caller.nodes[0].wake = wake;
    assert_false(READ());
    assert_string_equal(open_connections(), "z");
    close(wake);
}

/* ---- Slow links ------------------------------------------------------------------------------ */

#define LONG_HEAD "RAW HTTP/1.1 200 -\r\nContent-Length: 99\r\n\r\n"

/* One byte of the last answer's body in each second. */
static void trickle(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        PUSH(1000, "RAW  ");
    }
}

static void an_answer_that_arrives_goes_on_until_the_limit_of_the_call(void **)
{
    open_caller("abc");
    SERVE("a GET /r", "RAW HTTP/1.1 200 -\r\nContent-Length: 10\r\n\r\n");
    trickle(8);
    PUSH(1000, "RAW {}");
    assert_true(SEND(.call_end = IN(20000)));
    assert_int_equal(elapsed_ms(), 9000);
    SERVE("a GET /r", LONG_HEAD);
    trickle(8);
    assert_false(SEND(.call_end = IN(8500)));
    assert_int_equal(elapsed_ms(), 8500);
    assert_string_equal(failure.why, "a:1 did not answer in time");
    assert_int_equal(tn__caller_choice(&caller).silent, 0);
    assert_int_equal(caller.current, 1);
}

static void after_a_long_answer_falls_silent_the_others_have_their_shares(void **)
{
    open_caller("abc");
    SERVE("a GET /r", LONG_HEAD);
    trickle(8);
    SERVE("+10000 b GET /r", "HANG");
    SERVE("+2000 c GET /r", "HANG");
    assert_false(SEND(.call_end = IN(60000)));
    assert_in_range(elapsed_ms(), 14000, 14003);
}

/* The last 200 kB or so wait in the socket's send buffer, for longer than a share. */
static void a_request_that_is_being_sent_goes_on(void **)
{
    enum { BYTES = 600000 };
    char *body = calloc(1, BYTES + 1);
    memset(body, 'x', BYTES);
    open_caller("abc");
    network.read_pause_ns = 1500 * MS;
    SERVE("a GET /r x*", "200 {}");
    assert_true(SEND(.text = body, .call_end = IN(60000)));
    SERVE("a GET /version", "200 {}");
    SERVE("a GET /r x*", "200 {}");
    assert_true(SEND(.text = body, .is_once = true, .call_end = IN(60000)));
    assert_true(elapsed_ms() >= 3 * caller.timeout / MS);
    network.read_pause_ns = 60000 * MS;
    open_caller("ax");
    assert_false(SEND(.text = body, .call_end = IN(60000)));
    assert_in_range(elapsed_ms(), 3000, 3001);
    free(body);
}

static void probes_and_requests_outside_a_round_have_hard_deadlines(void **)
{
    open_caller("ab");
    SERVE("a GET /version", LONG_HEAD);
    trickle(2);
    SERVE("+3000 b GET /version", "200 {}");
    SERVE("b GET /r", "200 {}");
    assert_true(SEND(.is_once = true, .call_end = IN(60000)));
    (void)elapsed_ms();
    SERVE("b GET /renew", LONG_HEAD);
    trickle(2);
    assert_int_equal(tn__call_endpoint(&caller.nodes[1], "GET", "/renew", NULL, IN(2500), &answer),
                     TN_ERROR_TIMEOUT);
    assert_int_equal(elapsed_ms(), 2500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CALLER(the_endpoints_share_a_round_and_silent_ones_are_asked_last),
        WITH_CALLER(a_short_round_is_not_shared_with_endpoints_that_were_just_silent),
        WITH_CALLER(a_refused_connection_does_not_show_that_a_silent_endpoint_has_recovered),
        WITH_CALLER(a_witness_is_asked_last_until_it_serves),
        WITH_CALLER(the_most_telling_refusal_is_the_answer),
        WITH_CALLER(a_server_with_too_many_requests_keeps_the_idle_connections),
        WITH_CALLER(a_single_endpoint_gets_a_second_round_if_it_may_lead_to_another_member),
        WITH_CALLER(a_request_may_change_the_verdict_of_an_answer),
        WITH_CALLER(only_a_successful_answer_is_a_stream),
        WITH_CALLER(a_write_goes_on_only_while_it_has_had_no_effect),
        WITH_CALLER(a_write_is_not_sent_to_an_endpoint_that_fails_its_probe),
        WITH_CALLER(a_write_that_is_sent_gets_more_than_its_share),
        WITH_CALLER(a_cancelled_write_may_have_been_done),
        WITH_CALLER(a_request_without_a_connection_has_had_no_effect),
        WITH_CALLER(an_endpoint_that_answers_other_calls_gets_another_share),
        WITH_CALLER(passing_over_closes_the_connection_and_moves_all_callers),
        WITH_CALLER(an_endpoint_that_is_passed_over_is_left_also_for_one_that_was_silent),
        WITH_CALLER(a_member_that_serves_is_preferred_to_one_that_only_answers),
        WITH_CALLER(a_login_replaces_the_token_or_finds_that_none_is_needed),
        WITH_CALLER(the_cause_of_a_failure_is_taken_from_status_and_health),
        WITH_CALLER(a_denial_is_explained_only_for_a_certificate),
        WITH_CALLER(a_full_store_is_explained_by_the_members_condition),
        WITH_CALLER(a_round_that_is_cancelled_while_it_connects_asks_no_further_endpoint),
        WITH_CALLER(an_answer_that_arrives_goes_on_until_the_limit_of_the_call),
        WITH_CALLER(after_a_long_answer_falls_silent_the_others_have_their_shares),
        WITH_CALLER(a_request_that_is_being_sent_goes_on),
        WITH_CALLER(probes_and_requests_outside_a_round_have_hard_deadlines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
