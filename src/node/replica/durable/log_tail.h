/* How many of a log's last slots fit into an amount of disk space (K1). */
#ifndef TN_REPLICA_LOG_TAIL_H
#define TN_REPLICA_LOG_TAIL_H

#include <stdint.h>

/* The result of tn__wal_space() for the node's WAL. */
typedef uint64_t tn__log_space(void *context, uint32_t key, uint64_t first, uint64_t last);

/* Measures the log of one group. */
struct tn__log_meter {
    tn__log_space *space; /* NULL: there is no WAL, so the log takes no space */
    void *context;
    uint32_t key;
};

/* The bytes that the slots from `first` to `last` take on the disk. */
uint64_t tn__meter_read(const struct tn__log_meter *meter, uint64_t first, uint64_t last);

/* The number of slots up to `last` that fit into `bytes_max`. Returns `slots_max` if so many fit,
 * or if the whole log does. */
uint64_t tn__tail_count_slots(const struct tn__log_meter *meter, uint64_t last, uint64_t slots_max,
                              uint64_t bytes_max);

#endif
