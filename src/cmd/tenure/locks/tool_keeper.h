/* One lock that this program holds: the host of the client in locks/client/lock_client.h.
 *
 * The client makes all decisions. The keeper carries out its actions by blocking HTTP calls, on
 * CLOCK_BOOTTIME, and words its reasons. A command under the lock gets SIGTERM at
 * deadline - margin, and SIGKILL at deadline - margin / 2. */
#ifndef TN_CMD_TOOL_KEEPER_H
#define TN_CMD_TOOL_KEEPER_H

#include "cmd/tenure/calls/tool_caller.h"
#include "cmd/tenure/locks/tool_queue.h"
#include "locks/client/lock_client.h"

/* The limit of a wait is a time, TN_TIME_NEVER, or this: ask once, and take what is free. */
#define TN_KEEPER_ONCE TN_LOCK_ONCE

struct tn__keeper {
    struct tn__tool *tool;
    const char *name;
    const json_t *outer; /* the locks under which this program runs: cmd_outer.h */
    int wake;            /* readable: a signal has asked this program to end */
    bool detached;       /* no session: the lock ends --ttl after the grant, without renewal */
    tn_time keep_until;  /* the end of --at-least, once the command is started; else 0 */
    tn_time advise_at;   /* a wait names --wait then; TN_TIME_NEVER: it does not, or has done so */
    struct tn__will *will; /* tool_will.h; NULL: there is none */

    struct tn__lock_client client;
    struct tn__lock_endpoints endpoints; /* the indexes of tool->nodes */
    bool has_random;                     /* the client's ids are unique */
    bool has_logged_in;                  /* or has found that authentication is off */
    bool has_checked_ttl;
    struct tn__http stream;
    struct tn__http *calls; /* the endpoint that has the lock */
    char table[TN_NAME_BYTES_MAX + 1];

    /* The last queue of a durable lock that was read, and its revision. */
    struct tn__tool_queue queue;
    struct tn__lock_key *keys;
    int64_t revision;

    bool taken;                         /* there is no lock because another client has it */
    int status;                         /* why there is no lock: the command's status, */
    char error[TN_LOCK_ERROR_BYTES];    /* the word for programs, */
    char why[TN_TOOL_MESSAGE_BYTES];    /* and the sentence. In ENDING and LOST: why it ends */
    char warned[TN_TOOL_MESSAGE_BYTES]; /* the last reason for a retry that was printed */
};

void tn__keeper_init(struct tn__keeper *keeper, struct tn__tool *tool);

/* Lock the name, waiting until `until`, with enough time left to use it. False: `status`, `error`
 * and `why` are set. */
bool tn__keeper_lock(struct tn__keeper *keeper, tn_time until);

/* Print why there is no lock; returns `status`. With --at-least the command is a job of one machine
 * among several. That another one has it is no news then, and cron would mail it each time. */
int tn__keeper_complain(const struct tn__keeper *keeper);

/* Take the server's news, and renew if it is time. `wake` cuts a renewal short. Returns when to
 * call again at the latest. */
tn_time tn__keeper_tend(struct tn__keeper *keeper, int wake);

/* Sleep until a time, news of the server, or `wake` is readable. */
void tn__keeper_sleep(const struct tn__keeper *keeper, int wake, tn_time until);

/* When what runs under the lock has to begin to end. */
tn_time tn__keeper_term_at(const struct tn__keeper *keeper);

/* Release the lock, also if it has moved: call it when nothing uses it any more. */
void tn__keeper_release(struct tn__keeper *keeper);

/* Why a lock could not be kept. This may ask the current endpoint. */
struct tn__keeper_fault {
    char text[TN_TOOL_MESSAGE_BYTES];
};
struct tn__keeper_fault tn__keeper_fault(const struct tn__keeper *keeper);

/* Cancel the will, and free the memory. A lock that is still held stays. May be called again. */
void tn__keeper_close(struct tn__keeper *keeper);

/* The mode that --shared and --limit ask for; a writer without them. */
struct tn__durable_mode tn__durable_mode_of(const struct tn__flags *options);

/* Do the options ask for a durable lock? */
bool tn__durable_is_wanted(const struct tn__flags *options);

#endif
