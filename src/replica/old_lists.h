/*
 * Prevents a split brain caused by outdated member lists, which stay in unit files while the
 * cluster grows (G1).
 *
 * A configured member list bootstraps a new cluster when all of its members run with it and with
 * empty data directories (census.h). The existing cluster must not be able to keep a quorum then.
 * So:
 *
 *   While a list can bootstrap a cluster, the voters that it does not name are not a majority.
 *
 * A list cannot bootstrap if one of its members has left the cluster, or runs with another list or
 * none. membership.h enforces the rule at each admission and each change of the voters. A node
 * changes the voters only while it is connected to a majority. By the rule, that majority includes
 * a member of each list that can bootstrap. So a list that the node does not know does no harm.
 *
 * The rule does not cover an operator who configures a list that is already outvoted, or who leaves
 * a removed machine running with its list and an empty directory.
 * tests/explore/old_lists_search_test.c model-checks all other cases.
 *
 * Pure.
 */
#ifndef TN_REPLICA_OLD_LISTS_H
#define TN_REPLICA_OLD_LISTS_H

#include "wire/handshake.h"

/* One node's view of the cluster's members, and of the member lists in their configurations. */
struct tn__lists_view {
    const struct tn__roster *roster;
    /* The configured (bootstrap) member list that each member last announced, by member index. For
     * a disconnected member it may be outdated, or unknown (count 0). */
    const struct tn__listed *lists;
    tn_member_set connected;
    tn_member_set voters;
};

/* May the cluster make this membership change? Not if the voters outside a configured member list
 * become a majority while that list can still bootstrap a second cluster. A list that already
 * violates this rule is ignored, because refusing would not repair that. The other lists are still
 * checked, since the members of the violating one may have dropped it long ago. */
bool tn__lists_allow(const struct tn__lists_view *before, const struct tn__lists_view *after);

#endif
