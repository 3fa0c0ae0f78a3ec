/* Groups in one sorted array; there are at most about a thousand, and a turn writes a few. */
#include "paxos/disk/wal_states.h"

#include <string.h>

#include <tenure/error.h>
#include <tenure/limits.h>

#include "common/base/assert.h"
#include "common/node_base/mark.h"

void tn__wal_states_free(struct tn__wal_states *states)
{
    tn__wal_memory_free(&states->memory, states->items, false);
    states->items = NULL;
    states->count = 0;
    states->capacity = 0;
}

/* Where the group is or belongs. */
static uint64_t lower_bound(const struct tn__wal_states *states, uint32_t group)
{
    uint64_t low = 0;
    uint64_t high = states->count;
    if (group < high && states->items[group].group == group) {
        return group; /* ids are mostly 0, 1, 2 ...: then each is its place */
    }
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (states->items[middle].group < group) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct tn__wal_state *tn__wal_states_find(const struct tn__wal_states *states, uint32_t group)
{
    uint64_t at = lower_bound(states, group);
    return at < states->count && states->items[at].group == group ? &states->items[at] : NULL;
}

/* V4: may a promise under this new key be lost? A group that is deleted goes on under the next key
 * (recovery.h). If the log has lost what came after the last promise of the former key, it
 * may have lost the deletion, too, and promises under the new key. */
static bool is_doubtful(const struct tn__wal_states *states, uint32_t key)
{
    const struct tn__wal_state *former =
        key > TN_GROUP_ID_MAX ? tn__wal_states_find(states, key - TN_GROUP_ID_MAX - 1) : NULL;
    return states->all_doubtful || (former != NULL && former->doubtful);
}

static struct tn__wal_state *find_or_add(struct tn__wal_states *states,
                                         const struct tn__wal_record *record)
{
    uint32_t group = record->group;
    uint64_t at = lower_bound(states, group);
    if (at < states->count && states->items[at].group == group) {
        return &states->items[at];
    }
    void *block = states->items;
    if (!tn__wal_memory_grow(&states->memory, &block, &states->capacity, states->count + 1,
                             sizeof(states->items[0]), false)) {
        return NULL;
    }
    states->items = block;
    /* A STATE has the doubt of the former key already, unless a promise has ended it. */
    bool doubtful =
        record->kind == TN_LOG_RECORD_STATE ? states->all_doubtful : is_doubtful(states, group);
    memmove(&states->items[at + 1], &states->items[at],
            (states->count - at) * sizeof(states->items[0]));
    if (doubtful) {
        tn_mark("wal: a lost group gets a state again");
    }
    states->items[at] = (struct tn__wal_state){.group = group, .doubtful = doubtful};
    states->count++;
    return &states->items[at];
}

int tn__wal_states_reserve(struct tn__wal_states *states, const struct tn__wal_record *record)
{
    return find_or_add(states, record) != NULL ? TN_OK : TN_ERROR_NO_MEMORY;
}

void tn__wal_states_doubt(struct tn__wal_states *states, uint64_t last)
{
    states->all_doubtful = true;
    for (uint64_t i = 0; i < states->count; i++) {
        struct tn__wal_state *state = &states->items[i];
        state->doubtful = state->doubtful || state->seen <= last;
    }
}

static bool has_later_key(const struct tn__wal_states *states, uint64_t at)
{
    uint32_t id = states->items[at].group & TN_GROUP_ID_MAX;
    for (uint64_t i = at + 1; i < states->count; i++) {
        if ((states->items[i].group & TN_GROUP_ID_MAX) == id) {
            return true;
        }
    }
    return false;
}

void tn__wal_states_drop(struct tn__wal_states *states, uint32_t group)
{
    uint64_t at = lower_bound(states, group);
    if (at < states->count && states->items[at].group == group && has_later_key(states, at)) {
        states->count--;
        memmove(&states->items[at], &states->items[at + 1],
                (states->count - at) * sizeof(states->items[0]));
    }
}

int tn__wal_states_apply(struct tn__wal_states *states, const struct tn__wal_record *record)
{
    int error = tn__wal_states_reserve(states, record);
    if (error != TN_OK) {
        return error;
    }
    struct tn__wal_state *state = tn__wal_states_find(states, record->group);
    tn_assert(state != NULL);
    /* V3: a LEARN touches no promise. It never falls, in any order of the records. */
    bool promises = record->kind != TN_LOG_RECORD_LEARN;
    if (promises && tn_log_ballot_compare(record->ballot, state->promise) > 0) {
        bool is_empty = tn_log_ballot_equal(record->ballot, TN_WAL_EMPTY_PROMISE);
        state->promise = is_empty ? state->promise : record->ballot;
        /* V4: a member that may have lost a promise makes no new one, unless it is alone and has
         * accepted the loss. Then no other member relies on the lost promise. A STATE stands for a
         * PROMISE whose segment is deleted, as a power loss can bring back only an older one. */
        state->doubtful = state->doubtful && record->kind != TN_LOG_RECORD_PROMISE &&
                          record->kind != TN_LOG_RECORD_STATE;
    }
    if (record->committed > state->committed) {
        state->committed = record->committed;
        state->checksum = record->checksum;
    }
    state->doubtful = state->doubtful || record->doubtful;
    return TN_OK;
}
