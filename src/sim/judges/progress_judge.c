/* See progress_judge.h. */
#include "sim/judges/progress_judge.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "paxos/lease/quorum.h"
#include "sim/faults/faults.h"
#include "sim/judges/allowances.h"

#define POLLS_IN_A_CALL 16U

/* The token of a read. The tokens of the random clients stay far below it. */
#define READ_TOKEN UINT64_MAX

/* The calls at one member, in one group. */
struct probe {
    uint64_t write;   /* the name of the last command; 0: none was proposed */
    tn_time retry_at; /* the calls that have not succeeded by then are made again */
    bool has_written;
    bool has_read;
};

struct tn__progress_judge {
    struct tn__world *world;
    struct tn__log_judge *logs;
    struct probe probes[TN_WORLD_NODES_MAX][TN_WORLD_GROUPS_MAX];
};

static void see_answer(void *context, const struct tn__sight *sight)
{
    struct tn__progress_judge *judge = context;
    if (sight->kind == TN_SIGHT_READ && sight->word == READ_TOKEN) {
        judge->probes[sight->process][sight->group].has_read |= sight->read->error == TN_OK;
    } else if (sight->kind == TN_SIGHT_ENDED) {
        struct probe *probe = &judge->probes[sight->process][sight->group];
        probe->has_written |= sight->word == probe->write && sight->outcome->error == TN_OK;
    }
}

static void call(struct tn__progress_judge *judge, uint32_t process, uint32_t group,
                 tn_time call_ns)
{
    struct tn__world *world = judge->world;
    struct probe *probe = &judge->probes[process][group];
    probe->retry_at = world->now + call_ns;
    if (!probe->has_written) {
        const struct tn__log_operation operation = {.group = group,
                                                    .kind = TN_LOG_OPERATION_COMMAND,
                                                    .command = {.kind = TN_LOG_COMMAND_ADD,
                                                                .argument = 1,
                                                                .padding = TN_FAULTS_SHORT_BYTES}};
        probe->write = tn__log_judge_called(judge->logs, &operation);
        const struct tn__log_command command =
            tn__log_judge_operation(judge->logs, probe->write)->command;
        tn__world_propose(world, process, group, &command, 1,
                          &(struct tn__world_proposal){.timeout_ns = call_ns});
    }
    if (!probe->has_read) {
        tn__world_read(world, process, group, TN_READ_LATEST, call_ns, READ_TOKEN);
    }
}

/* The ends of a missing link must serve, too, unless the other end leads. */
static bool is_excused(const struct tn__world *world, uint32_t process, uint32_t group)
{
    tn_member_set missing = world->conditions.of[process].missing;
    if (missing == 0) {
        return tn__world_stays_faulty(world, process);
    }
    uint32_t other = (uint32_t)__builtin_ctz(missing);
    return tn__world_log_status(world, other, group).ready != 0;
}

/* Does each majority include the other end of the member's missing link? */
static bool reaches_no_majority(const struct tn__world *world, uint32_t process, uint32_t group)
{
    tn_member_set missing = world->conditions.of[process].missing;
    tn_member_set voters = tn__world_log_status(world, process, group).voters;
    return (voters & missing) != 0 && !tn__quorum_reached(voters & ~missing, voters);
}

/* Is this a sound full member of the group? One that has deleted the group is none. */
static bool must_serve(struct tn__world *world, uint32_t process, uint32_t group)
{
    return tn__world_is_full(world, process) &&
           !TN_ALLOWS(world, FAULTY_MEMBER, is_excused(world, process, group)) &&
           (!tn__world_is_up(world, process) || tn__world_serves(world, process, group)) &&
           !tn__world_is_outside(world, process, group);
}

/* Make the calls that are due. Returns whether all have succeeded. With `is_late`, the first that
 * has not is a violation. */
static bool poll_probes(struct tn__progress_judge *judge, tn_time call_ns, bool is_late)
{
    struct tn__world *world = judge->world;
    uint32_t groups = world->options.groups_count - world->options.changes;
    bool are_done = true;
    for (uint32_t i = 0; i < world->nodes_count * groups; i++) {
        uint32_t process = i / groups;
        uint32_t group = i % groups;
        struct probe *probe = &judge->probes[process][group];
        if (!must_serve(world, process, group) ||
            (probe->has_written &&
             (probe->has_read ||
              TN_ALLOWS(world, NO_READ_QUORUM, reaches_no_majority(world, process, group))))) {
            continue;
        }
        if (is_late) {
            tn__world_object(world, process, "progress", "a sound member of group %u %s in time",
                             group, probe->has_written ? "answers no read" : "commits no write");
            return false;
        }
        are_done = false;
        if (world->now >= probe->retry_at && tn__world_runs(world, process)) {
            call(judge, process, group, call_ns);
        }
    }
    return are_done;
}

void tn__progress_judge_try(struct tn__progress_judge *judge, tn_time bound_ns, tn_time call_ns)
{
    struct tn__world *world = judge->world;
    tn_time until = world->now + bound_ns;
    for (uint32_t i = 0; i < TN_WORLD_NODES_MAX; i++) {
        for (uint32_t g = 0; g < TN_WORLD_GROUPS_MAX; g++) {
            judge->probes[i][g] = (struct probe){.has_written = world->options.store != 0};
        }
    }
    while (world->violations.count == 0 && !poll_probes(judge, call_ns, world->now >= until)) {
        tn__world_run(world, world->now + call_ns / POLLS_IN_A_CALL);
    }
}

struct tn__progress_judge *tn__progress_judge_new(struct tn__world *world,
                                                  struct tn__log_judge *logs)
{
    struct tn__progress_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL);
    judge->world = world;
    judge->logs = logs;
    if (world->options.groups_count > 0) {
        tn__world_observe(world, see_answer, judge);
    }
    return judge;
}
