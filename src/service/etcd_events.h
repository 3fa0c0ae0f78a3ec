/* One answer with events, for a watcher. It has whole revisions, and so any length.
 *
 * A short answer is written at once. A *long* one is read from the journal in steps, twice:
 *
 *     MEASURE: count its events and bytes --> WRITE: part after part, as the client reads
 *
 * The parts are one message. If the watcher takes fragments and the answer is longer than a request
 * may be, each part is a message of its own. In both cases the stream sends nothing else meanwhile:
 * a client joins a fragment with the next message, whichever watcher that is for.
 *
 * A long answer holds a pin, so no compaction cuts it off. */
#ifndef TN_SERVICE_ETCD_EVENTS_H
#define TN_SERVICE_ETCD_EVENTS_H

#include "service/etcd_internal.h"

/* A message without events has at most about so many bytes. */
#define TN_ETCD_NOTICE_BYTES 256U

struct tn__etcd_long_answer {
    struct tn__kv_events *events; /* NULL: no long answer is under way */
    struct tn__etcd_header header;
    int64_t watch_id;
    bool takes_fragments;
    bool is_measured;
    bool has_begun;        /* a part was written */
    uint64_t events_count; /* that are measured, and not written */
    uint64_t bytes;        /* of the whole message in protobuf, as far as it is measured */
    tn_time stepped_at;
};

/* Bytes of events in one part. An answer with twice as many is long. */
uint32_t tn__etcd_events_bytes(const struct tn__service *service);

/* Write a short answer, in fragments if it needs them. False: the client has no room for it. */
bool tn__etcd_send_events(struct tn__etcd_call *call, struct tn__etcd_watch_response *response,
                          bool takes_fragments);

/* Take a step of an answer that has `events`, `header`, `watch_id` and `takes_fragments` [with the
 * lock]. The last one ends it. False: the client has no room for the next part. */
bool tn__etcd_go_on_long(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer);

/* Once a second: end the call if its client does not read, and so keeps compacted history. */
void tn__etcd_tick_long(struct tn__etcd_call *call, struct tn__etcd_long_answer *answer);

/* With the lock. Also if none is under way. */
void tn__etcd_end_long(struct tn__etcd_long_answer *answer);

#endif
