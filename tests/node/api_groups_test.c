/* Groups on the client port: GET /v1/groups, their metrics, and `tenure status --groups`. */
/* needs: bin/tenure */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "support/client_port.h"
#include "support/group_cluster.h"

static struct group_cluster cluster; /* too large for a stack */
static uint16_t port;

static int setup(void **state)
{
    (void)state;
    static char listen[64];
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    port = cluster_free_port();
    snprintf(listen, sizeof(listen), "127.0.0.1:%u", (unsigned)port);
    cluster.cluster.nodes[0].options.listen_client = listen;
    group_cluster_start_all(&cluster);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    group_cluster_end(&cluster);
    return 0;
}

static void open_more(struct tn_group **groups, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct tn_group_options options = {.id = 100 + i, .mode = TN_LOG_MODE_FREE};
        assert_int_equal(tn_group_open(cluster.cluster.nodes[0].node, &options, &groups[i],
                                       cluster.why, sizeof(cluster.why)),
                         0);
    }
}

/* The loop hears of an execution with its next turn: ask until it has. */
static struct http_answer first_page(void)
{
    for (uint32_t tries = 0;; tries++) {
        struct http_answer answer = http_call(port, "GET", "/v1/groups?limit=20", NULL);
        const json_t *groups = json_object_get(answer.json, "groups");
        if (tries == 500 || json_number_of(json_array_get(groups, 0), "executed") >= 1) {
            return answer;
        }
        http_answer_free(&answer);
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

static void groups_are_listed_page_by_page(void **state)
{
    (void)state;
    struct tn_group *more[40];
    (void)group_cluster_add(&cluster, 0, 'a', 1);
    open_more(more, 40);
    struct http_answer answer = first_page();
    assert_int_equal(answer.status, 200);
    const json_t *groups = json_object_get(answer.json, "groups");
    assert_int_equal(json_array_size(groups), 20);
    const json_t *first = json_array_get(groups, 0);
    assert_int_equal(json_number_of(first, "group"), 3);
    assert_string_equal(json_text_of(first, "mode"), "leased");
    assert_string_equal(json_text_of(json_object_get(first, "leader"), "name"), "a");
    assert_true(json_is_true(json_object_get(first, "ready")));
    assert_in_range(json_number_of(first, "leader_ms"), 0, 3600000);
    assert_true(json_number_of(first, "executed") >= 1);
    assert_true(json_number_of(first, "read_lease_ms") > 0); /* it leads */
    assert_true(json_number_of(first, "committed") >= json_number_of(first, "executed"));
    char target[64];
    snprintf(target, sizeof(target), "/v1/groups?after=%s", json_text_of(answer.json, "next"));
    http_answer_free(&answer);
    answer = http_call(port, "GET", target, NULL);
    groups = json_object_get(answer.json, "groups");
    assert_int_equal(json_array_size(groups), 21);
    assert_int_equal(json_number_of(json_array_get(groups, 20), "group"), 139);
    assert_null(json_object_get(answer.json, "next"));
    http_answer_free(&answer);
    answer = http_call(port, "GET", "/v1/groups?after=x", NULL);
    assert_int_equal(answer.status, 400);
    http_answer_free(&answer);
}

static void metrics_sum_over_groups(void **state)
{
    (void)state;
    struct tn_group *more[2];
    open_more(more, 2);
    (void)group_cluster_add(&cluster, 0, 'a', 1);
    struct http_answer answer = http_call(port, "GET", "/metrics", NULL);
    assert_int_equal(answer.status, 200);
    assert_non_null(strstr(answer.text, "\ntenure_groups 3\n"));
    assert_non_null(strstr(answer.text, "\ntenure_group_executed{group=\"3\"} "));
    assert_non_null(strstr(answer.text, "\ntenure_log_committed_total "));
    assert_non_null(strstr(answer.text, "\ntenure_node_log_batches_total "));
    http_answer_free(&answer);
}

/* Run `tenure` with these arguments at all members; its output must have `expected`. */
static void run_tool(const char *arguments, int status, const char *expected)
{
    static char text[4096];
    char command[512];
    int length = snprintf(command, sizeof(command), "'%s/bin/tenure' %s --endpoints ",
                          TN_BINARY_DIR, arguments);
    for (uint32_t i = 0; i < cluster.cluster.count; i++) {
        length += snprintf(command + length, sizeof(command) - (size_t)length, "%s%s",
                           i == 0 ? "" : ",", cluster.cluster.nodes[i].options.listen_client);
    }
    snprintf(command + length, sizeof(command) - (size_t)length, " 2>&1");
    FILE *output = popen(command, "r");
    assert_non_null(output);
    text[fread(text, 1, sizeof(text) - 1, output)] = '\0';
    int ended = pclose(output);
    if (WEXITSTATUS(ended) != status || strstr(text, expected) == NULL) {
        fail_msg("tenure %s: status %d: %s", arguments, WEXITSTATUS(ended), text);
    }
}

static void the_tool_shows_groups(void **state)
{
    (void)state;
    (void)group_cluster_add(&cluster, 0, 'a', 1);
    run_tool("status --groups", 0, "group  3      leased");
    run_tool("status --groups", 0, "leader a");
    run_tool("status --groups --json", 0, "\"leader_version\":");
}

/* Three members, each with a client port. */
static int setup_three(void **state)
{
    (void)state;
    static char listen[3][64];
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    for (uint32_t i = 0; i < 3; i++) {
        port = cluster_free_port(); /* in the end, that of the last node */
        snprintf(listen[i], sizeof(listen[i]), "127.0.0.1:%u", (unsigned)port);
        cluster.cluster.nodes[i].options.listen_client = listen[i];
    }
    group_cluster_start_all(&cluster);
    return 0;
}

static uint32_t await_leader_but(uint32_t former)
{
    tn_time since = 0;
    for (uint32_t i = 0;; i = (i + 1) % 3) {
        if (i != former && tn_group_is_leader(cluster.groups[i], NULL, NULL)) {
            return i;
        }
        assert_true(cluster_patience(&since));
    }
}

static void S3_the_tool_shows_moves_and_drops_a_leader(void **state)
{
    (void)state;
    char text[64];
    uint32_t leader = await_leader_but(3);
    uint32_t next = (leader + 1) % 3;
    run_tool("leader", 0, "group 3: ");
    run_tool("leader 3 --json", 0, "\"leader\":");
    run_tool("leader 4", 1, "no such replicated log");
    run_tool("leader 3 4", 2, "write: tenure leader");
    run_tool("leader lead", 2, "is not the number of a group");
    run_tool("leader move stranger", 1, "\"stranger\" is not a member");
    snprintf(text, sizeof(text), "leader move %s", cluster.cluster.nodes[next].name);
    run_tool(text, 0, "leads next");
    leader = await_leader_but(leader);
    snprintf(text, sizeof(text), "leader move %s 3", cluster.cluster.nodes[leader].name);
    run_tool(text, 0, "leads already"); /* repeating it is harmless */
    run_tool("leader drop", 0, "another member leads next");
    (void)await_leader_but(leader);
}

/* Does /v1/status come to have the condition, or to lack it? */
static bool status_shows(const char *condition, bool is_wanted)
{
    bool has = !is_wanted;
    for (uint32_t tries = 0; tries < 3000 && has != is_wanted; tries++) {
        struct http_answer answer = http_call(port, "GET", "/v1/status", NULL);
        has = strstr(answer.text, condition) != NULL;
        http_answer_free(&answer);
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    return has == is_wanted;
}

static void a_group_without_a_leader_is_a_warning(void **state)
{
    (void)state;
    assert_true(status_shows("leaderless_log", false));
    group_cluster_stop(&cluster, 0);
    group_cluster_stop(&cluster, 1);
    assert_true(status_shows("leaderless_log", true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(groups_are_listed_page_by_page, setup, teardown),
        cmocka_unit_test_setup_teardown(metrics_sum_over_groups, setup, teardown),
        cmocka_unit_test_setup_teardown(the_tool_shows_groups, setup, teardown),
        cmocka_unit_test_setup_teardown(S3_the_tool_shows_moves_and_drops_a_leader, setup_three,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_group_without_a_leader_is_a_warning, setup_three,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
