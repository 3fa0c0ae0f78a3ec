/* Addresses as people write them. See address.h. */
#define _GNU_SOURCE
#include "net/address.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <tenure/error.h>

#include "base/assert.h"

static int refuse(const char *text, const char *reason, char *why, size_t why_size)
{
    if (why != NULL && why_size > 0) {
        snprintf(why, why_size,
                 "address \"%.80s\": %s; write HOST:PORT, such as "
                 "127.0.0.1:2379 or [::1]:2379",
                 text, reason);
    }
    return TN_ERROR_INVALID;
}

/* The port after the last colon, or -1. */
static int32_t port_parse(const char *digits)
{
    size_t length = strlen(digits);
    if (length == 0 || length > 5) {
        return -1;
    }
    int32_t port = 0;
    for (size_t i = 0; i < length; i++) {
        if (digits[i] < '0' || digits[i] > '9') {
            return -1;
        }
        port = port * 10 + (digits[i] - '0');
    }
    return port <= 65535 ? port : -1;
}

static bool host_characters_valid(const char *host, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        char c = host[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!letter && c != '.' && c != '-' && c != '_' && c != ':' && c != '%') {
            return false;
        }
    }
    return length > 0;
}

int tn__address_parse(struct tn__address *address, const char *text, char *why, size_t why_size)
{
    tn_assert(address != NULL);
    tn_assert(text != NULL);
    memset(address, 0, sizeof(*address));
    if (strlen(text) > TN_ADDRESS_BYTES_MAX) {
        return refuse(text, "it is too long", why, why_size);
    }
    if (tn__address_is_unix(text)) {
        return refuse(text, "only clients can use a unix socket", why, why_size);
    }
    const char *colon = strrchr(text, ':');
    if (colon == NULL) {
        return refuse(text, "the port is missing", why, why_size);
    }
    int32_t port = port_parse(colon + 1);
    if (port < 0) {
        return refuse(text, "the port is not a number from 0 to 65535", why, why_size);
    }
    const char *host = text;
    size_t length = (size_t)(colon - text);
    if (host[0] == '[') {
        if (length < 3 || host[length - 1] != ']') {
            return refuse(text, "the bracket is not closed before the port", why, why_size);
        }
        host += 1;
        length -= 2;
    } else if (memchr(host, ':', length) != NULL) {
        return refuse(text, "an IPv6 address needs brackets", why, why_size);
    }
    if (!host_characters_valid(host, length)) {
        return refuse(text, "the host is missing or has a character that is not allowed", why,
                      why_size);
    }
    memcpy(address->host, host, length);
    char *zone = strstr(address->host, "%25"); /* how a URL writes the % before an interface */
    if (zone != NULL && isalpha((unsigned char)zone[3])) {
        memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
    }
    address->port_number = (uint16_t)port;
    snprintf(address->port, sizeof(address->port), "%u", (unsigned)address->port_number);
    return 0;
}

enum tn__scheme tn__address_scheme(const char *text)
{
    static const char *const beginnings[] = {[TN_SCHEME_HTTP] = "http://",
                                             [TN_SCHEME_HTTPS] = "https://",
                                             [TN_SCHEME_UNIX] = "unix://",
                                             [TN_SCHEME_UNIXS] = "unixs://"};
    for (uint32_t i = TN_SCHEME_HTTP; i <= TN_SCHEME_UNIXS; i++) {
        if (strncmp(text, beginnings[i], strlen(beginnings[i])) == 0) {
            return (enum tn__scheme)i;
        }
    }
    return TN_SCHEME_NONE;
}

const char *tn__address_cut_scheme(const char *text)
{
    enum tn__scheme scheme = tn__address_scheme(text);
    return scheme == TN_SCHEME_HTTP || scheme == TN_SCHEME_HTTPS ? strstr(text, "://") + 3 : text;
}

bool tn__address_next(const char **list, struct tn__address *address, enum tn__scheme *scheme)
{
    char one[TN_ADDRESS_BYTES_MAX + 1];
    const char *at = tn__address_cut_scheme(*list);
    size_t length = strcspn(at, ",");
    snprintf(one, sizeof(one), "%.*s", (int)length, at);
    *scheme = tn__address_scheme(*list);
    *list = at + length + (at[length] == ',' ? 1 : 0);
    return tn__address_parse(address, one, NULL, 0) == 0;
}

bool tn__address_append(char list[TN_ADDRESS_BYTES_MAX + 1], const char *more)
{
    bool do_all_fit = true;
    while (*more != '\0') {
        const char *address = tn__address_cut_scheme(more);
        size_t length = strcspn(address, ",");
        size_t used = strlen(list);
        if (used + (used > 0) + length <= TN_ADDRESS_BYTES_MAX) {
            snprintf(list + used, TN_ADDRESS_BYTES_MAX + 1 - used, "%s%.*s", used > 0 ? "," : "",
                     (int)length, address);
        } else {
            do_all_fit = false;
        }
        more = address + length + (address[length] == ',' ? 1 : 0);
    }
    return do_all_fit;
}

bool tn__address_is_unix(const char *text)
{
    return strncmp(text, "unix://", 7) == 0 || strncmp(text, "unixs://", 8) == 0;
}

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
