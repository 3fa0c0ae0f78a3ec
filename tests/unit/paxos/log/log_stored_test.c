/* G3: what a majority has on its disks, as leader and followers know it (log_stored.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/log_cluster.h"

static struct log_cluster *led(void)
{
    struct log_cluster *cluster = cluster_new(3, &(struct tn_log_options){.window_slots = 8});
    cluster_tenure(cluster, 0, 1, 3600 * TN_SECOND);
    cluster_run(cluster, cluster->now + TN_SECOND);
    return cluster;
}

static void propose(struct log_cluster *cluster, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        cluster_propose(cluster, 0, 1);
        cluster_run(cluster, cluster->now + 10 * TN_MILLISECOND);
    }
    cluster_run(cluster, cluster->now + 3 * TN_SECOND);
}

static void G3_all_members_know_what_a_majority_has_stored(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    propose(cluster, 50);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(log_cluster_status(cluster, i).committed, 50);
        assert_int_equal(log_cluster_status(cluster, i).stored, 49); /* the next record names 50 */
    }
    cluster_free(cluster);
}

static void G3_a_slot_counts_once_a_majority_has_stored_it(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    propose(cluster, 20);
    cluster->cut = 4;
    propose(cluster, 30);
    assert_int_equal(log_cluster_status(cluster, 0).stored, 49);
    assert_int_equal(log_cluster_status(cluster, 1).stored, 49);
    cluster->cut = 6; /* the leader alone */
    propose(cluster, 5);
    assert_int_equal(log_cluster_status(cluster, 0).stored, 49);
    cluster_free(cluster);
}

/* J10: then who has left is not asked any more, not even after a start. */
static void G3_a_new_configuration_is_known_after_a_start(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    struct tn_log_value change = {.voters = 7, .version = 2, .window_slots = 4};
    cluster_propose_configuration(cluster, 0, &change);
    while (log_cluster_status(cluster, 0).configuration != 2) {
        propose(cluster, 1);
    }
    struct tn_log_status status = log_cluster_status(cluster, 0);
    assert_int_equal(status.stored, status.committed);
    cluster_free(cluster);
}

#define LAST_SLOT 8U /* of the former configuration: one window */

/* Member 1 accepts that slot, but does not hear that it is committed. */
static bool hide_commit(struct log_cluster *cluster, uint32_t from, uint32_t to,
                        const struct tn_log_message *message)
{
    (void)cluster;
    (void)from;
    return to != 1 || message->committed < LAST_SLOT;
}

static void G3_a_new_configuration_is_stored_when_space_is_back(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    struct tn_log_value change = {.voters = 3, .learners = 4, .version = 2};
    cluster->filter = hide_commit;
    cluster_propose_configuration(cluster, 0, &change);
    cluster_run(cluster, cluster->now + 10 * TN_MILLISECOND);
    assert_int_equal(log_cluster_status(cluster, 0).committed, LAST_SLOT);
    assert_true(log_cluster_status(cluster, 1).committed < LAST_SLOT);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 1);
    cluster->filter = NULL;
    propose(cluster, 0);
    assert_int_equal(log_cluster_status(cluster, 1).configuration, 2);
    assert_true(log_cluster_status(cluster, 0).stored < LAST_SLOT);
    cluster_event(cluster, 1, TN_LOG_EVENT_STORE_FULL, 0);
    propose(cluster, 0);
    assert_int_equal(log_cluster_status(cluster, 0).stored, LAST_SLOT);
    cluster_free(cluster);
}

/* What it had may be gone: it is not believed until it says so again. */
static void G3_a_member_that_started_again_is_asked_anew(void **state)
{
    (void)state;
    struct log_cluster *cluster = led();
    propose(cluster, 20);
    for (uint32_t i = 1; i < 3; i++) {
        cluster_crash(cluster, i);
        log_cluster_start(cluster, i);
    }
    cluster->cut = 6;
    propose(cluster, 1);
    assert_true(log_cluster_status(cluster, 0).stored <= 20);
    cluster->cut = 0;
    log_cluster_connect(cluster, 0, 1);
    log_cluster_connect(cluster, 0, 2);
    propose(cluster, 5);
    assert_true(log_cluster_status(cluster, 0).stored > 21);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G3_all_members_know_what_a_majority_has_stored),
        cmocka_unit_test(G3_a_slot_counts_once_a_majority_has_stored_it),
        cmocka_unit_test(G3_a_new_configuration_is_known_after_a_start),
        cmocka_unit_test(G3_a_new_configuration_is_stored_when_space_is_back),
        cmocka_unit_test(G3_a_member_that_started_again_is_asked_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
