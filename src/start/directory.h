/*
 * Finds out what a data directory holds. It takes no lock and writes nothing, so the result only
 * chooses the next step of a start (start.h). Opening the node file checks everything again.
 *
 * Pure: it accesses files through store/file.h.
 */
#ifndef TN_START_DIRECTORY_H
#define TN_START_DIRECTORY_H

#include "store/node_file.h"

/* Marks a directory of `tenure init` that has found a running cluster of its name. */
#define TN_DIRECTORY_DUPLICATE_FILE "duplicate"

#define TN_PATH_BYTES 4200U

/* All zero: the directory is empty or missing. */
struct tn__directory {
    bool has_etcd;      /* etcd's database, in member/snap */
    bool has_fence;     /* of a takeover (fence.h) */
    bool has_prepared;  /* what a restore or a takeover has not moved into place yet */
    bool has_node_file; /* in any format and condition */
    bool is_duplicate;  /* TN_DIRECTORY_DUPLICATE_FILE */
    bool is_readable;   /* `record` is valid */
    struct tn__node_record record;
    /* Without a node file: a folder in it that is a data directory itself; "": none. */
    char nested[TN_FILE_NAME_BYTES_MAX + 1];
};

/* Errors: those of the files. */
int tn__directory_inspect(struct tn__directory *directory, const struct tn__files *files,
                          const char *path);

/* Is there a directory at this path, or in this folder of it? `folder` may be NULL. */
bool tn__directory_exists(const struct tn__files *files, const char *path, const char *folder);

enum tn__directory_choice {
    TN_CHOICE_CLEAR = 0, /* the other directory has no data */
    TN_CHOICE_IN_USE,    /* both have data, and a member has run on the chosen one: warn */
    TN_CHOICE_EMPTIER,   /* only the other one has data: refuse */
    TN_CHOICE_AMBIGUOUS, /* both have data, and the chosen one has only etcd's: refuse */
};

/* The options choose one directory, and etcd would use another one with the same options. */
enum tn__directory_choice tn__directory_compare(const struct tn__directory *chosen,
                                                const struct tn__directory *of_etcd);

#endif
