/* Which texts show what they are, and how the others are shown. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/plain.h"

static const struct {
    const char *text;
    const char *shown; /* NULL: as it is */
} cases[] = {
    {"", NULL},
    {"nightly backup/db3 100%", NULL},
    {"\xc3\xa9 \xe4\xb8\xad \xf0\x9f\x94\x92", NULL}, /* e acute, a Han character, a padlock */
    {"a\nb", "a%0Ab"},
    {"\x1b[2J", "%1B[2J"},
    {"a\x7f", "a%7F"},
    {"job\xc2\x9b"
     "2J",
     "job%C2%9B2J"},                               /* U+009B: begins a command to a terminal */
    {"\xc2\xa0", NULL},                            /* U+00A0, a space, is the first after those */
    {"a\xe2\x80\xaegpj.exe", "a%E2%80%AEgpj.exe"}, /* U+202E: right to left */
    {"a\xe2\x81\xa6", "a%E2%81%A6"},               /* U+2066: an isolate */
    {"a\xe2\x80\xa8", "a%E2%80%A8"},               /* U+2028: a line separator */
    {"a\xe2\x80\x8b", "a%E2%80%8B"},               /* U+200B: a space without width */
    {"a\xf3\xa0\x81\x81", "a%F3%A0%81%81"},        /* U+E0041: a hidden A */
    {"\xff\xfe", "%FF%FE"},
    {"\xc0\xaf", "%C0%AF"},        /* a '/' in two bytes */
    {"\xe0\x82\x9b", "%E0%82%9B"}, /* U+009B in three */
    {"\xed\xa0\x80", "%ED%A0%80"}, /* half of a pair */
    {"\xf4\x90\x80\x80", "%F4%90%80%80"},
    {"\xc3", "%C3"},
    {"\xe4\xb8", "%E4%B8"},
};

static void hidden_characters_are_found_and_shown(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char shown[64];
        size_t length = strlen(cases[i].text);
        assert_int_equal(tn__plain(cases[i].text, length), cases[i].shown == NULL);
        size_t written = tn__plain_escape(cases[i].text, length, shown, sizeof(shown));
        assert_string_equal(shown, cases[i].shown != NULL ? cases[i].shown : cases[i].text);
        assert_int_equal(written, strlen(shown));
    }
    assert_false(tn__plain("a\0b", 3));
}

static void what_is_shown_is_plain_and_fits(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        for (size_t size = 1; size < 32; size++) {
            char shown[33];
            memset(shown, 'x', sizeof(shown));
            size_t length = tn__plain_escape(cases[i].text, strlen(cases[i].text), shown, size);
            assert_true(length < size);
            assert_int_equal(shown[length], 0);
            assert_int_equal(shown[size], 'x');
            assert_true(tn__plain(shown, length));
        }
    }
}

static void each_byte_is_judged_at_each_offset(void **state)
{
    (void)state;
    for (const char *filler = " a~"; *filler != '\0'; filler++) {
        for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
            char text[19];
            for (size_t at = 0; at < sizeof(text); at++) {
                memset(text, *filler, sizeof(text));
                text[at] = (char)byte;
                assert_int_equal(tn__plain(text, sizeof(text)), byte >= ' ' && byte <= '~');
            }
        }
    }
}

static void utf8_may_have_hidden_characters_but_no_broken_ones(void **state)
{
    (void)state;
    assert_true(tn__is_utf8(""));
    assert_true(tn__is_utf8("a\n\xc3\xa4\xe2\x80\x8b\xf4\x8f\xbf\xbf"));
    assert_false(tn__is_utf8("a\xff"));
    assert_false(tn__is_utf8("\x80z"));
    assert_false(tn__is_utf8("a\xe2\x80"));        /* cut */
    assert_false(tn__is_utf8("\xc0\x80"));         /* longer than needed */
    assert_false(tn__is_utf8("\xed\xa0\x80"));     /* a surrogate */
    assert_false(tn__is_utf8("\xf4\x90\x80\x80")); /* above U+10FFFF */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hidden_characters_are_found_and_shown),
        cmocka_unit_test(what_is_shown_is_plain_and_fits),
        cmocka_unit_test(each_byte_is_judged_at_each_offset),
        cmocka_unit_test(utf8_may_have_hidden_characters_but_no_broken_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
