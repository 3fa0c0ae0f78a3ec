/* See address.h. */
#define _GNU_SOURCE
#include "common/net/address.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <tenure/error.h>

#include "common/base/assert.h"

int tn__address_parse_unix(struct sockaddr_un *address, const char *text, char *why,
                           size_t why_size)
{
    tn_assert(tn__address_is_unix(text));
    memset(address, 0, sizeof(*address));
    address->sun_family = AF_UNIX;
    const char *path = strstr(text, "://") + 3;
    size_t length = strlen(path);
    if (length == 0 || length >= sizeof(address->sun_path)) {
        if (why != NULL && why_size > 0) {
            snprintf(why, why_size,
                     "address \"%.80s\": write unix://PATH, where PATH is a file name of 1 to %zu "
                     "bytes",
                     text, sizeof(address->sun_path) - 1);
        }
        return TN_ERROR_INVALID;
    }
    memcpy(address->sun_path, path, length);
    return 0;
}

bool tn__address_is_wildcard(const char *host)
{
    struct in_addr four;
    struct in6_addr six;
    if (inet_pton(AF_INET, host, &four) == 1) {
        return four.s_addr == htonl(INADDR_ANY);
    }
    return inet_pton(AF_INET6, host, &six) == 1 && IN6_IS_ADDR_UNSPECIFIED(&six);
}

bool tn__address_parse_ipv6(const char *host, struct in6_addr *address)
{
    char digits[INET6_ADDRSTRLEN + 1];
    snprintf(digits, sizeof(digits), "%.*s", (int)strcspn(host, "%"), host);
    return inet_pton(AF_INET6, digits, address) == 1;
}

bool tn__address_is_numeric(const struct tn__address *address)
{
    struct in_addr four;
    struct in6_addr six;
    return inet_pton(AF_INET, address->host, &four) == 1 ||
           tn__address_parse_ipv6(address->host, &six);
}

bool tn__address_is_loopback(const struct tn__address *address)
{
    struct in_addr four;
    struct in6_addr six;
    if (inet_pton(AF_INET, address->host, &four) == 1) {
        return (ntohl(four.s_addr) >> 24) == 127;
    }
    if (inet_pton(AF_INET6, address->host, &six) == 1) {
        return IN6_IS_ADDR_LOOPBACK(&six);
    }
    return strcmp(address->host, "localhost") == 0;
}

void tn__address_print(const struct sockaddr *socket_address, char *text, size_t text_size)
{
    tn_assert(text_size > 0);
    char host[INET6_ADDRSTRLEN] = "";
    if (socket_address->sa_family == AF_INET) {
        const struct sockaddr_in *four = (const struct sockaddr_in *)(const void *)socket_address;
        inet_ntop(AF_INET, &four->sin_addr, host, sizeof(host));
        snprintf(text, text_size, "%s:%u", host, (unsigned)ntohs(four->sin_port));
    } else if (socket_address->sa_family == AF_INET6) {
        const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)(const void *)socket_address;
        bool mapped = IN6_IS_ADDR_V4MAPPED(&six->sin6_addr);
        if (mapped) {
            inet_ntop(AF_INET, &six->sin6_addr.s6_addr[12], host, sizeof(host));
        } else {
            inet_ntop(AF_INET6, &six->sin6_addr, host, sizeof(host));
        }
        snprintf(text, text_size, mapped ? "%s:%u" : "[%s]:%u", host,
                 (unsigned)ntohs(six->sin6_port));
    } else {
        snprintf(text, text_size, "%s", socket_address->sa_family == AF_UNIX ? "unix" : "unknown");
    }
}

void tn__address_client(const char *address, char *client, size_t client_size)
{
    struct tn__address parsed;
    struct in6_addr six;
    if (tn__address_parse(&parsed, address, NULL, 0) != 0) {
        snprintf(client, client_size, "%s", address);
        return;
    }
    if (inet_pton(AF_INET6, parsed.host, &six) != 1) {
        snprintf(client, client_size, "%s", parsed.host);
        return;
    }
    char text[INET6_ADDRSTRLEN];
    if (IN6_IS_ADDR_V4MAPPED(&six)) { /* an IPv4 client at a socket for both */
        inet_ntop(AF_INET, &six.s6_addr[12], text, sizeof(text));
        snprintf(client, client_size, "%s", text);
        return;
    }
    memset(&six.s6_addr[8], 0, 8);
    inet_ntop(AF_INET6, &six, text, sizeof(text));
    snprintf(client, client_size, "%s/64", text);
}
