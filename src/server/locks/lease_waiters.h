/* Lists the clients of this node that wait for a lock, so that operators can inspect the queue. */
#ifndef TN_LOCKS_LEASE_WAITERS_H
#define TN_LOCKS_LEASE_WAITERS_H

#include <stdint.h>

#include "server/locks/lease_clients.h"

/* List up to `capacity` clients that wait for the lock `name`, in queue order. Returns how many. */
uint32_t tn__lease_waiters(const struct tn__lease_clients *clients, uint8_t table, const char *name,
                           uint32_t name_bytes, struct tn__lease_waiter *waiters,
                           uint32_t capacity);

#endif
