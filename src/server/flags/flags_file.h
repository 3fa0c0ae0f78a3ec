/* The configuration file: YAML, one mapping, whose keys are the names of the options. */
#ifndef TN_FLAGS_FLAGS_FILE_H
#define TN_FLAGS_FLAGS_FILE_H

#include <stdbool.h>

#include "node/flags/flags.h"

/* A larger file is refused before it is parsed. */
#define TN_FLAGS_FILE_BYTES_MAX (256 * 1024)

/* Enter the values of a file as TN_FROM_FILE. An option that takes several takes a sequence; peers
 * and tables take a mapping of name to value too. False with `complaint` naming file and line. */
bool tn__flags_file_read(struct tn__flags *options, const char *path);

#endif
