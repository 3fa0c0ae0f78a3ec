/* This node carries out the planner's steps (planner.h), and keeps its own entry in the roster.
 *
 *   look_at --> take what the cluster log has executed --> gather what the node sees
 *           --> the cluster, then each group: propose its step, if this node is the actor
 *           --> the orders that callers wait for (replica_changes.c)
 *
 * A step is proposed without a caller. So this file asks the planner again a little later.
 *
 * A poll visits the groups that are *due*: those that were opened, were named by the cluster log,
 * or have a plan that is not DONE. So a change of one group costs no work in the others. All groups
 * are due while the cluster's members change. All groups also become due at most ALL_DUE_NS after
 * any poll, because a connection or a report may have cost a group its quorum.
 *
 * Invariant: while the plan of the cluster or of an open group is not DONE, look_at is not
 * NEVER. */
#include <string.h>

#include "paxos/lease/quorum.h"
#include "paxos/log/log_progress.h"
#include "node/replica/durable/replica_witness.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/members/replica_seen.h"
#include "node/replica/members/seen.h"
#include "node/replica/peers/replica_health.h"
#include "node/replica/peers/replica_links.h"
#include "node/replica/peers/replica_status.h"

/* A learner is ready when it has kept up for this long (G3). */
#define KEEPS_UP_NS TN_SECOND

/* The interval while a change waits for an operator. */
#define SLOW_POLL_NS (500 * TN_MILLISECOND)

#define ALL_DUE_NS (500 * TN_MILLISECOND)

/* ---- This node as a learner (G3) ------------------------------------------------------------- */

static void see_own_learning(struct tn__replica *replica, struct tn__seen *seen)
{
    struct tn__replica_members *members = &replica->members;
    const struct tn__replica_world *world = &replica->world;
    seen->has_caught_up = (seen->roster->voters & seen->own) == 0 && tn__seen_has_caught_up(seen);
    if (!seen->has_caught_up || (seen->roster->ready & seen->own) != 0) {
        members->kept_up_since = 0;
    } else if (members->kept_up_since == 0) {
        members->kept_up_since = replica->now;
    } else if (replica->now >= members->kept_up_since + KEEPS_UP_NS) {
        seen->calling = world->calling != NULL ? world->calling(world->context) : TN_CALLING_OWN;
    }
}

/* ---- This node's addresses ------------------------------------------------------------------- */

/* If the roster lacks this node's peer addresses or its client URL, write an updated one to `next`
 * and return true. */
static bool update_own_entry(const struct tn__replica *replica, struct tn__roster *next)
{
    const struct tn__replica_members *members = &replica->members;
    const struct tn__roster *roster = &members->roster;
    uint32_t self = tn__replica_self(replica);
    const char *own = members->address;
    if (own[0] != '\0' && (roster->pinned >> self & 1U) == 0 &&
        strcmp(own, roster->addresses[self]) != 0) {
        tn__members_move(roster, self, own, next);
        return true;
    }
    if (members->client_url == NULL || tn__replica_is_alone(replica)) {
        return false;
    }
    return tn__members_publish(roster, self, members->client_url, next);
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static void propose_configuration(struct tn__replica_group *group, tn_member_set voters,
                                  tn_member_set learners, uint32_t version)
{
    tn__replica_propose_value(group, &(struct tn_log_value){.kind = TN_LOG_VALUE_CONFIGURATION,
                                                            .voters = voters,
                                                            .learners = learners,
                                                            .version = version});
}

/* Make a group in mode FREE elect a leader, because only a leader knows who votes and how far the
 * others are. Any proposal causes an election, so propose the current configuration again, unless a
 * proposal is waiting already. */
static void elect_leader(struct tn__replica_group *group, const struct tn__seen *seen)
{
    const struct tn__replica *replica = group->replica;
    const struct tn_log_configuration newest = tn__replica_newest_configuration(group);
    tn_member_set voters = group->placement.version != 0 ? newest.voters : seen->roster->voters;
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    if (status.mode == TN_LOG_MODE_FREE && status.leader == 0 && status.waiting == 0 &&
        status.voters != 0 && newest.first_slot <= status.committed + 1 &&
        tn__replica_coordinates(replica, seen->view.connected, voters)) {
        propose_configuration(group, newest.voters, newest.learners, newest.version);
    }
}

/* Must the logs on all members have leaders? They must while the cluster's members change, and
 * while a learner is held (waits for an operator's promotion). */
static bool needs_leaders(const struct tn__seen *seen)
{
    return !seen->is_current || (tn__plan_changing(seen->roster) | seen->roster->held) != 0;
}

/* `here`: the log of `group`, or NULL. A proposal that fails is repeated at the next poll. */
static struct tn__step take_step(struct tn__replica *replica, const struct tn__seen *seen,
                                 const struct tn__seen_group *group, struct tn__replica_group *here)
{
    const struct tn__placement *placement = &group->placement;
    const struct tn__step step = tn__plan_next(seen, group, TN_ALL_MEMBERS);
    if (step.kind == TN_STEP_CONFIGURE) {
        propose_configuration(here, placement->voters, placement->members & ~placement->voters,
                              seen->roster->version);
    } else if (step.kind == TN_STEP_ENROL) { /* an older version, or it would count as followed */
        propose_configuration(here, group->log.voters, placement->members & ~group->log.voters,
                              seen->roster->version - 1);
    } else if (tn__step_acts(step) && group == &seen->cluster) {
        struct tn__roster next = *seen->roster;
        tn__plan_apply_to_roster(seen, step, &next);
        (void)tn__replica_propose_members(replica, &next);
    } else if (tn__step_acts(step)) {
        const struct tn__placement_value value = {.placement =
                                                      tn__plan_apply_to_placement(group, step)};
        (void)tn__replica_propose_placement(replica, &value);
    }
    bool needs_leader = placement->version != 0 ? step.kind == TN_STEP_WAIT
                                                : needs_leaders(seen) || !group->log.is_followed;
    if (needs_leader && here != NULL && here->proposals != NULL && here->peers != 0 &&
        step.why.kind != TN_OBSTACLE_NO_QUORUM) {
        elect_leader(here, seen);
    }
    if (step.kind != TN_STEP_DONE) {
        bool is_slow = tn__obstacle_needs_operator(step.why.kind);
        tn__replica_look_at_members(replica,
                                    replica->now + (is_slow ? SLOW_POLL_NS : TN_MEMBERS_LOOK_NS));
    }
    return step;
}

static void take_steps(struct tn__replica *replica, const struct tn__seen *seen)
{
    (void)take_step(replica, seen, &seen->cluster, tn__replica_cluster_group(replica));
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = &seen->groups[i];
        struct tn__replica_group *here = tn__replica_here(replica, group->placement.key);
        const struct tn__step step = take_step(replica, seen, group, here);
        if (here != NULL && step.kind != TN_STEP_DONE) {
            tn__replica_look_at_group(here, TN_TIME_NEVER);
        }
    }
}

/* ---- A change that has lost its leader ------------------------------------------------------- */

/* Is a configuration due that is not in force here? In the cluster log, this member may even lack
 * the roster that demands it. */
static bool awaits_configuration(const struct tn__replica_group *group)
{
    const struct tn__replica_members *members = &group->replica->members;
    const struct tn_log_configuration newest = tn__replica_newest_configuration(group);
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    return status.voters != 0 &&
           (!tn__replica_is_followed(group, &newest) || newest.first_slot > status.committed + 1 ||
            (group->id == members->group && tn__plan_changing(&members->roster) != 0));
}

/* The cluster log's leader may have committed an order, and then failed. The log is in mode FREE,
 * so it would elect the next leader only for the next order. */
static void resolve_last_order(struct tn__replica_group *group, tn_member_set others)
{
    struct tn_log_event event = {.kind = TN_LOG_EVENT_RESOLVE,
                                 .number = tn__log_unresolved_slot(group->log, others)};
    if (event.number != 0) {
        tn__replica_event(group->replica, group, &event);
    }
}

/* A member that has missed its promotion does not campaign. If only a witness has the slots, the
 * group has no other candidate, and the log's own polls are too rare to find the witness soon. */
void tn__replica_seek_configurations(struct tn__replica *replica)
{
    tn_member_set others = replica->frames.connected[TN_CHANNEL_BULK] &
                           tn__roster_members(&replica->members.roster) &
                           ~tn__member_bit(tn__replica_self(replica));
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (group->presence != TN__GROUP_HERE || group->is_witnessed ||
            (others & group->peers) == 0 || tn__replica_is_outside(group) ||
            !tn__log_misses_leader(group->log, replica->now)) {
            continue;
        }
        if (awaits_configuration(group)) {
            tn__log_poll(group->log, others & group->peers);
            tn__replica_follow(replica, group);
        } else if (group->id == replica->members.group) {
            resolve_last_order(group, others);
        }
    }
}

/* ---- The poll -------------------------------------------------------------------------------- */

/* G7 */
static void compare_settings(struct tn__replica *replica, tn_member_set connected)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (!tn__replica_is_due(replica, group) || group->proposals == NULL ||
            (!tn__replica_knows_placements(replica) && group->id != replica->members.group)) {
            continue;
        }
        if (group->peers != 0 && group->founders == NULL) {
            tn_member_set voters = group->placement.version != 0
                                       ? tn__replica_newest_configuration(group).voters
                                       : replica->members.roster.voters;
            group->is_disputed = !tn__replica_follow_settings(
                group, tn__replica_coordinates(replica, connected, voters));
        }
        tn__replica_look(replica, group, replica->now); /* a new voter may lead */
    }
}

void tn__replica_compare_members(struct tn__replica_group *group)
{
    const struct tn__replica_members *members = &group->replica->members;
    if (members->roster.version == 0 ||
        (group->due_in > members->polls &&
         members->look_at <= group->replica->now + TN_MEMBERS_LOOK_NS)) {
        return; /* the members are fixed, or the next poll is near */
    }
    const struct tn_log_configuration newest = tn__replica_newest_configuration(group);
    const struct tn__settings *own = &group->comparison.own;
    if (!tn__replica_is_followed(group, &newest) || newest.window_slots != own->window_slots ||
        newest.mode != own->mode) {
        tn__replica_look_at_group(group, group->replica->now);
    }
}

/* Decide which groups this poll visits. */
static void begin_poll(struct tn__replica *replica)
{
    struct tn__replica_members *members = &replica->members;
    if (replica->now >= members->all_due_at || tn__replica_is_changing(replica)) {
        tn__replica_make_all_due(replica);
    }
    members->polls++;
    if (tn__replica_are_all_due(replica)) {
        members->all_due_at = replica->now + ALL_DUE_NS;
    } else {
        tn__replica_look_at_members(replica, members->all_due_at);
    }
}

void tn__replica_do_members(struct tn__replica *replica)
{
    struct tn__replica_members *members = &replica->members;
    struct tn__roster next;
    struct tn__seen seen;
    tn__replica_take_members(replica);
    if (members->is_gone) {
        return;
    }
    begin_poll(replica);
    if (replica->groups_count > 0) {
        tn__replica_want_cluster_log(replica);
    }
    tn_member_set connected = tn__replica_view(replica).connected;
    tn__replica_apply_placements(replica);
    tn__replica_do_levels(replica,
                          tn__replica_coordinates(replica, connected, members->roster.voters));
    bool are_founded = tn__replica_found_groups(replica);
    if (tn__replica_is_witness(replica)) {
        tn__replica_want_group(replica, tn__replica_closed_group(replica));
    }
    compare_settings(replica, connected);
    tn__replica_test_links(replica);
    tn__replica_report_news(replica);
    if (update_own_entry(replica, &next)) {
        (void)tn__replica_propose_members(replica, &next); /* this schedules the next poll */
    }
    tn__replica_see_part(
        replica, tn__replica_are_all_due(replica) ? TN_SEE_ALL_GROUPS : TN_SEE_DUE_GROUPS, &seen);
    if (!seen.is_current) {
        /* This poll lacks the placements, so the next one must visit all groups. */
        tn__replica_make_all_due(replica);
    }
    see_own_learning(replica, &seen);
    take_steps(replica, &seen);
    bool tidies = tn__replica_tidy_placements(replica);
    tn__replica_step_changes(replica, &seen);
    if (!are_founded || tidies || members->roster.held != 0) {
        tn__replica_look_at_members(replica, replica->now + TN_MEMBERS_LOOK_NS);
    }
    tn__replica_free_seen(replica, &seen);
}
