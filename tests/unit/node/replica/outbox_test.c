/* The outbox: messages wait for their writes in any order, against a plain list; and a guard behind
 * the ring of entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "common/base/random.h"
#include "node/replica/peers/outbox.h"

#define SLOTS 16U
#define ENTRIES 64U
#define GUARD 0xabcdef0123456789ULL
#define SELF 1U
#define OTHERS 6U

static struct tn__outbox_slot slots[2][SLOTS];
static struct tn_log_entry entries[2][ENTRIES + 1];
static struct tn__outbox outbox;
static struct tn__outbox_line line;

static void outbox_begin(void)
{
    memset(slots, 0xa5, sizeof(slots)); /* any contents will do */
    entries[0][ENTRIES].slot = entries[1][ENTRIES].slot = GUARD;
    outbox = (struct tn__outbox){0};
    line = (struct tn__outbox_line){0};
    struct tn__outbox_ring ring = {.slots_count = SLOTS, .entries_count = ENTRIES};
    outbox.waiting = outbox.own = ring;
    outbox.waiting.slots = slots[0];
    outbox.waiting.entries = entries[0];
    outbox.own.slots = slots[1];
    outbox.own.entries = entries[1];
}

/* A message with `count` entries. False: it is not kept. */
static bool post(uint64_t id, uint64_t after, tn_member_set to, uint32_t count)
{
    struct tn_log_entry own[ENTRIES + 1];
    for (uint32_t i = 0; i < count; i++) {
        own[i] = (struct tn_log_entry){.slot = id * 1000 + i};
    }
    struct tn__outbox_slot *kept;
    tn_member_set now = tn__outbox_post(&outbox, &line, after, to, SELF, own, count, &kept);
    assert_int_equal(now, after <= line.durable ? to & ~SELF : 0);
    if (kept != NULL) {
        kept->message = (struct tn_log_message){.id = id, .to = to & ~now, .entries_count = count};
    }
    return kept != NULL;
}

static void expect_next(uint64_t id)
{
    struct tn__outbox_slot *slot = tn__outbox_next(&outbox);
    assert_non_null(slot);
    assert_int_equal(slot->message.id, id);
    const struct tn_log_entry *kept = tn__outbox_entries(&outbox, slot);
    for (uint32_t i = 0; i < slot->message.entries_count; i++) {
        assert_int_equal(kept[i].slot, id * 1000 + i);
    }
    assert_int_equal(entries[0][ENTRIES].slot, GUARD);
    assert_int_equal(entries[1][ENTRIES].slot, GUARD);
    tn__outbox_free(&outbox, slot, true);
}

/* By its id: the write that the message waits for; 0: it is gone, or was never kept. */
#define MESSAGES 400U
static uint64_t waits[MESSAGES + 1];

static void V3_each_message_becomes_ready_with_its_write_in_the_order_of_posting(void **state)
{
    (void)state;
    uint64_t dropped = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        uint64_t random = seed;
        outbox_begin();
        memset(waits, 0, sizeof(waits));
        for (uint64_t id = 1; id <= MESSAGES; id++) {
            line.appended += tn__random_below(&random, 2);
            uint64_t behind = tn__random_below(&random, 3);
            uint64_t after = line.appended > behind ? line.appended - behind : 0;
            uint32_t count = (uint32_t)tn__random_below(&random, 20);
            bool kept = after > line.durable && post(id, after, OTHERS | SELF, count);
            waits[id] = kept ? after : 0;
            tn__outbox_check(&outbox);
            if (tn__random_below(&random, 3) != 0) {
                continue;
            }
            uint64_t under_way = line.appended - line.durable;
            tn__outbox_written(&outbox, &line,
                               line.durable + tn__random_below(&random, under_way + 1));
            for (uint64_t i = 1; i <= id; i++) {
                if (waits[i] != 0 && waits[i] <= line.durable) {
                    expect_next(i);
                    waits[i] = 0;
                }
            }
            tn__outbox_check(&outbox);
            assert_int_equal(tn__outbox_check_line(&line), outbox.waiting.used);
        }
        dropped += outbox.dropped;
    }
    assert_true(dropped > 0); /* the rings were full now and then */
}

static void N3_a_message_to_itself_is_kept_apart_from_those_that_wait(void **state)
{
    (void)state;
    outbox_begin();
    line.appended = 1;
    for (uint64_t id = 1; id <= SLOTS; id++) {
        assert_true(post(id, 1, OTHERS, 0));
    }
    assert_false(post(20, 1, OTHERS, 0)); /* no room for another one that waits */
    assert_int_equal(outbox.dropped, 1);
    assert_false(post(21, 0, OTHERS, 3)); /* sent at once, and not kept */
    assert_true(post(22, 0, OTHERS | SELF, 3));
    assert_true(post(23, 0, SELF, ENTRIES - 3));
    assert_false(post(24, 0, SELF, 1)); /* no room for its entry */
    expect_next(22);
    expect_next(23);
    assert_null(tn__outbox_next(&outbox));
    tn__outbox_check(&outbox);
}

static void F4_what_waits_for_a_failed_write_or_an_earlier_one_is_dropped(void **state)
{
    (void)state;
    outbox_begin();
    line.appended = 3;
    for (uint64_t id = 1; id <= 3; id++) {
        assert_true(post(id, 4 - id, OTHERS, 1));
    }
    tn__outbox_fail(&outbox, &line, 2);
    assert_int_equal(outbox.dropped, 2);
    tn__outbox_written(&outbox, &line, 3);
    expect_next(1);
    assert_null(tn__outbox_next(&outbox));
    tn__outbox_check(&outbox);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(V3_each_message_becomes_ready_with_its_write_in_the_order_of_posting),
        cmocka_unit_test(N3_a_message_to_itself_is_kept_apart_from_those_that_wait),
        cmocka_unit_test(F4_what_waits_for_a_failed_write_or_an_earlier_one_is_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
