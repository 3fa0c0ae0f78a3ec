/* Dials the fallback addresses of a member whose stored addresses fail. See "Addresses" in peers.h;
 * common/node_base/fallback.h chooses them.
 *
 *   idle --a dial of the stored addresses fails--> dialling one fallback --accepted--> connected
 *     ^                                              |      ^
 *     '--------------- none is left <---- it fails --'------' the next one
 *
 * Such a round runs in addition to the dials of the stored addresses, and does not delay them.
 *
 * Invariants:
 *   1. search.link is set only while the member is not connected.
 *   2. A link that fails changes nothing but the search: the process there may be any program. */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

static struct tn__fallback_search search_for(const struct peer *peer)
{
    const struct tn__peers *peers = peer->peers;
    return (struct tn__fallback_search){.fallbacks = &peers->fallbacks,
                                        .roster = &peers->hello.members,
                                        .self = peers->self,
                                        .member = (uint32_t)(peer - peers->peers)};
}

/* Is it the restart word of this node, or of a member that is connected? */
static bool is_present(const struct tn__peers *peers, uint64_t restart_word)
{
    bool is = false;
    for (uint32_t i = 0; i < peers->members_count; i++) {
        is |= peers->peers[i].restart_word == restart_word &&
              (i == peers->self || tn__peers_connected(peers, i));
    }
    return is;
}

/* ---- A round --------------------------------------------------------------------------------- */

static void end_round(struct peer *peer)
{
    struct search *search = &peer->search;
    if (strcmp(search->why, search->round_why) != 0 && search->round_why[0] != '\0') {
        tn__peers_log(peer->peers, TN_LEVEL_INFO, "member %s (%s) is not found at %s",
                      peer->is.name, peer->is.address_text, search->round_why);
    }
    memcpy(search->why, search->round_why, sizeof(search->why));
}

static void dial_fallback(struct peer *peer, bool needs_tls)
{
    struct search *search = &peer->search;
    search->link = tn__link_dial_at(peer, peer->peers->fallbacks.list[search->index].addresses,
                                    search->rounds_count, needs_tls);
    if (search->link != NULL) { /* without memory, the next round tries again */
        search->link->is_fallback = true;
    }
}

static void dial_next_fallback(struct peer *peer)
{
    struct search *search = &peer->search;
    while (search->left != 0) {
        search->index = tn__fallback_next(search->left, search->found);
        search->left &= ~(1U << search->index);
        if (!is_present(peer->peers, peer->peers->fallback_words[search->index])) {
            dial_fallback(peer, peer->needs_tls);
            return;
        }
    }
    end_round(peer);
}

void tn__search_begin(struct peer *peer)
{
    struct search *search = &peer->search;
    search->has_stored_failed = true;
    if (search->link != NULL || peer->peers->closing || peer->peers->silent) {
        return;
    }
    const struct tn__fallback_search wanted = search_for(peer);
    search->left = tn__fallback_candidates(&wanted);
    search->rounds_count += 1;
    search->round_why[0] = '\0';
    search->has_answer = false;
    dial_next_fallback(peer);
}

/* Keep the reason that helps most: the first one of a process that answers, or else the first of
 * all. That the address belongs to another member is no reason. */
static void note_reason(struct search *search, const struct link *link, const char *why)
{
    const struct tn__peers *peers = link->peers;
    bool is_answer = tn__stream_is_dialled(link->stream);
    if (why[0] == '\0' || is_present(peers, link->restart_word) || search->has_answer ||
        (!is_answer && search->round_why[0] != '\0')) {
        return;
    }
    struct tn__text text;
    tn__text_init(&text, search->round_why, sizeof(search->round_why));
    tn__text_add(&text, "%s: %s", peers->fallbacks.list[search->index].addresses, why);
    search->has_answer = is_answer;
}

void tn__search_forget(struct link *link, int error, const char *why)
{
    struct tn__peers *peers = link->peers;
    struct peer *peer = &peers->peers[link->member];
    struct search *search = &peer->search;
    tn_assert(search->link == link);
    bool lacks_tls = error == TN_ERROR_TLS && peers->tls != NULL &&
                     tn__stream_tls(link->stream) == NULL && link->phase != LINK_DIALLING;
    peers->fallback_words[search->index] = link->restart_word;
    note_reason(search, link, why);
    search->link = NULL;
    free(link);
    if (lacks_tls) {
        dial_fallback(peer, true);
    } else {
        dial_next_fallback(peer);
    }
}

void tn__search_end(struct peer *peer, const struct link *connected)
{
    struct search *search = &peer->search;
    if (search->link != NULL && search->link == connected) {
        search->found = search->index;
        peer->peers->fallback_words[search->index] = connected->restart_word;
    } else if (search->link != NULL) {
        tn__stream_close(search->link->stream);
        free(search->link);
    }
    search->link = NULL;
    search->why[0] = '\0';
}

/* ---- For the other files --------------------------------------------------------------------- */

void tn__peer_explain(const struct peer *peer, char why[TN_WHY_BYTES_MAX + 1])
{
    struct tn__text text;
    tn__text_init(&text, why, TN_WHY_BYTES_MAX + 1);
    tn__text_add(&text, "%s", peer->why);
    if (peer->search.why[0] != '\0') {
        tn__text_add(&text, "%sat %s", text.length > 0 ? "; " : "", peer->search.why);
    }
}

static bool is_made_out_to(const void *tls, const char *host, const char *name)
{
    return tn__tls_made_out_to(tls, host, name);
}

bool tn__search_certifies(const struct peer *peer, const struct tn__tls *tls)
{
    const struct tn__fallback_search wanted = search_for(peer);
    return tn__fallback_certifies(&wanted, is_made_out_to, tls);
}

uint16_t tn__peer_port(const struct peer *peer)
{
    const struct tn__fallbacks *fallbacks = &peer->peers->fallbacks;
    const struct tn__fallback_search wanted = search_for(peer);
    bool is_pinned = (wanted.roster->pinned >> wanted.member & 1U) != 0;
    for (uint32_t i = 0; i < fallbacks->count && !is_pinned; i++) {
        const char *addresses = fallbacks->list[i].addresses;
        struct tn__address first;
        enum tn__scheme scheme;
        if (strcmp(fallbacks->list[i].name, peer->is.name) == 0 &&
            tn__address_next(&addresses, &first, &scheme)) {
            return first.port_number;
        }
    }
    return peer->is.address.port_number;
}

const char *tn__peers_fallback_in_use(const struct tn__peers *peers, uint32_t member)
{
    const struct peer *peer = &peers->peers[member];
    return tn__peers_connected(peers, member) && peer->link->is_fallback &&
                   peer->search.has_stored_failed
               ? peers->fallbacks.list[peer->search.found].addresses
               : NULL;
}
