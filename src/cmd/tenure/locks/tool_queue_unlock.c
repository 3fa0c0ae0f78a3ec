/* `tenure unlock` for durable locks (locks stored as keys): see tool_queue.h. The user gives a lock
 * name or a lease id. If that name or lease does not belong to a lock, nothing is changed. */
#include <stdio.h>
#include <stdlib.h>

#include "cmd/tenure/locks/tool_queue.h"
#include "cmd/tenure/calls/tool_store.h"

static int report(const struct tn__tool *tool, const char *message)
{
    if (tool->json) {
        tn__tool_print(json_pack("{s:s}", "message", message));
    } else {
        tn__cmd_print(stdout, "%s\n", message);
    }
    return TN_CMD_DONE;
}

static json_t *compare_equal(json_t *key, const char *target, const char *field, json_int_t value)
{
    return json_pack("{s:O, s:s, s:s, s:I}", "key", key, "target", target, "result", "EQUAL", field,
                     value);
}

/* Ask a lock's holder to release the lock. The signal is a key version above 1, so this function
 * rewrites the holder's key if the key still exists. The holder (`tenure lock`) sees the version at
 * its next renewal. Before its lease expires, the holder stops the command that runs under the
 * lock, and then deletes the key. A full store needs the comparisons of version and lease: see
 * tn__kv_is_forced_unlock(). */
static int dismiss(struct tn__tool *tool, const struct tn__key_queue *queue, size_t position)
{
    struct tn__call_answer answer;
    const json_t *pair = json_array_get(queue->pairs, position);
    json_t *key = json_object_get(pair, "key");
    json_t *request =
        json_pack("{s:[o, o, o], s:[{s:{s:O, s:b, s:b}}]}", "compare",
                  compare_equal(key, "CREATE", "create_revision",
                                (json_int_t)tn__queue_token(queue, position)),
                  compare_equal(key, "VERSION", "version", 1),
                  compare_equal(key, "LEASE", "lease", tn__json_integer(pair, "lease")), "success",
                  "request_put", "key", key, "ignore_value", 1, "ignore_lease", 1);
    int status = tn__tool_change(tool, "/v3/kv/txn", request, &answer);
    json_decref(answer.json);
    return status;
}

static int dismiss_holders(struct tn__tool *tool, const struct tn__key_queue *queue)
{
    if (queue->count == 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "not_found",
                             "\"%s\" has no durable lock. For any other, leave out --durable",
                             tool->name);
    }
    const json_t *first = json_array_get(queue->pairs, 0);
    size_t holder = tn__durable_next_holder(queue->modes, queue->count, 0);
    if (holder == queue->count) {
        struct tn__json_bytes key = tn__json_decode(first, "key");
        int status = tn__tool_fail(
            tool, TN_CMD_FAILED, "not_a_lock",
            "\"%s\" is not locked, and nothing was changed. Its clients wait for the key "
            "\"%.1200s\", "
            "which is no lock of this name: move that key, or give the lock another name",
            tool->name, key.at == NULL ? "" : key.at);
        free(key.at);
        return status;
    }
    for (size_t i = holder; i < queue->count;
         i = tn__durable_next_holder(queue->modes, queue->count, i + 1)) {
        int status = dismiss(tool, queue, i);
        if (status != TN_CMD_DONE) {
            return status;
        }
    }
    if (queue->modes[holder].kind != TN_DURABLE_WRITER) {
        return report(tool, "each holder leaves when its command has ended: it can't renew the "
                            "lock any more");
    }
    char message[300];
    (void)snprintf(message, sizeof(message),
                   "the lock is free when its command has ended: the holder can't renew it any "
                   "more. If it is a client of etcd, or has used --detach, end the lock with "
                   "tenure lease revoke %lld",
                   (long long)tn__json_integer(first, "lease"));
    return report(tool, message);
}

int tn__queue_unlock_name(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    struct tn__key_queue queue;
    int status = tn__tool_ensure_login(tool);
    if (status == TN_CMD_DONE) {
        status = tn__tool_ask(tool, "/v3/kv/range", tn__queue_request(tool->name), &answer);
    }
    if (status != TN_CMD_DONE) {
        return status;
    }
    status = tn__queue_open(&queue, tool->name, answer.json)
                 ? dismiss_holders(tool, &queue)
                 : tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
    tn__queue_close(&queue);
    json_decref(answer.json);
    return status;
}

/* Does `lease` hold or wait for a durable lock (a lock stored as keys)? `keys` is a JSON array of
 * the keys attached to the lease, in base64. */
static bool has_lock_key(json_t *keys, int64_t lease)
{
    bool has = false;
    for (size_t i = 0; i < json_array_size(keys) && !has; i++) {
        json_t *pair = json_pack("{s:O}", "key", json_array_get(keys, i));
        struct tn__json_bytes key = tn__json_decode(pair, "key");
        size_t name_bytes = tn__durable_name_bytes(key.at, key.count);
        has = tn__durable_parse(key.at, key.count, name_bytes, lease).kind != TN_DURABLE_FOREIGN;
        free(key.at);
        json_decref(pair);
    }
    return has;
}

int tn__queue_unlock_id(struct tn__tool *tool, const char *id)
{
    int64_t lease = 0;
    char why[TN_FLAG_WHY_BYTES];
    struct tn__call_answer answer;
    if (!tn__tool_parse_lease(id, &lease, why) || lease == 0) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "\"%.64s\" is no id that tenure lock --durable --detach has printed",
                             id);
    }
    int status = tn__tool_ensure_login(tool);
    if (status == TN_CMD_DONE) {
        status = tn__tool_ask(tool, "/v3/lease/timetolive",
                              json_pack("{s:I, s:b}", "ID", (json_int_t)lease, "keys", 1), &answer);
    }
    if (status != TN_CMD_DONE) {
        return status;
    }
    bool exists = tn__json_integer(answer.json, "grantedTTL") > 0;
    bool is_lock = has_lock_key(json_object_get(answer.json, "keys"), lease);
    json_decref(answer.json);
    if (!exists) {
        return tn__tool_fail(tool, TN_TOOL_NOT_SO, "refused",
                             "lease not found: the lock %.64s has ended", id);
    }
    if (!is_lock) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "not_a_lock",
                             "the lease %.64s belongs to no lock, and nothing was changed. To end "
                             "it and delete its keys, write: tenure lease revoke %.64s",
                             id, id);
    }
    status = tn__tool_change(tool, "/v3/lease/revoke", json_pack("{s:I}", "ID", (json_int_t)lease),
                             &answer);
    json_decref(answer.json);
    return status == TN_CMD_DONE ? report(tool, "unlocked") : status;
}
