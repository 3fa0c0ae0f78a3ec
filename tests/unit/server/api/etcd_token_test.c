/* Tokens: one member reads what another one has written, and only members can write one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "server/api/v3/etcd_token.h"
#include "server/http/request.h"

static const uint8_t secret[TN_KV_SECRET_BYTES] = {1, 2, 3};
static const uint8_t other_secret[TN_KV_SECRET_BYTES] = {1, 2, 4};

static struct tn__etcd_token token_of(uint32_t user_bytes)
{
    struct tn__etcd_token token = {.end = 2000000000, .since = 7, .user_bytes = user_bytes};
    memset(token.user, 'u', user_bytes);
    return token;
}

static void a_token_is_read_as_it_was_written(void **state)
{
    (void)state;
    for (uint32_t user_bytes = 1; user_bytes <= TN_KV_USER_BYTES_MAX; user_bytes++) {
        char text[7 + TN_ETCD_TOKEN_BYTES_MAX + 1] = "bearer ";
        struct tn__etcd_token written = token_of(user_bytes);
        struct tn__etcd_token read;
        assert_true(tn__etcd_token_write(&written, secret, text + 7));
        for (int scheme = 0; scheme < 2; scheme++) {
            assert_true(tn__etcd_token_read(scheme ? text : text + 7, &read));
            assert_int_equal(read.end, written.end);
            assert_int_equal(read.since, written.since);
            assert_int_equal(read.user_bytes, user_bytes);
            assert_memory_equal(read.user, written.user, user_bytes);
            assert_true(tn__etcd_token_is_own(&read, secret));
            assert_false(tn__etcd_token_is_own(&read, other_secret));
        }
        assert_true(strlen(text) <= TN__HTTP_AUTHORIZATION_BYTES_MAX);
    }
}

static void a_token_that_was_changed_is_not_own(void **state)
{
    (void)state;
    char text[TN_ETCD_TOKEN_BYTES_MAX + 1];
    struct tn__etcd_token written = token_of(5);
    struct tn__etcd_token read;
    assert_true(tn__etcd_token_write(&written, secret, text));
    size_t length = strlen(text);
    for (size_t i = 0; i + 1 < length; i++) { /* the last character has unused bits */
        char before = text[i];
        text[i] = before == 'A' ? 'B' : 'A';
        assert_false(tn__etcd_token_read(text, &read) && tn__etcd_token_is_own(&read, secret));
        text[i] = before;
    }
    text[length - 4] = '\0'; /* without the end of the name */
    assert_true(tn__etcd_token_read(text, &read));
    assert_false(tn__etcd_token_is_own(&read, secret));
}

static void a_token_lasts_while_it_is_used(void **state)
{
    (void)state;
    static struct tn__etcd_token_uses uses;
    struct tn__etcd_token token = {.end = 1000, .code = {5}};
    struct tn__etcd_token other = {.end = 1000, .code = {6}};
    assert_true(tn__etcd_token_use(&uses, &token, 999, 300));
    assert_false(tn__etcd_token_use(&uses, &other, 1000, 300));
    for (uint64_t now = 1298; now < 5000; now += 299) {
        assert_true(tn__etcd_token_use(&uses, &token, now, 300));
        assert_false(tn__etcd_token_use(&uses, &other, now, 300));
    }
    assert_false(tn__etcd_token_use(&uses, &token, 5300, 300));
}

static void a_token_that_is_pushed_out_ends_at_its_time(void **state)
{
    (void)state;
    static struct tn__etcd_token_uses uses;
    struct tn__etcd_token token = {.end = 1000, .code = {5}};
    struct tn__etcd_token other = {.end = 2000, .code = {5, 0, 0, 1}}; /* the same place */
    assert_true(tn__etcd_token_use(&uses, &token, 900, 300));
    assert_true(tn__etcd_token_use(&uses, &other, 901, 300));
    assert_true(tn__etcd_token_use(&uses, &token, 999, 300));
    assert_true(tn__etcd_token_use(&uses, &other, 999, 300));
    assert_false(tn__etcd_token_use(&uses, &token, 1000, 300));
    /* A token that lives only by its place keeps it. */
    token.end = 3000;
    assert_true(tn__etcd_token_use(&uses, &other, 1999, 300));
    assert_true(tn__etcd_token_use(&uses, &token, 2100, 300));
    assert_true(tn__etcd_token_use(&uses, &other, 2101, 300));
}

static void other_texts_are_no_tokens(void **state)
{
    (void)state;
    char text[TN__HTTP_AUTHORIZATION_BYTES_MAX + 1];
    struct tn__etcd_token read;
    assert_false(tn__etcd_token_read("", &read));
    assert_false(tn__etcd_token_read("Bearer ", &read));
    assert_false(tn__etcd_token_read("Basic YTpi", &read));
    assert_false(tn__etcd_token_read("AbCdEfGhIjKlMnOp.7", &read)); /* of an etcd */
    for (int length = 1; length <= (int)TN__HTTP_AUTHORIZATION_BYTES_MAX; length++) {
        snprintf(text, sizeof(text), "%0*d", length, 0);
        bool is_read = tn__etcd_token_read(text, &read);
        assert_false(is_read && tn__etcd_token_is_own(&read, secret));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_is_read_as_it_was_written),
        cmocka_unit_test(a_token_that_was_changed_is_not_own),
        cmocka_unit_test(a_token_lasts_while_it_is_used),
        cmocka_unit_test(a_token_that_is_pushed_out_ends_at_its_time),
        cmocka_unit_test(other_texts_are_no_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
