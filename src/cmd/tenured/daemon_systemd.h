/* What tenured tells systemd (sd_notify(3)): that it has started, and that it is alive. Without
 * systemd's variables, these functions do nothing. */
#ifndef TN_CMD_DAEMON_SYSTEMD_H
#define TN_CMD_DAEMON_SYSTEMD_H

#include <stdbool.h>

#include <tenure/node.h>

/* The start is over (Type=notify). `waits_for` is what `systemctl status` shows; "": nothing. */
void tn__systemd_notify_started(const char *waits_for);

/* Start the thread that serves WatchdogSec=. It keeps systemd content unless the watched node's
 * loop hangs. So neither a long start nor a stalled disk ends the process. False: the error is
 * logged. */
bool tn__systemd_start_watchdog(void);

/* Watch this node; NULL: none, which must be called before the node is closed. */
void tn__systemd_watch(struct tn_node *node);

#endif
