/*
 * The startup states ASK and OFFER (start.h), in which a node exchanges handshake messages (HELLOs)
 * with other nodes before it runs as a member.
 *
 * A node with an empty data directory asks to join the cluster. It identifies that directory by a
 * random *disk id*:
 *
 *   this node                                      a member
 *   HELLO: newcomer, name, address, disk id  -->   the cluster decides, by its log
 *                                            <--   REFUSAL: not yet, or never: the reason
 *   HELLO once more ...                      -->
 *                                            <--   HELLO: a member list that includes this disk id
 *
 * With --peers, the peer may not be a member of any cluster yet. It then answers with a newcomer's
 * HELLO of its own. The bootstrap check (census.h) counts these answers.
 *
 * A node that would create a cluster from a backup or from `tenure init` first checks that no
 * cluster exists yet (inv.B1). Its HELLO has a *statement* of that origin
 * (common/node_base/restored.h). A peer with an empty directory accepts the handshake, and replies
 * with a HELLO. A peer that is a member of a cluster, or would create one itself, refuses the
 * handshake. So a refusal indicates another cluster, and this node does not serve clients, unless
 * that cluster has a different name. Each node listens before it dials, so if two start together,
 * at least one finds the other.
 *
 * Any program can connect to this node. Without a key or a certificate, the node trusts only the
 * answers on connections that it has dialled.
 */
#include <string.h>

#include "common/base/assert.h"
#include "node/start/start.h"

static bool has_list(const struct tn__start *start)
{
    return start->settings.hello.listed.count > 1;
}

static bool is_from_init(const struct tn__start *start)
{
    return start->hello.restored.revision == TN_RESTORED_FOUNDED;
}

/* ---- The beginning --------------------------------------------------------------------------- */

/* Build the member list for this node's handshake message (`start->hello`). The list has one entry
 * for each peer to contact, and a last entry for this node. A peer whose name is unknown gets the
 * name "?N", which no real member can have. */
static void list_targets(struct tn__start *start)
{
    const struct tn__start_settings *settings = &start->settings;
    struct tn__roster *roster = &start->hello.members;
    uint32_t self = settings->targets_count;
    *roster = (struct tn__roster){.count = (uint16_t)(self + 1),
                                  .followers = settings->follows ? 1U << self : 0,
                                  .witnesses = start->options.is_witness ? 1U << self : 0};
    for (uint32_t i = 0; i < self; i++) {
        struct tn__text name;
        tn__text_init(&name, roster->names[i], sizeof(roster->names[i]));
        if (settings->targets[i].name[0] != '\0') {
            tn__text_add(&name, "%s", settings->targets[i].name);
        } else {
            tn__text_add(&name, "?%u", i + 1);
        }
        roster->ids[i] = (tn_node_id)(i + 1);
    }
    roster->ids[self] = TN_HELLO_NEWCOMER;
    memcpy(roster->names[self], start->hello.name, sizeof(start->hello.name));
    /* One address admits the node. It adds the others to the roster as a member. */
    memcpy(roster->addresses[self], settings->addresses, strcspn(settings->addresses, ","));
    tn__roster_set_url(roster, self, start->hello.client_address);
}

void tn__start_begin_asking(struct tn__start *start, const uint8_t disk_id[TN_DISK_ID_BYTES])
{
    const struct tn__hello *own = &start->settings.hello;
    const struct tn__node_record *record = &start->directory.record;
    uint32_t self = (uint32_t)tn__roster_find(&own->members, own->node);
    struct tn__hello *hello = &start->hello;
    *hello = *own;
    hello->node = TN_HELLO_NEWCOMER;
    memcpy(hello->disk_id, disk_id, sizeof(hello->disk_id));
    list_targets(start);
    tn__census_init(&start->census, &own->members, self, disk_id);
    tn__roster_set_url(&start->census.roster, self, own->client_address);
    start->question = TN_QUESTION_ADMISSION;
    start->state = TN_START_ASK;
    if (start->options.is_witness) {
        start->census.roster.witnesses = 1U << self;
    }
    if (start->directory.is_readable) {
        hello->restored = record->restored;
        if (tn__node_record_is_founded(record)) {
            hello->restored.revision = TN_RESTORED_FOUNDED;
            memcpy(hello->restored.backup, record->members.cluster_id,
                   sizeof(hello->restored.backup));
        }
        tn__census_restore(&start->census, &hello->restored);
        start->question = has_list(start) ? TN_QUESTION_ADMISSION : TN_QUESTION_OTHER_CLUSTER;
        if (has_list(start) && record->level > TN_FEATURE_LEVEL_FLOOR) {
            hello->version_min = tn__protocol_of_level(record->level);
        }
    }
    tn_assert(tn__hello_valid(hello));
}

void tn__start_begin_round(struct tn__start *start)
{
    tn_assert(start->state == TN_START_ASK || start->state == TN_START_OFFER);
    start->round = start->census.round;
    memset(start->replies, 0, sizeof(start->replies));
}

/* ---- Replies --------------------------------------------------------------------------------- */

/* Whether the reply is a refusal that only a member of a running cluster gives. */
static bool comes_from_member(const struct tn__start_reply *reply)
{
    return reply->kind == TN_REPLY_REFUSED && reply->cluster[0] == '\0' &&
           (reply->error == TN_ERROR_NO_QUORUM || reply->error == TN_ERROR_HELD ||
            reply->error == TN_ERROR_FULL || reply->error == TN_ERROR_CONFLICT ||
            reply->error == TN_ERROR_WRONG_CLUSTER);
}

/* The index of the first peer that has refused this node's handshake in a way that only a member of
 * a running cluster does, or -1. If `error` is not 0, only a refusal with that error counts. */
static int32_t find_member_reply(const struct tn__start *start, int error)
{
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        if (comes_from_member(&start->replies[i]) &&
            (error == 0 || start->replies[i].error == error)) {
            return (int32_t)i;
        }
    }
    return -1;
}

/* Whether the peer may be a member of a cluster with this node's name. If the keys, certificates or
 * versions do not match, the handshake ends before the peer can say what it is, so it counts. */
static bool may_be_cluster(const struct tn__start_reply *reply)
{
    switch (reply->error) {
    case TN_ERROR_WRONG_CLUSTER:
        return comes_from_member(reply);
    case TN_ERROR_KEY:
    case TN_ERROR_TLS:
    case TN_ERROR_WRONG_MEMBER:
    case TN_ERROR_VERSION:
        return reply->kind == TN_REPLY_REFUSED || reply->kind == TN_REPLY_BROKEN;
    default:
        return false;
    }
}

/* The index of the first peer at which this directory from `tenure init` has met a cluster, or -1.
 * A restored directory only waits, because the operator may still be stopping the cluster that the
 * restore replaces. */
static int32_t find_met_cluster(const struct tn__start *start)
{
    for (uint32_t i = 0; i < start->settings.targets_count && is_from_init(start); i++) {
        if (may_be_cluster(&start->replies[i])) {
            return (int32_t)i;
        }
    }
    return -1;
}

enum finding { FINDING_NO_CLUSTER = 0, FINDING_OPEN, FINDING_IN_THE_WAY };

/* Before this node creates a cluster, it checks that none exists at its peers (inv.B1). Classify
 * one peer's reply for that check. A TLS failure or a timeout blocks this node
 * (FINDING_IN_THE_WAY), because the peer may be a member of a cluster. A connection that closes at
 * once decides nothing (FINDING_OPEN): the peer may be a proxy without a server, or a node that is
 * moving to its next startup state. */
static enum finding judge_reply(const struct tn__start_reply *reply)
{
    switch (reply->kind) {
    case TN_REPLY_UNREACHABLE:
        return FINDING_NO_CLUSTER;
    case TN_REPLY_REFUSED:
        return reply->error == TN_ERROR_NOT_MEMBER || reply->cluster[0] != '\0'
                   ? FINDING_NO_CLUSTER
                   : FINDING_IN_THE_WAY;
    case TN_REPLY_BROKEN:
        return reply->error == TN_ERROR_TLS || reply->error == TN_ERROR_TIMEOUT ? FINDING_IN_THE_WAY
                                                                                : FINDING_OPEN;
    default:
        return FINDING_OPEN;
    }
}

static enum finding judge_replies(const struct tn__start *start)
{
    enum finding worst = FINDING_NO_CLUSTER;
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        enum finding finding = judge_reply(&start->replies[i]);
        worst = finding > worst ? finding : worst;
    }
    return worst;
}

/* Record the peer's latest reply, with one exception: if an earlier reply showed that a cluster
 * exists, a broken connection does not overwrite that reply. A starting peer closes its connections
 * routinely, so a broken connection does not show that the cluster is gone. */
void tn__start_reply(struct tn__start *start, uint32_t target, const struct tn__start_reply *reply)
{
    tn_assert(target < start->settings.targets_count);
    bool is_news = start->question != TN_QUESTION_OTHER_CLUSTER ||
                   judge_reply(reply) != FINDING_OPEN ||
                   judge_reply(&start->replies[target]) != FINDING_IN_THE_WAY;
    /* Store the reply only while this round of handshakes is still open. Afterwards the stored
     * replies must not change, because tn__start_end_round() chooses the next state from them. */
    if (is_news && !tn__start_poll(start)) {
        start->replies[target] = *reply;
    }
}

/* Return the cluster name that peers have sent when they refused this node's handshake, or NULL if
 * none has sent a name or the names differ. The name could come from an unrelated cluster at a
 * mistyped address, so the caller should wait for the other peers. `*is_final` is set to true if
 * that wait is over: each peer has either sent a name, or its connection has failed. */
static const char *find_offered_name(const struct tn__start *start, bool *is_final)
{
    const char *common = NULL;
    *is_final = true;
    if (!start->options.learns_name || start->has_learned_name || start->directory.is_readable ||
        has_list(start)) {
        return NULL;
    }
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        const struct tn__start_reply *reply = &start->replies[i];
        if (reply->cluster[0] == '\0') {
            *is_final &= reply->kind == TN_REPLY_UNREACHABLE || reply->kind == TN_REPLY_BROKEN;
        } else if (common != NULL && strcmp(common, reply->cluster) != 0) {
            return NULL;
        } else {
            common = reply->cluster;
        }
    }
    return common;
}

/* ---- HELLOs ---------------------------------------------------------------------------------- */

/* Whether both nodes have a --peers list, and the names in the two lists differ. */
static bool has_other_list(const struct tn__start *start, const struct tn__hello *theirs)
{
    const struct tn__listed *ours = &start->hello.listed;
    uint32_t common = 0;
    for (uint32_t i = 0; i < ours->count; i++) {
        for (uint32_t j = 0; j < theirs->listed.count; j++) {
            common += ours->names[i] == theirs->listed.names[j] ? 1 : 0;
        }
    }
    return has_list(start) && theirs->listed.count > 1 &&
           (common != ours->count || common != theirs->listed.count);
}

static int refuse_other_list(const struct tn__start *start, const struct tn__hello *theirs,
                             struct tn__text *why)
{
    tn__text_add(why, "%s and %s have different lists of members: start all with the same --peers",
                 theirs->name, start->hello.name);
    return TN_ERROR_WRONG_CONFIGURATION;
}

static const char *name_origin(const struct tn__hello *hello)
{
    return hello->restored.revision == TN_RESTORED_FOUNDED ? "init or setup --first" : "restore";
}

/* Handle the HELLO of another starting node that has dialled this one. Returns TN_OK if this node
 * accepts the handshake and answers with its own HELLO. Otherwise returns the error with which this
 * node refuses the handshake. */
static int answer_newcomer(struct tn__start *start, const struct tn__hello *theirs,
                           struct tn__hello_answer *answer, struct tn__text *why)
{
    struct tn__census *census = &start->census;
    int32_t place = tn__roster_find_name(&census->roster, theirs->name);
    bool has_statement = tn__is_restored(&theirs->restored);
    if (memcmp(theirs->disk_id, start->hello.disk_id, sizeof(theirs->disk_id)) == 0 &&
        start->question == TN_QUESTION_OTHER_CLUSTER) {
        return TN_OK; /* this node has dialled itself: one of the addresses is its own */
    }
    if (has_statement && tn__is_restored(&start->hello.restored) &&
        (!has_list(start) || theirs->listed.count <= 1)) {
        tn__text_add(why, "%s (from tenure %s) and %s (from tenure %s) would be two clusters",
                     start->hello.name, name_origin(&start->hello), theirs->name,
                     name_origin(theirs));
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (!has_list(start) && !has_statement) {
        return TN_ERROR_BUSY; /* tn__start_hello() gives the reason */
    }
    /* A node stores the name with which it has joined. This refusal carries the cluster's name, so
     * a peer that was given none learns it (find_offered_name()). */
    if (memcmp(theirs->cluster_id, start->hello.cluster_id, sizeof(theirs->cluster_id)) != 0) {
        tn__text_add(why,
                     "%s and %s have different cluster names: give all members the same cluster "
                     "(--cluster, --initial-cluster-token)",
                     theirs->name, start->hello.name);
        return TN_ERROR_WRONG_CLUSTER;
    }
    if (has_other_list(start, theirs)) {
        return refuse_other_list(start, theirs, why);
    }
    if (census->round > 2 && place >= 0 &&
        memcmp(census->roster.disk_ids[place], theirs->disk_id, TN_DISK_ID_BYTES) == 0) {
        answer->offer = &start->offer;
        return TN_OK;
    }
    if (!has_statement && find_member_reply(start, 0) >= 0 &&
        tn__census_founder(census) == census->self) {
        tn__text_add(why, "%s waits for its own admission", start->hello.name);
        return TN_ERROR_BUSY;
    }
    int error = tn__census_answer(census, theirs->name, &theirs->restored, why);
    answer->is_alone = error == TN_OK;
    return error;
}

/* Handle the HELLO of a peer that this node has dialled and that, like this node, is not a member
 * of any cluster. Such a peer can't admit this node, so the normal result is TN_ERROR_NOT_MEMBER.
 * Any other error means that the peer's setup conflicts with this node's. */
static int hear_newcomer(struct tn__start *start, const struct tn__hello_arrival *arrival,
                         struct tn__text *why)
{
    struct tn__census *census = &start->census;
    const struct tn__hello *theirs = arrival->hello;
    int32_t place = tn__roster_find_name(&census->roster, theirs->name);
    if (has_list(start) && census->round <= 2) {
        /* tn__census_hear() checks that `list` equals this node's member list. A peer without
         * --peers has no list, so pass this node's list, which always matches. This case arises
         * only if this node was restored from a backup: otherwise such a peer refuses the
         * handshake. */
        const struct tn__roster *list =
            theirs->listed.count > 0 ? &theirs->members : &start->settings.hello.members;
        bool is_expected = strcmp(theirs->name, start->hello.members.names[arrival->dialled]) == 0;
        if (place < 0 || (uint32_t)place == census->self || !(is_expected || arrival->is_proved)) {
            tn__text_add(why,
                         "%s answers at this address: check the addresses and names of the "
                         "peers",
                         theirs->name);
            return TN_ERROR_WRONG_MEMBER;
        }
        if (theirs->version_max < start->hello.version_min) {
            tn__text_add(why,
                         "%s runs tenure %s, which is too old for the restored cluster: upgrade it",
                         theirs->name, theirs->release);
            return TN_ERROR_VERSION;
        }
        if (!tn__census_hear(census, (uint32_t)place, list, theirs->disk_id,
                             tn__hello_program(theirs).known)) {
            return refuse_other_list(start, theirs, why);
        }
        tn__census_hear_restored(census, &theirs->restored);
        tn_maybe(tn__census_go_on(census));
    }
    tn__text_add(why, "%s is no member yet", theirs->name);
    return TN_ERROR_NOT_MEMBER;
}

/* A member's handshake message (HELLO) has the cluster's member list. If an entry of that list has
 * the id of this node's data directory, record that the cluster has added this node as a member. */
static void find_own_place(struct tn__start *start, const struct tn__hello_arrival *arrival)
{
    const struct tn__roster *members = &arrival->hello->members;
    bool is_believed = arrival->is_proved || arrival->dialled != TN_HELLO_NO_MEMBER;
    uint32_t level = tn__hello_program(arrival->hello).level;
    for (uint32_t i = 0; i < members->count && is_believed && level <= TN_FEATURE_LEVEL; i++) {
        if (members->ids[i] != 0 && !is_from_init(start) &&
            memcmp(members->disk_ids[i], start->hello.disk_id, TN_DISK_ID_BYTES) == 0 &&
            tn__census_may_open(&start->census, arrival->hello->name, members, i)) {
            start->admitted = *members;
            start->node = members->ids[i];
            start->level = level;
        }
    }
}

void tn__start_hello(struct tn__start *start, const struct tn__hello_arrival *arrival,
                     struct tn__hello_answer *answer)
{
    const struct tn__hello *theirs = arrival->hello;
    struct tn__text why;
    *answer = (struct tn__hello_answer){.error = TN_ERROR_BUSY, .member = TN_HELLO_NO_MEMBER};
    tn__text_init(&why, answer->why, sizeof(answer->why));
    /* Refuse the handshake with TN_ERROR_BUSY if the cluster has already added this node as a
     * member, or if the bootstrap check (census.h) has moved on and needs new connections. */
    bool is_open = start->admitted.count == 0 && start->census.round == start->round;
    if (is_open && theirs->node != TN_HELLO_NEWCOMER) {
        find_own_place(start, arrival);
    } else if (is_open && arrival->dialled != TN_HELLO_NO_MEMBER) {
        answer->error = hear_newcomer(start, arrival, &why);
    } else if (is_open && arrival->objection != NULL) {
        tn__text_add(&why, "%s", arrival->objection);
        answer->error = TN_ERROR_WRONG_MEMBER;
    } else if (is_open) {
        answer->error = answer_newcomer(start, theirs, answer, &why);
        answer->is_admitted = answer->error == TN_OK;
    }
    if (answer->error == TN_ERROR_BUSY && why.length == 0) {
        answer->cause = TN_REFUSAL_STARTING;
        tn__text_add(&why, "%s is starting, and is no member yet", start->hello.name);
    }
}

/* ---- Rounds ---------------------------------------------------------------------------------- */

bool tn__start_poll(const struct tn__start *start)
{
    bool is_final = false;
    if (start->admitted.count > 0 || start->census.round != start->round) {
        return true;
    }
    if (start->question == TN_QUESTION_OTHER_CLUSTER) {
        return judge_replies(start) == FINDING_NO_CLUSTER || find_met_cluster(start) >= 0;
    }
    return find_offered_name(start, &is_final) != NULL && is_final;
}

static void log_start(const struct tn__start *start, const char *text, const char *more)
{
    char line[2 * TN_WHY_BYTES_MAX];
    struct tn__text joined;
    tn__text_init(&joined, line, sizeof(line));
    tn__text_add(&joined, "%s%s", text, more);
    start->options.log(start->options.context, TN_LEVEL_INFO, line);
}

/* Create the cluster. All nodes of --peers have confirmed twice that they are not in any cluster. A
 * node closes its other connections when it confirms. So by its second confirmation, on a new
 * connection, no message from an earlier attempt to create the cluster can still reach it. If this
 * node was restored from a backup, it does not start yet, but offers its member list to the
 * others. */
static int end_census(struct tn__start *start, struct tn__text *why)
{
    struct tn__census *census = &start->census;
    const uint8_t *cluster_id = start->options.entropy.cluster_id;
    if (!tn__has_full_majorities(census->roster.voters, census->roster.witnesses)) { /* X2 */
        tn__text_add(why, "the witnesses are a majority of --peers: at least half of the members "
                          "must start without --witness");
        return TN_ERROR_WRONG_CONFIGURATION;
    }
    if (!start->directory.is_readable) {
        log_start(start,
                  "founds the cluster, as all members of --peers have empty data "
                  "directories",
                  "");
        start->admitted = census->roster;
        memcpy(start->admitted.cluster_id, cluster_id, sizeof(start->admitted.cluster_id));
        start->node = census->roster.ids[census->self];
        start->level = census->level;
        return TN_OK;
    }
    const struct tn__node_record *record = &start->directory.record;
    start->offer = start->hello;
    start->offer.node = (tn_node_id)record->node;
    start->state = TN_START_OFFER;
    int error = tn__census_offer(census, &record->members, cluster_id, &start->offer.members);
    if (error == TN_OK) {
        log_start(start,
                  "founds the cluster of the backup, as all members of the list have the "
                  "same one or empty data directories",
                  "");
    }
    return error;
}

/* End the search for a running cluster with the same name as this node's (inv.B1). If a directory
 * from `tenure init` has met one, record that. Later startups then refuse the directory even if
 * that cluster is unreachable. */
static int end_search(struct tn__start *start, struct tn__text *why)
{
    int32_t met = find_met_cluster(start);
    if (met < 0 && judge_replies(start) != FINDING_IN_THE_WAY) {
        start->question = TN_QUESTION_SETTLED;
        start->state = TN_START_OPEN;
        return TN_OK;
    }
    tn__start_explain(start, why);
    if (met < 0) {
        return TN_ERROR_NOT_MEMBER;
    }
    int error = tn__start_mark_duplicate(start, start->settings.targets[met].addresses);
    return error == TN_OK ? TN_ERROR_CONFLICT : error;
}

int tn__start_end_round(struct tn__start *start, struct tn__text *why)
{
    bool is_final;
    int error = TN_OK;
    if (start->admitted.count == 0 && start->census.round != start->round) {
        error = start->census.round > 2 ? end_census(start, why) : TN_OK;
        start->state = start->census.round > 2 ? start->state : TN_START_ASK;
    } else if (start->admitted.count == 0 && start->question == TN_QUESTION_OTHER_CLUSTER) {
        return end_search(start, why);
    } else if (start->admitted.count == 0) {
        const char *name = find_offered_name(start, &is_final);
        if (name == NULL) {
            tn__start_explain(start, why);
            return TN_ERROR_NOT_MEMBER;
        }
        memcpy(start->cluster, name, sizeof(start->cluster));
        log_start(start,
                  "this node was given no cluster name, and takes that of the members: ", name);
        start->has_learned_name = true;
        start->state = TN_START_CONFIGURE;
    }
    if (start->admitted.count > 0) {
        start->question = TN_QUESTION_SETTLED;
        start->state = TN_START_OPEN;
    }
    return error;
}

/* ---- Messages for the operator --------------------------------------------------------------- */

static int first_address_bytes(const struct tn__start *start, uint32_t target)
{
    return (int)strcspn(start->settings.targets[target].addresses, ",");
}

/* Append each peer's last reply to `why`. Refusals come first, because the text may be
 * truncated. */
static void add_reasons(const struct tn__start *start, struct tn__text *why)
{
    for (uint32_t pass = 0; pass < 2; pass++) {
        for (uint32_t i = 0; i < start->settings.targets_count; i++) {
            const struct tn__start_reply *reply = &start->replies[i];
            bool is_refusal = reply->kind == TN_REPLY_REFUSED && reply->error != TN_ERROR_BUSY &&
                              reply->error != TN_ERROR_NOT_MEMBER;
            bool is_relevant = start->question != TN_QUESTION_OTHER_CLUSTER ||
                               judge_reply(reply) != FINDING_NO_CLUSTER;
            if (reply->why[0] != '\0' && is_relevant && is_refusal == (pass == 0)) {
                tn__text_add(why, ". %.*s: %s", first_address_bytes(start, i),
                             start->settings.targets[i].addresses, reply->why);
            }
        }
    }
}

static void explain_search(const struct tn__start *start, struct tn__text *why)
{
    int32_t met = find_met_cluster(start);
    int32_t member = met >= 0 ? met : find_member_reply(start, TN_ERROR_WRONG_CLUSTER);
    if (member >= 0) {
        const struct tn__start_reply *reply = &start->replies[member];
        bool is_certain = reply->error == TN_ERROR_WRONG_CLUSTER;
        tn__text_add(why, " would be a second cluster: %s already runs at %.*s. ",
                     is_certain ? "one with this name" : "a node that may belong to one",
                     first_address_bytes(start, (uint32_t)member),
                     start->settings.targets[member].addresses);
        if (met >= 0) {
            tn__start_add_duplicate_advice(why);
        } else {
            tn__text_add(why, "To go back to the backup, stop all its members, and move their data "
                              "directories aside. To join it, move this restored directory aside");
        }
        if (!is_certain) {
            tn__text_add(why, ". The handshake has failed: %s", reply->why);
        }
        return;
    }
    tn__text_add(why,
                 " is from tenure %s. It serves when no address of --join has a cluster or "
                 "such a directory",
                 name_origin(&start->hello));
    if (judge_replies(start) == FINDING_IN_THE_WAY) {
        tn__text_add(why, ". Keep one such directory, and start the other members with new, empty "
                          "ones. Stop or correct what else answers");
    }
    add_reasons(start, why);
}

static void explain_restored(const struct tn__start *start, struct tn__text *why)
{
    tn__text_add(why, " is restored from a backup");
    if (start->census.shown != 0) {
        tn__text_add(why, ". It serves when these members have joined its cluster: ");
        tn__census_add_missing(&start->census, why);
        tn__text_add(why, ". If one has lost its data directory, restore at all members again");
        return;
    }
    tn__text_add(why, ". It serves when all members of the list run, each with the same backup or "
                      "an empty data directory");
    add_reasons(start, why);
}

static uint32_t count_causes(const struct tn__start *start, enum tn__refusal_cause cause)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        count += start->replies[i].cause == cause ? 1 : 0;
    }
    return count;
}

/* Does a member report that it has refused a node with a restored backup? */
static bool reports_restore(const struct tn__start *start)
{
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        if (comes_from_member(&start->replies[i]) &&
            start->replies[i].cause == TN_REFUSAL_RESTORED) {
            return true;
        }
    }
    return false;
}

/* The replies do not show which of these members has the newest data, or any, so none is
 * recommended. A witness identifies itself in its reason, which follows. */
static void add_lost_quorum(const struct tn__start *start, struct tn__text *why)
{
    const char *before =
        ". The cluster has no quorum to admit it. If you are restoring a backup, stop the members "
        "that have answered, and move their data aside. Otherwise do not wipe them: ";
    for (uint32_t i = 0; i < start->settings.targets_count; i++) {
        if (comes_from_member(&start->replies[i])) {
            tn__text_add(why, "%s%.*s", before, first_address_bytes(start, i),
                         start->settings.targets[i].addresses);
            before = ", ";
        }
    }
    if (count_causes(start, TN_REFUSAL_DISK) > 0) {
        return;
    }
    tn__text_add(why, ". Start the missing members. If they are lost for good, run tenure recover "
                      "DIR on the survivor with the newest data (docs/guides/lost_quorum.md). If "
                      "only witnesses survive, move their data aside and restore a backup");
}

static void explain_empty(const struct tn__start *start, struct tn__text *why)
{
    const struct tn__census *census = &start->census;
    tn__text_add(why, " is empty");
    if (start->settings.targets_count == 0) {
        tn__text_add(why,
                     ". To found a cluster, run: tenure init --name %s --data-dir DIR. To join "
                     "one, add --join HOST:PORT of a member",
                     start->hello.name);
        return;
    }
    tn__text_add(why, ", and no member has admitted this node yet");
    if (count_causes(start, TN_REFUSAL_OWN_LINKS) > 0) {
        tn__text_add(why, ". The cluster has a quorum: add the other members to --join");
    } else if (reports_restore(start)) {
        tn__text_add(why, ". A restore is not complete");
    } else if (find_member_reply(start, TN_ERROR_NO_QUORUM) >= 0) {
        add_lost_quorum(start, why);
    } else if (has_list(start) && tn__census_founder(census) == census->self &&
               find_member_reply(start, 0) < 0) {
        tn__text_add(why, ". A new cluster needs all members of --peers, with the same list. Do "
                          "not wipe one that has data. Missing: ");
        tn__census_add_missing(census, why);
    } else if (!has_list(start) &&
               count_causes(start, TN_REFUSAL_STARTING) == start->settings.targets_count) {
        tn__text_add(why, ". No address has a member. Check that --join names one that has its "
                          "data, such as the survivor of tenure recover. If all have lost their "
                          "data, restore a backup");
    }
    add_reasons(start, why);
}

void tn__start_explain(const struct tn__start *start, struct tn__text *why)
{
    tn__text_add(why, "data directory %.100s", start->options.path);
    if (start->question == TN_QUESTION_OTHER_CLUSTER) {
        explain_search(start, why);
    } else if (start->directory.is_readable) {
        explain_restored(start, why);
    } else {
        explain_empty(start, why);
    }
}
