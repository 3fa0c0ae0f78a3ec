/* The cluster's name for a tenured that was given none, as by the lines of `etcdctl member add`.
 *
 *   node file  joins  the name
 *   yes        any    that of store/name_file.h, if the node file has its digest; else the default
 *   no         yes    ask for admission, again with the name that the members offer, then store it
 *   no         no     the default
 *
 * A name is stored only when its cluster has admitted this node. */
#ifndef TN_CMD_DAEMON_NAME_H
#define TN_CMD_DAEMON_NAME_H

#include <tenure/node.h>

#include "net/ports.h"

struct tn__daemon_name {
    bool is_existing;                 /* --initial-cluster-state existing */
    char name[TN_NAME_BYTES_MAX + 1]; /* it lasts from one try to the next; "": the default */
};

/* Set `options->cluster`, which has the default. `ports` and errors: as in tn__api_open(). */
int tn__daemon_find_name(struct tn__daemon_name *found, struct tn_node_options *options,
                         struct tn__ports *ports, char *why, size_t why_size);

#endif
