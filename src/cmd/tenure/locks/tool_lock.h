/* The forms of `tenure lock`: with a command, until Ctrl-C, detached. */
#ifndef TN_CMD_TOOL_LOCK_H
#define TN_CMD_TOOL_LOCK_H

#include "cmd/tenure/locks/tool_keeper.h"

/* Lock, waiting until `until`, and run the tool's command under the lock. Returns the status. */
int tn__lock_run(struct tn__tool_lock *lock, tn_time until);

/* Print why there is no lock. Returns the status, which --conflict-exit-code may choose. */
int tn__lock_complain(struct tn__tool_lock *lock);

/* Print that the lock can't be renewed any more, or is lost, and what happens next. */
void tn__lock_report_end(const struct tn__tool_lock *lock);

/* Renew the lock until `until` or a signal; then true. False: the lock ends sooner. With
 * TN_TIME_NEVER all of the time that was granted is used first. */
bool tn__lock_keep(struct tn__tool_lock *lock, tn_time until);

#endif
