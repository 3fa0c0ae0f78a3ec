/* Checks after a run that each group's history is linearizable. It has a file of its own because
 * libtenure-sim links the rest of the log's judge without src/sim/check. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "sim/check/linear.h"
#include "sim/judges/log_judge_internal.h"

/* A violation that is found after the run belongs to no single process. */
#define OBJECT(rule, ...) tn__world_object(judge->world, TN_WORLD_NONE, rule, __VA_ARGS__)

#define SEARCH_BUDGET 200000U

/* Convert a group's operations for sim/check/linear.h, and return their number. Each sum of a
 * counter is treated as a write of that value. */
static size_t history_of(const struct tn__log_judge *judge, const struct tn__judged_group *group,
                         struct tn__linear_operation *history)
{
    size_t count = 0;
    bool is_over = group->history != NULL;
    for (uint64_t i = 0; i < (is_over ? group->history_count : judge->operations_count); i++) {
        const struct tn__log_operation *operation =
            is_over ? &group->history[i] : &judge->operations[i];
        const struct tn__log_command *command = &operation->command;
        bool is_read = operation->kind == TN_LOG_OPERATION_READ;
        bool done = operation->outcome == TN_LOG_OUTCOME_DONE;
        if (operation->key != group->key || operation->kind == TN_LOG_OPERATION_STALE ||
            operation->kind == TN_LOG_OPERATION_REGISTER ||
            (!done && (is_read || operation->slot == 0))) {
            continue; /* an operation that never took effect does not matter */
        }
        history[count++] = (struct tn__linear_operation){
            .called = operation->called,
            .returned = done ? operation->returned : TN_LINEAR_NEVER,
            .index = operation->slot,
            .argument = command->argument,
            .expected = command->expected,
            .result = operation->result,
            .key = command->key + (command->kind == TN_LOG_COMMAND_ADD ? TN_REGISTERS : 0),
            .kind = is_read                                ? TN_LINEAR_READ
                    : command->kind == TN_LOG_COMMAND_SWAP ? TN_LINEAR_SWAP
                                                           : TN_LINEAR_PUT,
        };
    }
    return count;
}

void tn__log_judge_histories(struct tn__log_judge *judge)
{
    if (judge->operations_count == 0) {
        return;
    }
    struct tn__linear_operation *history =
        calloc((size_t)judge->operations_count, sizeof(history[0]));
    tn_assert(history != NULL);
    const struct tn__judged_group *group;
    for (uint32_t i = 0; (group = tn__judged_group_at(judge, i)) != NULL; i++) {
        struct tn__linear_report report;
        uint32_t g = tn__world_index_of(group->key);
        size_t count = history_of(judge, group, history);
        if (tn__linear_witness(history, count, &report) == TN_LINEAR_NO) {
            OBJECT("Reads 3", "group %u: %s", g, report.why);
        }
        enum tn__linear_verdict verdict = tn__linear_search(history, count, SEARCH_BUDGET, &report);
        if (verdict != TN_LINEAR_YES &&
            !TN_ALLOWS(judge->world, SEARCH_ENDS, verdict != TN_LINEAR_NO)) {
            OBJECT("linear", "group %u: %s", g, report.why);
        }
    }
    free(history);
}
