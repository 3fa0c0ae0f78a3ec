/* How the peers (peers.h) carry the cluster's name to a newcomer (wire/refusal_name.h). In
 * peers_greeting.c. */
#ifndef TN_NET_PEERS_NAME_H
#define TN_NET_PEERS_NAME_H

#include <stdint.h>

struct tn__peers;

/* From now on, a newcomer that is refused for another name gets this one. It is copied. */
void tn__peers_offer_name(struct tn__peers *peers, const char *name);

/* The name in the last refusal by this member; "": none. */
const char *tn__peers_offered_name(const struct tn__peers *peers, uint32_t member);

#endif
