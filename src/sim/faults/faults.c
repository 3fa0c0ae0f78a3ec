/* The plan: its life, the requests of the program, and the episodes. The header has the theory. */
#include "sim/faults/faults.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "node/replica/replica.h"
#include "sim/faults/faults_internal.h"

#define USUAL_FRAME_BYTES 4096U

const struct tn__fault_words tn__fault_words[TN_FAULTS_COUNT] = {
#define TN_FAULT_NAME(name, id, episode, sentence) {#name, id, sentence},
    TN_FAULT_TABLE(TN_FAULT_NAME)
#undef TN_FAULT_NAME
};

tn_time tn__faults_span(struct tn__faults *faults, tn_time mean)
{
    uint64_t shape = tn__faults_below(faults, 16);
    tn_time span = 1 + tn__faults_below(faults, 2 * mean + 1);
    return shape == 0 ? 8 * span : shape < 4 ? 1 + span / 8 : span;
}

void tn__faults_wake(struct tn__faults *faults, tn_time after, tn__happening *happen, uint64_t whom)
{
    tn__world_wake(faults->world, faults->world->now + after, happen, faults, whom);
}

void tn__faults_wake_uncounted(struct tn__faults *faults, tn_time after, tn__happening *happen,
                               uint64_t whom)
{
    tn__world_wake_uncounted(faults->world, faults->world->now + after, happen, faults, whom);
}

tn_time tn__faults_route_ns(const struct tn__faults_options *options)
{
    return options->distance_ns / 2 +
           (options->link_rate != 0 ? USUAL_FRAME_BYTES * TN_SECOND / options->link_rate : 0);
}

/* ---- Requests of the embedding program ------------------------------------------------------- */

static struct tn_request request_of(const struct tn__faults *faults, uint32_t process,
                                    uint32_t name)
{
    struct tn_request request = {
        .kind = TN_REQUEST_ACQUIRE,
        .name_bytes = 1,
        .priority = faults->options.priorities != 0 ? (uint8_t)(process % 3) : 0,
    };
    request.name[0] = (char)('a' + name);
    return request;
}

static void ask_unless_stopping(struct tn__faults *faults, uint32_t process,
                                const struct tn_request *request)
{
    if (faults->world->processes[process].stage == TN_STAGE_RUNS) {
        tn__world_request(faults->world, process, request);
    }
}

static void one_request(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    if (faults->is_calm) {
        return;
    }
    static const enum tn_request_kind kinds[] = {TN_REQUEST_RELEASE, TN_REQUEST_RELEASE,
                                                 TN_REQUEST_DROP,    TN_REQUEST_REOPEN,
                                                 TN_REQUEST_REOPEN,  TN_REQUEST_HAND_OVER};
    uint32_t process = (uint32_t)tn__faults_below(faults, faults->nodes_count);
    uint32_t name = (uint32_t)tn__faults_below(faults, faults->options.names_count);
    struct tn_request request = request_of(faults, process, name);
    uint64_t kind = tn__faults_below(faults, 16);
    if (kind < sizeof(kinds) / sizeof(kinds[0])) {
        request.kind = (uint8_t)kinds[kind];
    } else if (kind == 6 && tn__faults_below(faults, 4) == 0) {
        request.kind = TN_REQUEST_FORSAKE;
    }
    if (request.kind == TN_REQUEST_ACQUIRE || request.kind == TN_REQUEST_RELEASE) {
        request.turn = TN_TURN_WAIT; /* H5, as the programs of real nodes */
    }
    if (request.kind == TN_REQUEST_HAND_OVER) {
        request.successor = (tn_node_id)(1 + tn__faults_below(faults, faults->nodes_count));
    }
    bool gives_up = request.kind == TN_REQUEST_RELEASE || request.kind == TN_REQUEST_DROP ||
                    request.kind == TN_REQUEST_HAND_OVER;
    if (gives_up && tn__faults_below(faults, 2) == 0) { /* a client may still count on it */
        request.not_before = tn__world_local(faults->world, process) +
                             tn__faults_below(faults, faults->table->proposer_ns / 4 * 5);
    }
    ask_unless_stopping(faults, process, &request);
    tn__faults_wake(faults, tn__faults_span(faults, faults->options.request_ns), one_request, whom);
}

void tn__faults_want_all(struct tn__faults *faults)
{
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        for (uint32_t name = 0; name < faults->options.names_count; name++) {
            struct tn_request request = request_of(faults, i, name);
            ask_unless_stopping(faults, i, &request);
        }
    }
}

/* N1: the choice of a value must not depend on the lease. So a node gets an earlier tenure of its
 * own again, or a wrong leader. */
static bool tn__faults_begin_misled(struct tn__faults *faults, enum tn__fault fault,
                                    uint32_t process)
{
    struct tn__world *world = faults->world;
    uint32_t groups = faults->shape->groups_count;
    uint32_t group = (uint32_t)tn__faults_below(faults, groups);
    uint64_t token = faults->tokens[process % TN_WORLD_NODES_MAX][group];
    if (groups == 0 || faults->shape->modes[group] != TN_LOG_MODE_LEASED || token == 0) {
        return false;
    }
    if (fault == TN_FAULT_WRONG_LEADER) {
        uint32_t leader = (uint32_t)tn__faults_below(faults, faults->nodes_count);
        tn__world_log_event(world, process, group,
                            (struct tn_log_event){.kind = TN_LOG_EVENT_LEADER, .from = leader});
    } else {
        tn__world_tenure(world, process, group, token,
                         tn__world_local(world, process) + faults->table->proposer_ns);
    }
    return true;
}

/* ---- Episodes -------------------------------------------------------------------------------- */

void tn__faults_connect(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    if (!tn__faults_strikes(faults, TN_FAULT_HALF_OPEN, MILLION / 5) && whom / 256 != whom % 256) {
        tn__world_connect(faults->world, (uint32_t)whom / 256, (uint32_t)whom % 256);
    }
}

/* The episodes. All other faults are drawn as things happen. */
#define tn__faults_begin_none NULL
static tn__faults_episode *const episodes[TN_FAULTS_COUNT] = {
#define TN_FAULT_BEGIN(name, id, episode, sentence) tn__faults_begin_##episode,
    TN_FAULT_TABLE(TN_FAULT_BEGIN)
#undef TN_FAULT_BEGIN
};

/* Episodes are picked from the first so many faults. So a later row changes the run of no seed. */
#define EPISODE_ROWS (TN_FAULT_BANDWIDTH + 1U)

static void begin_episode(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    if (faults->is_calm) {
        return;
    }
    tn__faults_wake(faults, tn__faults_span(faults, faults->options.episode_ns), begin_episode,
                    whom);
    uint32_t process = tn__world_someone(faults->world, &faults->random);
    for (uint32_t tries = 0; tries < EPISODE_ROWS && process != TN_WORLD_NONE; tries++) {
        enum tn__fault fault = (enum tn__fault)tn__faults_below(faults, EPISODE_ROWS);
        if (episodes[fault] != NULL && tn__faults_has(faults, fault)) {
            faults->hits[fault] += episodes[fault](faults, fault, process);
            return;
        }
    }
}

/* A node whose disk has failed stands still until its operator starts it anew. */
static void stop_failed(void *context, uint64_t process)
{
    struct tn__faults *faults = context;
    if (faults->world->processes[process].writer.disk == TN_LOG_DISK_FAILED) {
        tn__world_crash(faults->world, (uint32_t)process, tn__faults_crash_kind(faults), 0);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

void tn__faults_free(struct tn__faults *faults)
{
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        tn__sim_disk_free(faults->backups[i].disk);
    }
    tn__sim_disk_free(faults->true_directory.disk);
    tn__faults_marks_end(faults);
    free(faults);
}

static void end_connections(void *context, uint64_t stopped)
{
    struct tn__world *world = ((struct tn__faults *)context)->world;
    for (uint32_t i = 0; i < world->nodes_count && !tn__world_is_up(world, (uint32_t)stopped);
         i++) {
        if (tn__world_runs(world, i)) {
            tn_maybe(tn__world_end_connection(world, i, (uint32_t)stopped));
        }
    }
}

/* An orderly stop closes the connections after their last frames, and has no reporter. */
static void see_crashed(struct tn__faults *faults, const struct tn__sight *sight)
{
    if (sight->process < faults->nodes_count) {
        faults->voters.executed[sight->process] = 1; /* its options have the first record */
        tn__faults_forget_pings(faults, sight->process);
        tn__faults_drop_unsent(faults, 1U << sight->process, UINT32_MAX);
        tn__faults_drop_unsent(faults, UINT32_MAX, 1U << sight->process);
        bool is_orderly = faults->world->processes[sight->process].stage == TN_STAGE_STOPPED;
        tn__faults_reporter_begin(faults, sight->process, is_orderly ? 0 : sight->word);
        tn_time down = faults->is_calm ? faults->options.delay_ns
                                       : tn__faults_span(faults, faults->table->proposer_ns / 4);
        if (is_orderly) {
            tn_time one_way = tn__faults_round_trip_ns(&faults->options) / 2 + TN_MICROSECOND;
            tn__faults_wake(faults, one_way, end_connections, sight->process);
            down += 2 * one_way;
        }
        tn__faults_wake(faults, down, tn__faults_start, sight->process);
    }
}

/* A new machine has nothing of the one that had its place: no fault, and no block of its disk. */
static void forget_machine(struct tn__faults *faults, uint32_t process)
{
    faults->reporters[process].restart_word = 0;
    tn__sim_disk_free(faults->backups[process].disk);
    faults->backups[process].disk = NULL;
    tn__faults_lasting_end(faults, process);
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__faults *faults = context;
    const struct tn_notice *notice = sight->lease;
    tn__faults_marks_see(faults, sight);
    tn__faults_unchosen_see(faults, sight);
    if (notice != NULL && notice->kind == TN_NOTICE_OPENED &&
        notice->name_bytes == sizeof("log/0") - 1) {
        faults->tokens[sight->process][notice->name[notice->name_bytes - 1] - '0'] = notice->token;
    } else if (sight->kind == TN_SIGHT_ADMITTED) {
        forget_machine(faults, sight->process);
    } else if (sight->kind == TN_SIGHT_CRASHED) {
        see_crashed(faults, sight);
    } else if (sight->kind == TN_SIGHT_WRITE_FAILED) {
        tn__faults_wake(faults, TN_SECOND, stop_failed, sight->process);
    } else if (sight->frame != NULL && sight->kind != TN_SIGHT_FRAME) {
        tn__faults_frame_gone(faults, sight);
    }
}

struct tn__faults *tn__faults_new(struct tn__world *world, const struct tn__faults_options *options)
{
    struct tn__faults *faults = malloc(sizeof(*faults));
    tn_assert(faults != NULL);
    tn_assert(options->names_count <= TN_FAULTS_NAMES_MAX && options->delay_ns >= TN_MICROSECOND);
    *faults = (struct tn__faults){
        .world = world,
        .shape = &world->options,
        .table = &world->options.lease.tables[0],
        .options = *options,
        .random = options->seed,
        .hits = world->counts.hits,
        .nodes_count = world->nodes_count,
        .network = TN_FAULTS_COUNT,
        .mistaken = TN_WORLD_NONE,
    };
    world->hooks.context = faults;
    world->hooks.sent = tn__faults_frame_sent;
    world->hooks.when = tn__faults_when;
    world->hooks.are_parted = tn__faults_are_parted;
    world->hooks.connected = tn__faults_ping;
    world->hooks.is_disk_full = tn__faults_is_disk_full;
    tn__world_observe(world, see, faults);
    tn__faults_set_clocks(faults);
    tn__faults_conditions_begin(faults);
    tn__faults_ping_all(faults, 0);
    tn__faults_voters_begin(faults);
    tn__faults_mistakes_begin(faults);
    tn__faults_lasting_begin(faults);
    tn__faults_marks_begin(faults);
    tn__faults_unchosen_begin(faults);
    if (options->retimes != 0) {
        tn__faults_wake(faults, options->episode_ns, tn__faults_retime, 0);
    }
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        tn__faults_wake(faults, tn__faults_below(faults, 4 * options->delay_ns), tn__faults_start,
                        i);
    }
    if (options->names_count > 0) {
        tn__faults_wake(faults, options->request_ns, one_request, 0);
    }
    tn__faults_wake(faults, options->episode_ns, begin_episode, 0);
    return faults;
}

/* What is held up arrives soon, in some order. What was held for very long is lost, lest it fill
 * the network for ever. */
static void free_frames(struct tn__faults *faults)
{
    const struct tn__world *world = faults->world;
    tn_time latest = world->now + 8 * (faults->table->acceptor_ns + faults->table->restart_wait_ns);
    for (uint32_t i = world->frames_count; i > 0; i--) {
        struct tn__world_frame *frame = world->frames[i - 1];
        tn_time soon = world->now + tn__faults_route_ns(&faults->options) + 1 +
                       tn__faults_below(faults, 10 * faults->options.delay_ns);
        if (frame->waits || frame->unsent_bytes != 0) {
            continue;
        }
        if (frame->plan.at > latest) {
            tn__world_drop_frame(faults->world, frame);
        } else {
            tn__world_plan_frame(faults->world, frame, soon);
        }
    }
}

/* What a slow disk or a slow node has begun ends now. */
static void end_slow_jobs(struct tn__faults *faults, uint32_t index)
{
    struct tn__world *world = faults->world;
    tn_time soon = world->now + 2 * (faults->options.sync_ns + faults->options.apply_ns);
    for (uint32_t job = TN_JOB_WRITE; job < TN_JOBS_END && tn__world_runs(world, index); job++) {
        tn_time at = world->processes[index].jobs[job].at;
        if (job != TN_JOB_SERVE && at > soon && at != TN_TIME_NEVER) {
            tn__world_do(world, index, job, &(struct tn__sim_disk_plan){0});
        }
    }
}

static void heal_node(struct tn__faults *faults, uint32_t index)
{
    struct tn__world *world = faults->world;
    struct tn__world_process *process = &world->processes[index];
    process->crash_in = 0;
    memset(process->faults, 0, sizeof(process->faults)); /* of what is being written */
    tn__faults_resume(faults, index);
    stop_failed(faults, index);
    if (process->stage != TN_STAGE_RUNS) { /* a stop that is under way is cut short */
        tn__world_crash(world, index, TN_SIM_DISK_PROCESS_ONLY, 0);
    }
    /* C9: after a copy the operator starts the node twice. The first start may have the same count
     * as the copy, and then the other members ignore both. */
    for (uint32_t i = 0; i < 2 && (faults->copied >> index & 1U) != 0; i++) {
        tn__faults_crash(faults, index, 0);
        tn__faults_start(faults, index);
    }
    tn__faults_start(faults, index);
    if (!tn__conditions_slow_disk(&world->conditions, index)) {
        end_slow_jobs(faults, index);
    }
}

void tn__faults_heal(struct tn__faults *faults)
{
    tn__faults_lasting_heal(faults);
    faults->is_calm = true;
    tn__faults_network_end(faults, 0);
    free_frames(faults);
    tn__faults_end_copy(faults, 0);
    tn__faults_correct(faults, 0);
    if (faults->options.upgrades != 0) {
        tn__faults_upgrade_all(faults);
    }
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        heal_node(faults, i);
    }
    if (faults->options.retimes != 0) {
        tn__faults_retime_all(faults);
    }
    if (faults->shape->changes != 0) {
        tn__operator_heal(faults);
    } else if ((faults->options.faults & TN_MEMBER_FAULTS) != 0) {
        /* Nodes execute the records again. */
        tn__faults_wake(faults, 1, tn__faults_voters_wake, 0);
    }
    tn__faults_want_all(faults);
}
