/* The judge of logs: a new cluster begins from one member's directory (G4).
 *
 *   slot 1 ............ decided | ...... kept_min ...... kept_max | ............
 *   committed at the survivor     leftovers: must stay | may stay   must not stay
 *
 * The judge forgets all slots after `decided`, and replays the others once more. So the ordinary
 * rules hold the new cluster to the state after them. The survivor then decides the leftovers
 * alone: by commits, or by a checkpoint that skips slots.
 *
 * The operations of clients that took effect after `decided` get an unknown outcome. */
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "sim/check/growing_array.h"
#include "sim/judges/log_judge_internal.h"

/* ---- Which leftovers may stay ---------------------------------------------------------------- */

/* Could a leader of this ballot have had the entry in its log, or a later leader in its place? */
static bool may_precede(struct tn__log_judge *judge, uint32_t key, const struct tn_log_entry *entry,
                        struct tn_log_ballot ballot)
{
    const struct tn__judged_slot *slot = tn__judged_slot_at(judge, key, entry->slot);
    uint64_t digest = tn__log_value_digest(&entry->value);
    if (slot->is_chosen && tn_log_ballot_compare(slot->chosen_under, ballot) <= 0) {
        return digest == slot->chosen;
    }
    bool may = tn_log_ballot_compare(entry->ballot, ballot) >= 0;
    for (uint32_t i = 0; i < slot->tries_count && !may; i++) {
        may = tn_log_ballot_equal(slot->tries[i].ballot, ballot) && slot->tries[i].digest == digest;
    }
    return may;
}

static uint64_t find_kept_max(struct tn__log_judge *judge, const struct tn__world_origin *found,
                              uint64_t decided)
{
    uint64_t last = decided;
    for (uint32_t i = 0; i < found->entries_count && found->entries[i].slot <= last + 1; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if (found->entries[k].slot > decided &&
                !may_precede(judge, found->key, &found->entries[k], found->entries[i].ballot)) {
                return last;
            }
        }
        last = tn__larger(last, found->entries[i].slot);
    }
    return last;
}

/* The last slot that a recovery must keep: the end of the survivor's chosen prefix. */
static uint64_t find_kept_min(struct tn__log_judge *judge, const struct tn__world_origin *found)
{
    uint64_t last = found->committed;
    for (uint32_t i = 0; i < found->entries_count && found->entries[i].slot == last + 1; i++) {
        const struct tn_log_entry *entry = &found->entries[i];
        const struct tn__judged_slot *slot = tn__judged_slot_at(judge, found->key, entry->slot);
        if (!slot->is_chosen || slot->chosen != tn__log_value_digest(&entry->value) ||
            !tn_log_ballot_equal(entry->ballot, found->entries[0].ballot)) {
            break;
        }
        last++;
    }
    return last;
}

struct tn__judged_origin tn__judge_origin(struct tn__log_judge *judge,
                                          const struct tn__world_origin *found)
{
    struct tn__judged_origin origin = {.decided = tn__larger(found->committed, found->covered),
                                       .kept_min = find_kept_min(judge, found)};
    origin.kept_max = find_kept_max(judge, found, origin.decided);
    origin.ahead = found->covered > found->committed ? found->covered : 0;
    for (uint32_t i = 0; i < found->entries_count; i++) {
        const struct tn_log_entry *entry = &found->entries[i];
        origin.leftovers = tn__grown(origin.leftovers, i, sizeof(origin.leftovers[0]));
        origin.leftovers[origin.leftovers_count++] =
            (struct tn__judged_leftover){.slot = entry->slot,
                                         .digest = tn__log_value_digest(&entry->value),
                                         .value = tn__judged_value_of(judge, &entry->value)};
    }
    uint64_t *counts = judge->world->counts.changes;
    counts[TN_CHANGE_SURVIVOR_AHEAD] += origin.ahead != 0;
    counts[TN_CHANGE_SURVIVOR_GAP] +=
        found->entries_count > 0 && found->entries[found->entries_count - 1].slot > origin.kept_max;
    origin.kept_min = tn__larger(origin.kept_min, found->printed);
    return origin;
}

/* NULL: the survivor had no entry there. */
static const struct tn__judged_leftover *find_leftover(const struct tn__judged_origin *origin,
                                                       uint64_t slot)
{
    for (uint32_t i = origin->leftovers_count; i > 0 && origin->leftovers[i - 1].slot >= slot;
         i--) {
        if (origin->leftovers[i - 1].slot == slot) {
            return &origin->leftovers[i - 1];
        }
    }
    return NULL;
}

bool tn__judged_is_dropped(const struct tn__judged_origin *origin, const struct tn_log_entry *entry)
{
    const struct tn__judged_leftover *leftover = find_leftover(origin, entry->slot);
    return entry->slot > origin->kept_max && entry->value.kind != TN_LOG_VALUE_NOOP &&
           leftover != NULL && leftover->digest == tn__log_value_digest(&entry->value);
}

void tn__judge_kept(struct tn__log_judge *judge, const struct tn__sight *sight, uint64_t digest)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    struct tn__judged_origin *origin = &group->origin;
    uint64_t slot = group->replayed + 1;
    const struct tn__judged_leftover *leftover = find_leftover(origin, slot);
    if (leftover == NULL) {
        return;
    }
    if (leftover->digest != digest) {
        origin->kept_max = tn__smaller(origin->kept_max, slot - 1);
        if (slot <= origin->kept_min) {
            BROKEN("G4.kept", SLOT " of group %u gets another value", slot, sight->group);
        }
    } else if (slot > origin->kept_max && leftover->value.head.kind == TN_LOG_VALUE_PAYLOAD) {
        BROKEN("G4.prefix", SLOT " of group %u is kept, and the prefix ends at " SLOT, slot,
               sight->group, origin->kept_max);
    }
}

/* ---- Skipped slots --------------------------------------------------------------------------- */

void tn__judge_replay_skip(struct tn__log_judge *judge, struct tn__judged_group *group,
                           const struct tn__judged_skip *skip)
{
    group->replayed = skip->to;
    group->leader_version = group->leader_token = 0;
    if (!group->has_first_state) {
        group->configurations[0].version = judge->first.version;
    }
    group->recorded_in = skip->recorded_in;
    group->window_slots = skip->window_slots;
    group->mode = skip->mode;
    group->reserved_upto = skip->reserved_upto;
    if (skip->ends_lanes) {
        group->lanes_evicted = group->lanes_count = 0;
    }
    free(group->clients);
    group->clients = nullptr;
    group->clients_count = skip->clients_count;
    for (uint32_t i = 0; i < skip->clients_count; i++) {
        group->clients = tn__grown(group->clients, i, sizeof(group->clients[0]));
        group->clients[i] = skip->clients[i];
    }
    tn__judged_slot_at(judge, group->key, skip->to)->state = group->state;
}

/* Without its checkpoint, a survivor cannot know which requests in its log were refused. So it may
 * end an id that no client had, and takes a registered id for a chosen one. An ended id lets no
 * request take effect. */
static void adopt_ended_id(struct tn__log_judge *judge, struct tn__judged_group *group,
                           const struct tn__once_client *ended)
{
    for (uint32_t i = 0; i < group->clients_count; i++) {
        if (group->clients[i].client == ended->id) {
            group->clients[i].sequence = UINT64_MAX;
            group->clients[i].is_chosen = ended->is_chosen;
            return;
        }
    }
    bool was_used = false;
    for (uint64_t i = 0; i < judge->operations_count; i++) {
        was_used = was_used || judge->operations[i].once_client == ended->id;
    }
    if (!was_used) {
        tn__world_object(judge->world, TN_WORLD_NONE, "N4",
                         "a survivor ends the id %" PRIu64 ", which no request has had", ended->id);
    }
    group->clients = tn__grown(group->clients, group->clients_count, sizeof(group->clients[0]));
    group->clients[group->clients_count++] = (struct tn__judged_client){
        .client = ended->id, .sequence = UINT64_MAX, .is_chosen = ended->is_chosen};
}

/* A survivor may end once-only ids. inv.P5 still judges that no request has its effect twice. */
static void follow_ended_ids(struct tn__log_judge *judge, struct tn__judged_group *group,
                             const struct tn__once *once)
{
    for (uint32_t i = group->clients_count; i > 0; i--) {
        if (!tn__once_knows(once, group->clients[i - 1].client)) {
            group->clients[i - 1] = group->clients[--group->clients_count];
        }
    }
    for (const struct tn__once_client *kept = tn__once_next(once, nullptr); kept != nullptr;
         kept = tn__once_next(once, kept)) {
        if (kept->sequence == UINT64_MAX) {
            adopt_ended_id(judge, group, kept);
        }
    }
    group->reserved_upto = once->reserved_upto;
}

/* Take over what the survivor is free to choose. If its machine was ahead, its log may have lacked
 * requests, and the record of the window and the mode (G7). */
static void follow_choices(struct tn__log_judge *judge, struct tn__judged_group *group,
                           const struct tn__system_state *system)
{
    if (group->origin.ahead != 0) {
        follow_ended_ids(judge, group, &system->once);
        group->lanes_count = system->lanes.count != 0 ? group->lanes_count : 0;
    }
    if (group->origin.ahead != 0 || group->recorded_in == 0) {
        group->recorded_in = system->configurations.recorded != 0 ? system->slot : 0;
        group->window_slots = system->configurations.list[0].window_slots;
        group->mode = system->configurations.list[0].mode;
    }
}

static void add_skip(struct tn__log_judge *judge, struct tn__judged_group *group, uint64_t slot)
{
    struct tn__judged_client *clients =
        tn__arena_take(&judge->world->parcels, group->clients_count * sizeof(*clients));
    for (uint32_t i = 0; i < group->clients_count; i++) {
        clients[i] = group->clients[i];
    }
    tn__judged_group_truncate(group, group->replayed);
    tn_assert(group->skips_count < TN__JUDGED_SKIPS_MAX);
    struct tn__judged_skip *skip = &group->skips[group->skips_count++];
    *skip = (struct tn__judged_skip){.after = group->replayed,
                                     .to = slot,
                                     .clients = clients,
                                     .clients_count = group->clients_count,
                                     .reserved_upto = group->reserved_upto,
                                     .ends_lanes = group->lanes_count == 0,
                                     .recorded_in = group->recorded_in,
                                     .window_slots = group->window_slots,
                                     .mode = group->mode};
    group->origin.decided = slot;
    tn__judge_replay_skip(judge, group, skip);
}

/* Replay what the survivor's log has in the next slot. An earlier start may have written that slot,
 * so the entries of this opening count before the leftovers. False: neither has it. */
static bool replay_next_kept(struct tn__log_judge *judge, const struct tn__sight *sight,
                             const struct tn__judged_group *group)
{
    for (uint32_t i = 0; i < sight->entries_count; i++) {
        const struct tn_log_entry *entry = &sight->entries[i];
        if (entry->slot == group->replayed + 1) {
            tn__judge_kept(judge, sight, tn__log_value_digest(&entry->value));
            tn__judge_replay_value(judge, sight, tn__judged_value_of(judge, &entry->value));
            return true;
        }
    }
    const struct tn__judged_leftover *leftover = find_leftover(&group->origin, group->replayed + 1);
    if (leftover != NULL) {
        tn__judge_kept(judge, sight, leftover->digest);
        if (group->has_first_state) { /* for tn__judged_may_be_revived() */
            struct tn__judged_slot *slot = tn__judged_slot_at(judge, group->key, leftover->slot);
            slot->is_chosen = true;
            slot->chosen = leftover->digest;
        }
        tn__judge_replay_value(judge, sight, leftover->value);
    }
    return leftover != NULL;
}

/* The low bits of the checkpoint's slot are those of the last slot that it claims to include. */
void tn__judge_skip(struct tn__log_judge *judge, const struct tn__sight *sight, uint64_t slot)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    if (tn__world_first_slot(slot) <= tn__world_first_slot(group->replayed)) {
        return;
    }
    uint64_t last = slot - tn__world_first_slot(slot) + tn__world_first_slot(group->replayed);
    while (group->replayed < last && replay_next_kept(judge, sight, group)) {
    }
    if (group->replayed < group->origin.kept_min) {
        BROKEN("G4.kept", SLOT " of group %u is lost", group->origin.kept_min, sight->group);
    }
    if (sight->system != NULL && !group->has_first_state) {
        follow_choices(judge, group, sight->system);
    }
    add_skip(judge, group, slot);
}

/* ---- The new cluster ------------------------------------------------------------------------- */

/* The group under this key becomes the newest one of its index again. */
static void forget_keys_after(struct tn__log_judge *judge, uint32_t key)
{
    struct tn__judged_group *newest = &judge->groups[tn__world_index_of(key)];
    while (newest->key > key) {
        struct tn__judged_group *former =
            tn__judged_group_of(judge, newest->key - TN_GROUP_KEY_STEP);
        tn__judged_group_free(newest);
        *newest = *former;
        *former = judge->formers[--judge->formers_count];
    }
}

/* A damaged survivor may accept its loss, and then counts as whole. */
static void forget_disk(struct tn__log_judge *judge, struct tn__judged_group *group,
                        uint32_t survivor)
{
    group->nodes[survivor] = (struct tn__judged_node){.has_left = group->nodes[survivor].has_left};
    for (uint64_t s = 0; s < group->slots_count; s = tn__judged_next_slot(group, s)) {
        tn__judged_slot_at(judge, group->key, s)->copies[survivor] = (struct tn__judged_copy){0};
    }
}

/* Keep only the decided slots, none of them replayed, and the survivor's promises. */
static void rewind_group(struct tn__log_judge *judge, const struct tn__sight *sight,
                         struct tn__judged_group *group)
{
    const struct tn__world_origin *found = &sight->origins[tn__world_index_of(group->key)];
    /* The survivor may still have a database or a checkpoint of a group that it has deleted. */
    struct tn__judged_origin origin = {.decided = group->replayed};
    if (found->key == group->key) {
        origin = tn__judge_origin(judge, found);
        origin.kept_max = tn__smaller(origin.kept_max, found->printed);
    }
    if (origin.decided > group->replayed) {
        BROKEN("inv.P9", "the survivor has " SLOT ", which was not committed", origin.decided);
        origin.decided = group->replayed;
    }
    tn__judged_group_truncate(group, origin.decided);
    const struct tn__judged_group lost = *group;
    *group =
        (struct tn__judged_group){.key = lost.key,
                                  .slots = lost.slots,
                                  .slots_count = lost.slots_count,
                                  .skips_count = lost.skips_count,
                                  .origin = origin,
                                  .led_version = lost.led_version,
                                  .lost_version = lost.led_version,
                                  .window_slots = judge->world->options.log.window_slots,
                                  .configurations_count = 1,
                                  .configurations = {tn__judged_first_voters(judge, lost.key)}};
    memcpy(group->skips, lost.skips, sizeof(lost.skips));
    group->nodes[sight->process] = lost.nodes[sight->process];
    if ((judge->harmed >> sight->process & 1U) != 0) {
        forget_disk(judge, group, sight->process);
    }
    free(lost.clients);
    free(lost.lanes);
    free(lost.origin.leftovers);
}

static void replay_decided(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    struct tn__judged_group *group = tn__judged_group_of(judge, sight->key);
    const struct tn__judged_skip *skip = group->skips;
    while (group->replayed < group->origin.decided) {
        uint64_t next = tn__judged_next_slot(group, group->replayed);
        struct tn__judged_slot *slot = tn__judged_slot_at(judge, sight->key, next);
        slot->digest = 0; /* the system state has other voters from now on */
        if (next == group->replayed + 1) {
            tn__judge_replay_value(judge, sight, slot->value);
        } else {
            tn__judge_replay_skip(judge, group, skip++);
        }
    }
}

/* The replay gives each command that was kept its slot again. */
static void reopen_operations(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    for (uint64_t i = 0; i < judge->operations_count; i++) {
        struct tn__log_operation *operation = &judge->operations[i];
        const struct tn__world_origin *found = &sight->origins[operation->group];
        if (operation->outcome != TN_LOG_OUTCOME_DONE || operation->key != found->key ||
            operation->slot > tn__larger(found->committed, found->covered)) {
            operation->outcome = TN_LOG_OUTCOME_OPEN;
        }
        operation->slot = operation->kind == TN_LOG_OPERATION_COMMAND ? 0 : operation->slot;
    }
}

/* K8. The next opening hides a machine that is ahead, by its checkpoint. */
static void judge_machine(struct tn__log_judge *judge, struct tn__sight sight,
                          const struct tn__world_origin *found)
{
    const struct tn_log_recovered recovered = {
        .committed = found->committed,
        .damaged = tn__judged_group_of(judge, sight.key)->nodes[sight.process].has_left};
    sight.recovered = &recovered;
    sight.entries = found->entries;
    sight.entries_count = found->entries_count;
    if (found->covered != 0) {
        tn__judge_covered_slots(judge, &sight);
    }
}

void tn__judge_new_cluster(struct tn__log_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world *world = judge->world;
    uint32_t groups_count = world->options.groups_count;
    for (uint32_t g = 0; g < groups_count; g++) {
        const struct tn__sight of_group = {
            .process = sight->process, .group = g, .key = world->keys[g]};
        forget_keys_after(judge, world->keys[g]);
        /* An opening after the last recovery may have crashed when it had written this. */
        tn__judge_skip(judge, &of_group, sight->origins[g].checkpoint);
        judge_machine(judge, of_group, &sight->origins[g]);
    }
    tn_assert(sight->roster->version < TN__JUDGED_ROSTERS_MAX);
    judge->first = judge->roster = *sight->roster;
    judge->rosters_count = 1;
    judge->lost_promises[sight->process] = 0; /* it made them to a cluster that is lost */
    judge->began_cluster[judge->first.version] = true;
    memcpy(judge->rosters[judge->first.version], judge->first.ids, sizeof(judge->rosters[0]));
    struct tn__judged_group *group;
    for (uint32_t i = 0; (group = tn__judged_group_at(judge, i)) != NULL; i++) {
        rewind_group(judge, sight, group);
    }
    reopen_operations(judge, sight);
    for (uint32_t g = 0; g < groups_count; g++) {
        for (struct tn__sight of_key = {.process = sight->process, .group = g, .key = g};
             of_key.key <= world->keys[g]; of_key.key += TN_GROUP_KEY_STEP) {
            replay_decided(judge, &of_key);
        }
    }
    for (uint32_t g = 0; g < groups_count; g++) {
        judge->world->counts.changes[TN_CHANGE_NOT_RECOVERED] +=
            tn__log_judge_is_dissolved(judge, g);
    }
}
