/*
 * The exact mode of `tenure migrate`: a snapshot of the source becomes the state of the target
 * (kv/kv_import.h). The steps:
 *
 *   check     inspect the data and permissions of both sides; warn of what will be missing, or
 *             refuse
 *   load      load a snapshot of the source into a store in this process, which validates it
 *   users     send the users, roles and the marker key, so that the target is protected from here
 *             on
 *   parts     upload the store as a file; its last part replaces the target's state atomically
 *
 * If the source has changed meanwhile, the marker key stays, and the next run replaces everything
 * again.
 */
#ifndef TN_CMD_TOOL_IMPORT_H
#define TN_CMD_TOOL_IMPORT_H

#include "cmd/tenure/tool.h"

struct tn__import {
    struct tn__tool *from;
    struct tn__tool *to;
    const char *cluster; /* the cluster id of the source */

    /* True if the snapshot was imported. False: the target is unchanged, and the caller copies or
     * compares the keys one by one. */
    bool is_done;
    int64_t revision; /* the revision of the source's snapshot */
    int64_t changes;  /* revisions that the source has made between snapshot and last upload */
    uint64_t keys;
    uint64_t leases;
};

/* Log in at the migration's target cluster. Without --to-user, use the source's credentials if the
 * target needs any, because an earlier run may have copied that user. Returns the exit status. */
int tn__import_login(struct tn__tool *from, struct tn__tool *to);

/* Copy the source's snapshot to the target if that is possible (see `is_done`). Returns the exit
 * status. */
int tn__import_run(struct tn__import *import);

#endif
