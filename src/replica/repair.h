/*
 * Decides when a damaged log is marked as repaired on disk (W3). Until then each start finds the
 * damage again, and the member does not vote before it has queried the others once more.
 *
 * The mark covers the whole log. So it waits until each group in the log is open and has fetched
 * what it may have lost. A group that stays closed keeps the log damaged.
 *
 * A group whose records were all lost does not appear in the log. But no member votes in a group
 * before the cluster log lists it (G5). So the cluster log, once repaired and executed, lists all
 * groups in which this member may have voted. Before the mark is written, each listed group that is
 * missing from the log is recorded as one that may have lost a promise (V4).
 *
 * A single node has no other copy of the cluster log, so that list may lack a group. Its runtime
 * gives the program time to open its groups before it calls tn__repair_look().
 */
#ifndef TN_REPLICA_REPAIR_H
#define TN_REPLICA_REPAIR_H

#include "replica/replica.h"

/* If all that the damaged WAL has lost is restored, have `writer` record on disk that the WAL is
 * repaired. Precondition: no disk operation is using the WAL. Errors: TN_ERROR_NO_MEMORY (nothing
 * is recorded; retry later). */
int tn__repair_look(const struct tn__replica *replica, struct tn__recovery *recovery,
                    struct tn__wal *wal, struct tn__log_writer *writer);

#endif
