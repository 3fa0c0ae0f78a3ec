/* A node with an empty data directory asks the members of a cluster to admit it.
 *
 *   this node                                      a member
 *   HELLO: newcomer, name, address, disk id  -->   the cluster decides, by its log
 *                                            <--   REFUSAL: not yet, or never: the reason
 *   HELLO once more ...                      -->
 *                                            <--   HELLO: the members, one with this disk id
 *
 * If there is a list of members and all of them are empty, the first of them founds the cluster
 * (replica/census.h). So a node with a list also listens, and answers the first one:
 *
 *                                            <--   HELLO: a newcomer, too
 *
 * A restored directory that has never served takes part as an empty one does, if there is a list.
 * Its founder answers with the HELLO of the member that it will be, until the others have opened.
 *
 * A node without a list listens, too. A restored member may have it in its list. And without a key
 * and TLS, a member admits a node of another machine only if that node answers at its address. The
 * node believes only the answers on connections that it has dialled, because any program can
 * connect to it.
 *
 * All of it happens before the node opens, in the lobby (node_lobby.h). The opening has to wait,
 * because a node without an id can answer no call. A node whose directory has an id, or that has no
 * directory, opens at once. If no member has admitted the node in JOIN_MS, the opening fails, and
 * the program may try again. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "node/node_lobby.h"
#include "os/entropy.h"
#include "replica/census.h"

#define JOIN_MS 5000U

/* A node without the address of a member waits for `tenure init`. */
#define ALONE_MS 1000U

struct joining {
    struct tn__lobby lobby;
    struct tn__hello hello;
    struct tn__peers_member members[TN_MEMBERS_MAX];
    bool by_list;                           /* the members that are asked are those of a list */
    struct tn__census census;               /* of that list, or of this node alone */
    uint32_t round;                         /* of the census, when the asking began */
    const struct tn__node_record *restored; /* the node file; NULL: the directory is empty */
    struct tn__hello offer;                 /* of a restored founder, in round 3 */
    struct tn__roster *admitted;            /* count 0: not yet */
    tn_node_id node;
    uint32_t level; /* the feature level of the cluster that has admitted it */
    char *offered;  /* as in tn__node_apply() */
};

/* ---- Events of the peers --------------------------------------------------------------------- */

/* Does the other node have a list with other names than this one's? */
static bool has_other_list(const struct joining *joining, const struct tn__hello *theirs)
{
    const struct tn__listed *ours = &joining->hello.listed;
    uint32_t common = 0;
    for (uint32_t i = 0; i < ours->count; i++) {
        for (uint32_t j = 0; j < theirs->listed.count; j++) {
            common += ours->names[i] == theirs->listed.names[j] ? 1 : 0;
        }
    }
    return joining->by_list && theirs->listed.count > 1 &&
           (common != ours->count || common != theirs->listed.count);
}

static void refuse_list(const struct joining *joining, const struct tn__hello *theirs,
                        struct tn__hello_answer *answer)
{
    answer->error = TN_ERROR_WRONG_CONFIGURATION;
    snprintf(answer->why, sizeof(answer->why),
             "%s and %s have different lists of members: start all with the same --peers",
             theirs->name, joining->hello.name);
}

/* Another node of the list asks, and has no cluster either. The one that founds it must hear that
 * this directory is empty. */
static void answer_newcomer(struct joining *joining, const struct tn__hello_arrival *arrival,
                            struct tn__hello_answer *answer)
{
    const struct tn__hello *theirs = arrival->hello;
    struct tn__census *census = &joining->census;
    int32_t place = tn__roster_find_name(&census->roster, theirs->name);
    struct tn__text why;
    tn__text_init(&why, answer->why, sizeof(answer->why));
    if (arrival->objection != NULL) {
        tn__text_add(&why, "%s", arrival->objection);
        answer->error = TN_ERROR_WRONG_MEMBER;
    } else if (has_other_list(joining, theirs)) {
        refuse_list(joining, theirs, answer);
    } else if (census->round > 2 && place >= 0 &&
               memcmp(census->roster.disk_ids[place], theirs->disk_id, TN_DISK_ID_BYTES) == 0) {
        answer->is_admitted = true;
        answer->offer = &joining->offer;
    } else {
        answer->error = tn__census_answer(census, theirs->name, &theirs->restored, &why);
        answer->is_admitted = answer->is_alone = answer->error == TN_OK;
    }
}

/* The node that was asked has no cluster either. */
static void hear_newcomer(struct joining *joining, const struct tn__hello_arrival *arrival,
                          struct tn__hello_answer *answer)
{
    struct tn__census *census = &joining->census;
    const struct tn__hello *theirs = arrival->hello;
    int32_t place = tn__roster_find_name(&census->roster, theirs->name);
    /* A node without a list answers only a restored one, and agrees with its list. */
    const struct tn__roster *list =
        theirs->listed.count > 0 ? &theirs->members : &joining->lobby.node->config.roster;
    bool is_expected = strcmp(theirs->name, joining->members[arrival->dialled].name) == 0;
    if (place < 0 || (uint32_t)place == census->self || !(is_expected || arrival->is_proved)) {
        answer->error = TN_ERROR_WRONG_MEMBER;
        snprintf(answer->why, sizeof(answer->why),
                 "%s answers at this address: check the addresses and names of the peers",
                 theirs->name);
    } else if (theirs->version_max < joining->hello.version_min) {
        answer->error = TN_ERROR_VERSION;
        snprintf(answer->why, sizeof(answer->why),
                 "%s runs tenure %s, which is too old for the restored cluster: upgrade it",
                 theirs->name, tn__hello_program(theirs).release);
    } else if (tn__census_hear(census, (uint32_t)place, list, theirs->disk_id,
                               tn__hello_program(theirs).known)) {
        tn__census_hear_restored(census, &theirs->restored);
        tn_maybe(tn__census_go_on(census));
    } else {
        refuse_list(joining, theirs, answer);
    }
}

/* A member shows who the members are: is this node one of them? */
static void on_hello(void *owner, const struct tn__hello_arrival *arrival,
                     struct tn__hello_answer *answer)
{
    struct joining *joining = owner;
    const struct tn__roster *members = &arrival->hello->members;
    *answer = (struct tn__hello_answer){.error = TN_ERROR_BUSY, .member = TN_HELLO_NO_MEMBER};
    snprintf(answer->why, sizeof(answer->why), "it joins the cluster just now");
    if (joining->admitted->count > 0 || joining->census.round != joining->round) {
        return; /* what comes now belongs to the next round, or to none */
    }
    bool is_believed = arrival->is_proved || arrival->dialled != TN_HELLO_NO_MEMBER;
    uint32_t level = tn__hello_program(arrival->hello).level;
    for (uint32_t i = 0; i < members->count && is_believed && level <= TN_FEATURE_LEVEL; i++) {
        if (members->ids[i] != 0 &&
            memcmp(members->disk_ids[i], joining->hello.disk_id, sizeof(members->disk_ids[i])) ==
                0 &&
            tn__census_may_open(&joining->census, arrival->hello->name, members, i)) {
            *joining->admitted = *members;
            joining->node = members->ids[i];
            joining->level = level;
            uv_stop(&joining->lobby.loop);
        }
    }
    bool is_newcomer = arrival->hello->node == TN_HELLO_NEWCOMER &&
                       (joining->by_list || tn__is_restored(&arrival->hello->restored));
    if (is_newcomer && arrival->dialled == TN_HELLO_NO_MEMBER) {
        answer_newcomer(joining, arrival, answer);
    } else if (is_newcomer && joining->by_list && joining->census.round <= 2) {
        hear_newcomer(joining, arrival, answer);
    }
    if (joining->census.round != joining->round) {
        uv_stop(&joining->lobby.loop);
    }
}

/* ---- Asking ---------------------------------------------------------------------------------- */

/* `name`: NULL: it is not known. No member can have the name that stands for it. */
static void add_target(struct joining *joining, const char *name, const char *address)
{
    struct tn__roster *roster = &joining->hello.members;
    uint32_t place = roster->count;
    if (place + 1 < TN_MEMBERS_MAX) { /* the last place is this node's */
        struct tn__peers_member *member = &joining->members[place];
        int error = tn__address_parse(&member->address, address, NULL, 0);
        tn_assert(error == 0); /* it was checked with the options */
        snprintf(member->address_text, sizeof(member->address_text), "%s", address);
        snprintf(member->name, sizeof(member->name), "?%u", place + 1);
        if (name != NULL) {
            snprintf(member->name, sizeof(member->name), "%s", name);
        }
        memcpy(roster->names[place], member->name, sizeof(member->name));
        roster->ids[place] = (tn_node_id)(place + 1);
        roster->count++;
    }
}

/* Whom to ask, and what this node states about itself. */
static void fill_hello(struct joining *joining, const struct tn_node *node)
{
    const struct tn__node_config *config = &node->config;
    struct tn__hello *hello = &joining->hello;
    tn__node_greeting_hello(node, hello);
    hello->members = (struct tn__roster){0};
    for (uint32_t i = 0; i < config->join_count; i++) {
        add_target(joining, NULL, config->join[i]);
    }
    for (uint32_t i = 0; i < config->listed_count; i++) {
        if (strcmp(config->listed[i].name, config->name) != 0) {
            add_target(joining, config->listed[i].name, config->listed[i].address_text);
        }
    }
    uint32_t self = hello->members.count++;
    hello->node = TN_HELLO_NEWCOMER;
    hello->members.ids[self] = TN_HELLO_NEWCOMER;
    hello->members.followers = config->follows ? 1U << self : 0;
    snprintf(hello->members.names[self], sizeof(hello->members.names[self]), "%s", config->name);
    snprintf(hello->members.addresses[self], sizeof(hello->members.addresses[self]), "%s",
             config->peer_address);
    tn__roster_set_url(&hello->members, self, config->client_url);
    joining->members[self] = config->members[config->self];
    struct tn__peers_member *own = &joining->members[self];
    if (own->address_text[0] == '\0' &&
        tn__address_parse(&own->address, config->peer_address, NULL, 0) == 0) {
        snprintf(own->address_text, sizeof(own->address_text), "%s", config->peer_address);
    }
    tn_assert(tn__hello_valid(hello));
}

/* A refusal helps an operator most, then an answer that means "not yet", then a failed dial. */
static uint32_t weight_of(const struct tn_node_member_status *status)
{
    if (status->state == TN_MEMBER_REFUSED) {
        return status->error != TN_ERROR_BUSY ? 3 : 2;
    }
    return status->why[0] != '\0' ? 1 : 0;
}

/* The reason with the most weight. `skipped`: places in the census whose reasons do not count. */
static void add_reasons(const struct joining *joining, tn_member_set skipped, struct tn__text *why)
{
    struct tn_node_member_status chosen = {.state = 0};
    for (uint32_t i = 0; i + 1 < joining->hello.members.count; i++) {
        struct tn_node_member_status status;
        tn__peers_status(joining->lobby.peers, i, &status);
        int32_t place = tn__roster_find_name(&joining->census.roster, status.name);
        bool counts = place < 0 || (skipped >> place & 1U) == 0;
        if (counts && weight_of(&status) > weight_of(&chosen)) {
            chosen = status;
        }
    }
    if (chosen.why[0] != '\0') {
        tn__text_add(why, ": %s: %s", chosen.address, chosen.why);
    }
}

static void say_restored(const struct joining *joining, struct tn__text *why)
{
    const struct tn__census *census = &joining->census;
    tn__text_add(why, "data directory %.60s is restored from a backup",
                 joining->lobby.node->config.data_dir);
    if (census->shown != 0) {
        tn__text_add(why, ". It serves when these members have joined its cluster: ");
        tn__census_add_missing(census, why);
        tn__text_add(why, ". If one has lost its data directory, restore at all members again");
        return;
    }
    tn__text_add(why, ". It serves when all members of the list run, each with the same backup or "
                      "an empty data directory");
    add_reasons(joining, census->empty, why);
}

/* What an operator has to do. */
static void say_missing(const struct joining *joining, struct tn__text *why)
{
    const struct tn__node_config *config = &joining->lobby.node->config;
    const struct tn__census *census = &joining->census;
    if (joining->restored != NULL) {
        say_restored(joining, why);
        return;
    }
    tn__text_add(why, "data directory %.100s is empty", config->data_dir);
    if (joining->hello.members.count == 1) {
        tn__text_add(why,
                     ". To found a cluster, run: tenure init --name %s --data-dir DIR. To join "
                     "one, add --join HOST:PORT of a member",
                     config->name);
        return;
    }
    tn__text_add(why, ", and no member has admitted this node yet");
    if (joining->by_list && tn__census_founder(census) == census->self) {
        tn__text_add(why, ". A new cluster needs all members of --peers, with the same list. Do "
                          "not wipe one that has data. Missing: ");
        tn__census_add_missing(census, why);
        add_reasons(joining, census->empty, why);
        return;
    }
    add_reasons(joining, 0, why);
}

/* Note the name that the members give to their cluster; none if they differ. An address may lead
 * to another cluster by mistake, so the wait ends early only if no other member may still admit
 * this node: each has given a name, or can't be reached. */
static void note_offered_name(struct joining *joining)
{
    const char *common = "";
    bool is_final = true;
    joining->offered[0] = '\0';
    for (uint32_t i = 0; i + 1 < joining->hello.members.count; i++) {
        struct tn_node_member_status status;
        tn__peers_status(joining->lobby.peers, i, &status);
        const char *name = tn__peers_offered_name(joining->lobby.peers, i);
        if (name[0] == '\0') {
            is_final &= weight_of(&status) == 1;
        } else if (common[0] == '\0') {
            common = name;
        } else if (strcmp(common, name) != 0) {
            return;
        }
    }
    snprintf(joining->offered, TN_NAME_BYTES_MAX + 1, "%s", common);
    if (common[0] != '\0' && is_final) {
        joining->lobby.waited_ms = JOIN_MS; /* the lobby's next look at the time ends the wait */
    }
}

static void on_turn(void *owner, struct tn__text *why)
{
    struct joining *joining = owner;
    if (joining->offered != NULL) {
        note_offered_name(joining);
    }
    say_missing(joining, why);
}

/* ---- Rounds ---------------------------------------------------------------------------------- */

/* Where this node listens while it asks; NULL: no other node will dial it. */
static const char *listen_address(const struct joining *joining)
{
    const struct tn_node *node = joining->lobby.node;
    const struct tn__peers_member *own = &joining->members[joining->hello.members.count - 1];
    if (joining->hello.members.count == 1) {
        return NULL;
    }
    return node->config.listen_peer[0] != '\0' ? node->config.listen_peer : own->address_text;
}

static int ask(struct joining *joining, struct tn__text *why)
{
    const struct tn__lobby_wait wait = {
        .events = {.on_hello = on_hello},
        .hello = &joining->hello,
        .members = joining->members,
        .self = joining->hello.members.count - 1U,
        .listens = listen_address(joining),
        .on_turn = on_turn,
        .ms_max = joining->hello.members.count == 1 ? ALONE_MS : JOIN_MS,
    };
    int error = tn__lobby_wait(&joining->lobby, &wait, why);
    if (error == 0 && joining->admitted->count == 0 && joining->census.round == joining->round) {
        tn__text_add(why, "%s", joining->lobby.waits_for);
        error = TN_ERROR_NOT_MEMBER;
    }
    return error;
}

/* All members of the list are empty, and this one is the first of them. */
static int found(struct joining *joining)
{
    struct tn__census *census = &joining->census;
    struct tn__roster *roster = &census->roster;
    int error = tn__entropy_draw(roster->cluster_id, sizeof(roster->cluster_id));
    tn__node_log(joining->lobby.node, TN_LEVEL_INFO,
                 "founds the cluster, as all members of --peers have empty data directories");
    *joining->admitted = *roster;
    joining->node = roster->ids[census->self];
    joining->level = census->level;
    return error;
}

/* All members of the list have answered this restored one. Offer them a roster. */
static int offer(struct joining *joining, struct tn__text *why)
{
    struct tn__hello *hello = &joining->offer;
    uint8_t cluster_id[sizeof(hello->members.cluster_id)];
    *hello = joining->hello;
    hello->node = (tn_node_id)joining->restored->node;
    int error = tn__entropy_draw(cluster_id, sizeof(cluster_id));
    if (error == 0) {
        error = tn__census_offer(&joining->census, &joining->restored->members, cluster_id,
                                 &hello->members);
    }
    if (error == 0) {
        tn__node_log(joining->lobby.node, TN_LEVEL_INFO,
                     "founds the cluster of the backup, as all members of the list have the same "
                     "one or empty data directories");
    }
    return error == 0 ? ask(joining, why) : error;
}

/* One round after the other, each with connections of its own. */
static int ask_all(struct joining *joining, struct tn__text *why)
{
    int error = 0;
    while (error == 0 && joining->admitted->count == 0) {
        joining->round = joining->census.round;
        error = joining->round <= 2         ? ask(joining, why)
                : joining->restored != NULL ? offer(joining, why)
                                            : found(joining);
    }
    return error;
}

static int join(struct tn_node *node, const uint8_t disk_id[TN_DISK_ID_BYTES],
                const struct tn__node_record *restored, struct tn__roster *admitted, tn_node_id *id,
                uint32_t *level, char *offered, char *why, size_t why_size)
{
    struct joining *joining = calloc(1, sizeof(*joining));
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    int error = joining == NULL ? TN_ERROR_NO_MEMORY : tn__lobby_open(&joining->lobby, node);
    *admitted = (struct tn__roster){0};
    if (error == 0) {
        joining->admitted = admitted;
        joining->offered = offered;
        fill_hello(joining, node);
        memcpy(joining->hello.disk_id, disk_id, sizeof(joining->hello.disk_id));
        joining->by_list = node->config.listed_count > 1;
        tn__census_init(&joining->census, &node->config.roster, node->config.self, disk_id);
        tn__roster_set_url(&joining->census.roster, node->config.self, node->config.client_url);
        if (restored != NULL) {
            joining->restored = restored;
            joining->hello.restored = restored->restored;
            joining->hello.version_min = tn__protocol_of_level(restored->level);
            tn__census_restore(&joining->census, &restored->restored);
        }
        error = ask_all(joining, &text);
        tn__lobby_close(&joining->lobby);
        *id = joining->node;
        *level = joining->level;
    }
    free(joining);
    return error;
}

int tn__node_join(struct tn_node *node, const uint8_t disk_id[TN_DISK_ID_BYTES],
                  const struct tn__node_record *restored, struct tn__roster *admitted,
                  tn_node_id *id, uint32_t *level, char *why, size_t why_size)
{
    return join(node, disk_id, restored, admitted, id, level, NULL, why, why_size);
}

int tn__node_apply(struct tn_node *node, char offered[TN_NAME_BYTES_MAX + 1], char *why,
                   size_t why_size)
{
    uint8_t disk_id[TN_DISK_ID_BYTES];
    struct tn__roster admitted;
    tn_node_id id;
    uint32_t level;
    atomic_store(&node->level, TN_FEATURE_LEVEL_FIRST);
    int error = tn__entropy_draw(disk_id, sizeof(disk_id));
    error = error == 0 ? tn__node_keep_disk_id(node, disk_id, why, why_size) : error;
    return error == 0 ? join(node, disk_id, NULL, &admitted, &id, &level, offered, why, why_size)
                      : error;
}
