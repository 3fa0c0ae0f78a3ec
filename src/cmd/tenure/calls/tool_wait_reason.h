/* Finds out why a command waits, by requests that change nothing. The first of these counts:
 *
 *   1. The endpoint does not answer.
 *   2. Its member has no quorum, or has a fault that stops all requests.
 *   3. The reason that the command has given.
 *   4. Another client has the lock.
 *   5. The member is in its restart wait, or its store can't serve.
 *   6. Another member is in its restart wait. */
#ifndef TN_CMD_TOOL_WAIT_REASON_H
#define TN_CMD_TOOL_WAIT_REASON_H

#include "cmd/tenure/calls/tool_waiting.h"
#include "cmd/tenure/tool.h"

/* What a command waits for, and how its latest request has reached the server. */
struct tn__wait {
    struct tn__awaited_lock lock;
    char explanation[TN_CALL_MESSAGE_BYTES]; /* "": the command has given no reason */
    int64_t leaving;                         /* the id of the member to be removed; 0: none */
    char endpoint[sizeof(((struct tn__http *)NULL)->endpoint)];
    struct tn__http_tls tls; /* without the login and the pool of the main thread */
    char token[TN_HTTP_TOKEN_BYTES_MAX + 1];
};

struct tn__wait_reason {
    char text[TN_CALL_MESSAGE_BYTES]; /* "": there is nothing to report */
    int64_t seconds_left;             /* until this reason ends at the latest; 0: not known */
};

/* The endpoint has `answer_ns` for its first answer. The search ends when `wake` is readable. */
void tn__wait_reason_find(const struct tn__wait *wait, tn_time answer_ns, int wake,
                          struct tn__wait_reason *reason);

#endif
