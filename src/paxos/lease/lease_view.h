/* Looking through a table of names in bounded steps. Slots of names that are gone stay where they
 * are, so that tn_lease_next() may pass over as many as the table has, for one name or none. */
#ifndef TN_LEASE_LEASE_VIEW_H
#define TN_LEASE_LEASE_VIEW_H

#include <tenure/lease.h>

/* Cursors below this may find a name. */
uint32_t tn__lease_slots(const struct tn_lease *lease, uint32_t table);

/* Would the table refuse a new name? */
bool tn__lease_is_full(const struct tn_lease *lease, uint32_t table);

/* As tn_lease_next(), but it skips released names, and ends when *cursor has come to `end`. */
bool tn__lease_next_before(const struct tn_lease *lease, uint32_t table, uint32_t *cursor,
                           uint32_t end, tn_time now, struct tn_lease_view *view);

/* H3: would this node get the name back after the hand-over `request`, because it is preferred to
 * the successor? Without a successor: to all members that wait for the name. `wins_ties`: it is
 * also preferred to a member with the same priority. */
bool tn__lease_would_return(const struct tn_lease *lease, const struct tn_request *request,
                            bool wins_ties);

/* P6: the node stops, but its program may act on a lease until the deadline. Delay `release` until
 * then. Returns false if no request is needed, because the node has given the name up already. */
bool tn__lease_keep_deadline(const struct tn_lease *lease, tn_time now, struct tn_request *release);

uint32_t tn__lease_tables_count(const struct tn_lease *lease);

/* Do the owners of this table's names announce their leases? */
bool tn__lease_is_announced(const struct tn_lease *lease, uint32_t table);

/* A4: when this node begins to vote in a table. */
tn_time tn__lease_restart_wait_end(const struct tn_lease *lease, uint32_t table);

/* May an owner of this name, in any table, still rely on a vote of this node? */
bool tn__lease_may_be_granted(const struct tn_lease *lease, const char *name, uint32_t name_bytes,
                              tn_time now);

/* A4: a lease of any table that is valid now has expired after this time. */
tn_time tn__lease_longest_restart_wait(const struct tn_lease *lease);

#endif
