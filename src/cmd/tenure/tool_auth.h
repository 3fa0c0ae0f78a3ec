/* Login on demand for a command of `tenure`. To log in at once, use tn__tool_login() in tool.h. */
#ifndef TN_CMD_TOOL_AUTH_H
#define TN_CMD_TOOL_AUTH_H

#include "cmd/tenure/tool.h"

/*
 * With --user, make each connection that is opened with tool->tls log in when a member demands it.
 * This sends no request, so a command that needs no login still works without a quorum. False: an
 * error was reported.
 */
bool tn__tool_prepare_login(struct tn__tool *tool);

#endif
