/* Collects the holders and waiters of tenure's native locks from all members, for `tenure who` and
 * `tenure locks`.
 *
 * A member acquires a lock on behalf of its clients, and knows only the holder and the waiters that
 * are connected to it. So the tool sends its request to one endpoint, and repeats it at the other
 * members: at --endpoints, and at the client URLs that the members advertise. Each gets a fifth of
 * --timeout for its first response. If the tool can't reach the holder's member, the first endpoint
 * queries that member for the holder and the number of waiters (query parameter ask=1). */
#ifndef TN_CMD_TOOL_HOLDERS_H
#define TN_CMD_TOOL_HOLDERS_H

#include "cmd/tenure/tool.h"

/* The printf format of the columns that `tenure locks` prints before the holder. */
#define TN_TOOL_LOCK_COLUMNS "%-32s %-6s %-16s %-20s %-8s "

/* The current endpoint's answer to /v1/status. An empty object if there is none. */
json_t *tn__holders_status(struct tn__tool *tool);

/* Send `url`, a request for /v1/who or /v1/leases, to all members but the one named `except`.
 * `status` comes from tn__holders_status(). Returns an object that maps each lock name to an array.
 * The array has the lock's JSON description from each member whose clients hold the lock or wait
 * for it. */
json_t *tn__holders_collect(struct tn__tool *tool, const json_t *status, const char *except,
                            const char *url);

/* Add to `lock` the holder and waiters that other members have reported in `collected` (from
 * tn__holders_collect()), and remove the lock's name from `collected`. */
void tn__holders_merge(json_t *lock, json_t *collected);

/* `answer` is the current endpoint's page of /v1/leases at `url`. While the page shows a lock as
 * held but does not name the client that holds it, repeat the request with ask=1. The endpoint then
 * queries the member that has acquired the lock for that client. The retries stop after a fifth of
 * --timeout. */
void tn__holders_ask_owners(struct tn__tool *tool, const char *url, const json_t *collected,
                            json_t **answer);

/* Add the client that holds the lock to `lock`, a response of /v1/who, if it is missing. Only
 * /v1/leases can fetch that from the client's member, so this uses tn__holders_ask_owners(). `url`
 * is a request for /v1/leases with the lock's name as its prefix. */
void tn__holders_ask_owner(struct tn__tool *tool, const char *url, const json_t *collected,
                           json_t *lock);

/* Print the waiters of a lock: `first` before the first one, `between` before each other one. */
void tn__holders_print_waiters(const json_t *lock, const char *first, const char *between);

#endif
