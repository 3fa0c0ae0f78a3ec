/* A cluster that is founded in a data directory, and grows in one process: the members as programs
 * see them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <tenure/changes.h>
#include <tenure/group.h>

#include "node/runtime/disk/node_found.h"
#include "support/node_cluster.h"

static char why[512];

static void begin(struct cluster *cluster)
{
    cluster_make_founded(cluster);
    /* A delay of half the lease time makes a member slow, which changes how a removal goes (Z1). */
    cluster->table.options.proposer_ns = TN_SECOND;
    cluster_start_all(cluster);
}

static uint32_t voters_of(struct cluster *cluster, uint32_t index, struct tn_members *members)
{
    uint32_t voters = 0;
    assert_int_equal(tn_node_members(cluster->nodes[index].node, members), 0);
    for (uint32_t i = 0; i < members->count; i++) {
        voters += members->list[i].role == TN_ROLE_VOTER ? 1 : 0;
    }
    return voters;
}

static void await_voters(struct cluster *cluster, uint32_t index, uint32_t count)
{
    struct tn_members members;
    tn_time since = 0;
    while (voters_of(cluster, index, &members) != count) {
        assert_true(cluster_patience(&since));
    }
}

/* The logs of the members follow a little later (G2). */
static void await_may_stop(struct cluster *cluster, uint32_t index, uint32_t member)
{
    struct tn_members members;
    tn_time since = 0;
    do {
        assert_true(cluster_patience(&since));
        assert_int_equal(tn_node_members(cluster->nodes[index].node, &members), 0);
    } while (members.list[member].may_stop == 0);
}

static void remove_member(struct tn_node *node, const char *name, uint32_t version)
{
    int error =
        tn_node_member_remove_why(node, name, version, CLUSTER_PATIENCE_NS, why, sizeof(why));
    if (error != TN_OK) {
        fail_msg("%s: %s", tn_err_name(error), why);
    }
}

static void a_directory_founds_one_cluster(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 1, "127.0.0.1");
    const char *directory = cluster.nodes[0].data_dir;
    assert_int_equal(tn__node_found("a", "one", directory, why, sizeof(why)), 0);
    assert_int_equal(tn__node_found("a", "one", directory, why, sizeof(why)), TN_ERROR_NOT_EMPTY);
    assert_non_null(strstr(why, "belongs to a member already"));
    assert_int_equal(tn__node_found("a b", "one", directory, why, sizeof(why)), TN_ERROR_INVALID);
    cluster_end(&cluster);
}

static void members_come_and_go(void **state)
{
    (void)state;
    struct cluster cluster;
    struct tn_members members;
    begin(&cluster);
    await_voters(&cluster, 0, 3);
    await_voters(&cluster, 2, 3);
    assert_int_equal(voters_of(&cluster, 0, &members), 3);
    assert_int_equal(members.count, 3);
    assert_true(members.list[0].connected);
    await_may_stop(&cluster, 0, 0);
    await_may_stop(&cluster, 0, 1);
    struct tn_node *a = cluster.nodes[0].node;
    assert_int_equal(tn_node_member_remove(a, "d", 0, TN_SECOND), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_node_member_remove(a, "b", 1, TN_SECOND), TN_ERROR_CONFLICT);
    remove_member(a, "b", members.version);
    await_voters(&cluster, 0, 2);
    cluster_end(&cluster);
}

static int execute(void *data, const struct tn_execution *execution)
{
    (void)data;
    (void)execution;
    return TN_EXECUTED;
}

static struct tn_group *open_group(struct cluster *cluster, uint32_t index)
{
    const struct tn_state_machine machine = {.id = 1, .execute = execute};
    const struct tn_group_options options = {
        .id = 7, .mode = TN_LOG_MODE_FREE, .machines = &machine, .machines_count = 1};
    struct tn_group *group;
    assert_int_equal(tn_group_open(cluster->nodes[index].node, &options, &group, why, sizeof(why)),
                     0);
    return group;
}

static void write_one(struct tn_group *group)
{
    const struct tn_propose_options propose = {.machine = 1, .timeout_ns = CLUSTER_PATIENCE_NS};
    struct tn_proposal_result result;
    assert_int_equal(tn_group_propose_wait(group, "x", 1, &propose, NULL, 0, &result), 0);
}

/* Its votes in a group that is closed may be needed yet. */
static void J10_a_member_stays_until_its_closed_groups_let_it_go(void **state)
{
    (void)state;
    struct cluster cluster;
    struct tn_members members;
    struct tn_group *groups[3];
    begin(&cluster);
    await_voters(&cluster, 0, 3);
    await_voters(&cluster, 2, 3);
    for (uint32_t i = 0; i < 3; i++) {
        groups[i] = open_group(&cluster, i);
    }
    write_one(groups[2]);
    await_may_stop(&cluster, 0, 2);
    assert_int_equal(tn_group_close(groups[2]), 0);
    assert_int_equal(tn_node_members(cluster.nodes[2].node, &members), 0);
    assert_int_equal(members.closed_group, 7);
    remove_member(cluster.nodes[0].node, "c", 0);
    await_voters(&cluster, 0, 2);
    tn_time since = 0;
    for (uint32_t i = 0; i < 200 && cluster_patience(&since); i++) { /* it would be gone soon */
        assert_int_equal(voters_of(&cluster, 0, &members), 2);
        assert_int_equal(members.count, 3);
    }
    groups[2] = open_group(&cluster, 2);
    while (voters_of(&cluster, 0, &members) == 2 && members.count == 3) {
        assert_true(cluster_patience(&since));
    }
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(tn_group_close(groups[i]), 0);
    }
    cluster_end(&cluster);
}

/* All members start again. Each opens the log that decides who they are when it opens a group. */
static void G2_after_a_restart_of_all_members_may_stop(void **state)
{
    (void)state;
    struct cluster cluster;
    struct tn_group *groups[3];
    cluster_make(&cluster, 3, "127.0.0.1");
    for (uint32_t turn = 0; turn < 2; turn++) {
        cluster_start_all(&cluster);
        for (uint32_t i = 0; i < 3; i++) {
            groups[i] = open_group(&cluster, i);
        }
        for (uint32_t i = 0; i < 3; i++) {
            write_one(groups[i]);
        }
        await_may_stop(&cluster, 0, 1);
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_equal(tn_group_close(groups[i]), 0);
        }
        for (uint32_t i = 0; i < 3; i++) {
            cluster_stop(&cluster, i);
        }
    }
    cluster_end(&cluster);
}

/* It was started before without `join`. Its log must say that it is in no other cluster. */
static void a_node_with_a_cluster_of_its_own_says_that_it_joins_no_other(void **state)
{
    (void)state;
    static const char text[] = "holds a cluster of its own";
    const char *elsewhere[] = {"127.0.0.1:1"};
    struct cluster cluster;
    cluster_make_founded(&cluster);
    cluster_start(&cluster, 0);
    assert_int_equal(cluster_count_log(&cluster, 0, text), 0);
    cluster_stop(&cluster, 0);
    cluster.nodes[0].options.join = elsewhere;
    cluster.nodes[0].options.join_count = 1;
    cluster_start(&cluster, 0);
    cluster_await_log(&cluster, 0, text);
    cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_directory_founds_one_cluster),
        cmocka_unit_test(members_come_and_go),
        cmocka_unit_test(G2_after_a_restart_of_all_members_may_stop),
        cmocka_unit_test(J10_a_member_stays_until_its_closed_groups_let_it_go),
        cmocka_unit_test(a_node_with_a_cluster_of_its_own_says_that_it_joins_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
