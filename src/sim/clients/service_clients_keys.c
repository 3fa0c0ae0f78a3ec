/* Simulated etcd clients that write and read keys. They share eight ordinary keys, and eight
 * guarded keys that need an extra permission. Only a transaction mixes the two kinds. */
#include "sim/clients/service_clients_internal.h"

#define KEYS 8U

/* The last entry of each row is not used as a key. It is the row's range_end. */
static const char key_names[2][KEYS + 1][3] = {
    {"a0", "a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8"},
    {"s0", "s1", "s2", "s3", "s4", "s5", "s6", "s7", "s8"},
};

static_assert(TN_GUARDED_LETTER == 's', "the second kind is guarded");

struct writer {
    struct tn__service_client *client;
    const char (*keys)[3];
};

static uint32_t below(const struct writer *writer, uint32_t bound)
{
    return tn__client_below(writer->client, bound);
}

static struct tn__span key_at(const struct writer *writer, uint32_t place)
{
    return tn__span_of(writer->keys[place]);
}

/* A random Put request. A few exceed the size limit, or set ignore_lease, which fails if the key is
 * missing. */
static struct tn__etcd_put_request random_put(const struct writer *writer, uint32_t place)
{
    uint32_t most = writer->client->all->options.value_bytes_max;
    struct tn__etcd_put_request put = {.key = key_at(writer, place)};
    uint32_t padding = most / 2 + below(writer, most / 2);
    padding += below(writer, 64) == 0 ? 4 * most : 0;
    put.value = tn__client_unique(writer->client, tn__span_of("v"), padding);
    put.prev_kv = below(writer, 4) == 0;
    put.ignore_lease = below(writer, 16) == 0;
    return put;
}

/* A request that deletes the keys from `first` to `last`, inclusive. */
static struct tn__etcd_delete_range_request random_deletion(const struct writer *writer,
                                                            uint32_t first, uint32_t last)
{
    struct tn__etcd_delete_range_request deletion = {.key = key_at(writer, first)};
    deletion.range_end = tn__client_unique(writer->client, key_at(writer, last), 0);
    deletion.prev_kv = below(writer, 4) == 0;
    return deletion;
}

static struct tn__etcd_range_request random_range(const struct writer *writer)
{
    bool is_all = below(writer, 2) == 0;
    struct tn__etcd_range_request range = {.key = key_at(writer, is_all ? 0 : below(writer, KEYS))};
    range.range_end = is_all ? key_at(writer, KEYS) : (struct tn__span){0};
    range.limit = below(writer, 6) == 0 ? 1 + below(writer, KEYS) : 0;
    range.sort_target = below(writer, 8) == 0 ? TN_ETCD_SORT_MOD : TN_ETCD_SORT_KEY;
    range.sort_order = range.sort_target == TN_ETCD_SORT_MOD ? TN_ETCD_SORT_DESCEND : 0;
    return range;
}

static void read_keys(const struct writer *writer)
{
    struct tn__etcd_range_request range = random_range(writer);
    range.serializable = below(writer, 3) == 0;
    range.revision = below(writer, 4) == 0 ? tn__client_revision(writer->client) : 0;
    tn__client_call(writer->client, below(writer, 5) == 0 ? "KV/RangeStream" : "KV/Range", &range,
                    NULL);
}

/* The writer of one part of a transaction. A few parts have guarded keys, whatever the rest has. */
static struct writer part_of(const struct writer *writer)
{
    bool is_guarded = writer->client->all->options.has_auth != 0 && below(writer, 8) == 0;
    return (struct writer){writer->client, is_guarded ? key_names[1] : writer->keys};
}

/* Send a random Txn request. Its condition is that a random key was modified recently. The success
 * branch puts that key and a second one. The failure branch deletes that key and reads a range. In
 * half of the requests, each branch has one more range read. With `only_reads`, each branch instead
 * reads a range and runs a nested Txn, whose condition covers a key range. A few of the
 * transactions that write read at a given revision, which may be compacted or in the future. */
static void run_txn(const struct writer *writer, bool only_reads)
{
    uint32_t place = below(writer, KEYS);
    const struct writer reader = part_of(writer);
    const struct writer second = part_of(writer);
    struct tn__etcd_range_request range = random_range(&reader);
    range.revision = !only_reads && below(writer, 8) == 0 ? tn__client_revision(writer->client) : 0;
    struct tn__etcd_put_request put = random_put(writer, place);
    struct tn__etcd_put_request other = random_put(&second, (place + below(writer, KEYS)) % KEYS);
    struct tn__etcd_delete_range_request deletion = random_deletion(writer, place, place);
    struct tn__etcd_compare compare = {.result = TN_ETCD_GREATER,
                                       .target = TN_ETCD_COMPARE_MOD,
                                       .key = put.key,
                                       .which = 4 + TN_ETCD_COMPARE_MOD};
    compare.mod_revision = tn__client_revision(writer->client) - KEYS;
    struct tn__etcd_request_op ops[] = {
        {TN_ETCD_OP_PUT, .request_put = &put},
        {TN_ETCD_OP_PUT, .request_put = &other},
        {TN_ETCD_OP_DELETE_RANGE, .request_delete_range = &deletion},
        {TN_ETCD_OP_RANGE, .request_range = &range},
    };
    struct tn__etcd_request_op puts[] = {ops[0], ops[3], ops[1]};
    struct tn__etcd_request_op deletions[] = {ops[3], ops[2], ops[3]};
    const struct tn__etcd_txn_request writing =
        below(writer, 2) == 0
            ? (struct tn__etcd_txn_request){{&compare, 1}, {ops, 2}, {&ops[2], 2}}
            : (struct tn__etcd_txn_request){{&compare, 1}, {puts, 3}, {deletions, 3}};
    struct tn__etcd_compare of_all = compare;
    of_all.key = key_at(&second, 0);
    of_all.range_end = key_at(&second, KEYS);
    of_all.mod_revision -= 4 * (int64_t)KEYS;
    struct tn__etcd_txn_request inner = {{&of_all, 1}, {&ops[3], 1}, {&ops[3], below(writer, 2)}};
    struct tn__etcd_request_op reads[] = {ops[3], {TN_ETCD_OP_TXN, .request_txn = &inner}, ops[3]};
    const struct tn__etcd_txn_request reading = {{&compare, 1}, {reads, 2}, {&reads[1], 2}};
    tn__client_call(writer->client, "KV/Txn", only_reads ? &reading : &writing, NULL);
}

void tn__client_write(struct tn__service_client *client)
{
    bool is_guarded = client->all->options.has_auth != 0 && tn__client_one_in(client, 2);
    const struct writer writer = {client, key_names[is_guarded]};
    uint32_t kind = below(&writer, 20);
    uint32_t place = below(&writer, KEYS);
    if (kind < 7) {
        const struct tn__etcd_put_request put = random_put(&writer, place);
        tn__client_call(client, "KV/Put", &put, NULL);
    } else if (kind < 8) {
        uint32_t last = place + below(&writer, KEYS - place);
        const struct tn__etcd_delete_range_request deletion = random_deletion(&writer, place, last);
        tn__client_call(client, "KV/DeleteRange", &deletion, NULL);
    } else if (kind < 13) {
        run_txn(&writer, kind == 12);
    } else if (kind == 13 && is_guarded) {
        tn__client_call_root_only(client);
    } else {
        read_keys(&writer);
    }
}
