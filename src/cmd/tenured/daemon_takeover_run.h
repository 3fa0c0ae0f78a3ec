/* The host of a takeover (convert/takeover.h).
 *
 * The caller's thread runs the lobby (node/node_lobby.h), and owns the takeover. A worker does the
 * job of each state that needs files, so probes and other members get answers meanwhile. */
#ifndef TN_CMD_DAEMON_TAKEOVER_RUN_H
#define TN_CMD_DAEMON_TAKEOVER_RUN_H

#include <tenure/node.h>

#include "base/text.h"
#include "net/ports.h"
#include "store/file.h"

struct tn__takeover_start {
    const struct tn_node_options *options;
    struct tn__ports *ports;
    tn__file directory; /* the data directory */
    const char *wal_dir;
    void (*on_wait)(const char *waits_for);
};

/* Returns when the takeover is done. Errors: as tn__daemon_take_over(). `why` may stay empty. */
int tn__takeover_run(const struct tn__takeover_start *start, struct tn__text *why);

#endif
