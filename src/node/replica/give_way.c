/* The rule of give_way.h. */
#include "node/replica/give_way.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "node/replica/peers/health.h"

#define CHECKS_PER_LEASE 4U

/* A leader gives way after a wait of so many lease times. The handover takes one more at most. */
#define PATIENCE_LEASES 2U

/* A fetch without an answer counts as a wait for so many lease times: enough to test the links. */
#define LOST_FETCH_LEASES 4U

/* A member tests its links once in so many lease times. */
#define TEST_LEASES 20U

/* From this part of L on, a delay shows which end of a late link is the slow one. */
#define NOTABLE_DELAY_PARTS 32U

/* ---- The reports ----------------------------------------------------------------------------- */

static bool is_majority_of(tn_member_set members, tn_member_set voters)
{
    return 2 * tn__members_in(members & voters) > tn__members_in(voters);
}

/* The own report, or one that is younger than a lease time. Otherwise an empty one. */
static struct tn__way_report report_of(const struct tn__way *way, const struct tn__way_view *view,
                                       uint32_t member)
{
    const struct tn__way_report *report = &way->reports[member];
    if (member == view->self) {
        return view->own;
    }
    bool is_fresh = report->at != 0 && view->now - report->at < view->lease_ns;
    return is_fresh ? *report : (struct tn__way_report){0};
}

static bool are_linked(const struct tn__way *way, const struct tn__way_view *view, uint32_t member,
                       uint32_t other)
{
    return (report_of(way, view, member).hears >> other & 1U) != 0 &&
           (report_of(way, view, other).hears >> member & 1U) != 0;
}

/* The quick members that exchange long frames with this one in both directions, and itself. */
static tn_member_set find_partners(const struct tn__way *way, const struct tn__way_view *view,
                                   uint32_t member)
{
    tn_member_set partners = tn__member_bit(member);
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        if (report_of(way, view, i).is_quick && are_linked(way, view, member, i)) {
            partners |= tn__member_bit(i);
        }
    }
    return partners;
}

/* The members that report, but exchange no long frames with this one. */
static tn_member_set find_unlinked(const struct tn__way *way, const struct tn__way_view *view)
{
    tn_member_set unlinked = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        if (i != view->self && report_of(way, view, i).at != 0 &&
            !are_linked(way, view, view->self, i)) {
            unlinked |= tn__member_bit(i);
        }
    }
    return unlinked;
}

static uint64_t most_committed(const struct tn__way *way, const struct tn__way_view *view,
                               tn_member_set members)
{
    uint64_t most = 0;
    for (; members != 0; members &= members - 1) {
        most = tn__larger(most, report_of(way, view, (uint32_t)__builtin_ctz(members)).committed);
    }
    return most;
}

/* Could `member` take over, and commit without this one? E14 does not count the slots that only
 * this one has committed: the others decide them again. */
static bool can_take_over(const struct tn__way *way, const struct tn__way_view *view,
                          uint32_t member)
{
    const struct tn__way_report report = report_of(way, view, member);
    if (member == view->self || !report.can_lead || !report.is_quick) {
        return false;
    }
    tn_member_set partners = find_partners(way, view, member) & ~tn__member_bit(view->self);
    uint64_t needed = tn__smaller(view->own.committed, most_committed(way, view, partners));
    return is_majority_of(partners, view->voters) &&
           report.committed + view->window_slots >= needed;
}

static tn_member_set served_by(const struct tn__way *way, const struct tn__way_view *view,
                               uint32_t member)
{
    return report_of(way, view, member).hears | tn__member_bit(member);
}

/* The candidate that serves most members. Among equal ones, a poor leader comes last. */
static uint32_t pick_successor(const struct tn__way *way, const struct tn__way_view *view,
                               tn_member_set candidates)
{
    uint32_t best = TN_WAY_NOBODY;
    uint32_t best_rank = 0;
    for (; candidates != 0; candidates &= candidates - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(candidates);
        uint32_t rank = 2 * tn__members_in(served_by(way, view, i)) - (view->poor >> i & 1U);
        best = rank > best_rank ? i : best;
        best_rank = rank > best_rank ? rank : best_rank;
    }
    return best;
}

/* The best of the members that would be better leaders than this one, which serves `served`. */
static uint32_t find_better_leader(const struct tn__way *way, const struct tn__way_view *view,
                                   tn_member_set served, tn_member_set waiting)
{
    tn_member_set better = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        tn_member_set serves = served_by(way, view, i);
        if ((serves & waiting & ~served) != 0 && tn__members_in(serves) > tn__members_in(served) &&
            can_take_over(way, view, i)) {
            better |= tn__member_bit(i);
        }
    }
    return pick_successor(way, view, better);
}

/* Are this member's own links the reason why it lacks a majority? Other members show that: one that
 * has a majority, or two that exchange long frames while this one has no partner. */
static bool has_worse_links(const struct tn__way *way, const struct tn__way_view *view)
{
    tn_member_set own = tn__member_bit(view->self);
    bool have_others = false;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        have_others |= i != view->self && tn__members_in(find_partners(way, view, i) & ~own) > 1;
    }
    return (have_others && find_partners(way, view, view->self) == own) ||
           find_better_leader(way, view, 0, UINT32_MAX) != TN_WAY_NOBODY;
}

tn_time tn__way_probe_gap(tn_time lease_ns, uint32_t drift_ppm)
{
    return lease_ns / 5 * 2 / (1000000U + drift_ppm) * (1000000U - drift_ppm);
}

/* Is the leader's wait explained by long frames that are still arriving? */
static bool is_transferring(const struct tn__way *way, const struct tn__way_view *view)
{
    tn_member_set members = tn__member_bit(view->self);
    members |= view->progress.wait == TN_WAIT_PROMISES ? view->own.busy : 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX && view->progress.wait == TN_WAIT_VOTES; i++) {
        members |= (report_of(way, view, i).busy >> view->self & 1U) << i;
    }
    return members != tn__member_bit(view->self) && is_majority_of(members, view->voters);
}

/* ---- The own wait ---------------------------------------------------------------------------- */

/* A leader's slot needs votes and its disk. A member that is behind may begin and end Phase 1 again
 * and again, while it lacks the same slot. */
static enum tn__log_wait kind_of_wait(enum tn__log_wait wait)
{
    return wait == TN_WAIT_OWN_DISK   ? TN_WAIT_VOTES
           : wait == TN_WAIT_PROMISES ? TN_WAIT_CATCH_UP
                                      : wait;
}

static bool is_same_wait(struct tn__log_progress before, struct tn__log_progress progress)
{
    return before.position == progress.position &&
           kind_of_wait(before.wait) == kind_of_wait(progress.wait);
}

/* A forward that is lost ends without an answer, and its client tries again. So the wait goes on
 * for a lease time without one. */
static bool has_lost_forward(const struct tn__way *way, struct tn__log_progress progress,
                             tn_time now, tn_time lease_ns)
{
    return way->progress.wait == TN_WAIT_FORWARD && progress.wait == TN_WAIT_NONE &&
           way->progress.position == progress.position && now - way->waited_at < lease_ns;
}

/* The log forgets that a member is ahead if that one does not answer, until its next heartbeat. */
static bool has_lost_fetch(const struct tn__way *way, const struct tn__way_view *view)
{
    return way->progress.wait == TN_WAIT_CATCH_UP && view->progress.wait == TN_WAIT_NONE &&
           way->progress.position == view->own.committed &&
           (view->now - way->waited_at) / LOST_FETCH_LEASES < view->lease_ns;
}

static void follow_progress(struct tn__way *way, struct tn__log_progress progress, tn_time now,
                            tn_time lease_ns)
{
    if (has_lost_forward(way, progress, now, lease_ns)) {
        return;
    }
    if (progress.wait == TN_WAIT_NONE || !is_same_wait(way->progress, progress)) {
        way->waits_since = now;
    }
    way->progress = progress;
    way->waited_at = now;
}

tn_time tn__way_forward_wait(const struct tn__way *way, struct tn__log_progress progress,
                             tn_time now, tn_time lease_ns)
{
    bool waits =
        way->progress.wait == TN_WAIT_FORWARD && now - way->waits_since >= lease_ns / 2 &&
        (is_same_wait(way->progress, progress) || has_lost_forward(way, progress, now, lease_ns));
    return waits ? now - way->waits_since : 0;
}

/* ---- Transitions ----------------------------------------------------------------------------- */

static bool is_late_check(const struct tn__way *way, const struct tn__way_view *view)
{
    return view->now - way->check_at >= TN_LATE_TIMER_NS;
}

/* Time a condition that must hold at consecutive checks. Returns true once it has lasted L. */
static bool has_lasted(const struct tn__way *way, const struct tn__way_view *view, tn_time *held_ns,
                       bool holds)
{
    tn_time period_ns = view->lease_ns / CHECKS_PER_LEASE;
    *held_ns = holds ? *held_ns + (is_late_check(way, view) ? period_ns / 4 : period_ns) : 0;
    return *held_ns > view->lease_ns;
}

/* The link to one of `unlinked` is failing if that member has a majority. Else it is isolated. */
static void follow_bad_links(struct tn__way *way, const struct tn__way_view *view,
                             tn_member_set unlinked)
{
    tn_member_set failing = 0;
    for (; unlinked != 0; unlinked &= unlinked - 1) {
        tn_member_set partners = find_partners(way, view, (uint32_t)__builtin_ctz(unlinked));
        failing |= is_majority_of(partners, view->voters) ? tn__first_member(unlinked) : 0;
    }
    way->failing_ns = failing == way->failing ? way->failing_ns : 0;
    way->failing = failing;
    way->bad_links =
        has_lasted(way, view, &way->failing_ns, true) ? failing : way->bad_links & failing;
}

/* ---- Causes to give way ---------------------------------------------------------------------- */

struct hand_over {
    enum tn__unfit cause;
    uint32_t successor; /* TN_WAY_NOBODY: the cause does not apply, or no member can take over */
    tn_time waited_ns;  /* how long the work has waited that this leader holds up */
};

/* The other members whose forwarded values wait. */
static tn_member_set find_waiting(const struct tn__way *way, const struct tn__way_view *view)
{
    tn_member_set waiting = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        waiting |= i != view->self && report_of(way, view, i).waits_ns != 0 ? tn__member_bit(i) : 0;
    }
    return waiting;
}

/* The leader commits nothing, or the values of a member do not reach it. */
static struct hand_over check_stall(const struct tn__way *way, const struct tn__way_view *view)
{
    tn_member_set served = view->own.hears | view->guests | tn__member_bit(view->self);
    tn_member_set cut_off = 0;
    tn_time longest = 0;
    for (tn_member_set left = find_waiting(way, view) & ~served & ~view->arriving; left != 0;
         left &= left - 1) {
        const struct tn__way_report *report = &way->reports[__builtin_ctz(left)];
        if (view->delays_ns[__builtin_ctz(left)] < view->lease_ns / 2) {
            cut_off |= tn__first_member(left);
            longest = tn__larger(longest, report->waits_ns + (view->now - report->at));
        }
    }
    tn_time own_ns = view->now - way->waits_since;
    if (own_ns < view->lease_ns / 2 || is_transferring(way, view)) {
        return (struct hand_over){TN_UNFIT_NO_FORWARDS,
                                  find_better_leader(way, view, served, cut_off), longest};
    }
    bool is_disk = view->progress.wait == TN_WAIT_OWN_DISK;
    return (struct hand_over){is_disk ? TN_UNFIT_OWN_DISK : TN_UNFIT_NO_COMMIT,
                              find_better_leader(way, view, 0, UINT32_MAX),
                              tn__larger(longest, own_ns)};
}

/* Has a slot waited for L / 2? Unlike the oldest one, that shows a queue that moves too slowly. */
static bool has_backlog(struct tn__way *way, const struct tn__way_view *view)
{
    if (way->backlog_since == 0 || view->own.committed >= way->backlog) {
        way->backlog = view->proposed;
        way->backlog_since = view->own.committed < way->backlog ? view->now : 0;
    }
    return way->backlog_since != 0 && view->now - way->backlog_since >= view->lease_ns / 2;
}

static bool is_congested(const struct tn__way *way, const struct tn__way_view *view)
{
    tn_time own_ns = view->delays_ns[view->self];
    tn_member_set prompt = 0;
    tn_member_set quicker = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        prompt |= report_of(way, view, i).at != 0 ? tn__member_bit(i) & ~view->late : 0;
        quicker |= view->delays_ns[i] <= own_ns / 4 ? tn__member_bit(i) : 0;
    }
    bool has_work = view->own.committed < view->proposed || view->progress.wait == TN_WAIT_PROMISES;
    return (has_work && view->late != 0 && !is_majority_of(prompt, view->voters)) ||
           (own_ns >= view->lease_ns / NOTABLE_DELAY_PARTS &&
            (find_waiting(way, view) & view->late & quicker) != 0);
}

/* The successor of a congested leader. */
static uint32_t find_leader_to_try(const struct tn__way *way, const struct tn__way_view *view)
{
    if (view->now < way->tried_until && view->poor != 0) {
        return TN_WAY_NOBODY;
    }
    tn_member_set able = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        able |= can_take_over(way, view, i) ? tn__member_bit(i) : 0;
    }
    bool commits = (view->now - way->waits_since) / PATIENCE_LEASES < view->lease_ns;
    return pick_successor(way, view,
                          commits || (able & ~view->poor) != 0 ? able & ~view->poor : able);
}

/* The others can't fetch a slot that only an isolated leader has committed. They execute nothing
 * and answer no read until another leader decides it again, even if no value waits. */
static struct hand_over check_fetches(struct tn__way *way, const struct tn__way_view *view)
{
    uint32_t better =
        way->is_isolated ? find_better_leader(way, view, 0, UINT32_MAX) : TN_WAY_NOBODY;
    uint64_t before = way->lacked;
    way->lacked = better != TN_WAY_NOBODY ? way->reports[better].committed + 1 : 0;
    bool is_stuck = way->lacked == before && way->lacked <= view->own.committed;
    return (struct hand_over){TN_UNFIT_NO_FETCH, is_stuck ? better : TN_WAY_NOBODY, way->better_ns};
}

/* ---- Checks ---------------------------------------------------------------------------------- */

/* Returns true while this leader may hold up the others. */
static bool check_own_lead(struct tn__way *way, const struct tn__way_view *view)
{
    struct hand_over next = check_stall(way, view);
    if (next.successor == TN_WAY_NOBODY && way->is_congested && !is_late_check(way, view)) {
        /* A queue moves, so it has no single wait to time. */
        next =
            (struct hand_over){TN_UNFIT_SLOW_LINKS, find_leader_to_try(way, view), TN_TIME_NEVER};
    }
    if (next.successor == TN_WAY_NOBODY) {
        next = check_fetches(way, view);
    }
    if (has_lasted(way, view, &way->better_ns, next.successor != TN_WAY_NOBODY) &&
        next.waited_ns / PATIENCE_LEASES >= view->lease_ns) {
        way->successor = next.successor;
        way->cause = next.cause;
    }
    return has_backlog(way, view) || way->is_congested || find_waiting(way, view) != 0;
}

static void check_recovery(struct tn__way *way, const struct tn__way_view *view, bool is_isolated)
{
    tn_member_set served = view->own.hears | tn__member_bit(view->self);
    bool keeps_up = view->own.is_quick && !is_isolated &&
                    find_better_leader(way, view, served, UINT32_MAX) == TN_WAY_NOBODY;
    uint64_t committed = most_committed(way, view, tn__members_all(TN_MEMBERS_MAX));
    /* The mark falls when the member that had it is gone. */
    way->mark = way->kept_up_since != 0 ? tn__smaller(way->mark, committed) : committed;
    way->kept_up_since = !keeps_up ? 0 : way->kept_up_since != 0 ? way->kept_up_since : view->now;
    if (keeps_up && (view->now - way->kept_up_since) / PATIENCE_LEASES >= view->lease_ns &&
        view->own.committed >= way->mark) {
        way->cause = 0;
        way->kept_up_since = 0;
    }
}

void tn__way_watch(struct tn__way *way, struct tn__log_progress progress, tn_time now,
                   tn_time lease_ns)
{
    tn_assert(way->check_at == 0 && way->cause == 0 && way->progress.wait == TN_WAIT_NONE);
    follow_progress(way, progress, now, lease_ns);
    way->check_at = now + lease_ns / CHECKS_PER_LEASE;
}

void tn__way_begin_test(struct tn__way *way, tn_time now, tn_time lease_ns)
{
    way->is_testing = true;
    if (way->check_at == 0) {
        tn__way_watch(way, (struct tn__log_progress){0}, now, lease_ns);
    }
}

bool tn__way_test_links(struct tn__way *way, tn_time now, tn_time lease_ns)
{
    if (now < way->test_at) {
        return false;
    }
    way->test_at = now + TEST_LEASES * lease_ns;
    tn__way_begin_test(way, now, lease_ns);
    return true;
}

bool tn__way_check(struct tn__way *way, const struct tn__way_view *view)
{
    tn_assert(way->check_at != 0 && way->check_at <= view->now && view->self < TN_MEMBERS_MAX);
    if (!has_lost_fetch(way, view)) {
        follow_progress(way, view->progress, view->now, view->lease_ns);
    }
    bool has_majority = is_majority_of(find_partners(way, view, view->self), view->voters);
    tn_member_set unlinked = view->is_cluster_log ? find_unlinked(way, view) : 0;
    way->is_testing = way->is_testing && (!has_majority || unlinked != 0);
    follow_bad_links(way, view, has_majority ? unlinked : 0);
    bool queries = way->cause != 0 || way->is_isolated || way->is_testing || way->failing != 0 ||
                   view->now - way->waits_since >= view->lease_ns / 2;
    bool is_isolated =
        (queries || way->better_ns != 0) && !has_majority && has_worse_links(way, view);
    way->is_isolated = has_lasted(way, view, &way->isolated_ns, is_isolated);
    bool leads = view->leads && way->cause == 0;
    way->is_congested = leads && is_congested(way, view);
    if (way->cause != 0) {
        check_recovery(way, view, is_isolated);
    }
    if (leads) {
        queries = check_own_lead(way, view) || queries;
    } else {
        way->better_ns = way->backlog_since = 0;
    }
    bool goes_on = queries || way->progress.wait != TN_WAIT_NONE;
    way->check_at = goes_on ? view->now + view->lease_ns / CHECKS_PER_LEASE : 0;
    return queries;
}
