/* See heavy_hitters.h.
 *
 * Clients choose the names. So a counter or a metric's label for each name would let a client fill
 * the member's memory, or Prometheus. */
#include "server/service/heavy_hitters.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/base/assert.h"

static_assert(TN_MEASURES_END * TN_HITTERS_KEPT <= TN_HITTERS_MAX / 2, "pruning frees half");

void tn__hitters_init(struct tn__hitters *hitters)
{
    memset(hitters, 0, offsetof(struct tn__hitters, items));
}

static void index_hitter(struct tn__hitters *hitters, uint32_t place)
{
    uint64_t at = hitters->items[place].hash;
    while (hitters->index[at % (2 * TN_HITTERS_MAX)] != 0) {
        at += 1;
    }
    hitters->index[at % (2 * TN_HITTERS_MAX)] = (uint16_t)(place + 1);
}

/* An upper bound on an item's true usage. It may be negative during a merge, because the other
 * table's floor is added last. */
static int64_t upper_bound_of(const struct tn__hitters *hitters, uint32_t place, uint32_t measure)
{
    const struct tn__hitter *item = &hitters->items[place];
    return (int64_t)(item->count.of[measure] + item->slack.of[measure] +
                     hitters->floor.of[measure]);
}

/* Set `stays` for the `kept` items that rank highest in a measure. */
static void choose_hitters(const struct tn__hitters *hitters, uint32_t measure, uint32_t kept,
                           bool by_count, bool stays[TN_HITTERS_MAX])
{
    struct {
        int64_t rank;
        uint32_t place;
    } best[TN_HITTERS_KEPT + 1];
    uint32_t count = 0;
    for (uint32_t place = 0; place < hitters->count; place++) {
        int64_t rank = by_count ? (int64_t)hitters->items[place].count.of[measure]
                                : upper_bound_of(hitters, place, measure);
        uint32_t at = count;
        for (; at > 0 && best[at - 1].rank < rank; at--) {
            best[at] = best[at - 1];
        }
        best[at].rank = rank;
        best[at].place = place;
        count += count < kept ? 1 : 0;
    }
    for (uint32_t i = 0; i < count && best[i].rank > 0; i++) {
        stays[best[i].place] = true;
    }
}

static void prune_hitters(struct tn__hitters *hitters, uint32_t kept, bool by_count)
{
    bool stays[TN_HITTERS_MAX] = {0};
    struct tn__usage floor = hitters->floor;
    tn_assert(kept <= TN_HITTERS_KEPT);
    for (uint32_t measure = 0; measure < TN_MEASURES_END; measure++) {
        choose_hitters(hitters, measure, kept, by_count, stays);
    }
    for (uint32_t place = 0; place < hitters->count; place++) {
        for (uint32_t measure = 0; measure < TN_MEASURES_END && !stays[place]; measure++) {
            int64_t bound = upper_bound_of(hitters, place, measure);
            if (bound > (int64_t)floor.of[measure]) {
                floor.of[measure] = (uint64_t)bound;
            }
        }
    }
    const struct tn__usage rise = tn__usage_minus(floor, &hitters->floor);
    uint32_t count = hitters->count;
    tn__hitters_init(hitters);
    hitters->floor = floor;
    for (uint32_t place = 0; place < count; place++) {
        if (stays[place]) {
            struct tn__hitter *item = &hitters->items[hitters->count];
            memmove(item, &hitters->items[place], sizeof(*item));
            item->slack = tn__usage_minus(item->slack, &rise); /* keep the item's error unchanged */
            index_hitter(hitters, hitters->count++);
        }
    }
}

struct tn__hitter *tn__hitters_insert(struct tn__hitters *hitters, uint64_t hash,
                                      struct tn__span name)
{
    tn_assert(name.count <= TN_HITTER_NAME_BYTES_MAX);
    if (hitters->count == TN_HITTERS_MAX) {
        prune_hitters(hitters, TN_HITTERS_KEPT, false);
    }
    struct tn__hitter *item = &hitters->items[hitters->count];
    item->hash = hash;
    item->count = item->slack = (struct tn__usage){{0}};
    item->subject = (struct tn__majority){0};
    item->name_bytes = (uint8_t)name.count;
    if (name.count > 0) {
        memcpy(item->name, name.at, name.count);
    }
    index_hitter(hitters, hitters->count++);
    return item;
}

struct tn__hitter *tn__hitters_merge_item(struct tn__hitters *hitters, uint64_t seed,
                                          struct tn__span name, const struct tn__usage *count,
                                          const struct tn__usage *slack)
{
    uint64_t hash = XXH3_64bits_withSeed(name.at, name.count, seed);
    struct tn__hitter *item = tn__hitters_find(hitters, hash);
    item = item != NULL ? item : tn__hitters_insert(hitters, hash, name);
    tn__usage_add(&item->count, count);
    tn__usage_add(&item->slack, slack);
    return item;
}

void tn__hitters_merge(struct tn__hitters *hitters, uint64_t seed, const struct tn__hitters *other)
{
    for (uint32_t i = 0; i < other->count; i++) {
        const struct tn__hitter *item = &other->items[i];
        struct tn__hitter *sum =
            tn__hitters_merge_item(hitters, seed, (struct tn__span){item->name, item->name_bytes},
                                   &item->count, &item->slack);
        tn__majority_add(&sum->subject, item->subject);
    }
    tn__usage_add(&hitters->floor, &other->floor);
}

void tn__hitters_truncate(struct tn__hitters *hitters, uint32_t kept)
{
    prune_hitters(hitters, kept, true);
}
