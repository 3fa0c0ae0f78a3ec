/*
 * Decides when a damaged WAL is marked as repaired on disk (W3). Until then each start finds the
 * damage again, and the member does not vote before it has queried the other members once more.
 *
 * All consensus groups of a node share the WAL, and one mark covers them all. So the mark is
 * written only when each group in the WAL is open and has fetched from its peers what it may have
 * lost. While a group stays closed, the WAL is not marked.
 *
 * A group whose records were all lost does not appear in the WAL. But no member votes in a group
 * before the cluster log (the replicated log of the membership) lists that group (G5). So the
 * cluster log, once repaired and applied, lists all groups in which this member may have voted.
 * Before the mark is written, each listed group that is missing from the WAL is recorded as one
 * that may have lost a Paxos promise (V4).
 *
 * A single node has no peer from which to repair the cluster log, so that log may omit a group.
 * There the caller delays tn__repair_look(), to give the application time to open its groups.
 */
#ifndef TN_REPLICA_REPAIR_H
#define TN_REPLICA_REPAIR_H

#include "replica/replica.h"

/* Have `writer` mark the damaged WAL as repaired on disk, if this member has recovered the lost
 * data from its peers. Otherwise do nothing. Precondition: no disk operation is using the WAL.
 * Errors: TN_ERROR_NO_MEMORY (the WAL is not marked; retry later). */
int tn__repair_look(const struct tn__replica *replica, struct tn__recovery *recovery,
                    struct tn__wal *wal, struct tn__log_writer *writer);

#endif
