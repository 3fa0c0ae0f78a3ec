/* How often one proposal crosses the border between the replica and the runtime, and how often it
 * reads the clock: crossings_bench PROPOSALS. The leader of three members proposes one value after
 * the other. Calls of the world's functions (node/replica/replica.h) and of tn__clock_*() are
 * counted on all members meanwhile: the linker puts counting functions in their places.
 *
 * Prints one JSON object a member: its role, and counts for one proposal. What leases and timers
 * cost meanwhile is in them. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <tenure/group.h>

#include "cluster.h"
#include "node/replica/replica.h"

enum count { SEND, WRITE, WAKE, READ, NOTIFY, CLOCK, COUNTS };
static const char *const names[COUNTS] = {"send", "write", "wake", "read", "notify", "clock"};

struct page {
    _Atomic uint64_t counts[CLUSTER_MEMBERS][COUNTS];
    _Atomic uint32_t leads; /* 1 more than the member that has proposed; 0: not yet */
    double results[CLUSTER_MEMBERS][COUNTS];
};

static struct page *page;
static uint32_t self;
static uint32_t proposals;

static void count(enum count what)
{
    atomic_fetch_add_explicit(&page->counts[self][what], 1, memory_order_relaxed);
}

/* ---- Counting -------------------------------------------------------------------------------- */

static struct tn__replica_world world; /* the node's; a process has one */

static bool count_send(void *context, uint32_t member, enum tn__channel channel,
                       struct tn__buffer *frame)
{
    count(SEND);
    return world.send(context, member, channel, frame);
}

static void count_write(void *context, const struct tn_log_record *record,
                        const struct tn_log_entry *entries)
{
    count(WRITE);
    world.write(context, record, entries);
}

static void count_wake(void *context, uint32_t group, bool is_awaited)
{
    count(WAKE);
    world.wake(context, group, is_awaited);
}

static bool count_read(void *context, uint32_t group, const struct tn_log_load *load)
{
    count(READ);
    return world.read(context, group, load);
}

static void count_notify(void *context, uint32_t group, const struct tn_log_notice *notice)
{
    count(NOTIFY);
    world.notify_log(context, group, notice);
}

struct tn__replica *__real_tn__replica_init(void *memory,
                                            const struct tn__replica_options *options);
struct tn__replica *__wrap_tn__replica_init(void *memory,
                                            const struct tn__replica_options *options);

struct tn__replica *__wrap_tn__replica_init(void *memory, const struct tn__replica_options *options)
{
    struct tn__replica_options counted = *options;
    world = options->world;
    counted.world.send = count_send;
    counted.world.write = count_write;
    counted.world.wake = count_wake;
    counted.world.read = count_read;
    counted.world.notify_log = count_notify;
    return __real_tn__replica_init(memory, &counted);
}

#define COUNT_CLOCK(name)                                                                          \
    tn_time __real_##name(void);                                                                   \
    tn_time __wrap_##name(void);                                                                   \
    tn_time __wrap_##name(void)                                                                    \
    {                                                                                              \
        count(CLOCK);                                                                              \
        return __real_##name();                                                                    \
    }

COUNT_CLOCK(tn__clock_now)
COUNT_CLOCK(tn__clock_awake)
COUNT_CLOCK(tn__clock_suspended)

/* ---- Members --------------------------------------------------------------------------------- */

static int execute(void *data, const struct tn_execution *execution)
{
    (void)data;
    (void)execution;
    return TN_EXECUTED;
}

static void propose_all(struct tn_group *group)
{
    uint64_t before[CLUSTER_MEMBERS][COUNTS];
    const struct tn_propose_options options = {.machine = 1};
    for (uint32_t i = 0; i < CLUSTER_MEMBERS * COUNTS; i++) {
        before[i / COUNTS][i % COUNTS] = page->counts[i / COUNTS][i % COUNTS];
    }
    for (uint32_t i = 0; i < proposals; i++) {
        if (tn_group_propose_wait(group, "value", 5, &options, NULL, 0, NULL) != TN_OK) {
            fprintf(stderr, "crossings_bench: a proposal was not executed\n");
            _exit(1);
        }
    }
    for (uint32_t i = 0; i < CLUSTER_MEMBERS * COUNTS; i++) {
        uint64_t more = page->counts[i / COUNTS][i % COUNTS] - before[i / COUNTS][i % COUNTS];
        page->results[i / COUNTS][i % COUNTS] = (double)more / proposals;
    }
    atomic_store(&page->leads, self + 1);
}

static void run(struct cluster *cluster, uint32_t member, bool first)
{
    self = member;
    struct tn_node *node = cluster_open_node(cluster, member, first, NULL, NULL);
    const struct tn_state_machine machine = {.id = 1, .execute = execute};
    const struct tn_group_options options = {.machines = &machine, .machines_count = 1};
    struct tn_group *group;
    char why[TN_WHY_BYTES_MAX + 1];
    if (tn_group_open(node, &options, &group, why, sizeof(why)) != TN_OK) {
        fprintf(stderr, "crossings_bench: %s\n", why);
        _exit(1);
    }
    for (;;) {
        struct tn_group_status status;
        cluster_sleep_ms(1000); /* the other members connect and learn the leader */
        if (tn_group_status(group, &status) == TN_OK && status.log.ready != 0 &&
            atomic_load(&page->leads) == 0) {
            propose_all(group);
        }
    }
}

int main(int count_arguments, char **arguments)
{
    static const struct tn_lease_table_options table = {.proposer_ns = 3 * TN_SECOND};
    struct cluster cluster;
    proposals = count_arguments > 1 ? (uint32_t)strtoul(arguments[1], NULL, 10) : 1000;
    page = mmap(NULL, sizeof(*page), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED || proposals == 0) {
        fprintf(stderr, "usage: crossings_bench [PROPOSALS]\n");
        return 2;
    }
    cluster_make(&cluster, &table, run);
    cluster_start_all(&cluster);
    for (uint32_t i = 0; i < 600 && atomic_load(&page->leads) == 0; i++) {
        cluster_sleep_ms(100);
    }
    uint32_t leader = atomic_load(&page->leads);
    for (uint32_t i = 0; i < CLUSTER_MEMBERS && leader != 0; i++) {
        double crossings = 0;
        printf("{\"member\": %u, \"leads\": %s", i, i + 1 == leader ? "true" : "false");
        for (uint32_t k = 0; k < COUNTS; k++) {
            crossings += k != CLOCK ? page->results[i][k] : 0;
            printf(", \"%s\": %.2f", names[k], page->results[i][k]);
        }
        printf(", \"crossings\": %.2f}\n", crossings);
    }
    cluster_end(&cluster);
    return leader != 0 ? 0 : 1;
}
