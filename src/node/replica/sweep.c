/* One step for many groups; the header explains it. */
#include "node/replica/sweep.h"

#include "common/base/assert.h"
#include "common/node_base/prefetch.h"
#include "paxos/log/log_prefetch.h"
#include "node/replica/replica.h"

_Static_assert(TN_SWEEP_GROUPS_MAX >= TN_GROUPS_MAX, "a sweep has room for all groups");

/* The number of a stage is how many groups it runs ahead. */
enum stage { STAGE_CALLS = 1, STAGE_RINGS, STAGE_STATE, STAGE_RECORD };

void tn__sweep_begin(struct tn__sweep *sweep, enum tn_log_event_kind kind)
{
    sweep->kind = kind;
    sweep->count = 0;
    sweep->next = 0;
}

void tn__sweep_add(struct tn__sweep *sweep, struct tn__replica_group *group)
{
    tn_assert(sweep->count < TN_SWEEP_GROUPS_MAX && sweep->next == 0);
    sweep->groups[sweep->count++] = group;
}

/* The group that comes so many places after the next one. NULL: there is none, or it has left. */
static const struct tn__replica_group *group_ahead(const struct tn__sweep *sweep, uint32_t places)
{
    uint32_t index = sweep->next + places;
    const struct tn__replica_group *group = index < sweep->count ? sweep->groups[index] : NULL;
    return group != NULL && group->presence == TN__GROUP_HERE ? group : NULL;
}

static void prefetch_state(const struct tn__replica_group *group)
{
    tn__log_prefetch_state(group->log);
    if (group->executor != NULL) {
        tn__executor_prefetch_state(group->executor);
        TN__PREFETCH_MEMBERS(group->proposals, options, is_alone);
        tn__prefetch(group->latest, sizeof(*group->latest));
        tn__prefetch(group->held, sizeof(*group->held));
    }
}

static void prefetch_rings(const struct tn__replica_group *group, enum tn_log_event_kind kind)
{
    tn__log_prefetch_rings(group->log, kind);
    if (group->executor != NULL && kind != TN_LOG_EVENT_WRITTEN) {
        const struct tn__proposals *proposals = group->proposals;
        tn__prefetch(&proposals->buckets[proposals->numbers % TN_PROPOSALS_BUCKETS], 1);
        tn__prefetch(group->held->next, 1);
        if (kind != TN_LOG_EVENT_PROPOSE) {
            tn__executor_prefetch_queue(group->executor);
        }
    }
}

static void prefetch_calls(const struct tn__replica_group *group)
{
    uint64_t handles[TN__LOG_PREFETCH_SLOTS];
    for (uint32_t i = tn__log_prefetch_handles(group->log, handles); i > 0; i--) {
        tn__payload_prefetch(handles[i - 1]);
    }
    if (group->executor != NULL) {
        tn__executor_prefetch_released(group->executor);
    }
}

struct tn__replica_group *tn__sweep_next(struct tn__sweep *sweep)
{
    if (sweep->next == sweep->count) {
        return NULL;
    }
    const struct tn__replica_group *group;
    if (sweep->next + STAGE_RECORD < sweep->count) {
        tn__prefetch(sweep->groups[sweep->next + STAGE_RECORD], sizeof(*group));
    }
    if ((group = group_ahead(sweep, STAGE_STATE)) != NULL) {
        prefetch_state(group);
    }
    if ((group = group_ahead(sweep, STAGE_RINGS)) != NULL) {
        prefetch_rings(group, sweep->kind);
    }
    if (sweep->kind == TN_LOG_EVENT_MESSAGE && (group = group_ahead(sweep, STAGE_CALLS)) != NULL) {
        prefetch_calls(group);
    }
    return sweep->groups[sweep->next++];
}
