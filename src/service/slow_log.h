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

#include "base/text.h"
#include "service/heavy_hitters.h"

#define TN_SLOW_NS (100 * TN_MILLISECOND)
#define TN_SLOW_KEPT_NS (3600 * TN_SECOND)
#define TN_SLOW_PERIOD_NS (300 * TN_SECOND)
#define TN_SLOW_PERIODS 13U
#define TN_SLOW_PER_PERIOD 8U
#define TN_SLOW_KEY_BYTES_MAX 128U

/* Lines in the operator's log within one minute. */
#define TN_SLOW_LINES_MAX 10U

/* Where the time of a request goes. */
enum tn__phase {
    TN_PHASE_WAITING = 0, /* for a turn, a leader or earlier requests: all that is not below */
    TN_PHASE_DISK,        /* of this member */
    TN_PHASE_NETWORK,     /* for the request's bytes, and for the other members with their disks */
    TN_PHASE_EXECUTION,   /* of this request, and of the commands that were committed before it */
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
    const char *method; /* a constant */
    uint32_t code;      /* of gRPC */
    bool is_cut;        /* `key` or `range_end` was longer */
    struct tn__slow_key key;
    struct tn__slow_key range_end;
    uint8_t client_bytes;
    uint8_t client[TN_HITTER_NAME_BYTES_MAX]; /* see tn__client_name() */
};

struct tn__slow_log {
    struct tn__slow_request periods[TN_SLOW_PERIODS][TN_SLOW_PER_PERIOD];
    tn_time lines_until; /* the end of the minute that `lines_count` is of */
    uint32_t lines_count;
    uint64_t omitted_count; /* requests without a line since the last line */
};

/* Requests come in the order of their ends. */
void tn__slow_log_add(struct tn__slow_log *log, const struct tn__slow_request *request);

/* Get up to `most` entries of the last hour, the slowest first. Returns their number. */
uint32_t tn__slow_log_list(const struct tn__slow_log *log, tn_time now,
                           const struct tn__slow_request **listed, uint32_t most);

/* Write the request's line for the operator's log. False: it gets none, as there were too many. */
bool tn__slow_log_line(struct tn__slow_log *log, const struct tn__slow_request *request,
                       struct tn__text *line);

#endif
