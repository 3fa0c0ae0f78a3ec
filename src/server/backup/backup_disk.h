/* Measures the disk of scheduled backups, for node/replica/durable/backup_space.h. */
#ifndef TN_BACKUP_BACKUP_DISK_H
#define TN_BACKUP_BACKUP_DISK_H

#include "node/runtime/node_front.h"
#include "node/replica/durable/backup_space.h"

/* All fields but `old_bytes` and `new_bytes`. A directory for backups that can't be opened counts
 * as unlimited, so that the write reports the error. */
struct tn__backup_space tn__backup_disk_measure(const struct tn__node_config *config,
                                                uint64_t store_bytes);

/* The bytes that deleting this file would free. */
uint64_t tn__backup_disk_freed_by(const char *path);

#endif
