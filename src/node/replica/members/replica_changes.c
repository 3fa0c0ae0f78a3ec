/* Orders that a caller waits for (member_change.h), and nodes that ask to join. Each attempt asks
 * the planner (planner_orders.h), and proposes what it returns. */
#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "common/base/random.h"
#include "node/replica/apply/cluster_tag.h"
#include "node/replica/durable/repair.h"
#include "node/replica/members/planner_orders.h"
#include "node/replica/members/replica_deletions.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/members/replica_refounding.h"
#include "node/replica/members/replica_seen.h"
#include "node/replica/replica_view.h"

/* Retry interval of a pending membership change, unless a new member list arrives earlier. */
#define RETRY_NS (50 * TN_MILLISECOND)

/* The longest wait of a TN_ORDER_READ: the sum of these two. */
#define MEMBERS_READ_NS (2 * TN_SECOND)
#define MEMBERS_READ_ROUND_TRIPS 4U

/* ---- Reading the cluster log ----------------------------------------------------------------- */

struct members_read {
    struct tn__read read; /* must be the first field */
    struct tn__member_changes *changes;
    uint64_t number;
};

/* Only the executor ends a read with success. Such a read also serves the orders that began
 * before it. */
static void end_members_read(struct tn__read *ended, const struct tn_read_result *result)
{
    const struct members_read *read = (struct members_read *)(void *)ended;
    if (result->error == TN_OK && read->number > atomic_load(&read->changes->passed_read)) {
        atomic_store(&read->changes->passed_read, read->number);
    }
}

/* If the log is not open yet, or there is no memory, the next attempt begins the read. */
static void begin_members_read(struct tn__replica *replica, struct tn__member_change *change)
{
    const struct tn__memory *memory = replica->frames.options.memory;
    tn__replica_want_cluster_log(replica);
    struct members_read *read = tn__replica_cluster_group(replica) != NULL
                                    ? memory->allocate(memory->context, NULL, sizeof(*read))
                                    : NULL;
    if (read == NULL) {
        return;
    }
    change->read = ++replica->changes.reads;
    *read = (struct members_read){
        .read = {.ended = end_members_read, .deadline = change->deadline, .kind = TN_READ_LATEST},
        .changes = &replica->changes,
        .number = change->read};
    tn__replica_read(replica, replica->members.group, &read->read, replica->now,
                     tn__random_next(&replica->random));
}

/* The executor publishes what it has executed before it answers a read. So the loop knows all of
 * that once nothing is left to take. */
static bool has_read_members(const struct tn__replica *replica,
                             const struct tn__member_change *change)
{
    const struct tn__cluster_log *log = &replica->members.cluster_log;
    return change->read != 0 && atomic_load(&replica->changes.passed_read) >= change->read &&
           atomic_load(&log->news) == NULL && atomic_load(&log->decisions) == NULL;
}

static struct tn__order_verdict plan_members_read(struct tn__replica *replica,
                                                  const struct tn__seen *seen,
                                                  struct tn__member_change *change)
{
    const struct tn__order_verdict verdict = tn__plan_read_order(seen);
    if (verdict.kind == TN_PLAN_REFUSED && tn__replica_is_alone(replica)) {
        return tn__order_verdict_of(TN_OK); /* no other member can know more */
    }
    if (verdict.kind == TN_PLAN_WAIT && change->read == 0) {
        begin_members_read(replica, change);
    }
    return verdict;
}

/* ---- One attempt ----------------------------------------------------------------------------- */

/* Propose what the verdict calls for. Returns the result for the caller, with TN_ERROR_BUSY for an
 * order that is to be repeated. */
static int follow_verdict(struct tn__replica *replica, struct tn__order_verdict verdict,
                          const struct tn__proposal *proposal)
{
    switch (verdict.kind) {
    case TN_PLAN_PROPOSE_ROSTER:
        return tn__replica_propose_members(replica, &proposal->roster);
    case TN_PLAN_PROPOSE_PLACEMENT:
        return tn__replica_propose_placement(
            replica, &(struct tn__placement_value){.placement = proposal->placement});
    case TN_PLAN_WAIT:
        return TN_ERROR_BUSY;
    default:
        return verdict.error;
    }
}

static struct tn__obstacle explain_verdict(const struct tn__seen *seen,
                                           struct tn__order_verdict verdict)
{
    const struct tn__obstacle why =
        tn__plan_blame_writes(seen, tn__plan_allow_for_own_links(seen, verdict.why));
    return verdict.kind == TN_PLAN_REFUSED
               ? why
               : tn__plan_allow_for_own_fault(seen, &seen->cluster, why);
}

/* G4: the survivor of a recovery raises the revision of its store while it opens that. A newcomer
 * that joined earlier would serve revisions that clients know from the lost cluster. */
static bool is_opening_recovered_store(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    return roster->founded > 1 && tn__roster_members(roster) == roster->founders &&
           replica->world.calling != NULL &&
           replica->world.calling(replica->world.context) == TN_CALLING_UNKNOWN;
}

/* W3: with a second member, a loss can't be accepted any more (repair.h). That member learns of an
 * accepted one from the roster (cluster_tag.h). */
static struct tn__order_verdict plan_newcomer(struct tn__replica *replica,
                                              const struct tn__seen *seen,
                                              const struct tn__newcomer *newcomer,
                                              bool is_announced, struct tn__proposal *proposal)
{
    const struct tn__order_verdict verdict =
        tn__plan_admission(seen, newcomer, is_announced, proposal);
    const struct tn__obstacle damage = tn__repair_obstacle(replica);
    if (!tn__order_proposes(verdict)) {
        return verdict;
    }
    if (damage.kind != TN_OBSTACLE_NONE) {
        replica->changes.awaits_repair = true;
        tn__replica_want_cluster_log(replica);
        return (struct tn__order_verdict){.kind = TN_PLAN_WAIT, .why = damage};
    }
    if (tn__replica_has_accepted_loss(replica)) {
        proposal->roster.has_accepted_loss = 1;
    }
    return verdict;
}

int tn__replica_admit(struct tn__replica *replica, const struct tn__newcomer *newcomer,
                      struct tn__obstacle *obstacle, tn_time now, uint64_t random)
{
    struct tn__proposal proposal;
    struct tn__seen seen;
    tn__replica_enter(replica, now, random);
    *obstacle = (struct tn__obstacle){0};
    if (replica->members.roster.version == 0 || replica->members.is_gone) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (is_opening_recovered_store(replica)) {
        return TN_ERROR_BUSY;
    }
    tn__replica_see(replica, &seen);
    const struct tn__order_verdict verdict =
        plan_newcomer(replica, &seen, newcomer, false, &proposal);
    *obstacle = explain_verdict(&seen, verdict);
    tn__replica_free_seen(replica, &seen);
    if (newcomer->must_wait && verdict.kind != TN_PLAN_REFUSED) {
        return TN_ERROR_BUSY;
    }
    return follow_verdict(replica, verdict, &proposal);
}

static struct tn__order_verdict plan_announcement(struct tn__replica *replica,
                                                  const struct tn__seen *seen,
                                                  const struct tn__members_order *order,
                                                  struct tn__proposal *proposal)
{
    const uint64_t disk_id[2] = {TN_ANNOUNCED_DISK_MARK, tn__random_next(&replica->random)};
    const struct tn__newcomer newcomer = {
        .name = order->added, .address = order->address, .disk_id = (const uint8_t *)disk_id};
    return plan_newcomer(replica, seen, &newcomer, true, proposal);
}

/* A dissolved group is founded anew under its next key. */
static int order_founding(struct tn__replica *replica, struct tn__members_order *order,
                          const struct tn__placement *placement, bool exists)
{
    tn_member_set named;
    if (exists && placement->members != 0) {
        int error = tn__roster_find_names(&replica->members.roster, order->added, &named);
        bool is_same =
            placement->version != 0 && named == (placement->members & ~placement->leaving);
        return error != TN_OK || is_same ? error : TN_ERROR_CONFLICT;
    }
    if (placement->awaits_refounding != 0) { /* G12.held */
        order->hindrance = TN_HINDRANCE_AWAITED;
        return TN_ERROR_CONFLICT;
    }
    uint32_t key = placement->key + (exists ? TN_GROUP_KEY_STEP : 0);
    int error = key < UINT32_MAX - TN_GROUP_KEY_STEP
                    ? tn__replica_found_placed(replica, key, order->added, NULL)
                    : TN_ERROR_FULL;
    order->proposed_in =
        error == TN_ERROR_BUSY ? replica->members.roster.version : order->proposed_in;
    return error;
}

static bool is_empty(const char *names)
{
    return names == NULL || names[0] == '\0';
}

static struct tn__order_verdict plan_group_order(struct tn__replica *replica,
                                                 const struct tn__seen *seen,
                                                 struct tn__member_change *change,
                                                 struct tn__proposal *proposal)
{
    const struct tn__order_verdict wait = {.kind = TN_PLAN_WAIT};
    struct tn__members_order *order = &change->order;
    struct tn__placement placement;
    bool needs_names =
        order->kind != TN_ORDER_DISSOLVE_GROUP && order->kind != TN_ORDER_CANCEL_GROUP;
    if (needs_names && is_empty(order->added) && is_empty(order->removed)) {
        return tn__order_verdict_of(TN_ERROR_INVALID);
    }
    tn__replica_want_cluster_log(replica);
    int error = tn__replica_placement(replica, order->group, &placement);
    if (!seen->is_current || !tn__replica_has_read_cluster_log(replica)) {
        return tn__plan_await_reading(seen);
    }
    if (order->kind == TN_ORDER_FOUND_GROUP) {
        error = order_founding(replica, order, &placement, error == TN_OK);
        return error == TN_ERROR_BUSY ? wait : tn__order_verdict_of(error);
    }
    if (error != TN_OK) {
        return tn__order_verdict_of(error);
    }
    if (order->kind == TN_ORDER_REFOUND_GROUP) {
        return tn__replica_refound(replica, seen, order);
    }
    struct tn__seen_group group = tn__replica_see_group(replica, seen, &placement);
    group.soundness.deleted = tn__replica_deleters(replica, placement.key); /* also outside it */
    bool has_leader = tn__replica_find_leader(replica, placement.key) != 0;
    const struct tn__order_verdict verdict =
        tn__plan_group_order(seen, &group, has_leader, order, proposal);
    /* The caller has seen this change committed in `change->version`, and only waits for its end.
     * So do not propose it again. */
    bool is_committed = order->kind == TN_ORDER_CHANGE_GROUP && change->version != 0;
    if (is_committed && tn__order_proposes(verdict)) {
        return seen->roster->version < change->version ? wait
                                                       : tn__order_verdict_of(TN_ERROR_CONFLICT);
    }
    return verdict;
}

/* Z6: a refusal rests on this node's lists, unless it is about the request or about the quorum. */
static struct tn__order_verdict allow_for_doubt(const struct tn__members_order *order,
                                                struct tn__order_verdict verdict)
{
    bool rests_on_lists = verdict.kind == TN_PLAN_REFUSED && verdict.error != TN_ERROR_INVALID &&
                          verdict.error != TN_ERROR_NO_QUORUM;
    bool is_doubtful = order->doubt.kind != TN_OBSTACLE_NONE && order->proposed_in == 0;
    return rests_on_lists && is_doubtful
               ? (struct tn__order_verdict){TN_PLAN_REFUSED, TN_ERROR_NO_QUORUM, order->doubt}
               : verdict;
}

/* A refused order must have no effect. But an earlier attempt's proposal can commit as long as the
 * roster keeps the version from which it was made. During that time the caller gets
 * TN_ERROR_BUSY. */
static int try_change(struct tn__replica *replica, const struct tn__seen *seen,
                      struct tn__member_change *change)
{
    struct tn__members_order *order = &change->order;
    uint32_t version = replica->members.roster.version;
    struct tn__proposal proposal;
    if (version == 0 || replica->members.is_gone) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    struct tn__order_verdict verdict =
        tn__order_is_of_group(order)   ? plan_group_order(replica, seen, change, &proposal)
        : order->kind == TN_ORDER_ADD  ? plan_announcement(replica, seen, order, &proposal)
        : order->kind == TN_ORDER_READ ? plan_members_read(replica, seen, change)
                                       : tn__plan_member_order(seen, change, &proposal);
    verdict = allow_for_doubt(order, verdict);
    int result = follow_verdict(replica, verdict, &proposal);
    order->obstacle = explain_verdict(seen, verdict);
    if (tn__order_proposes(verdict) && result == TN_ERROR_BUSY) {
        order->proposed_in = version;
    } else if (tn__order_proposes(verdict)) {
        order->obstacle = (struct tn__obstacle){0};
    }
    return result != TN_OK && order->proposed_in == version ? TN_ERROR_BUSY : result;
}

static bool changes_roster(const struct tn__members_order *order)
{
    return !tn__order_is_of_group(order) && order->kind != TN_ORDER_READ;
}

int tn__replica_try_change(struct tn__replica *replica, struct tn__member_change *change,
                           tn_time now, uint64_t random)
{
    struct tn__seen seen;
    tn__replica_enter(replica, now, random);
    tn__replica_see_part(
        replica, changes_roster(&change->order) ? TN_SEE_ALL_GROUPS : TN_SEE_NO_GROUP, &seen);
    int result = try_change(replica, &seen, change);
    tn__replica_free_seen(replica, &seen);
    return result;
}

/* ---- Changes that callers wait for ----------------------------------------------------------- */

bool tn__replica_is_changing(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    const struct tn__member_change *change = replica->changes.first;
    while (change != NULL && !changes_roster(&change->order)) {
        change = change->next;
    }
    return change != NULL || (tn__plan_changing(roster) | roster->held) != 0;
}

static bool is_change_over(const struct tn__member_change *change)
{
    return change->state == TN_CHANGE_DONE || change->state == TN_CHANGE_FAILED;
}

static void end_change(struct tn__member_change *change, int error)
{
    change->state = error == TN_OK ? TN_CHANGE_DONE : TN_CHANGE_FAILED;
    change->error = error;
}

/* End the membership change if its outcome is known without a proposal: the member to remove is
 * gone, the read has passed, or this node was removed or is closing. */
static void follow_change(const struct tn__replica *replica, struct tn__member_change *change)
{
    const struct tn__frames_options *options = &replica->frames.options;
    int end = replica->members.is_gone ? TN_ERROR_REMOVED : replica->changes.end;
    bool is_removal = change->order.kind == TN_ORDER_REMOVE;
    bool was_taken = change->order.is_taken || change->order.proposed_in != 0;
    if (is_change_over(change)) {
        return;
    }
    bool is_gone = end == TN_ERROR_REMOVED ? change->order.member == options->members[options->self]
                                           : was_taken && tn__roster_find(&replica->members.roster,
                                                                          change->order.member) < 0;
    if (is_removal && is_gone) {
        end_change(change, TN_OK);
    } else if (end != 0) {
        end_change(change, end);
    } else if (has_read_members(replica, change)) {
        change->order.obstacle = (struct tn__obstacle){0};
        end_change(change, TN_OK);
    }
}

/* The removal of a member has no deadline once it is decided. */
static void note_result(struct tn__replica *replica, struct tn__member_change *change, int result)
{
    if (change->order.is_taken && !change->is_strict) {
        change->state = TN_CHANGE_DECIDED;
    }
    if (result != TN_ERROR_BUSY) {
        end_change(change, result);
    } else if (change->state == TN_CHANGE_DECIDED && change->order.kind == TN_ORDER_REMOVE) {
        return;
    } else if (replica->now >= change->deadline) {
        end_change(change,
                   change->order.kind == TN_ORDER_READ ? TN_ERROR_NO_QUORUM : TN_ERROR_TIMEOUT);
    } else {
        tn_time retry_at = replica->now + RETRY_NS;
        tn__replica_look_at_members(replica,
                                    change->deadline < retry_at ? change->deadline : retry_at);
    }
}

void tn__replica_begin_change(struct tn__replica *replica, struct tn__member_change *change,
                              tn_time now, uint64_t random)
{
    tn_assert(change->is_strict ||
              (change->order.kind != TN_ORDER_PROMOTE && change->order.kind != TN_ORDER_MOVE));
    tn__replica_enter(replica, now, random);
    change->state = TN_CHANGE_PENDING;
    if (change->order.kind == TN_ORDER_READ) {
        tn_time round_trips_ns = MEMBERS_READ_ROUND_TRIPS * tn__replica_longest_round_trip(replica);
        change->deadline =
            tn__smaller(change->deadline, replica->now + MEMBERS_READ_NS + round_trips_ns);
    }
    follow_change(replica, change);
    if (!is_change_over(change)) {
        note_result(replica, change, tn__replica_try_change(replica, change, now, random));
    }
    change->reported = change->state;
    if (!is_change_over(change)) {
        change->next = replica->changes.first;
        replica->changes.first = change;
    }
}

static void unlink_change(struct tn__replica *replica, const struct tn__member_change *change)
{
    struct tn__member_change **link = &replica->changes.first;
    while (*link != NULL && *link != change) {
        link = &(*link)->next;
    }
    if (*link != NULL) {
        *link = change->next;
    }
}

void tn__replica_cancel_change(struct tn__replica *replica, struct tn__member_change *change)
{
    unlink_change(replica, change);
    change->state = TN_CHANGE_NONE;
}

void tn__replica_step_changes(struct tn__replica *replica, const struct tn__seen *seen)
{
    for (struct tn__member_change *change = replica->changes.first; change != NULL;
         change = change->next) {
        follow_change(replica, change);
        if (!is_change_over(change)) {
            note_result(replica, change, try_change(replica, seen, change));
        }
    }
}

void tn__replica_end_changes(struct tn__replica *replica, int error)
{
    tn_assert(error == TN_ERROR_REMOVED || error == TN_ERROR_CLOSED);
    replica->changes.end = error;
    if (error == TN_ERROR_REMOVED) {
        tn__replica_refuse_calls_after_removal(replica);
    }
}

/* A `report` callback may add or cancel changes, so the scan restarts after each callback. */
bool tn__replica_report_changes(struct tn__replica *replica)
{
    bool has_reported = false;
    struct tn__member_change *change = replica->changes.first;
    while (change != NULL) {
        follow_change(replica, change);
        if (change->state == change->reported) {
            change = change->next;
            continue;
        }
        change->reported = change->state;
        if (is_change_over(change)) {
            unlink_change(replica, change);
        }
        change->report(change, replica->now);
        has_reported = true;
        change = replica->changes.first;
    }
    return has_reported;
}
