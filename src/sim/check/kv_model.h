/* A model of the key-value store: the same rules, written as simply as possible.
 *
 * It keeps a copy of all pairs for each revision. A command changes the copy of the present one. If
 * it fails, the copy is thrown away. The random test gives the same requests to the store and to
 * the model, and compares every response. */
#ifndef TN_CHECK_KV_MODEL_H
#define TN_CHECK_KV_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <tenure/types.h>

#include "common/node_base/arena.h"
#include "server/etcd/errors.h"
#include "server/etcd/messages.h"

/* In a transaction: with inner ones, and the operations of all. */
#define TN_KV_MODEL_TXNS_MAX 6U
#define TN_KV_MODEL_OPS_MAX 64U

struct tn__kv_model_state {
    size_t count;
    struct tn__etcd_pair *pairs; /* in the order of keys */
    int64_t revision;            /* valid in the history */
};

struct tn__kv_model_lease {
    int64_t id;
    int64_t ttl;
    tn_time due;
};

struct tn__kv_model {
    struct tn__arena arena; /* holds everything until the end */
    struct tn__kv_model_state now;
    struct tn__kv_model_state *history; /* the oldest first: tn__kv_model_at() */
    size_t history_count;
    int64_t revision;
    int64_t compacted; /* -1: never */
    struct tn__etcd_event *events;
    size_t events_count;
    size_t events_before;            /* when the command began */
    enum tn__etcd_error range_error; /* of a transaction: errors of its puts come first */
    struct tn__kv_model_lease *leases;
    size_t leases_count;
};

/* The owner has zeroed the model. */
void tn__kv_model_init(struct tn__kv_model *model, const struct tn__memory *memory);
void tn__kv_model_free(struct tn__kv_model *model);

/* The pairs at a revision, which is at least 1. */
const struct tn__kv_model_state *tn__kv_model_at(const struct tn__kv_model *model,
                                                 int64_t revision);

/* Skip so many revisions, as a recovered store does. */
void tn__kv_model_raise(struct tn__kv_model *model, int64_t revisions);

/* Go back to the pairs and events of an earlier revision, without any lease. */
void tn__kv_model_rewind(struct tn__kv_model *model, int64_t revision);

/* The requests. The caller has zeroed the response; what it points to is in the model. On an error
 * the model is as it was. Of what tn__kv_check() refuses, the model knows only
 * duplicate keys. */
enum tn__etcd_error tn__kv_model_range(struct tn__kv_model *model,
                                       const struct tn__etcd_range_request *request,
                                       struct tn__etcd_range_response *response);
enum tn__etcd_error tn__kv_model_put(struct tn__kv_model *model,
                                     const struct tn__etcd_put_request *request,
                                     struct tn__etcd_put_response *response);
void tn__kv_model_delete(struct tn__kv_model *model,
                         const struct tn__etcd_delete_range_request *request,
                         struct tn__etcd_delete_range_response *response);
enum tn__etcd_error tn__kv_model_txn(struct tn__kv_model *model,
                                     const struct tn__etcd_txn_request *request,
                                     struct tn__etcd_txn_response *response);
/* A transaction that only reads, as it was answered when the store had this revision. */
enum tn__etcd_error tn__kv_model_read(struct tn__kv_model *model, int64_t revision,
                                      const struct tn__etcd_txn_request *request,
                                      struct tn__etcd_txn_response *response);
enum tn__etcd_error tn__kv_model_compact(struct tn__kv_model *model, int64_t revision);
enum tn__etcd_error tn__kv_model_grant(struct tn__kv_model *model, int64_t id, int64_t ttl,
                                       tn_time now);
enum tn__etcd_error tn__kv_model_revoke(struct tn__kv_model *model, int64_t id);

/* The TTL, counted anew; 0: there is no such lease. */
int64_t tn__kv_model_renew(struct tn__kv_model *model, int64_t id, tn_time now);

/* End all leases whose time is over, the longest over first, then by id. */
void tn__kv_model_expire(struct tn__kv_model *model, tn_time now);

/* The events of the revisions `from` to `to` that a watcher with this request gets. */
void tn__kv_model_events(struct tn__kv_model *model,
                         const struct tn__etcd_watch_create_request *request, int64_t from,
                         int64_t to, struct tn__etcd_watch_response *response);

#endif
