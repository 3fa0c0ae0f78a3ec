/* See digest_judge.h. */
#include "sim/judges/digest_judge.h"

#include <inttypes.h>

#include "common/base/random.h"
#include "node/replica/compare/findings.h"
#include "sim/world/world_digests.h"
#include "sim/world/world_internal.h"

#define STEP_NS (100 * TN_MILLISECOND)

struct tn__digest_judge {
    struct tn__world *world;
    uint32_t group;      /* of the flipped bit */
    uint32_t victim;     /* the process with it */
    tn_node_id flipped;  /* its member; 0: no bit was flipped */
    tn_member_set sound; /* the processes that must find it */
};

static bool has_false_digest(const struct tn__digests *digests, tn_node_id flipped)
{
    const uint64_t *first = NULL;
    for (uint32_t i = 0; i < digests->count; i++) {
        if ((digests->known >> i & 1U) != 0 && digests->ids[i] != flipped) {
            first = first != NULL ? first : &digests->values[i];
            if (*first != digests->values[i]) {
                return true;
            }
        }
    }
    return false;
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__digest_judge *judge = context;
    if (sight->kind != TN_SIGHT_EXECUTED || tn__world_is_mistaken(judge->world, sight->process)) {
        return;
    }
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    const struct tn__world_group *group = &process->groups[sight->group];
    const struct tn__executor *executor = group->executor;
    tn_node_id flipped = sight->group == judge->group ? judge->flipped : 0;
    if (has_false_digest(&executor->digest.digests, flipped) ||
        (flipped == 0 && executor->check.reported.differing_count > 0)) {
        tn__world_object(judge->world, sight->process, "C5.false",
                         "equal states count as different at slot %" PRIu64,
                         executor->digest.digests.slot);
    }
    if (tn__executor_halted(executor) == TN_HALT_DIFFERS &&
        (process->id != flipped || group->service == NULL)) {
        tn__world_object(judge->world, sight->process, "C5.stops", "the wrong machine halts");
    }
}

struct tn__digest_judge *tn__digest_judge_new(struct tn__world *world)
{
    struct tn__digest_judge *judge = tn__world_zeroed(sizeof(*judge));
    judge->world = world;
    if (world->options.compare_ns != 0) {
        tn__world_observe(world, see, judge);
    }
    return judge;
}

/* ---- A flipped bit --------------------------------------------------------------------------- */

static const struct tn__executor *executor_of(const struct tn__digest_judge *judge,
                                              uint32_t process)
{
    return judge->world->processes[process].groups[judge->group].executor;
}

static tn_member_set find_sound(const struct tn__digest_judge *judge)
{
    const struct tn__world *world = judge->world;
    tn_member_set sound = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_runs(world, i) && tn__world_is_full(world, i) &&
            !tn__world_stays_faulty(world, i) && tn__world_serves(world, i, judge->group) &&
            !tn__world_is_outside(world, i, judge->group)) {
            sound |= 1U << i;
        }
    }
    return sound;
}

static bool is_found(const struct tn__digest_judge *judge)
{
    for (tn_member_set left = judge->sound; left != 0; left &= left - 1) {
        const struct tn__executor *executor = executor_of(judge, (uint32_t)__builtin_ctz(left));
        if (executor == NULL || !tn__findings_name(&executor->check.reported, judge->flipped)) {
            return false;
        }
    }
    return true;
}

static bool must_stop(const struct tn__digest_judge *judge)
{
    const struct tn__world *world = judge->world;
    tn_member_set voters = tn__world_log_status(world, judge->victim, judge->group).voters &
                           ~tn__world_roster(world, judge->victim)->witnesses;
    tn_member_set others = judge->sound & ~(1U << judge->victim);
    return world->options.store != 0 && __builtin_popcount(others) >= 2 &&
           2 * __builtin_popcount(others & voters) > __builtin_popcount(voters);
}

static bool has_stopped(const struct tn__digest_judge *judge)
{
    const struct tn__executor *executor = executor_of(judge, judge->victim);
    return executor != NULL && tn__executor_halted(executor) == TN_HALT_DIFFERS &&
           tn__world_leads(judge->world, judge->victim, judge->group) == 0;
}

static bool await(struct tn__digest_judge *judge, tn_time patience,
                  bool (*is_done)(const struct tn__digest_judge *), const char *rule,
                  const char *text)
{
    struct tn__world *world = judge->world;
    for (tn_time until = world->now + patience;
         world->now < until && world->violations.count == 0 && !is_done(judge);) {
        tn__world_run(world, world->now + STEP_NS);
    }
    if (world->violations.count == 0 && !is_done(judge)) {
        tn__world_object(world, judge->victim, rule, "%s", text);
    }
    return world->violations.count == 0;
}

static void request_comparison(const struct tn__digest_judge *judge, uint32_t index)
{
    struct tn__world_process *process = &judge->world->processes[index];
    uint64_t after;
    int error = tn__replica_compare(process->replica, process->groups[judge->group].key,
                                    tn__world_local(judge->world, index), &after);
    if (error != TN_OK) {
        tn__world_object(judge->world, index, "C5.found", "a request fails: %s",
                         tn_strerror(error));
    }
    tn__sim_turn_end(process);
}

/* No member needs a checkpoint now, so the judge makes the request. */
static bool accepts_checkpoint_request(const struct tn__digest_judge *judge)
{
    struct tn__replica_group *group = tn__world_here(judge->world, judge->victim, judge->group);
    const struct tn_log_message request = {
        .kind = TN_LOG_CHECKPOINT_ASK,
        .from = (uint8_t)__builtin_ctz(judge->sound & ~(1U << judge->victim)),
        .slot_end = 1};
    tn__replica_transfer_message(group, &request, NULL, 0);
    return group->executor->transfer.sender.heard != 0;
}

/* A member with a lasting fault need not have converged. If it copied the victim's state, the two
 * would agree, and no comparison could show the wrong one. So its fault becomes a pause. */
static void pause_lagging_members(const struct tn__digest_judge *judge)
{
    struct tn__world *world = judge->world;
    uint64_t slot = tn__executor_executed(executor_of(judge, judge->victim));
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        if (tn__world_stays_faulty(world, i) && tn__world_runs(world, i) &&
            tn__world_serves(world, i, judge->group) &&
            !tn__world_is_outside(world, i, judge->group) &&
            tn__executor_executed(executor_of(judge, i)) < slot) {
            tn__world_pause(world, i);
        }
    }
}

void tn__digest_judge_try(struct tn__digest_judge *judge, tn_time patience)
{
    struct tn__world *world = judge->world;
    if (world->options.compare_ns == 0 || world->violations.count != 0) {
        return;
    }
    judge->group = (uint32_t)tn__random_below(&world->random,
                                              world->options.groups_count - world->options.changes);
    judge->sound = find_sound(judge);
    if (__builtin_popcount(judge->sound) < 2) {
        return;
    }
    do {
        judge->victim = (uint32_t)tn__random_below(&world->random, world->nodes_count);
    } while ((judge->sound >> judge->victim & 1U) == 0);
    judge->flipped = world->processes[judge->victim].id;
    pause_lagging_members(judge);
    tn__world_show_fault(world, judge->victim, "a bit of its state flips");
    tn__world_flip_bit(&world->processes[judge->victim].groups[judge->group]);
    request_comparison(judge, (uint32_t)__builtin_ctz(judge->sound));
    if (!await(judge, patience, is_found, "C5.found", "a flipped bit is not reported")) {
        return;
    }
    world->counts.changes[TN_CHANGE_FLIP_FOUND] += 1;
    if (!must_stop(judge) ||
        !await(judge, patience, has_stopped, "C5.stops", "a store that differs goes on")) {
        return;
    }
    tn__world_crash(world, judge->victim, TN_SIM_DISK_LOSE_ALL, UINT64_MAX);
    if (tn__world_start(world, judge->victim) != TN_OK || !has_stopped(judge)) {
        tn__world_object(world, judge->victim, "C5.stops",
                         "a store that differs does not start halted");
    } else if (accepts_checkpoint_request(judge)) {
        tn__world_object(world, judge->victim, "C5.stops", "a store that differs is handed on");
    }
    world->counts.changes[TN_CHANGE_STORE_OUTVOTED] += 1;
    tn__world_run(world, world->now + TN_SECOND);
}
