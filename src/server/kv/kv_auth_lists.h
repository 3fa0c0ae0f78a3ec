/* The sorted lists of kv_auth.h, for the files that alter them. */
#ifndef TN_KV_KV_AUTH_LISTS_H
#define TN_KV_KV_AUTH_LISTS_H

#include <string.h>

#include "server/kv/kv_auth.h"
#include "server/kv/kv_range.h"

/* The place of a name in a list, or where it belongs. Each item begins with its name. */
static inline size_t tn__kv_place_of_name(const void *items, size_t count, size_t item_bytes,
                                          struct tn__span name, bool *found)
{
    const uint8_t *first = items;
    size_t low = 0;
    size_t high = count;
    *found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct tn__span *other = (const void *)(first + middle * item_bytes);
        int order = tn__span_compare(*other, name);
        *found = *found || order == 0;
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* A list of `count` items has memory for at least so many: the next power of two. */
static inline size_t tn__kv_list_capacity(size_t count)
{
    return count <= 1 ? count : (size_t)1 << (64 - __builtin_clzll(count - 1));
}

/* The list, or a copy of it, with a zeroed item at a place. */
static inline void *tn__kv_insert_item(struct tn__kv_auth *auth, void *items, size_t count,
                                       size_t item_bytes, size_t place)
{
    uint8_t *first = items;
    if (count == tn__kv_list_capacity(count)) {
        first = tn__kv_take(&auth->arena, tn__kv_list_capacity(count + 1) * item_bytes);
        if (count > 0) {
            memcpy(first, items, count * item_bytes);
        }
    }
    uint8_t *item = first + place * item_bytes;
    memmove(item + item_bytes, item, (count - place) * item_bytes);
    memset(item, 0, item_bytes);
    return first;
}

/* Close the gap of an item that is taken out; `count` is what is left. */
static inline void tn__kv_close_gap(void *items, size_t count, size_t item_bytes, size_t place)
{
    uint8_t *gap = (uint8_t *)items + place * item_bytes;
    memmove(gap, gap + item_bytes, (count - place) * item_bytes);
}

#define PLACE_OF(list, name, found)                                                                \
    tn__kv_place_of_name((list).at, (list).count, sizeof((list).at[0]), name, found)
#define INSERT(auth, list, place)                                                                  \
    ((list).at = tn__kv_insert_item(auth, (list).at, (list).count, sizeof((list).at[0]), place),   \
     (list).count += 1, &(list).at[place])
#define TAKE_OUT(list, place)                                                                      \
    ((list).count -= 1, tn__kv_close_gap((list).at, (list).count, sizeof((list).at[0]), place))

#endif
