/* The execution mark names the value at which execute() has crashed the process.
 *
 * Each open group of a program has 8 bytes of one file, mapped into memory. The executor stores the
 * slot there before each execution, and the applier stores 0 after each run. The kernel keeps the
 * page when the process ends, so the next opening of the group finds the slot, and logs it.
 *
 *   open --> ARMED --a minute after the member has replayed its own log--> EXPIRED
 *
 * The mark expires because a store into a mapped file can block on a disk that hangs, or raise
 * SIGBUS on one that fails. A value that crashes a process later does so again after the next
 * start, while the mark is armed. */
#ifndef TN_NODE_EXECUTION_MARK_H
#define TN_NODE_EXECUTION_MARK_H

#include <stdint.h>

#include <tenure/group.h>

struct tn__execution_mark {
    _Atomic uint64_t *slot; /* in the mapped file; NULL: the group has none */
    tn_time until;          /* when it expires; 0: the group has not run yet */
};

/* Log the slot that a crash has left, and arm the mark. Call it before the applier gets the group.
 * If the file can't be written, the group runs without a mark. */
void tn__execution_mark_open(struct tn_group *group);

/* Call these two before and after each run of the executor [applier]. */
void tn__execution_mark_expire(struct tn_group *group, tn_time now);
void tn__execution_mark_clear(struct tn_group *group);

/* Call it after the last execution, while the group still has its executor. */
void tn__execution_mark_close(struct tn_group *group);

#endif
