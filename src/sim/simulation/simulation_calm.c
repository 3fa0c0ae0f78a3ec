/* The beginning and the end of a run in a calm world. */
#include "sim/calm/calm_operator.h"
#include "sim/calm/disk_judge.h"
#include "sim/calm/majority_judge.h"
#include "sim/calm/source_judge.h"
#include "sim/calm/space_judge.h"
#include "sim/judges/progress_judge.h"
#include "sim/simulation/simulation_internal.h"
#include "sim/world/world_space.h"

void tn__simulation_begin_calm(struct tn__simulation *simulation)
{
    const struct tn__calm_options *options = &simulation->swarm.calm;
    simulation->calm_judge = tn__calm_judge_new(simulation->truth);
    simulation->calm_programs =
        tn__calm_programs_new(simulation->world, simulation->logs, simulation->calm_judge, options);
    simulation->calm_operator =
        tn__calm_operator_new(simulation->truth, simulation->faults, options);
    if (simulation->swarm.judges_disks) {
        tn__disk_judge_start(simulation->world, simulation->swarm.world.checkpoint_bytes);
    }
    if (tn__world_has_advised_disks(&simulation->swarm.world)) {
        simulation->space_judge = tn__space_judge_new(simulation->world);
        simulation->source_judge = tn__source_judge_new(simulation->world);
    }
}

static bool is_operator_done(const struct tn__simulation *simulation)
{
    return tn__calm_operator_unfinished(simulation->calm_operator) == NULL;
}

static bool have_calls_ended(const struct tn__simulation *simulation)
{
    uint32_t open = 0;
    for (uint32_t i = 0; i < simulation->world->nodes_count; i++) {
        open += tn__calm_judge_open_calls(simulation->calm_judge, i);
    }
    return open == 0;
}

static bool are_checkpoints_saved(const struct tn__simulation *simulation)
{
    const struct tn__world *world = simulation->world;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        for (uint32_t g = 0; g < world->options.groups_count; g++) {
            if (world->processes[i].jobs[TN_JOB_SAVE + g].at != 0) {
                return false;
            }
        }
    }
    return true;
}

/* The trial begins when no log can wait for a program's hold any more (K3). Afterwards a slow link
 * must first carry what is queued for it, and then a copy and the log after that. */
static void try_faulty_member(struct tn__simulation *simulation)
{
    run_for(simulation, simulation->world->options.grace_ns);
    await(simulation, PATIENCE_NS, are_checkpoints_saved, "space.ends",
          "the checkpoints do not end after the last write");
    if (!has_failed(simulation)) {
        tn__majority_judge_try(simulation->world, simulation->logs);
        tn_maybe(comes_true(simulation, 10 * PATIENCE_NS, tn__simulation_are_equal));
        tn__simulation_await_equality(simulation, tn__simulation_are_equal, "converged");
    }
}

void tn__simulation_end_calm(struct tn__simulation *simulation)
{
    /* A slow machine may have to replay the whole log, before and after one more restart. */
    const struct tn__world_options *options = &simulation->world->options;
    tn_time replay_ns = simulation->world->counts.calls / options->apply_run * options->slow_run_ns;
    tn_time patience = PATIENCE_NS + 2 * replay_ns;
    tn__calm_programs_rest(simulation->calm_programs);
    tn__calm_operator_rest(simulation->calm_operator);
    if (!comes_true(simulation, patience, is_operator_done)) {
        tn__world_object(simulation->world, TN_WORLD_NONE, "members", "%s",
                         tn__calm_operator_unfinished(simulation->calm_operator));
    }
    await(simulation, patience, have_calls_ended, "liveness", "a call is never decided");
    tn__progress_judge_try(simulation->progress, patience, 2 * TN_SECOND);
    tn__simulation_await_equality(simulation, tn__simulation_are_equal, "converged");
    tn__simulation_try_spreading(simulation, 0);
    if (simulation->space_judge != NULL) {
        try_faulty_member(simulation);
    }
}
