/* Blocks of pointers. Block i has the places from (first / CHANGES + i) * CHANGES on. */
#include "server/kv/kv_journal.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "server/kv/kv_store.h"

#define CHANGES 1024U

struct tn__kv_journal_block {
    struct tn__kv_version *versions[CHANGES];
    uint32_t hashes[CHANGES];    /* after each */
    uint64_t histories[CHANGES]; /* bytes, of each and all before it */
};

static struct tn__kv_journal_block *block_of(const struct tn__kv_journal *journal, uint64_t place)
{
    tn_assert(place >= journal->first && place < journal->end);
    return journal->blocks[place / CHANGES - journal->first / CHANGES];
}

struct tn__kv_version *tn__kv_journal_at(const struct tn__kv_journal *journal, uint64_t place)
{
    return block_of(journal, place)->versions[place % CHANGES];
}

uint32_t tn__kv_journal_hash(const struct tn__kv_journal *journal, uint64_t place)
{
    return place == journal->first ? journal->hash_before
                                   : block_of(journal, place - 1)->hashes[(place - 1) % CHANGES];
}

/* The lengths are part of it, so that no byte can move between key and value. */
static uint32_t hash_after(uint32_t hash, const struct tn__kv_version *version)
{
    uint8_t head[44];
    tn__put_u64(head, (uint64_t)version->mod_revision);
    tn__put_u64(head + 8, (uint64_t)version->create_revision);
    tn__put_u64(head + 16, (uint64_t)version->version);
    tn__put_u64(head + 24, (uint64_t)version->lease);
    tn__put_u32(head + 32, version->key->count);
    tn__put_u32(head + 36, version->value_count);
    tn__put_u32(head + 40, version->auth);
    hash = tn__crc32c(hash, head, sizeof(head));
    hash = tn__crc32c(hash, version->key->bytes, version->key->count);
    return tn__crc32c(hash, version->value, version->value_count);
}

static uint64_t history_before(const struct tn__kv_journal *journal, uint64_t place)
{
    return place == journal->first ? journal->history_before
                                   : block_of(journal, place - 1)->histories[(place - 1) % CHANGES];
}

uint64_t tn__kv_journal_history(const struct tn__kv_journal *journal, uint64_t place)
{
    return history_before(journal, journal->end) - history_before(journal, place);
}

static uint64_t history_of(const struct tn__kv_version *version)
{
    const struct tn__kv_version *before = version->before;
    return (before != NULL && before->version > 0 ? sizeof(*before) + before->value_count : 0) +
           (version->version == 0 ? sizeof(*version) + TN_KV_KEY_BYTES + version->key->count : 0);
}

static void add_journal_block(struct tn__kv_journal *journal)
{
    const struct tn__memory *memory = journal->memory;
    if (journal->blocks_count == journal->blocks_capacity) {
        journal->blocks_capacity = 2 * journal->blocks_capacity + 8;
        journal->blocks = memory->allocate(memory->context, journal->blocks,
                                           journal->blocks_capacity * sizeof(journal->blocks[0]));
    }
    journal->blocks[journal->blocks_count++] =
        memory->allocate(memory->context, NULL, sizeof(struct tn__kv_journal_block));
}

void tn__kv_journal_append(struct tn__kv_journal *journal, struct tn__kv_version *version)
{
    uint32_t hash = tn__kv_journal_hash(journal, journal->end);
    uint64_t history = history_before(journal, journal->end);
    if (journal->end / CHANGES - journal->first / CHANGES == journal->blocks_count) {
        add_journal_block(journal);
    }
    struct tn__kv_journal_block *block = journal->blocks[journal->blocks_count - 1];
    block->versions[journal->end % CHANGES] = version;
    block->hashes[journal->end % CHANGES] = hash_after(hash, version);
    block->histories[journal->end % CHANGES] = history + history_of(version);
    journal->end += 1;
}

void tn__kv_journal_recount(struct tn__kv_journal *journal, uint64_t place)
{
    for (uint64_t history = history_before(journal, place); place < journal->end; place++) {
        struct tn__kv_journal_block *block = block_of(journal, place);
        history += history_of(block->versions[place % CHANGES]);
        block->histories[place % CHANGES] = history;
    }
}

static void free_first_block(struct tn__kv_journal *journal)
{
    (void)journal->memory->allocate(journal->memory->context, journal->blocks[0], 0);
    journal->blocks_count -= 1;
    memmove(journal->blocks, journal->blocks + 1,
            journal->blocks_count * sizeof(journal->blocks[0]));
}

void tn__kv_journal_take(struct tn__kv_journal *journal)
{
    journal->hash_before = tn__kv_journal_hash(journal, journal->first + 1);
    journal->history_before = history_before(journal, journal->first + 1);
    journal->first += 1;
    if (journal->first % CHANGES == 0) {
        free_first_block(journal);
    }
}

void tn__kv_journal_clear(struct tn__kv_journal *journal)
{
    while (journal->blocks_count > 0) {
        free_first_block(journal);
    }
    tn__memory_free(journal->memory, journal->blocks);
    *journal = (struct tn__kv_journal){.memory = journal->memory};
}

uint64_t tn__kv_journal_find(const struct tn__kv_journal *journal, int64_t revision)
{
    uint64_t low = journal->first;
    uint64_t high = journal->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (tn__kv_journal_at(journal, middle)->mod_revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}
