/* See daemon_takeover.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_takeover.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/v3/backup.h"
#include "cmd/cmd_restore.h"
#include "cmd/tenured/daemon_takeover_run.h"
#include "os/file_posix.h"

static bool has(tn__file directory, const char *name)
{
    return faccessat((int)directory, name, F_OK, 0) == 0;
}

static bool has_node_file(tn__file directory)
{
    return has(directory, "words.0") || has(directory, "words.1");
}

/* The members of `options` become those of the fence. */
static int follow_fence(struct tn__daemon_takeover *takeover, bool is_restored,
                        struct tn_node_options *options, struct tn__text *why)
{
    const struct tn__fence *fence = &takeover->fence;
    const char *own = NULL;
    uint32_t others_count = 0;
    for (uint32_t i = 0; i < fence->count; i++) {
        takeover->members[i] =
            (struct tn_node_member){.name = fence->names[i], .peer_address = fence->addresses[i]};
        if (strcmp(fence->names[i], options->name) == 0) {
            own = fence->addresses[i];
        } else {
            takeover->join[others_count++] = fence->addresses[i];
        }
    }
    if (fence->count > 0 && own == NULL) {
        tn__text_add(why, "its takeover has no member %s: use the same --name as before",
                     options->name);
        return TN_ERROR_CONFLICT;
    }
    if (fence->count == 0 && !is_restored) {
        tn__text_add(why, "the files that tenured has made of etcd's are missing. To begin again "
                          "with etcd's old data, delete all in the directory but \"member\"");
        return TN_ERROR_CONFLICT;
    }
    options->bootstrap = 0;
    options->members = takeover->members;
    options->members_count = is_restored ? fence->count : 0;
    options->join = takeover->join;
    options->join_count = is_restored ? 0 : others_count;
    options->advertise_peer = own != NULL ? own : options->advertise_peer;
    options->listen_peer = options->listen_peer != NULL ? options->listen_peer : own;
    return TN_OK;
}

static int go_on_from_fence(struct tn__daemon_takeover *takeover, tn__file directory,
                            struct tn_node_options *options, struct tn__text *why)
{
    const struct tn__files files = tn__file_posix();
    if (has(directory, "words.0") && !tn__node_file_is_restored(&files, options->data_dir)) {
        return TN_OK;
    }
    int error = tn__fence_read(directory, true, &takeover->fence);
    if (error != TN_OK) {
        tn__text_add(why,
                     "its file \"proxy\" can't be read, or is not from tenured. If no member has "
                     "served with tenured yet, delete all in the directory but \"member\"");
        return error;
    }
    error = tn__restore_move(directory); /* a crash may have cut MOVING */
    if (error != TN_OK) {
        tn__text_add(why, "%s", tn__backup_file_error(error));
        return error;
    }
    bool is_restored = tn__node_file_is_restored(&files, options->data_dir);
    return is_restored || !has_node_file(directory)
               ? follow_fence(takeover, is_restored, options, why)
               : TN_OK;
}

static int take_directory(struct tn__daemon_takeover *takeover, tn__file directory,
                          struct tn_node_options *options, struct tn__ports *ports,
                          struct tn__text *why)
{
    char wal_dir[4200];
    if (takeover->wal_dir != NULL && takeover->wal_dir[0] != '\0') {
        snprintf(wal_dir, sizeof(wal_dir), "%s", takeover->wal_dir);
    } else {
        snprintf(wal_dir, sizeof(wal_dir), "%s/member/wal", options->data_dir);
    }
    bool is_open = has(directory, "member/snap") && !has(directory, TN_NODE_FILE_FENCE);
    if (is_open && !has_node_file(directory)) {
        const struct tn__takeover_start start = {options, ports, directory, wal_dir,
                                                 takeover->on_wait};
        int error = tn__takeover_run(&start, why);
        if (error != TN_OK) {
            return error;
        }
    } else if (is_open && access(wal_dir, F_OK) == 0) {
        tn__text_add(why, "it has the files of both etcd and tenured, and etcd may have run last. "
                          "To go on with etcd's data, move all but \"member\" out of it. To go on "
                          "with tenured's data, move \"member\" out");
        return TN_ERROR_CONFLICT;
    }
    return has(directory, TN_NODE_FILE_FENCE) ? go_on_from_fence(takeover, directory, options, why)
                                              : TN_OK;
}

int tn__daemon_take_over(struct tn__daemon_takeover *takeover, struct tn_node_options *options,
                         struct tn__ports *ports, char *why, size_t why_size)
{
    const struct tn__files files = tn__file_posix();
    tn__file directory;
    if (options->data_dir == NULL ||
        files.operations->open_directory(files.context, options->data_dir, false, &directory) !=
            TN_OK) {
        return TN_OK; /* the node makes it, or reports why it can't */
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    tn__text_add(&text, "data directory %.200s can't be taken over from etcd: ", options->data_dir);
    size_t head = text.length;
    int error = take_directory(takeover, directory, options, ports, &text);
    if (error != TN_OK && text.length == head) {
        tn__text_add(&text, "%s", tn_strerror(error));
    }
    files.operations->close(files.context, directory);
    return error;
}
