/*
 * The runtime's host of a start (start/start.h). It runs on the thread that opens the node.
 *
 * The node gets its configuration, certificates and event loop here, and then its node file. While
 * it asks other nodes or takes over from etcd, it uses the startup listener (node_lobby.h).
 */
#ifndef TN_NODE_NODE_START_H
#define TN_NODE_NODE_START_H

#include <tenure/node.h>

#include "base/text.h"
#include "net/ports.h"

struct tn_node;

/* What a program keeps from one try to open a node to the next. Zero is the library's behaviour. */
struct tn__node_opening {
    struct tn__ports ports; /* listening sockets; the program closes them after its last try */
    const char *wal_dir;    /* etcd's; NULL: in the data directory */
    bool recalls_name;      /* these two as in struct tn__start_options */
    bool learns_name;
    /* Carry out TN_START_TAKE_OVER. `node` is configured without a list of members. It may take for
     * ever. NULL: a directory of etcd is refused. */
    int (*take_over)(struct tn__node_opening *opening, struct tn_node *node,
                     const struct tn_node_options *options, struct tn__text *why);
    void (*on_wait)(const char *waits_for); /* a takeover waits for other members */
    char cluster[TN_NAME_BYTES_MAX + 1];    /* the name that the last try has found; "": none */
};

/* Configure the node, and open its node file if it has a data directory. Errors, with `why`: those
 * of tn_node_open(). */
int tn__node_start(struct tn_node *node, const struct tn_node_options *options,
                   struct tn__node_opening *opening, char *why, size_t why_size);

/* Give a node that is not open yet these options. The first call also reads its certificates and
 * makes its event loop. In node.c. Errors, with `why`: those of tn_node_open(). */
int tn__node_configure(struct tn_node *node, const struct tn_node_options *options,
                       struct tn__ports *ports, char *why, size_t why_size);

#endif
