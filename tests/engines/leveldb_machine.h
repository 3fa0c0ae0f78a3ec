/* A state machine on LevelDB, with its default options: named counters.
 *
 * A value is a name. Executing it adds 1 to that counter, and replies with the new count as a
 * uint64_t. */
#ifndef LEVELDB_MACHINE_H
#define LEVELDB_MACHINE_H

#include <tenure/state_machine.h>

struct counters; /* Opaque. */

/* `directory` must exist, on the file system of the node's data directory. NULL: it has failed. */
struct counters *counters_open(const char *directory);
void counters_close(struct counters *counters);

struct tn_state_machine counters_machine(struct counters *counters);

/* Call it between two executions. Errors: TN_ERROR_IO. */
int counters_get(struct counters *counters, const char *name, size_t length, uint64_t *count);

#endif
