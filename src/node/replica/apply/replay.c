/* The rules of replay.h. */
#include "node/replica/apply/replay.h"

#include "common/base/assert.h"
#include "common/base/numbers.h"

void tn__replay_set_end(struct tn__replay *replay, uint64_t executed, uint64_t committed)
{
    *replay = (struct tn__replay){
        .has_end = true, .end = committed, .backlog = committed - tn__smaller(executed, committed)};
}

void tn__replay_follow(struct tn__replay *replay, uint64_t executed, uint64_t committed)
{
    tn_assert(replay->has_end);
    if (executed < replay->end && replay->end < committed &&
        committed - executed <= replay->backlog / 4 * 3) {
        tn__replay_set_end(replay, executed, committed);
    }
}
