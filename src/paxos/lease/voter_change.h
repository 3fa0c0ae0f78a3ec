/* The rule object of a node that may propose the next change of the voters (rules J1 and J6 of
 * docs/internals/lease.md). Each node has one; none of it is stored.
 *
 *                    reports "at w" from a            D_Q later
 *   begins with the  majority of the voters of w      (the restart wait)
 *   record of w  --------------------------------> waits ------------> the record of w + 1
 *      ^                                                               may be proposed
 *      +---- the record of a later version is executed: begin again ------+
 *
 * The ceiling of version w + 1 is the largest one that the majority has reported. So each ballot of
 * w + 1 is above each ballot that was answered before the reports.
 *
 * Invariants (tn__voter_change_check):
 *   1  only voters of the newest version have reported;
 *   2  nothing is gathered before a record was executed.
 *
 * Relies on: the cluster decides one record for a version, and executes the records in order. A
 * second record for a version is void. */
#ifndef TN_LEASE_VOTER_CHANGE_H
#define TN_LEASE_VOTER_CHANGE_H

#include "paxos/lease/voter.h"

struct tn__voter_change {
    struct tn__voters newest; /* the record that this node has executed last */
    uint64_t ceiling;         /* the largest in the reports */
    tn_time last_report;      /* when the last of the reports has arrived; 0: none has */
    tn_member_set reported;   /* places; not more than make a majority */
    uint32_t reserved;
};

/* Execute the record of a later version. */
void tn__voter_change_begin(struct tn__voter_change *change, const struct tn__voters *record);

/* The report of the member at place `member` has arrived (J5). */
void tn__voter_change_report(struct tn__voter_change *change, uint32_t member,
                             const struct tn__voter_report *report, tn_time now);

/* J1, J6: may the record of the next version be proposed now, with these voters? If so, fill in the
 * record. `restart_wait` is the longest D_Q of all tables. */
bool tn__voter_change_propose(const struct tn__voter_change *change, tn_member_set voters,
                              tn_time restart_wait, tn_time now, struct tn__voters *record);

void tn__voter_change_check(const struct tn__voter_change *change);

#endif
