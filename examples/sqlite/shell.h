/* Reads SQL from the standard input. The statements that end on one line are one request. If they
 * leave a BEGIN open, the request continues to the line of its COMMIT or ROLLBACK.
 *
 * After an error the shell goes on. But a script ends at a refused statement that later ones may
 * rely on, such as a SAVEPOINT. At a terminal, such a statement only fails its request. */
#ifndef SHELL_H
#define SHELL_H

#include <signal.h>

#include "client.h"

/* Returns at the end of the input or script, or when `stopping` is set: false if there was any
 * error. After a stop, an unfinished statement is not executed. */
bool shell_run(struct client *client, const volatile sig_atomic_t *stopping);

#endif
