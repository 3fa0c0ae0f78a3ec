/* The reporter: a small process beside a node, which says that the node's process has ended
 * (node/replica/peers/crash.h). This header has what the two share.
 *
 *   node_reporter.c  the node's side: starts the process, and keeps the memory true
 *   reporter.c       the process: sleeps, and then speaks with the members
 *
 * The node writes, and the reporter reads after the node has ended. The node may end in the midst
 * of writing a contact, so each has two versions, and `version` names the whole one. */
#ifndef TN_NODE_REPORTER_H
#define TN_NODE_REPORTER_H

#include <stdatomic.h>

#include "node/net/peers.h"
#include "node/replica/peers/crash.h"

struct tn__reporter_contact {
    _Atomic uint32_t version; /* 1 or 2: the one that is whole; 0: there is none */
    uint32_t reserved;
    struct tn__report_contact versions[2];
};

struct tn__reporter_memory {
    struct tn__crash_notes notes;
    uint64_t restart_word;
    uint64_t cluster_tag;
    tn_node_id node;
    _Atomic bool has_stopped; /* as it was told to: there is nothing to report */
    struct tn__reporter_contact contacts[TN_MEMBERS_MAX]; /* by place */
    _Atomic uint32_t voters;                              /* by place */
};

/* The descriptors that the process is started with. */
#define TN_REPORTER_MEMORY_FILE 3
#define TN_REPORTER_PROCESS_FILE 4 /* a pidfd: readable when the node's process has ended */

/* The flag by which tenured(8) becomes a reporter. */
#define TN_REPORTER_FLAG "--report-end"

/* The process: returns when all members know, or when none can be reached any more. The result is
 * its exit status. */
int tn__reporter_run(void);

#endif
