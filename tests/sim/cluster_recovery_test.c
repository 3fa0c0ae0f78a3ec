/* A majority of the members is lost for good, and a survivor goes on alone (G4). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/replica/apply/once_id.h"
#include "sim/world/world_internal.h"
#include "paxos/disk/wal_codec.h"
#include "support/cluster_story.h"

static void G4_a_survivor_goes_on_alone_and_grows_again(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 0);
    story_start(&story, 3);
    story_join(&story, "d");
    story_await_voters(&story, 4); /* the log has a change of members, which will be void */
    story_write_at(&story, 0);
    tn__world_lose(story.world, 1);
    tn__world_lose(story.world, 3);
    tn__world_crash(story.world, 2, TN_SIM_DISK_LOSE_ALL, 0);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_recover(story.world, 0), TN_OK);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    story_await_voters(&story, 1);
    story_write_at(&story, 0);
    assert_int_equal(tn__world_start(story.world, 2), TN_OK); /* an old member is refused */
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(story_roster(&story)->voters, 1);
    assert_true(tn__world_is_up(story.world, 2)); /* it has not left: this is another cluster */
    tn__world_lose(story.world, 2);
    story_join(&story, "b");
    uint32_t c = story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, c);
    story_pass(&story, TN_SECOND); /* all have committed it */
    story_end(&story);
}

/* The log that new members lack is gone. They copy the survivor's checkpoint, in which the lost
 * members vote. */
static void G4_new_members_copy_a_checkpoint_of_before_the_recovery(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 0);
    story.world->options.checkpoint_bytes = 1;
    story.world->options.keep_slots = 1;
    story_start(&story, 3);
    for (uint32_t i = 0; i < 100; i++) {
        story_write_at(&story, 0);
    }
    story_pass(&story, TN_SECOND);
    tn__world_lose(story.world, 1);
    tn__world_lose(story.world, 2);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    story.world->options.checkpoint_bytes = 0; /* it makes no newer one */
    assert_int_equal(tn__world_recover(story.world, 0), TN_OK);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    story_await_voters(&story, 1);
    uint32_t b = story_join(&story, "b");
    uint32_t c = story_join(&story, "c");
    story_await_voters(&story, 3);
    assert_true(story.world->processes[b].groups[0].executor->transfer.receiver.copies > 0);
    story_write_at(&story, c);
    story_pass(&story, TN_SECOND);
    story_end(&story);
}

/* Neither the founders nor the member that went on alone are there when a program gets a group. */
static void G5_a_group_begins_after_a_recovery(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 1);
    story_start(&story, 3);
    story_await_voters(&story, 3);
    tn__world_lose(story.world, 1);
    tn__world_lose(story.world, 2);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_recover(story.world, 0), TN_OK);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    story_await_voters(&story, 1);
    story_join(&story, "b");
    story_join(&story, "c");
    story_await_voters(&story, 3);
    story_replace_at_once(&story, "a");
    story_await_voters(&story, 3);
    tn__world_open_group(story.world, 0);
    story_write_at(&story, story_first_running(&story));
    story_end(&story);
}

/* A learner that has fetched nothing of one log survives all founders. Returns its place. */
static uint32_t recover_learner(struct story *story, uint32_t missed_group)
{
    story_begin_unjudged(story, 3, 0);
    story_start(story, 3);
    story_await_voters(story, 3);
    story_write_at(story, 0);
    uint32_t d = story_join(story, "d");
    assert_true(tn__world_close_group(story->world, d, missed_group));
    story_pass(story, 2 * TN_SECOND);
    assert_true(tn__world_log_status(story->world, d, 1 - missed_group).committed > 0);
    for (uint32_t i = 0; i < 3; i++) {
        tn__world_lose(story->world, i);
    }
    tn__world_crash(story->world, d, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_recover(story->world, d), TN_OK);
    assert_int_equal(tn__world_start(story->world, d), TN_OK);
    return d;
}

static void G4_a_survivor_without_slot_1_goes_on_with_the_group(void **state)
{
    (void)state;
    struct story story;
    uint32_t d = recover_learner(&story, 0);
    story_await_voters(&story, 1);
    story_write_at(&story, d);
    story_end(&story);
}

/* The survivor keeps the group closed, so that the newcomer can't fetch slot 1 first. */
static void G4_a_group_that_the_cluster_log_lacks_is_not_founded_again(void **state)
{
    (void)state;
    struct story story;
    uint32_t d = recover_learner(&story, STORY_CLUSTER_GROUP);
    assert_true(tn__world_close_group(story.world, d, 0));
    uint32_t b = story_join(&story, "b");
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(tn__world_log_status(story.world, b, 0).committed, 0);
    assert_true(tn__world_settle_group(story.world, d, 0, false));
    story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, b);
    story_pass(&story, TN_SECOND);
    story_end(&story);
}

/* The first survivor names the group without voters, as a restored member does. */
static void G4_a_survivor_without_the_state_of_a_recovered_group_begins_it_empty(void **state)
{
    (void)state;
    struct story story;
    uint32_t d = recover_learner(&story, STORY_CLUSTER_GROUP);
    assert_true(tn__world_close_group(story.world, d, 0));
    uint32_t b = story_join(&story, "b");
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(tn__world_log_status(story.world, b, 0).committed, 0);
    tn__world_lose(story.world, d);
    tn__world_crash(story.world, b, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_recover(story.world, b), TN_OK);
    assert_int_equal(tn__world_start(story.world, b), TN_OK);
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(tn__world_log_status(story.world, b, 0).voters, 1U << b);
    story_join(&story, "a");
    uint32_t c = story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, c);
    story_pass(&story, TN_SECOND);
    story_end(&story);
}

static tn_time hang_writes(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                           struct tn__sim_disk_plan *faults)
{
    (void)context;
    (void)process;
    (void)faults;
    return job == TN_JOB_WRITE ? TN_TIME_NEVER : due;
}

/* After a crash, it could choose another one. */
static void G5_a_survivor_stores_the_slot_1_that_it_chooses_before_it_sends_it(void **state)
{
    (void)state;
    struct story story;
    uint32_t d = recover_learner(&story, STORY_CLUSTER_GROUP);
    assert_true(tn__world_close_group(story.world, d, 0));
    uint32_t b = story_join(&story, "b");
    story_pass(&story, 5 * TN_SECOND);
    tn__world_lose(story.world, d);
    tn__world_crash(story.world, b, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_recover(story.world, b), TN_OK);
    story.world->processes[b].late_groups = 1;
    assert_int_equal(tn__world_start(story.world, b), TN_OK);
    uint32_t c = story_join(&story, "c");
    story_pass(&story, 5 * TN_SECOND);
    story.world->hooks.when = hang_writes;
    assert_true(tn__world_settle_group(story.world, b, 0, false));
    story_pass(&story, 10 * TN_SECOND);
    assert_int_equal(tn__world_log_status(story.world, b, 0).committed, 1);
    assert_int_equal(tn__world_log_status(story.world, c, 0).committed, 0);
    story.world->hooks.when = NULL;
    tn__world_crash(story.world, b, TN_SIM_DISK_LOSE_ALL, 0);
    story.world->processes[b].late_groups = 0;
    assert_int_equal(tn__world_start(story.world, b), TN_OK);
    story_join(&story, "a");
    story_await_voters(&story, 3);
    story_write_at(&story, c);
    story_end(&story);
}

/* Only process 0 is left, and is down. It has a checkpoint of group 0, but no WAL. */
static void lose_wal(struct story *story, uint32_t founders)
{
    story_begin_unjudged(story, founders, 0);
    story->world->options.checkpoint_bytes = 1;
    story->world->options.modes[0] = TN_LOG_MODE_FREE; /* it has no leader while it is idle */
    story_start(story, founders);
    story_write_at(story, 0);
    story_pass(story, TN_SECOND);
    for (uint32_t i = 1; i < founders; i++) {
        tn__world_lose(story->world, i);
    }
    tn__world_crash(story->world, 0, TN_SIM_DISK_PROCESS_ONLY, 0);
    struct tn__sim_disk *disk = story->world->processes[0].data.disk;
    char name[TN_CHECKPOINT_NAME_BYTES];
    uint32_t removed = 0;
    for (uint32_t segment = 1; segment < 20; segment++) {
        snprintf(name, sizeof(name), "%08u.wal", segment);
        removed += tn__sim_disk_remove(disk, name);
    }
    assert_true(removed > 0);
}

static void recover_without_wal(struct story *story, bool is_checkpoint_damaged)
{
    lose_wal(story, 3);
    struct tn__sim_disk *disk = story->world->processes[0].data.disk;
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, STORY_CLUSTER_GROUP, "");
    (void)tn__sim_disk_remove(disk, name);
    tn__checkpoint_name(name, 0, "");
    assert_true(!is_checkpoint_damaged || tn__sim_disk_flip(disk, name, 200));
    assert_int_equal(tn__world_recover(story->world, 0), TN_OK);
}

static void start_and_accept_loss(struct story *story)
{
    story->world->processes[0].data.accepts_loss = true;
    assert_int_equal(tn__world_start(story->world, 0), TN_OK);
}

static void W3_an_idle_group_stores_an_accepted_loss(void **state)
{
    (void)state;
    struct story story;
    lose_wal(&story, 1);
    start_and_accept_loss(&story);
    story_pass(&story, 5 * TN_SECOND);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    story.world->processes[0].data.accepts_loss = false;
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    assert_int_not_equal(tn__world_log_status(story.world, 0, 0).state, TN_LOG_STATE_DAMAGED);
    uint32_t b = story_join(&story, "b");
    story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, b);
    story_end(&story);
}

static void W3_a_single_member_with_a_damaged_group_admits_no_other(void **state)
{
    (void)state;
    struct story story;
    static const uint8_t disk_id[16] = {9};
    const struct tn__newcomer newcomer = {.name = "b", .address = "b", .disk_id = disk_id};
    recover_without_wal(&story, false);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    for (uint32_t is_closed = 0; is_closed < 2; is_closed++) {
        uint32_t place;
        assert_true(is_closed == 0 || tn__world_close_group(story.world, 0, 0));
        story_pass(&story, 5 * TN_SECOND);
        assert_int_equal(tn__world_admit(story.world, 0, &newcomer, &place), TN_ERROR_BUSY);
        assert_int_equal(story.world->admission.kind, TN_OBSTACLE_DAMAGED_ALONE);
    }
    story.world->processes[0].data.accepts_loss = true;
    assert_true(tn__world_settle_group(story.world, 0, 0, false));
    story_join(&story, "b");
    story_end(&story);
}

static void W3_an_accepted_loss_outlasts_the_closing_of_its_group(void **state)
{
    (void)state;
    struct story story;
    recover_without_wal(&story, false);
    start_and_accept_loss(&story);
    story_join(&story, "b");
    story_pass(&story, 5 * TN_SECOND);
    assert_true(tn__world_close_group(story.world, 0, 0));
    story_pass(&story, TN_SECOND);
    assert_true(tn__world_settle_group(story.world, 0, 0, false));
    assert_int_not_equal(tn__world_log_status(story.world, 0, 0).state, TN_LOG_STATE_DAMAGED);
    story_end(&story);
}

/* The checkpoint's file makes the cluster log name the group without voters. */
static void G4_a_survivor_without_log_and_checkpoint_begins_the_group_empty(void **state)
{
    (void)state;
    struct story story;
    recover_without_wal(&story, true);
    start_and_accept_loss(&story);
    story_pass(&story, 5 * TN_SECOND);
    assert_int_equal(tn__world_log_status(story.world, 0, 0).voters, 1);
    story_join(&story, "b");
    uint32_t c = story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, c);
    story_end(&story);
}

/* The WAL is whole, and neither it nor the cluster log has a trace of the group. */
static void G4_a_group_with_only_a_damaged_checkpoint_needs_accept_loss(void **state)
{
    (void)state;
    struct story story;
    static const uint8_t disk_id[16] = {9};
    static const uint8_t rubbish[4096] = {1};
    const struct tn__newcomer newcomer = {.name = "b", .address = "b", .disk_id = disk_id};
    story_begin_unjudged(&story, 1, 1);
    story_start(&story, 1);
    story_await_voters(&story, 1);
    struct tn__world_process *survivor = &story.world->processes[0];
    const struct tn__checkpoint_place at = tn__sim_checkpoint_place(survivor);
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__file file;
    tn__checkpoint_name(name, 0, "");
    const struct tn__files *files = &at.files;
    assert_int_equal(files->operations->open(files->context, at.directory, name,
                                             TN_FILE_WRITE | TN_FILE_CREATE, &file),
                     TN_OK);
    assert_int_equal(tn__file_write_all(files, file, 0, rubbish, sizeof(rubbish)), TN_OK);
    files->operations->close(files->context, file);
    tn__world_crash(story.world, 0, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_recover(story.world, 0), TN_OK);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    for (uint32_t is_open = 0; is_open < 2; is_open++) {
        uint32_t place;
        if (is_open == 1) {
            tn__world_open_group(story.world, 0);
        }
        story_pass(&story, 5 * TN_SECOND);
        assert_int_equal(tn__world_admit(story.world, 0, &newcomer, &place), TN_ERROR_BUSY);
        assert_int_equal(story.world->admission.kind, TN_OBSTACLE_DAMAGED_ALONE);
    }
    tn__world_crash(story.world, 0, TN_SIM_DISK_PROCESS_ONLY, 0);
    start_and_accept_loss(&story);
    story_pass(&story, 5 * TN_SECOND);
    story_write_at(&story, 0);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    survivor->data.accepts_loss = false;
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    story_join(&story, "b");
    uint32_t c = story_join(&story, "c");
    story_await_voters(&story, 3);
    story_write_at(&story, c);
    story_end(&story);
}

static void restart_without_slot_1(struct story *story, uint32_t index)
{
    const struct tn__world_process *process = &story->world->processes[index];
    struct tn__wal_position at;
    char name[TN_WAL_NAME_BYTES];
    assert_int_equal(tn__wal_locate(process->wal, 0, 1, &at), TN_OK);
    tn__world_crash(story->world, index, TN_SIM_DISK_PROCESS_ONLY, 0);
    tn__wal_name(name, at.segment, false);
    assert_true(tn__sim_disk_flip(process->data.disk, name, 8 * (at.offset + at.bytes - 1)));
    assert_int_equal(tn__world_start(story->world, index), TN_OK);
}

static uint64_t system_digest(const struct story *story, uint32_t process)
{
    return tn__system_state_digest(
        tn__executor_state(story->world->processes[process].groups[0].executor));
}

/* The group is younger than the recovery, so the survivor has never been its only voter. */
static void G5_a_member_that_fetches_slot_1_again_gets_the_voters_of_the_others(void **state)
{
    (void)state;
    struct story story;
    story_begin_unjudged(&story, 3, 1);
    story_start(&story, 3);
    story_await_voters(&story, 3);
    tn__world_lose(story.world, 1);
    tn__world_lose(story.world, 2);
    tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
    assert_int_equal(tn__world_recover(story.world, 0), TN_OK);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    uint32_t b = story_join(&story, "b");
    uint32_t c = story_join(&story, "c");
    story_await_voters(&story, 3);
    tn__world_open_group(story.world, 0);
    story_write_at(&story, c);
    const uint32_t damaged[] = {b, 0};
    for (uint32_t i = 0; i < 2; i++) {
        restart_without_slot_1(&story, damaged[i]);
        for (uint32_t openings = 0; openings < 2; openings++) {
            story_pass(&story, 10 * TN_SECOND);
            const struct tn_log_status status = tn__world_log_status(story.world, damaged[i], 0);
            assert_int_equal(status.voters, tn__world_log_status(story.world, c, 0).voters);
            assert_int_equal(system_digest(&story, damaged[i]), system_digest(&story, c));
            assert_true(tn__world_close_group(story.world, damaged[i], 0));
            story_pass(&story, TN_SECOND);
            assert_true(tn__world_settle_group(story.world, damaged[i], 0, false));
        }
    }
    story_pass(&story, 10 * TN_SECOND);
    story_end(&story);
}

static void V4_a_single_member_that_deletes_a_damaged_group_votes_in_the_next_one(void **state)
{
    (void)state;
    for (uint32_t restarts = 0; restarts < 2; restarts++) {
        struct story story;
        recover_without_wal(&story, false);
        assert_int_equal(tn__world_start(story.world, 0), TN_OK);
        story_pass(&story, 5 * TN_SECOND);
        assert_true(tn__world_close_group(story.world, 0, 0));
        story_pass(&story, TN_SECOND);
        assert_false(tn__world_settle_group(story.world, 0, 0, true));
        story_pass(&story, TN_SECOND);
        assert_true(tn__world_settle_group(story.world, 0, 0, true));
        story_pass(&story, 5 * TN_SECOND);
        if (restarts != 0) {
            tn__world_crash(story.world, 0, TN_SIM_DISK_LOSE_ALL, 0);
            assert_int_equal(tn__world_start(story.world, 0), TN_OK);
        }
        story.world->keys[0] = TN_GROUP_KEY_STEP;
        assert_true(tn__world_settle_group(story.world, 0, TN_GROUP_KEY_STEP, false));
        assert_int_not_equal(tn__world_log_status(story.world, 0, 0).state, TN_LOG_STATE_DAMAGED);
        story_pass(&story, 5 * TN_SECOND);
        assert_true(tn__world_log_status(story.world, 0, 0).committed > 0);
        story_join(&story, "b");
        story_pass(&story, 5 * TN_SECOND);
        story_end(&story);
    }
}

static void keep_id(void *id, const struct tn__sight *sight)
{
    if (sight->kind == TN_SIGHT_ENDED && sight->outcome->error == TN_OK) {
        *(uint64_t *)id = sight->outcome->slot;
    }
}

static void N4_the_first_registration_at_a_survivor_gets_a_tagged_id(void **state)
{
    (void)state;
    struct story story;
    uint64_t id = 0;
    story_begin_unjudged(&story, 3, 0);
    story_start(&story, 3);
    story_write_at(&story, 0);
    tn__world_lose(story.world, 1);
    tn__world_lose(story.world, 2);
    tn__world_crash(story.world, 0, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_recover(story.world, 0), TN_OK);
    assert_int_equal(tn__world_start(story.world, 0), TN_OK);
    tn__world_observe(story.world, keep_id, &id);
    tn__world_register(story.world, 0, 0, 1, 10 * TN_SECOND);
    story_pass(&story, 10 * TN_SECOND);
    assert_true(tn__once_id_is_tagged(id));
    story_end(&story);
}

/* Returns the outcome of request 1 of a client that has not registered. */
static enum tn__log_outcome propose_with_chosen_id(struct story *story, uint64_t id)
{
    struct tn__log_operation operation = {
        .kind = TN_LOG_OPERATION_COMMAND, .command.kind = TN_LOG_COMMAND_PUT, .once_client = id};
    operation.command.name = tn__log_judge_called(story->judge, &operation);
    const struct tn__world_proposal once = {.client = id, .sequence = 1, .timeout_ns = TN_SECOND};
    tn__world_propose(story->world, 0, 0, &operation.command, 1, &once);
    story_pass(story, 2 * TN_SECOND);
    return tn__log_judge_operation(story->judge, operation.command.name)->outcome;
}

/* The registration that bars chosen ids is only in the lost checkpoint. So the survivor cannot know
 * that the request in its log was refused, and must not let that id begin again. */
static void N4_a_survivor_without_its_checkpoint_ends_an_id_that_was_refused(void **)
{
    constexpr uint64_t ID = 1U << 30;
    struct story story;
    char name[TN_CHECKPOINT_NAME_BYTES];
    story_begin_unjudged(&story, 3, 0);
    struct tn__world *world = story.world;
    world->options.covers = 1;
    world->options.once_max = 4;
    world->options.once_bytes_max = 1000;
    world->options.keep_slots = 1;
    world->options.checkpoint_bytes = 1U << 20;
    story.judge = tn__log_judge_new(world);
    story_start(&story, 3);
    story_write_at(&story, 0);
    struct tn__log_operation registration = {.kind = TN_LOG_OPERATION_REGISTER};
    tn__world_register(world, 0, 0, tn__log_judge_called(story.judge, &registration), TN_SECOND);
    for (uint32_t i = 0; i < 40; i++) {
        story_write_at(&story, 0);
    }
    tn__world_checkpoint(world, 0, 0);
    story_pass(&story, 2 * TN_SECOND);
    assert_int_equal(propose_with_chosen_id(&story, ID), TN_LOG_OUTCOME_REFUSED);
    story_write_at(&story, 0);
    story_pass(&story, 2 * TN_SECOND);
    tn__world_lose(world, 1);
    tn__world_lose(world, 2);
    tn__world_crash(world, 0, TN_SIM_DISK_PROCESS_ONLY, 0);
    tn__checkpoint_name(name, 0, "");
    assert_true(tn__sim_disk_remove(world->processes[0].data.disk, name));
    tn__world_harmed(world, 0);
    assert_int_equal(tn__world_recover(world, 0), TN_OK);
    start_and_accept_loss(&story);
    story_await_voters(&story, 1);
    story_write_at(&story, 0);
    assert_int_equal(propose_with_chosen_id(&story, ID), TN_LOG_OUTCOME_REFUSED);
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G4_a_survivor_goes_on_alone_and_grows_again),
        cmocka_unit_test(G4_new_members_copy_a_checkpoint_of_before_the_recovery),
        cmocka_unit_test(G5_a_group_begins_after_a_recovery),
        cmocka_unit_test(G4_a_survivor_without_slot_1_goes_on_with_the_group),
        cmocka_unit_test(G4_a_group_that_the_cluster_log_lacks_is_not_founded_again),
        cmocka_unit_test(G4_a_survivor_without_the_state_of_a_recovered_group_begins_it_empty),
        cmocka_unit_test(G5_a_survivor_stores_the_slot_1_that_it_chooses_before_it_sends_it),
        cmocka_unit_test(W3_an_idle_group_stores_an_accepted_loss),
        cmocka_unit_test(W3_a_single_member_with_a_damaged_group_admits_no_other),
        cmocka_unit_test(W3_an_accepted_loss_outlasts_the_closing_of_its_group),
        cmocka_unit_test(G4_a_survivor_without_log_and_checkpoint_begins_the_group_empty),
        cmocka_unit_test(G4_a_group_with_only_a_damaged_checkpoint_needs_accept_loss),
        cmocka_unit_test(G5_a_member_that_fetches_slot_1_again_gets_the_voters_of_the_others),
        cmocka_unit_test(V4_a_single_member_that_deletes_a_damaged_group_votes_in_the_next_one),
        cmocka_unit_test(N4_the_first_registration_at_a_survivor_gets_a_tagged_id),
        cmocka_unit_test(N4_a_survivor_without_its_checkpoint_ends_an_id_that_was_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
