/*
 * The answers of a member's health probes. A probe is an endpoint such as /livez, or one of the
 * named checks that make up /readyz. common/base/conditions.h says which probes a health condition
 * fails. This module does no I/O: server/api/monitor/api_conditions.c finds out which conditions
 * hold.
 */
#ifndef TN_ETCD_PROBES_H
#define TN_ETCD_PROBES_H

#include <tenure/log.h>

#include "common/base/conditions.h"

/* The name of a check or an alarm; NULL: `probe` is neither. */
const char *tn__probe_name(uint32_t probe);

/* The reason why one of `probes` fails, or NULL if all pass. `excluded` has the checks and alarms
 * that the client has asked to ignore. */
const char *tn__probe_fault(const struct tn__health_status *conditions, uint32_t probes,
                            uint32_t excluded);

/* Append a line such as "[+]NAME ok" for each of `checks`, as Kubernetes' /readyz does. */
#define TN_PROBE_LIST_BYTES_MAX 8192U
void tn__probe_list(const struct tn__health_status *conditions, uint32_t checks, uint32_t excluded,
                    struct tn__text *text);

/*
 * Detects stalled commits: measures how long a consensus group has had a leader and pending work
 * without committing anything. Starts zeroed. The health probes poll it with
 * tn__commit_watch_look().
 *
 * A follower may keep a former leader's uncommitted log slots forever, so these are not pending
 * work. A slot counts only if it appeared between two polls that saw the same leader, because then
 * that leader has proposed it.
 */
struct tn__commit_watch {
    uint64_t token;     /* identifies the leader's ballot (like a Raft term) at the last poll */
    uint64_t proposed;  /* the last proposed slot at the last poll */
    uint64_t committed; /* the last committed slot at the last poll */
    uint64_t awaited;   /* the highest slot that the current leader is known to have proposed */
    tn_time since;      /* start of the stall; 0: nothing is pending */
};

/*
 * Update `watch` from the log's status, and return how long commits have stalled. `has_calls` is
 * true if this member has pending proposals.
 */
tn_time tn__commit_watch_look(struct tn__commit_watch *watch, const struct tn_log_status *log,
                              bool has_calls, tn_time now);

#endif
