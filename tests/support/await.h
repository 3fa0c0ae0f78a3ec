/* Poll until a condition is true. The test fails after CLUSTER_PATIENCE_NS. */
#ifndef TN_TESTS_AWAIT_H
#define TN_TESTS_AWAIT_H

#include "support/node_cluster.h"

#define AWAIT(condition)                                                                           \
    do {                                                                                           \
        for (tn_time awaited_since = 0; !(condition);) {                                           \
            assert_true(cluster_patience(&awaited_since));                                         \
        }                                                                                          \
    } while (0)

#endif
