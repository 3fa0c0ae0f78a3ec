/*
 * Statistics of the recent requests at one member: the busiest clients and prefixes of each minute
 * (heavy_hitters.h), and the slow requests (slow_log.h). No decision of the service depends on it.
 *
 *   a call's usage --> etcd_account.c --> this minute's tables --> report --> etcd_activity.c
 *
 * The tables of a minute are allocated at its first request, and freed when they are too old.
 */
#ifndef TN_SERVICE_ACTIVITY_H
#define TN_SERVICE_ACTIVITY_H

#include "common/node_base/arena.h"
#include "server/etcd/operator_messages.h"
#include "server/service/slow_log.h"

#define TN_ACTIVITY_MINUTES 15U /* whole minutes kept, in addition to the current one */
#define TN_ACTIVITY_PREFIX_BYTES_MAX 64U
#define TN_ACTIVITY_TALKERS_MAX 16U /* clients or prefixes per measure, in a report */
#define TN_ACTIVITY_SLOW_MAX 24U    /* slow requests in a report */

/* Where a client's connection comes from. */
struct tn__client_origin {
    const char *address;     /* without the port; NULL: not known */
    const char *certificate; /* the name in the client's certificate; NULL: none */
    uint64_t hash;           /* hash of `address` and `certificate` */
};

struct tn__activity_minute;

struct tn__activity {
    const struct tn__memory *memory; /* never fails */
    uint64_t seed;                   /* secret, so that no client can choose its hash */
    /* NULL: no request in that minute. */
    struct tn__activity_minute *minutes[TN_ACTIVITY_MINUTES + 1];
    struct tn__usage total; /* since the start */
    struct tn__slow_log slow;
};

/* Free the minutes that are too old. TN_TIME_NEVER: all of them. */
void tn__activity_expire(struct tn__activity *activity, tn_time now);

/* The prefix to which a key's usage is charged: its first two folders, or its only one. A key that
 * is in no folder is its own prefix. */
struct tn__span tn__activity_prefix(struct tn__span key);

/* Encode a client as a name for heavy_hitters.h: address, user and certificate, separated by zero
 * bytes. Each part is escaped, and cut to 47 bytes. Returns the length. */
uint8_t tn__client_name(const struct tn__etcd_client *client,
                        uint8_t name[TN_HITTER_NAME_BYTES_MAX]);
struct tn__etcd_client tn__client_of_name(struct tn__span name);
struct tn__etcd_client tn__client_of_origin(const struct tn__client_origin *origin,
                                            struct tn__span user);

/* Charge a client, and the prefix of `key` unless that is empty. */
void tn__activity_count_client(struct tn__activity *activity,
                               const struct tn__client_origin *origin, struct tn__span user,
                               struct tn__span key, const struct tn__usage *usage, tn_time now);
/* Charge only the prefix. */
void tn__activity_count_key(struct tn__activity *activity, struct tn__span key,
                            const struct tn__usage *usage, tn_time now);

/* ---- Reports --------------------------------------------------------------------------------- */

/* Fill in usage and slow requests of this member, for the present minute and `minutes` before it.
 * All memory of the report comes from `arena`, which must have no size limit. */
void tn__activity_report(const struct tn__activity *activity, uint32_t minutes, tn_time now,
                         struct tn__arena *arena, struct tn__etcd_activity_response *report);

/* The key that a range is counted under: what all its keys begin with. A user who may read that
 * prefix may read the whole range. `includes_end`: `range_end` is its last key. */
struct tn__span tn__activity_range_key(struct tn__span key, struct tn__span range_end,
                                       bool includes_end);

/* Could tn__activity_report() have made this report? Check each one that comes from a peer. */
bool tn__activity_report_is_valid(const struct tn__etcd_activity_response *report);

/* Decides which prefixes and slow requests a client may see. */
struct tn__activity_filter {
    void *context;
    bool (*shows_prefix)(void *context, struct tn__span prefix);
    bool (*shows_range)(void *context, struct tn__span key, struct tn__span range_end);
};

/* Add up the reports of several members, with up to `limit` clients and prefixes of each measure.
 * With a filter, `sum` has no clients and no totals. Each report has the name of its member in
 * `members`. `sum` points into the reports and the arena. */
void tn__activity_sum(const struct tn__activity *activity,
                      const struct tn__etcd_activity_response *reports, uint32_t reports_count,
                      uint32_t limit, const struct tn__activity_filter *filter,
                      struct tn__arena *arena, struct tn__etcd_activity_response *sum);

#endif
