/*
 * Prevents a split brain caused by outdated member lists, which stay in the nodes' configurations
 * (such as systemd unit files) while the cluster grows (G1). This module has no state and no I/O.
 *
 * If all nodes on such a list start with that list and with empty data directories, they bootstrap
 * a second cluster (census.h). Call a list *dangerous* while that can happen. A list is not
 * dangerous if one of its nodes has left the cluster, or runs with another list or none.
 *
 * The existing cluster must lose its quorum if those nodes form a second cluster. So the rule is:
 *
 *   Every majority of the voters includes a node from each dangerous list.
 *
 * membership.h enforces the rule whenever a node joins or the voters change. A node changes the
 * voters only while it is connected to a majority. By the rule, that majority includes a node from
 * each dangerous list, and each connected node announces its list. So the node that makes the
 * change knows all dangerous lists.
 *
 * The rule does not cover an operator who configures a list that already violates it, or who leaves
 * a removed machine running with its old list and an empty directory.
 * tests/explore/old_lists_search_test.c model-checks all other cases.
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

/* May the cluster make this membership change? The nodes on an old configured member list may be
 * able to bootstrap a second cluster. Returns false if the change lets the remaining voters form a
 * majority without those nodes, which risks a split brain. A list that had this risk before the
 * change is ignored, because refusing would not remove the risk. All other lists are still checked,
 * because the ignored list may have been out of use for a long time. */
bool tn__lists_allow(const struct tn__lists_view *before, const struct tn__lists_view *after);

#endif
