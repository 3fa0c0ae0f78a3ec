/* The rules of levels.h. */
#include "node/replica/peers/levels.h"

#include "common/base/assert.h"

void tn__levels_init(struct tn__levels *levels, uint32_t known, uint32_t stored, uint64_t question)
{
    *levels = (struct tn__levels){
        .known = known, .decided = stored, .stored = stored, .used = stored, .question = question};
    tn__levels_check(levels);
}

void tn__levels_learn(struct tn__levels *levels, uint32_t level)
{
    tn_assert(level <= levels->known);
    levels->decided = level > levels->decided ? level : levels->decided;
}

void tn__levels_connected(struct tn__levels *levels, uint32_t member,
                          const struct tn__program *program)
{
    tn_assert(member < TN_MEMBERS_MAX && program->known >= levels->decided);
    levels->peers[member] = (struct tn__levels_peer){
        .known = program->known, .stored = program->level, .has_disk = program->has_disk};
    /* Ask all members again whether they support the next feature level, because this peer may have
     * started after the last query (U2). */
    levels->asked_version = 0;
    tn__levels_learn(levels, program->level);
}

void tn__levels_disconnected(struct tn__levels *levels, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    /* Discard the feature levels that the peer announced in its handshake (U1). */
    levels->peers[member] = (struct tn__levels_peer){0};
}

uint32_t tn__levels_next(const struct tn__levels *levels, tn_member_set others)
{
    uint32_t level = levels->known;
    for (; others != 0; others &= others - 1) {
        const struct tn__levels_peer *peer = &levels->peers[__builtin_ctz(others)];
        uint32_t announced = peer->has_disk ? peer->known : 0;
        level = announced < level ? announced : level;
    }
    return level > levels->decided ? level : 0;
}

tn_member_set tn__levels_ask(struct tn__levels *levels, tn_member_set others, uint32_t version)
{
    tn_assert(version != 0 && tn__levels_next(levels, others) != 0);
    if (levels->asked_version != version) {
        levels->asked_version = version;
        levels->question += 1;
        levels->answered = 0;
    }
    return others & ~levels->answered;
}

void tn__levels_hear(struct tn__levels *levels, uint32_t member,
                     const struct tn__level_message *message)
{
    tn_assert(member < TN_MEMBERS_MAX);
    struct tn__levels_peer *peer = &levels->peers[member];
    if (message->kind == TN_LEVEL_MESSAGE_ANSWER && message->question == levels->question) {
        levels->answered |= 1U << member;
    }
    peer->stored = message->stored > peer->stored ? message->stored : peer->stored;
    tn__levels_learn(levels, message->stored);
}

void tn__levels_written(struct tn__levels *levels, uint32_t level)
{
    tn_assert(level <= levels->decided);
    levels->stored = level > levels->stored ? level : levels->stored;
}

/* The highest feature level (cluster version) that this member may use (U4). It is limited by the
 * level saved on this member's disk, and by the level that each connected peer supports. */
static uint32_t usable_level(const struct tn__levels *levels)
{
    uint32_t level = levels->stored;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        uint32_t known = levels->peers[i].known;
        level = known != 0 && known < level ? known : level;
    }
    return level;
}

void tn__levels_use(struct tn__levels *levels, bool has_waited)
{
    uint32_t level = usable_level(levels);
    for (uint32_t i = 0; i < TN_MEMBERS_MAX && !has_waited; i++) {
        const struct tn__levels_peer *peer = &levels->peers[i];
        level = peer->known != 0 && peer->stored < level ? peer->stored : level;
    }
    levels->used = level > levels->used ? level : levels->used;
}

bool tn__levels_take(struct tn__levels *levels, uint32_t level)
{
    if (level > levels->used) {
        tn__levels_learn(levels, level);
        /* A member normally waits for its peers to save a new feature level (cluster version)
         * before it uses that level. Skip the wait here: a received message already uses the level,
         * and this member may need the same level to forward that message. */
        tn__levels_use(levels, true);
    }
    return level <= levels->used;
}

void tn__levels_check(const struct tn__levels *levels)
{
    /* The feature levels (cluster versions) are ordered: the level in use <= the level stored on
     * disk <= the level that the cluster has decided <= the highest level that this program
     * supports (invariant 1 of levels.h). */
    tn_assert(levels->used >= TN_FEATURE_LEVEL_FIRST && levels->used <= levels->stored);
    tn_assert(levels->stored <= levels->decided && levels->decided <= levels->known);
    tn_assert(levels->used <= usable_level(levels)); /* invariant 2: each peer supports the level */
}
