/* How long writes pause when the leader of a group is killed: group_failover_bench KILLS [silent].
 *
 * All three members write to one group, several values at a time. The leader is killed at a random
 * moment of its lease. Each survivor measures the longest time between two of its writes that were
 * committed. One JSON object a kill.
 *
 * Each member has a reporter (crash.h). With "silent" none has, as if the machine was lost:
 * then the lease has to run out. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/group.h>

#include "common/base/random.h"
#include "cluster.h"

#define LEASE_NS TN_SECOND
#define WRITERS 8U

struct member {
    struct tn_group *group;
    struct cluster_page *page;
    uint32_t index;
    _Atomic uint64_t last; /* when a write was committed last */
};

static int execute(void *data, const struct tn_execution *execution)
{
    (void)data;
    (void)execution;
    return TN_EXECUTED;
}

/* The page has no field for pauses; `renewals` holds the longest one since the parent has set it to
 * zero. */
static void note_pause(struct member *member, uint64_t since)
{
    _Atomic uint64_t *longest = &member->page->renewals[member->index];
    uint64_t now = cluster_now_ns();
    uint64_t pause = now - since;
    uint64_t known = atomic_load(longest);
    while (pause < now && pause > known && !atomic_compare_exchange_weak(longest, &known, pause)) {
    }
}

static void *write_on(void *argument)
{
    static const struct tn_propose_options options = {.machine = 1, .timeout_ns = 10 * TN_SECOND};
    struct member *member = argument;
    for (;;) {
        if (tn_group_propose_wait(member->group, "x", 1, &options, NULL, 0, NULL) != TN_OK) {
            continue;
        }
        note_pause(member, atomic_exchange(&member->last, cluster_now_ns()));
    }
    return NULL;
}

static void run(struct cluster *members, uint32_t index, bool first)
{
    static struct member member;
    const struct tn_state_machine machine = {.id = 1, .execute = execute};
    const struct tn_group_options options = {.machines = &machine, .machines_count = 1};
    char why[256] = "";
    member.page = members->page;
    member.index = index;
    struct tn_node *node = cluster_open_node(members, index, first, NULL, NULL);
    if (tn_group_open(node, &options, &member.group, why, sizeof(why)) != TN_OK) {
        fprintf(stderr, "bench: %s\n", why);
        _Exit(1);
    }
    for (uint32_t i = 0; i < WRITERS; i++) {
        pthread_t writer;
        if (pthread_create(&writer, NULL, write_on, &member) != 0) {
            _Exit(1);
        }
    }
    for (;;) {
        atomic_store(&members->page->owned[index],
                     tn_group_is_leader(member.group, NULL, NULL) ? 1 : 0);
        note_pause(&member, atomic_load(&member.last)); /* also one that does not end */
        cluster_sleep_ms(5);
    }
}

static uint32_t find_leader(const struct cluster *cluster)
{
    for (uint32_t tries = 0; tries < 4000; tries++) {
        for (uint32_t i = 0; i < CLUSTER_MEMBERS; i++) {
            if (cluster->pids[i] != 0 && atomic_load(&cluster->page->owned[i]) != 0) {
                return i;
            }
        }
        cluster_sleep_ms(5);
    }
    fprintf(stderr, "bench: no leader within 20 s\n");
    exit(1);
}

int main(int argc, char **argv)
{
    static struct cluster cluster;
    bool reported = argc <= 2 || strcmp(argv[2], "silent") != 0;
    uint32_t kills = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 50;
    struct tn_lease_table_options table = {.proposer_ns = LEASE_NS, .names_max = 16};
    cluster_make(&cluster, &table, run);
    cluster.reporter = reported ? TN_TENURED : NULL;
    cluster_start_all(&cluster);
    uint64_t random = cluster_now_ns();
    for (uint32_t i = 0; i < kills; i++) {
        cluster_sleep_ms(3000 + (uint32_t)tn__random_below(&random, 400)); /* all vote again (A4) */
        uint32_t leader = find_leader(&cluster);
        for (uint32_t j = 0; j < CLUSTER_MEMBERS; j++) {
            atomic_store(&cluster.page->renewals[j], 0);
        }
        atomic_store(&cluster.page->owned[leader], 0);
        cluster_kill_member(&cluster, leader);
        cluster_sleep_ms(2500);
        uint64_t pause = 0;
        for (uint32_t j = 0; j < CLUSTER_MEMBERS; j++) {
            uint64_t longest = atomic_load(&cluster.page->renewals[j]);
            pause = j != leader && longest > pause ? longest : pause;
        }
        printf("{\"pause_ms\": %.2f}\n", (double)pause / 1e6);
        fflush(stdout);
        cluster_start_member(&cluster, leader, false);
    }
    cluster_end(&cluster);
    return 0;
}
