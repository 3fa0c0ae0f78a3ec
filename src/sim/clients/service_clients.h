/* Simulated etcd clients. They send requests and react to the responses. The checks are in
 * service_judge.h.
 *
 *   writers    put, delete, run transactions, and read, also at old revisions and long ranges
 *   sessions   grant, renew, revoke and abandon leases; lock, campaign, proclaim and resign
 *   watchers   watch, resume, request progress, read slowly and half-close; or observe an election
 *   one admin  compacts, disarms alarms, and changes users and permissions
 *   a monitor  asks for status, health, hashes, members and backups, and moves the leader
 *
 * A client sticks to one member. If a call fails or times out, the client abandons it and picks a
 * member again. Some clients vanish without closing the call, so the member notices only much
 * later. A client logs in when its token is missing or invalid. */
#ifndef TN_SIM_SERVICE_CLIENTS_H
#define TN_SIM_SERVICE_CLIENTS_H

#include "sim/judges/service_judge.h"

#define TN_SERVICE_CLIENTS_MAX 12U

/* The longest lease TTL that a client requests, in seconds. */
#define TN_SIM_TTL_MAX 4

struct tn__service_clients_options {
    uint64_t seed;
    uint32_t writers_count; /* clients that put and read keys; 0: there are no clients at all */
    uint32_t sessions_count;
    uint32_t watchers_count;
    uint32_t has_auth;        /* 1: the admin enables authentication */
    uint32_t value_bytes_max; /* usual limit for the value of a put */
    /* Percentage of calls with an injected client fault: the request is delayed, or the client
     * vanishes without closing the call (fault.N8). */
    uint32_t cut_percent;
    tn_time think_ns;
    tn_time delay_ns; /* mean network delay between client and member */
};

struct tn__service_clients; /* Opaque. */

/* Create the clients before the simulation starts. Release the result with free(). */
struct tn__service_clients *
tn__service_clients_new(struct tn__world *world, const struct tn__service_clients_options *options);

/* Pause (`rest` true) or resume new calls and lease renewals. Existing watches continue. */
void tn__service_clients_rest(struct tn__service_clients *clients, bool rest);

/* Stop injecting faults: clients stop delaying requests, vanishing, and calling MoveLeader. */
void tn__service_clients_heal(struct tn__service_clients *clients);

#endif
