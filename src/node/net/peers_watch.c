/* The watch over connections: twice a second each of them must have received something, and sends
 * something. See "Silence" in peers.h. */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

/* ---- The watch -------------------------------------------------------------------------- */

static void watch_link(struct link *link)
{
    if (tn__stream_is_resolving(link->stream)) {
        return;
    }
    link->age_ticks += 1;
    link->silent_ticks += 1;
    struct tn__peers *peers = link->peers;
    if (link->phase != LINK_CONNECTED) {
        if (link->age_ticks > TN_PEERS_GREETING_TICKS) {
            peers->counters->strangers += link->member == TN_HELLO_NO_MEMBER ? 1 : 0;
            char why[TN_WHY_BYTES_MAX + 1];
            tn__stream_explain_wait(link->stream, "no answer within 3 s", why, sizeof(why));
            tn__link_cut(link, TN_ERROR_TIMEOUT, why);
        }
        return;
    }
    if (link->silent_ticks > TN_PEERS_SILENT_TICKS) {
        peers->counters->silences += 1;
        tn__link_cut(link, TN_ERROR_TIMEOUT, "it has sent nothing for 3 s");
        return;
    }
    if (!link->sent) {
        tn__link_send_empty(link);
    }
    link->sent = false;
    tn__stream_trim(link->stream);
}

/* ---- Round trips ------------------------------------------------------------------------- */

void tn__link_measure(struct link *link)
{
    if (link->pinged_at == 0) {
        link->pinged_at = uv_hrtime();
        (void)tn__peers_ping(link->peers, link->member, link->pinged_at);
        tn__stream_flush(link->stream); /* a tick makes no turn that would do it */
    }
}

static void measure(struct tn__peers *peers, uint32_t member)
{
    struct peer *peer = &peers->peers[member];
    if (tn__peers_connected(peers, member)) {
        tn__link_measure(peer->link);
    } else if (member != peers->self && peer->id != 0) {
        peer->traffic.unsent += 1;
    }
}

void tn__link_take_pong(struct link *link, uint64_t word)
{
    struct tn__peers *peers = link->peers;
    struct peer *peer = &peers->peers[link->member];
    if (word != link->pinged_at || word == 0) {
        if (peers->events->on_pong != NULL) {
            peers->events->on_pong(peers->owner, link->member, word);
        }
        return;
    }
    tn_time passed = uv_hrtime() - word;
    uint32_t border = 0;
    while (border < TN_PEERS_ROUND_TRIP_BORDERS && passed > TN_PEERS_ROUND_TRIP_NS_MIN << border) {
        border++;
    }
    peer->traffic.round_trips[border] += 1;
    peer->traffic.round_trips_ns += passed;
    link->pinged_at = 0;
    if (peers->events->on_round_trip != NULL) {
        peers->events->on_round_trip(peers->owner, link->member, passed);
    }
}

/* ---- The tick ---------------------------------------------------------------------------- */

/* Dial a member that should have dialled this node, but has not: see peers.h. */
static void watch_absence(struct peer *peer)
{
    bool is_awaited = peer->id > peer->peers->hello.node && peer->is.address_text[0] != '\0' &&
                      (peer->link == NULL || peer->link->phase != LINK_CONNECTED);
    peer->awaited_ticks = is_awaited ? peer->awaited_ticks + 1 : 0;
    if (peer->awaited_ticks == TN_PEERS_AWAITED_TICKS) {
        peer->awaited_ticks = 0;
        tn__peer_dial(peer);
    }
}

void tn__peers_state_last_write(struct tn__peers *peers, struct tn__last_write last_write)
{
    peers->hello.last_write = last_write;
}

void tn__peers_on_tick(uv_timer_t *timer)
{
    struct tn__peers *peers = timer->data;
    if (peers->events->on_tick != NULL) {
        peers->events->on_tick(peers->owner);
    }
    tn__peers_allow_messages(peers);
    tn__calls_back_watch(peers);
    for (uint32_t i = 0; i < TN_PEERS_STRANGERS_MAX; i++) {
        if (peers->strangers[i] != NULL) {
            watch_link(peers->strangers[i]);
        }
    }
    for (uint32_t i = 0; i < peers->members_count; i++) {
        measure(peers, i); /* first: after a PING no empty frame is needed */
        if (peers->peers[i].link != NULL) {
            watch_link(peers->peers[i].link); /* may end both */
        }
        if (peers->peers[i].search.link != NULL) {
            watch_link(peers->peers[i].search.link);
        }
        if (peers->peers[i].bulk != NULL) {
            watch_link(peers->peers[i].bulk);
        }
        watch_absence(&peers->peers[i]);
        tn__peer_count_outage(&peers->peers[i]);
    }
}
