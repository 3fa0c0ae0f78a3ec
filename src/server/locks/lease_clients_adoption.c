/* Locks that their clients bring to this member (C19; H10 to H15 in lease.md).
 *
 * An adopted lock enters like one that has moved (lease_clients_moves.c). Its client is the holder
 * from its request on, but gets no time until the node owns the name:
 *
 *     request --ACQUIRE, adopting--> INHERITS --OPENED--> INHERITED: granted, or released at once
 *                                     |    ^                |    |
 *                  no such tag: 404 <-+    +-- a request, --+    +--another member wins--> "moved"
 *                  no majority: 503 <-+        if the lease is overdue
 *
 * Only the acceptors can tell whether the client has the lock. So a request changes nothing for
 * another lock that this node has, and tries wait for the outcome.
 *
 * H13: the time that other members may have granted becomes part of the holder's `told`. C1 then
 * keeps the name for this client, and a move passes that time on. */
#include <string.h>

#include "common/base/numbers.h"
#include "common/node_base/siphash.h"
#include "paxos/lease/lease_adoption.h"
#include "server/locks/lease_clients_internal.h"

/* ---- Tags ------------------------------------------------------------------------------------ */

/* The secret is the key. A client with a stolen id can compute the tag, but must try about 2^64
 * secrets to get the same one with its own certificate. The lock's name is hashed, too, so that one
 * such search fits only one lock. All members and releases must compute the same value. */
uint64_t tn__clients_tag(const struct tn__client_acquire *acquire)
{
    uint8_t text[3 + TN_NAME_BYTES_MAX + UINT8_MAX];
    text[0] = acquire->table;
    text[1] = acquire->certified;
    text[2] = acquire->name_bytes;
    memcpy(text + 3, acquire->name, acquire->name_bytes);
    size_t count = 3U + acquire->name_bytes;
    if (acquire->certified != 0) {
        memcpy(text + count, acquire->client_name, acquire->client_bytes);
        count += acquire->client_bytes;
    }
    const uint64_t key[2] = {acquire->secret.high, acquire->secret.low >> TN__LOCK_SECRET_SHIFT};
    return tn__larger(tn__siphash(key, text, count), 1);
}

struct tn__client *tn__clients_find_tagged(const struct tn__lease_clients *clients,
                                           const struct tn__client_acquire *acquire)
{
    struct tn__client *holder =
        tn__clients_holder(clients, tn__clients_find_name(clients, acquire->table, acquire->name,
                                                          acquire->name_bytes));
    return holder != NULL && holder->tag == tn__clients_tag(acquire) ? holder : NULL;
}

void tn__clients_note_tag(struct tn__clients_turn *turn, struct tn__client *holder,
                          const struct tn_notice *notice)
{
    const struct tn__clients_name *name = tn__clients_name(turn->clients, holder->name);
    bool was_adoptable = holder->is_adoptable;
    if (tn__client_awaits_untagging(holder) &&
        !tn__lease_prevents_adoption(notice->deadline, holder->told)) {
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE)->not_before = holder->told; /* H15 */
        return;
    }
    holder->is_adoptable = tn__notice_tag(notice) == holder->tag;
    if (!holder->is_revoked || holder->is_adoptable == was_adoptable) {
        return;
    }
    if (holder->is_adoptable) { /* an attempt from before the operator's request has won */
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE);
    } else { /* H15 */
        tn__clients_end_at(turn->clients, name->holder, holder->told);
        tn__clients_answer(turn, holder, TN__CLIENT_UNTAGGED, TN__CLIENT_OK);
    }
}

/* ---- Adopting -------------------------------------------------------------------------------- */

static tn_time half_a_lease(const struct tn__clients_turn *turn,
                            const struct tn__clients_name *name)
{
    return turn->clients->options.proposer_ns[name->table] / 2;
}

/* Start the adoption for the name's holder, or let this request join the one in flight. */
static void begin_adoption(struct tn__clients_turn *turn, struct tn__client *holder,
                           const struct tn__client_acquire *acquire, struct tn__client_place *place)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, holder->name);
    if (!tn__client_awaits_adoption(holder)) {
        tn__request_set_adopts(tn__clients_request(turn, name, TN_REQUEST_ACQUIRE));
    }
    tn__clients_await(turn, holder, acquire);
    name->node_deadline = 0; /* the machine gives up a lease that it holds */
    holder->inherited = TN__CLIENT_INHERITS;
    holder->is_adopted = true;
    holder->lost = 0;
    holder->renewals = 0;
    tn__clients_end_at(turn->clients, name->holder,
                       tn__larger(holder->told, turn->now + half_a_lease(turn, name)));
    *place = (struct tn__client_place){.lock = holder->id};
}

/* This node has the lock already. If the renewal of its lease is overdue, another member may have
 * displaced it unnoticed, so it adopts again. Otherwise the request is a repeated acquire. */
static enum tn__client_verdict adopt_own(struct tn__clients_turn *turn, struct tn__client *holder,
                                         const struct tn__client_acquire *acquire,
                                         struct tn__client_place *place)
{
    const struct tn__clients_name *name = tn__clients_name(turn->clients, holder->name);
    if (holder->awaited_by == TN__AWAITED_FOR_RELEASE) {
        return TN__CLIENT_NO_HOLDING;
    }
    if (holder->is_revoked) {
        return TN__CLIENT_ENDING;
    }
    if (name->ending == TN__CLIENT_MOVED) {
        return TN__CLIENT_CANNOT_ADOPT;
    }
    if (!tn__clients_set_owner(turn->clients, holder, acquire->client)) {
        return TN__CLIENT_LIMIT;
    }
    bool is_overdue =
        holder->lost != 0 || name->node_deadline < turn->now + half_a_lease(turn, name);
    if (is_overdue && (holder->is_adoptable || holder->is_adopted)) {
        begin_adoption(turn, holder, acquire, place);
        return TN__CLIENT_OK;
    }
    return tn__clients_take_up(turn, acquire, name->holder, place) ? TN__CLIENT_OK
                                                                   : TN__CLIENT_NO_HOLDING;
}

/* The lock is new to this node, and its name has no holder here. */
static enum tn__client_verdict adopt_foreign(struct tn__clients_turn *turn,
                                             const struct tn__client_acquire *acquire,
                                             struct tn__client_place *place)
{
    uint32_t slot = TN__NO_CLIENT;
    enum tn__client_verdict verdict = tn__clients_add(turn->clients, acquire, &slot);
    if (verdict == TN__CLIENT_OK) {
        struct tn__client *holder = tn__clients_client(turn->clients, slot);
        holder->cookie = TN__NO_CONNECTION;
        (void)tn__clients_inherit(turn, acquire, slot);
        begin_adoption(turn, holder, acquire, place);
    }
    return verdict;
}

enum tn__client_verdict tn__clients_adopt(struct tn__clients_turn *turn,
                                          const struct tn__client_acquire *acquire,
                                          struct tn__client_place *place)
{
    struct tn__lease_clients *clients = turn->clients;
    uint32_t name =
        tn__clients_find_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    struct tn__client *holder = tn__clients_find_tagged(clients, acquire);
    /* Another lock here does not prove that this one has ended: the node may be displaced. */
    bool is_taken =
        name != TN__NO_CLIENT && tn__clients_name(clients, name)->phase != TN__CLIENTS_ASKED;
    if (clients->refuses_renewals || (is_taken && holder == NULL)) {
        return TN__CLIENT_CANNOT_ADOPT;
    }
    uint32_t former = tn__clients_find_request(clients, acquire, name);
    enum tn__client_verdict verdict = holder != NULL ? adopt_own(turn, holder, acquire, place)
                                                     : adopt_foreign(turn, acquire, place);
    /* An earlier copy of the acquire may wait here, and would get the name after the release. */
    if (verdict == TN__CLIENT_OK && former != TN__NO_CLIENT &&
        tn__clients_client(clients, former)->since == 0) {
        tn__clients_answer(turn, tn__clients_client(clients, former), TN__CLIENT_FAILED,
                           TN__CLIENT_REPEATED);
        tn__clients_end_waiting(turn, former);
    }
    return verdict;
}

void tn__clients_fail_adoption(struct tn__clients_turn *turn, uint32_t slot,
                               enum tn__client_verdict verdict)
{
    const struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    bool has_both = name->trying > 0 && name->patient > 0;
    turn->clients->status.not_adopted++;
    tn__clients_answer(turn, tn__clients_holder(turn->clients, slot), TN__CLIENT_FAILED, verdict);
    tn__clients_end_holding(turn, slot);
    if (has_both) { /* C10: the request for the queue has not asked the members for its tries */
        tn__clients_request(turn, name, TN_REQUEST_ACQUIRE)->turn = TN_TURN_TRY;
    }
}

/* After any other reason the machine tries again. A holder with time from this node or a move
 * stays for that time unless its lock has certainly ended (C1). */
void tn__clients_adoption_refused(struct tn__clients_turn *turn, uint32_t slot, uint8_t reason)
{
    const struct tn__client *holder = tn__clients_holder(turn->clients, slot);
    if (reason == TN__REASON_GONE) {
        tn__clients_fail_adoption(turn, slot, TN__CLIENT_NO_HOLDING);
    } else if (holder->told <= turn->now && reason == TN_REASON_FULL) {
        tn__clients_fail_adoption(turn, slot, TN__CLIENT_FULL);
    }
}

/* ---- The former owner ------------------------------------------------------------------------ */

/* The winner keeps the name for the time that this node has granted (H13), so the holder can go. */
void tn__clients_displaced(struct tn__clients_turn *turn, uint32_t slot)
{
    turn->clients->status.displaced++;
    tn__clients_answer(turn, tn__clients_holder(turn->clients, slot), TN__CLIENT_LEAVING,
                       TN__CLIENT_MOVED);
    tn__clients_name(turn->clients, slot)->node_deadline = 0;
    tn__clients_end_holding(turn, slot);
}
