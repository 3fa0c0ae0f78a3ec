/* The members of the cluster in etcd's API: listed, added, changed and removed.
 *
 * New members join by themselves (members.md). So MemberAdd only stores a reservation, which
 * is listed until a member with its address has joined. The reservation has an etcd member id,
 * which that member keeps for ever. The etcd ids of other members are derived from the cluster's id
 * and their node id. All members report the same ids.
 *
 * A removal, a promotion and a new address are answered when the replica reports that they have
 * taken effect (G6, common/node_base/member_change.h). */
#include "server/service/etcd_internal.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/address_text.h"
#include "common/base/assert.h"

#define CODE_FAILED_PRECONDITION 9U
#define CODE_UNIMPLEMENTED 12U

/* The peer URL that is listed for a single member without a peer port. Clients expect a URL, so
 * this is etcd's default. */
#define NO_PEER_URL "http://localhost:2380"

/* ---- Members --------------------------------------------------------------------------------- */

struct tn__span tn__etcd_join(struct tn__etcd_call *call, const char *before, const char *text)
{
    size_t size = strlen(before) + strlen(text) + 1;
    char *joined = tn__arena_take(&call->arena, size);
    if (joined == NULL) {
        return (struct tn__span){0};
    }
    struct tn__text written;
    tn__text_init(&written, joined, size);
    tn__text_add(&written, "%s%s", before, text);
    return tn__span_of(joined);
}

/* Set one peer URL for each of the comma-separated addresses. The member list stores no URL
 * schemes, so all URLs get the scheme that this member uses. */
static void fill_peer_urls(struct tn__etcd_call *call, const char *addresses, bool has_tls,
                           struct tn__etcd_member *member)
{
    size_t count = 1;
    for (const char *at = addresses; *at != '\0'; at++) {
        count += *at == ',' ? 1 : 0;
    }
    struct tn__span *urls = tn__arena_take(&call->arena, count * sizeof(*urls));
    member->peer_urls.at = urls;
    for (size_t i = 0; i < count && urls != NULL; i++) {
        char address[TN_ADDRESS_BYTES_MAX + 1] = "";
        size_t length = strcspn(addresses, ",");
        tn_assert(length < sizeof(address));
        memcpy(address, addresses, length);
        addresses += length + (addresses[length] == ',' ? 1 : 0);
        urls[i] = length == 0 ? tn__span_of(NO_PEER_URL)
                              : tn__etcd_join(call, has_tls ? "https://" : "http://", address);
        if (urls[i].at == NULL) {
            return;
        }
        member->peer_urls.count++;
    }
}

/* `list` is comma-separated. */
static void fill_client_urls(struct tn__etcd_call *call, const char *list,
                             struct tn__etcd_member *member)
{
    size_t count = 1;
    for (const char *at = list; *at != '\0'; at++) {
        count += *at == ',' ? 1 : 0;
    }
    const struct tn__span copy = tn__etcd_join(call, "", list);
    struct tn__span *urls = tn__arena_take(&call->arena, count * sizeof(*urls));
    member->client_urls.at = urls;
    for (size_t at = 0; urls != NULL && copy.at != NULL && at < copy.count;) {
        size_t length = strcspn(list + at, ",");
        urls[member->client_urls.count++] = (struct tn__span){copy.at + at, length};
        at += length + 1;
    }
}

struct members {
    struct tn__etcd_header header;
    struct tn__etcd_member list[2 * TN_MEMBERS_MAX];
    /* For each entry of `list`, its member index. -1: MemberAdd has reserved the entry, and no node
     * has joined for it yet. */
    int32_t places[2 * TN_MEMBERS_MAX];
    /* Peer addresses, comma-separated. */
    char addresses[2 * TN_MEMBERS_MAX][TN_ADDRESS_BYTES_MAX + 1];
    uint32_t count;
    bool has_tls;
};

/* Append the member with index `place` to the list. A member that is being removed is listed until
 * it can be stopped. The caller holds the store's lock. */
static void list_member(struct tn__etcd_call *call, uint32_t place, struct members *members)
{
    const struct tn__roster *roster = tn__etcd_view(call->service).roster;
    struct tn__etcd_member *member = &members->list[members->count];
    struct tn__service_contact contact;
    TN__HOST_WITH(call->service, contact, place, &contact);
    members->has_tls = contact.has_tls;
    if (contact.has_left ||
        ((roster->leaving >> place & 1U) != 0 && tn__roster_is_replaced(roster, place))) {
        return;
    }
    members->places[members->count] = (int32_t)place;
    memcpy(members->addresses[members->count++], contact.addresses, strlen(contact.addresses));
    member->id = tn__etcd_member_number(call->service, roster->ids[place]);
    member->name = tn__etcd_join(call, "", roster->names[place]);
    member->is_learner = tn__roster_part(roster, place) != TN_PART_VOTER;
    fill_peer_urls(call, contact.addresses, contact.has_tls, member);
    fill_client_urls(call, contact.client_url, member);
}

/* List a member that MemberAdd has added, but that has not started yet. `seat` is the record that
 * MemberAdd has stored for it. The caller holds the store's lock. */
static void list_seat(struct tn__etcd_call *call, const struct tn__kv_reservation *seat,
                      struct members *members)
{
    struct tn__etcd_member *member = &members->list[members->count];
    char *addresses = members->addresses[members->count];
    members->places[members->count++] = -1;
    memcpy(addresses, seat->address.at, seat->address.count);
    member->id = tn__etcd_seat_number(call->service, seat);
    member->is_learner = seat->is_learner;
    fill_peer_urls(call, addresses, members->has_tls, member);
}

/* List the members, and then those that MemberAdd has added but that have not joined yet. */
static void list_members(struct tn__etcd_call *call, struct members *members)
{
    const struct tn__roster *roster = tn__etcd_view(call->service).roster;
    struct tn__kv_reservation seats[TN_MEMBERS_MAX];
    memset(members, 0, sizeof(*members));
    tn__etcd_lock(call->service);
    tn__etcd_header(call->service, &members->header);
    members->header.revision = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] != 0) {
            list_member(call, i, members);
        }
    }
    uint32_t seats_count = tn__kv_reserved(call->service->kv, seats);
    for (uint32_t i = 0; i < seats_count; i++) {
        if (seats[i].member == 0 && tn__etcd_seat_holder(&seats[i], roster) == 0) {
            list_seat(call, &seats[i], members);
        }
    }
    tn__etcd_unlock(call->service);
}

tn_node_id tn__etcd_find_voter(struct tn__etcd_call *call, uint64_t number)
{
    struct members members;
    list_members(call, &members);
    for (uint32_t i = 0; i < members.count; i++) {
        if (members.list[i].id == number && members.places[i] >= 0 && !members.list[i].is_learner) {
            return tn__etcd_view(call->service).roster->ids[members.places[i]];
        }
    }
    return 0;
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

/* Can this cluster's membership change? If not, the call is answered with an error. */
static bool may_change(struct tn__etcd_call *call)
{
    bool can_change = tn__etcd_view(call->service).roster->version != 0;
    if (!can_change) {
        tn__etcd_refuse(call, CODE_UNIMPLEMENTED, "the members of this cluster are fixed");
    }
    return can_change;
}

struct order {
    struct tn__member_change change; /* must be the first field */
    struct tn__etcd_call *call;
    /* The target's member index when the call began. -1: the target was added with MemberAdd, and
     * has not joined yet. */
    int32_t place;
    struct tn__kv_reservation seat; /* the member's address, and whether it is a learner */
};

static void cancel_change(struct tn__etcd_call *call)
{
    TN__HOST_WITH(call->service, cancel_change, &((struct order *)call->detail)->change);
}

static void end_read_without_leader(struct tn__etcd_call *call)
{
    if (!tn__etcd_is_led(call->service) && !tn__etcd_has_patience(call->service, call->begun_at)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NO_LEADER);
    }
}

static const struct tn__etcd_family members_read_family = {.tick = end_read_without_leader,
                                                           .end = cancel_change};

/* The list of members is current, unless the read has failed. Clients of etcd retry after
 * UNHEALTHY. */
static void serve_after_read(struct tn__etcd_call *call)
{
    if (((const struct order *)call->detail)->change.state == TN_CHANGE_DONE) {
        call->route->serve(call);
    } else {
        tn__etcd_fail(call, TN_ETCD_ERROR_UNHEALTHY);
    }
}

/* An entry point into the service, like report_change(). */
static void report_members_read(struct tn__member_change *change, tn_time now)
{
    struct tn__etcd_call *call = ((struct order *)(void *)change)->call;
    struct tn__service *service = call->service;
    tn__etcd_event_begin(service, now);
    if (tn__etcd_is_open(call)) {
        serve_after_read(call);
    }
    tn__etcd_event_end(service);
}

/* Refuse a call with an error that rests on the list of members. This member may lag, so it first
 * reads the cluster log, and then serves the call once more. */
static void refuse_by_list(struct tn__etcd_call *call, enum tn__etcd_error error)
{
    bool has_read = call->family == &members_read_family;
    struct order *order = has_read ? NULL : tn__arena_take(&call->arena, sizeof(*order));
    if (order == NULL) {
        tn__etcd_fail(call, has_read ? error : TN_ETCD_ERROR_TOO_LARGE);
        return;
    }
    order->call = call;
    order->change.order.kind = TN_ORDER_READ;
    order->change.deadline = call->begun_at + TN_ETCD_CHANGE_NS;
    order->change.report = report_members_read;
    call->detail = order;
    call->family = &members_read_family;
    TN__HOST_WITH(call->service, begin_change, &order->change);
    if (order->change.state != TN_CHANGE_PENDING) {
        serve_after_read(call);
    }
}

/* Copy the URL into `text`, and return its "HOST:PORT" part; NULL: the URL is invalid. */
static const char *read_url(struct tn__span url, char text[TN_ADDRESS_BYTES_MAX + 1])
{
    struct tn__address parsed;
    if (url.count == 0 || url.count > TN_ADDRESS_BYTES_MAX) {
        return NULL;
    }
    memcpy(text, url.at, url.count);
    text[url.count] = '\0';
    const char *address = tn__address_cut_scheme(text);
    return address != text && tn__address_parse(&parsed, address, NULL, 0) == 0 ? address : NULL;
}

/* Join the addresses of the URLs with commas. False: there is no URL, one is invalid, or the
 * addresses do not fit. */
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

/* Parse a request's peer URLs into seat->address. False: the call was answered with an error. */
static bool take_urls(struct tn__etcd_call *call, const struct tn__span *urls, size_t count,
                      struct tn__kv_reservation *seat)
{
    char addresses[TN_ADDRESS_BYTES_MAX + 1];
    if (!join_urls(urls, count, addresses)) {
        tn__etcd_fail(call, TN_ETCD_ERROR_INVALID_URLS);
        return false;
    }
    seat->address = tn__etcd_join(call, "", addresses);
    if (seat->address.at == NULL) {
        tn__etcd_fail(call, TN_ETCD_ERROR_TOO_LARGE);
    }
    return seat->address.at != NULL;
}

/* Does the member have one of these peer addresses? `addresses` must be NUL-terminated. */
static bool has_any_of(const struct tn__etcd_member *member, struct tn__span addresses)
{
    for (size_t i = 0; i < member->peer_urls.count; i++) {
        const char *own = tn__address_cut_scheme((const char *)member->peer_urls.at[i].at);
        if (tn__addresses_overlap(own, (const char *)addresses.at)) {
            return true;
        }
    }
    return false;
}

/* Is one of these peer addresses in use by a member other than `id`? Members that were added with
 * MemberAdd and have not joined yet count, too. */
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

static void answer_added(struct tn__etcd_call *call, void *)
{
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
        seat->last_id = tn__etcd_view(call->service).roster->last_id;
        if (is_taken(call, 0, seat->address)) {
            refuse_by_list(call, TN_ETCD_ERROR_URLS_EXIST);
        } else {
            call->family = &add_family;
            tn__etcd_run(call, TN_KV_RESERVE, seat);
        }
    }
}

/* ---- Removing, updating and promoting a member ----------------------------------------------- */

/* Find the member with this etcd id, which may be one that was added and has not joined yet.
 * Prepare a membership change for it in call->detail. NULL: the call is refused. */
static struct order *find_member(struct tn__etcd_call *call, uint64_t id)
{
    if (!may_change(call)) {
        return NULL;
    }
    struct members members;
    struct order *order = tn__arena_take(&call->arena, sizeof(*order));
    list_members(call, &members);
    for (uint32_t i = 0; i < members.count && order != NULL; i++) {
        const struct tn__etcd_member *member = &members.list[i];
        if (member->id == id && member->peer_urls.count > 0) {
            order->place = members.places[i];
            order->change.order.member =
                order->place >= 0 ? tn__etcd_view(call->service).roster->ids[order->place] : 0;
            order->seat.address = tn__etcd_join(call, "", members.addresses[i]);
            order->seat.is_learner = member->is_learner;
            call->detail = order;
            return order;
        }
    }
    refuse_by_list(call, order != NULL ? TN_ETCD_ERROR_MEMBER_NOT_FOUND : TN_ETCD_ERROR_TOO_LARGE);
    return NULL;
}

/* Map the error of a membership change to etcd's error. Clients of etcd retry after LEARNER_BEHIND
 * and UNHEALTHY. */
static enum tn__etcd_error error_of_order(const struct order *order, int error)
{
    switch (error) {
    case TN_ERROR_TIMEOUT:
        return TN_ETCD_ERROR_TIMEOUT;
    case TN_ERROR_CLOSED:
    case TN_ERROR_REMOVED: /* a change that was already proposed may still commit */
        return order->change.order.proposed_in != 0 ? TN_ETCD_ERROR_TIMEOUT
                                                    : TN_ETCD_ERROR_UNHEALTHY;
    case TN_ERROR_LAST_VOTER:
    case TN_ERROR_ONLY_COPY:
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
    if (change->state == TN_CHANGE_FAILED && change->error == TN_ERROR_CONFLICT &&
        change->order.is_taken) { /* after an error of etcd, a client would remove it again */
        tn__etcd_refuse(call, CODE_FAILED_PRECONDITION,
                        "the removal of this member was cancelled, and it stays");
    } else if (change->state == TN_CHANGE_FAILED) {
        tn__etcd_fail(call, error_of_order(order, change->error));
    } else if (change->state != TN_CHANGE_PENDING) {
        answer_members(call);
    }
}

/* Callback: a membership change has progressed or ended, so answer its RPC if possible. This is an
 * entry point into the service. Like each entry point, it calls tn__etcd_event_begin() first and
 * tn__etcd_event_end() last, which frees the finished RPCs. */
static void report_change(struct tn__member_change *change, tn_time now)
{
    struct tn__etcd_call *call = ((struct order *)(void *)change)->call;
    struct tn__service *service = call->service;
    tn__etcd_event_begin(service, now);
    answer_change(call);
    tn__etcd_event_end(service);
}

static void begin_order(struct tn__etcd_call *call, struct order *order, enum tn__order_kind kind)
{
    static const struct tn__etcd_family family = {.end = cancel_change};
    order->call = call;
    order->change.order.kind = kind;
    order->change.is_strict = true;
    order->change.deadline = call->begun_at + TN_ETCD_CHANGE_NS;
    order->change.report = report_change;
    call->family = &family;
    call->has_acted = true;
    TN__HOST_WITH(call->service, begin_change, &order->change);
    answer_change(call);
}

static void answer_unreserved(struct tn__etcd_call *call, void *)
{
    answer_members(call);
}

static const struct tn__etcd_family unreserve_family = {.take_response = answer_unreserved};

/* Has the member joined at a reservation that does not have its id yet? Then order->seat becomes
 * that reservation, with the id. */
static bool find_untaken_seat(struct tn__etcd_call *call, struct order *order)
{
    const struct tn__roster *roster = tn__etcd_view(call->service).roster;
    tn_node_id member = order->change.order.member;
    struct tn__kv_reservation seats[TN_MEMBERS_MAX];
    struct tn__span address = {};
    tn__etcd_lock(call->service);
    uint32_t count = tn__kv_reserved(call->service->kv, seats);
    for (uint32_t i = 0; i < count; i++) {
        if (seats[i].member == 0 && tn__etcd_seat_holder(&seats[i], roster) == member) {
            address = tn__etcd_join(call, "", (const char *)seats[i].address.at);
        }
    }
    tn__etcd_unlock(call->service);
    order->seat = (struct tn__kv_reservation){.address = address, .member = member};
    return address.at != nullptr;
}

static void remove_after_take(struct tn__etcd_call *call, void *)
{
    begin_order(call, call->detail, TN_ORDER_REMOVE);
}

/* The keeper records a newcomer's id in its reservation only at its next pass. Without that id, the
 * reservation would wait for a member again after the removal. So the removal records the id first.
 * A store without a leader cannot do that, and must not prevent a removal. */
void tn__etcd_member_remove(struct tn__etcd_call *call)
{
    static const struct tn__etcd_family take_family = {.take_response = remove_after_take};
    const struct tn__etcd_member_id_request *request = call->request;
    struct order *order = find_member(call, request->id);
    if (order != NULL && order->place < 0) {
        call->family = &unreserve_family;
        tn__etcd_run(call, TN_KV_UNRESERVE, &order->seat);
    } else if (order != NULL && tn__etcd_is_led(call->service) && find_untaken_seat(call, order)) {
        call->family = &take_family;
        tn__etcd_run(call, TN_KV_TAKE, &order->seat);
    } else if (order != NULL) {
        begin_order(call, order, TN_ORDER_REMOVE);
    }
}

/* MemberUpdate: change a member's peer addresses. */
void tn__etcd_member_update(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_update_request *request = call->request;
    struct order *order = find_member(call, request->id);
    struct tn__kv_reservation seat;
    if (order == NULL || !take_urls(call, request->peer_urls.at, request->peer_urls.count, &seat)) {
        return;
    }
    if (is_taken(call, request->id, seat.address)) {
        refuse_by_list(call, TN_ETCD_ERROR_URLS_EXIST);
    } else if (tn__span_compare(seat.address, order->seat.address) == 0) {
        answer_members(call);
    } else if (order->place < 0) { /* not joined yet: its id is derived from its address */
        tn__etcd_refuse(call, CODE_FAILED_PRECONDITION,
                        "this member has not started yet: remove it, and add it with the new URL");
    } else {
        order->change.order.address = (const char *)seat.address.at;
        begin_order(call, order, TN_ORDER_MOVE);
    }
}

/* MemberPromote: make a learner a voter. */
void tn__etcd_member_promote(struct tn__etcd_call *call)
{
    const struct tn__etcd_member_id_request *request = call->request;
    struct order *order = find_member(call, request->id);
    if (order == NULL) {
        return;
    }
    if (!order->seat.is_learner) {
        tn__etcd_fail(call, TN_ETCD_ERROR_NO_LEARNER);
    } else if (order->place >= 0) {
        begin_order(call, order, TN_ORDER_PROMOTE);
    } else {
        char line[TN_ADDRESS_BYTES_MAX + 100];
        struct tn__text text;
        tn__text_init(&text, line, sizeof(line));
        tn__text_add(&text,
                     "the promotion of the member at %.*s is refused: it has not started. "
                     "Start it first",
                     (int)order->seat.address.count, (const char *)order->seat.address.at);
        TN__HOST_WITH(call->service, log, false, line);
        tn__etcd_fail(call, TN_ETCD_ERROR_LEARNER_BEHIND);
    }
}
