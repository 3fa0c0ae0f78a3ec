/* See replica_delays.h. */
#include "node/replica/peers/replica_delays.h"

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "paxos/lease/lease_stretch.h"
#include "paxos/lease/lease_times.h"
#include "paxos/lease/quorum.h"
#include "paxos/log/log_stored.h"
#include "node/replica/peers/replica_links.h"

enum { DELAY_IS_SUSPECT = 1 };

/* L of a node that has no leases. */
#define NO_LEASE_NS TN_SECOND

tn_time tn__replica_shortest_lease(const struct tn__replica *replica)
{
    tn_time lease_ns = TN_TIME_NEVER;
    for (uint32_t i = 0; i < TN_TABLES_MAX; i++) {
        if (replica->lease_ns[i] != 0) {
            lease_ns = tn__smaller(lease_ns, replica->lease_ns[i]);
        }
    }
    return lease_ns != TN_TIME_NEVER ? lease_ns : NO_LEASE_NS;
}

tn_member_set tn__replica_all_voters(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    uint32_t count = (uint32_t)tn__smaller(replica->frames.options.members_count, TN_MEMBERS_MAX);
    return roster->count != 0 ? tn__roster_voters(roster) : tn__members_all(count);
}

static bool has_delay_reports(const struct tn__replica *replica)
{
    return replica->frames.options.members_count <= TN_MEMBERS_MAX;
}

/* ---- The own report -------------------------------------------------------------------------- */

static struct tn__health_view make_health_view(const struct tn__replica *replica)
{
    return (struct tn__health_view){.now = replica->now,
                                    .lease_ns = tn__replica_shortest_lease(replica),
                                    .self = tn__replica_self(replica),
                                    .peers = tn__replica_connected_peers(replica),
                                    .voters = tn__replica_all_voters(replica)};
}

static struct tn__delay_report make_delay_report(const struct tn__replica *replica)
{
    const struct tn__health_view view = make_health_view(replica);
    struct tn__delay_report report = tn__health_own_delays(&replica->health, &view);
    report.tested = tn__bulk_links_tested(&replica->links);
    report.version = replica->links.roster_version;
    return report;
}

static void send_delay_report(struct tn__replica *replica)
{
    if (!has_delay_reports(replica)) {
        return;
    }
    const struct tn__delay_report own = make_delay_report(replica);
    uint8_t note[TN_DELAY_REPORT_BYTES];
    tn__put_u64(note, TN_DELAY_REPORT_KIND);
    tn__put_u64(note + 8, own.write_ns);
    tn__put_u64(note + 16, own.present_ns);
    tn__put_u64(note + 24, own.remembered_ns);
    tn__put_u32(note + 32, own.slow_links);
    tn__put_u32(note + 36, own.tested);
    tn__put_u32(note + 40, own.version);
    tn__put_u32(note + 44, own.is_suspect ? DELAY_IS_SUSPECT : 0);
    replica->health.delays[tn__replica_self(replica)] = own;
    for (tn_member_set to = tn__replica_connected_peers(replica); to != 0; to &= to - 1) {
        tn__frames_send_note(&replica->frames, (uint32_t)__builtin_ctz(to), note, sizeof(note));
    }
}

/* `heard_at` stays. A pause that costs the connections is then a flap at both ends, so that the
 * status names this member instead of its links. */
void tn__replica_paused(struct tn__replica *replica, tn_time since, tn_time now)
{
    struct tn__health *health = &replica->health;
    since = tn__larger(since, replica->now);
    if (now <= since || now - since <= TN_LATE_TIMER_NS) {
        return;
    }
    health->disk.since += now - since;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        health->links[i].clock.since += now - since;
    }
    health->resumed_at = replica->now = now;
    if (since == 0) {
        return; /* the time before the first event is no pause */
    }
    tn__health_note_lateness(health, now - since, now, tn__replica_shortest_lease(replica));
    if (replica->lease != NULL && !tn__replica_is_alone(replica)) {
        tn__lease_note_pause(replica->lease, now - since, now);
    }
}

void tn__replica_become_suspect(struct tn__replica *replica)
{
    if (!has_delay_reports(replica) || tn__replica_is_alone(replica)) {
        return;
    }
    tn__health_begin_suspicion(&replica->health, replica->now, tn__replica_shortest_lease(replica));
    if (!replica->health.delays[tn__replica_self(replica)].is_suspect) {
        send_delay_report(replica);
    }
}

void tn__replica_time_batch(struct tn__replica *replica)
{
    struct tn__wait_clock *disk = &replica->health.disk;
    if (!disk->is_waiting) {
        return;
    }
    tn_time lease_ns = tn__replica_shortest_lease(replica);
    tn__wait_clock_stop(disk, replica->now - disk->since, replica->now, lease_ns);
    if (disk->last_ns >= lease_ns / 2) {
        send_delay_report(replica); /* before a health report says that the disk hangs no more */
    }
}

/* Have a log record its commit index again. False: no log has one. */
static bool write_test_record(struct tn__replica *replica)
{
    for (uint32_t i = replica->groups_count; i > 0; i--) { /* the cluster log has the highest id */
        struct tn__replica_group *group = &replica->groups[replica->order[i - 1]];
        struct tn_log_event event = {.kind = TN_LOG_EVENT_RETAIN, .number = TN__LOG_RETAIN_ALL};
        struct tn_log_status status = {0};
        if (group->presence == TN__GROUP_HERE) {
            tn_log_status(group->log, replica->now, &status);
        }
        if (status.committed != 0) {
            tn__replica_event(replica, group, &event);
        }
        if (replica->groups_writing > 0) {
            return true;
        }
    }
    return false;
}

void tn__replica_report_delays(struct tn__replica *replica)
{
    struct tn__wait_clock *disk = &replica->health.disk;
    bool was_slow = replica->now < disk->forgotten_at ||
                    disk->last_ns >= tn__replica_shortest_lease(replica) / 2;
    if (was_slow && replica->groups_writing == 0 && !write_test_record(replica)) {
        disk->last_ns = 0; /* no write would ever replace it */
    }
    struct tn__bulk_pings *pings = &replica->links.pings;
    for (tn_member_set to = pings->members & tn__replica_connected_peers(replica); to != 0;
         to &= to - 1) {
        tn__bulk_pings_request(pings, (uint32_t)__builtin_ctz(to), replica->now);
    }
    tn_time trip_ns = tn__lease_late_trip(&replica->round_trips, tn__replica_all_voters(replica),
                                          tn__replica_self(replica));
    tn__health_note_lateness(&replica->health, trip_ns, replica->now,
                             tn__replica_shortest_lease(replica));
    send_delay_report(replica);
}

void tn__replica_report_tests(struct tn__replica *replica)
{
    const struct tn__bulk_links *links = &replica->links;
    const struct tn__delay_report *sent = &replica->health.delays[tn__replica_self(replica)];
    if (sent->tested != tn__bulk_links_tested(links) ||
        (sent->tested != 0 && sent->version != links->roster_version)) {
        send_delay_report(replica);
    }
}

/* ---- The reports of the others --------------------------------------------------------------- */

bool tn__is_delay_report(struct tn__span note)
{
    return note.count >= 8 && tn__get_u64(note.at) == TN_DELAY_REPORT_KIND;
}

bool tn__replica_take_delay_report(struct tn__replica *replica, uint32_t member,
                                   struct tn__span note)
{
    const uint8_t *at = note.at;
    if (note.count != TN_DELAY_REPORT_BYTES || !has_delay_reports(replica)) {
        return false;
    }
    struct tn__delay_report *report = &replica->health.delays[member];
    tn_member_set was_tested = tn__replica_tested_links(replica, member);
    *report = (struct tn__delay_report){
        .write_ns = tn__get_u64(at + 8),
        .present_ns = tn__get_u64(at + 16),
        .remembered_ns = tn__get_u64(at + 24),
        .slow_links = tn__get_u32(at + 32),
        .tested = tn__get_u32(at + 36),
        .version = tn__get_u32(at + 40),
        .is_suspect = (tn__get_u32(at + 44) & DELAY_IS_SUSPECT) != 0,
    };
    replica->health.have_delays |= tn__member_bit(member);
    if (tn__replica_tested_links(replica, member) != was_tested &&
        replica->members.look_at != TN_TIME_NEVER) {
        tn__replica_look_at_members(replica, replica->now); /* a change may wait for it */
    }
    return true;
}

/* ---- Questions ------------------------------------------------------------------------------- */

/* Of a member that has not reported: an empty one. */
static struct tn__delay_report find_delay_report(const struct tn__replica *replica, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    if (member == tn__replica_self(replica) && has_delay_reports(replica)) {
        return make_delay_report(replica);
    }
    return replica->health.delays[member];
}

tn_member_set tn__replica_slow_members(const struct tn__replica *replica, tn_member_set voters)
{
    const struct tn__health_view view = make_health_view(replica);
    return has_delay_reports(replica) ? tn__health_slow_members(&replica->health, &view, voters)
                                      : 0;
}

bool tn__replica_is_slow_itself(const struct tn__replica *replica)
{
    struct tn__health_view view = make_health_view(replica);
    view.peers |= view.voters;
    return has_delay_reports(replica) &&
           (tn__health_slow_members(&replica->health, &view, view.voters) >> view.self & 1U) != 0;
}

tn_member_set tn__replica_slow_links(const struct tn__replica *replica, uint32_t member)
{
    return find_delay_report(replica, member).slow_links;
}

tn_member_set tn__replica_tested_links(const struct tn__replica *replica, uint32_t member)
{
    if (!has_delay_reports(replica)) {
        return tn__members_all(TN_MEMBERS_MAX);
    }
    const struct tn__delay_report report = find_delay_report(replica, member);
    bool is_current = report.version >= replica->members.roster.version;
    return (is_current ? report.tested : 0) | tn__member_bit(member);
}

tn_time tn__replica_write_time(const struct tn__replica *replica, uint32_t member)
{
    return member == tn__replica_self(replica)
               ? tn__health_disk_delay(&replica->health, replica->now)
               : find_delay_report(replica, member).write_ns;
}

bool tn__replica_disk_holds_up(const struct tn__replica *replica, tn_time lease_ns)
{
    return tn__health_disk_is_overdue(&replica->health, replica->now, lease_ns) &&
           (!has_delay_reports(replica) || tn__replica_is_slow_itself(replica));
}

/* By the control pings, which wait behind no long value. One is sent in each L, or each second. */
static bool answers_late(const struct tn__replica *replica, uint32_t member, tn_time late_ns)
{
    const struct tn__link_health *link = &replica->health.links[member];
    tn_time due = link->heard_at + tn__larger(TN_SECOND, tn__replica_shortest_lease(replica));
    late_ns += link->distance_ns;
    return member != tn__replica_self(replica) &&
           (replica->round_trips.to[member].samples_ns[0] >= late_ns ||
            replica->now >= due + late_ns);
}

bool tn__replica_is_late_for_majority(const struct tn__replica *replica, uint32_t member,
                                      tn_member_set voters, tn_time late_ns)
{
    if (!has_delay_reports(replica) || !answers_late(replica, member, late_ns)) {
        return false;
    }
    tn_member_set agree = 0;
    for (tn_member_set left = voters; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        bool confirms = (tn__replica_slow_links(replica, i) >> member & 1U) != 0;
        agree |= confirms && !answers_late(replica, i, late_ns) ? tn__member_bit(i) : 0;
    }
    return agree != 0 && tn__quorum_reached(agree, voters);
}

tn_member_set tn__replica_poor_leaders(const struct tn__replica *replica)
{
    tn_member_set poor = tn__replica_slow_members(replica, tn__replica_all_voters(replica));
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        poor |= replica->health.delays[i].is_suspect ? tn__member_bit(i) : 0;
    }
    return poor;
}
