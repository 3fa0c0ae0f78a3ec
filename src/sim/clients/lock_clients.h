/* Clients that lock names through simulated nodes, and whether they were told the truth.
 *
 * Each node of a world of leases has the queue of clients that a real one has
 * (locks/lease_clients.h). Simulated clients acquire, wait, renew, release and vanish, each with
 * a clock of its own within rho. They ask for names that no program of a node uses.
 *
 *     IDLE --acquire--> WAITING --granted--> HOLDING --released, or its time is over--> IDLE
 *       ^                  |                    | its node ends, or the client vanishes:
 *       +--refused, gone---+                    +--> it acts until its time is over
 *
 * Sometimes a node gives its locks to another one, as if it were about to stop (C9). The clients
 * act on, and ask for their locks there. The gift may be late, or lost.
 *
 * Judged in real time, at each grant and each renewal:
 *   lock.C1  no other client may act on the name: none was told a time that is not over
 *   lock.C4  the tokens of a name rise from grant to grant */
#ifndef TN_SIM_LOCK_CLIENTS_H
#define TN_SIM_LOCK_CLIENTS_H

#include "locks/lease_clients.h"
#include "sim/world/world.h"

#define TN_LOCK_CLIENTS_MAX 16U
#define TN_LOCK_NAMES_MAX 2U
#define TN_LOCK_SCRIPTED_NAME 'z' /* the random clients use the letters before it */

struct tn__lock_clients_options {
    uint64_t seed;
    tn_time think_ns;     /* the mean time between two steps of one client */
    tn_time granularity;  /* of the nodes' clocks: their clients end one step earlier */
    uint32_t count;       /* at most TN_LOCK_CLIENTS_MAX; 0: there are none */
    uint32_t names_count; /* 1 to TN_LOCK_NAMES_MAX */
    uint32_t overstays;   /* 1: they act for twice the time that they were told: a canary */
};

struct tn__lock_clients; /* Opaque. */

/* Of a new world, which they observe. */
struct tn__lock_clients *tn__lock_clients_new(struct tn__world *world,
                                              const struct tn__lock_clients_options *options);
void tn__lock_clients_free(struct tn__lock_clients *clients);

/* No client asks for anything any more. */
void tn__lock_clients_stop(struct tn__lock_clients *clients);

/* After the stop a script may drive the clients (lock_trials.h). They lock TN_LOCK_SCRIPTED_NAME,
 * and are judged as before. The listener's functions must not call those below. */
struct tn__lock_listener {
    void *context;
    void (*answered)(void *context, uint32_t client, const struct tn__client_answer *answer);
    void (*opened)(void *context); /* a node has begun a tenure of that name */
};

void tn__lock_clients_listen(struct tn__lock_clients *clients,
                             const struct tn__lock_listener *listener);

struct tn__lock_request {
    uint32_t process; /* it must run */
    uint8_t priority;
    tn_time wait_ns; /* 0: the client tries once */
    tn_time ttl_ns;
};

void tn__lock_clients_acquire(struct tn__lock_clients *clients, uint32_t client,
                              const struct tn__lock_request *request);

/* The client releases its lock, or gives up its wait. */
void tn__lock_clients_leave(struct tn__lock_clients *clients, uint32_t client);

#endif
