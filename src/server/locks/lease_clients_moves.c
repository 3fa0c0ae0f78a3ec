/* Locks that move to another member, as this one stops or leaves (C9, H4 in lease.md).
 *
 *   former owner   give --request GIVE--> machine --RELEASED--> the lock, for the next member
 *   next owner     take --request ACQUIRE, as the heir--> machine --OPENED--> it is the node's
 *                    |                                                          |
 *                    +-- the client asks: it waits for the node to own it ------+--> GRANTED
 *
 * The client finds its lock by the id of its request: it repeats the request at the next member,
 * perhaps before the lock is there. A client that knows no other member waits for its own. When
 * that is back, it gets the lock back. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/locks/lease_clients_internal.h"

/* ---- The former owner ------------------------------------------------------------------------ */

static bool may_move(const struct tn__clients_turn *turn, const struct tn__clients_name *name)
{
    if (name->phase != TN__CLIENTS_HELD || name->ending != TN__CLIENT_OK ||
        name->node_deadline <= turn->now) {
        return false;
    }
    const struct tn__client *holder = tn__clients_client(turn->clients, name->holder);
    return holder->lost == 0 && holder->inherited != TN__CLIENT_INHERITS &&
           holder->told > turn->now && holder->request_bytes > 0 &&
           holder->client_bytes < TN_LOCK_CLIENT_BYTES_MAX; /* else it may have been cut */
}

static void begin_move(struct tn__clients_turn *turn, struct tn__clients_name *name,
                       tn_node_id successor)
{
    name->ending = TN__CLIENT_MOVED;
    tn__clients_request(turn, name, TN_REQUEST_GIVE)->successor = successor;
}

bool tn__lease_clients_give(struct tn__lease_clients *clients, tn_node_id successor, bool returns,
                            uint32_t *cursor, tn_time now, struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    for (; *cursor < clients->names_used; (*cursor)++) {
        struct tn__clients_name *name = tn__clients_name(clients, *cursor);
        struct tn__client *holder =
            name->phase == TN__CLIENTS_HELD ? tn__clients_client(clients, name->holder) : NULL;
        if (holder == NULL || (returns && holder->from != successor)) {
            continue;
        }
        if (may_move(&turn, name)) {
            begin_move(&turn, name, successor);
            return true;
        }
        if (returns && holder->inherited == TN__CLIENT_INHERITS) {
            holder->awaited_by = TN__AWAITED_BY_MEMBER; /* see tn__clients_own() */
        }
    }
    return false;
}

void tn__clients_moved(struct tn__clients_turn *turn, uint32_t slot, const struct tn_notice *notice)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    const struct tn__client *holder = tn__clients_client(turn->clients, name->holder);
    struct tn__moved_lock *moved = &turn->output->moved;
    tn_assert(name->ending == TN__CLIENT_MOVED);
    *moved = (struct tn__moved_lock){
        .heir_of = notice->ballot,
        .remaining = holder->told > turn->now ? holder->told - turn->now : 0,
        .ttl_ns = holder->ttl_ns,
        .id = {holder->id.high, holder->id.low},
        .has_tag = holder->is_adoptable,
        .table = name->table,
        .certified = holder->certified,
        .name_bytes = name->name_bytes,
        .label_bytes = holder->label_bytes,
        .client_bytes = holder->client_bytes,
        .request_bytes = holder->request_bytes,
    };
    memcpy(moved->name, name->name, name->name_bytes);
    memcpy(moved->label, holder->label, holder->label_bytes);
    memcpy(moved->client, holder->client, holder->client_bytes);
    memcpy(moved->request, holder->request_text, holder->request_bytes);
    turn->output->moved_to = notice->node;
    turn->clients->status.given++;
    tn__clients_answer(turn, holder, TN__CLIENT_LEAVING, TN__CLIENT_MOVED);
    name->ending = TN__CLIENT_OK;
    name->node_deadline = 0;
    tn__clients_end_holding(turn, slot);
}

/* ---- The next owner -------------------------------------------------------------------------- */

/* H4: the client's time, counted from the receipt, on a clock that may be faster than those before,
 * and whose reading may lag. */
static tn_time lengthen(tn_time remaining, const struct tn__lease_clients_options *options)
{
    return remaining + (remaining / 1000000 + 1) * 3 * options->drift_ppm + options->lag_ns;
}

/* The client as if it had asked for the lock here. A client without a certificate may come from
 * another address, so only the id of its request counts. */
static struct tn__client_acquire client_of(const struct tn__moved_lock *lock,
                                           const struct tn__client_keys *keys, tn_time now)
{
    return (struct tn__client_acquire){
        .cookie = TN__NO_CONNECTION, /* the client has not come yet */
        .now = now,
        .ttl_ns = lock->ttl_ns,
        .secret =
            lock->has_tag != 0 ? (struct tn__lock_id){lock->id[0], lock->id[1]} : keys->secret,
        .client = lock->certified != 0 ? keys->client : keys->request,
        .request = keys->request,
        .table = lock->table,
        .name_bytes = lock->name_bytes,
        .label_bytes = lock->label_bytes,
        .client_bytes = lock->client_bytes,
        .request_bytes = lock->request_bytes,
        .certified = lock->certified,
        .name = lock->name,
        .label = lock->label,
        .address = "",
        .client_name = lock->client,
        .request_text = lock->request,
    };
}

/* The waiter that has repeated the request of this lock, or TN__NO_CLIENT. */
static uint32_t find_early(const struct tn__lease_clients *clients,
                           const struct tn__client_acquire *acquire, uint32_t name)
{
    uint32_t next = name != TN__NO_CLIENT ? tn__clients_name(clients, name)->queue.first : 0;
    while (next != 0 && acquire->request != 0) {
        const struct tn__client *waiter = tn__clients_client(clients, next - 1);
        if (waiter->request == acquire->request && waiter->certified == acquire->certified &&
            (acquire->certified == 0 || waiter->owner == acquire->client)) {
            return next - 1;
        }
        next = waiter->link.next;
    }
    return TN__NO_CLIENT;
}

/* The slot for the holder of a lock that arrives: that of its client if it waits here, else a new
 * one. Returns as tn__clients_add(). */
static enum tn__client_verdict seat_holder(struct tn__clients_turn *turn,
                                           const struct tn__client_acquire *acquire, uint32_t name,
                                           tn_node_id from, uint32_t *slot)
{
    struct tn__lease_clients *clients = turn->clients;
    *slot = find_early(clients, acquire, name);
    struct tn__client *client = *slot != TN__NO_CLIENT ? tn__clients_client(clients, *slot) : NULL;
    if (client != NULL && client->verdict == TN__CLIENT_OK) {
        tn__clients_dequeue(turn, tn__clients_name(clients, name), *slot);
        client->tries = 0;
        client->awaited_by = TN__AWAITED_BY_CLIENT;
        return TN__CLIENT_OK;
    }
    if (client != NULL) { /* it is about to be refused, and may ask again */
        tn__clients_forget_request(clients, *slot);
    }
    enum tn__client_verdict verdict = tn__clients_add(clients, acquire, slot);
    if (verdict == TN__CLIENT_OK) {
        client = tn__clients_client(clients, *slot);
        tn__clients_describe(client, acquire);
        client->from = from;
    }
    return verdict;
}

uint32_t tn__clients_inherit(struct tn__clients_turn *turn,
                             const struct tn__client_acquire *acquire, uint32_t slot)
{
    struct tn__lease_clients *clients = turn->clients;
    struct tn__client *holder = tn__clients_client(clients, slot);
    holder->name =
        tn__clients_find_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    if (holder->name == TN__NO_CLIENT) {
        holder->name =
            tn__clients_add_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    }
    holder->inherited = TN__CLIENT_INHERITS;
    holder->ttl_ns =
        acquire->ttl_ns != 0 ? acquire->ttl_ns : clients->options.proposer_ns[acquire->table];
    holder->since = tn__larger(turn->now, 1);
    struct tn__clients_name *name = tn__clients_name(clients, holder->name);
    name->holder = slot;
    name->phase = TN__CLIENTS_HELD;
    name->priority = 0; /* H3: the heir starts at once */
    clients->status.holding++;
    return holder->name;
}

enum tn__client_verdict tn__lease_clients_take(struct tn__lease_clients *clients,
                                               const struct tn__moved_lock *lock,
                                               const struct tn__client_keys *keys, tn_node_id from,
                                               tn_time now, struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    const struct tn__client_acquire acquire = client_of(lock, keys, now);
    uint32_t slot = tn__clients_find_name(clients, lock->table, lock->name, lock->name_bytes);
    if (slot != TN__NO_CLIENT && tn__clients_name(clients, slot)->phase != TN__CLIENTS_ASKED) {
        return TN__CLIENT_HELD; /* it has been taken over already, and perhaps more */
    }
    if (lock->has_tag == 0 && lock->remaining > clients->options.proposer_ns[lock->table]) {
        return TN__CLIENT_ENDING; /* Q4. With tags, no Accept shortens a lease (H12) */
    }
    uint32_t added = TN__NO_CLIENT;
    enum tn__client_verdict verdict = seat_holder(&turn, &acquire, slot, from, &added);
    if (verdict != TN__CLIENT_OK) {
        return verdict;
    }
    slot = tn__clients_inherit(&turn, &acquire, added);
    const struct tn__clients_name *name = tn__clients_name(clients, slot);
    struct tn__client *holder = tn__clients_client(clients, added);
    if (lock->has_tag != 0) { /* H10: a client that has waited here has another secret so far */
        tn__clients_set_secret(clients, added, &acquire);
        holder->is_adoptable = true;
    }
    holder->told = turn.now + lengthen(lock->remaining, &clients->options);
    tn__clients_end_at(clients, added, holder->told);
    clients->status.taken++;
    tn__clients_end_tries(&turn, slot, TN__CLIENT_HELD, 0, holder->told - turn.now);
    tn__clients_request(&turn, name, TN_REQUEST_ACQUIRE)->heir_of = lock->heir_of;
    return TN__CLIENT_OK;
}

uint32_t tn__clients_find_moved(struct tn__lease_clients *clients,
                                const struct tn__client_acquire *acquire, uint32_t name)
{
    struct tn__client_acquire unnamed = *acquire;
    unnamed.client = acquire->request;
    uint32_t slot =
        acquire->certified != 0 ? TN__NO_CLIENT : tn__clients_find_request(clients, &unnamed, name);
    bool is_found =
        slot != TN__NO_CLIENT &&
        tn__clients_set_owner(clients, tn__clients_client(clients, slot), acquire->client);
    return is_found ? slot : TN__NO_CLIENT;
}

void tn__clients_await(struct tn__clients_turn *turn, struct tn__client *holder,
                       const struct tn__client_acquire *acquire)
{
    if (holder->cookie != acquire->cookie && holder->cookie != TN__NO_CONNECTION) {
        tn__clients_answer(turn, holder, TN__CLIENT_FAILED, TN__CLIENT_REPEATED);
    }
    tn__clients_describe(holder, acquire);
    holder->ttl_ns = acquire->ttl_ns != 0 ? acquire->ttl_ns : holder->ttl_ns;
    holder->awaited_by = TN__AWAITED_BY_CLIENT;
    holder->from = 0;
}

/* Tell the client that has come for its lock what it has now. */
static void grant_moved(struct tn__clients_turn *turn, const struct tn__clients_name *name)
{
    struct tn__client *holder = tn__clients_client(turn->clients, name->holder);
    tn__clients_tell_time(turn, name, holder);
    tn_time end = turn->now + holder->ttl_ns;
    tn__clients_end_at(turn->clients, name->holder, end > holder->told ? end : holder->told);
    tn__clients_answer(turn, holder, TN__CLIENT_GRANTED, TN__CLIENT_OK);
}

void tn__clients_own(struct tn__clients_turn *turn, uint32_t slot, const struct tn_notice *notice)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    struct tn__client *holder = tn__clients_client(turn->clients, name->holder);
    tn__clients_note_tag(turn, holder, notice);
    if (holder->inherited != TN__CLIENT_INHERITS) {
        return;
    }
    holder->inherited = TN__CLIENT_INHERITED;
    holder->token = name->token; /* C4: another client may have had the name before a late gift */
    if (tn__notice_is_adopted(notice)) { /* H13: the time that other members may have granted */
        holder->told =
            tn__larger(holder->told,
                       turn->now + lengthen(notice->remaining, &turn->clients->options));
        holder->since = tn__larger(turn->now, 1);
        tn__clients_end_at(turn->clients, name->holder, holder->told);
        turn->clients->status.adopted++;
    }
    if (holder->awaited_by == TN__AWAITED_FOR_RELEASE) {
        tn__clients_answer(turn, holder, TN__CLIENT_RELEASED, TN__CLIENT_OK);
        turn->clients->status.released++;
        tn__clients_end_holding(turn, slot);
        return;
    }
    tn__clients_end_tries(turn, slot, TN__CLIENT_HELD, 0, holder->ttl_ns);
    if (holder->awaited_by == TN__AWAITED_BY_CLIENT) {
        grant_moved(turn, name);
    } else if (holder->awaited_by == TN__AWAITED_BY_MEMBER && may_move(turn, name)) {
        begin_move(turn, name, holder->from);
    }
}
