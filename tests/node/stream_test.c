/* Streams between a listener and a dialler on one loop: bytes arrive whole and in order, ends are
 * told once, nothing grows without bound. Each test runs the loop until it has nothing left to do,
 * so a handle that is forgotten hangs it, and a leak is found by the address sanitizer. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "node/net/listener.h"
#include "node/net/stream_internal.h"
#include "common/os/clock.h"

struct side {
    struct tn__stream *stream;
    uint8_t *got; /* all bytes taken */
    size_t got_bytes;
    size_t room;         /* of `got` */
    size_t took_at_most; /* in one call; 0: all */
    uint32_t opened;
    uint32_t closed;
    int error;
    char why[128];
    size_t unit; /* it takes only multiples of this, as of frames; 0: any number */
    bool close_when_open;
    bool never_take;
    bool pause_at_bytes; /* the first time, and take none */
    uint32_t drained;
};

static struct {
    uv_loop_t loop;
    struct tn__net *net;
    struct tn__listener *listener;
    uv_timer_t patience;
    char address[32];
    struct side accepted;
    struct side dialled;
    struct tn__stream_options options;
} world;

static void on_open(void *owner)
{
    struct side *side = owner;
    side->opened += 1;
    if (side->close_when_open) {
        tn__stream_close(side->stream);
        side->stream = NULL;
    }
}

static size_t on_bytes(void *owner, const uint8_t *bytes, size_t length)
{
    struct side *side = owner;
    if (side->never_take) {
        return 0;
    }
    if (side->pause_at_bytes) {
        side->pause_at_bytes = false;
        tn__stream_pause(side->stream);
        return 0;
    }
    size_t taken =
        side->took_at_most != 0 && length > side->took_at_most ? side->took_at_most : length;
    taken -= side->unit != 0 ? taken % side->unit : 0;
    if (side->got_bytes + taken >= side->room) { /* doubled: a sanitizer copies at each realloc() */
        side->room = 2 * (side->got_bytes + taken + 1);
        side->got = realloc(side->got, side->room);
    }
    memcpy(side->got + side->got_bytes, bytes, taken);
    side->got_bytes += taken;
    return taken;
}

static void on_close(void *owner, int error, const char *why)
{
    struct side *side = owner;
    side->closed += 1;
    side->error = error;
    side->stream = NULL;
    snprintf(side->why, sizeof(side->why), "%s", why);
}

static void on_drained(void *owner)
{
    struct side *side = owner;
    side->drained += 1;
    assert_int_equal(tn__stream_unsent(side->stream), 0);
}

static const struct tn__stream_events events = {
    .on_open = on_open, .on_bytes = on_bytes, .on_close = on_close, .on_drained = on_drained};

static void on_accept(void *owner, struct tn__net *net, uv_stream_t *listening)
{
    struct side *side = owner;
    struct tn__stream_options options = world.options;
    options.owner = side;
    side->stream = tn__stream_accept(net, &options, listening);
    tn__listener_close(world.listener); /* one connection a test */
    world.listener = NULL;
}

static void on_impatience(uv_timer_t *timer)
{
    (void)timer;
    print_error("the loop did not come to its end\n");
    abort(); /* end() would wait for the same loop */
}

static int begin(void **state)
{
    (void)state;
    memset(&world, 0, sizeof(world));
    assert_int_equal(uv_loop_init(&world.loop), 0);
    world.net = calloc(1, sizeof(*world.net));
    world.net->loop = &world.loop;
    world.options.events = &events;
    world.options.input_bytes_max = 1000;
    world.options.output_bytes_max = 1U << 20;
    char why[128];
    assert_int_equal(tn__listener_open(&world.listener, world.net, "127.0.0.1:0", on_accept,
                                       &world.accepted, why, sizeof(why)),
                     0);
    snprintf(world.address, sizeof(world.address), "127.0.0.1:%u",
             (unsigned)tn__listener_port(world.listener));
    uv_timer_init(&world.loop, &world.patience);
    uv_timer_start(&world.patience, on_impatience, 60000, 0);
    uv_unref((uv_handle_t *)&world.patience);
    return 0;
}

static int end(void **state)
{
    (void)state;
    uv_close((uv_handle_t *)&world.patience, NULL);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.net->streams_count, 0);
    assert_int_equal(uv_loop_close(&world.loop), 0);
    tn__tls_context_close(world.options.tls);
    free(world.net);
    free(world.accepted.got);
    free(world.dialled.got);
    return 0;
}

/* Both sides have a certificate that is derived from one cluster key. */
static int begin_with_tls(void **state)
{
    static const struct tn__derived_keys keys = {.secrets = {{1}}, .count = 1};
    const struct tn__tls_files files = {.derived = {.stage = TN_DERIVED_TLS_REQUIRE,
                                                    .keys = &keys,
                                                    .name = "a",
                                                    .hosts = "127.0.0.1",
                                                    .now_s = (int64_t)tn__clock_calendar()}};
    char why[256];
    begin(state);
    assert_int_equal(tn__tls_context_open(&world.options.tls, &files, why, sizeof(why)), 0);
    return 0;
}

static void dial(const char *text)
{
    struct tn__stream_options options = world.options;
    options.owner = &world.dialled;
    world.dialled.stream = tn__stream_dial(world.net, &options, text, 0);
    assert_non_null(world.dialled.stream);
}

static void run_until_open(void)
{
    while (world.accepted.opened == 0 || world.dialled.opened == 0) {
        assert_true(uv_run(&world.loop, UV_RUN_ONCE) != 0);
    }
}

static void bytes_written_before_the_opening_and_after_arrive_in_order(void **state)
{
    (void)state;
    dial(world.address);
    world.accepted.took_at_most = 7; /* so that bytes are left and given again */
    tn__stream_write(world.dialled.stream, "first ", 6);
    run_until_open();
    tn__stream_write(world.dialled.stream, "second ", 7);
    tn__stream_write(world.dialled.stream, "third", 5);
    tn__stream_finish(world.dialled.stream, 10000);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.closed, 1);
    assert_int_equal(world.accepted.error, TN_ERROR_CLOSED);
    assert_int_equal(world.dialled.closed, 0); /* who closes is not told */
    assert_true(world.accepted.got_bytes >= 7);
    assert_memory_equal(world.accepted.got, "first second third", world.accepted.got_bytes);
}

static void a_megabyte_arrives_whole_though_the_kernel_takes_it_in_parts(void **state)
{
    (void)state;
    dial(world.address);
    run_until_open();
    enum { BYTES = 1000000 };
    uint8_t *sent = malloc(BYTES);
    for (uint32_t i = 0; i < BYTES; i++) {
        sent[i] = (uint8_t)(i * 2654435761U >> 13);
    }
    tn__stream_write(world.dialled.stream, sent, BYTES);
    tn__stream_finish(world.dialled.stream, 30000);
    world.dialled.stream = NULL;
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.got_bytes, BYTES);
    assert_memory_equal(world.accepted.got, sent, BYTES);
    free(sent);
}

static void a_turn_reads_a_bounded_part_of_a_flood(void **state)
{
    (void)state;
    static uint8_t bytes[16 << 20];
    world.options.output_bytes_max = sizeof(bytes);
    dial(world.address);
    run_until_open();
    tn__stream_write(world.dialled.stream, bytes, sizeof(bytes));
    tn__stream_finish(world.dialled.stream, 60000);
    size_t most = 0;
    for (bool runs = true; runs;) {
        size_t before = world.accepted.got_bytes;
        runs = uv_run(&world.loop, UV_RUN_ONCE) != 0;
        size_t got = world.accepted.got_bytes - before;
        most = got > most ? got : most;
    }
    assert_int_equal(world.accepted.got_bytes, sizeof(bytes));
    assert_in_range(most, 1, TN_NET_INPUT_BYTES);
}

static void who_does_not_read_is_cut_before_the_output_grows_past_its_bound(void **state)
{
    (void)state;
    dial(world.address);
    run_until_open();
    tn__stream_pause(world.accepted.stream);
    static uint8_t bytes[65536];
    for (uint32_t i = 0; i < 1000 && world.dialled.closed == 0; i++) {
        if (world.dialled.stream != NULL) {
            tn__stream_write(world.dialled.stream, bytes, sizeof(bytes));
            tn__stream_flush(world.dialled.stream);
            assert_true(tn__stream_unsent(world.dialled.stream) <= world.options.output_bytes_max);
        }
        uv_run(&world.loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(world.dialled.closed, 1);
    assert_int_equal(world.dialled.error, TN_ERROR_BUSY);
    tn__stream_resume(world.accepted.stream);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.closed, 1);
}

/* While one side is paused, the other can't get rid of more than the sockets hold, and learns when
 * all has gone. The paused side still sees that the connection has ended, and loses nothing. */
static void a_paused_stream_holds_the_other_side_back_and_loses_nothing(void **state)
{
    (void)state;
    enum { BYTES = 16 << 20 };
    world.options.output_bytes_max = BYTES;
    world.options.read_bytes_max = world.options.input_bytes_max;
    world.accepted.pause_at_bytes = true;
    dial(world.address);
    run_until_open();
    uint8_t *sent = malloc(BYTES);
    for (uint32_t i = 0; i < BYTES; i++) {
        sent[i] = (uint8_t)(i * 2654435761U >> 13);
    }
    tn__stream_write(world.dialled.stream, sent, BYTES);
    tn__stream_flush(world.dialled.stream);
    for (int i = 0; i < 1000; i++) {
        uv_run(&world.loop, UV_RUN_NOWAIT);
    }
    assert_false(world.accepted.pause_at_bytes);
    assert_int_equal(world.accepted.got_bytes, 0);
    assert_int_equal(world.dialled.drained, 0);
    assert_true(tn__stream_unsent(world.dialled.stream) > 0);
    uint64_t before = tn__stream_sent(world.dialled.stream);
    assert_true(before > 0 && before < BYTES);
    assert_false(tn__stream_has_ended(world.accepted.stream));
    tn__stream_resume(world.accepted.stream);
    while (world.dialled.drained == 0 || world.accepted.got_bytes < BYTES) {
        assert_true(uv_run(&world.loop, UV_RUN_ONCE) != 0);
    }
    assert_int_equal(tn__stream_sent(world.dialled.stream), BYTES);
    tn__stream_pause(world.accepted.stream);
    tn__stream_write(world.dialled.stream, "last", 4);
    tn__stream_flush(world.dialled.stream);
    tn__stream_close(world.dialled.stream);
    while (!tn__stream_has_ended(world.accepted.stream)) {
        uv_run(&world.loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(world.accepted.closed, 0);
    tn__stream_resume(world.accepted.stream);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.closed, 1);
    assert_int_equal(world.accepted.got_bytes, BYTES + 4);
    assert_memory_equal(world.accepted.got, sent, BYTES);
    assert_memory_equal(world.accepted.got + BYTES, "last", 4);
    free(sent);
}

static void input_that_is_never_taken_is_cut_at_its_bound(void **state)
{
    (void)state;
    world.accepted.never_take = true;
    dial(world.address);
    run_until_open();
    static uint8_t bytes[4000];
    tn__stream_write(world.dialled.stream, bytes, sizeof(bytes));
    tn__stream_flush(world.dialled.stream);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.closed, 1);
    assert_int_equal(world.accepted.error, TN_ERROR_TOO_LARGE);
    assert_int_equal(world.dialled.closed, 1);
}

static void a_cut_inside_a_call_is_told_after_it_and_once(void **state)
{
    (void)state;
    dial(world.address);
    run_until_open();
    tn__stream_cut(world.dialled.stream, TN_ERROR_TIMEOUT, "for a reason");
    tn__stream_cut(world.dialled.stream, TN_ERROR_IO, "for another");
    assert_int_equal(world.dialled.closed, 0);
    tn__stream_write(world.dialled.stream, "x", 1); /* harmless until then */
    tn__stream_flush(world.dialled.stream);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.dialled.closed, 1);
    assert_int_equal(world.dialled.error, TN_ERROR_TIMEOUT);
    assert_string_equal(world.dialled.why, "for a reason");
}

static void an_owner_may_close_inside_its_callbacks(void **state)
{
    (void)state;
    world.accepted.close_when_open = true;
    dial(world.address);
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.opened, 1);
    assert_int_equal(world.accepted.closed, 0);
    assert_int_equal(world.dialled.closed, 1);
}

/* The first write to a closed connection gets a reset, and the second one fails. */
static void last_bytes_are_read_although_a_write_finds_the_close_first(void **state)
{
    (void)state;
    struct tn__stream_events reading = events;
    reading.reads_to_end = true;
    (void)signal(SIGPIPE, SIG_IGN);
    world.options.events = &reading;
    dial(world.address);
    run_until_open();
    tn__stream_write(world.dialled.stream, "last", 4);
    tn__stream_finish(world.dialled.stream, 10000);
    for (uint32_t i = 0; i < 10; i++) {
        tn__stream_write(world.accepted.stream, "ping", 4);
        tn__stream_flush(world.accepted.stream);
    }
    uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(world.accepted.got_bytes, 4);
    assert_int_equal(world.accepted.closed, 1);
}

/* ---- Long frames ----------------------------------------------------------------------------- */

enum { BULK_BYTES = 24 << 20, BULK_BYTES_MAX = 25 << 20, BULK_UNIT = 3 << 18 };

static uint8_t byte_at(size_t position)
{
    return (uint8_t)(position * 2654435761U >> 13);
}

/* The accepting side does not read yet. */
static void open_bulk(void)
{
    dial(world.address);
    run_until_open();
    tn__stream_bound(world.dialled.stream, BULK_UNIT, BULK_BYTES_MAX);
    tn__stream_bound(world.accepted.stream, BULK_UNIT, BULK_BYTES_MAX);
    tn__stream_bound_kernel(world.dialled.stream, 65536);
    tn__stream_pause(world.accepted.stream);
    world.accepted.unit = BULK_UNIT;
}

/* Give the next bytes as one frame. A long one must not be copied, whatever waits before it. */
static void give(size_t *position, size_t length)
{
    struct tn__buffer frame = {0};
    assert_true(tn__buffer_reserve(&frame, length));
    while (frame.length < length) {
        frame.bytes[frame.length++] = byte_at((*position)++);
    }
    const uint8_t *built = frame.bytes;
    tn__stream_give(world.dialled.stream, &frame);
    assert_int_equal(frame.length, 0);
    if (length >= TN_SEND_QUEUE_LONG_BYTES && tn__stream_is_open(world.dialled.stream)) {
        assert_ptr_not_equal(frame.bytes, built);
    }
    free(frame.bytes);
}

/* Several flushes find a write in flight, and the last one more chunks than one write takes. */
static void give_mixed_frames(void)
{
    static const size_t lengths[] = {10, 100000, 1 << 20, 3, 500, 40000, 32767, 32767, 32768};
    size_t position = 0;
    for (uint32_t i = 0; position < BULK_BYTES; i++) {
        size_t length = lengths[i % (sizeof(lengths) / sizeof(lengths[0]))];
        give(&position, length < BULK_BYTES - position ? length : BULK_BYTES - position);
        if (i % 5 == 0 && position < BULK_BYTES) {
            const uint8_t byte = byte_at(position++);
            tn__stream_write(world.dialled.stream, &byte, 1);
        }
        if (i % 7 == 0 && position < BULK_BYTES / 2) {
            tn__stream_flush(world.dialled.stream);
            uv_run(&world.loop, UV_RUN_NOWAIT);
        }
    }
    tn__stream_flush(world.dialled.stream);
}

static void expect_all_bytes_once_the_peer_reads(void)
{
    assert_true(tn__stream_unsent(world.dialled.stream) > 0);
    assert_int_equal(world.accepted.got_bytes, 0);
    tn__stream_resume(world.accepted.stream);
    while (world.dialled.drained == 0 || world.accepted.got_bytes < BULK_BYTES) {
        assert_int_equal(world.dialled.closed + world.accepted.closed, 0);
        uv_run(&world.loop, UV_RUN_ONCE);
    }
    size_t wrong = 0;
    for (size_t i = 0; i < BULK_BYTES; i++) {
        wrong += world.accepted.got[i] != byte_at(i);
    }
    assert_int_equal(wrong, 0);
}

static void short_and_long_frames_wait_for_a_slow_reader_and_keep_their_order(void **state)
{
    (void)state;
    open_bulk();
    give_mixed_frames();
    expect_all_bytes_once_the_peer_reads();
    struct tn__stream *sender = world.dialled.stream;
    struct tn__stream *receiver = world.accepted.stream;
    for (uint32_t i = 0; i < 2; i++) { /* the first call follows traffic, the second one none */
        assert_true(sender->wire.spares_capacity > TN_NET_INPUT_BYTES);
        assert_true(receiver->kept.capacity > TN_NET_INPUT_BYTES);
        tn__stream_trim(sender);
        tn__stream_trim(receiver);
    }
    assert_true(sender->wire.spares_capacity <= TN_NET_INPUT_BYTES);
    assert_true(sender->plain.spares_capacity <= TN_NET_INPUT_BYTES);
    assert_int_equal(receiver->kept.capacity, 0);
}

static void later_bytes_do_not_move_those_of_a_write_in_flight(void **state)
{
    (void)state;
    open_bulk();
    struct tn__stream *sender = world.dialled.stream;
    for (size_t position = 0; position < BULK_BYTES;) {
        uint8_t bytes[4096];
        for (size_t i = 0; i < sizeof(bytes); i++) {
            bytes[i] = byte_at(position++);
        }
        tn__stream_write(sender, bytes, sizeof(bytes));
        tn__stream_flush(sender);
        assert_true(sender->writing_bytes + sender->wire.offset <= sender->wire.chunks_length);
    }
    expect_all_bytes_once_the_peer_reads();
}

static void long_frames_count_against_the_bound_of_the_output(void **state)
{
    (void)state;
    open_bulk();
    size_t position = 0;
    size_t unsent = 0;
    while (tn__stream_is_open(world.dialled.stream)) {
        assert_true(position < 4U * BULK_BYTES);
        tn__stream_flush(world.dialled.stream);
        unsent = tn__stream_unsent(world.dialled.stream);
        give(&position, 1 << 20);
    }
    assert_in_range(unsent, BULK_BYTES_MAX - (1 << 20) + 1, BULK_BYTES_MAX + 4096); /* TLS adds */
    while (world.dialled.closed == 0) {
        uv_run(&world.loop, UV_RUN_ONCE);
    }
    assert_int_equal(world.dialled.error, TN_ERROR_BUSY);
}

static int end_bulk(void **state)
{
    tn__stream_close(world.dialled.stream);
    tn__stream_close(world.accepted.stream);
    return end(state);
}

#define PLAIN_AND_TLS(function)                                                                    \
    cmocka_unit_test_setup_teardown(function, begin, end_bulk),                                    \
        ((struct CMUnitTest){#function "_with_tls", function, begin_with_tls, end_bulk, NULL})

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(bytes_written_before_the_opening_and_after_arrive_in_order,
                                        begin, end),
        cmocka_unit_test_setup_teardown(
            a_megabyte_arrives_whole_though_the_kernel_takes_it_in_parts, begin, end),
        cmocka_unit_test_setup_teardown(
            who_does_not_read_is_cut_before_the_output_grows_past_its_bound, begin, end),
        cmocka_unit_test_setup_teardown(a_paused_stream_holds_the_other_side_back_and_loses_nothing,
                                        begin, end),
        cmocka_unit_test_setup_teardown(a_turn_reads_a_bounded_part_of_a_flood, begin, end),
        cmocka_unit_test_setup_teardown(input_that_is_never_taken_is_cut_at_its_bound, begin, end),
        cmocka_unit_test_setup_teardown(a_cut_inside_a_call_is_told_after_it_and_once, begin, end),
        cmocka_unit_test_setup_teardown(last_bytes_are_read_although_a_write_finds_the_close_first,
                                        begin, end),
        cmocka_unit_test_setup_teardown(an_owner_may_close_inside_its_callbacks, begin, end),
        PLAIN_AND_TLS(short_and_long_frames_wait_for_a_slow_reader_and_keep_their_order),
        PLAIN_AND_TLS(later_bytes_do_not_move_those_of_a_write_in_flight),
        PLAIN_AND_TLS(long_frames_count_against_the_bound_of_the_output),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
