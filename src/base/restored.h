/* Identifies the backup that a data directory was restored from. The node's metadata file keeps
 * this record until the member first serves. The configured members compare their records at
 * bootstrap (start/census.h).
 *
 *   offset  bytes  field (little-endian)
 *        0     16  backup
 *       16      8  revision
 *       24      8  ceiling
 *
 * Pure. */
#ifndef TN_BASE_RESTORED_H
#define TN_BASE_RESTORED_H

#include <string.h>

#include "base/bytes.h"

#define TN_RESTORED_BYTES 32U

/* In the peer handshake (HELLO), this value of `revision` marks a data directory that `tenure init`
 * has created and that has never served. */
#define TN_RESTORED_FOUNDED UINT64_MAX

/* The backup that a data directory was restored from. All zero: the directory is empty, or its
 * member has already served. */
struct tn__restored {
    uint8_t backup[16]; /* the beginning of the backup's SHA-256 */
    uint64_t revision;  /* the revision of the restored store, at least 1 */
    uint64_t ceiling;   /* upper bound of earlier ballots, computed by the restore (G4) */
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
