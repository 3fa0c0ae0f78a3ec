/* The clocks of a machine. No other file reads a clock for the protocol. */
#ifndef TN_OS_CLOCK_H
#define TN_OS_CLOCK_H

#include <tenure/types.h>

/* Nanoseconds since boot, suspended time included (CLOCK_BOOTTIME): the `now` of every event. */
tn_time tn__clock_now(void);

/* How far a reading of tn__clock_now() may lag behind the true time. 0 with high-resolution timers.
 * With Linux's clock source `jiffies` it is almost one tick, such as 4 ms. */
tn_time tn__clock_lag(void);

/* Nanoseconds since boot while not suspended (CLOCK_MONOTONIC). Only for the self-check: the time
 * by which tn__clock_now() runs ahead of this one is the time the machine was suspended. */
tn_time tn__clock_awake(void);

/* Nanoseconds this machine has been suspended since boot, give or take the time between two reads:
 * growth by a millisecond or more means that it slept since the last call. */
tn_time tn__clock_suspended(void);

/* Seconds since 1970 (CLOCK_REALTIME). Only for what other machines are to know, such as the end of
 * a token: an administrator can set this clock. */
uint64_t tn__clock_calendar(void);

/* The same in nanoseconds. */
uint64_t tn__clock_date(void);

/* Linux adds to the processor time of a running thread only at its timer's ticks, every 4 ms on
 * Debian. This adds it now. So another process that reads this one's clock, as bench/scale.py does
 * around each request, sees single steps of long work and not whole ticks. */
void tn__clock_update_processor_time(void);

#endif
