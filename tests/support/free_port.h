/* Ports for the listeners of tests and benchmarks. */
#ifndef TN_SUPPORT_FREE_PORT_H
#define TN_SUPPORT_FREE_PORT_H

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Ports below those that Linux gives to outgoing connections. So no connection takes a port between
 * this call and the moment when the caller listens. tests/cluster/support/cluster.py does the
 * same. */
#define TN_PORTS_FIRST 10000U
#define TN_PORTS_OF_PROCESS 32U
#define TN_PORTS_PROCESSES 700U

/* A range belongs to the process that has a socket with its name. The name is abstract, so it is
 * free again when that process ends, and holds in the same network namespace as the ports. */
static inline bool claim_ports(uint32_t first)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int length = snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "tenure-ports-%u",
                          (unsigned)first);
    socklen_t size = (socklen_t)(sizeof(address.sun_family) + 1 + (size_t)length);
    int file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (bind(file, (const struct sockaddr *)&address, size) == 0) {
        return true;
    }
    close(file);
    return false;
}

/* A port of 127.0.0.1 that no program uses. Each process has a range of its own, so two tests that
 * run at the same time do not get the same one. 0: none is free. */
static inline uint16_t free_port(void)
{
    static uint32_t taken;
    static uint32_t first;
    static pid_t owner;
    first = owner == getpid() ? first : 0; /* a child needs a range of its own */
    owner = getpid();
    for (uint32_t i = 0; i < TN_PORTS_PROCESSES && first == 0; i++) {
        uint32_t range = ((uint32_t)owner + i) % TN_PORTS_PROCESSES;
        uint32_t port = TN_PORTS_FIRST + range * TN_PORTS_OF_PROCESS;
        first = claim_ports(port) ? port : 0;
    }
    for (uint32_t i = 0; i < TN_PORTS_OF_PROCESS && first != 0; i++) {
        uint16_t port = (uint16_t)(first + taken++ % TN_PORTS_OF_PROCESS);
        struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        int file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        /* Connections that have ended there do not matter to a listener. */
        setsockopt(file, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        int error = bind(file, (const struct sockaddr *)&address, sizeof(address));
        close(file);
        if (error == 0) {
            return port;
        }
    }
    return 0;
}

#endif
