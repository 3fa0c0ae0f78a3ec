/* The health check of `tenure register --check`: a shell command that runs again and again.
 *
 *   STARTING -- a success --> PASSING -- a failure --> DOUBTED -- a failure --> FAILING
 *                                ^-------- a success -----+------------------------+
 *
 * A run begins each `interval_ns`, and is killed after that time. STARTING has short pauses. Each
 * change that concerns the key is logged once, and so is a start that takes three intervals. */
#ifndef TN_CMD_TOOL_HEALTH_H
#define TN_CMD_TOOL_HEALTH_H

#include <sys/types.h>

#include <tenure/types.h>

enum tn__health_state {
    TN_HEALTH_STARTING,
    TN_HEALTH_PASSING,
    TN_HEALTH_DOUBTED,
    TN_HEALTH_FAILING,
};

struct tn__health {
    const char *command;
    tn_time interval_ns;
    enum tn__health_state state;
    tn_time due_at;  /* of the next run, and so the end of the present one's time */
    tn_time slow_at; /* STARTING: from then on a failure is logged */
    pid_t pid;       /* of the run, and its process group; 0: none runs */
    int errors;      /* the run's standard error, for poll(); -1: it has none */
    char said[160];  /* its last line that is not empty */
    size_t column;   /* in that line; 0: the line has ended */
};

struct tn__health tn__health_begin(const char *command, tn_time interval_ns);

/* Do what is due. Call this again at `due_at`, or when `errors` is readable. */
void tn__health_tend(struct tn__health *health);

/* The caller has reaped `pid`, with this status of waitpid(). */
void tn__health_reaped(struct tn__health *health, int status);

/* Shall the key be in the store? */
bool tn__health_is_good(const struct tn__health *health);

/* Kill the present run, and begin no other. */
void tn__health_end(struct tn__health *health);

#endif
