/* See health.h. */
#include "node/replica/peers/health.h"

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/quorum.h"

/* A slow delay is so many times the usual one. */
#define SLOW_FACTOR 4U

/* A wait is remembered for so many times its length, unless it repeats a recent one. */
#define MEMORY_FACTOR 4U

/* A lateness is remembered for so many lease times. */
#define LATENESS_LEASES 4U

/* A working link has a control pong within this time, or within 3 L / 4 if that is longer. */
#define PONG_GAP_NS TN_SECOND

/* A longer round trip comes from a queue, also if it is the least one of its connection. */
#define DISTANCE_NS_MAX TN_SECOND

/* ---- Clocks ---------------------------------------------------------------------------------- */

void tn__wait_clock_stop(struct tn__wait_clock *clock, tn_time took_ns, tn_time now,
                         tn_time lease_ns)
{
    tn_time longest_ns = TN_DELAY_MEMORY_LEASES * lease_ns;
    bool is_repeated = clock->forgotten_at != 0 && now < clock->forgotten_at + longest_ns;
    tn_time memory_ns = is_repeated ? longest_ns : tn__smaller(MEMORY_FACTOR * took_ns, longest_ns);
    if (took_ns >= lease_ns / 2) {
        clock->peak_ns = took_ns;
        clock->forgotten_at = now + memory_ns;
    }
    clock->is_waiting = false;
    clock->since = now;
    clock->last_ns = took_ns;
}

static tn_time remembered_wait(const struct tn__wait_clock *clock, tn_time now)
{
    return now < clock->forgotten_at ? clock->peak_ns : 0;
}

static tn_time beyond_distance(const struct tn__link_health *link, tn_time waited_ns)
{
    return waited_ns - tn__smaller(waited_ns, link->distance_ns);
}

tn_time tn__health_disk_delay(const struct tn__health *health, tn_time now)
{
    return tn__larger(health->disk.last_ns, tn__wait_clock_age(&health->disk, now));
}

tn_time tn__health_link_delay(const struct tn__link_health *link, tn_time now)
{
    return tn__larger(tn__larger(link->clock.last_ns, link->probe_ns),
                      beyond_distance(link, tn__wait_clock_age(&link->clock, now)));
}

void tn__health_connected(struct tn__link_health *link, uint64_t restart_word, tn_time now,
                          tn_time lease_ns)
{
    struct tn__wait_clock clock = {0};
    if (link->restart_word == restart_word) {
        tn_time silence_ns = now - link->heard_at;
        bool is_outage = silence_ns > tn__larger(PONG_GAP_NS, lease_ns / 4 * 3);
        clock = link->clock;
        tn__wait_clock_stop(&clock, is_outage ? silence_ns : 0, now, lease_ns);
        clock.last_ns = 0;
    }
    *link = (struct tn__link_health){.clock = clock, .heard_at = now, .restart_word = restart_word};
}

void tn__health_disconnected(struct tn__link_health *link)
{
    link->clock.is_waiting = false;
    link->clock.last_ns = link->probe_ns = 0;
}

void tn__health_heard(struct tn__link_health *link, tn_time least_ns, tn_time now)
{
    link->heard_at = now;
    link->distance_ns = tn__smaller(least_ns, DISTANCE_NS_MAX);
}

/* A ping may be lost, so the pong of any later one ends its wait. */
void tn__health_take_pong(struct tn__link_health *link, tn_time sent_at, tn_time now,
                          tn_time lease_ns)
{
    tn_time took_ns = beyond_distance(link, now - sent_at);
    if (!link->clock.is_waiting || sent_at >= link->clock.since) {
        tn__wait_clock_stop(&link->clock, took_ns, now, lease_ns);
    }
    if (link->probe_since != 0 && sent_at >= link->probe_since) {
        link->probe_ns = took_ns;
        link->probe_since = 0;
    }
}

void tn__health_note_lateness(struct tn__health *health, tn_time late_ns, tn_time now,
                              tn_time lease_ns)
{
    if (tn__lease_is_too_short(lease_ns, late_ns)) {
        health->late_ns = tn__smaller(late_ns, lease_ns / 20 * 9);
        health->late_until = now + LATENESS_LEASES * lease_ns;
    }
}

void tn__health_begin_suspicion(struct tn__health *health, tn_time now, tn_time lease_ns)
{
    tn_time until = health->suspect_until;
    if (until == 0 || now >= until + TN_SUSPICION_LEASES_MAX * lease_ns) {
        health->suspect_leases = TN_SUSPICION_LEASES_MIN;
    } else if (now >= until && health->suspect_leases < TN_SUSPICION_LEASES_MAX) {
        health->suspect_leases *= 2;
    }
    health->suspect_until = now + health->suspect_leases * lease_ns;
}

/* ---- Verdicts -------------------------------------------------------------------------------- */

/* The delay within which a majority answers. If too few voters are known, the longest of theirs. */
static tn_time delay_of_majority(const tn_time delays_ns[TN_MEMBERS_MAX], tn_member_set known,
                                 tn_member_set voters)
{
    tn_time delay_ns = 0;
    tn_member_set left = known & voters;
    for (uint32_t needed = tn__quorum_size(voters); needed > 0 && left != 0; needed--) {
        uint32_t quickest = (uint32_t)__builtin_ctz(left);
        for (uint32_t i = quickest; i < TN_MEMBERS_MAX; i++) {
            quickest = (left >> i & 1U) != 0 && delays_ns[i] < delays_ns[quickest] ? i : quickest;
        }
        delay_ns = delays_ns[quickest];
        left &= ~tn__member_bit(quickest);
    }
    return delay_ns;
}

tn_member_set tn__delays_find_slow(const tn_time judged_ns[TN_MEMBERS_MAX],
                                   const tn_time present_ns[TN_MEMBERS_MAX], tn_member_set known,
                                   tn_member_set voters, tn_time lease_ns)
{
    tn_time usual_ns = delay_of_majority(present_ns, known, voters);
    tn_member_set slow = 0;
    for (; known != 0; known &= known - 1) {
        tn_time delay_ns = judged_ns[__builtin_ctz(known)];
        bool is_slow = delay_ns >= lease_ns / 2 && delay_ns / SLOW_FACTOR >= usual_ns;
        slow |= is_slow ? tn__first_member(known) : 0;
    }
    return slow;
}

struct tn__delay_report tn__health_own_delays(const struct tn__health *health,
                                              const struct tn__health_view *view)
{
    tn_time present_ns[TN_MEMBERS_MAX] = {0};
    tn_time remembered_ns[TN_MEMBERS_MAX] = {0};
    for (tn_member_set left = view->peers; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        const struct tn__link_health *link = &health->links[i];
        present_ns[i] = tn__health_link_delay(link, view->now);
        remembered_ns[i] = tn__larger(present_ns[i], remembered_wait(&link->clock, view->now));
    }
    tn_member_set known = view->peers | tn__member_bit(view->self);
    tn_member_set voters = view->voters;
    tn_time write_ns = tn__health_disk_delay(health, view->now);
    tn_time disk_ns = tn__larger(write_ns, remembered_wait(&health->disk, view->now));
    tn_time own_ns = tn__larger(disk_ns, view->now < health->late_until ? health->late_ns : 0);
    return (struct tn__delay_report){
        .write_ns = write_ns,
        .present_ns = tn__larger(write_ns, delay_of_majority(present_ns, known, voters)),
        .remembered_ns = tn__larger(own_ns, delay_of_majority(remembered_ns, known, voters)),
        .slow_links =
            tn__delays_find_slow(remembered_ns, present_ns, known, voters, view->lease_ns),
        .is_suspect = view->now < health->suspect_until,
    };
}

tn_member_set tn__health_slow_members(const struct tn__health *health,
                                      const struct tn__health_view *view, tn_member_set voters)
{
    const struct tn__delay_report own = tn__health_own_delays(health, view);
    tn_time present_ns[TN_MEMBERS_MAX];
    tn_time remembered_ns[TN_MEMBERS_MAX];
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        const struct tn__delay_report *report = i == view->self ? &own : &health->delays[i];
        present_ns[i] = report->present_ns;
        remembered_ns[i] = report->remembered_ns;
    }
    tn_member_set known = health->have_delays | tn__member_bit(view->self);
    return tn__delays_find_slow(remembered_ns, present_ns, known, voters, view->lease_ns);
}

/* ---- Reports of conditions ------------------------------------------------------------------- */

size_t tn__health_note_write(uint8_t bytes[TN_HEALTH_NOTE_BYTES_MAX], uint32_t conditions,
                             const tn_node_id *ids, tn_member_set unreached)
{
    size_t length = TN_HEALTH_NOTE_HEAD_BYTES;
    tn_assert(conditions < TN_TROUBLES_END && (conditions & TN_TROUBLE_UNKNOWN) == 0);
    tn_assert(unreached >> TN_MEMBERS_MAX == 0);
    tn__put_u64(bytes, TN_HEALTH_NOTE_KIND);
    tn__put_u64(bytes + 8, conditions);
    for (; unreached != 0; unreached &= unreached - 1, length += 8) {
        tn__put_u64(bytes + length, ids[__builtin_ctz(unreached)]);
    }
    return length;
}

bool tn__health_is_note(struct tn__span note)
{
    return note.count >= sizeof(uint64_t) && tn__get_u64(note.at) == TN_HEALTH_NOTE_KIND;
}

bool tn__health_take_note(struct tn__health *health, uint32_t place, const tn_node_id *ids,
                          uint32_t count, struct tn__span note)
{
    tn_assert(place < TN_MEMBERS_MAX && count <= TN_MEMBERS_MAX && tn__health_is_note(note));
    if (note.count < TN_HEALTH_NOTE_HEAD_BYTES || note.count > TN_HEALTH_NOTE_BYTES_MAX ||
        note.count % 8 != 0) {
        return false;
    }
    health->unreached[place] = 0;
    for (size_t at = TN_HEALTH_NOTE_HEAD_BYTES; at < note.count; at += 8) {
        for (uint32_t i = 0; i < count; i++) {
            health->unreached[place] |= (tn_member_set)((ids[i] == tn__get_u64(note.at + at)) << i);
        }
    }
    health->reported[place] = (uint32_t)(tn__get_u64(note.at + 8) & (TN_TROUBLES_END - 1));
    health->have_reported |= (tn_member_set)(1U << place);
    return true;
}

void tn__health_free(struct tn__health *health, const struct tn__memory *memory)
{
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        tn__memory_free(memory, health->group_reports[i].bytes);
    }
}
