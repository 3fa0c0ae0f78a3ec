/* Replaces the SQL functions whose results would differ between members, or hide an error. */
#ifndef FUNCTIONS_H
#define FUNCTIONS_H

#include <sqlite3.h>
#include <stdint.h>

/* From now on, random() and randomblob() use and advance `*random_state`. The date functions stay,
 * because they get the time from the VFS. Each other function that SQLite does not mark as
 * deterministic fails. Returns SQLite's result code. */
int functions_replace(sqlite3 *connection, uint64_t *random_state);

#endif
