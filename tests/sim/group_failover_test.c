/* The leader of a group is killed while clients of some members write, and its reporter says so
 * (A5). The clients write on at once: none waits for a heartbeat, or for an answer that cannot
 * come. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/random.h"
#include "node/replica/peers/crash.h"
#include "sim/world/world.h"

#define NODES 3U

/* A heartbeat is 50 ms. A write takes 2 ms, and a new leader needs some round trips. */
#define PAUSE_NS_MAX (20 * TN_MILLISECOND)

static struct tn__world *world;
static uint64_t random_state;
static uint64_t commands;
static tn_member_set writers;     /* members with a client */
static tn_time written_at[NODES]; /* the last write that was committed */
static tn_time longest[NODES];    /* between two of them */

static tn_time span(tn_time least, tn_time most)
{
    return least + tn__random_below(&random_state, most - least);
}

static void on_frame(void *context, struct tn__world_frame *frame)
{
    (void)context;
    tn__world_plan_frame(world, frame, world->now + span(60, 200) * TN_MICROSECOND);
}

static tn_time when(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                    struct tn__sim_disk_plan *faults)
{
    (void)context;
    (void)process;
    (void)faults;
    return job == TN_JOB_WRITE ? world->now + span(300, 1500) * TN_MICROSECOND : due;
}

static void write_on(void *context, uint64_t process)
{
    (void)context;
    const struct tn__log_command command = {.name = ++commands};
    const struct tn__world_proposal proposal = {.timeout_ns = 10 * TN_SECOND};
    if (tn__world_is_up(world, (uint32_t)process)) {
        tn__world_propose(world, (uint32_t)process, 0, &command, 1, &proposal);
    }
}

static void look_at_pause(uint32_t process, tn_time now)
{
    tn_time pause = (writers >> process & 1U) != 0 ? now - written_at[process] : 0;
    longest[process] = pause > longest[process] ? pause : longest[process];
}

static void on_ended(void *context, const struct tn__sight *sight)
{
    (void)context;
    if (sight->kind != TN_SIGHT_ENDED) {
        return;
    }
    if (sight->outcome->error == TN_OK) {
        look_at_pause(sight->process, sight->real);
        written_at[sight->process] = sight->real;
    }
    tn__world_wake(world, sight->real + 20 * TN_MICROSECOND, write_on, NULL, sight->process);
}

static void run_for(tn_time time)
{
    tn__world_run(world, world->now + time);
}

static uint32_t leader(void)
{
    for (uint32_t i = 0; i < NODES; i++) {
        struct tn_log_status status;
        tn_log_status(world->processes[i].groups[0].log, tn__world_local(world, i), &status);
        if (status.ready != 0) {
            return i;
        }
    }
    return TN_WORLD_NONE;
}

static void begin(uint64_t seed)
{
    struct tn__world_options options = {
        .seed = seed, .nodes_count = NODES, .groups_count = 1, .once_max = 30};
    options.modes[0] = TN_LOG_MODE_LEASED;
    options.lease.tables_count = 1;
    options.lease.tables[0].proposer_ns = TN_SECOND;
    char why[128];
    random_state = seed;
    world = tn__world_new(&options, why, sizeof(why));
    assert_non_null(world);
    world->hooks = (struct tn__world_hooks){.sent = on_frame, .when = when};
    tn__world_observe(world, on_ended, NULL);
    for (uint32_t i = 0; i < NODES; i++) {
        assert_int_equal(tn__world_start(world, i), TN_OK);
    }
    run_for(5 * TN_SECOND);
    writers = (tn_member_set)span(1, 1U << NODES);
    for (uint32_t i = 0; i < NODES; i++) {
        if ((writers >> i & 1U) != 0) {
            written_at[i] = world->now;
            tn__world_wake(world, world->now, write_on, NULL, i);
        }
    }
    run_for(span(50, 150) * TN_MILLISECOND);
}

/* As the reporter does it: the successor is told first that the process has ended, and last that
 * its leases are free. */
static void report(struct tn__crash *crash, uint32_t first, uint32_t second)
{
    run_for(span(300, 3000) * TN_MICROSECOND);
    assert_true(tn__world_report(world, first, crash));
    run_for(span(20, 200) * TN_MICROSECOND);
    assert_true(tn__world_report(world, second, crash));
    run_for(span(100, 300) * TN_MICROSECOND);
    crash->is_free = true;
    crash->successor = (tn_node_id)(first + 1);
    assert_true(tn__world_report(world, second, crash));
    run_for(span(100, 300) * TN_MICROSECOND);
    assert_true(tn__world_report(world, first, crash));
}

static void A5_all_members_write_on_at_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        begin(seed);
        uint32_t old = leader();
        assert_int_not_equal(old, TN_WORLD_NONE);
        struct tn__crash crash = {.member = old,
                                  .restart_word = world->processes[old].restart_word};
        uint32_t first = (old + 1 + (uint32_t)span(0, 2)) % NODES;
        uint32_t second = NODES - old - first;
        longest[first] = longest[second] = 0;
        tn__world_crash(world, old, TN_SIM_DISK_PROCESS_ONLY, 0);
        report(&crash, first, second);
        run_for(100 * TN_MILLISECOND);
        look_at_pause(first, world->now);
        look_at_pause(second, world->now);
        if (longest[first] > PAUSE_NS_MAX || longest[second] > PAUSE_NS_MAX) {
            fail_msg("seed %llu: writes paused for %llu and %llu us", (unsigned long long)seed,
                     (unsigned long long)(longest[first] / TN_MICROSECOND),
                     (unsigned long long)(longest[second] / TN_MICROSECOND));
        }
        tn__world_free(world);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(A5_all_members_write_on_at_once)};
    return cmocka_run_group_tests_name("group_failover", tests, NULL, NULL);
}
