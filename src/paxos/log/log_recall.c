/* N9: a member finds out what has become of forwards that have no answer.
 *
 * It sends RECALL with a stamp S. The receiver raises its forward_stamp to S, so it drops each
 * forward up to S that is still on its way. It answers with T, the stamp of the newest forward of
 * which it has taken a value. For a forward up to S that means:
 *
 *   above T                 It was not taken, and never will be. It waits again.
 *   in the leader's queue   It is not lost, however long it waits there.
 *   any other               Its ASSIGNED or REFUSED was lost. So it is LOST.
 *
 * An answer stays true for ever, so both messages may be lost, late or duplicated. They are short
 * and use the control connection, where they do not wait behind forwards. A leader takes nothing
 * after a forward that is missing (N8), so T stays below such a forward.
 *
 * A member recalls all forwards to a receiver that has left, is replaced, is connected again, or
 * has returned one of them. It recalls its oldest forward once in each election_ns, unless that may
 * still be on its way (common/node_base/bulk_pings.h). */
#include "common/base/assert.h"
#include "paxos/log/log_machine.h"

void tn__log_forwarding_reset(struct tn_log *log, uint32_t member)
{
    log->forwarding[member] =
        (struct tn__log_forwarding){.taken_stamp = log->peers[member].forward_stamp};
}

/* ---- At the receiver of the forwards --------------------------------------------------------- */

/* The lowest number among the member's values that wait here for a slot; 0: none does. */
static uint64_t lowest_guest_number(const struct tn_log *log, uint32_t member)
{
    uint64_t lowest = UINT64_MAX;
    for (uint64_t i = log->guests.head; i < log->guests.tail; i++) {
        const struct tn__log_waiting *guest = tn__log_waiting_at(log, &log->guests, i);
        if (guest->state == TN__LOG_WAITING && guest->member == member) {
            lowest = tn__smaller(lowest, guest->number);
        }
    }
    return lowest != UINT64_MAX ? lowest : 0;
}

void tn__log_on_recall(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_peer *peer = &log->peers[message->from];
    if (message->from == tn__log_self(log) ||
        message->ballot.restart_word != log->options.restart_word) {
        log->counters.stale++; /* this process does not know what an earlier one has taken */
        return;
    }
    peer->forward_stamp = tn__larger(peer->forward_stamp, message->stamp);
    struct tn_log_message *answer =
        tn__log_send(turn, TN_LOG_RECALL_ANSWER, tn__log_bit(message->from));
    answer->stamp = message->stamp;
    answer->checksum = log->forwarding[message->from].taken_stamp;
    answer->id = lowest_guest_number(log, message->from);
    tn_assert(answer->checksum <= peer->forward_stamp);
}

/* ---- At their sender ------------------------------------------------------------------------- */

void tn__log_on_recall_answer(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_forwarding *forwarding = &log->forwarding[message->from];
    if (message->stamp >= forwarding->recalled_stamp) {
        forwarding->recalled_until = 0;
    }
    for (uint64_t i = log->own.head; i < log->own.tail; i++) {
        struct tn__log_waiting *waiting = tn__log_waiting_at(log, &log->own, i);
        if (waiting->state != TN__LOG_FORWARDED || waiting->member != message->from ||
            waiting->stamp > message->stamp) {
            continue;
        }
        if (waiting->stamp > message->checksum) {
            tn__log_forward_returned(log, i);
        } else if (message->id != 0 && message->id <= waiting->number) {
            tn__log_forwards_keep(log, turn->now);
        } else {
            waiting->member = TN__LOG_NOBODY;
            log->losing = 1;
        }
    }
}

void tn__log_recall(struct tn_log *log, uint32_t member)
{
    log->to_recall |=
        tn__log_recalls(log) && log->own.count > log->own.waiting ? tn__log_bit(member) : 0;
}

static void send_recall(struct tn__log_turn *turn, uint32_t member, uint64_t stamp)
{
    struct tn_log *log = turn->log;
    struct tn_log_message *message = tn__log_send(turn, TN_LOG_RECALL, tn__log_bit(member));
    message->stamp = stamp;
    message->ballot = (struct tn_log_ballot){.node = log->options.nodes[member],
                                             .restart_word = log->peers[member].restart_word};
}

static bool has_forwards_to(const struct tn_log *log, uint32_t member)
{
    for (uint64_t i = log->own.head; i < log->own.tail; i++) {
        const struct tn__log_waiting *waiting = tn__log_waiting_at(log, &log->own, i);
        if (waiting->state == TN__LOG_FORWARDED && waiting->member == member) {
            return true;
        }
    }
    return false;
}

/* A new forward could overtake the RECALL, and raise T above a missing one. So it waits. */
static void recall_all(struct tn__log_turn *turn, uint32_t member)
{
    struct tn_log *log = turn->log;
    struct tn__log_forwarding *forwarding = &log->forwarding[member];
    if (has_forwards_to(log, member)) {
        forwarding->recalled_stamp = ++log->stamps;
        forwarding->recalled_until = tn__log_later(turn->now, log->options.election_ns);
        send_recall(turn, member, log->stamps);
    }
}

static void recall_oldest(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    const struct tn__log_waiting *oldest = tn__log_oldest_forward(log);
    log->recall_at =
        oldest->member == log->leader
            ? tn__bulk_pings_await_sent(log->pings, oldest->member, oldest->since, turn->now)
            : 0;
    if (log->recall_at != 0) {
        tn__log_forwards_keep(log, log->recall_at);
    } else {
        log->recall_at = tn__log_later(turn->now, log->options.election_ns);
        send_recall(turn, oldest->member, oldest->stamp);
    }
}

tn_time tn__log_recall_deadline(const struct tn_log *log)
{
    const struct tn__log_waiting *oldest = tn__log_oldest_forward(log);
    if (oldest == NULL || oldest->member == TN__LOG_NOBODY || !tn__log_recalls(log)) {
        return TN_TIME_NEVER;
    }
    return tn__larger(log->recall_at, tn__log_later(oldest->since, log->options.election_ns));
}

void tn__log_recalls_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    while (log->to_recall != 0 && tn__log_messages_room(turn, 1)) {
        recall_all(turn, (uint32_t)__builtin_ctz(log->to_recall));
        log->to_recall &= log->to_recall - 1;
    }
    turn->left = turn->left || log->to_recall != 0;
    if (tn__log_recall_deadline(log) <= turn->now && tn__log_messages_room(turn, 1)) {
        recall_oldest(turn);
    }
}
