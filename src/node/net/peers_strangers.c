/* The port for members: where it listens, which connections are let in, and what is written about
 * those that are no member's. See "Strangers" in peers.h. */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"

/* ---- Messages -------------------------------------------------------------------------------- */

/* After TN__PEERS_MESSAGES_AT_ONCE, one more in so many ticks (10 s). */
#define MESSAGE_TICKS 20U

void tn__peers_allow_messages(struct tn__peers *peers)
{
    peers->ticks_count += 1;
    if (peers->ticks_count % MESSAGE_TICKS == 0 &&
        peers->messages_left < TN__PEERS_MESSAGES_AT_ONCE) {
        peers->messages_left += 1;
    }
}

bool tn__peers_may_log(struct tn__peers *peers)
{
    if (peers->messages_left == 0) {
        peers->messages_unsaid += 1;
        return false;
    }
    peers->messages_left -= 1;
    return true;
}

void tn__peers_stranger_log(struct tn__peers *peers, const struct link *link, const char *why)
{
    if (peers->events->on_stranger != NULL) {
        peers->events->on_stranger(peers->owner, link->client, why);
        return;
    }
    if (!tn__peers_may_log(peers)) {
        return;
    }
    char more[64] = "";
    if (peers->messages_unsaid > 0) {
        snprintf(more, sizeof(more), " (%u similar messages were left out)",
                 peers->messages_unsaid);
        peers->messages_unsaid = 0;
    }
    tn__peers_log(peers, TN_LEVEL_WARNING, "connection from %s closed: %s%s",
                  tn__stream_remote(link->stream), why, more);
}

/* ---- Room ------------------------------------------------------------------------------------ */

/* Has it shown a key or a certificate, which strangers cannot? */
static bool has_proved(const struct link *link)
{
    return (link->peers->key.length > 0 && link->phase >= LINK_HELLO_AWAITED) ||
           (tn__link_is_certified(link) && link->phase == LINK_GREETED);
}

/* All places are taken: the oldest stranger of the address that has most. NULL: there is none. */
static struct link *stranger_to_close(struct tn__peers *peers)
{
    struct link *found = NULL;
    uint32_t most = 0;
    for (uint32_t i = 0; i < TN_PEERS_STRANGERS_MAX; i++) {
        struct link *one = peers->strangers[i];
        if (has_proved(one)) {
            continue;
        }
        uint32_t same = 0;
        for (uint32_t j = 0; j < TN_PEERS_STRANGERS_MAX; j++) {
            same += strcmp(one->client, peers->strangers[j]->client) == 0 ? 1 : 0;
        }
        if (same > most || (same == most && one->accepted_ms < found->accepted_ms)) {
            most = same;
            found = one;
        }
    }
    return found;
}

/* A free place, made by closing a stranger if need be. TN_PEERS_STRANGERS_MAX: there is none yet,
 * and the new connection must wait. */
static uint32_t make_room(struct tn__peers *peers)
{
    for (uint32_t i = 0; i < TN_PEERS_STRANGERS_MAX; i++) {
        if (peers->strangers[i] == NULL) {
            return i;
        }
    }
    /* Between two waits the loop reads what has come. So after two of them the greeting was read,
     * if it was there, even if the process was stopped meanwhile. */
    struct link *link = stranger_to_close(peers);
    if (link == NULL || peers->waits_count - link->accepted_waits < 2 ||
        uv_now(peers->net->loop) - link->accepted_ms < TN_PEERS_STRANGER_MS_MIN) {
        peers->waits_count += 1;
        return TN_PEERS_STRANGERS_MAX;
    }
    peers->counters->strangers += 1;
    tn__peers_stranger_log(peers, link, "too many connections have not identified themselves yet");
    tn__link_cut(link, TN_ERROR_BUSY,
                 "it did not identify itself in time, and too many connections are waiting");
    return make_room(peers);
}

static void on_accept(void *owner, struct tn__net *net, uv_stream_t *listening)
{
    struct tn__peers *peers = owner;
    uint32_t place = make_room(peers);
    if (place == TN_PEERS_STRANGERS_MAX) {
        tn__listener_wait(peers->listener);
        return;
    }
    struct link *link = tn__link_accept(peers, listening);
    if (link == NULL) {
        peers->counters->strangers += 1; /* the listener closes what is not taken */
        return;
    }
    link->accepted_ms = uv_now(net->loop);
    link->accepted_waits = peers->waits_count;
    tn__address_client(tn__stream_remote(link->stream), link->client, sizeof(link->client));
    peers->strangers[place] = link;
}

/* ---- Listening ------------------------------------------------------------------------------- */

static bool has_port(const char *list, uint16_t port)
{
    struct tn__address address;
    enum tn__scheme scheme;
    while (tn__address_next(&list, &address, &scheme)) {
        if (address.port_number == port && port != 0) {
            return true;
        }
    }
    return false;
}

static void add_address(struct tn__text *list, enum tn__scheme scheme, const char *host,
                        const char *port)
{
    bool is_ipv6 = strchr(host, ':') != NULL;
    tn__text_add(list, "%s%s%s%s%s:%s", list->length > 0 ? "," : "",
                 scheme == TN_SCHEME_HTTP ? "http://" : "", is_ipv6 ? "[" : "", host,
                 is_ipv6 ? "]" : "", port);
}

static bool is_advertised(const struct tn__address *address, const char *advertised)
{
    struct tn__address own;
    enum tn__scheme scheme;
    while (tn__address_next(&advertised, &own, &scheme)) {
        if (own.port_number == address->port_number && strcmp(own.host, address->host) == 0) {
            return true;
        }
    }
    return false;
}

int tn__peers_listen(struct tn__peers *peers, const char *addresses, const char *advertised,
                     const struct tn__address *others, uint32_t others_count, char *why,
                     size_t why_size)
{
    tn_assert(peers->listener == NULL && strlen(addresses) < sizeof(peers->listens));
    snprintf(peers->listens, sizeof(peers->listens), "%s", addresses);
    char wildcards[TN_ADDRESS_LIST_BYTES];
    char chosen[2 * TN_ADDRESS_LIST_BYTES];
    char reason[TN_WHY_BYTES_MAX + 1];
    struct tn__text text;
    struct tn__address one;
    enum tn__scheme scheme;
    tn__text_init(&text, wildcards, sizeof(wildcards));
    for (const char *list = addresses; tn__address_next(&list, &one, &scheme);) {
        if (has_port(wildcards, one.port_number)) {
            continue;
        }
        if (tn__address_is_wildcard(one.host)) {
            add_address(&text, scheme, one.host, one.port);
        } else if (is_advertised(&one, advertised) &&
                   tn__own_address_is_elsewhere(&one, others, others_count, reason,
                                                sizeof(reason))) {
            add_address(&text, scheme, "::", one.port);
            tn__peers_log(peers, TN_LEVEL_INFO,
                          "listening for members on port %s of all addresses, because %s", one.port,
                          reason);
        }
    }
    /* A wildcard covers the other addresses with its port, which could not be bound beside it. */
    tn__text_init(&text, chosen, sizeof(chosen));
    tn__text_add(&text, "%s", wildcards);
    for (const char *list = addresses; tn__address_next(&list, &one, &scheme);) {
        if (!tn__address_is_wildcard(one.host) && !has_port(wildcards, one.port_number)) {
            add_address(&text, scheme, one.host, one.port);
        }
    }
    return tn__listener_open(&peers->listener, peers->net, chosen, on_accept, peers, why, why_size);
}

bool tn__peers_is_plain(const struct tn__peers *peers)
{
    if (tn__tls_context_prefers_derived(peers->tls)) {
        return false;
    }
    return tn__tls_context_is_optional(peers->tls) ||
           tn__own_address_is_plain(&peers->peers[peers->self].is.address, peers->listens);
}

uint16_t tn__peers_port(const struct tn__peers *peers)
{
    return peers->listener == NULL ? 0 : tn__listener_port(peers->listener);
}
