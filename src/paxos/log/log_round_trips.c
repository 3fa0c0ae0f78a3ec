/* See log_round_trips.h. */
#include "paxos/log/log_round_trips.h"

#include "common/node_base/round_trips.h"
#include "paxos/log/log_machine.h"

/* A log has more places than a cluster has members. */
#define MEASURED_PLACES (((tn_member_set)1 << TN_MEMBERS_MAX) - 1)

void tn__log_follow_round_trips(struct tn_log *log, const struct tn__round_trips *trips)
{
    log->round_trips = trips;
}

void tn__log_use_recalls(struct tn_log *log)
{
    log->recalls = 1;
}

void tn__log_follow_bulk_pings(struct tn_log *log, struct tn__bulk_pings *pings)
{
    log->pings = pings;
}

tn_time tn__log_round_trip_ns(const struct tn_log *log, tn_member_set members)
{
    return tn__smaller(tn__round_trips_longest(log->round_trips, members & MEASURED_PLACES),
                       TN_LOG_ROUND_TRIP_NS_MAX);
}

tn_time tn__log_distance_ns(const struct tn_log *log, uint32_t member)
{
    if (log->round_trips == NULL || member >= TN_MEMBERS_MAX) {
        return 0;
    }
    return tn__smaller(log->round_trips->to[member].distance_ns, TN_LOG_ROUND_TRIP_NS_MAX);
}

tn_time tn__log_answer_ns(const struct tn_log *log, tn_member_set members, tn_time least_ns)
{
    return tn__larger(least_ns, 2 * tn__log_round_trip_ns(log, members));
}

tn_time tn__log_doubled_answer_ns(const struct tn_log *log, tn_member_set members, tn_time least_ns,
                                  uint32_t doublings)
{
    tn_time trip_ns = tn__log_round_trip_ns(log, members) << doublings;
    return tn__larger(least_ns << doublings, 2 * tn__smaller(trip_ns, TN_LOG_ROUND_TRIP_NS_MAX));
}

tn_time tn__log_heartbeat_ns(const struct tn_log *log)
{
    tn_time round_trip_ns = tn__round_trips_to_majority(
        log->round_trips, tn__log_now(log)->voters & MEASURED_PLACES, tn__log_self(log));
    tn_time half_ns = tn__smaller(round_trip_ns, TN_LOG_ROUND_TRIP_NS_MAX) / 2;
    return tn__larger(log->options.heartbeat_ns, half_ns);
}
