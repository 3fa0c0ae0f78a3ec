/* The file in a data directory with the name of its cluster, and a line end.
 *
 * tenured writes it before the node file, when it has learned the name from the members. The name
 * counts only if the node file has its digest. So a file that a crash has left or torn does no
 * harm, and a directory with only this file is empty. */
#ifndef TN_STORE_NAME_FILE_H
#define TN_STORE_NAME_FILE_H

#include <tenure/limits.h>

#include "store/file.h"

#define TN_NAME_FILE "cluster"

/* Durably. Errors: those of the files. */
int tn__name_file_write(const struct tn__files *files, tn__file directory, const char *name);

/* `name` "": there is no file, or it is too long. Errors: those of the files. */
int tn__name_file_read(const struct tn__files *files, tn__file directory,
                       char name[TN_NAME_BYTES_MAX + 1]);

#endif
