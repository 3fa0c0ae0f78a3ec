/* See replica_delays.h. */
#include "replica/peers/replica_delays.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/feature_level.h"
#include "base/numbers.h"
#include "lease/quorum.h"
#include "log/log_stored.h"
#include "replica/peers/replica_links.h"
#include "replica/replica_give_way.h"

enum { DELAY_IS_SUSPECT = 1 };

/* The answer to a ping is overdue a round trip after this time, or after L if that is longer. */
#define PING_GAP_NS TN_SECOND

/* A link whose probe is late has a delay of at least this part of L. That makes no member slow, as
 * load may be the cause. But its former probe time must not hide those of the other links. */
#define LATE_PROBE_PARTS 16U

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
    return tn__replica_level(replica) >= TN_FEATURE_DELAYS &&
           replica->frames.options.members_count <= TN_MEMBERS_MAX;
}

/* ---- The own report -------------------------------------------------------------------------- */

static bool is_suspect(const struct tn__replica *replica)
{
    return tn__suspicion_lasts(&replica->delays.suspicion, replica->now);
}

/* A wait for free space says nothing of the disk's speed, and is reported as a full disk. */
static tn_time find_write_time(const struct tn__replica *replica)
{
    const struct tn__delays *delays = &replica->delays;
    bool waits = delays->groups_writing > 0 && replica->disk == TN_LOG_DISK_SOUND;
    return tn__larger(delays->last_write_ns, waits ? replica->now - delays->writes_since : 0);
}

static tn_time find_disk_delay(const struct tn__replica *replica)
{
    return tn__larger(find_write_time(replica),
                      tn__delay_remembered(&replica->delays.disk, replica->now));
}

static tn_time find_overdue(const struct tn__replica *replica, uint32_t member)
{
    const struct tn__link_delay *link = &replica->delays.links[member];
    tn_time gap_ns = tn__larger(PING_GAP_NS, tn__replica_shortest_lease(replica));
    tn_time due = link->heard_at + gap_ns;
    bool is_pinged = replica->delays.has_samples && link->restart_word != 0;
    tn_time waited_ns = is_pinged && replica->now > due ? replica->now - due : 0;
    return (tn__replica_connected_peers(replica) >> member & 1U) != 0
               ? tn__delay_beyond_distance(&replica->round_trips.to[member], waited_ns)
               : waited_ns;
}

/* The delay of the link to a member, with its probe time (links.h). */
static struct tn__delay find_link_delay(const struct tn__replica *replica, uint32_t member)
{
    struct tn__delay delay = replica->delays.links[member].delay;
    const struct tn__bulk_link *link = &replica->links.to[member];
    tn_time lease_ns = tn__replica_shortest_lease(replica);
    delay.present_ns = tn__larger(delay.present_ns, link->timing.probe_ns);
    if (tn__delay_is_slow(tn__bulk_link_lateness(link, replica->now), 0, lease_ns)) {
        delay.present_ns = tn__larger(delay.present_ns, lease_ns / LATE_PROBE_PARTS);
    }
    return delay;
}

static struct tn__delay_report make_delay_report(const struct tn__replica *replica)
{
    tn_time present_ns[TN_MEMBERS_MAX] = {0};
    tn_time remembered_ns[TN_MEMBERS_MAX] = {0};
    tn_member_set peers = tn__replica_connected_peers(replica);
    for (tn_member_set left = peers; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        const struct tn__delay delay = find_link_delay(replica, i);
        present_ns[i] = delay.present_ns;
        remembered_ns[i] = tn__delay_remembered(&delay, replica->now);
    }
    tn_member_set known = peers | tn__member_bit(tn__replica_self(replica));
    tn_member_set voters = tn__replica_all_voters(replica);
    tn_time write_ns = find_write_time(replica);
    tn_time disk_ns = find_disk_delay(replica);
    return (struct tn__delay_report){
        .write_ns = write_ns,
        .present_ns = tn__larger(write_ns, tn__delay_of_majority(present_ns, known, voters)),
        .remembered_ns = tn__larger(disk_ns, tn__delay_of_majority(remembered_ns, known, voters)),
        .slow_links = tn__delays_find_slow(remembered_ns, present_ns, known, voters,
                                           tn__replica_shortest_lease(replica)),
        .tested = tn__bulk_links_tested(&replica->links),
        .version = replica->links.roster_version,
        .is_suspect = is_suspect(replica),
    };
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
    replica->delays.reports[tn__replica_self(replica)] = own;
    for (tn_member_set to = tn__replica_connected_peers(replica); to != 0; to &= to - 1) {
        tn__frames_send_note(&replica->frames, (uint32_t)__builtin_ctz(to), note, sizeof(note));
    }
}

void tn__replica_become_suspect(struct tn__replica *replica)
{
    if (!has_delay_reports(replica) || tn__replica_is_alone(replica)) {
        return;
    }
    tn__suspicion_begin(&replica->delays.suspicion, replica->now,
                        tn__replica_shortest_lease(replica));
    if (!replica->delays.reports[tn__replica_self(replica)].is_suspect) {
        send_delay_report(replica);
    }
}

void tn__replica_time_batch(struct tn__replica *replica)
{
    struct tn__delays *delays = &replica->delays;
    if (delays->groups_writing == 0 || replica->disk != TN_LOG_DISK_SOUND) {
        return;
    }
    tn_time lease_ns = tn__replica_shortest_lease(replica);
    delays->last_write_ns = replica->now - delays->writes_since;
    delays->writes_since = replica->now;
    tn__delay_set(&delays->disk, delays->last_write_ns, replica->now, lease_ns);
    if (tn__delay_is_slow(delays->last_write_ns, 0, lease_ns)) {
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
        if (replica->delays.groups_writing > 0) {
            return true;
        }
    }
    return false;
}

static void measure_backlog(struct tn__replica *replica, uint32_t member, tn_time lease_ns)
{
    struct tn__bulk_pings *pings = &replica->links.pings;
    struct tn__bulk_ping *ping = &pings->to[member];
    const struct tn__suspicion *suspicion = &replica->delays.suspicion;
    if (ping->confirmed + suspicion->leases * lease_ns > suspicion->until) {
        return; /* all that this member has sent before it became suspect has arrived */
    }
    /* A ping is lost if a much later probe has arrived. One that was not repeated may be lost. */
    tn_time gap_ns = tn__larger(lease_ns, PING_GAP_NS);
    if (replica->links.to[member].receipt.stamp > ping->last_at + gap_ns ||
        replica->now > ping->last_at + 2 * gap_ns) {
        ping->first_at = 0;
    }
    tn_time since =
        ping->first_at != 0 ? tn__larger(ping->first_at, ping->confirmed) : replica->now;
    tn_time backlog_ns =
        tn__delay_beyond_distance(&replica->round_trips.to[member], replica->now - since);
    if (backlog_ns >= lease_ns) {
        tn__delay_remember(&replica->delays.links[member].delay, backlog_ns, replica->now,
                           lease_ns);
    }
    (void)tn__bulk_pings_await_sent(pings, member, replica->now, replica->now);
}

void tn__replica_report_delays(struct tn__replica *replica)
{
    struct tn__delays *delays = &replica->delays;
    tn_time lease_ns = tn__replica_shortest_lease(replica);
    bool was_slow =
        tn__delay_is_slow(tn__delay_remembered(&delays->disk, replica->now), 0, lease_ns);
    if (was_slow && delays->groups_writing == 0 && !write_test_record(replica)) {
        delays->last_write_ns = delays->disk.present_ns = 0; /* no write would ever replace it */
    }
    bool may_have_backlog = is_suspect(replica) && !tn__replica_is_isolated(replica);
    for (tn_member_set left = tn__replica_connected_peers(replica); left != 0; left &= left - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(left);
        struct tn__delay *delay = &delays->links[member].delay;
        if (find_overdue(replica, member) > delay->present_ns) {
            tn__delay_set(delay, find_overdue(replica, member), replica->now, lease_ns);
        }
        if (may_have_backlog) {
            measure_backlog(replica, member, lease_ns);
        }
    }
    send_delay_report(replica);
}

void tn__replica_report_tests(struct tn__replica *replica)
{
    const struct tn__bulk_links *links = &replica->links;
    const struct tn__delay_report *sent = &replica->delays.reports[tn__replica_self(replica)];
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
    struct tn__delay_report *report = &replica->delays.reports[member];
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
    replica->delays.have_reported |= tn__member_bit(member);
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
    return (replica->delays.have_reported >> member & 1U) != 0 ? replica->delays.reports[member]
                                                               : (struct tn__delay_report){0};
}

tn_member_set tn__replica_slow_members(const struct tn__replica *replica, tn_member_set voters)
{
    if (!has_delay_reports(replica)) {
        return 0;
    }
    tn_time present_ns[TN_MEMBERS_MAX] = {0};
    tn_time remembered_ns[TN_MEMBERS_MAX] = {0};
    tn_member_set known = replica->delays.have_reported | tn__member_bit(tn__replica_self(replica));
    for (tn_member_set left = known; left != 0; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        const struct tn__delay_report report = find_delay_report(replica, i);
        present_ns[i] = report.present_ns;
        remembered_ns[i] = report.remembered_ns;
    }
    return tn__delays_find_slow(remembered_ns, present_ns, known, voters,
                                tn__replica_shortest_lease(replica));
}

bool tn__replica_is_slow_itself(const struct tn__replica *replica)
{
    tn_member_set own = tn__member_bit(tn__replica_self(replica));
    tn_member_set voters = tn__replica_all_voters(replica);
    if ((tn__replica_slow_members(replica, voters) & own) == 0) {
        return false;
    }
    tn_time links_ns[TN_MEMBERS_MAX] = {0};
    for (tn_member_set left = voters & ~own; left != 0; left &= left - 1) {
        struct tn__delay link = find_link_delay(replica, (uint32_t)__builtin_ctz(left));
        if ((tn__replica_connected_peers(replica) & tn__first_member(left)) == 0) {
            link.present_ns = 0;
        }
        links_ns[__builtin_ctz(left)] = tn__delay_remembered(&link, replica->now);
    }
    tn_time own_ns =
        tn__larger(find_disk_delay(replica), tn__delay_of_majority(links_ns, voters, voters));
    return tn__delay_is_slow(own_ns, 0, tn__replica_shortest_lease(replica));
}

tn_member_set tn__replica_slow_links(const struct tn__replica *replica, uint32_t member)
{
    return find_delay_report(replica, member).slow_links;
}

tn_time tn__replica_answered_delay(const struct tn__replica *replica, uint32_t member)
{
    const struct tn__round_trip *trip = &replica->round_trips.to[member];
    return tn__delay_beyond_distance(trip, trip->samples_ns[0]);
}

tn_time tn__replica_latest_delay(const struct tn__replica *replica, uint32_t member)
{
    return tn__larger(tn__replica_answered_delay(replica, member), find_overdue(replica, member));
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
    return member == tn__replica_self(replica) ? find_write_time(replica)
                                               : find_delay_report(replica, member).write_ns;
}

bool tn__replica_is_equally_slow(const struct tn__replica *replica)
{
    tn_time last_ns = replica->delays.last_write_ns;
    tn_time lease_ns = tn__replica_shortest_lease(replica);
    tn_member_set voters = tn__replica_all_voters(replica);
    return has_delay_reports(replica) && tn__delay_is_slow(last_ns, 0, lease_ns) &&
           !tn__delay_is_slow(find_write_time(replica), last_ns, lease_ns) &&
           (tn__replica_slow_members(replica, voters) >> tn__replica_self(replica) & 1U) == 0;
}

/* A write that has ended two lease times ago says nothing about the present. */
bool tn__replica_writes_quickly(const struct tn__replica *replica, tn_time lease_ns)
{
    const struct tn__delays *delays = &replica->delays;
    bool is_idle =
        delays->groups_writing == 0 && (replica->now - delays->writes_since) / 2 >= lease_ns;
    return is_idle || !tn__delay_is_slow(find_write_time(replica), 0, lease_ns);
}

tn_member_set tn__replica_suspects(const struct tn__replica *replica)
{
    tn_member_set suspects = is_suspect(replica) ? tn__member_bit(tn__replica_self(replica)) : 0;
    for (tn_member_set left = replica->delays.have_reported; left != 0; left &= left - 1) {
        suspects |=
            replica->delays.reports[__builtin_ctz(left)].is_suspect ? tn__first_member(left) : 0;
    }
    return suspects;
}

tn_member_set tn__replica_poor_leaders(const struct tn__replica *replica)
{
    return tn__replica_slow_members(replica, tn__replica_all_voters(replica)) |
           tn__replica_slow_links(replica, tn__replica_self(replica)) |
           tn__replica_suspects(replica);
}
