/* All changes that are not compacted, in the order of revisions, with a rolling hash.
 *
 * A change keeps its place, a number that rises, for ever. The hash after a change covers all
 * changes since the first revision, so it is equal at members that have compacted at different
 * times. It also covers the users and roles, as they were at each change. */
#ifndef TN_KV_KV_JOURNAL_H
#define TN_KV_KV_JOURNAL_H

#include <stdint.h>

#include "common/base/buffer.h"

struct tn__kv_version;
struct tn__kv_journal_block;

struct tn__kv_journal {
    const struct tn__memory *memory;
    struct tn__kv_journal_block **blocks;
    uint32_t blocks_count;
    uint32_t blocks_capacity;
    uint64_t first;          /* the place of the first change that is kept */
    uint64_t end;            /* the place of the next change */
    uint32_t hash_before;    /* of all changes before the first one */
    uint64_t history_before; /* bytes of history that these changes have made */
};

void tn__kv_journal_append(struct tn__kv_journal *journal, struct tn__kv_version *version);

/* Count the history anew from a place on: these versions have got their `before` meanwhile. */
void tn__kv_journal_recount(struct tn__kv_journal *journal, uint64_t place);

/* Remove the first change. */
void tn__kv_journal_take(struct tn__kv_journal *journal);

void tn__kv_journal_clear(struct tn__kv_journal *journal);

/* The change at a place, first <= place < end. */
struct tn__kv_version *tn__kv_journal_at(const struct tn__kv_journal *journal, uint64_t place);

/* The place of the first change that is not below a revision. */
uint64_t tn__kv_journal_find(const struct tn__kv_journal *journal, int64_t revision);

/* The hash of all changes before a place, first <= place <= end. */
uint32_t tn__kv_journal_hash(const struct tn__kv_journal *journal, uint64_t place);

/* The bytes of history that the changes from a place on have made, first <= place <= end: the
 * versions that they have replaced, and deletions with their keys. */
uint64_t tn__kv_journal_history(const struct tn__kv_journal *journal, uint64_t place);

#endif
