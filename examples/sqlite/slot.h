/* The table that holds the slot of the last value in the database. The functions return SQLite's
 * result codes. */
#ifndef SLOT_H
#define SLOT_H

#include <sqlite3.h>
#include <stdint.h>

#define SLOT_TABLE "tenure_slot"

/* Create the table with slot 0, unless it exists. */
int slot_create(sqlite3 *connection);
int slot_read(sqlite3 *connection, uint64_t *slot);
int slot_write(sqlite3 *connection, uint64_t slot);

#endif
