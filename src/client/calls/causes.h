/* Further requests that find the cause of a failure, for its message. */
#ifndef TN_CLIENT_CAUSES_H
#define TN_CLIENT_CAUSES_H

#include "common/base/text.h"
#include "client/calls/caller.h"

/* What to append to the reason of a failure. `is_late`: the time of --timeout has run out. */
const char *tn__call_timeout_advice(bool is_late);

/* What to append to a failure at the current endpoint: the reason why that member is not healthy,
 * or else `otherwise`. etcd's errors can't carry it, because clients compare them to the letter. */
struct tn__call_cause {
    char text[640];
};
struct tn__call_cause tn__caller_find_cause(struct tn__caller *caller, const char *otherwise);

/* Append only the warning of that member that a lease time is too short, if it has one. */
void tn__caller_add_short_lease(struct tn__caller *caller, struct tn__text *text);

/* etcd's errors do not show that a certificate is revoked, or has no user. If the current endpoint
 * says so, `message` becomes `error` with that reason. A stream from that endpoint may end. */
void tn__caller_explain_denial(struct tn__caller *caller, const char *error,
                               char message[TN_CALL_MESSAGE_BYTES]);

/* `message` becomes `error`, etcd's text for a full store, with the cause and the remedy that the
 * current endpoint reports. */
void tn__caller_explain_no_space(struct tn__caller *caller, const char *error,
                                 char message[TN_CALL_MESSAGE_BYTES]);

#endif
