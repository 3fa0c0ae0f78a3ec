/* See node_group_covered.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_group_covered.h"

#include "node/replica/durable/foreign_state.h"

static bool has_covered(const struct tn__executor *executor)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        if (executor->machines[i].covered != NULL) {
            return true;
        }
    }
    return false;
}

void tn__group_report_covered(struct tn_group *group)
{
    const struct tn__executor *executor = group->executor;
    if (!group->halt_told && tn__executor_halted(executor) == TN_HALT_AHEAD) {
        group->halt_told = true;
        uint32_t place = tn__foreign_state_machine(executor);
        int error = tn__foreign_state_mark(executor);
        if (error != TN_OK) {
            tn__node_log(group->node, TN_LEVEL_ERROR,
                         "group %u: the data directory can't be written: %s. The next start will "
                         "not notice the following fault",
                         group->id, tn_strerror(error));
        }
        tn__node_log(
            group->node, TN_LEVEL_ERROR,
            "group %u: state machine %u has covered slot %llu. Its state may be of another log, "
            "such as a former cluster's, so this member executes nothing. " TN_MOVE_STATE_ASIDE
                TN_STATE_IS_COPIED,
            group->id, executor->machines[place].id, (unsigned long long)executor->covered[place]);
    }
    /* Warn that the members' states may diverge. At feature level (cluster version) 1, the
     * deduplication table evicts client ids when its cached results exceed a size limit. A
     * restarted member skips the entries that a state machine has persisted itself, so it does not
     * recompute their results, and its cache is smaller. It may therefore keep an id that the other
     * members evict. It then applies that client's next request, while the others refuse the
     * request because they do not know the id. */
    if (!group->too_large_told && executor->state.once.was_too_large && has_covered(executor)) {
        group->too_large_told = true;
        tn__node_log(group->node, TN_LEVEL_ERROR,
                     "group %u: a once-only id was removed at feature level 1, because the kept "
                     "results exceed %u MiB. A state machine has covered(), so a member that "
                     "restarts may keep that id, and the members' states may differ. Keep the "
                     "results smaller (%u bytes each always fit) until all members are upgraded",
                     group->id, TN_ONCE_BYTES_MAX >> 20, TN_ONCE_BYTES_MAX / TN_ONCE_CLIENTS_MAX);
    }
}
