/* Applies the backpressure of server/service/etcd_backpressure.h to the windows of HTTP/2. */
#define _GNU_SOURCE
#include "server/api/v3/etcd_grpc.h"

#include <tenure/error.h>

#include "server/service/etcd_backpressure.h"

static struct tn__etcd_client_load load_of(const struct tn__grpc *grpc)
{
    const struct tn__shares *blocks = &grpc->connection->api->blocks;
    return (struct tn__etcd_client_load){
        .held_blocks = tn__shares_held(blocks, grpc->connection->client_key),
        .free_blocks = blocks->places - blocks->used,
        .has_commands = grpc->commands_count > 0,
        .has_turns = grpc->turns.first != NULL || grpc->packed.first != NULL,
        .is_narrow = grpc->is_narrow,
    };
}

/* nghttp2 reopens a window only when half of it is used. So the window is twice the size of the
 * longest message. */
uint32_t tn__grpc_wide_window(const struct tn__grpc *grpc)
{
    return 2 * (grpc->message_bytes_max + TN_GRPC_SPARE_BYTES);
}

bool tn__grpc_may_unpack(const struct tn__grpc *grpc)
{
    struct tn__etcd_client_load load = load_of(grpc);
    return tn__etcd_admits_long(&load);
}

void tn__grpc_set_receiving(struct tn__grpc_call *own, bool is_receiving)
{
    if (is_receiving && own->receiving_at == NULL) {
        own->receiving_at = &own->grpc->receiving;
        own->receiving_next = own->grpc->receiving;
        if (own->receiving_next != NULL) {
            own->receiving_next->receiving_at = &own->receiving_next;
        }
        own->grpc->receiving = own;
    } else if (!is_receiving && own->receiving_at != NULL) {
        *own->receiving_at = own->receiving_next;
        if (own->receiving_next != NULL) {
            own->receiving_next->receiving_at = own->receiving_at;
        }
        own->receiving_at = NULL;
    }
}

/* The oldest call that has received only a part of its next message. NULL: there is none. This
 * function runs after each turn of a connection, so it must not visit the idle calls. */
static const struct tn__grpc_call *oldest_receiving(const struct tn__grpc *grpc)
{
    const struct tn__grpc_call *oldest = NULL;
    for (const struct tn__grpc_call *own = grpc->receiving; own != NULL;
         own = own->receiving_next) {
        bool is_older = oldest == NULL || own->id < oldest->id;
        oldest = is_older && tn__grpc_is_receiving(own) ? own : oldest;
    }
    return oldest;
}

void tn__grpc_adjust_windows(struct tn__grpc *grpc)
{
    const struct tn__connection *connection = grpc->connection;
    int32_t wide = (int32_t)tn__grpc_wide_window(grpc);
    struct tn__etcd_client_load load = load_of(grpc);
    const struct tn__grpc_call *oldest = tn__etcd_holds_much(&load) ? oldest_receiving(grpc) : NULL;
    enum tn__etcd_windows windows = tn__etcd_windows(&load, oldest != NULL);
    bool is_narrow = windows != TN_ETCD_WINDOWS_WIDE;
    int error = 0;
    if (is_narrow != grpc->is_narrow) {
        const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                               is_narrow ? TN_GRPC_SHORT_BYTES : (uint32_t)wide};
        grpc->is_narrow = is_narrow;
        error = nghttp2_submit_settings(grpc->session, NGHTTP2_FLAG_NONE, &window, 1);
    }
    if (error == 0 && oldest != NULL && windows == TN_ETCD_WINDOWS_OLDEST_WIDE &&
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
    struct tn__etcd_client_load load = load_of(grpc);
    grpc->is_held_back = !tn__etcd_reads_connection(&load);
    return !grpc->is_held_back;
}
