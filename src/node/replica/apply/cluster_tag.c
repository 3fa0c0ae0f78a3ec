/* See cluster_tag.h. */
#include "node/replica/apply/cluster_tag.h"

#include "common/node_base/crc32c.h"
#include "node/replica/durable/recovery.h"

static uint32_t tag_of_id(const void *id, size_t bytes)
{
    uint32_t tag = tn__crc32c(0, id, bytes);
    return tag != 0 ? tag : 1;
}

bool tn__replica_has_accepted_loss(const struct tn__replica *replica)
{
    return replica->members.roster.has_accepted_loss != 0 ||
           (replica->recovery != NULL && replica->recovery->has_accepted_loss);
}

static uint32_t tag_of_cluster(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    const uint64_t restart_word = replica->frames.options.restart_word;
    if (tn__replica_has_accepted_loss(replica)) {
        return tag_of_id(&restart_word, sizeof(restart_word));
    }
    return roster->founded > 1 ? tag_of_id(roster->cluster_id, sizeof(roster->cluster_id)) : 0;
}

/* The tags of two keys of one id differ by at least 2^16. So their ranges of ids are 2^35 slots
 * apart (once_id.h). */
uint32_t tn__replica_cluster_tag(const struct tn__replica *replica, uint32_t key)
{
    uint32_t of_founding = key - key % TN_GROUP_KEY_STEP;
    uint32_t tag = tag_of_cluster(replica) + of_founding;
    return tag != 0 || of_founding == 0 ? tag : 1;
}
