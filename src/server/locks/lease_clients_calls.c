/* What clients and operators ask for: acquire, renew, release, hand over. The rules C1 to C8 are in
 * lease_clients.h. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/locks/lease_clients_internal.h"

/* ---- Acquire ----------------------------------------------------------------------------- */

/* C10: a try is refused at once only if the name is certain to have an owner. */
static enum tn__client_verdict refuse_now(const struct tn__clients_turn *turn, uint32_t slot,
                                          const struct tn__client_acquire *acquire,
                                          struct tn__client_answer *refused)
{
    if (slot == TN__NO_CLIENT) {
        bool held = acquire->node != 0 && acquire->remaining > 0;
        refused->node = acquire->node;
        refused->remaining = acquire->remaining;
        return acquire->wait_ns == 0 && held ? TN__CLIENT_HELD : TN__CLIENT_OK;
    }
    const struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    const struct tn__client *holder = tn__clients_holder(turn->clients, slot);
    bool is_undecided = holder != NULL && tn__client_awaits_adoption(holder);
    if (acquire->wait_ns == 0 && name->phase != TN__CLIENTS_ASKED && !is_undecided) {
        if (holder != NULL) {
            refused->remaining = holder->end > turn->now ? holder->end - turn->now : 0;
        }
        return TN__CLIENT_HELD;
    }
    uint32_t first = tn__index_list_first(&name->queue);
    bool full = first != TN__INDEX_NONE &&
                tn__clients_client(turn->clients, first)->verdict == TN__CLIENT_FULL;
    return full ? TN__CLIENT_FULL : TN__CLIENT_OK;
}

void tn__clients_describe(struct tn__client *client, const struct tn__client_acquire *acquire)
{
    client->cookie = acquire->cookie;
    client->received = acquire->now;
    client->certified = acquire->certified;
    client->label_bytes = acquire->label_bytes;
    client->address_bytes = acquire->address_bytes;
    client->client_bytes = (uint8_t)tn__smaller(acquire->client_bytes, sizeof(client->client));
    client->request_bytes = acquire->request_bytes;
    memcpy(client->label, acquire->label, acquire->label_bytes);
    memcpy(client->address, acquire->address, acquire->address_bytes);
    memcpy(client->client, acquire->client_name, client->client_bytes);
    if (acquire->request_bytes > 0) {
        memcpy(client->request_text, acquire->request_text, acquire->request_bytes);
    }
}

static void enqueue(struct tn__clients_turn *turn, const struct tn__client_acquire *acquire,
                    uint32_t slot, uint32_t added)
{
    struct tn__clients_name *name = tn__clients_name(turn->clients, slot);
    struct tn__client *client = tn__clients_client(turn->clients, added);
    tn_time lease = turn->clients->options.proposer_ns[acquire->table];
    client->name = slot;
    client->ttl_ns = acquire->ttl_ns != 0 ? acquire->ttl_ns : lease;
    client->has_ttl = acquire->ttl_ns != 0;
    client->tries = acquire->wait_ns == 0;
    client->priority = acquire->priority;
    client->asked = turn->now;
    tn__clients_describe(client, acquire);
    tn__index_list_append(&name->queue, tn__clients_links(turn->clients), added);
    name->waiting++;
    name->trying += client->tries;
    name->patient += client->tries == 0;
    name->waiting_with[client->priority]++;
    turn->clients->status.waiting++;
    /* An attempt ends after D_P at the latest; the other half is for getting there. */
    tn_time wait = client->tries ? 2 * lease : acquire->wait_ns;
    tn__clients_end_at(turn->clients, added, turn->now + wait);
}

/* The holder has asked for more time. */
static void extend(struct tn__clients_turn *turn, uint32_t slot, tn_time ttl_ns)
{
    struct tn__client *client = tn__clients_client(turn->clients, slot);
    client->ttl_ns = ttl_ns != 0 ? ttl_ns : client->ttl_ns;
    client->received = turn->now; /* C2: counted from the sending of this request from here on */
    client->renewals++;
    tn__clients_tell_time(turn, tn__clients_name(turn->clients, client->name), client);
    tn_time end = turn->now + client->ttl_ns;
    tn__clients_end_at(turn->clients, slot, end > client->told ? end : client->told);
    turn->clients->status.renewed++;
}

/* Can the lock still be renewed? C3: at the node's deadline the notice of its loss is on its way.
 */
static bool is_over(const struct tn__clients_turn *turn, const struct tn__client *holder)
{
    return holder->lost != 0 ||
           turn->now >= tn__clients_name(turn->clients, holder->name)->node_deadline;
}

bool tn__clients_take_up(struct tn__clients_turn *turn, const struct tn__client_acquire *acquire,
                         uint32_t slot, struct tn__client_place *place)
{
    struct tn__client *client = tn__clients_client(turn->clients, slot);
    const struct tn__clients_name *name = tn__clients_name(turn->clients, client->name);
    bool waits = client->since == 0;
    client->from = 0;
    if (client->inherited == TN__CLIENT_INHERITS) { /* C9 */
        tn__clients_await(turn, client, acquire);
        *place = (struct tn__client_place){.lock = client->id};
        return true;
    }
    if (!waits && is_over(turn, client)) {
        tn__clients_forget_request(turn->clients, slot);
        return false;
    }
    if (client->cookie != acquire->cookie) { /* to the former connection, if it is still there */
        tn__clients_answer(turn, client, TN__CLIENT_FAILED, TN__CLIENT_REPEATED);
    }
    if (waits && client->tries != (acquire->wait_ns == 0)) {
        tn__clients_end_waiting(turn, slot);
        return false;
    }
    client->cookie = acquire->cookie;
    client->received = turn->now; /* C2: the client may count from the sending of this one */
    client->address_bytes = acquire->address_bytes; /* a lock that has moved has none */
    memcpy(client->address, acquire->address, acquire->address_bytes);
    place->lock = client->id;
    place->position = waits ? name->waiting - 1 + (name->holder != TN__NO_CLIENT) : 0;
    if (!waits) {
        if (name->ending == TN__CLIENT_OK) { /* C6 */
            extend(turn, slot, acquire->ttl_ns);
        }
        tn__clients_answer(turn, client, TN__CLIENT_GRANTED, TN__CLIENT_OK);
    } else if (client->tries == 0 && client->verdict == TN__CLIENT_OK) {
        tn__clients_end_at(turn->clients, slot, turn->now + acquire->wait_ns);
    }
    return true;
}

/* The slot of the client that has made this request before, or TN__NO_CLIENT. */
static uint32_t find_former(struct tn__lease_clients *clients,
                            const struct tn__client_acquire *acquire, uint32_t name)
{
    uint32_t former = tn__clients_find_request(clients, acquire, name);
    return former != TN__NO_CLIENT ? former : tn__clients_find_moved(clients, acquire, name);
}

bool tn__lease_clients_repeats_holder(struct tn__lease_clients *clients,
                                      const struct tn__client_acquire *acquire)
{
    uint32_t name =
        tn__clients_find_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    uint32_t former = find_former(clients, acquire, name);
    return former != TN__NO_CLIENT && former == tn__clients_name(clients, name)->holder;
}

enum tn__client_verdict tn__clients_repeat(struct tn__lease_clients *clients,
                                           const struct tn__client_acquire *acquire,
                                           struct tn__client_answer *granted,
                                           struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, acquire->now, output);
    uint32_t slot = find_former(
        clients, acquire,
        tn__clients_find_name(clients, acquire->table, acquire->name, acquire->name_bytes));
    if (slot == TN__NO_CLIENT) {
        return TN__CLIENT_NO_HOLDING;
    }
    const struct tn__client *client = tn__clients_client(clients, slot);
    if (client->since == 0 || client->inherited == TN__CLIENT_INHERITS) {
        return TN__CLIENT_REPEATED;
    }
    struct tn__client_place place;
    if (!tn__clients_take_up(&turn, acquire, slot, &place)) {
        return TN__CLIENT_NO_HOLDING;
    }
    tn__clients_fill(clients, client, TN__CLIENT_GRANTED, granted);
    return TN__CLIENT_OK;
}

static void check_acquire(const struct tn__lease_clients *clients,
                          const struct tn__client_acquire *acquire)
{
    tn_assert(acquire->table < clients->options.tables_count);
    tn_assert(acquire->name_bytes >= 1 && acquire->name_bytes <= TN_NAME_BYTES_MAX);
    tn_assert(acquire->label_bytes <= TN_LABEL_BYTES_MAX);
    tn_assert(acquire->address_bytes <= TN__CLIENT_ADDRESS_BYTES_MAX);
    tn_assert(acquire->request_bytes <= TN_LOCK_REQUEST_BYTES_MAX);
    tn_assert(acquire->priority < TN__CLIENT_PRIORITIES);
    tn_assert(acquire->wait_ns <= TN__CLIENT_TTL_NS_MAX);
    tn_assert(acquire->ttl_ns == 0 || acquire->ttl_ns >= TN__CLIENT_TTL_NS_MIN);
    tn_assert(acquire->ttl_ns <= TN__CLIENT_TTL_NS_MAX);
}

enum tn__client_verdict tn__lease_clients_acquire(struct tn__lease_clients *clients,
                                                  const struct tn__client_acquire *acquire,
                                                  struct tn__client_place *place,
                                                  struct tn__client_answer *refused,
                                                  struct tn__lease_clients_output *output)
{
    check_acquire(clients, acquire);
    struct tn__clients_turn turn = tn__clients_begin(clients, acquire->now, output);
    *refused = (struct tn__client_answer){.cookie = acquire->cookie};
    if (acquire->adopts != 0) {
        refused->verdict = (uint8_t)tn__clients_adopt(&turn, acquire, place);
        refused->places = tn__shares_held(&clients->shares[acquire->table], acquire->client);
        clients->status.not_adopted += refused->verdict != TN__CLIENT_OK;
        return (enum tn__client_verdict)refused->verdict;
    }
    uint32_t slot =
        tn__clients_find_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    uint32_t former = find_former(clients, acquire, slot);
    if (former != TN__NO_CLIENT) {
        if (tn__clients_take_up(&turn, acquire, former, place)) {
            return TN__CLIENT_OK;
        }
        slot = tn__clients_find_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    }
    uint32_t added = TN__NO_CLIENT;
    enum tn__client_verdict verdict = refuse_now(&turn, slot, acquire, refused);
    if (verdict == TN__CLIENT_OK) {
        verdict = tn__clients_add(clients, acquire, &added);
    }
    if (verdict != TN__CLIENT_OK) {
        refused->verdict = (uint8_t)verdict;
        refused->places = tn__shares_held(&clients->shares[acquire->table], acquire->client);
        tn__clients_count_refusal(clients, verdict);
        return verdict;
    }
    bool first = slot == TN__NO_CLIENT;
    if (first) {
        slot = tn__clients_add_name(clients, acquire->table, acquire->name, acquire->name_bytes);
    }
    struct tn__clients_name *name = tn__clients_name(clients, slot);
    place->lock = tn__clients_client(clients, added)->id;
    place->position = name->waiting + (name->holder != TN__NO_CLIENT);
    enqueue(&turn, acquire, slot, added);
    bool preferred = acquire->priority < name->priority;
    /* The members are asked for each try (C10), and informed of the first waiter (C11). */
    bool is_news = acquire->wait_ns == 0 || name->patient == 1;
    if (name->phase == TN__CLIENTS_ASKED && (first || preferred || is_news)) {
        name->priority = first || preferred ? acquire->priority : name->priority;
        tn__clients_request(&turn, name, TN_REQUEST_ACQUIRE)->turn =
            acquire->wait_ns == 0 ? TN_TURN_TRY : TN_TURN_WAIT;
    }
    return TN__CLIENT_OK;
}

/* ---- Renew, release ---------------------------------------------------------------------- */

enum tn__client_verdict tn__lease_clients_renew(struct tn__lease_clients *clients,
                                                struct tn__lock_id lock, uint64_t client,
                                                tn_time ttl_ns, tn_time now,
                                                struct tn__client_answer *renewed)
{
    tn_assert(ttl_ns == 0 || ttl_ns >= TN__CLIENT_TTL_NS_MIN);
    tn_assert(ttl_ns <= TN__CLIENT_TTL_NS_MAX);
    struct tn__clients_turn turn = {.clients = clients, .now = now};
    uint32_t slot = tn__clients_find(clients, lock, client);
    struct tn__client *holder = slot == TN__NO_CLIENT ? NULL : tn__clients_client(clients, slot);
    if (holder != NULL && holder->since == 0) { /* a waiter probes its member */
        return TN__CLIENT_NO_HOLDING;
    }
    if (holder != NULL && tn__client_awaits_adoption(holder)) { /* C13 */
        return TN__CLIENT_ADOPTING;
    }
    if (holder == NULL || is_over(&turn, holder) || clients->refuses_renewals) {
        clients->status.no_holding++;
        return TN__CLIENT_NO_HOLDING;
    }
    if (tn__clients_name(clients, holder->name)->ending != TN__CLIENT_OK) { /* C6 */
        return TN__CLIENT_ENDING;
    }
    extend(&turn, slot, ttl_ns);
    tn__clients_fill(clients, holder, TN__CLIENT_GRANTED, renewed);
    return TN__CLIENT_OK;
}

enum tn__client_verdict tn__lease_clients_release(struct tn__lease_clients *clients,
                                                  struct tn__lock_id lock, uint64_t client,
                                                  tn_time now,
                                                  struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    uint32_t slot = tn__clients_find(clients, lock, client);
    struct tn__client *holder = slot == TN__NO_CLIENT ? NULL : tn__clients_client(clients, slot);
    if (holder == NULL) {
        clients->status.no_holding++;
        return TN__CLIENT_NO_HOLDING;
    }
    if (holder->since == 0) {
        tn__clients_answer(&turn, holder, TN__CLIENT_RELEASED, TN__CLIENT_NO_HOLDING);
        clients->status.cancelled++;
        tn__clients_end_waiting(&turn, slot);
        return TN__CLIENT_OK;
    }
    if (tn__client_awaits_adoption(holder)) { /* only an owner can free the name at once */
        tn__clients_answer(&turn, holder, TN__CLIENT_RELEASED, TN__CLIENT_NO_HOLDING);
        tn__clients_forget_request(clients, slot);
        holder->awaited_by = TN__AWAITED_FOR_RELEASE;
        holder->cookie = TN__NO_CONNECTION;
        return TN__CLIENT_OK;
    }
    if (holder->lost == 0) {
        tn__clients_answer(&turn, holder, TN__CLIENT_RELEASED, TN__CLIENT_OK);
        clients->status.released++;
    }
    tn__clients_end_holding(&turn, holder->name);
    return TN__CLIENT_OK;
}

void tn__lease_clients_gone(struct tn__lease_clients *clients, struct tn__lock_id lock,
                            uint64_t client, tn_time now, struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    uint32_t slot = tn__clients_find(clients, lock, client);
    if (slot == TN__NO_CLIENT) {
        return;
    }
    struct tn__client *leaving = tn__clients_client(clients, slot);
    if (leaving->since == 0) {
        clients->status.cancelled++;
        tn__clients_end_waiting(&turn, slot);
    } else if (tn__client_awaits_adoption(leaving)) { /* it goes on, for a repeated request */
        leaving->awaited_by =
            leaving->awaited_by == TN__AWAITED_BY_CLIENT ? 0 : leaving->awaited_by;
    } else if (!tn__client_awaits_untagging(leaving)) {
        tn__clients_end_at(clients, slot, leaving->told); /* C1 */
    }
}

/* ---- Operators --------------------------------------------------------------------------- */

enum tn__client_verdict tn__lease_clients_hand_over(struct tn__lease_clients *clients,
                                                    uint8_t table, const char *name_text,
                                                    uint32_t name_bytes, tn_node_id successor,
                                                    tn_time now, tn_time *remaining,
                                                    struct tn__lease_clients_output *output)
{
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    *remaining = 0;
    uint32_t slot = tn__clients_find_name(clients, table, name_text, name_bytes);
    struct tn__clients_name *name = slot == TN__NO_CLIENT ? NULL : tn__clients_name(clients, slot);
    if (name == NULL || name->node_deadline == 0) {
        return TN__CLIENT_NOT_OWNER;
    }
    enum tn__client_verdict ending = successor != 0 ? TN__CLIENT_HANDED_OVER : TN__CLIENT_FORCED;
    if (name->holder == TN__NO_CLIENT) {
        if (successor != 0) { /* else the next client's turn has come already */
            name->ending = (uint8_t)ending;
            name->successor = successor;
            tn__clients_turn_over(&turn, slot);
        }
        return TN__CLIENT_OK;
    }
    struct tn__client *holder = tn__clients_client(clients, name->holder);
    if (holder->lost == 0 && name->ending != ending) {
        clients->status.forced += ending == TN__CLIENT_FORCED;
        tn__clients_answer(&turn, holder, TN__CLIENT_LEAVING, ending);
    }
    name->ending = (uint8_t)ending;
    name->successor = successor;
    holder->is_revoked = true;
    tn_time end = holder->told; /* C6 */
    if (holder->is_adoptable) { /* H15: tn__clients_note_tag() follows */
        tn__clients_request(&turn, name, TN_REQUEST_ACQUIRE);
        end = tn__larger(end, name->node_deadline);
    }
    tn__clients_end_at(clients, name->holder, end);
    *remaining = holder->told > now ? holder->told - now : 0;
    return TN__CLIENT_ENDING;
}
