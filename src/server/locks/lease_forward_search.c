/* An acquire that looks for itself at the other members (C15 in lease_forward.h).
 *
 * A member can't tell a repeated acquire from a first one. So each acquire with a request id waits
 * in the queue as usual, and is looked for only when the name turns out to be another member's:
 *
 *     waits here --another member owns the name--> FIND to all --all: unknown--> waits here
 *                                                    |   ^  '--granted there--> leaves the queue,
 *                         waits there too, or silent v   | a pause                and has that lock
 *                                                  FIND to all again
 *
 * In a table whose owners do not announce themselves, each such acquire is looked for at once.
 *
 * The client's `search` is the index + 1 of its entry. An entry counts only while its caller has
 * the client's id, because a wait may end without an answer. */
#include "common/base/numbers.h"
#include "paxos/lease/lease_machine.h"
#include "server/locks/lease_forward_internal.h"

/* The `search` of a waiter that has no entry, and needs none. */
#define SEARCH_OVER UINT32_MAX

/* The refusal of a try waits for an owner that hangs at most so long, unless members are far. */
#define REFUSAL_PATIENCE_NS TN_SECOND

static tn_time table_lease_time(const struct tn__forward *forward, uint8_t table)
{
    return forward->options.clients->options.proposer_ns[table];
}

/* A member that has not replied is asked again after so long. One at which the request waits is
 * asked sooner at first, because a lock that has moved there is granted in two round trips. */
static tn_time longest_pause(const struct tn__forward *forward,
                             const struct tn__forward_entry *entry)
{
    return table_lease_time(forward, entry->table) / 16 + 1;
}

static void ask_again_after(struct tn__forward *forward, const struct tn__forward_entry *entry,
                            tn_time now, tn_time pause)
{
    tn__forward_wake_at(forward, entry, tn__smaller(now + pause, entry->deadline));
}

static struct tn__forward_entry *search_of(struct tn__forward *forward, uint32_t search,
                                           struct tn__lock_id lock)
{
    struct tn__forward_entry *entry =
        search != 0 && search != SEARCH_OVER ? &forward->entries[search - 1] : NULL;
    return entry != NULL && tn__lock_equal(entry->caller.lock, lock) ? entry : NULL;
}

/* A try is refused when its owner has replied. If that member can't be reached, the lock may have
 * moved to any other one. */
static bool may_refuse_try(const struct tn__forward *forward, const struct tn__forward_entry *entry)
{
    tn_member_set owner = tn__forward_place(forward, entry->member);
    bool has_replied = owner != 0 && (owner & (entry->awaited | entry->missing)) == 0;
    return entry->awaited == 0 || (has_replied && entry->waits == 0);
}

static void settle_search(struct tn__forward *forward, struct tn__forward_entry *entry)
{
    if (entry->refusal != TN__CLIENT_OK && may_refuse_try(forward, entry)) {
        tn__forward_fail(forward, entry, entry->refusal);
    } else if (entry->awaited == 0) {
        tn__forward_drop(forward, entry);
    }
}

static void send_search(struct tn__forward *forward, struct tn__forward_entry *entry, tn_time now)
{
    if (!tn__forward_ask(forward, entry, now)) {
        tn__forward_drop(forward, entry);
        return;
    }
    ask_again_after(forward, entry, now,
                    tn__larger(longest_pause(forward, entry), tn__forward_reply_ns(forward)));
    settle_search(forward, entry);
}

static void begin_search(struct tn__forward *forward, struct tn__client *client, tn_time now)
{
    const struct tn__clients_name *name = tn__clients_name(forward->options.clients, client->name);
    const struct tn__forward_caller caller = {.cookie = client->cookie, .lock = client->id};
    const struct tn__forward_request request = {
        .operation = TN_FORWARD_FIND,
        .table = name->table,
        .ttl_ns = client->has_ttl != 0 ? client->ttl_ns : 0,
        .name = {(const uint8_t *)name->name, name->name_bytes},
        .request_id = {(const uint8_t *)client->request_text, client->request_bytes},
    };
    struct tn__forward_entry *entry =
        client->request_bytes > 0 ? tn__forward_add(forward, &request, &caller, now) : NULL;
    client->search = entry != NULL ? (uint32_t)(entry - forward->entries) + 1 : SEARCH_OVER;
    if (entry != NULL) {
        entry->received = client->received;
        entry->deadline = now + table_lease_time(forward, name->table);
        entry->pause_ns = longest_pause(forward, entry) / 32 + 1;
        send_search(forward, entry, now);
    }
}

void tn__forward_acquired(struct tn__forward *forward, struct tn__lock_id lock, uint64_t client,
                          tn_time now)
{
    const struct tn__lease_clients *clients = forward->options.clients;
    struct tn__client *waiter =
        tn__clients_client(clients, tn__clients_find(clients, lock, client));
    const struct tn__clients_name *name = tn__clients_name(clients, waiter->name);
    if (waiter->request_bytes == 0 || name->phase != TN__CLIENTS_ASKED) {
        return;
    }
    struct tn__forward_entry *former = search_of(forward, waiter->search, lock);
    if (former != NULL) { /* the request has come again, perhaps on another connection */
        tn__forward_drop(forward, former);
    }
    struct tn_lease_view view;
    (void)tn_lease_who(forward->options.leases, name->table, name->name, name->name_bytes, now,
                       &view);
    bool is_announced = tn__lease_table_at(forward->options.leases, name->table)->options.observe !=
                        TN_OBSERVE_OWNER;
    if (waiter->search != 0 || !is_announced ||
        (view.node != 0 && view.node != clients->options.member)) {
        begin_search(forward, waiter, now);
    }
}

void tn__forward_notice(struct tn__forward *forward, const struct tn_notice *notice, tn_time now)
{
    const struct tn__lease_clients *clients = forward->options.clients;
    bool has_owner = notice->kind == TN_NOTICE_LEARNED ||
                     (notice->kind == TN_NOTICE_FAILED && notice->reason == TN_REASON_HELD);
    uint32_t slot =
        has_owner ? tn__clients_find_name(clients, notice->table, notice->name, notice->name_bytes)
                  : TN__NO_CLIENT;
    struct tn__clients_name *name = slot != TN__NO_CLIENT ? tn__clients_name(clients, slot) : NULL;
    /* The waiters that came before the last such notice were handled by it. */
    for (uint32_t next = name != NULL ? name->queue.last : 0; next != 0;) {
        struct tn__client *waiter = tn__clients_client(clients, next - 1);
        if (waiter->has_seen_owner != 0) {
            return;
        }
        waiter->has_seen_owner = 1;
        if (waiter->search == 0) {
            begin_search(forward, waiter, now);
        }
        next = waiter->link.previous;
    }
}

bool tn__forward_search_answer(struct tn__forward *forward, const struct tn__client_answer *answer,
                               tn_time now)
{
    struct tn__forward_entry *entry = search_of(forward, answer->search, answer->lock);
    if (entry == NULL || answer->cookie != entry->caller.cookie) {
        return false;
    }
    entry->member = answer->node;
    if (answer->verdict != TN__CLIENT_HELD || answer->node == 0 || may_refuse_try(forward, entry)) {
        tn__forward_drop(forward, entry);
        return false;
    }
    tn_time patience = tn__smaller(table_lease_time(forward, entry->table) / 2,
                                   tn__larger(REFUSAL_PATIENCE_NS, tn__forward_reply_ns(forward)));
    entry->refusal = TN__CLIENT_HELD;
    entry->remaining = answer->remaining;
    entry->deadline = now + patience;
    ask_again_after(forward, entry, now,
                    entry->waits != 0 ? entry->pause_ns : longest_pause(forward, entry));
    return true;
}

/* Take the entry's client out of the queue. False: it is not there any more. */
static bool end_own_wait(struct tn__forward *forward, const struct tn__forward_entry *entry,
                         tn_time now, struct tn__lease_clients_output *output)
{
    struct tn__lease_clients *clients = forward->options.clients;
    struct tn__clients_turn turn = tn__clients_begin(clients, now, output);
    uint32_t slot = tn__clients_find_id(clients, entry->caller.lock);
    if (slot == TN__NO_CLIENT || tn__clients_client(clients, slot)->since != 0) {
        return false;
    }
    tn__clients_end_waiting(&turn, slot);
    return true;
}

void tn__forward_search_reply(struct tn__forward *forward, struct tn__forward_entry *entry,
                              tn_node_id from, const struct tn__forward_reply *reply, tn_time now)
{
    tn_member_set place = tn__forward_place(forward, from);
    if (reply->verdict == TN__CLIENT_REPEATED) { /* the member is asked again */
        entry->waits |= place;
        if (entry->refusal == TN__CLIENT_OK) {
            entry->deadline = now + table_lease_time(forward, entry->table);
        }
        ask_again_after(forward, entry, now, entry->pause_ns);
        entry->pause_ns = tn__smaller(2 * entry->pause_ns, longest_pause(forward, entry));
        return;
    }
    if (reply->verdict != TN__CLIENT_OK) {
        entry->awaited &= ~place;
        entry->waits &= ~place;
        settle_search(forward, entry);
        return;
    }
    struct tn__lease_clients_output output;
    if (end_own_wait(forward, entry, now, &output) || entry->refusal != TN__CLIENT_OK) {
        tn__forward_finish(forward, entry, from, reply);
        TN__FORWARD_HOST(forward, carry_out, &output);
    } else { /* the client has gone, or the lock has moved here since */
        tn__forward_drop(forward, entry);
    }
}

/* Has the name come to this member since the try was refused? No other one has its lock then. */
static bool has_come_here(const struct tn__forward *forward, const struct tn__forward_entry *entry,
                          tn_time now)
{
    struct tn_lease_view view;
    (void)tn_lease_who(forward->options.leases, entry->table, entry->name, entry->name_bytes, now,
                       &view);
    return entry->refusal != TN__CLIENT_OK && view.node == forward->options.clients->options.member;
}

void tn__forward_search_timer(struct tn__forward *forward, struct tn__forward_entry *entry,
                              tn_time now)
{
    if (now < entry->deadline && !has_come_here(forward, entry, now)) {
        /* A member that stops may have moved the lock to one that has replied already. */
        entry->awaited |= tn__forward_others(forward) & ~entry->missing;
        send_search(forward, entry, now);
    } else {
        entry->awaited = 0;
        settle_search(forward, entry);
    }
}
