/* The key-value store over a cluster: any member serves it, a leader's death loses nothing, and a
 * write whose outcome is not known is never reported as not done. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <dirent.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure/group.h>

#include "support/client_port.h"

#define CLIENTS 4U

static int64_t header_number(const struct http_answer *answer, const char *field)
{
    return atoll(json_text_of(json_object_get(answer->json, "header"), field));
}

static int put_at(uint32_t node, const char *key)
{
    char body[64];
    snprintf(body, sizeof(body), "{\"key\": \"%s\", \"value\": \"AAAA\"}", key);
    struct http_answer answer = client_port_call(node, "/v3/kv/put", body);
    int status = answer.status;
    http_answer_free(&answer);
    return status;
}

/* How many keys there are, as a node tells; -1: it has refused. */
static int64_t count_at(uint32_t node, const char *serializable)
{
    char body[96];
    snprintf(
        body, sizeof(body),
        "{\"key\": \"AA==\", \"range_end\": \"AA==\", \"count_only\": true, \"serializable\": %s}",
        serializable);
    struct http_answer answer = client_port_call(node, "/v3/kv/range", body);
    int64_t count = answer.status == 200 ? atoll(json_text_of(answer.json, "count")) : -1;
    http_answer_free(&answer);
    return count;
}

static uint32_t find_leader(void)
{
    struct http_answer answer = client_port_call(0, "/v3/maintenance/status", "{}");
    char leader[32];
    snprintf(leader, sizeof(leader), "%s", json_text_of(answer.json, "leader"));
    http_answer_free(&answer);
    for (uint32_t i = 0; i < 3; i++) {
        answer = client_port_call(i, "/v3/maintenance/status", "{}");
        bool leads =
            strcmp(json_text_of(json_object_get(answer.json, "header"), "member_id"), leader) == 0;
        http_answer_free(&answer);
        if (leads) {
            return i;
        }
    }
    return 3; /* none, while it changes */
}

static void every_member_serves_the_same_store(void **state)
{
    (void)state;
    int64_t term = 0;
    for (uint32_t i = 0; i < 9; i++) {
        char key[8];
        snprintf(key, sizeof(key), "%04u", i);
        assert_int_equal(put_at(i % 3, key), 200);
        assert_int_equal(count_at((i + 1) % 3, "false"), i + 1); /* a read of the latest state */
        struct http_answer answer = client_port_call(i % 3, "/v3/maintenance/status", "{}");
        assert_int_equal(header_number(&answer, "revision"), i + 2);
        assert_true(header_number(&answer, "raft_term") >= term);
        term = header_number(&answer, "raft_term");
        http_answer_free(&answer);
    }
    struct http_answer first = client_port_call(0, "/v3/cluster/member/list", "{}");
    struct http_answer second = client_port_call(1, "/v3/cluster/member/list", "{}");
    assert_int_equal(json_array_size(json_object_get(first.json, "members")), 3);
    assert_true(json_equal(json_object_get(first.json, "members"),
                           json_object_get(second.json, "members")));
    http_answer_free(&first);
    http_answer_free(&second);
}

/* ---- The leader goes ------------------------------------------------------------------------- */

struct writer {
    pthread_t thread;
    uint32_t node;
    uint32_t number;
    int status;
};

static void *write_one(void *data)
{
    struct writer *writer = data;
    char key[8];
    snprintf(key, sizeof(key), "%04u", writer->number);
    writer->status = put_at(writer->node, key);
    return NULL;
}

/* The requests wait for the next leader: none of them fails, and none is done twice. */
static void writes_go_on_when_the_leader_stops(void **state)
{
    (void)state;
    struct writer writers[CLIENTS];
    assert_int_equal(put_at(0, "AAAA"), 200);
    uint32_t leader = find_leader();
    cluster_stop(&client_port_cluster, leader);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        writers[i] = (struct writer){.node = (leader + 1 + i % 2) % 3, .number = i};
        assert_int_equal(pthread_create(&writers[i].thread, NULL, write_one, &writers[i]), 0);
    }
    for (uint32_t i = 0; i < CLIENTS; i++) {
        pthread_join(writers[i].thread, NULL);
        assert_int_equal(writers[i].status, 200);
    }
    struct http_answer answer =
        client_port_call(writers[0].node, "/v3/kv/range", "{\"key\": \"AAAA\"}");
    assert_int_equal(header_number(&answer, "revision"), 2 + CLIENTS);
    http_answer_free(&answer);
}

static void without_a_majority_reads_and_writes_fail_and_old_state_is_served(void **state)
{
    (void)state;
    static const char put[] = "{\"key\": \"AAAA\"}";
    assert_int_equal(put_at(0, "AAAA"), 200);
    assert_int_equal(count_at(2, "false"), 1);
    cluster_stop(&client_port_cluster, 0);
    cluster_stop(&client_port_cluster, 1);
    tn_time since = 0;
    while (count_at(2, "false") == 1) { /* it may be the leader until its lease is over */
        assert_true(cluster_patience(&since));
    }
    client_port_expect(2, "/v3/kv/range", put, 503, "etcdserver: no leader");
    assert_int_equal(count_at(2, "true"), 1);
    client_port_expect(2, "/v3/maintenance/hashkv", "{}", 200, "");
    client_port_expect(2, "/v3/lease/leases", "{}", 200, "");
    client_port_expect(2, "/health", NULL, 503, "");
    client_port_expect(2, "/health?serializable=true", NULL, 200, "");
    struct http_answer answer = client_port_call(2, "/v3/kv/put", put);
    const char *error = json_text_of(answer.json, "error");
    assert_int_equal(answer.status, 503);
    assert_int_equal(json_number_of(answer.json, "code"), 14);
    assert_true(strcmp(error, "etcdserver: no leader") == 0 ||
                strcmp(error, "etcdserver: request timed out") == 0);
    http_answer_free(&answer);
}

static void the_leader_can_be_moved(void **state)
{
    (void)state;
    char body[64];
    uint32_t leader = find_leader();
    uint32_t next = (leader + 1) % 3;
    struct http_answer answer = client_port_call(next, "/v3/maintenance/status", "{}");
    snprintf(body, sizeof(body), "{\"targetID\": \"%s\"}",
             json_text_of(json_object_get(answer.json, "header"), "member_id"));
    http_answer_free(&answer);
    static const char path[] = "/v3/maintenance/transfer-leadership";
    client_port_expect(next, path, body, 412, "etcdserver: not leader");
    client_port_expect(leader, path, "{}", 412, "etcdserver: bad leader transferee");
    answer = client_port_call(leader, path, body);
    assert_true(answer.status == 200 || (answer.status == 412 && find_leader() != next));
    http_answer_free(&answer);
    tn_time since = 0;
    for (uint32_t now = find_leader(); now != next; now = find_leader()) {
        assert_true(cluster_patience(&since));
        if (now != leader && now < 3) { /* on a busy machine the third member may be faster */
            leader = now;
            answer = client_port_call(leader, path, body);
            http_answer_free(&answer);
        }
    }
    assert_int_equal(put_at(leader, "AAAA"), 200);
}

/* ---- One member ------------------------------------------------------------------------------ */

static void a_restart_keeps_the_store(void **state)
{
    (void)state;
    assert_int_equal(put_at(0, "AAAA"), 200);
    assert_int_equal(put_at(0, "AAAB"), 200);
    cluster_stop(&client_port_cluster, 0);
    cluster_start(&client_port_cluster, 0);
    tn_time since = 0;
    for (int64_t count = -1; count != 2; assert_true(cluster_patience(&since))) {
        count = count_at(0, "true"); /* refused until the log is read: never an earlier state */
        assert_true(count == -1 || count == 2);
    }
}

static void a_lease_ends_with_its_keys_unless_it_is_renewed(void **state)
{
    (void)state;
    client_port_expect(0, "/v3/lease/grant", "{\"ID\": 5, \"TTL\": 1}", 200, "");
    client_port_expect(0, "/v3/lease/grant", "{\"ID\": 6, \"TTL\": 600}", 200, "");
    client_port_expect(0, "/v3/kv/put", "{\"key\": \"AAAA\", \"lease\": 5}", 200, "");
    client_port_expect(0, "/v3/kv/put", "{\"key\": \"AAAB\", \"lease\": 6}", 200, "");
    tn_time since = 0;
    while (count_at(0, "false") == 2) {
        assert_true(cluster_patience(&since));
    }
    assert_int_equal(count_at(0, "false"), 1);
    struct http_answer answer = client_port_call(0, "/v3/lease/timetolive", "{\"ID\": 6}");
    assert_string_equal(json_text_of(answer.json, "grantedTTL"), "600");
    http_answer_free(&answer);
    answer = client_port_call(0, "/v3/lease/timetolive", "{\"ID\": 5}");
    assert_string_equal(json_text_of(answer.json, "TTL"), "-1");
    http_answer_free(&answer);
}

/* ---- Who has a store ------------------------------------------------------------------------- */

static uint32_t count_log_files(const char *directory)
{
    uint32_t count = 0;
    DIR *files = opendir(directory);
    assert_non_null(files);
    for (const struct dirent *file = readdir(files); file != NULL; file = readdir(files)) {
        count += strstr(file->d_name, ".wal") != NULL;
    }
    closedir(files);
    return count;
}

static int start_unused(void **state)
{
    (void)state;
    cluster_make(&client_port_cluster, 1, "127.0.0.1");
    client_port_cluster.nodes[0].options.listen_client = "127.0.0.1:0";
    client_port_cluster.nodes[0].options.store = 1;
    cluster_start(&client_port_cluster, 0);
    return 0;
}

static void a_node_that_only_grants_locks_has_no_log(void **state)
{
    (void)state;
    const struct held held = client_port_acquire(0, "n", 10000);
    client_port_release(0, &held, 200);
    assert_int_equal(count_log_files(client_port_cluster.nodes[0].data_dir), 0);
    client_port_expect(0, "/v3/lease/leases", "{}", 200, "");
    assert_int_equal(count_log_files(client_port_cluster.nodes[0].data_dir), 1);
}

static void programs_cannot_open_the_stores_group(void **state)
{
    (void)state;
    char why[TN_WHY_BYTES_MAX + 1];
    struct tn_group *group;
    const struct tn_group_options options = {.id = 65534};
    assert_int_equal(
        tn_group_open(client_port_cluster.nodes[0].node, &options, &group, why, sizeof(why)),
        TN_ERROR_INVALID);
    assert_string_equal(why, "id: at most 65533");
}

static void a_node_without_the_option_serves_no_store(void **state)
{
    (void)state;
    client_port_expect(0, "/v3/kv/range", "{}", 404, "not_found");
    client_port_expect(0, "/version", NULL, 404, "not_found");
}

static void a_store_needs_a_directory(void **state)
{
    (void)state;
    cluster_stop(&client_port_cluster, 0);
    client_port_cluster.nodes[0].options.store = 1;
    client_port_cluster.nodes[0].options.data_dir = NULL;
    client_port_cluster.nodes[0].options.diskless = 1;
    cluster_start_refused(&client_port_cluster, 0, TN_ERROR_INVALID);
    assert_non_null(strstr(client_port_cluster.nodes[0].why, "store: "));
}

/* Where one member votes alone, the second one gets no vote before there is a third, and a follower
 * gets none ever. Both serve clients. */
static void members_that_are_to_have_no_vote_are_healthy(void **state)
{
    (void)state;
    struct cluster *cluster = &client_port_cluster;
    struct tn_members members;
    cluster_make_founded(cluster);
    for (uint32_t i = 0; i < 3; i++) {
        struct tn_node_options *options = &cluster->nodes[i].options;
        options->follower = i == 2;
        options->listen_client = "127.0.0.1:0";
        options->store = 1;
    }
    cluster_start_all(cluster);
    for (uint32_t i = 0; i < 3; i++) {
        tn_time since = 0;
        while (put_at(i, "AAAA") != 200) {
            assert_true(cluster_patience(&since));
        }
        for (int status = 0; status != 200; assert_true(cluster_patience(&since))) {
            struct http_answer answer = client_port_call(i, "/health", NULL);
            status = answer.status;
            http_answer_free(&answer);
        }
    }
    assert_int_equal(tn_node_members(cluster->nodes[0].node, &members), 0);
    assert_int_equal(members.list[0].role, TN_ROLE_VOTER);
    assert_int_equal(members.list[1].role, TN_ROLE_LEARNER);
    assert_int_equal(members.list[2].role, TN_ROLE_FOLLOWER);
    cluster_end(cluster);
}

#define WITH(test, start) cmocka_unit_test_setup_teardown(test, start, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(every_member_serves_the_same_store, client_port_start_three_stores),
        WITH(writes_go_on_when_the_leader_stops, client_port_start_three_stores),
        WITH(the_leader_can_be_moved, client_port_start_three_stores),
        WITH(without_a_majority_reads_and_writes_fail_and_old_state_is_served,
             client_port_start_three_stores),
        WITH(a_restart_keeps_the_store, client_port_start_store),
        WITH(a_lease_ends_with_its_keys_unless_it_is_renewed, client_port_start_store),
        WITH(a_node_that_only_grants_locks_has_no_log, start_unused),
        WITH(programs_cannot_open_the_stores_group, client_port_start_store),
        WITH(a_node_without_the_option_serves_no_store, client_port_start_one),
        WITH(a_store_needs_a_directory, client_port_start_one),
        cmocka_unit_test(members_that_are_to_have_no_vote_are_healthy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
