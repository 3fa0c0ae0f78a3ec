/* The operations of the check for the other kind of lock (other_kind.h). They ask this member,
 * the other ones and the witnesses, and change nothing.
 *
 *   QUERY   Has the name no lease? paxos/lease/lease_query.h has the rule.
 *   STORE   This member has not opened the store. Was that founded? A key is stored by a majority.
 *           So if a majority has no store after the client's request, no key was stored before it.
 *   STALL   A client's read of the lock's keys got no answer. Can another member make it? Or is the
 *           whole store stalled, without a key of this lock? That needs the consent of each member
 *           that replies in time, and these must include a majority of the voters. A member that is
 *           cut off would otherwise take its own fault for that of the store.
 *
 * A member replies to STALL at once, with the verdict NO_HOLDING, and consents or objects. It also
 * begins a linearizable read, whose result is a second reply. The first result decides. It has the
 * number of the request, so that read began after the client had its lock (Y4).
 *
 * A witness has no copy, and may be the only link to a member that works. So it asks the other full
 * members that it reaches, and consents only when all of them have. In its entry, `member` is the
 * origin, the caller's cookie the request's number, and `version` its `sent`. */
#include "common/base/assert.h"
#include "paxos/lease/quorum.h"
#include "node/locks/lease_forward_decline.h"
#include "server/locks/lease_forward_internal.h"

static struct tn__forward_reply
own_check_reply(struct tn__forward *forward, const struct tn__forward_request *request, tn_time now)
{
    if (request->operation == TN_FORWARD_QUERY) {
        bool has_store = forward->options.host.has_store(forward->options.host.context);
        return tn__forward_query_reply(forward->options.leases, request, has_store, now);
    }
    return (struct tn__forward_reply){
        .operation = TN_FORWARD_STALL,
        .verdict = TN__CLIENT_NO_HOLDING,
        .is_held = !TN__FORWARD_HOST(forward, is_stalled, request->name),
        .number = request->number,
        .sent = request->sent,
    };
}

static void send_check_reply(struct tn__forward *forward, tn_node_id origin,
                             const struct tn__forward_reply *reply)
{
    uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX];
    if (tn__forward_place(forward, origin) != 0) {
        TN__FORWARD_HOST(forward, send, origin, tn__forward_reply_write(bytes, reply));
    }
}

void tn__forward_keys_read(struct tn__forward *forward, tn_node_id origin, uint64_t number,
                           tn_time sent, enum tn__client_verdict verdict)
{
    const struct tn__forward_reply reply = {
        .operation = TN_FORWARD_STALL, .verdict = (uint8_t)verdict, .number = number, .sent = sent};
    send_check_reply(forward, origin, &reply);
}

/* If a member is silent, so is the witness. */
static void reply_as_witness(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    const struct tn__forward_reply reply = {.operation = TN_FORWARD_STALL,
                                            .verdict = TN__CLIENT_NO_HOLDING,
                                            .is_held = entry->waits != 0,
                                            .number = entry->caller.cookie,
                                            .sent = entry->version};
    tn_node_id origin = entry->waits != 0 || entry->awaited == 0 ? entry->member : 0;
    tn__forward_drop(forward, entry);
    send_check_reply(forward, origin, &reply);
}

static void ask_as_witness(struct tn__forward *forward, tn_node_id origin,
                           const struct tn__forward_request *request, tn_time now)
{
    const struct tn__forward_cluster cluster = tn__forward_cluster(forward);
    const struct tn__forward_caller caller = {.cookie = request->number};
    struct tn__forward_request own = {.operation = TN_FORWARD_STALL, .sent = now};
    struct tn__forward_entry *entry = tn__forward_add(forward, &own, &caller, now);
    if (entry == NULL) {
        return;
    }
    entry->member = origin;
    entry->version = request->sent;
    entry->awaited &= (cluster.connected | cluster.relayed) & ~tn__forward_place(forward, origin);
    own.number = entry->number;
    own.name = request->name;
    own.identity.client = request->identity.client;
    tn__forward_send(forward, entry->awaited, &own);
    if (entry->awaited == 0) {
        reply_as_witness(forward, entry);
    }
}

void tn__forward_check_serve(struct tn__forward *forward, tn_node_id from,
                             const struct tn__forward_request *request, tn_time now)
{
    const struct tn__roster *roster = tn__forward_cluster(forward).roster;
    bool is_clients_stall =
        request->operation == TN_FORWARD_STALL && !tn__roster_names_witness(roster, from);
    if (is_clients_stall &&
        tn__roster_names_witness(roster, forward->options.clients->options.member)) {
        ask_as_witness(forward, from, request, now);
        return;
    }
    const struct tn__forward_reply reply = own_check_reply(forward, request, now);
    send_check_reply(forward, from, &reply);
    if (is_clients_stall &&
        TN__FORWARD_HOST(forward, admit, request, (struct tn__span){0}) == TN__CLIENT_OK) {
        TN__FORWARD_HOST(forward, read_keys, from, request);
    }
}

/* ---- At the origin --------------------------------------------------------------------------- */

void tn__forward_check_conclude(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    if (entry->member != 0) {
        reply_as_witness(forward, entry);
        return;
    }
    const struct tn__lease_query *query = &entry->query;
    bool is_excused =
        entry->operation == TN_FORWARD_QUERY
            ? tn__lease_query_is_restarting(query)
            : entry->operation == TN_FORWARD_STALL && entry->waits == 0 &&
                  tn__quorum_reached(query->voters & ~entry->awaited & ~entry->missing,
                                     query->voters);
    tn__forward_fail(forward, entry, is_excused ? TN__CLIENT_UNCHECKED : TN__CLIENT_NO_QUORUM);
}

/* The own reply is of `now`, and so older than that of each other member. */
static void ask_check_round(struct tn__forward *forward, struct tn__forward_entry *entry,
                            tn_member_set members, struct tn__span name, tn_time now)
{
    const struct tn__forward_cluster cluster = tn__forward_cluster(forward);
    struct tn__forward_request request = {.operation = entry->step,
                                          .table = entry->table,
                                          .number = entry->number,
                                          .sent = now,
                                          .name = name};
    if (entry->operation == TN_FORWARD_STALL &&
        !TN__FORWARD_HOST(forward, identify, &entry->caller, &request.identity)) {
        tn__forward_fail(forward, entry, TN__CLIENT_NO_QUORUM);
        return;
    }
    tn_node_id member = forward->options.clients->options.member;
    tn_member_set self = tn__forward_place(forward, member);
    entry->awaited =
        members & tn__roster_members(cluster.roster) & (self | cluster.connected | cluster.relayed);
    entry->missing = ~entry->awaited;
    tn__forward_send(forward, entry->awaited & ~self, &request);
    if ((entry->awaited & self) != 0) {
        const struct tn__forward_reply reply = own_check_reply(forward, &request, now);
        tn__forward_check_reply(forward, entry, member, &reply, now);
    } else if (entry->awaited == 0) {
        tn__forward_check_conclude(forward, entry);
    }
}

/* Another member that objects stays awaited, because the result of its read may follow. */
static void take_stall_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                             tn_node_id from, const struct tn__forward_reply *reply)
{
    bool is_witness = entry->member != 0;
    if (reply->verdict != TN__CLIENT_NO_HOLDING && !is_witness) {
        bool is_result = reply->verdict == TN__CLIENT_OK || reply->verdict == TN__CLIENT_HELD ||
                         reply->verdict == TN__CLIENT_UNAUTHORIZED ||
                         reply->verdict == TN__CLIENT_FORBIDDEN;
        tn__forward_fail(forward, entry, is_result ? reply->verdict : TN__CLIENT_NO_QUORUM);
        return;
    }
    tn_member_set place = tn__forward_place(forward, from);
    entry->waits |= reply->is_held ? place : 0;
    if (!reply->is_held || from == forward->options.clients->options.member) {
        entry->awaited &= ~place;
    }
    if (entry->awaited == 0 || (is_witness && reply->is_held)) {
        tn__forward_check_conclude(forward, entry);
    }
}

/* A member with newer voters does not count: a majority of the former ones proves nothing. Nor
 * does a witness in its restart wait, which may not have read its logs yet. */
static void take_store_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                             tn_node_id from, const struct tn__forward_reply *reply)
{
    struct tn__lease_query *query = &entry->query;
    tn_member_set place = tn__forward_place(forward, from);
    entry->awaited &= ~place;
    bool is_starting = reply->verdict != TN__CLIENT_OK &&
                       (tn__forward_cluster(forward).roster->witnesses & place) != 0;
    query->free |= reply->version <= query->version && !is_starting ? place : 0;
    if (reply->is_owner) {
        forward->options.host.open_store(forward->options.host.context);
        tn__forward_fail(forward, entry, TN__CLIENT_OPENING);
    } else if (tn__quorum_reached(query->free, query->voters)) {
        tn__forward_fail(forward, entry, TN__CLIENT_OK);
    } else if (entry->awaited == 0) {
        tn__forward_check_conclude(forward, entry);
    }
}

void tn__forward_check_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                             tn_node_id from, const struct tn__forward_reply *reply, tn_time now)
{
    if (entry->operation != TN_FORWARD_QUERY) {
        (entry->operation == TN_FORWARD_STALL ? take_stall_reply : take_store_reply)(forward, entry,
                                                                                     from, reply);
        return;
    }
    const struct tn__query_report report = {.lease_ns = reply->ttl_ns,
                                            .quiet_ns = reply->held_ns,
                                            .version = (uint32_t)reply->version,
                                            .has_lease = reply->is_held,
                                            .is_waiting = reply->verdict != TN__CLIENT_OK};
    tn_member_set place = tn__forward_place(forward, from);
    enum tn__query_outcome outcome = tn__lease_query_take(&entry->query, place, &report, now);
    entry->awaited &= ~place;
    if (outcome == TN_QUERY_CONFIRM) {
        tn__forward_renumber(forward, entry);
        ask_check_round(forward, entry, entry->query.free & ~entry->query.confirmed,
                        (struct tn__span){(const uint8_t *)entry->name, entry->name_bytes}, now);
    } else if (outcome != TN_QUERY_OPEN) {
        tn__forward_fail(forward, entry,
                         outcome == TN_QUERY_FREE ? TN__CLIENT_OK : TN__CLIENT_HELD);
    } else if (entry->awaited == 0) {
        tn__forward_check_conclude(forward, entry);
    }
}

bool tn__forward_check_name(struct tn__forward *forward, enum tn__forward_operation operation,
                            struct tn__span name, const struct tn__forward_caller *caller,
                            tn_time now)
{
    tn_assert(tn__forward_is_check(operation));
    bool is_query = operation != TN_FORWARD_STALL;
    /* Only a query needs its name again. That of a stall may be too long for an entry. */
    const struct tn__forward_request request = {.operation = (uint8_t)operation,
                                                .name = is_query ? name : (struct tn__span){0}};
    struct tn__forward_entry *entry = tn__forward_add(forward, &request, caller, now);
    if (entry != NULL) {
        entry->step = is_query ? TN_FORWARD_QUERY : TN_FORWARD_STALL;
        tn_member_set self = tn__forward_place(forward, forward->options.clients->options.member);
        entry->query = tn__lease_query_begin(forward->options.leases, 0, self, now);
        ask_check_round(forward, entry, is_query ? entry->query.voters : UINT32_MAX, name, now);
    }
    return entry != NULL;
}
