/* A registry of services: the client's registration (client/protocol/registration.h) and its
 * watches (client/protocol/watch_set.h) in the simulated world.
 *
 *   registry.c            the requests of all programs, and what they and an operator do at random
 *   registry_services.c   the host of a registration, as client/public/client_registration.c
 *   registry_renewals.c   the host of shared renewals, as client/calls/renewals.c
 *   registry_watchers.c   the list and the reader of a watch, as client/public/watch_task.c
 *   registry_streams.c    the host of a client's streams, as client/keys/stream_task.c
 *   registry_judge.c      the rules
 *
 * Three *services* register two keys, so one may be another's successor. They update their values,
 * close, are killed, and start anew. Half of them are withdrawn and offered, as by a health check.
 * Half of them get no description of their lease's keys, as at etcd. The others share their
 * renewals. Logins fail for a while. An operator deletes keys, takes their leases away, and revokes
 * leases. Two *clients* each have two *watchers*, which list the keys and follow them. The first
 * client has all endpoints, and the second a load balancer with health checks. At half of the
 * clients, most members do not share streams. Under faults, requests arrive late, answers are lost,
 * and a proxy keeps a dead stream open. At times a watcher's reader is slow. All programs have the
 * true time.
 *
 * Judged all the time, against the model of service_judge.h:
 *   registry.write    after its start a service writes over no successor's key, and writes nothing
 *                     that the key already has (inv.G1, inv.G2, inv.G5)
 *   registry.withdrawn  while it is withdrawn, it neither renews nor writes nor deletes (inv.G4)
 *   registry.active   it counts as active for at most a TTL from a grant, or from the sending of an
 *                     acknowledged renewal
 *   registry.key      it counts as active for at most a TTL after its key has lost its lease
 *   registry.value    a renewal replaces its read only if the key has had the wanted value since
 *                     that renewal was sent (inv.G6)
 *   registry.closed   after a confirmed close, the key does not have its lease
 *   watch.list        the pages of a list are the keys of one revision
 *   watch.changes     a watcher gets each change once and in order, and none from a new cluster.
 *                     Its position passes no change that it lacks (W1, W3, W4, W6)
 *   watch.more        the flag `more` is clear only at the last change of a revision
 *   watch.reset       it reports a store that has gone back or is foreign only after a loss (W2)
 *   watch.touch       it is in touch for at most two timeouts from a moment at which the store had
 *                     its reader's copy, and from the arrival of a message. Then it warns (W5)
 * Judged in trials, after the faults (simulation_registry.c):
 *   registry.returns  each key gets the value of an offered service, or is gone without one
 *   watch.follows     each watcher comes to have all changes, also if its stream is dead, or its
 *                     member is frozen or cut off */
#ifndef TN_SIM_REGISTRY_H
#define TN_SIM_REGISTRY_H

#include "sim/judges/service_judge.h"

/* The options `timeout` and `silence` of the watchers. */
#define TN_REGISTRY_TIMEOUT_NS (2 * TN_SECOND)

/* A request is at most so late. */
#define TN_REGISTRY_LATE_NS (4 * TN_SECOND)

struct tn__registry_options {
    uint64_t seed;
    uint64_t phase;       /* of the registrations' checks: see client/protocol/renewal_grid.h */
    uint32_t cut_percent; /* of the requests: each of a delay and a lost answer */
    tn_time ttl_ns;       /* 0: the run has no registry */
    tn_time delay_ns;
};

/* What a campaign must reach. */
enum tn__registry_situation {
    TN_REGISTRY_KEY_REPAIRED,
    TN_REGISTRY_LEASE_REGRANTED,
    TN_REGISTRY_SUPERSEDED,
    TN_REGISTRY_TAKEN_OVER, /* a read finds a predecessor */
    TN_REGISTRY_WITHDRAWN,
    TN_REGISTRY_CLOSED,
    TN_REGISTRY_READ_SKIPPED,
    TN_REGISTRY_KEPT_WITHOUT_LOGIN, /* the same, while the login fails */
    TN_REGISTRY_DENIED,
    TN_REGISTRY_DELIVERED,
    TN_REGISTRY_COMPACTED,
    TN_REGISTRY_FOREIGN,
    TN_REGISTRY_BALANCED, /* a watcher finds that out */
    TN_REGISTRY_OVERDUE,  /* a stream is replaced for that reason */
    TN_REGISTRY_BEHIND,   /* a watcher warns while its reader has not taken a delivery */
    TN_REGISTRY_MERGED,
    TN_REGISTRY_FULL,    /* a watcher has left its stream for that reason */
    TN_REGISTRY_BATCHED, /* a request has several renewals */
    TN_REGISTRY_PAGED,   /* a list has several pages */
    TN_REGISTRY_OUTAGE,  /* the trial with a frozen or isolated member */
    TN_REGISTRY_SITUATIONS_COUNT,
};

struct tn__registry_counts {
    uint64_t of[TN_REGISTRY_SITUATIONS_COUNT];
};

struct tn__registry; /* Opaque. */

/* Of a new world. NULL: the options have no registry. The next three functions accept that. */
struct tn__registry *tn__registry_new(struct tn__world *world,
                                      const struct tn__service_judge *store,
                                      const struct tn__registry_options *options);
void tn__registry_free(struct tn__registry *registry);
/* At rest, services only keep their keys, the operator is idle, readers are quick, and requests
 * have no faults. */
void tn__registry_rest(struct tn__registry *registry, bool rests);
struct tn__registry_counts tn__registry_counts(const struct tn__registry *registry);

/* ---- For trials ------------------------------------------------------------------------------ */

/* The operator deletes all keys at this process. */
void tn__registry_clear(struct tn__registry *registry, uint32_t process);

/* The operator changes a key of its own at this process, which each watcher must get. */
void tn__registry_touch(struct tn__registry *registry, uint32_t process);

/* The present streams of the watchers pass nothing any more. */
void tn__registry_kill_streams(struct tn__registry *registry);

/* The process of the first watcher's stream, which the trial is about to stop. */
uint32_t tn__registry_begin_outage(struct tn__registry *registry);

/* Are the goals of registry.returns, and of watch.follows, reached now? */
bool tn__registry_has_keys(const struct tn__registry *registry);
bool tn__registry_is_followed(const struct tn__registry *registry);

/* Kill all services. */
void tn__registry_stop(struct tn__registry *registry);

#endif
