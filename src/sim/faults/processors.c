/* See processors.h. */
#include "sim/faults/processors.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/node_base/turn_budget.h"
#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

#define VALUE_BYTES 2048U
#define VALUE_COST (1000000U / TN_TURN_BYTES_PER_COST)

/* Parsing a request takes as long as sending or receiving its value so many times. */
#define COPIES_IN_A_REQUEST 8U

/* The events of one turn happen within this time. */
#define TURN_NS 1U

struct processor {
    struct tn__turn_budget budget; /* of the client port */
    uint32_t requests_count;       /* that wait there */
    uint64_t first_serial;         /* of the frames that this turn may have sent */
    tn_time used_ns;               /* by this turn */
};

struct tn__processors {
    struct tn__faults *faults;
    struct tn__processors_options options;
    tn_member_set busy; /* the members that are not IDLE */
    struct processor of[TN_MEMBERS_MAX];
};

static bool has_value(const struct tn__world_frame *frame)
{
    const struct tn__frame_expected anything = {0};
    struct tn__frame_header header;
    return frame->bytes_count >= VALUE_BYTES &&
           tn__frame_open(frame->bytes, frame->bytes_count, &anything, &header) ==
               TN_FRAME_FAULT_NONE &&
           header.kind == TN_FRAME_LOG;
}

static void propose_value(const struct tn__processors *all, uint32_t process)
{
    const struct tn__processors_options *options = &all->options;
    struct tn__log_operation operation = {
        .group = options->group,
        .kind = TN_LOG_OPERATION_COMMAND,
        .command = {.kind = TN_LOG_COMMAND_ADD, .argument = 1, .padding = VALUE_BYTES}};
    if (options->judge != NULL) {
        uint64_t name = tn__log_judge_called(options->judge, &operation);
        operation = *tn__log_judge_operation(options->judge, name);
    }
    tn__world_propose(all->faults->world, process, options->group, &operation.command, 1,
                      &(struct tn__world_proposal){.timeout_ns = 60 * TN_SECOND});
}

static void serve_requests(struct tn__processors *all, uint32_t process)
{
    struct processor *own = &all->of[process];
    if (!tn__world_serves(all->faults->world, process, all->options.group)) {
        own->requests_count = 0;
    }
    for (; own->requests_count > 0 && tn__turn_budget_is_left(&own->budget);
         own->requests_count--) {
        tn__turn_budget_charge(&own->budget, VALUE_COST);
        own->used_ns += all->options.request_ns;
        propose_value(all, process);
    }
    tn__turn_budget_refill(&own->budget);
}

static void end_pause(void *context, uint64_t process);

static void end_turn(void *context, uint64_t word)
{
    struct tn__processors *all = context;
    struct tn__world *world = all->faults->world;
    uint32_t process = (uint32_t)word;
    struct processor *own = &all->of[process];
    serve_requests(all, process);
    if (own->used_ns == 0 && own->requests_count == 0) {
        all->busy &= ~tn__member_bit(process);
        return;
    }
    for (uint32_t i = 0; i < world->frames_count; i++) {
        struct tn__world_frame *frame = world->frames[i];
        if (frame->from == process && frame->serial >= own->first_serial &&
            frame->plan.number != 0) {
            tn__world_plan_frame(world, frame, frame->plan.at + own->used_ns);
            struct tn__faults_link *link = &all->faults->links[process][frame->to];
            link->last_at = tn__larger(link->last_at, frame->plan.at); /* none overtakes it */
        }
    }
    tn__world_pause(world, process);
    tn__world_wake_uncounted(world, world->now + own->used_ns, end_pause, all, process);
}

static void begin_turn(struct tn__processors *all, uint32_t process)
{
    struct tn__world *world = all->faults->world;
    all->busy |= tn__member_bit(process);
    all->of[process].first_serial = world->frames_sent + 1;
    all->of[process].used_ns = 0;
    tn__world_wake_uncounted(world, world->now + TURN_NS, end_turn, all, process);
}

/* The waiting frames arrive. Those beyond the budget of their connection miss this turn. */
static void end_pause(void *context, uint64_t process)
{
    struct tn__processors *all = context;
    struct tn__world *world = all->faults->world;
    struct tn__turn_budget budgets[TN_PROCESSES_MAX] = {0};
    begin_turn(all, (uint32_t)process);
    tn__faults_resume(all->faults, process);
    for (uint32_t i = 0; i < world->frames_count; i++) {
        struct tn__world_frame *frame = world->frames[i];
        if (frame->to != process || !frame->is_bulk || frame->plan.at != world->now) {
            continue;
        }
        if (tn__turn_budget_is_left(&budgets[frame->from])) {
            tn__turn_budget_charge(&budgets[frame->from], has_value(frame) ? VALUE_COST : 0);
        } else {
            tn__world_plan_frame(world, frame, world->now + TURN_NS + 1);
        }
    }
}

static void charge_frame(void *context, const struct tn__sight *sight)
{
    struct tn__processors *all = context;
    if ((sight->kind != TN_SIGHT_FRAME && sight->kind != TN_SIGHT_DELIVERED) ||
        (all->options.members >> sight->process & 1U) == 0 || !has_value(sight->frame)) {
        return;
    }
    if ((all->busy >> sight->process & 1U) == 0) {
        begin_turn(all, sight->process);
        all->of[sight->process].first_serial -= sight->kind == TN_SIGHT_FRAME; /* this one, too */
    }
    all->of[sight->process].used_ns += all->options.request_ns / COPIES_IN_A_REQUEST;
}

struct tn__processors *tn__processors_begin(struct tn__faults *faults,
                                            const struct tn__processors_options *options)
{
    struct tn__processors *all = malloc(sizeof(*all));
    tn_assert(all != NULL && faults->is_calm);
    *all = (struct tn__processors){.faults = faults, .options = *options};
    tn__world_observe(faults->world, charge_frame, all);
    for (tn_member_set left = options->members; left != 0; left &= left - 1) {
        uint32_t process = (uint32_t)__builtin_ctz(left);
        all->of[process].requests_count = options->requests_count;
        tn__world_show_fault(faults->world, process, "short of processor time");
        begin_turn(all, process);
    }
    return all;
}

void tn__processors_end(struct tn__processors *processors)
{
    struct tn__world *world = processors->faults->world;
    tn__world_end_observing(world, processors);
    for (tn_member_set left = processors->options.members; left != 0; left &= left - 1) {
        uint32_t process = (uint32_t)__builtin_ctz(left);
        processors->of[process].requests_count = 0;
        tn__world_show_fault(world, process, "ends");
    }
    while (processors->busy != 0) {
        tn_assert(tn__world_step(world, TN_TIME_NEVER - 1));
    }
    free(processors);
}
