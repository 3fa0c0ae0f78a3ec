/* See daemon_name.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/port/api_open.h"
#include "flags/messages.h"
#include "node/node_lobby.h"
#include "os/file_posix.h"
#include "store/name_file.h"

/* Read the name, or write it. */
static int use_file(const char *path, bool writes, char name[TN_NAME_BYTES_MAX + 1], char *why,
                    size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    tn__file directory;
    int error = files.operations->open_directory(files.context, path, false, &directory);
    if (error == TN_OK) {
        error = writes ? tn__name_file_write(&files, directory, name)
                       : tn__name_file_read(&files, directory, name);
        files.operations->close(files.context, directory);
    }
    if (error != TN_OK) {
        snprintf(why, why_size, "data directory %s: its file \"" TN_NAME_FILE "\" can't be %s: %s",
                 path, writes ? "written" : "read", tn_strerror(error));
    }
    return error;
}

/* Take the stored name if it is that of the node file. */
static int recall(struct tn__daemon_name *found, const char *path,
                  const struct tn__node_record *record, char *why, size_t why_size)
{
    int error = use_file(path, false, found->name, why, why_size);
    if (error != TN_OK || found->name[0] == '\0') {
        return error;
    }
    const struct tn_node_options named = {.cluster = found->name, .data_dir = path};
    struct tn__node_config *config = calloc(1, sizeof(*config));
    error =
        config != NULL ? tn__node_config_take(config, &named, why, why_size) : TN_ERROR_NO_MEMORY;
    if (error != TN_OK ||
        memcmp(config->cluster_id, record->cluster_id, sizeof(config->cluster_id)) != 0) {
        found->name[0] = '\0';
    }
    free(config);
    return error;
}

/* `offered`: as in tn__node_apply(). */
static int apply(const struct tn__daemon_name *found, struct tn_node_options options,
                 struct tn__ports *ports, char *offered, char *why, size_t why_size)
{
    struct tn_node *node;
    options.cluster = found->name[0] != '\0' ? found->name : options.cluster;
    int error = tn__api_begin(&node, &options, ports, why, why_size);
    if (error == TN_OK) {
        error = tn__node_apply(node, offered, why, why_size);
        tn__node_discard(node);
    }
    return error;
}

/* The second request takes no other name. So a try that fails has waited, as that of a node has. */
static int learn(struct tn__daemon_name *found, const struct tn_node_options *options,
                 struct tn__ports *ports, char *why, size_t why_size)
{
    char offered[TN_NAME_BYTES_MAX + 1] = "";
    int error = apply(found, *options, ports, offered, why, why_size);
    if (error == TN_ERROR_NOT_MEMBER && offered[0] != '\0') {
        memcpy(found->name, offered, sizeof(found->name));
        tn__message(TN_LEVEL_INFO,
                    "this node was given no cluster name, and takes that of the members: %s",
                    found->name);
        error = apply(found, *options, ports, NULL, why, why_size);
    }
    return error == TN_OK && found->name[0] != '\0'
               ? use_file(options->data_dir, true, found->name, why, why_size)
               : error;
}

/* Is there a directory, or can one be made? If not, the node reports the reason. */
static bool make_directory(const struct tn__files *files, const char *path)
{
    tn__file directory;
    if (files->operations->open_directory(files->context, path, true, &directory) != TN_OK) {
        return false;
    }
    files->operations->close(files->context, directory);
    return true;
}

static bool has_file(const char *path)
{
    char name[4200];
    snprintf(name, sizeof(name), "%s/" TN_NAME_FILE, path);
    return access(name, F_OK) == 0;
}

int tn__daemon_find_name(struct tn__daemon_name *found, struct tn_node_options *options,
                         struct tn__ports *ports, char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    const char *path = options->data_dir;
    bool joins = found->is_existing && options->join_count > 0 && options->members_count <= 1 &&
                 !options->bootstrap;
    if (path == NULL || !(joins || has_file(path))) {
        return TN_OK;
    }
    struct tn__node_file *file = calloc(1, sizeof(*file));
    if (file == NULL) {
        snprintf(why, why_size, "%s", tn_strerror(TN_ERROR_NO_MEMORY));
        return TN_ERROR_NO_MEMORY;
    }
    int error = TN_OK;
    /* The node gets any other error of this look, too, and then converts or reports. */
    int looked = tn__node_file_look(file, &files, path, why, why_size);
    if (looked == TN_OK) {
        error = recall(found, path, &file->record, why, why_size);
        tn__node_file_close(file);
    } else if (looked == TN_ERROR_NOT_FOUND && joins && make_directory(&files, path)) {
        error = learn(found, options, ports, why, why_size);
    }
    free(file);
    if (error == TN_OK && found->name[0] != '\0') {
        options->cluster = found->name;
    }
    return error;
}
