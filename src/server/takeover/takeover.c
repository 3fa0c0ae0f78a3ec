/* See takeover.h.
 *
 * No voter sends etcd's database file to the others. That would need a further protocol, and an
 * empty member can already copy the store from another member. */
#include "server/takeover/takeover.h"

#include <stdio.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "node/start/stale_files.h"

/* During a migration from etcd, the cluster id in the peer handshake has two parts: this many bytes
 * of the hash of the cluster's name, and then etcd's cluster id. */
#define TAKEOVER_NAME_BYTES 8U

static tn_member_set all_voters(const struct tn__takeover *takeover)
{
    return (1U << takeover->options.count) - 1;
}

void tn__takeover_init(struct tn__takeover *takeover, const struct tn__takeover_options *options)
{
    tn_assert(options->self < options->count && options->count <= TN_MEMBERS_MAX);
    memset(takeover, 0, sizeof(*takeover));
    takeover->options = *options;
    takeover->state = TN_TAKEOVER_READING;
}

/* ---- The plan: which voter's etcd database the cluster starts from --------------------------- */

static uint64_t hash_of_statement(const struct tn__takeover_statement *statement)
{
    uint8_t bytes[TN_TAKEOVER_STATEMENT_BYTES_MAX];
    size_t count = tn__takeover_statement_write(statement, bytes);
    return XXH3_64bits(bytes, count - TN_TAKEOVER_SECRET_BYTES);
}

/* Compute the id of the migration from etcd, and whether this voter converts its own database.
 * Voter `source` has the newest database. The id is a hash of what all voters have reported about
 * their etcd files. All converted databases must contain the auth token secret of `source`. A part
 * of that secret seeds the hash, so voters that agree on the id also agree on the secret. */
static struct tn__takeover_plan plan_with(const struct tn__takeover *takeover, uint32_t source)
{
    const struct tn__takeover_statement *own = &takeover->statements[takeover->options.self];
    const struct tn__takeover_statement *top = &takeover->statements[source];
    struct tn__takeover_plan plan = {
        .record.own = hash_of_statement(own),
        .source = source,
        .keeps = own->state_hash == top->state_hash,
    };
    uint8_t hashes[8 * TN_MEMBERS_MAX] = {0};
    for (size_t i = 0; i < takeover->options.count; i++) {
        tn__put_u64(hashes + 8 * i, hash_of_statement(&takeover->statements[i]));
    }
    XXH128_hash_t hash = XXH3_128bits_withSeed(hashes, sizeof(hashes), tn__get_u64(top->secret));
    /* Set the lowest bit of the id, because an id of zero means that no migration is prepared. */
    tn__put_u64(plan.record.plan, hash.low64 | 1);
    tn__put_u64(plan.record.plan + 8, hash.high64);
    return plan;
}

static tn_member_set prepared_for(const struct tn__takeover *takeover, const uint8_t *plan)
{
    tn_member_set voters = 0;
    for (uint32_t i = 0; i < takeover->options.count; i++) {
        voters |= memcmp(takeover->prepared[i], plan, TN_TAKEOVER_PLAN_BYTES) == 0 ? 1U << i : 0;
    }
    return voters;
}

/* Change the state, and schedule a status message to all voters. `plan` is the id of the migration
 * that this voter has prepared on disk, or NULL if there is none. */
static void enter_takeover_state(struct tn__takeover *takeover, enum tn__takeover_state state,
                                 const uint8_t *plan)
{
    static const uint8_t none[TN_TAKEOVER_PLAN_BYTES];
    memcpy(takeover->prepared[takeover->options.self], plan != NULL ? plan : none, sizeof(none));
    takeover->state = state;
    takeover->unsent = all_voters(takeover);
}

static void advance_takeover(struct tn__takeover *takeover)
{
    uint32_t self = takeover->options.self;
    if ((takeover->state != TN_TAKEOVER_STATED && takeover->state != TN_TAKEOVER_PREPARED) ||
        takeover->heard != all_voters(takeover)) {
        return;
    }
    uint32_t source;
    struct tn__text why;
    tn__text_init(&why, takeover->why, sizeof(takeover->why));
    if (!tn__takeover_judge(takeover->statements, takeover->options.count, &source, &why)) {
        takeover->state = TN_TAKEOVER_REFUSED;
        return;
    }
    takeover->plan = plan_with(takeover, source);
    tn_member_set prepared = prepared_for(takeover, takeover->plan.record.plan);
    if ((prepared >> self & 1U) == 0) {
        enter_takeover_state(takeover, TN_TAKEOVER_PREPARING, NULL);
    } else if (self == source && prepared == all_voters(takeover)) {
        /* The migration from etcd is a two-phase commit, and all voters have finished its first
         * phase. This voter has the newest etcd database, so it must commit first (X6). */
        takeover->state = TN_TAKEOVER_FENCING;
    }
}

void tn__takeover_read(struct tn__takeover *takeover, const struct tn__takeover_statement *own)
{
    const struct tn__takeover_record *stored = &takeover->options.stored;
    tn_assert(takeover->state == TN_TAKEOVER_READING);
    takeover->statements[takeover->options.self] = *own;
    takeover->heard |= 1U << takeover->options.self;
    /* Before its restart, this voter may have converted etcd's data and recorded that in `stored`.
     * That work is still valid if etcd has not changed its files since (X5). */
    if (stored->own == hash_of_statement(own)) {
        enter_takeover_state(takeover, TN_TAKEOVER_PREPARED, stored->plan);
    } else {
        enter_takeover_state(takeover, TN_TAKEOVER_STATED, NULL);
    }
    advance_takeover(takeover);
}

void tn__takeover_done(struct tn__takeover *takeover)
{
    if (takeover->state == TN_TAKEOVER_PREPARING) {
        enter_takeover_state(takeover, TN_TAKEOVER_PREPARED, takeover->plan.record.plan);
        advance_takeover(takeover);
    } else if (takeover->state == TN_TAKEOVER_FENCING) {
        takeover->state = TN_TAKEOVER_MOVING;
    } else {
        tn_assert(takeover->state == TN_TAKEOVER_MOVING);
        takeover->state = TN_TAKEOVER_DONE;
    }
}

/* ---- Handshakes ------------------------------------------------------------------------------ */

void tn__takeover_hello(const struct tn__takeover *takeover, struct tn__hello *hello)
{
    const struct tn__takeover_options *options = &takeover->options;
    uint8_t ids[8 * TN_MEMBERS_MAX] = {0};
    hello->members = (struct tn__roster){.count = (uint16_t)options->count};
    for (size_t i = 0; i < options->count; i++) {
        tn__put_u64(ids + 8 * i, options->ids[i]);
        hello->members.ids[i] = (tn_node_id)(i + 1);
        snprintf(hello->members.names[i], sizeof(hello->name), "?%u", (unsigned)i + 1);
    }
    memcpy(hello->members.names[options->self], hello->name, sizeof(hello->name));
    hello->node = hello->members.ids[options->self];
    tn__put_u64(hello->cluster_id + TAKEOVER_NAME_BYTES, options->cluster);
    tn__put_u64(hello->disk_id, XXH3_64bits(ids, sizeof(ids)));
}

/* Handle the handshake message of a node that is bootstrapping or joining a cluster (census.h). A
 * migration from etcd is a two-phase commit. If the sender has committed one, its message has the
 * migration's id. If the local node has prepared the migration with that id, it commits too. */
static void greet_census(struct tn__takeover *takeover, const struct tn__hello *theirs)
{
    if (!tn__is_restored(&theirs->restored) ||
        (takeover->state != TN_TAKEOVER_STATED && takeover->state != TN_TAKEOVER_PREPARED)) {
        return;
    }
    if (takeover->state == TN_TAKEOVER_PREPARED &&
        (prepared_for(takeover, theirs->restored.backup) >> takeover->options.self & 1U) != 0) {
        /* X7: the migration is committed, so create the file that keeps etcd from starting. */
        takeover->state = TN_TAKEOVER_FENCING;
    } else {
        memcpy(takeover->other, theirs->name, sizeof(takeover->other));
    }
}

/* Return the reason why the senders of two HELLOs can't take over an etcd cluster together, or NULL
 * if they can. */
static const char *takeover_obstacle(const struct tn__hello *ours, const struct tn__hello *theirs)
{
    if (theirs->members.version != 0 || theirs->diskless != 0) {
        return "only one has etcd's data, and the other belongs to a cluster of tenure. To join "
               "that cluster, move etcd's data directory aside and keep it";
    }
    if (memcmp(theirs->cluster_id, ours->cluster_id, TAKEOVER_NAME_BYTES) != 0) {
        return "start both with the same --initial-cluster-token";
    }
    if (memcmp(theirs->cluster_id, ours->cluster_id, sizeof(ours->cluster_id)) != 0) {
        return "their data directories are of different clusters of etcd. Check --data-dir";
    }
    if (memcmp(theirs->disk_id, ours->disk_id, sizeof(ours->disk_id)) != 0 ||
        theirs->node > ours->members.count) {
        return "their logs name different members. Start etcd at all members, write one key, and "
               "stop etcd";
    }
    if (theirs->version_max != ours->version_max) {
        return "start both with the same version of tenured";
    }
    return NULL;
}

void tn__takeover_greet(struct tn__takeover *takeover, const struct tn__hello *ours,
                        const struct tn__hello_arrival *arrival, struct tn__hello_answer *answer)
{
    const struct tn__hello *theirs = arrival->hello;
    const char *obstacle =
        theirs->node != TN_HELLO_NEWCOMER ? takeover_obstacle(ours, theirs) : NULL;
    uint32_t voter = theirs->node - 1U;
    struct tn__text why;
    *answer =
        (struct tn__hello_answer){.error = TN_ERROR_WRONG_MEMBER, .member = TN_HELLO_NO_MEMBER};
    tn__text_init(&why, answer->why, sizeof(answer->why));
    if (obstacle != NULL) {
        answer->error = TN_ERROR_WRONG_CONFIGURATION;
        tn__text_add(&why, "%.40s and %.40s can't take over together: %s", theirs->name, ours->name,
                     obstacle);
    } else if (arrival->objection != NULL) {
        tn__text_add(&why, "%s", arrival->objection);
    } else if (theirs->node == TN_HELLO_NEWCOMER) {
        greet_census(takeover, theirs);
        answer->error = TN_ERROR_BUSY;
        tn__text_add(&why, "%s takes over from etcd, and is not done: see its log", ours->name);
    } else if (theirs->node == ours->node || theirs->connection != TN_CHANNEL_CONTROL ||
               (arrival->dialled != TN_HELLO_NO_MEMBER && arrival->dialled != voter)) {
        tn__text_add(&why, "%s has the data directory of another member of etcd: check --data-dir",
                     theirs->name);
    } else {
        *answer = (struct tn__hello_answer){.member = voter};
    }
}

/* ---- Messages -------------------------------------------------------------------------------- */

void tn__takeover_connected(struct tn__takeover *takeover, uint32_t voter)
{
    takeover->unsent |= 1U << voter;
    /* `other` names a node whose data came from a different backup or migration than this voter's.
     * A new connection may mean that the operator has fixed that, so clear the name. If the
     * conflict remains, that node's next HELLO sets the name again. */
    takeover->other[0] = '\0';
}

/* Discard the disconnected voter's report that it is ready to migrate from etcd. While it is
 * disconnected, etcd may run again on its machine and change the files to be migrated. */
void tn__takeover_disconnected(struct tn__takeover *takeover, uint32_t voter)
{
    memset(takeover->prepared[voter], 0, sizeof(takeover->prepared[voter]));
}

bool tn__takeover_hear(struct tn__takeover *takeover, uint32_t voter, struct tn__span message)
{
    tn_assert(voter < takeover->options.count && voter != takeover->options.self);
    if (message.count < TN_TAKEOVER_PLAN_BYTES ||
        !tn__takeover_statement_read((struct tn__span){message.at + TN_TAKEOVER_PLAN_BYTES,
                                                       message.count - TN_TAKEOVER_PLAN_BYTES},
                                     &takeover->statements[voter])) {
        return false;
    }
    memcpy(takeover->prepared[voter], message.at, TN_TAKEOVER_PLAN_BYTES);
    takeover->heard |= 1U << voter;
    advance_takeover(takeover);
    return true;
}

tn_member_set tn__takeover_next(struct tn__takeover *takeover, uint8_t *bytes, size_t *count)
{
    uint32_t self = takeover->options.self;
    tn_member_set to = takeover->unsent & ~(1U << self);
    if (to == 0 || takeover->state == TN_TAKEOVER_READING) {
        return 0;
    }
    takeover->unsent = 0;
    memcpy(bytes, takeover->prepared[self], TN_TAKEOVER_PLAN_BYTES);
    *count = TN_TAKEOVER_PLAN_BYTES + tn__takeover_statement_write(&takeover->statements[self],
                                                                   bytes + TN_TAKEOVER_PLAN_BYTES);
    return to;
}

/* ---- Status texts for the operator ----------------------------------------------------------- */

static void add_voters(const struct tn__takeover *takeover, tn_member_set voters,
                       struct tn__text *text)
{
    for (const char *between = ""; voters != 0; voters &= voters - 1, between = ", ") {
        uint32_t i = (uint32_t)__builtin_ctz(voters);
        bool is_heard = (takeover->heard >> i & 1U) != 0;
        tn__text_add(text, "%s%s", between,
                     is_heard ? takeover->statements[i].name : takeover->options.names[i]);
    }
}

static tn_member_set say_waiting(const struct tn__takeover *takeover, struct tn__text *text)
{
    if (takeover->other[0] != '\0') {
        tn__text_add(text,
                     "%s has restored other data, or etcd has run here since. Stop all members. "
                     "Where a data directory has the file \"proxy\", " TN_STALE_FILES_UNDO
                     ". Then start all members again",
                     takeover->other);
        return 0;
    }
    tn_member_set missing = all_voters(takeover) & ~takeover->heard;
    if (missing != 0) {
        tn__text_add(text, "it waits for ");
        add_voters(takeover, missing, text);
        tn__text_add(text, ". Stop etcd there, and start tenured on its data directory. If a "
                           "member is lost, start etcd again at the others, and remove that one "
                           "first (etcdctl member remove)");
        return missing;
    }
    missing = all_voters(takeover) & ~prepared_for(takeover, takeover->plan.record.plan);
    missing = missing != 0 ? missing : 1U << takeover->plan.source;
    tn__text_add(text, "it is prepared, and waits for ");
    add_voters(takeover, missing, text);
    return missing;
}

tn_member_set tn__takeover_say(const struct tn__takeover *takeover, struct tn__text *text)
{
    const struct tn__takeover_statement *top = &takeover->statements[takeover->plan.source];
    switch (takeover->state) {
    case TN_TAKEOVER_READING:
        tn__text_add(text, "it reads etcd's database");
        break;
    case TN_TAKEOVER_STATED:
    case TN_TAKEOVER_PREPARED:
        return say_waiting(takeover, text);
    case TN_TAKEOVER_PREPARING:
        tn__text_add(text, "%s has the newest data, at revision %llu. This member %s", top->name,
                     (unsigned long long)top->revision,
                     takeover->plan.keeps ? "converts its own database" : "will copy the store");
        break;
    case TN_TAKEOVER_FENCING:
    case TN_TAKEOVER_MOVING:
        tn__text_add(text, "all members are prepared");
        break;
    case TN_TAKEOVER_DONE:
        tn__text_add(text, "done. The file \"proxy\" keeps etcd from starting on its old files");
        break;
    case TN_TAKEOVER_REFUSED:
        tn__text_add(text, "%s", takeover->why);
    }
    return 0;
}
