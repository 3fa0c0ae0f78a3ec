/* See tool_keeper.h. */
#define _GNU_SOURCE
#include "cmd/tenure/locks/tool_keeper.h"

#include <stdio.h>
#include <string.h>

#include "cmd/common/cmd_signals.h"
#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/locks/tool_will.h"
#include "common/os/journal.h"

/* The status of a try that the members could not decide: EX_TEMPFAIL of sysexits.h. */
#define STATUS_UNDECIDED 75

/* TENURE_LIMIT is for `get`. It must not admit more holders to the locks of the same script. A
 * limit that is out of range becomes 0. */
struct tn__durable_mode tn__durable_mode_of(const struct tn__flags *options)
{
    if (options->values[tn__flags_find(options, "limit")].source == TN_FROM_FLAG) {
        uint64_t limit = tn__flag_number(options, "limit");
        return (struct tn__durable_mode){.kind = TN_DURABLE_LIMITED,
                                         .limit =
                                             limit > TN_DURABLE_LIMIT_MAX ? 0 : (uint32_t)limit};
    }
    return (struct tn__durable_mode){
        .kind = tn__flag_switch(options, "shared") ? TN_DURABLE_READER : TN_DURABLE_WRITER};
}

bool tn__durable_is_wanted(const struct tn__flags *options)
{
    return tn__flag_switch(options, "durable") ||
           tn__durable_mode_of(options).kind != TN_DURABLE_WRITER;
}

static int status_of(const char *error)
{
    static const struct {
        const char *error;
        int status;
    } statuses[] = {
        {"held", TN_TOOL_LOCKED},        {"reserved", TN_TOOL_LOCKED}, {"timeout", TN_TOOL_TIMEOUT},
        {"bad_request", TN_CMD_USAGE},   {"usage", TN_CMD_USAGE},      {"margin", TN_CMD_USAGE},
        {"undecided", STATUS_UNDECIDED},
    };
    for (size_t i = 0; i < sizeof(statuses) / sizeof(statuses[0]); i++) {
        if (strcmp(statuses[i].error, error) == 0) {
            return statuses[i].status;
        }
    }
    return TN_CMD_FAILED;
}

static bool has_signal(void *context)
{
    (void)context;
    return tn__signals_noted() != 0;
}

static void on_action(void *context)
{
    struct tn__tool_lock *lock = context;
    struct tn__keeper *keeper = &lock->keeper;
    enum tn__lock_why why = keeper->client.reason.why;
    tn__will_update(lock);
    lock->status = status_of(keeper->error);
    if (why == TN_LOCK_WHY_GIVEN_UP) {
        int number = tn__signals_noted();
        lock->status = 128 + number;
        (void)snprintf(keeper->why, sizeof(keeper->why),
                       "ended by signal %d (%s) before \"%s\" was locked", number,
                       strsignal(number), keeper->name);
    } else if (why == TN_LOCK_WHY_HELD ||
               (why == TN_LOCK_WHY_BLOCKED && !keeper->client.reason.is_late &&
                !tn__keeper_is_blocked_by_data(keeper))) {
        size_t length = strlen(keeper->why);
        (void)snprintf(keeper->why + length, sizeof(keeper->why) - length,
                       ". To wait for it, leave out --wait 0");
    }
}

static void on_phase(void *context)
{
    const struct tn__tool_lock *lock = context;
    const struct tn__keeper *keeper = &lock->keeper;
    if (keeper->client.phase == TN_LOCK_PHASE_WAITING) {
        tn__waiting_begin_lock((struct tn__awaited_lock){keeper->name, keeper->options.table,
                                                         tn__lock_is_in_queue(&keeper->client)});
    } else {
        tn__waiting_begin();
    }
}

static void on_phase_end(void *context)
{
    (void)context;
    tn__waiting_end();
}

static void on_long_wait(void *context)
{
    const struct tn__tool_lock *lock = context;
    tn__caller_warn(lock->keeper.caller,
                    "still waiting for \"%s\": --timeout limits only single requests. To limit the "
                    "wait, use --wait",
                    lock->keeper.name);
}

void tn__tool_lock_init(struct tn__tool_lock *lock, struct tn__tool *tool)
{
    const struct tn__flags *flags = &tool->options;
    const struct tn__keeper_options options = {
        .table = tn__flag_text(flags, "table"),
        .label = tn__flag_text(flags, "label"),
        .ttl_ns = tn__flag_given(flags, "ttl") ? tn__flag_duration(flags, "ttl") : 0,
        .margin_ns = tn__flag_duration(flags, "margin"),
        .timeout_ns = tool->caller.timeout,
        .wait_ns = tn__flag_duration(flags, "wait"),
        .priority = tn__flag_number(flags, "priority"),
        .has_priority = tn__flag_given(flags, "priority"),
        .is_durable = tn__durable_is_wanted(flags),
        .limits_tries = tn__flag_given(flags, "timeout"),
        .mode = tn__durable_mode_of(flags),
    };
    *lock = (struct tn__tool_lock){.tool = tool, .status = TN_CMD_FAILED};
    tn__keeper_init(&lock->keeper, &tool->caller, tool->name, &options);
    lock->keeper.hooks = (struct tn__keeper_hooks){
        .is_cancelled = has_signal,
        .on_action = on_action,
        .on_phase = on_phase,
        .on_phase_end = on_phase_end,
        .on_long_wait = on_long_wait,
        .context = lock,
    };
}

void tn__tool_lock_close(struct tn__tool_lock *lock)
{
    tn__will_cancel(lock);
    tn__keeper_close(&lock->keeper);
}

/* Without a wait, only --timeout limits the time. */
static const char *timeout_advice(const struct tn__tool_lock *lock)
{
    if (tn__keeper_is_blocked_by_data(&lock->keeper)) {
        return "";
    }
    bool is_late = strcmp(lock->keeper.error, "timeout") == 0;
    return is_late && tn__flag_duration(&lock->tool->options, "wait") > 0
               ? ". To wait longer, raise --wait"
               : tn__call_timeout_advice(is_late);
}

int tn__tool_lock_complain(const struct tn__tool_lock *lock)
{
    char message[sizeof(lock->keeper.why) + 64];
    bool expected = lock->keeper.taken && tn__flag_given(&lock->tool->options, "at-least");
    snprintf(message, sizeof(message), "%s%s", lock->keeper.why, timeout_advice(lock));
    if (!expected) {
        bool is_conflict = lock->status == TN_TOOL_LOCKED ||
                           (lock->keeper.taken && lock->status != TN_TOOL_TIMEOUT);
        enum tn_level level = is_conflict ? TN_LEVEL_INFO : TN_LEVEL_ERROR;
        tn__cmd_print(stderr, "%stenure: %s\n", tn__journal_stderr(level), message);
    }
    return tn__tool_end(lock->tool, lock->status, lock->keeper.error, message, NULL);
}
