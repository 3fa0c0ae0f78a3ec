/* How far a majority of the voters has the log on its disks. A member that has left the voters
 * serves until they have all that it was needed for (G3).
 *
 *   follower: HEARTBEAT_ANSWER, slot: it has stored every slot up to here, as committed
 *   leader:   HEARTBEAT, slot: a majority of the voters has stored every slot up to here
 *
 * A slot counts when a record that is durable calls it committed. Else a start would have to ask
 * the members that voted on it, and they may have left.
 *
 * The leader knows what each member has reported in its current run. Of a member without a report
 * it knows nothing, and counts 0. The others know what the leader has reported last. */
#include "paxos/log/log_stored.h"

#include "common/base/assert.h"
#include "paxos/log/log_machine.h"

/* What a majority of the newest voters has stored: of their slots in falling order, the one at the
 * end of the majority. X6: only full voters count, and all of them if they are fewer. */
static uint64_t stored_by_majority(const struct tn_log *log)
{
    const struct tn_log_configurations *configurations = &log->configurations;
    tn_member_set voters = configurations->list[configurations->count - 1].voters;
    uint64_t falling[TN_LOG_NODES_MAX];
    uint32_t count = 0;
    uint32_t majority = tn__log_members_in(voters) / 2 + 1;
    tn_assert(voters != 0);
    for (voters &= ~log->witnesses; voters != 0; voters &= voters - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(voters);
        uint64_t stored =
            member == tn__log_self(log) ? log->named_durably : log->peers[member].stored;
        uint32_t at = count++;
        for (; at > 0 && falling[at - 1] < stored; at--) {
            falling[at] = falling[at - 1];
        }
        falling[at] = stored;
    }
    if (count == 0 || !tn__log_knows_members(log)) { /* E12 */
        return 0;
    }
    return falling[(majority < count ? majority : count) - 1];
}

void tn__log_stored_put(const struct tn_log *log, struct tn_log_message *message)
{
    tn_assert(message->kind == TN_LOG_HEARTBEAT || message->kind == TN_LOG_HEARTBEAT_ANSWER);
    message->slot =
        message->kind == TN_LOG_HEARTBEAT ? stored_by_majority(log) : log->named_durably;
}

void tn__log_stored_take(struct tn_log *log, const struct tn_log_message *message)
{
    tn_assert(message->from != tn__log_self(log));
    if (message->kind == TN_LOG_HEARTBEAT) {
        log->stored = message->slot;
    } else {
        log->peers[message->from].stored = message->slot;
    }
}

uint64_t tn__log_stored(const struct tn_log *log)
{
    return tn__log_leads(log) || tn__log_others(log) == 0 ? stored_by_majority(log) : log->stored;
}

tn_member_set tn__log_committed_by(const struct tn_log *log, uint64_t slot)
{
    tn_member_set members = 0;
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        uint64_t committed =
            i == tn__log_self(log) ? tn__log_committed(log) : log->peers[i].committed;
        members |= committed >= slot ? tn__log_bit(i) : 0;
    }
    return members;
}

bool tn__log_has_lost_promise(const struct tn_log *log)
{
    return log->damaged == 2;
}

bool tn__log_is_fetching_loss(const struct tn_log *log)
{
    return log->damaged == 1;
}

void tn__log_give_up_repair(struct tn_log *log)
{
    tn_assert(tn__log_is_fetching_loss(log));
    log->damaged = 2;
}

bool tn__log_is_own_ballot(const struct tn_log *log, struct tn_log_ballot ballot)
{
    return ballot.node == log->options.nodes[tn__log_self(log)];
}

bool tn__log_has_seen_ballot(const struct tn_log *log)
{
    return !tn_log_ballot_is_none(log->seen) || !tn_log_ballot_is_none(log->said_ballot);
}

void tn__log_accept_loss(struct tn_log *log, uint64_t slot)
{
    tn_assert(slot > tn__log_committed(log));
    log->loss_slot = slot;
}

bool tn__log_is_storing_loss(const struct tn_log *log)
{
    return tn__log_committed(log) < log->loss_slot;
}

bool tn__log_find_accepted(struct tn_log *log, uint64_t slot, struct tn_log_entry *entry)
{
    if (!tn__log_acceptor_holds(&log->acceptor, tn__log_slots(log), slot)) {
        return false;
    }
    const struct tn__log_slot *found = tn__log_slot_at(&log->acceptor, tn__log_slots(log), slot);
    *entry = (struct tn_log_entry){.slot = slot, .ballot = found->ballot, .value = found->value};
    return true;
}
