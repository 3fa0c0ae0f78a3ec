/* See machine_turns.h.
 *
 * A random wait after a conflict would slow down only the losers. Nor can the leader prepare all
 * values, because prepare_value() must run at the proposing member, and return its error there. */
#include "node/replica/apply/machine_turns.h"

#include <string.h>

#include "common/base/numbers.h"

/* A follower's attempt takes up to four round trips, for its read and its commit. A turn has time
 * for two attempts, as the first may meet values that were in flight. */
#define TURN_ROUND_TRIPS 8U

/* For disks and threads. */
#define TURN_NS_MIN (20 * TN_MILLISECOND)

#define TURN_DOUBLINGS_MAX 7U

/* From so many conflicts on, a loser pauses for a quarter of its turn after each. */
#define CONFLICTS_BEFORE_PAUSE 4U

static tn_time machine_turn_ns(const struct tn__machine_turns *turns, const struct tn__loser *loser)
{
    tn_time first_ns = TURN_NS_MIN + TURN_ROUND_TRIPS * turns->round_trip_ns;
    return tn__smaller(first_ns << loser->doublings, tn__larger(first_ns, TN_TURN_NS_MAX));
}

/* Returns the index, or `count` if the member is out. */
static uint32_t find_loser(const struct tn__machine_turns *turns, uint32_t machine, tn_node_id node)
{
    uint32_t i = 0;
    while (i < turns->count &&
           (turns->losers[i].machine != machine || turns->losers[i].node != node)) {
        i++;
    }
    return i;
}

/* Returns the index, or `count` if no member waits for the machine. */
static uint32_t find_first_loser(const struct tn__machine_turns *turns, uint32_t machine)
{
    uint32_t i = 0;
    while (i < turns->count &&
           (turns->losers[i].machine != machine || turns->losers[i].state == TN_LOSER_OVERDUE)) {
        i++;
    }
    return i;
}

static struct tn__loser remove_loser(struct tn__machine_turns *turns, uint32_t index)
{
    struct tn__loser loser = turns->losers[index];
    turns->count -= 1;
    memmove(&turns->losers[index], &turns->losers[index + 1],
            (turns->count - index) * sizeof(loser));
    return loser;
}

static void begin_next_turn(struct tn__machine_turns *turns, uint32_t machine, tn_time now)
{
    uint32_t first = find_first_loser(turns, machine);
    if (first < turns->count && turns->losers[first].state == TN_LOSER_QUEUED) {
        turns->losers[first].state = TN_LOSER_TURN;
        turns->losers[first].until = now + machine_turn_ns(turns, &turns->losers[first]);
    }
}

static void note_conflict(struct tn__machine_turns *turns, uint32_t machine, tn_node_id node,
                          tn_time now)
{
    uint32_t index = find_loser(turns, machine, node);
    if (index == TN_LOSERS_MAX) {
        return;
    }
    if (index == turns->count) {
        turns->losers[turns->count++] = (struct tn__loser){.machine = machine, .node = node};
    } else if (turns->losers[index].state == TN_LOSER_OVERDUE) {
        struct tn__loser slow = remove_loser(turns, index);
        slow.state = TN_LOSER_QUEUED;
        slow.doublings = (uint8_t)tn__smaller(slow.doublings + 1U, TURN_DOUBLINGS_MAX);
        index = turns->count++;
        turns->losers[index] = slow;
    }
    struct tn__loser *loser = &turns->losers[index];
    loser->conflicts += 1;
    if (loser->conflicts >= CONFLICTS_BEFORE_PAUSE) {
        loser->paused_until = now + machine_turn_ns(turns, loser) / 4;
    }
}

bool tn__machine_turns_attempted(struct tn__machine_turns *turns, uint32_t machine, tn_node_id node,
                                 bool has_conflict, tn_time now)
{
    bool has_ended = false;
    uint32_t index = find_loser(turns, machine, node);
    if (has_conflict) {
        note_conflict(turns, machine, node, now);
    } else if (index < turns->count) {
        has_ended = remove_loser(turns, index).state == TN_LOSER_TURN;
    }
    begin_next_turn(turns, machine, now);
    return has_ended;
}

bool tn__machine_turns_expire(struct tn__machine_turns *turns, tn_time now, uint32_t *machine)
{
    for (uint32_t i = turns->count; i > 0; i--) {
        struct tn__loser *loser = &turns->losers[i - 1];
        if (loser->paused_until <= now) {
            loser->paused_until = 0;
        }
        if (loser->state == TN_LOSER_OVERDUE && loser->until <= now) {
            (void)remove_loser(turns, i - 1);
        } else if (loser->state == TN_LOSER_TURN && loser->until <= now) {
            loser->state = TN_LOSER_OVERDUE;
            loser->until = now + TN_TURN_NS_MAX;
            *machine = loser->machine;
            begin_next_turn(turns, loser->machine, now);
            return true;
        }
    }
    return false;
}

tn_time tn__machine_turns_deadline(const struct tn__machine_turns *turns)
{
    tn_time due = TN_TIME_NEVER;
    for (uint32_t i = 0; i < turns->count; i++) {
        const struct tn__loser *loser = &turns->losers[i];
        due = loser->state != TN_LOSER_QUEUED ? tn__smaller(due, loser->until) : due;
        due = loser->paused_until != 0 ? tn__smaller(due, loser->paused_until) : due;
    }
    return due;
}

bool tn__machine_turns_is_reserved(const struct tn__machine_turns *turns, uint32_t machine)
{
    return find_first_loser(turns, machine) < turns->count;
}

bool tn__machine_turns_any_reserved(const struct tn__machine_turns *turns)
{
    for (uint32_t i = 0; i < turns->count; i++) {
        if (turns->losers[i].state == TN_LOSER_TURN) {
            return true;
        }
    }
    return false;
}

bool tn__machine_turns_must_wait(const struct tn__machine_turns *turns, uint32_t machine,
                                 tn_node_id node)
{
    uint32_t own = find_loser(turns, machine, node);
    return own < turns->count &&
           (turns->losers[own].state == TN_LOSER_QUEUED || turns->losers[own].paused_until != 0);
}

bool tn__machine_turns_must_lose(const struct tn__machine_turns *turns, uint32_t machine,
                                 tn_node_id node)
{
    uint32_t first = find_first_loser(turns, machine);
    bool has_place = find_loser(turns, machine, node) < TN_LOSERS_MAX; /* to wait in the queue */
    return first < turns->count && turns->losers[first].node != node && has_place;
}
