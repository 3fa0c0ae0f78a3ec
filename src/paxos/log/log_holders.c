/* Read leases in the machine: this node as a leader that grants them, and as a replica that holds
 * one (log_read_lease.h has the rules).
 *
 * When a replica asks. A read of the latest state asks, unless the lease is held for longer than
 * half of its time. When half of it is over, the replica asks again if anything was read since the
 * last request. So a replica without reads holds no lease, and no commit waits for it. The last
 * round trip of a lease does not count for that half, because the next grant takes so long.
 *
 * How long a lease lasts. The holder counts from its request, so a lease has lost one round trip
 * when it arrives, and its renewal takes another. So it lasts for three and a half round trips, and
 * for three heartbeats at least. Any length is safe, because the grant names it and the leader
 * records it (R2). The two members need not agree on the round trip.
 *
 * What it costs. A leader commits a slot when all holders have accepted it, not only a majority. A
 * holder that does not accept a slot delays it by the length of one lease at most, even if it goes
 * on asking. A member that is farther than the majority would delay each slot, and gets no lease.
 *
 * A holder that delays commits is *barred*: for a while it gets no lease, and reads by asking a
 * majority. Only a lease shows whether it keeps up again. So each bar that follows soon on another
 * one lasts twice as long. */
#include "common/base/assert.h"
#include "paxos/log/log_machine.h"

#define LENGTH_HEARTBEATS 3U
#define LENGTH_HALF_ROUND_TRIPS 7U

/* Commits may wait for a holder for this part of a heartbeat, or of the round trip to it. */
#define DELAY_HEARTBEAT_PARTS 25U
#define DELAY_ROUND_TRIP_PARTS 10U

/* A holder is barred when they wait longer on average. The average has one part of the last commit,
 * so a single delay must be so many times as long. */
#define AVERAGE_PARTS 8U

/* The length of a bar, in thirds of a lease. */
#define BAR_THIRDS_MIN 5U
#define BAR_THIRDS_MAX 160U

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

static tn_time lease_length_ns(const struct tn_log *log, uint32_t member)
{
    return tn__larger(LENGTH_HEARTBEATS * log->options.heartbeat_ns,
                      LENGTH_HALF_ROUND_TRIPS * tn__log_distance_ns(log, member) / 2);
}

static tn_time tolerated_delay_ns(const struct tn_log *log, uint32_t member)
{
    return tn__larger(log->options.heartbeat_ns / DELAY_HEARTBEAT_PARTS,
                      tn__log_distance_ns(log, member) / DELAY_ROUND_TRIP_PARTS);
}

/* Would each commit wait for the member, because a majority is clearly nearer? A witness that rests
 * accepts nothing, so it is no part of that majority (X4). */
static bool is_farther_than_majority(const struct tn_log *log, uint32_t member)
{
    tn_time distance_ns = tn__log_distance_ns(log, member);
    tn_time tolerated_ns = tolerated_delay_ns(log, member);
    tn_member_set nearer = 0;
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        tn_time round_trip_ns = tn__log_round_trip_ns(log, tn__log_bit(i));
        bool is_known = i == tn__log_self(log) || round_trip_ns != 0;
        nearer |= is_known && round_trip_ns + tolerated_ns < distance_ns ? tn__log_bit(i) : 0;
    }
    return tn__log_configuration_quorum(tn__log_now(log), nearer & ~log->resting);
}

/* For how long the next slot has had a majority, and has waited for a holder. */
static tn_time waited_for_ns(const struct tn_log *log, tn_time now)
{
    uint64_t slot = tn__log_committed(log) + 1;
    bool is_held = tn__log_leads(log) && log->held_slot == slot && slot < log->proposer.next;
    return is_held ? now - log->held_at : 0;
}

/* R2: the length of the member's next lease; 0: it gets none. No lease outlasts the longest wait of
 * the next slot (R4). That includes the lease of a member that has accepted the slot, because the
 * slot waits for that lease if the member is removed (E12). Its reads wait for the slot anyway. */
static tn_time length_to_grant(const struct tn_log *log, uint32_t member, tn_time now)
{
    bool is_witness = (log->witnesses & tn__log_bit(member)) != 0; /* X1 */
    if (is_witness || member == tn__log_self(log) || !keeps_up(log, member) ||
        now < log->peers[member].barred_until || is_farther_than_majority(log, member)) {
        return 0;
    }
    tn_time length_ns = lease_length_ns(log, member);
    return length_ns - tn__smaller(waited_for_ns(log, now), length_ns);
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

static void note_delay(struct tn_log *log, uint32_t member, tn_time delay_ns, tn_time now)
{
    struct tn__log_peer *peer = &log->peers[member];
    peer->delay_ns = peer->delay_ns - peer->delay_ns / AVERAGE_PARTS + delay_ns / AVERAGE_PARTS;
    if (peer->delay_ns < tolerated_delay_ns(log, member)) {
        return;
    }
    peer->delay_ns = 0;
    if (now >= peer->barred_until) { /* else this is the rest of its last lease */
        tn_time third_ns = lease_length_ns(log, member) / 3;
        bool is_again = now - peer->barred_until < 4 * peer->barred_ns;
        peer->barred_ns = is_again ? tn__smaller(2 * peer->barred_ns, BAR_THIRDS_MAX * third_ns)
                                   : BAR_THIRDS_MIN * third_ns;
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
        note_delay(log, member, is_late ? now - log->held_at : 0, now);
    }
}

void tn__log_on_lease_ask(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_leadership leadership = leadership_of(log, turn->now);
    struct tn__log_read_grant grant;
    tn_time length = length_to_grant(log, message->from, turn->now);
    if (message->id == 0 || length == 0 || !tn__log_messages_room(turn, 1) ||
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
                log->options.majority_reads == 0 && tn__log_pressure(log) < TN_PRESSURE_URGENT;
    if (!able || tn__log_leads(log) || turn->now < log->ask_at ||
        log->leader >= log->options.nodes_count || log->leader == tn__log_self(log) ||
        !tn__log_messages_room(turn, 1)) {
        return;
    }
    /* A new request voids the answer to this one (R3). */
    log->ask_at = tn__log_later(
        turn->now, tn__log_answer_ns(log, tn__log_bit(log->leader), log->options.heartbeat_ns));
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
    tn_time left_ns = log->read_lease.end - turn->now;
    tn_time renewal_ns =
        tn__smaller(tn__log_round_trip_ns(log, tn__log_bit(message->from)), left_ns);
    log->renew_at = turn->now + (left_ns - renewal_ns) / 2;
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
