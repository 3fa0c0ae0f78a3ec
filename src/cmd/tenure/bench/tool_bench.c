/* bench put|txn|range|keep-alive|watch|lock: how many requests a store answers, and how fast.
 *
 * The load is a closed loop: each client sends its next request when the last one is done. With a
 * bound on the rate it rests before. Each has a connection of its own over gRPC, or some share one.
 * One thread serves them all, so that little of the machine goes to the load.
 *
 * A connection whose server leaves gets no further requests. When the others are answered, or when
 * it breaks, the next endpoint takes its place. That one gets the requests that were held back or
 * refused, and the watchers go on there at the revisions that they have reached.
 *
 *     put         sets one of KEYS_COUNT keys after the other
 *     txn         sets a key of the client's own if it has its last revision, as Kubernetes does
 *     range       reads the keys of put, linearizable
 *     keep-alive  renews a lease for each client
 *     watch       as put, each client with a key of its own. A request is done when it is answered
 *                 and all watchers have seen the change
 *     lock        locks a name of the client's own, and unlocks it */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/node_base/histogram.h"
#include "cmd/tenure/bench/tool_bench.h"
#include "cmd/tenure/calls/tool_grpc.h"
#include "cmd/tenure/calls/tool_store.h"
#include "server/etcd/messages.h"
#include "common/os/clock.h"
#include "common/os/thread.h"

#define KEYS_PREFIX TN_BENCH_PREFIX
#define KEYS_COUNT 100U
#define KEY_BYTES_MAX 512U
#define EVENTS_MAX 64                /* of connections, at once */
#define DURATION_NS (10 * TN_SECOND) /* without --duration and --count */
#define MESSAGE_BYTES_MAX (64U << 20)

enum operation { PUT, TXN, RANGE, KEEP_ALIVE, WATCH, LOCK, UNLOCK, OPERATIONS_END };

static const struct {
    const char *name; /* as the user gives it; NULL: it is a part of another one */
    const char *method;
    const struct tn__etcd_type *response;
} operations[OPERATIONS_END] = {
    [PUT] = {"put", "etcdserverpb.KV/Put", &tn__etcd_put_response_type},
    [TXN] = {"txn", "etcdserverpb.KV/Txn", &tn__etcd_txn_response_type},
    [RANGE] = {"range", "etcdserverpb.KV/Range", &tn__etcd_range_response_type},
    [KEEP_ALIVE] = {"keep-alive", "etcdserverpb.Lease/LeaseKeepAlive",
                    &tn__etcd_lease_keep_alive_response_type},
    [WATCH] = {"watch", "etcdserverpb.KV/Put", &tn__etcd_put_response_type},
    [LOCK] = {"lock", "v3lockpb.Lock/Lock", &tn__etcd_lock_response_type},
    [UNLOCK] = {NULL, "v3lockpb.Lock/Unlock", &tn__etcd_header_response_type},
};

struct connection {
    struct tn__tool_grpc grpc;
    uint32_t endpoint;
    struct watch *watch;             /* NULL: it is for clients */
    struct connection *next_waiting; /* has something to send */
    bool waits;
};

struct client {
    struct tn__tool_call call;
    struct connection *connection;
    int64_t lease;    /* 0: it has none */
    int64_t revision; /* TXN: of its key; 0: there is no key */
    enum operation operation;
    char locked[KEY_BYTES_MAX]; /* UNLOCK: the key of the lock */
    size_t locked_bytes;
    tn_time begun;
    bool answered;
    bool is_held;                /* its request waits for the next connection */
    uint32_t unseen;             /* watchers that have not seen its change */
    struct client *next_resting; /* until the next request is due */
};

/* All watchers at one endpoint. */
struct watch {
    struct tn__tool_call call;
    struct connection connection;
    uint32_t created;
    uint32_t count;
    int64_t *next_revisions; /* of each watcher, by its id; 0: it was never created */
};

struct bench {
    struct tn__tool *tool;
    enum operation operation;
    struct connection *connections; /* of the clients */
    uint32_t connections_count;
    struct client *clients;
    uint32_t clients_count;
    struct watch *watches; /* one for each endpoint */
    uint32_t watchers_count;
    uint64_t events;            /* that the watchers have seen */
    struct connection *waiting; /* to send */
    size_t key_bytes;
    struct tn__span value;
    int epoll;
    uint64_t begun; /* requests */
    uint64_t done;
    uint64_t failed;
    uint64_t most;    /* requests; 0: no bound */
    tn_time interval; /* between two requests; 0: none */
    tn_time due;      /* the next request */
    struct client *resting;
    struct tn__histogram times;
    tn_time heard_at;            /* something came for a connection */
    tn_time done_at;             /* the last request */
    tn_time pause;               /* the longest time in which no request was done */
    char why[TN_HTTP_WHY_BYTES]; /* of the first failure */
};

/* ---- Requests -------------------------------------------------------------------------------- */

static void add_txn(const struct bench *bench, struct client *client, struct tn__span key)
{
    struct tn__etcd_compare guard = {
        .target = TN_ETCD_COMPARE_MOD, .key = key, .which = 6, .mod_revision = client->revision};
    struct tn__etcd_put_request put = {.key = key, .value = bench->value};
    struct tn__etcd_range_request range = {.key = key};
    struct tn__etcd_request_op success = {.which = TN_ETCD_OP_PUT, .request_put = &put};
    struct tn__etcd_request_op failure = {.which = TN_ETCD_OP_RANGE, .request_range = &range};
    const struct tn__etcd_txn_request txn = {{&guard, 1}, {&success, 1}, {&failure, 1}};
    tn__tool_call_add(&client->call, &tn__etcd_txn_request_type, &txn, true);
}

/* Write the request of the client's operation. */
static void add_request(struct bench *bench, struct client *client, uint64_t number)
{
    char text[KEY_BYTES_MAX + 1];
    struct tn__tool_call *call = &client->call;
    snprintf(text, sizeof(text), "%s%0*llu", KEYS_PREFIX,
             (int)(bench->key_bytes - strlen(KEYS_PREFIX)), (unsigned long long)number);
    const struct tn__span key = {(const uint8_t *)text, bench->key_bytes};
    const struct tn__span locked = {(const uint8_t *)client->locked, client->locked_bytes};
    switch (client->operation) {
    case TXN:
        add_txn(bench, client, key);
        return;
    case RANGE:
        tn__tool_call_add(call, &tn__etcd_range_request_type,
                          &(struct tn__etcd_range_request){.key = key}, true);
        return;
    case KEEP_ALIVE:
        tn__tool_call_add(call, &tn__etcd_lease_keep_alive_request_type,
                          &(struct tn__etcd_lease_keep_alive_request){.id = client->lease}, false);
        return;
    case LOCK:
        tn__tool_call_add(call, &tn__etcd_lock_request_type,
                          &(struct tn__etcd_lock_request){.name = key, .lease = client->lease},
                          true);
        return;
    case UNLOCK:
        tn__tool_call_add(call, &tn__etcd_unlock_request_type,
                          &(struct tn__etcd_unlock_request){.key = locked}, true);
        return;
    default:
        tn__tool_call_add(call, &tn__etcd_put_request_type,
                          &(struct tn__etcd_put_request){.key = key, .value = bench->value}, true);
        return;
    }
}

static void wait_to_send(struct bench *bench, struct connection *connection)
{
    if (!connection->waits) {
        connection->waits = true;
        connection->next_waiting = bench->waiting;
        bench->waiting = connection;
    }
}

static void ask(struct bench *bench, struct client *client)
{
    struct connection *connection = client->connection;
    uint64_t own = (uint64_t)(client - bench->clients);
    bool has_own_key =
        bench->operation == TXN || bench->operation == WATCH || bench->operation == LOCK;
    client->answered = false;
    client->is_held = connection->grpc.is_leaving;
    if (client->is_held) {
        return;
    }
    if (client->operation != KEEP_ALIVE || client->call.stream == 0) {
        tn__tool_call_begin(&client->call, &connection->grpc, operations[client->operation].method);
    }
    add_request(bench, client, has_own_key ? own : bench->begun % KEYS_COUNT);
    wait_to_send(bench, connection);
}

static void begin(struct bench *bench, struct client *client)
{
    tn_time now = tn__clock_now();
    if (bench->most != 0 && bench->begun == bench->most) {
        return;
    }
    if (bench->due > now) {
        client->next_resting = bench->resting;
        bench->resting = client;
        return;
    }
    client->operation = bench->operation;
    client->unseen = bench->operation == WATCH ? bench->watchers_count : 0;
    client->begun = now;
    ask(bench, client);
    bench->begun++;
    bench->due += bench->interval;
}

/* Let clients go on whose next request is due. Returns how many milliseconds later the next one is,
 * at most 100. */
static int wake_resting(struct bench *bench)
{
    tn_time now = tn__clock_now();
    while (bench->resting != NULL && bench->due <= now) {
        struct client *client = bench->resting;
        bench->resting = client->next_resting;
        begin(bench, client);
    }
    tn_time rest = bench->resting != NULL ? bench->due - now : TN_SECOND;
    return rest < 100 * TN_MILLISECOND ? (int)(rest / TN_MILLISECOND) + 1 : 100;
}

static void finish(struct bench *bench, struct client *client)
{
    if (!client->answered || client->unseen > 0) {
        return;
    }
    tn_time now = tn__clock_now();
    tn__histogram_add(&bench->times, now - client->begun, 1);
    bench->pause = now - bench->done_at > bench->pause ? now - bench->done_at : bench->pause;
    bench->done_at = now;
    bench->done++;
    begin(bench, client);
}

/* Send what was asked meanwhile. A connection that has ended is noticed when it is read. */
static void transmit(struct bench *bench)
{
    while (bench->waiting != NULL) {
        struct connection *connection = bench->waiting;
        bench->waiting = connection->next_waiting;
        connection->waits = false;
        (void)tn__tool_grpc_transmit(&connection->grpc);
    }
}

/* ---- Answers --------------------------------------------------------------------------------- */

static void count_failure(struct bench *bench, struct client *client, const char *why)
{
    if (bench->failed++ == 0) {
        snprintf(bench->why, sizeof(bench->why), "%.200s: %.200s",
                 client->connection->grpc.http.endpoint, why);
    }
    client->unseen = 0; /* the change may never come */
}

/* Look at the answer of a lock, of which the key is needed. */
static void take_lock(struct client *client)
{
    struct tn__arena arena;
    struct tn__etcd_lock_response response;
    tn__arena_init(&arena, &tn__tool_memory, MESSAGE_BYTES_MAX);
    if (tn__tool_call_next(&client->call, &tn__etcd_lock_response_type, &arena, &response) &&
        response.key.count <= sizeof(client->locked)) {
        memcpy(client->locked, response.key.at, response.key.count);
        client->locked_bytes = response.key.count;
    }
    tn__arena_clear(&arena);
}

/* Take the key's revision from the answer of a transaction. False: the guard has failed. */
static bool take_txn(struct client *client)
{
    struct tn__arena arena;
    struct tn__etcd_txn_response response;
    tn__arena_init(&arena, &tn__tool_memory, MESSAGE_BYTES_MAX);
    bool has_put =
        tn__tool_call_next(&client->call, &tn__etcd_txn_response_type, &arena, &response) &&
        response.succeeded && response.header != NULL;
    client->revision = has_put ? response.header->revision : client->revision;
    tn__arena_clear(&arena);
    return has_put;
}

static bool is_answered(struct client *client)
{
    struct tn__arena arena;
    struct tn__etcd_lease_keep_alive_response response;
    if (client->call.is_over || client->operation != KEEP_ALIVE) {
        return client->call.is_over;
    }
    tn__arena_init(&arena, &tn__tool_memory, MESSAGE_BYTES_MAX);
    bool is_whole = tn__tool_call_next(&client->call, &tn__etcd_lease_keep_alive_response_type,
                                       &arena, &response);
    tn__arena_clear(&arena);
    return is_whole;
}

/* Something has come for the client's call. */
static void take_answer(struct bench *bench, struct client *client)
{
    char why[TN_HTTP_WHY_BYTES + 32];
    if (client->answered || client->is_held || !is_answered(client)) {
        return;
    }
    if (client->call.is_refused && tn__clock_now() - client->begun < bench->tool->caller.timeout) {
        client->is_held = true;
        return;
    }
    client->answered = true;
    if (client->call.is_over && client->call.status != 0) {
        snprintf(why, sizeof(why), "status %d, %s", client->call.status,
                 client->connection->grpc.http.why);
        count_failure(bench, client, why);
    } else if (client->operation == TXN && !take_txn(client)) {
        count_failure(bench, client,
                      "the key was changed by another client; run one bench at a time");
    } else if (client->operation == LOCK) {
        take_lock(client);
        client->operation = UNLOCK;
        ask(bench, client);
        return;
    }
    finish(bench, client);
}

/* A watcher has seen the change of a client. */
static void take_event(struct bench *bench, struct tn__span key)
{
    char text[KEY_BYTES_MAX + 1] = "";
    memcpy(text, key.at, key.count < KEY_BYTES_MAX ? key.count : KEY_BYTES_MAX);
    uint64_t number = strtoull(text + strlen(KEYS_PREFIX), NULL, 10);
    struct client *client = number < bench->clients_count ? &bench->clients[number] : NULL;
    bench->events++;
    if (client != NULL && client->unseen > 0) {
        client->unseen--;
        finish(bench, client);
    }
}

static void take_events(struct bench *bench, struct watch *watch)
{
    struct tn__etcd_watch_response response;
    struct tn__arena arena;
    tn__arena_init(&arena, &tn__tool_memory, MESSAGE_BYTES_MAX);
    while (tn__tool_call_next(&watch->call, &tn__etcd_watch_response_type, &arena, &response)) {
        watch->created += response.created && !response.canceled;
        int64_t *next = &watch->next_revisions[(uint64_t)response.watch_id % watch->count];
        if (response.created && *next == 0 && response.header != NULL) {
            *next = response.header->revision + 1;
        }
        for (size_t i = 0; i < response.events.count; i++) {
            *next = response.events.at[i].kv->mod_revision + 1;
            take_event(bench, response.events.at[i].kv->key);
        }
        tn__arena_clear(&arena);
    }
}

/* ---- Connections ----------------------------------------------------------------------------- */

bool tn__bench_connect(const struct tn__caller *caller, struct tn__tool_grpc *grpc,
                       uint32_t *endpoint, char why[TN_HTTP_WHY_BYTES])
{
    tn_time end = tn__clock_now() + caller->timeout;
    for (uint32_t left = caller->nodes_count; left > 0; left--, ++*endpoint) {
        *endpoint %= caller->nodes_count;
        if (tn__tool_grpc_open(grpc, caller->nodes[*endpoint].endpoint, &caller->tls,
                               tn__http_share(end, left)) == TN_OK) {
            return true;
        }
        if (left == 1) {
            memcpy(why, grpc->http.why, TN_HTTP_WHY_BYTES);
        }
        tn__tool_grpc_close(grpc);
    }
    return false;
}

static bool open_one(struct bench *bench, struct connection *connection)
{
    struct tn__tool_grpc *grpc = &connection->grpc;
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                                .data.ptr = connection};
    return tn__bench_connect(&bench->tool->caller, grpc, &connection->endpoint, bench->why) &&
           epoll_ctl(bench->epoll, EPOLL_CTL_ADD, grpc->http.socket, &event) == 0;
}

/* Each watcher watches all keys. */
static bool open_watch(struct bench *bench, struct watch *watch)
{
    static const char first[] = KEYS_PREFIX;
    char end[] = KEYS_PREFIX;
    end[strlen(end) - 1] += 1;
    if (!open_one(bench, &watch->connection)) {
        return false;
    }
    watch->created = 0;
    tn__tool_call_begin(&watch->call, &watch->connection.grpc, "etcdserverpb.Watch/Watch");
    for (uint32_t i = 0; i < watch->count; i++) {
        struct tn__etcd_watch_create_request create = {
            .key = {(const uint8_t *)first, strlen(first)},
            .range_end = {(const uint8_t *)end, strlen(end)},
            .start_revision = watch->next_revisions[i],
        };
        tn__tool_call_add(&watch->call, &tn__etcd_watch_request_type,
                          &(struct tn__etcd_watch_request){.which = 1, .create_request = &create},
                          false);
    }
    wait_to_send(bench, &watch->connection);
    return true;
}

/* A watch that its server ends for another reason than leaving would end at each member. */
static bool move_watch(struct bench *bench, struct watch *watch)
{
    struct tn__tool_grpc *grpc = &watch->connection.grpc;
    if (watch->created == 0 || (watch->call.is_over && !grpc->is_leaving)) {
        snprintf(bench->why, sizeof(bench->why), "%.200s has ended the watch: %.200s",
                 grpc->http.endpoint, grpc->http.why);
        return false;
    }
    tn__tool_call_clear(&watch->call);
    tn__tool_grpc_close(grpc);
    watch->connection.endpoint++;
    return open_watch(bench, watch);
}

static bool awaits_answer(const struct client *client, const struct connection *connection)
{
    return client->connection == connection && !client->answered && !client->is_held;
}

static bool has_open_requests(const struct bench *bench, const struct connection *connection)
{
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        if (awaits_answer(&bench->clients[i], connection)) {
            return true;
        }
    }
    return false;
}

/* Replace a connection. What was sent and not answered has failed. False: no endpoint accepts. */
static bool move_clients(struct bench *bench, struct connection *connection)
{
    connection->grpc.is_leaving = true;
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        struct client *client = &bench->clients[i];
        if (awaits_answer(client, connection)) {
            client->answered = true;
            count_failure(bench, client, "has ended a connection");
            finish(bench, client);
        }
        if (client->connection == connection) {
            tn__tool_call_clear(&client->call);
        }
    }
    tn__tool_grpc_close(&connection->grpc);
    connection->endpoint++;
    if (!open_one(bench, connection)) {
        return false;
    }
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        if (bench->clients[i].connection == connection && bench->clients[i].is_held) {
            ask(bench, &bench->clients[i]);
        }
    }
    return true;
}

/* There is news for a connection. False: it has ended, and there is no other. */
static bool serve(struct bench *bench, const struct epoll_event *event)
{
    struct connection *connection = event->data.ptr;
    struct tn__tool_grpc *grpc = &connection->grpc;
    /* A short read ends the receiving. So only the event shows an end that came with the bytes. */
    bool is_open = tn__tool_grpc_receive(grpc) && (event->events & EPOLLRDHUP) == 0;
    struct tn__tool_call *call;
    wait_to_send(bench, connection);
    if (grpc->is_leaving) {
        transmit(bench); /* refuses the calls that nghttp2 has not sent yet */
    }
    while ((call = tn__tool_grpc_news(grpc)) != NULL) {
        if (connection->watch == NULL) {
            take_answer(bench, (struct client *)(void *)call);
        } else {
            take_events(bench, connection->watch);
        }
    }
    bool goes_on = true;
    if (connection->watch != NULL && (!is_open || connection->watch->call.is_over)) {
        goes_on = move_watch(bench, connection->watch);
    } else if (connection->watch == NULL &&
               (!is_open || (grpc->is_leaving && !has_open_requests(bench, connection)))) {
        goes_on = move_clients(bench, connection);
    }
    if (goes_on) {
        transmit(bench);
    }
    return goes_on;
}

/* Wait for news, and serve the connections that have some. False: one can't be used any more, or
 * nothing has come for the time of --timeout. */
static bool turn(struct bench *bench)
{
    struct epoll_event events[EVENTS_MAX];
    int wait_ms = wake_resting(bench);
    transmit(bench);
    int count = epoll_wait(bench->epoll, events, EVENTS_MAX, wait_ms);
    bool all_rest = bench->resting != NULL && bench->begun == bench->done;
    bench->heard_at = count > 0 || all_rest ? tn__clock_now() : bench->heard_at;
    if (tn__clock_now() - bench->heard_at > bench->tool->caller.timeout) {
        snprintf(bench->why, sizeof(bench->why), "no request is answered any more");
        return false;
    }
    for (int i = 0; i < count; i++) {
        if (!serve(bench, &events[i])) {
            return false;
        }
    }
    return true;
}

/* Connect the clients, spread evenly over the connections, and these over the endpoints. */
static bool open_clients(struct bench *bench)
{
    for (uint32_t i = 0; i < bench->connections_count; i++) {
        bench->connections[i].endpoint = i % bench->tool->caller.nodes_count;
        if (!open_one(bench, &bench->connections[i])) {
            return false;
        }
    }
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        bench->clients[i].connection = &bench->connections[i % bench->connections_count];
        bench->clients[i].answered = true;
    }
    return true;
}

/* Spread the watchers over the endpoints, the last one first, and wait until all servers know them.
 */
static bool open_watches(struct bench *bench)
{
    uint32_t nodes_count = bench->tool->caller.nodes_count;
    uint32_t created = 0;
    for (uint32_t i = 0; i < nodes_count && i < bench->watchers_count; i++) {
        struct watch *watch = &bench->watches[i];
        watch->count = (bench->watchers_count - i + nodes_count - 1) / nodes_count;
        watch->next_revisions = calloc(watch->count, sizeof(int64_t));
        tn_assert(watch->next_revisions != NULL);
        watch->connection.watch = watch;
        watch->connection.endpoint = nodes_count - 1 - i;
        if (!open_watch(bench, watch)) {
            return false;
        }
    }
    transmit(bench);
    bench->heard_at = tn__clock_now();
    while (created < bench->watchers_count && turn(bench)) {
        created = 0;
        for (uint32_t i = 0; i < nodes_count; i++) {
            created += bench->watches[i].created;
        }
    }
    return created == bench->watchers_count;
}

/* ---- The load -------------------------------------------------------------------------------- */

/* Run until `end`, or until bench->most requests are done. */
static bool run(struct bench *bench, enum operation operation, tn_time end)
{
    bench->operation = operation;
    bench->begun = bench->done = 0;
    bench->resting = NULL;
    bench->due = tn__clock_now();
    memset(&bench->times, 0, sizeof(bench->times));
    bench->done_at = bench->heard_at = tn__clock_now();
    bench->pause = 0;
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        begin(bench, &bench->clients[i]);
    }
    transmit(bench);
    while (tn__clock_now() < end && (bench->most == 0 || bench->done < bench->most)) {
        if (!turn(bench)) {
            return false;
        }
    }
    return true;
}

/* A lease for each client. False after a complaint. */
static bool grant_leases(struct bench *bench)
{
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        struct tn__call_answer answer;
        if (tn__tool_change(bench->tool, "/v3/lease/grant", json_pack("{s:i}", "TTL", 60),
                            &answer) != TN_CMD_DONE) {
            return false;
        }
        bench->clients[i].lease = tn__json_integer(answer.json, "ID");
        json_decref(answer.json);
    }
    return true;
}

static void close_all(struct bench *bench)
{
    for (uint32_t i = 0; i < bench->clients_count; i++) {
        tn__tool_call_clear(&bench->clients[i].call);
    }
    for (uint32_t i = 0; i < bench->connections_count; i++) {
        tn__tool_grpc_close(&bench->connections[i].grpc);
    }
    for (uint32_t i = 0; i < bench->tool->caller.nodes_count; i++) {
        tn__tool_call_clear(&bench->watches[i].call);
        tn__tool_grpc_close(&bench->watches[i].connection.grpc);
        free(bench->watches[i].next_revisions);
    }
    free(bench->clients);
    free(bench->connections);
    free(bench->watches);
    free((void *)(uintptr_t)bench->value.at);
    close(bench->epoll);
}

static void report(const struct bench *bench, tn_time duration)
{
    struct tn_latency times;
    char texts[3][24];
    tn__histogram_read(&bench->times, &times);
    double seconds = (double)duration / (double)TN_SECOND;
    double rate = (double)(bench->done - bench->failed) / seconds;
    double events = (double)bench->events / seconds;
    if (bench->tool->json) {
        tn__tool_print(json_pack("{s:s, s:I, s:I, s:I, s:f, s:f, s:I, s:{s:I, s:I, s:I}}",
                                 "operation", operations[bench->operation].name, "clients",
                                 (json_int_t)bench->clients_count, "requests",
                                 (json_int_t)bench->done, "failed", (json_int_t)bench->failed,
                                 "per_second", rate, "events_per_second", events, "pause_us",
                                 (json_int_t)(bench->pause / TN_MICROSECOND), "latency",
                                 "median_us", (json_int_t)(times.median_ns / TN_MICROSECOND),
                                 "p99_us", (json_int_t)(times.p99_ns / TN_MICROSECOND), "max_us",
                                 (json_int_t)(times.max_ns / TN_MICROSECOND)));
        return;
    }
    tn__flag_print_duration(texts[0], sizeof(texts[0]), times.median_ns);
    tn__flag_print_duration(texts[1], sizeof(texts[1]), times.p99_ns);
    tn__flag_print_duration(texts[2], sizeof(texts[2]), times.max_ns);
    tn__cmd_print(stdout, "%.0f a second, with %u clients\n", rate, bench->clients_count);
    if (bench->watchers_count > 0) {
        tn__cmd_print(stdout, "%.0f events a second, for %u watchers\n", events,
                      bench->watchers_count);
    }
    tn__cmd_print(stdout, "median %s, 99%% within %s, longest %s\n", texts[0], texts[1], texts[2]);
}

/* Delete the keys of transactions or put those of reads, then measure. */
static int measure(struct bench *bench, enum operation operation)
{
    const struct tn__flags *options = &bench->tool->options;
    int status = operation == TXN ? tn__tool_bench_clear(bench->tool) : TN_CMD_DONE;
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (operation == RANGE) {
        bench->most = KEYS_COUNT;
        if (!run(bench, PUT, TN_TIME_NEVER) || bench->failed > 0) {
            return tn__tool_fail(bench->tool, TN_CMD_FAILED, "ended", "%s", bench->why);
        }
    }
    bench->most = tn__flag_number(options, "count");
    if (tn__flag_given(options, "rate")) {
        bench->interval = TN_SECOND / tn__flag_number(options, "rate");
    }
    tn_time start = tn__clock_now();
    tn_time end = tn__flag_given(options, "duration")
                      ? start + tn__flag_duration(options, "duration")
                  : bench->most > 0 ? TN_TIME_NEVER
                                    : start + DURATION_NS;
    if (!run(bench, operation, end)) {
        return tn__tool_fail(bench->tool, TN_CMD_FAILED, "ended", "%s", bench->why);
    }
    report(bench, tn__clock_now() - start);
    return bench->failed == 0 ? TN_CMD_DONE
                              : tn__tool_fail(bench->tool, TN_CMD_FAILED, "failed",
                                              "%llu requests failed. The first one: %s",
                                              (unsigned long long)bench->failed, bench->why);
}

int tn__tool_bench_clear(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    int status = tn__tool_change(tool, "/v3/kv/deleterange",
                                 tn__json_range(KEYS_PREFIX, strlen(KEYS_PREFIX), true), &answer);
    if (status == TN_CMD_DONE) {
        json_decref(answer.json);
    }
    return status;
}

/* The load is spread over all endpoints, so those that do not serve are left out. If none serves,
 * only the witnesses are: the fault of the others is reported when the connections are opened. */
static int keep_serving(struct tn__tool *tool)
{
    bool serves[TN_CALL_ENDPOINTS_MAX] = {0};
    bool has_server = false;
    tn_time end = tn__clock_now() + tool->caller.timeout;
    for (uint32_t i = 0; i < tool->caller.nodes_count; i++) {
        tn_time deadline = tn__http_share(end, tool->caller.nodes_count - i);
        serves[i] = tn__call_probe(&tool->caller.nodes[i], deadline) == TN_ANSWER_FINAL;
        has_server = has_server || serves[i];
        tn__http_disconnect(&tool->caller.nodes[i]);
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < tool->caller.nodes_count; i++) {
        struct tn__http *node = &tool->caller.nodes[i];
        if (serves[i] || (!has_server && !node->is_witness)) {
            memmove(&tool->caller.nodes[kept++], node, sizeof(*node));
            continue;
        }
        if (!node->is_witness) {
            tn__cmd_print(stderr, "tenure: an endpoint gets no load: %s\n", node->why);
        }
        tn__http_close(node);
    }
    tool->caller.nodes_count = kept;
    tool->caller.current = 0;
    return kept > 0
               ? TN_CMD_DONE
               : tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", tool->caller.nodes[0].why);
}

static int run_bench(struct tn__tool *tool)
{
    enum operation operation = 0;
    while (operation < UNLOCK &&
           strcmp(tool->options.arguments[0], operations[operation].name) != 0) {
        operation++;
    }
    if (operation == UNLOCK) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage", "write: tenure bench %s",
                             tool->options.command->arguments);
    }
    const struct tn__flags *options = &tool->options;
    uint32_t clients_count = (uint32_t)tn__flag_number(options, "clients");
    uint32_t connections_count = (uint32_t)tn__flag_number(options, "connections");
    size_t value_bytes = (size_t)tn__flag_number(options, "value-size");
    char *value = malloc(value_bytes + 1);
    if (connections_count == 0 || connections_count > clients_count) {
        connections_count = clients_count;
    }
    struct bench bench = {
        .tool = tool,
        .connections = calloc(connections_count, sizeof(struct connection)),
        .connections_count = connections_count,
        .clients = calloc(clients_count, sizeof(struct client)),
        .clients_count = clients_count,
        .watches = calloc(tool->caller.nodes_count, sizeof(struct watch)),
        .watchers_count = operation == WATCH ? (uint32_t)tn__flag_number(options, "watchers") : 0,
        .key_bytes = (size_t)tn__flag_number(options, "key-size"),
        .value = {(const uint8_t *)value, value_bytes},
        .epoll = epoll_create1(EPOLL_CLOEXEC),
    };
    tn_assert(value != NULL && bench.connections != NULL && bench.clients != NULL &&
              bench.watches != NULL);
    memset(value, 'x', value_bytes);
    if ((operation == KEEP_ALIVE || operation == LOCK) && !grant_leases(&bench)) {
        close_all(&bench);
        return TN_CMD_FAILED;
    }
    tn__thread_hurry(); /* else the clients' own waits for a processor would count */
    if (!open_clients(&bench) || !open_watches(&bench)) {
        close_all(&bench);
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreachable", "%s", bench.why);
    }
    int status = measure(&bench, operation);
    close_all(&bench);
    (void)tn__tool_bench_clear(tool); /* it complains by itself */
    return status;
}

int tn__tool_bench(struct tn__tool *tool)
{
    bool is_kubernetes = strcmp(tool->options.arguments[0], "kubernetes") == 0;
    int status = keep_serving(tool);
    return status != TN_CMD_DONE ? status
           : is_kubernetes       ? tn__tool_bench_kubernetes(tool)
                                 : run_bench(tool);
}
