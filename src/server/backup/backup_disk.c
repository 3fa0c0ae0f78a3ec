/* See backup_disk.h. */
#define _GNU_SOURCE
#include "server/backup/backup_disk.h"

#include <dirent.h>
#include <sys/stat.h>

#include "common/base/numbers.h"
#include "common/node_os/file_probe.h"
#include "node/replica/durable/free_space.h"
#include "paxos/disk/checkpoint.h"
#include "paxos/disk/node_file.h"

#define BLOCK_BYTES 512U /* the unit of st_blocks */

/* Subvolumes of btrfs and datasets of ZFS are different devices, but have the same free space. */
static bool share_space(int one, int other)
{
    struct stat first;
    struct stat second;
    return fstat(one, &first) != 0 || fstat(other, &second) != 0 || first.st_dev == second.st_dev ||
           tn__file_posix_free_space(one).bytes == tn__file_posix_free_space(other).bytes;
}

static void add_data_files(struct tn__backup_space *space, DIR *data)
{
    for (const struct dirent *entry; (entry = readdir(data)) != NULL;) {
        struct stat file;
        uint32_t group;
        const char *suffix;
        if (!tn__node_file_is_data(entry->d_name) ||
            fstatat(dirfd(data), entry->d_name, &file, 0) != 0) {
            continue; /* the member may have deleted it meanwhile */
        }
        space->data_bytes += (uint64_t)file.st_blocks * BLOCK_BYTES;
        if (tn__checkpoint_is_name(entry->d_name, &group, &suffix) && group != TN_STORE_GROUP &&
            suffix[0] == '\0') {
            space->state_bytes += (uint64_t)file.st_size;
        }
    }
}

struct tn__backup_space tn__backup_disk_measure(const struct tn__node_config *config,
                                                uint64_t store_bytes)
{
    struct tn__backup_space space = {.free_bytes = TN_SPACE_UNKNOWN,
                                     .state_bytes = store_bytes,
                                     .segment_bytes = config->log_segment_bytes};
    DIR *backups = opendir(config->backup_dir);
    if (backups == NULL) {
        return space;
    }
    DIR *data = opendir(config->data_dir);
    space.has_data = data == NULL || share_space(dirfd(backups), dirfd(data));
    /* The member makes and deletes files meanwhile. Space that counts neither as free nor as data
     * would cost old backups, so the data is measured before and after the free space. */
    struct tn__backup_space after = {0};
    if (data != NULL) {
        add_data_files(&space, data);
    }
    const struct tn__file_space left = tn__file_posix_free_space(dirfd(backups));
    if (data != NULL) {
        rewinddir(data);
        add_data_files(&after, data);
        (void)closedir(data);
    }
    space.data_bytes = tn__larger(space.data_bytes, after.data_bytes);
    space.free_bytes = tn__free_space_usable(left.bytes, left.inodes);
    (void)closedir(backups);
    return space;
}

uint64_t tn__backup_disk_freed_by(const char *path)
{
    struct stat file;
    return lstat(path, &file) == 0 && file.st_nlink == 1 ? (uint64_t)file.st_blocks * BLOCK_BYTES
                                                         : 0;
}
