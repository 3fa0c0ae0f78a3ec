/* What tenured does before its node opens, if the data directory has etcd's files.
 *
 *   etcd's files  fence  node file
 *   yes           no     no          take over (daemon_takeover_run.h), then as below
 *   yes           no     yes         refuse: etcd may have run since
 *   any           yes    restored    the census asks the voters that the fence names
 *   any           yes    no          join these voters, and never found a cluster
 *   any other                        nothing
 *
 * etcd ignores --initial-cluster on a used directory, so that list may be wrong. */
#ifndef TN_CMD_DAEMON_TAKEOVER_H
#define TN_CMD_DAEMON_TAKEOVER_H

#include <tenure/node.h>

#include "cmd/tenured/daemon_fence.h"
#include "net/ports.h"

struct tn__daemon_takeover {
    const char *wal_dir;                    /* NULL: etcd's log is in the data directory */
    void (*on_wait)(const char *waits_for); /* the takeover waits for other members */
    /* What the changed options point to. */
    struct tn__fence fence;
    struct tn_node_member members[TN_MEMBERS_MAX];
    const char *join[TN_MEMBERS_MAX];
};

/* Make the directory of `options` one that a node can open, and change `options` for that. It may
 * take for ever. `ports`: as in tn__api_open(). Errors, with `why`: TN_ERROR_CONFLICT (it is
 * refused), those of etcd's files and of tn__api_open(). */
int tn__daemon_take_over(struct tn__daemon_takeover *takeover, struct tn_node_options *options,
                         struct tn__ports *ports, char *why, size_t why_size);

#endif
