/* See log_progress.h. */
#include "paxos/log/log_progress.h"

#include "paxos/log/log_machine.h"

bool tn__log_is_proposer(const struct tn_log *log)
{
    return (log->proposer.phase != TN__LOG_IDLE && log->retired == 0) ||
           (log->tenure_end != 0 && tn__log_is_leased(log));
}

bool tn__log_needs_checkpoint(const struct tn_log *log)
{
    return log->checkpoint_asked != 0;
}

uint64_t tn__log_unresolved_slot(const struct tn_log *log, tn_member_set members)
{
    uint64_t next = tn__log_committed(log) + 1;
    bool is_accepted = log->acceptor.highest >= next;
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        is_accepted |= (members & tn__log_bit(i)) != 0 && log->peers[i].accepted >= next;
    }
    return is_accepted && tn__log_ahead(log) == 0 ? next : 0;
}

bool tn__log_is_able(const struct tn_log *log)
{
    return tn__log_votes(log) && !tn__log_must_load_first(log);
}

tn_time tn__log_election_ns(const struct tn_log *log)
{
    return log->options.election_ns;
}

uint32_t tn__log_drift_ppm(const struct tn_log *log)
{
    return log->options.drift_ppm;
}

static struct tn__log_progress progress_of_leader(const struct tn_log *log)
{
    uint64_t committed = tn__log_committed(log);
    uint64_t synced = log->peers[tn__log_self(log)].acknowledged;
    uint64_t closed = tn__smaller(committed, synced);
    bool has_values = (log->own.waiting > 0 || log->guests.waiting > 0) && !tn__log_waits(log);
    if (closed + 1 == log->proposer.next && !has_values) {
        return (struct tn__log_progress){TN_WAIT_NONE, closed};
    }
    bool lacks_own_vote = synced == closed && synced + 1 < log->proposer.next;
    return (struct tn__log_progress){lacks_own_vote ? TN_WAIT_OWN_DISK : TN_WAIT_VOTES, closed};
}

struct tn__log_progress tn__log_progress(const struct tn_log *log)
{
    if (tn__log_leads(log)) {
        return progress_of_leader(log);
    }
    if (tn__log_is_proposer(log)) {
        return (struct tn__log_progress){TN_WAIT_PROMISES, tn__log_committed(log)};
    }
    if (log->own.count > log->own.waiting) {
        return (struct tn__log_progress){TN_WAIT_FORWARD, log->forwards_answered};
    }
    if (log->behind_since != TN_TIME_NEVER) {
        return (struct tn__log_progress){TN_WAIT_CATCH_UP, tn__log_committed(log)};
    }
    return (struct tn__log_progress){TN_WAIT_NONE, log->forwards_answered};
}

bool tn__log_has_backlog(const struct tn_log *log, tn_time now)
{
    uint64_t next = tn__log_committed(log) + 1;
    if (log->own.waiting > 0) {
        return true;
    }
    if (tn__log_leads(log)) {
        return log->proposer.next > next;
    }
    /* A slot of a former leader may stay open for ever in an idle log. */
    struct tn__log_slot *slots = tn__log_slots(log);
    return log->leader != tn__log_self(log) && !tn__log_misses_leader(log, now) &&
           tn__log_acceptor_holds(&log->acceptor, slots, next) &&
           tn_log_ballot_compare(tn__log_slot_at(&log->acceptor, slots, next)->ballot,
                                 log->leader_seen) == 0;
}

bool tn__log_is_proposing(const struct tn_log *log, const struct tn_log_value *value)
{
    const struct tn__log_proposer *proposer = &log->proposer;
    uint64_t end = tn__log_leads(log) ? proposer->next : 0;
    for (uint64_t slot = tn__log_committed(log) + 1; slot < end; slot++) {
        if (tn__log_value_equal(&tn__log_proposal_at(proposer, tn__log_proposals(log), slot)->value,
                                value)) {
            return true;
        }
    }
    for (uint64_t i = log->own.next; i < log->own.tail; i++) {
        const struct tn__log_waiting *waiting = tn__log_waiting_at(log, &log->own, i);
        if (waiting->state == TN__LOG_WAITING && tn__log_value_equal(&waiting->value, value)) {
            return true;
        }
    }
    return false;
}

tn_member_set tn__log_guest_members(const struct tn_log *log)
{
    tn_member_set members = 0;
    for (uint64_t i = log->guests.head; i < log->guests.tail; i++) {
        const struct tn__log_waiting *waiting = tn__log_waiting_at(log, &log->guests, i);
        members |= waiting->state != TN__LOG_GONE ? tn__log_bit(waiting->member) : 0;
    }
    return members;
}

bool tn__log_stand_aside(struct tn_log *log, bool stands_aside)
{
    stands_aside = stands_aside && !tn__log_is_leased(log); /* G7: the mode may have changed */
    if ((log->stands_aside != 0) == stands_aside) {
        return false;
    }
    log->stands_aside = stands_aside;
    log->deadline = 0;
    return true;
}
