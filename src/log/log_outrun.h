/* Finds the members whose disks are ahead of the leader's own (replica/stall.h). */
#ifndef TN_LOG_LOG_OUTRUN_H
#define TN_LOG_LOG_OUTRUN_H

#include <tenure/log.h>

/*
 * Choose a successor for a leader whose disk stalls. Candidates are the `connected` voters that
 * have acknowledged more slots than the leader itself, and have no overdue reply. Returns the one
 * with the most slots. Returns 0 if the candidates are not a majority, so none could commit, or if
 * this member is not the leader.
 */
tn_node_id tn__log_outrunner(const struct tn_log *log, tn_member_set connected);

#endif
