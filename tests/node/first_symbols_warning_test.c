/* A node or group that is opened by a symbol of version 0.1.0 logs a warning. Those symbols pass no
 * sizes (first_symbols.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <tenure/group.h>

#include "support/node_cluster.h"

static void only_the_first_symbols_warn(void **state)
{
    (void)state;
    static struct cluster cluster;
    const struct tn_group_options options = {0};
    struct tn_node **node = &cluster.nodes[0].node;
    struct tn_group *group;
    cluster_make(&cluster, 1, "127.0.0.1");
    cluster_start(&cluster, 0);
    assert_int_equal(tn_group_open(*node, &options, &group, NULL, 0), TN_OK);
    assert_int_equal(tn_group_close(group), TN_OK);
    assert_int_equal(cluster_count_log(&cluster, 0, "_sized"), 0);
    cluster_stop(&cluster, 0);

    assert_int_equal(tn_node_open_sized(NULL, node, &cluster.nodes[0].options, NULL, 0), TN_OK);
    assert_int_equal(cluster_count_log(&cluster, 0, "must call tn_node_open_sized()"), 1);
    assert_int_equal(tn_group_open_sized(NULL, *node, &options, &group, NULL, 0), TN_OK);
    assert_int_equal(cluster_count_log(&cluster, 0, "must call tn_group_open_sized()"), 1);
    assert_int_equal(tn_group_close(group), TN_OK);
    cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_first_symbols_warn)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
