/* The time of an event (T1, src/node/runtime/node_turn.c): it is read when the event is handled,
 * also if a callback has kept the loop busy earlier in the same turn. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pthread.h>
#include <semaphore.h>
#include <string.h>
#include <time.h>

#include "node/runtime/node_internal.h"
#include "common/os/clock.h"
#include "support/node_cluster.h"

static struct cluster cluster;
static sem_t is_busy;
static sem_t may_go_on;
static sem_t has_learned;
static tn_time first_ended; /* when the callback for the first member's lock returned; 0: not yet */
static tn_time learned_until;
static tn_time least_until;

/* The loop of a waits until the test has made the others' frames wait for it. */
static int wait_on_loop(struct tn_node *node, void *argument)
{
    (void)node;
    (void)argument;
    sem_post(&is_busy);
    sem_wait(&may_go_on);
    return 0;
}

static void *keep_busy(void *node)
{
    (void)tn__node_call(node, wait_on_loop, NULL, false);
    return NULL;
}

/* Two frames wait for the loop of a, so one turn takes both. The first callback takes long. */
static void on_notice(struct tn_node *node, const struct tn_notice *notice, void *data)
{
    (void)data;
    if (notice->kind != TN_NOTICE_LEARNED || notice->name_bytes != 1) {
        return;
    }
    if (first_ended == 0) {
        const struct timespec span = {.tv_nsec = 50 * 1000 * 1000};
        nanosleep(&span, NULL);
        first_ended = tn__clock_now();
        return;
    }
    const char name[2] = {notice->name[0], '\0'};
    struct tn_lease_view view;
    if (least_until == 0 && tn_node_who(node, "fast", name, &view) == 0) {
        least_until = first_ended + notice->remaining;
        learned_until = tn__clock_now() + view.remaining;
        sem_post(&has_learned);
    }
}

static void T1_a_message_is_handled_at_its_own_time_after_a_callback_that_blocked(void **state)
{
    (void)state;
    assert_int_equal(sem_init(&is_busy, 0, 0), 0);
    assert_int_equal(sem_init(&may_go_on, 0, 0), 0);
    assert_int_equal(sem_init(&has_learned, 0, 0), 0);
    cluster_make(&cluster, 3, "127.0.0.1");
    cluster.table.options.observe = TN_OBSERVE_ONLINE;
    cluster.nodes[0].options.on_notice = on_notice;
    cluster_start_all(&cluster);
    cluster_await_connected(&cluster, 3);
    struct tn_node_lease *leases[3];
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, keep_busy, cluster.nodes[0].node), 0);
    sem_wait(&is_busy);
    for (uint32_t i = 1; i < 3; i++) {
        const char *name = i == 1 ? "x" : "y";
        assert_int_equal(tn_node_lease_open(cluster.nodes[i].node, "fast", name, NULL, &leases[i]),
                         0);
        assert_int_equal(tn_node_lease_wait(leases[i], CLUSTER_PATIENCE_NS), 0);
    }
    nanosleep(&(struct timespec){.tv_nsec = 50 * 1000 * 1000}, NULL); /* both frames have arrived */
    sem_post(&may_go_on);
    sem_wait(&has_learned);
    pthread_join(thread, NULL);
    assert_true(learned_until >= least_until);
    cluster.nodes[0].options.on_notice = NULL;
    cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(T1_a_message_is_handled_at_its_own_time_after_a_callback_that_blocked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
