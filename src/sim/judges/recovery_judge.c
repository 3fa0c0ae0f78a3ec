/* See recovery_judge.h. */
#include "sim/judges/recovery_judge.h"

#include <stdlib.h>
#include <string.h>

#include "base/numbers.h"
#include "check/growing_array.h"
#include "replica/members/replica_placements.h"
#include "sim/judges/log_judge_internal.h"

#define OBJECT(rule, ...) tn__world_object(judge->world, judge->survivor, rule, __VA_ARGS__)

struct recovered_group {
    uint64_t *digests; /* by slot: digest of the value that it must have; 0: any */
    uint64_t digests_count;
    uint64_t kept; /* the last slot whose value the survivor had */
    uint32_t key;  /* the group's key at the survivor */
    bool was_dissolved;
    /* The allowed outcomes for the group. Both are set if the survivor had missed a change of the
     * placement, because the recovery uses what the survivor knew. */
    bool may_stay;
    bool may_dissolve;
};

struct tn__recovery_judge {
    struct tn__world *world;
    const struct tn__members_truth *truth;
    uint32_t survivor; /* TN_WORLD_NONE: the first cluster still runs */
    uint64_t token;    /* the highest fencing token of the first cluster */
    struct recovered_group groups[TN_WORLD_GROUPS_MAX];
};

static uint64_t *digest_at(struct recovered_group *group, uint64_t slot)
{
    while (group->digests_count <= slot) {
        group->digests = tn__grown(group->digests, group->digests_count, sizeof(uint64_t));
        group->digests[group->digests_count++] = 0;
    }
    return &group->digests[slot];
}

/* ---- What the survivor has ------------------------------------------------------------------- */

static bool has_chosen_value(const struct tn__judged_slot *slot, uint32_t process)
{
    const struct tn__judged_copy *copy = &slot->copies[process];
    bool has = copy->is_learned;
    for (uint32_t i = 0; i < slot->tries_count; i++) {
        has = has || (tn_log_ballot_equal(slot->tries[i].ballot, copy->ballot) &&
                      slot->tries[i].digest == slot->chosen);
    }
    return has && copy->is_there;
}

static void note_values(struct tn__recovery_judge *judge, uint32_t index)
{
    const struct tn__judged_group *judged = &judge->truth->logs->groups[index];
    struct recovered_group *group = &judge->groups[index];
    uint64_t stored = judge->truth->processes[judge->survivor].stored[index];
    group->key = judged->key;
    group->was_dissolved = tn__log_judge_is_dissolved(judge->truth->logs, index);
    for (uint64_t s = 1; s < judged->slots_count; s++) {
        const struct tn__judged_slot *slot = &judged->slots[s];
        const struct tn__judged_copy *copy = &slot->copies[judge->survivor];
        const struct tn__judged_copy *before = &slot[-1].copies[judge->survivor];
        if ((s > stored && !copy->is_there) ||
            (s > stored + 1 && tn_log_ballot_compare(before->ballot, copy->ballot) < 0)) {
            break; /* a recovery drops all after a gap, or from a newer ballot on */
        }
        if (slot->is_chosen && (s <= stored || has_chosen_value(slot, judge->survivor))) {
            *digest_at(group, s) = slot->chosen;
            group->kept = s;
        }
    }
}

/* shards.md: "If it had left a group and was added again, that one may show `no quorum`:
 * dissolve it." The survivor has deleted its log, and has not fetched it again. */
static bool has_given_up_log(const struct tn__recovery_judge *judge, uint32_t index)
{
    const struct tn__replica_group *here = tn__world_here(judge->world, judge->survivor, index);
    return here != NULL && here->placement.version != 0 &&
           (here->part != TN_GROUP_KEPT ||
            tn__world_log_status(judge->world, judge->survivor, index).state ==
                TN_LOG_STATE_DAMAGED);
}

/* lost_quorum.md: "Writes that only the lost members had are lost." So are changes of a
 * placement. */
static bool may_lack_placement(const struct tn__recovery_judge *judge)
{
    uint32_t cluster_log = judge->world->options.groups_count - 1;
    return judge->world->options.moves_groups != 0 &&
           judge->truth->processes[judge->survivor].stored[cluster_log] + 1 <
               judge->truth->logs->groups[cluster_log].slots_count;
}

static void note_placement(struct tn__recovery_judge *judge, uint32_t index)
{
    const struct tn__world_process *survivor = &judge->world->processes[judge->survivor];
    const struct tn__true_group decided = tn__truth_group(judge->truth, index);
    bool is_in = !decided.is_placed || (decided.members & tn__truth_bit(survivor->id)) != 0;
    judge->groups[index].may_stay = is_in || may_lack_placement(judge);
    judge->groups[index].may_dissolve =
        !is_in || may_lack_placement(judge) || has_given_up_log(judge, index);
}

void tn__recovery_judge_begin(struct tn__recovery_judge *judge, uint32_t survivor)
{
    judge->survivor = survivor;
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        note_values(judge, g);
        note_placement(judge, g);
    }
}

uint64_t tn__recovery_judge_complete_slot(const struct tn__recovery_judge *judge, uint32_t group)
{
    const struct recovered_group *own = &judge->groups[group];
    uint64_t slot = 0;
    while (slot < own->kept && own->digests[slot + 1] != 0) {
        slot++;
    }
    return slot;
}

/* ---- The new cluster ------------------------------------------------------------------------- */

static void see_commit(struct tn__recovery_judge *judge, const struct tn__sight *sight)
{
    struct recovered_group *group = &judge->groups[sight->group];
    for (uint32_t i = 0; i < sight->entries_count && sight->key == group->key; i++) {
        const struct tn_log_entry *entry = &sight->entries[i];
        uint64_t *expected = digest_at(group, entry->slot);
        uint64_t digest = tn__log_value_digest(&entry->value);
        if (*expected != 0 && *expected != digest) {
            BROKEN(sight->process == judge->survivor ? "G4.kept" : "G4.equal",
                   SLOT " of group %u gets another value", entry->slot, sight->group);
        }
        *expected = digest;
    }
}

static void see_for_recovery(void *context, const struct tn__sight *sight)
{
    struct tn__recovery_judge *judge = context;
    bool has_token = sight->kind == TN_SIGHT_LEASE && (sight->lease->kind == TN_NOTICE_OPENED ||
                                                       sight->lease->kind == TN_NOTICE_REOPENED);
    if (judge->survivor == TN_WORLD_NONE) {
        judge->token = tn__larger(judge->token, has_token ? sight->lease->token : 0);
    } else if (has_token && sight->lease->token <= judge->token) {
        BROKEN("G4.tokens", "token %" PRIu64 " is not above those of the lost cluster",
               sight->lease->token);
    } else if (sight->kind == TN_SIGHT_COMMIT) {
        see_commit(judge, sight);
    }
}

static bool has_group(const struct tn__world *world, uint32_t process, uint32_t group)
{
    return tn__world_here(world, process, group) != NULL &&
           !tn__world_is_outside(world, process, group);
}

static uint64_t executed_at(const struct tn__world *world, uint32_t process, uint32_t group)
{
    return tn__executor_executed(world->processes[process].groups[group].executor);
}

bool tn__recovery_judge_is_at_rest(const struct tn__recovery_judge *judge)
{
    const struct tn__world *world = judge->world;
    bool is = tn__world_is_up(world, judge->survivor);
    for (uint32_t i = 0; i < world->nodes_count * world->options.groups_count && is; i++) {
        uint32_t process = i % world->nodes_count;
        uint32_t g = i / world->nodes_count;
        is = !has_group(world, process, g) ||
             executed_at(world, process, g) ==
                 tn__world_log_status(world, judge->survivor, g).committed;
    }
    return is;
}

/* The survivor may have accepted the founding of a dissolved group's successor. group_members.h: "A
 * dissolved group begins anew, with slot 1." */
static bool is_founded_anew(const struct recovered_group *group, uint32_t key)
{
    return group->was_dissolved && key > group->key;
}

static void judge_group(struct tn__recovery_judge *judge, uint32_t index)
{
    const struct tn__world *world = judge->world;
    const struct tn__world_process *survivor = &world->processes[judge->survivor];
    const struct recovered_group *group = &judge->groups[index];
    struct tn__placement placement;
    if (tn__replica_placement(survivor->replica, index, &placement) == TN_ERROR_NOT_FOUND) {
        placement.members = group->kept == 0 ? 1U << judge->survivor : 0;
    }
    if (placement.members == 0 ? !group->may_dissolve : !group->may_stay) {
        OBJECT("G4.groups", "group %u is %sdissolved", index, placement.members == 0 ? "" : "not ");
    } else if (placement.version != 0 && (placement.members & ~(1U << judge->survivor)) != 0) {
        OBJECT("G4.groups", "group %u has another member than the survivor", index);
    }
    if (placement.members == 0) {
        judge->world->counts.changes[TN_CHANGE_NOT_RECOVERED]++;
        return;
    }
    if (!is_founded_anew(group, placement.key) &&
        tn__world_log_status(world, judge->survivor, index).committed < group->kept) {
        OBJECT("G4.kept", SLOT " of group %u is lost", group->kept, index);
    }
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (has_group(world, i, index) &&
            memcmp(&world->processes[i].groups[index].registers, &survivor->groups[index].registers,
                   sizeof(struct tn__registers)) != 0) {
            OBJECT("G4.equal", "process %u has another state of group %u", i, index);
        }
    }
}

void tn__recovery_judge_end(struct tn__recovery_judge *judge)
{
    for (uint32_t g = 0; g + 1 < judge->world->options.groups_count; g++) {
        judge_group(judge, g);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

struct tn__recovery_judge *tn__recovery_judge_new(const struct tn__members_truth *truth)
{
    struct tn__recovery_judge *judge = malloc(sizeof(*judge));
    tn_assert(judge != NULL);
    *judge = (struct tn__recovery_judge){
        .world = truth->world, .truth = truth, .survivor = TN_WORLD_NONE};
    tn__world_observe(truth->world, see_for_recovery, judge);
    return judge;
}

void tn__recovery_judge_free(struct tn__recovery_judge *judge)
{
    for (uint32_t g = 0; judge != NULL && g < TN_WORLD_GROUPS_MAX; g++) {
        free(judge->groups[g].digests);
    }
    free(judge);
}
