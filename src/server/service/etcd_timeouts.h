/*
 * Do clients' requests time out at this member? The health condition `timeouts` has the answer. It
 * does not depend on the cause, so it also holds if all disks or all links are equally slow.
 *
 * A request *times out* if it ends with etcd's timeout error. It also does so if its client gives
 * up, after an election timeout or more, while the log has not answered its proposal or read.
 * Requests do not count while the store has no leader, which is a condition of its own.
 */
#ifndef TN_SERVICE_ETCD_TIMEOUTS_H
#define TN_SERVICE_ETCD_TIMEOUTS_H

#include <tenure/types.h>

/* The condition holds for this long after a timeout, so that an operator finds it. */
#define TN_TIMEOUTS_SHOWN_NS (60 * TN_SECOND)

/* The same once a write has been quick again. Timeouts between quick writes thus stay visible. */
#define TN_TIMEOUTS_RECOVERED_NS (5 * TN_SECOND)

struct tn__etcd_call;

/* Starts zeroed. */
struct tn__etcd_timeouts {
    uint64_t count;  /* of timeouts since the condition has begun */
    tn_time last_at; /* of the last one */
    tn_time until;   /* the condition holds before this time */
};

/* Call this when a call ends that is no stream. It has lasted `took`. */
void tn__etcd_note_timeout(const struct tn__etcd_call *call, tn_time took);

#endif
