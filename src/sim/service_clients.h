/* The clients of etcd's server. They send requests and go on by the answers. They judge nothing.
 *
 *   writers    put, delete, run transactions, and read, also old and long ranges
 *   sessions   grant, renew, revoke and abandon leases; lock, campaign, proclaim and resign
 *   watchers   watch and resume, ask for progress, read slowly, close their side; or observe
 *   one admin  compacts, ends alarms, and changes users and permissions
 *
 * A client keeps to one member. If a call fails or takes too long, it leaves the call and goes on
 * at another member. Some vanish, so their member finds that out much later. A client that is
 * denied logs in. */
#ifndef TN_SIM_SERVICE_CLIENTS_H
#define TN_SIM_SERVICE_CLIENTS_H

#include "sim/service_judge.h"

#define TN_SERVICE_CLIENTS_MAX 12U

/* Seconds of the longest lease that a client asks for. */
#define TN_SIM_TTL_MAX 4

struct tn__service_clients_options {
    uint64_t seed;
    uint32_t writers_count; /* 0: there are no clients at all */
    uint32_t sessions_count;
    uint32_t watchers_count;
    uint32_t has_auth;        /* 1: the admin turns authentication on */
    uint32_t value_bytes_max; /* of a put */
    uint32_t cut_percent;     /* fault.N8: of calls; the request is late, or the client vanishes */
    tn_time think_ns;
    tn_time delay_ns; /* between client and member */
};

struct tn__service_clients; /* Opaque. */

/* Of a new world. Give them back with free(). */
struct tn__service_clients *
tn__service_clients_new(struct tn__world *world, const struct tn__service_clients_options *options);

/* No new calls and no renewals, or again new ones. Watchers go on watching. */
void tn__service_clients_rest(struct tn__service_clients *clients, bool rest);

/* No request is late from now on, and no client vanishes. */
void tn__service_clients_heal(struct tn__service_clients *clients);

#endif
