/* Reads SQL from the standard input. The statements that end on one line are one request. If they
 * leave a BEGIN open, the request continues to the line of its COMMIT or ROLLBACK. */
#ifndef SHELL_H
#define SHELL_H

#include "client.h"

/* Returns at the end of the input: false if there was any error. */
bool shell_run(struct client *client);

#endif
