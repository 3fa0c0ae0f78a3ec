/* Tracks and retries pending membership changes: see member_change.h. replica_orders.c makes each
 * attempt. */
#include "replica/members/replica_placements.h"

#include <tenure/error.h>

#include "base/assert.h"
#include "base/random.h"

/* Retry interval of a pending membership change, unless a new member list arrives earlier. */
#define RETRY_NS (50 * TN_MILLISECOND)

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
 * gone, or this node was removed or is closing. */
static void follow_change(const struct tn__replica *replica, struct tn__member_change *change)
{
    const struct tn__frames_options *options = &replica->frames.options;
    int end = replica->members.is_gone ? TN_ERROR_REMOVED : replica->changes.end;
    bool is_removal = change->order.kind == TN_ORDER_REMOVE;
    bool was_taken = change->state == TN_CHANGE_DECIDED || change->order.proposed_in != 0;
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
    }
}

/* Try once to remove a member. TN_OK: the member is leaving. An earlier attempt may have proposed
 * the removal, and that proposal may still commit. While it can, return TN_ERROR_BUSY (retry)
 * instead of a refusal, because a removal that is reported as refused must never take effect. */
static int step_removal(struct tn__replica *replica, struct tn__member_change *change)
{
    uint32_t version = replica->members.roster.version;
    int error = tn__replica_remove_member(replica, change->order.member, change->version,
                                          replica->now, tn__random_next(&replica->random));
    if (error == TN_ERROR_BUSY) {
        change->order.proposed_in = version;
    }
    return error != TN_OK && version != 0 && change->order.proposed_in == version ? TN_ERROR_BUSY
                                                                                  : error;
}

static void step_change(struct tn__replica *replica, struct tn__member_change *change)
{
    follow_change(replica, change);
    bool is_of_group = tn__order_is_of_group(&change->order);
    if (is_change_over(change) || (change->state == TN_CHANGE_DECIDED && !is_of_group)) {
        return;
    }
    bool is_addition = change->order.kind == TN_ORDER_ADD;
    int error = is_of_group         ? tn__replica_change_group(replica, change)
                : is_addition       ? tn__replica_announce(replica, &change->order)
                : change->is_strict ? tn__replica_obey(replica, &change->order, replica->now,
                                                       tn__random_next(&replica->random))
                                    : step_removal(replica, change);
    if (error == TN_OK && !change->is_strict && change->order.kind == TN_ORDER_REMOVE) {
        change->state = TN_CHANGE_DECIDED;
    } else if (error != TN_ERROR_BUSY) {
        end_change(change, error);
    } else if (replica->now >= change->deadline) {
        end_change(change, TN_ERROR_TIMEOUT);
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
    step_change(replica, change);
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

void tn__replica_step_changes(struct tn__replica *replica)
{
    for (struct tn__member_change *change = replica->changes.first; change != NULL;
         change = change->next) {
        step_change(replica, change);
    }
}

void tn__replica_end_changes(struct tn__replica *replica, int error)
{
    tn_assert(error == TN_ERROR_REMOVED || error == TN_ERROR_CLOSED);
    replica->changes.end = error;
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
