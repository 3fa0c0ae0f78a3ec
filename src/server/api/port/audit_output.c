/* See audit_output.h. */
#define _GNU_SOURCE
#include "server/api/port/audit_output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/node_os/file_owner.h"

/* ---- A file ---------------------------------------------------------------------------------- */

/* A crash of the machine can leave a part of a line. */
static bool ends_within_line(const char *path, int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size == 0) {
        return false;
    }
    char last = '\n';
    int reader = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_torn = reader >= 0 && pread(reader, &last, 1, status.st_size - 1) == 1 && last != '\n';
    if (reader >= 0) {
        close(reader);
    }
    return is_torn;
}

/* Make the name of a new file durable. The user may lack the right to read the directory, so a
 * failure is no reason to refuse the file. A disk's error also shows at the file's own sync. */
static void sync_name(const struct tn__audit_output *output)
{
    char path[sizeof(output->path)];
    const char *slash = strrchr(output->path, '/');
    int length = slash != NULL ? (int)(slash + 1 - output->path) : 0;
    (void)snprintf(path, sizeof(path), "%.*s.", length, output->path);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory >= 0) {
        (void)fsync(directory);
        close(directory);
    }
}

/* With O_NONBLOCK, a named pipe without a reader is an error, and does not block the start. */
static int open_file(const char *path, int *fd)
{
    struct stat found;
    if (lstat(path, &found) == 0 && tn__file_is_planted(path, &found)) {
        return EACCES; /* as from Linux for such a file in /tmp */
    }
    *fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0600);
    if (*fd < 0) {
        return errno;
    }
    (void)fcntl(*fd, F_SETFL, O_APPEND); /* else a full pipe loses lines earlier */
    return 0;
}

/* Remove the last bytes that were written, unless another program has truncated the file since. */
static bool cut_off(int fd, size_t count)
{
    struct stat status;
    off_t end = lseek(fd, 0, SEEK_CUR);
    return end >= (off_t)count && fstat(fd, &status) == 0 && status.st_size == end &&
           ftruncate(fd, end - (off_t)count) == 0;
}

static int write_bytes(int fd, const char *bytes, size_t length, size_t *done)
{
    for (*done = 0; *done < length;) {
        ssize_t count = write(fd, bytes + *done, length - *done);
        if (count > 0) {
            *done += (size_t)count;
        } else if (count == 0 || errno != EINTR) {
            return count == 0 ? EIO : errno;
        }
    }
    return 0;
}

static int write_file(struct tn__audit_output *output, const struct tn__audit_lines *lines,
                      uint64_t *whole_count)
{
    size_t done = 0;
    int error = output->is_torn && lines->count > 0 ? write_bytes(output->fd, "\n", 1, &done) : 0;
    if (error != 0 || lines->count == 0) {
        return error;
    }
    error = write_bytes(output->fd, lines->bytes, lines->length, &done);
    size_t part = 0;
    for (size_t i = 0; error != 0 && i < done; i++) {
        *whole_count += lines->bytes[i] == '\n' ? 1 : 0;
        part = lines->bytes[i] == '\n' ? 0 : part + 1;
    }
    *whole_count = error == 0 ? lines->count : *whole_count;
    output->is_torn = part > 0 && !cut_off(output->fd, part);
    return error;
}

/* ---- The journal ----------------------------------------------------------------------------- */

static int connect_journal(const char *path, int fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof(address.sun_path)) {
        return ENAMETOOLONG;
    }
    memcpy(address.sun_path, path, strlen(path));
    return connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 ? 0 : errno;
}

static int open_journal(const char *path, int *fd)
{
    *fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return *fd >= 0 ? connect_journal(path, *fd) : errno;
}

/* The journal's native protocol: a datagram is one entry, with a line NAME=VALUE for each field. */
static int send_entry(int fd, char *line, size_t length)
{
    char fields[] = "SYSLOG_IDENTIFIER=tenure-audit\nPRIORITY=6\nMESSAGE=";
    struct iovec parts[] = {{fields, sizeof(fields) - 1}, {line, length}};
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    while (sendmsg(fd, &message, MSG_NOSIGNAL) < 0) {
        if (errno != EINTR) {
            return errno;
        }
    }
    return 0;
}

static int write_journal(const struct tn__audit_output *output, const struct tn__audit_lines *lines,
                         uint64_t *whole_count)
{
    for (char *line = lines->bytes; *whole_count < lines->count; *whole_count += 1) {
        size_t length =
            (size_t)((char *)memchr(line, '\n', lines->length - (size_t)(line - lines->bytes)) + 1 -
                     line);
        int error = send_entry(output->fd, line, length);
        if (error == ECONNREFUSED || error == ENOTCONN) { /* the journal has a new socket */
            error = connect_journal(output->path, output->fd);
            error = error == 0 ? send_entry(output->fd, line, length) : error;
        }
        if (error != 0) {
            return error;
        }
        line += length;
    }
    return 0;
}

/* ---- Both ------------------------------------------------------------------------------------ */

int tn__audit_output_open(struct tn__audit_output *output)
{
    struct stat status;
    bool exists = stat(output->path, &status) == 0;
    bool is_journal = exists ? S_ISSOCK(status.st_mode) : output->is_journal;
    int fd = -1;
    int error = is_journal ? open_journal(output->path, &fd) : open_file(output->path, &fd);
    if (error == 0 && output->fd < 0) {
        output->fd = fd;
    } else if (fd >= 0) {
        error = error == 0 && dup3(fd, output->fd, O_CLOEXEC) < 0 ? errno : error;
        close(fd);
    }
    if (error != 0) {
        return error;
    }
    output->is_journal = is_journal;
    output->is_torn = ends_within_line(output->path, output->fd);
    if (!exists) {
        sync_name(output);
    }
    return 0;
}

int tn__audit_output_write(struct tn__audit_output *output, const struct tn__audit_lines *lines,
                           uint64_t *whole_count)
{
    *whole_count = 0;
    return output->is_journal ? write_journal(output, lines, whole_count)
                              : write_file(output, lines, whole_count);
}

int tn__audit_output_sync(const struct tn__audit_output *output)
{
    while (fdatasync(output->fd) != 0) {
        if (errno != EINTR) {
            return errno == EINVAL ? 0 : errno;
        }
    }
    return 0;
}

/* NFS reports a file that another machine has deleted by ESTALE. */
bool tn__audit_output_is_deleted(const struct tn__audit_output *output)
{
    struct stat status;
    return fstat(output->fd, &status) == 0 ? S_ISREG(status.st_mode) && status.st_nlink == 0
                                           : errno == ESTALE;
}
