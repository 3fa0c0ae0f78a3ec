/* One run of a machine's prepare_value() for one call (N7).
 *
 * A preparation is a linearizable read (reads.h) whose callback is prepare_value(). So it runs
 * between two runs of the executor, and sees each value that was committed before it began.
 *
 *   loop:      tn__preparation_new() --> the read is submitted
 *   executor:  prepare_value() --> a new payload, or an error
 *   loop:      the read is released --> tn__proposals_prepared() --> tn__preparation_free()
 *
 * The loop may end the call meanwhile. The preparation holds a reference to the call, so the
 * original bytes stay valid. */
#ifndef TN_REPLICA_PREPARATION_H
#define TN_REPLICA_PREPARATION_H

#include "node/replica/apply/call.h"
#include "node/replica/apply/reads.h"

struct tn__preparation {
    struct tn__read read;
    struct tn__executor *executor;
    struct tn__call *call;

    /* The thread that ends the read writes these. The loop reads them at its release. */
    int error;
    struct tn__prepared_value value; /* valid if `error` is TN_OK */
};

/* NULL: no memory. */
struct tn__preparation *tn__preparation_new(struct tn__executor *executor, struct tn__call *call);

/* NULL: this is a read of the program. */
struct tn__preparation *tn__preparation_of(struct tn__read *read);

/* Release the references to the call and to the value, too. */
void tn__preparation_free(struct tn__preparation *preparation);

#endif
