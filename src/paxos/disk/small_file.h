/* A file of the data directory that is written as a whole, such as a marker. */
#ifndef TN_STORE_SMALL_FILE_H
#define TN_STORE_SMALL_FILE_H

#include "common/node_base/file.h"

/* Make the file `name` durable with these bytes. After an error or a crash, the directory has the
 * former file or the new one. A file NAME.new may remain, which is never read.
 *
 * Each call creates a file and renames it, also if `name` has these bytes already. After a failed
 * sync, a file may exist only in the page cache, and no later sync would write it (file.h).
 * Errors: those of the file operations. */
[[nodiscard]] int tn__small_file_write(const struct tn__files *files, tn__file directory,
                                       const char *name, const void *bytes, size_t length);

#endif
