/* See daemon_keys.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_keys.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/http/key_files.h"
#include "node/flags/messages.h"

struct key_credential {
    char path[PATH_MAX];
    bool has_key;
};

static void find_credential(struct key_credential *credential, const char *directory,
                            const char *name)
{
    struct stat status;
    (void)snprintf(credential->path, sizeof(credential->path), "%s/%s", directory, name);
    credential->has_key = stat(credential->path, &status) == 0 && status.st_size > 1;
}

static bool names(const char *option, const struct key_credential *credential)
{
    return option != NULL && strcmp(option, credential->path) == 0;
}

bool tn__daemon_follow_keys(struct tn_node_options *options)
{
    static struct key_credential current; /* static, because the options point to the paths */
    static struct key_credential next;
    static struct key_credential old;
    const char *directory = getenv("CREDENTIALS_DIRECTORY");
    if (directory == NULL) {
        return true;
    }
    find_credential(&current, directory, "cluster.key");
    find_credential(&next, directory, TN_NEXT_KEY_NAME);
    find_credential(&old, directory, TN_OLD_KEY_NAME);

    if (names(options->cluster_key_file, &current) && !current.has_key) {
        if (!old.has_key || !next.has_key) {
            tn__message(TN_LEVEL_ERROR, "the cluster key /etc/tenure/cluster.key is missing or "
                                        "empty. Copy it from a member that has it");
            return false;
        }
        options->cluster_key_file = old.path; /* next.key is not renamed yet */
    }
    if (names(options->second_key_file, &next) || names(options->second_key_file, &old)) {
        /* A move to derived certificates ends with its only key under the name cluster.key. */
        bool is_only_key = options->cluster_key_file == NULL && current.has_key;
        options->second_key_file = next.has_key  ? next.path
                                   : old.has_key ? old.path
                                   : is_only_key ? current.path
                                                 : NULL;
    }
    return true;
}
