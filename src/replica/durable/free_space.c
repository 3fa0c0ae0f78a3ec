/* See free_space.h. */
#include "replica/durable/free_space.h"

#include "base/conditions.h"
#include "base/numbers.h"

/* A witness frees its files a few seconds after it has dropped their values. */
#define FREEING_NS (5 * TN_SECOND)

/* Keeps the sums below from overflowing. No disk is that large. */
#define NEED_BYTES_MAX (UINT64_MAX / 8)

uint64_t tn__free_space_usable(uint64_t free_bytes, uint64_t free_inodes)
{
    if (free_inodes < TN_SPACE_FULL_INODES) {
        return 0;
    }
    return free_inodes < TN_SPACE_LOW_INODES ? tn__smaller(free_bytes, TN_SPACE_FULL_BYTES)
                                             : free_bytes;
}

void tn__free_space_update(struct tn__free_space *space, uint64_t free_bytes,
                           const struct tn__space_needs *needs, tn_time now)
{
    uint64_t least = TN_SPACE_FULL_BYTES + tn__smaller(needs->copy_bytes, NEED_BYTES_MAX);
    /* The WAL may hold as much that is not needed as what is (store/wal_move.c). */
    uint64_t witnessed = 2 * tn__smaller(needs->witness_bytes, NEED_BYTES_MAX);
    space->free_bytes = free_bytes;
    space->wanted_bytes = tn__larger(least, needs->segment_bytes + witnessed);
    if (free_bytes >= space->wanted_bytes) {
        space->small_at = 0;
    } else if (space->small_at == 0) {
        space->small_at = now + FREEING_NS;
    }
    bool is_small = space->small_at != 0 && now >= space->small_at;
    space->condition = free_bytes < least                  ? TN_TROUBLE_DISK_FULL
                       : free_bytes < needs->segment_bytes ? TN_TROUBLE_DISK_LOW
                       : is_small                          ? TN_TROUBLE_DISK_SMALL
                                                           : 0;
}
