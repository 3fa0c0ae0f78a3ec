/*
 * When one of its libraries runs out of memory or file descriptors, tenured exits with a
 * message and status 1. As after a kill, nothing that was acknowledged is lost.
 *
 * The libraries do not handle this well themselves. libuv calls abort(), OpenSSL dereferences a
 * null pointer during initialization, and jansson silently drops a field or a character. The hooks
 * affect the whole process, so they belong to the program and not to libtenure.
 */
#ifndef TN_CMD_DAEMON_SHORTAGE_H
#define TN_CMD_DAEMON_SHORTAGE_H

/* Install the hooks that exit on a resource shortage. Call this before the first use of libuv,
 * OpenSSL or jansson. */
void tn__daemon_end_on_shortage(void);

#endif
