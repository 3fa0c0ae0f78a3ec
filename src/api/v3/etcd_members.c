/* The members of the cluster in etcd's API: listed, changed, and asked to lead.
 *
 * New members join by themselves (docs/members.md). So MemberAdd only reserves a place, which is
 * listed until a member with its address has joined. Clients know the place by an id, and the
 * member keeps this id for ever. Other members have ids made from the cluster's id and their own.
 * Both kinds are the same at all members.
 *
 * A removal, a promotion, a new address and a new leader are answered when they are facts (G6).
 * The replica reports that of a change (replica/member_change.h). A hand-over is polled. */
#define _GNU_SOURCE
#include "api/v3/etcd_host.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "flags/flag_values.h"
#include "net/address.h"
#include "os/clock.h"

/* A single member may have no port for others. Clients rely on a URL, so it has etcd's default. */
#define NO_PEER_URL "http://localhost:2380"

/* ---- Members --------------------------------------------------------------------------------- */

/* Does the cluster answer changes when they are over? Else it has the rules of release afc5a8d9. */
static bool takes_orders(const struct tn_node *node)
{
    return tn_node_feature_level(node) >= TN_FEATURE_MEMBER_ORDERS;
}

/* Where clients reach the member at this place; "": not known. A connection shows which of its
 * addresses can be reached from here. */
static void find_client_url(const struct tn_node *node, uint32_t place,
                            char url[TN_CLIENT_URL_BYTES_MAX + 1])
{
    struct tn_node_member_status status = {0};
    const char *found = tn__node_config_of(node)->client_url;
    if (place != tn__node_config_of(node)->self) {
        tn__peers_status(tn__node_peers_of(node), place, &status);
        bool is_known =
            status.client_url[0] != '\0' || tn__peers_connected(tn__node_peers_of(node), place);
        found = is_known ? status.client_url : tn__node_config_of(node)->roster.client_urls[place];
    }
    snprintf(url, TN_CLIENT_URL_BYTES_MAX + 1, "%s", found);
}

/* A member that leaves is listed until it can be stopped. */
static bool is_listed(const struct tn_node *node, uint32_t place)
{
    const struct tn__roster *roster = &tn__node_config_of(node)->roster;
    if (tn__node_config_of(node)->ids[place] == 0 ||
        (place == tn__node_config_of(node)->self && tn__node_greeting_of(node)->removed)) {
        return false;
    }
    return (roster->leaving >> place & 1U) == 0 ||
           (takes_orders(node) && !tn__roster_is_replaced(roster, place));
}

/* One URL for each address of a list. The roster has no schemes, so each gets that of this
 * member. */
static void fill_peer_urls(struct tn__etcd_call *call, const char *addresses,
                           struct tn__etcd_member *member)
{
    bool is_plain = tn__peers_is_plain(tn__node_peers_of(tn__etcd_node_of(call)));
    size_t count = 1;
    for (const char *at = addresses; *at != '\0'; at++) {
        count += *at == ',' ? 1 : 0;
    }
    struct tn__span *urls = tn__arena_take(&call->arena, count * sizeof(*urls));
    member->peer_urls.at = urls;
    for (size_t i = 0; i < count && urls != NULL; i++) {
        char address[TN_ADDRESS_BYTES_MAX + 1];
        size_t length = strcspn(addresses, ",");
        snprintf(address, sizeof(address), "%.*s", (int)length, addresses);
        addresses += length + (addresses[length] == ',' ? 1 : 0);
        urls[i] = length == 0 ? tn__span_of(NO_PEER_URL)
                              : tn__etcd_join(call, is_plain ? "http://" : "https://", address);
        if (urls[i].at == NULL) {
            return;
        }
        member->peer_urls.count++;
    }
}

/* With the lock. */
static void fill_member(struct tn__etcd_call *call, uint32_t place, struct tn__etcd_member *member)
{
    const struct tn_node *node = tn__etcd_node_of(call);
    const struct tn__node_config *config = tn__node_config_of(node);
    char url[TN_CLIENT_URL_BYTES_MAX + 1];
    struct tn__span *client_url = tn__arena_take(&call->arena, sizeof(*client_url));
    find_client_url(node, place, url);
    member->id = tn__etcd_member_number(call->service, config->ids[place]);
    member->name = tn__etcd_join(call, "", config->members[place].name);
    member->is_learner = tn__roster_part(&config->roster, place) != TN_PART_VOTER;
    fill_peer_urls(call, config->members[place].addresses, member);
    if (client_url != NULL && url[0] != '\0') {
        *client_url = tn__etcd_join(call, "", url);
        member->client_urls.at = client_url;
        member->client_urls.count = 1;
    }
}

/* With the lock. */
static void fill_seat(struct tn__etcd_call *call, const struct tn__kv_reservation *seat,
                      const char *addresses, struct tn__etcd_member *member)
{
    member->id = tn__etcd_seat_number(call->service, seat);
    member->is_learner = seat->is_learner;
    fill_peer_urls(call, addresses, member);
}

struct members {
    struct tn__etcd_header header;
    struct tn__etcd_member list[2 * TN_MEMBERS_MAX];
    int32_t places[2 * TN_MEMBERS_MAX]; /* in the roster; -1: a reserved one without a member */
    char addresses[2 * TN_MEMBERS_MAX][TN_ADDRESS_BYTES_MAX + 1]; /* with commas */
    uint32_t count;
};

/* The members, and then the reserved places. */
static void list_members(struct tn__etcd_call *call, struct members *members)
{
    const struct tn__node_config *config = tn__node_config_of(tn__etcd_node_of(call));
    struct tn__kv_reservation seats[TN_MEMBERS_MAX];
    memset(members, 0, sizeof(*members));
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &members->header);
    members->header.revision = 0;
    for (uint32_t i = 0; i < config->members_count; i++) {
        if (is_listed(tn__etcd_node_of(call), i)) {
            members->places[members->count] = (int32_t)i;
            memcpy(members->addresses[members->count], config->members[i].addresses,
                   sizeof(members->addresses[0]));
            fill_member(call, i, &members->list[members->count++]);
        }
    }
    uint32_t seats_count = tn__kv_reserved(call->service->kv, seats);
    for (uint32_t i = 0; i < seats_count; i++) {
        if (seats[i].member == 0 &&
            tn__etcd_seat_holder(&seats[i], tn__etcd_roster(tn__etcd_node_of(call))) == 0) {
            members->places[members->count] = -1;
            char *addresses = members->addresses[members->count];
            memcpy(addresses, seats[i].address.at, seats[i].address.count);
            fill_seat(call, &seats[i], addresses, &members->list[members->count++]);
        }
    }
    tn__etcd_unlock(call->service);
}

static void answer_members(struct tn__etcd_call *call)
{
    struct members members;
    list_members(call, &members);
    tn__etcd_answer(call, &tn__etcd_members_response_type,
                    &(struct tn__etcd_members_response){.header = &members.header,
                                                        .members = {members.list, members.count}});
}

static const struct tn__etcd_family list_family = {.take_latest = answer_members};

void tn__etcd_member_list(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_list_request *request = call->request;
    if (request->linearizable) {
        call->family = &list_family;
        tn__etcd_latest(call);
    } else {
        answer_members(call);
    }
}

/* ---- Changes of the members ------------------------------------------------------------------ */

/* Can the members change? If not, the call is answered. */
static bool may_change(struct tn__etcd_call *call)
{
    bool can_change = tn__node_config_of(tn__etcd_node_of(call))->roster.version != 0;
    if (!can_change) {
        tn__etcd_refuse(call, 12, "the members of this cluster are fixed");
    }
    return can_change;
}

/* The address in a URL; NULL: it has none. `text` gets the URL. */
static const char *read_url(struct tn__span url, char text[TN_ADDRESS_BYTES_MAX + 1])
{
    struct tn__address parsed;
    if (url.count == 0 || url.count > TN_ADDRESS_BYTES_MAX) {
        return NULL;
    }
    memcpy(text, url.at, url.count);
    text[url.count] = '\0';
    const char *address = tn__flag_cut_scheme(text);
    return address != text && tn__address_parse(&parsed, address, NULL, 0) == 0 ? address : NULL;
}

/* The addresses in a list of URLs, with commas. False: one is wrong, or they don't fit. */
static bool join_urls(const struct tn__span *urls, size_t count,
                      char addresses[TN_ADDRESS_BYTES_MAX + 1])
{
    addresses[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        char text[TN_ADDRESS_BYTES_MAX + 1];
        const char *address = read_url(urls[i], text);
        if (address == NULL || (!tn__addresses_overlap(addresses, address) &&
                                !tn__address_append(addresses, address))) {
            return false;
        }
    }
    return count > 0;
}

/* Take the addresses of a request. False: they are invalid, which is answered. */
static bool take_urls(struct tn__etcd_call *call, const struct tn__span *urls, size_t count,
                      struct tn__kv_reservation *seat)
{
    struct tn_node *node = tn__etcd_node_of(call);
    char addresses[TN_ADDRESS_BYTES_MAX + 1];
    if (!join_urls(urls, count, addresses)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_INVALID_URLS);
        return false;
    }
    char *comma = strchr(addresses, ',');
    if (comma != NULL && tn_node_feature_level(node) < TN_FEATURE_ADDRESS_LISTS) {
        *comma = '\0';
        tn__node_log(node, TN_LEVEL_WARNING,
                     "below feature level %u a member has one address: %s is used, not %s",
                     TN_FEATURE_ADDRESS_LISTS, addresses, comma + 1);
    }
    seat->address = tn__etcd_join(call, "", addresses);
    if (seat->address.at == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
    }
    return seat->address.at != NULL;
}

/* Has a listed member one of these addresses? They are terminated. */
static bool has_any_of(const struct tn__etcd_member *member, struct tn__span addresses)
{
    for (size_t i = 0; i < member->peer_urls.count; i++) {
        const char *own = tn__flag_cut_scheme((const char *)member->peer_urls.at[i].at);
        if (tn__addresses_overlap(own, (const char *)addresses.at)) {
            return true;
        }
    }
    return false;
}

/* Has a member or a reserved place one of these addresses, but for the one with this id? */
static bool is_taken(struct tn__etcd_call *call, uint64_t id, struct tn__span addresses)
{
    struct members members;
    bool taken = false;
    list_members(call, &members);
    for (uint32_t i = 0; i < members.count; i++) {
        taken = taken || (members.list[i].id != id && has_any_of(&members.list[i], addresses));
    }
    return taken;
}

static void answer_added(struct tn__etcd_call *call, void *response)
{
    (void)response;
    const struct tn__kv_reservation *seat = call->request;
    struct members members;
    struct tn__etcd_member *added = NULL;
    list_members(call, &members);
    for (uint32_t i = 0; i < members.count; i++) {
        added = has_any_of(&members.list[i], seat->address) ? &members.list[i] : added;
    }
    tn__etcd_answer(
        call, &tn__etcd_member_add_response_type,
        &(struct tn__etcd_member_add_response){
            .header = &members.header, .member = added, .members = {members.list, members.count}});
}

static const struct tn__etcd_family add_family = {.take_response = answer_added};

void tn__etcd_member_add(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_add_request *request = call->request;
    struct tn__kv_reservation *seat = tn__arena_take(&call->arena, sizeof(*seat));
    if (seat == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
    } else if (may_change(call) &&
               take_urls(call, request->peer_urls.at, request->peer_urls.count, seat)) {
        seat->is_learner = request->is_learner;
        seat->last_id = tn__node_config_of(tn__etcd_node_of(call))->roster.last_id;
        if (is_taken(call, 0, seat->address)) {
            tn__etcd_fail(call, TN_ETCD_ERROR_URLS_EXIST);
        } else {
            call->family = &add_family;
            tn__etcd_run(call, TN_KV_RESERVE, seat, &tn__etcd_header_response_type);
        }
    }
}

enum tn__calling tn__etcd_calling(struct tn__etcd_store *store)
{
    const struct tn__node_config *config = tn__node_config_of(store->node);
    struct tn__kv_reservation seats[TN_MEMBERS_MAX];
    struct tn_group_status group = {0};
    if (!atomic_load(&store->is_wanted)) {
        return TN_CALLING_OWN; /* no member has the store open */
    }
    /* The reservation is at least a window before the first slot of this member (G2). */
    if (!store->service.is_open ||
        tn__node_groups_look(store->node, TN_STORE_GROUP, &group, 1) == 0 ||
        group.executed + group.log.window_slots < group.log.committed) {
        return TN_CALLING_UNKNOWN;
    }
    enum tn__calling calling = TN_CALLING_OWN;
    tn__etcd_lock(&store->service);
    uint32_t count = tn__kv_reserved(store->kv, seats);
    for (uint32_t i = 0; i < count; i++) {
        if (tn__etcd_seat_holder(&seats[i], tn__etcd_roster(store->node)) ==
            config->ids[config->self]) {
            calling = seats[i].is_learner ? TN_CALLING_LEARNER : TN_CALLING_VOTER;
        }
    }
    tn__etcd_unlock(&store->service);
    return calling;
}

/* ---- Orders ---------------------------------------------------------------------------------- */

/* The longest time of an order, and the time between two looks at it. */
#define ORDER_NS (7 * TN_SECOND)
#define LOOK_NS (20 * TN_MILLISECOND)

struct order {
    struct tn__member_change change; /* must be the first field */
    struct tn__etcd_call *call;
    int32_t place;                  /* of the member at first; -1: the id names a reserved place */
    struct tn__kv_reservation seat; /* its address, and whether it is a learner */
    tn_time handed_at;              /* MoveLeader: the last hand-over */
};

tn_time tn__etcd_orders_at(const struct tn__etcd_store *store)
{
    return store->orders != NULL ? store->orders_at : TN_TIME_NEVER;
}

void tn__etcd_look_at_orders(struct tn__etcd_store *store)
{
    struct tn__etcd_call *next;
    store->orders_at = tn__clock_now() + LOOK_NS;
    for (struct tn__etcd_call *call = store->orders; call != NULL; call = next) {
        next = call->link;
        tn__service_tick(call, tn__clock_now());
    }
}

void tn__etcd_end_order(struct tn__etcd_call *call)
{
    struct tn__etcd_call **link = &tn__etcd_store_of(call)->orders;
    while (*link != call) {
        link = &(*link)->link;
    }
    *link = call->link;
}

void tn__etcd_begin_order(struct tn__etcd_call *call, const struct tn__etcd_family *family)
{
    call->family = family;
    call->link = tn__etcd_store_of(call)->orders;
    tn__etcd_store_of(call)->orders = call;
    family->tick(call);
}

static bool is_late(const struct tn__etcd_call *call)
{
    return tn__clock_now() >= call->begun_at + ORDER_NS;
}

/* Make call->detail the order for this id. NULL: nothing has the id, which is answered. */
static struct order *find_id(struct tn__etcd_call *call, uint64_t id, enum tn__etcd_error missing)
{
    struct members members;
    struct order *order = tn__arena_take(&call->arena, sizeof(*order));
    list_members(call, &members);
    for (uint32_t i = 0; i < members.count && order != NULL; i++) {
        const struct tn__etcd_member *member = &members.list[i];
        if (member->id == id && member->peer_urls.count > 0) {
            order->place = members.places[i];
            order->change.order.member =
                order->place >= 0 ? tn__node_config_of(tn__etcd_node_of(call))->ids[order->place]
                                  : 0;
            order->seat.address = tn__etcd_join(call, "", members.addresses[i]);
            order->seat.is_learner = member->is_learner;
            call->detail = order;
            return order;
        }
    }
    tn__etcd_fail(call, order != NULL ? missing : TN_ETCD_ERROR_TOO_LARGE);
    return NULL;
}

static struct order *find_member(struct tn__etcd_call *call, uint64_t id)
{
    return may_change(call) ? find_id(call, id, TN_ETCD_ERROR_MEMBER_NOT_FOUND) : NULL;
}

/* Clients of etcd try again after LEARNER_BEHIND and UNHEALTHY. */
static enum tn__etcd_error refusal_of(const struct order *order, int error)
{
    switch (error) {
    case TN_ERROR_TIMEOUT:
        return TN_ETCD_ERROR_TIMEOUT;
    case TN_ERROR_LAST_VOTER:
        return TN_ETCD_ERROR_NOT_STARTED;
    case TN_ERROR_NOT_FOUND:
        return TN_ETCD_ERROR_MEMBER_NOT_FOUND;
    case TN_ERROR_INVALID:
        return TN_ETCD_ERROR_INVALID_URLS;
    case TN_ERROR_HELD:
        return order->change.order.kind == TN_ORDER_PROMOTE ? TN_ETCD_ERROR_LEARNER_BEHIND
                                                            : TN_ETCD_ERROR_UNHEALTHY;
    default:
        return TN_ETCD_ERROR_UNHEALTHY;
    }
}

static void answer_change(struct tn__etcd_call *call)
{
    const struct order *order = call->detail;
    const struct tn__member_change *change = &order->change;
    if (change->state == TN_CHANGE_FAILED) {
        tn__etcd_fail(call, refusal_of(order, change->error));
    } else if (change->state != TN_CHANGE_PENDING) {
        answer_members(call);
    }
}

static void cancel_change(struct tn__etcd_call *call)
{
    tn__node_cancel_change(tn__etcd_node_of(call), &((struct order *)call->detail)->change);
}

static void report_change(struct tn__member_change *change)
{
    tn__service_tick(((struct order *)(void *)change)->call, tn__clock_now());
}

static void begin_change(struct tn__etcd_call *call, struct order *order, enum tn__order_kind kind)
{
    static const struct tn__etcd_family family = {.tick = answer_change, .end = cancel_change};
    struct tn_node *node = tn__etcd_node_of(call);
    order->call = call;
    order->change.order.kind = kind;
    order->change.is_strict = takes_orders(node);
    order->change.deadline = call->begun_at + ORDER_NS;
    order->change.report = report_change;
    call->family = &family;
    tn__node_begin_change(node, &order->change);
    answer_change(call);
}

static void answer_unreserved(struct tn__etcd_call *call, void *response)
{
    (void)response;
    answer_members(call);
}

static const struct tn__etcd_family unreserve_family = {.take_response = answer_unreserved};

void tn__etcd_member_remove(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_id_request *request = call->request;
    struct order *order = find_member(call, request->id);
    if (order != NULL && order->place < 0) {
        call->family = &unreserve_family;
        tn__etcd_run(call, TN_KV_UNRESERVE, &order->seat, &tn__etcd_header_response_type);
    } else if (order != NULL) {
        begin_change(call, order, TN_ORDER_REMOVE);
    }
}

/* At the first feature level this only checks the request: a member states its address by itself
 * when it starts. */
void tn__etcd_member_update(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_update_request *request = call->request;
    struct order *order = find_member(call, request->id);
    struct tn__kv_reservation seat;
    if (order == NULL || !take_urls(call, request->peer_urls.at, request->peer_urls.count, &seat)) {
        return;
    }
    if (is_taken(call, request->id, seat.address)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_URLS_EXIST);
    } else if (!takes_orders(tn__etcd_node_of(call)) ||
               tn__span_compare(seat.address, order->seat.address) == 0) {
        answer_members(call);
    } else if (order->place < 0) { /* its id is made from the address */
        tn__etcd_refuse(call, 9,
                        "this member has not started yet: remove it, and add it with the new URL");
    } else {
        order->change.order.address = (const char *)seat.address.at;
        begin_change(call, order, TN_ORDER_MOVE);
    }
}

/* At the first feature level a learner becomes a voter by itself. Then this only tells whether it
 * has all data for that. */
void tn__etcd_member_promote(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_id_request *request = call->request;
    const struct tn_node *node = tn__etcd_node_of(call);
    struct order *order = find_member(call, request->id);
    if (order == NULL) {
        return;
    }
    if (!order->seat.is_learner) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NO_LEARNER);
    } else if (order->place >= 0 && takes_orders(node)) {
        begin_change(call, order, TN_ORDER_PROMOTE);
    } else if (order->place < 0 || tn__roster_part(&tn__node_config_of(node)->roster,
                                                   (uint32_t)order->place) != TN_PART_READY) {
        tn__etcd_fail(call, TN_ETCD_ERROR_LEARNER_BEHIND);
    } else {
        answer_members(call);
    }
}

/* ---- The leader ------------------------------------------------------------------------------ */

/* A hand-over gives its successor a head start, no more. So this member repeats it while it leads.
 * If a third member has won, the client must ask that one. */
static void look_at_leader(struct tn__etcd_call *call)
{
    struct order *order = call->detail;
    struct tn_node *node = tn__etcd_node_of(call);
    tn_node_id target = order->change.order.member;
    tn_node_id owner = tn__node_group_leader(node, TN_STORE_GROUP);
    bool owns = owner == tn__node_config_of(node)->ids[tn__node_config_of(node)->self];
    struct tn_leader leader = {0};
    tn_time now = tn__clock_now();
    tn_group_leader(tn__etcd_store_of(call)->group, &leader);
    if (owner == target && leader.node == target) {
        tn__etcd_answer_header(call);
    } else if (!owns && owner != target && owner != 0 && owner == leader.node) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NOT_LEADER);
    } else if (is_late(call)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TIMEOUT);
    } else if (owns && owner != target &&
               tn__peers_connected(tn__node_peers_of(node), (uint32_t)order->place) &&
               (order->handed_at == 0 ||
                now >= order->handed_at + call->service->options.election_ns)) {
        int error = tn__node_group_hand_over(node, TN_STORE_GROUP, target);
        order->handed_at = error == TN_OK ? now : 0;
        if (error == TN_ERROR_NOT_FOUND) {
            tn__etcd_fail(call, TN_ETCD_ERROR_BAD_TRANSFEREE);
        }
    }
}

static const struct tn__etcd_family leader_family = {.tick = look_at_leader,
                                                     .end = tn__etcd_end_order};

void tn__etcd_move_leader(struct tn__etcd_call *call)
{
    const struct tn__etcd_move_leader_request *request = call->request;
    const struct tn_node *node = tn__etcd_node_of(call);
    if (tn__node_group_leader(node, TN_STORE_GROUP) !=
        tn__node_config_of(node)->ids[tn__node_config_of(node)->self]) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NOT_LEADER);
        return;
    }
    const struct order *order = find_id(call, request->target_id, TN_ETCD_ERROR_BAD_TRANSFEREE);
    if (order != NULL && (order->place < 0 || order->seat.is_learner)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_BAD_TRANSFEREE);
    } else if (order != NULL) {
        tn__etcd_begin_order(call, &leader_family);
    }
}
