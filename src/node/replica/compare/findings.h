/* What a member reports of its comparisons (C5): struct tn_comparison.
 *
 * A missing digest shows nothing. So a member that has differed stays in the list until a later
 * comparison clears it, or until it leaves the group. */
#ifndef TN_REPLICA_FINDINGS_H
#define TN_REPLICA_FINDINGS_H

#include "node/replica/compare/digests.h"

/* Add the digests of a comparison. The same one may be added again with more digests. */
void tn__findings_add(struct tn_comparison *findings, const struct tn__digests *digests);

/* Drop the members that are not named in `members`. */
void tn__findings_keep(struct tn_comparison *findings, const struct tn__digests *members);

bool tn__findings_name(const struct tn_comparison *findings, tn_node_id id);

#endif
