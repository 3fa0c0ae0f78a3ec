/* tenure-sim run: what is asked for on the command line. */
#include "cmd/sim/simulate.h"

#include <string.h>
#include <unistd.h>

#include "cmd/sim/simulate_run.h"
#include "node/flags/flags.h"

/* With --seconds alone, that many events: the seconds decide. */
#define EVENTS_UNBOUNDED 1000000000U

#define DAY_NS (86400 * TN_SECOND)

static const struct tn__flag option_table[] = {
    TN_FLAG(NUMBER, "seed", "the first seed; the same seed gives the same run", .fallback = "1"),
    TN_FLAG(NUMBER, "seeds", "how many seeds, one after the other", .fallback = "1", .least = 1,
            .most = 1000000000),
    TN_FLAG(NUMBER, "seconds", "simulated seconds with faults [until --events are\ndone]",
            .least = 1, .most = 1000000000),
    TN_FLAG(NUMBER, "events", "events under faults, about [8000 to 20000]", .least = 1,
            .most = 1000000000),
    TN_FLAG(NUMBER, "nodes", "members, 1 to 15 [chosen by the seed]", .least = 1,
            .most = TN_MEMBERS_MAX),
    TN_FLAG(NUMBER, "threads", "threads, each with seeds of its own", .fallback = "1", .least = 1,
            .most = TN_RUN_THREADS_MAX),
    TN_FLAG(TEXT, "without", "faults to leave out, by name, separated by commas",
            .argument = "LIST"),
    TN_FLAG(CHOICE, "workload",
            "what is run: leases, logs, any of all,\netcd's server on a key-value store,\n"
            "members with witnesses and moving groups,\nthe recovery of such a cluster,\n"
            "jobs under tenure lock, programs under\noverload and restarts, without faults,\n"
            "a day of theirs with a write a second,\nclients that repeat writes in sessions,\n"
            "their registrations and watches,\nor the repair of single groups",
            .fallback = "node",
            .choices = "node|lease|log|store|members|recovery|jobs|calm|day|writes|registry|"
                       "repairs"),
    TN_FLAG(SWITCH, "slow",
            "only worlds with distant members, or with links\nand disks that are slow or flap"),
    TN_FLAG(SWITCH, "trace", "print all that happens; one seed, one thread"),
    TN_FLAG(SWITCH, "verbose",
            "print options, tables and totals, then the\nsummary [a terminal gets only the "
            "summary,\na pipe all but the summary]"),
    TN_FLAG(SWITCH, "quiet", "no tables of faults and allowances"),
    TN_FLAG(SWITCH, "json", "end with one JSON object"),
};

static const struct tn__flags_program program = {
    .name = "tenure-sim run",
    .summary = "simulate a cluster with the real code, under random faults",
    .environment = "TENURE_SIM_",
    .options = option_table,
    .options_count = sizeof(option_table) / sizeof(option_table[0]),
    .epilogue = "Status: 0 done, 1 failed, 2 wrong usage, 3 an invariant was broken.\n",
};

/* Names of faults, separated by commas. */
static bool parse_faults(const char *list, tn__fault_set *set)
{
    while (*list != '\0') {
        size_t length = strcspn(list, ",");
        uint32_t i = 0;
        while (i < TN_FAULTS_COUNT && (strlen(tn__fault_words[i].name) != length ||
                                       memcmp(tn__fault_words[i].name, list, length) != 0)) {
            i++;
        }
        if (i == TN_FAULTS_COUNT) {
            return false;
        }
        *set |= tn__fault_bit((enum tn__fault)i);
        list += length + (list[length] == ',');
    }
    return true;
}

static bool fill(struct tn__run_campaign *campaign, struct tn__flags *flags)
{
    struct tn__simulation_request *request = &campaign->request;
    const char *workload = tn__flag_text(flags, "workload");
    const char *without = tn__flag_text(flags, "without");
    request->swarm.seed = tn__flag_number(flags, "seed");
    request->swarm.nodes = (uint32_t)tn__flag_number(flags, "nodes");
    while (strcmp(workload, tn__run_workloads[request->swarm.workload]) != 0) {
        request->swarm.workload++; /* the flag accepts no other name */
    }
    request->swarm.is_slow = tn__flag_switch(flags, "slow");
    request->swarm.aims = true;
    request->span_ns = tn__flag_number(flags, "seconds") * TN_SECOND;
    if (request->span_ns == 0 && request->swarm.workload == TN_WORKLOAD_DAY) {
        request->span_ns = DAY_NS;
    }
    request->events_max = tn__flag_number(flags, "events");
    if (request->span_ns != 0 && request->events_max == 0) {
        request->events_max = EVENTS_UNBOUNDED;
    }
    campaign->events_given = tn__flag_given(flags, "events");
    campaign->quiet = tn__flag_switch(flags, "quiet");
    campaign->json = tn__flag_switch(flags, "json");
    bool is_terminal = isatty(STDOUT_FILENO) != 0;
    campaign->has_details = !is_terminal || tn__flag_switch(flags, "verbose");
    campaign->has_summary = is_terminal || tn__flag_switch(flags, "verbose");
    bool traces = tn__flag_switch(flags, "trace");
    request->see = traces ? tn__run_trace : NULL;
    campaign->seeds = traces ? 1 : tn__flag_number(flags, "seeds");
    campaign->threads = traces ? 1 : (uint32_t)tn__flag_number(flags, "threads");
    if (without != NULL && !parse_faults(without, &request->swarm.without)) {
        return tn__flags_refuse(
            flags, "--without: \"%.80s\" names no fault: a run with --verbose lists them", without);
    }
    if (request->swarm.workload >= TN_WORKLOAD_LOG && request->swarm.nodes > TN_WORLD_NODES_MAX) {
        return tn__flags_refuse(flags, "--nodes: at most %u with --workload %s", TN_WORLD_NODES_MAX,
                                workload);
    }
    bool is_calm = tn__workload_is_calm(request->swarm.workload);
    if (is_calm && request->swarm.nodes != 0 && request->swarm.nodes < TN_CALM_MEMBERS_MIN) {
        return tn__flags_refuse(flags,
                                "--nodes: at least %d with --workload %s, so that one may stop",
                                TN_CALM_MEMBERS_MIN, workload);
    }
    if (is_calm && request->swarm.is_slow) {
        return tn__flags_refuse(flags, "--slow adds faults: leave it out with --workload %s",
                                workload);
    }
    return true;
}

int tn__simulate_run(int argc, char **argv)
{
    struct tn__flags flags;
    struct tn__run_campaign campaign = {0};
    enum tn__flags_outcome outcome = tn__flags_read(&flags, &program, argc, argv);
    int status = TN_RUN_DONE;
    if (outcome == TN_FLAGS_WRONG || (outcome == TN_FLAGS_GO_ON && !fill(&campaign, &flags))) {
        status = tn__flags_complain(&flags);
    } else if (outcome == TN_FLAGS_GO_ON) {
        status = tn__run_campaign(&campaign);
    }
    tn__flags_free(&flags);
    return status;
}
