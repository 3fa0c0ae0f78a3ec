/* Once-only ids (N4) and leader versions (S1) are slots, until the cluster may have lost some.
 *
 * A recovery, a restore and an accepted loss (W3) take a log back, so that it uses slots again. The
 * data may have no trace of the lost ones, while clients still have them as ids and versions. So
 * the registrations and leader records of such a cluster carry a *cluster tag*.
 * With a tag, they give numbers above all slots (once_id.h, tn__leader_version()). The tag is in
 * the log, so that a replay in a later cluster gives the same numbers.
 *
 *   after                  a member knows it from                 the tag comes from
 *   a recovery, a restore  the roster                             the random id of the cluster
 *   an accepted loss       a mark of the single member; from the  the random id of each start, as
 *                          first admission on, the roster         the cluster keeps its id
 *
 * A group that is founded anew uses its slots again, too. So the tag also counts the foundings of
 * the group's id, which its key shows (group_keys.h). */
#ifndef TN_REPLICA_CLUSTER_TAG_H
#define TN_REPLICA_CLUSTER_TAG_H

#include "node/replica/replica.h"

bool tn__replica_has_accepted_loss(const struct tn__replica *replica);

/* The tag for the group of this key. 0: no slot of its id was ever used before. */
uint32_t tn__replica_cluster_tag(const struct tn__replica *replica, uint32_t key);

#endif
