/* See directory.h. */
#include "start/directory.h"

#include <string.h>

#include "base/text.h"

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

/* Open the directory `path`, or its subdirectory `folder` if that is not NULL. Errors: those of
 * open_directory(). */
static int open_folder(const struct tn__files *files, const char *path, const char *folder,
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
    if (open_folder(files, path, folder, &opened) != TN_OK) {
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
    directory->has_fence |= strcmp(name, TN_NODE_FILE_FENCE) == 0;
    directory->has_prepared |= strcmp(name, TN_NODE_FILE_PREPARED) == 0;
    directory->is_duplicate |= strcmp(name, TN_DIRECTORY_DUPLICATE_FILE) == 0;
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
        open_folder(files, inspection->path, name, &folder) == TN_OK) {
        (void)files->operations->list(files->context, folder, find_data_name, &has_data);
        files->operations->close(files->context, folder);
    }
    if (has_data && strlen(name) < sizeof(inspection->directory->nested)) {
        memcpy(inspection->directory->nested, name, strlen(name));
    }
    return !has_data && ++inspection->tries < NESTED_TRIES_MAX;
}

int tn__directory_inspect(struct tn__directory *directory, const struct tn__files *files,
                          const char *path)
{
    struct inspection inspection = {.directory = directory, .files = files, .path = path};
    tn__file opened;
    memset(directory, 0, sizeof(*directory));
    int error = open_folder(files, path, NULL, &opened);
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    error = files->operations->list(files->context, opened, note_name, &inspection);
    if (error == TN_OK && directory->has_node_file) {
        directory->is_readable = tn__node_file_peek(files, opened, &directory->record);
    } else if (error == TN_OK && !directory->has_etcd && !directory->has_fence) {
        error = files->operations->list(files->context, opened, find_nested, &inspection);
    }
    files->operations->close(files->context, opened);
    return error;
}

enum tn__directory_choice tn__directory_compare(const struct tn__directory *chosen,
                                                const struct tn__directory *of_etcd)
{
    if (!of_etcd->has_etcd && !of_etcd->has_node_file) {
        return TN_CHOICE_CLEAR;
    }
    if (chosen->has_node_file || chosen->has_fence) {
        return TN_CHOICE_IN_USE;
    }
    return chosen->has_etcd ? TN_CHOICE_AMBIGUOUS : TN_CHOICE_EMPTIER;
}
