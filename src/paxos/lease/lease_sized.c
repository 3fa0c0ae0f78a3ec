/*
 * The functions of tenure/lease.h whose structs may grow in later releases.
 * common/node_base/sizes.h converts between the caller's version of a struct and the library's.
 */
#include "common/base/assert.h"
#include "common/node_base/sizes.h"

int tn_lease_options_complete_sized(const struct tn_size *sizes, struct tn_lease_options *options,
                                    char *why, size_t why_size)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_options, options);
    if (!sized.is_whole) {
        return tn__sizes_refuse(sized.id, why, why_size);
    }
    int error = tn__own_lease_options_complete(sized.own, why, why_size);
    (void)tn__sized_give(&sized);
    return error;
}

/*
 * Return the caller's options in the library's version of the struct. A caller built with an older
 * header has a smaller struct, which lacks the newer options. In that case the result is a
 * full-size copy, and this function sets the newer options in the copy to their defaults.
 */
static const struct tn_lease_options *lease_options_of(struct tn__sized sized)
{
    if (sized.own != sized.given) {
        int error = tn__own_lease_options_complete(sized.own, NULL, 0);
        tn_assert(error == TN_OK && sized.is_whole);
    }
    return sized.own;
}

size_t tn_lease_size_sized(const struct tn_size *sizes, const struct tn_lease_options *options)
{
    return tn__own_lease_size(lease_options_of(TN__SIZED(sizes, tn_lease_options, options)));
}

struct tn_lease *tn_lease_init_sized(const struct tn_size *sizes, void *memory,
                                     const struct tn_lease_options *options, tn_time now)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_options, options);
    return tn__own_lease_init(memory, lease_options_of(sized), now);
}

int tn_lease_who_sized(const struct tn_size *sizes, const struct tn_lease *lease, uint32_t table,
                       const char *name, uint32_t name_bytes, tn_time now,
                       struct tn_lease_view *view)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_view, view);
    int error = tn__own_lease_who(lease, table, name, name_bytes, now, sized.own);
    (void)tn__sized_give(&sized);
    return error;
}

bool tn_lease_next_sized(const struct tn_size *sizes, const struct tn_lease *lease, uint32_t table,
                         uint32_t *cursor, tn_time now, struct tn_lease_view *view)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_view, view);
    bool found = tn__own_lease_next(lease, table, cursor, now, sized.own);
    (void)tn__sized_give(&sized);
    return found;
}

void tn_lease_counters_sized(const struct tn_size *sizes, const struct tn_lease *lease,
                             struct tn_lease_counters *counters)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_counters, counters);
    tn__own_lease_counters(lease, sized.own);
    (void)tn__sized_give(&sized);
}

void tn_lease_status_sized(const struct tn_size *sizes, const struct tn_lease *lease, tn_time now,
                           struct tn_lease_status *status)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_status, status);
    tn__own_lease_status(lease, now, sized.own);
    (void)tn__sized_give(&sized);
}

uint32_t tn_lease_durations_digest_sized(const struct tn_size *sizes,
                                         const struct tn_lease_table_options *table,
                                         uint32_t drift_ppm)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_table_options, table);
    return tn__own_lease_durations_digest(sized.own, drift_ppm);
}
