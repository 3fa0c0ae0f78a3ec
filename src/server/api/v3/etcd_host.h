/* The key-value store of a node that serves etcd's API. This module connects the node to the
 * *service* (service.h), which handles etcd's requests. The store has its own *group*: a replicated
 * log, like a Raft group. The group's only state machine is in server/kv/kv.h. Nothing here uses
 * HTTP.
 *
 *   etcd_host.c      creation, opening and teardown, and notifications from other threads
 *   etcd_host_table.c  the callbacks through which the service uses the node
 *
 * The group is opened when it is needed for the first time: a client asks for the store, another
 * member has it open, or this node has a log from an earlier run. Tenure's own lock API does not
 * need the store, so a node that serves only that API has no log on its disk.
 *
 *   CLOSED --tn__etcd_store_want()--> OPENING --the store has caught up (etcd_member.c)--> open
 *
 * Threads. The event loop runs the service. The applier thread executes commands. Both hold `mutex`
 * while they use `kv`. The node's opener thread opens the group (node/runtime/group/node_opener.h).
 * Other threads notify the loop by queueing a task for it (struct tn__errand). */
#ifndef TN_API_ETCD_HOST_H
#define TN_API_ETCD_HOST_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "server/backup/backup_schedule.h"
#include "server/api/v3/etcd_auth_state.h"
#include "server/api/v3/etcd_encoded.h"
#include "server/api/v3/etcd_passwords.h"
#include "server/api/v3/etcd_quota.h"
#include "server/api/v3/etcd_retention.h"
#include "server/api/v3/etcd_token.h"
#include "node/runtime/node_front.h"
#include "node/runtime/group/node_shrink.h"
#include "server/service/etcd_call.h"

struct tn__api;

struct tn__etcd_store {
    struct tn__service service; /* used only on the event loop */
    struct tn_node *node;
    struct tn__api *api;
    struct tn__kv_host host;
    struct tn__kv *kv;
    pthread_mutex_t mutex; /* held while `kv` is used */
    /* Makes `mutex` fair. A thread holds `gate` while it waits for `mutex`, so that later threads
     * queue behind it. */
    pthread_mutex_t gate;
    struct tn__opener_job opening;
    struct tn__opener_job finishing; /* runs after the service has opened the store */
    _Atomic bool is_wanted;
    /* The store's replicated log. A background thread opens it, sets this field, and queues the
     * task `opened`. The event loop uses the field only after it has run that task. */
    struct tn_group *group;
    /* True if `tenure recover` has left a marker file, which means that the store's revision must
     * be raised. The thread that opens the store sets this field, then notifies the event loop. */
    _Atomic bool was_recovered;
    int directory; /* for that thread, which may still run when the loop has closed the node's */
    struct tn__backup_schedule backups; /* started by the opener thread */
    struct tn__auth_state auth;
    struct tn__etcd_quota quota;
    struct tn__etcd_retention retention;
    struct tn__shrink shrink;
    /* The store's compacted revision when its status was last read. A change shows that the store
     * is about to shrink, so memory can be returned to the OS. */
    int64_t compacted;
    bool was_corrupt; /* the store had the alarm CORRUPT at the last poll */
    struct tn__errand opened;
    struct tn__errand changed;
    struct tn__errand led;          /* event loop task: the store has a new leader */
    struct tn__errand awaited;      /* loop task: `is_watched` has changed */
    _Atomic bool is_watched;        /* each change of the store must queue the task `changed` */
    _Atomic bool is_told;           /* the task `changed` is queued for the event loop */
    _Atomic bool is_led_told;       /* the task `led` is queued for the event loop */
    _Atomic uint64_t leaders_count; /* leader changes applied since the store opened */
    /* Shows progress: a long-running command is applied in steps, and each step increments this. */
    _Atomic uint32_t steps;

    /* The fields below are used on the event loop. */
    bool had_log; /* the data directory had a WAL or a checkpoint at startup */
    /* True while the event loop's queue holds `awaited`, the task that handles a change of
     * `is_watched`. */
    bool is_awaited_told;
    struct tn__passwords passwords;
    struct tn__etcd_encoded as_protobuf;
    struct tn__etcd_encoded as_json;
    struct tn__etcd_token_uses token_uses;
    struct tn__buffer final_ages; /* the ages of leases at the stop, until they are written */
};

/* Lock the store's `mutex`. `context` is the struct tn__etcd_store. */
void tn__etcd_store_hold(void *context);

/* The store and the node that serve a call. */
static inline struct tn__etcd_store *tn__etcd_store_of(const struct tn__etcd_call *call)
{
    return call->service->options.context;
}

/* ---- etcd_host.c ----------------------------------------------------------------------------- */

/* Create the store, without opening its replicated log. This may be called before the event loop
 * has started. NULL: errno says why. */
struct tn__etcd_store *tn__etcd_store_new(struct tn__api *api);
/* Start opening the store's replicated log if the store has data on disk. Call this while the event
 * loop is running, but not on the loop's thread. */
void tn__etcd_store_start(struct tn__etcd_store *store);
/* The node stops, and has ended its clients' calls. Call this on the event loop's thread. */
void tn__etcd_store_stop(struct tn__etcd_store *store);
/* Write the ages of leases and free the store, after the event loop has ended. NULL is allowed. */
void tn__etcd_store_free(struct tn__etcd_store *store);

/* Start opening the store's replicated log in the background, unless that is already requested. Any
 * thread may call this. */
void tn__etcd_store_want(struct tn__etcd_store *store);

/* Free the caches of encoded watch events. Call this once a second, on the event loop's thread. */
void tn__etcd_store_sweep(struct tn__etcd_store *store);

/* Call this on the event loop's thread when the service starts serving clients from the store. It
 * queues the last step of opening the store, which starts the periodic backups. */
void tn__etcd_store_report_open(struct tn__etcd_store *store);

/* ---- etcd_host_table.c ----------------------------------------------------------------------- */

/* The callbacks through which the etcd service uses the node. Their context is the
 * tn__etcd_store. */
extern const struct tn__service_host tn__etcd_host;

/* While this member is a learner, return whether it is to become a voter. If etcd's MemberAdd has
 * registered the member before it joined, that request decides. Call this on the event loop's
 * thread. */
enum tn__calling tn__etcd_calling(struct tn__etcd_store *store);

#endif
