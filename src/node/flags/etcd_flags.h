/* What etcd's command line means where an option has more than another name here. */
#ifndef TN_FLAGS_ETCD_FLAGS_H
#define TN_FLAGS_ETCD_FLAGS_H

#include "node/flags/node_flags.h"

/* Change `options`, which the flags of the node have set, to what etcd's flags ask for. Report the
 * flags without effect. If the flags cannot be followed, return false, with the reason in
 * `read->flags.complaint`. */
bool tn__etcd_flags_take(struct tn__node_flags *read, struct tn_node_options *options);

/* Set `options` from the values of --auto-compaction-mode and --auto-compaction-retention. False:
 * `why`, of TN_FLAG_WHY_BYTES, has the reason. */
bool tn__etcd_flags_parse_retention(const char *mode, const char *text,
                                    struct tn_node_options *options, char *why);

#endif
