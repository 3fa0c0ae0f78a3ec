/* One client's connection: reads requests, and writes their answers. */
#ifndef KV_CONNECTION_H
#define KV_CONNECTION_H

#include <stdatomic.h>
#include <stdio.h>

#include "shard.h"

/* Returns when the client has gone, is too slow or has sent a line that is no request, or when
 * `*is_closing` is set. A running request still gets its answer. The caller closes `stream`, which
 * reads from the socket. */
void connection_serve(FILE *stream, struct shard shards[SHARDS_COUNT],
                      const atomic_bool *is_closing);

#endif
