/* The lock of a command: a keeper (client/locks/keeper.h) with the flags, signals, statuses and
 * will of `tenure`. */
#ifndef TN_CMD_TOOL_KEEPER_H
#define TN_CMD_TOOL_KEEPER_H

#include "client/locks/keeper.h"
#include "cmd/tenure/locks/tool_queue.h"

struct tn__tool_lock {
    struct tn__keeper keeper;
    struct tn__tool *tool;
    struct tn__will *will; /* tool_will.h; NULL: there is none */
    tn_time keep_until;    /* the end of --at-least, once the command is started; else 0 */
    int status;            /* of the command, if there is no lock */
};

void tn__tool_lock_init(struct tn__tool_lock *lock, struct tn__tool *tool);

/* Cancel the will, and close the keeper. May be called again. */
void tn__tool_lock_close(struct tn__tool_lock *lock);

/* Print why there is no lock; returns `status`. With --at-least the command is a job of one machine
 * among several. That another one has it is no news then, and cron would mail it each time. */
int tn__tool_lock_complain(const struct tn__tool_lock *lock);

/* The mode that --shared and --limit ask for; a writer without them. */
struct tn__durable_mode tn__durable_mode_of(const struct tn__flags *options);

/* Do the options ask for a durable lock? */
bool tn__durable_is_wanted(const struct tn__flags *options);

#endif
