/*
 * Sends a response that is read from the store in bounded steps: a range, a transaction, or a list
 * of leases or keys. A *producer* reads one step at a time. This driver decides what becomes of it:
 *
 *   STARTS --the step is a whole message, or the transport needs no length--> WRITES <--> WAITS
 *      '--> MEASURES --the last step: the producer starts again---------------^
 *
 * To measure a response is to read it twice, but no response is ever held whole. In WAITS the
 * client's send buffer is full, and the step is kept. It only points into the store.
 *
 * A call takes one step per iteration of the event loop, so other clients are served in between.
 * Where a step ends has no effect on where a message ends.
 */
#ifndef TN_SERVICE_ETCD_LONG_H
#define TN_SERVICE_ETCD_LONG_H

#include "kv/kv_reading.h"
#include "service/etcd_internal.h"

/* A part of a message, and the piece in which the length of its response is summed up. */
struct tn__etcd_step_part {
    struct tn__etcd_part part;
    struct tn__kv_piece *piece;
};

/* What one step has read: a whole message, parts of a message, or nothing yet. */
struct tn__etcd_step {
    const struct tn__etcd_type *type;
    const void *message;
    struct tn__etcd_step_part *parts;
    size_t parts_count;
    size_t bytes; /* approximate size */
    bool is_last;
};

/* `next` runs with the store's lock, and `end` without it. */
struct tn__etcd_producer {
    /*
     * Fill `step` of the call's tn__etcd_long with about `bytes_max` bytes at most. After the last
     * step of a message in parts, it starts again if the call has `needs_length`.
     */
    enum tn__etcd_error (*next)(struct tn__etcd_call *call, size_t bytes_max);
    void (*end)(struct tn__etcd_call *call);
};

enum tn__etcd_long_state {
    TN_ETCD_LONG_STARTS = 0,
    TN_ETCD_LONG_MEASURES,
    TN_ETCD_LONG_WRITES,
    TN_ETCD_LONG_WAITS,
};

/* The first field of a producer's state, which is call->detail. */
struct tn__etcd_long {
    const struct tn__etcd_producer *producer;
    enum tn__etcd_long_state state;
    struct tn__etcd_header header;
    struct tn__arena arena; /* of `step` */
    struct tn__etcd_step step;
    struct tn__kv_piece only_piece; /* for tn__etcd_long_give() */
};

/*
 * Make the driver the call's handler, with a zeroed state of `bytes` bytes. `is_executed`: the
 * response is that of a command. NULL: there is no memory, which is answered.
 */
void *tn__etcd_long_begin(struct tn__etcd_call *call, const struct tn__etcd_producer *producer,
                          size_t bytes, bool is_executed);

/* Take a step now [with the lock]. Otherwise make_more() takes the first one. */
void tn__etcd_long_step(struct tn__etcd_call *call);

/* Zeroed memory that lasts as long as the step. */
void *tn__etcd_long_take(struct tn__etcd_long *answer, size_t bytes);

/*
 * For a producer whose response has no nested ones: the step has read this part of it. Only the
 * first part has a header. If that part is also the last one, it is the whole message.
 */
void tn__etcd_long_give(struct tn__etcd_long *answer, uint32_t which,
                        const struct tn__etcd_type *type, const void *message, bool is_last);

#endif
