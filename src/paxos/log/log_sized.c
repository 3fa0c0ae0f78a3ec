/*
 * The functions of tenure/log.h whose structs may grow in later releases. common/node_base/sizes.h
 * converts between the caller's version of a struct and the library's.
 */
#include "common/base/assert.h"
#include "common/node_base/sizes.h"

int tn_log_options_complete_sized(const struct tn_size *sizes, struct tn_log_options *options,
                                  char *why, size_t why_size)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_log_options, options);
    if (!sized.is_whole) {
        return tn__sizes_refuse(sized.id, why, why_size);
    }
    int error = tn__own_log_options_complete(sized.own, why, why_size);
    (void)tn__sized_give(&sized);
    return error;
}

/*
 * Return the caller's options in the library's version of the struct. A caller built with an older
 * header has a smaller struct, which lacks the newer options. In that case the result is a
 * full-size copy, and this function sets the newer options in the copy to their defaults.
 */
static const struct tn_log_options *log_options_of(struct tn__sized sized)
{
    if (sized.own != sized.given) {
        int error = tn__own_log_options_complete(sized.own, NULL, 0);
        tn_assert(error == TN_OK && sized.is_whole);
    }
    return sized.own;
}

size_t tn_log_size_sized(const struct tn_size *sizes, const struct tn_log_options *options)
{
    return tn__own_log_size(log_options_of(TN__SIZED(sizes, tn_log_options, options)));
}

struct tn_log *tn_log_init_sized(const struct tn_size *sizes, void *memory,
                                 const struct tn_log_options *options,
                                 const struct tn_log_recovered *recovered, tn_time now)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_log_options, options);
    return tn__own_log_init(memory, log_options_of(sized), recovered, now);
}

void tn_log_counters_sized(const struct tn_size *sizes, const struct tn_log *log,
                           struct tn_log_counters *counters)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_log_counters, counters);
    tn__own_log_counters(log, sized.own);
    (void)tn__sized_give(&sized);
}

void tn_log_status_sized(const struct tn_size *sizes, const struct tn_log *log, tn_time now,
                         struct tn_log_status *status)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_log_status, status);
    tn__own_log_status(log, now, sized.own);
    (void)tn__sized_give(&sized);
}
