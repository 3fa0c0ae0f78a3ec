/* The errors of etcd's API: what clients compare. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "server/etcd/errors.h"

static void an_error_has_its_text_and_both_codes(void **state)
{
    (void)state;
    static const struct {
        enum tn__etcd_error error;
        const char *text;
        uint32_t code;
        uint16_t http;
    } cases[] = {
        {TN_ETCD_ERROR_NONE, "", 0, 200},
        {TN_ETCD_ERROR_EMPTY_KEY, "etcdserver: key is not provided", 3, 400},
        {TN_ETCD_ERROR_COMPACTED, "etcdserver: mvcc: required revision has been compacted", 11,
         400},
        {TN_ETCD_ERROR_NO_SPACE, "etcdserver: mvcc: database space exceeded", 8, 429},
        {TN_ETCD_ERROR_LEASE_NOT_FOUND, "etcdserver: requested lease not found", 5, 404},
        {TN_ETCD_ERROR_LEASE_EXISTS, "etcdserver: lease already exists", 9, 412},
        {TN_ETCD_ERROR_PERMISSION_DENIED, "etcdserver: permission denied", 7, 403},
        {TN_ETCD_ERROR_INVALID_TOKEN, "etcdserver: invalid auth token", 16, 401},
        {TN_ETCD_ERROR_NO_LEADER, "etcdserver: no leader", 14, 503},
        {TN_ETCD_ERROR_AUTH_FAILED,
         "etcdserver: authentication failed, invalid user ID or password", 3, 400},
        {TN_ETCD_ERROR_ROLE_NOT_GRANTED, "etcdserver: role is not granted to the user", 9, 412},
        {TN_ETCD_ERROR_CORRUPT, "etcdserver: corrupt cluster", 15, 500},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(tn__etcd_error_text(cases[i].error), cases[i].text);
        assert_int_equal(tn__etcd_error_code(cases[i].error), cases[i].code);
        assert_int_equal(tn__etcd_code_http(cases[i].code), cases[i].http);
    }
}

static void an_error_has_the_words_of_its_health_condition(void **state)
{
    (void)state;
    assert_string_equal(tn__etcd_error_cause(TN_ETCD_ERROR_DISK_FULL), "disk_full");
    for (enum tn__etcd_error error = 0; error < TN_ETCD_ERRORS_END; error++) {
        enum tn__condition condition = tn__etcd_error_condition(error);
        if (condition != TN_CONDITIONS_END) {
            const char *message = tn__condition_row(condition)->message;
            assert_non_null(strstr(message, tn__etcd_error_reason(error)));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_error_has_its_text_and_both_codes),
        cmocka_unit_test(an_error_has_the_words_of_its_health_condition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
