/* See backup_rule.h.
 *
 * The identity is in the header, and not in an extended attribute, which copies and pipes lose.
 * Each new single server gets a random cluster id, so that an emptied one counts as another
 * cluster. After a restore the command succeeds, or a nightly job would save nothing until an
 * operator notices.
 *
 * Scheduled backups also have a tag of the cluster in their names, because a member keeps the
 * newest backup of each cluster, and older backups have no identity. The tag follows the time, so
 * that the newest file sorts last. */
#include "node/replica/durable/backup_rule.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "common/node_base/group_keys.h"
#include "paxos/disk/recovery_ceiling.h"

struct tn__backup_origin tn__backup_origin_of(const struct tn__roster *roster,
                                              const uint8_t name_hash[16], uint32_t level,
                                              uint64_t ceiling)
{
    /* A new member's own ceiling is low until it has seen a ballot. Its backup must still show that
     * the restore came after the former backup. */
    struct tn__backup_origin origin = {
        .ceiling = tn__larger(ceiling, roster->founded > 1 ? roster->ceiling : 0)};
    if (level >= TN_FEATURE_BACKUP_IDENTITY) {
        memcpy(origin.cluster_id, roster->cluster_id, sizeof(origin.cluster_id));
        memcpy(origin.name_hash, name_hash, sizeof(origin.name_hash));
        origin.founded = roster->founded;
    }
    return origin;
}

struct tn__backup_origin tn__backup_origin_stored(const struct tn__node_record *record)
{
    return tn__backup_origin_of(&record->members, record->cluster_id, record->level,
                                tn__stored_ceiling(record));
}

static bool origins_have_other_names(const struct tn__backup_origin *a,
                                     const struct tn__backup_origin *b)
{
    return !tn__all_zero(a->name_hash, sizeof(a->name_hash)) &&
           !tn__all_zero(b->name_hash, sizeof(b->name_hash)) &&
           memcmp(a->name_hash, b->name_hash, sizeof(a->name_hash)) != 0;
}

enum tn__backup_verdict tn__backup_verdict(const struct tn__backup_description *former,
                                           const struct tn__backup_description *made)
{
    const struct tn__backup_origin *before = &former->origin;
    const struct tn__backup_origin *after = &made->origin;
    if (origins_have_other_names(before, after)) {
        return TN_BACKUP_REFUSE_NAME;
    }
    if (former->key == TN_NO_GROUP) {
        return after->founded != 0 ? TN_BACKUP_KEEP_UNIDENTIFIED : TN_BACKUP_REPLACE;
    }
    if (((former->key ^ made->key) & TN_GROUP_ID_MAX) != 0) {
        return TN_BACKUP_REFUSE_GROUP;
    }
    /* The slots of a higher key are not comparable. A lower key proves nothing by itself, because a
     * restore of the cluster gives each group its first key again. */
    bool is_earlier = made->key <= former->key && made->position < former->position;
    if (before->founded == 0) {
        return is_earlier                 ? TN_BACKUP_REFUSE_EARLIER
               : made->key != former->key ? TN_BACKUP_KEEP_REFOUNDED
               : after->founded != 0      ? TN_BACKUP_KEEP_UNIDENTIFIED
                                          : TN_BACKUP_REPLACE;
    }
    if (memcmp(before->cluster_id, after->cluster_id, sizeof(before->cluster_id)) == 0) {
        return is_earlier || made->key < former->key ? TN_BACKUP_REFUSE_EARLIER
               : made->key > former->key             ? TN_BACKUP_KEEP_REFOUNDED
                                                     : TN_BACKUP_REPLACE;
    }
    if (after->founded > 1 && after->ceiling > before->ceiling) {
        return TN_BACKUP_KEEP_RESTORED;
    }
    return is_earlier ? TN_BACKUP_REFUSE_EARLIER : TN_BACKUP_REFUSE_CLUSTER;
}
