/* restore FILE --data-dir DIR: a new cluster of one member, with the store of a backup, or with
 * a program's groups (tool_restore_groups.h). node/backup/restore.h makes the directory. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>

#include "server/backup/backup.h"
#include "common/node_base/recoveries.h"
#include "cmd/common/cmd_progress.h"
#include "cmd/tenure/data/tool_restore.h"
#include "cmd/tenure/data/tool_restore_groups.h"
#include "common/os/journal.h"
#include "node/runtime/node_config.h"
#include "paxos/disk/name_file.h"

int tn__restore_ceiling(const struct tn__tool *tool, uint64_t known, uint64_t *ceiling)
{
    if (!tn__restore_has_valid_date()) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed", TN_RESTORE_INVALID_DATE);
    }
    struct tn__recovery_ceiling raised = tn__restore_raise(known);
    *ceiling = raised.ceiling;
    if (raised.ceiling == 0) {
        return tn__tool_fail(tool, TN_CMD_FAILED, "failed",
                             "the fencing tokens of the old cluster have reached %llu, and too few "
                             "are left for a new one. Use an earlier backup, and reset the tokens "
                             "that your storage has seen",
                             (unsigned long long)known);
    }
    if (!raised.is_by_clock) {
        fprintf(
            stderr,
            "%stenure: warning: this machine's date is wrong, or the old cluster's fencing tokens "
            "are ahead of it. New tokens are above those of the old cluster, but perhaps not "
            "above those of an earlier restore or recovery. Check the date\n",
            tn__journal_stderr(TN_LEVEL_WARNING));
    }
    return TN_CMD_DONE;
}

int tn__restore_load_from(struct tn__tool *tool, int opened, const char *path, struct tn__kv *kv,
                          struct tn__restore_file *file)
{
    char why[1024];
    struct tn__progress progress = {.what = "checking", .is_shown = tn__progress_wanted()};
    const struct tn__backup_progress shown = {tn__progress_show, &progress};
    struct tn__backup_reader reader;
    int error = opened >= 0 ? tn__backup_open_at(&reader, opened, path, &shown, why, sizeof(why))
                : tn__flag_switch(&tool->options, "skip-hash-check")
                    ? tn__backup_open_unchecked(&reader, path, &shown, why, sizeof(why))
                    : tn__backup_open(&reader, path, &shown, why, sizeof(why));
    tn__progress_end(&progress);
    if (error == TN_OK) {
        error = tn__backup_load(&reader, kv);
        *file =
            (struct tn__restore_file){.bytes = reader.check.bytes, .ceiling = reader.head.ceiling};
        memcpy(file->digest, reader.check.end + TN_BACKUP_LENGTH_BYTES, sizeof(file->digest));
        tn__backup_close(&reader);
    }
    if (error == TN_OK && reader.lacks_digest) {
        fprintf(stderr,
                "%stenure: warning: a copy of etcd's database lacks the last writes, unless "
                "that etcd was up to date and has stopped cleanly\n",
                tn__journal_stderr(TN_LEVEL_WARNING));
    }
    if (error == TN_OK && reader.orphans > 0) {
        fprintf(stderr,
                "%stenure: warning: %llu keys name a lease that the snapshot lacks. They have no "
                "lease now, and stay until they are deleted\n",
                tn__journal_stderr(TN_LEVEL_WARNING), (unsigned long long)reader.orphans);
    }
    return error == TN_OK ? TN_CMD_DONE
                          : tn__tool_fail(tool, TN_CMD_FAILED, "unreadable", "%s", why);
}

int tn__restore_load(struct tn__tool *tool, const char *path, struct tn__kv *kv,
                     struct tn__restore_file *file)
{
    return tn__restore_load_from(tool, -1, path, kv, file);
}

static void warn_of_access(const struct tn__kv *kv)
{
    if (tn__kv_has_users(kv)) {
        fprintf(
            stderr,
            "%stenure: warning: users, passwords, roles and certificates are as they were at the "
            "backup. What was deleted or revoked since then works again, and certificates that "
            "were issued since then are refused. Before clients can connect, compare tenure user "
            "list and tenure cert --list with your audit log. Repeat the deletions and "
            "revocations, and issue the later certificates anew with tenure cert NAME\n",
            tn__journal_stderr(TN_LEVEL_WARNING));
    }
}

/* Only the floor orders a restore after the earlier ones. */
static void warn_of_revision(const struct tn__kv_status *status, uint64_t ceiling)
{
    if (!status->needs_floor) {
        fprintf(
            stderr,
            "%stenure: warning: with --bump-revision, the store continues at exactly revision "
            "%lld. Revisions and the fencing tokens of durable locks rise only if that is above "
            "all that clients have seen, also since earlier restores and recoveries. If it is "
            "not, restore again without the option, or with a larger number\n",
            tn__journal_stderr(TN_LEVEL_WARNING), (long long)status->revision);
    } else if (status->revision > tn__revision_floor(ceiling, TN_FEATURE_LEVEL, status->revision)) {
        fprintf(
            stderr,
            "%stenure: warning: this backup's revision is ahead of the date, so a second restore "
            "of it may repeat revisions and the fencing tokens of durable locks. If this is "
            "one, restore again with a --bump-revision that passes all that clients have seen\n",
            tn__journal_stderr(TN_LEVEL_WARNING));
    }
}

int tn__restore_write_name(const struct tn__files *files, tn__file directory, const char *cluster)
{
    return cluster == NULL || strcmp(cluster, TN_CLUSTER_NAME_DEFAULT) == 0
               ? TN_OK
               : tn__name_file_write(files, directory, cluster);
}

struct tn__cluster_option tn__cluster_option(const char *cluster)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    struct tn__cluster_option option;
    struct tn__text text;
    tn__text_init(&text, option.text, sizeof(option.text));
    if (cluster[0] == '\0' || strcmp(cluster, TN_CLUSTER_NAME_DEFAULT) == 0) {
        return option;
    }
    const char *quote = cluster[strspn(cluster, plain)] != '\0' ? "'" : "";
    tn__text_add(&text, " --cluster %s", quote);
    for (const char *at = cluster; *at != '\0'; at++) {
        tn__text_add(&text, "%s%.1s", *at == '\'' ? "'\\'" : "", at);
    }
    tn__text_add(&text, "%s", quote);
    return option;
}

void tn__restore_print_name(const struct tn__tool *tool, const char *cluster)
{
    const struct tn__cluster_option option = tn__cluster_option(cluster);
    tn__cmd_print(stdout, "\nThe new cluster is named \"%s\"", cluster);
    if (!tn__flag_given(&tool->options, "cluster")) {
        tn__cmd_print(stdout, ", the default, because --cluster was not given. If the members run "
                              "with another name, empty the directory, and restore with that name");
    } else if (option.text[0] != '\0') {
        tn__cmd_print(stdout, ". Start each member with%s", option.text);
    }
    tn__cmd_print(stdout, "\n");
}

struct restored_store {
    const char *cluster;
    struct tn__kv *kv;
};

static int write_name_and_store(const struct tn__node_file *file, void *context)
{
    const struct restored_store *store = context;
    int error = tn__restore_write_name(&file->files, file->directory, store->cluster);
    return error == TN_OK ? tn__restore_write_store(file, store->kv) : error;
}

static int make(struct tn__tool *tool, struct tn__restore *restore, struct tn__kv *kv)
{
    const char *path = tool->options.arguments[0];
    struct tn__kv_status status;
    char why[1024];
    int64_t raise = (int64_t)tn__flag_number(&tool->options, "bump-revision");
    struct tn__restore_file file = {0};
    int result = tn__restore_load(tool, path, kv, &file);
    if (result == TN_CMD_DONE) {
        result = tn__restore_ceiling(tool, file.ceiling, &restore->from.ceiling);
    }
    if (result != TN_CMD_DONE) {
        return result;
    }
    tn__kv_status(kv, &status);
    bool is_exact = tn__flag_given(&tool->options, "bump-revision");
    if (!is_exact) {
        raise = tn__kv_jump_before_floor(status.revision, TN_FEATURE_LEVEL);
    }
    if (status.revision > INT64_MAX - raise) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--bump-revision is too large for a backup at revision %lld",
                             (long long)status.revision);
    }
    if (raise > 0) {
        tn__kv_raise(kv, raise);
    }
    tn__kv_set_needs_floor(kv, !is_exact);
    tn__kv_status(kv, &status);
    memcpy(restore->from.backup, file.digest, sizeof(restore->from.backup));
    /* Releases up to 0.5.0 restore the same file to a state that needs no floor. The members must
     * see that the two differ (node/start/census.h). */
    restore->from.backup[sizeof(restore->from.backup) - 1] ^= status.needs_floor ? 1U : 0U;
    restore->from.revision = (uint64_t)status.revision;
    struct restored_store store = {restore->cluster, kv};
    int error = tn__restore_directory(restore, write_name_and_store, &store, why, sizeof(why));
    if (error != TN_OK) {
        return tn__tool_fail(tool, error == TN_ERROR_INVALID ? TN_CMD_USAGE : TN_CMD_FAILED,
                             "failed", "%s", why[0] != '\0' ? why : tn__backup_file_error(error));
    }
    warn_of_access(kv);
    warn_of_revision(&status, restore->from.ceiling);
    if (tool->json) {
        tn__tool_print(json_pack("{s:s, s:s, s:o*, s:I, s:I}", "name", restore->name, "data_dir",
                                 restore->data_dir, "cluster", json_string(restore->cluster),
                                 "revision", (json_int_t)status.revision, "keys",
                                 (json_int_t)status.keys_count));
    } else {
        bool is_named = tn__flag_given(&tool->options, "name");
        tn__cmd_print(
            stdout,
            "%s has %llu keys, at revision %lld. It founds a new cluster: start %s%s "
            "there%s.\n" TN_RESTORE_OTHERS "\n",
            restore->data_dir, (unsigned long long)status.keys_count, (long long)status.revision,
            is_named ? "member " : "one member", is_named ? restore->name : "",
            status.needs_floor ? ". The first start raises the revision above those of earlier "
                                 "restores and recoveries"
                               : "");
        tn__restore_print_name(tool, restore->cluster);
    }
    return TN_CMD_DONE;
}

int tn__tool_restore(struct tn__tool *tool)
{
    const struct tn__flags *flags = &tool->options;
    const char *name = tn__flag_text(flags, "name");
    struct tn__restore restore = {
        .name = name != NULL ? name : "default", /* until rename_member() in start.c */
        .cluster = tn__flag_text(flags, "cluster"),
        .data_dir = tn__flag_text(flags, "data-dir"),
    };
    if (restore.data_dir == NULL) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "write: tenure restore FILE --name NAME --data-dir DIR");
    }
    if (flags->arguments_count > 1 || tn__restore_is_of_groups(flags->arguments[0])) {
        return tn__restore_groups(tool, &restore);
    }
    struct tn__kv *kv = tn__restore_store();
    int status = make(tool, &restore, kv);
    tn__kv_free(kv);
    return status;
}
