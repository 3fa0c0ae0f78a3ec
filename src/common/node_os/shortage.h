/*
 * Exits a process that has run out of a resource without which it can neither continue nor shut
 * down cleanly. That is not a bug, so it exits with a message and a status, and without a core
 * dump.
 */
#ifndef TN_OS_SHORTAGE_H
#define TN_OS_SHORTAGE_H

enum tn__shortage {
    TN_SHORTAGE_MEMORY,
    TN_SHORTAGE_DESCRIPTORS,
};

/* Report the exhausted resource on standard error, and exit with status 1 [any thread or signal
 * handler]. */
[[noreturn]] void tn__shortage_end(enum tn__shortage shortage);

#endif
