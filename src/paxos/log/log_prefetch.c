/* See log_prefetch.h. The sizes fit a group of three members with short runs. A long run needs no
 * help: the processor notices that it reads a ring in order. */
#include "paxos/log/log_prefetch.h"

#include "common/node_base/prefetch.h"
#include "paxos/log/log_machine.h"

#define RUN_SLOTS 3U

void tn__log_prefetch_state(const struct tn_log *log)
{
    TN__PREFETCH_MEMBERS(log, deadline, configurations.list[0]);
    TN__PREFETCH_MEMBERS(log, options, proposer.places);
    TN__PREFETCH_MEMBERS(log, grants.holders, grants.holders);
    TN__PREFETCH_MEMBERS(log, peers[0], peers[2]);
}

/* A run may wrap around, and then its end is not fetched. */
static void prefetch_slots(const struct tn_log *log, uint64_t first)
{
    tn__prefetch(tn__log_slot_at(&log->acceptor, tn__log_slots(log), first),
                 RUN_SLOTS * sizeof(struct tn__log_slot));
}

void tn__log_prefetch_rings(const struct tn_log *log, enum tn_log_event_kind kind)
{
    uint64_t uncommitted = tn__log_committed(log) + 1;
    uint64_t unused = log->acceptor.highest + 1;
    if (tn__log_leads(log)) {
        tn__prefetch(tn__log_proposal_at(&log->proposer, tn__log_proposals(log), uncommitted),
                     RUN_SLOTS * sizeof(struct tn__log_proposal));
    }
    if (kind == TN_LOG_EVENT_PROPOSE) {
        tn__prefetch(tn__log_part(log, log->own.at), RUN_SLOTS * sizeof(struct tn__log_waiting));
        tn__prefetch(tn__log_sum(log, unused), 1);
        prefetch_slots(log, unused);
    } else if (kind == TN_LOG_EVENT_MESSAGE) { /* slots are dropped, committed and accepted */
        tn__prefetch(tn__log_part(log, log->forgets_at), 1);
        prefetch_slots(log, log->acceptor.first);
        prefetch_slots(log, uncommitted);
        if (!tn__log_leads(log)) {
            prefetch_slots(log, unused);
        }
    }
}

uint32_t tn__log_prefetch_handles(const struct tn_log *log,
                                  uint64_t handles[TN__LOG_PREFETCH_SLOTS])
{
    const struct tn__log_acceptor *acceptor = &log->acceptor;
    uint64_t count = tn__smaller(acceptor->highest + 1 - acceptor->first, TN__LOG_PREFETCH_SLOTS);
    for (uint64_t i = 0; i < count; i++) {
        handles[i] =
            tn__log_slot_at(acceptor, tn__log_slots(log), acceptor->first + i)->value.handle;
    }
    return (uint32_t)count;
}
