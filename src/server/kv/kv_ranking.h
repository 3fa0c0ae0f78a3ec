/* A bounded list of items that use a part of a limit, those with the largest part first. Items with
 * equal parts keep their order. */
#ifndef TN_KV_KV_RANKING_H
#define TN_KV_KV_RANKING_H

#include <string.h>

#include "server/kv/kv_range.h"

struct tn__kv_ranking {
    void *items;
    double *parts;
    size_t item_bytes;
    size_t count;
    size_t count_max;
};

static inline struct tn__kv_ranking tn__kv_ranking_of(struct tn__arena *arena, size_t item_bytes,
                                                      size_t count_max)
{
    /* One more item than is kept: a new one pushes the last one there. */
    struct tn__kv_ranking ranking = {.item_bytes = item_bytes, .count_max = count_max};
    ranking.items = tn__kv_take(arena, (count_max + 1) * item_bytes);
    ranking.parts = tn__kv_take(arena, (count_max + 1) * sizeof(ranking.parts[0]));
    return ranking;
}

/* Add a copy of the item. `limit` is not 0. */
static inline void tn__kv_ranking_add(struct tn__kv_ranking *ranking, const void *item,
                                      uint64_t used, uint64_t limit)
{
    double part = (double)used / (double)limit;
    size_t at = ranking->count;
    for (; at > 0 && ranking->parts[at - 1] < part; at--) {
        ranking->parts[at] = ranking->parts[at - 1];
    }
    uint8_t *place = (uint8_t *)ranking->items + at * ranking->item_bytes;
    memmove(place + ranking->item_bytes, place, (ranking->count - at) * ranking->item_bytes);
    memcpy(place, item, ranking->item_bytes);
    ranking->parts[at] = part;
    ranking->count += ranking->count < ranking->count_max;
}

#endif
