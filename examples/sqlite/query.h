/* Runs the statements of a request in a sandbox, and makes the reply. */
#ifndef QUERY_H
#define QUERY_H

#include "sandbox.h"

enum query_outcome {
    QUERY_DONE,
    QUERY_REFUSED, /* an error of the request; a write gets the same one at all members */
    QUERY_FAULT,   /* an error of this member, such as a full disk */
    QUERY_WRITES,  /* the limits allow only reading, and a statement would write */
};

/* Write the reply (request.h) to the empty string `reply`. The first error ends the request. The
 * caller must then roll back its effects. */
enum query_outcome query_run(struct sandbox *sandbox, const struct request *request,
                             const struct limits *limits, sqlite3_str *reply);

/* Replace the reply by an error. */
void query_set_error(sqlite3_str *reply, const char *message);

#endif
