/* Identifies the backup that a data directory was restored from. The node's metadata file keeps
 * this record until the node first runs as a member of the new cluster. At bootstrap, the nodes of
 * the initial member list compare their records (node/start/census.h).
 *
 *   offset  bytes  field (little-endian)
 *        0     16  backup: the beginning of its SHA-256
 *       16      8  revision of the restored store
 *       24      8  ceiling: an upper bound of the Paxos ballots that the old cluster has used
 *
 * The functions in this header do no I/O. */
#ifndef TN_BASE_RESTORED_H
#define TN_BASE_RESTORED_H

#include <string.h>

#include "common/base/bytes.h"

#define TN_RESTORED_BYTES 32U

/* In the peer handshake (HELLO), this value of `revision` marks a data directory that `tenure init`
 * has created and that has never served. */
#define TN_RESTORED_FOUNDED UINT64_MAX

/* The backup that a data directory was restored from. All zero: the directory was not restored, or
 * the record was cleared when the node first ran as a member of the new cluster. */
struct tn__restored {
    uint8_t backup[16]; /* the beginning of the backup's SHA-256 */
    uint64_t revision;  /* the key-value store's revision after the restore, at least 1 */
    /* An upper bound of the Paxos ballots (like Raft terms) that the old cluster has used. The
     * restore computes it, and the new cluster uses only higher ballots (G4). */
    uint64_t ceiling;
};

static inline bool tn__is_restored(const struct tn__restored *restored)
{
    return restored->revision != 0;
}

static inline void tn__restored_write(uint8_t *bytes, const struct tn__restored *restored)
{
    memcpy(bytes, restored->backup, sizeof(restored->backup));
    tn__put_u64(bytes + 16, restored->revision);
    tn__put_u64(bytes + 24, restored->ceiling);
}

static inline struct tn__restored tn__restored_read(const uint8_t *bytes)
{
    struct tn__restored restored = {.revision = tn__get_u64(bytes + 16),
                                    .ceiling = tn__get_u64(bytes + 24)};
    memcpy(restored.backup, bytes, sizeof(restored.backup));
    return restored;
}

#endif
