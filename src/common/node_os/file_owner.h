/* Has another account prepared a path, so that a secret which is written there would reach it? */
#ifndef TN_OS_FILE_OWNER_H
#define TN_OS_FILE_OWNER_H

#include <sys/stat.h>

/* Is the file's owner neither root nor the user of this process? */
bool tn__file_is_foreign(const struct stat *file);

/* May an account other than these two create the last name of `path`? Also true if the directory
 * that has this name can't be examined. */
bool tn__file_others_may_create(const char *path);

/* `file` is the status of `path`. True if it is foreign, and another account may have created it.
 * Linux has such a rule for /tmp, but it can be turned off, and ignores a pipe that is opened
 * without O_CREAT. A file of the directory's owner does not count, unless it is a symbolic link:
 * the caller has named that directory, but not the link's target. */
bool tn__file_is_planted(const char *path, const struct stat *file);

#endif
