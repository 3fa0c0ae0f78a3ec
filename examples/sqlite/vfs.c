#include "vfs.h"

#include <stdio.h>

#define UNIX_EPOCH_JULIAN_MS 210866760000000

/* Each open file has one of these, in memory right after the default VFS's own struct. */
struct monitor {
    sqlite3_io_methods methods; /* first, so that the file's pMethods points to this struct */
    const sqlite3_io_methods *system;
    struct vfs *vfs;
    bool is_temp;
};

static int write_file(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset)
{
    const struct monitor *monitor = (const struct monitor *)file->pMethods;
    struct vfs *vfs = monitor->vfs;
    if (monitor->is_temp) {
        vfs->temp_bytes_left -= count;
        if (vfs->temp_bytes_left < 0) {
            return SQLITE_FULL;
        }
    }
    int code = monitor->system->xWrite(file, bytes, count, offset);
    if (code != SQLITE_OK) {
        vfs->has_write_failed = true;
    }
    return code;
}

static int open_file(sqlite3_vfs *base, const char *path, sqlite3_file *file, int flags,
                     int *out_flags)
{
    struct vfs *vfs = (struct vfs *)base;
    int code = vfs->system->xOpen(vfs->system, path, file, flags, out_flags);
    if (code != SQLITE_OK) {
        return code;
    }
    struct monitor *monitor = (struct monitor *)((char *)file + vfs->system->szOsFile);
    monitor->methods = *file->pMethods;
    monitor->methods.xWrite = write_file;
    monitor->system = file->pMethods;
    monitor->vfs = vfs;
    /* The journal of savepoints does not count: its size depends on the other values of the run. */
    monitor->is_temp = (flags & (SQLITE_OPEN_TRANSIENT_DB | SQLITE_OPEN_TEMP_JOURNAL)) != 0;
    file->pMethods = &monitor->methods;
    return SQLITE_OK;
}

static int current_time(sqlite3_vfs *base, sqlite3_int64 *julian_ms)
{
    const struct vfs *vfs = (const struct vfs *)base;
    *julian_ms = UNIX_EPOCH_JULIAN_MS + vfs->time_ms;
    return SQLITE_OK;
}

int vfs_register(struct vfs *vfs)
{
    vfs->system = sqlite3_vfs_find(NULL);
    if (vfs->system == NULL) {
        return SQLITE_ERROR;
    }
    snprintf(vfs->name, sizeof(vfs->name), "tenure-%p", (void *)vfs);
    vfs->base = *vfs->system;
    vfs->base.zName = vfs->name;
    vfs->base.szOsFile += (int)sizeof(struct monitor);
    vfs->base.xOpen = open_file;
    vfs->base.xCurrentTimeInt64 = current_time;
    return sqlite3_vfs_register(&vfs->base, false);
}

void vfs_unregister(struct vfs *vfs)
{
    sqlite3_vfs_unregister(&vfs->base);
}
