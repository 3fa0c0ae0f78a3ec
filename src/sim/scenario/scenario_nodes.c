/* Verbs that make the nodes and let things happen to them. */
#include <stdio.h>
#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "sim/scenario/scenario_internal.h"

#define TENURE_NS (10 * TN_SECOND)
#define SKEW_NS (1000 * TN_SECOND) /* between the clocks of a `skewed` cluster */
#define SEGMENT_BYTES (8U << 20)
#define ATTEMPTS_MAX 1000U
#define ATTEMPT_NS (20 * TN_MILLISECOND)
#define LOG_TIME_HEIGHT 120U /* time matters little in a log: the drawing shows the messages */

/* ---- cluster --------------------------------------------------------------------------------- */

static uint8_t read_observe(struct tn__story *story)
{
    const char *who = tn__story_value(story, "observe", "online");
    if (strcmp(who, "owner") == 0) {
        return TN_OBSERVE_OWNER;
    }
    if (strcmp(who, "returning") == 0) {
        return TN_OBSERVE_RETURNING;
    }
    if (strcmp(who, "online") != 0) {
        REFUSE("observe=%s is not owner, online or returning", who);
    }
    return TN_OBSERVE_ONLINE;
}

/* Without a word about it nothing is repeated, and nodes are quiet while nothing happens: stories
 * are about messages that arrive or do not, and a repetition would blur which. */
static struct tn_lease_options read_lease(struct tn__story *story)
{
    tn_time lease = tn__story_span(story, "lease", 2 * TN_SECOND);
    return (struct tn_lease_options){
        .tables_count = 1,
        .diskless = tn__story_has(story, "diskless"),
        .tables = {{.proposer_ns = lease,
                    .acceptor_ns = tn__story_span(story, "acceptor", 0),
                    .restart_wait_ns = tn__story_span(story, "restart_wait", 0),
                    .renew_ns = tn__story_span(story, "renew", lease / 3),
                    .resend_ns = tn__story_span(story, "resend", lease - 1),
                    .back_off_ns = tn__story_span(story, "back-off", 0),
                    .observe = read_observe(story),
                    .names_max = 64}}};
}

static struct tn_log_options read_log(struct tn__story *story, const char *mode)
{
    bool is_free = strcmp(mode, "free") == 0;
    if (!is_free && strcmp(mode, "leased") != 0) {
        REFUSE("log=%s is neither leased nor free", mode);
    }
    return (struct tn_log_options){
        .mode = is_free ? TN_LOG_MODE_FREE : TN_LOG_MODE_LEASED,
        .voters = tn__story_nodes(story, "voters", 0),
        .learners = tn__story_nodes(story, "learners", 0),
        .window_slots = (uint32_t)tn__story_number(story, "window", TN_LOG_WINDOW_MAX, 8),
        .majority_reads = tn__story_has(story, "read-leases") ? 0 : 1,
        .heartbeat_ns = tn__story_span(story, "heartbeat", 50 * TN_MILLISECOND),
        .idle_heartbeat_ns = tn__story_span(story, "idle", 3600 * TN_SECOND),
        .resend_ns = tn__story_span(story, "resend", 3600 * TN_SECOND),
        .election_ns = tn__story_span(story, "election", TN_SECOND)};
}

static void begin_drawing(struct tn__story *story)
{
    for (uint32_t i = 0; i < story->nodes_count; i++) {
        tn__sequence_lifeline(story->sequence, PHRASE("node %u", i + 1));
    }
    if (!story->has_leases) {
        tn__sequence_scale(story->sequence, LOG_TIME_HEIGHT);
    }
}

/* Both sides of each connection get the event. */
static void connect(struct tn__story *story, uint32_t node)
{
    for (uint32_t i = 0; i < story->nodes_count; i++) {
        bool is_cut = (story->nodes[i].cut >> node & 1U) + (story->nodes[node].cut >> i & 1U) != 0;
        if (i != node && !is_cut) {
            tn__world_connect(story->world, i, node);
            tn__world_connect(story->world, node, i);
        }
    }
}

/* All nodes start, and connect, before the story begins. */
static void start_all(struct tn__story *story, bool is_skewed)
{
    story->muted = true;
    for (uint32_t i = 0; i < story->world->options.nodes_count; i++) {
        if (is_skewed) {
            tn__world_set_clock(story->world, i, (i + 1) * SKEW_NS);
        }
        int error = tn__world_start(story->world, i);
        tn_assert(error == TN_OK);
    }
    (story->has_changes ? tn__story_live : tn__story_pass)(story, story->zero - story->world->now);
    for (uint32_t i = 0; story->has_log && !story->has_changes && i < story->nodes_count; i++) {
        connect(story, i);
        tn__story_deliver_all(story);
    }
    story->muted = false;
}

/* cluster spare=1: the nodes run as a program's do, with a leased group and the cluster log. */
static void read_changes(struct tn__story *story, struct tn__world_options *options)
{
    const char *founders = tn__story_value(story, "group", "");
    options->standby_count =
        (uint32_t)tn__story_number(story, "spare", TN_WORLD_NODES_MAX - options->nodes_count, 0);
    if (strlen(founders) >= sizeof(options->founders[0])) {
        REFUSE("group=%s is too long", founders);
    }
    snprintf(options->founders[0], sizeof(options->founders[0]), "%s", founders);
    options->changes = options->moves_groups = 1;
    options->single_message = options->unchecked = 0;
    options->groups_count = 2;
    options->modes[0] = TN_LOG_MODE_LEASED;
    options->modes[1] = TN_LOG_MODE_FREE;
    options->log.window_slots = 8;
    options->lease = (struct tn_lease_options){
        .tables_count = 1, .tables = {{.proposer_ns = TN_SECOND, .names_max = 16}}};
    story->nodes_count += options->standby_count;
}

void tn__story_do_cluster(struct tn__story *story)
{
    const char *log = tn__story_value(story, "log", NULL);
    bool has_spare = tn__story_value(story, "spare", NULL) != NULL;
    bool is_skewed = tn__story_has(story, "skewed");
    uint32_t most = log != NULL || has_spare ? TN_WORLD_NODES_MAX : TN_MEMBERS_MAX;
    char why[256];
    if (story->nodes_count != 0) {
        REFUSE("there is a cluster already");
        return;
    }
    story->nodes_count = (uint32_t)tn__story_number(story, "nodes", most, 3);
    struct tn__world_options options = {.seed = 1,
                                        .nodes_count = story->nodes_count,
                                        .single_message = 1,
                                        .segment_bytes = SEGMENT_BYTES,
                                        .unchecked = tn__story_has(story, "unchecked")};
    story->has_changes = has_spare;
    story->has_log = log != NULL || story->has_changes;
    story->has_leases = log == NULL || tn__story_value(story, "lease", NULL) != NULL;
    story->name = story->has_log ? "log/0" : "lock"; /* the owner of log/0 leads */
    if (story->has_changes) {
        read_changes(story, &options);
    } else if (story->has_leases) {
        options.lease = read_lease(story);
    }
    if (log != NULL && story->has_changes) {
        REFUSE("spare= brings its own log: leave out log=");
    } else if (log != NULL) {
        options.log = read_log(story, log);
        options.modes[0] = options.log.mode;
        options.groups_count = 1;
    }
    story->world = story->wrong ? NULL : tn__world_new(&options, why, sizeof(why));
    if (story->world == NULL) {
        story->nodes_count = 0;
        if (!story->wrong) {
            PRINT("refused: %s", why);
        }
        return;
    }
    if (!story->has_changes) {
        story->world->hooks = tn__story_hooks(story);
    }
    story->judge = story->has_log ? tn__log_judge_new(story->world) : NULL;
    tn__world_observe(story->world, tn__story_see, story);
    story->lease_judge = story->has_leases ? tn__lease_judge_new(story->world) : NULL;
    story->zero = story->world->now + story->world->options.lease.tables[0].restart_wait_ns;
    begin_drawing(story);
    start_all(story, is_skewed);
    NARRATE(
        RULE("P4", "N2"), "The cluster has %u nodes, and %s needs a majority of those that vote%s",
        options.nodes_count, story->has_log ? "each value of its log" : "its lock",
        options.modes[0] == TN_LOG_MODE_FREE && log != NULL ? "; any node may lead, without a lease"
                                                            : "");
    tn__story_row(story);
}

void tn__story_do_advance(struct tn__story *story)
{
    tn_time now = story->world->now - story->zero;
    tn_time to = tn__story_span(story, "to", TN_TIME_NEVER);
    tn_time span = to == TN_TIME_NEVER ? tn__story_span(story, NULL, TN_TIME_NEVER) : to - now;
    if (to < now) {
        REFUSE("that is past");
    } else if (span == TN_TIME_NEVER) {
        REFUSE("advance by how much?");
    } else if (!story->wrong && story->has_changes) {
        tn__story_live(story, span);
        tn__story_explain_idle(story, story->world->now);
    } else if (!story->wrong) {
        tn__story_pass_in_steps(story, span);
    }
}

/* ---- Processes ------------------------------------------------------------------------------- */

void tn__story_do_crash(struct tn__story *story)
{
    tn__world_crash(story->world, story->node, TN_SIM_DISK_LOSE_ALL, 0);
    if (HERE->disk_lies) {
        tn__world_harmed(story->world, story->node);
        HERE->disk_lies = false;
    }
    for (uint32_t kind = 0; kind < TN_SEQUENCE_BARS_END; kind++) {
        tn__story_bar(story, (enum tn__sequence_bar)kind, 0, 0);
    }
    tn__story_tell(story, TN_SEQUENCE_CRASHED, "crashes");
    tn__story_bar(story, TN_SEQUENCE_DOWN, story->node, TN_TIME_NEVER);
    EXPLAIN(COMMAND, RULE("A4", "V2"), "die~, and lose~ %s",
            story->has_log ? "all that is not on the disk" : "all leases, which were in memory");
}

void tn__story_do_restart(struct tn__story *story)
{
    struct tn__sim_disk_plan plan = {.crash_at =
                                         tn__story_number(story, "crash-at", UINT64_MAX, 0)};
    bool connects = tn__story_has(story, "connect");
    if (tn__world_is_up(story->world, story->node)) {
        REFUSE("node %u is up", story->node + 1);
        return;
    }
    if (!tn__world_is_member(story->world, story->node)) {
        REFUSE("node %u is no member", story->node + 1);
        return;
    }
    if (plan.crash_at != 0) {
        tn__sim_disk_arm(story->world->processes[story->node].data.disk, &plan);
    }
    story->muted = true; /* it is told below */
    int error = tn__world_start(story->world, story->node);
    story->muted = false;
    if (error != TN_OK) {
        LOSE("does not start: %s", tn_strerror(error));
        EXPLAIN(COMMAND, RULE("A4", "V2"), "fail~ to start");
        return;
    }
    tn__story_bar(story, TN_SEQUENCE_DOWN, 0, 0);
    SAY("starts, run %u", HERE->runs_count);
    EXPLAIN(COMMAND, RULE("A4", "V2"), "start~ again, %s",
            story->has_log ? "with the promise and the values from the disk"
                           : "with no record of the leases that were granted before");
    if (story->has_changes) {
        return; /* it connects by itself */
    }
    tn__story_do_status(story);
    if (story->has_leases) {
        struct tn_lease_status status;
        tn_lease_status(story->world->processes[story->node].lease, 0, &status);
        tn__story_bar(story, TN_SEQUENCE_RESTART_WAIT, story->node, status.restart_wait_end);
    }
    if (connects) {
        tn__story_pass(story, 0);
        connect(story, story->node);
    }
}

void tn__story_do_pause(struct tn__story *story)
{
    tn__world_pause(story->world, story->node);
    SAY("is paused");
    EXPLAIN(COMMAND, RULE("T1", "N1"), "stand~ still, but all clocks go on");
    tn__story_bar(story, TN_SEQUENCE_PAUSED, story->node, TN_TIME_NEVER);
}

void tn__story_do_resume(struct tn__story *story)
{
    tn__story_bar(story, TN_SEQUENCE_PAUSED, 0, 0);
    SAY("goes on");
    EXPLAIN(COMMAND, RULE("T1", "N1"), "wake~ up, and read~ the messages that have arrived");
    tn__world_resume(story->world, story->node, true);
}

/* ---- Disks, executors and clocks ------------------------------------------------------------- */

void tn__story_do_disk(struct tn__story *story)
{
    const struct tn__world_process *process = &story->world->processes[story->node];
    HERE->disk_lies = tn__story_has(story, "lie");
    HERE->disk_waits = tn__story_has(story, "wait");
    tn_maybe(tn__story_has(story, "auto"));
    EXPLAIN(DETAIL, RULE("F1", "V2"), "get~ a disk that %s",
            HERE->disk_waits  ? "finishes no write for now"
            : HERE->disk_lies ? "only pretends to write"
                              : "writes at once");
    while (!HERE->disk_waits && (process->jobs[TN_JOB_RECORD].at == TN_TIME_NEVER ||
                                 process->jobs[TN_JOB_WRITE].at == TN_TIME_NEVER)) {
        tn__world_do(story->world, story->node,
                     process->jobs[TN_JOB_RECORD].at != 0 ? TN_JOB_RECORD : TN_JOB_WRITE,
                     &(struct tn__sim_disk_plan){0});
    }
}

void tn__story_do_executor(struct tn__story *story)
{
    HERE->executor_waits = tn__story_has(story, "wait");
    EXPLAIN(DETAIL, "N2", "%s committed values",
            HERE->executor_waits ? "stop~ executing" : "execute~");
    if (tn__story_has(story, "auto")) {
        tn__world_do(story->world, story->node, TN_JOB_APPLY, &(struct tn__sim_disk_plan){0});
    }
}

void tn__story_do_clock(struct tn__story *story)
{
    EXPLAIN(COMMAND, "T1", "read~ a clock that was set");
    tn__world_set_lag(story->world, story->node, tn__story_span(story, "lag", 0));
}

/* ---- Tenures --------------------------------------------------------------------------------- */

/* Let the node win the real lease. That takes some attempts, while those of the other candidates
 * are lost. Nothing is delivered after that. */
static void await_tenure(struct tn__story *story)
{
    uint32_t node = story->node;
    story->awaited = node + 1;
    for (uint32_t i = 0; i < ATTEMPTS_MAX && tn__story_view(story, node).owned == 0; i++) {
        tn__story_pass(story, i > 0 ? ATTEMPT_NS : 0);
        tn__story_drop_rivals(story, node);
        tn__story_deliver_all(story);
    }
    story->awaited = 0;
}

/* The story gives the lease of the log to the node (N1); `end`: it ends. */
static void give_tenure(struct tn__story *story)
{
    uint64_t token = tn__story_number(story, "token", UINT64_MAX, 0);
    bool end = tn__story_has(story, "end");
    tn_time deadline = end ? 0 : tn__world_local(story->world, story->node) + TENURE_NS;
    if (!end && token == 0) {
        REFUSE("token= is missing");
        return;
    }
    tn__story_bar(story, TN_SEQUENCE_LEASE, story->node, deadline);
    SAY("%s", end ? "is not the owner any more" : PHRASE("OWNER, token %llu", NUMBER(token)));
    EXPLAIN(COMMAND, "N1", "%s",
            end ? "lose~ the lease of the log"
                : "get~ the lease of the log, and ask~ the others what they have accepted");
    tn__world_tenure(story->world, story->node, 0, token, deadline);
}

void tn__story_do_tenure(struct tn__story *story)
{
    if (!story->has_leases) {
        give_tenure(story);
        return;
    }
    story->muted = true;
    await_tenure(story);
    story->muted = false;
    GAIN("%s", tn__story_owner(story));
    EXPLAIN(COMMAND, "N1", "win~ the lease of the log");
    tn__story_bar(story, TN_SEQUENCE_LEASE, story->node,
                  tn__story_view(story, story->node).deadline);
    for (uint32_t i = 0; i < story->world->frames_count; i++) {
        if (story->world->frames[i]->arrow == 0) {
            tn__story_tell_sent(story, story->world->frames[i]);
        }
    }
}

/* ---- What is not the point of the story ------------------------------------------------------ */

/* A tenure, and all that it leads to, in one line. */
void tn__story_do_lead(struct tn__story *story)
{
    story->muted = true;
    if (story->has_leases) {
        await_tenure(story);
    } else {
        give_tenure(story);
    }
    tn__story_pass(story, 0);
    tn__story_deliver_all(story);
    if (story->has_leases) { /* the other candidates learn the owner, and wait */
        tn__story_pass(story, 10 * ATTEMPT_NS);
        tn__story_deliver_all(story);
    }
    story->muted = false;
    struct tn_log_status status = tn__world_log_status(story->world, story->node, 0);
    if (status.ready == 0) {
        REFUSE("node %u does not lead", story->node + 1);
    } else {
        GAIN("is %s", tn__story_role(story, &status));
        EXPLAIN(COMMAND, "N1", "become~ the leader: a majority has promised ballot %s",
                BALLOT(status.ballot));
    }
}

/* A proposal that all have committed in the end, in one line. */
void tn__story_do_write(struct tn__story *story)
{
    uint64_t before = tn__world_log_status(story->world, story->node, 0).committed;
    story->muted = true;
    tn__story_do_propose(story);
    tn__story_deliver_all(story);
    tn__story_pass(story, story->world->options.log.heartbeat_ns);
    tn__story_deliver_all(story);
    story->muted = false;
    uint64_t committed = tn__world_log_status(story->world, story->node, 0).committed;
    if (committed == before) {
        REFUSE("it is not committed");
    } else {
        SAY("has committed %s", RANGE(before + 1, committed));
        EXPLAIN(COMMAND, "N3", "write~ \"%s\" into the log, and a majority stores it",
                tn__story_value(story, "value", ""));
    }
}
