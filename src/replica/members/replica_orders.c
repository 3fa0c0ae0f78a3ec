/*
 * Membership changes that joining nodes and operators request (membership.h has the rules).
 *
 * For each request, a rule computes the next roster (member list). If the roster already has the
 * change, or the rule refuses it, that is the final result. Otherwise the next roster is proposed
 * in the replicated log of the membership, and the caller repeats the request until it gets a final
 * result.
 *
 * Because the caller repeats its request, the replica keeps no state about it.
 * replica_reconfigure.c carries out the changes that a committed roster requires.
 */
#include <tenure/error.h>

#include "base/assert.h"
#include "base/random.h"
#include "lease/lease_voters.h"
#include "lease/quorum.h"
#include "replica/members/replica_copies.h"
#include "replica/members/replica_placements.h"

/* After a change of the voters, the next one must wait for some time. If at most this much of the
 * wait is left, a request gets TN_ERROR_BUSY (retry) instead of a refusal. */
#define SOON_NS (2 * TN_SECOND)

/* Propose `next` as the new member list. `error` and `next` come from a function of membership.h
 * that validates a requested change. If that function has failed or the list is unchanged, only
 * return `error`. */
static int have(struct tn__replica *replica, int error, const struct tn__roster *next)
{
    bool done = error == TN_OK && next->version == replica->members.roster.version;
    if (!done && !tn__replica_knows_placements(replica)) {
        return TN_ERROR_BUSY; /* G11: a group may need a member */
    }
    if (error != TN_OK || done) {
        return error;
    }
    return tn__replica_has_quorum(replica) ? tn__replica_propose_members(replica, next)
                                           : TN_ERROR_NO_QUORUM;
}

int tn__replica_admit(struct tn__replica *replica, const struct tn__newcomer *newcomer, tn_time now,
                      uint64_t random)
{
    tn__replica_enter(replica, now, random);
    const struct tn__members_view view =
        tn__replica_view_with_copies(replica, !newcomer->is_witness && !newcomer->follows);
    const struct tn__roster *roster = &replica->members.roster;
    struct tn__roster next;
    if (newcomer->is_witness && tn__replica_level(replica) < TN_FEATURE_HOLDINGS) {
        return TN_ERROR_VERSION;
    }
    return roster->version == 0 || replica->members.is_gone
               ? TN_ERROR_WRONG_CONFIGURATION
               : have(replica, tn__members_admit(roster, newcomer, &view, &next), &next);
}

int tn__replica_announce(struct tn__replica *replica, struct tn__members_order *order)
{
    const struct tn__members_view view = tn__replica_view(replica);
    const struct tn__roster *roster = &replica->members.roster;
    const uint64_t disk_id[2] = {tn__random_next(&replica->random),
                                 tn__random_next(&replica->random)};
    const struct tn__newcomer newcomer = {
        .name = order->added, .address = order->address, .disk_id = (const uint8_t *)disk_id};
    struct tn__roster next;
    if (roster->version == 0) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (tn__replica_level(replica) < TN_FEATURE_HOLDINGS) {
        return TN_ERROR_VERSION;
    }
    int error = have(replica, tn__members_announce(roster, &newcomer, &view, &next), &next);
    order->proposed_in = error == TN_ERROR_BUSY ? roster->version : order->proposed_in;
    return error != TN_OK && order->proposed_in == roster->version ? TN_ERROR_BUSY : error;
}

int tn__replica_remove_member(struct tn__replica *replica, tn_node_id id, uint32_t version,
                              tn_time now, uint64_t random)
{
    tn__replica_enter(replica, now, random);
    const struct tn__members_view view = tn__replica_view_with_copies(replica, false);
    const struct tn__roster *roster = &replica->members.roster;
    int32_t place = tn__roster_find(roster, id);
    struct tn__roster next;
    if (roster->version == 0 || replica->members.is_gone) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (place < 0) {
        return TN_ERROR_NOT_FOUND;
    }
    if (version != 0 && version != roster->version &&
        (roster->leaving & tn__member_bit((uint32_t)place)) == 0) {
        return TN_ERROR_CONFLICT;
    }
    return have(replica, tn__members_leave(roster, (uint32_t)place, &view, &next), &next);
}

/* May this member be promoted or demoted at time `when`? A change of the voters must wait until the
 * leases from before the previous change have expired (J6). */
static bool is_turn_of(const struct tn__replica *replica, tn_node_id member, tn_time when)
{
    const struct tn__roster *roster = &replica->members.roster;
    int32_t place = tn__roster_find(roster, member);
    struct tn_request request;
    return place >= 0 && tn__lease_propose_voters(replica->lease,
                                                  roster->voters ^ tn__member_bit((uint32_t)place),
                                                  when, &request);
}

int tn__replica_obey(struct tn__replica *replica, struct tn__members_order *order, tn_time now,
                     uint64_t random)
{
    tn__replica_enter(replica, now, random);
    const struct tn__replica_members *members = &replica->members;
    const struct tn__members_view view = tn__replica_view_with_copies(replica, false);
    struct tn__roster next;
    tn_assert(tn__replica_level(replica) >= TN_FEATURE_MEMBER_ORDERS);
    if (members->roster.version == 0 || members->is_gone) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    bool may_soon = (members->is_followed || now < members->learned_at + SOON_NS) &&
                    is_turn_of(replica, order->member, now + SOON_NS);
    bool may_now = members->is_followed && is_turn_of(replica, order->member, now);
    int error = tn__members_obey(&members->roster, order, &view, may_now, &next);
    if (error == TN_ERROR_HELD &&
        tn__members_obey(&members->roster, order, &view, may_soon, &next) == TN_OK) {
        return TN_ERROR_BUSY;
    }
    /* Report a promotion as done only when every consensus group uses the new set of voters. Wait
     * for that even if the member list already shows the member as a voter. */
    if (order->kind == TN_ORDER_PROMOTE && error == TN_OK && !members->is_followed) {
        return TN_ERROR_BUSY;
    }
    int answer = have(replica, error, &next);
    if (error == TN_OK && answer == TN_ERROR_BUSY) {
        order->proposed_in = members->roster.version;
    }
    /* A refused membership change must have no effect. But an earlier attempt may have proposed
     * this change, and that proposal can commit as long as the member list keeps the version on
     * which the proposal is based. Until the version changes, return TN_ERROR_BUSY (retry). */
    return answer != TN_OK && order->proposed_in == members->roster.version ? TN_ERROR_BUSY
                                                                            : answer;
}

void tn__replica_publish(struct tn__replica *replica, const char *url, tn_time now, uint64_t random)
{
    tn__replica_enter(replica, now, random);
    replica->members.client_url = url;
    tn__replica_look_at_members(replica, now);
}

/* ---- The members of a group ------------------------------------------------------------------ */

/* A dissolved group is founded anew under its next key. */
static int found_group_on(struct tn__replica *replica, struct tn__member_change *change,
                          const struct tn__placement *placement, bool exists)
{
    tn_member_set named;
    if (!exists || placement->members == 0) {
        uint32_t key = placement->key + (exists ? TN_GROUP_KEY_STEP : 0);
        return key < UINT32_MAX - TN_GROUP_KEY_STEP
                   ? tn__replica_found_placed(replica, key, change->order.added, NULL)
                   : TN_ERROR_FULL;
    }
    int error = tn__roster_find_names(&replica->members.roster, change->order.added, &named);
    bool is_same = placement->version != 0 && named == (placement->members & ~placement->leaving);
    return error != TN_OK || is_same ? error : TN_ERROR_CONFLICT;
}

static int dissolve_group(struct tn__replica *replica, const struct tn__placement *placement)
{
    const struct tn__placement_value value = {.placement = {.key = placement->key}};
    if (placement->members == 0) {
        return TN_OK;
    }
    return tn__replica_find_leader(replica, placement->key) != 0
               ? TN_ERROR_HELD
               : tn__replica_propose_placement(replica, &value);
}

/* The names are resolved until the cluster has taken the change. Later, a removed member may be
 * gone from the roster, and its name may be another one's. */
static int change_members_of(struct tn__replica *replica, struct tn__member_change *change,
                             const struct tn__placement *placement)
{
    const struct tn__roster *roster = &replica->members.roster;
    struct tn__members_order *order = &change->order;
    struct tn__placement_value value = {0};
    if (change->state == TN_CHANGE_PENDING) {
        int error = tn__roster_find_names(roster, order->added, &order->added_places);
        error = error == TN_OK
                    ? tn__roster_find_names(roster, order->removed, &order->removed_places)
                    : error;
        if (error != TN_OK || (order->added_places & order->removed_places) != 0) {
            return error != TN_OK ? error : TN_ERROR_INVALID;
        }
    }
    tn_member_set staying = placement->members & ~placement->leaving;
    if (placement->version != 0 && (order->added_places & ~staying) == 0 &&
        (order->removed_places & staying) == 0) {
        change->state = TN_CHANGE_DECIDED;
        return tn__placement_has_changed(placement, roster, order->added_places,
                                         order->removed_places)
                   ? TN_OK
                   : TN_ERROR_BUSY;
    }
    if (change->state == TN_CHANGE_DECIDED) {
        return TN_ERROR_CONFLICT; /* a later change has undone it */
    }
    int error = tn__placement_change(placement, roster, order->added_places, order->removed_places,
                                     &value.placement);
    return error == TN_OK ? tn__replica_propose_placement(replica, &value) : error;
}

static bool is_empty(const char *names)
{
    return names == NULL || names[0] == '\0';
}

int tn__replica_change_group(struct tn__replica *replica, struct tn__member_change *change)
{
    const struct tn__roster *roster = &replica->members.roster;
    struct tn__members_order *order = &change->order;
    struct tn__placement placement;
    if (roster->version == 0) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (order->kind != TN_ORDER_DISSOLVE_GROUP && is_empty(order->added) &&
        is_empty(order->removed)) {
        return TN_ERROR_INVALID;
    }
    tn__replica_want_cluster_log(replica);
    int error = tn__replica_placement(replica, order->group, &placement);
    if (error == TN_ERROR_BUSY || !tn__replica_has_read_cluster_log(replica)) {
        return TN_ERROR_BUSY;
    }
    if (order->kind == TN_ORDER_FOUND_GROUP) {
        error = found_group_on(replica, change, &placement, error == TN_OK);
    } else if (error == TN_OK && order->kind == TN_ORDER_DISSOLVE_GROUP) {
        error = dissolve_group(replica, &placement);
    } else if (error == TN_OK) {
        error = placement.members != 0 ? change_members_of(replica, change, &placement)
                                       : TN_ERROR_NOT_FOUND;
    }
    if (error == TN_ERROR_BUSY && change->state == TN_CHANGE_PENDING) {
        order->proposed_in = roster->version;
    }
    /* As above: a refusal waits until no earlier proposal can take effect. */
    return error != TN_OK && order->proposed_in == roster->version ? TN_ERROR_BUSY : error;
}
