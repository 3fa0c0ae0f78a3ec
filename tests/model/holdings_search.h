/* Exhaustive searches of holdings_model.h. In each state its invariants hold, and each change ends
 * once nothing fails any more, if the operator applies the remedies that the planner names. */
#ifndef TN_TESTS_HOLDINGS_SEARCH_H
#define TN_TESTS_HOLDINGS_SEARCH_H

#include "model/holdings_model.h"

enum { A = 1, B = 2, C = 4, D = 8, E = 16, ON_ALL = 0, NO_GROUP = 1 << 8 };

/* The founders of a cluster, and of its groups. */
struct holdings_founders {
    uint32_t count;
    uint32_t witnesses;
    uint32_t of_groups[HOLDINGS_GROUPS];
};

/* Both lists begin with the smallest clusters, and end with one of 0 members. */
extern const struct holdings_founders holdings_one_group[];
extern const struct holdings_founders holdings_two_groups[];

/* Returns an invariant that some execution breaks, or "none". `first` has the budgets of faults and
 * orders. */
const char *holdings_explore(struct holdings_founders founders, struct holdings first);

/* Search each way to split `orders` between the cluster and the groups, in the clusters with at
 * most `most` founders. */
void holdings_assert_sound(const struct holdings_founders *all, uint32_t most, uint8_t orders,
                           struct holdings first);

#endif
