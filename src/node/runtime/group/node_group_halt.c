/* See node_group_halt.h. */
#define _GNU_SOURCE
#include "node/runtime/group/group_name.h"
#include "node/runtime/group/node_group_halt.h"

#include "node/runtime/group/node_groups.h"

#define WHAT_TO_DO "Upgrade this member to the version of the others"
#define STORE_DIFFERS                                                                              \
    "this member serves no keys, because its store differs from that of a majority. "              \
    "Replace it (docs/guides/data_differs.md)"

void tn__group_report_halt(struct tn_group *group)
{
    int error = atomic_exchange(&group->executor->removal_error, TN_OK);
    if (error != TN_OK) {
        tn__node_log(group->node, TN_LEVEL_WARNING,
                     "group %u: this member has left it, but can't delete its checkpoint: %s. The "
                     "next opening of the group tries again",
                     group->id, tn_strerror(error));
    }
    if (!group->halt_told && tn__executor_halted(group->executor) == TN_HALT_DIFFERS) {
        group->halt_told = true;
        tn__node_log(group->node, TN_LEVEL_ERROR, STORE_DIFFERS);
    }
    if (group->halt_told || tn__executor_error(group->executor) != TN_ERROR_VERSION) {
        return;
    }
    group->halt_told = true;
    enum tn_halt halt = tn__executor_halted(group->executor);
    if (halt == TN_HALT_MACHINE) {
        tn__node_log(group->node, TN_LEVEL_ERROR,
                     "%s: the log needs state machine %u, which this member has not registered, so "
                     "it applies nothing from log index %llu on. Open the group with that machine. "
                     "If it is retired, register one that discards its values and its saved state "
                     "(docs/guides/upgrade_commands.md)",
                     tn__group_name(group->id).text, tn__executor_missing_machine(group->executor),
                     (unsigned long long)tn__executor_executed(group->executor) + 1);
        return;
    }
    tn__node_log(group->node, TN_LEVEL_ERROR,
                 "%s: %s was written by a later version, so this member applies nothing from log "
                 "index %llu on. Its data is not damaged. " WHAT_TO_DO,
                 tn__group_name(group->id).text,
                 halt == TN_HALT_VALUE   ? "a command in the log"
                 : halt == TN_HALT_ENTRY ? "an entry of the log"
                                         : "the checkpoint of another member",
                 (unsigned long long)tn__executor_executed(group->executor) + 1);
}

static enum tn_halt halt_of(const struct tn_group *group)
{
    enum tn_halt halt = group->here ? tn__executor_halted(group->executor) : TN_HALT_NONE;
    return halt != TN_HALT_LEFT ? halt : TN_HALT_NONE;
}

const struct tn_group *tn__node_halted_group(const struct tn_node *node)
{
    const struct tn_group *group = node->groups != NULL ? node->groups->first : NULL;
    while (group != NULL && halt_of(group) == TN_HALT_NONE) {
        group = group->next;
    }
    return group;
}

void tn__group_describe_halt(const struct tn_group *group, struct tn__text *text)
{
    enum tn_halt halt = halt_of(group);
    if (halt == TN_HALT_DIFFERS) {
        tn__text_add(text, STORE_DIFFERS);
    } else if (halt == TN_HALT_MACHINE) {
        tn__text_add(text, "a log waits for state machine %u, which this member has not registered",
                     tn__executor_missing_machine(group->executor));
    } else if (halt == TN_HALT_AHEAD) {
        tn__text_add(text, "a state machine is ahead of its log, or has the state of a former "
                           "cluster: see the messages of this member");
    } else {
        tn__text_add(
            text,
            "this member has halted at data that was written by a later version. " WHAT_TO_DO);
    }
    if (group->id != TN_STORE_GROUP) {
        tn__text_add(text, ". This concerns %s", tn__group_name(group->id).text);
    }
}
