/* Memory, indexes and ends of a node's clients, and what is shown of them: see lease_clients.h. */
#include "server/locks/lease_clients.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "server/locks/lease_clients_internal.h"

/* The fields in the low half of an id. */
#define SLOT_BITS 20U
#define SLOT_MASK ((1U << SLOT_BITS) - 1)
#define ID_MARK 0xaU
#define ID_MEMBER_SHIFT 24U
#define ID_RUN_SHIFT 40U

_Static_assert(TN__CLIENTS_MAX - 1 <= SLOT_MASK, "an id keeps its slot in its low bits");

/* ---- Memory ------------------------------------------------------------------------------ */

static uint32_t buckets_count(uint32_t clients_max)
{
    uint32_t count = 16;
    while (count < clients_max) {
        count *= 2;
    }
    return count;
}

/* C8: the places of a table at this node. Its names are shared among the members. */
static uint32_t places_of(const struct tn__lease_clients_options *options, uint32_t table)
{
    tn_assert(options->members_count >= 1);
    uint32_t places = options->names_max[table] / options->members_count;
    places = places < options->clients_max ? places : options->clients_max;
    return places > 1 ? places : 1;
}

/* Lay the arrays out; returns the bytes of all. */
static uint64_t lay_out(struct tn__lease_clients *clients,
                        const struct tn__lease_clients_options *options)
{
    uint32_t clients_max = options->clients_max;
    uint64_t at = tn__whole_lines(sizeof(struct tn__lease_clients));
    clients->clients_at = at;
    at += tn__whole_lines((uint64_t)clients_max * sizeof(struct tn__client));
    clients->names_at = at;
    at += tn__whole_lines((uint64_t)clients_max * sizeof(struct tn__clients_name));
    clients->buckets_at = at;
    at += tn__whole_lines((uint64_t)buckets_count(clients_max) * sizeof(uint32_t));
    clients->requests_at = at;
    at += tn__whole_lines((uint64_t)buckets_count(clients_max) * sizeof(uint32_t));
    clients->ends_at = at;
    at += tn__whole_lines((uint64_t)clients_max * sizeof(struct tn__heap_entry));
    clients->places_at = at;
    at += tn__whole_lines((uint64_t)clients_max * sizeof(uint32_t));
    for (uint32_t i = 0; i < options->tables_count; i++) {
        clients->shares_at[i] = at;
        uint64_t entries = tn__shares_table_size(places_of(options, i));
        at += tn__whole_lines(entries * sizeof(struct tn__share));
    }
    return at;
}

size_t tn__lease_clients_size(const struct tn__lease_clients_options *options)
{
    tn_assert(options->clients_max >= 1 && options->clients_max <= TN__CLIENTS_MAX);
    struct tn__lease_clients scratch;
    return (size_t)lay_out(&scratch, options);
}

static void *clients_array(const struct tn__lease_clients *clients, uint64_t at)
{
    return (char *)(uintptr_t)clients + at;
}

struct tn__lease_clients *tn__lease_clients_init(void *memory,
                                                 const struct tn__lease_clients_options *options)
{
    tn_assert(memory != NULL && (uintptr_t)memory % 64 == 0);
    tn_assert(options->tables_count >= 1 && options->tables_count <= TN_TABLES_MAX);
    tn_assert(options->drift_ppm <= TN_DRIFT_PPM_MAX);
    struct tn__lease_clients *clients = memory;
    lay_out(clients, options);
    clients->options = *options;
    clients->buckets_mask = buckets_count(options->clients_max) - 1;
    for (uint32_t i = 0; i < options->tables_count; i++) {
        tn__shares_init(&clients->shares[i], clients_array(clients, clients->shares_at[i]),
                        places_of(options, i));
    }
    return clients;
}

struct tn__client *tn__clients_client(const struct tn__lease_clients *clients, uint32_t slot)
{
    tn_assert(slot < clients->clients_used);
    return (struct tn__client *)clients_array(clients, clients->clients_at) + slot;
}

struct tn__clients_name *tn__clients_name(const struct tn__lease_clients *clients, uint32_t slot)
{
    tn_assert(slot < clients->names_used);
    return (struct tn__clients_name *)clients_array(clients, clients->names_at) + slot;
}

struct tn__links tn__clients_links(const struct tn__lease_clients *clients)
{
    struct tn__client *first = clients_array(clients, clients->clients_at);
    return (struct tn__links){.base = &first->link, .stride = sizeof(struct tn__client)};
}

/* ---- Names ------------------------------------------------------------------------------- */

static uint32_t *bucket_of_name(const struct tn__lease_clients *clients, uint8_t table,
                                const char *name, uint32_t name_bytes)
{
    uint64_t hash = XXH3_64bits_withSeed(name, name_bytes, clients->options.random ^ table);
    uint32_t *buckets = clients_array(clients, clients->buckets_at);
    return &buckets[(uint32_t)(hash >> 32) & clients->buckets_mask];
}

uint32_t tn__clients_find_name(const struct tn__lease_clients *clients, uint8_t table,
                               const char *name, uint32_t name_bytes)
{
    uint32_t next = *bucket_of_name(clients, table, name, name_bytes);
    while (next != 0) {
        const struct tn__clients_name *found = tn__clients_name(clients, next - 1);
        if (found->table == table && found->name_bytes == name_bytes &&
            memcmp(found->name, name, name_bytes) == 0) {
            return next - 1;
        }
        next = found->next;
    }
    return TN__NO_CLIENT;
}

uint32_t tn__clients_add_name(struct tn__lease_clients *clients, uint8_t table, const char *name,
                              uint32_t name_bytes)
{
    tn_assert(name_bytes >= 1 && name_bytes <= TN_NAME_BYTES_MAX);
    tn_assert(tn__clients_find_name(clients, table, name, name_bytes) == TN__NO_CLIENT);
    uint32_t slot = clients->name_free;
    if (slot != 0) {
        slot--;
        clients->name_free = tn__clients_name(clients, slot)->next;
    } else {
        tn_assert(clients->names_used < clients->options.clients_max);
        slot = clients->names_used++;
    }
    uint32_t *bucket = bucket_of_name(clients, table, name, name_bytes);
    struct tn__clients_name *added = tn__clients_name(clients, slot);
    *added = (struct tn__clients_name){.holder = TN__NO_CLIENT,
                                       .next = *bucket,
                                       .phase = TN__CLIENTS_ASKED,
                                       .table = table,
                                       .name_bytes = (uint8_t)name_bytes};
    memcpy(added->name, name, name_bytes);
    *bucket = slot + 1;
    clients->status.names++;
    return slot;
}

void tn__clients_drop_name(struct tn__lease_clients *clients, uint32_t slot)
{
    struct tn__clients_name *dropped = tn__clients_name(clients, slot);
    tn_assert(dropped->phase != TN__CLIENTS_UNUSED);
    tn_assert(dropped->holder == TN__NO_CLIENT && dropped->waiting == 0);
    uint32_t *link = bucket_of_name(clients, dropped->table, dropped->name, dropped->name_bytes);
    while (*link != slot + 1) {
        tn_assert(*link != 0);
        link = &tn__clients_name(clients, *link - 1)->next;
    }
    *link = dropped->next;
    *dropped = (struct tn__clients_name){.next = clients->name_free};
    clients->name_free = slot + 1;
    clients->status.names--;
}

/* ---- Clients ----------------------------------------------------------------------------- */

static uint32_t *request_bucket(const struct tn__lease_clients *clients, uint64_t request)
{
    uint32_t *buckets = clients_array(clients, clients->requests_at);
    return &buckets[(uint32_t)(request >> 32) & clients->buckets_mask];
}

uint32_t tn__clients_find_request(const struct tn__lease_clients *clients,
                                  const struct tn__client_acquire *acquire, uint32_t name)
{
    if (acquire->request == 0 || name == TN__NO_CLIENT) {
        return TN__NO_CLIENT;
    }
    uint32_t next = *request_bucket(clients, acquire->request);
    while (next != 0) {
        const struct tn__client *found = tn__clients_client(clients, next - 1);
        if (found->request == acquire->request && found->owner == acquire->client &&
            found->name == name) {
            return next - 1;
        }
        next = found->next;
    }
    return TN__NO_CLIENT;
}

void tn__clients_forget_request(struct tn__lease_clients *clients, uint32_t slot)
{
    struct tn__client *client = tn__clients_client(clients, slot);
    if (client->request == 0) {
        return;
    }
    uint32_t *link = request_bucket(clients, client->request);
    while (*link != slot + 1) {
        tn_assert(*link != 0);
        link = &tn__clients_client(clients, *link - 1)->next;
    }
    *link = client->next;
    client->request = 0;
}

uint32_t tn__clients_find(const struct tn__lease_clients *clients, struct tn__lock_id lock,
                          uint64_t owner)
{
    uint32_t slot = (uint32_t)lock.low & SLOT_MASK;
    if (tn__lock_is_none(lock) || slot >= clients->clients_used) {
        return TN__NO_CLIENT;
    }
    const struct tn__client *found = tn__clients_client(clients, slot);
    uint64_t differs =
        (found->id.high ^ lock.high) | (found->id.low ^ lock.low) | (found->owner ^ owner);
    return differs == 0 ? slot : TN__NO_CLIENT; /* C7 */
}

uint32_t tn__clients_find_id(const struct tn__lease_clients *clients, struct tn__lock_id lock)
{
    uint32_t slot = (uint32_t)lock.low & SLOT_MASK;
    return tn__clients_find(clients, lock, tn__clients_client(clients, slot)->owner);
}

struct tn__client *tn__clients_holder(const struct tn__lease_clients *clients, uint32_t name)
{
    uint32_t slot = name != TN__NO_CLIENT ? tn__clients_name(clients, name)->holder : TN__NO_CLIENT;
    return slot != TN__NO_CLIENT ? tn__clients_client(clients, slot) : NULL;
}

void tn__clients_set_secret(struct tn__lease_clients *clients, uint32_t slot,
                            const struct tn__client_acquire *acquire)
{
    struct tn__client *client = tn__clients_client(clients, slot);
    client->id.high = acquire->secret.high;
    client->id.low = acquire->secret.low >> TN__LOCK_SECRET_SHIFT << TN__LOCK_SECRET_SHIFT |
                     (uint64_t)clients->options.run << ID_RUN_SHIFT |
                     (uint64_t)clients->options.member << ID_MEMBER_SHIFT | ID_MARK << SLOT_BITS |
                     slot;
    client->tag = tn__clients_tag(acquire);
}

bool tn__clients_set_owner(struct tn__lease_clients *clients, struct tn__client *client,
                           uint64_t owner)
{
    struct tn__shares *shares = &clients->shares[tn__clients_name(clients, client->name)->table];
    if (owner != client->owner && tn__shares_take(shares, owner)) {
        tn__shares_give(shares, client->owner);
        client->owner = owner;
    }
    return owner == client->owner;
}

tn_node_id tn__lock_id_member(struct tn__lock_id id)
{
    return (id.low >> SLOT_BITS & 0xfU) == ID_MARK ? (tn_node_id)(id.low >> ID_MEMBER_SHIFT) : 0;
}

uint8_t tn__lock_id_run(struct tn__lock_id id)
{
    return (uint8_t)(id.low >> ID_RUN_SHIFT);
}

bool tn__lock_is_foreign(const struct tn__lease_clients *clients, struct tn__lock_id id)
{
    return tn__lock_id_member(id) != 0 && tn__lock_id_member(id) != clients->options.member;
}

enum tn__client_verdict tn__clients_add(struct tn__lease_clients *clients,
                                        const struct tn__client_acquire *acquire, uint32_t *slot)
{
    struct tn__shares *shares = &clients->shares[acquire->table];
    if (clients->client_free == 0 && clients->clients_used == clients->options.clients_max) {
        return TN__CLIENT_BUSY;
    }
    if (!tn__shares_take(shares, acquire->client)) { /* C8 */
        return tn__shares_held(shares, acquire->client) > 0 ? TN__CLIENT_LIMIT : TN__CLIENT_BUSY;
    }
    if (clients->client_free != 0) {
        *slot = clients->client_free - 1;
        clients->client_free = tn__clients_client(clients, *slot)->name;
    } else {
        *slot = clients->clients_used++;
    }
    struct tn__client *added = tn__clients_client(clients, *slot);
    *added = (struct tn__client){
        .owner = acquire->client, .request = acquire->request, .end = TN_TIME_NEVER};
    tn__clients_set_secret(clients, *slot, acquire);
    if (acquire->request != 0) {
        uint32_t *bucket = request_bucket(clients, acquire->request);
        added->next = *bucket;
        *bucket = *slot + 1;
    }
    return TN__CLIENT_OK;
}

void tn__clients_drop(struct tn__lease_clients *clients, uint32_t slot)
{
    struct tn__client *dropped = tn__clients_client(clients, slot);
    tn_assert(!tn__lock_is_none(dropped->id));
    tn__clients_end_at(clients, slot, TN_TIME_NEVER);
    tn__clients_forget_request(clients, slot);
    uint8_t table = tn__clients_name(clients, dropped->name)->table;
    tn__shares_give(&clients->shares[table], dropped->owner);
    *dropped = (struct tn__client){.name = clients->client_free, .end = TN_TIME_NEVER};
    clients->client_free = slot + 1;
}

/* ---- Ends -------------------------------------------------------------------------------- */

static struct tn__heap ends_of(struct tn__lease_clients *clients)
{
    return (struct tn__heap){.entries = clients_array(clients, clients->ends_at),
                             .places = clients_array(clients, clients->places_at),
                             .count = &clients->ends_count};
}

void tn__clients_end_at(struct tn__lease_clients *clients, uint32_t slot, tn_time end)
{
    struct tn__client *client = tn__clients_client(clients, slot);
    if (client->end != TN_TIME_NEVER) {
        tn__heap_remove(ends_of(clients), slot);
    }
    client->end = end;
    if (end != TN_TIME_NEVER) {
        tn__heap_insert(ends_of(clients), slot, end);
    }
}

uint32_t tn__clients_first_end(const struct tn__lease_clients *clients)
{
    const struct tn__heap_entry *ends = clients_array(clients, clients->ends_at);
    return clients->ends_count == 0 ? TN__NO_CLIENT : ends[0].record;
}

tn_time tn__lease_clients_deadline(const struct tn__lease_clients *clients)
{
    uint32_t first = tn__clients_first_end(clients);
    return first == TN__NO_CLIENT ? TN_TIME_NEVER : tn__clients_client(clients, first)->end;
}

/* ---- What is shown ----------------------------------------------------------------------- */

void tn__lease_clients_who(const struct tn__lease_clients *clients, uint8_t table, const char *name,
                           uint32_t name_bytes, tn_time now, struct tn__lease_clients_view *view)
{
    *view = (struct tn__lease_clients_view){0};
    uint32_t slot = tn__clients_find_name(clients, table, name, name_bytes);
    if (slot == TN__NO_CLIENT) {
        return;
    }
    const struct tn__clients_name *found = tn__clients_name(clients, slot);
    view->used = true;
    view->waiting = found->waiting;
    const struct tn__client *holder = tn__clients_holder(clients, slot);
    if (holder == NULL || (tn__client_awaits_adoption(holder) && holder->told == 0)) {
        return;
    }
    view->held = true;
    view->label = holder->label;
    view->label_bytes = holder->label_bytes;
    view->address = holder->address;
    view->address_bytes = holder->address_bytes;
    view->since = holder->since;
    view->remaining = holder->end > now ? holder->end - now : 0;
}

tn_time tn__lease_clients_told(const struct tn__lease_clients *clients, struct tn__lock_id lock,
                               uint64_t client)
{
    uint32_t slot = tn__clients_find(clients, lock, client);
    const struct tn__client *found =
        slot == TN__NO_CLIENT ? NULL : tn__clients_client(clients, slot);
    return found == NULL || found->inherited == TN__CLIENT_INHERITS ? 0 : found->told;
}

const char *tn__lease_clients_name_of(const struct tn__lease_clients *clients,
                                      struct tn__lock_id lock, uint64_t client, size_t *name_bytes)
{
    uint32_t slot = tn__clients_find(clients, lock, client);
    if (slot == TN__NO_CLIENT) {
        return NULL;
    }
    const struct tn__clients_name *name =
        tn__clients_name(clients, tn__clients_client(clients, slot)->name);
    *name_bytes = name->name_bytes;
    return name->name;
}

void tn__lease_clients_status(const struct tn__lease_clients *clients,
                              struct tn__lease_clients_status *status)
{
    *status = clients->status;
}

/* ---- Check ------------------------------------------------------------------------------- */

static void check_holder(const struct tn__lease_clients *clients,
                         const struct tn__clients_name *name, uint32_t slot)
{
    const struct tn__client *holder = tn__clients_client(clients, name->holder);
    tn_assert(!tn__lock_is_none(holder->id) && holder->name == slot); /* 3 */
    tn_assert(holder->since != 0 && holder->tries == 0);              /* 3, 4 */
    bool is_free = holder->lost != 0 || holder->inherited != 0;
    tn_assert(is_free || name->node_deadline != 0);            /* 5 */
    tn_assert(is_free || holder->told <= name->node_deadline); /* 5 */
    tn_assert(holder->told <= holder->end);                    /* 5 */
}

static uint32_t check_clients_queue(const struct tn__lease_clients *clients,
                                    const struct tn__clients_name *name, uint32_t slot)
{
    uint32_t count = 0;
    uint32_t trying = 0;
    uint32_t patient = 0;
    uint32_t with[TN__CLIENT_PRIORITIES] = {0};
    uint32_t next = name->queue.first;
    while (next != 0) {
        const struct tn__client *waiter = tn__clients_client(clients, next - 1);
        tn_assert(!tn__lock_is_none(waiter->id) && waiter->name == slot); /* 3 */
        tn_assert(waiter->since == 0 && waiter->told == 0);               /* 3 */
        trying += waiter->tries != 0 && waiter->verdict == TN__CLIENT_OK;
        patient += waiter->tries == 0;
        with[waiter->priority]++;
        count++;
        tn_assert(count <= name->waiting);
        next = waiter->link.next;
    }
    const struct tn__client *holder = tn__clients_holder(clients, slot);
    tn_assert(count == name->waiting && trying == name->trying && patient == name->patient); /* 4 */
    tn_assert(trying == 0 || holder == NULL || tn__client_awaits_adoption(holder));          /* 4 */
    tn_assert(memcmp(with, name->waiting_with, sizeof(with)) == 0);                          /* 4 */
    return count;
}

void tn__lease_clients_check(const struct tn__lease_clients *clients, tn_time now)
{
    uint32_t holding = 0;
    uint32_t waiting = 0;
    uint32_t names = 0;
    (void)now;
    for (uint32_t i = 0; i < clients->names_used; i++) {
        const struct tn__clients_name *name = tn__clients_name(clients, i);
        if (name->phase == TN__CLIENTS_UNUSED) {
            continue;
        }
        names++;
        bool held = name->holder != TN__NO_CLIENT;
        tn_assert(held == (name->phase == TN__CLIENTS_HELD)); /* 1 */
        tn_assert(held || name->waiting > 0);                 /* 2 */
        tn_assert(name->ending == TN__CLIENT_OK || held);     /* C6 */
        tn_assert(name->phase != TN__CLIENTS_REOPENING || name->node_deadline != 0);
        tn_assert(tn__clients_find_name(clients, name->table, name->name, name->name_bytes) == i);
        if (held) {
            check_holder(clients, name, i);
            holding++;
        }
        waiting += check_clients_queue(clients, name, i);
    }
    uint32_t used = 0;
    const uint32_t *places = clients_array(clients, clients->places_at);
    for (uint32_t i = 0; i < clients->clients_used; i++) {
        const struct tn__client *client = tn__clients_client(clients, i);
        bool in_use = !tn__lock_is_none(client->id);
        used += in_use;
        tn_assert(in_use == (client->end != TN_TIME_NEVER) && in_use == (places[i] != 0)); /* 6 */
        struct tn__client_acquire request = {.client = client->owner, .request = client->request};
        tn_assert(client->request == 0 ||
                  tn__clients_find_request(clients, &request, client->name) == i); /* 7 */
    }
    uint32_t shared = 0;
    for (uint32_t i = 0; i < clients->options.tables_count; i++) {
        shared += clients->shares[i].used;
    }
    tn_assert(shared == used);              /* 7 */
    tn_assert(used == holding + waiting);   /* 3 */
    tn_assert(used == clients->ends_count); /* 6 */
    tn_assert(names == clients->status.names);
    tn_assert(holding == clients->status.holding && waiting == clients->status.waiting);
}
