/* Why the feature level is too low for a witness, in words for the operator.
 *
 * The level rises only when each member is connected with a program that knows it (U2). A stopped
 * member could start again with its older program, so it holds the level back until it is removed.
 * That is also so if the witness is to replace it. */
#ifndef TN_REPLICA_LEVEL_WAIT_H
#define TN_REPLICA_LEVEL_WAIT_H

#include "common/node_base/roster.h"
#include "node/replica/peers/levels.h"

/* `self` is the place of the member that refuses the witness. */
void tn__level_wait_explain(const struct tn__levels *levels, const struct tn__roster *roster,
                            uint32_t self, char *why, size_t why_size);

#endif
