/* K2: a checkpoint is copied between members that have nothing but disks and a network of one
 * queue. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/random.h"
#include "common/node_os/memory.h"
#include "node/replica/durable/transfer.h"
#include "sim/world/sim_disk.h"

enum {
    MEMBERS = 4,
    GROUP = 5,
    BLOCK_BYTES = 512,
    MAIL_MAX = 1024,
};

static const uint8_t cluster_id[16] = "cluster";

struct mail {
    uint32_t to;
    struct tn_log_message message;
    uint8_t *bytes;
    uint32_t count;
};

struct member {
    struct tn__transfer transfer;
    struct tn__sim_disk *disk;
    uint32_t index;
    uint64_t committed;
    uint32_t reports[TN_TRANSFER_ABANDONED + 1]; /* by stage */
    struct tn__transfer_progress last_report;
};

static struct member members[MEMBERS];
static struct mail mail[MAIL_MAX];
static uint32_t mail_count;
static uint32_t up; /* members that are connected */
static uint32_t asked[MEMBERS];
static tn_time now;

static void post(void *context, uint32_t to, struct tn_log_message *message, const void *bytes,
                 uint32_t count)
{
    const struct member *from = context;
    asked[to] += message->kind == TN_LOG_CHECKPOINT_ASK ? 1 : 0;
    if ((up >> to & up >> from->index & 1U) == 0) {
        return;
    }
    assert_true(mail_count < MAIL_MAX);
    struct mail *sent = &mail[mail_count++];
    *sent = (struct mail){.to = to, .message = *message, .count = count};
    sent->message.from = (uint8_t)from->index;
    sent->bytes = malloc(count + 1U);
    if (count > 0) {
        memcpy(sent->bytes, bytes, count);
    }
}

/* The highest member leads. */
static uint32_t next_member(void *context, tn_member_set tried)
{
    const struct member *from = context;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        if (i != from->index && ((up & ~tried) >> i & 1U) != 0) {
            return i;
        }
    }
    return TN_TRANSFER_NOBODY;
}

static void report(void *context, const struct tn__transfer_progress *progress)
{
    struct member *member = context;
    if (progress->stage == TN_TRANSFER_RUNNING) {
        assert_true(progress->bytes > 0);
    }
    member->reports[progress->stage] += 1;
    member->last_report = *progress;
}

static int set_up(void **state)
{
    (void)state;
    up = (1U << MEMBERS) - 1;
    now = TN_SECOND;
    memset(asked, 0, sizeof(asked));
    for (uint32_t i = 0; i < MEMBERS; i++) {
        struct member *member = &members[i];
        *member = (struct member){.disk = tn__sim_disk_new(i + 1), .index = i};
        struct tn__transfer_options options = {
            .place = {.files = tn__sim_disk_files(member->disk), .memory = tn__memory_heap},
            .group = GROUP,
            .context = member,
            .post = post,
            .report = report,
            .next_member = next_member};
        memcpy(options.cluster_id, cluster_id, sizeof(cluster_id));
        assert_int_equal(options.place.files.operations->open_directory(
                             options.place.files.context, "d", true, &options.place.directory),
                         0);
        tn__transfer_init(&member->transfer, &options);
    }
    return 0;
}

static void lose_mail(void)
{
    for (uint32_t i = 0; i < mail_count; i++) {
        free(mail[i].bytes);
    }
    mail_count = 0;
}

static int tear_down(void **state)
{
    (void)state;
    lose_mail();
    for (uint32_t i = 0; i < MEMBERS; i++) {
        tn__transfer_close(&members[i].transfer);
        tn__sim_disk_free(members[i].disk);
    }
    return 0;
}

/* ---- Checkpoints ----------------------------------------------------------------------------- */

/* One of this many bytes, which follow from the slot. */
static void save(uint32_t index, uint64_t slot, uint32_t count, uint32_t group)
{
    struct tn__checkpoint_head head = {.group = group, .block_bytes = BLOCK_BYTES, .slot = slot};
    memcpy(head.cluster_id, cluster_id, sizeof(cluster_id));
    head.id[0] = (uint8_t)(index + 1);
    head.id[1] = (uint8_t)slot;
    struct tn_checkpoint *to;
    assert_int_equal(tn__checkpoint_create(&to, &members[index].transfer.options.place, &head), 0);
    (void)tn__checkpoint_begin_part(to, 1);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t byte = (uint8_t)(slot + i * 7 + (i >> 8));
        (void)tn_checkpoint_write(to, &byte, 1);
    }
    (void)tn__checkpoint_end_part(to);
    assert_int_equal(tn__checkpoint_finish(to), 0);
    tn__checkpoint_close(to);
}

/* The copy that a member has made. */
static void must_have(uint32_t index, uint64_t slot, uint32_t count)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    char why[200];
    struct tn_checkpoint *from;
    uint32_t part;
    tn__checkpoint_name(name, GROUP, TN_CHECKPOINT_RECEIVED);
    assert_int_equal(tn__checkpoint_open(&from, &members[index].transfer.options.place, name,
                                         cluster_id, GROUP, why, sizeof(why)),
                     0);
    assert_int_equal(tn__checkpoint_head(from)->slot, slot);
    assert_int_equal(tn__checkpoint_next_part(from, &part), 0);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t byte = 0;
        size_t done = 0;
        assert_int_equal(tn_checkpoint_read(from, &byte, 1, &done), 0);
        assert_int_equal(done, 1);
        assert_int_equal(byte, (uint8_t)(slot + i * 7 + (i >> 8)));
    }
    assert_true(tn__checkpoint_part_is_read(from));
    tn__checkpoint_close(from);
}

/* ---- Running --------------------------------------------------------------------------------- */

static void look(uint32_t index)
{
    struct member *member = &members[index];
    if (tn__transfer_look(&member->transfer, member->committed, now)) {
        assert_true(tn__transfer_has_work(&member->transfer));
        tn__transfer_work(&member->transfer);
    }
    tn__transfer_check(&member->transfer);
}

static void deliver(void)
{
    struct mail first = mail[0];
    mail_count--;
    memmove(&mail[0], &mail[1], mail_count * sizeof(mail[0]));
    tn__transfer_message(&members[first.to].transfer, &first.message, first.bytes, first.count,
                         now);
    free(first.bytes);
    look(first.to);
}

static void begin(uint32_t index)
{
    tn__transfer_begin(&members[index].transfer, members[index].committed, now);
}

/* The next message arrives, or time passes. */
static void step(void)
{
    for (uint32_t i = 0; i < MEMBERS; i++) {
        look(i);
    }
    if (mail_count > 0) {
        deliver();
    } else {
        now += 100 * TN_MILLISECOND;
    }
}

/* Pieces were asked for behind the end. */
static void settle(void)
{
    for (uint32_t i = 0; i < 100; i++) {
        step();
    }
}

/* Until the copy is whole, or for this long. */
static bool run(uint32_t index, tn_time span)
{
    tn_time end = now + span;
    const struct tn__receiver *receiver = &members[index].transfer.receiver;
    while (receiver->state == TN_RECEIVER_COPIES && now < end) {
        step();
    }
    return receiver->state == TN_RECEIVER_WHOLE;
}

static void K2_a_checkpoint_is_copied_byte_by_byte(void **state)
{
    (void)state;
    const uint32_t lengths[] = {0, 1, BLOCK_BYTES - 16, BLOCK_BYTES, 40 * BLOCK_BYTES + 3};
    for (uint32_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        save(0, 100 + i, lengths[i], GROUP);
        begin(2);
        assert_true(run(2, TN_SECOND));
        must_have(2, 100 + i, lengths[i]);
        tn__transfer_rest(&members[2].transfer);
        settle();
        now += 61 * TN_SECOND; /* the sender closes its file, and opens the next one */
        look(0);
    }
    assert_int_equal(members[2].transfer.receiver.discarded, 0);
}

/* With the pauses of step(), the copy takes between 20 and 30 seconds. */
static void K2_both_sides_report_size_progress_and_end(void **state)
{
    (void)state;
    char name[TN_CHECKPOINT_NAME_BYTES];
    uint64_t bytes = 0;
    save(0, 100, 400 * BLOCK_BYTES, GROUP);
    tn__checkpoint_name(name, GROUP, "");
    assert_non_null(tn__sim_disk_peek(members[0].disk, name, &bytes));
    members[0].transfer.options.bytes_per_second = bytes / 13;
    begin(2);
    assert_true(run(2, 30 * TN_SECOND));
    for (uint32_t i = 0; i <= 2; i += 2) {
        const uint32_t expected[] = {1, 2, 1, 0};
        assert_memory_equal(members[i].reports, expected, sizeof(expected));
        assert_int_equal(members[i].last_report.is_sender, i == 0);
        assert_int_equal(members[i].last_report.member, 2 - i);
        assert_int_equal(members[i].last_report.slot, 100);
        assert_int_equal(members[i].last_report.bytes, bytes);
        assert_int_equal(members[i].last_report.total_bytes, bytes);
    }
}

static void K2_both_sides_report_a_copy_that_is_given_up(void **state)
{
    (void)state;
    save(0, 100, 400 * BLOCK_BYTES, GROUP);
    begin(2);
    while (members[2].transfer.receiver.kept < 30) {
        step();
    }
    up = 0;
    assert_false(run(2, 70 * TN_SECOND));
    const uint32_t expected[] = {1, 0, 0, 1};
    assert_memory_equal(members[0].reports, expected, sizeof(expected));
    assert_memory_equal(members[2].reports, expected, sizeof(expected));
}

/* Each piece needs five seconds, and a ping waits behind the pieces. The copy takes longer than the
 * sender keeps its file for a silent receiver. */
static void K2_no_piece_is_sent_twice_over_a_slow_link(void **state)
{
    (void)state;
    struct tn__bulk_pings pings = {.members = 1};
    const struct tn__receiver *receiver = &members[2].transfer.receiver;
    members[2].transfer.options.pings = &pings;
    up = 1U << 0 | 1U << 1 | 1U << 2;
    save(0, 100, 80 * BLOCK_BYTES, GROUP);
    begin(2);
    while (receiver->next == 0) { /* the head is short */
        step();
    }
    for (uint32_t tick = 1; receiver->state == TN_RECEIVER_COPIES; tick++) {
        assert_int_equal(receiver->member, 0);
        assert_true(tick < 50 * 90);
        now += 100 * TN_MILLISECOND;
        pings.to[0].arrived_at = now;
        look(0);
        look(2);
        for (uint32_t i = 0; i < mail_count; i++) {
            if (mail[i].to == 0) { /* a request overtakes the pieces */
                const struct mail request = mail[i];
                memmove(&mail[1], &mail[0], i * sizeof(mail[0]));
                mail[0] = request;
                deliver();
            }
        }
        if (tick % 50 == 0 && mail_count > 0) {
            deliver();
        }
    }
    must_have(2, 100, 80 * BLOCK_BYTES);
    assert_int_equal(members[0].transfer.sender.sent, receiver->kept);
}

/* The pieces wait behind other frames. Meanwhile the receiver repeats its request, and tries each
 * member several times. */
static void K2_requests_without_an_answer_queue_no_blocks(void **state)
{
    (void)state;
    up = 1U << 0 | 1U << 1 | 1U << 2;
    save(0, 100, 4 * BLOCK_BYTES, GROUP);
    save(1, 100, 4 * BLOCK_BYTES, GROUP);
    begin(2);
    for (uint32_t tick = 0; tick < 300; tick++) {
        now += 100 * TN_MILLISECOND;
        look(2);
        while (mail_count > 0) {
            if (mail[0].to == 2) {
                assert_int_equal(mail[0].message.slot, 0);
                free(mail[0].bytes);
                memmove(&mail[0], &mail[1], --mail_count * sizeof(mail[0]));
            } else {
                deliver();
            }
        }
        look(0);
        look(1);
    }
    assert_true(members[0].transfer.sender.sent > 1 && members[1].transfer.sender.sent > 1);
    assert_true(run(2, 10 * TN_SECOND));
    must_have(2, 100, 4 * BLOCK_BYTES);
}

/* Member 0 sends a piece every 200 ms. After `quick_ns` its link counts as slow, and member 1 has
 * this probe time. Returns for how long the receiver then stays, up to `slow_ns`. */
static tn_time stay_at_slow_sender(tn_time quick_ns, tn_time slow_ns, tn_time probe_ns)
{
    struct tn__transfer *transfer = &members[2].transfer;
    const tn_time slow_at = now + quick_ns;
    while (transfer->receiver.member == 0 && now < slow_at + slow_ns) {
        now += 200 * TN_MILLISECOND;
        for (uint64_t next = transfer->receiver.next; transfer->receiver.next == next;) {
            look(0);
            look(0);
            if (mail_count > 0) {
                deliver();
            }
        }
        look(2);
        tn__transfer_compare_links(transfer, now >= slow_at ? probe_ns : TN_TIME_NEVER, now);
    }
    return now - slow_at;
}

static void K2_a_slow_sender_is_left_when_another_could_have_caught_up(void **state)
{
    (void)state;
    save(0, 100, 400 * BLOCK_BYTES, GROUP);
    save(1, 101, 400 * BLOCK_BYTES, GROUP);
    begin(2);
    /* The first disturbance is shorter than the copy so far. */
    assert_int_equal(stay_at_slow_sender(10 * TN_SECOND, 9 * TN_SECOND, 0), 9 * TN_SECOND);
    assert_in_range(stay_at_slow_sender(TN_SECOND, 40 * TN_SECOND, TN_MILLISECOND), 19 * TN_SECOND,
                    21 * TN_SECOND);
    assert_true(run(2, 60 * TN_SECOND));
    must_have(2, 101, 400 * BLOCK_BYTES);
}

/* Member 1 was asked in vain, and has a quick link. It has a file only at the third return. */
static void K2_a_slow_sender_is_left_for_a_member_that_was_tried(void **state)
{
    (void)state;
    struct tn__receiver *receiver = &members[2].transfer.receiver;
    up = 7;
    save(0, 100, 400 * BLOCK_BYTES, GROUP);
    begin(2);
    receiver->tried |= 1U << 1;
    for (tn_time wait_ns = TN_SECOND; wait_ns <= 4 * TN_SECOND; wait_ns *= 2) {
        assert_in_range(stay_at_slow_sender(0, 10 * TN_SECOND, TN_MILLISECOND), wait_ns,
                        wait_ns + 400 * TN_MILLISECOND);
        assert_int_equal(receiver->member, 1);
        lose_mail();
        if (wait_ns < 4 * TN_SECOND) {
            while (receiver->member != 0) {
                step();
            }
            receiver->tried |= 1U << 1;
        }
    }
    save(1, 101, 400 * BLOCK_BYTES, GROUP);
    assert_true(run(2, 60 * TN_SECOND));
    must_have(2, 101, 400 * BLOCK_BYTES);
}

/* The copy gets 2.5 kB a second. The other link counts as quick, but has only twice that rate. */
static void K2_a_slow_sender_is_not_left_for_a_link_that_is_hardly_quicker(void **state)
{
    (void)state;
    save(0, 100, 800 * BLOCK_BYTES, GROUP);
    begin(2);
    assert_int_equal(stay_at_slow_sender(0, 150 * TN_SECOND, 2 * TN_SECOND), 150 * TN_SECOND);
    assert_true(run(2, 60 * TN_SECOND));
    must_have(2, 100, 800 * BLOCK_BYTES);
}

/* Long frames of both others keep arriving, but neither a request nor a ping reaches them. */
static void K2_senders_that_never_answer_a_ping_are_tried_in_turn(void **state)
{
    (void)state;
    struct tn__bulk_pings pings = {.members = 3};
    const struct tn__receiver *receiver = &members[2].transfer.receiver;
    members[2].transfer.options.pings = &pings;
    up = 7;
    begin(2);
    tn_time waited_ns = 0;
    for (uint32_t turn = 0; turn < 5; turn++) {
        tn_time since = now;
        while (receiver->member == turn % 2) {
            assert_in_range(now - since, 0, 200 * TN_SECOND);
            now += 100 * TN_MILLISECOND;
            pings.to[0].arrived_at = pings.to[1].arrived_at = now;
            look(2);
            lose_mail();
        }
        assert_true(now - since > waited_ns); /* so the slowest link gets its piece through */
        waited_ns = now - since;
    }
}

static void K2_a_request_is_repeated_after_two_round_trips(void **state)
{
    (void)state;
    struct tn__round_trips trips = {0};
    tn__round_trips_add(&trips, 0, 900 * TN_MILLISECOND);
    members[2].transfer.options.round_trips = &trips;
    begin(2);
    lose_mail();
    assert_false(run(2, 1800 * TN_MILLISECOND));
    assert_int_equal(asked[0], 1);
    look(2);
    assert_int_equal(asked[0], 2);
}

/* The sender makes another checkpoint meanwhile, and the connection is cut for a while. */
static void K2_a_cut_resumes_behind_the_last_piece_of_the_same_file(void **state)
{
    (void)state;
    save(0, 100, 60 * BLOCK_BYTES, GROUP);
    begin(2);
    const struct tn__receiver *receiver = &members[2].transfer.receiver;
    while (receiver->kept < 30) {
        step();
    }
    assert_int_equal(tn__transfer_hold(&members[0].transfer), 101);
    save(0, 200, 10, GROUP);
    up = 1U << 1;
    lose_mail();
    uint64_t kept = receiver->kept;
    uint64_t sent = members[0].transfer.sender.sent;
    now += 500 * TN_MILLISECOND;
    up = 15;
    assert_true(run(2, 5 * TN_SECOND));
    must_have(2, 100, 60 * BLOCK_BYTES);
    assert_true(members[0].transfer.sender.sent - sent <= 64 - kept + TN_TRANSFER_WINDOW);
    settle();
    assert_int_equal(tn__transfer_hold(&members[0].transfer), 101);
    now += 61 * TN_SECOND; /* the receiver is silent for long */
    look(0);
    assert_int_equal(tn__transfer_hold(&members[0].transfer), UINT64_MAX);
}

static void K2_another_member_sends_its_own_if_the_first_is_gone(void **state)
{
    (void)state;
    save(0, 100, 60 * BLOCK_BYTES, GROUP);
    save(1, 150, 5 * BLOCK_BYTES, GROUP);
    begin(2);
    while (members[2].transfer.receiver.kept < 30) {
        step();
    }
    up = 14;
    lose_mail();
    assert_true(run(2, 10 * TN_SECOND));
    must_have(2, 150, 5 * BLOCK_BYTES);
}

/* Members 0 and 1 have none that helps. The leader is asked last. */
static void K2_a_checkpoint_must_be_ahead_and_of_this_group(void **state)
{
    (void)state;
    members[2].committed = 100;
    save(0, 100, 10, GROUP);
    save(3, 101, 3000, GROUP);
    char name[TN_CHECKPOINT_NAME_BYTES];
    char other[TN_CHECKPOINT_NAME_BYTES];
    save(1, 500, 10, GROUP + 1);
    const struct tn__checkpoint_place *place = &members[1].transfer.options.place;
    tn__checkpoint_name(name, GROUP, "");
    tn__checkpoint_name(other, GROUP + 1, "");
    assert_int_equal(
        place->files.operations->rename(place->files.context, place->directory, other, name), 0);
    begin(2);
    assert_true(run(2, 5 * TN_SECOND));
    must_have(2, 101, 3000);
    assert_true(asked[0] > 0 && asked[1] > 0);
    assert_int_equal(members[2].transfer.receiver.discarded, 2);
}

/* Member 0 is asked first, and has the file open that member 1 copied a moment ago. */
static void K2_an_open_file_that_does_not_help_gives_way_to_the_newest(void **state)
{
    (void)state;
    up = 7;
    save(0, 100, 10, GROUP);
    begin(1);
    assert_true(run(1, TN_SECOND));
    save(0, 200, 3000, GROUP);
    members[2].committed = 100;
    begin(2);
    assert_true(run(2, TN_SECOND));
    must_have(2, 200, 3000);
    assert_int_equal(tn__transfer_hold(&members[0].transfer), 201);
    assert_int_equal(members[2].transfer.receiver.discarded, 0);
}

static void K2_no_damaged_piece_is_kept(void **state)
{
    (void)state;
    save(0, 100, 100 * BLOCK_BYTES, GROUP);
    save(1, 90, 20 * BLOCK_BYTES, GROUP);
    begin(2);
    uint64_t random = 3;
    while (members[2].transfer.receiver.state == TN_RECEIVER_COPIES) {
        for (uint32_t i = 0; i < mail_count; i++) {
            if (mail[i].message.from == 0 && mail[i].count > 0 && mail[i].message.slot == 12) {
                mail[i].bytes[tn__random_below(&random, mail[i].count)] ^= 1;
            }
        }
        step();
    }
    must_have(2, 90, 20 * BLOCK_BYTES);
    assert_int_equal(members[2].transfer.receiver.discarded, 1);
    assert_true(members[0].transfer.sender.sent <= 12 + TN_TRANSFER_WINDOW); /* it ends at once */
}

static void a_head_of_a_later_version_is_no_damaged_piece(void **state)
{
    (void)state;
    const struct tn__receiver *receiver = &members[2].transfer.receiver;
    save(0, 100, 20 * BLOCK_BYTES, GROUP);
    begin(2);
    for (uint32_t steps = 0; steps < 100 && receiver->fault == TN_OK; steps++) {
        look(0);
        if (mail_count > 0 && mail[0].count == TN_CHECKPOINT_HEAD_BYTES) {
            mail[0].bytes[8] = 2;
            tn__put_u32(mail[0].bytes + 4092, tn__crc32c(0, mail[0].bytes, 4092));
        }
        step();
    }
    assert_int_equal(receiver->fault, TN_ERROR_VERSION);
    assert_int_equal(receiver->discarded, 0);
}

static void K2_a_full_disk_is_tried_again_later(void **state)
{
    (void)state;
    save(0, 100, 20 * BLOCK_BYTES, GROUP);
    begin(2);
    struct tn__sim_disk_plan plan = {.fail_at = 8};
    tn__sim_disk_arm(members[2].disk, &plan);
    assert_false(run(2, TN_SECOND));
    assert_int_not_equal(members[2].transfer.receiver.failed_end, 0);
    plan = (struct tn__sim_disk_plan){0};
    tn__sim_disk_arm(members[2].disk, &plan);
    assert_true(run(2, 20 * TN_SECOND));
    assert_int_equal(members[2].transfer.receiver.failed_end, 0);
    must_have(2, 100, 20 * BLOCK_BYTES);
}

/* As the log is read for members that lag: new commits share the loop, the disk and the network. */
static void C2_pieces_are_sent_no_faster_than_the_option_allows(void **state)
{
    (void)state;
    members[0].transfer.options.bytes_per_second = 100 * BLOCK_BYTES;
    save(0, 100, 200 * BLOCK_BYTES, GROUP);
    begin(2);
    tn_time begin = now;
    assert_true(run(2, 10 * TN_SECOND));
    must_have(2, 100, 200 * BLOCK_BYTES);
    assert_in_range(now - begin, 2 * TN_SECOND, 9 * TN_SECOND);
}

/* Member 0 has replaced the checkpoint that it sends, and its log waits. Returns the time for which
 * it still holds the log. */
static tn_time hold_log_during_wait(uint64_t slot, tn_time *paused_at)
{
    struct tn__transfer *transfer = &members[0].transfer;
    save(0, slot, 20 * BLOCK_BYTES, GROUP);
    transfer->sender.newest = slot;
    begin(2);
    assert_true(run(2, TN_SECOND));
    tn__transfer_rest(&members[2].transfer);
    lose_mail();
    transfer->sender.newest = slot + 1;
    transfer->sender.needs_space = true;
    transfer->sender.waits_since = now;
    transfer->sender.paused_at = paused_at;
    transfer->sender.senders_count = 2;
    while (tn__transfer_hold(transfer) == slot + 1) {
        tn__transfer_heard(transfer, now);
        step();
    }
    return now - transfer->sender.waits_since;
}

/* The other sender may pause for as long. */
static void K9_pauses_for_a_receiver_are_short_and_take_a_tenth_of_the_time(void **state)
{
    (void)state;
    tn_time paused_at = 0;
    tn_time begun_at = now;
    tn_time sum_ns = 0;
    uint32_t pauses = 0;
    for (uint64_t slot = 100; now < begun_at + 200 * TN_SECOND; slot += 100) {
        tn_time held_ns = hold_log_during_wait(slot, &paused_at);
        assert_true(held_ns < 2 * TN_SECOND);
        sum_ns += held_ns;
        pauses += held_ns >= TN_SECOND;
        now += 5 * TN_SECOND;
    }
    assert_true(2 * sum_ns <= (now - begun_at) / 10);
    assert_true(pauses >= 2);
}

static void K9_the_groups_of_a_node_share_one_pause(void **state)
{
    (void)state;
    now += 10 * TN_SECOND;
    tn_time paused_at = now - 2 * TN_SECOND; /* for another group */
    assert_true(hold_log_during_wait(100, &paused_at) < TN_SECOND / 2);
}

static void K9_a_receiver_that_loses_its_file_is_outrun_until_it_has_caught_up(void **state)
{
    (void)state;
    struct tn__transfer *transfer = &members[2].transfer;
    const struct tn_log_message gone = {.kind = TN_LOG_CHECKPOINT_PIECE, .from = 0};
    now += 10 * TN_SECOND;
    save(0, 100, 200 * BLOCK_BYTES, GROUP);
    begin(2);
    while (transfer->receiver.kept == 0) {
        step();
    }
    tn__transfer_work(transfer);
    assert_false(transfer->receiver.is_outrun);
    tn__transfer_message(transfer, &gone, NULL, 0, now);
    tn__transfer_caught_up(transfer, now);
    assert_true(transfer->receiver.is_outrun);
    tn__transfer_rest(transfer);
    assert_true(transfer->receiver.is_outrun);
    tn__transfer_caught_up(transfer, now);
    assert_false(transfer->receiver.is_outrun);
}

static void K9_so_is_one_that_needs_another_copy_before_it_has_caught_up(void **state)
{
    (void)state;
    struct tn__transfer *transfer = &members[2].transfer;
    tn__transfer_begin(transfer, 10, now);
    tn__transfer_follow(transfer, false, 10, now); /* the others are out of reach for a while */
    tn__transfer_begin(transfer, 10, now);
    tn__transfer_follow(transfer, false, 20, now);
    tn__transfer_caught_up(transfer, now + 10 * TN_SECOND);
    tn__transfer_begin(transfer, 30, now);
    assert_false(transfer->receiver.is_outrun);
    tn__transfer_follow(transfer, false, 40, now);
    tn__transfer_caught_up(transfer, now + TN_SECOND); /* it can't know that yet */
    tn__transfer_begin(transfer, 40, now);
    assert_true(transfer->receiver.is_outrun);
}

static void K2_a_copy_that_is_not_needed_any_more_is_given_up(void **state)
{
    (void)state;
    struct tn__transfer *transfer = &members[2].transfer;
    save(0, 100, 20 * BLOCK_BYTES, GROUP);
    begin(2);
    step();
    tn__transfer_follow(transfer, false, 50, now);
    assert_int_equal(transfer->receiver.state, TN_RECEIVER_RESTS);
    assert_int_equal(tn__transfer_deadline(transfer), TN_TIME_NEVER);
    lose_mail();
    begin(2);
    assert_true(run(2, TN_SECOND));
    tn__transfer_follow(transfer, true, 100, now); /* the log has gone on to its slot */
    assert_int_equal(transfer->receiver.state, TN_RECEIVER_COPIES);
}

/* Loading it would take the state machines back. */
static void K2_a_copy_that_the_log_has_overtaken_is_never_whole(void **state)
{
    (void)state;
    const struct tn__receiver *receiver = &members[2].transfer.receiver;
    save(0, 100, 5 * BLOCK_BYTES, GROUP);
    begin(2);
    for (uint32_t i = 0; i < 1000 && !receiver->job_whole; i++) {
        step();
        assert_int_equal(receiver->state, TN_RECEIVER_COPIES);
    }
    assert_true(receiver->job_whole); /* the last piece is written, and not looked at yet */
    members[2].committed = 100;
    look(2);
    assert_int_equal(receiver->state, TN_RECEIVER_COPIES);
    assert_false(run(2, TN_SECOND));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(K2_a_checkpoint_is_copied_byte_by_byte),
        TEST(K2_both_sides_report_size_progress_and_end),
        TEST(K2_both_sides_report_a_copy_that_is_given_up),
        TEST(K2_no_piece_is_sent_twice_over_a_slow_link),
        TEST(K2_requests_without_an_answer_queue_no_blocks),
        TEST(K2_a_slow_sender_is_left_when_another_could_have_caught_up),
        TEST(K2_a_slow_sender_is_left_for_a_member_that_was_tried),
        TEST(K2_a_slow_sender_is_not_left_for_a_link_that_is_hardly_quicker),
        TEST(K2_senders_that_never_answer_a_ping_are_tried_in_turn),
        TEST(K2_a_request_is_repeated_after_two_round_trips),
        TEST(K2_a_cut_resumes_behind_the_last_piece_of_the_same_file),
        TEST(K2_another_member_sends_its_own_if_the_first_is_gone),
        TEST(K2_a_checkpoint_must_be_ahead_and_of_this_group),
        TEST(K2_an_open_file_that_does_not_help_gives_way_to_the_newest),
        TEST(K2_no_damaged_piece_is_kept),
        TEST(a_head_of_a_later_version_is_no_damaged_piece),
        TEST(K2_a_full_disk_is_tried_again_later),
        TEST(C2_pieces_are_sent_no_faster_than_the_option_allows),
        TEST(K9_pauses_for_a_receiver_are_short_and_take_a_tenth_of_the_time),
        TEST(K9_the_groups_of_a_node_share_one_pause),
        TEST(K9_a_receiver_that_loses_its_file_is_outrun_until_it_has_caught_up),
        TEST(K9_so_is_one_that_needs_another_copy_before_it_has_caught_up),
        TEST(K2_a_copy_that_is_not_needed_any_more_is_given_up),
        TEST(K2_a_copy_that_the_log_has_overtaken_is_never_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
