/* One host name whose lookup hangs must not keep members with other names apart. This program has a
 * getaddrinfo() of its own. It does not answer for HANGS before the test is over. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <dlfcn.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <uv.h>

#include "node/net/peers.h"
#include "support/node_cluster.h"

#define HANGS "hangs.example"

static _Atomic bool over;
static _Atomic uint32_t lookups;

__attribute__((visibility("default"))) int getaddrinfo(const char *host, const char *service,
                                                       const struct addrinfo *hints,
                                                       struct addrinfo **list)
{
    if (host != NULL && strcmp(host, HANGS) == 0) {
        lookups += 1;
        while (!over) {
            usleep(10000);
        }
        return EAI_AGAIN;
    }
    int (*system_one)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    *(void **)&system_one = dlsym(RTLD_NEXT, "getaddrinfo");
    return system_one(host, service, hints, list);
}

/* Member c dials a, whose name hangs, and b, which comes up when c has long given up on a. */
static void members_meet_though_the_name_of_another_hangs(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "localhost");
    char address[64];
    snprintf(address, sizeof(address), HANGS ":%u", (unsigned)cluster.nodes[0].port);
    static struct tn_node_member seen_by_c[3];
    memcpy(seen_by_c, cluster.members, sizeof(seen_by_c));
    seen_by_c[0].peer_address = address;
    cluster.nodes[2].options.members = seen_by_c;
    cluster.nodes[2].options.peer_plain = 1;
    cluster_start(&cluster, 2);
    usleep(2 * TN_PEERS_GREETING_TICKS * TN_PEERS_TICK_MS * 1000 + 1000000);
    cluster_start(&cluster, 1);
    cluster_await_log(&cluster, 2, "member b (");
    cluster_await_log(&cluster, 2, "): connected");
    assert_int_equal(lookups, 1);
    cluster_end(&cluster); /* it does not wait for the lookup */
}

static void occupy_pool(uv_work_t *work)
{
    (void)work;
    while (!over) {
        usleep(10000);
    }
}

static void members_meet_while_the_program_occupies_the_pool_of_libuv(void **state)
{
    (void)state;
    static uv_loop_t loop;
    static uv_work_t work;
    struct cluster cluster;
    over = false;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_queue_work(&loop, &work, occupy_pool, NULL), 0);
    cluster_make(&cluster, 2, "localhost");
    cluster_start(&cluster, 0);
    cluster_start(&cluster, 1);
    cluster_await_log(&cluster, 1, "): connected");
    cluster_end(&cluster);
    over = true;
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* Also after a failure: the process ends only when libuv's pool is idle. */
static int end_lookups(void **state)
{
    (void)state;
    over = true;
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(members_meet_though_the_name_of_another_hangs, end_lookups),
        cmocka_unit_test_teardown(members_meet_while_the_program_occupies_the_pool_of_libuv,
                                  end_lookups),
    };
    setenv("UV_THREADPOOL_SIZE", "1", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
