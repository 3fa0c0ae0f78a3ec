/*
 * Changing the lease time (the duration of a lease) while the cluster runs, one member at a time.
 *
 * A node's options request a lease time, but the node may *use* another one, which
 * replica/replica_times.c chooses (Q5). Safety does not depend on that choice: the rules below
 * prevent overlapping leases, whatever times the members use.
 *
 * Q1  Prepare and Accept carry the lease time that the proposer relies on. The acceptor keeps the
 *     lease for that time, plus an allowance for clock drift (T2), plus any extra safety margin
 *     that the acceptor's options configure.
 * Q2  The acceptor's restart wait (its time without votes after a restart) is durably raised before
 *     it accepts a longer lease, and lowered only after that lease has expired (restart_wait.h).
 * Q3  A member that has stored a membership change reports this, with its restart wait (J5). The
 *     next membership change is delayed by the longest restart wait that was reported (J6).
 * Q4  Each attempt of a node to acquire or renew a lease has a deadline no earlier than the last
 *     one. So a lease holder never loses time that it was granted. A node also refuses to take over
 *     a client's lock from another node (H4) if the lock has more time left than the receiving
 *     node's lease time.
 *
 * Messages carry lease times only after tn__lease_name_times(). Without that call, or with a peer
 * that sends no lease times, all members must configure equal durations. The connection handshake
 * checks that, and each Prepare carries a hash of the durations for the same check.
 */
#ifndef TN_LEASE_LEASE_TIMES_H
#define TN_LEASE_LEASE_TIMES_H

#include <tenure/lease.h>

/*
 * Make this node's lease messages carry the lease time, that is, the duration of a lease (Q1, Q3).
 * Call it before the lease state machine's first step.
 */
void tn__lease_name_times(struct tn_lease *lease);

/*
 * Use the lease time `proposer_ns` in the lease table `index`. Renewal and retry intervals scale in
 * proportion. Precondition: tn__lease_name_times() was called, and the node has a data directory.
 */
void tn__lease_use_time(struct tn_lease *lease, uint32_t index, tn_time proposer_ns, tn_time now);

/* A lease table's options as configured (tn__lease_asked), and as in use (tn__lease_used). */
const struct tn_lease_table_options *tn__lease_asked(const struct tn_lease *lease, uint32_t table);
const struct tn_lease_table_options *tn__lease_used(const struct tn_lease *lease, uint32_t table);

#endif
