/* A cluster of whole nodes whose members come and go: the stories of the guides, each
 * played with the real code in simulated time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "paxos/disk/wal_codec.h"
#include "paxos/log/log_machine.h"
#include "support/cluster_story.h"

#define MS TN_MILLISECOND

/* ---- Stories --------------------------------------------------------------------------------- */

static void one_member_becomes_three_five_and_three_again(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 1);
    story_await_voters(&story, 1);
    uint32_t b = story_join(&story, "b");
    story_pass(&story, 10 * TN_SECOND);
    assert_int_equal(story_roster(&story)->voters, 1); /* G3: two voters tolerate no failure */
    story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, b);
    story_join(&story, "d");
    story_join(&story, "e");
    story_await_voters(&story, 5);
    story_leave(&story, "a");
    story_leave(&story, "b");
    story_await_voters(&story, 3);
    story_write_at(&story, story_first_running(&story));
    story_end(&story);
}

/* As an upgrade of the machines does it. No founder is left, and places are used again. */
static void every_machine_is_replaced_twice(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "a", "b", "c"};
    struct story story;
    story_begin(&story, 3);
    for (uint32_t i = 0; i < 6; i++) {
        story_await_voters(&story, 3);
        story_write_at(&story, story_first_running(&story));
        int32_t place = tn__roster_find_name(story_roster(&story), names[i]);
        assert_true(place >= 0);
        tn__world_lose(story.world, (uint32_t)place);
        story_pass(&story, TN_SECOND);
        story_join(&story, names[i]);
    }
    story_await_voters(&story, 3);
    assert_true(story_roster(&story)->last_id == 9 && story_roster(&story)->count <= STORY_PLACES);
    story_write_at(&story, story_first_running(&story));
    story_end(&story);
}

/* Then the others decide everything without it, in the logs too. */
static void G2_a_member_that_may_stop_can_be_lost(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c", "a", "b", "c"};
    struct story story;
    story_begin(&story, 3);
    for (uint32_t i = 0; i < 6; i++) {
        story_replace_at_once(&story, names[i]);
    }
    story_await_voters(&story, 3);
    story_write_at(&story, story_first_running(&story));
    story_end(&story);
}

/* With empty directories, a and b could bootstrap a second cluster from their list. */
static void G1_newcomers_get_no_majority_beside_an_old_list(void **state)
{
    (void)state;
    struct story story;
    const struct tn__newcomer e = {.name = "e", .address = "e", .disk_id = (uint8_t[16]){99}};
    uint32_t place;
    story_begin_unjudged(&story, 2, 0);
    story.world->options.listed_count = 2;
    story_start(&story, 2);
    story_join(&story, "c");
    story_join(&story, "d");
    story_await_voters(&story, 4);
    assert_int_equal(tn__world_admit(story.world, 0, &e, &place), TN_ERROR_CONFLICT);
    story_end(&story);
}

/* The quorum is lost while the proposal is on its way. It commits when the others are back. */
static void G6_an_order_that_can_still_commit_is_not_refused(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 0);
    story_start(&story, 3);
    story_await_voters(&story, 3);
    struct tn__members_order order = {
        .kind = TN_ORDER_MOVE, .member = story.world->processes[2].id, .address = "x:1"};
    struct tn__members_order later = order;
    assert_int_equal(tn__world_obey(story.world, 0, &order), TN_ERROR_BUSY);
    tn__world_crash(story.world, 1, TN_SIM_DISK_LOSE_ALL, 0);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(tn__world_obey(story.world, 0, &later), TN_ERROR_NO_QUORUM);
    assert_int_equal(tn__world_obey(story.world, 0, &order), TN_ERROR_BUSY);
    story_end(&story);
}

/* A fourth member gets its vote by itself. Stop when the first member knows that. */
static uint32_t join_until_it_votes(struct story *story)
{
    story_begin_unjudged(story, 3, 0);
    story->judge = tn__log_judge_new(story->world);
    story_start(story, 3);
    story_await_voters(story, 3);
    story_write_at(story, 0);
    uint32_t d = story_join(story, "d");
    for (uint32_t i = 0; i < 600000 && (tn__world_roster(story->world, 0)->voters >> d & 1U) == 0;
         i++) {
        tn__world_run(story->world, story->world->now + MS / 10);
        tn__world_keep_connections(story->world);
    }
    assert_int_equal(tn__replica_may_stop(story->world->processes[0].replica) & 1U, 0);
    return d;
}

static void G6_a_member_that_has_just_started_answers_no_promotion(void **state)
{
    (void)state;
    struct story story;
    uint32_t d = join_until_it_votes(&story);
    struct tn__members_order order = {.kind = TN_ORDER_PROMOTE,
                                      .member = story.world->processes[d].id};
    tn__world_crash(story.world, 1, TN_SIM_DISK_LOSE_ALL, 0); /* the groups can't follow */
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    story_pass(&story, 100 * MS);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    assert_true((tn__world_roster(story.world, 0)->voters >> d & 1U) != 0);
    assert_int_equal(tn__world_obey(story.world, 0, &order), TN_ERROR_BUSY);
    story_end(&story);
}

static void G6_a_promotion_is_answered_when_the_groups_have_the_vote(void **state)
{
    (void)state;
    struct story story;
    struct tn_log_status status;
    uint32_t d = join_until_it_votes(&story);
    struct tn__members_order order = {.kind = TN_ORDER_PROMOTE,
                                      .member = story.world->processes[d].id};
    int error = TN_ERROR_BUSY;
    for (uint32_t i = 0; i < 60000 && error == TN_ERROR_BUSY; i++) {
        story_pass(&story, i == 0 ? 0 : MS);
        error = tn__world_obey(story.world, 0, &order);
    }
    assert_int_equal(error, TN_OK);
    tn_log_status(story.world->processes[0].groups[0].log, tn__world_local(story.world, 0),
                  &status);
    assert_true((status.voters >> d & 1U) != 0);
    story_end(&story);
}

/* Its log is gone, so it never votes again (V4). It is connected all the same. */
static void lose_log(struct story *story, uint32_t process)
{
    bool removed = true;
    tn__world_crash(story->world, process, TN_SIM_DISK_LOSE_ALL, 0);
    for (uint32_t segment = 1; removed; segment++) {
        char name[16];
        snprintf(name, sizeof(name), "%08x.wal", segment);
        removed = tn__sim_disk_remove(story->world->processes[process].data.disk, name);
    }
    tn__world_harmed(story->world, process);
    assert_int_equal(tn__world_start(story->world, process), TN_OK);
    story_pass(story, 20 * TN_SECOND);
}

static void W3_a_voter_stays_until_those_that_remain_can_decide(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 3);
    story_await_voters(&story, 3);
    story_write_at(&story, 1);
    assert_int_equal(tn__world_remove(story.world, 2, "b"), TN_ERROR_BUSY);
    for (tn_time end = story.world->now + STORY_PATIENCE_NS;
         tn__world_roster(story.world, 2)->leaving == 0;) {
        assert_true(tn__world_step(story.world, end));
    }
    lose_log(&story, 0); /* the order is accepted, and b still votes */
    story_pass(&story, 60 * TN_SECOND);
    assert_int_equal(story_roster(&story)->leaving, 2);
    assert_int_equal(story_roster(&story)->voters, 7);
    story_write_at(&story, 2);
    story_leave(&story, "a"); /* the operator replaces the damaged member */
    story_await_voters(&story, 1);
    story_write_at(&story, 2);
    story_end(&story);
}

/* A program gets a group years after the cluster was founded, when no founder is left. */
static void G5_a_group_begins_with_the_members_of_its_time(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c"};
    struct story story;
    story_begin_unjudged(&story, 3, 1);
    story.judge = tn__log_judge_new(story.world);
    story_start(&story, 3);
    for (uint32_t i = 0; i < 3; i++) {
        story_replace_at_once(&story, names[i]);
    }
    story_await_voters(&story, 3);
    tn__world_open_group(story.world, 0);
    story_write_at(&story, story_first_running(&story));
    story_join(&story, "d"); /* it learns slot 1, as any other */
    story_await_voters(&story, 4);
    story_write_at(&story, story_first_running(&story));
    story_end(&story);
}

/* Whoever owns a name goes on owning it while the voters change around it. */
static void a_lease_outlives_every_change(void **state)
{
    (void)state;
    struct story story;
    struct tn_lease_view view;
    story_begin(&story, 3);
    story_await_voters(&story, 3);
    tn__world_ask(story.world, 2, TN_REQUEST_ACQUIRE, "x");
    story_pass(&story, 3 * TN_SECOND);
    assert_true(tn__world_view(story.world, 2, 0, "x", 1, &view) && view.owned != 0);
    uint64_t token = view.token;
    story_join(&story, "d");
    story_await_voters(&story, 4);
    story_leave(&story, "a");
    story_await_voters(&story, 3);
    assert_true(tn__world_view(story.world, 2, 0, "x", 1, &view) && view.owned != 0);
    assert_int_equal(view.token, token);
    story_end(&story);
}

static void E2_a_member_that_slept_through_changes_hears_of_them(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 4);
    story_await_voters(&story, 4);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    story_join(&story, "e");
    story_pass(&story, 20 * TN_SECOND);
    assert_true((story_roster(&story)->voters & 16U) != 0);
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    story_await_voters(&story, 5);
    story_end(&story);
}

/* It knows none of the members that could send it the cluster's log. */
static void E2_a_member_that_slept_while_all_others_were_replaced_hears_of_it(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 4);
    story_await_voters(&story, 4);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    story_join(&story, "e");
    story_join(&story, "f");
    story_pass(&story, 30 * TN_SECOND);
    for (const char *name = "abd"; *name != '\0'; name++) {
        story_leave(&story, (const char[]){*name, '\0'});
        story_pass(&story, 30 * TN_SECOND);
        assert_false(tn__world_is_up(story.world, (uint32_t)(*name - 'a')));
    }
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    story_await_voters(&story, 3);
    story_end(&story);
}

static void E3_a_restart_has_the_newest_members(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 3);
    story_join(&story, "d");
    story_join(&story, "e");
    story_await_voters(&story, 5);
    story_leave(&story, "a");
    story_leave(&story, "b");
    story_await_voters(&story, 3);
    for (uint32_t i = 0; i < STORY_PLACES; i++) {
        tn__world_crash(story.world, i, TN_SIM_DISK_LOSE_ALL, 0);
    }
    for (uint32_t i = 2; i < 5; i++) {
        assert_int_equal(tn__world_start(story.world, i), TN_OK);
    }
    assert_int_equal(story_roster(&story)->voters, 4U | 8U | 16U);
    story_await_voters(&story, 3);
    story_write_at(&story, 4);
    story_end(&story);
}

static void see_read(void *context, const struct tn__sight *sight)
{
    struct tn_read_result *result = context;
    if (sight->kind == TN_SIGHT_READ) {
        *result = *sight->read;
    }
}

/* Two new addresses make two versions that the group need not follow. Then it commits a
 * configuration of the first, as a former leader may have left it. */
static void G2_a_configuration_that_is_committed_late_is_replaced(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 0);
    story_start(&story, 3);
    story_await_voters(&story, 3);
    story_write_at(&story, 0);
    for (uint32_t i = 0; i < 2; i++) {
        struct tn__members_order order = {.kind = TN_ORDER_MOVE,
                                          .member = story.world->processes[2].id,
                                          .address = i == 0 ? "x:1" : "y:1"};
        assert_int_equal(tn__world_obey(story.world, 0, &order), TN_ERROR_BUSY);
        story_pass(&story, 20 * TN_SECOND);
    }
    const struct tn__roster *roster = story_roster(&story);
    struct tn_log_status status = tn__world_log_status(story.world, 0, 0);
    uint32_t leader = (uint32_t)tn__roster_find(roster, status.leader);
    const struct tn_log_entry late = {.value = {.kind = TN_LOG_VALUE_CONFIGURATION,
                                                .voters = 1U << leader,
                                                .learners = 7 & ~(1U << leader),
                                                .version = roster->version - 1}};
    struct tn__replica *replica = story.world->processes[leader].replica;
    assert_true(status.configuration < late.value.version);
    tn__world_log_event(
        story.world, leader, 0,
        (struct tn_log_event){.kind = TN_LOG_EVENT_PROPOSE,
                              .number = ++tn__replica_proposals(replica, 0)->numbers,
                              .entries = &late,
                              .entries_count = 1});
    story_pass(&story, 20 * TN_SECOND);
    status = tn__world_log_status(story.world, 0, 0);
    assert_true(status.configuration == roster->version && status.voters == 7);
    story_end(&story);
}

/* A program proposes more than the window takes, all the time. */
static void G2_a_log_follows_the_members_while_proposals_wait(void **state)
{
    (void)state;
    struct story story;
    struct tn_log_status status = {0};
    const struct tn__world_proposal proposal = {.timeout_ns = 60 * TN_SECOND};
    const struct tn__newcomer d = {.name = "d", .address = "d", .disk_id = (uint8_t[16]){99}};
    struct tn__log_command commands[64];
    uint32_t place = 3;
    story_begin_unjudged(&story, 3, 0);
    story_start(&story, 3);
    story_await_voters(&story, 3);
    story_write_at(&story, 0);
    for (uint32_t k = 0; k < 64; k++) {
        commands[k] = (struct tn__log_command){.kind = TN_LOG_COMMAND_ADD, .name = 1 + k};
    }
    for (uint32_t i = 0; i < 4000 && (status.learners >> place & 1U) == 0; i++) {
        for (uint32_t k = 0; k < 3; k++) {
            tn__world_propose(story.world, k, 0, commands, 64, &proposal);
        }
        if (i % 100 == 99) {
            (void)tn__world_admit(story.world, 0, &d, &place);
        }
        tn__world_run(story.world, story.world->now + MS / 4);
        tn_log_status(story.world->processes[0].groups[0].log, TN_TIME_NEVER, &status);
    }
    assert_true((status.learners >> place & 1U) != 0);
    story_end(&story);
}

/* A member has copied a checkpoint, and asks for a few slots now and then, as all do. */
static void K2_a_copy_does_not_keep_the_log_for_ever(void **state)
{
    (void)state;
    struct story story;
    struct tn_log_status status;
    uint64_t copied = 0;
    uint32_t sender = 0;
    story_begin_unjudged(&story, 3, 0);
    story.world->options.checkpoint_bytes = 1;
    story.world->options.keep_slots = 8;
    story_start(&story, 3);
    for (uint32_t i = 0; i < 100; i++) {
        story_write_at(&story, 0);
    }
    uint32_t d = story_join(&story, "d");
    story_await_voters(&story, 4);
    for (uint32_t i = 0; i < 3; i++) {
        const struct tn__executor *executor = story.world->processes[i].groups[0].executor;
        if (executor->transfer.sender.slot > copied) {
            copied = executor->transfer.sender.slot;
            sender = i;
        }
    }
    assert_true(copied > 0);
    struct tn__replica_group *group = tn__replica_here(story.world->processes[sender].replica, 0);
    for (uint32_t i = 0; i < 20; i++) {
        for (uint32_t k = 0; k < 4; k++) {
            story_write_at(&story, 0);
        }
        tn_log_status(group->log, TN_TIME_NEVER, &status);
        const struct tn_log_message fetch = {
            .kind = TN_LOG_FETCH, .from = (uint8_t)d, .slot = status.committed};
        tn__replica_transfer_message(group, &fetch, NULL, 0);
        story_pass(&story, 10 * TN_SECOND);
    }
    for (uint32_t i = 0; i < 3; i++) {
        tn_log_status(story.world->processes[i].groups[0].log, TN_TIME_NEVER, &status);
        assert_true(status.retained > copied + 1);
    }
    story_end(&story);
}

/* A founder alone decides in version 1. Who has its place now must not take itself for it. */
static void E12_who_gets_the_place_of_a_founder_is_none(void **state)
{
    (void)state;
    static const char *const names[] = {"d", "e", "f", "g"};
    struct story story;
    struct tn_read_result read = {.error = TN_ERROR_BUSY};
    story_begin(&story, 1);
    story_join(&story, "b");
    story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, 1);
    story_leave(&story, "a");
    story_await_voters(&story, 2);
    uint32_t place = 1;
    for (uint32_t i = 0; i < 4 && place != 0; i++) {
        place = story_join(&story, names[i]);
        if (place != 0) {
            story_await_voters(&story, 3);
            story_leave(&story, names[i]);
            story_await_voters(&story, 2);
        }
    }
    assert_int_equal(place, 0);
    tn__world_observe(story.world, see_read, &read);
    uint64_t committed = tn__log_judge_committed(story.judge, 0);
    tn__world_read(story.world, 0, 0, TN_READ_LATEST, 10 * TN_SECOND, 1);
    story_pass(&story, 20 * TN_SECOND);
    assert_true(read.error != TN_OK || read.slot >= committed);
    story_await_voters(&story, 3);
    story_end(&story);
}

/* The log of `a` knows the members a, b and c alone. The newcomer in the place of c must not answer
 * for it. */
static void E12_a_newcomer_answers_for_no_predecessor(void **state)
{
    (void)state;
    struct story story;
    struct tn_read_result read = {.error = TN_ERROR_BUSY};
    story_begin(&story, 4);
    story_await_voters(&story, 4);
    story_write_at(&story, 0);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    story_join(&story, "e");
    story_join(&story, "f");
    story_pass(&story, 30 * TN_SECOND);
    story_leave(&story, "c");
    story_leave(&story, "d");
    story_pass(&story, 60 * TN_SECOND);
    assert_false(tn__world_is_member(story.world, 2) || tn__world_is_member(story.world, 3));
    story_write_at(&story, 1);
    uint64_t committed = tn__log_judge_committed(story.judge, 0);
    assert_int_equal(story_join(&story, "g"), 2);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0); /* it learns nothing */
    assert_int_equal(story_join(&story, "h"), 3);
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    for (uint32_t i = 1; i < STORY_PLACES; i++) {
        if (i != 2 && i != 3) {
            tn__world_crash(story.world, i, TN_SIM_DISK_LOSE_ALL, 0);
        }
    }
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    tn__world_observe(story.world, see_read, &read);
    tn__world_keep_connections(story.world);
    tn__world_read(story.world, 0, 0, TN_READ_LATEST, 10 * TN_SECOND, 1);
    story_pass(&story, 20 * TN_SECOND);
    assert_true(read.error != TN_OK || read.slot >= committed);
    struct tn__replica_group *group = tn__replica_here(story.world->processes[0].replica, 0);
    assert_true(tn__replica_counts(group, 1, TN_LOG_READ_ANSWER));
    assert_false(tn__replica_counts(group, 2, TN_LOG_READ_ANSWER));
    /* A configuration that this log has yet to learn may name a former member in that place. */
    assert_false(tn__replica_counts(group, 4, TN_LOG_PROMISE));
    story_end(&story);
}

static int read_at(struct story *story, uint32_t process)
{
    static struct tn_read_result read; /* an observer stays until the world ends */
    read.error = TN_ERROR_BUSY;
    tn__world_observe(story->world, see_read, &read);
    tn__world_read(story->world, process, 0, TN_READ_LATEST, 10 * TN_SECOND, 1);
    story_pass(story, 20 * TN_SECOND);
    return read.error;
}

static uint32_t count_named_voters(const struct story *story, uint32_t process)
{
    struct tn__group_view view;
    const struct tn__replica *replica = story->world->processes[process].replica;
    tn__replica_group_view(replica, 0, &replica->members.roster, replica->now, &view);
    uint32_t count = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        count += view.standing.voters.ids[i] != 0 ? 1 : 0;
    }
    return count;
}

/* The cluster log of d has stopped, but its group goes on. By the group's newest configuration, any
 * place may have a member that d does not know. So d can't tell whose answers it would count. */
static void E12_a_member_with_an_old_roster_counts_no_answers(void **state)
{
    (void)state;
    const uint32_t d = 3;
    struct story story;
    story_begin_unjudged(&story, 5, 0);
    story.world->options.log.majority_reads = 1;
    story_start(&story, 5);
    story_leave(&story, "e");
    story_await_voters(&story, 4);
    story.world->processes[d].groups[STORY_CLUSTER_GROUP].log->stopped = TN_LOG_REASON_STOPPED;
    story_leave(&story, "c");
    story_pass(&story, 30 * TN_SECOND);
    struct tn_log_status status;
    tn_log_status(story.world->processes[d].groups[0].log, TN_TIME_NEVER, &status);
    assert_true(status.configuration > tn__world_roster(story.world, d)->version + 1);
    assert_int_equal(read_at(&story, d), TN_ERROR_TIMEOUT);
    assert_int_equal(count_named_voters(&story, d), 0);

    assert_true(tn__world_end_connection(story.world, d, 0)); /* a greeting brings the roster */
    assert_int_equal(read_at(&story, d), TN_OK);
    assert_int_equal(count_named_voters(&story, d), 3);
    story_end(&story);
}

/* A copy of a frame of the logs that is on its way. */
static struct tn__world_frame *copy_frame(struct story *story, uint32_t from, uint32_t to)
{
    for (uint32_t i = 0; i < 100000; i++) {
        for (uint32_t k = 0; k < story->world->frames_count; k++) {
            const struct tn__world_frame *sent = story->world->frames[k];
            if (sent->from == from && sent->to == to && !sent->of_lease) {
                return tn__world_copy_frame(story->world, sent);
            }
        }
        tn__world_run(story->world, story->world->now + 100 * TN_MICROSECOND);
    }
    fail_msg("no frame was sent");
    return NULL;
}

/* A frame of c arrives when its place has another member, which does not know it yet. */
static void E12_a_late_frame_of_a_former_member_is_refused(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 3);
    story_await_voters(&story, 3);
    struct tn__world_frame *late = copy_frame(&story, 2, 0);
    story_leave(&story, "c");
    story_join(&story, "d");
    story_join(&story, "e");
    story_join(&story, "f");
    story_await_voters(&story, 5);
    const struct tn__newcomer g = {.name = "g", .address = "g", .disk_id = (uint8_t[16]){99}};
    uint32_t place = STORY_PLACES;
    assert_int_equal(tn__world_admit(story.world, 0, &g, &place), TN_ERROR_BUSY);
    for (tn_time waited = 0; story_roster(&story)->ids[2] == 0; waited += STORY_STEP_NS) {
        assert_true(waited < STORY_PATIENCE_NS);
        story_pass(&story, STORY_STEP_NS);
    }
    tn__world_deliver_frame(story.world, late);
    assert_int_equal(tn__world_admit(story.world, 0, &g, &place), TN_OK);
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    story_await_voters(&story, 6);
    story_write_at(&story, 2);
    story_end(&story);
}

/* Some values are always under way, so a learner never has all of them. */
static void E15_a_learner_gets_its_vote_under_load(void **state)
{
    (void)state;
    struct story story;
    const struct tn__log_operation operation = {.kind = TN_LOG_OPERATION_COMMAND,
                                                .command = {.kind = TN_LOG_COMMAND_ADD}};
    const struct tn__world_proposal proposal = {.timeout_ns = STORY_PATIENCE_NS};
    story_begin(&story, 3);
    story_await_voters(&story, 3);
    uint32_t place = story_join(&story, "d");
    for (tn_time waited = 0; waited < STORY_PATIENCE_NS && !story_is_settled(&story, 4);
         waited += MS) {
        struct tn__log_command command = operation.command;
        command.name = tn__log_judge_called(story.judge, &operation);
        tn__world_propose(story.world, 0, 0, &command, 1, &proposal);
        tn__world_run(story.world, story.world->now + MS);
        tn__world_keep_connections(story.world);
    }
    assert_true((story_roster(&story)->voters >> place & 1U) != 0);
    story_end(&story);
}

/* While this is set, a member needs a minute to read its log for another one. */
static bool is_stuck;

static tn_time when(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                    struct tn__sim_disk_plan *faults)
{
    const struct story *story = context;
    (void)process;
    (void)faults;
    tn_time at = due > story->world->now ? due : due + TN_WORLD_SOON_NS;
    return job != TN_JOB_LOAD ? at : due + (is_stuck ? 60 * TN_SECOND : MS);
}

static void E8_a_member_stays_until_the_others_have_stored_what_it_has(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 3);
    const struct tn__world_hooks hooks = {.context = &story, .when = when};
    story.world->hooks = hooks;
    story_await_voters(&story, 3);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    for (uint32_t i = 0; i < 100; i++) {
        story_write_at(&story, 0);
    }
    is_stuck = true;
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    story_pass(&story, 5 * TN_SECOND);
    story_leave(&story, "b");
    story_pass(&story, 30 * TN_SECOND);
    assert_int_equal(story_roster(&story)->voters, 1U | 4U);
    assert_true(tn__world_is_member(story.world, 1)); /* the other copy is at one member alone */
    is_stuck = false;
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0); /* what it waits for never comes */
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    story_await_voters(&story, 2);
    story_end(&story);
}

/* While this is set, no member gets a lease. So group 0 has no leader. */
static bool are_leases_stuck;

static void frame_sent(void *context, struct tn__world_frame *frame)
{
    const struct story *story = context;
    struct tn_message items[TN_FRAME_ITEMS_MAX];
    uint32_t count = tn__world_frame_items(story->world, frame, items, TN_FRAME_ITEMS_MAX);
    bool is_stuck_here = false;
    for (uint32_t i = 0; i < count; i++) {
        is_stuck_here |= are_leases_stuck && items[i].kind == TN_MESSAGE_PREPARE;
    }
    if (!is_stuck_here) {
        tn__world_plan_frame(story->world, frame, story->world->now + MS);
    }
}

static void restart(struct story *story, uint32_t processes)
{
    for (uint32_t i = 0; i < processes; i++) {
        tn__world_crash(story->world, i, TN_SIM_DISK_LOSE_ALL, 0);
    }
    for (uint32_t i = 0; i < processes; i++) {
        assert_int_equal(tn__world_start(story->world, i), TN_OK);
    }
}

/* Only a voter of leases can lead a leased group. So a group whose voters are all others would have
 * no leader for ever. */
static void G2_voters_change_when_each_group_has_the_present_ones(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 2);
    const struct tn__world_hooks hooks = {.context = &story, .sent = frame_sent};
    story.world->hooks = hooks;
    story_await_voters(&story, 2);
    uint32_t c = story_join(&story, "c");
    for (tn_time waited = 0;
         ((story_roster(&story)->ready | story_roster(&story)->voters) >> c & 1U) == 0;
         waited += STORY_STEP_NS) {
        assert_true(waited < STORY_PATIENCE_NS);
        story_pass(&story, STORY_STEP_NS);
    }
    are_leases_stuck = true;
    restart(&story, 3);
    story_leave(&story, "a");
    story_leave(&story, "b");
    story_pass(&story, 60 * TN_SECOND);
    assert_true((story_roster(&story)->voters & 3U) != 0); /* those that group 0 has */
    are_leases_stuck = false;
    story_await_voters(&story, 1);
    story_write_at(&story, c);
    story_end(&story);
}

static void J10_a_member_that_was_removed_while_it_was_down_is_told(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 4);
    story_await_voters(&story, 4);
    tn__world_crash(story.world, 3, TN_SIM_DISK_LOSE_ALL, 0);
    story_pass(&story, TN_SECOND);
    story_leave(&story, "d");
    story_await_voters(&story, 3);
    assert_int_equal(tn__world_start(story.world, 3), TN_OK);
    story_pass(&story, TN_SECOND);
    assert_false(tn__world_is_member(story.world, 3));
    story_await_voters(&story, 3);
    story_end(&story);
}

static void what_would_end_the_cluster_is_refused(void **state)
{
    (void)state;
    struct story story;
    story_begin(&story, 3);
    story_await_voters(&story, 3);
    assert_int_equal(tn__world_remove(story.world, 0, "z"), TN_ERROR_NOT_FOUND);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    story_pass(&story, TN_SECOND);
    assert_int_equal(tn__world_remove(story.world, 0, "b"), TN_ERROR_NO_QUORUM);
    assert_int_equal(tn__world_start(story.world, 2), TN_OK);
    story_await_voters(&story, 3);
    story_end(&story);
    story_begin(&story, 1);
    story_await_voters(&story, 1);
    assert_int_equal(tn__world_remove(story.world, 0, "a"), TN_ERROR_LAST_VOTER);
    story_end(&story);
}

/* One mark declares the whole WAL repaired, also for a group in which the member is a learner. */
static void W3_a_learner_of_a_group_stays_damaged_until_it_has_fetched_its_log(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 0);
    struct tn__world *world = story.world;
    snprintf(world->options.founders[0], sizeof(world->options.founders[0]), "a");
    story_start(&story, 3);
    story_pass(&story, 10 * TN_SECOND);
    struct tn__members_order order = {.kind = TN_ORDER_CHANGE_GROUP, .added = "c"};
    assert_int_equal(tn__world_obey(world, 0, &order), TN_ERROR_BUSY);
    for (uint32_t i = 0; tn__world_log_status(world, 2, 0).committed == 0; i++) {
        assert_true(i < 100000);
        tn__world_run(world, world->now + TN_MILLISECOND);
    }
    assert_true(tn__world_close_group(world, 0, 0)); /* the only source of a repair */
    story_pass(&story, TN_SECOND);

    char segment[TN_WAL_NAME_BYTES];
    tn__wal_name(segment, world->processes[2].data.vouched.segment, false);
    for (uint32_t start = 0; start < 3; start++) {
        tn__world_crash(world, 2, TN_SIM_DISK_PROCESS_ONLY, 0);
        if (start == 1) { /* the first start has restated the promises in a later segment */
            assert_true(tn__sim_disk_flip(world->processes[2].data.disk, segment, 0));
        }
        assert_int_equal(tn__world_start(world, 2), TN_OK);
        assert_int_equal(tn__world_log_status(world, 2, 0).state == TN_LOG_STATE_DAMAGED,
                         start > 0);
        story_pass(&story, 10 * TN_SECOND);
    }

    assert_true(tn__world_settle_group(world, 0, 0, false));
    story_pass(&story, 10 * TN_SECOND);
    assert_false(world->processes[2].writer.damaged);
    story_end(&story);
}

static void W3_the_repair_of_a_wal_does_not_cover_a_group_that_the_member_has_left(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 4, 0);
    struct tn__world *world = story.world;
    snprintf(world->options.founders[0], sizeof(world->options.founders[0]), "a,b,c,d");
    story_start(&story, 4);
    story_pass(&story, 10 * TN_SECOND);
    char segment[TN_WAL_NAME_BYTES];
    tn__wal_name(segment, world->processes[3].data.vouched.segment, false);
    tn__world_crash(world, 3, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_start(world, 3), TN_OK); /* restates the promises */
    tn__world_crash(world, 3, TN_SIM_DISK_PROCESS_ONLY, 0);
    story_pass(&story, 5 * TN_SECOND);
    struct tn__members_order order = {.kind = TN_ORDER_CHANGE_GROUP, .removed = "d"};
    assert_int_equal(tn__world_obey(world, 0, &order), TN_ERROR_BUSY);
    story_pass(&story, 10 * TN_SECOND);

    assert_true(tn__sim_disk_flip(world->processes[3].data.disk, segment, 0));
    assert_int_equal(tn__world_start(world, 3), TN_OK);
    assert_true(tn__world_close_group(world, 3, 0)); /* so its data is not deleted */
    story_pass(&story, 10 * TN_SECOND);
    assert_false(world->processes[3].writer.damaged);
    tn__world_crash(world, 3, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_start(world, 3), TN_OK);
    assert_int_equal(tn__world_log_status(world, 3, 0).state, TN_LOG_STATE_DAMAGED);
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_member_becomes_three_five_and_three_again),
        cmocka_unit_test(every_machine_is_replaced_twice),
        cmocka_unit_test(W3_a_voter_stays_until_those_that_remain_can_decide),
        cmocka_unit_test(G2_a_member_that_may_stop_can_be_lost),
        cmocka_unit_test(G1_newcomers_get_no_majority_beside_an_old_list),
        cmocka_unit_test(G6_an_order_that_can_still_commit_is_not_refused),
        cmocka_unit_test(G6_a_member_that_has_just_started_answers_no_promotion),
        cmocka_unit_test(G6_a_promotion_is_answered_when_the_groups_have_the_vote),
        cmocka_unit_test(G5_a_group_begins_with_the_members_of_its_time),
        cmocka_unit_test(a_lease_outlives_every_change),
        cmocka_unit_test(E2_a_member_that_slept_through_changes_hears_of_them),
        cmocka_unit_test(E2_a_member_that_slept_while_all_others_were_replaced_hears_of_it),
        cmocka_unit_test(E3_a_restart_has_the_newest_members),
        cmocka_unit_test(G2_a_configuration_that_is_committed_late_is_replaced),
        cmocka_unit_test(G2_a_log_follows_the_members_while_proposals_wait),
        cmocka_unit_test(K2_a_copy_does_not_keep_the_log_for_ever),
        cmocka_unit_test(E12_who_gets_the_place_of_a_founder_is_none),
        cmocka_unit_test(E12_a_newcomer_answers_for_no_predecessor),
        cmocka_unit_test(E12_a_member_with_an_old_roster_counts_no_answers),
        cmocka_unit_test(E12_a_late_frame_of_a_former_member_is_refused),
        cmocka_unit_test(E15_a_learner_gets_its_vote_under_load),
        cmocka_unit_test(E8_a_member_stays_until_the_others_have_stored_what_it_has),
        cmocka_unit_test(G2_voters_change_when_each_group_has_the_present_ones),
        cmocka_unit_test(J10_a_member_that_was_removed_while_it_was_down_is_told),
        cmocka_unit_test(W3_a_learner_of_a_group_stays_damaged_until_it_has_fetched_its_log),
        cmocka_unit_test(W3_the_repair_of_a_wal_does_not_cover_a_group_that_the_member_has_left),
        cmocka_unit_test(what_would_end_the_cluster_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
