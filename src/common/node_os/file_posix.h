/* The real file operations (common/node_base/file.h): one system call each, errors mapped, EINTR
 * repeated. */
#ifndef TN_OS_FILE_POSIX_H
#define TN_OS_FILE_POSIX_H

#include "common/node_base/file.h"

/* The table, with the context it wants. */
struct tn__files tn__file_posix(void);

/* Give the mode 700 to an empty directory of this user that is open to all others, as a plain
 * `mkdir` leaves it. A directory with files may have further uses, so it stays as it is. So does
 * one whose mode can't be changed: tn__node_files_remark() warns of both. */
void tn__file_posix_restrict_empty(const char *path);

/* The error (tenure/error.h) that a number of errno stands for. */
int tn__file_posix_error(int number);

#endif
