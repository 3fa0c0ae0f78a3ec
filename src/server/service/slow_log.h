/*
 * The slowest requests of the last hour, in bounded memory.
 *
 * Time is cut into periods of five minutes, and each keeps its TN_SLOW_PER_PERIOD slowest requests.
 * Requests with the same client, method and prefix share one entry, so that one client cannot push
 * out all others. That entry describes the slowest of them.
 */
#ifndef TN_SERVICE_SLOW_LOG_H
#define TN_SERVICE_SLOW_LOG_H

#include <tenure/types.h>

#include "common/base/text.h"
#include "server/service/heavy_hitters.h"

#define TN_SLOW_NS (100 * TN_MILLISECOND)
#define TN_SLOW_KEPT_NS (3600 * TN_SECOND)
#define TN_SLOW_PERIOD_NS (300 * TN_SECOND)
#define TN_SLOW_PERIODS 13U
#define TN_SLOW_PER_PERIOD 8U
#define TN_SLOW_KEY_BYTES_MAX 128U

/* The maximum number of log lines about slow requests in one minute. */
#define TN_SLOW_LINES_MAX 10U

/* Where the time of a request goes. */
enum tn__phase {
    TN_PHASE_WAITING = 0, /* for a turn, a leader or earlier requests; all time in no other phase */
    TN_PHASE_DISK,        /* waiting for this member's disk */
    TN_PHASE_NETWORK,     /* receiving the request; waiting for peers and their disks */
    TN_PHASE_EXECUTION,   /* executing this request and the commands committed before it */
    TN_PHASE_SENDING,     /* until the client has taken the response */
    TN_PHASES_END,
};

struct tn__phases {
    tn_time of[TN_PHASES_END];
};

struct tn__slow_key {
    uint8_t count;
    uint8_t bytes[TN_SLOW_KEY_BYTES_MAX];
};

struct tn__slow_request {
    uint64_t kind;  /* hash of client, method and prefix */
    uint64_t count; /* requests that the entry stands for; 0: it is empty */
    tn_time ended_at;
    tn_time took;
    struct tn__phases phases;
    uint64_t received_bytes;
    uint64_t sent_bytes;
    const char *method; /* a string constant */
    uint32_t code;      /* gRPC status code */
    bool is_cut;        /* `key` or `range_end` is truncated */
    struct tn__slow_key key;
    struct tn__slow_key range_end;
    uint8_t client_bytes;
    uint8_t client[TN_HITTER_NAME_BYTES_MAX]; /* see tn__client_name() */
};

struct tn__slow_log {
    struct tn__slow_request periods[TN_SLOW_PERIODS][TN_SLOW_PER_PERIOD];
    tn_time lines_until; /* the end of the minute that `lines_count` counts */
    uint32_t lines_count;
    uint64_t omitted_count; /* slow requests that were not logged since the last line */
};

/* Record a slow request. The caller adds requests in the order in which they end. */
void tn__slow_log_add(struct tn__slow_log *log, const struct tn__slow_request *request);

/* Get up to `most` entries of the last hour, the slowest first. Returns their number. */
uint32_t tn__slow_log_list(const struct tn__slow_log *log, tn_time now,
                           const struct tn__slow_request **listed, uint32_t most);

/* Write the log line for a slow request. False: the limit of lines is reached, so do not log it. */
bool tn__slow_log_line(struct tn__slow_log *log, const struct tn__slow_request *request,
                       struct tn__text *line);

#endif
