/* A log machine's share of the memory that its node has for committed values (log_commit.c). A
 * machine that is given no share is bounded by its options alone. */
#ifndef TN_LOG_LOG_SHARE_H
#define TN_LOG_LOG_SHARE_H

#include <tenure/log.h>

/* Each later step drops the oldest committed values until at most `bytes` are in memory, or the
 * oldest one is not durable yet. */
void tn__log_set_share(struct tn_log *log, uint64_t bytes);

/* The bytes of the committed values in memory. */
uint64_t tn__log_kept_bytes(const struct tn_log *log);

#endif
