/* See stale_files.h. */
#include "node/start/stale_files.h"

#include <string.h>

#include "node/start/directory.h"

/* A directory that is taken over again may still have the stale files of earlier takeovers. */
#define STALE_COPIES_MAX 100U
#define STALE_NAME_BYTES 24U

struct name_search {
    const char *name;
    bool is_found;
};

static bool match_name(void *visitor, const char *name)
{
    struct name_search *search = visitor;
    search->is_found |= strcmp(name, search->name) == 0;
    return !search->is_found;
}

/* TN_OK if `folder` has `name`, even one that this process can't open. Errors: TN_ERROR_NOT_FOUND,
 * and those of list(). */
static int find_listed_name(const struct tn__files *files, tn__file folder, const char *name)
{
    struct name_search search = {.name = name};
    int error = files->operations->list(files->context, folder, match_name, &search);
    return error == TN_OK && !search.is_found ? TN_ERROR_NOT_FOUND : error;
}

/* Errors: those of open_directory(). A `member` that is no directory counts as missing. */
static int open_member_folder(const struct tn__files *files, const char *path, tn__file *member)
{
    int error = tn__directory_open(files, path, "member", member);
    return error == TN_ERROR_INVALID ? TN_ERROR_NOT_FOUND : error;
}

/* Give `name` in `member` an unused name (inv.B9), and add that to `report`. A missing `name` is no
 * error. */
static int rename_stale(const struct tn__files *files, tn__file member, const char *name,
                        struct tn__text *report)
{
    char stale[STALE_NAME_BYTES];
    int error = find_listed_name(files, member, name);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    for (unsigned copy = 1; copy <= STALE_COPIES_MAX && error == TN_OK; copy++) {
        struct tn__text text;
        tn__text_init(&text, stale, sizeof(stale));
        tn__text_add(&text, "stale-%s", name);
        if (copy > 1) {
            tn__text_add(&text, ".%u", copy);
        }
        error = find_listed_name(files, member, stale);
    }
    if (error != TN_ERROR_NOT_FOUND) {
        return error == TN_OK ? TN_ERROR_NOT_EMPTY : error;
    }
    error = files->operations->rename(files->context, member, name, stale);
    if (error == TN_OK) {
        tn__text_add(report, "member/%s is renamed to member/%s. ", name, stale);
    }
    return error;
}

/* TN_OK: member/snap is durably gone. `*wal_error` does not affect that: member/wal may be a mount
 * point, and is of no use without member/snap. */
static int rename_both_stale(const struct tn__files *files, const char *path, int *wal_error,
                             struct tn__text *report)
{
    tn__file member;
    int error = open_member_folder(files, path, &member);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    error = rename_stale(files, member, "snap", report);
    if (error == TN_OK) {
        *wal_error = rename_stale(files, member, "wal", report);
        /* Also if nothing was renamed: an earlier run may have ended before its sync. */
        error = files->operations->sync_directory(files->context, member);
    }
    files->operations->close(files->context, member);
    return error;
}

static int create_stale_mark(const struct tn__files *files, const char *path)
{
    tn__file directory;
    tn__file mark;
    int error = tn__directory_open(files, path, NULL, &directory);
    if (error != TN_OK) {
        return error;
    }
    /* inv.B8: the operator may have removed `member` just now. */
    error = files->operations->sync_directory(files->context, directory);
    if (error == TN_OK) {
        error = files->operations->open(files->context, directory, TN_STALE_FILES_MARK,
                                        TN_FILE_WRITE | TN_FILE_CREATE, &mark);
    }
    if (error == TN_OK) {
        files->operations->close(files->context, mark);
        error = files->operations->sync_directory(files->context, directory);
    }
    files->operations->close(files->context, directory);
    return error;
}

bool tn__stale_files_rename(const struct tn__files *files, const char *path, bool has_taken_over,
                            struct tn__text *report)
{
    int wal_error = TN_OK;
    int error = rename_both_stale(files, path, &wal_error, report);
    bool has_renamed = report->length > 0;
    if (error != TN_OK) {
        tn__text_add(report,
                     "etcd's stale files in %.200s/member can't be renamed (%s). A copy of "
                     "member/snap/db is no backup, and a restore into that folder is ignored. Let "
                     "this user write to the folder, or move snap and wal out of it",
                     path, tn_strerror(error));
        return true;
    }
    if (wal_error != TN_OK) {
        tn__text_add(report, "The stale member/wal can't be renamed (%s). ",
                     tn_strerror(wal_error));
    }
    error = create_stale_mark(files, path); /* inv.B8 */
    if (error != TN_OK) {
        tn__text_add(report,
                     "The file \"" TN_STALE_FILES_MARK "\" can't be created (%s). Until a later "
                     "start has created it, a restore into \"member\" is not refused. ",
                     tn_strerror(error));
    }
    if (has_renamed && !has_taken_over) {
        tn__text_add(report, "If you have restored a snapshot there since the switch, it is not "
                             "served: restore it into an empty directory. ");
    }
    if (report->length > 0) {
        tn__text_add(report,
                     "etcd's files in %.200s are stale since the switch to tenure: back up with "
                     "etcdctl snapshot save",
                     path);
    }
    return error != TN_OK || wal_error != TN_OK || (has_renamed && !has_taken_over);
}

int tn__stale_files_check(const struct tn__files *files, const char *path, struct tn__text *why)
{
    tn__file member;
    int error = open_member_folder(files, path, &member);
    if (error == TN_OK) {
        error = find_listed_name(files, member, "snap");
        files->operations->close(files->context, member);
    }
    if (error == TN_ERROR_NOT_FOUND) {
        return TN_OK;
    }
    if (error != TN_OK) { /* a restore by root leaves such a folder */
        tn__text_add(why,
                     "data directory %.200s: its folder \"member\" can't be read (%s), and may "
                     "have a restored snapshot. Give the folder to the directory's owner, or move "
                     "it out",
                     path, error == TN_ERROR_READ_ONLY ? "no permission" : tn_strerror(error));
        return error;
    }
    tn__text_add(why,
                 "data directory %.200s has got a new member/snap since its switch from etcd, as "
                 "by etcd's restore. To serve that data, stop all members. At each, restore the "
                 "snapshot, move all but \"member\" out of the directory, and keep it. To go on "
                 "with tenured's data instead, move member/snap out",
                 path);
    return TN_ERROR_CONFLICT;
}
