/* The guardian's own side of the pipes: for cmd_guard.c. */
#ifndef TN_CMD_CMD_GUARD_PROCESS_H
#define TN_CMD_CMD_GUARD_PROCESS_H

#include <signal.h>

#include "cmd/common/cmd_guard.h"

#define TN_GUARD_NO_SUBREAPER                                                                      \
    "this system refuses PR_SET_CHILD_SUBREAPER, so processes that it leaves behind could "        \
    "outlive the lock. Under qemu-user or gVisor, use a later version of that"

enum tn__guard_order_kind {
    TN_GUARD_START = 1,
    TN_GUARD_EXTEND,
    TN_GUARD_END,
    TN_GUARD_SIGNAL,
    TN_GUARD_LIMIT_LINGER,
};

/* One order: below PIPE_BUF, so that it arrives whole. */
struct tn__guard_order {
    uint32_t kind;
    int32_t number; /* SIGNAL */
    tn_time term_at;
    tn_time kill_at;
    struct tn__guard_lease lease;     /* START */
    struct tn__guard_options options; /* START */
};

/* Run as the guardian until nothing is left to guard; does not return. `mask` is what the command
 * gets. */
_Noreturn void tn__guard_process(int orders, int reports, char *const *argv, const sigset_t *mask,
                                 const struct tn__guard *opened,
                                 const struct tn__guard_release *release);

/* SIGKILL to each child of this process but `except`, reaping those that have ended. True if there
 * was any: its own children have become this process's then, so search again. Reads /proc. */
bool tn__guard_kill_children(pid_t except);

#endif
