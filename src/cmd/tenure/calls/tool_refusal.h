/* Whether a server's refusal ends the wait for a lock. This is the only place that decides it, for
 * each kind of lock, for logins, and for the errors of both tenure's and etcd's API. */
#ifndef TN_CMD_TOOL_REFUSAL_H
#define TN_CMD_TOOL_REFUSAL_H

#include "cmd/tenure/tool.h"

enum tn__refusal {
    TN_REFUSAL_FINAL,     /* a retry would be refused too, at any server */
    TN_REFUSAL_TRANSIENT, /* try another server, or the same one later */
    TN_REFUSAL_LOGIN,     /* final, unless a new login helps */
};

/* Is the answer an error? A stream of etcd's API can have one after the status 200. */
bool tn__refusal_is_in(const struct tn__tool_answer *answer);

/* The message of an error. */
const char *tn__refusal_message(const json_t *error);

/* Classify an error that `node` has sent with this HTTP status. `error` may be NULL. */
enum tn__refusal tn__refusal_classify(const struct tn__http *node, int status, const json_t *error);

#endif
