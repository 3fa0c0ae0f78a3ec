/* Clocks by clock_gettime(2). */
#define _GNU_SOURCE
#include "common/os/clock.h"

#include <time.h>

#include "common/base/assert.h"

static tn_time read_clock(clockid_t clock)
{
    struct timespec time;
    int status = clock_gettime(clock, &time);
    /* It fails for clocks that a kernel does not have only; every kernel that runs this has both.
     */
    tn_assert(status == 0);
    return (tn_time)time.tv_sec * TN_SECOND + (tn_time)time.tv_nsec;
}

tn_time tn__clock_now(void)
{
    return read_clock(CLOCK_BOOTTIME);
}

tn_time tn__clock_lag(void)
{
    struct timespec resolution;
    int status = clock_getres(CLOCK_BOOTTIME, &resolution);
    tn_assert(status == 0);
    tn_time step = (tn_time)resolution.tv_sec * TN_SECOND + (tn_time)resolution.tv_nsec;
    return step > 0 ? step - 1 : 0;
}

tn_time tn__clock_awake(void)
{
    return read_clock(CLOCK_MONOTONIC);
}

tn_time tn__clock_suspended(void)
{
    /* Awake first: a delay between the reads can then make the result too large, never negative. */
    tn_time awake = read_clock(CLOCK_MONOTONIC);
    tn_time now = read_clock(CLOCK_BOOTTIME);
    return now > awake ? now - awake : 0;
}

uint64_t tn__clock_date(void)
{
    return read_clock(CLOCK_REALTIME);
}

uint64_t tn__clock_calendar(void)
{
    return tn__clock_date() / TN_SECOND;
}

void tn__clock_update_processor_time(void)
{
    struct timespec time;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time); /* reading it is what updates it */
}
