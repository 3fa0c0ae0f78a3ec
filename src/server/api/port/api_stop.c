/* See api_stop.h. */
#define _GNU_SOURCE
#include "server/api/port/api_stop.h"

#include "common/base/numbers.h"
#include "server/http/linger.h"
#include "common/os/clock.h"

#define STOPPING_MESSAGE "this node is stopping: ask another one"

void tn__api_finish(const struct tn__api *api)
{
    for (uint32_t i = 0; i < api->slots_count; i++) {
        if (api->connections[i] != NULL && api->connections[i]->state == TN_API_GRPC) {
            tn__grpc_leave(api->connections[i]);
        }
    }
}

void tn__api_refuse_stopping(struct tn__connection *connection)
{
    tn__api_fail(connection, TN_API_ERROR_STOPPING, json_pack("{s:s}", "cause", "stopping"),
                 STOPPING_MESSAGE);
}

void tn__api_stop_http2(struct tn__connection *connection)
{
    tn__grpc_leave(connection); /* it may have begun after tn__api_finish() */
    tn__grpc_stop(connection);
    connection->state = TN_API_ENDING;
    tn__api_touch(connection);
    tn__api_queue(connection); /* it may be paused */
}

/* Answer what is under way. The connection is then closed, unless its client may send more. */
static void stop_connection(struct tn__connection *connection)
{
    bool is_inner = connection->exchange != NULL;
    if (connection->state == TN_API_WAITING) { /* its request may have had an effect */
        tn__api_fail(connection, TN_API_ERROR_STOPPING, NULL, STOPPING_MESSAGE);
    } else if (connection->state == TN_API_AUTHORIZED ||
               (is_inner && connection->state == TN_API_READING)) {
        tn__api_refuse_stopping(connection);
    } else if (connection->state == TN_API_ETCD) {
        tn__etcd_stop(connection);
        if (connection->calls != NULL) {
            tn__etcd_go_on(connection); /* the last line of a stream */
        }
    } else if (connection->state == TN_API_GRPC) {
        tn__api_stop_http2(connection);
    }
    bool may_send = connection->state == TN_API_READING || connection->grpc != NULL;
    if (!may_send || is_inner || connection->monitors) {
        tn__api_close(connection);
    }
}

void tn__api_stop(struct tn__api *api)
{
    tn__listener_close(api->listener);
    tn__listener_close(api->metrics_listener);
    api->listener = NULL;
    api->metrics_listener = NULL;
    for (uint32_t i = 0; i < api->slots_count; i++) { /* each answer from now on is the last */
        if (api->connections[i] != NULL && api->connections[i]->state != TN_API_READING) {
            api->connections[i]->request.keep_alive = false;
        }
    }
    /* A start may fail before there are peers. Then no client has a lock. */
    if (api->clients != NULL && tn__node_peers_of(api->node) != NULL) {
        tn_node_id successor = tn__node_successor(api->node, api->successor_url);
        tn__lock_service_drain(&api->locks, successor, tn__span_of(api->successor_url),
                               tn__clock_now());
        tn__lock_service_stop(&api->locks, tn__clock_now());
    }
    /* The carriers are last, because they send the answers of others. */
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < api->slots_count; i++) {
            if (api->connections[i] != NULL && (api->connections[i]->grpc != NULL) == round) {
                stop_connection(api->connections[i]);
            }
        }
    }
    api->stopping = true;
    api->stopped_at = tn__clock_now();
}

static tn_time linger_end_of(const struct tn__connection *connection)
{
    bool has_input = connection->grpc == NULL && (connection->request.begun || connection->queued);
    return tn__linger_end(connection->api->stopped_at, connection->used_at, has_input);
}

tn_time tn__api_linger(struct tn__api *api, tn_time now)
{
    tn_time due = TN_TIME_NEVER;
    tn__api_serve_queues(api);
    tn__api_turn_end(api);
    for (uint32_t i = 0; i < api->slots_count; i++) {
        struct tn__connection *connection = api->connections[i];
        if (connection != NULL && now >= linger_end_of(connection)) {
            tn__api_close(connection);
        } else if (connection != NULL) {
            due = tn__smaller(due, linger_end_of(connection));
        }
    }
    tn__api_bury(api);
    return api->queued_count > 0 ? now : due;
}
