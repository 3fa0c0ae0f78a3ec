/* What a command under a lock finds in its environment, and what an inner `tenure lock` makes of
 * it. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "client/locks/outer.h"

static const char *const variables[] = {"TENURE_LOCK_NAME", "TENURE_LOCK_TABLE",
                                        "TENURE_LOCK_TOKEN", "TENURE_LOCK_ENDPOINT",
                                        "TENURE_LOCK_OUTER"};

static int clear(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        unsetenv(variables[i]);
    }
    return 0;
}

/* What `tenure lock NAME` does before its command runs, and the guardian at its start. */
static void enter(const char *name, const char *table, const char *token)
{
    json_t *outer = tn__outer_read();
    assert_non_null(outer);
    assert_true(tn__outer_write(outer, name));
    json_decref(outer);
    setenv("TENURE_LOCK_TABLE", table, 1);
    setenv("TENURE_LOCK_TOKEN", token, 1);
    setenv("TENURE_LOCK_ENDPOINT", "127.0.0.1:1", 1);
}

static void without_a_lock_nothing_is_found(void **state)
{
    (void)state;
    json_t *outer = tn__outer_read();
    assert_int_equal(json_array_size(outer), 0);
    assert_null(tn__outer_find(outer, "a", NULL));
    json_decref(outer);
}

static void each_lock_of_a_chain_is_found(void **state)
{
    (void)state;
    enter("a \xc3\xb6", "slow", "1");
    enter("b", "fast", "2");
    enter("b", "slow", "3");
    setenv("TENURE_LOCK_LEASE", "9", 1);
    json_t *outer = tn__outer_read();
    unsetenv("TENURE_LOCK_LEASE");
    assert_null(json_object_get(json_array_get(outer, 1), "lease"));
    assert_string_equal(json_string_value(json_object_get(json_array_get(outer, 2), "lease")), "9");
    assert_int_equal(json_array_size(outer), 3);
    assert_non_null(tn__outer_find(outer, "a \xc3\xb6", "slow"));
    assert_null(tn__outer_find(outer, "a \xc3\xb6", "fast"));
    const json_t *lock = tn__outer_find(outer, "b", "fast");
    assert_string_equal(json_string_value(json_object_get(lock, "token")), "2");
    lock = tn__outer_find(outer, "b", NULL); /* the innermost */
    assert_string_equal(json_string_value(json_object_get(lock, "token")), "3");
    assert_null(tn__outer_find(outer, "c", NULL));
    json_decref(outer);
}

static void a_variable_that_was_changed_is_refused(void **state)
{
    (void)state;
    setenv("TENURE_LOCK_OUTER", "{}", 1);
    assert_null(tn__outer_read());
    setenv("TENURE_LOCK_OUTER", "[", 1);
    assert_null(tn__outer_read());
    setenv("TENURE_LOCK_OUTER", "[1, {\"name\": 2}]", 1);
    json_t *outer = tn__outer_read();
    assert_null(tn__outer_find(outer, "a", NULL));
    json_decref(outer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(without_a_lock_nothing_is_found, clear),
        cmocka_unit_test_setup(each_lock_of_a_chain_is_found, clear),
        cmocka_unit_test_setup(a_variable_that_was_changed_is_refused, clear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
