/* Between addresses as people write them (common/base/address_text.h) and those of sockets. Nothing
 * is resolved here. */
#ifndef TN_NET_ADDRESS_H
#define TN_NET_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/address_text.h"

struct in6_addr;
struct sockaddr;
struct sockaddr_un;

/* The address of a unix socket. All behind "://" is the path. So "unix://localhost:2379",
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
