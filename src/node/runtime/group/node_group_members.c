/* See node_group_members.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_group_members.h"

#include <semaphore.h>
#include <string.h>

#include "node/runtime/group/node_group_handle.h"
#include "node/runtime/group/node_group_refounding.h"
#include "node/runtime/group/node_groups.h"
#include "node/runtime/node_obstacles.h"
#include "common/os/clock.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/members/replica_refounding.h"
#include "node/replica/members/replica_seen.h"

/* How long a group may wait for its founding before a warning is logged. One of its first members
 * may join the cluster a moment after the program has opened the group. */
#define UNFOUNDED_PATIENCE_NS (5 * TN_SECOND)
#define UNFOUNDED_APART_NS (60 * TN_SECOND)

#define LISTED_NS (20 * TN_MILLISECOND)

/* ---- Showing --------------------------------------------------------------------------------- */

static bool has_left(const struct tn_node *node, uint32_t id)
{
    const struct tn_group *group = node->groups != NULL ? node->groups->by_id[id] : NULL;
    const struct tn__replica_group *here =
        group != NULL && group->here ? tn__replica_here(node->replica, group->key) : NULL;
    return here != NULL && here->part == TN_GROUP_DELETED;
}

/* G13: the program of a group that the library reopens has nothing to do. */
static bool shows_has_left(const struct tn_node *node, uint32_t id)
{
    return has_left(node, id) && node->groups->by_id[id]->handle->lasting == NULL;
}

/* `cluster` and `seen` take long to gather, so a caller may use them for many groups. */
static struct tn__obstacle fill_from(struct tn_node *node, const struct tn_members *cluster,
                                     const struct tn__seen *seen,
                                     const struct tn__placement *placement,
                                     struct tn_group_members *members)
{
    const struct tn__roster *roster = &node->config.roster;
    const struct tn__obstacle obstacle = tn__replica_group_obstacle(node->replica, seen, placement);
    *members = (struct tn_group_members){
        .group = placement->key & TN_GROUP_ID_MAX,
        .version = roster->version,
        .is_placed = placement->version != 0,
        .is_settled = obstacle.kind == TN_OBSTACLE_NONE,
        .has_left = shows_has_left(node, placement->key & TN_GROUP_ID_MAX)};
    tn_node_id leader = tn__replica_find_leader(node->replica, placement->key);
    for (uint32_t i = 0; i < cluster->count; i++) {
        uint32_t place = (uint32_t)tn__roster_find(roster, cluster->list[i].id);
        if ((placement->members >> place & 1U) == 0) {
            continue;
        }
        members->witnesses |= (cluster->witnesses >> i & 1U) << members->count;
        struct tn_member *member = &members->list[members->count++];
        *member = cluster->list[i];
        member->leaving = placement->leaving >> place & 1U;
        member->role = (placement->voters >> place & 1U) != 0 ? TN_ROLE_VOTER
                       : member->role == TN_ROLE_FOLLOWER     ? TN_ROLE_FOLLOWER
                                                              : TN_ROLE_LEARNER;
        members->is_member |= place == node->config.self;
        members->leader = member->id == leader ? leader : members->leader;
    }
    return obstacle;
}

/* Return the cluster's members, cached for LISTED_NS or until the roster or a connection changes.
 * Computing MAY STOP visits all groups, and a program may query each group in turn. The health
 * reports that the list is based on are older than the cache anyway. */
static const struct tn_members *list_cluster(struct tn_node *node, const struct tn__seen *seen)
{
    if (tn__clock_now() >= node->members.listed_until ||
        node->members.listed.version != seen->roster->version ||
        node->members.listed_connected != seen->view.connected || node->greeting.removed) {
        tn__node_last_members(node, &node->members.listed);
        node->members.listed_connected = seen->view.connected;
        node->members.listed_until = tn__clock_now() + LISTED_NS;
    }
    return &node->members.listed;
}

static void fill(struct tn_node *node, const struct tn__placement *placement,
                 struct tn_group_members *members)
{
    struct tn__seen seen;
    tn__replica_see_part(node->replica, TN_SEE_NO_GROUP, &seen);
    (void)fill_from(node, list_cluster(node, &seen), &seen, placement, members);
    tn__replica_free_seen(node->replica, &seen);
}

bool tn__node_knows_groups(const struct tn_node *node)
{
    return tn__replica_next_group(node->replica, 0) != TN_NO_GROUP;
}

static const char *trouble_of(const struct tn__soundness *soundness, tn_member_set member)
{
    return (soundness->absent & member) != 0          ? NULL
           : (soundness->deleted & member) != 0       ? "deleted"
           : (soundness->only_isolated & member) != 0 ? "isolated"
           : (soundness->faulty & member) != 0        ? "faulty"
           : (soundness->damaged & member) != 0       ? "damaged"
           : (soundness->behind & member) != 0        ? "behind"
           : (soundness->closed & member) != 0        ? "closed"
                                                      : NULL;
}

static void fill_troubles(const struct tn_node *node, const struct tn__seen *seen,
                          const struct tn__placement *placement, struct tn__listed_group *listed)
{
    const struct tn__seen_group group = tn__replica_see_group(node->replica, seen, placement);
    for (uint32_t i = 0; i < listed->members.count; i++) {
        uint32_t place = (uint32_t)tn__roster_find(seen->roster, listed->members.list[i].id);
        bool has_halted = (group.halted >> place & 1U) != 0;
        listed->troubles[i] = has_halted ? "halted" : trouble_of(&group.soundness, 1U << place);
    }
}

uint32_t tn__node_list_groups(struct tn_node *node, uint32_t first, uint32_t limit,
                              tn__on_listed_group *on_group, void *context)
{
    struct tn_members cluster;
    struct tn__seen seen;
    tn__node_last_members(node, &cluster);
    tn__replica_see(node->replica, &seen);
    uint32_t id = tn__replica_next_group(node->replica, first);
    for (; id != TN_NO_GROUP && limit > 0; id = tn__replica_next_group(node->replica, id + 1)) {
        struct tn__placement placement;
        struct tn__listed_group listed;
        if (tn__replica_placement(node->replica, id, &placement) == TN_OK) {
            listed.obstacle = fill_from(node, &cluster, &seen, &placement, &listed.members);
            listed.summary = tn__replica_group_summary(node->replica, &seen, &placement);
            fill_troubles(node, &seen, &placement, &listed);
            on_group(context, &listed);
            limit--;
        }
    }
    tn__replica_free_seen(node->replica, &seen);
    return id;
}

int tn__node_group_members_fill(struct tn_node *node, uint32_t id, struct tn_group_members *members)
{
    struct tn__placement placement;
    if (node->config.roster.version == 0) {
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    tn__replica_want_cluster_log(node->replica);
    int error = tn__replica_placement(node->replica, id, &placement);
    if (error == TN_OK) {
        fill(node, &placement, members);
    }
    return error == TN_ERROR_NOT_FOUND && !tn__replica_has_read_cluster_log(node->replica)
               ? TN_ERROR_BUSY
               : error;
}

/* ---- Refusals -------------------------------------------------------------------------------- */

/* Report the first of the comma-separated `names` that is not a member, or that is leaving the
 * cluster (unless `may_leave`). False: all names are valid. */
static bool add_unknown(const struct tn__roster *roster, const char *names, bool may_leave,
                        struct tn__text *why)
{
    while (names != NULL && names[0] != '\0') {
        char name[TN_MEMBER_NAME_BYTES_MAX + 1] = "";
        size_t length = strcspn(names, ",");
        memcpy(name, names, length < sizeof(name) ? length : sizeof(name) - 1);
        int32_t place = tn__roster_find_name(roster, name);
        if (place < 0 || (!may_leave && (roster->leaving >> place & 1U) != 0)) {
            tn__text_add(why, "\"%s\" %s: see tenure members", name,
                         place < 0 ? "is no member of the cluster" : "leaves the cluster");
            return true;
        }
        names += length + (names[length] == ',');
    }
    return false;
}

static const char *group_refusal(enum tn__order_kind kind, int error)
{
    switch (error) {
    case TN_ERROR_NOT_FOUND:
        return "it is not founded, or it is dissolved: see tenure groups";
    case TN_ERROR_INVALID:
        return "give the names of members with commas between them, as in a,b,c. None can be both "
               "added and removed";
    case TN_ERROR_LAST_VOTER:
        return "each majority of it needs a full member that votes in the cluster: choose more of "
               "these, or fewer witnesses";
    case TN_ERROR_CONFLICT:
        return kind == TN_ORDER_FOUND_GROUP
                   ? "it exists already, with other members. Add and remove members instead"
                   : "this change was cancelled, or a later one has undone it";
    case TN_ERROR_NO_QUORUM:
        return "this member can't reach a majority of the voters: see tenure status";
    case TN_ERROR_WRONG_CONFIGURATION:
        return "the members of this cluster are fixed, as it has members without data directories";
    case TN_ERROR_FULL:
        return "it was founded too often: take another id";
    case TN_ERROR_TIMEOUT:
        return kind == TN_ORDER_CANCEL_GROUP
                   ? "that is not decided yet, and may still happen: see tenure groups"
                   : "the change is not complete yet. Repeat the request to wait for it";
    default:
        return tn_strerror(error);
    }
}

/* Why a state machine has failed to save the first state of a recovery; "" if none has. */
static const char *find_failed_save(const struct tn_node *node,
                                    const struct tn__members_order *order, int error)
{
    const struct tn__replica_group *group = order->hindrance == TN_HINDRANCE_STORING
                                                ? tn__replica_here(node->replica, order->key)
                                                : nullptr;
    if (group == nullptr || group->executor == nullptr) {
        return "";
    }
    const struct tn__executor_first_state *first = &group->executor->first;
    bool is_cause = atomic_load(&first->job) == TN_TRANSFER_FREE && first->error == error;
    return is_cause ? first->failure : "";
}

void tn__node_group_refusal(const struct tn_node *node, const struct tn__members_order *order,
                            int error, struct tn__text *why)
{
    const struct tn__roster *roster = &node->config.roster;
    tn__text_add(why, "group %u: ", order->group);
    const char *failure = find_failed_save(node, order, error);
    if (failure[0] != '\0') {
        tn__text_add(why, "%s", failure);
    } else if (order->hindrance == TN_HINDRANCE_AWAITED ||
               (order->hindrance != TN_HINDRANCE_NONE &&
                (error == TN_ERROR_CONFLICT || error == TN_ERROR_TIMEOUT))) {
        tn__node_add_hindrance(node, order, why);
    } else if (error != TN_ERROR_NOT_FOUND || (!add_unknown(roster, order->added, false, why) &&
                                               !add_unknown(roster, order->removed, true, why))) {
        tn__text_add(why, "%s", group_refusal(order->kind, error));
    }
}

void tn__node_group_failure(const struct tn_node *node, const struct tn__member_change *change,
                            struct tn__text *why)
{
    const struct tn__members_order *order = &change->order;
    if (tn__node_explain_full_disk(node, change->error, why)) {
        return;
    }
    if (order->obstacle.kind == TN_OBSTACLE_NONE || change->error == TN_ERROR_REMOVED ||
        change->error == TN_ERROR_CLOSED) {
        tn__node_group_refusal(node, order, change->error, why);
        return;
    }
    tn__text_add(why, "group %u: %s", order->group,
                 change->error == TN_ERROR_TIMEOUT ? "the change is not complete yet: " : "");
    tn__node_add_order_obstacle(node, order, why);
}

void tn__node_group_unfounded(void *context, uint32_t key, int error)
{
    struct tn_node *node = context;
    struct tn_group *group = tn__groups_find(node->groups, key);
    bool is_first = group->unfounded_at == 0;
    if (!is_first && node->now < group->unfounded_at) {
        return;
    }
    group->unfounded_at = node->now + (is_first ? UNFOUNDED_PATIENCE_NS : UNFOUNDED_APART_NS);
    if (!is_first) {
        const struct tn__members_order order = {
            .kind = TN_ORDER_FOUND_GROUP, .group = group->id, .added = group->founders};
        char bytes[TN_WHY_BYTES_MAX + 1];
        struct tn__text why;
        tn__text_init(&why, bytes, sizeof(bytes));
        tn__node_group_refusal(node, &order, error, &why);
        tn__node_log(node, TN_LEVEL_WARNING, "%s. The group waits to be founded on %s", bytes,
                     group->founders);
    }
}

/* ---- Reporting changes ----------------------------------------------------------------------- */

enum {
    IS_KNOWN = 1,
    IS_PLACED = 2,
    IS_SETTLED = 4,
    IS_MEMBER = 8,
    HAS_LEFT = 16,
    IS_FORMER = 32,
    IS_DELETED = 64,
};

static struct tn__group_members_report report_of(const struct tn_group *group,
                                                 const struct tn__seen *seen,
                                                 const struct tn__placement *placement)
{
    const struct tn_node *node = group->node;
    struct tn__group_members_report report = {.voters = placement->voters,
                                              .leaving = placement->leaving};
    for (uint32_t i = 0; i < seen->roster->count; i++) {
        report.ids[i] = (placement->members >> i & 1U) != 0 ? seen->roster->ids[i] : 0;
    }
    const struct tn__obstacle obstacle = tn__replica_group_obstacle(node->replica, seen, placement);
    bool is_member = (placement->members & seen->own) != 0;
    report.flags = IS_KNOWN | (placement->version != 0) * IS_PLACED |
                   (obstacle.kind == TN_OBSTACLE_NONE) * IS_SETTLED | is_member * IS_MEMBER |
                   has_left(node, group->id) * HAS_LEFT |
                   (is_member && placement->key > group->key) * IS_FORMER |
                   (placement->members != 0 && placement->key < group->key) * IS_DELETED;
    return report;
}

static bool is_same_report(const struct tn__group_members_report *a,
                           const struct tn__group_members_report *b)
{
    return memcmp(a->ids, b->ids, sizeof(a->ids)) == 0 && a->voters == b->voters &&
           a->leaving == b->leaving && a->flags == b->flags;
}

static void log_own_part(const struct tn_group *group, const struct tn__placement *placement,
                         uint32_t before, uint32_t now)
{
    struct tn_node *node = group->node;
    uint32_t changed = before ^ now;
    if ((changed & (IS_MEMBER | HAS_LEFT | IS_FORMER | IS_DELETED)) == 0 ||
        (now & IS_PLACED) == 0) {
        return;
    }
    if (placement->awaits_refounding != 0 || tn__replica_is_ended(node->replica, group->key)) {
        tn__node_log_event(
            node, TN_NODE_EVENT_MEMBER, TN_LEVEL_INFO, "group %u: %s", group->id,
            (now & HAS_LEFT) == 0 ? "it has ended, for a recovery or a restore"
            : group->handle != group
                ? "it begins anew from one state"
                : "it begins anew from one state. The program must close it, discard "
                  "its state, and open it again");
    } else if ((changed & now & IS_DELETED) != 0) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "group %u was deleted at this member, and others still have it. This member "
                     "takes no part until the group is deleted there too, or dissolved",
                     group->id);
    } else if ((now & HAS_LEFT) != 0 && group->handle != group) {
        return; /* the reopening is logged */
    } else if ((now & IS_FORMER) != 0) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "group %u was founded anew, and this member still has the former one. Close "
                     "it, delete it at this member, and open it again",
                     group->id);
    } else if ((now & HAS_LEFT) != 0 && (now & IS_MEMBER) != 0) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "group %u has this member again, but it has left since the group was opened. "
                     "Restart this member, or have its program open the group anew",
                     group->id);
    } else if ((changed & now & HAS_LEFT) != 0) {
        tn__node_log(node, TN_LEVEL_INFO, "group %u: this member has deleted its log", group->id);
    } else if ((before & IS_KNOWN) != 0) {
        tn__node_log_event(node, TN_NODE_EVENT_MEMBER, TN_LEVEL_INFO, "group %u: %s", group->id,
                           placement->members == 0  ? "it is dissolved"
                           : (now & IS_MEMBER) != 0 ? "this member has joined it"
                                                    : "this member has left it");
    }
}

static void report_members(struct tn_group *group, const struct tn__seen *seen)
{
    struct tn__placement placement;
    struct tn_group_members members;
    if (group == NULL || !group->here || group->id >= TN_STORE_GROUP ||
        tn__replica_placement(group->node->replica, group->id, &placement) != TN_OK ||
        (placement.version == 0 && group->on_members == NULL)) {
        return;
    }
    const struct tn__group_members_report report = report_of(group, seen, &placement);
    if (is_same_report(&report, &group->reported)) {
        return;
    }
    log_own_part(group, &placement, group->reported.flags, report.flags);
    group->reported = report;
    if (group->on_members == NULL) {
        return;
    }
    (void)fill_from(group->node, list_cluster(group->node, seen), seen, &placement, &members);
    const struct tn__callback callback = tn__group_callback_begin(group, TN_CALLBACK_MEMBERS);
    group->on_members(group->handle, &members, group->data);
    tn__callback_end(callback);
}

void tn_group_members_post(struct tn_group *, const struct tn_group_members *, void *semaphore)
{
    (void)sem_post(semaphore); /* it fails only at the highest count, which wakes the waiter too */
}

void tn__node_group_placed(void *context, uint32_t key)
{
    struct tn_node *node = context;
    uint32_t id = key & TN_GROUP_ID_MAX;
    node->members.placed_ids[id / 64] |= 1ULL << id % 64;
    node->members.has_placements = true;
}

void tn__node_group_members_tick(struct tn_node *node)
{
    if (node->groups == NULL || node->groups->stopped) {
        return;
    }
    for (const struct tn_group *group = node->groups->first; group != NULL; group = group->next) {
        if (group->on_members != NULL || group->handle != group) {
            tn__node_group_placed(node, group->key);
        }
    }
}

void tn__node_group_members_turn_end(struct tn_node *node)
{
    struct tn__seen seen;
    if (!node->members.has_placements || node->groups == NULL || node->groups->stopped) {
        return;
    }
    node->members.has_placements = false;
    tn__replica_see_part(node->replica, TN_SEE_NO_GROUP, &seen);
    for (uint32_t first = 0; first <= TN_GROUP_ID_MAX; first += 64) {
        uint64_t bits = node->members.placed_ids[first / 64];
        node->members.placed_ids[first / 64] = 0;
        for (; bits != 0; bits &= bits - 1) {
            struct tn_group *group = node->groups->by_id[first + (uint32_t)__builtin_ctzll(bits)];
            report_members(group, &seen);
            if (group != NULL && group->here) {
                tn__handle_poll(group);
            }
        }
    }
    tn__replica_free_seen(node->replica, &seen);
}
