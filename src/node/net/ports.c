/* Sockets that listen: see ports.h. */
#define _GNU_SOURCE
#include "node/net/ports.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

struct tn__kept_port {
    struct tn__kept_port *next;
    struct tn__port port;
    int file;
};

static void remove_file(const struct tn__port *port)
{
    if (port->address.ss_family == AF_UNIX) {
        (void)unlink(((const struct sockaddr_un *)&port->address)->sun_path);
    }
}

/* Is this a stale unix socket file, on which nothing listens? */
static bool is_stale_socket(const struct sockaddr_un *address)
{
    struct stat status;
    int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    bool left = probe >= 0 && lstat(address->sun_path, &status) == 0 && S_ISSOCK(status.st_mode) &&
                connect(probe, (const struct sockaddr *)address, sizeof(*address)) != 0 &&
                errno == ECONNREFUSED;
    if (probe >= 0) {
        close(probe);
    }
    return left;
}

static bool set_option(int file, int level, int name, int value)
{
    return setsockopt(file, level, name, &value, sizeof(value)) == 0;
}

static int bind_new(const struct tn__port *port)
{
    int family = port->address.ss_family;
    socklen_t length = family == AF_UNIX    ? sizeof(struct sockaddr_un)
                       : family == AF_INET6 ? sizeof(struct sockaddr_in6)
                                            : sizeof(struct sockaddr_in);
    if (family == AF_UNIX && is_stale_socket((const struct sockaddr_un *)&port->address)) {
        remove_file(port);
    }
    int file = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (file < 0) {
        return -errno;
    }
    if ((family == AF_UNIX || set_option(file, SOL_SOCKET, SO_REUSEADDR, 1)) &&
        (family != AF_INET6 || set_option(file, IPPROTO_IPV6, IPV6_V6ONLY, port->is_ipv6_only)) &&
        bind(file, (const struct sockaddr *)&port->address, length) == 0) {
        return file;
    }
    int error = -errno;
    close(file);
    return error;
}

/* Remove an entry from the list of listening sockets that are kept open. Returns its socket. */
static int take(struct tn__kept_port **place)
{
    struct tn__kept_port *kept = *place;
    int file = kept->file;
    *place = kept->next;
    free(kept);
    return file;
}

int tn__port_open(struct tn__ports *ports, const struct tn__port *port)
{
    if (ports == NULL) {
        return bind_new(port);
    }
    for (struct tn__kept_port **place = &ports->first; *place != NULL; place = &(*place)->next) {
        const struct tn__port *kept = &(*place)->port;
        if (kept->service == port->service && kept->is_ipv6_only == port->is_ipv6_only &&
            memcmp(&kept->address, &port->address, sizeof(port->address)) == 0) {
            return take(place);
        }
    }
    return bind_new(port);
}

void tn__port_leave(struct tn__ports *ports, const struct tn__port *port, int file)
{
    struct tn__kept_port *kept = ports != NULL ? malloc(sizeof(*kept)) : NULL;
    int duplicate = kept != NULL ? fcntl(file, F_DUPFD_CLOEXEC, 0) : -1;
    if (duplicate < 0) {
        free(kept);
        /* Unlink a unix socket's path before the caller closes the socket. Afterwards the path may
         * belong to another process. */
        remove_file(port);
        return;
    }
    *kept = (struct tn__kept_port){.next = ports->first, .port = *port, .file = duplicate};
    ports->first = kept;
}

bool tn__ports_close_service(struct tn__ports *ports, uintptr_t service)
{
    bool is_found = false;
    if (ports == NULL) {
        return false;
    }
    for (struct tn__kept_port **place = &ports->first; *place != NULL;) {
        if ((*place)->port.service == service) {
            remove_file(&(*place)->port);
            close(take(place));
            is_found = true;
        } else {
            place = &(*place)->next;
        }
    }
    return is_found;
}

void tn__ports_close(struct tn__ports *ports)
{
    while (ports->first != NULL) {
        tn__ports_close_service(ports, ports->first->port.service);
    }
}
