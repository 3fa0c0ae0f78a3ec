/* A member that gives up its lead, or closes the group, on purpose (N10). The replica decides when
 * (node/replica/replica_release.h, node/replica/replica_stop.h).
 *
 *   OPEN --tn__log_drain()--> DRAINING --tn__log_close()--> CLOSED
 *     ^---- a TENURE event ------'
 *
 * DRAINING  No further proposal gets a slot here. Forwards are refused, and the member's own
 *           proposals wait for the next leader. Slots in flight are committed.
 * CLOSED    The member leads no more. It still votes, learns and forwards.
 *
 * Both calls take effect with the next step, which is due at once. */
#ifndef TN_LOG_LOG_LEAVE_H
#define TN_LOG_LOG_LEAVE_H

#include <tenure/log.h>

enum tn__log_intake {
    TN__LOG_OPEN = 0,
    TN__LOG_DRAINING,
    TN__LOG_CLOSED,
};

/* The `number` of a TN_LOG_EVENT_LEFT. */
enum tn__log_left {
    TN__LOG_LEFT_SILENT = 0, /* the member may never answer again */
    TN__LOG_LEFT_RELEASED,   /* it has released the lease, and is still connected */
    TN__LOG_LEFT_CLOSING,    /* it has sent CLOSING */
};

void tn__log_drain(struct tn_log *log);
void tn__log_close(struct tn_log *log);
bool tn__log_is_draining(const struct tn_log *log);

/* Does this member lead, with slots that are not committed yet? */
bool tn__log_has_slots_in_flight(const struct tn_log *log);

/* Without this call the machine sends no RECALL, which a program that drives the log itself
 * (tenure/log.h) may not deliver. */
void tn__log_use_recalls(struct tn_log *log);

#endif
