/* Finds the members that have synced more log slots to disk than the leader (stall.h). */
#ifndef TN_LOG_LOG_OUTRUN_H
#define TN_LOG_LOG_OUTRUN_H

#include <tenure/log.h>

/*
 * Choose a successor for a leader whose disk stalls. Candidates are the `connected` voters that
 * have acknowledged more slots than the leader itself, and have no overdue reply. Returns the one
 * with the most slots. A new leader needs a majority with working disks to commit, so the result is
 * 0 if the candidates are not a majority. It is also 0 if this member is not the leader.
 */
tn_node_id tn__log_outrunner(const struct tn_log *log, tn_member_set connected);

#endif
