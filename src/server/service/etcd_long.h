/*
 * Sends a large response that is read from the store in portions: a range, a transaction, or a list
 * of leases or keys. A response is one protobuf message, or several for a streaming RPC. In each
 * *step*, a callback (the *producer*) reads one bounded portion. The state of the response decides
 * what this module does with that portion:
 *
 *   STARTS    The first portion. If the transport must send a message's length before its bytes,
 *             and the portion is not a whole message, go to MEASURES. Otherwise go to WRITES.
 *   MEASURES  Only add up the sizes of the portions. After the last one, go to WRITES, and the
 *             producer starts again at the first.
 *   WRITES    Send the portion. If the client's send buffer is full, go to WAITS.
 *   WAITS     Keep the portion until it fits, then go to WRITES. The portion holds pointers to the
 *             store's keys and values, not copies.
 *
 * So a measured response is read twice, but no response is ever held in memory as a whole.
 *
 * An RPC takes one step per iteration of the event loop, so other clients are served in between.
 * The client receives the same messages, however the response is divided into portions.
 */
#ifndef TN_SERVICE_ETCD_LONG_H
#define TN_SERVICE_ETCD_LONG_H

#include "server/kv/kv_reading.h"
#include "server/service/etcd_internal.h"

/* One part of a large response. `piece` identifies the operation or transaction whose result the
 * part belongs to. piece->bytes accumulates the encoded size of that whole result. */
struct tn__etcd_step_part {
    struct tn__etcd_part part;
    struct tn__kv_piece *piece;
};

/* The result of one bounded read from the store: a whole response message (`message`), parts of one
 * (`parts`), or nothing yet. */
struct tn__etcd_step {
    const struct tn__etcd_type *type;
    const void *message;
    struct tn__etcd_step_part *parts;
    size_t parts_count;
    size_t bytes; /* approximate size */
    bool is_last;
};

/* Callbacks that read a large response from the store in bounded steps. `next` runs with the
 * store's lock. `end` frees their state, and runs without the lock. */
struct tn__etcd_producer {
    /*
     * Read the next portion of the response, up to about `bytes_max` bytes. Store it in the field
     * `step` of the struct tn__etcd_long at call->detail. If the transport needs a message's length
     * first (`needs_length`), a message of several portions is read twice: to measure it, then to
     * send it. So after the last portion, this callback must start again at the first.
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

/* State of a response that is read from the store and sent in steps. It is the first field of the
 * RPC's own state, to which call->detail points. */
struct tn__etcd_long {
    const struct tn__etcd_producer *producer;
    enum tn__etcd_long_state state;
    struct tn__etcd_header header;
    struct tn__arena arena; /* memory for `step`; cleared after each step */
    struct tn__etcd_step step;
    /* Holds the total encoded size of a response that is built with tn__etcd_long_give(). Only its
     * field `bytes` is set. A transaction's response has one such struct per operation instead. */
    struct tn__kv_piece only_piece;
};

/*
 * Prepare the call to send a large response, which `producer` reads from the store in portions.
 * `is_executed`: the response belongs to a write that is already applied. Returns `bytes` zeroed
 * bytes for the producer's state. If memory runs out, it fails the call and returns NULL.
 */
void *tn__etcd_long_begin(struct tn__etcd_call *call, const struct tn__etcd_producer *producer,
                          size_t bytes, bool is_executed);

/* Read the next portion of the call's large response from the store, and send it. If the transport
 * needs the length first, the response is read twice, and the first pass only counts bytes. The
 * caller holds the store's lock. This function schedules itself for the remaining portions. */
void tn__etcd_long_step(struct tn__etcd_call *call);

/* Allocate zeroed memory for the portion of a large response that is being read from the store. The
 * memory is freed when that portion has been sent or measured. */
void *tn__etcd_long_take(struct tn__etcd_long *answer, size_t bytes);

/*
 * Store `message`, the part of a response that was just read, in answer->step for sending. Do not
 * use this for a transaction's response, which contains other responses. `message` must have a
 * header only if it is the first part. If it is both the first and the last part, it is sent as a
 * complete response.
 */
void tn__etcd_long_give(struct tn__etcd_long *answer, uint32_t which,
                        const struct tn__etcd_type *type, const void *message, bool is_last);

#endif
