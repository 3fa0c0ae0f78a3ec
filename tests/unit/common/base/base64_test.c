/* Base64: the examples of RFC 4648, all lengths there and back, and what is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "common/base/base64.h"
#include "common/base/random.h"

#define LENGTH_MAX 200U

static void the_examples_of_the_standard(void **state)
{
    (void)state;
    static const char *const texts[] = {"",         "Zg==",     "Zm8=",    "Zm9v",
                                        "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
    for (size_t count = 0; count <= 6; count++) {
        char text[16] = "";
        assert_int_equal(TN__BASE64_LENGTH(count), strlen(texts[count]));
        char *end = tn__base64_encode((const uint8_t *)"foobar", count, text);
        assert_int_equal(end - text, strlen(texts[count]));
        assert_string_equal(text, texts[count]);
    }
}

static bool decodes(const char *text, const char *bytes)
{
    uint8_t decoded[32];
    size_t count;
    return tn__base64_decode(text, strlen(text), decoded, &count) && count == strlen(bytes) &&
           memcmp(decoded, bytes, count) == 0;
}

static void both_alphabets_and_texts_without_padding_are_read(void **state)
{
    (void)state;
    assert_true(decodes("", ""));
    assert_true(decodes("Zg", "f"));
    assert_true(decodes("Zm8", "fo"));
    assert_true(decodes("Zm9vYmE=", "fooba"));
    assert_true(decodes("+/+/", "\xfb\xff\xbf"));
    assert_true(decodes("-_-_", "\xfb\xff\xbf"));
    assert_true(decodes("-_8=", "\xfb\xff"));
}

static void other_texts_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {"Z",    "=",    "Zg===",   "Zm9vY",   "Z=g=",     "Zm 9",
                                        "Zm9.", "\xda", "Zm9\xf6", "Zm9vZ\n", "Zm9vZ\x80"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        uint8_t decoded[32];
        size_t count;
        assert_false(tn__base64_decode(texts[i], strlen(texts[i]), decoded, &count));
    }
}

static void each_byte_is_judged_at_each_position(void **state)
{
    (void)state;
    static const char valid[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/-_";
    for (size_t at = 0; at < 19; at++) {
        for (int byte = 0; byte < 256; byte++) {
            char text[] = "AAAAAAAAAAAAAAAAAAAA";
            uint8_t decoded[15];
            size_t count;
            text[at] = (char)byte;
            assert_int_equal(tn__base64_decode(text, 20, decoded, &count),
                             memchr(valid, byte, strlen(valid)) != NULL);
        }
    }
}

static void bytes_of_all_lengths_come_back(void **state)
{
    (void)state;
    uint64_t random = 7;
    for (size_t length = 0; length < LENGTH_MAX; length++) {
        uint8_t bytes[LENGTH_MAX];
        for (size_t i = 0; i < length; i++) {
            bytes[i] = (uint8_t)tn__random_next(&random);
        }
        char text[TN__BASE64_LENGTH(LENGTH_MAX)];
        char *end = tn__base64_encode(bytes, length, text);
        assert_int_equal(end - text, TN__BASE64_LENGTH(length));
        uint8_t decoded[LENGTH_MAX + 2];
        size_t count;
        assert_true(tn__base64_decode(text, (size_t)(end - text), decoded, &count));
        assert_int_equal(count, length);
        assert_memory_equal(decoded, bytes, length);
    }
}

/* A piece of one unit is too short for a vector, so the plain code converts it. */
static bool decode_plainly(const char *text, size_t units, uint8_t *bytes)
{
    bool is_valid = true;
    for (size_t i = 0; i < units; i++) {
        size_t count;
        is_valid &= tn__base64_decode(text + 4 * i, 4, bytes + 3 * i, &count) && count == 3;
    }
    return is_valid;
}

/* Each buffer has its exact size, so a sanitizer finds a vector that passes its end. */
static void long_texts_are_converted_as_by_the_plain_code_also_if_damaged(void **)
{
    uint64_t random = 11;
    uint32_t refused = 0;
    for (uint32_t round = 0; round < 20000; round++) {
        size_t units = 1 + tn__random_below(&random, 70);
        uint8_t *bytes = malloc(3 * units);
        char *text = malloc(4 * units);
        char plain[4];
        uint8_t expected[3 * 70];
        for (size_t i = 0; i < 3 * units; i++) {
            bytes[i] = (uint8_t)tn__random_next(&random);
        }
        assert_ptr_equal(tn__base64_encode(bytes, 3 * units, text), text + 4 * units);
        for (size_t i = 0; i < units; i++) {
            tn__base64_encode(bytes + 3 * i, 3, plain);
            assert_memory_equal(text + 4 * i, plain, 4);
        }
        if (round % 3 != 0) { /* the last character stays, because it may be padding */
            text[tn__random_below(&random, 4 * units - 1)] = (char)tn__random_next(&random);
        }
        bool is_valid = decode_plainly(text, units, expected);
        uint8_t *to = round % 2 == 0 ? bytes : (uint8_t *)text;
        size_t count;
        assert_int_equal(tn__base64_decode(text, 4 * units, to, &count), is_valid);
        assert_true(!is_valid || (count == 3 * units && memcmp(to, expected, count) == 0));
        refused += is_valid ? 0 : 1;
        free(text);
        free(bytes);
    }
    assert_in_range(refused, 5000, 15000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_of_the_standard),
        cmocka_unit_test(both_alphabets_and_texts_without_padding_are_read),
        cmocka_unit_test(other_texts_are_refused),
        cmocka_unit_test(each_byte_is_judged_at_each_position),
        cmocka_unit_test(bytes_of_all_lengths_come_back),
        cmocka_unit_test(long_texts_are_converted_as_by_the_plain_code_also_if_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
