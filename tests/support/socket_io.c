/* See socket_io.h. */
#define _GNU_SOURCE
#include "support/socket_io.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>

bool socket_await(int file, short event)
{
    struct timeval limit;
    socklen_t size = sizeof(limit);
    int option = event == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO;
    if (getsockopt(file, SOL_SOCKET, option, &limit, &size) != 0) {
        return false;
    }
    int limit_ms = (int)(limit.tv_sec * 1000 + limit.tv_usec / 1000);
    struct pollfd wanted = {.fd = file, .events = event};
    int ready = poll(&wanted, 1, limit_ms > 0 ? limit_ms : -1);
    if (ready == 0) {
        errno = EAGAIN;
    }
    return ready > 0;
}

ssize_t socket_receive(int file, void *bytes, size_t count)
{
    return socket_await(file, POLLIN) ? recv(file, bytes, count, MSG_DONTWAIT) : -1;
}

ssize_t socket_receive_all(int file, void *bytes, size_t count)
{
    size_t done = 0;
    while (done < count) {
        ssize_t part = socket_receive(file, (char *)bytes + done, count - done);
        if (part <= 0) {
            return done > 0 ? (ssize_t)done : part;
        }
        done += (size_t)part;
    }
    return (ssize_t)done;
}

ssize_t socket_send(int file, const void *bytes, size_t count)
{
    size_t done = 0;
    while (done < count) {
        ssize_t part =
            send(file, (const char *)bytes + done, count - done, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (part >= 0) {
            done += (size_t)part;
        } else if (errno != EAGAIN || !socket_await(file, POLLOUT)) {
            return done > 0 ? (ssize_t)done : -1;
        }
    }
    return (ssize_t)done;
}
