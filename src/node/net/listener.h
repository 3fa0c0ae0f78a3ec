/* Listening: some addresses, one callback for each connection that waits to be taken. */
#ifndef TN_NET_LISTENER_H
#define TN_NET_LISTENER_H

#include "node/net/stream.h"

struct tn__listener;

/* A connection waits. Take it with tn__stream_accept(net, options, listening) inside the callback;
 * what is not taken is closed right after it, unless the callback called tn__listener_wait(). */
typedef void (*tn__listener_accept)(void *owner, struct tn__net *net, uv_stream_t *listening);

/* Bind and listen at an address, or at several with commas. A host name is resolved here, which may
 * block. "localhost", 0.0.0.0 and [::] have IPv4 and IPv6, if this machine has both. "unix://PATH"
 * makes the file of a unix socket. A file that a former process has left there is replaced. `why`
 * names the address and the cause. Errors: TN_ERROR_INVALID (the text), TN_ERROR_ADDRESS_IN_USE,
 * TN_ERROR_NO_ADDRESS (the host can't be resolved, or this machine lacks the address: both may
 * change), TN_ERROR_IO, TN_ERROR_NO_MEMORY. */
int tn__listener_open(struct tn__listener **listener, struct tn__net *net, const char *addresses,
                      tn__listener_accept accept, void *owner, char *why, size_t why_size);

/* Inside the callback: how the address of this socket begins. That decides about TLS. */
enum tn__scheme tn__listener_scheme(const uv_stream_t *listening);

/* Inside the callback: there is no place for this connection yet. It is offered again after a
 * millisecond, and those behind it wait in the kernel. */
void tn__listener_wait(struct tn__listener *listener);

/* The port listened on, at the first address that has one; also when the address said 0. 0: all are
 * unix sockets. */
uint16_t tn__listener_port(const struct tn__listener *listener);

/* Stop listening, and remove the files of unix sockets; no callback follows. The memory is freed by
 * the loop. NULL is allowed. While net->ports is set, the sockets stay open there, for the next
 * listener with the same `accept`. */
void tn__listener_close(struct tn__listener *listener);

#endif
