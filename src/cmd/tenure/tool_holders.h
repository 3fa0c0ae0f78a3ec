/* The clients of tenure's own locks at all members, for `who` and `locks`.
 *
 * A member knows only the holder and the waiters that are connected to it. So the tool repeats its
 * request at the other members: at --endpoints, and at the client URLs that the members advertise.
 * Each gets a fifth of --timeout for its first answer. If the owner's client port can't be reached,
 * the member that was asked gets the holder and the number of waiters from the owner (ask=1). */
#ifndef TN_CMD_TOOL_HOLDERS_H
#define TN_CMD_TOOL_HOLDERS_H

#include "cmd/tenure/tool.h"

/* The columns of `locks` before the holder. */
#define TN_TOOL_LOCK_COLUMNS "%-32s %-6s %-16s %-20s %-8s "

/* The current endpoint's answer to /v1/status. An empty object if there is none. */
json_t *tn__holders_status(struct tn__tool *tool);

/* Send a request for /v1/who or /v1/leases to all members but the one named `except`. `status` is
 * of tn__holders_status(). Returns an object with an array for each name: the locks of that name
 * that have clients at these members. */
json_t *tn__holders_collect(struct tn__tool *tool, const json_t *status, const char *except,
                            const char *url);

/* Add the clients of the other members to a lock, and remove its name from `collected`. */
void tn__holders_merge(json_t *lock, json_t *collected);

/* `answer` is the current endpoint's page of /v1/leases at `url`. While it lacks a holder that the
 * owner may know, repeat the request with ask=1, for at most a fifth of --timeout. */
void tn__holders_ask_owners(struct tn__tool *tool, const char *url, const json_t *collected,
                            json_t **answer);

/* The same for an answer of /v1/who, which has no ask=1. `url` is of /v1/leases, with the lock's
 * name as its prefix. */
void tn__holders_ask_owner(struct tn__tool *tool, const char *url, const json_t *collected,
                           json_t *lock);

/* Print the waiters of a lock: `first` before the first one, `between` before each other one. */
void tn__holders_print_waiters(const json_t *lock, const char *first, const char *between);

#endif
