/* The login of a command. tool.h has tn__tool_login(), which logs in at once. */
#ifndef TN_CMD_TOOL_AUTH_H
#define TN_CMD_TOOL_AUTH_H

#include "cmd/tenure/tool.h"

/* With --user, let each connection that is opened with tool->tls log in when a member demands it.
 * No request is sent, so a command that needs no login still works without a majority. False after
 * a complaint. */
bool tn__tool_prepare_login(struct tn__tool *tool);

#endif
