/* What the operating system counts of this process, and its core dumps. */
#ifndef TN_OS_PROCESS_H
#define TN_OS_PROCESS_H

#include <stdint.h>

#include <tenure/types.h>

/* A field is 0 if the system does not tell it. */
struct tn__process_usage {
    tn_time cpu_ns;
    uint64_t memory_bytes; /* of address space */
    uint64_t resident_bytes;
    uint64_t files_count; /* open descriptors */
    uint64_t files_max;
};

void tn__process_look(struct tn__process_usage *usage);

/* The same without `files_count`, whose cost grows with the connections. */
void tn__process_look_quickly(struct tn__process_usage *usage);

/* Seconds from the beginning of 1970 to the start of this process, by the present time of day. So
 * ask once and keep the answer. 0: not known. */
uint64_t tn__process_started_at(void);

/* Call this before the process has a cluster key. The key and what is derived from it are in
 * stacks, registers and OpenSSL's heap, so no part of a dump is sure to lack them. A debugger then
 * needs CAP_SYS_PTRACE. Programs that this process executes are not affected. */
void tn__process_forbid_core_dumps(void);

#endif
