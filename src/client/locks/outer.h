/* The locks under which this program runs: a command started by `tenure lock` may call it again.
 *
 * The command finds its lock in TENURE_LOCK_NAME, _TABLE, _TOKEN, _ENDPOINT and _LEASE, and the
 * locks further out in TENURE_LOCK_OUTER, a JSON array of objects with these fields. A lock that is
 * held further out can never be granted to the inner call, so it is refused at once instead of
 * waited for. No option of `tenure` reads a variable of these names. */
#ifndef TN_CLIENT_OUTER_H
#define TN_CLIENT_OUTER_H

#include <stdbool.h>

#include <jansson.h>

/* The locks further out, read from the environment, the innermost last. NULL if TENURE_LOCK_OUTER
 * holds something else. Release with json_decref(). */
json_t *tn__outer_read(void);

/* Set the variables for a command that is to run under one more lock. */
bool tn__outer_write(const json_t *outer, const char *name);

/* The innermost lock of this name, and of this table unless it is NULL; NULL if there is none. */
const json_t *tn__outer_find(const json_t *outer, const char *name, const char *table);

#endif
