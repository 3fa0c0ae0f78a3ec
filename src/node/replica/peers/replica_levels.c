/*
 * Raises the feature level (cluster version) on this node. levels.h has the rules, U1 to U5.
 *
 * Handshakes, network frames, committed log entries and completed disk writes update
 * replica->levels. After each update, follow_levels() acts on the stage that a new level has
 * reached:
 *
 *   decided  The cluster has committed the level. The runtime (the I/O layer) disconnects peers
 *            that do not support the level, and writes it to disk.
 *   stored   The level is on disk. This node notifies the other members.
 *   used     This node's frames and proposals carry the level.
 *
 * The voter that coordinates membership changes (replica_seen.h) asks all members to confirm
 * that they support a new level, and then proposes it. Frames and disk writes can be lost, so both
 * are retried. A member that can't store the level can't send that level's reports either. So with
 * each retry it repeats the notice of its former level, which the others take as a disk fault.
 *
 * Invariant: while a level can be proposed, or is decided and not yet used, the timer
 * members.look_at is set. A node without a data directory needs no timer. It counts a level as
 * stored at once, and produces no data in that level's format before it has received a frame with
 * that level.
 */
#include <tenure/error.h>

#include "paxos/lease/quorum.h"
#include "node/replica/replica.h"

/* The interval between the queries that confirm that all members support a new feature level. */
#define LEVEL_QUERY_NS (100 * TN_MILLISECOND)

/* How long this member waits for its peers to save a new feature level (cluster version), before it
 * uses the level anyway. Also the retry interval for saving the level on its own disk. */
#define STORE_NS TN_SECOND

static void send_level_message(struct tn__replica *replica, tn_member_set to,
                               enum tn__level_message_kind kind, uint64_t question)
{
    const struct tn__level_message message = {
        .kind = (uint8_t)kind, .stored = (uint8_t)replica->levels.stored, .question = question};
    tn__frames_send_level(&replica->frames, to, &message);
}

static tn_member_set other_members(const struct tn__replica *replica)
{
    return tn__roster_members(&replica->members.roster) &
           ~tn__member_bit(replica->frames.options.self);
}

static void show_levels(struct tn__replica *replica)
{
    replica->members.level_until = replica->now + STORE_NS;
    tn__replica_look_at_members(replica, replica->members.level_until);
    if (replica->world.levels != NULL) {
        replica->world.levels(replica->world.context, &replica->levels);
    }
}

/* Compare replica->levels, the state of the feature level (cluster version), with its previous
 * value `former`. Notify the peers of a newly stored level, and the I/O layer of any change. */
static void follow_levels(struct tn__replica *replica, const struct tn__levels *former)
{
    struct tn__levels *levels = &replica->levels;
    if (replica->members.roster.version == 0) {
        tn__levels_written(levels, levels->decided); /* there is no node file */
    }
    if (levels->stored > former->stored) {
        send_level_message(replica, other_members(replica), TN_LEVEL_MESSAGE_NOTICE, 0);
    }
    tn__levels_use(levels, false);
    replica->frames.level = levels->used;
    if (levels->used > former->used) {
        tn__replica_make_all_due(replica);
    }
    if (levels->decided > former->decided || levels->stored > former->stored ||
        levels->used > former->used) {
        show_levels(replica);
    }
}

void tn__replica_announced(struct tn__replica *replica, uint32_t member,
                           const struct tn__program *program)
{
    struct tn__levels *levels = &replica->levels;
    const struct tn__levels former = *levels;
    tn__levels_connected(levels, member, program);
    replica->frames.versions[member] =
        tn__protocol_of_level(program->known < levels->known ? program->known : levels->known);
    follow_levels(replica, &former);
    if (tn__levels_next(levels, other_members(replica)) != 0) {
        tn__replica_look_at_members(replica, replica->now);
    }
}

void tn__replica_learn_level(struct tn__replica *replica, uint32_t level)
{
    const struct tn__levels former = replica->levels;
    tn__levels_learn(&replica->levels, level);
    follow_levels(replica, &former);
}

bool tn__replica_takes_level(struct tn__replica *replica, uint32_t level)
{
    const struct tn__levels former = replica->levels;
    bool takes = tn__levels_take(&replica->levels, level);
    follow_levels(replica, &former);
    return takes;
}

enum tn__frame_fault tn__replica_take_level_message(struct tn__replica *replica, uint32_t member,
                                                    const uint8_t *bytes)
{
    struct tn__level_message message;
    const struct tn__levels former = replica->levels;
    if (member >= TN_MEMBERS_MAX || !tn__level_message_read(bytes, &message)) {
        return TN_FRAME_FAULT_ITEM;
    }
    if (message.stored > former.known) {
        return TN_FRAME_FAULT_PROTOCOL;
    }
    tn__levels_hear(&replica->levels, member, &message);
    follow_levels(replica, &former);
    if (message.kind == TN_LEVEL_MESSAGE_NOTICE && message.stored < replica->levels.used) {
        replica->health.below_level |= tn__member_bit(member);
    }
    if (message.kind == TN_LEVEL_MESSAGE_QUESTION) {
        send_level_message(replica, tn__member_bit(member), TN_LEVEL_MESSAGE_ANSWER,
                           message.question);
        /* Open the cluster log (the replicated log of the membership), because the sender will
         * propose the new feature level in it. */
        tn__replica_want_cluster_log(replica);
    } else if (replica->levels.answered != former.answered &&
               replica->levels.answered == other_members(replica)) {
        tn__replica_look_at_members(replica, replica->now);
    }
    return TN_FRAME_FAULT_NONE;
}

void tn__replica_level_written(struct tn__replica *replica, uint32_t level, tn_time now,
                               uint64_t random)
{
    const struct tn__levels former = replica->levels;
    tn__replica_enter(replica, now, random);
    tn__levels_written(&replica->levels, level);
    follow_levels(replica, &former);
}

/* Ask the other members to confirm that they support `level`, a new feature level (cluster
 * version). Skip those that have already confirmed. If all have confirmed, propose `level` instead
 * (U2). */
static void query_or_propose(struct tn__replica *replica, uint32_t level)
{
    uint32_t version = replica->members.roster.version;
    tn_member_set silent = tn__levels_ask(&replica->levels, other_members(replica), version);
    if (silent != 0) {
        send_level_message(replica, silent, TN_LEVEL_MESSAGE_QUESTION, replica->levels.question);
        tn__replica_want_cluster_log(replica);
        return;
    }
    uint8_t bytes[TN_ENVELOPE_BYTES_MIN + TN_LEVEL_VALUE_BYTES];
    tn__level_value_write(bytes + TN_ENVELOPE_BYTES_MIN, level, version);
    (void)tn__replica_decide(replica, bytes, sizeof(bytes)); /* a failed proposal is retried */
}

void tn__replica_do_levels(struct tn__replica *replica, bool coordinates)
{
    struct tn__replica_members *members = &replica->members;
    struct tn__levels *levels = &replica->levels;
    const struct tn__levels former = *levels;
    bool has_waited = levels->used < levels->decided && replica->now >= members->level_until;
    uint32_t decided = tn__cluster_log_take_level(&members->cluster_log);
    if (decided != 0) {
        tn__levels_learn(levels, decided);
        members->proposed_until = 0; /* this proposal is committed, so the next need not wait */
    }
    tn__levels_use(levels, has_waited);
    follow_levels(replica, &former);
    if (levels->used < levels->decided && replica->now >= members->level_until) {
        show_levels(replica); /* retry: the write of the node file has failed, or is slow */
        send_level_message(replica, other_members(replica), TN_LEVEL_MESSAGE_NOTICE, 0);
    } else if (levels->used < levels->decided) {
        tn__replica_look_at_members(replica, members->level_until);
    }
    uint32_t next = tn__levels_next(levels, other_members(replica));
    if (next != 0 && coordinates) {
        query_or_propose(replica, next);
    }
    if (next != 0) {
        tn__replica_look_at_members(replica, replica->now + LEVEL_QUERY_NS);
    }
}
