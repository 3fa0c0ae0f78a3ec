/* Bulk insertion into the key tree: see kv_batch.h. The keys are sorted to make their insertion
 * faster. Correctness does not depend on the sort. */
#include "server/kv/kv_batch.h"

#include "common/base/assert.h"

/*
 * A batch of keys is inserted into the key tree once its temporary memory exceeds both this size
 * and half of the store's size.
 */
#define EXTRA_BYTES_MIN ((uint64_t)1 << 20)

/* The sort compares at most this many 8-byte words of a key, not counting common prefixes. */
#define SORTED_WORDS_MAX 16U

/* Prefetch distance, in keys. */
#define KEYS_AHEAD 8U

struct batch_entry {
    uint64_t word; /* sort key: eight bytes of `key`, as a big-endian number */
    struct tn__kv_key *key;
};

/* Stable merge sort by `word`. `spare` is scratch space for half of the entries. */
static void sort_by_word(struct batch_entry *entries, size_t count, struct batch_entry *spare)
{
    size_t half = count / 2;
    if (half == 0) {
        return;
    }
    sort_by_word(entries, half, spare);
    sort_by_word(entries + half, count - half, spare);
    if (entries[half - 1].word <= entries[half].word) {
        return;
    }
    memcpy(spare, entries, half * sizeof(*entries));
    const struct batch_entry *left = spare;
    const struct batch_entry *right = entries + half;
    struct batch_entry *to = entries;
    while (left < spare + half && right < entries + count) {
        bool takes_right = right->word < left->word;
        *to++ = *(takes_right ? right : left);
        right += takes_right;
        left += !takes_right;
    }
    memcpy(to, left, (size_t)(spare + half - left) * sizeof(*entries));
}

/* The length of the common prefix of all keys. */
static size_t common_length(const struct batch_entry *entries, size_t count)
{
    const struct tn__kv_key *first = entries[0].key;
    size_t length = first->count;
    for (size_t i = 1; i < count; i++) {
        const struct tn__kv_key *key = entries[i].key;
        length = key->count < length ? key->count : length;
        if (memcmp(key->bytes, first->bytes, length) != 0) {
            for (length = 0; key->bytes[length] == first->bytes[length];) {
                length += 1;
            }
        }
    }
    return length;
}

static void sort_by_key(struct batch_entry *entries, size_t count, struct batch_entry *spare,
                        uint32_t words_left)
{
    size_t common = common_length(entries, count);
    bool has_more = false;
    for (size_t i = 0; i < count; i++) {
        const struct tn__kv_key *key = entries[i].key;
        uint64_t word = 0;
        for (size_t at = common; at < common + sizeof(word); at++) {
            word = word << 8 | (at < key->count ? key->bytes[at] : 0);
        }
        entries[i].word = word;
        has_more = has_more || key->count > common + sizeof(word);
    }
    sort_by_word(entries, count, spare);
    for (size_t first = 0, end = 0; has_more && words_left > 1 && first < count; first = end) {
        while (end < count && entries[end].word == entries[first].word) {
            end += 1;
        }
        if (end - first > 1) {
            sort_by_key(entries + first, end - first, spare, words_left - 1);
        }
    }
}

void tn__kv_batch_end(struct tn__kv_batch *batch)
{
    struct tn__kv_store *store = batch->store;
    const struct tn__memory *memory = store->memory;
    struct batch_entry *entries = (struct batch_entry *)(void *)batch->entries.bytes;
    size_t count = batch->entries.length / sizeof(*entries);
    if (count == 0) {
        return;
    }
    void *spare = memory->allocate(memory->context, NULL, (count / 2 + 1) * sizeof(*entries));
    sort_by_key(entries, count, spare, SORTED_WORDS_MAX);
    (void)memory->allocate(memory->context, spare, 0);
    for (size_t i = 0; i < count; i++) {
        if (count - i > 2 * (size_t)KEYS_AHEAD) {
            __builtin_prefetch(entries[i + 2 * (size_t)KEYS_AHEAD].key);
            __builtin_prefetch(entries[i + KEYS_AHEAD].key->last);
            __builtin_prefetch(entries[i + KEYS_AHEAD].key->last->value);
        }
        tn__kv_enter_key(store, entries[i].key);
    }
    tn__kv_journal_recount(&store->journal, store->journal.end - count);
    (void)memory->allocate(memory->context, entries, 0);
    *batch = (struct tn__kv_batch){.store = store};
}

void tn__kv_batch_add(struct tn__kv_batch *batch, struct tn__span key, struct tn__kv_change change,
                      struct tn__span value)
{
    struct tn__kv_store *store = batch->store;
    struct batch_entry entry = {.key = tn__kv_loose_key(store, key, change, value)};
    tn__kv_journal_append(&store->journal, entry.key->last);
    bool room = tn__buffer_make_room(&batch->entries, store->memory, sizeof(entry));
    tn_assert(room);
    memcpy(batch->entries.bytes + batch->entries.length, &entry, sizeof(entry));
    batch->entries.length += sizeof(entry);
    batch->extra_bytes += 2 * sizeof(entry) + sizeof(*entry.key) + key.count;
    if (batch->extra_bytes > EXTRA_BYTES_MIN && batch->extra_bytes > store->bytes / 2) {
        tn__kv_batch_end(batch);
    }
}
