/* The check of lease options, with the names of the tables for its messages. */
#ifndef TN_LEASE_LEASE_OPTIONS_H
#define TN_LEASE_LEASE_OPTIONS_H

#include <tenure/lease.h>

/* As tn_lease_options_complete(). `names` has a name for each table; with NULL, messages name the
 * tables by their index. */
int tn__lease_options_complete(struct tn_lease_options *options,
                               const char (*names)[TN_NAME_BYTES_MAX + 1], char *why,
                               size_t why_size);

#endif
