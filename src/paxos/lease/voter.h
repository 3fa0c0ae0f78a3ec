/* The voters of the lease protocol change one at a time while leases are held. This file has the
 * record of one version of the voters, and the rule object of one node that votes: in which version
 * it answers, and how it moves to the next one (rules J2 to J5, J7 to J10 of lease.md).
 *
 *     record of version w executed,          a write that names w
 *     the node is in its list                is known to be durable
 *   votes in v --------------> moving from v to w --------------> votes in w
 *               (v < w)        it still answers for v
 *
 * The node file holds the version and the ceiling (ceiling.h) in one record. After a restart the
 * node votes in the version that the node file names, once the restart wait is over (J7, A4).
 *
 * Invariants (tn__voter_check):
 *   1  `moving` is at least `version`, and neither of them falls;
 *   2  `write` is 0 exactly if the node is not moving.
 *
 * Relies on: writes have the numbers 1, 2, 3 and so on; each of them names tn__voter_names(). */
#ifndef TN_LEASE_VOTER_H
#define TN_LEASE_VOTER_H

#include <stdbool.h>

#include <tenure/types.h>

#include "paxos/lease/ceiling.h"

/* The record of one version, as the cluster has decided it. */
struct tn__voters {
    uint64_t ceiling;     /* C(w): each ballot of this version has a counter above it */
    uint32_t version;     /* w, from 1 */
    tn_member_set voters; /* by place */
};

struct tn__voter {
    uint64_t write;   /* the first write that names `moving` and has not failed; 0: none */
    uint32_t version; /* that this node votes in; 0: in none yet (J9) */
    uint32_t moving;  /* that it moves to; equal to `version` if it does not move */
};

_Static_assert(sizeof(struct tn__voter) == 16, "no padding: states are hashed as bytes");

/* What a voter reports to the node that proposes the next change (J5). */
struct tn__voter_report {
    uint64_t ceiling;
    uint32_t version;
    uint32_t reserved;
};

/* J2: does this node answer a PREPARE or ACCEPT that names `version`? */
bool tn__voter_answers(const struct tn__voter *voter, uint32_t version);

/* J4: the node at place `self` has executed a record. True: it moves, so the caller now writes the
 * node file with tn__voter_names() and a ceiling of at least *ceiling. The write has the number
 * `write`. After a failed write the caller writes again. */
bool tn__voter_execute(struct tn__voter *voter, const struct tn__voters *record, uint32_t self,
                       uint64_t stride, uint64_t write, uint64_t *ceiling);

/* The version that every write of the node file names (J4). */
uint32_t tn__voter_names(const struct tn__voter *voter);

/* Each write up to the number `write` is durable. True: the node now votes in another version. */
bool tn__voter_written(struct tn__voter *voter, uint64_t write);

/* The write with this number has failed. The disk may have it all the same. */
void tn__voter_failed(struct tn__voter *voter, uint64_t write);

/* J5. */
struct tn__voter_report tn__voter_report(const struct tn__voter *voter,
                                         const struct tn__ceiling *ceiling);

/* J3: the counter that an attempt in this version must exceed, where `seen` is the highest counter
 * that the node has seen. */
uint64_t tn__voters_exceed(const struct tn__voters *record, uint64_t seen);

void tn__voter_check(const struct tn__voter *voter);

#endif
