/* When the waiter of a durable lock watches its blockers on a stream of its own, and when on the
 * client's shared streams (watch_set.h).
 *
 *              a moment             the member has created its watchers
 *     --> OWN ----------> BOTH ----------------------------------------> SHARED <-- many wait
 *          ^               | |                                             |
 *          +--- a fault ---+ +--> UNSHARED <-- the server shares no streams +--> the watch ends
 *
 * A short wait is fastest on its own stream, which the member ends with the deletion. So it needs
 * no switch of threads, and leaves its connection to the next wait. But only so many waiters have
 * such a stream at once. The others begin on the shared one.
 *
 * Both streams begin at the revision of the queue, so none misses a deletion. A waiter always has
 * one of them, or its watch ends, and it reads the queue again.
 *
 * Pure. The host is client/locks/keeper_sharing.c. */
#ifndef TN_CLIENT_WAITER_STREAM_H
#define TN_CLIENT_WAITER_STREAM_H

#include <tenure/types.h>

constexpr tn_time TN_WAITER_MOMENT_NS = 250 * TN_MILLISECOND;
constexpr tn_time TN_WAITER_RETRY_NS = 5 * TN_SECOND; /* after a fault of the shared streams */

/* Of a client's waiters in OWN and BOTH. */
constexpr uint32_t TN_WAITER_OWN_STREAMS_MAX = 32;

enum tn__waiter_state : uint8_t {
    TN_WAITER_UNSHARED,
    TN_WAITER_OWN,
    TN_WAITER_BOTH,
    TN_WAITER_SHARED,
};

/* Of one watch. All zero: it is not to be shared. */
struct tn__waiter_stream {
    enum tn__waiter_state state;
    tn_time shares_at; /* in OWN */
};

/* What the shared streams report. */
enum tn__waiter_news : uint8_t {
    TN_WAITER_GOT_NOTHING,
    TN_WAITER_GOT_CREATED, /* all its watchers exist */
    TN_WAITER_GOT_DELETION,
    TN_WAITER_GOT_FAULT,
    TN_WAITER_GOT_NO_SHARING, /* they have reached a server that does not share streams */
};

enum tn__waiter_step : uint8_t {
    TN_WAITER_DO_LISTEN,
    TN_WAITER_DO_CLOSE_OWN,
    TN_WAITER_DO_LEAVE_SHARED,
    /* With these two, the waiter leaves the shared streams, too, and its watch ends. */
    TN_WAITER_DO_READ_QUEUE,
    TN_WAITER_DO_REPORT_FAULT,
};

/* `own_count` other waiters are in OWN or BOTH. */
struct tn__waiter_stream tn__waiter_stream_begin(uint32_t own_count, tn_time now);

/* Is the waiter to listen to the shared streams now? Then it reports what they have. */
bool tn__waiter_stream_shares(struct tn__waiter_stream *waiter, tn_time now);

enum tn__waiter_step tn__waiter_stream_report(struct tn__waiter_stream *waiter,
                                              enum tn__waiter_news news, tn_time now);

#endif
