/* The once-only id that a registration gives (N4).
 *
 * In a founded cluster the id is the slot of the registration. A recovered or restored cluster may
 * use the slots of a lost one again, whose clients still have their ids. Its data may have no trace
 * of those slots. So from feature level 6 on, each of its registrations carries a *cluster tag*,
 * which comes from the random id of the cluster. The tag selects a range of ids:
 *
 *   id = 2^52 + tag * 2^19 + slot
 *
 * That is above all slots, and below 2^53, so that a double holds it exactly. The ranges of two
 * tagged clusters with up to n slots each overlap with a probability of about 2^-32 + n * 2^-50.
 *
 * A survivor may start below that level. Its registrations wait while the level can rise. Beside a
 * member of an older release they have no tag, because that member takes the slot as the id.
 *
 * A single node that has accepted a loss (W3) uses lost slots again, too, but keeps its cluster id.
 * So it takes its tag from the random id of each start. Members that join it do not know of the
 * loss.
 *
 * The tag is in the log, so that a replay in a later cluster gives the same ids. */
#ifndef TN_REPLICA_ONCE_ID_H
#define TN_REPLICA_ONCE_ID_H

#include "base/crc32c.h"
#include "base/roster.h"

#define TN_TAGGED_ID_MIN (1ULL << 52)
#define TN_TAGGED_ID_STEP (1ULL << 19)

/* 0: the cluster is neither recovered nor restored. */
static inline uint32_t tn__cluster_tag(const struct tn__roster *roster)
{
    if (roster->founded <= 1) {
        return 0;
    }
    uint32_t tag = tn__crc32c(0, roster->cluster_id, sizeof(roster->cluster_id));
    return tag != 0 ? tag : 1;
}

static inline uint32_t tn__loss_tag(uint64_t restart_word)
{
    uint32_t tag = tn__crc32c(0, &restart_word, sizeof(restart_word));
    return tag != 0 ? tag : 1;
}

static inline uint64_t tn__once_id(uint32_t tag, uint64_t slot)
{
    return tag != 0 ? TN_TAGGED_ID_MIN + tag * TN_TAGGED_ID_STEP + slot : slot;
}

static inline bool tn__once_id_is_tagged(uint64_t id)
{
    return id / TN_TAGGED_ID_MIN == 1;
}

/* The first slot after `after` in which a registration can give this id, with any tag. */
static inline uint64_t tn__once_id_next_slot(uint64_t id, uint64_t after)
{
    return after + 1 + (id - after - 1) % TN_TAGGED_ID_STEP;
}

#endif
