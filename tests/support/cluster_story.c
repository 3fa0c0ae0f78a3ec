/* A cluster of whole nodes whose members come and go, for tests: see cluster_story.h. */
#include "support/cluster_story.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

/* Without a judge: it knows no recovery. */
void story_begin_unjudged(struct story *story, uint32_t founders, uint32_t unopened)
{
    char why[256] = "";
    const struct tn__world_options options = {
        .seed = founders,
        .nodes_count = founders,
        .standby_count = STORY_PLACES - founders,
        .groups_count = 2,
        .modes = {TN_LOG_MODE_LEASED, TN_LOG_MODE_FREE},
        .changes = 1,
        .unopened = unopened,
        .log = {.window_slots = 8},
        .lease = {.tables_count = 1, .tables = {{.proposer_ns = TN_SECOND, .names_max = 16}}},
    };
    *story = (struct story){.world = tn__world_new(&options, why, sizeof(why))};
    assert_non_null(story->world);
}

void story_start(struct story *story, uint32_t founders)
{
    for (uint32_t i = 0; i < founders; i++) {
        assert_int_equal(tn__world_start(story->world, i), TN_OK);
    }
    tn__world_keep_connections(story->world);
}

void story_begin(struct story *story, uint32_t founders)
{
    story_begin_unjudged(story, founders, 0);
    story->judge = tn__log_judge_new(story->world);
    story_start(story, founders);
}

/* C3: members that have committed the same slots have the same values in them. */
static void check_logs(const struct story *story)
{
    struct tn_log_status first = {0};
    for (uint32_t i = 0; i < STORY_PLACES; i++) {
        struct tn_log_status status;
        if (!tn__world_is_up(story->world, i) || story->world->processes[i].groups[0].log == NULL) {
            continue;
        }
        tn_log_status(story->world->processes[i].groups[0].log, TN_TIME_NEVER,
                      &status); /* any clock */
        first = first.committed == 0 ? status : first;
        assert_int_not_equal(status.state, TN_LOG_STATE_STOPPED);
        if (status.committed == first.committed) {
            assert_int_equal(status.checksum, first.checksum);
        }
    }
}

void story_end(struct story *story)
{
    check_logs(story);
    const struct tn__violations *violations = &story->world->violations;
    for (uint32_t i = 0; i < violations->count && i < TN_VIOLATIONS_MAX; i++) {
        print_message("# %s: %s\n", violations->list[i].rule, violations->list[i].text);
    }
    assert_int_equal(violations->count, 0);
    tn__world_check(story->world);
    tn__world_free(story->world);
    tn__log_judge_free(story->judge);
}

void story_pass(struct story *story, tn_time span)
{
    for (tn_time done = 0; done < span; done += STORY_STEP_NS) {
        tn__world_run(story->world, story->world->now + STORY_STEP_NS);
        tn__world_keep_connections(story->world);
        for (uint32_t i = 0; i < STORY_PLACES;
             i++) { /* the program ends when its member has left */
            if (tn__world_is_up(story->world, i) && !tn__world_is_member(story->world, i)) {
                tn__world_crash(story->world, i, TN_SIM_DISK_LOSE_ALL, 0);
            }
        }
    }
}

uint32_t story_first_running(const struct story *story)
{
    uint32_t process = 0;
    while (!tn__world_is_up(story->world, process)) {
        process++;
        assert_true(process < STORY_PLACES);
    }
    return process;
}

const struct tn__roster *story_roster(const struct story *story)
{
    return tn__world_roster(story->world, story_first_running(story));
}

static uint32_t join_as(struct story *story, const char *name, bool is_witness)
{
    uint8_t disk_id[16];
    memset(disk_id, ++story->disk_id, sizeof(disk_id));
    const struct tn__newcomer newcomer = {
        .name = name, .address = name, .disk_id = disk_id, .is_witness = is_witness};
    uint32_t place = STORY_PLACES;
    int error = TN_ERROR_BUSY;
    for (tn_time waited = 0; waited < STORY_PATIENCE_NS && error != TN_OK;
         waited += STORY_STEP_NS) {
        error = tn__world_admit(story->world, story_first_running(story), &newcomer, &place);
        if (error != TN_OK) {
            story_pass(story, STORY_STEP_NS);
        }
    }
    assert_int_equal(error, TN_OK);
    assert_int_equal(tn__world_start(story->world, place), TN_OK);
    return place;
}

uint32_t story_join(struct story *story, const char *name)
{
    return join_as(story, name, false);
}

uint32_t story_join_witness(struct story *story, const char *name)
{
    return join_as(story, name, true);
}

void story_leave(struct story *story, const char *name)
{
    int error = TN_ERROR_BUSY;
    for (tn_time waited = 0; waited < STORY_PATIENCE_NS && error != TN_OK;
         waited += STORY_STEP_NS) {
        error = tn__world_remove(story->world, story_first_running(story), name);
        story_pass(story, STORY_STEP_NS);
    }
    assert_int_equal(error, TN_OK);
}

/* Every member is up, votes, and knows all of it. */
bool story_is_settled(const struct story *story, uint32_t count)
{
    const struct tn__roster *newest = story_roster(story);
    uint32_t members = (uint32_t)__builtin_popcount(tn__roster_members(newest));
    bool settled =
        members == count && newest->leaving == 0 && newest->voters == tn__roster_members(newest);
    for (uint32_t i = 0; i < STORY_PLACES; i++) {
        bool is_member = (tn__roster_members(newest) >> i & 1U) != 0;
        struct tn_lease_status lease = {0};
        settled = settled && is_member == tn__world_is_up(story->world, i) &&
                  (!is_member || tn__world_roster(story->world, i)->version == newest->version);
        if (settled && is_member) {
            tn_lease_status(story->world->processes[i].lease, 0, &lease);
            settled = lease.configuration == newest->voter_version;
        }
    }
    return settled;
}

void story_await_voters(struct story *story, uint32_t count)
{
    for (tn_time waited = 0; waited < STORY_PATIENCE_NS && !story_is_settled(story, count);
         waited += STORY_STEP_NS) {
        story_pass(story, STORY_STEP_NS);
    }
    assert_true(story_is_settled(story, count));
}

/* Has each member that runs executed more commands? */
static bool is_executed(const struct story *story, uint64_t before)
{
    bool is_executed = true;
    for (uint32_t i = 0; i < STORY_PLACES; i++) {
        is_executed =
            is_executed && (!tn__world_is_up(story->world, i) ||
                            story->world->processes[i].groups[0].registers.executions > before);
    }
    return is_executed;
}

/* A write at a member is executed at all that run, wherever the leader is. */
void story_write_at(struct story *story, uint32_t process)
{
    const struct tn__log_operation operation = {.kind = TN_LOG_OPERATION_COMMAND,
                                                .command = {.kind = TN_LOG_COMMAND_ADD}};
    struct tn__log_command command = operation.command;
    const struct tn__world_proposal proposal = {.timeout_ns = STORY_PATIENCE_NS};
    command.name =
        story->judge != NULL ? tn__log_judge_called(story->judge, &operation) : ++story->writes;
    uint64_t before = story->world->processes[process].groups[0].registers.executions;
    tn__world_propose(story->world, process, 0, &command, 1, &proposal);
    for (tn_time waited = 0; !is_executed(story, before); waited += STORY_STEP_NS) {
        assert_true(waited < STORY_PATIENCE_NS);
        story_pass(story, STORY_STEP_NS);
    }
}

/* Replace the machine as soon as a member says that it may stop. */
void story_replace_at_once(struct story *story, const char *name)
{
    uint32_t place = (uint32_t)tn__roster_find_name(story_roster(story), name);
    uint32_t other = 0;
    while (other == place || !tn__world_is_up(story->world, other)) {
        other++;
        assert_true(other < STORY_PLACES);
    }
    tn_time waited = 0;
    for (; (tn__replica_may_stop(story->world->processes[other].replica) >> place & 1U) == 0;
         waited += TN_MILLISECOND) {
        assert_true(waited < STORY_PATIENCE_NS);
        tn__world_run(story->world, story->world->now + TN_MILLISECOND);
        tn__world_keep_connections(story->world);
    }
    tn__world_lose(story->world, place);
    story_join(story, name);
}
