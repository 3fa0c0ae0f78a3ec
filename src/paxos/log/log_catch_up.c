/* C2: committed slots are fetched from a member that has them.
 *
 * One FETCH is out at a time; its answer brings the next one, so the stream is windowed by what a
 * FETCH asks for and no faster than its reader. It is asked for at once when a connection is made,
 * when a recovery or a read waits for it, when a new leader has begun behind it, and when this node
 * is further behind than a window; else only after a while, as what is missing is usually on its
 * way as an ACCEPT. An answer that is
 * overdue is asked for at the next member that has it. If none is known to have it, any other one
 * is asked: followers know little of each other, and the silent one may have a damaged log. A
 * member whose answer may still be arriving is not silent, and gets no further FETCH
 * (common/node_base/bulk_pings.h).
 *
 * What was learned is written (a LEARN record, which leaves the promise alone: V3) and committed at
 * once: it is durable elsewhere. Out of the store is served only what is durable there as it was
 * committed: before that, the newest durable value of a slot may be one that lost. A leader never
 * learns: what it has proposed it commits by votes or not at all (log_learner.h). A stopped member
 * serves no one (C3).
 *
 * A member that needs a checkpoint leaves the lead to those that have the slots (E14). But their
 * checkpoint may never arrive. So it goes on polling the others, and may lead while a majority
 * lacks the same slot: Phase 1 finds the chosen value there (V1).
 *
 * A witness keeps all slots of an outage, and so its log may be many times as long as a checkpoint.
 * While a full member offers its checkpoint in place of the next slot, another full member skips
 * the witnesses. Once that copy has ended or stalled, it uses them until it has caught up.
 *
 * Slot 1 of an unfounded group is learned likewise. Another log has decided it (G5). */
#include "common/base/assert.h"
#include "common/base/random.h"
#include "paxos/log/log_machine.h"
#include "paxos/log/log_progress.h"

/* A leader is missed after so many times election_ns; news are asked for at most so much apart. */
#define SILENCE 2U
#define POLL_DOUBLINGS_MAX 4U

/* After so many times resend_ns without an answer, another member is asked. */
#define FETCH_PATIENCE 5U

/* After so many times resend_ns without a piece of a checkpoint, its copy has stalled. */
#define COPY_PATIENCE 25U

/* No member has this slot, so the answer to a FETCH of it tells only how far its sender is. */
#define NEWS_SLOT (TN__LOG_SLOT_MAX - 1)

/* ---- Serving --------------------------------------------------------------------------------- */

/* A run out of the ring, from `slot` to before `end`. */
static uint32_t collect_from_ring(struct tn__log_turn *turn, uint64_t slot, uint64_t end)
{
    const struct tn_log *log = turn->log;
    struct tn__log_slot *slots = tn__log_slots(log);
    uint64_t most = tn__smaller(log->options.fetch_bytes, TN__LOG_RUN_BYTES);
    uint64_t bytes = 0;
    uint32_t count = 0;
    tn_assert(end <= tn__log_committed(log) + 1);
    while (slot < end && count < TN_LOG_RUN_MAX && tn__log_entries_room(turn) > 0 &&
           tn__log_acceptor_holds(&log->acceptor, slots, slot)) {
        const struct tn__log_slot *held = tn__log_slot_at(&log->acceptor, slots, slot);
        bytes += held->value.bytes;
        if (count > 0 && bytes > most) {
            break;
        }
        tn__log_entry(turn, slot, held->ballot, &held->value);
        count++;
        slot++;
    }
    tn_assert(count <= TN_LOG_RUN_MAX);
    return count;
}

/* The first slot from here on that the ring holds, or `end`. */
static uint64_t first_held(const struct tn_log *log, uint64_t slot, uint64_t end)
{
    tn_assert(slot <= end);
    slot = tn__larger(slot, tn__smaller(log->acceptor.first, end));
    while (slot < end && !tn__log_acceptor_holds(&log->acceptor, tn__log_slots(log), slot)) {
        slot++;
    }
    tn_assert(slot <= end);
    return slot;
}

void tn__log_on_fetch(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn_log_effects *effects = turn->effects;
    tn_assert(message->slot < message->slot_end);
    if (message->from == tn__log_self(log)) {
        log->counters.malformed++;
        return;
    }
    uint64_t most = message->slot + TN_LOG_RUN_MAX;
    uint64_t end = tn__smaller(message->slot_end, tn__log_committed(log) + 1);
    end = tn__smaller(end, most);
    bool there = message->slot < end;
    bool stored = message->slot <= log->durable;
    bool held = there && tn__log_acceptor_holds(&log->acceptor, tn__log_slots(log), message->slot);
    if (there && !held && stored && message->slot >= log->retained) {
        tn_assert(effects->loads_count < TN_LOG_EFFECT_LOADS_MAX);
        effects->loads[effects->loads_count++] = (struct tn_log_load){
            .to = tn__log_bit(message->from),
            .slot = message->slot,
            .slot_end = first_held(log, message->slot, tn__smaller(end, log->durable + 1)),
        };
        return;
    }
    uint32_t first = effects->entries_count;
    uint32_t count = held ? collect_from_ring(turn, message->slot, end) : 0;
    log->counters.served += count;
    struct tn_log_message *answer = tn__log_send(turn, TN_LOG_FETCHED, tn__log_bit(message->from));
    tn__log_attach(turn, answer, first);
    answer->slot = message->slot;
    answer->flags = message->slot < log->retained ? TN_LOG_FLAG_BELOW_RETAINED : 0;
}

/* ---- Asking ---------------------------------------------------------------------------------- */

static uint64_t known_upto(const struct tn_log *log)
{
    tn_assert(log->learned <= log->acceptor.highest);
    return tn__larger(tn__log_committed(log), log->learned);
}

/* The member may never answer again (N4). One that has only released the lease still does. */
static bool is_absent(const struct tn_log *log, uint32_t member)
{
    return !tn__log_is_present(log, member) && log->forwarding[member].answers_until == 0;
}

/* The witnesses that are not asked now, because a checkpoint can take the place of their slots.
 * Once that is requested, one overdue answer of its sender does not end the copy. */
static tn_member_set witnesses_to_skip(const struct tn_log *log, tn_time now)
{
    uint64_t have = known_upto(log);
    if (tn__log_is_witness(log) || (log->copy_until != 0 && log->copy_until <= now)) {
        return 0;
    }
    for (uint32_t i = 0; i < log->options.nodes_count && log->witnesses != 0; i++) {
        const struct tn__log_peer *peer = &log->peers[i];
        bool is_full = i != tn__log_self(log) && log->options.nodes[i] != 0 &&
                       (log->witnesses & tn__log_bit(i)) == 0;
        if (is_full && peer->retained > have + 1 && !is_absent(log, i) &&
            (peer->committed > have || log->checkpoint_asked != 0)) {
            return log->witnesses;
        }
    }
    return 0;
}

static tn_time copy_stalls_at(const struct tn_log *log, tn_time now)
{
    return tn__log_later(now, COPY_PATIENCE * log->options.resend_ns);
}

void tn__log_set_copying(struct tn_log *log, bool is_busy, tn_time now)
{
    if (is_busy && log->checkpoint_asked != 0) {
        log->copy_until = TN_TIME_NEVER;
    } else if (log->copy_until == TN_TIME_NEVER) {
        log->copy_until = copy_stalls_at(log, now);
    }
}

/* If the member's overdue answer may still be arriving, the time to check that again. Else 0. */
static tn_time await_overdue(struct tn__log_turn *turn, uint32_t member)
{
    struct tn_log *log = turn->log;
    struct tn__log_peer *peer = &log->peers[member];
    tn_time until = tn__bulk_pings_await_answer(log->pings, member, peer->overdue_at, turn->now);
    peer->overdue_at = until != 0 ? peer->overdue_at : 0;
    return until;
}

static void ask_member(struct tn__log_turn *turn, uint32_t member)
{
    struct tn_log *log = turn->log;
    tn_time until = await_overdue(turn, member);
    if (until != 0) {
        log->fetch_from = log->fetch_turn = member;
        log->fetch_at = until;
        return;
    }
    if (!tn__log_messages_room(turn, 1)) {
        turn->left = true;
        return;
    }
    tn_assert(member != tn__log_self(log) && log->proposer.phase != TN__LOG_LEADING);
    uint64_t half = log->acceptor.capacity / 2;
    struct tn_log_message *message = tn__log_send(turn, TN_LOG_FETCH, tn__log_bit(member));
    message->slot = known_upto(log) + 1;
    message->slot_end = message->slot + tn__smaller(half, TN_LOG_RUN_MAX);
    log->fetch_from = member;
    log->fetch_turn = member;
    tn_time wait_ns =
        tn__log_answer_ns(log, tn__log_bit(member), FETCH_PATIENCE * log->options.resend_ns);
    log->fetch_at = tn__log_later(turn->now, wait_ns);
    tn__log_catch_up_left(turn, member);
    tn_assert(message->slot < message->slot_end);
}

void tn__log_catch_up_left(struct tn__log_turn *turn, uint32_t member)
{
    struct tn_log *log = turn->log;
    tn_assert(member < log->options.nodes_count);
    if (log->fetch_from == member && log->peers[member].silent_at > turn->now) {
        log->fetch_at = tn__smaller(log->fetch_at, log->peers[member].silent_at);
    }
}

void tn__log_on_connected(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    uint32_t member = turn->event->from;
    if (member >= log->options.nodes_count || member == tn__log_self(log) || log->stopped != 0) {
        return;
    }
    tn_assert(log->options.nodes_count <= TN_LOG_NODES_MAX);
    tn__log_peer_reset(turn, member);
    log->peers[member].lacks = 0;
    if (tn__log_recalls(log)) { /* what was sent before this connection may be lost */
        tn__log_recall(log, member);
    } else {
        tn__log_forwards_lost(turn, member);
    }
    if (log->prepare_at != TN_TIME_NEVER) {
        log->prepare_at = turn->now;
    }
    if (log->proposer.phase != TN__LOG_LEADING && log->fetch_from == TN__LOG_NOBODY &&
        log->full == 0 && !tn__log_rests(log)) {
        ask_member(turn, member); /* C2: at once; the answer tells how far it is */
    }
}

/* K9. */
static bool fetches_nothing(const struct tn_log *log)
{
    return tn__log_waits(log) &&
           tn__log_ignores_values(log, UINT64_MAX, log->proposer.phase == TN__LOG_PREPARING);
}

/* Ask nobody for a while. */
static void put_off_fetch(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    log->fetch_at = tn__log_later(turn->now, FETCH_PATIENCE * log->options.resend_ns);
    log->fetching = 0;
}

/* ---- Learning -------------------------------------------------------------------------------- */

static void learn_run(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    const struct tn_log_entry *entries = tn__log_entries_of(turn);
    uint32_t first = turn->effects->entries_count;
    bool stuck = false;
    for (uint32_t i = 0; i < message->entries_count; i++) {
        uint64_t slot = entries[i].slot;
        stuck = stuck || slot > known_upto(log) + 1 ||
                (slot == known_upto(log) + 1 &&
                 (tn__log_entries_room(turn) == 0 || !tn__log_make_room(log, slot)));
        if (stuck || slot <= known_upto(log)) {
            tn__log_forget(log, entries[i].value.handle);
            continue;
        }
        uint64_t forgotten = 0;
        tn__log_acceptor_learn(&log->acceptor, tn__log_slots(log), slot, entries[i].ballot,
                               &entries[i].value, &forgotten);
        tn__log_forget(log, forgotten);
        log->learned = slot;
        log->counters.fetched++;
        log->fetching = 1;
        log->polled = 0;
        tn__log_entry(turn, slot, entries[i].ballot, &entries[i].value);
    }
    if (turn->effects->entries_count > first) {
        (void)tn__log_record(turn, TN_LOG_RECORD_LEARN, first);
    }
    tn_assert(log->learned <= log->acceptor.highest);
}

void tn__log_on_found(struct tn__log_turn *turn)
{
    const struct tn_log *log = turn->log;
    const struct tn_log_event *event = turn->event;
    const struct tn_log_message message = {.entries_count = 1};
    tn_assert(event->entries_count == 1 && event->entries[0].slot == 1);
    tn_assert(event->entries[0].value.kind == TN_LOG_VALUE_CONFIGURATION);
    if (known_upto(log) == 0 && log->full == 0) {
        tn_assert(log->proposer.phase == TN__LOG_IDLE); /* a group without members has no leader */
        learn_run(turn, &message);
    }
}

void tn__log_on_fetched(struct tn__log_turn *turn, const struct tn_log_message *message)
{
    struct tn_log *log = turn->log;
    struct tn__log_peer *peer = &log->peers[message->from];
    bool awaited = message->from == log->fetch_from && message->slot != NEWS_SLOT;
    uint64_t before = known_upto(log);
    peer->overdue_at = message->slot != NEWS_SLOT ? 0 : peer->overdue_at;
    if (awaited) {
        log->fetch_from = TN__LOG_NOBODY;
        log->fetch_at = TN_TIME_NEVER;
    }
    bool is_dropped = (message->flags & TN_LOG_FLAG_BELOW_RETAINED) != 0;
    if (is_dropped) {
        peer->retained = tn__larger(peer->retained, message->slot + 1);
        log->fetching = 1; /* ask another member at once, or for a checkpoint */
    }
    if (log->proposer.phase == TN__LOG_LEADING || log->full != 0 || fetches_nothing(log) ||
        message->from == tn__log_self(log)) {
        log->counters.stale++;
        tn__log_forget_entries(turn, 0);
        return;
    }
    learn_run(turn, message);
    if (known_upto(log) > before &&
        (witnesses_to_skip(log, turn->now) & tn__log_bit(message->from)) == 0) {
        log->checkpoint_asked = 0; /* a member has what the others lack */
    }
    if (awaited && is_dropped && log->checkpoint_asked != 0) {
        put_off_fetch(turn); /* as before: the checkpoint is still to be had there */
    }
    if (awaited && known_upto(log) > before) { /* its next answer may be on its way out already */
        uint32_t count = log->options.nodes_count;
        log->fetch_turn = (message->from + count - 1) % count;
    }
    if (awaited && known_upto(log) == before && !is_dropped) {
        log->fetching = 0;
        if (peer->committed > before) { /* it can't send that yet: do not ask again at once */
            log->fetch_at = tn__log_later(turn->now, log->options.heartbeat_ns);
        }
        /* If its disk hangs, it never can. So it gives way to a leader that has the slot. */
        if (log->leader != TN__LOG_NOBODY && log->leader != message->from &&
            log->leader != tn__log_self(log) && log->peers[log->leader].committed > before) {
            peer->committed = tn__smaller(peer->committed, before);
        }
    }
    tn_assert(log->fetching <= 1);
}

/* ---- What is due ----------------------------------------------------------------------------- */

/* The next member in turn that has the slot after those known here. A poll goes to the other
 * members, once to each, as they may have more than is known. The leader comes last, because it has
 * the most to do. Only a member that has left, or whose answer is overdue, comes after it.
 * `below`: a member that had the slot, and has dropped it. */
static uint32_t choose_member(const struct tn__log_turn *turn, bool poll, uint32_t *below)
{
    const struct tn_log *log = turn->log;
    tn_member_set skipped = witnesses_to_skip(log, turn->now) | (poll ? log->polled : 0);
    uint32_t count = log->options.nodes_count;
    uint64_t have = known_upto(log);
    uint32_t leader = TN__LOG_NOBODY;
    uint32_t overdue = TN__LOG_NOBODY;
    *below = TN__LOG_NOBODY;
    tn_assert(log->fetch_turn < count);
    for (uint32_t i = 1; i <= count; i++) {
        uint32_t member = (log->fetch_turn + i) % count;
        const struct tn__log_peer *peer = &log->peers[member];
        if (member == tn__log_self(log) || log->options.nodes[member] == 0 ||
            (peer->committed <= have) != poll || (skipped & tn__log_bit(member)) != 0) {
            continue;
        }
        if (peer->retained > have + 1) {
            *below = member;
        } else if (peer->overdue_at != 0 || is_absent(log, member)) {
            overdue = overdue != TN__LOG_NOBODY ? overdue : member;
        } else if (member != log->leader) {
            return member;
        } else {
            leader = member;
        }
    }
    return leader != TN__LOG_NOBODY ? leader : overdue;
}

/* A member other than this one and `silent`. It is drawn, so that none that is down hides the
 * rest. */
static uint32_t draw_member(struct tn_log *log, uint32_t silent)
{
    uint32_t others[TN_LOG_NODES_MAX];
    uint32_t count = 0;
    tn_assert(silent < log->options.nodes_count && silent != tn__log_self(log));
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        if (i != tn__log_self(log) && i != silent && log->options.nodes[i] != 0) {
            others[count++] = i;
        }
    }
    tn_assert(count < TN_LOG_NODES_MAX);
    return count > 0 ? others[tn__random_below(&log->random, count)] : TN__LOG_NOBODY;
}

static uint64_t committed_by_others(const struct tn_log *log)
{
    uint64_t most = 0;
    tn_assert(log->options.nodes_count <= TN_LOG_NODES_MAX);
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        if (i != tn__log_self(log)) {
            most = tn__larger(most, log->peers[i].committed);
        }
    }
    tn_assert(most <= TN__LOG_SLOT_MAX);
    return most;
}

tn_member_set tn__log_lacking(const struct tn_log *log)
{
    tn_member_set lacking = tn__log_bit(tn__log_self(log));
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        uint64_t lacks = log->peers[i].lacks;
        lacking |= lacks != 0 && lacks <= known_upto(log) + 1 ? tn__log_bit(i) : 0;
    }
    return lacking;
}

tn_member_set tn__log_ahead(const struct tn_log *log)
{
    tn_member_set ahead = 0;
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        ahead |= log->peers[i].committed > known_upto(log) ? tn__log_bit(i) : 0;
    }
    return ahead;
}

bool tn__log_must_load_first(const struct tn_log *log)
{
    return log->checkpoint_asked != 0 &&
           !tn__log_configuration_quorum(tn__log_now(log), tn__log_lacking(log));
}

/* The disk is behind: its next completion asks on, or the end of the wait (K9). */
static bool is_backlogged(const struct tn_log *log)
{
    tn_assert(log->written <= log->writes);
    return log->writes - log->written > TN__LOG_WRITES_AHEAD || fetches_nothing(log);
}

static bool is_urgent(const struct tn_log *log, uint64_t target)
{
    tn_assert(target > known_upto(log));
    return log->fetching != 0 || known_upto(log) < log->passed_over ||
           log->proposer.phase == TN__LOG_PREPARING || log->damaged != 0 ||
           tn__log_reads_wait(log) || target - known_upto(log) > tn__log_now(log)->window_slots;
}

/* `silent`: the member whose answer is overdue just now, or NOBODY. */
static void ask_somebody(struct tn__log_turn *turn, uint32_t silent)
{
    struct tn_log *log = turn->log;
    uint32_t below;
    uint32_t below_too;
    uint32_t member = choose_member(turn, false, &below);
    bool is_dropped = member == TN__LOG_NOBODY && below != TN__LOG_NOBODY;
    if (is_dropped) {
        member = choose_member(turn, true, &below_too);
        log->polled |= member != TN__LOG_NOBODY ? tn__log_bit(member) : 0;
    }
    if (member == TN__LOG_NOBODY && is_dropped && log->checkpoint_asked != 0) {
        member = below; /* is its checkpoint still there? If it has gone, others may lead. */
        log->polled = 0;
    }
    if (member == TN__LOG_NOBODY && !is_dropped && silent != TN__LOG_NOBODY) {
        member = draw_member(log, silent);
    }
    if (member != TN__LOG_NOBODY) {
        ask_member(turn, member);
        return;
    }
    put_off_fetch(turn);
    log->polled = 0;
    if (is_dropped && tn__log_is_witness(log)) {
        log->checkpoint_asked = 1; /* X5: it skips to the next position that it is sent */
    } else if (is_dropped && log->checkpoint_asked == 0 && tn__log_notices_room(turn)) {
        log->checkpoint_asked = 1;
        log->copy_until = copy_stalls_at(log, turn->now);
        tn__log_notify(turn, TN_LOG_NOTICE_CHECKPOINT_NEEDED, TN_LOG_REASON_NONE)->slot =
            known_upto(log) + 1;
    }
    tn_assert(log->fetch_from == TN__LOG_NOBODY);
}

void tn__log_catch_up_poll(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    tn_assert(log->fetch_turn < log->options.nodes_count);
    if (log->fetch_at != TN_TIME_NEVER || log->full != 0 || tn__log_is_alone(log) ||
        log->proposer.phase == TN__LOG_LEADING || tn__log_rests(log)) {
        return;
    }
    uint32_t next = log->fetch_turn;
    do {
        next = (next + 1) % log->options.nodes_count;
    } while (next == tn__log_self(log) || log->options.nodes[next] == 0);
    tn_assert(next != tn__log_self(log));
    ask_member(turn, next);
}

/* Should this node give up its FETCH, and ask another member that is known to have the slot? Yes,
 * if the asked member has left. A candidate also gives up a FETCH that has asked only for news,
 * because all writes wait for the candidate. */
static bool has_better_source(const struct tn__log_turn *turn)
{
    const struct tn_log *log = turn->log;
    uint32_t asked = log->fetch_from;
    if (asked == TN__LOG_NOBODY) {
        return false;
    }
    bool is_for_news =
        log->proposer.phase == TN__LOG_PREPARING && log->peers[asked].committed <= known_upto(log);
    if (!is_for_news && !is_absent(log, asked)) {
        return false;
    }
    uint32_t below;
    uint32_t best = choose_member(turn, false, &below);
    return best != TN__LOG_NOBODY && !is_absent(log, best);
}

/* When the leader counts as missing, unless it is heard again. */
static tn_time leader_missed_at(const struct tn_log *log)
{
    return tn__log_later(log->leader_until, SILENCE * log->options.election_ns);
}

/* Ignore the member until it answers. An answer that may be arriving defers that, but only for a
 * while: the member's long frames also arrive if neither the FETCH nor a ping has reached it. The
 * answer may also wait behind pieces of a checkpoint, and their copy would end with the member.
 * A leader that is heard is never ignored then: the need for a checkpoint would only end until its
 * next heartbeat, and the copy would begin anew. */
static void note_overdue(struct tn__log_turn *turn, uint32_t member)
{
    struct tn__log_peer *peer = &turn->log->peers[member];
    peer->overdue_at = peer->overdue_at != 0 ? peer->overdue_at : turn->now;
    tn_time ignored_at = tn__log_later(peer->overdue_at, SILENCE * turn->log->options.election_ns);
    bool is_copying = turn->log->checkpoint_asked != 0 && turn->log->copy_until > turn->now;
    bool is_silent = await_overdue(turn, member) == 0 || (turn->now >= ignored_at && !is_copying);
    bool keeps_need = turn->log->checkpoint_asked != 0 && member == turn->log->leader &&
                      turn->now < leader_missed_at(turn->log);
    if (is_silent && !keeps_need) {
        peer->committed = 0;
        peer->lacks = 0;
    }
}

void tn__log_catch_up_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    uint64_t target = committed_by_others(log);
    if (log->proposer.phase == TN__LOG_LEADING || log->full != 0 || target <= known_upto(log) ||
        tn__log_rests(log)) {
        bool overdue = log->fetch_at <= turn->now || log->proposer.phase == TN__LOG_LEADING;
        if (overdue) {
            log->fetch_from = TN__LOG_NOBODY;
            log->fetch_at = TN_TIME_NEVER;
        }
        log->behind_since = TN_TIME_NEVER;
        log->fetching = 0;
        log->polled = 0;
        log->checkpoint_asked = 0;
        log->copy_until = 0;
        return;
    }
    if (log->behind_since == TN_TIME_NEVER) {
        log->behind_since = turn->now;
    }
    if (has_better_source(turn)) {
        log->fetch_from = TN__LOG_NOBODY;
        log->fetch_at = TN_TIME_NEVER;
    }
    uint32_t silent = log->fetch_from;
    if (log->fetch_at != TN_TIME_NEVER) {
        if (log->fetch_at > turn->now) {
            return;
        }
        if (log->fetch_from != TN__LOG_NOBODY) {
            note_overdue(turn, log->fetch_from);
        }
        log->fetch_from = TN__LOG_NOBODY;
        log->fetch_at = TN_TIME_NEVER;
    }
    tn_time patience = log->options.heartbeat_ns;
    if (is_backlogged(log)) {
        return;
    }
    if (is_urgent(log, target) || tn__log_later(log->behind_since, patience) <= turn->now) {
        ask_somebody(turn, silent);
    }
    tn_assert(log->proposer.phase != TN__LOG_LEADING);
}

/* When a member is asked for news, while there is no leader: less and less often. */
static tn_time poll_time(const struct tn_log *log)
{
    tn_assert(log->options.election_ns > 0);
    if (tn__log_is_alone(log) || log->proposer.phase != TN__LOG_IDLE || log->full != 0 ||
        log->fetch_at != TN_TIME_NEVER || log->behind_since != TN_TIME_NEVER ||
        tn__log_rests(log)) {
        return TN_TIME_NEVER;
    }
    return tn__larger(log->poll_at, leader_missed_at(log));
}

/* `leader_until` is election_ns after the leader's last message. */
bool tn__log_misses_leader(const struct tn_log *log, tn_time now)
{
    tn_time gap = log->options.idle_heartbeat_ns + log->options.heartbeat_ns;
    return log->proposer.phase != TN__LOG_LEADING &&
           tn__log_later(now, log->options.election_ns) >= tn__log_later(log->leader_until, gap);
}

void tn__log_poll(struct tn_log *log, tn_member_set members)
{
    tn_assert((members & tn__log_bit(tn__log_self(log))) == 0);
    for (uint32_t i = 0; i < log->options.nodes_count; i++) {
        log->to_poll |= log->options.nodes[i] != 0 ? members & tn__log_bit(i) : 0;
    }
    log->deadline = 0;
}

/* No answer is awaited. Each one tells how far its sender is, and the stream begins from that.
 * It brings no slot, or a member whose stream is lost would seem to catch up (S4). */
static void poll_at_once(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    if (!tn__log_messages_room(turn, 1)) {
        turn->left = true;
        return;
    }
    if (log->proposer.phase != TN__LOG_LEADING && log->full == 0) {
        struct tn_log_message *message = tn__log_send(turn, TN_LOG_FETCH, log->to_poll);
        message->slot = NEWS_SLOT;
        message->slot_end = NEWS_SLOT + 1;
    }
    log->to_poll = 0;
}

void tn__log_poll_due(struct tn__log_turn *turn)
{
    struct tn_log *log = turn->log;
    if (log->to_poll != 0) {
        poll_at_once(turn);
    }
    if (log->leader_until > turn->now) {
        log->polls = 0;
    }
    if (poll_time(log) > turn->now) {
        return;
    }
    uint32_t doublings = log->polls < POLL_DOUBLINGS_MAX ? log->polls : POLL_DOUBLINGS_MAX;
    log->polls++;
    log->poll_at = tn__log_later(turn->now, (SILENCE * log->options.election_ns) << doublings);
    tn__log_catch_up_poll(turn);
    tn_assert(log->poll_at > turn->now);
}

tn_time tn__log_catch_up_deadline(const struct tn_log *log)
{
    tn_assert(log->fetch_from == TN__LOG_NOBODY || log->fetch_at != TN_TIME_NEVER);
    if (log->fetch_at != TN_TIME_NEVER) {
        return log->fetch_at;
    }
    if (log->behind_since == TN_TIME_NEVER) {
        return poll_time(log);
    }
    tn_assert(log->proposer.phase != TN__LOG_LEADING);
    if (is_backlogged(log)) {
        return TN_TIME_NEVER;
    }
    return tn__log_later(log->behind_since, log->options.heartbeat_ns);
}
