/*
 * Clusters of one member that an operator makes in a directory that no node uses: `tenure init`,
 * `tenure restore` and `tenure recover`. The next start (start.h) decides whether they may serve.
 *
 * Pure: it accesses files through store/file.h.
 */
#ifndef TN_START_FOUNDING_H
#define TN_START_FOUNDING_H

#include "start/start.h"

struct tn__founding_options {
    struct tn__files files;
    const char *path;
    const struct tn__roster *alone; /* version 1, with one member */
    uint8_t digest[16];             /* of the cluster's name */
    const char (*table_names)[TN_NAME_BYTES_MAX + 1];
    uint32_t tables_count;
    struct tn__start_entropy entropy;
};

/* Write the node file of a new cluster. `file` is only used meanwhile. Errors, with `why`:
 * TN_ERROR_NOT_EMPTY, and those of tn__node_file_open(). */
int tn__founding_init(struct tn__node_file *file, const struct tn__founding_options *options,
                      char *why, size_t why_size);

/* G4: the member of this directory goes on alone, as a new cluster with the ceiling of `from`. The
 * rest of `from` is zero in a recovery. After tn__node_file_look(). Errors: as
 * tn__node_file_recover(). */
int tn__founding_go_alone(struct tn__node_file *file, const struct tn__restored *from,
                          const uint8_t cluster_id[16]);

#endif
