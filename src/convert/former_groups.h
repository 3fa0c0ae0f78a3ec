/*
 * Consensus groups (replicated logs) of a cluster that the old release c710730 has bootstrapped.
 *
 * Voters. In the current release, slot 1 of a group's log lists its voters (G5). An old group has
 * no such entry: all initial members of the cluster (*founders*) vote from slot 1 on. A member
 * without data of a group cannot know whether the old release has started that group on other
 * members. So a converted cluster treats every group of the application as an old one, as long as a
 * majority of the founders are still members.
 *
 * The cluster log (the internal log that records which groups exist) lists these groups without
 * voters, so that a member that joins later does not create them again. The joining member learns
 * the voters from the configuration changes in the group's log.
 *
 * First slot. In the old release, a state machine with the callback covered() could truncate the
 * log without a checkpoint. The group then starts just before the first slot that its log still
 * has.
 */
#ifndef TN_CONVERT_FORMER_GROUPS_H
#define TN_CONVERT_FORMER_GROUPS_H

#include <tenure/log.h>

#include "base/roster.h"

/* The highest id that an application's group may have in the current release. */
#define TN_FORMER_GROUP_MAX (TN_GROUP_ID_MAX - 2)

/*
 * Set or test a marker in the last bytes of the cluster id. The marker tells joining members that
 * the cluster was converted from the old disk format. A new directory started with --bootstrap gets
 * an id without the marker. That id differs from the converted cluster's, so the directory belongs
 * to another cluster.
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
