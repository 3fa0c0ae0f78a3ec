/*
 * The measured round trips (common/node_base/round_trips.h), as a log machine uses them.
 *
 * The waits in the options are the least ones, and suit a local network. A wait for an answer grows
 * to two round trips, the interval of heartbeats to half a round trip, and a read lease as
 * log_holders.c describes. `election_ns` stays as it is, like a lease time. A machine that is given
 * no measurements uses the options.
 */
#ifndef TN_LOG_LOG_ROUND_TRIPS_H
#define TN_LOG_LOG_ROUND_TRIPS_H

#include <tenure/log.h>

/* A longer sample comes from a queue or a pause, not from a distance on Earth. A wait that followed
 * it would still run long after the queue is gone. */
#define TN_LOG_ROUND_TRIP_NS_MAX TN_SECOND

struct tn__bulk_pings;
struct tn__round_trips;

/* The machine reads `trips` in each later step, also after tn__log_enlarge(). */
void tn__log_follow_round_trips(struct tn_log *log, const struct tn__round_trips *trips);

/* The machine repeats long messages by the rule of common/node_base/bulk_pings.h, in each later
 * step. */
void tn__log_follow_bulk_pings(struct tn_log *log, struct tn__bulk_pings *pings);

/* The longest round trip to one of these members; 0: none of them is measured. */
tn_time tn__log_round_trip_ns(const struct tn_log *log, tn_member_set members);

/* The round trip to a member without queues; 0: it is not measured. */
tn_time tn__log_distance_ns(const struct tn_log *log, uint32_t member);

/* How long to wait for an answer of these members, if `least_ns` suits a local network. */
tn_time tn__log_answer_ns(const struct tn_log *log, tn_member_set members, tn_time least_ns);

/* The same for a wait that doubles with each failure. Round trips lengthen it to twice
 * TN_LOG_ROUND_TRIP_NS_MAX at most. */
tn_time tn__log_doubled_answer_ns(const struct tn_log *log, tn_member_set members, tn_time least_ns,
                                  uint32_t doublings);

/* Leader: the interval of heartbeats while slots are in flight. */
tn_time tn__log_heartbeat_ns(const struct tn_log *log);

#endif
