/* The bytes and texts of gRPC: what stands before a message, timeouts, paths, error messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "server/http/grpc.h"

static struct tn__span span_of(const char *text)
{
    return (struct tn__span){(const uint8_t *)text, strlen(text)};
}

static void a_prefix_is_read_as_it_was_written(void **state)
{
    (void)state;
    static const uint32_t lengths[] = {0, 1, 255, 256, 0x01020304, UINT32_MAX};
    for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        uint8_t bytes[TN__GRPC_PREFIX_BYTES];
        struct tn__grpc_prefix prefix = {.is_compressed = true};
        tn__grpc_prefix_write(lengths[i], bytes);
        assert_false(tn__grpc_prefix_read(&prefix, bytes, sizeof(bytes) - 1));
        assert_true(tn__grpc_prefix_read(&prefix, bytes, sizeof(bytes)));
        assert_false(prefix.is_compressed);
        assert_int_equal(prefix.length, lengths[i]);
    }
    static const uint8_t compressed[] = {1, 0, 1, 0, 2};
    struct tn__grpc_prefix prefix;
    assert_true(tn__grpc_prefix_read(&prefix, compressed, sizeof(compressed)));
    assert_true(prefix.is_compressed);
    assert_int_equal(prefix.length, 65538);
}

static void a_timeout_has_up_to_eight_digits_and_a_unit(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        tn_time timeout; /* 0: it is none */
    } cases[] = {
        {"1n", 1},
        {"20u", 20000},
        {"100m", 100 * TN_MILLISECOND},
        {"5S", 5 * TN_SECOND},
        {"2M", 120 * TN_SECOND},
        {"3H", 10800 * TN_SECOND},
        {"99999999S", 99999999 * TN_SECOND},
        {"99999999H", TN_TIME_NEVER},
        {"999999999n", 0},
        {"", 0},
        {"S", 0},
        {"5", 0},
        {"5s", 0},
        {"-5S", 0},
        {"5 S", 0},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        tn_time timeout = 0;
        assert_int_equal(tn__grpc_timeout_read(span_of(cases[i].text), &timeout),
                         cases[i].timeout != 0);
        assert_true(timeout == cases[i].timeout);
    }
}

static void a_path_is_cut_at_its_last_slash(void **state)
{
    (void)state;
    struct tn__span service;
    struct tn__span method;
    assert_true(tn__grpc_path_cut(span_of("/etcdserverpb.KV/Range"), &service, &method));
    assert_int_equal(tn__span_compare(service, span_of("etcdserverpb.KV")), 0);
    assert_int_equal(tn__span_compare(method, span_of("Range")), 0);
    assert_true(tn__grpc_path_cut(span_of("/a/b/c"), &service, &method));
    assert_int_equal(tn__span_compare(service, span_of("a/b")), 0);
    static const char *const others[] = {"", "/", "/KV", "KV/Range", "*"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        assert_false(tn__grpc_path_cut(span_of(others[i]), &service, &method));
    }
}

static void an_error_message_is_printable_and_fits(void **state)
{
    (void)state;
    char written[32];
    assert_int_equal(tn__grpc_message_write("etcdserver: no leader", written, sizeof(written)), 21);
    assert_string_equal(written, "etcdserver: no leader");
    assert_int_equal(tn__grpc_message_write("5%\n\xc3\xa4~", written, sizeof(written)), 14);
    assert_string_equal(written, "5%25%0A%C3%A4~");
    assert_int_equal(tn__grpc_message_write("ab%", written, 5), 2); /* no half of a %XX */
    assert_string_equal(written, "ab");
    assert_int_equal(tn__grpc_message_write("abc", written, 1), 0);
    assert_string_equal(written, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_prefix_is_read_as_it_was_written),
        cmocka_unit_test(a_timeout_has_up_to_eight_digits_and_a_unit),
        cmocka_unit_test(a_path_is_cut_at_its_last_slash),
        cmocka_unit_test(an_error_message_is_printable_and_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
