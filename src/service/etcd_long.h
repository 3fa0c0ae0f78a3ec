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

/* A part of a large response message. `piece` is the operation or transaction to which the part
 * belongs, and accumulates the encoded size of its response. */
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
     * Read up to about `bytes_max` bytes of the response into `step` of the call's tn__etcd_long.
     * If the transport sends a message's length first (`needs_length`), a message in parts is read
     * twice: after its last part, this function starts again at the first.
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
    struct tn__kv_piece only_piece; /* accumulates the size of a response without nested ones */
};

/*
 * Set the call up to send its response in steps, which `producer` reads from the store. Returns the
 * producer's zeroed state of `bytes` bytes. `is_executed`: the response belongs to a write that is
 * already applied. NULL: out of memory, and the call was answered with an error.
 */
void *tn__etcd_long_begin(struct tn__etcd_call *call, const struct tn__etcd_producer *producer,
                          size_t bytes, bool is_executed);

/* Read the next portion of the response, and send or measure it. The caller holds the store's lock.
 * The call's make_more() callback also runs this. */
void tn__etcd_long_step(struct tn__etcd_call *call);

/* Allocate zeroed memory that is valid until the current portion of the response is processed. */
void *tn__etcd_long_take(struct tn__etcd_long *answer, size_t bytes);

/*
 * Store `message`, the part of a response that was just read, in answer->step for sending. Only for
 * responses without nested ones. Only the first part has a header. If that part is also the last
 * one, it is the whole message.
 */
void tn__etcd_long_give(struct tn__etcd_long *answer, uint32_t which,
                        const struct tn__etcd_type *type, const void *message, bool is_last);

#endif
