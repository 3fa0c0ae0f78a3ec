/* Read leases in the machine: this node as a leader that grants them, and as a replica that holds
 * one (log_read_lease.h has the rules).
 *
 * When a replica asks. A read of the latest state asks, unless the lease is held for longer than
 * half of its time. When half of it is over, the replica asks again if anything was read since the
 * last request. So a replica without reads holds no lease, and no commit waits for it.
 *
 * What it costs. A leader commits a slot when all holders have accepted it, not only a majority. A
 * holder that is silent delays commits by LENGTH_HEARTBEATS heartbeats at most.
 *
 * A holder that delays commits is *barred*: for a while it gets no lease, and reads by asking a
 * majority. Only a lease shows whether it keeps up again. So each bar that follows soon on another
 * one lasts twice as long. */
#include "base/assert.h"
#include "log/log_machine.h"

#define LENGTH_HEARTBEATS 3U

/* A holder is barred when commits wait for it for this part of a heartbeat, on average. The average
 * has one part of the last commit, so a single delay must be so many times as long. */
#define DELAY_PARTS 25U
#define AVERAGE_PARTS 8U

#define BAR_HEARTBEATS_MIN 5U
#define BAR_HEARTBEATS_MAX 160U

/* ---- The leader ------------------------------------------------------------------------------ */

static struct tn__log_leadership leadership_of(const struct tn_log *log, tn_time now)
{
    return (struct tn__log_leadership){
        .proposer = &log->proposer,
        .configurations = &log->configurations,
        .committed = tn__log_committed(log),
        .now = now,
        .tenure_end = tn__log_leads(log) ? log->tenure_end : 0,
    };
}

/* Has the member been sent all that is committed? Else commits would wait until it has caught up.
 */
static bool keeps_up(const struct tn_log *log, uint32_t member)
{
    const struct tn__log_peer *peer = &log->peers[member];
    tn_assert(member < log->options.nodes_count);
    return (tn__log_others(log) & tn__log_bit(member)) != 0 && peer->doubled == 0 &&
           peer->probing == 0 && peer->next > tn__log_committed(log);
}

bool tn__log_holders_allow(struct tn_log *log, uint64_t slot, tn_time now)
{
    struct tn__log_proposal *proposals = tn__log_proposals(log);
    if (tn__log_read_grants_commit(&log->grants, &log->proposer, proposals, &log->configurations,
                                   slot, now)) {
        return true;
    }
    if (log->grants.holders != 0 &&
        tn__log_proposer_chosen(&log->proposer, proposals, &log->configurations, slot)) {
        log->held_at = log->held_slot == slot ? log->held_at : now;
        log->held_slot = slot;
        log->held_by =
            log->grants.holders & ~tn__log_proposal_at(&log->proposer, proposals, slot)->votes;
    }
    return false;
}

static void note_delay(const struct tn_log *log, struct tn__log_peer *peer, tn_time delay_ns,
                       tn_time now)
{
    tn_time heartbeat_ns = log->options.heartbeat_ns;
    peer->delay_ns = peer->delay_ns - peer->delay_ns / AVERAGE_PARTS + delay_ns / AVERAGE_PARTS;
    if (peer->delay_ns < heartbeat_ns / DELAY_PARTS) {
        return;
    }
    peer->delay_ns = 0;
    if (now >= peer->barred_until) { /* else this is the rest of its last lease */
        bool is_again = now - peer->barred_until < 4 * peer->barred_ns;
        peer->barred_ns = is_again
                              ? tn__smaller(2 * peer->barred_ns, BAR_HEARTBEATS_MAX * heartbeat_ns)
                              : BAR_HEARTBEATS_MIN * heartbeat_ns;
        peer->barred_until = tn__log_later(now, peer->barred_ns);
    }
}

void tn__log_holders_committed(struct tn_log *log, uint64_t slot, tn_time now)
{
    tn_member_set late = log->held_slot == slot ? log->held_by : 0;
    tn_assert(late == 0 || log->held_at <= now);
    for (tn_member_set left = log->grants.holders | late; left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        bool is_late = (late & tn__log_bit(member)) != 0;
        note_delay(log, &log->peers[member], is_late ? now - log->held_at : 0, now);
    }
}

void tn__log_on_lease_ask(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_leadership leadership = leadership_of(log, turn->now);
    struct tn__log_read_grant grant;
    tn_time length = LENGTH_HEARTBEATS * log->options.heartbeat_ns;
    bool is_witness = (log->witnesses & tn__log_bit(message->from)) != 0; /* X1 */
    if (message->id == 0 || is_witness || message->from == tn__log_self(log) ||
        !keeps_up(log, message->from) || turn->now < log->peers[message->from].barred_until ||
        !tn__log_messages_room(turn, 1) ||
        !tn__log_read_grants_give(&log->grants, &leadership, message->from, message->id, length,
                                  log->options.drift_ppm, &grant)) {
        return; /* the replica asks a majority instead */
    }
    struct tn_log_message *answer =
        tn__log_send(turn, TN_LOG_LEASE_GRANT, tn__log_bit(message->from));
    answer->ballot = grant.ballot;
    answer->id = grant.id;
    answer->slot = grant.slot;
    answer->stamp = grant.duration;
    log->counters.read_leases++;
    tn_assert(answer->after == 0 && grant.duration <= length);
}

void tn__log_on_lease_ended(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    bool waits = log->grants.holders != 0;
    tn__log_read_grants_ended(&log->grants, message->from, message->ballot);
    if (waits && log->grants.holders == 0 && tn__log_notices_room(turn)) {
        (void)tn__log_notify(turn, TN_LOG_NOTICE_LEASES_ENDED, 0);
    }
    tn_assert(message->from < log->options.nodes_count);
}

void tn__log_on_let_go(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    struct tn_log_ballot ballot = log->proposer.ballot;
    if (tn_log_ballot_is_none(ballot)) { /* it has granted nothing, and shall not begin to */
        ballot.node = log->options.nodes[tn__log_self(log)];
        ballot.restart_word = log->options.restart_word;
    }
    bool begins = tn_log_ballot_is_none(log->grants.letting_go);
    tn_member_set holders = tn__log_read_grants_let_go(&log->grants, ballot, turn->now);
    if (begins && holders != 0 && tn__log_messages_room(turn, 1)) { /* else their leases run out */
        tn__log_send(turn, TN_LOG_LEASE_END, holders)->ballot = ballot;
    }
    tn_assert(!tn_log_ballot_is_none(log->grants.letting_go));
}

/* R8. The process may have led, or held a read lease of this leader. */
void tn__log_on_crashed(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    uint32_t member = turn->event->from;
    tn_assert(member < log->options.nodes_count && member != tn__log_self(log));
    if (log->peers[member].restart_word == turn->event->restart_word) { /* else it runs again */
        tn__log_read_grants_forget(&log->grants, member);
        log->peers[member].has_ended = 1;
        log->leader = log->leader == member ? TN__LOG_NOBODY : log->leader;
        if (log->fetch_from == member) { /* C2: ask another one at once */
            log->fetch_from = TN__LOG_NOBODY;
            log->fetch_at = TN_TIME_NEVER;
        }
    }
    tn__log_read_lease_end(&log->read_lease);
    log->renew_at = TN_TIME_NEVER;
    tn_assert(log->read_lease.asked == 0);
}

void tn__log_holders_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    log->holders_until =
        log->grants.holders == 0 ? TN_TIME_NEVER : tn__log_read_grants_due(&log->grants, turn->now);
    tn_assert(log->holders_until > turn->now);
}

/* ---- The holder ------------------------------------------------------------------------------ */

/* R1. */
static void ask_for_read_lease(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    bool able = tn__log_votes(log) && log->full == 0 && tn__log_is_leased(log) &&
                log->options.majority_reads == 0;
    if (!able || tn__log_leads(log) || turn->now < log->ask_at ||
        log->leader >= log->options.nodes_count || log->leader == tn__log_self(log) ||
        !tn__log_messages_room(turn, 1)) {
        return;
    }
    log->ask_at = tn__log_later(turn->now, log->options.heartbeat_ns);
    log->was_read = 0;
    tn__log_read_lease_ask(&log->read_lease, ++log->stamps, turn->now);
    tn__log_send(turn, TN_LOG_LEASE_ASK, tn__log_bit(log->leader))->id = log->stamps;
    tn_assert(log->read_lease.asked != 0);
}

void tn__log_was_read(struct tn__log_turn *turn)
{
    turn->log->was_read = 1;
    ask_for_read_lease(turn);
}

void tn__log_renewal_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    if (log->renew_at > turn->now) {
        return;
    }
    log->renew_at = TN_TIME_NEVER;
    if (log->was_read != 0) {
        ask_for_read_lease(turn);
    }
    tn_assert(log->renew_at == TN_TIME_NEVER);
}

void tn__log_on_lease_grant(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_read_grant grant = {
        .ballot = message->ballot,
        .id = message->id,
        .slot = message->slot,
        .duration = message->stamp,
    };
    if (grant.duration > TN_DURATION_NS_MAX ||
        !tn__log_read_lease_take(&log->read_lease, log->acceptor.promise, &grant, turn->now)) {
        log->counters.stale++;
        return;
    }
    log->renew_at = turn->now + (log->read_lease.end - turn->now) / 2;
    log->ask_at = log->renew_at;
    tn_assert(log->renew_at >= turn->now);
}

void tn__log_on_lease_end(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    if (!tn__log_messages_room(turn, 1)) {
        return; /* the leader waits until the lease has run out */
    }
    if (tn_log_ballot_compare(message->ballot, log->acceptor.promise) >= 0) {
        tn__log_read_lease_end(&log->read_lease);
        log->renew_at = TN_TIME_NEVER;
    } /* else a lease of this leader has ended with the promise */
    tn__log_send(turn, TN_LOG_LEASE_ENDED, tn__log_bit(message->from))->ballot = message->ballot;
    tn_assert(log->read_lease.end == 0 || log->renew_at != 0);
}

/* ---- Looking --------------------------------------------------------------------------------- */

struct tn__log_current tn__log_current(const struct tn_log *log)
{
    struct tn__log_leadership leadership = leadership_of(log, 0);
    /* P6: a leader that is about to release the group's lease stops reading first. */
    bool releases = tn__log_leads(log) && !tn_log_ballot_is_none(log->grants.letting_go);
    if (log->stopped != 0 || log->options.majority_reads != 0 || releases) {
        return (struct tn__log_current){0};
    }
    return tn__log_leads(log) ? tn__log_leadership_current(&leadership)
                              : tn__log_read_lease_current(&log->read_lease, &log->configurations);
}

void tn_log_reads(const struct tn_log *log, tn_time now, struct tn_log_reads *reads)
{
    struct tn__log_current current = tn__log_current(log);
    *reads = (struct tn_log_reads){
        .until = current.until,
        .slot = current.slot,
        .holders_until = tn__log_read_grants_end(&log->grants, now),
    };
    tn_assert(reads->holders_until == 0 || reads->holders_until > now);
}
