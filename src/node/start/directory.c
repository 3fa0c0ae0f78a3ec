/* See directory.h. */
#include "node/start/directory.h"

#include <string.h>

#include "common/base/text.h"
#include "node/start/guessed_address.h"
#include "node/start/stale_files.h"

/* The search for a data directory inside the given directory examines at most this many directory
 * entries. That is enough, because a directory that is meant for tenure's data has few unrelated
 * files. */
#define NESTED_TRIES_MAX 256U

struct inspection {
    struct tn__directory *directory;
    const struct tn__files *files;
    const char *path;
    uint32_t tries; /* entries tried so far in the search for a nested data directory */
};

int tn__directory_open(const struct tn__files *files, const char *path, const char *folder,
                       tn__file *opened)
{
    char joined[TN_PATH_BYTES];
    struct tn__text text;
    tn__text_init(&text, joined, sizeof(joined));
    tn__text_add(&text, "%s%s%s", path, folder != NULL ? "/" : "", folder != NULL ? folder : "");
    return text.cut ? TN_ERROR_INVALID
                    : files->operations->open_directory(files->context, joined, false, opened);
}

bool tn__directory_exists(const struct tn__files *files, const char *path, const char *folder)
{
    tn__file opened;
    if (tn__directory_open(files, path, folder, &opened) != TN_OK) {
        return false;
    }
    files->operations->close(files->context, opened);
    return true;
}

static bool is_node_file(const char *name)
{
    return strcmp(name, "words.0") == 0 || strcmp(name, "words.1") == 0;
}

static bool note_name(void *visitor, const char *name)
{
    const struct inspection *inspection = visitor;
    struct tn__directory *directory = inspection->directory;
    directory->has_node_file |= is_node_file(name);
    directory->has_data |= tn__node_file_is_data(name);
    directory->has_fence |= strcmp(name, TN_NODE_FILE_FENCE) == 0;
    directory->is_switched |= strcmp(name, TN_STALE_FILES_MARK) == 0;
    directory->has_prepared |= strcmp(name, TN_NODE_FILE_PREPARED) == 0;
    directory->is_duplicate |= strcmp(name, TN_DIRECTORY_DUPLICATE_FILE) == 0;
    directory->has_guess |= strcmp(name, TN_GUESS_FILE) == 0;
    directory->has_etcd |= strcmp(name, "member") == 0 &&
                           tn__directory_exists(inspection->files, inspection->path, "member/snap");
    return true;
}

static bool find_data_name(void *visitor, const char *name)
{
    bool *has_data = visitor;
    *has_data = is_node_file(name) || strcmp(name, "member") == 0;
    return !*has_data;
}

static bool find_nested(void *visitor, const char *name)
{
    struct inspection *inspection = visitor;
    const struct tn__files *files = inspection->files;
    bool has_data = false;
    tn__file folder;
    if (strcmp(name, TN_NODE_FILE_PREPARED) != 0 &&
        tn__directory_open(files, inspection->path, name, &folder) == TN_OK) {
        (void)files->operations->list(files->context, folder, find_data_name, &has_data);
        files->operations->close(files->context, folder);
    }
    if (has_data && strlen(name) < sizeof(inspection->directory->nested)) {
        memcpy(inspection->directory->nested, name, strlen(name));
    }
    return !has_data && ++inspection->tries < NESTED_TRIES_MAX;
}

/* The text is only for a message, so it stays empty if it can't be read, or is no address. */
static void read_duplicate(const struct tn__files *files, tn__file directory,
                           char address[TN_ADDRESS_BYTES_MAX + 1])
{
    const struct tn__file_operations *operations = files->operations;
    uint64_t bytes = 0;
    tn__file file;
    if (operations->open(files->context, directory, TN_DIRECTORY_DUPLICATE_FILE, TN_FILE_READ,
                         &file) != TN_OK) {
        return;
    }
    bool is_read = operations->size(files->context, file, &bytes) == TN_OK &&
                   bytes <= TN_ADDRESS_BYTES_MAX &&
                   tn__file_read_all(files, file, 0, address, (size_t)bytes) == TN_OK;
    for (uint64_t i = 0; i < bytes && is_read; i++) {
        is_read = address[i] > ' ' && address[i] <= '~';
    }
    address[is_read ? bytes : 0] = '\0';
    operations->close(files->context, file);
}

int tn__directory_inspect(struct tn__directory *directory, const struct tn__files *files,
                          const char *path)
{
    struct inspection inspection = {.directory = directory, .files = files, .path = path};
    tn__file opened;
    memset(directory, 0, sizeof(*directory));
    int error = tn__directory_open(files, path, NULL, &opened);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    error = files->operations->list(files->context, opened, note_name, &inspection);
    if (error == TN_OK && directory->is_duplicate) {
        read_duplicate(files, opened, directory->duplicate_at);
    }
    if (error == TN_OK && directory->has_node_file) {
        directory->is_readable = tn__node_file_peek(files, opened, &directory->record);
    } else if (error == TN_OK && !directory->has_etcd && !directory->has_fence) {
        error = files->operations->list(files->context, opened, find_nested, &inspection);
    }
    files->operations->close(files->context, opened);
    return error;
}

int tn__directory_require_data(const struct tn__files *files, const char *path, char *why,
                               size_t why_size)
{
    struct tn__directory directory;
    struct tn__text text;
    if (!tn__directory_exists(files, path, NULL) ||
        tn__directory_inspect(&directory, files, path) != TN_OK) {
        return TN_OK; /* the caller's own attempt reports what can't be read */
    }
    tn__text_init(&text, why, why_size);
    if (directory.nested[0] != '\0') {
        tn__text_add(&text, "%s has no member's data, but %s/%s has: name that directory", path,
                     path, directory.nested);
    } else if (directory.has_etcd && !directory.has_node_file && !directory.has_fence) {
        tn__text_add(&text,
                     "%s has etcd's data, which tenured has not taken over. Use etcd's tools, or "
                     "start tenured on this directory first",
                     path);
    } else if (!directory.has_data && !directory.has_prepared) {
        tn__text_add(&text,
                     "%s has no member's data: name the --data-dir of a member that has run, and "
                     "check that its disk is mounted",
                     path);
    } else {
        return TN_OK;
    }
    return TN_ERROR_NOT_FOUND;
}

/* ---- A restored directory nearby ------------------------------------------------------------- */

bool tn__directory_is_unnamed(const struct tn__node_record *record)
{
    return record->restarts == 1 && record->log_segment == 0 && record->members.founded > 1 &&
           record->members.count == 1 && strcmp(record->members.names[0], "default") == 0;
}

struct nearby_search {
    const struct tn__files *files;
    const char *path;
    const char *name; /* of the member */
    char *candidate;  /* the path that was tried last; TN_PATH_BYTES */
    bool is_found;
    uint32_t tries;
};

static bool is_restored_for(const struct tn__files *files, const char *path, const char *name)
{
    struct tn__node_record record;
    tn__file opened;
    if (tn__directory_open(files, path, NULL, &opened) != TN_OK) {
        return false;
    }
    bool is_read = tn__node_file_peek(files, opened, &record);
    files->operations->close(files->context, opened);
    return is_read && tn__is_restored(&record.restored) &&
           (tn__directory_is_unnamed(&record) || tn__roster_find_name(&record.members, name) >= 0);
}

static bool try_below(void *visitor, const char *folder)
{
    struct nearby_search *search = visitor;
    struct tn__text text;
    tn__text_init(&text, search->candidate, TN_PATH_BYTES);
    tn__text_add(&text, "%s/%s", search->path, folder);
    search->is_found = !text.cut && strcmp(folder, TN_NODE_FILE_PREPARED) != 0 &&
                       is_restored_for(search->files, search->candidate, search->name);
    return !search->is_found && ++search->tries < NESTED_TRIES_MAX;
}

/* By the text of `path`, since that directory need not exist. */
static void find_parent(const char *path, char parent[TN_PATH_BYTES])
{
    size_t end = strlen(path);
    while (end > 1 && path[end - 1] == '/') {
        end--;
    }
    size_t last = end;
    while (last > 0 && path[last - 1] != '/') {
        last--;
    }
    struct tn__text text;
    tn__text_init(&text, parent, TN_PATH_BYTES);
    if (end - last <= 2 && strspn(path + last, ".") == end - last) { /* ".", ".." or "/" */
        tn__text_add(&text, "%.*s/..", (int)end, path);
    } else if (last == 0) {
        tn__text_add(&text, ".");
    } else {
        tn__text_add(&text, "%.*s", (int)(last > 1 ? last - 1 : last), path);
    }
}

bool tn__directory_find_restored(const struct tn__files *files, const char *path, const char *name,
                                 char found[TN_PATH_BYTES])
{
    struct nearby_search search = {.files = files, .path = path, .name = name};
    tn__file opened;
    search.candidate = found;
    find_parent(path, found);
    if (is_restored_for(files, found, name)) {
        return true;
    }
    if (tn__directory_open(files, path, NULL, &opened) == TN_OK) {
        (void)files->operations->list(files->context, opened, try_below, &search);
        files->operations->close(files->context, opened);
    }
    return search.is_found;
}

/* ---- The directory of etcd ------------------------------------------------------------------- */

bool tn__directory_is_new(const struct tn__directory *directory)
{
    if (directory->is_readable && tn__node_record_is_founded(&directory->record)) {
        return true;
    }
    return !directory->has_node_file && !directory->has_data && !directory->has_etcd &&
           !directory->has_fence && !directory->has_prepared;
}

enum tn__directory_choice tn__directory_compare(const struct tn__directory *chosen,
                                                const struct tn__directory *of_etcd)
{
    if (!of_etcd->has_etcd && !of_etcd->has_fence && !of_etcd->has_node_file) {
        return TN_CHOICE_CLEAR;
    }
    if (chosen->has_node_file || chosen->has_fence) {
        return TN_CHOICE_IN_USE;
    }
    return chosen->has_etcd ? TN_CHOICE_AMBIGUOUS : TN_CHOICE_EMPTIER;
}
