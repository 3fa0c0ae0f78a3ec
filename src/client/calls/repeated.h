/* The machine of a request to the store, in as many rounds as its time allows. It logs in as
 * needed, and explains a denial. This is the host of client/protocol/repetition.h.
 *
 * A request that `is_once` gets a writer (write_once.h). A write that a member has refused is
 * resumed, with its number.
 *
 * The struct has about 4 KB, of which a start touches little. So an object that is mostly at rest
 * should allocate it for each request. */
#ifndef TN_CLIENT_REPEATED_H
#define TN_CLIENT_REPEATED_H

#include "client/calls/causes.h"
#include "client/calls/channel.h"
#include "client/calls/send.h"
#include "client/protocol/lock_client_io.h"
#include "client/protocol/repetition.h"

enum tn__repeated_state : uint8_t {
    TN_REPEATED_IDLE,
    TN_REPEATED_LACKS_MEMORY,
    TN_REPEATED_RUNS, /* a step of `decisions` */
    TN_REPEATED_EXPLAINS,
};

struct tn__repeated {
    enum tn__repeated_state state;
    /* After an error: the API's name of the refusal, or empty; and the reason. That may quote a
     * server, so make it visible (common/base/visible.h) before a person gets it. */
    char code[TN_LOCK_ERROR_BYTES];
    char why[TN_CALL_MESSAGE_BYTES];

    /* The rest is private, but `request` and `send.failure` may be read after the end. */
    struct tn__channel *channel;
    bool owns_channel;
    struct tn__writer *writer;
    struct tn__call_request request;
    struct tn__repetition decisions;
    int error;                     /* of the last round */
    struct tn__call_answer answer; /* the same */
    uint64_t warned;               /* a hash of the last warning */
    struct tn__send send;
    struct tn__causes causes;
};

/* The request is copied, and its body is taken over. A body of NULL means out of memory, unless it
 * has a `perform`. Its method is POST. `timeout_ns` 0: one round. Its `call_end` can shorten the
 * time. */
void tn__repeated_start(struct tn__repeated *repeated, struct tn__channel *channel,
                        const struct tn__call_request *request, tn_time timeout_ns);

/* The same on a channel of its own, which it returns at its end. */
void tn__repeated_start_alone(struct tn__repeated *repeated, struct tn__channels *channels,
                              const struct tn__call_request *request, tn_time timeout_ns);

/* The parent releases `*answer`, which is set only with TN_OK. Errors: those of tenure/client.h,
 * TN_ERROR_NOT_FOUND (no such lease), TN_ERROR_CONFLICT (the lease exists). */
[[nodiscard]] int tn__repeated_step(struct tn__repeated *repeated, struct tn__task *task,
                                    json_t **answer);

void tn__repeated_stop(struct tn__repeated *repeated);

#endif
