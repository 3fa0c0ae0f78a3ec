/* Automatic compaction: which revision a store may compact, so that enough of its history is left.
 *
 *   by time     Ten looks cover the time that is kept. The revision of the tenth look before this
 *               one is compacted. So a tenth more than the wanted time is kept at most.
 *   by number   Every 5 minutes, all but the last revisions are compacted.
 *
 * All members look, and the leader compacts. So a new leader goes on where the former one was.
 *
 * A member may restart more often than the time that is kept. So its host saves the revisions that
 * it has seen, and resumes with them. Only the time in which the member runs counts. So a wrong
 * date, or a record that is old or lost, never causes an early compaction. */
#ifndef TN_KV_KV_HISTORY_H
#define TN_KV_KV_HISTORY_H

#include <stdint.h>

#include <tenure/types.h>

#define TN_KV_HISTORY_LOOKS 10U

struct tn__kv_history {
    tn_time keep_ns;         /* set this one */
    uint64_t keep_revisions; /* or this one; both 0: nothing is compacted */
    tn_time next;            /* when the next look is due */
    uint64_t looks;
    int64_t seen[TN_KV_HISTORY_LOOKS]; /* the revisions of the last looks, by time */
};

/* Call this often, with the store's revision. Returns the revision to compact; 0: none now. */
int64_t tn__kv_history_look(struct tn__kv_history *history, tn_time now, int64_t revision);

/* keep_ns | time until the next look | `seen`, the oldest first | CRC-32C */
#define TN_KV_HISTORY_RECORD_BYTES (8U * (2 + TN_KV_HISTORY_LOOKS) + 4)

void tn__kv_history_save(const struct tn__kv_history *history, tn_time now,
                         uint8_t record[TN_KV_HISTORY_RECORD_BYTES]);

/* Call this before the first look. It ignores a record that is damaged or has another keep_ns, and
 * revisions above the store's. */
void tn__kv_history_resume(struct tn__kv_history *history, tn_time now, int64_t revision,
                           const uint8_t record[TN_KV_HISTORY_RECORD_BYTES]);

#endif
