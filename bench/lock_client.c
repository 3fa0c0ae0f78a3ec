/* The connection of a client of a lock service: see lock_client.h. */
#define _GNU_SOURCE
#include "lock_client.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

void lock_fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    exit(1);
}

void lock_client_connect(struct lock_client *client, uint16_t port)
{
    const struct sockaddr_in server = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int on = 1;
    client->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (client->socket < 0 ||
        setsockopt(client->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0 ||
        connect(client->socket, (const struct sockaddr *)&server, sizeof(server)) != 0) {
        lock_fail("no connection to port %u: %s", port, strerror(errno));
    }
}

void lock_client_send(const struct lock_client *client, const void *bytes, size_t length)
{
    if (send(client->socket, bytes, length, MSG_NOSIGNAL) != (ssize_t)length) {
        lock_fail("a request was not sent: %s", strerror(errno));
    }
}

bool lock_client_begin(struct lock_client *client, enum lock_operation operation)
{
    client->operation = operation;
    client->step = 0;
    if (!client->recipe->begin(client)) {
        client->operation = LOCK_IDLE;
    }
    return client->operation != LOCK_IDLE;
}

enum lock_operation lock_client_read(struct lock_client *client)
{
    size_t capacity = sizeof(client->input) - 1 - client->input_length;
    if (capacity == 0) {
        lock_fail("a message of the server is longer than %zu bytes", client->input_length);
    }
    ssize_t received = recv(client->socket, client->input + client->input_length, capacity, 0);
    if (received <= 0) {
        lock_fail("the connection has ended: %s", received < 0 ? strerror(errno) : "closed");
    }
    client->input_length += (size_t)received;
    client->input[client->input_length] = '\0';
    while (client->input_length > 0) {
        size_t length = client->recipe->message_bytes(client->input, client->input_length);
        if (length == 0 || length > client->input_length) {
            break;
        }
        enum lock_operation operation = client->operation;
        if (operation == LOCK_IDLE) {
            lock_fail("the server has sent a message without a request");
        }
        bool is_complete = client->recipe->receive(client, client->input, length);
        client->input_length -= length;
        memmove(client->input, client->input + length, client->input_length + 1);
        if (is_complete) {
            client->operation = LOCK_IDLE;
            return operation;
        }
    }
    return LOCK_IDLE;
}
