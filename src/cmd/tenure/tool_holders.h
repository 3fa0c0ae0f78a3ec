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

#include "cmd/cmd_table.h"
#include "cmd/tenure/tool.h"

/* The current endpoint's answer to /v1/status. An empty object if there is none. */
json_t *tn__holders_status(struct tn__tool *tool);

/* Send GET `url` (/v1/who or /v1/leases) to all members but the one named `except`. `status` comes
 * from tn__holders_status(). Returns a JSON object that maps each lock name to an array of the
 * members' reports on that lock. A report is included only if it shows a holder or a waiter. */
json_t *tn__holders_collect(struct tn__tool *tool, const json_t *status, const char *except,
                            const char *url);

/* Add to `lock` the holder and waiters that other members have reported in `collected` (from
 * tn__holders_collect()), and remove the lock's name from `collected`. */
void tn__holders_merge(json_t *lock, json_t *collected);

/* Fill in the missing lock holders in `*answer`, a page of /v1/leases that one member has returned
 * for `url`. While a held lock has no named holder, repeat the request with the query parameter
 * ask=1. That parameter makes the member fetch the holder from the member that the holder is
 * connected to. The retries stop after a fifth of --timeout. */
void tn__holders_ask_owners(struct tn__tool *tool, const char *url, const json_t *collected,
                            json_t **answer);

/* `lock` is a response of /v1/who. If it does not name the lock's holder, add the holder. Only
 * /v1/leases can fetch a holder from another member, so this uses tn__holders_ask_owners(). `url`
 * is a request for /v1/leases with the lock's name as its prefix. */
void tn__holders_ask_owner(struct tn__tool *tool, const char *url, const json_t *collected,
                           json_t *lock);

/* Print the waiters of a lock: `first` before the first one, `between` before each other one. The
 * text is written with tn__table_append(). */
void tn__holders_print_waiters(struct tn__table *table, const json_t *lock, const char *first,
                               const char *between);

#endif
