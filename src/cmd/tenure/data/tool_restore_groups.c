/* See tool_restore_groups.h. */
#define _GNU_SOURCE
#include "cmd/tenure/data/tool_restore_groups.h"

#include <stdio.h>
#include <string.h>

#include "cmd/tenure/data/tool_backup_folder.h"
#include "cmd/tenure/data/tool_restore.h"
#include "common/base/bytes.h"
#include "common/os/journal.h"
#include "node/backup/group_backup.h"
#include "node/backup/group_summary.h"
#include "node/runtime/cluster_name.h"

bool tn__restore_is_of_groups(const char *path)
{
    return tn__folder_has_list(path) || tn__backup_is_of_group(path) || tn__folder_is_list(path);
}

/* Append the file `path` to `files`, or the checked files of that folder. */
static int add_files(const struct tn__tool *tool, const char *path, json_t *files)
{
    if (tn__folder_has_list(path)) {
        return tn__folder_check(tool, path, files);
    }
    if (tn__folder_is_list(path) && !tn__backup_is_of_group(path)) {
        int length = (int)(strlen(path) - strlen(TN_FOLDER_LIST));
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreadable",
                             "%s is the list of a backup's files. Name the folder instead of its "
                             "files: %.*s%s",
                             path, length, path, length == 0 ? "." : "");
    }
    return json_array_append_new(files, json_string_nocheck(path)) == 0
               ? TN_CMD_DONE
               : tn__tool_fail(tool, TN_CMD_FAILED, "failed", "out of memory");
}

/* ---- Describing a file ----------------------------------------------------------------------- */

/* Print the group, slot and machines. With --json, append them to `groups` instead. */
static void show_summary(const struct tn__tool *tool, const char *path,
                         const struct tn__group_summary *summary, json_t *groups)
{
    if (tool->json) {
        json_t *machines = json_array();
        for (uint32_t i = 0; i < summary->machines_count; i++) {
            json_array_append_new(machines, json_integer(summary->machines[i]));
        }
        json_array_append_new(
            groups, json_pack("{s:o*, s:I, s:i, s:I, s:o}", "file", json_string(path), "bytes",
                              (json_int_t)summary->bytes, "group", (int)summary->group, "slot",
                              (json_int_t)summary->slot, "machines", machines));
        return;
    }
    tn__cmd_print(stdout, "%s is a whole backup: group %u at slot %llu", path, summary->group,
                  (unsigned long long)summary->slot);
    const char *label =
        summary->machines_count == 1 ? "with state machine " : "with state machines ";
    for (uint32_t i = 0; i < summary->machines_count; i++) {
        tn__cmd_print(stdout, ", %s%u", i == 0 ? label : "", summary->machines[i]);
    }
    tn__cmd_print(stdout, "\n");
}

static int show_file(const struct tn__tool *tool, const char *path, json_t *groups)
{
    struct tn__group_summary summary;
    int error = tn__group_summary_read(path, &summary);
    if (error != TN_OK) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreadable", "%s: its ids can't be read: %s",
                             path, tn__backup_file_error(error));
    }
    show_summary(tool, path, &summary, groups);
    return TN_CMD_DONE;
}

/* ---- Verifying ------------------------------------------------------------------------------- */

static int verify_file(const struct tn__tool *tool, const char *path, json_t *groups)
{
    char why[1024];
    struct tn__backup_reader reader;
    if (tn__backup_open(&reader, path, NULL, why, sizeof(why)) != TN_OK) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "unreadable", "%s", why);
    }
    tn__backup_close(&reader);
    return show_file(tool, path, groups);
}

int tn__restore_verify_groups(const struct tn__tool *tool, const char *path)
{
    json_t *files = json_array();
    json_t *groups = json_array();
    bool is_folder = tn__folder_has_list(path);
    int status = add_files(tool, path, files);
    size_t count = json_array_size(files);
    for (size_t i = 0; status == TN_CMD_DONE && i < count; i++) {
        status = verify_file(tool, json_string_value(json_array_get(files, i)), groups);
    }
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(is_folder ? json_pack("{s:s, s:O}", "folder", path, "groups", groups)
                                 : json_incref(json_array_get(groups, 0)));
    } else if (status == TN_CMD_DONE && is_folder) {
        struct tn__cluster_name cluster;
        tn__cmd_print(stdout, "%s is a whole backup of %zu %s", path, count,
                      count == 1 ? "group" : "groups");
        if (tn__folder_read_cluster(path, &cluster)) {
            tn__cmd_print(stdout, " of %s", tn__cluster_phrase(&cluster).text);
        }
        tn__cmd_print(stdout, "\n");
    }
    json_decref(groups);
    json_decref(files);
    return status;
}

/* ---- Restoring ------------------------------------------------------------------------------- */

/* Refuse files of different clusters, and set `cluster` to the hash of the cluster's name. A backup
 * of tn_backup_from_files() is of no cluster. tn_backup_restore() reports an unreadable file. */
static int check_one_cluster(const struct tn__tool *tool, const char *const *paths, size_t count,
                             uint8_t cluster[16])
{
    const char *first = NULL;
    for (size_t i = 0; i < count; i++) {
        struct tn__group_summary summary;
        if (!tn__backup_read_summary(paths[i], &summary) ||
            tn__all_zero(summary.cluster_id, sizeof(summary.cluster_id))) {
            continue;
        }
        if (first == NULL) {
            memcpy(cluster, summary.cluster_id, sizeof(summary.cluster_id));
            first = paths[i];
        }
        if (memcmp(cluster, summary.cluster_id, sizeof(summary.cluster_id)) != 0) {
            return tn__tool_fail(tool, TN_CMD_FAILED, "conflict",
                                 "%s and %s are of clusters with different names, so nothing was "
                                 "restored. Name the backups of one cluster. To mix them on "
                                 "purpose, call tn_backup_restore() in a program",
                                 first, paths[i]);
        }
    }
    return TN_CMD_DONE;
}

static void print_restored(const struct tn__tool *tool, const struct tn__restore *restore,
                           size_t count, json_t *groups)
{
    if (tool->json) {
        json_t *object =
            json_pack("{s:s, s:s, s:o*, s:O}", "name", restore->name, "data_dir", restore->data_dir,
                      "cluster", json_string(restore->cluster), "groups", groups);
        if (count == 1) { /* scripts of former releases read the fields there */
            json_object_update_missing(object, json_array_get(groups, 0));
        }
        tn__tool_print(object);
        return;
    }
    tn__cmd_print(stdout, "%s has the state of ", restore->data_dir);
    if (count == 1) {
        tn__cmd_print(stdout, "this group");
    } else {
        tn__cmd_print(stdout, "these %zu groups", count);
    }
    tn__cmd_print(stdout,
                  ". All other groups begin empty, so the program must use these ids.\n"
                  "Each restored group begins on all members, so each member's disk must hold all "
                  "of them. Afterwards, tenure groups remove GROUP MEMBERS takes a group off some "
                  "members.\n"
                  "It founds a new cluster: start your program there. All state machines "
                  "must be empty.\n" TN_RESTORE_OTHERS "\n");
    tn__restore_print_name(tool, restore->cluster);
}

static void warn_of_new_name(const uint8_t hash[16], const char *cluster)
{
    const struct tn__cluster_name former = tn__cluster_name_of(hash, cluster);
    if (!tn__all_zero(hash, sizeof(former.hash)) && strcmp(former.text, cluster) != 0) {
        (void)fflush(stdout); /* the warning comes last, also in a file */
        tn__cmd_print(stderr,
                      "%stenure: warning: the backup is of %s, but the new cluster is named "
                      "\"%s\". If that is a mistake, empty the new data directory, and restore "
                      "again with the right --cluster\n",
                      tn__journal_stderr(TN_LEVEL_WARNING), tn__cluster_phrase(&former).text,
                      cluster);
    }
}

static int restore_files(const struct tn__tool *tool, const struct tn__restore *restore,
                         const json_t *files)
{
    char why[1024];
    const char *paths[TN_GROUPS_MAX];
    size_t count = json_array_size(files);
    if (count > TN_GROUPS_MAX) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed",
                             "these are %zu backups, but a member has at most %d groups. Name the "
                             "files of fewer groups",
                             count, TN_GROUPS_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        paths[i] = json_string_value(json_array_get(files, i));
    }
    uint8_t former[16] = {0};
    int status = check_one_cluster(tool, paths, count, former);
    if (status != TN_CMD_DONE) {
        return status;
    }
    if (tn_backup_restore(paths, (uint32_t)count, restore->data_dir, restore->name,
                          restore->cluster, why, sizeof(why)) != TN_OK) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed", "%s", why);
    }
    json_t *groups = json_array();
    for (size_t i = 0; status == TN_CMD_DONE && i < count; i++) {
        status = show_file(tool, paths[i], groups);
    }
    if (status == TN_CMD_DONE) {
        print_restored(tool, restore, count, groups);
        warn_of_new_name(former, restore->cluster);
    }
    json_decref(groups);
    return status;
}

int tn__restore_groups(const struct tn__tool *tool, const struct tn__restore *restore)
{
    const struct tn__flags *flags = &tool->options;
    if (tn__flag_given(flags, "bump-revision") || tn__flag_switch(flags, "skip-hash-check")) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--bump-revision and --skip-hash-check are for one backup of the "
                             "key-value store. For the backups of groups, leave out both");
    }
    json_t *files = json_array();
    int status = TN_CMD_DONE;
    for (uint32_t i = 0; status == TN_CMD_DONE && i < flags->arguments_count; i++) {
        status = add_files(tool, flags->arguments[i], files);
    }
    status = status == TN_CMD_DONE ? restore_files(tool, restore, files) : status;
    json_decref(files);
    return status;
}
