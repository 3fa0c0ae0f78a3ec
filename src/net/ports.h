/*
 * Listening sockets: binds them, and keeps them open between one listener and the next.
 *
 * While a node starts, it closes its listeners and creates new ones: after each round of join
 * requests, and on another event loop when it begins to serve. tenured also retries the whole
 * startup. In between, struct tn__ports keeps the sockets open, so that a connection waits in the
 * kernel's backlog and is not refused.
 *
 *     bound ---> a listener's ---> closed
 *                  |      ^          ^
 *                  v      |          |
 *                  kept in tn__ports -+
 *
 * One thread uses a struct tn__ports: the one that opens the node.
 */
#ifndef TN_NET_PORTS_H
#define TN_NET_PORTS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

/* Identifies a listening socket. Two sockets with port 0 may have the same address. */
struct tn__port {
    struct sockaddr_storage address; /* unused bytes are zero */
    bool is_ipv6_only;
    uintptr_t service; /* tag that a listener shares with its successors */
};

/* Zeroed, it is empty. */
struct tn__ports {
    struct tn__kept_port *first;
};

/*
 * Return the socket that `ports` keeps for this port, or else bind a new one. A stale unix socket
 * file of an earlier process is replaced. `ports` may be NULL. Negative: -errno.
 */
int tn__port_open(struct tn__ports *ports, const struct tn__port *port);

/* The caller is about to close `file`. Keep a duplicate. If `ports` is NULL or that fails, remove
 * the file of a unix socket instead. */
void tn__port_leave(struct tn__ports *ports, const struct tn__port *port, int file);

/* Close the kept sockets of one service. False: there were none. `ports` may be NULL. */
bool tn__ports_close_service(struct tn__ports *ports, uintptr_t service);

/* Close all sockets that are kept. */
void tn__ports_close(struct tn__ports *ports);

#endif
