/* What a member claims when it opens a group, compared with what it has stored and promised before.
 * A wrong claim does harm only if another member happens to rely on it, which few runs bring about.
 * So these rules object to the claim itself. */
#include "sim/judges/log_judge_internal.h"

/* C2: a member serves its committed slots from `retained` on. */
static void judge_served_slots(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    for (uint32_t i = 0; i < sight->entries_count; i++) {
        const struct tn_log_entry *entry = &sight->entries[i];
        if (entry->slot < sight->recovered->retained || entry->slot > sight->recovered->committed) {
            continue;
        }
        const struct tn__judged_slot *slot = tn__judged_slot_at(judge, sight->key, entry->slot);
        if (slot->is_chosen && slot->chosen != tn__log_value_digest(&entry->value)) {
            BROKEN("C2", "a restart offers " SLOT " with a value that was not chosen", entry->slot);
            return;
        }
    }
}

/* K8: a sound log has the chosen value of each slot that the machine has stored. Files from another
 * member (K6) may be ahead of it, until the machine stores a value itself. */
void tn__judge_covered_slots(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_directory *data = &judge->world->processes[sight->process].data;
    uint64_t last = sight->recovered->committed;
    bool is_copy = data->databases[sight->group].slot == data->loaded_slots[sight->group];
    if (sight->recovered->damaged != 0 || (judge->harmed >> sight->process & 1U) != 0 || is_copy ||
        tn__world_has_former(data, sight->group)) {
        return;
    }
    for (uint32_t i = 0; i < sight->entries_count; i++) {
        const struct tn_log_entry *entry = &sight->entries[i];
        last +=
            entry->slot == last + 1 && tn__judged_slot_at(judge, sight->key, entry->slot)->chosen ==
                                           tn__log_value_digest(&entry->value);
    }
    if (data->database_keys[sight->group] == sight->key &&
        data->databases[sight->group].slot > last) {
        BROKEN("K8", "the machine of group %u has " SLOT ", and its log has not", sight->group,
               last + 1);
    }
}

/* Has the process sent a promise under this key or a later one, and not found it? */
static bool has_lost_promise(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    struct tn_log_ballot found = sight->recovered->promise;
    for (uint32_t key = sight->key; key <= judge->groups[sight->group].key;
         key += TN_GROUP_KEY_STEP) {
        const struct tn__judged_node *node =
            &tn__judged_group_of(judge, key)->nodes[sight->process];
        if (tn_log_ballot_compare(found, node->said) < 0) {
            return true;
        }
        found = (struct tn_log_ballot){0};
    }
    return false;
}

/* V4: a member that has lost a promise never votes in that group again. That includes the group's
 * later keys, since the member can't know under which of them it has promised. */
static void judge_doubt(struct tn__log_judge *judge, const struct tn__sight *sight, uint32_t group,
                        const struct tn_log_recovered *found)
{
    if ((judge->lost_promises[sight->process] >> group & 1U) != 0 && found->damaged != 2) {
        BROKEN("V4", "it has lost a promise of group %u, and may vote there again", group);
    }
}

void tn__judge_opening(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    judge_served_slots(judge, sight);
    tn__judge_covered_slots(judge, sight);
    judge->lost_promises[sight->process] |= has_lost_promise(judge, sight) ? 1U << sight->group : 0;
    judge_doubt(judge, sight, sight->group, sight->recovered);
}

void tn__judge_closed_groups(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    for (uint32_t g = 0; g < process->recovery.groups_count; g++) {
        if (process->groups[g].log == NULL && process->recovery.groups[g] != NULL) {
            judge_doubt(judge, sight, g, &process->recovery.groups[g]->recovered);
        }
    }
}
