/* Base64: the examples of RFC 4648, all lengths there and back, and what is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_of_the_standard),
        cmocka_unit_test(both_alphabets_and_texts_without_padding_are_read),
        cmocka_unit_test(other_texts_are_refused),
        cmocka_unit_test(each_byte_is_judged_at_each_position),
        cmocka_unit_test(bytes_of_all_lengths_come_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
