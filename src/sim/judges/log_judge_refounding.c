/* The judge of logs: a group is refounded (G12).
 *
 * The new key gets the slots of the first state, which the judge replays once more. So the ordinary
 * rules hold its members to that state, and log_judge_origin.c judges the prefix.
 *
 *   G12.refused  a member that has executed the end takes no Prepare or Accept for the lease, and
 *                sends no message of the group after a restart
 *   G12.over     once the new key is founded, no process has the lease of the former one
 *   G12.free     nor does one propose a value there, if it was in the group when the key ended. A
 *                member that has left earlier may not know that, but has no slot to fill (G10)
 *   G12.held     a key that has ended for a refounding is followed by one with a first state
 *   G12.stored   which a member has stored. While it is the only voter, only its disk loses that
 *   G12.slots    the new group opens in an epoch above each one that a former key has used
 *   G12.left     no member shows has_left before the founding */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "sim/check/growing_array.h"
#include "sim/judges/log_judge_internal.h"

/* ---- The new group --------------------------------------------------------------------------- */

/* The slots that a machine is ahead by are executed with the prefix, so they count as leftovers. */
static void see_first_state(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    struct tn__judged_origin origin = tn__judge_origin(judge, sight->origins);
    const struct tn_log_value no_op = {.kind = TN_LOG_VALUE_NOOP};
    origin.kept_min = tn__larger(origin.kept_min, origin.decided);
    origin.decided = sight->origins->committed;
    for (uint32_t i = 0; i < origin.leftovers_count; i++) {
        if (origin.leftovers[i].value.head.kind == TN_LOG_VALUE_CONFIGURATION) {
            origin.leftovers[i].digest = tn__log_value_digest(&no_op);
            origin.leftovers[i].value.head = no_op;
        }
    }
    judge->first_states =
        tn__grown(judge->first_states, judge->first_states_count, sizeof(judge->first_states[0]));
    const struct tn__replica *replica = judge->world->processes[sight->process].replica;
    const struct tn__replica_group *here = tn__replica_here(replica, sight->key);
    judge->first_states[judge->first_states_count++] = (struct tn__judged_first_state){
        .id = (uint32_t)sight->word,
        .key = sight->key,
        .version = sight->word % 2 == 0 ? here->executor->first.state.version
                                        : replica->members.roster.version,
        .origin = origin};
}

static void inherit_slots(struct tn__log_judge *judge, struct tn__judged_group *group,
                          struct tn__judged_first_state *state)
{
    const struct tn__sight sight = {
        .process = TN_WORLD_NONE, .group = tn__world_index_of(group->key), .key = group->key};
    group->has_first_state = true;
    group->former_key = state->key;
    group->origin = state->origin;
    state->origin.leftovers = NULL;
    const struct tn__judged_group *from = tn__judged_group_of(judge, state->key);
    while (group->replayed < group->origin.decided) {
        uint64_t number = tn__judged_next_slot(from, group->replayed);
        if (number != group->replayed + 1) {
            struct tn__judged_skip *skip = &group->skips[group->skips_count];
            *skip = from->skips[group->skips_count++];
            tn__judge_replay_skip(judge, group, skip);
            continue;
        }
        const struct tn__judged_slot former = *tn__judged_slot_at(judge, state->key, number);
        *tn__judged_slot_at(judge, group->key, number) = (struct tn__judged_slot){
            .is_chosen = true, .chosen = former.chosen, .checksum = former.checksum};
        tn__judge_replay_value(judge, &sight, former.value);
    }
    group->configurations[0].version = state->version;
}

/* The operations of a former key are judged as they are now, since the new one takes some over. */
static void close_formers(struct tn__log_judge *judge, struct tn__judged_group *group)
{
    size_t bytes = judge->operations_count * sizeof(judge->operations[0]);
    for (uint32_t key = tn__world_index_of(group->key); key < group->key;
         key += TN_GROUP_KEY_STEP) {
        struct tn__judged_group *former = tn__judged_group_of(judge, key);
        group->lost_version = tn__larger(group->lost_version, former->led_version);
        if (!former->is_refounded && bytes > 0) {
            former->history = malloc(bytes);
            tn_assert(former->history != NULL);
            memcpy(former->history, judge->operations, bytes);
            former->history_count = judge->operations_count;
        }
        former->is_refounded = true;
    }
}

static void judge_former_lease(struct tn__log_judge *judge, uint32_t process, uint32_t key)
{
    struct tn__world *world = judge->world;
    const struct tn__world_group *own = &world->processes[process].groups[tn__world_index_of(key)];
    if (!tn__world_is_up(world, process) || own->log == NULL || own->key != key ||
        tn__world_is_mistaken(world, process)) {
        return;
    }
    struct tn_log_reads reads;
    tn_time local = tn__world_local(world, process);
    tn_log_reads(own->log, local, &reads);
    if ((own->token != 0 && local < own->deadline) || local < reads.until) {
        tn__world_object(world, process, "G12.over", "it has a lease of key %u, which is refounded",
                         key);
    }
}

void tn__judge_founding(struct tn__log_judge *judge, uint32_t key, uint32_t state_id)
{
    struct tn__world *world = judge->world;
    struct tn__judged_group *group = tn__judged_group_of(judge, key);
    struct tn__judged_first_state *state = NULL;
    for (uint32_t i = 0; i < judge->first_states_count; i++) {
        state = judge->first_states[i].id == state_id ? &judge->first_states[i] : state;
    }
    if (tn__judged_group_of(judge, key - TN_GROUP_KEY_STEP)->awaits_refounding != (state_id != 0)) {
        tn__world_object(world, TN_WORLD_NONE, "G12.held",
                         "key %u is founded, and its predecessor has not ended for that", key);
    }
    if (state_id != 0 && state == NULL) {
        tn__world_object(world, TN_WORLD_NONE, "G12.stored", "no member has the state of key %u",
                         key);
    }
    if (state == NULL) {
        return;
    }
    world->counts
        .changes[state_id % 2 != 0 ? TN_CHANGE_GROUP_RESTORED : TN_CHANGE_GROUP_RECOVERED]++;
    close_formers(judge, group);
    inherit_slots(judge, group, state);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        judge_former_lease(judge, i, key - TN_GROUP_KEY_STEP);
    }
}

/* The source's first opening has executed the prefix, so the log begins in the new epoch. */
static void see_first_slot(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    uint64_t slot = sight->recovered->committed;
    if (!group->has_first_state || group->is_refounded || slot == 0) {
        return;
    }
    for (uint32_t key = sight->group; key < group->key; key += TN_GROUP_KEY_STEP) {
        uint64_t used = tn__judged_group_of(judge, key)->replayed;
        if (tn__world_first_slot(slot) <= tn__world_first_slot(used)) {
            BROKEN("G12.slots", "key %u continues after " SLOT ", and key %u has used " SLOT,
                   group->key, slot, key, used);
        }
    }
}

/* The former group may have chosen another value there, which the survivor has not learned. */
bool tn__judged_may_be_revived(struct tn__log_judge *judge, const struct tn__judged_group *group,
                               uint64_t slot)
{
    uint64_t digest = tn__judged_slot_at(judge, group->key, slot)->chosen;
    while (group->has_first_state &&
           slot <= tn__larger(group->origin.kept_max, group->origin.decided)) {
        group = tn__judged_group_of(judge, group->former_key);
        const struct tn__judged_slot *former = tn__judged_slot_at(judge, group->key, slot);
        if (former->is_chosen && former->chosen != digest) {
            return true;
        }
    }
    return false;
}

/* ---- The former group ------------------------------------------------------------------------ */

static void see_lease_items(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn_event *event = sight->lease_event;
    const struct tn__judged_group *group;
    for (uint32_t i = 0; (group = tn__judged_group_at(judge, i)) != NULL; i++) {
        char name[TN_NAME_BYTES_MAX];
        uint32_t length = tn__group_lease_name(group->key, name);
        for (uint32_t k = 0;
             k < event->items_count && (group->know_end >> sight->process & 1U) != 0; k++) {
            const struct tn_message *item = &event->items[k];
            if ((item->kind == TN_MESSAGE_PREPARE || item->kind == TN_MESSAGE_ACCEPT) &&
                item->name_bytes == length && memcmp(item->name, name, length) == 0) {
                BROKEN("G12.refused", "it votes on the lease of key %u, which has ended",
                       group->key);
            }
        }
    }
}

static void see_former_message(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    bool is_free = judge->world->options.modes[sight->group] == TN_LOG_MODE_FREE;
    /* A member answers CLOSING for any key, so that the sender can stop. */
    if ((group->knew_end >> sight->process & 1U) != 0 &&
        sight->message->kind != TN_LOG_CLOSING_ANSWER) {
        BROKEN("G12.refused", "it sends a message of key %u, which has ended", sight->key);
    }
    if (is_free && group->awaits_refounding && group->is_refounded &&
        (group->ids_at_end & tn__judged_id_bit(judge, sight->process)) != 0 &&
        sight->message->kind == TN_LOG_ACCEPT) {
        BROKEN("G12.free", "it proposes under key %u, which is refounded", sight->key);
    }
}

static void see_former_groups(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__replica *replica = judge->world->processes[sight->process].replica;
    tn_member_set own = 1U << sight->process;
    struct tn__judged_group *group;
    for (uint32_t i = 0; (group = tn__judged_group_at(judge, i)) != NULL; i++) {
        const struct tn__replica_group *here = tn__replica_here(replica, group->key);
        bool knows = tn__group_table_has_ended(replica->members.placements, group->key);
        group->know_end |= knows ? own : 0;
        if (group->awaits_refounding && group->is_refounded && here != NULL) {
            judge_former_lease(judge, sight->process, group->key);
            judge->world->counts.changes[TN_CHANGE_FORMER_RETURNS] += here->peers != 0;
        }
        if (group->has_first_state && here != NULL && group->placement.voters == own &&
            (judge->ever_harmed & own) == 0 &&
            tn__world_log_status(judge->world, sight->process, tn__world_index_of(group->key))
                    .committed == 0) {
            BROKEN("G12.stored", "it has key %u without its first state", group->key);
        }
        if (!group->is_refounded && here != NULL && here->part == TN_GROUP_DELETED &&
            group->awaits_refounding && !group->nodes[sight->process].has_left) {
            BROKEN("G12.left", "it has left key %u before the new group is founded", group->key);
        }
    }
}

void tn__judge_refounding(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    struct tn__judged_group *group;
    if (sight->kind == TN_SIGHT_FIRST_STATE) {
        see_first_state(judge, sight);
    } else if (sight->kind == TN_SIGHT_LEASE_EVENT && sight->word == TN_EVENT_FRAME) {
        see_lease_items(judge, sight);
    } else if (sight->kind == TN_SIGHT_RECOVERED) {
        see_first_slot(judge, sight);
    } else if (sight->kind == TN_SIGHT_SENT) {
        see_former_message(judge, sight);
    } else if (sight->kind == TN_SIGHT_TURN_ENDED) {
        see_former_groups(judge, sight);
    } else if (sight->kind == TN_SIGHT_HARMED) {
        judge->ever_harmed |= 1U << sight->process;
    } else if (sight->kind == TN_SIGHT_ADMITTED || sight->kind == TN_SIGHT_CRASHED) {
        tn_member_set own = 1U << sight->process;
        judge->ever_harmed &= sight->kind == TN_SIGHT_ADMITTED ? ~own : UINT32_MAX;
        for (uint32_t i = 0; (group = tn__judged_group_at(judge, i)) != NULL; i++) {
            group->know_end &= sight->kind == TN_SIGHT_ADMITTED ? ~own : UINT32_MAX;
            group->knew_end = (group->knew_end & ~own) | (group->know_end & own);
        }
    }
}
