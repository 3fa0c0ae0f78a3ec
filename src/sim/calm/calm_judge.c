/* See calm_judge.h. */
#include "sim/calm/calm_judge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#define OBJECT(rule, ...) tn__world_object(judge->world, sight->process, rule, __VA_ARGS__)

struct open_call {
    struct tn__calm_call call;
    tn_time deadline; /* on the clock of its process */
    uint64_t leader;  /* of find_leader(), when it began */
};

/* The newest value of a thread that has succeeded. */
struct success {
    uint64_t name;
    uint64_t slot;
};

/* One run of a process. */
struct judged_program {
    struct open_call calls[TN_CALM_CALLS_MAX];
    uint32_t calls_count;
    struct success newest[TN_CALM_THREADS_MAX][2]; /* by thread and skips_preparation */
    tn_time deadlines[TN_CALM_LEASE + 1];          /* that it counts on, in real time */
    uint64_t followed[TN_WORLD_GROUPS_MAX];        /* the last election whose winner it has heard */
};

struct election {
    struct tn_log_ballot ballot; /* of the last PREPARE */
    uint64_t number;
};

struct tn__calm_judge {
    struct tn__world *world;
    const struct tn__members_truth *truth;
    uint32_t dismissed; /* the members whose removal was requested, by tn__truth_bit() */
    struct election elections[TN_WORLD_GROUPS_MAX];
    uint64_t replay_ends[TN_WORLD_NODES_MAX][TN_WORLD_GROUPS_MAX]; /* slots, of the last start */
    struct judged_program programs[TN_WORLD_NODES_MAX];
};

/* ---- calm.order ------------------------------------------------------------------------------ */

/* A number for the leader that a process knows; 0: none. In a leased group it is the version of
 * tn_group_leader(). A free group has no versions, so its elections are counted. */
static uint64_t find_leader(const struct tn__calm_judge *judge, uint32_t process, uint32_t group)
{
    const struct tn__world *world = judge->world;
    if (world->options.modes[group] == TN_LOG_MODE_LEASED) {
        return tn__executor_state(world->processes[process].groups[group].executor)->leader.version;
    }
    uint64_t number = judge->elections[group].number;
    return judge->programs[process].followed[group] == number ? number : 0;
}

static void follow_elections(struct tn__calm_judge *judge, const struct tn__sight *sight)
{
    const struct tn_log_message *message = sight->message;
    struct election *election = &judge->elections[sight->group];
    if (message->kind == TN_LOG_PREPARE) {
        *election = (struct election){message->ballot, election->number + 1};
    } else if (message->kind == TN_LOG_ACCEPTED &&
               memcmp(&message->ballot, &election->ballot, sizeof(election->ballot)) == 0) {
        judge->programs[sight->process].followed[sight->group] = election->number;
    }
}

static void judge_order(struct tn__calm_judge *judge, const struct tn__sight *sight,
                        const struct open_call *open)
{
    const struct tn__calm_call *call = &open->call;
    struct success *newest =
        &judge->programs[sight->process].newest[call->thread][call->skips_preparation];
    uint64_t slot = sight->outcome->slot;
    if (call->name > newest->name) {
        *newest = (struct success){call->name, slot};
    } else if (slot > newest->slot && open->leader != 0 &&
               open->leader == find_leader(judge, sight->process, call->group)) {
        OBJECT("calm.order",
               "group %u: command %" PRIu64 " has slot %" PRIu64 ", and the later command %" PRIu64
               " of its thread has slot %" PRIu64,
               call->group, call->name, slot, newest->name, newest->slot);
    }
}

/* ---- calm.ends ------------------------------------------------------------------------------- */

void tn__calm_judge_called(struct tn__calm_judge *judge, uint32_t process,
                           const struct tn__calm_call *call)
{
    struct judged_program *program = &judge->programs[process];
    tn_assert(program->calls_count < TN_CALM_CALLS_MAX && call->thread < TN_CALM_THREADS_MAX);
    program->calls[program->calls_count++] =
        (struct open_call){.call = *call,
                           .deadline = tn__world_local(judge->world, process) + call->timeout_ns,
                           .leader = find_leader(judge, process, call->group)};
}

uint32_t tn__calm_judge_open_calls(const struct tn__calm_judge *judge, uint32_t process)
{
    return judge->programs[process].calls_count;
}

static bool stays(const struct tn__calm_judge *judge, uint32_t index)
{
    const struct tn__world_process *process = &judge->world->processes[index];
    return process->stage == TN_STAGE_RUNS && (judge->dismissed & tn__truth_bit(process->id)) == 0;
}

static void judge_end(struct tn__calm_judge *judge, const struct tn__sight *sight, int error)
{
    struct judged_program *program = &judge->programs[sight->process];
    uint32_t i = 0;
    while (i < program->calls_count && program->calls[i].call.name != sight->word) {
        i++;
    }
    if (i == program->calls_count) {
        return; /* another judge has made the call */
    }
    const struct open_call open = program->calls[i];
    program->calls[i] = program->calls[--program->calls_count];
    if (error == TN_OK && sight->outcome != NULL) {
        judge_order(judge, sight, &open);
    } else if (error != TN_OK && sight->local < open.deadline && stays(judge, sight->process)) {
        OBJECT("calm.ends", "group %u: %s %" PRIu64 " ends with %s before its timeout",
               sight->group, sight->outcome != NULL ? "command" : "read", sight->word,
               tn_err_name(error));
    }
}

/* ---- calm.alone ------------------------------------------------------------------------------ */

void tn__calm_judge_gives_up(struct tn__calm_judge *judge, uint32_t process, uint32_t lease)
{
    judge->programs[process].deadlines[lease] = 0;
}

/* The process owns the lease now. `deadline` is the one that its program sees; 0: none. */
static void judge_owner(struct tn__calm_judge *judge, const struct tn__sight *sight, uint32_t lease,
                        tn_time deadline)
{
    for (uint32_t i = 0; i < judge->world->nodes_count; i++) {
        tn_time until = judge->programs[i].deadlines[lease];
        if (i != sight->process && until > sight->real) {
            OBJECT("calm.alone", "it %s %" PRIu64 " ns before the deadline of process %u",
                   lease == TN_CALM_LEASE ? "owns a lease" : "leads a group", until - sight->real,
                   i);
        }
    }
    if (deadline != 0 && judge->world->processes[sight->process].stage == TN_STAGE_RUNS) {
        judge->programs[sight->process].deadlines[lease] =
            tn__world_real(judge->world, sight->process, deadline);
    }
}

static void judge_leads(struct tn__calm_judge *judge, const struct tn__sight *sight)
{
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        struct tn__world_group *group = &judge->world->processes[sight->process].groups[g];
        if (tn__world_leads(judge->world, sight->process, g) != 0) {
            judge_owner(judge, sight, g,
                        tn__latest_has_deadlines(&group->latest) ? group->deadline : 0);
        }
    }
}

static void judge_notice(struct tn__calm_judge *judge, const struct tn__sight *sight)
{
    const struct tn_notice *notice = sight->lease;
    bool owns = notice->kind == TN_NOTICE_OPENED || notice->kind == TN_NOTICE_RENEWED ||
                notice->kind == TN_NOTICE_REOPENED;
    if (owns && notice->name_bytes == strlen(TN_CALM_LEASE_NAME) &&
        memcmp(notice->name, TN_CALM_LEASE_NAME, notice->name_bytes) == 0) {
        judge_owner(judge, sight, TN_CALM_LEASE, notice->deadline);
    }
}

/* ---- calm.ready ------------------------------------------------------------------------------ */

static uint32_t find_replayed(const struct tn__calm_judge *judge, uint32_t group)
{
    const struct tn__world *world = judge->world;
    uint32_t members = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        const struct tn__executor *executor = world->processes[i].groups[group].executor;
        if (executor != NULL && (executor->options.is_witness ||
                                 tn__executor_executed(executor) >= judge->replay_ends[i][group])) {
            members |= tn__truth_bit(world->processes[i].id);
        }
    }
    return members;
}

static uint32_t find_stalled(const struct tn__world *world, uint32_t group)
{
    uint32_t members = 0;
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        const struct tn__executor *executor = world->processes[i].groups[group].executor;
        if (executor != NULL &&
            (tn__executor_error(executor) == TN_ERROR_VERSION || tn__executor_is_stuck(executor))) {
            members |= tn__truth_bit(world->processes[i].id);
        }
    }
    return members;
}

static void judge_ready(struct tn__calm_judge *judge, const struct tn__sight *sight)
{
    tn_node_id id = (tn_node_id)sight->word;
    bool is_stalled = false;
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        is_stalled = is_stalled || (find_stalled(judge->world, g) & tn__truth_bit(id)) != 0;
    }
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        uint32_t voters = tn__truth_group(judge->truth, g).log_voters;
        uint32_t only_voting = is_stalled ? find_stalled(judge->world, g) : 0;
        uint32_t others = (find_replayed(judge, g) | only_voting) & ~tn__truth_bit(id);
        if ((voters & tn__truth_bit(id)) != 0 && !tn__truth_is_majority(others, voters)) {
            OBJECT("calm.ready",
                   "member %u may stop, and only %d others of %d voters have replayed log %u", id,
                   __builtin_popcount(others & voters), __builtin_popcount(voters), g);
        }
    }
}

/* ---- Observing ------------------------------------------------------------------------------- */

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__calm_judge *judge = context;
    struct judged_program *program = &judge->programs[sight->process];
    switch (sight->kind) {
    case TN_SIGHT_RECOVERED:
        judge->replay_ends[sight->process][sight->group] = sight->recovered->committed;
        break;
    case TN_SIGHT_STARTED:
        *program = (struct judged_program){0};
        break;
    case TN_SIGHT_CLOSES:
        memset(program->deadlines, 0, sizeof(program->deadlines));
        break;
    case TN_SIGHT_CRASHED: /* the program outlives its node, and so do its deadlines */
        program->calls_count = 0;
        break;
    case TN_SIGHT_DISMISSED:
        judge->dismissed |= tn__truth_bit((tn_node_id)sight->word);
        break;
    case TN_SIGHT_SENT:
        follow_elections(judge, sight);
        break;
    case TN_SIGHT_ENDED:
        judge_end(judge, sight, sight->outcome->error);
        break;
    case TN_SIGHT_READ:
        judge_end(judge, sight, sight->read->error);
        break;
    case TN_SIGHT_LEASE:
        judge_notice(judge, sight);
        break;
    case TN_SIGHT_TURN_ENDED:
        judge_leads(judge, sight);
        break;
    case TN_SIGHT_MAY_STOP:
        judge_ready(judge, sight);
        break;
    default:
        break;
    }
}

struct tn__calm_judge *tn__calm_judge_new(const struct tn__members_truth *truth)
{
    struct tn__calm_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL);
    judge->world = truth->world;
    judge->truth = truth;
    tn__world_observe(judge->world, see, judge);
    return judge;
}
