/* What the log knows of each group and restates at the beginning of each segment (W1), so that no
 * record is needed for it: the promise and the committed prefix. The writer's; what slots are where
 * is the index's business (wal_index.h).
 *
 * Invariant: groups are sorted and named once. */
#ifndef TN_STORE_WAL_STATES_H
#define TN_STORE_WAL_STATES_H

#include "paxos/disk/wal_codec.h"
#include "paxos/disk/wal_memory.h"

/* V4: a PROMISE of this ballot only ends a doubt. The ballot is below that of any proposer. */
#define TN_WAL_EMPTY_PROMISE ((struct tn_log_ballot){.node = 1})

struct tn__wal_state {
    uint32_t group;
    struct tn_log_ballot promise;
    uint64_t committed;
    uint64_t checksum;
    uint64_t seen; /* recovery: the last whole batch that told the promise */
    bool doubtful; /* V4: a higher promise may have been lost; until a new one is made */
};

struct tn__wal_states {
    struct tn__wal_memory memory;
    struct tn__wal_state *items;
    uint64_t count;
    uint64_t capacity;
    bool all_doubtful; /* W3: of a damaged log: a group that is not known may have been lost */
};

/* V4. The scan has found damage up to this batch: whose promise no later one tells may have
 * promised more. Every group is restated and tells it in every segment, so the doubt lasts. */
void tn__wal_states_doubt(struct tn__wal_states *states, uint64_t last);

void tn__wal_states_free(struct tn__wal_states *states);

/* NULL: nothing is known of the group. */
struct tn__wal_state *tn__wal_states_find(const struct tn__wal_states *states, uint32_t group);

/* Take in a record that is durable. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_states_apply(struct tn__wal_states *states, const struct tn__wal_record *record);

/* Make sure that the next apply for this record cannot fail. Errors: TN_ERROR_NO_MEMORY. */
int tn__wal_states_reserve(struct tn__wal_states *states, const struct tn__wal_record *record);

/* Forget a key, unless it is the highest of its group. V4: a start opens the group under the
 * highest key that it finds, and must not vote there without its promise. */
void tn__wal_states_drop(struct tn__wal_states *states, uint32_t group);

/* As tn__wal_doubt(), but also if the log has the group's promise. */
struct tn__wal;
int tn__wal_doubt_always(struct tn__wal *wal, uint32_t group);

#endif
