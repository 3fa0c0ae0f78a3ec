/* A campaign: seeds through a simulator, on as many threads as asked.
 *
 * A run of one seed prints what the seed means, what happened and the hash over all of it. A
 * campaign of many prints one line for each fault: in how many seeds it happened; a fault that was
 * on and never happened in a long campaign fails it, because then nothing was shown about it. So
 * does a rare state that was reached too seldom (sim/simulation/coverage.h). The first violation is
 * shrunk: faults are left off for as long as some violation stays. A terminal gets only the
 * failures and a summary, unless --verbose is given. */
#define _POSIX_C_SOURCE 200809L

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/numbers.h"
#include "cmd/sim/simulate_run.h"

/* From so many seeds on, a fault that never happened is a failure of the campaign. */
#define CAMPAIGN_SEEDS_MIN 500U

const char *const tn__run_workloads[] = {
    [TN_WORKLOAD_NODE] = "node",       [TN_WORKLOAD_LEASE] = "lease",
    [TN_WORKLOAD_LOG] = "log",         [TN_WORKLOAD_STORE] = "store",
    [TN_WORKLOAD_MEMBERS] = "members", [TN_WORKLOAD_RECOVERY] = "recovery",
    [TN_WORKLOAD_JOBS] = "jobs",       [TN_WORKLOAD_CALM] = "calm",
    [TN_WORKLOAD_DAY] = "day",         [TN_WORKLOAD_WRITES] = "writes",
    [TN_WORKLOAD_REGISTRY] = "registry",
    [TN_WORKLOAD_REPAIRS] = "repairs",
};

/* The other totals, as text and as JSON. */
#define COUNTS (TN_RUN_ANSWERS + 1U)
static const char *const count_names[COUNTS][2] = {{"tenures", "tenures"},
                                                   {"locks of clients", "locks"},
                                                   {"slots", "committed"},
                                                   {"calls", "operations"},
                                                   {"answered", "answered"}};

static const struct {
    const char *name;
    const char *rule;
    const char *reason;
} allowances[TN_ALLOWANCES_COUNT] = {
#define ALLOWANCE_ROW(name, rule, reason) {#name, rule, reason},
    TN_ALLOWANCE_TABLE(ALLOWANCE_ROW)
#undef ALLOWANCE_ROW
};

/* ---- When an assertion or a crash ends the process ------------------------------------------- */

static _Thread_local uint64_t running_seed;

static void on_abort(int signal_number)
{
    char line[64] = "the seed that ran: ";
    size_t length = strlen(line);
    char digits[24];
    size_t count = 0;
    uint64_t seed = running_seed;
    do {
        digits[count++] = (char)('0' + seed % 10);
        seed /= 10;
    } while (seed != 0);
    while (count > 0) {
        line[length++] = digits[--count];
    }
    line[length++] = '\n';
    ssize_t written = write(STDERR_FILENO, line, length);
    (void)written;
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

/* ---- When the user ends the campaign --------------------------------------------------------- */

/* The seeds under way run to their end, and the totals are printed. */
static volatile sig_atomic_t is_ended;

static void on_end(int signal_number)
{
    is_ended = 1;
    signal(signal_number, SIG_DFL);
}

/* ---- Seeds ----------------------------------------------------------------------------------- */

static void print_violations(uint64_t seed, const struct tn__simulation_result *result)
{
    for (uint32_t i = 0; i < result->violations.count && i < TN_VIOLATIONS_MAX; i++) {
        const struct tn__violation *violation = &result->violations.list[i];
        printf("seed %" PRIu64 ": %s broken at %.9f s by %d: %s\n", seed, violation->rule,
               (double)violation->real / 1e9, (int)violation->process, violation->text);
    }
    fflush(stdout);
}

static void add_result(struct tn__run_totals *totals, uint64_t seed,
                       const struct tn__simulation_result *result)
{
    const uint64_t counts[TN_RUN_COUNTS] = {
        result->tenures,           result->counts.locks,          result->committed,
        result->counts.calls,      result->counts.answers,        result->counts.stops,
        result->counts.hand_overs, result->counts.member_changes, result->counts.overloads};
    pthread_mutex_lock(&totals->lock);
    totals->seeds++;
    totals->events += result->events;
    totals->events_under_faults += result->events_under_faults;
    totals->simulated_seconds += (double)result->simulated_ns / 1e9;
    totals->hash[0] ^= result->hash[0] * (2 * seed + 1);
    totals->hash[1] ^= result->hash[1] * (2 * seed + 1);
    for (uint32_t i = 0; i < TN_RUN_COUNTS; i++) {
        totals->counts[i] += counts[i];
    }
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        totals->on[i] += (result->faults_on >> i & 1U) != 0;
        totals->hit_seeds[i] += result->counts.hits[i] != 0;
        totals->hits[i] += result->counts.hits[i];
    }
    for (uint32_t i = 0; i < TN_ALLOWANCES_COUNT; i++) {
        totals->allowed_seeds[i] += result->counts.allowances[i] != 0;
        totals->allowed[i] += result->counts.allowances[i];
    }
    for (uint32_t i = 0; i < TN_OUTAGES_COUNT; i++) {
        totals->jobs.outages[i] += result->jobs.outages[i];
    }
    totals->jobs.outages_balanced += result->jobs.outages_balanced;
    totals->jobs.outages_witnessed += result->jobs.outages_witnessed;
    for (uint32_t i = 0; i < TN_SITUATIONS_COUNT; i++) {
        totals->writes.of[i] += result->writes.of[i];
    }
    tn__verdicts_add(&totals->verdicts, seed, &result->violations);
    tn__coverage_add(&totals->coverage, result);
    if (result->violations.count != 0) {
        totals->violations += result->violations.count;
        if (totals->failed_count < TN_RUN_FAILED_SEEDS_MAX) {
            totals->failed[totals->failed_count++] = seed;
        }
        print_violations(seed, result);
    }
    pthread_mutex_unlock(&totals->lock);
}

static void *run_seeds(void *context)
{
    struct tn__run_totals *totals = context;
    const struct tn__run_campaign *campaign = totals->campaign;
    for (;;) {
        uint64_t offset = atomic_fetch_add(&totals->next, 1);
        if (offset >= campaign->seeds || is_ended) {
            break;
        }
        struct tn__simulation_request request = campaign->request;
        struct tn__simulation_result result;
        request.swarm.seed += offset;
        running_seed = request.swarm.seed;
        tn__simulation_run(&request, &result);
        add_result(totals, request.swarm.seed, &result);
    }
    return NULL;
}

static bool run_all(struct tn__run_totals *totals)
{
    pthread_t threads[TN_RUN_THREADS_MAX];
    uint32_t wanted = totals->campaign->threads;
    uint32_t started = 0;
    while (started < wanted && pthread_create(&threads[started], NULL, run_seeds, totals) == 0) {
        started++;
    }
    if (started == 0) {
        fprintf(stderr, "tenure-sim: no thread could be started: raise the limit of processes\n");
    } else if (started < wanted) {
        fprintf(stderr, "tenure-sim: only %u of %u threads could be started\n", started, wanted);
    }
    for (uint32_t i = 0; i < started; i++) {
        pthread_join(threads[i], NULL);
    }
    return started > 0;
}

/* ---- What is printed ------------------------------------------------------------------------- */

static void print_meaning(const struct tn__swarm_request *request)
{
    struct tn__swarm swarm;
    char bytes[4096];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__swarm_draw(request, &swarm);
    tn__swarm_print(&swarm, &text);
    printf("seed %" PRIu64 "\n%s", request->seed, bytes);
}

static void print_faults(const struct tn__run_totals *totals)
{
    printf("%-18s %-4s %8s %8s %12s\n", "fault", "list", "on", "hit in", "times");
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        printf("%-18s %-4s %8" PRIu64 " %8" PRIu64 " %12" PRIu64 "  %s\n", tn__fault_words[i].name,
               tn__fault_words[i].id, totals->on[i], totals->hit_seeds[i], totals->hits[i],
               tn__fault_words[i].text);
    }
}

static void print_states(const struct tn__coverage *coverage)
{
    printf("%8s %8s %12s %12s %8s  %s\n", "seeds", "reached", "under faults", "times", "floor",
           "rare state");
    for (uint32_t i = 0; i < tn__coverage_rows_count(); i++) {
        const struct tn__coverage_row *row = &coverage->rows[i];
        const struct tn__rare_state state = tn__coverage_state(i);
        if (row->seeds > 0) {
            printf("%8" PRIu64 " %8" PRIu64 " %12" PRIu64 " %12" PRIu64 " %6.1f %%  %s\n",
                   row->seeds, row->seeds_reached, row->seeds_under_faults, row->times_under_faults,
                   state.floor / 10.0, state.text);
        }
    }
}

static void print_allowances(const struct tn__run_totals *totals)
{
    printf("%-18s %8s %12s  %s\n", "allowance", "used in", "times", "rule: reason");
    for (uint32_t i = 0; i < TN_ALLOWANCES_COUNT; i++) {
        printf("%-18s %8" PRIu64 " %12" PRIu64 "  %s: %s\n", allowances[i].name,
               totals->allowed_seeds[i], totals->allowed[i], allowances[i].rule,
               allowances[i].reason);
    }
}

static uint32_t faults_missed(const struct tn__run_totals *totals)
{
    uint32_t missed = 0;
    for (uint32_t i = 0; totals->seeds >= CAMPAIGN_SEEDS_MIN && i < TN_FAULTS_COUNT; i++) {
        if (totals->on[i] != 0 && totals->hits[i] == 0) {
            printf("fault %s never happened: the campaign shows nothing about it\n",
                   tn__fault_words[i].name);
            missed++;
        }
    }
    return missed;
}

static uint32_t states_missed(const struct tn__run_totals *totals)
{
    uint32_t missed = 0;
    for (uint32_t i = 0; i < tn__coverage_rows_count(); i++) {
        const struct tn__coverage_row *row = &totals->coverage.rows[i];
        if (tn__coverage_is_missed(&totals->coverage, i, &totals->campaign->request)) {
            printf("too seldom, under faults in %" PRIu64 " of %" PRIu64 " seeds: %s\n",
                   row->seeds_under_faults, row->seeds, tn__coverage_state(i).text);
            missed++;
        }
    }
    return missed;
}

static void print_set(tn__fault_set set, const char *first, const char *next)
{
    const char *separator = first;
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        if ((set >> i & 1U) != 0) {
            printf("%s%s", separator, tn__fault_words[i].name);
            separator = next;
        }
    }
    printf("\n");
}

/* The command that runs one seed again. */
static void print_command(const struct tn__run_campaign *campaign, uint64_t seed,
                          tn__fault_set without)
{
    const struct tn__simulation_request *request = &campaign->request;
    printf("again: tenure-sim run");
    if (request->swarm.workload != TN_WORKLOAD_NODE) {
        printf(" --workload %s", tn__run_workloads[request->swarm.workload]);
    }
    printf(" --seed %" PRIu64, seed);
    if (request->swarm.is_slow) {
        printf(" --slow");
    }
    if (request->swarm.nodes != 0) {
        printf(" --nodes %u", request->swarm.nodes);
    }
    if (campaign->events_given) {
        printf(" --events %" PRIu64, request->events_max);
    }
    if (request->span_ns != 0) {
        printf(" --seconds %llu", (unsigned long long)(request->span_ns / TN_SECOND));
    }
    print_set(without, " --without ", ",");
}

static void shrink_first_failure(const struct tn__run_totals *totals)
{
    const struct tn__run_campaign *campaign = totals->campaign;
    struct tn__simulation_request request = campaign->request;
    request.swarm.seed = running_seed = totals->failed[0];
    tn__fault_set without = tn__simulation_shrink(&request);
    struct tn__swarm swarm;
    request.swarm.without = without;
    tn__swarm_draw(&request.swarm, &swarm);
    printf("seed %" PRIu64 " needs:", request.swarm.seed);
    print_set(swarm.faults.faults, " ", " ");
    print_command(campaign, request.swarm.seed, without & ~campaign->request.swarm.without);
}

static void explain_failure(const struct tn__run_totals *totals)
{
    const struct tn__run_campaign *campaign = totals->campaign;
    if (!tn__workload_is_calm(campaign->request.swarm.workload)) { /* which has no fault to omit */
        shrink_first_failure(totals);
    }
    for (uint32_t i = 0; i < totals->failed_count; i++) {
        print_command(campaign, totals->failed[i], campaign->request.swarm.without);
    }
}

static void print_json(const struct tn__run_totals *totals)
{
    printf("{\"hash\":\"%016" PRIx64 "%016" PRIx64 "\",\"seeds\":%" PRIu64 ",\"events\":%" PRIu64
           ",\"violations\":%" PRIu64,
           totals->hash[0], totals->hash[1], totals->seeds, totals->events, totals->violations);
    for (uint32_t i = 0; i < COUNTS; i++) {
        printf(",\"%s\":%" PRIu64, count_names[i][1], totals->counts[i]);
    }
    printf(",\"simulated_seconds\":%.3f,\"faults\":{", totals->simulated_seconds);
    for (uint32_t i = 0; i < TN_FAULTS_COUNT; i++) {
        printf("%s\"%s\":%" PRIu64, i == 0 ? "" : ",", tn__fault_words[i].name, totals->hits[i]);
    }
    printf("},\"allowances\":{");
    for (uint32_t i = 0; i < TN_ALLOWANCES_COUNT; i++) {
        printf("%s\"%s\":%" PRIu64, i == 0 ? "" : ",", allowances[i].name, totals->allowed[i]);
    }
    printf("},\"failed_seeds\":[");
    for (uint32_t i = 0; i < totals->failed_count; i++) {
        printf("%s%" PRIu64, i == 0 ? "" : ",", totals->failed[i]);
    }
    printf("]}\n");
}

static void print_outages(const struct tn__jobs_counts *jobs)
{
    printf("job.keeps has judged %" PRIu64 " crashes, %" PRIu64 " restarts, %" PRIu64
           " freezes and %" PRIu64 " partitions; %" PRIu64 " with one address, %" PRIu64
           " with a witness in the majority\n",
           jobs->outages[TN_OUTAGE_CRASH], jobs->outages[TN_OUTAGE_RESTART],
           jobs->outages[TN_OUTAGE_FREEZE], jobs->outages[TN_OUTAGE_PARTITION],
           jobs->outages_balanced, jobs->outages_witnessed);
}

static void print_situations(const struct tn__write_counts *writes)
{
    printf("%12s  %s\n", "times", "situation of once-only writes");
    for (uint32_t i = 0; i < TN_SITUATIONS_COUNT; i++) {
        printf("%12" PRIu64 "  %s\n", writes->of[i], tn__write_situations[i]);
    }
}

static void print_totals(const struct tn__run_totals *totals, double took)
{
    if (totals->campaign->request.swarm.workload == TN_WORKLOAD_WRITES) {
        print_situations(&totals->writes);
    }
    if (totals->campaign->request.swarm.workload == TN_WORKLOAD_JOBS) {
        print_outages(&totals->jobs);
    }
    printf("hash %016" PRIx64 "%016" PRIx64 "\n", totals->hash[0], totals->hash[1]);
    printf("%" PRIu64 " seeds, %" PRIu64 " events (%.0f %% under faults)", totals->seeds,
           totals->events,
           100.0 * (double)totals->events_under_faults / (double)tn__larger(totals->events, 1));
    for (uint32_t i = 0; i < COUNTS; i++) {
        printf(", %" PRIu64 " %s", totals->counts[i], count_names[i][0]);
    }
    printf(", %.0f simulated seconds, %" PRIu64 " violations; %.1f s, %.0f events/s\n",
           totals->simulated_seconds, totals->violations, took, (double)totals->events / took);
}

/* ---- A campaign ------------------------------------------------------------------------------ */

static double seconds_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

int tn__run_campaign(const struct tn__run_campaign *campaign)
{
    struct tn__run_totals totals = {.campaign = campaign, .lock = PTHREAD_MUTEX_INITIALIZER};
    signal(SIGABRT, on_abort);
    signal(SIGSEGV, on_abort);
    signal(SIGINT, on_end);
    signal(SIGTERM, on_end);
    if (campaign->has_details) {
        print_meaning(&campaign->request.swarm);
    }
    double began = seconds_now();
    if (!run_all(&totals)) {
        return TN_RUN_FAILED;
    }
    double took = seconds_now() - began;
    if (campaign->has_details && !campaign->quiet) {
        print_faults(&totals);
        print_states(&totals.coverage);
        print_allowances(&totals);
    }
    uint32_t missed = faults_missed(&totals) + states_missed(&totals);
    if (campaign->has_details) {
        print_totals(&totals, took);
    }
    if (totals.violations != 0) {
        fflush(stdout); /* reducing the case takes a while */
        explain_failure(&totals);
    }
    if (campaign->has_summary) {
        tn__run_print_summary(&totals, took);
    }
    if (campaign->has_summary && missed != 0) {
        printf("coverage   TOO LOW: the runs have missed the faults or states above\n");
    }
    if (!campaign->has_details) {
        printf("--verbose shows the options of a run, and explains each fault.\n");
    }
    if (campaign->json) {
        print_json(&totals);
    }
    fflush(stdout);
    return totals.violations != 0 ? TN_RUN_VIOLATION : missed != 0 ? TN_RUN_FAILED : TN_RUN_DONE;
}
