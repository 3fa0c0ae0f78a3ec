/*
 * Prevents a split brain caused by outdated member lists (G1). Each node may have a member list in
 * its startup options (such as a systemd unit file), and that list stays there while the cluster
 * grows. This module has no state and no I/O.
 *
 * Suppose that all nodes on an outdated list restart with that list and with empty data
 * directories. They then bootstrap a second cluster (census.h). Call a list *dangerous* while that
 * can happen. A list is not dangerous if one of its nodes has left the cluster, or runs with
 * another list or none.
 *
 * Two clusters must never both have a quorum. So the original cluster follows this rule, which
 * leaves it without a quorum if those nodes form a second cluster:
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

#include "paxos/wire/handshake.h"

/* One node's view of the cluster: its members, and the member list that each of them has in its
 * startup options. */
struct tn__lists_view {
    const struct tn__roster *roster;
    /* The configured (bootstrap) member list that each member last announced, by member index. For
     * a disconnected member it may be outdated, or unknown (count 0). */
    const struct tn__listed *lists;
    tn_member_set connected;
    tn_member_set voters;
};

/* May the cluster make this membership change? A node's startup options may hold an outdated member
 * list, and the nodes on that list could bootstrap a second cluster. Returns false if, after the
 * change, the voters that are not on such a list form a majority. That risks a split brain. A list
 * that had this risk before the change is ignored, because refusing would not remove the risk. That
 * list may be long out of use, so the other lists are still worth checking. */
bool tn__lists_allow(const struct tn__lists_view *before, const struct tn__lists_view *after);

#endif
