/* The first members of each group (G5).
 *
 * The members of a cluster come and go, and a group can be opened for the first time at any time.
 * All members must agree on the voters of its first slots. So the cluster log decides them: one of
 * its slots names the group, and the members of the cluster at that slot, who found the group.
 *
 *   a group is opened --> has it slot 1? --yes--> it lives by its own log from there on (G2)
 *                              |no
 *                              v
 *                 has the cluster log named it? --yes--> its log machine gets slot 1: these members
 *                              |no
 *                              '--> have the cluster log name it, and look again
 *
 * That slot also names the window and the mode with which its proposer has opened the group, and
 * slot 1 records them (G7).
 *
 * A group that is opened with the names of its founders is named by a placement instead (G8).
 *
 * Each founder gives slot 1 to its own machine. A member that comes later gets it from another one,
 * as any committed slot (C2). Until then the group has no voters, so nothing can be decided in it.
 * A restart finds slot 1 on the disk. The groups of a converted cluster have no such slot: their
 * founding names no voters (node/convert/former_groups.h).
 *
 * A new member does not know how often a group was deleted (recovery.h), so it opens the group
 * under a key that the others may have dropped. While its machine is blank, the group takes the
 * highest key that the cluster log names for its id. The member has never voted under a higher key
 * than its own (V4), and it has nothing under its own that it could lose.
 *
 * A member that has deleted a group founds none under its next key until that group is dissolved
 * (deletion.h). If its view is old, the founding is void: see tn__group_table_apply().
 *
 * A member that has left a group keeps its promise there (G10), so its machine is not blank. If it
 * is in the group of a higher key, its group halts as if it left once more. The next opening has
 * that key (tn__replica_close()). A member with committed slots waits for tn_group_delete().
 *
 * The other ways to a group's first voters are worse:
 *   - If each member used the newest roster that it knows, two majorities could each decide slot 1.
 *   - A table outside the logs would need a file, and a rule for the loss of that file.
 *   - If the cluster log named a group only after a change of the members, it would not know all
 *     groups, and each change would have to wait until every member has reported its groups.
 *   - If an empty group used the cluster's present voters, its voters would change without an entry
 *     in its log. Leases allow that because they expire, but a log's values never do. */
#include <tenure/error.h>

#include "common/base/assert.h"
#include "node/convert/former_groups.h"
#include "paxos/lease/quorum.h"
#include "node/replica/members/replica_deletions.h"
#include "paxos/log/log_stored.h"
#include "node/replica/members/replica_placements.h"

static bool is_founded(const struct tn__replica_group *group)
{
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    return status.voters != 0;
}

static void found_group(struct tn__replica_group *group, const struct tn__founding *founding)
{
    bool has_voters = founding->voters != 0;
    tn_member_set survivor = group->replica->members.roster.founders;
    struct tn__settings settings = {.window_slots = founding->window_slots, .mode = founding->mode};
    if (!has_voters) {
        settings = group->comparison.own; /* G7: the survivor is the only founder */
    }
    const struct tn_log_entry first = {.slot = 1,
                                       .ballot = TN_FOUNDING_BALLOT,
                                       .value = {.kind = TN_LOG_VALUE_CONFIGURATION,
                                                 .voters = has_voters ? founding->voters : survivor,
                                                 .learners = has_voters ? founding->learners : 0,
                                                 .version = founding->version,
                                                 .window_slots = (uint16_t)settings.window_slots,
                                                 .mode = settings.mode}};
    struct tn_log_event event = {.kind = TN_LOG_EVENT_FOUND, .entries = &first, .entries_count = 1};
    tn__replica_event(group->replica, group, &event);
    tn__replica_look(group->replica, group, 0); /* it may lead now */
}

/* The machine has stored nothing, and no other member has shown it a slot or a ballot. A group that
 * is founded anew uses the same ballots again. So a former leader's commit index would count in it
 * (C1), and slots would be committed that are not chosen. */
static bool is_blank(const struct tn__replica_group *group)
{
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    return group->line.appended == 0 && status.committed == 0 && status.proposed == 0 &&
           status.ahead == 0 && status.leader == 0 && tn_log_ballot_is_none(status.promise) &&
           !tn__log_has_seen_ballot(group->log) && status.state != TN_LOG_STATE_DAMAGED &&
           status.state != TN_LOG_STATE_STOPPED;
}

static void leave_former_group(struct tn__replica_group *group, uint32_t key)
{
    struct tn__replica *replica = group->replica;
    const struct tn__replica_members *members = &replica->members;
    const struct tn__placement newest =
        tn__placements_find(members->placements, &members->roster, key);
    uint32_t self = tn__replica_self(replica);
    struct tn_log_status status;
    tn_log_status(group->log, replica->now, &status);
    if (status.committed == 0 && group->part == TN_GROUP_KEPT && !group->is_witnessed &&
        tn__placement_excludes(&group->placement, self) && !tn__placement_excludes(&newest, self)) {
        group->part = TN_GROUP_DELETING;
        tn__executor_halt(group->executor, TN_HALT_LEFT);
        tn__replica_look_at_group(group, replica->now);
    }
}

/* G12.left. A member with nothing of the former group just takes the new key, unless it has the
 * first state: only an opening loads that. A witness closes the group by itself (X9). */
static bool leave_refounded_group(struct tn__replica_group *group)
{
    struct tn__replica *replica = group->replica;
    const struct tn__founding *next = tn__refounding_after(replica->members.placements, group->id);
    if (next == NULL || group->is_witnessed || group->executor == NULL ||
        (is_blank(group) && group->executor->covered_most == 0 && group->part == TN_GROUP_KEPT &&
         next->voters != tn__member_bit(tn__replica_self(replica)))) {
        return false;
    }
    if (group->part == TN_GROUP_KEPT) {
        group->part = TN_GROUP_DELETED;
        tn__executor_halt(group->executor, TN_HALT_LEFT);
        tn__replica_look_at_group(group, replica->now);
    }
    return true;
}

/* G12: a disk may lose the checkpoint of a first state, and leave a blank log beside its files. */
static bool has_refounded_state(const struct tn__replica_group *group)
{
    const struct tn__founding *own = tn__founding_of(group->replica->members.placements, group->id);
    return own != NULL && own->state_id != 0 && group->executor != NULL &&
           group->executor->covered_most != 0;
}

/* A group that gets a higher key moves back in the order, so the order is walked from its end. */
static void take_last_keys(struct tn__replica *replica)
{
    for (uint32_t i = replica->groups_count; i-- > 0 && replica->world.rekey != NULL;) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        if (!tn__replica_is_due(replica, group) || (group->peers != 0 && !is_blank(group)) ||
            leave_refounded_group(group)) {
            continue;
        }
        uint32_t key = tn__foundings_last_key(replica->members.placements, group->id);
        if (key != group->id && is_blank(group) && !has_refounded_state(group)) {
            tn__replica_rekey(replica, group, key);
        } else if (key != group->id) {
            leave_former_group(group, key);
        }
    }
}

/* G4: the survivor stands in for the lost founders, as it may lack slot 1 of a group. A restored or
 * converted group has had no such slot. If the survivor never got its state, it begins empty. A
 * survivor that may have lost the state since the recovery gets it from the other members, unless
 * it is still alone and has accepted that loss. */
static bool is_founder(const struct tn__replica_group *group, const struct tn__founding *founding)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__roster *roster = &replica->members.roster;
    uint32_t self = replica->frames.options.self;
    bool has_given_up = founding->voters == 0 && tn__log_is_storing_loss(group->log) &&
                        tn__replica_is_alone(replica);
    bool is_older = founding->version < roster->founded || has_given_up;
    tn_member_set founders = is_older ? roster->founders : founding->voters | founding->learners;
    bool begins_empty = is_older && (is_blank(group) || tn__replica_is_alone(replica));
    bool writes_first_slot = founding->voters != 0 && founding->state_id == 0; /* G12.stored */
    return (writes_first_slot || begins_empty) && (founders >> self & 1U) != 0 &&
           tn__members_means(roster, self, is_older ? roster->founded : founding->version);
}

/* The groups that one value of the cluster log names. They have the other fields in common. */
struct unnamed_groups {
    uint32_t keys[TN_CLUSTER_GROUPS_MAX];
    uint32_t count;
    bool are_former; /* they have begun without this founding, so it names no voters */
    struct tn__settings settings;
};

/* A group that does not fit in is named by a later value. */
static void add_unnamed(struct unnamed_groups *unnamed, const struct tn__replica_group *group,
                        bool is_former)
{
    const struct tn__settings *settings = &group->comparison.own;
    if (unnamed->count == 0) {
        unnamed->are_former = is_former;
        unnamed->settings = *settings;
    }
    if (unnamed->count < TN_CLUSTER_GROUPS_MAX && is_former == unnamed->are_former &&
        tn__settings_are_equal(settings, &unnamed->settings)) {
        unnamed->keys[unnamed->count++] = group->id;
    }
}

/* Have the cluster log name these groups. */
static void name_groups(struct tn__replica *replica, const struct unnamed_groups *unnamed)
{
    struct tn__roster roster = replica->members.roster;
    const struct tn__members_view view = tn__replica_view(replica);
    if (!tn__quorum_reached(view.connected & roster.voters, roster.voters)) {
        return;
    }
    uint8_t bytes[TN_ENVELOPE_BYTES_MIN + TN_ROSTER_BYTES_MAX];
    uint8_t *value = bytes + TN_ENVELOPE_BYTES_MIN;
    roster.voters = unnamed->are_former ? 0 : roster.voters;
    uint32_t length = tn__founding_write(value, &roster, unnamed->keys, unnamed->count);
    if (!unnamed->are_former) {
        length = tn__founding_add_settings(value, length, unnamed->settings.window_slots,
                                           unnamed->settings.mode);
    }
    (void)tn__replica_decide(replica, bytes, TN_ENVELOPE_BYTES_MIN + length);
}

static bool has_begun_here(const struct tn__replica *replica,
                           const struct tn__recovery_group *found)
{
    const struct tn__replica_group *group = tn__replica_here(replica, found->key);
    return group != NULL ? is_founded(group) : tn__recovery_has_begun(found);
}

static struct unnamed_groups find_recovered(const struct tn__replica *replica, bool admits)
{
    const struct tn__replica_members *members = &replica->members;
    struct unnamed_groups unnamed = {.are_former = true};
    /* W3: the cluster log of any single node may have lost a founding. */
    bool names_all = admits && tn__replica_is_alone(replica);
    if ((members->roster.founded <= 1 && !names_all) || replica->recovery == NULL) {
        return unnamed;
    }
    for (const struct tn__recovery_group *found = replica->recovery->first;
         found != NULL && unnamed.count < TN_CLUSTER_GROUPS_MAX; found = found->next) {
        if ((found->is_restored || (names_all && has_begun_here(replica, found))) &&
            found->key != members->group &&
            tn__founding_of(members->placements, found->key) == NULL) {
            unnamed.keys[unnamed.count++] = found->key;
        }
    }
    return unnamed;
}

bool tn__replica_name_recovered(struct tn__replica *replica, bool admits)
{
    const struct unnamed_groups unnamed = find_recovered(replica, admits);
    if (unnamed.count > 0) {
        name_groups(replica, &unnamed);
    }
    return unnamed.count > 0;
}

bool tn__replica_awaits_naming(const struct tn__replica_group *group,
                               const struct tn_log_message *message)
{
    return message->kind == TN_LOG_FORWARD && group->id == group->replica->members.group &&
           find_recovered(group->replica, false).count > 0;
}

int tn__replica_found_placed(struct tn__replica *replica, uint32_t key, const char *names,
                             const struct tn__settings *settings)
{
    const struct tn__roster *roster = &replica->members.roster;
    struct tn__placement_value value = {.founds = true};
    tn_member_set founders;
    if (settings != NULL) {
        value.window_slots = (uint16_t)settings->window_slots;
        value.mode = settings->mode;
    }
    int error = tn__roster_find_names(roster, names, &founders);
    error = error == TN_OK ? tn__placement_found(roster, key, founders, &value.placement) : error;
    return error == TN_OK ? tn__replica_propose_placement(replica, &value) : error;
}

/* Returns whether the founding is proposed, or waits for another value of the cluster log. */
static bool found_on_founders(struct tn__replica *replica, const struct tn__replica_group *group)
{
    int error =
        tn__replica_found_placed(replica, group->id, group->founders, &group->comparison.own);
    if (error != TN_ERROR_BUSY && replica->world.unfounded != NULL) {
        replica->world.unfounded(replica->world.context, group->id, error);
    }
    return error == TN_ERROR_BUSY;
}

/* A group with founders waits for its turn without being due, as each one needs a value of its own.
 * The others are due until they are founded. */
bool tn__replica_found_groups(struct tn__replica *replica)
{
    struct tn__replica_members *members = &replica->members;
    struct unnamed_groups unnamed = {0};
    bool has_proposed = false;
    struct tn__placement former;
    if (!tn__replica_knows_placements(replica)) {
        return false;
    }
    take_last_keys(replica);
    bool all = !tn__replica_name_recovered(replica, false);
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        struct tn__replica_group *group = &replica->groups[replica->order[i]];
        bool has_turn =
            group->founders != NULL && !has_proposed && group->presence == TN__GROUP_HERE;
        if (!has_turn && !tn__replica_is_due(replica, group)) {
            continue;
        }
        bool is_former = tn__former_group_has_founders(&members->roster, group->id);
        if (group->peers == 0 || (!is_former && is_founded(group)) ||
            tn__replica_awaits_dissolution(group, &former)) {
            continue;
        }
        const struct tn__founding *founding = tn__founding_of(members->placements, group->id);
        /* After a recovery the cluster log may lack the founding of a key that was deleted. */
        bool is_unnamed =
            founding == NULL && tn__foundings_last_key(members->placements, group->id) == group->id;
        bool is_queued = is_unnamed && group->founders != NULL && !is_former;
        if (founding != NULL && !is_founded(group) && is_founder(group, founding)) {
            found_group(group, founding);
        } else if (is_queued) {
            has_proposed = has_proposed || found_on_founders(replica, group);
        } else if (is_unnamed && !group->is_witnessed) {
            add_unnamed(&unnamed, group, is_former);
        }
        if (!is_queued && (founding == NULL || !is_founded(group))) {
            tn__replica_look_at_group(group, TN_TIME_NEVER);
        }
        all = all && is_founded(group);
    }
    if (unnamed.count > 0) {
        name_groups(replica, &unnamed);
    }
    return all;
}
