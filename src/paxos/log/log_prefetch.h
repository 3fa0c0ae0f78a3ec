/* What the usual step of a log machine reads, fetched ahead of the step (node/replica/sweep.h). */
#ifndef TN_LOG_LOG_PREFETCH_H
#define TN_LOG_LOG_PREFETCH_H

#include <tenure/log.h>

/* The fields of the machine. Nothing of it is read. */
void tn__log_prefetch_state(const struct tn_log *log);

/* The places of its rings. Their positions are read from the fields. */
void tn__log_prefetch_rings(const struct tn_log *log, enum tn_log_event_kind kind);

/* The handles of the lowest slots in the ring: those that the step drops or commits. Returns how
 * many there are. */
#define TN__LOG_PREFETCH_SLOTS 12U
uint32_t tn__log_prefetch_handles(const struct tn_log *log,
                                  uint64_t handles[TN__LOG_PREFETCH_SLOTS]);

#endif
