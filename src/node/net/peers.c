/* The other members: connections, their watch and their renewal. See peers.h; the greeting itself
 * is in peers_greeting.c.
 *
 * inv. 1: peer->link is set for a member that is being dialled, greeted as dialled, or connected;
 * an accepted link stands in `strangers` until it is connected. inv. 2: a link has a stream until
 * it is forgotten; it is forgotten before or when that ends. */
#define _GNU_SOURCE
#include "node/net/peers_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/random.h"

void tn__peers_log(struct tn__peers *peers, enum tn_level level, const char *format, ...)
{
    char text[3 * TN_WHY_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    peers->events->on_log(peers->owner, level, text);
}

int tn__peers_member_set(struct tn__peers_member *member, const char *addresses, char *why,
                         size_t why_size)
{
    if (strlen(addresses) > TN_ADDRESS_BYTES_MAX) {
        return tn__address_parse(&member->address, addresses, why, why_size);
    }
    char rest[TN_ADDRESS_BYTES_MAX + 1];
    snprintf(rest, sizeof(rest), "%s", addresses);
    for (char *comma; (comma = strrchr(rest, ',')) != NULL; *comma = '\0') {
        struct tn__address later;
        if (tn__address_parse(&later, comma + 1, why, why_size) != TN_OK) {
            return TN_ERROR_INVALID;
        }
    }
    int error = tn__address_parse(&member->address, rest, why, why_size);
    if (error == TN_OK) {
        memcpy(member->address_text, rest, sizeof(rest));
        snprintf(member->addresses, sizeof(member->addresses), "%s", addresses);
    }
    return error;
}

/* ---- Links ----------------------------------------------------------------------------------- */

static size_t on_bytes(void *owner, const uint8_t *bytes, size_t length);
static void on_open(void *owner);
static void on_close(void *owner, int error, const char *why);

static const struct tn__stream_events stream_events = {
    .on_open = on_open,
    .on_bytes = on_bytes,
    .on_close = on_close,
    .reads_to_end = true, /* a member that stops sends its locks and releases last */
};

static struct tn__stream_options stream_options(struct link *link)
{
    return (struct tn__stream_options){
        .events = &stream_events,
        .owner = link,
        .tls = link->peers->tls,
        .input_bytes_max = TN_FRAME_BYTES_MAX,
        .output_bytes_max = TN_PEERS_OUTPUT_BYTES_MAX,
    };
}

static struct link *link_make(struct tn__peers *peers, enum link_phase phase, uint32_t member)
{
    struct link *link = calloc(1, sizeof(*link));
    if (link != NULL) {
        link->peers = peers;
        link->phase = phase;
        link->member = member;
    }
    return link;
}

uint64_t tn__peers_back_off_ms(struct tn__peers *peers, uint32_t *step)
{
    uint64_t whole = (uint64_t)TN_PEERS_BACK_OFF_MS_MIN << *step;
    if (whole >= TN_PEERS_BACK_OFF_MS_MAX) {
        whole = TN_PEERS_BACK_OFF_MS_MAX;
    } else {
        *step += 1;
    }
    return whole / 2 + tn__random_below(&peers->random, whole / 2 + 1);
}

struct link *tn__link_dial_at(struct peer *peer, const char *addresses, uint32_t rotation,
                              bool needs_tls)
{
    struct tn__peers *peers = peer->peers;
    struct link *link = link_make(peers, LINK_DIALLING, (uint32_t)(peer - peers->peers));
    if (link == NULL) {
        return NULL;
    }
    struct tn__stream_options options = stream_options(link);
    options.tls = tn__peers_is_plain(peers) && !needs_tls ? NULL : options.tls;
    link->stream = tn__stream_dial(peers->net, &options, addresses, rotation);
    if (link->stream == NULL) {
        free(link);
        return NULL;
    }
    return link;
}

struct link *tn__link_dial_bulk(struct peer *peer)
{
    struct link *link = link_make(peer->peers, LINK_DIALLING, peer->link->member);
    if (link == NULL) {
        return NULL;
    }
    link->connection = TN_CHANNEL_BULK;
    struct tn__stream_options options = stream_options(link);
    options.tls = tn__stream_tls(peer->link->stream) == NULL ? NULL : options.tls;
    link->stream = tn__stream_dial_same(peer->link->stream, &options);
    if (link->stream == NULL) {
        free(link);
        return NULL;
    }
    return link;
}

static void dial(struct peer *peer);

static void on_redial(uv_timer_t *timer)
{
    dial(timer->data);
}

static void dial_later(struct peer *peer)
{
    if (!peer->peers->closing && !peer->peers->silent) {
        uint64_t wait_ms = tn__peers_back_off_ms(peer->peers, &peer->back_off_step);
        if (peer->quick_dials > 0) {
            peer->quick_dials -= 1;
            wait_ms = wait_ms < TN_PEERS_QUICK_MS_MAX ? wait_ms : TN_PEERS_QUICK_MS_MAX;
        }
        uv_timer_start(&peer->redial, on_redial, wait_ms, 0);
    }
}

/* The member with the higher id makes the connection. A free place has no id. A member that will
 * not be seen again has no address. */
static bool is_dialled(const struct peer *peer)
{
    return peer->id != 0 && peer->id < peer->peers->hello.node && peer->is.address_text[0] != '\0';
}

void tn__peer_dial(struct peer *peer)
{
    if (peer->link != NULL || peer->peers->closing || peer->peers->silent) {
        return;
    }
    struct link *link =
        tn__link_dial_at(peer, peer->is.addresses, peer->failed_dials, peer->needs_tls);
    if (link == NULL) {
        dial_later(peer);
        return;
    }
    peer->link = link;
    if (peer->state == 0) {
        peer->state = TN_MEMBER_CONNECTING;
    }
}

static void strangers_remove(struct link *link)
{
    for (uint32_t i = 0; i < TN_PEERS_STRANGERS_MAX; i++) {
        if (link->peers->strangers[i] == link) {
            link->peers->strangers[i] = NULL;
        }
    }
}

static void dial(struct peer *peer)
{
    if (is_dialled(peer)) {
        tn__peer_dial(peer);
    }
}

/* Without a key or TLS any stranger can cause this, with another reason each time. What cannot be
 * written is not noted either, so that it is news the next time. */
static void trouble_of_accepted(struct peer *peer, const struct link *link,
                                enum tn_member_state state, int error, const char *why)
{
    bool news = peer->state != state || strcmp(peer->why, why) != 0;
    if (news && tn__peers_may_log(peer->peers)) {
        peer->refusal_cause = link->refusal_cause;
        tn__peer_trouble(peer, state, error, why);
    }
}

void tn__link_forget(struct link *link, enum tn_member_state state, int error, const char *why)
{
    struct tn__peers *peers = link->peers;
    strangers_remove(link);
    if (link->connection == TN_CHANNEL_BULK) {
        tn__bulk_forget(link, state, error, why);
        return;
    }
    if (tn__link_is_searching(link)) {
        tn__search_forget(link, error, why);
        return;
    }
    struct peer *peer = link->member == TN_HELLO_NO_MEMBER ? NULL : &peers->peers[link->member];
    if (peer == NULL || peer->link != link) {
        if (peer != NULL && peer->link == NULL) {
            trouble_of_accepted(peer, link, state, error, why);
        }
        free(link);
        return;
    }
    peer->link = NULL;
    peer->offered_name[0] = '\0';
    peer->refusal_cause = link->refusal_cause;
    peer->was_reached = tn__stream_is_dialled(link->stream);
    peer->needs_tls = error == TN_ERROR_TLS || (peer->needs_tls && state == TN_MEMBER_REFUSED);
    tn__peer_trouble(peer, state, error, why);
    tn__bulk_end(peer);
    if (link->phase == LINK_CONNECTED) {
        peers->counters->disconnects += 1;
        if (link->age_ticks >= TN_PEERS_SETTLED_TICKS) {
            peer->back_off_step = 0;
            peer->quick_dials = TN_PEERS_QUICK_DIALS;
        }
        peers->events->on_disconnected(peers->owner, link->member);
    } else {
        peer->failed_dials += 1;
        if (!link->is_given_up) {
            tn__search_begin(peer);
        }
    }
    if (is_dialled(peer)) {
        dial_later(peer);
    }
    free(link);
}

void tn__link_connected(struct link *link)
{
    struct tn__peers *peers = link->peers;
    tn_assert(link->member < peers->members_count && link->member != peers->self);
    struct peer *peer = &peers->peers[link->member];
    strangers_remove(link);
    if (link->connection == TN_CHANNEL_BULK) {
        tn__bulk_connected(link);
        return;
    }
    if (peer->link != NULL && peer->link != link) {
        struct link *old = peer->link;
        struct tn__stream *stream = old->stream;
        old->is_given_up = true;
        tn__link_forget(old, TN_MEMBER_WAITING, TN_ERROR_CLOSED, "replaced by a newer connection");
        tn__stream_close(stream);
    }
    tn__search_end(peer, link);
    peer->link = link;
    link->phase = LINK_CONNECTED;
    link->age_ticks = 0;
    peer->state = TN_MEMBER_CONNECTED;
    peer->error = 0;
    peer->why[0] = '\0';
    peer->second_told = false;
    if (peer->restart_word != link->restart_word) {
        peer->quick_dials = TN_PEERS_QUICK_DIALS;
    }
    peer->restart_word = link->restart_word;
    peer->connected_at = uv_hrtime();
    peer->connects_count += 1;
    memcpy(peer->client_url, link->client_url, sizeof(peer->client_url));
    peers->counters->connects += 1;
    tn__peers_log(peers, TN_LEVEL_INFO, "member %s (%s): connected", peer->is.name,
                  peer->is.address_text);
    peers->events->on_connected(peers->owner, link->member, link->restart_word, link->counter);
    tn__link_send_contact(link);
    tn__link_measure(link);
    tn__bulk_dial(peer);
}

void tn__link_fault(struct link *link, enum tn__frame_fault fault)
{
    struct tn__stream *stream = link->stream;
    link->peers->counters->garbage += 1;
    if (link->member == TN_HELLO_NO_MEMBER) {
        tn__peers_stranger_log(link->peers, link, tn__frame_fault_text(fault));
    }
    tn__link_forget(link, TN_MEMBER_WAITING, tn__frame_fault_error(fault),
                    tn__frame_fault_text(fault));
    tn__stream_close(stream);
}

/* ---- What comes ------------------------------------------------------------------------- */

static void answer_ping(struct link *link, const uint8_t *bytes, enum tn__frame_kind kind)
{
    struct tn__peers *peers = link->peers;
    uint64_t word = tn__frame_ping_word(bytes);
    if (kind == TN_FRAME_PONG) {
        tn__link_take_pong(link, word);
        return;
    }
    struct tn__frame_header header;
    tn__peers_header(peers, link->member, &header);
    header.kind = TN_FRAME_PONG;
    header.counter = peers->events->counter(peers->owner);
    uint8_t answer[TN_FRAME_PING_BYTES];
    tn__frame_ping_write(answer, &header, word);
    tn__stream_write(link->stream, answer, sizeof(answer));
    tn__stream_flush(link->stream); /* a ping makes no turn that would do it */
    link->sent = true;
}

enum tn__frame_fault tn__link_open_frame(const struct link *link, const uint8_t *bytes,
                                         uint32_t frame_bytes, struct tn__frame_header *header)
{
    const struct tn__peers *peers = link->peers;
    const struct tn__frame_expected expected = {
        .cluster_tag = peers->cluster_tag,
        .restart_word = link->restart_word,
        .sender = peers->peers[link->member].id,
        .receiver = peers->hello.node,
    };
    return tn__frame_open(bytes, frame_bytes, &expected, header);
}

/* Take one frame of a connected member. False: the link is gone. */
static bool take_frame(struct link *link, const uint8_t *bytes, uint32_t frame_bytes)
{
    struct tn__peers *peers = link->peers;
    struct tn__frame_header header;
    enum tn__frame_fault fault = tn__link_open_frame(link, bytes, frame_bytes, &header);
    if (fault == TN_FRAME_FAULT_NONE) {
        peers->counters->frames_in += 1;
        peers->counters->bytes_in += frame_bytes;
        peers->peers[link->member].traffic.bytes_in += frame_bytes;
        switch (header.kind) {
        case TN_FRAME_ITEMS:
            if (header.items_count > 0 && link->connection == TN_CHANNEL_BULK) {
                fault = TN_FRAME_FAULT_KIND;
            } else if (header.items_count > 0) {
                fault = peers->events->on_items(peers->owner, link->member, bytes, &header);
            }
            break;
        case TN_FRAME_LOG:
        case TN_FRAME_LEVEL:
        case TN_FRAME_NOTE:
        case TN_FRAME_TAKEOVER:
            fault = TN_FRAME_FAULT_KIND;
            if (peers->events->on_messages != NULL) {
                fault = peers->events->on_messages(peers->owner, link->member, bytes, &header);
            }
            break;
        case TN_FRAME_LOCK:
            fault = TN_FRAME_FAULT_KIND;
            if (peers->events->on_lock != NULL) {
                fault = peers->events->on_lock(peers->owner, link->member, bytes, &header);
            }
            break;
        case TN_FRAME_REPORT:
            fault = tn__link_take_contact(link, bytes);
            break;
        case TN_FRAME_PING:
        case TN_FRAME_PONG:
            answer_ping(link, bytes, header.kind);
            break;
        case TN_FRAME_REFUSAL:
            tn__link_refused(link, bytes, &header);
            return false;
        default:
            fault = TN_FRAME_FAULT_KIND; /* a second HELLO */
            break;
        }
    }
    if (fault != TN_FRAME_FAULT_NONE) {
        tn__link_fault(link, fault);
        return false;
    }
    return true;
}

static size_t on_bytes(void *owner, const uint8_t *bytes, size_t length)
{
    struct link *link = owner;
    link->silent_ticks = 0;
    size_t taken = 0;
    while (taken < length) {
        const uint8_t *frame = bytes + taken;
        uint32_t frame_bytes = 0;
        enum tn__frame_fault fault = tn__frame_scan(frame, length - taken, &frame_bytes);
        bool known = link->phase == LINK_CONNECTED || link->phase == LINK_GREETED;
        if (fault == TN_FRAME_FAULT_NONE && !known && length - taken > 5 &&
            frame[5] != TN_FRAME_HELLO && frame[5] != TN_FRAME_REFUSAL &&
            frame[5] != TN_FRAME_PROOF && frame[5] != TN_FRAME_REPORT) {
            fault = TN_FRAME_FAULT_KIND; /* a stranger is not listened to for longer */
        }
        if (fault != TN_FRAME_FAULT_NONE) {
            tn__link_fault(link, fault);
            return length;
        }
        if (frame_bytes == 0) {
            break;
        }
        taken += frame_bytes;
        bool stays = true;
        if (link->phase != LINK_CONNECTED) {
            stays = tn__link_greet(link, frame, frame_bytes);
        } else {
            stays = take_frame(link, frame, frame_bytes);
        }
        if (!stays) {
            return length;
        }
    }
    const struct tn__peers *peers = link->peers;
    if (taken < length && link->connection == TN_CHANNEL_BULK && link->phase == LINK_CONNECTED &&
        peers->events->on_part != NULL) {
        peers->events->on_part(peers->owner, link->member, length - taken);
    }
    return taken;
}

static void on_open(void *owner)
{
    struct link *link = owner;
    if (link->phase == LINK_DIALLING) {
        tn__link_begin(link);
    } else if (tn__link_is_derived(link)) {
        link->phase = LINK_HELLO_AWAITED;
    }
}

static void on_close(void *owner, int error, const char *why)
{
    struct link *link = owner;
    if (error == TN_ERROR_BUSY) {
        link->peers->counters->floods += 1;
    }
    /* A member that stops during the handshake closes or resets the connection. */
    if (link->member == TN_HELLO_NO_MEMBER && error != TN_ERROR_CLOSED && error != TN_ERROR_IO) {
        tn__peers_stranger_log(link->peers, link, why);
    }
    tn__link_forget(link, TN_MEMBER_WAITING, error, why);
}

void tn__link_cut(struct link *link, int error, const char *why)
{
    struct tn__stream *stream = link->stream;
    tn__link_forget(link, TN_MEMBER_WAITING, error, why);
    tn__stream_close(stream);
}

struct link *tn__link_accept(struct tn__peers *peers, uv_stream_t *listening)
{
    enum link_phase phase = peers->key.length > 0 ? LINK_NONCE_AWAITED : LINK_HELLO_AWAITED;
    struct link *link = link_make(peers, phase, TN_HELLO_NO_MEMBER);
    if (link == NULL) {
        return NULL;
    }
    struct tn__stream_options options = stream_options(link);
    options.may_be_plain = true; /* a reporter (peers_report.c) */
    link->needs_tls = !tn__tls_context_is_optional(peers->tls) &&
                      tn__listener_scheme(listening) != TN_SCHEME_HTTP;
    link->stream = tn__stream_accept(peers->net, &options, listening);
    if (link->stream == NULL) {
        free(link);
        return NULL;
    }
    return link;
}

/* ---- For the owner ---------------------------------------------------------------------- */

bool tn__peers_connected(const struct tn__peers *peers, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    const struct link *link = peers->peers[member].link;
    return link != NULL && link->phase == LINK_CONNECTED;
}

bool tn__peers_was_reached(const struct tn__peers *peers, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    return peers->peers[member].was_reached;
}

void tn__peers_header(const struct tn__peers *peers, uint32_t member,
                      struct tn__frame_header *header)
{
    memset(header, 0, sizeof(*header));
    bool is_connected = member != TN_HELLO_NO_MEMBER && tn__peers_connected(peers, member);
    header->version = is_connected ? peers->peers[member].link->version : TN_PROTOCOL_VERSION_MIN;
    header->cluster_tag = peers->cluster_tag;
    header->restart_word = peers->hello.restart_word;
    header->sender = peers->hello.node;
    header->receiver = member == TN_HELLO_NO_MEMBER ? 0 : peers->peers[member].id;
}

bool tn__peers_send(struct tn__peers *peers, uint32_t member, const uint8_t *bytes, uint32_t length)
{
    struct tn__peers_traffic *traffic = &peers->peers[member].traffic;
    if (!tn__peers_connected(peers, member)) {
        traffic->unsent += 1;
        return false;
    }
    struct link *link = peers->peers[member].link;
    tn__stream_write(link->stream, bytes, length);
    link->sent = true;
    link->dirty = true;
    peers->counters->frames_out += 1;
    peers->counters->bytes_out += length;
    traffic->bytes_out += length;
    return true;
}

bool tn__peers_ping(struct tn__peers *peers, uint32_t member, uint64_t word)
{
    struct tn__frame_header header;
    tn__peers_header(peers, member, &header);
    header.kind = TN_FRAME_PING;
    header.counter = peers->events->counter(peers->owner);
    uint8_t bytes[TN_FRAME_PING_BYTES];
    tn__frame_ping_write(bytes, &header, word);
    return tn__peers_send(peers, member, bytes, sizeof(bytes));
}

static bool link_flush(struct link *link)
{
    if (link == NULL || !link->dirty) {
        return false;
    }
    link->dirty = false;
    tn__stream_flush(link->stream);
    return true;
}

void tn__peers_flush(struct tn__peers *peers, uint32_t bulk_most)
{
    for (uint32_t i = 0; i < peers->members_count; i++) {
        (void)link_flush(peers->peers[i].link); /* what must not wait goes first */
    }
    for (uint32_t i = 0; i < peers->members_count && bulk_most > 0; i++) {
        bulk_most -= link_flush(peers->peers[i].bulk) ? 1 : 0;
    }
}

const struct tn__peers_traffic *tn__peers_traffic(const struct tn__peers *peers, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    return &peers->peers[member].traffic;
}

void tn__peers_status(const struct tn__peers *peers, uint32_t member,
                      struct tn_node_member_status *status)
{
    tn_assert(member < TN_MEMBERS_MAX);
    const struct peer *peer = &peers->peers[member];
    memset(status, 0, sizeof(*status));
    status->id = peer->id;
    status->state = (uint16_t)peer->state;
    status->error = peer->error;
    status->restart_word = peer->restart_word;
    status->connects_count = peer->connects_count;
    if (tn__peers_connected(peers, member)) {
        status->connected_ns = uv_hrtime() - peer->connected_at;
    }
    snprintf(status->name, sizeof(status->name), "%s", peer->is.name);
    snprintf(status->address, sizeof(status->address), "%s", peer->is.address_text);
    snprintf(status->client_url, sizeof(status->client_url), "%s", peer->client_url);
    tn__peer_explain(peer, status->why);
}

/* ---- Life ------------------------------------------------------------------------------------ */

static void peer_init(struct tn__peers *peers, uint32_t index)
{
    struct peer *peer = &peers->peers[index];
    peer->peers = peers;
    int error = uv_timer_init(peers->net->loop, &peer->redial);
    tn_assert(error == 0); /* it only fills in the handle */
    peer->redial.data = peer;
    error = uv_timer_init(peers->net->loop, &peer->redial_bulk);
    tn_assert(error == 0);
    peer->redial_bulk.data = peer;
}

/* Nothing is known of the member yet. */
static void peer_begin(struct peer *peer, tn_node_id id, const struct tn__peers_member *member)
{
    struct tn__peers *peers = peer->peers;
    uint32_t place = (uint32_t)(peer - peers->peers);
    tn_assert(peer->link == NULL && peer->bulk == NULL);
    peer->is = *member;
    peer->id = id;
    peer->state = place == peers->self ? TN_MEMBER_SELF : TN_MEMBER_CONNECTING;
    peer->error = 0;
    peer->restart_word = 0;
    peer->connects_count = 0;
    peer->traffic = (struct tn__peers_traffic){0};
    peer->back_off_step = 0;
    peer->quick_dials = TN_PEERS_QUICK_DIALS;
    peer->outage_ticks = peer->away_ticks = peer->timeouts_count = 0;
    peer->why[0] = '\0';
    peer->client_url[0] = '\0';
    if (place == peers->self) {
        peer->restart_word = peers->hello.restart_word;
        snprintf(peer->client_url, sizeof(peer->client_url), "%s", peers->hello.client_address);
    }
}

int tn__peers_open(struct tn__peers **peers, struct tn__net *net,
                   const struct tn__peers_options *options)
{
    tn_assert(tn__hello_valid(options->hello));
    tn_assert(options->self < options->hello->members.count);
    *peers = NULL;
    struct tn__peers *made = calloc(1, sizeof(*made));
    if (made == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    if (!tn__cluster_key_nonce(made->report_nonces[0]) ||
        !tn__cluster_key_nonce(made->report_nonces[1])) {
        free(made);
        return TN_ERROR_IO;
    }
    made->net = net;
    made->events = options->events;
    made->owner = options->owner;
    made->hello = *options->hello;
    made->self = options->self;
    made->members_count = options->hello->members.count;
    made->tls = options->tls;
    if (options->key != NULL) {
        made->key = *options->key;
    }
    if (options->fallbacks != NULL) {
        made->fallbacks = *options->fallbacks;
    }
    if (options->client_port != NULL) {
        made->client_port = *options->client_port;
    }
    made->messages_left = TN__PEERS_MESSAGES_AT_ONCE;
    made->cluster_tag = tn__frame_cluster_tag(options->hello->cluster_id);
    made->random = options->random;
    made->counters = options->counters;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        peer_init(made, i);
    }
    for (uint32_t i = 0; i < made->members_count; i++) {
        peer_begin(&made->peers[i], options->hello->members.ids[i], &options->members[i]);
    }
    int error = uv_timer_init(net->loop, &made->tick);
    tn_assert(error == 0);
    made->tick.data = made;
    made->handles_open = 2 * TN_MEMBERS_MAX + 1;
    *peers = made;
    return 0;
}

void tn__peers_start(struct tn__peers *peers)
{
    uv_timer_start(&peers->tick, tn__peers_on_tick, TN_PEERS_TICK_MS, TN_PEERS_TICK_MS);
    for (uint32_t i = 0; i < peers->members_count; i++) {
        dial(&peers->peers[i]);
    }
}

void tn__peers_learn(struct tn__peers *peers, const struct tn__roster *roster,
                     const struct tn__peers_member members[TN_MEMBERS_MAX])
{
    tn_assert(roster->ids[peers->self] == peers->hello.node);
    peers->hello.members = *roster;
    peers->members_count =
        roster->count > peers->members_count ? roster->count : peers->members_count;
    for (uint32_t i = 0; i < peers->members_count; i++) {
        struct peer *peer = &peers->peers[i];
        if (peer->id == roster->ids[i]) {
            peer->search.has_stored_failed &= strcmp(peer->is.addresses, members[i].addresses) == 0;
            peer->is = members[i]; /* a new address counts from the next connection on */
            continue;
        }
        uv_timer_stop(&peer->redial);
        if (peer->link != NULL) {
            peer->link->is_given_up = true;
            tn__link_cut(peer->link, TN_ERROR_REMOVED, "it has left the cluster");
            uv_timer_stop(&peer->redial);
        }
        tn__search_end(peer, NULL);
        peer_begin(peer, roster->ids[i], &members[i]);
        dial(peer);
    }
}

static void handle_closed(struct tn__peers *peers)
{
    tn_assert(peers->handles_open > 0);
    peers->handles_open -= 1;
    if (peers->handles_open == 0) {
        tn__cluster_key_forget(&peers->key);
        free(peers);
    }
}

static void on_redial_closed(uv_handle_t *handle)
{
    const struct peer *peer = handle->data;
    handle_closed(peer->peers);
}

static void on_tick_closed(uv_handle_t *handle)
{
    handle_closed(handle->data);
}

/* The last frames have the locks that move, so wait until the member has read them. One that is
 * paused would only delay the stop. It sends nothing that causes a reset, and reads them later. */
static void finish_control(const struct link *link, uint64_t linger_ms)
{
    if (link->phase == LINK_CONNECTED && link->silent_ticks <= 2) {
        tn__stream_shut_down(link->stream, linger_ms);
    } else {
        tn__stream_finish(link->stream, linger_ms);
    }
}

void tn__peers_close(struct tn__peers *peers, uint64_t linger_ms)
{
    if (peers == NULL) {
        return;
    }
    peers->closing = true;
    tn__listener_close(peers->listener);
    tn__calls_back_end(peers);
    for (uint32_t i = 0; i < TN_PEERS_STRANGERS_MAX; i++) {
        if (peers->strangers[i] != NULL) {
            tn__stream_close(peers->strangers[i]->stream);
            free(peers->strangers[i]);
        }
    }
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        struct peer *peer = &peers->peers[i];
        if (peer->link != NULL) {
            finish_control(peer->link, linger_ms);
            free(peer->link);
            peer->link = NULL;
        }
        if (peer->bulk != NULL) {
            tn__stream_finish(peer->bulk->stream, linger_ms);
            free(peer->bulk);
            peer->bulk = NULL;
        }
        tn__search_end(peer, NULL);
        uv_close((uv_handle_t *)&peer->redial, on_redial_closed);
        uv_close((uv_handle_t *)&peer->redial_bulk, on_redial_closed);
    }
    uv_close((uv_handle_t *)&peers->tick, on_tick_closed);
}
