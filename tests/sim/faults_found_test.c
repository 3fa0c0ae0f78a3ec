/* Faults that were found by simulation, each as a script that fails on the code without
 * its repair. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "sim/judges/digest_judge.h"
#include "sim/world/world_digests.h"
#include "sim/world/world_service.h"
#include "support/judged_world.h"
#include "support/world_script.h"

static struct tn__world_options three(void)
{
    return (struct tn__world_options){
        .nodes_count = 3,
        .lease = {.tables_count = 1, .tables = {{.proposer_ns = 10 * TN_SECOND, .names_max = 16}}}};
}

/* An observer that counts tenures told of. */
static void count_opened(void *context, const struct tn__sight *sight)
{
    uint32_t *count = context;
    *count += sight->kind == TN_SIGHT_LEASE && sight->lease->kind == TN_NOTICE_OPENED;
}

static void T1_an_attempt_in_flight_over_a_suspend_never_opens_a_tenure(void **state)
{
    (void)state;
    struct world_script script;
    struct tn__world_options options = three();
    script_begin(&script, &options);
    uint32_t opened = 0;
    tn__world_observe(script.world, count_opened, &opened);
    tn__world_ask(script.world, 0, TN_REQUEST_ACQUIRE, "a");
    struct tn_request forsake = {.kind = TN_REQUEST_FORSAKE};
    tn__world_request(script.world, 0, &forsake);
    script_deliver(&script, 7);
    assert_int_equal(opened, 0);
    assert_false(script_owns(&script, 0, "a"));
    assert_int_equal(script.world->violations.count, 0);
    tn__world_run(script.world, script.world->now + TN_SECOND);
    script_deliver(&script, 7); /* the next attempt is a new one, and wins */
    assert_int_equal(opened, 1);
    script_end(&script);
}

/* Deliver frames from 0 to 1 only; node 1's writes stay in progress. */
static void deliver_0_to_1(struct world_script *script)
{
    while (script->world->frames_count > 0) {
        struct tn__world_frame *frame = script->world->frames[0];
        if (frame->from == 0 && frame->to == 1) {
            tn__world_deliver_frame(script->world, frame);
        } else {
            tn__world_drop_frame(script->world, frame);
        }
    }
}

/* Node 0 starts again, a stride higher, and asks. */
static void ask_a_stride_higher(struct world_script *script)
{
    tn__world_crash(script->world, 0, TN_SIM_DISK_PROCESS_ONLY, 0);
    assert_int_equal(tn__world_start(script->world, 0), TN_OK);
    tn__world_run(script->world, script->world->now + TN_MILLISECOND);
    tn__world_do(script->world, 0, TN_JOB_RECORD, &(struct tn__sim_disk_plan){0});
    tn__world_ask(script->world, 0, TN_REQUEST_ACQUIRE, "a");
    for (uint32_t i = 0; i < 4 && (script->world->processes[0].jobs[TN_JOB_RECORD].at != 0); i++) {
        tn__world_do(script->world, 0, TN_JOB_RECORD, &(struct tn__sim_disk_plan){0});
    }
    deliver_0_to_1(script);
}

/* Acceptor 1 is asked for ever higher ballots while its first write is slow: records 1, 2, 3 ...
 * are asked for, 1 is written, the newest fails, those between were passed over. */
static void F1_what_waited_for_a_record_passed_over_is_not_said_after_the_next(void **state)
{
    (void)state;
    struct world_script script;
    struct tn__world_options options = three();
    script_begin(&script, &options);
    for (uint32_t i = 0; i < 4; i++) {
        ask_a_stride_higher(&script);
    }
    assert_true((script.world->processes[1].jobs[TN_JOB_RECORD].at != 0));
    tn__world_do(script.world, 1, TN_JOB_RECORD, &(struct tn__sim_disk_plan){0});
    assert_true((script.world->processes[1].jobs[TN_JOB_RECORD].at != 0));
    struct tn__sim_disk_plan failure = {.fail_at = 1};
    tn__sim_disk_arm(script.world->processes[1].data.disk, &failure);
    uint64_t ceiling = script.world->processes[1].node_file.record.ceiling;
    tn__world_do(script.world, 1, TN_JOB_RECORD, &(struct tn__sim_disk_plan){0});
    tn__world_run(script.world, script.world->now + 2 * TN_SECOND); /* F4: again */
    for (uint32_t i = 0; i < 4 && (script.world->processes[1].jobs[TN_JOB_RECORD].at != 0); i++) {
        tn__world_do(script.world, 1, TN_JOB_RECORD, &(struct tn__sim_disk_plan){0});
        assert_true(script.world->processes[1].node_file.record.ceiling >= ceiling);
    }
    assert_int_equal(script_violations(&script, "F1"), 0);
    assert_int_equal(script.world->violations.count, 0);
    script_end(&script);
}

/* Its clock began anew with the machine, so its next forwards had lower stamps. */
static void N4_a_member_forwards_again_when_its_machine_was_started_after_a_year(void **state)
{
    struct tn__world_options options = {
        .seed = 3, .nodes_count = 3, .groups_count = 1, .once_max = 30, .lease = three().lease};
    options.modes[0] = TN_LOG_MODE_LEASED;
    judged_begin(&options, NULL);
    for (uint32_t i = 0; i < 3; i++) {
        tn__world_set_clock(world, i, 365 * 86400 * TN_SECOND);
    }
    judged_start();
    judged_run(60 * TN_SECOND);
    uint32_t leader = judged_leader();
    uint32_t other = (leader + 1) % 3;
    judged_put(other, 1);
    judged_run(TN_SECOND);
    uint64_t committed = tn__log_judge_committed(judge, 0);
    tn__world_crash(world, other, TN_SIM_DISK_LOSE_ALL, 0);
    tn__world_set_clock(world, other, 0);
    assert_int_equal(tn__world_start(world, other), TN_OK);
    judged_run(20 * TN_SECOND);
    assert_int_equal(judged_leader(), leader);
    judged_put(other, 2);
    judged_run(TN_SECOND);
    assert_int_equal(tn__log_judge_committed(judge, 0), committed + 1);
    judged_end(state);
}

static int64_t newest; /* revision in an answer */

static void expect_success(void *context, const struct tn__world_parcel *parcel)
{
    (void)context;
    assert_true(parcel->kind != TN_PARCEL_GONE && parcel->code == 0);
    if (parcel->kind == TN_PARCEL_MESSAGE) {
        newest = (*(struct tn__etcd_header *const *)parcel->message)->revision;
    }
}

static void call(uint32_t process, const char *method, const void *request)
{
    const struct tn__world_stream_options options = {.process = process,
                                                     .method = method,
                                                     .delay_ns = TN_MILLISECOND,
                                                     .share_bytes = 1U << 20,
                                                     .take = expect_success};
    struct tn__world_stream *stream = tn__world_stream_open(world, &options);
    tn__world_stream_send(stream, stream->route->request, request);
    tn__world_stream_close(stream);
    judged_run(5 * TN_SECOND);
}

/* A checkpoint has the results of once-only requests, and one of them shows the bit. */
static void C5_a_flipped_bit_is_still_excused_after_a_restart(void **state)
{
    const struct tn__world_options options = {
        .seed = 3,
        .nodes_count = 3,
        .groups_count = 1,
        .modes = {TN_LOG_MODE_LEASED},
        .store = 1,
        .once_max = 1000,
        .checkpoint_bytes = 1U << 20,
        .lease = three().lease,
        .service = {.notify_ns = TN_SECOND, .quota_bytes = 1U << 20, .request_bytes_max = 1000}};
    judged_begin(&options, NULL);
    judged_start();
    judged_run(60 * TN_SECOND);
    for (const uint8_t *key = (const uint8_t *)"abcdefgh"; *key != 0; key++) {
        call(0, "KV/Put", &(struct tn__etcd_put_request){.key = {key, 1}, .value = {key, 1}});
    }
    uint32_t victim = (judged_leader() + 1) % 3;
    tn__world_flip_bit(&world->processes[victim].groups[0]);
    const struct tn__etcd_delete_range_request all = {tn__span_of("a"), tn__span_of("z"), true};
    call(0, "KV/DeleteRange", &all);
    /* The value leaves the store. Another member has other ids, so the result stays. */
    call(1, "KV/Compact", &(struct tn__etcd_compaction_request){.revision = newest});
    tn__world_checkpoint(world, victim, 0);
    judged_run(5 * TN_SECOND);
    tn__world_crash(world, victim, TN_SIM_DISK_LOSE_ALL, UINT64_MAX);
    assert_int_equal(tn__world_start(world, victim), TN_OK);
    judged_run(5 * TN_SECOND);
    judged_end(state);
}

/* Member 2 has a lasting fault, and needs a copy of the state when the bit flips. */
static void flip_beside_lagging_member(uint64_t seed)
{
    const struct tn__world_options options = {.seed = seed,
                                              .nodes_count = 3,
                                              .groups_count = 1,
                                              .modes = {TN_LOG_MODE_FREE},
                                              .covers = 1,
                                              .has_files = 1,
                                              .checkpoint_bytes = 1,
                                              .keep_slots = 1,
                                              .compare_ns = 86400 * TN_SECOND,
                                              .log = {.window_slots = 8, .retain_slots = 16},
                                              .lease = three().lease};
    judged_begin(&options, nullptr);
    struct tn__digest_judge *digests = tn__digest_judge_new(world);
    judged_start();
    judged_run(TN_SECOND);
    tn__world_crash(world, 2, TN_SIM_DISK_PROCESS_ONLY, 0);
    for (uint32_t i = 0; i < 60; i++) {
        judged_put(0, i);
        judged_run(TN_SECOND / 4);
    }
    assert_int_equal(tn__world_start(world, 2), TN_OK);
    world->lasting = 1U << 2;
    tn__digest_judge_try(digests, 60 * TN_SECOND);
    judged_run(10 * TN_SECOND);
    assert_int_equal(world->counts.changes[TN_CHANGE_FLIP_FOUND], 1);
    judged_end(nullptr);
    free(digests);
}

/* The seeds flip the bit at each of the two other members. */
static void C5_a_member_that_lags_does_not_copy_the_flipped_bit(void **)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        flip_beside_lagging_member(seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(T1_an_attempt_in_flight_over_a_suspend_never_opens_a_tenure),
        cmocka_unit_test(F1_what_waited_for_a_record_passed_over_is_not_said_after_the_next),
        cmocka_unit_test(N4_a_member_forwards_again_when_its_machine_was_started_after_a_year),
        cmocka_unit_test(C5_a_flipped_bit_is_still_excused_after_a_restart),
        cmocka_unit_test(C5_a_member_that_lags_does_not_copy_the_flipped_bit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
