/* The key-value store of a node that serves etcd's API: the host of the service (service.h). It has
 * a group of the replicated log, whose only state machine is kv/kv.h. Nothing here knows HTTP.
 *
 *   etcd_host.c      the store's life, and the events that come from other threads
 *   etcd_host_table.c  what the service asks of its host
 *
 * The group is opened when it is needed for the first time: a client asks for the store, another
 * member has it open, or this node has a log from before. So a node that only grants locks has no
 * log on its disk.
 *
 *   CLOSED --tn__etcd_store_want()--> OPENING --the service decides (etcd_member.c)--> open
 *
 * Threads. The loop runs the service. The applier executes commands. Both hold `mutex` while they
 * use `kv`. The node's opener opens the group (node/group/node_opener.h).
 * What another thread has for the loop is an errand. */
#ifndef TN_API_ETCD_HOST_H
#define TN_API_ETCD_HOST_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "backup/backup_schedule.h"
#include "api/v3/etcd_encoded.h"
#include "api/v3/etcd_passwords.h"
#include "api/v3/etcd_quota.h"
#include "api/v3/etcd_token.h"
#include "node/node_front.h"
#include "node/group/node_shrink.h"
#include "service/etcd_call.h"

struct tn__api;

struct tn__etcd_store {
    struct tn__service service; /* the loop's */
    struct tn_node *node;
    struct tn__api *api;
    struct tn__kv_host host;
    struct tn__kv *kv;
    pthread_mutex_t mutex; /* held while `kv` is used */
    pthread_mutex_t gate;  /* held by a thread that waits for `mutex` */
    struct tn__opener_job opening;
    struct tn__opener_job finishing; /* when the service has opened the store */
    _Atomic bool is_wanted;
    struct tn_group *group;             /* the opener's; the loop uses it after `opened` */
    bool was_recovered;                 /* the same */
    struct tn__backup_schedule backups; /* begun by the opener */
    struct tn__etcd_quota quota;
    struct tn__shrink shrink;
    int64_t compacted; /* the store's, at the last look of `shrink` */
    bool was_corrupt;  /* the store had the alarm CORRUPT at the last look */
    struct tn__errand opened;
    struct tn__errand changed;
    struct tn__errand led;          /* the group has another leader */
    struct tn__errand awaited;      /* `is_watched` has changed */
    _Atomic bool is_watched;        /* the loop wants `changed` */
    _Atomic bool is_told;           /* `changed` is on its way to the loop */
    _Atomic bool is_led_told;       /* the same of `led` */
    _Atomic uint64_t leaders_count; /* that the applier has seen, from the opening on */
    _Atomic uint32_t steps;         /* of long commands */

    /* Loop. */
    bool had_log;         /* at the start: the store may have been used before */
    bool is_awaited_told; /* `awaited` is on its way */
    struct tn__passwords passwords;
    struct tn__etcd_encoded as_protobuf;
    struct tn__etcd_encoded as_json;
    struct tn__etcd_token_uses token_uses;
};

/* Take `mutex`. `context` is the store. */
void tn__etcd_store_hold(void *context);

/* The store and the node that serve a call. */
static inline struct tn__etcd_store *tn__etcd_store_of(const struct tn__etcd_call *call)
{
    return call->service->options.context;
}

static inline struct tn_node *tn__etcd_node_of(const struct tn__etcd_call *call)
{
    return tn__etcd_store_of(call)->node;
}

/* ---- etcd_host.c ----------------------------------------------------------------------------- */

/* Make a store without a group; the loop need not run yet. NULL: no memory. */
struct tn__etcd_store *tn__etcd_store_new(struct tn__api *api);
/* The loop runs: open the group if it has data [not loop]. */
void tn__etcd_store_start(struct tn__etcd_store *store);
/* After the loop has ended. NULL is allowed. */
void tn__etcd_store_free(struct tn__etcd_store *store);

/* The member of this directory goes on alone, without changes that clients may have seen. When its
 * store is opened next, it raises the revision by TN_KV_RAISED. The node must not run. */
int tn__etcd_store_recover(tn__file directory);

/* Open the group, if it is not open yet [any]. */
void tn__etcd_store_want(struct tn__etcd_store *store);

/* Once a second: give back the memory of encoded events [loop]. */
void tn__etcd_store_sweep(struct tn__etcd_store *store);

/* The service has opened the store [loop]. */
void tn__etcd_store_report_open(struct tn__etcd_store *store);

/* ---- etcd_host_table.c ----------------------------------------------------------------------- */

/* Its context is the store. */
extern const struct tn__service_host tn__etcd_host;

/* What this learner is to become, by the place that MemberAdd has reserved for it [loop]. */
enum tn__calling tn__etcd_calling(struct tn__etcd_store *store);

#endif
