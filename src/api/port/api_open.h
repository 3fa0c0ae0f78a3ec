/* Opening a node, for a program that retries until it succeeds. */
#ifndef TN_API_API_OPEN_H
#define TN_API_API_OPEN_H

#include <tenure/node.h>

#include "net/ports.h"

/*
 * As tn_node_open(), but the listening sockets stay open in `ports` if it fails, and the next call
 * reuses them. The caller closes `ports` after its last call, also after a success.
 */
int tn__api_open(struct tn_node **node, const struct tn_node_options *options,
                 struct tn__ports *ports, char *why, size_t why_size);

/* As tn__node_begin() (node/node_lobby.h), with the HTTP API as the client port. */
int tn__api_begin(struct tn_node **node, const struct tn_node_options *options,
                  struct tn__ports *ports, char *why, size_t why_size);

#endif
