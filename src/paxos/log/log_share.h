/* A log machine's share of the memory that its node has for committed values (log_commit.c). A
 * machine that is given no share is bounded by its options alone. */
#ifndef TN_LOG_LOG_SHARE_H
#define TN_LOG_LOG_SHARE_H

#include <tenure/log.h>

/* What a value in memory takes beyond its bytes: the call that has proposed it, and its places in
 * the rings. Shares count this, or short values would take many times the budget. */
#define TN_VALUE_OVERHEAD_BYTES 640U

/* Each later step drops the oldest committed values until at most `bytes` are in memory, or the
 * oldest one is not durable yet. Values that no member is known to lack get far less. */
void tn__log_set_share(struct tn_log *log, uint64_t bytes);

/* The bytes of the committed values in memory, with their overhead. */
uint64_t tn__log_kept_bytes(const struct tn_log *log);

#endif
