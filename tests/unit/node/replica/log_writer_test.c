/* The log's writer: which job comes next, which thread owns the log, and what a failure means. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/random.h"
#include "node/replica/durable/log_writer.h"

#define QUIET (100 * TN_MILLISECOND)

static struct tn__log_writer writer;

static int begin(void **state)
{
    (void)state;
    tn__log_writer_init(&writer, false, QUIET, 0);
    return 0;
}

static void expect(enum tn__log_job job, tn_time now)
{
    assert_int_equal(tn__log_writer_next(&writer, now), job);
}

/* The next job is this one, and ends so. */
static void carry_out(enum tn__log_job job, int error, enum tn__log_job owed, tn_time now)
{
    expect(job, now);
    tn__log_writer_begin(&writer, job, TN_LOG_OWNER_THREAD);
    expect(TN_LOG_JOB_NONE, now);
    tn__log_writer_done(&writer, error, owed, now);
}

static void one_batch_gathers_while_the_other_is_written(void **state)
{
    (void)state;
    expect(TN_LOG_JOB_NONE, 1);
    tn__log_writer_gathered(&writer);
    uint32_t first = tn__log_writer_gathering(&writer);
    assert_int_equal(tn__log_writer_written(&writer), first);
    expect(TN_LOG_JOB_WRITE, 1);
    tn__log_writer_begin(&writer, TN_LOG_JOB_WRITE, TN_LOG_OWNER_LOOP);
    assert_int_equal(tn__log_writer_written(&writer), first);
    assert_int_equal(tn__log_writer_gathering(&writer), 1 - first);
    tn__log_writer_gathered(&writer);
    expect(TN_LOG_JOB_NONE, 1); /* the log has an owner */
    tn__log_writer_done(&writer, TN_OK, TN_LOG_JOB_NONE, 1);
    assert_int_equal(tn__log_writer_written(&writer), 1 - first);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_NONE, 1);
    expect(TN_LOG_JOB_NONE, 1);
}

static void the_next_segment_grows_before_the_next_batch_and_is_prepared_after_it(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_AHEAD, 1);
    tn__log_writer_gathered(&writer);
    carry_out(TN_LOG_JOB_AHEAD, TN_OK, TN_LOG_JOB_PREPARE, 1);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_PREPARE, 1);
    /* The next proposal of a client may come soon, and is not to wait for many zeros. */
    expect(TN_LOG_JOB_NONE, 1);
    tn_time idle = tn__log_writer_due(&writer);
    assert_true(idle > TN_MILLISECOND && idle < QUIET);
    expect(TN_LOG_JOB_NONE, idle - 1);
    carry_out(TN_LOG_JOB_PREPARE, TN_OK, TN_LOG_JOB_PREPARE, idle);
    /* Without space it is left until something is written again. */
    carry_out(TN_LOG_JOB_PREPARE, TN_ERROR_DISK_FULL, TN_LOG_JOB_PREPARE, idle);
    expect(TN_LOG_JOB_NONE, idle);
    assert_int_equal(writer.disk, TN_LOG_DISK_SOUND);
}

static void a_log_is_sealed_once_after_a_while_without_writes(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_NONE, 7);
    assert_int_equal(tn__log_writer_due(&writer), 7 + QUIET);
    expect(TN_LOG_JOB_NONE, 6 + QUIET);
    carry_out(TN_LOG_JOB_SEAL, TN_OK, TN_LOG_JOB_NONE, 7 + QUIET);
    expect(TN_LOG_JOB_NONE, 10 * QUIET);
    assert_int_equal(tn__log_writer_due(&writer), TN_TIME_NEVER);
    tn__log_writer_gave_up(&writer, 10 * QUIET); /* which segments may go has to be written */
    expect(TN_LOG_JOB_NONE, 10 * QUIET);
    expect(TN_LOG_JOB_SEAL, 11 * QUIET);
}

static void W2_any_other_failure_is_the_end(void **state)
{
    static const enum tn__log_job jobs[] = {TN_LOG_JOB_WRITE, TN_LOG_JOB_AHEAD, TN_LOG_JOB_PREPARE,
                                            TN_LOG_JOB_SEAL};
    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++) {
        begin(state);
        tn__log_writer_gathered(&writer);
        if (jobs[i] != TN_LOG_JOB_WRITE) {
            carry_out(TN_LOG_JOB_WRITE, TN_OK, jobs[i], 1);
        }
        carry_out(jobs[i], TN_ERROR_IO, TN_LOG_JOB_NONE, 2 * QUIET);
        assert_int_equal(writer.disk, TN_LOG_DISK_FAILED);
        expect(TN_LOG_JOB_NONE, 100 * TN_SECOND);
        assert_int_equal(tn__log_writer_due(&writer), TN_TIME_NEVER);
    }
}

static void V2_a_lost_record_is_the_end_also_of_the_batch_on_its_way(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    tn__log_writer_begin(&writer, TN_LOG_JOB_WRITE, TN_LOG_OWNER_LOOP);
    tn__log_writer_lost(&writer);
    tn__log_writer_done(&writer, TN_OK, TN_LOG_JOB_NONE, 1);
    assert_int_equal(writer.disk, TN_LOG_DISK_FAILED);
    expect(TN_LOG_JOB_NONE, 100 * TN_SECOND);
}

static void W4_a_full_disk_is_tried_again_each_second(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    uint32_t first = tn__log_writer_gathering(&writer);
    for (tn_time now = 0; now < 3 * TN_SECOND; now += TN_SECOND) {
        carry_out(TN_LOG_JOB_WRITE, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, now);
        assert_int_equal(writer.disk, TN_LOG_DISK_FULL);
        assert_int_equal(tn__log_writer_written(&writer), first);
        tn__log_writer_gathered(&writer);
        assert_int_equal(tn__log_writer_due(&writer), now + TN_SECOND);
        expect(TN_LOG_JOB_NONE, now + TN_SECOND - 1);
    }
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_NONE, 3 * TN_SECOND);
    assert_int_equal(writer.disk, TN_LOG_DISK_SOUND);
    assert_int_equal(tn__log_writer_written(&writer), 1 - first);
    expect(TN_LOG_JOB_WRITE, 3 * TN_SECOND);
}

static void W3_a_log_is_healed_once_what_was_fetched_is_durable(void **state)
{
    (void)state;
    tn__log_writer_init(&writer, true, QUIET, 0);
    tn__log_writer_gathered(&writer);
    tn__log_writer_begin(&writer, TN_LOG_JOB_WRITE, TN_LOG_OWNER_LOOP);
    tn__log_writer_gathered(&writer);
    tn__log_writer_whole(&writer); /* the last of it is in the batch that gathers */
    tn__log_writer_done(&writer, TN_OK, TN_LOG_JOB_NONE, 1);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_NONE, 1);
    tn__log_writer_gathered(&writer); /* new records do not put it off */
    carry_out(TN_LOG_JOB_HEAL, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, 1);
    assert_true(writer.damaged);
    tn__log_writer_whole(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_NONE, 1);
    expect(TN_LOG_JOB_NONE, 1); /* each try creates a file, and each turn reports the groups */
    assert_true(tn__log_writer_due(&writer) <= 1 + TN_SECOND);
    carry_out(TN_LOG_JOB_HEAL, TN_OK, TN_LOG_JOB_NONE, 1 + TN_SECOND);
    assert_false(writer.damaged);
    tn__log_writer_whole(&writer);
    expect(TN_LOG_JOB_NONE, 1);
}

static void K1_records_are_moved_when_every_batch_before_is_indexed(void **state)
{
    (void)state;
    assert_int_equal(tn__log_writer_move(&writer, false), TN_LOG_MOVE_NONE);
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_READING);
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_NONE);
    tn__log_writer_gathered(&writer);
    tn__log_writer_begin(&writer, TN_LOG_JOB_WRITE, TN_LOG_OWNER_LOOP);
    tn__log_writer_moves_read(&writer, true);
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_NONE);
    tn__log_writer_done(&writer, TN_OK, TN_LOG_JOB_NONE, 1);
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_READ);
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_READING);
    tn__log_writer_moves_read(&writer, false);
    assert_int_equal(tn__log_writer_move(&writer, false), TN_LOG_MOVE_NONE);
}

static void W4_records_are_moved_while_a_batch_waits_for_space(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, 1);
    for (uint32_t round = 0; round < 2; round++) {
        assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_READING);
        expect(TN_LOG_JOB_NONE, 2);
        tn__log_writer_moves_read(&writer, true);
        assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_NONE); /* no batch's */
        carry_out(TN_LOG_JOB_MOVE, round == 0 ? TN_OK : TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, 2);
    }
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_NONE); /* it has no room */
    expect(TN_LOG_JOB_NONE, 2);
    carry_out(TN_LOG_JOB_WRITE, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, tn__log_writer_due(&writer));
    assert_int_equal(tn__log_writer_move(&writer, true), TN_LOG_MOVE_READING);
}

static void the_end_writes_what_was_gathered_and_seals(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, 1);
    tn__log_writer_gathered(&writer);
    tn__log_writer_close(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_AHEAD, 0);
    carry_out(TN_LOG_JOB_WRITE, TN_OK, TN_LOG_JOB_AHEAD, 0);
    carry_out(TN_LOG_JOB_SEAL, TN_OK, TN_LOG_JOB_NONE, 0);
    expect(TN_LOG_JOB_NONE, 0);
}

/* The batch after it may fit where this one did not: it would call slots committed that are not
 * there. */
static void W4_at_the_end_nothing_is_written_after_a_batch_without_space(void **state)
{
    (void)state;
    tn__log_writer_gathered(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, 1);
    tn__log_writer_gathered(&writer);
    tn__log_writer_close(&writer);
    carry_out(TN_LOG_JOB_WRITE, TN_ERROR_DISK_FULL, TN_LOG_JOB_NONE, 0);
    expect(TN_LOG_JOB_NONE, 100 * TN_SECOND);
}

/* After any events, batches become durable in their order, and none is left behind. */
static void every_batch_is_written_in_order(void **state)
{
    (void)state;
    uint64_t random = 1;
    tn_time now = 0;
    uint32_t records[2] = {0}; /* in each batch */
    uint32_t added = 0;
    uint32_t durable = 0;
    for (uint32_t i = 0; i < 200000; i++) {
        now += tn__random_below(&random, QUIET);
        if (tn__random_below(&random, 2) == 0) {
            tn__log_writer_gathered(&writer);
            records[tn__log_writer_gathering(&writer)]++;
            added++;
        }
        enum tn__log_job job = tn__log_writer_next(&writer, now);
        if (job != TN_LOG_JOB_NONE) {
            bool by_loop = job == TN_LOG_JOB_WRITE && tn__random_below(&random, 2) == 0;
            tn__log_writer_begin(&writer, job, by_loop ? TN_LOG_OWNER_LOOP : TN_LOG_OWNER_THREAD);
        } else if (writer.owner != TN_LOG_OWNER_NONE) {
            uint32_t batch = tn__log_writer_written(&writer);
            bool is_full = tn__random_below(&random, 5) == 0;
            if (writer.job == TN_LOG_JOB_WRITE && !is_full) {
                assert_true(records[batch] > 0);
                durable += records[batch];
                records[batch] = 0;
            }
            static const enum tn__log_job owed[] = {TN_LOG_JOB_NONE, TN_LOG_JOB_AHEAD,
                                                    TN_LOG_JOB_PREPARE};
            tn__log_writer_done(&writer, is_full ? TN_ERROR_DISK_FULL : TN_OK,
                                owed[tn__random_below(&random, 3)], now);
        }
        assert_int_equal(durable + records[0] + records[1], added);
    }
    assert_true(durable > 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(one_batch_gathers_while_the_other_is_written, begin),
        cmocka_unit_test_setup(
            the_next_segment_grows_before_the_next_batch_and_is_prepared_after_it, begin),
        cmocka_unit_test_setup(a_log_is_sealed_once_after_a_while_without_writes, begin),
        cmocka_unit_test_setup(W2_any_other_failure_is_the_end, begin),
        cmocka_unit_test_setup(V2_a_lost_record_is_the_end_also_of_the_batch_on_its_way, begin),
        cmocka_unit_test_setup(W4_a_full_disk_is_tried_again_each_second, begin),
        cmocka_unit_test_setup(W3_a_log_is_healed_once_what_was_fetched_is_durable, begin),
        cmocka_unit_test_setup(K1_records_are_moved_when_every_batch_before_is_indexed, begin),
        cmocka_unit_test_setup(W4_records_are_moved_while_a_batch_waits_for_space, begin),
        cmocka_unit_test_setup(the_end_writes_what_was_gathered_and_seals, begin),
        cmocka_unit_test_setup(W4_at_the_end_nothing_is_written_after_a_batch_without_space, begin),
        cmocka_unit_test_setup(every_batch_is_written_in_order, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
