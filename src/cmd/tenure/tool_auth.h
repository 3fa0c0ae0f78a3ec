/* Login on demand for a command of `tenure`. To log in at once, use tn__tool_login() in tool.h. */
#ifndef TN_CMD_TOOL_AUTH_H
#define TN_CMD_TOOL_AUTH_H

#include "cmd/tenure/tool.h"

/*
 * If --user is given, add that user to tool->tls, which holds all credentials for new connections.
 * A connection then logs in when a member demands it. This function sends no request, so a command
 * that needs no login still works without a quorum. False: an error was reported.
 */
bool tn__tool_prepare_login(struct tn__tool *tool);

#endif
