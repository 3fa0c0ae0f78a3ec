/*
 * Sends one WatchResponse with events. A response has whole revisions, so its size is unbounded.
 *
 * A short response is written at once. A *long* one is read from the store's journal of changes in
 * steps, in two passes:
 *
 *     MEASURE: count its events and bytes --> WRITE: part after part, as the client reads
 *
 * The parts form one message. If the watcher accepts fragments and the response exceeds the request
 * size limit, each part is a message of its own. In both cases the stream sends nothing else
 * meanwhile, because a client joins a fragment with the next message, whichever watcher that is
 * for.
 *
 * A long response pins its revisions, so a compaction cannot cut it off.
 */
#ifndef TN_SERVICE_ETCD_EVENTS_H
#define TN_SERVICE_ETCD_EVENTS_H

#include "server/service/etcd_internal.h"

/* Approximate upper bound on the size of a watch response without events. */
#define TN_ETCD_NOTICE_BYTES 256U

struct tn__etcd_long_answer {
    /* Iterator over the events of a watch response that is sent in parts. NULL: there is none. */
    struct tn__kv_events *events;
    struct tn__etcd_header header;
    int64_t watch_id;
    struct tn__span key; /* that its bytes are counted under */
    bool takes_fragments;
    bool is_measured;
    bool has_begun;        /* the first part of the response was written */
    uint64_t events_count; /* events that were counted and are not written yet */
    uint64_t bytes;        /* protobuf size of the whole message, as far as it is measured */
    tn_time stepped_at;
};

/* The size limit, in bytes of events, for each part of a watch response that is sent in parts. The
 * threshold for splitting is higher: a response is split if it has several events, and their size
 * exceeds twice this value. */
uint32_t tn__etcd_events_bytes(const struct tn__service *service);

/* Write a short watch response at once, in fragments if needed. False: the client's send buffer is
 * full. */
bool tn__etcd_send_events(struct tn__etcd_call *call, struct tn__etcd_watch_response *response,
                          bool takes_fragments);

/* Process the next part of a long watch response. A first pass over the parts only computes the
 * response's size, and a second pass sends them. After the last part is sent, `answer` is cleared.
 * The caller holds the store's lock, and has set `events`, `header`, `watch_id` and
 * `takes_fragments` in `answer`. False: the next part does not fit into the client's send
 * buffer. */
bool tn__etcd_go_on_long(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer);

/* Called once a second. An unfinished long response keeps its revisions in memory, even after a
 * compaction. So fail the watch call if they are compacted and its client has stopped reading. */
void tn__etcd_tick_long(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer);

/* How a stream's client reads. */
struct tn__etcd_pace {
    tn_time served_at; /* the stream's last turn in which it could write */
    size_t out_at;     /* call->out_at at the last tick; SIZE_MAX: it has had such a turn since */
};

static inline struct tn__etcd_pace tn__etcd_pace_served(tn_time now)
{
    return (struct tn__etcd_pace){.served_at = now, .out_at = SIZE_MAX};
}

/* Called once a second. Is the client still reading? It must have taken bytes since the last call,
 * or be within a long response. One that needs too long for a single part does not count. */
bool tn__etcd_tick_pace(const struct tn__etcd_call *call, const struct tn__etcd_long_answer *answer,
                        struct tn__etcd_pace *pace);

/* Free the long watch response, if one is in progress. The caller holds the store's lock. */
void tn__etcd_end_long(struct tn__etcd_long_answer *answer);

#endif
