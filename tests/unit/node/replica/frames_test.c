/* Frames: what is built for whom, when it leaves, and what becomes of a run that is too long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "common/node_base/crc32c.h"
#include "node/replica/peers/frames.h"
#include "node/replica/apply/payload.h"
#include "support/replica_world.h"
#include "paxos/wire/codec.h"
#include "paxos/wire/log_codec.h"

#define SENT_MAX 64U

struct sent {
    uint32_t member;
    enum tn__channel channel;
    struct tn__frame_header header;
    struct tn__buffer frame;
};

static struct sent sent[SENT_MAX];
static uint32_t sent_count;
static bool refuses;
static uint32_t blocks;
static const struct tn__memory memory = {.context = &blocks, .allocate = test_allocate};
static struct tn_node_counters counters;

/* Takes the memory of the frame, as a connection does. */
static bool on_send(void *context, uint32_t member, enum tn__channel channel,
                    struct tn__buffer *frame)
{
    (void)context;
    if (refuses) {
        return false;
    }
    assert_true(sent_count < SENT_MAX);
    struct sent *one = &sent[sent_count++];
    *one = (struct sent){.member = member, .channel = channel, .frame = *frame};
    struct tn__frame_expected expected = {
        .cluster_tag = 5, .restart_word = 77, .sender = 1, .receiver = (tn_node_id)(member + 1)};
    assert_int_equal(tn__frame_open(frame->bytes, (uint32_t)frame->length, &expected, &one->header),
                     TN_FRAME_FAULT_NONE);
    *frame = (struct tn__buffer){0};
    return true;
}

static uint64_t on_counter(void *context)
{
    (void)context;
    return 99;
}

static void forget_sent(void)
{
    while (sent_count > 0) {
        memory.allocate(memory.context, sent[--sent_count].frame.bytes, 0);
    }
}

static void frames_begin(struct tn__frames *frames, uint32_t messages_max)
{
    *frames = (struct tn__frames){
        .options = {.cluster_tag = 5,
                    .restart_word = 77,
                    .members = {1, 2, 3},
                    .members_count = 3,
                    .messages_max = messages_max,
                    .counters = &counters,
                    .memory = &memory},
        .send = on_send,
        .counter = on_counter,
    };
    memset(&counters, 0, sizeof(counters));
    refuses = false;
}

static void frames_end(struct tn__frames *frames)
{
    tn__frames_check(frames);
    tn__frames_free(frames);
    forget_sent();
    assert_int_equal(blocks, 0);
}

static const struct tn_message item = {.kind = TN_MESSAGE_ACCEPT,
                                       .name_bytes = 1,
                                       .ballot = {.counter = 1 << 16 | 1, .restart_word = 77},
                                       .name = "a"};
static const struct tn_log_message vote = {
    .kind = TN_LOG_ACCEPTED,
    .slot = 1,
    .slot_end = 2,
    .ballot = {.attempt = 1, .restart_word = 77, .mode_number = 1, .node = 1}};

static void a_turn_makes_one_frame_a_member_and_kind(void **state)
{
    (void)state;
    struct tn__frames frames;
    frames_begin(&frames, 0);
    tn__frames_add_item(&frames, 6, &item); /* nobody is connected */
    assert_int_equal(counters.items_unsent, 2);
    tn__frames_connected(&frames, 1, TN_CHANNEL_CONTROL);
    tn__frames_connected(&frames, 2, TN_CHANNEL_CONTROL);
    for (uint32_t i = 0; i < 3; i++) {
        tn__frames_add_item(&frames, 6, &item);
        tn__frames_add_message(&frames, 2, &vote, NULL);
        tn__frames_check(&frames);
    }
    assert_int_equal(sent_count, 0);
    tn__frames_flush(&frames);
    assert_int_equal(sent_count, 3);
    assert_int_equal(sent[0].header.kind, TN_FRAME_ITEMS);
    assert_int_equal(sent[0].header.items_count, 3);
    assert_int_equal(sent[0].header.counter, 99);
    assert_int_equal(sent[1].header.kind, TN_FRAME_LOG);
    assert_int_equal(sent[1].member, 1);
    assert_int_equal(sent[2].member, 2);
    assert_int_equal(counters.items_out, 6);
    assert_int_equal(counters.log_messages_out, 3);
    refuses = true;
    tn__frames_add_item(&frames, 2, &item);
    tn__frames_flush(&frames);
    assert_int_equal(counters.items_unsent, 3);
    tn__frames_add_item(&frames, 2, &item);
    tn__frames_disconnected(&frames, 1); /* what was built for it is lost */
    tn__frames_flush(&frames);
    frames_end(&frames);
}

static void a_frame_that_is_full_leaves_at_once(void **state)
{
    (void)state;
    struct tn__frames frames;
    frames_begin(&frames, 1);
    tn__frames_connected(&frames, 1, TN_CHANNEL_CONTROL);
    tn__frames_connected(&frames, 2, TN_CHANNEL_CONTROL);
    tn__frames_add_message(&frames, 6, &vote, NULL);
    assert_int_equal(sent_count, 2);
    assert_memory_equal(sent[0].frame.bytes + TN_FRAME_HEADER_BYTES,
                        sent[1].frame.bytes + TN_FRAME_HEADER_BYTES,
                        sent[0].frame.length - TN_FRAME_HEADER_BYTES);
    tn__frames_flush(&frames);
    assert_int_equal(sent_count, 2);
    frames_end(&frames);
}

/* Reads the frames to a member. Returns how many entries they have, in slot order. */
static uint32_t read_entries(uint32_t member)
{
    static struct tn_log_entry entries[TN_LOG_RUN_MAX];
    static const uint8_t *payloads[TN_LOG_RUN_MAX];
    struct tn__log_reader reader;
    struct tn_log_message message;
    uint32_t count = 0;
    for (uint32_t i = 0; i < sent_count; i++) {
        assert_int_equal(sent[i].channel, TN_CHANNEL_BULK);
        tn__log_reader_begin(&reader, sent[i].frame.bytes, &sent[i].header);
        while (sent[i].member == member &&
               tn__log_reader_next(&reader, &message, entries, payloads)) {
            for (uint32_t k = 0; k < message.entries_count; k++) {
                assert_int_equal(entries[k].slot, ++count);
            }
        }
        assert_int_equal(reader.fault, TN_FRAME_FAULT_NONE);
    }
    return count;
}

static void a_run_too_long_for_one_frame_is_divided(void **state)
{
    (void)state;
    enum { RUN = 40, BYTES = 100000 };
    static uint8_t bytes[BYTES];
    static struct tn_log_entry run[RUN];
    struct tn__frames frames;
    frames_begin(&frames, 0);
    tn__frames_connected(&frames, 1, TN_CHANNEL_BULK);
    tn__frames_connected(&frames, 2, TN_CHANNEL_BULK);
    uint64_t handle = tn__payload_make(&memory, bytes, BYTES);
    for (uint32_t i = 0; i < RUN; i++) {
        run[i] = (struct tn_log_entry){.slot = i + 1,
                                       .value = {.kind = TN_LOG_VALUE_PAYLOAD,
                                                 .handle = handle,
                                                 .bytes = BYTES,
                                                 .digest = tn__crc32c(0, bytes, BYTES)}};
    }
    struct tn_log_message accept = {
        .kind = TN_LOG_ACCEPT,
        .ballot = {.attempt = 1, .restart_word = 77, .mode_number = 1, .node = 1},
        .entries_count = RUN};
    tn__frames_add_message(&frames, 6, &accept, run);
    tn__frames_flush(&frames);
    assert_int_equal(sent_count, 8); /* 4 MB to each, a frame a MiB */
    for (uint32_t i = 0; i < sent_count; i++) {
        assert_true(sent[i].frame.length <= TN_LOG_FRAME_BYTES_FULL);
    }
    assert_int_equal(read_entries(1), RUN);
    assert_int_equal(read_entries(2), RUN);
    tn__block_release(tn__block_of(handle));
    frames_end(&frames);
}

#define SHORT TN_SHORT_ITEM_BYTES_MAX
#define LOST TN_CHANNELS_END

/* The connection that a note or group report to member 1 takes. */
static enum tn__channel channel_for(struct tn__frames *frames, size_t count, bool is_group_report)
{
    static const uint8_t note[SHORT + 1];
    forget_sent();
    (is_group_report ? tn__frames_send_group_report : tn__frames_send_note)(frames, 1, note, count);
    return sent_count == 1 ? sent[0].channel : LOST;
}

static void a_long_note_takes_the_bulk_connection_if_there_is_one(void **state)
{
    (void)state;
    struct tn__frames frames;
    frames_begin(&frames, 0);
    tn__frames_connected(&frames, 1, TN_CHANNEL_CONTROL);
    assert_int_equal(channel_for(&frames, SHORT + 1, false), TN_CHANNEL_CONTROL);
    frames.awaits_bulk = 2;
    assert_int_equal(channel_for(&frames, SHORT + 1, false), LOST);
    tn__frames_connected(&frames, 1, TN_CHANNEL_BULK);
    assert_int_equal(channel_for(&frames, SHORT + 1, false), TN_CHANNEL_BULK);
    assert_int_equal(channel_for(&frames, SHORT, false), TN_CHANNEL_CONTROL);
    frames_end(&frames);
}

static void a_short_group_report_does_not_overtake_a_long_one(void **state)
{
    (void)state;
    struct tn__frames frames;
    frames_begin(&frames, 0);
    for (uint32_t connections = 0; connections < 2; connections++) {
        tn__frames_connected(&frames, 1, TN_CHANNEL_CONTROL);
        tn__frames_connected(&frames, 1, TN_CHANNEL_BULK);
        assert_int_equal(channel_for(&frames, SHORT, true), TN_CHANNEL_CONTROL);
        assert_int_equal(channel_for(&frames, SHORT + 1, true), TN_CHANNEL_BULK);
        assert_int_equal(channel_for(&frames, SHORT, true), TN_CHANNEL_BULK);
        tn__frames_disconnected(&frames, 1);
    }
    frames_end(&frames);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_turn_makes_one_frame_a_member_and_kind),
        cmocka_unit_test(a_frame_that_is_full_leaves_at_once),
        cmocka_unit_test(a_run_too_long_for_one_frame_is_divided),
        cmocka_unit_test(a_long_note_takes_the_bulk_connection_if_there_is_one),
        cmocka_unit_test(a_short_group_report_does_not_overtake_a_long_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
