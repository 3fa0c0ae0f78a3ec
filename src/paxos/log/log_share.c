/* See log_share.h. */
#include "paxos/log/log_share.h"

#include "paxos/log/log_machine.h"

void tn__log_set_share(struct tn_log *log, uint64_t bytes)
{
    log->share_bytes = bytes;
}

uint64_t tn__log_kept_bytes(const struct tn_log *log)
{
    return tn__log_retained_cost(log);
}
