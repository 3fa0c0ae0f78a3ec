/* The simulated world: the queue of events, the loop, observers, clocks, options. */
#include "sim/world/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "sim/check/growing_array.h"
#include "sim/world/world_internal.h"

#define BEGIN_NS TN_SECOND
#define MILLION 1000000ULL

/* ---- Telling --------------------------------------------------------------------------------- */

void tn__world_tell(struct tn__world *world, struct tn__sight *sight, uint32_t process)
{
    sight->process = process;
    sight->key = sight->group;
    sight->group = tn__world_index_of(sight->key);
    sight->real = world->now;
    sight->local = tn__world_local(world, process);
    for (uint32_t i = 0; i < world->observers_count; i++) {
        world->observers[i].see(world->observers[i].context, sight);
    }
}

void tn__sim_tell(const struct tn__world_process *process, struct tn__sight *sight)
{
    if (!process->is_dying) {
        tn__world_tell(process->world, sight, process->index);
    }
}

void tn__world_end_observing(struct tn__world *world, const void *context)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < world->observers_count; i++) {
        if (world->observers[i].context != context) {
            world->observers[count++] = world->observers[i];
        }
    }
    world->observers_count = count;
}

void tn__world_observe(struct tn__world *world, tn__see *see, void *context)
{
    tn_assert(world->observers_count < TN_WORLD_OBSERVERS_MAX);
    world->observers[world->observers_count].see = see;
    world->observers[world->observers_count++].context = context;
}

void tn__world_object(struct tn__world *world, uint32_t process, const char *rule,
                      const char *format, ...)
{
    uint32_t index = world->violations.count++;
    if (index < TN_VIOLATIONS_MAX) {
        struct tn__violation *violation = &world->violations.list[index];
        violation->real = world->now;
        violation->process = process;
        snprintf(violation->rule, sizeof(violation->rule), "%s", rule);
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(violation->text, sizeof(violation->text), format, arguments);
        va_end(arguments);
    }
}

/* ---- The queue ------------------------------------------------------------------------------- */

static bool is_before(const struct tn__world_entry *a, const struct tn__world_entry *b)
{
    return a->at != b->at ? a->at < b->at : a->number < b->number;
}

static void push(struct tn__world *world, struct tn__world_entry entry)
{
    world->entries = tn__grown(world->entries, world->entries_count, sizeof(world->entries[0]));
    uint32_t place = world->entries_count++;
    while (place > 0 && is_before(&entry, &world->entries[(place - 1) / 2])) {
        world->entries[place] = world->entries[(place - 1) / 2];
        place = (place - 1) / 2;
    }
    world->entries[place] = entry;
}

static struct tn__world_entry pop(struct tn__world *world)
{
    struct tn__world_entry first = world->entries[0];
    struct tn__world_entry last = world->entries[--world->entries_count];
    uint32_t place = 0;
    for (uint32_t child = 1; child < world->entries_count; child = 2 * place + 1) {
        if (child + 1 < world->entries_count &&
            is_before(&world->entries[child + 1], &world->entries[child])) {
            child++;
        }
        if (!is_before(&world->entries[child], &last)) {
            break;
        }
        world->entries[place] = world->entries[child];
        place = child;
    }
    world->entries[place] = last;
    return first;
}

void tn__world_plan(struct tn__world *world, struct tn__world_plan *plan, tn_time at,
                    tn__happening *happen, void *context, uint64_t word)
{
    at = at < world->now ? world->now : at;
    uint64_t number = at == TN_TIME_NEVER ? 0 : ++world->numbers;
    if (plan != NULL) {
        *plan = (struct tn__world_plan){.at = at, .number = number};
    }
    if (number != 0) {
        push(world, (struct tn__world_entry){at, number, plan, happen, context, word, false});
    }
}

void tn__world_wake(struct tn__world *world, tn_time at, tn__happening *happen, void *context,
                    uint64_t word)
{
    tn__world_plan(world, NULL, at, happen, context, word);
}

void tn__world_wake_uncounted(struct tn__world *world, tn_time at, tn__happening *happen,
                              void *context, uint64_t word)
{
    tn_assert(at >= world->now);
    push(world, (struct tn__world_entry){at, ++world->numbers, NULL, happen, context, word, true});
}

bool tn__world_step(struct tn__world *world, tn_time until)
{
    while (world->entries_count > 0 && world->entries[0].at <= until) {
        struct tn__world_entry entry = pop(world);
        tn_assert(entry.at >= world->now);
        world->now = entry.at;
        if (entry.plan == NULL || entry.plan->number == entry.number) {
            if (entry.plan != NULL) {
                *entry.plan = (struct tn__world_plan){0};
            }
            entry.happen(entry.context, entry.word);
            world->events += entry.is_uncounted ? 0 : 1;
            return true;
        }
    }
    world->now = until > world->now ? until : world->now;
    return false;
}

void tn__world_run(struct tn__world *world, tn_time until)
{
    while (tn__world_step(world, until)) {
    }
}

/* ---- Clocks ----------------------------------------------------------------------------------
 *
 * Piecewise linear in real time, in exact integers, so that a rate at its bound is the bound and
 * nothing else. */

/* Without the granularity. elapsed * rate / 10^6 is rounded down, without a wide division. */
static tn_time raw(const struct tn__world_clock *clock, tn_time real)
{
    tn_assert(real >= clock->since);
    tn_time elapsed = real - clock->since;
    return clock->base + elapsed / MILLION * clock->rate_ppm +
           elapsed % MILLION * clock->rate_ppm / MILLION;
}

static tn_time read_at(const struct tn__world_clock *clock, tn_time real)
{
    tn_time local = raw(clock, real);
    local = local > clock->lag ? local - clock->lag : 0;
    return clock->granularity <= 1 ? local : local - local % clock->granularity;
}

tn_time tn__world_local(const struct tn__world *world, uint32_t process)
{
    return read_at(&world->processes[process].clock, world->now);
}

tn_time tn__world_real(const struct tn__world *world, uint32_t process, tn_time local)
{
    const struct tn__world_clock *clock = &world->processes[process].clock;
    if (read_at(clock, world->now) >= local) {
        return world->now;
    }
    if (clock->rate_ppm == 0 || local >= TN_TIME_NEVER / 2 + TN_TIME_NEVER / 4) {
        return TN_TIME_NEVER;
    }
    if (clock->granularity > 1) {
        local += clock->granularity - 1;
        local -= local % clock->granularity;
    }
    tn_time ahead = local + clock->lag - clock->base;
    /* The least e with floor(e * rate / 10^6) >= ahead. */
    tn_time whole = ahead / clock->rate_ppm;
    tn_time rest = ahead % clock->rate_ppm;
    if (whole > (UINT64_MAX - clock->since) / MILLION - 1) {
        return TN_TIME_NEVER;
    }
    tn_time real =
        clock->since + whole * MILLION + (rest * MILLION + clock->rate_ppm - 1) / clock->rate_ppm;
    tn_assert(read_at(clock, real) >= local);
    return real > world->now ? real : world->now;
}

/* Let the clock go on from what it shows (the part below the granularity included). */
static struct tn__world_process *rebase(struct tn__world *world, uint32_t index)
{
    struct tn__world_process *process = &world->processes[index];
    process->clock.base = raw(&process->clock, world->now);
    process->clock.since = world->now;
    process->timer_due = 0; /* all timers are planned again */
    return process;
}

/* A timer planned by the old clock must not stand in the new one's way. */
static void replan(struct tn__world_process *process)
{
    if (tn__world_runs(process->world, process->index)) {
        tn__sim_plan(process, TN_JOB_TIMER,
                     tn__world_real(process->world, process->index, tn__sim_deadline(process)));
    }
}

void tn__world_set_rate(struct tn__world *world, uint32_t index, uint32_t rate_ppm,
                        tn_time granularity)
{
    struct tn__world_process *process = rebase(world, index);
    tn_assert(granularity >= process->clock.granularity); /* else it could step back */
    process->clock.rate_ppm = rate_ppm;
    process->clock.granularity = granularity;
    replan(process);
}

void tn__world_jump(struct tn__world *world, uint32_t index, tn_time ahead)
{
    struct tn__world_process *process = rebase(world, index);
    process->clock.base += ahead;
    replan(process);
}

void tn__world_set_clock(struct tn__world *world, uint32_t index, tn_time local)
{
    tn_assert(!tn__world_is_up(world, index));
    rebase(world, index)->clock.base = local;
}

void tn__world_set_lag(struct tn__world *world, uint32_t index, tn_time lag)
{
    world->processes[index].clock.lag = lag;
    replan(&world->processes[index]);
}

/* ---- Options --------------------------------------------------------------------------------- */

static int complete_lease(struct tn__world *world, char *why, size_t why_size)
{
    struct tn_lease_options *lease = &world->options.lease;
    const struct tn_lease_options given = *lease;
    if (lease->tables_count == 0) {
        return TN_OK;
    }
    lease->members_count = world->nodes_count;
    lease->voters = (1U << world->options.nodes_count) - 1;
    memcpy(lease->members, world->options.log.nodes, sizeof(lease->members));
    lease->restart_word = 1;
    int error = tn_lease_options_complete(lease, why, why_size);
    for (uint32_t i = 0; i < given.tables_count && world->options.unchecked != 0; i++) {
        lease->tables[i].acceptor_ns = given.tables[i].acceptor_ns; /* a canary: right or wrong */
        lease->tables[i].restart_wait_ns = given.tables[i].restart_wait_ns;
        error = TN_OK;
    }
    return error;
}

static int complete_log(struct tn__world_options *options, char *why, size_t why_size)
{
    tn_assert(options->groups_count <= TN_WORLD_GROUPS_MAX);
    tn_assert(options->nodes_count + options->standby_count <= TN_WORLD_NODES_MAX);
    tn_assert(options->standby_count == 0 || options->changes != 0);
    tn_assert(options->changes == 0 || (options->learners == 0 && options->log.voters == 0));
    tn_assert(options->learners < options->nodes_count && options->lease.diskless == 0);
    tn_member_set all = (1U << options->nodes_count) - 1;
    options->log.nodes_count = options->nodes_count;
    if (options->log.voters == 0) {
        options->log.voters = (1U << (options->nodes_count - options->learners)) - 1;
        options->log.learners = all & ~options->log.voters;
    }
    options->log.restart_word = 1;
    options->apply_run = options->apply_run != 0 ? options->apply_run : 64;
    options->once_max = options->once_max != 0 ? options->once_max : TN_ONCE_CLIENTS_MAX;
    options->once_bytes_max =
        options->once_bytes_max != 0 ? options->once_bytes_max : TN_ONCE_BYTES_MAX;
    options->block_bytes = options->block_bytes != 0 ? options->block_bytes : 512;
    options->segment_bytes = options->segment_bytes != 0 ? options->segment_bytes : 65536;
    options->log.drift_ppm = options->lease.drift_ppm; /* 0: the default, of both */
    return tn_log_options_complete(&options->log, why, why_size);
}

static int complete_options(struct tn__world *world, char *why, size_t why_size)
{
    struct tn__world_options *options = &world->options;
    world->nodes_count = options->nodes_count + options->standby_count;
    if (options->nodes_count < 1 || world->nodes_count > TN_MEMBERS_MAX) {
        return TN_ERROR_INVALID;
    }
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        options->log.nodes[i] = (tn_node_id)(i + 1);
    }
    options->frame_bytes = options->frame_bytes != 0 ? options->frame_bytes : 16384;
    int error = options->groups_count > 0 ? complete_log(options, why, why_size) : TN_OK;
    return error != TN_OK ? error : complete_lease(world, why, why_size);
}

/* ---- Life ------------------------------------------------------------------------------------ */

/* Of one process; its blocks are counted. */
static void *allocate_payload(void *context, void *block, size_t bytes)
{
    struct tn__world_process *process = context;
    process->blocks += block == NULL;
    process->blocks -= bytes == 0;
    return tn__sim_memory.allocate(NULL, block, bytes);
}

static void init_process(struct tn__world *world, uint32_t index)
{
    struct tn__world_process *process = &world->processes[index];
    process->world = world;
    process->index = index;
    process->member = index < world->nodes_count ? index : 0; /* the last one is for copies */
    process->memory = (struct tn__memory){.context = process, .allocate = allocate_payload};
    process->data.is_new = true;
    process->roster = world->hello.members;
    if (world->options.changes == 0 || process->member < world->options.nodes_count) {
        process->id = (tn_node_id)(process->member + 1);
    }
    if (world->options.lease.diskless == 0) {
        process->data.disk = tn__sim_disk_new(tn__random_next(&world->random));
    }
    process->clock =
        (struct tn__world_clock){.since = world->now, .base = world->now, .rate_ppm = 1000000};
    if (world->options.groups_count > 0) {
        process->clock.base = tn__random_below(&world->random, 3600 * TN_SECOND);
    }
    for (uint32_t g = 0; g < TN_WORLD_GROUPS_MAX; g++) {
        process->groups[g].process = process;
        process->groups[g].index = process->groups[g].key = world->keys[g] = g;
        tn__block_list_init(&process->groups[g].held);
    }
}

struct tn__world *tn__world_new(const struct tn__world_options *options, char *why, size_t why_size)
{
    struct tn__world *world = tn__world_zeroed(sizeof(*world));
    world->options = *options;
    if (complete_options(world, why, why_size) != TN_OK) {
        free(world);
        return NULL;
    }
    world->now = BEGIN_NS;
    world->random = options->seed;
    tn__arena_init(&world->parcels, &tn__sim_memory, SIZE_MAX);
    tn__sim_greetings_init(world);
    for (uint32_t i = 0; i <= world->nodes_count; i++) {
        init_process(world, i);
    }
    return world;
}

void tn__world_free(struct tn__world *world)
{
    if (world == NULL) {
        return;
    }
    world->observers_count = 0;
    for (uint32_t i = 0; i <= world->nodes_count; i++) {
        tn__world_crash(world, i, TN_SIM_DISK_LOSE_ALL, 0);
        tn__sim_disk_free(world->processes[i].data.disk);
    }
    for (uint32_t i = 0; i < TN_WORLD_FRAMES_MAX && world->frames[i] != NULL; i++) {
        free(world->frames[i]->bytes);
        free(world->frames[i]);
    }
    tn__arena_clear(&world->parcels);
    free(world->entries);
    free(world);
}
