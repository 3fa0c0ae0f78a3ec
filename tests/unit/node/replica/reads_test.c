/* Reads of a group: each transition from the caller to the executor, and each end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "paxos/log/log_machine.h"
#include "node/replica/apply/reads.h"

#define AGAIN_NS (20 * TN_MILLISECOND)

struct seen {
    struct tn__read read;
    struct tn_read_result result;
    uint32_t ended;
    uint32_t released;
};

static struct tn__reads reads;
static struct tn_log *machine;
static uint64_t rounds;    /* READ events that the log machine was given */
static bool fails_at_once; /* it refuses each of them within the step */
static tn_time clock_now;  /* then */
static bool has_room;      /* in the executor's queue */
static uint64_t queued;    /* the last slot there */

static struct tn_log_notice notice_of(uint8_t kind, uint64_t number, uint64_t slot)
{
    return (struct tn_log_notice){.kind = kind, .number = number, .slot = slot};
}

static void step(void *context, struct tn_log_event *event)
{
    assert_ptr_equal(context, &rounds);
    assert_int_equal(event->kind, TN_LOG_EVENT_READ);
    assert_int_equal(event->number, ++rounds);
    if (fails_at_once) {
        struct tn_log_notice notice = notice_of(TN_LOG_NOTICE_READ_FAILED, event->number, 0);
        tn__reads_notice(&reads, &notice, clock_now);
    }
}

static bool queue(void *context, struct tn__read *read)
{
    assert_ptr_equal(context, &rounds);
    return has_room && read->slot <= queued;
}

static void ended(struct tn__read *read, const struct tn_read_result *result)
{
    struct seen *seen = (struct seen *)(void *)read;
    assert_int_equal(seen->released, 0);
    seen->result = *result;
    seen->ended += 1;
}

static void release(void *context, struct tn__read *read)
{
    struct seen *seen = (struct seen *)(void *)read;
    assert_ptr_equal(context, &rounds);
    assert_int_equal(seen->ended, 1);
    seen->released += 1;
}

static int begin(void **state)
{
    (void)state;
    struct tn_log_options options = {.nodes = {1}, .nodes_count = 1, .restart_word = 1};
    struct tn_log_recovered recovered = {0};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), 0);
    size_t bytes = (tn_log_size(&options) + 63) / 64 * 64;
    void *memory = aligned_alloc(64, bytes);
    assert_non_null(memory);
    memset(memory, 0, bytes);
    machine = tn_log_init(memory, &options, &recovered, 1);
    const struct tn__reads_options wanted = {
        .context = &rounds, .step = step, .queue = queue, .release = release, .log = machine};
    tn__reads_init(&reads, &wanted);
    rounds = 0;
    fails_at_once = false;
    has_room = true;
    queued = 100;
    return 0;
}

static int end(void **state)
{
    (void)state;
    free(machine);
    return 0;
}

static void submit(struct seen *seen, enum tn_read_kind kind, tn_time deadline, tn_time now)
{
    *seen = (struct seen){.read = {.ended = ended, .kind = kind, .deadline = deadline}};
    tn__reads_submit(&reads, &seen->read, 0, now);
    tn__reads_check(&reads);
}

static void notify(uint8_t kind, uint64_t number, uint64_t slot, tn_time now)
{
    struct tn_log_notice notice = notice_of(kind, number, slot);
    tn__reads_notice(&reads, &notice, now);
    tn__reads_check(&reads);
}

static void timers(tn_time now)
{
    tn__reads_timers(&reads, now);
    tn__reads_check(&reads);
}

static void pass(struct seen *seen)
{
    tn__reads_passed(&reads, &seen->read);
    tn__reads_check(&reads);
    assert_int_equal(seen->released, 1);
}

static void expect_end(const struct seen *seen, int error, uint64_t slot)
{
    assert_int_equal(seen->ended, 1);
    assert_int_equal(seen->result.error, error);
    assert_int_equal(seen->result.slot, slot);
}

static void Reads3_a_read_is_answered_when_the_slot_of_its_round_is_executed(void **state)
{
    (void)state;
    struct seen first;
    struct seen second;
    submit(&first, TN_READ_LATEST, 500, 1);
    submit(&second, TN_READ_LATEST, 400, 2);
    assert_int_equal(rounds, 2);
    assert_int_equal(tn__reads_deadline(&reads), 400);
    notify(TN_LOG_NOTICE_READ, 2, 7, 3);
    notify(TN_LOG_NOTICE_READ, 1, 9, 3);
    assert_int_equal(second.read.slot, 7);
    tn__read_answer(&second.read, 8);
    expect_end(&second, TN_OK, 8);
    assert_int_equal(second.result.age_ns, 0);
    assert_int_equal(second.released, 0);           /* the executor has it */
    assert_true(tn__reads_deadline(&reads) <= 500); /* once more for the second, at most */
    pass(&second);
    tn__read_answer(&first.read, 9);
    timers(500); /* too late for that */
    expect_end(&first, TN_OK, 9);
    pass(&first);
    assert_int_equal(tn__reads_deadline(&reads), TN_TIME_NEVER);
}

static void a_read_waits_for_room_and_for_its_slot_in_the_queue(void **state)
{
    (void)state;
    struct seen late;
    struct seen early;
    submit(&late, TN_READ_LATEST, 500, 1);
    submit(&early, TN_READ_LATEST, 500, 1);
    has_room = false;
    notify(TN_LOG_NOTICE_READ, 1, 101, 2);
    notify(TN_LOG_NOTICE_READ, 2, 100, 2);
    assert_ptr_equal(reads.lists[TN_READ_KNOWN].first, &late.read);
    has_room = true;
    tn__reads_queue(&reads);
    tn__reads_check(&reads);
    assert_ptr_equal(reads.lists[TN_READ_QUEUED].first, &early.read);
    assert_ptr_equal(reads.lists[TN_READ_KNOWN].first, &late.read);
    queued = 101;
    tn__reads_queue(&reads);
    assert_null(reads.lists[TN_READ_KNOWN].first);
    tn__read_answer(&early.read, 100);
    pass(&early);
    tn__read_answer(&late.read, 101);
    pass(&late);
}

static void Reads3_a_failed_round_is_followed_by_another_with_a_new_number(void **state)
{
    (void)state;
    struct seen seen;
    submit(&seen, TN_READ_LATEST, TN_SECOND, 1);
    notify(TN_LOG_NOTICE_READ_FAILED, 1, 0, 10);
    assert_int_equal(tn__reads_deadline(&reads), 10 + AGAIN_NS);
    timers(9 + AGAIN_NS);
    assert_int_equal(rounds, 1);
    notify(TN_LOG_NOTICE_READ, 1, 5, 11); /* late: that round has failed */
    assert_null(reads.lists[TN_READ_QUEUED].first);
    timers(10 + AGAIN_NS);
    assert_int_equal(rounds, 2);
    notify(TN_LOG_NOTICE_READ, 2, 5, 12 + AGAIN_NS);
    assert_ptr_equal(reads.lists[TN_READ_QUEUED].first, &seen.read);
    tn__read_answer(&seen.read, 5);
    expect_end(&seen, TN_OK, 5);
    pass(&seen);
}

static void a_machine_that_refuses_at_once_is_asked_once_in_a_while(void **state)
{
    (void)state;
    struct seen seen;
    fails_at_once = true;
    clock_now = 1000;
    submit(&seen, TN_READ_LATEST, TN_SECOND, 1000);
    timers(1000);
    assert_int_equal(rounds, 1);
    clock_now = 1000 + AGAIN_NS;
    timers(clock_now);
    assert_int_equal(rounds, 2);
    tn__reads_close(&reads);
    expect_end(&seen, TN_ERROR_CLOSED, 0);
}

static void a_read_ends_at_its_deadline_wherever_it_is(void **state)
{
    (void)state;
    struct seen seen[4];
    struct seen later;
    for (uint32_t i = 0; i < 4; i++) {
        submit(&seen[i], TN_READ_LATEST, 100, 1);
    }
    submit(&later, TN_READ_LATEST, 101, 1);
    notify(TN_LOG_NOTICE_READ_FAILED, 2, 0, 2);
    notify(TN_LOG_NOTICE_READ, 3, 101, 2); /* KNOWN */
    notify(TN_LOG_NOTICE_READ, 4, 50, 2);  /* QUEUED */
    timers(99);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(seen[i].ended, 0);
    }
    timers(100);
    for (uint32_t i = 0; i < 4; i++) {
        expect_end(&seen[i], TN_ERROR_TIMEOUT, 0);
        assert_int_equal(seen[i].released, i < 3 ? 1 : 0);
    }
    assert_int_equal(later.ended, 0);
    notify(TN_LOG_NOTICE_READ, 1, 50, 100); /* no read waits for it */
    tn__read_answer(&seen[3].read, 50);     /* nor is it told twice */
    expect_end(&seen[3], TN_ERROR_TIMEOUT, 0);
    assert_int_equal(tn__reads_deadline(&reads), 101);
    pass(&seen[3]);
    tn__reads_close(&reads);
    expect_end(&later, TN_ERROR_CLOSED, 0);
}

static tn_time age_at(tn_time now)
{
    struct seen seen;
    submit(&seen, TN_READ_STALE, now + 1000, now);
    tn__read_answer(&seen.read, 3);
    expect_end(&seen, TN_OK, 3);
    pass(&seen);
    return seen.result.age_ns;
}

static void Reads4_a_stale_read_tells_the_age_of_the_executed_state(void **state)
{
    (void)state;
    machine->fresh_at = 900; /* the committed prefix is as old as that */
    assert_int_equal(age_at(1000), 100);
    machine->learner.committed = 1; /* and not executed here */
    machine->fresh_at = 1990;
    assert_int_equal(age_at(2000), 1100);
    assert_int_equal(rounds, 0);
}

static void a_closed_group_ends_each_read(void **state)
{
    (void)state;
    struct seen seen[4];
    submit(&seen[0], TN_READ_LATEST, TN_TIME_NEVER, 1);
    submit(&seen[1], TN_READ_LATEST, TN_TIME_NEVER, 1);
    submit(&seen[2], TN_READ_STALE, TN_TIME_NEVER, 1);
    notify(TN_LOG_NOTICE_READ_FAILED, 1, 0, 2);
    pass(&seen[2]); /* the executor was closed before it answered */
    tn__reads_close(&reads);
    submit(&seen[3], TN_READ_STALE, TN_TIME_NEVER, 3);
    for (uint32_t i = 0; i < 4; i++) {
        expect_end(&seen[i], TN_ERROR_CLOSED, 0);
        assert_int_equal(seen[i].released, 1);
    }
    assert_int_equal(rounds, 2);
}

#define READS_TEST(test) cmocka_unit_test_setup_teardown(test, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        READS_TEST(Reads3_a_read_is_answered_when_the_slot_of_its_round_is_executed),
        READS_TEST(a_read_waits_for_room_and_for_its_slot_in_the_queue),
        READS_TEST(Reads3_a_failed_round_is_followed_by_another_with_a_new_number),
        READS_TEST(a_machine_that_refuses_at_once_is_asked_once_in_a_while),
        READS_TEST(a_read_ends_at_its_deadline_wherever_it_is),
        READS_TEST(Reads4_a_stale_read_tells_the_age_of_the_executed_state),
        READS_TEST(a_closed_group_ends_each_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
