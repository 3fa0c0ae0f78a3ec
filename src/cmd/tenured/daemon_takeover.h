/*
 * Carries out the state TAKE_OVER of a start (start/start.h, start/takeover.h).
 *
 * The caller's thread runs the startup listener (node/node_lobby.h), and owns the takeover. A
 * worker does the job of each state that needs files, so probes and other members get answers
 * meanwhile.
 */
#ifndef TN_CMD_DAEMON_TAKEOVER_H
#define TN_CMD_DAEMON_TAKEOVER_H

#include "node/node_start.h"

/* For struct tn__node_opening. Errors, with `why`: TN_ERROR_CONFLICT (the takeover is refused),
 * those of etcd's files and of tn__node_configure(). */
int tn__daemon_take_over(struct tn__node_opening *opening, struct tn_node *node,
                         const struct tn_node_options *options, struct tn__text *why);

#endif
