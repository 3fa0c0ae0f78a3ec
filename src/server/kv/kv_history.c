/* Automatic compaction: see kv_history.h. */
#include "server/kv/kv_history.h"

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/crc32c.h"
#include "common/base/numbers.h"

#define REVISIONS_LOOK_NS (300 * TN_SECOND)
#define HISTORY_CHECKED_BYTES (TN_KV_HISTORY_RECORD_BYTES - 4)

int64_t tn__kv_history_look(struct tn__kv_history *history, tn_time now, int64_t revision)
{
    tn_assert(revision > 0 && (history->keep_ns == 0 || history->keep_revisions == 0));
    bool by_time = history->keep_ns > 0;
    if ((!by_time && history->keep_revisions == 0) || now < history->next) {
        return 0;
    }
    if (!by_time) {
        history->next = now + REVISIONS_LOOK_NS;
        return (uint64_t)revision > history->keep_revisions
                   ? revision - (int64_t)history->keep_revisions
                   : 0;
    }
    history->next = now + history->keep_ns / TN_KV_HISTORY_LOOKS + 1; /* never too early */
    int64_t *seen = &history->seen[history->looks % TN_KV_HISTORY_LOOKS];
    int64_t oldest = *seen; /* 0 in the first round */
    *seen = revision;
    history->looks += 1;
    return oldest;
}

void tn__kv_history_save(const struct tn__kv_history *history, tn_time now,
                         uint8_t record[TN_KV_HISTORY_RECORD_BYTES])
{
    tn__put_u64(record, history->keep_ns);
    tn__put_u64(record + 8, history->next > now ? history->next - now : 0);
    for (size_t i = 0; i < TN_KV_HISTORY_LOOKS; i++) {
        int64_t seen = history->seen[(history->looks + i) % TN_KV_HISTORY_LOOKS];
        tn__put_u64(record + 16 + 8 * i, (uint64_t)seen);
    }
    tn__put_u32(record + HISTORY_CHECKED_BYTES, tn__crc32c(0, record, HISTORY_CHECKED_BYTES));
}

void tn__kv_history_resume(struct tn__kv_history *history, tn_time now, int64_t revision,
                           const uint8_t record[TN_KV_HISTORY_RECORD_BYTES])
{
    tn_assert(history->looks == 0);
    uint32_t checksum = tn__crc32c(0, record, HISTORY_CHECKED_BYTES);
    if (tn__get_u32(record + HISTORY_CHECKED_BYTES) != checksum ||
        tn__get_u64(record) != history->keep_ns) {
        return;
    }
    history->next = now + tn__smaller(tn__get_u64(record + 8), history->keep_ns);
    for (size_t i = 0; i < TN_KV_HISTORY_LOOKS; i++) {
        uint64_t seen = tn__get_u64(record + 16 + 8 * i);
        history->seen[i] = seen <= (uint64_t)revision ? (int64_t)seen : 0;
    }
}
