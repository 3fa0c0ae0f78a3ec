/* The permission file: what it allows, and what is wrong with it, said with the entry. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <tenure/error.h>

#include "server/api/port/permissions.h"
#include "support/temporary.h"

static char folder[256];
static char file[300];
static char why[512];

static int set_up(void **state)
{
    (void)state;
    assert_true(test_temporary_folder(folder, sizeof(folder), "tenure-permissions"));
    snprintf(file, sizeof(file), "%s/permissions.json", folder);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    unlink(file);
    return rmdir(folder);
}

static int read_text(json_t **permissions, const char *text)
{
    FILE *written = fopen(file, "w");
    assert_non_null(written);
    fputs(text, written);
    fclose(written);
    return tn__permissions_read(permissions, file, why, sizeof(why));
}

static bool may_lock(const json_t *permissions, const char *client, const char *name)
{
    return tn__permissions_lock(permissions, client, name, strlen(name));
}

static void a_client_may_what_its_entry_lists(void **state)
{
    (void)state;
    json_t *permissions;
    assert_int_equal(read_text(&permissions,
                               "{\"deploy-bot\": {\"locks\": [\"deploy/\", \"cron\"]},"
                               " \"ops\": {\"locks\": [\"\"], \"operate\": true},"
                               " \"looker\": {}}"),
                     0);
    assert_true(may_lock(permissions, "deploy-bot", "deploy/web"));
    assert_true(may_lock(permissions, "deploy-bot", "crontab"));
    assert_false(may_lock(permissions, "deploy-bot", "deploy"));
    assert_false(may_lock(permissions, "deploy-bot", "payroll"));
    assert_true(may_lock(permissions, "ops", "payroll"));
    assert_false(may_lock(permissions, "looker", "a"));
    assert_false(may_lock(permissions, "stranger", "a"));
    assert_false(may_lock(permissions, "", "a"));
    assert_true(tn__permissions_lock(permissions, "deploy-bot", NULL, 0));
    assert_false(tn__permissions_lock(permissions, "looker", NULL, 0));
    assert_true(tn__permissions_operate(permissions, "ops"));
    assert_false(tn__permissions_operate(permissions, "deploy-bot"));
    assert_false(tn__permissions_operate(permissions, "stranger"));
    json_decref(permissions);
}

static void a_file_that_is_wrong_is_refused_with_the_entry(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *says;
    } cases[] = {
        {"", "line"},
        {"{", "line"},
        {"[]", "object"},
        {"{\"a\": {}, \"a\": {}}", "duplicate"},
        {"{\"\": {}}", "certificate"},
        {"{\"ops\": true}", "\"ops\""},
        {"{\"ops\": {\"lock\": [\"a\"]}}", "\"ops\""},
        {"{\"ops\": {\"locks\": \"a\"}}", "list"},
        {"{\"ops\": {\"locks\": [1]}}", "strings"},
        {"{\"ops\": {\"operate\": \"yes\"}}", "true or false"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        json_t *permissions;
        assert_int_equal(read_text(&permissions, cases[i].text), TN_ERROR_INVALID);
        assert_null(permissions);
        if (strstr(why, cases[i].says) == NULL) {
            fail_msg("%s: %s", cases[i].text, why);
        }
    }
}

static void only_a_file_of_its_owner_counts(void **state)
{
    (void)state;
    json_t *permissions;
    assert_int_equal(read_text(&permissions, "{}"), 0);
    json_decref(permissions);
    assert_int_equal(chmod(file, 0666), 0);
    assert_int_equal(tn__permissions_read(&permissions, file, why, sizeof(why)), TN_ERROR_INVALID);
    assert_non_null(strstr(why, "the mode 644"));
    assert_int_equal(unlink(file), 0);
    assert_int_equal(tn__permissions_read(&permissions, file, why, sizeof(why)), TN_ERROR_IO);
    assert_int_equal(mkfifo(file, 0600), 0); /* and does not wait for a writer */
    assert_int_equal(tn__permissions_read(&permissions, file, NULL, 0), TN_ERROR_INVALID);
}

#define WITH_FILE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILE(a_client_may_what_its_entry_lists),
        WITH_FILE(a_file_that_is_wrong_is_refused_with_the_entry),
        WITH_FILE(only_a_file_of_its_owner_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
