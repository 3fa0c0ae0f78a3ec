/* The peer addresses in a node's options, and what operators are told where they differ from the
 * stored ones. The stored address of a member follows its options once there is a quorum, unless
 * `etcdctl member update` has set it. Only that command can change it then. Loop thread only. */
#ifndef TN_NODE_NODE_ADDRESSES_H
#define TN_NODE_NODE_ADDRESSES_H

#include "node/runtime/node_config.h"

/* The addresses of --peers or --join, and this node's own. */
void tn__node_fallbacks(const struct tn__node_config *config, struct tn__fallbacks *fallbacks);

/* For this node, and for a member that is connected at a fallback address: append how the address
 * in use differs from the stored one, and the command that repairs that. Otherwise, append a
 * warning if the member has only loopback addresses while another one has not. */
void tn__node_address_explain(const struct tn_node *node, uint32_t member, struct tn__text *text);

/* Log that text, if there is one. */
void tn__node_address_report(const struct tn_node *node, uint32_t member);

#endif
