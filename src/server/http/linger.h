/* How long a server that stops keeps a connection open between two requests. Pure.
 *
 * A client can't know the outcome of a request that crosses the end of its connection. A client
 * that has just got an answer is likely to send its next request at once: tenure's own clients send
 * a write right after its probe. So such a connection *lingers*, and its next request is refused.
 * An idle connection does not delay the stop. */
#ifndef TN_HTTP_LINGER_H
#define TN_HTTP_LINGER_H

#include <tenure/types.h>

/* Enough for a round trip between continents, and for a client that waits for a processor. */
#define TN_LINGER_NS (500 * TN_MILLISECOND)

/* When the connection is closed. `used_at`: when it was accepted, or last had a request or an
 * answer. `has_input`: a request is arriving, or waits to be read. Nothing that a client does after
 * `stopped_at` moves the result beyond stopped_at + TN_LINGER_NS. */
static inline tn_time tn__linger_end(tn_time stopped_at, tn_time used_at, bool has_input)
{
    return (has_input || used_at > stopped_at ? stopped_at : used_at) + TN_LINGER_NS;
}

#endif
