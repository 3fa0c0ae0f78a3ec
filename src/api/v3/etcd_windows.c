/* Backpressure on a gRPC client, by how much of its share of memory it holds.
 *
 *   a quarter   the windows of its streams become narrow, until it holds less than an eighth. Short
 *               messages still pass. Of the long ones, only the oldest gets a wide window
 *   half        none gets a wide window while a command or a read of the connection waits
 *   two thirds  its connections are not read while their calls wait. That takes several
 *               connections, or thousands of calls
 *
 * A client's share is half of the memory that the other clients leave (base/shares.h). */
#define _GNU_SOURCE
#include "api/v3/etcd_grpc.h"

#include <tenure/error.h>

/* Renewals and other short messages fit. */
#define NARROW_WINDOW_BYTES 1024U

/* Does the client hold at least `part` of `whole` parts of its share? */
static bool holds(const struct tn__connection *connection, uint32_t part, uint32_t whole)
{
    const struct tn__shares *blocks = &connection->api->blocks;
    return (2 * whole - part) * tn__shares_held(blocks, connection->client_key) >=
           part * (blocks->places - blocks->used);
}

/* nghttp2 opens the window again when half of it was used. Even then the longest message fits. */
uint32_t tn__grpc_wide_window(const struct tn__grpc *grpc)
{
    return 2 * (grpc->message_bytes_max + TN_GRPC_SPARE_BYTES);
}

/* The oldest call that has received only a part of its next message. NULL: there is none. */
static const struct tn__grpc_call *oldest_receiving(const struct tn__grpc *grpc)
{
    const struct tn__grpc_call *oldest = NULL;
    for (const struct tn__etcd_port_call *port = grpc->connection->calls; port != NULL;
         port = port->next) { /* the newest is first */
        const struct tn__grpc_call *own = (const void *)port;
        oldest = port->call.form->is_grpc && tn__grpc_is_receiving(own) ? own : oldest;
    }
    return oldest;
}

void tn__grpc_adjust_windows(struct tn__grpc *grpc)
{
    const struct tn__connection *connection = grpc->connection;
    int32_t wide = (int32_t)tn__grpc_wide_window(grpc);
    bool holds_much = holds(connection, 1, grpc->is_narrow ? 8 : 4);
    const struct tn__grpc_call *oldest = holds_much ? oldest_receiving(grpc) : NULL;
    /* Without such calls, waiting would free no memory. */
    bool is_narrow = holds_much && (grpc->commands_count > 0 || oldest != NULL);
    int error = 0;
    if (is_narrow != grpc->is_narrow) {
        const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                               is_narrow ? NARROW_WINDOW_BYTES : (uint32_t)wide};
        grpc->is_narrow = is_narrow;
        error = nghttp2_submit_settings(grpc->session, NGHTTP2_FLAG_NONE, &window, 1);
    }
    if (error == 0 && oldest != NULL && (grpc->commands_count == 0 || !holds(connection, 1, 2)) &&
        nghttp2_session_get_stream_effective_local_window_size(grpc->session, oldest->id) < wide) {
        error = nghttp2_session_set_local_window_size(grpc->session, NGHTTP2_FLAG_NONE, oldest->id,
                                                      wide);
    }
    if (error != 0) {
        tn__stream_cut(connection->stream, TN_ERROR_NO_MEMORY, "no memory for flow control");
    }
}

bool tn__grpc_takes_more(struct tn__connection *connection)
{
    struct tn__grpc *grpc = connection->grpc;
    grpc->is_held_back =
        (grpc->commands_count > 0 || grpc->first != NULL) && holds(connection, 2, 3);
    return !grpc->is_held_back;
}
