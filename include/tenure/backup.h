/* Backups of groups, and clusters that begin with data (docs/guides/group_backup.md).
 *
 *   a running group ------ tn_group_backup() -------.
 *                                                    +--> a file --> tn_backup_restore()
 *   files that you have -- tn_backup_from_files() --'
 *
 * A backup is one file with a SHA-256, readable by its owner only. It is written as
 * PATH.unfinished, and replaces PATH when it is whole and synced. Write only one backup to a path
 * at a time.
 *
 * Never copy data into a machine's own place instead. At a member that is new in a group,
 * tn_group_open() refuses a machine with files whose covered() is not 0, unless a backup replaces
 * them. The library can't look into the files, so let your program refuse data that has no slot.
 *
 * `why` (may be NULL) gets a text with the reason of an error. Errors of files: TN_ERROR_NOT_FOUND,
 * TN_ERROR_INVALID, TN_ERROR_READ_ONLY, TN_ERROR_DISK_FULL, TN_ERROR_FILE_LIMIT, TN_ERROR_IO,
 * TN_ERROR_NO_MEMORY. */
#ifndef TENURE_BACKUP_H
#define TENURE_BACKUP_H

#include <tenure/group.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Write the state of all machines of a group at one slot to `path`, with their files and the
 * once-only ids [not callback]. It has all values that were committed before the call, so it needs
 * a quorum. `slot` (may be NULL) gets its slot. The group goes on meanwhile.
 *
 * A group without files makes a checkpoint. A group with files pins them until they are copied, and
 * first waits while it sends them to a member or to another backup. `timeout_ns` limits the wait
 * for the state, not the copying; 0: 10 s.
 *
 * Errors: TN_ERROR_NOT_FOUND (a machine can't save); TN_ERROR_TIMEOUT; those of
 * tn_group_read_wait(), of save() and pin_files(), and of files. */
TN_EXPORT int tn_group_backup(struct tn_group *group, const char *path, tn_time timeout_ns,
                              uint64_t *slot, char *why, size_t why_size);

/* Write a backup in which one machine has all files of `directory` [any]. It needs no node. The
 * files must not change meanwhile, and have the names that load_files() expects. Equal files give
 * equal backups. The group has the default `mode` and `window_slots`.
 *
 * `covered` is what covered() returns for these files, at least 1. In files that have no slot of a
 * former log, store the slot 1 first. The slot lets the group check that load_files() has loaded
 * them.
 *
 * Errors: TN_ERROR_INVALID (an id or `covered` is out of range; the directory is empty, or contains
 * a folder or `path`); TN_ERROR_TOO_LARGE (more than TN_FILES_MAX files); those of files. */
TN_EXPORT int tn_backup_from_files(const char *path, uint32_t group, uint32_t machine,
                                   const char *directory, uint64_t covered, char *why,
                                   size_t why_size);

/* Make the data directory of a new cluster from 1 to TN_GROUPS_MAX backups, one for each group
 * [any]. Only one of them is open at a time. Then call tn_node_open() with the same `data_dir`,
 * `name` and `cluster` (NULL: the defaults). tn_group_open() loads the machines. It fails with
 * TN_ERROR_NOT_FOUND if all of them have other ids than the backup's. It fails with
 * TN_ERROR_DAMAGED if a machine with covered() has old data that the backup does not replace, for
 * example because the backup has no files for it. Another group id opens a new, empty group. After
 * a crash, call this function again.
 *
 * Start the other members with empty directories and without `bootstrap`: they copy the state.
 * Their `join` or `members` must name the restored member: a list without it founds a second, empty
 * cluster. Members with a list may also each restore the same files. A restored directory never
 * joins a cluster that runs already.
 *
 * Each group keeps its id, `mode`, `window_slots` and once-only ids, but not its members. It begins
 * on all members, so each disk must hold all groups: use tn_node_group_change() to have it on some
 * members only. Fencing tokens go on rising if the date is right. The log goes on 2^36 slots after
 * the backup, so ids and leader versions that the old cluster has given out since are not used
 * again. Two clusters from the same backup do use the same leader versions.
 *
 * Errors: TN_ERROR_NOT_EMPTY (the directory has a member's data, which stays as it is. This is
 * checked before a backup is read, so a program that restores at each start goes on);
 * TN_ERROR_LOCKED (a starting node or another restore uses the directory); TN_ERROR_DAMAGED;
 * TN_ERROR_VERSION; TN_ERROR_INVALID (also if the date is not from 2021 to 2074: set the clock);
 * TN_ERROR_FULL (too few slots or fencing tokens are left); those of files. */
TN_EXPORT int tn_backup_restore(const char *const *paths, uint32_t paths_count,
                                const char *data_dir, const char *name, const char *cluster,
                                char *why, size_t why_size);

#ifdef __cplusplus
}
#endif

#endif
