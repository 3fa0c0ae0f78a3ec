/* Blocking calls: see performer.h. */
#define _GNU_SOURCE
#include "client/public/performer.h"

#include <errno.h>
#include <stdlib.h>

/* No result of a performer. It ends the driving by the program's thread. */
constexpr int MOVES_TO_LOOP = TN_PENDING + 1;

int tn__scope_step(struct tn__scope *scope, struct tn__task *task)
{
    if (!scope->performer->goes_on && scope->is_cancelled != nullptr) {
        task->is_cancelled = atomic_load(scope->is_cancelled) || scope->client->is_cancelled;
        if (!task->is_cancelled && !tn__task_is_in_loop(task)) {
            (void)tn__task_want(task, scope->cancel, POLLIN);
        }
    }
    return scope->performer->step(scope, task);
}

int tn__scope_ask_about_lock(struct tn__scope *scope, struct tn__repeated *repeated,
                             const struct tn__call_request *request)
{
    char complaint[TN_HTTP_WHY_BYTES];
    struct tn__text text;
    tn__text_init(&text, complaint, sizeof(complaint));
    int error = tn__lock_name_accept(scope->operation->key, &text)
                    ? tn__scope_check(scope)
                    : tn__why_fail(scope->why, TN_ERROR_INVALID, "%s", complaint);
    if (error == TN_OK) {
        tn__repeated_start_alone(repeated, &scope->client->channels, request,
                                 scope->operation->timeout_ns);
    }
    return error;
}

int tn__scope_take_result(struct tn__scope *scope, const struct tn__repeated *request, int result)
{
    tn_time timeout_ns = scope->operation->timeout_ns;
    if (result == TN_OK || result == TN_PENDING) {
        return result;
    }
    memcpy(scope->code, request->code, sizeof(scope->code));
    if (result == TN_ERROR_TIMEOUT && timeout_ns != 0 && timeout_ns < TN_MILLISECOND) {
        return tn__why_fail(scope->why, result,
                            "the time limit of %llu nanoseconds has passed. For seconds, multiply "
                            "by TN_SECOND",
                            (unsigned long long)timeout_ns);
    }
    return tn__why_fail(scope->why, result, "%s", request->why);
}

bool tn__scope_move_to_loop(struct tn__scope *scope)
{
    scope->is_moving = tn__loop_start(scope->client->loop) == 0;
    return scope->is_moving;
}

static int step_blocking_call(struct tn__task *task)
{
    struct tn__scope *scope = task->context;
    int result = tn__scope_step(scope, task);
    return result == TN_PENDING && scope->is_moving && !tn__task_is_in_loop(task) ? MOVES_TO_LOOP
                                                                                  : result;
}

int tn__perform(const struct tn__performer *performer, struct tn__scope *scope,
                const struct tn_operation *operation, struct tn_result *result)
{
    alignas(max_align_t) char small_state[TN_SMALL_STATE_BYTES] = {};
    bool is_small = performer->state_bytes <= sizeof(small_state);
    scope->performer = performer;
    scope->operation = operation;
    scope->result = result;
    scope->is_moving = false;
    scope->state = is_small ? small_state : calloc(1, performer->state_bytes);
    if (scope->state == nullptr) {
        return tn__why_shortage(scope->why, ENOMEM);
    }
    struct tn_client *client = scope->client;
    struct tn__task task;
    tn__task_init(&task,
                  client != nullptr && !tn__client_is_inherited(client) ? client->loop : nullptr,
                  step_blocking_call, scope);
    int error = tn__task_run(&task);
    if (error == MOVES_TO_LOOP) {
        tn__loop_add(&task);
        error = tn__loop_await(&task);
    }
    if (!is_small) {
        free(scope->state);
    }
    scope->state = nullptr;
    return error;
}
