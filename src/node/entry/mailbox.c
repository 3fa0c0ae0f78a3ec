/* Proposals of tenure.node whose result goes into a mailbox. A callback in Python would make the
 * loop wait for the interpreter's lock, and the member would renew no lease meanwhile.
 *
 * The functions are exported for the binding only, so no public header has them. The Python
 * package accepts later libraries, so they and the struct never change. */
#define _GNU_SOURCE
#include "node/entry/mailbox.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

/* As tn_group_propose(). */
TN_EXPORT int tn_mailbox_propose_sized(const struct tn_size *sizes, struct tn_group *group,
                                       const void *bytes, size_t count,
                                       const struct tn_propose_options *options,
                                       struct tn_mailbox *mailbox);

/* Free the result and the proposal. Call it once, after `result` is set. */
TN_EXPORT void tn_mailbox_clear(struct tn_mailbox *mailbox);

/* Not TN_ERROR_NO_MEMORY, which would mean that the value is not committed. Never written. */
static struct tn_proposal_result not_copied = {
    .error = TN_ERROR_UNKNOWN,
    .why = "this member had no memory for the result",
};

static void post_result(void *data, const struct tn_proposal_result *result)
{
    struct tn_mailbox *mailbox = data;
    struct tn_proposal_result *copy = malloc(sizeof(*copy) + result->bytes_count);
    if (copy != NULL) {
        *copy = *result;
        copy->bytes =
            result->bytes_count > 0 ? memcpy(copy + 1, result->bytes, result->bytes_count) : NULL;
    }
    int descriptor = mailbox->descriptor;
    atomic_store(&mailbox->result, copy != NULL ? copy : &not_copied);
    (void)eventfd_write(descriptor, 1); /* it fails only at the highest count, which is readable */
}

int tn_mailbox_propose_sized(const struct tn_size *sizes, struct tn_group *group, const void *bytes,
                             size_t count, const struct tn_propose_options *options,
                             struct tn_mailbox *mailbox)
{
    return tn_group_propose_sized(sizes, group, bytes, count, options, post_result, mailbox,
                                  &mailbox->proposal);
}

void tn_mailbox_clear(struct tn_mailbox *mailbox)
{
    if (mailbox->result != &not_copied) {
        free(mailbox->result);
    }
    tn_proposal_free(mailbox->proposal);
}
