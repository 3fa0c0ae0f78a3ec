/* Addresses as people write them: "HOST:PORT", where HOST is a name, an IPv4 address, or an IPv6
 * address in brackets. Clients may also have a unix socket, "unix://PATH". Text in, values out;
 * nothing is resolved here. */
#ifndef TN_NET_ADDRESS_H
#define TN_NET_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <tenure/limits.h>

struct in6_addr;
struct sockaddr;
struct sockaddr_un;

struct tn__address {
    char host[TN_ADDRESS_BYTES_MAX + 1]; /* without brackets */
    char port[6];                        /* decimal, 0 to 65535 */
    uint16_t port_number;
};

/* Take `text` apart. On failure `why` names the text and what is wrong with it.
 * Errors: TN_ERROR_INVALID. */
int tn__address_parse(struct tn__address *address, const char *text, char *why, size_t why_size);

/* The size of a text with several addresses. */
#define TN_ADDRESS_LIST_BYTES (4 * (TN_ADDRESS_BYTES_MAX + 1))

/* How an address begins. */
enum tn__scheme {
    TN_SCHEME_NONE = 0,
    TN_SCHEME_HTTP,
    TN_SCHEME_HTTPS,
    TN_SCHEME_UNIX,
    TN_SCHEME_UNIXS
};

enum tn__scheme tn__address_scheme(const char *text);

/* The text without "http://" or "https://". */
const char *tn__address_cut_scheme(const char *text);

/* Take the first address of a list with commas, and move `list` behind it. It may begin with
 * "http://" or "https://". False: the list is empty, or begins with no "HOST:PORT". */
bool tn__address_next(const char **list, struct tn__address *address, enum tn__scheme *scheme);

/* Append the addresses of `more`, without their schemes, to the addresses of one member. False:
 * some did not fit. */
bool tn__address_append(char list[TN_ADDRESS_BYTES_MAX + 1], const char *more);

/* Is it the address of a unix socket: "unix://PATH", or "unixs://PATH" with TLS? */
bool tn__address_is_unix(const char *text);

/* The socket address of such a text. All behind "://" is the path. So "unix://localhost:2379",
 * which etcd allows, is the file "localhost:2379" in the working directory. Errors:
 * TN_ERROR_INVALID. */
int tn__address_parse_unix(struct sockaddr_un *address, const char *text, char *why,
                           size_t why_size);

/* Is the host this very machine for certain: "localhost", 127.x.x.x or ::1? */
bool tn__address_is_loopback(const struct tn__address *address);

/* Does the host stand for all addresses of this machine: 0.0.0.0 or ::? */
bool tn__address_is_wildcard(const char *host);

/* False: the host is no IPv6 address. A zone, as in "fe80::1%eth0", is ignored. */
bool tn__address_parse_ipv6(const char *host, struct in6_addr *address);

/* Is the host an address in digits, so that no name service is needed? */
bool tn__address_is_numeric(const struct tn__address *address);

/* "HOST:PORT" of a socket address, brackets where due, in digits; "unix" for a unix socket;
 * "unknown" for other families. An IPv4 address that came by IPv6 (::ffff:10.0.0.1) is written as
 * IPv4. */
void tn__address_print(const struct sockaddr *socket_address, char *text, size_t text_size);

/* Which client a text of tn__address_print() stands for, where clients have shares: the address
 * without its port. Of an IPv6 address only the network counts ("2001:db8::/64"), because each of
 * its machines may take any address in it. */
void tn__address_client(const char *address, char *client, size_t client_size);

#endif
