/* The host of client/protocol/waiter_stream.h, on the client's shared streams
 * (client/keys/deletion_wait.h): see keeper_internal.h. */
#include <stdio.h>

#include "client/keys/deletion_wait.h"
#include "client/locks/keeper_internal.h"
#include "client/loop/loop.h"
#include "common/os/clock.h"

static void uncount_own_stream(struct tn__keeper *keeper)
{
    if (keeper->sharing.is_counted) {
        keeper->sharing.is_counted = false;
        atomic_fetch_sub(&keeper->waiters->own_streams_count, 1);
    }
}

bool tn__keeper_plan_sharing(struct tn__keeper *keeper, const struct tn__task *task)
{
    struct tn__waiters *waiters = keeper->waiters;
    if (waiters == nullptr || !atomic_load(&waiters->may_share) ||
        keeper->client.durable.turn.watched > TN_KEEPER_WATCHERS_MAX) {
        return false;
    }
    uint32_t own_count = atomic_fetch_add(&waiters->own_streams_count, 1);
    struct tn__waiter_stream *decisions = &keeper->sharing.decisions;
    keeper->sharing.is_counted = true;
    *decisions = tn__waiter_stream_begin(own_count, tn__clock_now());
    if (decisions->state == TN_WAITER_SHARED && tn__loop_start(task->loop) != 0) {
        *decisions = tn__waiter_stream_begin(0, tn__clock_now()); /* sharing needs the loop */
    } else if (decisions->state == TN_WAITER_SHARED) {
        uncount_own_stream(keeper);
    }
    return decisions->state == TN_WAITER_SHARED;
}

/* A fault sets `why`. */
static enum tn__waiter_news poll_shared(struct tn__keeper *keeper, struct tn__task *task,
                                        char why[TN_HTTP_WHY_BYTES])
{
    struct tn__keeper_sharing *sharing = &keeper->sharing;
    if (sharing->wait == nullptr) {
        json_t *keys = tn__keeper_list_blockers(keeper);
        sharing->wait = keys != nullptr ? tn__deletion_wait_open(keeper->waiters->streams, task,
                                                                 keys, keeper->revision)
                                        : nullptr;
        json_decref(keys);
    }
    if (sharing->wait == nullptr) {
        (void)snprintf(why, TN_HTTP_WHY_BYTES, "out of memory, or too many open files");
        return TN_WAITER_GOT_FAULT;
    }
    int result = tn__deletion_wait_poll(sharing->wait, why);
    if (result == TN_ERROR_REFUSED) {
        atomic_store(&keeper->waiters->may_share, false);
        return TN_WAITER_GOT_NO_SHARING;
    }
    return result == TN_OK                              ? TN_WAITER_GOT_DELETION
           : result != TN_PENDING                       ? TN_WAITER_GOT_FAULT
           : tn__deletion_wait_has_begun(sharing->wait) ? TN_WAITER_GOT_CREATED
                                                        : TN_WAITER_GOT_NOTHING;
}

int tn__keeper_listen_to_shared(struct tn__keeper *keeper, struct tn__task *task)
{
    struct tn__keeper_sharing *sharing = &keeper->sharing;
    struct tn__waiter_stream *decisions = &sharing->decisions;
    char why[TN_HTTP_WHY_BYTES];
    enum tn__waiter_step step = TN_WAITER_DO_LISTEN;
    if (!task->is_cancelled && tn__waiter_stream_shares(decisions, tn__clock_now())) {
        sharing->needs_loop = !tn__task_is_in_loop(task);
        enum tn__waiter_news news =
            sharing->needs_loop ? TN_WAITER_GOT_NOTHING : poll_shared(keeper, task, why);
        step = tn__waiter_stream_report(decisions, news, tn__clock_now());
    }
    if (step == TN_WAITER_DO_CLOSE_OWN) {
        tn__keeper_close_own_stream(keeper);
        uncount_own_stream(keeper);
    } else if (step != TN_WAITER_DO_LISTEN) {
        tn__deletion_wait_close(sharing->wait);
        sharing->wait = nullptr;
    }
    if (step != TN_WAITER_DO_READ_QUEUE && step != TN_WAITER_DO_REPORT_FAULT) {
        bool awaits_moment = decisions->state == TN_WAITER_OWN && !task->is_cancelled;
        return tn__task_limit(task, awaits_moment ? decisions->shares_at : TN_TIME_NEVER);
    }
    keeper->exchange.event.is_of_stream = true;
    keeper->exchange.event.kind = TN_LOCK_GOT_DELETED;
    if (step == TN_WAITER_DO_REPORT_FAULT) {
        tn__exchange_fail(&keeper->exchange, TN_LOCK_GOT_CLOSED, "", "%s", why);
    }
    return TN_OK;
}

void tn__keeper_end_sharing(struct tn__keeper *keeper)
{
    uncount_own_stream(keeper);
    tn__deletion_wait_close(keeper->sharing.wait);
    keeper->sharing = (struct tn__keeper_sharing){};
}
