/* The file operations by system calls. A handle is a descriptor; nothing else is kept.
 *
 * Descriptors are close-on-exec, so that a command started by this process cannot keep a lock. A
 * name is always opened without following a symbolic link: the data directory holds none of ours.
 */
#define _GNU_SOURCE
#include "common/node_os/file_posix.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_os/file_private.h"
#include "common/node_os/file_probe.h"
#include "common/os/fork.h"

/* The largest single transfer; the kernel's own limit is just below 2^31. */
#define TRANSFER_BYTES_MAX ((size_t)1 << 30)

int tn__file_posix_error(int number)
{
    switch (number) {
    case ENOENT:
        return TN_ERROR_NOT_FOUND;
    case ENOTDIR:
    case ENAMETOOLONG:
        return TN_ERROR_INVALID;
    case ENOSPC:
    case EDQUOT:
        return TN_ERROR_DISK_FULL;
    case EFBIG:
        return TN_ERROR_FILE_LIMIT;
    case EROFS:
    case EACCES:
    case EPERM:
        return TN_ERROR_READ_ONLY;
    case EWOULDBLOCK:
        return TN_ERROR_LOCKED;
    case ENOMEM:
    case EMFILE:
    case ENFILE:
        return TN_ERROR_NO_MEMORY;
    default:
        return TN_ERROR_IO;
    }
}

/* Make the name of an open directory durable in its parent. */
static int sync_parent(int directory)
{
    int parent = openat(directory, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0) {
        return tn__file_posix_error(errno);
    }
    int error = fsync(parent) == 0 ? TN_OK : tn__file_posix_error(errno);
    close(parent);
    return error;
}

static int posix_open_directory(void *context, const char *path, bool create, tn__file *directory)
{
    (void)context;
    bool made = create && mkdir(path, 0700) == 0;
    if (create && !made && errno != EEXIST) {
        return tn__file_posix_error(errno);
    }
    int fd;
    do {
        fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        return tn__file_posix_error(errno);
    }
    /* One that was there may have been made by a process that died before this, so it is synced
     * again; if its parent is not ours to open, then neither was it ours to make. */
    int error = create ? sync_parent(fd) : TN_OK;
    if (error != TN_OK && (made || error != TN_ERROR_READ_ONLY)) {
        close(fd);
        return error;
    }
    *directory = fd;
    return TN_OK;
}

static int posix_list(void *context, tn__file directory, tn__file_visit visit, void *visitor)
{
    (void)context;
    /* A descriptor of its own: reading a directory moves the position of the open file. */
    int fd = openat((int)directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return tn__file_posix_error(errno);
    }
    DIR *stream = fdopendir(fd);
    if (stream == NULL) {
        int error = tn__file_posix_error(errno);
        close(fd);
        return error;
    }
    int error = TN_OK;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(stream);
        if (entry == NULL) {
            error = errno != 0 ? tn__file_posix_error(errno) : TN_OK;
            break;
        }
        bool own = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
        if (!own && !visit(visitor, entry->d_name)) {
            break;
        }
    }
    closedir(stream);
    return error;
}

/* Refuse a FIFO, a device or a directory that has the name of a file. It was opened with
 * O_NONBLOCK, because opening a FIFO waits for its other end. A regular file goes on without that
 * flag, which io_uring would obey. */
static int check_regular(int fd, int flags)
{
    struct stat status;
    if (fstat(fd, &status) != 0) {
        return tn__file_posix_error(errno);
    }
    if (!S_ISREG(status.st_mode)) {
        return TN_ERROR_IO;
    }
    return fcntl(fd, F_SETFL, flags & ~O_NONBLOCK) == 0 ? TN_OK : tn__file_posix_error(errno);
}

#ifdef __GLIBC__
typedef unsigned long ioctl_request;
#else
typedef int ioctl_request;
#endif

/* The attribute C of chattr(1). It can be set only while the file is empty. It also turns off the
 * checksums of btrfs, but these files have their own. Without it the file still works, as long as
 * the disk has space. */
static void overwrite_in_place(int fd)
{
    struct statfs system;
    int attributes = 0;
    if (fstatfs(fd, &system) == 0 && (uint32_t)system.f_type == BTRFS_SUPER_MAGIC &&
        ioctl(fd, (ioctl_request)FS_IOC_GETFLAGS, &attributes) == 0) {
        /* btrfs refuses the attribute for a file that has inherited one about compression. */
        int plain = attributes & ~(FS_COMPR_FL | FS_NOCOMP_FL);
        int in_place = plain | FS_NOCOW_FL;
        if (plain == attributes || ioctl(fd, FS_IOC_SETFLAGS, &plain) == 0) {
            (void)ioctl(fd, FS_IOC_SETFLAGS, &in_place);
        }
    }
}

/* The root of a new file system has "lost+found". */
static bool note_entry(void *visitor, const char *name)
{
    bool *is_empty = visitor;
    *is_empty = strcmp(name, "lost+found") == 0;
    return *is_empty;
}

/* The sticky bit marks a directory that users share, such as /tmp. */
void tn__file_posix_restrict_empty(const char *path)
{
    tn__file directory = TN_FILE_NONE;
    if (posix_open_directory(NULL, path, false, &directory) != TN_OK) {
        return;
    }
    struct stat status;
    bool is_empty = true;
    if (fstat((int)directory, &status) == 0 && status.st_uid == geteuid() &&
        (status.st_mode & S_IRWXO) != 0 && (status.st_mode & S_ISVTX) == 0 &&
        posix_list(NULL, directory, note_entry, &is_empty) == TN_OK && is_empty) {
        (void)fchmod((int)directory, status.st_mode & (S_ISGID | S_IRWXU));
    }
    close((int)directory);
}

static int posix_open(void *context, tn__file directory, const char *name, uint32_t mode,
                      tn__file *file)
{
    (void)context;
    tn_assert((mode & (TN_FILE_READ | TN_FILE_WRITE)) != 0);
    tn_assert(strchr(name, '/') == NULL);
    int flags = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
    if ((mode & TN_FILE_WRITE) == 0) {
        flags |= O_RDONLY;
    } else {
        flags |= (mode & TN_FILE_READ) != 0 ? O_RDWR : O_WRONLY;
    }
    flags |= (mode & TN_FILE_CREATE) != 0 ? O_CREAT : 0;
    flags |= (mode & TN_FILE_EXCLUSIVE) != 0 ? O_EXCL : 0;
    flags |= (mode & TN_FILE_DIRECT) != 0 ? O_DIRECT | O_DSYNC : 0;
    int fd;
    do {
        fd = openat((int)directory, name, flags, 0600);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        return tn__file_posix_error(errno);
    }
    int error = check_regular(fd, flags);
    if (error != TN_OK) {
        close(fd);
        return error;
    }
    if ((mode & TN_FILE_IN_PLACE) != 0) {
        overwrite_in_place(fd);
    }
    if ((mode & TN_FILE_EVICT) != 0) {
        /* It fails only for a bad descriptor or a pipe, or where a sandbox forbids the call. The
         * file can be used all the same. */
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    }
    *file = fd;
    return TN_OK;
}

static int posix_open_path(void *context, const char *path, tn__file *file)
{
    (void)context;
    int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK;
    int fd;
    do {
        fd = open(path, flags);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        return tn__file_posix_error(errno);
    }
    int error = check_regular(fd, flags);
    if (error != TN_OK) {
        close(fd);
        return error;
    }
    *file = fd;
    return TN_OK;
}

static int posix_open_subdirectory(void *context, tn__file parent, const char *name, bool create,
                                   tn__file *directory)
{
    (void)context;
    tn_assert(strchr(name, '/') == NULL);
    if (create && mkdirat((int)parent, name, 0700) != 0 && errno != EEXIST) {
        return tn__file_posix_error(errno);
    }
    int fd;
    do {
        fd = openat((int)parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        return tn__file_posix_error(errno);
    }
    *directory = fd;
    return TN_OK;
}

static int posix_remove_directory(void *context, tn__file parent, const char *name)
{
    (void)context;
    tn_assert(strchr(name, '/') == NULL);
    return unlinkat((int)parent, name, AT_REMOVEDIR) == 0 ? TN_OK : tn__file_posix_error(errno);
}

static void posix_close_file(void *context, tn__file file)
{
    (void)context;
    tn_assert(file >= 0);
    /* Never repeated: after EINTR the descriptor is gone on Linux, and may be another's already. */
    (void)close((int)file);
}

static int posix_size(void *context, tn__file file, uint64_t *bytes)
{
    (void)context;
    struct stat status;
    if (fstat((int)file, &status) != 0) {
        return tn__file_posix_error(errno);
    }
    if (!S_ISREG(status.st_mode)) {
        return TN_ERROR_IO;
    }
    *bytes = (uint64_t)status.st_size;
    return TN_OK;
}

/* An offset as the kernel takes it; -1 if it is none. */
static off_t checked_offset(uint64_t offset, size_t length)
{
    return offset > (uint64_t)INT64_MAX - length ? -1 : (off_t)offset;
}

static int transfer(tn__file file, uint64_t offset, void *bytes, size_t length, size_t *done,
                    bool writes)
{
    length = length < TRANSFER_BYTES_MAX ? length : TRANSFER_BYTES_MAX;
    off_t at = checked_offset(offset, length);
    if (at < 0) {
        return TN_ERROR_INVALID;
    }
    ssize_t moved;
    do {
        moved = writes ? pwrite((int)file, bytes, length, at) : pread((int)file, bytes, length, at);
    } while (moved < 0 && errno == EINTR);
    if (moved < 0) {
        return tn__file_posix_error(errno);
    }
    *done = (size_t)moved;
    return TN_OK;
}

static int posix_read(void *context, tn__file file, uint64_t offset, void *bytes, size_t length,
                      size_t *done)
{
    (void)context;
    return transfer(file, offset, bytes, length, done, false);
}

static int posix_write(void *context, tn__file file, uint64_t offset, const void *bytes,
                       size_t length, size_t *done)
{
    (void)context;
    return transfer(file, offset, (void *)(uintptr_t)bytes, length, done, true);
}

static int posix_truncate(void *context, tn__file file, uint64_t bytes)
{
    (void)context;
    off_t length = checked_offset(bytes, 0);
    if (length < 0) {
        return TN_ERROR_INVALID;
    }
    int status;
    do {
        status = ftruncate((int)file, length);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? TN_OK : tn__file_posix_error(errno);
}

static int posix_sync(void *context, tn__file file)
{
    (void)context;
    int status;
    do {
        status = fsync((int)file);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? TN_OK : tn__file_posix_error(errno);
}

static void posix_write_back(void *context, tn__file file)
{
    (void)context;
    (void)sync_file_range((int)file, 0, 0, SYNC_FILE_RANGE_WRITE);
}

static int posix_data_sync(void *context, tn__file file)
{
    (void)context;
    int status;
    do {
        status = fdatasync((int)file);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? TN_OK : tn__file_posix_error(errno);
}

static int posix_allocate(void *context, tn__file file, uint64_t bytes)
{
    (void)context;
    off_t length = checked_offset(bytes, 0);
    if (length < 0) {
        return TN_ERROR_INVALID;
    }
    int status;
    do {
        status = fallocate((int)file, 0, 0, length);
    } while (status != 0 && errno == EINTR);
    if (status == 0 || errno != EOPNOTSUPP) {
        return status == 0 ? TN_OK : tn__file_posix_error(errno);
    }
    /* No reservations here (NFS, for one): the size at least, and the zeros will take the space. */
    uint64_t size = 0;
    int error = posix_size(context, file, &size);
    return error == TN_OK && size < bytes ? posix_truncate(context, file, bytes) : error;
}

static int posix_rename(void *context, tn__file directory, const char *from, const char *to)
{
    (void)context;
    tn_assert(strchr(from, '/') == NULL && strchr(to, '/') == NULL);
    return renameat((int)directory, from, (int)directory, to) == 0 ? TN_OK
                                                                   : tn__file_posix_error(errno);
}

static int posix_unlink(void *context, tn__file directory, const char *name)
{
    (void)context;
    tn_assert(strchr(name, '/') == NULL);
    return unlinkat((int)directory, name, 0) == 0 ? TN_OK : tn__file_posix_error(errno);
}

static int posix_lock(void *context, tn__file file)
{
    (void)context;
    int status;
    do {
        status = flock((int)file, LOCK_EX | LOCK_NB);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? tn__fork_close_in_child((int)file) : tn__file_posix_error(errno);
}

/* The kernel gives a write lease only to the one descriptor of a file. An opening through /proc
 * could break the lease, so its signal is one that is ignored. */
static bool posix_is_abandoned(void *context, tn__file file)
{
    (void)context;
    struct stat status;
    return fstat((int)file, &status) == 0 && status.st_nlink == 0 &&
           fcntl((int)file, F_SETSIG, SIGURG) == 0 && fcntl((int)file, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl((int)file, F_SETLEASE, F_UNLCK) == 0;
}

static uint64_t posix_free_bytes(void *context, tn__file directory)
{
    (void)context;
    return tn__file_posix_free_space(directory).bytes;
}

static const struct tn__file_operations posix_operations = {
    .open_directory = posix_open_directory,
    .list = posix_list,
    .open = posix_open,
    .close = posix_close_file,
    .size = posix_size,
    .read = posix_read,
    .write = posix_write,
    .truncate = posix_truncate,
    .sync = posix_sync,
    .data_sync = posix_data_sync,
    .write_back = posix_write_back,
    .allocate = posix_allocate,
    .sync_directory = posix_sync,
    .rename = posix_rename,
    .unlink = posix_unlink,
    .lock = posix_lock,
    .is_abandoned = posix_is_abandoned,
    .free_bytes = posix_free_bytes,
    .open_subdirectory = posix_open_subdirectory,
    .remove_directory = posix_remove_directory,
    .open_path = posix_open_path,
    .begin_private = tn__file_private_begin,
};

struct tn__files tn__file_posix(void)
{
    return (struct tn__files){.operations = &posix_operations};
}
