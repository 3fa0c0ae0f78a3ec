/* Frames between a reporter and a member, from bytes and back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "paxos/wire/report.h"

static const struct tn__frame_header about = {
    .cluster_tag = 7, .restart_word = 0x500000009ULL, .sender = 3, .receiver = 2};

static void write_free(uint8_t bytes[TN_FRAME_REPORT_BYTES])
{
    struct tn__report report = {.step = TN_REPORT_FREE, .successor = 0x1234};
    memset(report.code, 0xab, sizeof(report.code));
    tn__report_write(bytes, &about, &report);
}

static void a_report_is_read_as_it_was_written(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_REPORT_BYTES];
    write_free(bytes);
    uint32_t length = 0;
    assert_int_equal(tn__frame_scan(bytes, sizeof(bytes), &length), TN_FRAME_FAULT_NONE);
    assert_int_equal(length, sizeof(bytes));
    const struct tn__frame_expected expected = {
        .cluster_tag = 7, .restart_word = 0x500000009ULL, .sender = 3, .receiver = 2};
    struct tn__frame_header header;
    struct tn__report read;
    assert_int_equal(tn__frame_open(bytes, length, &expected, &header), TN_FRAME_FAULT_NONE);
    assert_int_equal(header.kind, TN_FRAME_REPORT);
    assert_true(tn__report_read(bytes, &read));
    assert_int_equal(read.step, TN_REPORT_FREE);
    assert_int_equal(read.successor, 0x1234);
    assert_int_equal(read.code[0], 0xab);
    assert_int_equal(read.code[TN_REPORT_CODE_BYTES - 1], 0xab);
}

static void other_steps_and_reserved_bytes_are_refused(void **state)
{
    (void)state;
    static const struct {
        uint32_t at;
        uint8_t byte;
    } wrong[] = {{0, 0}, {0, TN_REPORT_STEPS_END}, {1, 1}, {4, 1}, {7, 1}};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        uint8_t bytes[TN_FRAME_REPORT_BYTES];
        struct tn__report read;
        write_free(bytes);
        bytes[TN_FRAME_HEADER_BYTES + wrong[i].at] = wrong[i].byte;
        assert_false(tn__report_read(bytes, &read));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_report_is_read_as_it_was_written),
        cmocka_unit_test(other_steps_and_reserved_bytes_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
