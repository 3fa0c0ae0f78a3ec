/* The body of a LOCK frame: what is written is read back, and nothing else is accepted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "paxos/wire/lock_codec.h"

static const struct tn__moved_lock lock = {
    .heir_of = {.counter = 5 << 16 | 2, .restart_word = 9},
    .remaining = 7 * TN_SECOND,
    .ttl_ns = 10 * TN_SECOND,
    .table = 1,
    .id = {11, 12},
    .has_tag = 1,
    .certified = 1,
    .name_bytes = 6,
    .label_bytes = 0,
    .client_bytes = 6,
    .request_bytes = 16,
    .name = "deploy",
    .client = "backup",
    .request = "0123456789abcdef",
};

static void a_lock_comes_back_as_it_was(void **state)
{
    (void)state;
    uint8_t bytes[TN_LOCK_BODY_BYTES_MAX];
    struct tn__moved_lock again;
    uint32_t length = tn__moved_lock_write(bytes, &lock);
    assert_true(tn__moved_lock_read(bytes, length, &again));
    assert_memory_equal(&again, &lock, sizeof(lock));
}

static void a_lock_without_a_tag_has_the_layout_of_level_5(void **state)
{
    (void)state;
    uint8_t bytes[TN_LOCK_BODY_BYTES_MAX];
    struct tn__moved_lock untagged = lock;
    untagged.has_tag = 0;
    assert_int_equal(tn__moved_lock_write(bytes, &untagged), 40 + 6 + 6 + 16);
    assert_int_equal(bytes[38], 0);
    assert_true(tn__moved_lock_read(bytes, 40 + 6 + 6 + 16, &untagged));
}

static void a_body_of_another_length_is_refused(void **state)
{
    (void)state;
    uint8_t bytes[TN_LOCK_BODY_BYTES_MAX + 1] = {0};
    struct tn__moved_lock again;
    uint32_t length = tn__moved_lock_write(bytes, &lock);
    for (uint32_t i = 0; i <= length + 1; i++) {
        assert_int_equal(tn__moved_lock_read(bytes, i, &again), i == length);
    }
}

/* Whatever is accepted has this one encoding, and lies within its bounds. */
static void no_changed_byte_breaks_a_bound(void **state)
{
    (void)state;
    uint8_t whole[TN_LOCK_BODY_BYTES_MAX];
    uint32_t length = tn__moved_lock_write(whole, &lock);
    for (uint32_t at = 0; at < length; at++) {
        for (uint32_t value = 0; value < 256; value++) {
            uint8_t bytes[TN_LOCK_BODY_BYTES_MAX];
            uint8_t again[TN_LOCK_BODY_BYTES_MAX];
            struct tn__moved_lock read;
            memcpy(bytes, whole, length);
            bytes[at] = (uint8_t)value;
            if (tn__moved_lock_read(bytes, length, &read)) {
                assert_int_equal(tn__moved_lock_write(again, &read), length);
                assert_memory_equal(again, bytes, length);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lock_comes_back_as_it_was),
        cmocka_unit_test(a_lock_without_a_tag_has_the_layout_of_level_5),
        cmocka_unit_test(a_body_of_another_length_is_refused),
        cmocka_unit_test(no_changed_byte_breaks_a_bound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
