/* Ending a lock that other members can adopt, or have adopted (C20, C21 in lease_forward.h).
 *
 *     release with the name   here, and RELEASE_ALL to all --> one has had the lock --> finish()
 *     an operator's request   operate() --> the renewal without the tag --> reply, or finish()
 *
 * While an operator's request waits, the owner has an entry for it. Its `step` is EVENT, `lock` is
 * the holder's id, and `remaining` is when the holder's time ends. If it was passed on, `member` is
 * its origin, the caller's cookie its number, and `version` its `sent`. */
#include "common/base/numbers.h"
#include "paxos/lease/lease_machine.h"
#include "server/locks/lease_forward_internal.h"

/* ---- A release at all members ---------------------------------------------------------------- */

enum tn__client_verdict tn__forward_release_here(struct tn__forward *forward,
                                                 const struct tn__forward_request *request,
                                                 tn_time now,
                                                 struct tn__lease_clients_output *output)
{
    struct tn__lease_clients *clients = forward->options.clients;
    const struct tn__client_acquire lock = {
        .secret = request->lock,
        .table = request->table,
        .name_bytes = (uint8_t)request->name.count,
        .client_bytes = (uint8_t)request->identity.client.count,
        .certified = request->identity.is_certified,
        .name = (const char *)request->name.at,
        .client_name = (const char *)request->identity.client.at,
    };
    const struct tn__client *holder = tn__clients_find_tagged(clients, &lock);
    if (holder != NULL) {
        return tn__lease_clients_release(clients, holder->id, holder->owner, now, output);
    }
    /* The id may be that of a wait. The rights were checked for the request's name only. */
    uint64_t client = TN__FORWARD_HOST(forward, keys, request).client;
    uint32_t slot = tn__clients_find(clients, request->lock, client);
    if (slot != TN__NO_CLIENT && tn__clients_client(clients, slot)->tag == tn__clients_tag(&lock)) {
        return tn__lease_clients_release(clients, request->lock, client, now, output);
    }
    (void)tn__clients_begin(clients, now, output);
    return TN__CLIENT_NO_HOLDING;
}

void tn__forward_release_conclude(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    tn_member_set silent = entry->missing | entry->awaited;
    if (entry->refusal == TN__CLIENT_OK && silent != 0) { /* C13 */
        entry->member = tn__forward_cluster(forward).roster->ids[__builtin_ctz(silent)];
        entry->refusal = TN__CLIENT_UNREACHABLE;
    }
    tn__forward_fail(forward, entry,
                     entry->refusal != TN__CLIENT_OK ? entry->refusal : TN__CLIENT_NO_HOLDING);
}

void tn__forward_release_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                               tn_node_id from, const struct tn__forward_reply *reply)
{
    if (reply->verdict == TN__CLIENT_OK) {
        tn__forward_finish(forward, entry, from, reply);
        return;
    }
    if (reply->verdict != TN__CLIENT_NO_HOLDING) {
        entry->member = from;
        entry->refusal = reply->verdict;
    }
    entry->awaited &= ~tn__forward_place(forward, from);
    if (entry->awaited == 0) {
        tn__forward_release_conclude(forward, entry);
    }
}

void tn__forward_release_all(struct tn__forward *forward, struct tn__forward_entry *entry,
                             const struct tn__forward_request *request, tn_time now)
{
    struct tn__forward_request own = *request;
    if (!TN__FORWARD_HOST(forward, identify, &entry->caller, &own.identity) ||
        !tn__forward_ask(forward, entry, now)) {
        tn__forward_fail(forward, entry, TN__CLIENT_UNREACHABLE);
        return;
    }
    struct tn__lease_clients_output output;
    const struct tn__forward_reply reply = {
        .operation = TN_FORWARD_RELEASE_ALL,
        .verdict = (uint8_t)tn__forward_release_here(forward, &own, now, &output)};
    TN__FORWARD_HOST(forward, carry_out, &output);
    tn__forward_release_reply(forward, entry, forward->options.clients->options.member, &reply);
}

/* ---- An operator's request ------------------------------------------------------------------- */

bool tn__forward_may_be_adopted(const struct tn__forward *forward,
                                const struct tn__forward_entry *entry)
{
    const struct tn__lease_table *table = tn__lease_table_at(forward->options.leases, entry->table);
    uint32_t slot =
        tn__lease_table_find(table, tn__lease_table_key(table, entry->name, entry->name_bytes));
    if (slot == TN__SLOT_NONE) {
        return false;
    }
    const struct tn__lease_acceptor *acceptor = &tn__lease_table_name(table, slot)->acceptor;
    return *tn__lease_table_tag(table, slot) != 0 && acceptor->deadline > entry->received &&
           tn_ballot_node(acceptor->accepted) == entry->caller.owner;
}

bool tn__forward_defer_end(struct tn__forward *forward, const struct tn__forward_request *request,
                           const struct tn__forward_caller *caller, tn_node_id origin,
                           struct tn__forward_reply *reply, tn_time now)
{
    const struct tn__lease_clients *clients = forward->options.clients;
    const struct tn__client *holder = tn__clients_holder(
        clients, tn__clients_find_name(clients, request->table, (const char *)request->name.at,
                                       (uint32_t)request->name.count));
    if (reply->verdict != TN__CLIENT_ENDING || holder == NULL ||
        !tn__client_awaits_untagging(holder)) {
        return false;
    }
    struct tn__forward_entry *entry = tn__forward_add(forward, request, caller, now);
    if (entry == NULL) {
        reply->verdict = TN__CLIENT_UNCONFIRMED;
        return false;
    }
    entry->step = TN_FORWARD_EVENT;
    entry->awaited = 0;
    entry->lock = holder->id;
    entry->remaining = holder->told;
    entry->member = origin;
    entry->version = request->sent;
    forward->deferred_ends++;
    return true;
}

void tn__forward_answer_end(struct tn__forward *forward, struct tn__forward_entry *entry,
                            enum tn__client_verdict verdict, tn_time now)
{
    const struct tn__forward_reply reply = {.operation = TN_FORWARD_END,
                                            .verdict = (uint8_t)verdict,
                                            .number = entry->caller.cookie,
                                            .sent = entry->version,
                                            .remaining_ns = entry->remaining -
                                                            tn__smaller(entry->remaining, now)};
    tn_node_id origin = entry->member;
    forward->deferred_ends--;
    if (origin == 0) {
        tn__forward_finish(forward, entry, forward->options.clients->options.member, &reply);
        return;
    }
    uint8_t bytes[TN_FORWARD_NOTE_BYTES_MAX];
    tn__forward_drop(forward, entry);
    TN__FORWARD_HOST(forward, send, origin, tn__forward_reply_write(bytes, &reply));
}

/* A client that has released its lock never uses it again, so its release confirms the end, too. */
void tn__forward_confirm_ends(struct tn__forward *forward, const struct tn__client_answer *answer,
                              tn_time now)
{
    bool is_confirmed = answer->kind == TN__CLIENT_UNTAGGED || answer->kind == TN__CLIENT_RELEASED;
    if (!is_confirmed && answer->kind != TN__CLIENT_LOST && answer->verdict != TN__CLIENT_MOVED) {
        return;
    }
    for (uint32_t i = 0; i < forward->used && forward->deferred_ends > 0; i++) {
        struct tn__forward_entry *entry = &forward->entries[i];
        if (entry->step == TN_FORWARD_EVENT && tn__lock_equal(entry->lock, answer->lock)) {
            tn__forward_answer_end(forward, entry,
                                   is_confirmed ? TN__CLIENT_ENDING : TN__CLIENT_UNCONFIRMED, now);
        }
    }
}
