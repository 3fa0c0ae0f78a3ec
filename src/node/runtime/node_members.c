/* The members of the cluster, as the runtime keeps them: names and addresses for people and
 * connections. Who is a member is decided by the replica (node/replica/members/replica_members.c).
 *
 *   start:   node file --> roster --> replica, greeting, peers
 *   change:  replica --> world_members() --> greeting and node file at once
 *                                        --> connections and the program when the turn ends
 *
 * The loop writes all of it. Other threads read names and ids under `members.mutex`.
 *
 * The cluster log is opened when it is wanted for the first time (group/node_opener.h). */
#define _GNU_SOURCE
#include "common/node_base/sizes.h"
#include "node/runtime/group/node_groups.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/random.h"
#include "node/runtime/node_addresses.h"
#include "node/replica/members/replica_copies.h"

static bool open_log(void *context);

/* ---- Names and addresses --------------------------------------------------------------------- */

/* Take the members over, with their stored addresses. This node's own address is that of its
 * options, which the roster follows, unless an operator has set the stored one. */
static void take_roster(struct tn__node_config *config, const struct tn__roster *roster)
{
    struct tn__peers_member members[TN_MEMBERS_MAX];
    memset(members, 0, sizeof(members));
    for (uint32_t i = 0; i < roster->count; i++) {
        struct tn__peers_member *member = &members[i];
        bool is_pinned = (roster->pinned >> i & 1U) != 0;
        bool is_named = i == config->self && config->peer_address[0] != '\0' && !is_pinned;
        const char *address = is_named ? config->peer_address : roster->addresses[i];
        memcpy(member->name, roster->names[i], sizeof(member->name));
        if (!tn__roster_is_replaced(roster, i)) {
            (void)tn__peers_member_set(member, address, NULL, 0); /* else it has no address */
        }
    }
    memcpy(config->members, members, sizeof(members));
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        tn_node_id id = i < roster->count ? roster->ids[i] : 0;
        if (config->ids[i] != id) { /* the own one never changes, and is read without the mutex */
            config->ids[i] = id;
        }
    }
    config->members_count = roster->count;
    config->roster = *roster;
}

void tn__node_members_begin(struct tn_node *node)
{
    struct tn__node_config *config = &node->config;
    pthread_mutex_init(&node->members.mutex, NULL); /* does not fail on Linux */
    node->members.opening = (struct tn__opener_job){.run = open_log, .context = node};
    if (!node->file_writer.open) {
        return; /* a fixed list */
    }
    const struct tn__node_record *record = &node->file_writer.node_file.record;
    const struct tn__roster *roster = &record->members;
    int32_t self = tn__roster_find(roster, (tn_node_id)record->node);
    tn_assert(self >= 0);
    config->self = (uint32_t)self;
    take_roster(config, roster);
    if (config->listen_peer[0] == '\0' && config->members_count > 1) {
        snprintf(config->listen_peer, sizeof(config->listen_peer), "%s",
                 config->members[config->self].addresses);
    }
    tn__members_begin_leases(roster, config->self, &config->lease);
}

int32_t tn__node_member_find(struct tn_node *node, const char *name, tn_node_id *id)
{
    pthread_mutex_lock(&node->members.mutex);
    int32_t place = tn__roster_find_name(&node->config.roster, name);
    *id = place >= 0 ? node->config.roster.ids[place] : 0;
    pthread_mutex_unlock(&node->members.mutex);
    return place;
}

void tn__node_member_name(struct tn_node *node, tn_node_id id,
                          char name[TN_MEMBER_NAME_BYTES_MAX + 1])
{
    pthread_mutex_lock(&node->members.mutex);
    int32_t place = tn__roster_find(&node->config.roster, id);
    snprintf(name, TN_MEMBER_NAME_BYTES_MAX + 1, "%s",
             place >= 0 ? node->config.roster.names[place] : "");
    pthread_mutex_unlock(&node->members.mutex);
}

void tn__node_members_copy(struct tn_node *node, struct tn__roster *roster)
{
    pthread_mutex_lock(&node->members.mutex);
    *roster = node->config.roster;
    pthread_mutex_unlock(&node->members.mutex);
}

bool tn__node_is_alone(struct tn_node *node)
{
    struct tn__roster roster;
    tn__node_members_copy(node, &roster);
    return __builtin_popcount(tn__roster_members(&roster)) == 1;
}

/* ---- Changes --------------------------------------------------------------------------------- */

/* What people want to know. */
static void log_change(struct tn_node *node, const struct tn__roster *former,
                       const struct tn__roster *roster)
{
    uint32_t self = node->config.self;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        tn_node_id before = i < former->count ? former->ids[i] : 0;
        tn_node_id now = i < roster->count ? roster->ids[i] : 0;
        if (before != now && before != 0) {
            tn__node_log_event(node, TN_NODE_EVENT_MEMBER, TN_LEVEL_INFO,
                               "member %s (id %u) has left the cluster", former->names[i],
                               (unsigned)before);
        }
        if (before != now && now != 0) {
            tn__node_log_event(node, TN_NODE_EVENT_MEMBER, TN_LEVEL_INFO,
                               "member %s (id %u) has joined the cluster%s", roster->names[i],
                               (unsigned)now,
                               tn__roster_is_witness(roster, i) ? " as a witness" : "");
        }
        tn_member_set changed = (former->voters ^ roster->voters) & 1U << i;
        if (changed != 0 && i == self && (roster->voters & changed) != 0) {
            tn__node_log(node, TN_LEVEL_INFO, "promoted to voter");
            tn__node_event(node, TN_NODE_EVENT_MEMBER, TN_LEVEL_INFO, "member %s votes",
                           roster->names[i]);
        } else if (changed != 0 && before == now) {
            tn__node_log_event(node, TN_NODE_EVENT_MEMBER, TN_LEVEL_INFO, "member %s %s",
                               roster->names[i],
                               (roster->voters & changed) != 0 ? "votes" : "no longer votes");
        }
    }
}

void tn__node_members_change(void *context, const struct tn__roster *roster)
{
    struct tn_node *node = context;
    const struct tn__roster former = node->config.roster;
    if (node->front.context != NULL) {
        node->front.on_roster(node->front.context, &former, roster);
    }
    tn__greeting_learn(&node->greeting, roster);
    if (node->greeting.removed) {
        log_change(node, &former, roster);
        tn__node_members_end(node);
        return;
    }
    tn__node_reporter_follow(node, roster);
    node->members.has_news = true;
    pthread_mutex_lock(&node->members.mutex);
    take_roster(&node->config, roster);
    pthread_mutex_unlock(&node->members.mutex);
    log_change(node, &former, roster); /* a query during on_log() sees the new members */
    uint32_t self = node->config.self;
    if (strcmp(former.addresses[self], roster->addresses[self]) != 0) {
        tn__node_address_report(node, self);
    }
    tn__node_file_writer_note(node);
}

void tn__node_members_end(struct tn_node *node)
{
    if (node->greeting.removed) {
        tn__replica_end_changes(node->replica, TN_ERROR_REMOVED);
    }
    tn__node_file_writer_note(node);
    tn__node_turn_begin(node); /* the connections end with it */
    node->members.has_news = true;
}

void tn__node_members_turn_end(struct tn_node *node)
{
    (void)tn__replica_report_changes(node->replica);
    tn__node_group_members_turn_end(node);
    if (!node->members.has_news) {
        return;
    }
    node->members.has_news = false;
    const struct tn__roster *roster = &node->config.roster;
    tn__peers_learn(node->peers, roster, node->config.members);
    if (node->greeting.removed || node->greeting.out_of_date) {
        tn__node_greeting_silence(node);
    } else if (node->front.context != NULL &&
               tn__roster_part(roster, node->config.self) < TN_PART_PROMOTED) {
        node->front.on_vote_lost(node->front.context);
    }
    if (node->config.on_members != NULL) {
        struct tn_members shown;
        tn__node_members_fill(node, &shown);
        const struct tn__callback callback = tn__callback_begin(node, TN_CALLBACK_MEMBERS);
        node->config.on_members(node, &shown, node->config.data);
        tn__callback_end(callback);
    }
}

/* ---- For programs ---------------------------------------------------------------------------- */

void tn__node_last_members(const struct tn_node *node, struct tn_members *members)
{
    const struct tn__node_config *config = &node->config;
    const struct tn__roster *roster = &config->roster;
    const struct tn__members_view view = tn__replica_view(node->replica);
    tn_member_set may_stop = tn__replica_may_stop(node->replica);
    memset(members, 0, sizeof(*members));
    memcpy(members->cluster_id, roster->cluster_id, sizeof(members->cluster_id));
    members->version = roster->version;
    members->copies =
        (uint32_t)__builtin_popcount(tn__replica_fewest_copies(node->replica).holders);
    uint32_t closed = tn__replica_closed_group(node->replica);
    bool is_known = closed != TN_NO_GROUP && closed != TN_CLUSTER_GROUP; /* the node opens that */
    members->closed_group = is_known ? (int32_t)(closed & TN_GROUP_ID_MAX) : -1;
    for (uint32_t i = 0; i < config->members_count; i++) {
        tn_member_set bit = 1U << i;
        if (config->ids[i] == 0 || (i == config->self && node->greeting.removed)) {
            continue;
        }
        members->witnesses |= (roster->witnesses & bit) != 0 ? 1U << members->count : 0;
        struct tn_member *member = &members->list[members->count++];
        member->id = config->ids[i];
        enum tn__member_part part = tn__roster_part(roster, i);
        member->role = part == TN_PART_VOTER      ? TN_ROLE_VOTER
                       : part == TN_PART_FOLLOWER ? TN_ROLE_FOLLOWER
                                                  : TN_ROLE_LEARNER;
        member->connected = (view.connected & bit) != 0;
        member->may_stop = (may_stop & bit) != 0 && !node->greeting.removed;
        member->leaving = (roster->leaving & bit) != 0;
        snprintf(member->name, sizeof(member->name), "%s", config->members[i].name);
        snprintf(member->address, sizeof(member->address), "%s", config->members[i].address_text);
    }
}

void tn__node_members_fill(const struct tn_node *node, struct tn_members *members)
{
    tn__node_last_members(node, members);
    if (node->greeting.removed) {
        members->count = members->witnesses = 0;
        memset(members->list, 0, sizeof(members->list));
    }
}

static int members_on_loop(struct tn_node *node, void *argument)
{
    tn__node_members_fill(node, argument);
    return 0;
}

int tn__own_node_members(struct tn_node *node, struct tn_members *members)
{
    return tn__node_query(node, members_on_loop, members);
}

void tn__node_begin_change(struct tn_node *node, struct tn__member_change *change)
{
    tn__replica_begin_change(node->replica, change, tn__node_enter(node),
                             tn__random_next(&node->random));
    tn__node_leave(node);
}

void tn__node_cancel_change(struct tn_node *node, struct tn__member_change *change)
{
    tn__replica_cancel_change(node->replica, change);
}

void tn__node_members_publish(struct tn_node *node)
{
    tn__replica_publish(node->replica, node->config.client_urls, tn__node_enter(node),
                        tn__random_next(&node->random));
    tn__node_leave(node);
}

enum tn__calling tn__node_members_calling(void *context)
{
    const struct tn_node *node = context;
    return node->front.context != NULL ? node->front.calling(node->front.context) : TN_CALLING_OWN;
}

/* ---- The cluster log ------------------------------------------------------------------------- */

static bool open_log(void *context)
{
    struct tn_node *node = context;
    const struct tn_state_machine machine = tn__replica_cluster_machine(node->replica);
    const struct tn_group_options options = {.id = TN_CLUSTER_GROUP,
                                             .mode = TN_LOG_MODE_FREE,
                                             .window_slots = 8,
                                             .accept_loss = tn__node_is_alone(node) ? 1 : 0,
                                             .machines = &machine,
                                             .machines_count = 1};
    char why[TN_WHY_BYTES_MAX + 1];
    int error = tn__node_group_open(node, &options, NULL, &node->members.log, why, sizeof(why));
    if (error != 0 && error != TN_ERROR_CLOSED) {
        tn__node_log(node, TN_LEVEL_ERROR,
                     "the membership log can't be opened: %s. No member can be added or removed "
                     "until it is open",
                     why);
    }
    return error == TN_OK;
}

void tn__node_members_want_log(void *context)
{
    struct tn_node *node = context;
    tn__node_opener_add(node, &node->members.opening);
}
