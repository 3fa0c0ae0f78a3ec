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

uint32_t tn__replica_cluster_tag(const struct tn__replica *replica)
{
    const struct tn__roster *roster = &replica->members.roster;
    const uint64_t restart_word = replica->frames.options.restart_word;
    if (tn__replica_has_accepted_loss(replica)) {
        return tag_of_id(&restart_word, sizeof(restart_word));
    }
    return roster->founded > 1 ? tag_of_id(roster->cluster_id, sizeof(roster->cluster_id)) : 0;
}
