/* The leader of a group, as programs see it: one version at all members, kept over restarts, handed
 * over and dropped, with callbacks in the order of the log. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "node/runtime/group/node_groups.h"
#include "support/group_cluster.h"
#include "support/show.h"

static struct group_cluster cluster; /* too large for a stack */

#define CHANGES_MAX 64U

struct heard {
    struct tn_leader_change changes[CHANGES_MAX];
    uint32_t count;
};

static struct heard heard[3];

static void on_leader(struct tn_group *group, const struct tn_leader_change *change, void *data)
{
    struct tn_leader now;
    tn_group_leader(group, &now);
    assert_null(data);
    assert_int_equal(now.version,
                     change->is_made ? change->leader.version : change->former.version);
    const struct tn__node_config *config = &group->node->config;
    uint32_t member = (uint32_t)(config->members[config->self].name[0] - 'a');
    struct heard *by = &heard[member]; /* one applier runs the group */
    assert_true(by->count < CHANGES_MAX);
    by->changes[by->count++] = *change;
}

static void make(void)
{
    memset(heard, 0, sizeof(heard));
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    cluster_lengthen_leases(&cluster.cluster);
    cluster.options.on_leader = on_leader;
    group_cluster_start_all(&cluster);
}

/* The member that leads, and its version. */
static uint32_t await_leader(uint64_t *version)
{
    tn_time since = 0;
    for (;;) {
        for (uint32_t i = 0; i < 3; i++) {
            tn_time deadline = 0;
            if (cluster.groups[i] != NULL &&
                tn_group_is_leader(cluster.groups[i], version, &deadline)) {
                assert_true(*version > 0 && deadline > 0);
                return i;
            }
        }
        assert_true(cluster_patience(&since));
    }
}

/* Until this member has executed the record of the leader. */
static struct tn_leader await_version(uint32_t member, uint64_t version)
{
    struct tn_leader leader;
    tn_time since = 0;
    do {
        tn_group_leader(cluster.groups[member], &leader);
    } while (leader.version < version && cluster_patience(&since));
    return leader;
}

static void S1_all_members_know_the_leader_by_one_version_also_after_a_restart(void **state)
{
    (void)state;
    make();
    uint64_t version = 0;
    uint32_t leader = await_leader(&version);
    for (uint32_t i = 0; i < 3; i++) {
        struct tn_leader known = await_version(i, version);
        SHOW("%s knows leader %s, version %" PRIu64, cluster.cluster.nodes[i].name, known.name,
             known.version);
        assert_int_equal(known.version, version);
        assert_int_equal(known.node, cluster.cluster.nodes[leader].node->config.ids[leader]);
        assert_string_equal(known.name, cluster.cluster.nodes[leader].name);
        assert_true(i == leader || !tn_group_is_leader(cluster.groups[i], NULL, NULL));
    }
    uint32_t other = (leader + 1) % 3;
    for (uint32_t i = 0; i < 3; i++) {
        group_cluster_stop(&cluster, (other + i) % 3);
    }
    group_cluster_start(&cluster, other);
    struct tn_leader kept = await_version(other, version);
    assert_true(kept.version >= version);
    SHOW("%s restarts alone, and knows leader %s, version %" PRIu64,
         cluster.cluster.nodes[other].name, kept.name, kept.version);
    group_cluster_end(&cluster);
}

/* The leader of the first group does not open the second one, so another member must lead that. */
static void S1_each_group_has_its_own_leader(void **state)
{
    (void)state;
    make();
    uint64_t version = 0;
    uint32_t leader = await_leader(&version);
    const struct tn_group_options options = {.id = 8};
    struct tn_group *group = NULL;
    for (uint32_t i = 1; i < 3; i++) {
        struct tn_node *node = cluster.cluster.nodes[(leader + i) % 3].node;
        assert_int_equal(tn_group_open(node, &options, &group, NULL, 0), TN_OK);
    }
    const struct tn_leader first = await_version(leader, version);
    struct tn_leader second = {0};
    for (tn_time since = 0; second.version == 0; tn_group_leader(group, &second)) {
        assert_true(cluster_patience(&since));
    }
    SHOW("group %u: leader %s, version %" PRIu64, cluster.options.id, first.name, first.version);
    SHOW("group %u: leader %s, version %" PRIu64, options.id, second.name, second.version);
    assert_int_not_equal(first.node, second.node);
    group_cluster_end(&cluster);
}

/* After a start, the value is proposed before the member has the lease. */
static void S1_the_entry_of_the_leader_comes_before_waiting_values(void **state)
{
    (void)state;
    struct tn_proposal_result result;
    struct tn_propose_options options = {.timeout_ns = CLUSTER_PATIENCE_NS};
    group_cluster_make(&cluster, 1, TN_LOG_MODE_LEASED);
    group_cluster_start_all(&cluster);
    uint64_t former = 0;
    for (uint32_t start = 0; start < 3; start++) {
        struct tn_leader leader;
        assert_int_equal(group_cluster_try(&cluster, 0, 'a', 1, &options, &result), 0);
        tn_group_leader(cluster.groups[0], &leader);
        assert_in_range(leader.version, former + 1, result.slot - 1);
        former = result.slot;
        group_cluster_stop(&cluster, 0);
        group_cluster_start(&cluster, 0);
    }
    group_cluster_end(&cluster);
}

static void S2_a_value_for_a_former_leader_is_refused_for_good(void **state)
{
    (void)state;
    make();
    struct tn_proposal_result result;
    struct tn_propose_options options = {.timeout_ns = CLUSTER_PATIENCE_NS};
    uint32_t leader = await_leader(&options.leader_version);
    assert_int_equal(group_cluster_try(&cluster, leader, 'b', 1, &options, &result), 0);
    assert_int_equal(tn_group_hand_over(cluster.groups[leader], NULL), 0);
    uint64_t version = 0;
    assert_true(await_leader(&version) != leader);
    assert_true(version > options.leader_version);
    assert_int_equal(group_cluster_try(&cluster, leader, 'b', 1, &options, &result),
                     TN_ERROR_NOT_LEADER);
    assert_true(tn_proposal_error_is_final(TN_ERROR_NOT_LEADER));
    group_cluster_await_equal(&cluster, 1);
    group_cluster_end(&cluster);
}

/* E17: each of them has handed it over, and each may lead again. */
static void S3_the_leader_is_handed_to_each_member_in_turn_and_again(void **state)
{
    (void)state;
    make();
    uint64_t version = 0;
    uint32_t leader = await_leader(&version);
    const char *own = cluster.cluster.nodes[leader].name;
    assert_int_equal(tn_group_hand_over(cluster.groups[leader], own), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_group_hand_over(cluster.groups[leader], "nobody"), TN_ERROR_NOT_FOUND);
    assert_int_equal(tn_group_hand_over(cluster.groups[(leader + 1) % 3], NULL),
                     TN_ERROR_NOT_LEADER);
    for (uint32_t moves = 0; moves < 4; moves++) {
        uint32_t next = (leader + 1) % 3;
        uint64_t before = version;
        int error = tn_group_hand_over(cluster.groups[leader], cluster.cluster.nodes[next].name);
        assert_true(error == 0 || error == TN_ERROR_NOT_LEADER); /* it lost it meanwhile */
        assert_false(error == 0 && tn_group_is_leader(cluster.groups[leader], NULL, NULL));
        leader = await_leader(&version);
        assert_true(version > before);
    }
    group_cluster_end(&cluster);
}

static void S3_programs_hear_of_each_change_before_and_after_it(void **state)
{
    (void)state;
    make();
    uint64_t version = 0;
    uint32_t leader = await_leader(&version);
    assert_int_equal(tn_group_hand_over(cluster.groups[leader], NULL), 0);
    (void)await_leader(&version);
    for (uint32_t i = 0; i < 3; i++) {
        (void)await_version(i, version);
    }
    group_cluster_end(&cluster); /* no callback runs any more */
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(heard[i].count >= 4 && heard[i].count % 2 == 0);
        for (uint32_t k = 0; k < heard[i].count; k++) {
            const struct tn_leader_change *change = &heard[i].changes[k];
            uint64_t former = k < 2 ? 0 : heard[i].changes[k - 2].leader.version;
            assert_int_equal(change->is_made, k % 2);
            assert_int_equal(change->former.version,
                             k % 2 == 0 ? former : change[-1].former.version);
            assert_true(change->leader.version > change->former.version);
            assert_true(change->leader.name[0] != '\0');
            SHOW("on_leader() at %c, %s the change from version %" PRIu64 " to %" PRIu64
                 ": leader %s",
                 (int)('a' + i), change->is_made ? "after" : "before", change->former.version,
                 change->leader.version, change->leader.name);
        }
    }
}

static void a_free_group_has_no_leader_to_hand_over(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_FREE);
    group_cluster_start_all(&cluster);
    (void)group_cluster_add(&cluster, 0, 'f', 1);
    struct tn_leader leader;
    tn_group_leader(cluster.groups[0], &leader);
    assert_int_equal(leader.node, 0);
    assert_false(tn_group_is_leader(cluster.groups[0], NULL, NULL));
    assert_int_equal(tn_group_hand_over(cluster.groups[0], NULL), TN_ERROR_INVALID);
    group_cluster_end(&cluster);
}

/* The log's timers have just run, and a step leaves work over. Is the loop due at once? */
static int is_due_with_work_left(struct tn_node *node, void *unused)
{
    (void)unused;
    tn_time *deadline = &node->replica->heap_entries[0].key;
    tn_time before = *deadline;
    node->groups->timers_ran_at = node->now;
    node->groups->timers_more = false;
    *deadline = 0;
    bool is_due = tn__node_groups_deadline(node) == 0;
    *deadline = before;
    return is_due;
}

/* Such work is the next round of reads, or the rest of a long commit. */
static void work_that_a_step_leaves_over_waits_for_no_timer(void **state)
{
    (void)state;
    group_cluster_make(&cluster, 1, TN_LOG_MODE_FREE);
    group_cluster_start_all(&cluster);
    (void)group_cluster_add(&cluster, 0, 'n', 1);
    struct tn_node *node = cluster.cluster.nodes[0].node;
    assert_int_equal(tn__node_call(node, is_due_with_work_left, NULL, true), 1);
    group_cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(S1_all_members_know_the_leader_by_one_version_also_after_a_restart),
        cmocka_unit_test(S1_each_group_has_its_own_leader),
        cmocka_unit_test(S1_the_entry_of_the_leader_comes_before_waiting_values),
        cmocka_unit_test(S2_a_value_for_a_former_leader_is_refused_for_good),
        cmocka_unit_test(S3_the_leader_is_handed_to_each_member_in_turn_and_again),
        cmocka_unit_test(S3_programs_hear_of_each_change_before_and_after_it),
        cmocka_unit_test(a_free_group_has_no_leader_to_hand_over),
        cmocka_unit_test(work_that_a_step_leaves_over_waits_for_no_timer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
