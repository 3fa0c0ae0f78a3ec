/* See tool_guarded.h. */
#define _GNU_SOURCE
#include "cmd/tenure/keys/tool_guarded.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/keys/store_write.h"
#include "client/keys/write_guard.h"
#include "cmd/common/cmd_signals.h"
#include "common/locks/durable_queue.h"

struct write {
    struct tn__tool *tool;
    const struct tn__write_guard *guard; /* NULL without --guard */
    json_t *ranges; /* that it deletes, and that need the check for locks; NULL: there is none */
    int signals;    /* readable after a signal that ends the program; -1: it ends at once */
    struct tn__store_write machine;
    json_t *answer;
};

/* The route of a write, and its fields within a transaction. */
static const struct {
    const char *path;
    const char *request;
    const char *response;
} kinds[] = {
    [TN_TOOL_WRITE_PUT] = {"/v3/kv/put", "request_put", "response_put"},
    [TN_TOOL_WRITE_DEL] = {"/v3/kv/deleterange", "request_delete_range", "response_delete_range"},
    [TN_TOOL_WRITE_TXN] = {"/v3/kv/txn", "request_txn", "response_txn"},
};

/* The innermost lock around this program. Another status than TN_CMD_DONE follows a complaint. */
static int find_lock(const struct tn__tool *tool, struct tn__write_guard *guard)
{
    const char *key = getenv("TENURE_LOCK_KEY");
    const char *token = getenv("TENURE_LOCK_TOKEN");
    const char *table = getenv("TENURE_LOCK_TABLE");
    /* Only a plain lock has a table. */
    if (table != NULL && *table != '\0') {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--guard: the innermost lock around this command is a plain lock, "
                             "which the store can't check. Give --durable to that tenure lock");
    }
    if (key == NULL || *key == '\0') {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--guard needs a durable lock, but TENURE_LOCK_KEY is not set. Run "
                             "this command under tenure lock --durable NAME -- COMMAND");
    }
    char why[TN_FLAG_WHY_BYTES];
    uint64_t number = 0;
    if (tn__durable_lease_in(key, strlen(key)) == 0 || token == NULL ||
        !tn__flag_parse_number(token, 1, INT64_MAX, &number, why)) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--guard: TENURE_LOCK_KEY \"%s\" and TENURE_LOCK_TOKEN \"%s\" are not "
                             "those of a lock. Pass both on as tenure lock --durable has set them",
                             key, token != NULL ? token : "");
    }
    *guard = (struct tn__write_guard){.key = key, .token = (int64_t)number};
    return TN_CMD_DONE;
}

static int name_bytes(const struct tn__write_guard *guard)
{
    return (int)tn__durable_name_bytes(guard->key, strlen(guard->key));
}

static int check_put(const struct tn__tool *tool, const struct tn__write_guard *guard,
                     const json_t *put)
{
    int status = TN_CMD_DONE;
    struct tn__json_bytes key = tn__json_decode(put, "key");
    if (key.at == NULL) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
    } else if (tn__write_guard_has_in_queue(guard, key.at, key.count)) {
        status = tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                               "--guard: the key \"%s\" would count as a waiter of the lock. Use a "
                               "key that does not begin with \"%.*s/\"",
                               key.at, name_bytes(guard), guard->key);
    }
    free(key.at);
    return status;
}

/* A range with a holder's key would end the lock while its command runs, and give it to the next
 * waiter. A deletion that names only this key is meant as a release, and is allowed. */
static int check_deletion(struct write *write, const json_t *deletion)
{
    struct tn__tool *tool = write->tool;
    const struct tn__write_guard *guard = write->guard;
    int status = TN_CMD_DONE;
    bool is_camel_case = json_object_get(deletion, "rangeEnd") != NULL;
    struct tn__json_bytes key = tn__json_decode(deletion, "key");
    struct tn__json_bytes end = tn__json_decode(deletion, is_camel_case ? "rangeEnd" : "range_end");
    if (key.at == NULL || end.at == NULL) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
    } else if (guard != NULL && tn__write_guard_is_in_range(guard, key, end)) {
        status = tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                               "--guard: the prefix or range \"%s\" covers the lock's own key "
                               "\"%s\", so deleting it would end the lock. Delete a narrower one, "
                               "or give the lock a name outside it",
                               key.at, guard->key);
    } else if (end.count > 0 && !tn__flag_switch(&tool->options, "yes")) {
        json_t *range = json_pack("{s:o, s:o}", "key", tn__json_encode(key.at, key.count),
                                  "range_end", tn__json_encode(end.at, end.count));
        write->ranges = write->ranges != NULL ? write->ranges : json_array();
        if (json_array_append_new(write->ranges, range) != 0) {
            status = tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
        }
    }
    free(key.at);
    free(end.at);
    return status;
}

/* Check each put and deletion in a part of a request. The input of txn may be JSON, which can have
 * nested transactions and names in lowerCamelCase. The JSON parser bounds the depth. */
static int check_writes(struct write *write, json_t *part)
{
    int status = TN_CMD_DONE;
    for (size_t i = 0; i < json_array_size(part) && status == TN_CMD_DONE; i++) {
        status = check_writes(write, json_array_get(part, i));
    }
    for (void *at = json_object_iter(part); at != NULL && status == TN_CMD_DONE;
         at = json_object_iter_next(part, at)) {
        const char *name = json_object_iter_key(at);
        json_t *value = json_object_iter_value(at);
        if (strcmp(name, "request_put") == 0 || strcmp(name, "requestPut") == 0) {
            status =
                write->guard != NULL ? check_put(write->tool, write->guard, value) : TN_CMD_DONE;
        } else if (strcmp(name, "request_delete_range") == 0 ||
                   strcmp(name, "requestDeleteRange") == 0) {
            status = check_deletion(write, value);
        } else {
            status = check_writes(write, value);
        }
    }
    return status;
}

/* The holder's key ends with the id of its lease. False: out of memory. */
static bool attach_to_lock(json_t *put, const struct tn__write_guard *guard)
{
    int64_t lease = tn__durable_lease_in(guard->key, strlen(guard->key));
    return json_object_set_new(put, "lease", json_integer(lease)) == 0;
}

/* Replace the answer of the transaction by that of its operation. That one lacks most of the
 * header. */
static int unwrap(const struct write *write, const char *field, struct tn__call_answer *answer)
{
    const struct tn__tool *tool = write->tool;
    const struct tn__write_guard *guard = write->guard;
    json_t *outer = answer->json;
    const json_t *response = json_array_get(json_object_get(outer, "responses"), 0);
    json_t *inner = json_object_get(response, field);
    int status = TN_CMD_DONE;
    answer->json = NULL;
    if (guard != NULL && response != NULL && !tn__json_flag(outer, "succeeded")) {
        *tool->may_be_done = false;
        const char *loss = tn__write_guard_loss(guard, response);
        status = tn__tool_fail(tool, TN_TOOL_NOT_OWNER, "not_owner",
                               "the lock \"%.*s\" with the token %lld is no longer held: %s. "
                               "Nothing was written",
                               name_bytes(guard), guard->key, (long long)guard->token,
                               loss != NULL ? loss : "the server gives no reason");
    } else if (json_object_set(inner, "header", json_object_get(outer, "header")) != 0) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "malformed",
                               "the server's answer is incomplete. " TN_CALL_MAY_BE_DONE);
    } else {
        answer->json = json_incref(inner);
    }
    json_decref(outer);
    return status;
}

static int step_write(struct tn__task *task)
{
    struct write *write = task->context;
    task->is_cancelled = tn__signals_noted() != 0;
    (void)tn__task_want(task, task->is_cancelled ? -1 : write->signals, POLLIN);
    return tn__store_write_step(&write->machine, task, &write->answer);
}

/* Takes the JSON of `refusal`, the last answer. */
static int complain(const struct write *write, int error, struct tn__call_answer *refusal)
{
    struct tn__tool *tool = write->tool;
    const struct tn__repeated *last = &write->machine.reading.repeated;
    bool is_timeout = tn__reason_of(refusal->json) == TN_REFUSED_TIMED_OUT;
    int status = TN_CMD_DONE;
    if (error == TN_ERROR_NO_MEMORY || error == TN_ERROR_CONFLICT) {
        status = tn__tool_fail(tool, TN_CMD_FAILED,
                               error == TN_ERROR_CONFLICT ? "conflict" : "memory", "%s", last->why);
    } else if (refusal->json == nullptr) {
        status = error == TN_ERROR_DENIED && last->send.failure.final_error == TN_OK
                     ? tn__tool_fail(tool, TN_CMD_FAILED, "malformed", "%s", last->why)
                     : tn__tool_unanswered(tool, &last->send.failure);
    } else if (write->machine.failed == TN_STORE_WRITE_GRANTS &&
               tn__verdict_of(TN_OK, refusal->status, refusal->json) == TN_ANSWER_ASK_ANOTHER) {
        /* The usual complaint would say that the change may have been done. */
        status = tn__tool_fail(
            tool, is_timeout ? TN_TOOL_TIMEOUT : TN_CMD_FAILED, "refused",
            "no member has granted the key's lease: %.500s. Nothing was written: see tenure status",
            tn__refusal_message(refusal->json));
    } else {
        tool->checks_deletion = write->ranges != nullptr;
        status = tn__tool_check_answer(tool, &last->request, refusal);
    }
    json_decref(refusal->json);
    return status != TN_CMD_DONE ? status
                                 : tn__tool_fail(tool, TN_CMD_FAILED, "refused", "%s", last->why);
}

/* The tool's caller has logged in already, and serves as the channel. */
static int run_write(struct write *write, struct tn__store_write_plan plan)
{
    struct tn__tool *tool = write->tool;
    struct tn__call_answer refusal = {};
    struct tn__channels channels = {};
    struct tn__channel channel = {
        .caller = tool->caller, .channels = &channels, .refusal = &refusal};
    struct tn__task task;
    tn__channels_init(&channels);
    plan.channel = &channel;
    tn__store_write_start(&write->machine, &plan);
    tn__task_init(&task, nullptr, step_write, write);
    int error = tn__task_run(&task);
    tool->caller.current = channel.caller.current;
    tn__channels_close(&channels);
    *tool->may_be_done |= !plan.only_reads && (error == TN_OK || error == TN_ERROR_UNKNOWN);
    if (error != TN_OK) {
        return complain(write, error, &refusal);
    }
    json_decref(refusal.json);
    return TN_CMD_DONE;
}

/* `request` is borrowed. With leases, a signal ends the program only after their revocation. */
static int send_write(struct write *write, enum tn__tool_write_kind kind, json_t *request,
                      struct tn__ttl_leases *leases, struct tn__call_answer *answer)
{
    struct tn__tool *tool = write->tool;
    const struct tn__write_guard *guard = write->guard;
    json_t *nested =
        json_pack("{s:o, s:[{s:O}], s:o}", "compare",
                  guard != NULL ? tn__write_guard_compares(guard) : json_array(), "success",
                  kinds[kind].request, request, "failure",
                  guard != NULL ? json_pack("[o]", tn__write_guard_read(guard)) : json_array());
    bool is_whole = guard == nullptr && kind == TN_TOOL_WRITE_TXN;
    const struct tn__store_write_plan plan = {
        .path = kinds[guard != nullptr ? TN_TOOL_WRITE_TXN : kind].path,
        .body = guard != nullptr ? nested : request,
        .only_reads = is_whole && tn__tool_only_reads(request),
        .is_nested = guard != nullptr,
        .names_leases = true,
        .checked = is_whole ? request : nested,
        .ranges = write->ranges,
        .skip_check = "add --yes",
        .leases = leases};
    write->signals = leases->count > 0 ? tn__signals_note() : -1;
    int status = nested == nullptr ? tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory")
                 : leases->count > 0 && write->signals < 0
                     ? tn__tool_fail(tool, TN_CMD_FAILED, "memory", "no pipe for signals: %s",
                                     strerror(errno))
                     : run_write(write, plan);
    json_decref(nested);
    tn__signals_open(); /* a signal ends the program at once again */
    if (tn__signals_noted() != 0) {
        tn__signals_end_by(tn__signals_noted());
    }
    *answer = (struct tn__call_answer){.status = 200, .json = write->answer};
    bool is_nested = guard != nullptr || (write->machine.is_by_member && !is_whole);
    return status == TN_CMD_DONE && is_nested ? unwrap(write, kinds[kind].response, answer)
                                              : status;
}

int tn__tool_write(struct tn__tool *tool, enum tn__tool_write_kind kind, json_t *request,
                   struct tn__ttl_leases *leases, struct tn__call_answer *answer)
{
    bool ends = kind == TN_TOOL_WRITE_PUT && tn__flag_switch(&tool->options, "ends-with-guard");
    bool is_guarded = ends || tn__flag_switch(&tool->options, "guard");
    *answer = (struct tn__call_answer){0};
    struct tn__write_guard guard = {.key = ""};
    struct write write = {.tool = tool, .guard = is_guarded ? &guard : NULL};
    json_t *operation = json_pack("{s:O}", kinds[kind].request, request);
    int status = is_guarded ? find_lock(tool, &guard) : TN_CMD_DONE;
    if (status == TN_CMD_DONE &&
        (operation == NULL || (ends && !attach_to_lock(request, &guard)))) {
        status = tn__tool_fail(tool, TN_CMD_FAILED, "memory", "out of memory");
    }
    status = status == TN_CMD_DONE ? check_writes(&write, operation) : status;
    status = status == TN_CMD_DONE ? send_write(&write, kind, request, leases, answer) : status;
    json_decref(write.ranges);
    json_decref(operation);
    json_decref(request);
    return status;
}
