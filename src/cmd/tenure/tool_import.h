/* The exact way of `tenure migrate`: a snapshot of the source becomes the state of the target
 * (kv/kv_import.h).
 *
 *   look      what do both sides have and allow? Name what will be missing, or refuse
 *   load      the snapshot of the source into a store of this process, which checks it
 *   users     the target gets the users and roles, and the marker. So it is protected from here on
 *   parts     the store is sent as a file. Its last part replaces the state of the target at once
 *
 * If the source has changed meanwhile, the marker stays, and the next run replaces all again. */
#ifndef TN_CMD_TOOL_IMPORT_H
#define TN_CMD_TOOL_IMPORT_H

#include "cmd/tenure/tool.h"

struct tn__import {
    struct tn__tool *from;
    struct tn__tool *to;
    const char *cluster; /* the number of the source */

    bool is_done;     /* false: the target is unchanged, and the caller copies or compares keys */
    int64_t revision; /* of the snapshot */
    int64_t changes;  /* revisions that the source had made since, when the last part was sent */
    uint64_t keys;
    uint64_t leases;
};

/* Log in at the target. Without --to-user, a target that needs a user gets that of the source, as
 * an earlier run may have copied it. Returns the command's status. */
int tn__import_login(struct tn__tool *from, struct tn__tool *to);

/* Returns the command's status. */
int tn__import_run(struct tn__import *import);

#endif
