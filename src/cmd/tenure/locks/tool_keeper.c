/* The loop that carries out the actions of a lock's client: see tool_keeper.h. */
#include "cmd/tenure/locks/tool_keeper.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/numbers.h"
#include "cmd/cmd_outer.h"
#include "cmd/cmd_signals.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/locks/tool_exchange.h"
#include "cmd/tenure/locks/tool_will.h"
#include "os/clock.h"
#include "os/entropy.h"

#define POLL_MS_MAX 3600000U

_Static_assert(TN_TOOL_ENDPOINTS_MAX <= TN_LOCK_ENDPOINTS_MAX, "the client knows each endpoint");

void tn__keeper_init(struct tn__keeper *keeper, struct tn__tool *tool)
{
    struct tn__lock_client_options options = {
        .endpoints = &keeper->endpoints,
        .timeout_ns = tool->timeout,
        .margin_ns = tn__flag_duration(&tool->options, "margin"),
        .mode = tn__durable_mode_of(&tool->options),
        .is_durable = tn__durable_is_wanted(&tool->options),
        .limits_tries = tn__flag_given(&tool->options, "timeout"),
    };
    memset(keeper, 0, sizeof(*keeper));
    keeper->tool = tool;
    keeper->name = tool->name;
    keeper->advise_at = TN_TIME_NEVER;
    keeper->wake = keeper->stream.socket = -1;
    keeper->endpoints.count = tool->nodes_count;
    keeper->has_random = tn__entropy_draw(options.random, sizeof(options.random)) == TN_OK;
    tn__lock_client_init(&keeper->client, &options);
}

void tn__keeper_close(struct tn__keeper *keeper)
{
    tn__will_cancel(keeper);
    tn__http_close(&keeper->stream);
    tn__queue_close(&keeper->queue);
    free(keeper->keys);
    keeper->keys = NULL;
}

/* ---- One action ------------------------------------------------------------------------------ */

/* True: one of the descriptors is readable. A signal may end the wait early. */
static bool await_readable(int first, int second, tn_time until)
{
    tn_time now = tn__clock_now();
    tn_time wait = until > now ? (until - now) / TN_MILLISECOND + 1 : 0;
    struct pollfd fds[2] = {{.fd = first, .events = POLLIN}, {.fd = second, .events = POLLIN}};
    return poll(fds, 2, (int)tn__smaller(wait, POLL_MS_MAX)) > 0;
}

static void read_stream(struct tn__exchange *exchange, int wake, tn_time until)
{
    bool is_watch = tn__lock_is_in_queue(&exchange->keeper->client);
    struct tn__http *stream = exchange->node = &exchange->keeper->stream;
    char short_line[8192];
    char *long_line = NULL;
    stream->wake = wake;
    int result = is_watch ? tn__http_long_line(stream, &long_line, until)
                          : tn__http_line(stream, short_line, sizeof(short_line), until);
    exchange->event.is_of_stream = result != TN_ERROR_TIMEOUT && result != TN_ERROR_CANCELLED;
    if (tn__exchange_result(exchange, result)) {
        exchange->answer.status = 200;
        exchange->answer.json = json_loads(is_watch ? long_line : short_line, 0, NULL);
        (is_watch ? tn__exchange_watch_line : tn__exchange_session_line)(exchange);
    } else if (result == TN_ERROR_NOT_FOUND) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_END, "", "%.200s has ended the %s",
                          is_watch ? "the server" : stream->endpoint,
                          is_watch ? "watch" : "session");
    }
    free(long_line);
}

static void await_event(struct tn__exchange *exchange, int wake, tn_time until)
{
    if (exchange->action->listens && exchange->keeper->stream.socket >= 0) {
        read_stream(exchange, wake, until);
        return;
    }
    bool is_woken = false;
    while (!is_woken && tn__clock_now() < until) {
        is_woken = await_readable(wake, -1, until);
    }
    exchange->event.kind = is_woken ? TN_LOCK_GOT_CANCELLED : TN_LOCK_GOT_TIMEOUT;
}

static void sleep_and_advise(struct tn__exchange *exchange, int wake)
{
    struct tn__keeper *keeper = exchange->keeper;
    tn_time deadline = exchange->action->deadline;
    if (keeper->advise_at < deadline && keeper->client.phase != TN_LOCK_PHASE_RELEASING) {
        await_event(exchange, wake, keeper->advise_at);
        if (exchange->event.kind != TN_LOCK_GOT_TIMEOUT) {
            return;
        }
        keeper->advise_at = TN_TIME_NEVER;
        tn__keeper_advise_wait(keeper);
    }
    await_event(exchange, wake, deadline);
}

/* A descriptor that is readable when one of the two is. -1: epoll has failed. */
static int open_either(int first, int second)
{
    struct epoll_event readable = {.events = EPOLLIN};
    int either = epoll_create1(EPOLL_CLOEXEC);
    if (either >= 0 && (epoll_ctl(either, EPOLL_CTL_ADD, first, &readable) != 0 ||
                        epoll_ctl(either, EPOLL_CTL_ADD, second, &readable) != 0)) {
        (void)close(either);
        return -1;
    }
    return either;
}

/* The first round trip of an action that `yields_to_renewal`. False: the action has its event. */
static bool reach_member(struct tn__exchange *exchange, int wake)
{
    struct tn__http *node = exchange->node;
    struct tn__http_answer answer = {0};
    tn_time deadline = exchange->action->deadline;
    int either = open_either(wake, exchange->keeper->calls->socket);
    node->wake = either >= 0 ? either : wake;
    int result = node->secure ? tn__http_connect(node, deadline)
                              : tn__http_call(node, "GET", "/livez", NULL, deadline, &answer);
    free(answer.body);
    if (either >= 0) {
        (void)close(either);
    }
    return tn__exchange_result(exchange, result);
}

static void call(struct tn__exchange *exchange, int wake)
{
    struct tn__keeper *keeper = exchange->keeper;
    const struct tn__lock_action *action = exchange->action;
    struct tn__http *node = &keeper->tool->nodes[action->endpoint];
    if (action->uses_stream && keeper->stream.lines == NULL &&
        tn__http_open(&keeper->stream, node->endpoint, &keeper->tool->tls) != TN_OK) {
        tn__exchange_fail(exchange, TN_LOCK_GOT_REFUSED, "memory", "out of memory");
        return;
    }
    exchange->node = action->uses_stream ? &keeper->stream : node;
    if (action->yields_to_renewal && !reach_member(exchange, wake)) {
        return;
    }
    exchange->node->wake = wake;
    if (action->operation >= TN_LOCK_OP_CHECK_KEYS) {
        tn__exchange_check(exchange);
    } else if (action->operation >= TN_LOCK_OP_STATUS) {
        tn__exchange_durable(exchange);
    } else if (action->operation >= TN_LOCK_OP_OPEN_SESSION) {
        tn__exchange_plain(exchange);
    } else {
        tn__exchange_probe(exchange);
    }
    exchange->node->wake = -1;
}

/* A call that the stream cuts short. If epoll fails, the stream's event waits for the call. */
static void call_and_listen(struct tn__exchange *exchange, int wake)
{
    read_stream(exchange, wake, 0); /* a line may be buffered */
    if (exchange->event.kind != TN_LOCK_GOT_TIMEOUT) {
        return;
    }
    int either = open_either(wake, exchange->node->socket);
    call(exchange, either >= 0 ? either : wake);
    if (either >= 0) {
        (void)close(either);
    }
    if (exchange->event.kind == TN_LOCK_GOT_CANCELLED) {
        read_stream(exchange, wake, exchange->action->deadline);
    }
}

/* The former session stays unless the new one is opened. */
static void replace_session(struct tn__exchange *exchange, int wake)
{
    struct tn__http *stream = &exchange->keeper->stream;
    struct tn__http former = *stream;
    *stream = (struct tn__http){.socket = -1};
    call(exchange, wake);
    if (exchange->event.kind == TN_LOCK_GOT_OK) {
        tn__http_close(&former);
        return;
    }
    memcpy(former.why, stream->why, sizeof(former.why)); /* the event points there */
    tn__http_close(stream);
    *stream = former;
}

/* The client has chosen its next action: do the parts that take no time. */
static void prepare_action(struct tn__keeper *keeper)
{
    struct tn__tool *tool = keeper->tool;
    const struct tn__lock_action *action = &keeper->client.action;
    tool->current = keeper->endpoints.current;
    keeper->calls = &tool->nodes[keeper->client.home];
    tn__will_update(keeper);
    tn__keeper_report(keeper);
    if (action->closes_stream) {
        tn__http_close(&keeper->stream);
    }
    for (uint32_t i = 0; i < tool->nodes_count; i++) {
        if ((action->disconnects >> i & 1U) != 0) {
            tn__http_disconnect(&tool->nodes[i]);
        }
    }
}

static void pass_event(struct tn__exchange *exchange)
{
    exchange->event.now = tn__clock_now();
    tn__lock_client_take(&exchange->keeper->client, &exchange->event);
    json_decref(exchange->answer.json);
    prepare_action(exchange->keeper);
}

static void carry_out(struct tn__keeper *keeper, int wake)
{
    const struct tn__lock_action *action = &keeper->client.action;
    enum tn__lock_phase phase = keeper->client.phase;
    struct tn__exchange exchange = {.keeper = keeper, .action = action};
    wake = phase == TN_LOCK_PHASE_RELEASING ? -1 : wake;
    if ((phase == TN_LOCK_PHASE_WAITING || phase == TN_LOCK_PHASE_CHECKING) &&
        tn__signals_noted() != 0 && !action->listens) { /* the stream may have the wait's id */
        exchange.event.kind = TN_LOCK_GOT_CANCELLED;
    } else if (action->kind == TN_LOCK_DO_SLEEP) {
        sleep_and_advise(&exchange, wake);
    } else if (action->listens) {
        call_and_listen(&exchange, wake);
    } else if (action->uses_stream && phase == TN_LOCK_PHASE_HOLDING) {
        replace_session(&exchange, wake);
    } else {
        call(&exchange, wake);
    }
    pass_event(&exchange);
}

/* ---- The loop -------------------------------------------------------------------------------- */

static bool is_busy(const struct tn__lock_client *client)
{
    return client->action.kind == TN_LOCK_DO_CALL || client->action.kind == TN_LOCK_DO_SLEEP;
}

/* Carry out actions until the client holds the lock or is idle. Each phase is one wait. */
static void run(struct tn__keeper *keeper, int wake)
{
    const struct tn__lock_client *client = &keeper->client;
    while (is_busy(client)) {
        enum tn__lock_phase phase = client->phase;
        if (phase == TN_LOCK_PHASE_WAITING) {
            tn__waiting_begin_lock((struct tn__awaited_lock){
                keeper->name, tn__flag_text(&keeper->tool->options, "table"),
                tn__lock_is_in_queue(client)});
        } else {
            tn__waiting_begin();
        }
        while (is_busy(client) && client->phase == phase) {
            carry_out(keeper, wake);
        }
        tn__waiting_end();
    }
}

bool tn__keeper_lock(struct tn__keeper *keeper, tn_time until)
{
    struct tn__lock_client_options *options = &keeper->client.options;
    if (!keeper->has_random) {
        keeper->status = TN_CMD_FAILED;
        (void)snprintf(keeper->error, sizeof(keeper->error), "random");
        (void)snprintf(keeper->why, sizeof(keeper->why), "the system gives no random numbers");
        return false;
    }
    options->is_detached = keeper->detached;
    options->has_outer = tn__outer_find(keeper->outer, keeper->name, NULL) != NULL;
    options->has_durable_outer = tn__outer_find(keeper->outer, keeper->name, "") != NULL;
    keeper->endpoints.current = keeper->tool->current;
    keeper->warned[0] = '\0';
    tn__lock_client_start(&keeper->client, until, tn__clock_now());
    prepare_action(keeper);
    run(keeper, keeper->wake);
    if (keeper->client.phase != TN_LOCK_PHASE_HOLDING) {
        return false;
    }
    keeper->advise_at = TN_TIME_NEVER;
    if (!keeper->has_checked_ttl) {
        keeper->has_checked_ttl = true;
        tn__keeper_warn_of_long_ttl(keeper);
    }
    return true;
}

/* At most one renewal, so that the caller can pass each new deadline on. */
tn_time tn__keeper_tend(struct tn__keeper *keeper, int wake)
{
    const struct tn__lock_action *action = &keeper->client.action;
    bool may_renew = true;
    while (action->kind == TN_LOCK_DO_HOLD) {
        struct tn__exchange exchange = {.keeper = keeper, .action = action};
        await_event(&exchange, -1, 0);
        if (!exchange.event.is_of_stream) {
            if (!may_renew || tn__clock_now() < action->deadline) {
                return tn__smaller(action->deadline, tn__keeper_term_at(keeper));
            }
            may_renew = false;
        }
        pass_event(&exchange);
        run(keeper, wake);
    }
    return tn__keeper_term_at(keeper);
}

void tn__keeper_sleep(const struct tn__keeper *keeper, int wake, tn_time until)
{
    (void)await_readable(wake, keeper->stream.socket, until);
}

tn_time tn__keeper_term_at(const struct tn__keeper *keeper)
{
    return tn__lock_client_term_at(&keeper->client);
}

void tn__keeper_release(struct tn__keeper *keeper)
{
    tn__lock_client_release(&keeper->client, tn__clock_now());
    prepare_action(keeper);
    run(keeper, -1);
}
