/* Shares of a limited number of places: see shares.h. */
#include "common/node_base/shares.h"

#include "common/base/assert.h"

uint32_t tn__shares_table_size(uint32_t places)
{
    tn_assert(places >= 1 && places <= 1U << 30);
    uint32_t size = 2;
    while (size < 2 * places) {
        size *= 2;
    }
    return size;
}

void tn__shares_init(struct tn__shares *shares, struct tn__share *table, uint32_t places)
{
    *shares = (struct tn__shares){
        .table = table, .table_mask = tn__shares_table_size(places) - 1, .places = places};
}

/* Where the client is, or the free entry where it belongs. Keys are hashes: their low bits do. */
static uint32_t find_share(const struct tn__shares *shares, uint64_t client)
{
    uint32_t at = (uint32_t)client & shares->table_mask;
    while (shares->table[at].held != 0 && shares->table[at].client != client) {
        at = (at + 1) & shares->table_mask;
    }
    return at;
}

static void add_to_share(struct tn__shares *shares, struct tn__share *share, uint64_t client)
{
    share->client = client;
    share->held++;
    shares->used++;
}

bool tn__shares_take(struct tn__shares *shares, uint64_t client)
{
    struct tn__share *share = &shares->table[find_share(shares, client)];
    if (share->held >= shares->places - shares->used) {
        return false;
    }
    add_to_share(shares, share, client);
    return true;
}

void tn__shares_add(struct tn__shares *shares, uint64_t client)
{
    add_to_share(shares, &shares->table[find_share(shares, client)], client);
}

/* Free an entry, and move up those behind it that would not be found any more. */
static void remove_entry(struct tn__shares *shares, uint32_t hole)
{
    uint32_t mask = shares->table_mask;
    for (uint32_t at = (hole + 1) & mask; shares->table[at].held != 0; at = (at + 1) & mask) {
        uint32_t home = (uint32_t)shares->table[at].client & mask;
        if (((at - home) & mask) >= ((at - hole) & mask)) {
            shares->table[hole] = shares->table[at];
            hole = at;
        }
    }
    shares->table[hole] = (struct tn__share){0};
}

void tn__shares_give(struct tn__shares *shares, uint64_t client)
{
    uint32_t at = find_share(shares, client);
    tn_assert(shares->table[at].held > 0 && shares->used > 0);
    shares->used--;
    shares->table[at].held--;
    if (shares->table[at].held == 0) {
        remove_entry(shares, at);
    }
}

uint32_t tn__shares_held(const struct tn__shares *shares, uint64_t client)
{
    return shares->table[find_share(shares, client)].held;
}
