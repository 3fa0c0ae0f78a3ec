/*
 * Changing the lease time while the cluster runs, one member at a time.
 *
 * A node's options request a lease time, but the node may *use* another one. Rule Q5 in
 * replica/replica_times.c chooses it. Safety does not depend on that choice: Q1 to Q4 prevent
 * overlapping leases, whatever times the members use.
 *
 * Q1  Prepare and Accept carry the lease time that the proposer relies on. The acceptor holds the
 *     lease for that time according to T2, plus the margin of its own options.
 * Q2  The acceptor's restart wait (its time without votes after a restart) is durably raised before
 *     it accepts a longer lease, and lowered only after that lease has expired (restart_wait.h).
 * Q3  A member's report of a membership change (J5) carries its restart wait. The next change (J6)
 *     waits for the longest one.
 * Q4  The deadlines of a node's attempts never decrease, so no owner loses time that it was
 *     granted. A node takes over no lock (H4) that lasts longer than its own lease time.
 *
 * Messages carry lease times only after tn__lease_name_times(). Without that, and with a peer that
 * sends none, all durations must be equal. The handshake and the digest in Prepare check that.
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
