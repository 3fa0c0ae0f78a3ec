/* A request whose answer rests on the lists of members first reads the cluster log (TN_ORDER_READ).
 * Otherwise a member that lags would refuse what another member has just acknowledged.
 *
 *   route --> tn__api_read_members() --> AUTHORIZED --the read ends--> the route runs again
 *
 * So a route must call it before it has any effect. */
#ifndef TN_API_V1_API_MEMBERS_READ_H
#define TN_API_V1_API_MEMBERS_READ_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* for uv.h */
#endif

#include "server/api/port/api.h"

/* The text of the error `busy` while the member lags behind in the cluster log. */
#define TN_API_GROUPS_UNREAD                                                                       \
    "this member is still loading the member lists of the groups: try again"

/* True: the read has ended, and call->doubt has its outcome. False: the route must return. */
bool tn__api_read_members(struct tn__api_call *call);

/* Before a route runs again: give it the outcome of its read, if it has begun one. False: that read
 * has not ended. */
bool tn__api_take_members_read(struct tn__api_call *call);

/* Answer that no member has this name, or wait for the read that shows it. */
void tn__api_refuse_unknown_member(struct tn__api_call *call, const char *name);

/* The field `cause` (api.md) of a change that has failed; NULL: it has none. */
const char *tn__api_cause_of_change(const struct tn_node *node,
                                    const struct tn__member_change *change);

#endif
