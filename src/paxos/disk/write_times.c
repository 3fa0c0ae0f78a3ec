/* See write_times.h. */
#include "paxos/disk/write_times.h"

#include "common/base/numbers.h"

static tn_time overlap_of_times(tn_time begun_at, tn_time ended_at, tn_time from, tn_time until)
{
    from = tn__larger(from, begun_at);
    until = tn__smaller(until, ended_at);
    return until > from ? until - from : 0;
}

tn_time tn__write_times_between(const struct tn__write_times *times, tn_time writes_since,
                                tn_time from, tn_time until)
{
    tn_time longest = overlap_of_times(writes_since, TN_TIME_NEVER, from, until);
    tn_time second = 0;
    for (uint32_t age = 1; age <= TN_WRITE_TIMES_KEPT; age++) {
        uint32_t i = (times->count - age) % TN_WRITE_TIMES_KEPT;
        if (times->writes[i].ended_at <= from) {
            break;
        }
        tn_time own =
            overlap_of_times(times->writes[i].begun_at, times->writes[i].ended_at, from, until);
        second = tn__larger(second, tn__smaller(own, longest));
        longest = tn__larger(longest, own);
    }
    return longest + second;
}
