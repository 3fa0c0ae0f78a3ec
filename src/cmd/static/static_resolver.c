/* getaddrinfo(3) for the static programs (`make static`), by c-ares.
 *
 * The resolver of the C library loads the shared modules that /etc/nsswitch.conf names. On another
 * machine these belong to another version of that library, or are missing. c-ares reads /etc/hosts
 * and /etc/resolv.conf, and asks the name servers itself.
 *
 * The linker takes these functions in place of the library's, also for libuv. They do what tenure
 * needs: addresses for TCP, of a host that is given, with a port in digits. */
#define _GNU_SOURCE
#include <ares.h>
#include <arpa/inet.h>
#include <net/if.h>
#include <netdb.h>
#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* c-ares has a socket for UDP and one for TCP to each name server. */
#define SOCKETS_MAX 16U

/* c-ares looks at its limits of time at least this often. */
#define POLL_MS 100

/* c-ares doubles the time with each try, so a silent name server costs 9 s, about as in the C
 * library. With the defaults of c-ares 1.18 it costs 75 s, for which a member's start waits. */
#define FIRST_TRY_MS 3000
#define TRIES 2

struct entry {
    struct addrinfo info; /* first, so that it can be freed */
    union {
        struct sockaddr_in four;
        struct sockaddr_in6 six;
    } address;
};

struct lookup {
    struct pollfd sockets[SOCKETS_MAX]; /* a negative descriptor: the place is free */
    bool is_done;
    int error;             /* as of getaddrinfo(3) */
    struct addrinfo **end; /* of the list of addresses */
    uint16_t port;         /* in network order */
};

static void append(struct lookup *lookup, const void *address, socklen_t bytes)
{
    struct entry *entry = calloc(1, sizeof(*entry));
    if (entry == NULL) {
        lookup->error = EAI_MEMORY;
        return;
    }
    memcpy(&entry->address, address, bytes);
    entry->address.four.sin_port = lookup->port; /* at the same place in both families */
    entry->info = (struct addrinfo){.ai_family = entry->address.four.sin_family,
                                    .ai_socktype = SOCK_STREAM,
                                    .ai_protocol = IPPROTO_TCP,
                                    .ai_addrlen = bytes,
                                    .ai_addr = (struct sockaddr *)&entry->address};
    *lookup->end = &entry->info;
    lookup->end = &entry->info.ai_next;
}

/* False: the host is no address in digits. One of IPv6 may end with %INTERFACE. */
static bool take_digits(struct lookup *lookup, const char *host)
{
    struct sockaddr_in four = {.sin_family = AF_INET};
    struct sockaddr_in6 six = {.sin6_family = AF_INET6};
    char digits[INET6_ADDRSTRLEN] = "";
    size_t length = strcspn(host, "%");
    if (inet_pton(AF_INET, host, &four.sin_addr) == 1) {
        append(lookup, &four, sizeof(four));
        return true;
    }
    memcpy(digits, host, length < sizeof(digits) ? length : 0);
    if (inet_pton(AF_INET6, digits, &six.sin6_addr) != 1) {
        return false;
    }
    if (host[length] == '%') {
        uint32_t index = if_nametoindex(host + length + 1);
        six.sin6_scope_id = index != 0 ? index : (uint32_t)strtoul(host + length + 1, NULL, 10);
        lookup->error = six.sin6_scope_id == 0 ? EAI_NONAME : 0;
    }
    append(lookup, &six, sizeof(six));
    return true;
}

static void on_socket(void *data, ares_socket_t socket, int reads, int writes)
{
    struct lookup *lookup = data;
    struct pollfd *place = NULL;
    for (uint32_t i = 0; i < SOCKETS_MAX; i++) {
        struct pollfd *other = &lookup->sockets[i];
        place = other->fd == socket || (place == NULL && other->fd < 0) ? other : place;
    }
    if (place != NULL) { /* else the question over this socket ends with its limit of time */
        place->events = (short)((reads ? POLLIN : 0) | (writes ? POLLOUT : 0));
        place->fd = place->events != 0 ? socket : -1;
    }
}

static void on_answer(void *data, int status, int timeouts, struct ares_addrinfo *answer)
{
    struct lookup *lookup = data;
    (void)timeouts;
    lookup->is_done = true;
    if (status != ARES_SUCCESS) {
        bool is_unknown = status == ARES_ENOTFOUND || status == ARES_ENODATA;
        lookup->error = is_unknown || status == ARES_EBADNAME ? EAI_NONAME : EAI_AGAIN;
        return;
    }
    for (const struct ares_addrinfo_node *node = answer->nodes; node != NULL;
         node = node->ai_next) {
        if (node->ai_family == AF_INET || node->ai_family == AF_INET6) {
            append(lookup, node->ai_addr, node->ai_addrlen);
        }
    }
    ares_freeaddrinfo(answer);
}

static void ask(struct lookup *lookup, const char *host)
{
    ares_channel channel;
    char files_then_servers[] = "fb";
    struct ares_options options = {.timeout = FIRST_TRY_MS,
                                   .tries = TRIES,
                                   .lookups = files_then_servers,
                                   .sock_state_cb = on_socket,
                                   .sock_state_cb_data = lookup};
    const struct ares_addrinfo_hints hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    for (uint32_t i = 0; i < SOCKETS_MAX; i++) {
        lookup->sockets[i].fd = -1;
    }
    int given = ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_SOCK_STATE_CB;
    if (ares_init_options(&channel, &options, given) != ARES_SUCCESS) {
        lookup->error = EAI_FAIL;
        return;
    }
    ares_getaddrinfo(channel, host, NULL, &hints, on_answer, lookup);
    while (!lookup->is_done) { /* c-ares gives up after some tries */
        (void)poll(lookup->sockets, SOCKETS_MAX, POLL_MS);
        for (uint32_t i = 0; i < SOCKETS_MAX; i++) {
            const struct pollfd ready = lookup->sockets[i];
            ares_process_fd(channel, (ready.revents & ~POLLOUT) != 0 ? ready.fd : ARES_SOCKET_BAD,
                            (ready.revents & POLLOUT) != 0 ? ready.fd : ARES_SOCKET_BAD);
        }
    }
    ares_destroy(channel);
}

void freeaddrinfo(struct addrinfo *list)
{
    while (list != NULL) {
        struct addrinfo *next = list->ai_next;
        free(list);
        list = next;
    }
}

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                struct addrinfo **list)
{
    struct lookup lookup = {.end = list};
    *list = NULL;
    if (host == NULL || port == NULL || hints == NULL) {
        return EAI_BADFLAGS;
    }
    lookup.port = htons((uint16_t)strtoul(port, NULL, 10));
    if (!take_digits(&lookup, host) && (hints->ai_flags & AI_NUMERICHOST) == 0) {
        ask(&lookup, host);
    }
    if (lookup.error != 0) {
        freeaddrinfo(*list);
        *list = NULL;
        return lookup.error;
    }
    return *list != NULL ? 0 : EAI_NONAME;
}
