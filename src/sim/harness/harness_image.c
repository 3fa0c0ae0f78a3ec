/* The image of a member's directory: what kill -9 would leave of it. See harness.h.
 *
 * An engine's threads go on while the directory is read, so one reading may mix several moments.
 * The directory is therefore read into memory until two readings in a row are equal. They then
 * show the moment between them. Contents are compared, because a write through mmap() need not
 * change a file's times.
 *
 * An image is a sequence of entries. A directory precedes its files, and a file its chunks. Holes
 * and chunks of zeros are left out, so sparse and preallocated files take no memory. */
#define _GNU_SOURCE
#include "sim/harness/harness.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "common/os/clock.h"
#include "common/node_os/memory.h"

#define CHUNK_BYTES 32768U

/* A directory counts as never at rest after both so many readings and so much real time. */
#define READINGS_MIN 100U
#define READING_NS_MAX (10 * TN_SECOND)

/* It has no padding, as images are compared by memcmp(). */
struct image_entry {
    uint64_t mode;      /* st_mode; 0: a chunk of the last file */
    uint64_t inode;     /* only compared */
    uint64_t position;  /* the length of a file, or the offset of a chunk */
    uint64_t following; /* bytes after it: a chunk's content, or a path and a link's target */
    struct timespec modified;
};

static void close_keeping_errno(int file)
{
    int error = errno;
    close(file);
    errno = error;
}

/* ---- Reading --------------------------------------------------------------------------------- */

static void append_bytes(struct tn__buffer *image, const void *bytes, size_t count)
{
    tn_assert(tn__buffer_make_room(image, &tn__memory_heap, count));
    memcpy(image->bytes + image->length, bytes, count);
    image->length += count;
}

static bool read_chunks(struct tn__buffer *image, int file, off_t length)
{
    uint8_t chunk[CHUNK_BYTES];
    off_t offset = lseek(file, 0, SEEK_DATA);
    while (offset >= 0 && offset < length) {
        size_t wanted = (size_t)tn__smaller(sizeof(chunk), (uint64_t)(length - offset));
        ssize_t count = pread(file, chunk, wanted, offset);
        if (count <= 0) {
            return count == 0; /* it was truncated, so the next reading differs */
        }
        if (!tn__all_zero(chunk, (size_t)count)) {
            const struct image_entry entry = {.position = (uint64_t)offset,
                                              .following = (uint64_t)count};
            append_bytes(image, &entry, sizeof(entry));
            append_bytes(image, chunk, (size_t)count);
        }
        offset = lseek(file, offset + count, SEEK_DATA);
    }
    return offset >= 0 || errno == ENXIO; /* only a hole follows */
}

/* Add all of `path` but the files of a directory. */
static bool read_entry(struct tn__buffer *image, const char *path, const struct stat *status)
{
    char target[TN_HARNESS_PATH_BYTES] = "";
    if (S_ISLNK(status->st_mode) && readlink(path, target, sizeof(target) - 1) < 0) {
        return false;
    }
    const struct image_entry entry = {.mode = status->st_mode,
                                      .inode = status->st_ino,
                                      .position = (uint64_t)status->st_size,
                                      .following = strlen(path) + 1 + strlen(target) + 1,
                                      .modified = status->st_mtim};
    append_bytes(image, &entry, sizeof(entry));
    append_bytes(image, path, strlen(path) + 1);
    append_bytes(image, target, strlen(target) + 1);
    if (!S_ISREG(status->st_mode)) {
        return true;
    }
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return false;
    }
    bool is_read = read_chunks(image, file, status->st_size);
    close_keeping_errno(file);
    return is_read;
}

/* The length of a path bounds the depth. */
static bool read_tree(struct tn__buffer *image, const char *path) /* NOLINT(misc-no-recursion) */
{
    struct stat status;
    if (lstat(path, &status) != 0 || !read_entry(image, path, &status)) {
        return false;
    }
    if (!S_ISDIR(status.st_mode)) {
        return true;
    }
    DIR *directory = opendir(path);
    if (directory == NULL) {
        return false;
    }
    bool is_read = true;
    const struct dirent *entry;
    while (is_read && (entry = readdir(directory)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            char inner[TN_HARNESS_PATH_BYTES];
            int length = snprintf(inner, sizeof(inner), "%s/%s", path, entry->d_name);
            errno = ENAMETOOLONG;
            is_read = (size_t)length < sizeof(inner) && read_tree(image, inner);
        }
    }
    int error = errno;
    closedir(directory);
    errno = error;
    return is_read;
}

bool tn__harness_read_image(struct tn__buffer *image, const char *path)
{
    struct tn__buffer previous = {0};
    tn_time until = tn__clock_awake() + READING_NS_MAX;
    int error = EBUSY;
    for (uint32_t i = 0; error == EBUSY && (i < READINGS_MIN || tn__clock_awake() < until); i++) {
        const struct tn__buffer spare = previous;
        previous = *image;
        *image = spare;
        image->length = 0;
        if (!read_tree(image, path)) {
            bool has_lost_file = errno == ENOENT && image->length > 0; /* since it was listed */
            error = has_lost_file ? EBUSY : errno;
            image->length = 0;
        } else if (previous.length == image->length &&
                   memcmp(previous.bytes, image->bytes, image->length) == 0) {
            error = 0;
        }
    }
    free(previous.bytes);
    errno = error;
    return error == 0;
}

/* ---- Writing --------------------------------------------------------------------------------- */

static struct image_entry entry_at(const struct tn__buffer *image, size_t at)
{
    struct image_entry entry;
    memcpy(&entry, image->bytes + at, sizeof(entry));
    return entry;
}

/* Write the chunks that begin at `*at`, and move it past them. */
static bool write_chunks(const struct tn__buffer *image, size_t *at, int file)
{
    while (*at < image->length && entry_at(image, *at).mode == 0) {
        const struct image_entry chunk = entry_at(image, *at);
        const uint8_t *content = image->bytes + *at + sizeof(chunk);
        errno = ENOSPC; /* the cause of a short write */
        if (pwrite(file, content, chunk.following, (off_t)chunk.position) !=
            (ssize_t)chunk.following) {
            return false;
        }
        *at += sizeof(chunk) + chunk.following;
    }
    return true;
}

static bool write_entry(const struct tn__buffer *image, size_t *at)
{
    const struct image_entry entry = entry_at(image, *at);
    const char *path = (const char *)image->bytes + *at + sizeof(entry);
    *at += sizeof(entry) + entry.following;
    if (S_ISDIR(entry.mode)) {
        return mkdir(path, 0700) == 0;
    }
    if (!S_ISREG(entry.mode)) {
        return !S_ISLNK(entry.mode) || symlink(path + strlen(path) + 1, path) == 0;
    }
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, (mode_t)(entry.mode & 0777));
    if (file < 0) {
        return false;
    }
    const struct timespec times[2] = {entry.modified, entry.modified};
    bool is_written = ftruncate(file, (off_t)entry.position) == 0 &&
                      write_chunks(image, at, file) && futimens(file, times) == 0;
    close_keeping_errno(file);
    return is_written;
}

bool tn__harness_write_image(const struct tn__buffer *image)
{
    bool is_written = true;
    for (size_t at = 0; is_written && at < image->length;) {
        is_written = write_entry(image, &at);
    }
    return is_written;
}
