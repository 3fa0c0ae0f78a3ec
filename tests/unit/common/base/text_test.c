/* Text building: never past the end, always terminated, and it says when something was cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/error.h>

#include "common/base/text_append.h"

static void pieces_are_joined_and_measured(void **state)
{
    (void)state;
    char bytes[32];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    assert_string_equal(bytes, "");
    tn__text_add(&text, "node %d", 7);
    tn__text_add(&text, "%s", ", ");
    tn__text_add_hex(&text, "\x01\xab", 2);
    assert_string_equal(bytes, "node 7, 01ab");
    assert_int_equal(text.length, 12);
    assert_false(text.cut);
}

static void what_does_not_fit_is_cut_and_the_rest_untouched(void **state)
{
    (void)state;
    for (size_t size = 1; size <= 12; size++) {
        char bytes[16];
        memset(bytes, '#', sizeof(bytes));
        struct tn__text text;
        tn__text_init(&text, bytes, size);
        tn__text_add(&text, "%s", "hello");
        tn__text_add(&text, "%s", " world");
        size_t expected = size - 1 < 11 ? size - 1 : 11;
        assert_int_equal(strlen(bytes), expected);
        assert_memory_equal(bytes, "hello world", expected);
        assert_int_equal(text.length, expected);
        assert_int_equal(text.cut, size < 12);
        assert_int_equal(bytes[size], '#');
    }
}

static void appending_equals_formatting_at_each_size(void **state)
{
    (void)state;
    const uint64_t numbers[] = {0, 9, 10, 0xabcdef, INT64_MAX, UINT64_MAX};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        for (size_t size = 0; size <= 64; size++) {
            char bytes[2][65];
            memset(bytes, '#', sizeof(bytes));
            struct tn__text formatted;
            struct tn__text appended;
            unsigned long long number = numbers[i];
            tn__text_init(&formatted, bytes[0], size);
            tn__text_add(&formatted, "%llu, %016llx-%03llu", number, number, number);
            tn__text_init(&appended, bytes[1], size);
            tn__text_append_number(&appended, number);
            tn__text_append(&appended, ", ");
            tn__text_append_digits(&appended, number, 16, 16);
            tn__text_append_bytes(&appended, "-+", 1);
            tn__text_append_digits(&appended, number, 10, 3);
            assert_memory_equal(bytes[1], bytes[0], sizeof(bytes[0]));
            assert_int_equal(appended.length, formatted.length);
            assert_int_equal(appended.cut, formatted.cut);
        }
    }
}

static void durations_read_as_users_write_them(void **state)
{
    (void)state;
    const struct {
        uint64_t nanoseconds;
        const char *text;
    } cases[] = {{0, "0ms"},
                 {1, "0.000001ms"},
                 {250000000, "250ms"},
                 {1000000000, "1s"},
                 {10010005003, "10.010005003s"},
                 {UINT64_MAX, "18446744073.709551615s"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char bytes[32];
        struct tn__text text;
        tn__text_init(&text, bytes, sizeof(bytes));
        tn__text_add_duration(&text, cases[i].nanoseconds);
        assert_string_equal(bytes, cases[i].text);
    }
}

static void errors_have_names_and_sentences(void **state)
{
    (void)state;
#define CHECK_ERROR(code, name, sentence)                                                          \
    assert_int_equal(TN_ERROR_##name, code);                                                       \
    assert_string_equal(tn_err_name(code), "TN_ERROR_" #name);                                     \
    assert_string_equal(tn_strerror(code), sentence);
    TN_ERROR_TABLE(CHECK_ERROR)
#undef CHECK_ERROR
    assert_string_equal(tn_strerror(-9999), "unknown error");
    assert_string_equal(tn_err_name(1), "unknown");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_are_joined_and_measured),
        cmocka_unit_test(what_does_not_fit_is_cut_and_the_rest_untouched),
        cmocka_unit_test(appending_equals_formatting_at_each_size),
        cmocka_unit_test(durations_read_as_users_write_them),
        cmocka_unit_test(errors_have_names_and_sentences),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
