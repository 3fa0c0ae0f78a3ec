/* Where a proposal of tenure.node gets its result: see mailbox.c. */
#ifndef TN_ENTRY_MAILBOX_H
#define TN_ENTRY_MAILBOX_H

#include <tenure/group.h>

/* The binding owns it. After a proposal was accepted, it keeps it until `result` is set. */
struct tn_mailbox {
    struct tn_proposal_result *_Atomic result; /* a copy, with its bytes. NULL: none has come */
    struct tn_proposal *proposal;              /* NULL: the value was refused */
    /* An eventfd that is signalled after `result` is set. The mailbox may be gone by then, so the
     * binding never closes it. */
    int descriptor;
};

#endif
