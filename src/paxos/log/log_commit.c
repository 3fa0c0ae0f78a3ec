/* Committing, in slot order and never past a gap (P8), and the window of memory.
 *
 * A slot is committed in one of three ways (log_learner.h): by the votes this leader counted, by
 * the word of the leader under whose ballot it was accepted here (C1), or because a peer that has
 * committed it sent it (C2). A leader knows only the first: it never learns a slot that it may have
 * proposed. It waits, besides, for every replica that holds a read lease (R4). */
#include "common/base/assert.h"
#include "paxos/log/log_machine.h"

/* An operator may wait until a majority has stored a new configuration. At most so many heartbeats
 * ask for that. */
#define HURRY_HEARTBEATS 40U

/* So many committed slots a member keeps that does not lead, if it keeps no more. */
#define RETAIN_FEW 4U

/* Values that no member is known to lack may take this fraction of the share (log_share.h). */
#define SPARE_SHARE_DIVISOR 4096U

/* May the slot after the committed ones be committed? */
static bool is_next_committed(struct tn_log *log, tn_time now)
{
    struct tn__log_slot *slots = tn__log_slots(log);
    uint64_t slot = tn__log_committed(log) + 1;
    tn_assert(log->acceptor.first <= slot);
    if (log->proposer.phase == TN__LOG_LEADING) {
        return slot < log->proposer.next && tn__log_holders_allow(log, slot, now); /* N2, R4 */
    }
    if (slot <= log->learned) {
        tn_assert(tn__log_acceptor_holds(&log->acceptor, slots, slot));
        return true;
    }
    return !tn_log_ballot_is_none(log->said_ballot) &&
           tn__log_learner_may_follow(&log->learner, &log->acceptor, slots, log->said_ballot,
                                      log->said_committed);
}

bool tn__log_commit_waits(struct tn_log *log, tn_time now)
{
    return is_next_committed(log, now);
}

void tn__log_hasten_change(struct tn_log *log)
{
    const struct tn_log_configurations *configurations = &log->configurations;
    tn_assert(configurations->count >= 1);
    uint64_t first = configurations->list[configurations->count - 1].first_slot;
    log->resolve_upto = tn__larger(log->resolve_upto, first - 1);
}

static void commit_one(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    struct tn__log_slot *slots = tn__log_slots(log);
    const struct tn_log_value *value =
        tn__log_learner_commit(&log->learner, &log->acceptor, slots, &log->configurations);
    uint64_t slot = tn__log_committed(log);
    if (log->proposer.phase == TN__LOG_LEADING) {
        tn__log_proposer_committed(&log->proposer, tn__log_proposals(log), slot);
        tn__log_holders_committed(log, slot, turn->now);
    }
    log->committed_sum += value->bytes;
    log->retained_bytes += value->bytes;
    log->retained_count++;
    log->counters.committed++;
    tn__log_entry(turn, slot, tn__log_slot_at(&log->acceptor, slots, slot)->ballot, value);
    if (value->kind == TN_LOG_VALUE_CONFIGURATION) {
        tn__log_reads_configuration(log);
        tn__log_hasten_change(log);
    }
    tn_assert(log->learner.committed <= log->acceptor.highest);
}

/* G7: the next slot records another window than this member has read the log with. The entry is
 * written, so the next start finds it. */
static bool is_next_contradicting(const struct tn_log *log)
{
    uint64_t slot = tn__log_committed(log) + 1;
    const struct tn_log_value *value =
        &tn__log_slot_at(&log->acceptor, tn__log_slots(log), slot)->value;
    return value->kind == TN_LOG_VALUE_CONFIGURATION &&
           tn__log_configuration_contradicts(&log->configurations, slot, value);
}

void tn__log_commit(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    struct tn_log_effects *effects = turn->effects;
    tn_assert(effects->commit_count == 0);
    effects->commit_first = effects->entries_count;
    while (effects->commit_count < TN_LOG_RUN_MAX && tn__log_entries_room(turn) > 0 &&
           is_next_committed(log, turn->now)) {
        if (is_next_contradicting(log)) {
            tn__log_stop(turn, TN_LOG_REASON_STOPPED);
            break;
        }
        commit_one(turn);
        effects->commit_count++;
    }
    if (effects->commit_count == 0) {
        return;
    }
    turn->left = turn->left || is_next_committed(log, turn->now);
    log->behind_since = TN_TIME_NEVER;
    uint32_t governed = log->configurations.count;
    tn__log_configuration_trim(&log->configurations, tn__log_committed(log) + 1);
    if (log->configurations.count < governed) {
        log->hurry_until = tn__log_later(turn->now, HURRY_HEARTBEATS * tn__log_heartbeat_ns(log));
    }
    if (log->configurations.count < governed && effects->records_count == 0) {
        /* J10: members of the former configuration may leave once it is durable (log_stored.c) */
        tn__log_record_committed(turn);
    }
    tn_assert(effects->entries[effects->commit_first].slot + effects->commit_count ==
              tn__log_committed(log) + 1);
}

/* ---- The window of memory -------------------------------------------------------------------- */

static void drop_first(struct tn_log *log)
{
    struct tn__log_slot *slots = tn__log_slots(log);
    uint64_t slot = log->acceptor.first;
    tn_assert(slot <= tn__log_committed(log));
    if (tn__log_acceptor_holds(&log->acceptor, slots, slot)) {
        uint64_t bytes = tn__log_slot_at(&log->acceptor, slots, slot)->value.bytes;
        tn_assert(log->retained_bytes >= bytes);
        log->retained_bytes -= bytes;
        log->retained_count--;
    }
    tn__log_forget(log, tn__log_acceptor_drop_first(&log->acceptor, slots));
}

bool tn__log_make_room(struct tn_log *log, uint64_t slot)
{
    tn_assert(slot >= 1);
    if (slot > tn__log_committed(log) + log->acceptor.capacity) {
        return false;
    }
    while (slot >= log->acceptor.first + log->acceptor.capacity) {
        drop_first(log);
    }
    tn_assert(slot < log->acceptor.first + log->acceptor.capacity);
    return true;
}

/* What all other members are known to have committed, up to this node's own commit index. */
static uint64_t committed_by_all(const struct tn_log *log)
{
    tn_member_set others = tn__log_others(log);
    uint64_t least = tn__log_committed(log);
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        if ((others & tn__log_bit(i)) != 0) {
            least = tn__smaller(least, log->peers[i].committed);
        }
    }
    return least;
}

/* The lowest slot that another member may soon ask this node for. A leader knows what its followers
 * have committed, and keeps the last slot that all of them have, to compare the chains (C3).
 * Another member keeps a few slots for members that are just behind it when it begins to lead. What
 * is not in the store yet stays, as all older slots are read from there. */
static uint64_t needed_from(const struct tn_log *log)
{
    uint64_t committed = tn__log_committed(log);
    uint64_t needed = committed > RETAIN_FEW ? committed - RETAIN_FEW : 1;
    if (log->proposer.phase != TN__LOG_IDLE) {
        needed = committed_by_all(log);
    }
    tn_assert(needed <= committed || committed == 0);
    return tn__smaller(needed, log->durable + 1);
}

/* Otherwise each idle group would keep its last values. The chain at the commit index is known
 * without the ring (C3). */
static void drop_spare_values(struct tn_log *log)
{
    uint64_t spare_bytes = log->share_bytes / SPARE_SHARE_DIVISOR;
    if (tn__log_retained_cost(log) <= spare_bytes) {
        return;
    }
    uint64_t committed = tn__log_committed(log);
    uint64_t known = log->proposer.phase != TN__LOG_IDLE ? committed_by_all(log) : committed;
    uint64_t end = tn__smaller(known < committed ? known : committed + 1, log->durable + 1);
    while (tn__log_retained_cost(log) > spare_bytes && log->acceptor.first < end) {
        drop_first(log);
    }
}

void tn__log_shrink(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    /* Looked at only when more is committed: else there is little to gain. */
    uint64_t needed = turn->effects->commit_count > 0 ? needed_from(log) : 0;
    for (uint32_t dropped = 0; log->acceptor.first <= tn__log_committed(log); dropped++) {
        bool full = log->retained_bytes > log->options.retain_bytes;
        if (!full && log->acceptor.first >= needed) {
            break;
        }
        if (dropped == TN_LOG_RUN_MAX) {
            turn->left = turn->left || full;
            break;
        }
        drop_first(log);
    }
    drop_spare_values(log);
    tn_assert(log->acceptor.first <= tn__log_committed(log) + 1);
    tn_assert(log->acceptor.first + log->acceptor.capacity > log->acceptor.highest);
}

void tn__log_shrink_to_share(struct tn_log *log)
{
    tn_assert(log->durable <= tn__log_committed(log));
    while (tn__log_exceeds_share(log) && log->acceptor.first <= log->durable) {
        drop_first(log);
    }
}
