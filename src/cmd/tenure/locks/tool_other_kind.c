/* The requests of the check for the other kind of lock, and the wait that includes it.
 * locks/other_kind.h has the rules and makes the decisions.
 *
 * The lock is held during the check, and may be shorter than an election timeout. So a request gets
 * half of the lock's time at most, and the lock is renewed between two requests. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/numbers.h"
#include "cmd/cmd_outer.h"
#include "cmd/cmd_signals.h"
#include "cmd/tenure/access/tool_auth.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/locks/tool_keeper.h"
#include "locks/other_kind.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "os/journal.h"

#define ELECTION_NS_DEFAULT TN_SECOND        /* until a server has stated its own */
#define REQUEST_NS_MIN (50 * TN_MILLISECOND) /* from one request to the next */
#define LABEL "check of a durable lock"

struct checker {
    struct tn__keeper *keeper;
    struct tn__http *node;  /* the endpoint that is asked */
    uint32_t unasked_count; /* endpoints */
    struct tn__kind_check rule;
    uint64_t token;              /* of the holder, if the last answer was IN_USE */
    char why[TN_HTTP_WHY_BYTES]; /* the last failure */
};

void tn__keeper_take_tables(struct tn__keeper *keeper, const json_t *status)
{
    const json_t *tables = json_object_get(status, "tables");
    const json_t *last = json_array_get(tables, json_array_size(tables) - 1);
    keeper->election_ns = (tn_time)tn__tool_number(last, "proposer_ms", 0) * TN_MILLISECOND;
    (void)snprintf(keeper->default_table, sizeof(keeper->default_table), "%s",
                   tn__tool_text(json_array_get(tables, 0), "name", ""));
}

/* ---- Requests -------------------------------------------------------------------------------- */

/* The end of a request that begins now, and may last until `deadline`. */
static tn_time request_end(const struct tn__keeper *keeper, tn_time deadline)
{
    return tn__smaller(deadline, tn__http_share(keeper->deadline, 2));
}

/* Returns the HTTP status, or 0 if a later request may succeed. The caller releases `answer`. A
 * check is no reason to ask a person for a password. */
static int request(struct checker *checker, const char *path, json_t *body, tn_time until,
                   struct tn__tool_answer *answer)
{
    struct tn__http *node = checker->node;
    struct tn__http_login *login = node->tls.login;
    node->tls.login = tn__tool_has_password(checker->keeper->tool) ? login : NULL;
    node->wake = checker->keeper->wake;
    int result = tn__tool_call_node(node, body != NULL ? "POST" : "GET", path, body, until, answer);
    node->wake = -1;
    node->tls.login = login;
    bool is_page_of_proxy = result == TN_ERROR_MALFORMED && answer->status / 100 == 4 &&
                            answer->status != 408 && answer->status != 429;
    bool is_final = result == TN_OK && answer->status < 500 &&
                    tn__verdict_of(result, answer->status, answer->json) == TN_ANSWER_FINAL;
    if (is_final || is_page_of_proxy) {
        return answer->status;
    }
    if (result == TN_OK) {
        (void)snprintf(checker->why, sizeof(checker->why), "%.100s: %.400s", node->endpoint,
                       tn__refusal_message(answer->json));
    } else if (result != TN_ERROR_TIMEOUT || checker->why[0] == '\0') {
        (void)snprintf(checker->why, sizeof(checker->why), "%s", node->why);
    }
    return 0;
}

static int request_about_name(struct checker *checker, const char *prefix, tn_time until,
                              struct tn__tool_answer *answer)
{
    const struct tn__keeper *keeper = checker->keeper;
    char url[TN_TOOL_URL_BYTES];
    (void)snprintf(url, sizeof(url), "%sname=", prefix);
    (void)tn__http_encode(url, sizeof(url), keeper->name); /* each name fits */
    if (keeper->table[0] != '\0') {
        size_t length = strlen(url);
        (void)snprintf(url + length, sizeof(url) - length, "&table=");
        (void)tn__http_encode(url, sizeof(url), keeper->table);
    }
    return request(checker, url, NULL, until, answer);
}

/* For the client of an own lock. */
static enum tn__kind_answer read_keys(struct checker *checker, tn_time until)
{
    struct tn__tool_answer answer;
    int status = request_about_name(checker, "/v1/durable?", until, &answer);
    bool is_in_use = tn__tool_flag(answer.json, "in_use");
    json_decref(answer.json);
    return status == 0     ? TN_KIND_NO_ANSWER
           : status != 200 ? TN_KIND_NOT_OFFERED
           : is_in_use     ? TN_KIND_IN_USE
                           : TN_KIND_FREE;
}

/* Does this answer of /v1/who show a holder? An owner that has no client for the name may keep it
 * for itself, as with --want. */
static bool shows_holder(const json_t *who)
{
    const json_t *holder = json_object_get(who, "holder");
    return holder != NULL ? strcmp(tn__tool_text(holder, "label", ""), LABEL) != 0
                          : json_array_size(json_object_get(who, "missing")) == 0 &&
                                tn__tool_number(who, "waiting", 0) == 0;
}

/* The token of the own lock's holder; 0: none is known. */
static uint64_t read_token(struct checker *checker)
{
    struct tn__tool_answer answer;
    tn_time until = request_end(checker->keeper, tn__clock_now() + checker->rule.election_ns);
    if (request_about_name(checker, "/v1/who?ask=1&", until, &answer) == 400) { /* 0.4.0 */
        json_decref(answer.json);
        (void)request_about_name(checker, "/v1/who?", until, &answer); /* a failure has no token */
    }
    uint64_t token =
        shows_holder(answer.json) ? (uint64_t)tn__tool_number(answer.json, "token", 0) : 0;
    json_decref(answer.json);
    return token;
}

/* For the client of a durable lock. */
static enum tn__kind_answer try_own_lock(struct checker *checker, tn_time wait, tn_time until)
{
    const struct tn__keeper *keeper = checker->keeper;
    struct tn__tool_answer answer;
    json_t *body =
        json_pack("{s:s, s:s, s:s, s:I, s:I}", "name", keeper->name, "label", LABEL, "request_id",
                  keeper->request_id, "ttl_ms", (json_int_t)(TN_KIND_TTL_NS / TN_MILLISECOND),
                  "wait_ms", (json_int_t)(wait / TN_MILLISECOND));
    if (body == NULL) {
        return TN_KIND_NOT_OFFERED; /* the name is not UTF-8, so no own lock has it */
    }
    int status = request(checker, "/v1/acquire", body, until, &answer);
    const char *error = tn__tool_text(answer.json, "error", "");
    enum tn__kind_answer outcome = status == 0                  ? TN_KIND_NO_ANSWER
                                   : status == 200              ? TN_KIND_FREE
                                   : strcmp(error, "held") == 0 ? TN_KIND_IN_USE
                                                                : TN_KIND_NOT_OFFERED;
    if (outcome == TN_KIND_FREE) { /* if the release fails, the lock expires */
        struct tn__tool_answer released;
        body = json_pack("{s:s}", "holding", tn__tool_text(answer.json, "holding", ""));
        (void)request(checker, "/v1/release", body, tn__clock_now() + TN_KIND_TTL_NS, &released);
        json_decref(released.json);
    }
    json_decref(answer.json);
    checker->token = outcome == TN_KIND_IN_USE ? read_token(checker) : 0;
    return outcome;
}

/* ---- The check ------------------------------------------------------------------------------- */

static void sleep_until(const struct tn__keeper *keeper, tn_time until)
{
    tn_time now = tn__clock_now();
    struct pollfd wake = {.fd = keeper->wake, .events = POLLIN};
    (void)poll(&wake, 1, until > now ? (int)((until - now) / TN_MILLISECOND) + 1 : 0);
}

/* Renew the lock if a third of its time is over. False: it can't be used any more, or a signal has
 * asked this program to end. Then its state is not LOCKED. */
static bool keep_lock(struct tn__keeper *keeper)
{
    keeper->margin = 0;
    keeper->renew_at = keeper->deadline - tn__smaller(keeper->deadline, keeper->lease_ns / 3 * 2);
    (void)tn__keeper_tend(keeper, keeper->wake);
    if (keeper->state == TN_KEEPER_LOCKED &&
        (tn__clock_now() >= keeper->deadline || tn__signals_noted() != 0)) {
        keeper->state = TN_KEEPER_ENDING;
    }
    return keeper->state == TN_KEEPER_LOCKED;
}

/* The client of an own lock needs the election timeout only if its check is slow. */
static void learn_election_timeout(struct checker *checker)
{
    struct tn__keeper *keeper = checker->keeper;
    struct tn__tool_answer answer;
    if (keeper->election_ns != 0 || !keep_lock(keeper)) {
        return;
    }
    tn_time until = request_end(keeper, tn__clock_now() + ELECTION_NS_DEFAULT / 4);
    if (request(checker, "/v1/status", NULL, until, &answer) == 200) {
        tn__keeper_take_tables(keeper, answer.json);
    }
    json_decref(answer.json);
    checker->rule.election_ns =
        keeper->election_ns != 0 ? keeper->election_ns : ELECTION_NS_DEFAULT;
}

static enum tn__kind_step take_step(struct checker *checker, enum tn__kind_step step)
{
    struct tn__keeper *keeper = checker->keeper;
    struct tn__tool *tool = keeper->tool;
    tn_time begun = tn__clock_now();
    tn_time deadline = tn__kind_check_deadline(&checker->rule);
    tn_time until = request_end(keeper, deadline);
    enum tn__kind_answer answer =
        keeper->is_durable
            ? try_own_lock(checker, step == TN_KIND_QUEUE ? TN_KIND_QUEUE_NS : 0, until)
            : read_keys(checker, until);
    if (answer == TN_KIND_NO_ANSWER) {
        sleep_until(keeper, tn__smaller(begun + REQUEST_NS_MIN, until));
        learn_election_timeout(checker);
    }
    if (answer == TN_KIND_NO_ANSWER && step == TN_KIND_ASK) {
        tn__http_disconnect(checker->node); /* a load balancer may choose another member */
        checker->node = tn__tool_after(tool, checker->node);
        if (checker->unasked_count > 0) {
            checker->unasked_count--;
            tn__kind_check_fail_over(&checker->rule, tn__clock_now());
        }
    }
    return tn__kind_check_take(&checker->rule, answer, checker->token, tn__clock_now());
}

/* Does this program run under a lock of the same name that takes part in the checks? */
static bool is_nested(const struct tn__keeper *keeper)
{
    return tn__outer_find(keeper->outer, keeper->name, "") != NULL ||
           tn__outer_find(keeper->outer, keeper->name, keeper->default_table) != NULL;
}

/* True: the other kind has the name. False: it has not, or the lock has ended during the check. */
static bool finds_other_kind(struct tn__keeper *keeper)
{
    if ((keeper->is_durable && keeper->server != TN_SERVER_TENURED) || is_nested(keeper)) {
        return false;
    }
    tn_time election_ns = keeper->election_ns != 0 ? keeper->election_ns : ELECTION_NS_DEFAULT;
    struct checker checker = {
        .keeper = keeper,
        .node = keeper->calls,
        .unasked_count = keeper->tool->nodes_count - 1,
        .rule = tn__kind_check_begin(keeper->is_durable, election_ns, tn__clock_now()),
    };
    tn__waiting_begin();
    enum tn__kind_step step = take_step(&checker, TN_KIND_ASK);
    while ((step == TN_KIND_ASK || step == TN_KIND_QUEUE) && keep_lock(keeper)) {
        step = take_step(&checker, step);
    }
    tn__waiting_end();
    if (step == TN_KIND_HOLD_UNCHECKED && keep_lock(keeper)) {
        tn__cmd_print(stderr,
                      "%stenure: \"%s\" is locked, but may also have a holder %s --durable: the "
                      "check for one got no answer (%s)\n",
                      tn__journal_stderr(TN_LEVEL_WARNING), keeper->name,
                      keeper->is_durable ? "without" : "with", checker.why);
    }
    return step == TN_KIND_GIVE_UP;
}

/* ---- The wait -------------------------------------------------------------------------------- */

static void warn_of_two_kinds(struct tn__keeper *keeper)
{
    if (!keeper->has_met_other_kind) {
        tn__cmd_print(
            stderr,
            "%stenure: \"%s\" is in use %s. The two kinds of lock exclude each other, but "
            "their tokens can't be compared, and one kind may wait for ever. Give "
            "--durable to all clients of this name\n",
            tn__journal_stderr(TN_LEVEL_WARNING), keeper->name,
            keeper->is_durable ? "without --durable" : "as a durable lock");
    }
    keeper->has_met_other_kind = true;
}

static void end_wait(struct tn__keeper *keeper, bool once)
{
    (void)tn__keeper_decide(keeper, TN_WAIT_LOCKED, once ? TN_TOOL_LOCKED : TN_TOOL_TIMEOUT,
                            once ? "held" : "timeout", "\"%s\" is locked by another client%s",
                            keeper->name, once ? ". To wait for it, leave out --wait 0" : "");
}

static bool take_and_report(struct tn__keeper *keeper, tn_time until)
{
    tn__waiting_begin_lock((struct tn__awaited_lock){
        keeper->name, tn__flag_text(&keeper->tool->options, "table"), keeper->is_durable});
    bool is_taken = tn__keeper_take(keeper, until);
    tn__waiting_end();
    return is_taken;
}

bool tn__keeper_wait(struct tn__keeper *keeper, tn_time until)
{
    for (uint32_t count = 0; take_and_report(keeper, until); count++) {
        if (!finds_other_kind(keeper)) {
            return true;
        }
        tn__keeper_release(keeper);
        warn_of_two_kinds(keeper);
        if (tn__clock_now() >= until) {
            end_wait(keeper, until == TN_KEEPER_ONCE);
            return false;
        }
        uint32_t random = 0;
        (void)tn__entropy_draw(&random, sizeof(random)); /* without it the pause is the longest */
        sleep_until(keeper, tn__smaller(until, tn__clock_now() + tn__kind_pause(count, random)));
    }
    return false;
}
