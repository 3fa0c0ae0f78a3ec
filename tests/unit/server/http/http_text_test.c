/* What stands around a call: targets and queries taken apart, answers put together. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "server/http/origin.h"
#include "server/http/query.h"
#include "server/http/response.h"

static struct tn__http_target cut(const char *text)
{
    struct tn__http_target target;
    assert_true(tn__http_target_cut(text, strlen(text), &target));
    return target;
}

static void a_target_is_a_path_and_a_query(void **state)
{
    (void)state;
    struct tn__http_target target = cut("/v1/who?name=a?b");
    assert_true(tn__http_target_is(&target, "/v1/who"));
    assert_false(tn__http_target_is(&target, "/v1/wh"));
    assert_false(tn__http_target_is(&target, "/v1/whoo"));
    assert_int_equal(target.query_length, strlen("name=a?b"));
    target = cut("/");
    assert_int_equal(target.query_length, 0);
    static const char *const wrong[] = {"", "*", "http://host", "ftp://host/", "/a#b"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_false(tn__http_target_cut(wrong[i], strlen(wrong[i]), &target));
    }
}

static void a_target_is_taken_as_clients_and_proxies_write_it(void **state)
{
    (void)state;
    static const struct {
        const char *target;
        const char *path;
        const char *host;
    } cases[] = {
        {"/v1/who/?name=a", "/v1/who", ""},
        {"//v1/who?name=a", "/v1/who", ""},
        {"///", "/", ""},
        {"http://node:1/v1/who?name=a", "/v1/who", "node:1"},
        {"https://[::1]/v1/who", "/v1/who", "[::1]"},
        {"http:///v1/who", "/v1/who", ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn__http_target target = cut(cases[i].target);
        assert_true(tn__http_target_is(&target, cases[i].path));
        assert_int_equal(target.host_length, strlen(cases[i].host));
        assert_memory_equal(target.host, cases[i].host, target.host_length);
    }
}

static void a_page_may_only_call_the_server_that_it_is_from(void **state)
{
    (void)state;
    static const struct {
        const char *origin;
        const char *host;
        bool same;
    } cases[] = {
        {"http://localhost:2379", "localhost:2379", true},
        {"https://Node.Example", "node.example", true},
        {"http://[::1]:2379", "[::1]:2379", true},
        {"http://localhost:2379", "localhost", false},
        {"http://localhost:2379", "localhost:23790", false},
        {"http://localhost", "", false},
        {"http://", "", false},
        {"null", "null", false},
        {"", "", false},
        {"file://localhost:2379", "localhost:2379", false},
        {"http://a http://b", "b", false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(tn__http_origin_is_host(cases[i].origin, cases[i].host), cases[i].same);
    }
}

static void a_site_has_no_local_name(void **state)
{
    (void)state;
    static const char *const local[] = {"localhost",      "localhost:2379", "db1:2379", "127.0.0.1",
                                        "127.0.0.1:2379", "[::1]",          "[::1]:1"};
    static const char *const sites[] = {"shop.example",
                                        "shop.example:2379",
                                        "127.0.0.1.nip.io",
                                        "localhost.shop.example",
                                        "a.b1",
                                        "a.1b",
                                        "[::1",
                                        "[]",
                                        "",
                                        ":2379",
                                        "a."};
    for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++) {
        assert_true(tn__http_host_is_local(local[i]));
    }
    for (size_t i = 0; i < sizeof(sites) / sizeof(sites[0]); i++) {
        assert_false(tn__http_host_is_local(sites[i]));
    }
    const char *own = "db1.Example,unix:///run/a.sock,http://[::1]:1,b.example:1,http://c.example/";
    assert_true(tn__http_host_is_among("DB1.example:2379", own));
    assert_true(tn__http_host_is_among("b.example", own));
    assert_true(tn__http_host_is_among("c.example:80", own));
    assert_false(tn__http_host_is_among("db1.example.org", own));
    assert_false(tn__http_host_is_among("1.example", own));
    assert_false(tn__http_host_is_among("a.sock", own));
    assert_false(tn__http_host_is_among("b.example", ""));
}

static void values_are_percent_decoded(void **state)
{
    (void)state;
    static const struct {
        const char *target;
        enum tn__http_query_found found;
        const char *value;
    } cases[] = {
        {"/?name=abc", TN__HTTP_QUERY_FOUND, "abc"},
        {"/?a=1&name=a%20b+c%2fd%C3%a9&z", TN__HTTP_QUERY_FOUND, "a b c/d\xc3\xa9"},
        {"/?name", TN__HTTP_QUERY_FOUND, ""},
        {"/?name=", TN__HTTP_QUERY_FOUND, ""},
        {"/?&&name=a=b&&", TN__HTTP_QUERY_FOUND, "a=b"},
        {"/", TN__HTTP_QUERY_ABSENT, ""},
        {"/?names=1&nam=2", TN__HTTP_QUERY_ABSENT, ""},
        {"/?name=1&name=2", TN__HTTP_QUERY_TWICE, NULL},
        {"/?name=%", TN__HTTP_QUERY_BAD, NULL},
        {"/?name=%4", TN__HTTP_QUERY_BAD, NULL},
        {"/?name=%4g", TN__HTTP_QUERY_BAD, NULL},
        {"/?name=%4&x=1", TN__HTTP_QUERY_BAD, NULL},
        {"/?name=0123456789abcdef", TN__HTTP_QUERY_LONG, NULL},
        {"/?name=0123456789abcde", TN__HTTP_QUERY_FOUND, "0123456789abcde"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn__http_target target = cut(cases[i].target);
        char value[16];
        size_t length;
        assert_int_equal(tn__http_query_find(&target, "name", value, sizeof(value), &length),
                         cases[i].found);
        if (cases[i].value != NULL) {
            assert_string_equal(value, cases[i].value);
            assert_int_equal(length, strlen(cases[i].value));
        }
    }
}

static void a_zero_byte_in_a_value_shows_in_its_length(void **state)
{
    (void)state;
    struct tn__http_target target = cut("/?name=a%00b");
    char value[16];
    size_t length;
    assert_int_equal(tn__http_query_find(&target, "name", value, sizeof(value), &length),
                     TN__HTTP_QUERY_FOUND);
    assert_int_equal(length, 3);
}

static void a_key_may_have_several_values_and_a_path_others_below_it(void **state)
{
    (void)state;
    struct tn__http_target target = cut("/ab/c?k=%zz&k=one&k=t%77o&k=x%00&flag");
    assert_true(tn__http_query_has(&target, "k", "one") && tn__http_query_has(&target, "k", "two"));
    assert_false(tn__http_query_has(&target, "k", "x") || tn__http_query_has(&target, "one", NULL));
    assert_true(tn__http_query_has(&target, "flag", NULL));
    assert_true(tn__http_target_is_below(&target, "/ab"));
    assert_false(tn__http_target_is_below(&target, "/a"));
}

static void unknown_keys_are_named(void **state)
{
    (void)state;
    static const char *const keys[] = {"name", "table", NULL};
    char odd[8];
    struct tn__http_target target = cut("/?name=1&table=2&name=3");
    assert_true(tn__http_query_only(&target, keys, odd, sizeof(odd)));
    target = cut("/?name=1&tables=2");
    assert_false(tn__http_query_only(&target, keys, odd, sizeof(odd)));
    assert_string_equal(odd, "tables");
    target = cut("/?averylongkey=2");
    assert_false(tn__http_query_only(&target, keys, odd, sizeof(odd)));
    assert_string_equal(odd, "averylo");
}

static void a_whole_answer_says_its_length(void **state)
{
    (void)state;
    struct tn__http_response response = {
        .status = 200, .keep_alive = true, .minor = 1, .type = "text/plain", .body_length = 12};
    char bytes[TN__HTTP_RESPONSE_HEAD_BYTES_MAX];
    size_t length = tn__http_response_head(&response, bytes, sizeof(bytes));
    assert_string_equal(bytes, "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n"
                               "Cache-Control: no-store\r\nContent-Length: 12\r\n\r\n");
    assert_int_equal(length, strlen(bytes));
    response.status = 405;
    response.keep_alive = false;
    response.allow = "GET";
    tn__http_response_head(&response, bytes, sizeof(bytes));
    assert_non_null(strstr(bytes, "405 Method Not Allowed\r\n"));
    assert_non_null(strstr(bytes, "Allow: GET\r\n"));
    assert_non_null(strstr(bytes, "Connection: close\r\n\r\n"));
    response.headers = "A: b\r\nC: d\r\n";
    tn__http_response_head(&response, bytes, sizeof(bytes));
    assert_non_null(strstr(bytes, "\r\nA: b\r\nC: d\r\n"));
}

static void a_stream_is_chunked_or_ends_by_closing(void **state)
{
    (void)state;
    struct tn__http_response response = {
        .status = 200, .keep_alive = true, .streamed = true, .minor = 1, .type = "a/b"};
    char bytes[TN__HTTP_RESPONSE_HEAD_BYTES_MAX];
    tn__http_response_head(&response, bytes, sizeof(bytes));
    assert_non_null(strstr(bytes, "Transfer-Encoding: chunked\r\n"));
    assert_null(strstr(bytes, "Connection:"));
    assert_null(strstr(bytes, "Content-Length"));
    response.minor = 0;
    tn__http_response_head(&response, bytes, sizeof(bytes));
    assert_null(strstr(bytes, "Transfer-Encoding"));
    assert_non_null(strstr(bytes, "Connection: close\r\n"));
}

static void a_chunk_begins_with_its_length(void **state)
{
    (void)state;
    char bytes[TN__HTTP_CHUNK_BYTES_EXTRA];
    assert_int_equal(tn__http_chunk_begin(1, bytes, sizeof(bytes)), 3);
    assert_string_equal(bytes, "1\r\n");
    assert_int_equal(tn__http_chunk_begin(0xfffff, bytes, sizeof(bytes)), 7);
    assert_string_equal(bytes, "fffff\r\n");
    assert_int_equal(tn__http_chunk_begin(UINT32_MAX, bytes, sizeof(bytes)), 10);
}

static void every_status_that_is_used_has_a_phrase(void **state)
{
    (void)state;
    static const uint16_t used[] = {200, 202, 400, 404, 405, 408, 409, 413, 500, 503, 504};
    for (size_t i = 0; i < sizeof(used) / sizeof(used[0]); i++) {
        assert_string_not_equal(tn__http_status_phrase(used[i]), "Unknown");
    }
    assert_string_equal(tn__http_status_phrase(299), "Unknown");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_target_is_a_path_and_a_query),
        cmocka_unit_test(a_target_is_taken_as_clients_and_proxies_write_it),
        cmocka_unit_test(a_page_may_only_call_the_server_that_it_is_from),
        cmocka_unit_test(a_site_has_no_local_name),
        cmocka_unit_test(values_are_percent_decoded),
        cmocka_unit_test(a_zero_byte_in_a_value_shows_in_its_length),
        cmocka_unit_test(a_key_may_have_several_values_and_a_path_others_below_it),
        cmocka_unit_test(unknown_keys_are_named),
        cmocka_unit_test(a_whole_answer_says_its_length),
        cmocka_unit_test(a_stream_is_chunked_or_ends_by_closing),
        cmocka_unit_test(a_chunk_begins_with_its_length),
        cmocka_unit_test(every_status_that_is_used_has_a_phrase),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
