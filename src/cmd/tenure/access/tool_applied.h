/* Finds the members that have not applied a revocation. Each member checks clients against its own
 * copy of the store. One that applies nothing, as with a full disk, still serves locks, and so
 * keeps serving a client that the others refuse. */
#ifndef TN_CMD_TOOL_APPLIED_H
#define TN_CMD_TOOL_APPLIED_H

#include "cmd/tenure/tool.h"

/* The current endpoint has just executed a change that locks out `subject`, such as "the user".
 * Wait a moment for all members to apply it, and warn of each one that does not confirm that.
 * Returns a new array of their names, or NULL if the endpoint can't report them. */
json_t *tn__tool_await_applied(struct tn__tool *tool, const char *subject);

#endif
