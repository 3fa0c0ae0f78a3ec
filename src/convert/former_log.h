/*
 * Converts the write-ahead log of release c710730. Segments, batches and the fixed part of a record
 * have the current layout (store/wal_codec.h). These fields differ:
 *
 *                                       c710730                      converted
 *   flag of a doubtful state            2                            1
 *   flag of an entry with its ballot    2                            1
 *   first slot of a record without      the lowest slot of the log   0
 *     entries
 *   header (envelope) of a payload      version 1, always 40 bytes   level 0, which has 40 bytes
 *   disk id in header and checksums     the former one               the new one
 *
 * Every byte keeps its offset. Intact data gets new checksums, and the rest is copied. So recovery
 * finds the same end, the same torn tail and the same damage as the old release would.
 *
 * A payload keeps its length and its digest. So the chained checksums (C3) stay equal on all
 * members, however long each log is, and a value that was only accepted can still be chosen.
 *
 * Nodes of c710730 never wrote an entry of the kind CONFIGURATION.
 */
#ifndef TN_CONVERT_FORMER_LOG_H
#define TN_CONVERT_FORMER_LOG_H

#include "base/buffer.h"
#include "store/file.h"

struct tn__former_log {
    /* Input, set by the caller. */
    const struct tn__files *files;
    const struct tn__memory *memory;
    tn__file directory;
    const uint8_t *cluster_id;
    const uint8_t *former_disk_id;
    const uint8_t *disk_id;
    uint32_t node;

    /* Output, collected while the WAL segments are read. */
    uint64_t segment_bytes; /* size of the largest segment */
    uint32_t group;         /* the highest consensus group id in the WAL */
    uint32_t other_node;    /* id of another member whose ballot is in the WAL; 0: none */
};

/*
 * Advance *number to the next segment's number, or set it to 0 if there is none. Errors: those of
 * listing the directory.
 */
int tn__former_log_next(const struct tn__former_log *log, uint64_t *number);

/*
 * Read a log segment, and write its converted bytes to `to`. If `to` is TN_FILE_NONE, only check
 * the segment. Errors: file errors, TN_ERROR_NO_MEMORY, TN_ERROR_NOT_EMPTY (it belongs to another
 * directory), TN_ERROR_VERSION (it was not written by the old release c710730).
 */
int tn__former_log_convert(struct tn__former_log *log, uint64_t number, tn__file to);

#endif
