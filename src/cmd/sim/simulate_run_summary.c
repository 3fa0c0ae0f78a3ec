/* The summary of `tenure-sim run` for a person: what ran, under which faults, and the verdicts. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cmd/sim/simulate_run.h"

#define LABEL "%-11s"
#define FAULTS_SHOWN 3U

static const char *plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

static void print_cluster(const struct tn__swarm_request *request)
{
    struct tn__swarm swarm;
    tn__swarm_draw(request, &swarm);
    const struct tn__world_options *world = &swarm.world;
    uint32_t logs = world->groups_count - world->changes; /* not the cluster log */
    printf("seed %" PRIu64 ": %u member%s with leases", request->seed, world->nodes_count,
           plural(world->nodes_count));
    if (world->store != 0) {
        printf(" and etcd's API");
    } else if (logs > 0) {
        printf(" and %u replicated log%s", logs, plural(logs));
    }
    printf("%s\n", swarm.has_jobs ? ", and jobs under locks" : "");
}

/* Those of the counts from `first` to `last` that are not 0. */
static void print_counts(const struct tn__run_totals *totals, const char *label, uint32_t first,
                         uint32_t last)
{
    static const char *const nouns[TN_RUN_COUNTS] = {
        [TN_RUN_TENURES] = "tenure",       [TN_RUN_LOCKS] = "lock",
        [TN_RUN_SLOTS] = "committed slot", [TN_RUN_CALLS] = "call",
        [TN_RUN_ANSWERS] = "answer",       [TN_RUN_STOPS] = "stop",
        [TN_RUN_HAND_OVERS] = "hand-over", [TN_RUN_CHANGES] = "member change",
        [TN_RUN_OVERLOADS] = "overload",
    };
    bool is_empty = true;
    printf(LABEL, label);
    for (uint32_t i = first; i <= last; i++) {
        uint64_t count = totals->counts[i];
        if (count != 0) {
            printf("%s%" PRIu64 " %s%s", is_empty ? "" : ", ", count, nouns[i], plural(count));
            is_empty = false;
        }
    }
    printf("%s\n", is_empty ? "none" : "");
}

/* The id of a fault begins with the letter of its family. */
static void print_family(const struct tn__run_totals *totals, const char *letters, const char *name)
{
    uint64_t hits[TN_FAULTS_COUNT];
    uint64_t total = 0;
    uint32_t kinds = 0;
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        hits[i] = strchr(letters, tn__fault_words[i].id[0]) != NULL ? totals->hits[i] : 0;
        total += hits[i];
        kinds += hits[i] != 0;
    }
    printf(LABEL "%" PRIu64 " fault%s", name, total, plural(total));
    for (uint32_t shown = 0; shown < FAULTS_SHOWN && shown < kinds; shown++) {
        uint32_t most = 0;
        for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
            most = hits[i] > hits[most] ? i : most;
        }
        printf("%s%s", shown == 0 ? ": " : ", ", tn__fault_words[most].name);
        hits[most] = 0;
    }
    if (kinds > FAULTS_SHOWN) {
        printf(" and %u more kind%s", kinds - FAULTS_SHOWN, plural(kinds - FAULTS_SHOWN));
    }
    printf("\n");
}

void tn__run_print_summary(const struct tn__run_totals *totals, double took)
{
    const struct tn__swarm_request *request = &totals->campaign->request.swarm;
    printf(LABEL, "simulated");
    if (totals->seeds == 1) {
        print_cluster(request);
    } else {
        printf("%" PRIu64 " clusters of the workload \"%s\"%s, from seed %" PRIu64 " on\n",
               totals->seeds, tn__run_workloads[request->workload],
               request->is_slow ? " in slow worlds" : "", request->seed);
    }
    printf(LABEL "%.0f simulated seconds and %" PRIu64 " events, in %.1f s\n", "time",
           totals->simulated_seconds, totals->events, took);
    print_counts(totals, "work", TN_RUN_TENURES, TN_RUN_CALLS);
    if (tn__workload_is_calm(request->workload)) {
        print_counts(totals, "operation", TN_RUN_STOPS, TN_RUN_OVERLOADS);
        printf(LABEL "none\n", "faults");
    } else {
        print_family(totals, "N", "network");
        print_family(totals, "CL", "processes");
        print_family(totals, "D", "disks");
        print_family(totals, "T", "clocks");
    }
    char bytes[256];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__verdicts_print(&totals->verdicts, &text);
    printf("%s", bytes);
}
