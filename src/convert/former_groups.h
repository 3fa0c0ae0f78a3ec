/*
 * Consensus groups (replicated logs) of a cluster that the old release c710730 has bootstrapped.
 *
 * Voters. Such a group has no slot 1 that lists its voters (G5): all initial members (*founders*)
 * vote from slot 1 on. A member that has no data of a group cannot know whether the others have
 * any. So in a converted cluster, every application group starts with the founders as voters, as
 * long as a majority of them are still members. The cluster log lists these groups without voters,
 * so that no later member creates them again. Such a member learns the voters from the
 * configuration changes in the group's log.
 *
 * First slot. In that release, a state machine with the callback covered() could truncate the log
 * without a checkpoint. The group then starts just before the first slot that its log still has.
 */
#ifndef TN_CONVERT_FORMER_GROUPS_H
#define TN_CONVERT_FORMER_GROUPS_H

#include <tenure/log.h>

#include "base/roster.h"

/* The highest id that an application's group may have in the current release. */
#define TN_FORMER_GROUP_MAX (TN_GROUP_ID_MAX - 2)

/*
 * Set or test the marker at the end of the cluster id, which shows that the cluster was converted
 * from the old disk format. Joining members learn of the conversion from it. A new directory
 * started with --bootstrap lacks the marker, so it belongs to another cluster.
 */
void tn__former_roster_mark(struct tn__roster *roster);
bool tn__former_roster_is_marked(const struct tn__roster *roster);

/* Does the consensus group `key` start with the cluster's initial members as its voters? */
bool tn__former_group_has_founders(const struct tn__roster *roster, uint32_t key);

/* Callback that reads the log entry at `slot`, like `read` in struct tn__recovery_source. */
typedef int tn__former_read(void *context, uint32_t key, uint64_t slot,
                            const struct tn_log_entry **entry, const void **bytes);

/*
 * For a log that starts after slot 1, set *checksum to the chained checksum of the deleted slots
 * before found->retained. Errors: TN_ERROR_NOT_FOUND (the first remaining slot was not written by
 * the old release c710730); those of `get_entry`.
 */
int tn__former_group_find_chain(tn__former_read *get_entry, void *context, uint32_t key,
                                const struct tn_log_recovered *found, uint64_t *checksum);

#endif
