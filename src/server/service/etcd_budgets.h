/*
 * How much work the service does in one step. Between two steps the store is unlocked, and other
 * clients are served. No budget decides where a message ends: that is up to the protocol.
 *
 * A unit of work is one visited tree node, key version or operation.
 */
#ifndef TN_SERVICE_ETCD_BUDGETS_H
#define TN_SERVICE_ETCD_BUDGETS_H

/* Units of work of a read, or of dispatching changes. The default of options.step_looks_max. */
#define TN_ETCD_STEP_WORK 1000U
/* Bytes of a long response, and of the events for a watcher or an observer of an election. */
#define TN_ETCD_STEP_BYTES (48U << 10)

/* Limits for one step of a watch stream: the requests that it reads, the watchers that it serves,
 * and their total work in multiples of options.step_looks_max. */
#define TN_ETCD_STEP_WATCH_REQUESTS 256U
#define TN_ETCD_STEP_WATCHERS 64U
#define TN_ETCD_STEP_WATCH_FACTOR 4U

#define TN_ETCD_STEP_FREED_WATCHERS 500U /* watchers of closed streams to free */
#define TN_ETCD_STEP_FREED_VERSIONS 256U /* key versions to free after a compaction */
#define TN_ETCD_STEP_TIMED_CALLS 1000U   /* calls to check for a timeout */
#define TN_ETCD_STEP_EXPIRED_LEASES 500U /* leases that one command revokes */

#endif
