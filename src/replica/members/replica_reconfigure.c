/* What this node does so that a change of the members goes on (J, G2, G3; membership.h has the
 * rules).
 *
 *   look_at --> take what the cluster log has executed
 *           --> each group: its leader proposes the configuration that follows the roster (G2)
 *           --> the next step of a group with members of its own (replica_placements.h)
 *           --> one change of the roster that this node has to propose, if there is one:
 *                 a learner       that has what the voters have: it is ready
 *                 the leader      of the cluster log: the next change of the voters, when J6 allows
 *                                 it and the present ones govern each group
 *                 the coordinator a member that has left and is not connected: it is gone
 *                 a former voter  that no group needs any more: it is gone
 *                 a wanted voter  whose vote each group has: its promotion is over
 *
 * The coordinator is the full voter with the lowest place that this node sees connected. The next
 * one helps it when the roster has not changed for a while. If two nodes propose, one of the
 * proposals is void. A witness may lack a group, so the coordinator decides when one is gone or
 * promoted.
 *
 * A change is proposed without a caller. So this file looks at the roster again a little later, and
 * proposes what is still to be done.
 *
 * Invariant: while something is to be done, look_at is not NEVER. */
#include <string.h>

#include "lease/lease_voters.h"
#include "lease/quorum.h"
#include "replica/members/replica_placements.h"
#include "replica/peers/replica_status.h"
#include "replica/durable/replica_witness.h"

/* How long each voter has before the next one is a coordinator, too. */
#define TURN_NS (5 * TN_SECOND)

/* A learner is ready when it has kept up for so long (G3). */
#define KEEPS_UP_NS TN_SECOND

/* A member that has left and is not connected for so long will not come back for its farewell. */
#define FAREWELL_NS (10 * TN_SECOND)

/* ---- Groups follow (G2) ---------------------------------------------------------------------- */

/* The newest configuration that a group has decided. */
static struct tn_log_configuration newest_of(const struct tn__replica_group *group)
{
    struct tn_log_configurations configurations;
    tn_log_configurations(group->log, &configurations);
    return configurations.list[configurations.count - 1];
}

static bool coordinates_among(const struct tn__replica *replica,
                              const struct tn__members_view *view, tn_member_set voters)
{
    const struct tn__replica_members *members = &replica->members;
    tn_member_set own = tn__member_bit(tn__replica_self(replica));
    tn_member_set full = voters & ~members->roster.witnesses; /* X9 */
    tn_member_set before = full & view->connected & (own - 1);
    return (full & own) != 0 &&
           replica->now >= members->learned_at + (uint32_t)__builtin_popcount(before) * TURN_NS;
}

static bool is_coordinator(const struct tn__replica *replica, const struct tn__members_view *view)
{
    return coordinates_among(replica, view, replica->members.roster.voters);
}

/* This node's addresses, as far as the feature level has room for them. Returns whether they differ
 * from the roster's, and may replace those. */
static bool has_moved(const struct tn__replica *replica, char own[TN_ADDRESS_BYTES_MAX + 1])
{
    const struct tn__replica_members *members = &replica->members;
    uint32_t self = tn__replica_self(replica);
    memcpy(own, members->address, sizeof(members->address));
    if (tn__replica_level(replica) < TN_FEATURE_ADDRESS_LISTS) {
        own[strcspn(own, ",")] = '\0';
    }
    return own[0] != '\0' && (members->roster.pinned & tn__member_bit(self)) == 0 &&
           strcmp(own, members->roster.addresses[self]) != 0;
}

/* Has the cluster reached what its members want? */
static bool is_settled(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    tn_member_set learners = tn__roster_members(roster) & ~roster->voters & ~roster->followers;
    char own[TN_ADDRESS_BYTES_MAX + 1];
    return (roster->leaving | roster->wanted | learners) == 0 && !has_moved(replica, own) &&
           tn__replica_knows_placements(replica);
}

/* Does a change of the members wait for a leader? Only a leader knows who votes, and tells a member
 * that has left how far the others are. A proposal without effect makes one. */
static bool is_silent(const struct tn__replica_group *group, const struct tn_log_status *status)
{
    const struct tn__replica *replica = group->replica;
    return status->mode == TN_LOG_MODE_FREE && status->leader == 0 &&
           !(group->placement.version != 0
                 ? tn__placement_is_settled(&group->placement, &replica->members.roster)
                 : is_settled(replica));
}

/* A member that leaves had no vote in the configurations before its vote, either. So while one is
 * about to go, only the version tells. A leader of feature level 1 would not propose it. */
static bool is_of_roster(const struct tn__replica *replica,
                         const struct tn_log_configuration *newest)
{
    const struct tn__roster *roster = &replica->members.roster;
    bool needs_version = (roster->leaving & ~roster->voters) != 0 &&
                         tn__replica_level(replica) >= TN_FEATURE_MEMBER_ORDERS;
    return newest->version >= roster->version ||
           (!needs_version && tn__members_govern(roster, newest));
}

/* The same of a group with any members. */
static bool has_its_members(const struct tn__replica_group *group,
                            const struct tn_log_configuration *newest)
{
    const struct tn__roster *roster = &group->replica->members.roster;
    if (group->placement.version == 0) {
        return is_of_roster(group->replica, newest);
    }
    return newest->version >= roster->version ||
           tn__placement_governs(&group->placement, roster, newest);
}

void tn__replica_compare_members(struct tn__replica_group *group)
{
    const struct tn__replica_members *members = &group->replica->members;
    if (members->roster.version == 0 || members->look_at != TN_TIME_NEVER) {
        return; /* the members are fixed, or the next check is planned already */
    }
    const struct tn_log_configuration newest = newest_of(group);
    const struct tn__settings *own = &group->comparison.own;
    if (!has_its_members(group, &newest) || newest.window_slots != own->window_slots ||
        newest.mode != own->mode) {
        tn__replica_look_at_members(group->replica, group->replica->now);
    }
}

/* Have the group follow the roster or its placement, if its members agree (G7). True: it does. */
static bool follow_roster(struct tn__replica_group *group, bool is_coordinator_now, bool agree)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__roster *roster = &replica->members.roster;
    const struct tn_log_configuration newest = newest_of(group);
    const struct tn__placement placement =
        group->placement.version != 0 ? group->placement : tn__placement_of_all(roster, group->id);
    struct tn_log_status status;
    struct tn_log_value value = {.kind = TN_LOG_VALUE_CONFIGURATION,
                                 .voters = placement.voters,
                                 .learners = placement.members & ~placement.voters,
                                 .version = roster->version};
    tn_log_status(group->log, replica->now, &status);
    if (status.voters == 0) {
        return false; /* G5: it has no members yet */
    }
    bool in_force = newest.first_slot <= status.committed + 1;
    bool follows = has_its_members(group, &newest);
    if (follows && !is_silent(group, &status)) {
        return in_force;
    }
    bool leads = status.leader == roster->ids[tn__replica_self(replica)];
    bool may_lead = status.mode == TN_LOG_MODE_FREE && status.leader == 0 && is_coordinator_now;
    if (may_lead &&
        !leads) { /* only a leader knows who votes: a proposal without effect makes one */
        value.voters = newest.voters;
        value.learners = newest.learners;
        value.version = newest.version;
    }
    const struct tn__placement_view view = {.is_changing = tn__log_is_changing(group->log),
                                            .voters = newest.voters,
                                            .able = status.able,
                                            .caught_up = tn__log_may_get_vote(group->log)};
    bool may_change = leads && agree && tn__placement_may_follow(&placement, roster, &view);
    /* What waits for a leader need not be proposed again. At a leader, proposals of programs may
     * wait all the time. */
    if (in_force && (may_change || (may_lead && status.waiting == 0))) {
        tn__replica_propose_value(group, &value);
    }
    return follows && in_force;
}

/* ---- What is to be done ---------------------------------------------------------------------- */

/* A witness does not know which of its groups the programs have deleted, and needs nothing of a
 * group without a leader. */
static bool is_dormant(const struct tn__replica_group *group)
{
    return group->is_witnessed && !tn__log_hears_leader(group->log, group->replica->now);
}

/* G3: does this learner have what the voters have, in each group? The configuration of a group that
 * names it comes after its admission. */
static bool has_caught_up(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    uint32_t self = tn__replica_self(replica);
    if (tn__replica_cluster_group(replica) == NULL || tn__replica_lacks_group_of_all(replica) ||
        !tn__replica_knows_placements(replica)) {
        return false;
    }
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        struct tn_log_status status;
        if (group->presence != TN__GROUP_HERE || is_dormant(group) ||
            tn__replica_is_placed(group)) {
            continue;
        }
        tn_log_status(group->log, replica->now, &status);
        bool named = ((status.learners | status.voters) & tn__member_bit(self)) != 0 &&
                     status.configuration >= roster->since[self];
        bool rests = group->is_witnessed && tn__log_resting(group->log) != 0;
        if (!named || (!rests && status.committed + status.window_slots < status.ahead)) {
            return false;
        }
    }
    return true;
}

/* J9: the new majority may need this node's vote on leases. */
static bool is_past_restart_wait(const struct tn__replica *replica)
{
    struct tn_lease_status lease;
    tn_lease_status(replica->lease, replica->now, &lease);
    return lease.restart_wait_end <= replica->now;
}

/* J10: the group's newest configuration gives this member no vote. Can no later one give it one? */
static bool is_proof(const struct tn__replica *replica, uint32_t place,
                     const struct tn_log_configuration *newest, const struct tn_log_status *status)
{
    const struct tn__replica_members *members = &replica->members;
    if (place == tn__replica_self(replica) &&
        members->learner_in == members->roster.voter_version) {
        return true; /* it has never had one */
    }
    return newest->version >= members->roster.version ||
           (is_of_roster(replica, newest) && status->committed >= status->stored);
}

/* J10, G3: has the member in this place got or lost its vote in each group, as the roster says, and
 * has a majority stored that? Then the former voters are needed no more. */
static bool has_changed(const struct tn__replica *replica, uint32_t place)
{
    const struct tn__roster *roster = &replica->members.roster;
    bool is_voter = (roster->voters & tn__member_bit(place)) != 0;
    if (tn__replica_lacks_group_of_all(replica) || !tn__replica_knows_placements(replica)) {
        return false;
    }
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__replica_group *group = &replica->groups[replica->order[i]];
        struct tn_log_status status;
        if (group->presence != TN__GROUP_HERE || tn__replica_is_placed(group)) {
            continue;
        }
        const struct tn_log_configuration newest = newest_of(group);
        tn_log_status(group->log, replica->now, &status);
        bool votes = (newest.voters & tn__member_bit(place)) != 0 &&
                     tn__members_means(roster, place, newest.version);
        if (votes != is_voter || newest.first_slot > status.committed + 1 ||
            status.stored + 1 < newest.first_slot ||
            (!is_voter && !is_proof(replica, place, &newest, &status))) {
            return false;
        }
    }
    return tn__lease_voters_moved(replica->lease);
}

/* A member that has left, has no vote, and will not say farewell. -1: there is none. */
static int32_t find_gone(const struct tn__replica *replica, const struct tn__members_view *view)
{
    const struct tn__roster *roster = &replica->members.roster;
    tn_member_set away = roster->leaving & ~roster->voters & (~view->connected | roster->witnesses);
    away &= away != 0 ? ~tn__replica_placed_members(replica).members : 0; /* G11 */
    for (; away != 0; away &= away - 1) {
        uint32_t place = (uint32_t)__builtin_ctz(away);
        bool is_lost = (view->connected >> place & 1U) == 0 &&
                       replica->now >= replica->members.seen_at[place] + FAREWELL_NS;
        if (tn__roster_is_replaced(roster, place) ||
            (tn__replica_level(replica) >= TN_FEATURE_MEMBER_ORDERS &&
             has_changed(replica, place)) ||
            is_lost) {
            return (int32_t)place;
        }
    }
    return -1;
}

/* The leader of the cluster log knows who votes. A voter that is damaged counts as absent, or the
 * voters that stay could be too few (W3). False: the voters stay, as far as this node decides. */
static bool next_voters(const struct tn__replica *replica, const struct tn__members_view *view,
                        tn_member_set *voters)
{
    struct tn_log_status status;
    struct tn__members_view able = *view;
    tn_log_status(tn__replica_cluster_group(replica)->log, replica->now, &status);
    able.connected &= status.able;
    able.damaged = view->connected & ~status.able;
    if (replica->members.roster.leaving != 0) {
        const struct tn__placed_members placed = tn__replica_placed_members(replica);
        able.placed = placed.members;
        able.last_placed = placed.last;
    }
    return status.able != 0 && tn__members_next_voters(&replica->members.roster, &able, voters);
}

static enum tn__calling calling_of(const struct tn__replica *replica)
{
    bool asks =
        tn__replica_level(replica) >= TN_FEATURE_MEMBER_ORDERS && replica->world.calling != NULL;
    return asks ? replica->world.calling(replica->world.context) : TN_CALLING_OWN;
}

/* G3: the next roster, if this node is a learner that has become ready, or is so no more. */
static bool next_of_learner(struct tn__replica *replica, struct tn__roster *next)
{
    struct tn__replica_members *members = &replica->members;
    const struct tn__roster *roster = &members->roster;
    uint32_t self = tn__replica_self(replica);
    tn_member_set own = tn__member_bit(self);
    if ((roster->held & own) != 0 && !(has_caught_up(replica) && is_past_restart_wait(replica))) {
        tn__members_fall_behind(roster, self, next);
        return true;
    }
    bool learns =
        ((roster->voters | roster->followers | roster->ready | roster->leaving) & own) == 0;
    bool has_kept_up = learns && has_caught_up(replica);
    members->kept_up_since = !has_kept_up                  ? 0
                             : members->kept_up_since == 0 ? replica->now
                                                           : members->kept_up_since;
    bool is_due = has_kept_up && replica->now >= members->kept_up_since + KEEPS_UP_NS &&
                  is_past_restart_wait(replica);
    enum tn__calling calling = is_due ? calling_of(replica) : TN_CALLING_UNKNOWN;
    if (calling != TN_CALLING_UNKNOWN) {
        tn__members_be_ready(roster, self, calling, next);
    }
    return calling != TN_CALLING_UNKNOWN;
}

/* A wanted voter whose promotion is over: this node, or at the coordinator one that is not
 * connected. -1: there is none. */
static int32_t find_promoted(const struct tn__replica *replica, const struct tn__members_view *view)
{
    const struct tn__roster *roster = &replica->members.roster;
    struct tn_lease_status lease;
    tn_lease_status(replica->lease, replica->now, &lease);
    tn_member_set own = lease.configuration == roster->voter_version
                            ? tn__member_bit(tn__replica_self(replica))
                            : 0;
    tn_member_set away = is_coordinator(replica, view) ? ~view->connected | roster->witnesses : 0;
    tn_member_set promoted = roster->wanted & roster->voters & ((own & ~roster->witnesses) | away);
    int32_t place = promoted != 0 ? __builtin_ctz(promoted) : -1;
    return place >= 0 && has_changed(replica, (uint32_t)place) ? place : -1;
}

/* The next roster, if it lacks the client URL of this node. */
static bool next_with_url(const struct tn__replica *replica, struct tn__roster *next)
{
    const struct tn__replica_members *members = &replica->members;
    return members->client_url != NULL && !tn__replica_is_alone(replica) &&
           tn__replica_level(replica) >= TN_FEATURE_MEMBER_ORDERS &&
           tn__members_publish(&members->roster, tn__replica_self(replica), members->client_url,
                               next);
}

/* The next roster, if this node has to propose one. */
static bool next_roster(struct tn__replica *replica, const struct tn__members_view *view,
                        bool groups_follow, struct tn__roster *next)
{
    const struct tn__roster *roster = &replica->members.roster;
    uint32_t self = tn__replica_self(replica);
    if (next_of_learner(replica, next)) {
        return true;
    }
    if ((roster->leaving & ~roster->voters & ~roster->witnesses & tn__member_bit(self)) != 0 &&
        has_changed(replica, self) &&
        (tn__replica_placed_members(replica).members >> self & 1U) == 0) {
        tn__members_dismiss(roster, self, next);
        return true;
    }
    char own[TN_ADDRESS_BYTES_MAX + 1];
    if (has_moved(replica, own)) {
        tn__members_move(roster, self, own, next);
        return true;
    }
    if (next_with_url(replica, next)) {
        return true;
    }
    int32_t promoted = find_promoted(replica, view);
    if (promoted >= 0) {
        tn__members_confirm(roster, (uint32_t)promoted, next);
        return true;
    }
    tn_member_set voters;
    struct tn_request request;
    if (!groups_follow || tn__replica_cluster_group(replica) == NULL) {
        return false;
    }
    if (next_voters(replica, view, &voters) &&
        tn__lease_propose_voters(replica->lease, voters, replica->now, &request)) {
        tn__members_vote(roster, voters, request.ceiling, next);
        return true;
    }
    int32_t gone = is_coordinator(replica, view) ? find_gone(replica, view) : -1;
    if (gone >= 0) {
        tn__members_dismiss(roster, (uint32_t)gone, next);
    }
    return gone >= 0;
}

/* Have a group with members of its own follow them. True: nothing is left to do in it. */
static bool follow_placement(struct tn__replica_group *group, const struct tn__members_view *view)
{
    const struct tn__replica *replica = group->replica;
    if (group->peers == 0 || group->placement.version == 0) {
        return group->founders == NULL;
    }
    bool coordinates = coordinates_among(replica, view, newest_of(group).voters);
    bool agree = tn__replica_follow_settings(group, coordinates);
    return is_dormant(group) ||
           (follow_roster(group, coordinates, agree) &&
            tn__placement_is_settled(&group->placement, &replica->members.roster));
}

/* How far the groups have followed. */
struct following {
    bool roster;     /* each group on all members has the roster's voters */
    bool settings;   /* the members of those groups agree (G7) */
    bool placements; /* no other group has a step left */
};

static struct following follow_all(struct tn__replica *replica, const struct tn__members_view *view)
{
    bool coordinates = is_coordinator(replica, view);
    bool are_current = tn__replica_knows_placements(replica);
    struct following all = {.roster = are_current && !tn__replica_lacks_group_of_all(replica),
                            .settings = true,
                            .placements = true};
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence != TN__GROUP_HERE || group->proposals == NULL ||
            (!are_current && group->id != replica->members.group)) {
            continue;
        }
        if (tn__replica_is_placed(group)) {
            all.placements = follow_placement(group, view) && all.placements;
        } else {
            bool agree = tn__replica_follow_settings(group, coordinates);
            all.settings = all.settings && agree;
            all.roster =
                (is_dormant(group) || follow_roster(group, coordinates, agree)) && all.roster;
        }
        tn__replica_look(replica, group, replica->now); /* a new voter may lead */
    }
    return all;
}

void tn__replica_do_members(struct tn__replica *replica)
{
    struct tn__replica_members *members = &replica->members;
    struct tn__roster roster;
    tn__replica_take_members(replica);
    if (members->is_gone) {
        return;
    }
    if (replica->groups_count > 0) {
        tn__replica_want_cluster_log(replica);
    }
    const struct tn__members_view view = tn__replica_view(replica);
    tn__replica_apply_placements(replica);
    tn__replica_do_levels(replica, is_coordinator(replica, &view));
    tn_maybe(tn__replica_found_groups(replica)); /* else the group does not follow the roster */
    tn__replica_want_group(replica, tn__replica_closed_group(replica));
    const struct following all = follow_all(replica, &view);
    members->is_followed = all.roster;
    if (next_roster(replica, &view, all.roster && all.settings, &roster)) {
        (void)tn__replica_propose_members(replica, &roster);
    }
    bool steps = tn__replica_step_placements(replica);
    tn__replica_step_changes(replica);
    if (!all.roster || !all.placements || steps || !is_settled(replica)) {
        tn__replica_look_at_members(replica, replica->now + TN_MEMBERS_LOOK_NS);
    }
}
