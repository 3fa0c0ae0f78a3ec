/*
 * Dialling: connects a stream to one of a member's addresses ("Happy Eyeballs", RFC 8305).
 *
 * All host names are resolved at the same time. Each socket address that results is a candidate.
 * One connection attempt starts every ATTEMPT_DELAY_MS, or as soon as another one has failed. The
 * first socket that connects goes to the stream, and all others are closed.
 *
 *   candidate:  UNTRIED --> CONNECTING --> FAILED
 *                               '--> its socket goes to the stream
 *
 * A host that is written in digits needs no lookup (lookup.h).
 *
 * Invariant: a dial is freed when its stream has let go of it, and no handle is left.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "node/net/lookup.h"
#include "node/net/stream_internal.h"

#define ATTEMPT_DELAY_MS 200U

/* Further socket addresses of one host are not tried. */
#define HOST_CANDIDATES_MAX 12U

enum candidate_state { CANDIDATE_UNTRIED = 0, CANDIDATE_CONNECTING, CANDIDATE_FAILED };

struct candidate {
    struct host *host;
    struct sockaddr_storage address;
    enum candidate_state state;
    int status; /* FAILED: libuv's error */
    uv_tcp_t tcp;
    uv_connect_t connect;
};

struct host {
    struct tn__dial *dial;
    struct tn__address address;
    const char *lookup_failure; /* a static text; NULL: none */
    struct tn__lookup *lookup;  /* NULL: none is under way */
    uint32_t count;
    uint32_t started; /* candidates that are not UNTRIED */
    struct candidate candidates[HOST_CANDIDATES_MAX];
};

struct tn__dial {
    struct tn__stream *stream; /* NULL: it has let go */
    uint32_t references;       /* the timer and each open handle */
    uint32_t rotation;         /* the order of a host's candidates starts at this index */
    uv_timer_t timer;
    uint32_t hosts_count;
    struct host hosts[]; /* in the order of their first attempts */
};

/* ---- The end of a dial ----------------------------------------------------------------------- */

static void release(struct tn__dial *dial)
{
    tn_assert(dial->references > 0);
    if (--dial->references == 0) {
        free(dial);
    }
}

static void on_timer_closed(uv_handle_t *timer)
{
    release(timer->data);
}

static void on_candidate_closed(uv_handle_t *tcp)
{
    const struct candidate *candidate = tcp->data;
    release(candidate->host->dial);
}

static void close_candidate(struct candidate *candidate, int status)
{
    candidate->state = CANDIDATE_FAILED;
    candidate->status = status;
    uv_close((uv_handle_t *)&candidate->tcp, on_candidate_closed);
}

void tn__dial_end(struct tn__stream *stream)
{
    struct tn__dial *dial = stream->dial;
    if (dial == NULL) {
        return;
    }
    stream->dial = NULL;
    dial->stream = NULL;
    for (struct host *host = dial->hosts; host < dial->hosts + dial->hosts_count; host++) {
        if (host->lookup != NULL) {
            tn__lookup_cancel(host->lookup);
            host->lookup = NULL;
        }
        for (uint32_t i = 0; i < host->count; i++) {
            if (host->candidates[i].state == CANDIDATE_CONNECTING) {
                close_candidate(&host->candidates[i], UV_ECANCELED);
            }
        }
    }
    uv_close((uv_handle_t *)&dial->timer, on_timer_closed);
}

/* ---- Reasons --------------------------------------------------------------------------------- */

static void add_reason(struct tn__text *why, const char *address, const char *reason,
                       const char *detail)
{
    tn__text_add(why, "%s%s%s%s%s", why->length > 0 ? "; " : "", address,
                 address[0] != '\0' ? ": " : "", reason, detail);
}

/* Each address with its reason. A single one is not named, because the caller names it. */
static void explain(const struct tn__dial *dial, const char *pending, char *why, size_t why_size)
{
    bool is_single = dial->hosts_count == 1 && dial->hosts[0].count <= 1;
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    for (const struct host *host = dial->hosts; host < dial->hosts + dial->hosts_count; host++) {
        if (host->count == 0) {
            add_reason(&text, is_single ? "" : host->address.host,
                       "the host name cannot be resolved: ",
                       host->lookup != NULL ? pending : host->lookup_failure);
        }
        for (uint32_t i = 0; i < host->count; i++) {
            const struct candidate *candidate = &host->candidates[i];
            char address[64] = "";
            if (!is_single) {
                tn__address_print((const struct sockaddr *)&candidate->address, address,
                                  sizeof(address));
            }
            if (candidate->state != CANDIDATE_UNTRIED) {
                bool has_failed = candidate->state == CANDIDATE_FAILED;
                add_reason(&text, address, has_failed ? uv_strerror(candidate->status) : pending,
                           "");
            }
        }
    }
}

void tn__stream_explain_wait(const struct tn__stream *stream, const char *reason, char *why,
                             size_t why_size)
{
    if (stream->dial != NULL) {
        explain(stream->dial, reason, why, why_size);
    } else {
        snprintf(why, why_size, "%s", reason);
    }
}

static bool has_lookup(const struct tn__dial *dial)
{
    bool has = false;
    for (uint32_t i = 0; i < dial->hosts_count; i++) {
        has |= dial->hosts[i].lookup != NULL;
    }
    return has;
}

static bool has_attempt(const struct tn__dial *dial)
{
    bool has = false;
    for (const struct host *host = dial->hosts; host < dial->hosts + dial->hosts_count; host++) {
        for (uint32_t i = 0; i < host->count; i++) {
            has |= host->candidates[i].state == CANDIDATE_CONNECTING;
        }
    }
    return has;
}

bool tn__stream_is_resolving(const struct tn__stream *stream)
{
    return stream->dial != NULL && has_lookup(stream->dial) && !has_attempt(stream->dial);
}

/* All addresses have failed. The error is that of the first host. */
static void give_up(struct tn__dial *dial)
{
    const struct host *first = &dial->hosts[0];
    char why[TN_WHY_BYTES_MAX + 1];
    explain(dial, "", why, sizeof(why));
    tn__stream_cut(dial->stream,
                   first->count > 0 ? tn__net_error(first->candidates[0].status) : TN_ERROR_IO,
                   why);
}

/* ---- Attempts -------------------------------------------------------------------------------- */

static void advance(struct tn__dial *dial);

/* The stream gets a duplicate of the socket, because libuv closes the one in the handle. */
static int give_socket(struct candidate *candidate, struct tn__stream *stream)
{
    uv_os_fd_t file;
    int status = uv_fileno((const uv_handle_t *)&candidate->tcp, &file);
    int copy = status == 0 ? fcntl(file, F_DUPFD_CLOEXEC, 3) : -1;
    if (copy < 0) {
        return status != 0 ? status : uv_translate_sys_error(errno);
    }
    status = uv_tcp_open(&stream->tcp, copy);
    if (status != 0) {
        close(copy);
    }
    return status;
}

static void on_connected(uv_connect_t *request, int status)
{
    struct candidate *candidate = request->data;
    struct tn__dial *dial = candidate->host->dial;
    struct tn__stream *stream = dial->stream;
    if (candidate->state != CANDIDATE_CONNECTING) {
        return;
    }
    status = status == 0 ? give_socket(candidate, stream) : status;
    close_candidate(candidate, status);
    if (status != 0) {
        advance(dial);
        return;
    }
    memcpy(stream->host, candidate->host->address.host, sizeof(stream->host));
    tn__dial_end(stream);
    tn__stream_connected(stream, true);
}

/* False: the attempt has failed at once. */
static bool start_attempt(struct host *host)
{
    struct tn__dial *dial = host->dial;
    struct candidate *candidate = &host->candidates[(dial->rotation + host->started) % host->count];
    host->started++;
    int status = uv_tcp_init(dial->stream->net->loop, &candidate->tcp);
    tn_assert(status == 0); /* without a socket it only fills in the handle */
    dial->references++;
    candidate->state = CANDIDATE_CONNECTING;
    candidate->tcp.data = candidate;
    candidate->connect.data = candidate;
    status = uv_tcp_connect(&candidate->connect, &candidate->tcp,
                            (const struct sockaddr *)&candidate->address, on_connected);
    if (status != 0) {
        close_candidate(candidate, status);
    }
    return status == 0;
}

/* The hosts take turns. NULL: no candidate is left. */
static struct host *find_next_host(struct tn__dial *dial)
{
    struct host *next = NULL;
    for (struct host *host = dial->hosts; host < dial->hosts + dial->hosts_count; host++) {
        if (host->started < host->count && (next == NULL || host->started < next->started)) {
            next = host;
        }
    }
    return next;
}

static void on_delay_over(uv_timer_t *timer)
{
    advance(timer->data);
}

/* Start the next attempt, or end the stream if nothing can succeed any more. */
static void advance(struct tn__dial *dial)
{
    uv_timer_stop(&dial->timer);
    for (struct host *host; (host = find_next_host(dial)) != NULL;) {
        if (start_attempt(host)) {
            uv_timer_start(&dial->timer, on_delay_over, ATTEMPT_DELAY_MS, 0);
            return;
        }
    }
    if (!has_attempt(dial) && !has_lookup(dial)) {
        give_up(dial);
    }
}

/* ---- Candidates ------------------------------------------------------------------------------ */

/* NULL: the host has too many. */
static struct candidate *add_candidate(struct host *host, const struct sockaddr *address,
                                       size_t bytes)
{
    if (host->count == HOST_CANDIDATES_MAX || bytes > sizeof(struct sockaddr_storage)) {
        return NULL;
    }
    struct candidate *candidate = &host->candidates[host->count++];
    candidate->host = host;
    memcpy(&candidate->address, address, bytes);
    return candidate;
}

static const struct sockaddr_in6 *as_link_local(const struct sockaddr *address)
{
    const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)(const void *)address;
    return address != NULL && address->sa_family == AF_INET6 &&
                   IN6_IS_ADDR_LINKLOCAL(&six->sin6_addr)
               ? six
               : NULL;
}

/* A link-local address without an interface may be on any link, so each link is tried. */
static void add_on_each_link(struct host *host, const struct sockaddr_in6 *address)
{
    struct sockaddr_in6 scoped = *address;
    struct ifaddrs *list = NULL;
    if (getifaddrs(&list) == 0) {
        for (const struct ifaddrs *entry = list; entry != NULL; entry = entry->ifa_next) {
            const struct sockaddr_in6 *own = as_link_local(entry->ifa_addr);
            if (own != NULL && own->sin6_scope_id != scoped.sin6_scope_id) {
                scoped.sin6_scope_id = own->sin6_scope_id;
                (void)add_candidate(host, (const struct sockaddr *)&scoped, sizeof(scoped));
            }
        }
        freeifaddrs(list);
    }
    if (scoped.sin6_scope_id == 0) { /* no link is known, and the attempt reports that */
        (void)add_candidate(host, (const struct sockaddr *)&scoped, sizeof(scoped));
    }
}

static void add_candidates(struct host *host, const struct addrinfo *list)
{
    for (const struct addrinfo *entry = list; entry != NULL; entry = entry->ai_next) {
        const struct sockaddr_in6 *link_local = as_link_local(entry->ai_addr);
        if (link_local != NULL && link_local->sin6_scope_id == 0) {
            add_on_each_link(host, link_local);
        } else {
            (void)add_candidate(host, entry->ai_addr, entry->ai_addrlen);
        }
    }
    host->lookup_failure = host->count == 0 ? "it has no address" : NULL;
}

static void on_resolved(void *owner, const struct addrinfo *list, const char *failure)
{
    struct host *host = owner;
    struct tn__dial *dial = host->dial;
    host->lookup = NULL;
    add_candidates(host, list);
    host->lookup_failure = failure != NULL ? failure : host->lookup_failure;
    /* While the timer runs, an earlier attempt or the first host has its head start. */
    if (!uv_is_active((const uv_handle_t *)&dial->timer) ||
        (host == dial->hosts && !has_attempt(dial))) {
        advance(dial);
    }
}

static void resolve(struct host *host)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC,
                             .ai_socktype = SOCK_STREAM,
                             .ai_protocol = IPPROTO_TCP,
                             .ai_flags = AI_NUMERICSERV};
    if (tn__address_is_numeric(&host->address)) {
        struct addrinfo *list = NULL;
        hints.ai_flags |= AI_NUMERICHOST;
        int status = getaddrinfo(host->address.host, host->address.port, &hints, &list);
        if (status != 0) {
            host->lookup_failure = gai_strerror(status);
            return;
        }
        add_candidates(host, list);
        freeaddrinfo(list);
        return;
    }
    host->lookup = tn__lookup_start(host->dial->stream->net->loop, &host->address, &hints,
                                    on_resolved, host, &host->lookup_failure);
}

/* ---- The start of a dial --------------------------------------------------------------------- */

/* NULL: no memory. */
static struct tn__dial *make_dial(struct tn__net *net, const struct tn__stream_options *options,
                                  uint32_t hosts_count)
{
    struct tn__dial *dial = calloc(1, sizeof(*dial) + hosts_count * sizeof(dial->hosts[0]));
    struct tn__stream *stream = dial != NULL ? tn__stream_make(net, options, true) : NULL;
    if (stream == NULL) {
        free(dial);
        return NULL;
    }
    stream->dial = dial;
    dial->stream = stream;
    dial->references = 1;
    dial->hosts_count = hosts_count;
    int status = uv_timer_init(net->loop, &dial->timer);
    tn_assert(status == 0); /* it only fills in the handle */
    dial->timer.data = dial;
    for (uint32_t i = 0; i < hosts_count; i++) {
        dial->hosts[i].dial = dial;
    }
    return dial;
}

struct tn__stream *tn__stream_dial(struct tn__net *net, const struct tn__stream_options *options,
                                   const char *addresses, uint32_t rotation)
{
    uint32_t count = 1;
    for (const char *at = addresses; (at = strchr(at, ',')) != NULL; at++) {
        count++;
    }
    struct tn__dial *dial = make_dial(net, options, count);
    if (dial == NULL) {
        return NULL;
    }
    struct tn__stream *stream = dial->stream;
    snprintf(stream->remote, sizeof(stream->remote), "%s", addresses);
    dial->rotation = rotation / count;
    for (uint32_t i = 0; i < count; i++) {
        struct host *host = &dial->hosts[(i + count - rotation % count) % count];
        enum tn__scheme scheme;
        if (tn__address_next(&addresses, &host->address, &scheme)) {
            resolve(host);
        } else {
            host->lookup_failure = "the address is not HOST:PORT";
        }
    }
    if (dial->hosts[0].lookup != NULL) {
        uv_timer_start(&dial->timer, on_delay_over, ATTEMPT_DELAY_MS, 0);
    } else {
        advance(dial);
    }
    return stream;
}

struct tn__stream *tn__stream_dial_same(const struct tn__stream *open,
                                        const struct tn__stream_options *options)
{
    struct tn__dial *dial = make_dial(open->net, options, 1);
    if (dial == NULL) {
        return NULL;
    }
    struct tn__stream *stream = dial->stream;
    struct host *host = &dial->hosts[0];
    struct sockaddr_storage address;
    memcpy(stream->remote, open->remote, sizeof(stream->remote));
    memcpy(host->address.host, open->host, sizeof(host->address.host));
    if (!tn__stream_remote_address(open, &address)) {
        tn__stream_cut(stream, TN_ERROR_CLOSED, "the first connection has ended");
        return stream;
    }
    (void)add_candidate(host, (const struct sockaddr *)&address, sizeof(address));
    advance(dial);
    return stream;
}
