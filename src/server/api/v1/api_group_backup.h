/* POST /v1/groups/backup: the backup of a program's group, as a stream of lines. A node sends one
 * at a time. Call these functions on the loop. */
#ifndef TN_API_API_GROUP_BACKUP_H
#define TN_API_API_GROUP_BACKUP_H

struct tn__api;
struct tn__api_call;

void tn__api_group_backup(struct tn__api_call *call);

/* The connection in the state BACKUP has a turn, or is over. */
void tn__api_backup_go_on(struct tn__api *api);
void tn__api_backup_gone(struct tn__api *api);

/* The loop has ended: wait for the thread of a backup, and free it. */
void tn__api_backup_free(struct tn__api *api);

#endif
