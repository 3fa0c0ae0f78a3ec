/* The stop of the client port, in the phases of node/runtime/node_stop.h.
 *
 *   finishing   HTTP/2 connections get GOAWAY, and the service refuses new writes. The listener
 *               stays open, and requests about locks are served.
 *   stopping    The listeners close, the locks move, and each request under way gets its answer.
 *   lingering   Only connections that were just used are left (server/http/linger.h). On HTTP/1 the
 *               next request is refused with the cause "stopping", and is the last one. On HTTP/2
 *               the input is discarded, so that no reset destroys the GOAWAY and the last answers.
 *
 * While connections linger, the node has no groups and no peers. So no request is served. */
#ifndef TN_API_API_STOP_H
#define TN_API_API_STOP_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "server/api/port/api.h"

/* Tell each client of HTTP/2 to send its new requests to another member. */
void tn__api_finish(const struct tn__api *api);

void tn__api_stop(struct tn__api *api);

/* End the calls of a connection in the state GRPC, and accept no others. */
void tn__api_stop_http2(struct tn__connection *connection);

/* Refuse the requests that have come, and close the connections whose time is over at `now`.
 * Returns when to call this again; TN_TIME_NEVER: no connection is left. */
tn_time tn__api_linger(struct tn__api *api, tn_time now);

/* Answer a request that had no effect. */
void tn__api_refuse_stopping(struct tn__connection *connection);

#endif
