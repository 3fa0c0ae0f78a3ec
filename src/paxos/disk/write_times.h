/* The most recent slow writes of the log, in order. They show how much of a commit's time is due to
 * the member's own disk. */
#ifndef TN_STORE_WRITE_TIMES_H
#define TN_STORE_WRITE_TIMES_H

#include <stdint.h>

#include <tenure/types.h>

#define TN_WRITE_TIMES_KEPT 64U
#define TN_WRITE_TIME_NS_MIN (2 * TN_MILLISECOND)

struct tn__write_times {
    uint32_t count; /* writes added so far; it wraps around */
    struct {
        tn_time begun_at;
        tn_time ended_at;
    } writes[TN_WRITE_TIMES_KEPT];
};

static inline void tn__write_times_add(struct tn__write_times *times, tn_time begun_at,
                                       tn_time ended_at)
{
    if (ended_at >= begun_at + TN_WRITE_TIME_NS_MIN) {
        uint32_t at = times->count++ % TN_WRITE_TIMES_KEPT;
        times->writes[at].begun_at = begun_at;
        times->writes[at].ended_at = ended_at;
    }
}

/* An entry waits for at most two writes: the one that is under way, and its own. A busy disk does
 * more writes meanwhile, but they do not delay the entry. So this returns the sum of the two
 * longest writes between `from` and `until`. `writes_since`: when the write under way began;
 * TN_TIME_NEVER: there is none. */
tn_time tn__write_times_between(const struct tn__write_times *times, tn_time writes_since,
                                tn_time from, tn_time until);

#endif
