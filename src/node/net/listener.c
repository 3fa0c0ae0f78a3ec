/* Listening on libuv. See listener.h. */
#define _GNU_SOURCE
#include "node/net/listener.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "node/net/ports.h"

/* Connections that the kernel keeps for us; beyond it, it lets the dialling side try again, after a
 * second. So there is room for a flood, and for a member among it. */
#define BACKLOG 1024

/* Until a connection is discarded for which there was no memory. */
#define DISCARD_AGAIN_MS 10

/* One socket. The caller has the first of the list. */
struct tn__listener {
    struct tn__listener *next;
    uv_tcp_t tcp;
    uv_timer_t again; /* a connection is to be offered once more */
    bool waits;
    uint32_t handles_open;
    struct tn__net *net;
    tn__listener_accept accept;
    void *owner;
    struct tn__port port;
    int file;      /* the socket, which `tcp` closes */
    bool has_twin; /* the address also stands for one of the other family */
    enum tn__scheme scheme;
};

static int refuse(int error, const char *address, const char *cause, char *why, size_t why_size)
{
    if (why != NULL && why_size > 0) {
        snprintf(why, why_size, "cannot listen on %.80s: %s", address, cause);
    }
    return error;
}

static void on_discarded(uv_handle_t *handle)
{
    free(handle);
}

/* Accept a connection and close it. If it stayed in the queue, it would block the ones behind it.
 * If it was accepted before, uv_accept() finds none, and only the empty handle is closed. Without
 * memory it is tried again: libuv accepts nothing until this connection is taken. */
static void discard(uv_timer_t *again)
{
    struct tn__listener *listener = again->data;
    uv_tcp_t *taken = malloc(sizeof(*taken));
    if (taken == NULL || uv_tcp_init(listener->net->loop, taken) != 0) {
        free(taken);
        uv_timer_start(again, discard, DISCARD_AGAIN_MS, 0);
        return;
    }
    (void)uv_accept((uv_stream_t *)&listener->tcp, (uv_stream_t *)taken);
    uv_close((uv_handle_t *)taken, on_discarded);
}

static void offer(struct tn__listener *listener);

static void on_again(uv_timer_t *timer)
{
    offer(timer->data);
}

/* While a connection is not taken, libuv accepts no other one. */
static void offer(struct tn__listener *listener)
{
    uv_stream_t *listening = (uv_stream_t *)&listener->tcp;
    listener->waits = false;
    listener->accept(listener->owner, listener->net, listening);
    if (listener->waits) {
        uv_timer_start(&listener->again, on_again, 1, 0);
    } else {
        discard(&listener->again);
    }
}

/* All addresses are marked, as the caller does not know which one has the connection. Each address
 * clears its mark when it offers a connection. */
void tn__listener_wait(struct tn__listener *listener)
{
    for (; listener != NULL; listener = listener->next) {
        listener->waits = true;
    }
}

enum tn__scheme tn__listener_scheme(const uv_stream_t *listening)
{
    const struct tn__listener *listener = listening->data;
    return listener->scheme;
}

static void on_connection(uv_stream_t *listening, int status)
{
    struct tn__listener *listener = listening->data;
    if (status == 0 && listener->owner != NULL) {
        offer(listener);
    }
}

static int resolve(const char *text, struct sockaddr_storage *found, char *why, size_t why_size)
{
    if (tn__address_is_unix(text)) {
        return tn__address_parse_unix((struct sockaddr_un *)found, text, why, why_size);
    }
    struct tn__address address;
    int error = tn__address_parse(&address, text, why, why_size);
    if (error != 0) {
        return error;
    }
    struct addrinfo hints;
    memset(&hints, 0, sizeof(hints));
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
    struct addrinfo *list = NULL;
    int status = getaddrinfo(address.host, address.port, &hints, &list);
    if (status != 0 || list == NULL || list->ai_addrlen > sizeof(*found)) {
        return refuse(TN_ERROR_NO_ADDRESS, text,
                      status != 0 ? gai_strerror(status) : "the host has no address", why,
                      why_size);
    }
    memcpy(found, list->ai_addr, list->ai_addrlen);
    freeaddrinfo(list);
    return 0;
}

static void on_closed(uv_handle_t *handle)
{
    struct tn__listener *listener = handle->data;
    listener->handles_open -= 1;
    if (listener->handles_open == 0) {
        free(listener);
    }
}

static void close_handles(struct tn__listener *listener)
{
    uv_close((uv_handle_t *)&listener->tcp, on_closed);
    uv_close((uv_handle_t *)&listener->again, on_closed);
}

/* Listen on one socket, as `wanted` describes it. libuv serves a unix socket as it serves TCP: the
 * options of TCP fail, which has no effect. Errors: libuv's. */
static int open_socket(struct tn__listener **listener, const struct tn__listener *wanted)
{
    struct tn__net *net = wanted->net;
    struct tn__listener *made = malloc(sizeof(*made));
    if (made == NULL) {
        return UV_ENOMEM;
    }
    *made = *wanted;
    if (uv_tcp_init(net->loop, &made->tcp) != 0) {
        free(made);
        return UV_ENOMEM;
    }
    int status = uv_timer_init(net->loop, &made->again); /* it only fills in the handle */
    tn_assert(status == 0);
    made->tcp.data = made;
    made->again.data = made;
    made->handles_open = 2;
    made->file = tn__port_open(net->ports, &made->port);
    status = made->file < 0 ? made->file : uv_tcp_open(&made->tcp, made->file);
    bool is_taken = status == 0;
    status = is_taken ? uv_listen((uv_stream_t *)&made->tcp, BACKLOG, on_connection) : status;
    if (status == 0 && net->on_listen != NULL && net->on_listen(made->file) != 0) {
        status = UV_ENOMEM;
    }
    if (status == 0) {
        *listener = made;
        return 0;
    }
    if (made->file >= 0) {
        tn__port_leave(NULL, &made->port, made->file);
    }
    if (made->file >= 0 && !is_taken) {
        close(made->file);
    }
    close_handles(made);
    return status;
}

static int refuse_socket(int status, const char *text, char *why, size_t why_size)
{
    if (status == UV_EADDRNOTAVAIL) {
        return refuse(TN_ERROR_NO_ADDRESS, text, "this machine does not have the address", why,
                      why_size);
    }
    const char *used = tn__address_is_unix(text)
                           ? "another program listens there, or the file is not a socket; "
                             "choose another file"
                           : "another program uses the port; stop it, or choose another port";
    return refuse(tn__net_error(status), text, status == UV_EADDRINUSE ? used : uv_strerror(status),
                  why, why_size);
}

/* ---- Both families --------------------------------------------------------------------------- */

/* 0 for a unix socket. */
static uint16_t port_of(const struct sockaddr_storage *address)
{
    return address->ss_family == AF_INET6 ? ntohs(((const struct sockaddr_in6 *)address)->sin6_port)
           : address->ss_family == AF_INET ? ntohs(((const struct sockaddr_in *)address)->sin_port)
                                           : 0;
}

static uint16_t bound_port(const struct tn__listener *listener)
{
    struct sockaddr_storage bound = {0};
    int length = sizeof(bound);
    return uv_tcp_getsockname(&listener->tcp, (struct sockaddr *)&bound, &length) == 0
               ? port_of(&bound)
               : 0;
}

/* Does it stand for all addresses of its family? */
static bool is_any(const struct sockaddr_storage *address)
{
    return address->ss_family == AF_INET6
               ? IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)address)->sin6_addr)
               : address->ss_family == AF_INET &&
                     ((const struct sockaddr_in *)address)->sin_addr.s_addr == htonl(INADDR_ANY);
}

/* Turn "all addresses", or a loopback address, into the same of the other family. */
static void change_family(struct tn__port *port, uint16_t number)
{
    struct sockaddr_storage *address = &port->address;
    bool any = is_any(address);
    bool was_ipv6 = address->ss_family == AF_INET6;
    memset(address, 0, sizeof(*address));
    int status =
        was_ipv6 ? uv_ip4_addr(any ? "0.0.0.0" : "127.0.0.1", number, (struct sockaddr_in *)address)
                 : uv_ip6_addr(any ? "::" : "::1", number, (struct sockaddr_in6 *)address);
    tn_assert(status == 0);
    port->is_ipv6_only = !was_ipv6;
}

/* Is a socket of the list in the way of this address? */
static bool overlaps(const struct tn__listener *list, const struct sockaddr_storage *address)
{
    for (; list != NULL; list = list->next) {
        const struct sockaddr_storage *own = &list->port.address;
        if (own->ss_family == address->ss_family && port_of(own) == port_of(address) &&
            (is_any(own) || is_any(address) || memcmp(own, address, sizeof(*own)) == 0)) {
            return true;
        }
    }
    return false;
}

/* Add the other family of `named` at the end of `list`, if this machine has that family. If any
 * port would do and the chosen one is used there, one family must do. */
static int open_twin(struct tn__listener *list, const struct tn__listener *named, char *why,
                     size_t why_size)
{
    struct tn__listener wanted = *named;
    wanted.next = NULL;
    wanted.has_twin = false;
    change_family(&wanted.port, bound_port(named));
    if (overlaps(list, &wanted.port.address)) {
        return 0;
    }
    while (list->next != NULL) {
        list = list->next;
    }
    int status = open_socket(&list->next, &wanted);
    if (status == 0 || status == UV_EAFNOSUPPORT || status == UV_EADDRNOTAVAIL ||
        (status == UV_EADDRINUSE && port_of(&named->port.address) == 0)) {
        return 0;
    }
    char text[TN_ADDRESS_BYTES_MAX + 1];
    tn__address_print((const struct sockaddr *)&wanted.port.address, text, sizeof(text));
    return refuse_socket(status, text, why, why_size);
}

/* ---- Opening and closing --------------------------------------------------------------------- */

static int open_one(struct tn__listener **listener, struct tn__net *net, const char *text,
                    tn__listener_accept accept, void *owner, char *why, size_t why_size)
{
    struct tn__listener wanted = {
        .net = net, .accept = accept, .owner = owner, .port.service = (uintptr_t)accept};
    struct sockaddr_storage *address = &wanted.port.address;
    wanted.scheme = tn__address_scheme(text);
    text = tn__address_cut_scheme(text);
    int error = resolve(text, address, why, why_size);
    if (error != 0) {
        return error;
    }
    /* A socket for all addresses of IPv6 has those of IPv4, too. */
    wanted.has_twin =
        is_any(address) ? address->ss_family == AF_INET : strncmp(text, "localhost:", 10) == 0;
    int status = open_socket(listener, &wanted);
    if (status == UV_EADDRINUSE && tn__ports_close_service(net->ports, wanted.port.service)) {
        status = open_socket(listener, &wanted); /* the former listener had another address */
    }
    if (status == UV_EAFNOSUPPORT && is_any(address) && address->ss_family == AF_INET6) {
        change_family(&wanted.port, port_of(address));
        status = open_socket(listener, &wanted);
    }
    return status == 0 ? 0 : refuse_socket(status, text, why, why_size);
}

/* The twins come last, so that each address that is named gets its own socket. */
int tn__listener_open(struct tn__listener **listener, struct tn__net *net, const char *addresses,
                      tn__listener_accept accept, void *owner, char *why, size_t why_size)
{
    tn_assert(accept != NULL && owner != NULL);
    *listener = NULL;
    struct tn__listener **next = listener;
    const char *at = addresses;
    int error = 0;
    do {
        char one[TN_ADDRESS_BYTES_MAX + 2]; /* a longer one is refused */
        size_t length = strcspn(at, ",");
        snprintf(one, sizeof(one), "%.*s", (int)length, at);
        error = open_one(next, net, one, accept, owner, why, why_size);
        next = error == 0 ? &(*next)->next : next;
        at += length;
    } while (error == 0 && *at++ == ',');
    for (const struct tn__listener *named = *listener; named != NULL && error == 0;
         named = named->next) {
        error = named->has_twin ? open_twin(*listener, named, why, why_size) : 0;
    }
    if (error != 0) {
        tn__listener_close(*listener);
        *listener = NULL;
    }
    return error;
}

uint16_t tn__listener_port(const struct tn__listener *listener)
{
    while (listener != NULL && listener->port.address.ss_family == AF_UNIX) {
        listener = listener->next;
    }
    return listener == NULL ? 0 : bound_port(listener);
}

void tn__listener_close(struct tn__listener *listener)
{
    while (listener != NULL) {
        struct tn__listener *next = listener->next;
        listener->owner = NULL;
        tn__port_leave(listener->net->ports, &listener->port, listener->file);
        close_handles(listener);
        listener = next;
    }
}
