/* See daemon_directory.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_directory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "node/flags/messages.h"
#include "common/node_os/file_posix.h"
#include "node/start/directory.h"

static const char *get_variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* The name of the option that has set tenured's data directory, for messages. */
static const char *name_own_option(const struct tn__flags *flags)
{
    switch (tn__flag_source(flags, "data-dir")) {
    case TN_FROM_FLAG:
        return "--data-dir";
    case TN_FROM_ENVIRONMENT:
        return get_variable("TENURED_DATA_DIR") != NULL ? "TENURED_DATA_DIR" : "ETCD_DATA_DIR";
    case TN_FROM_FILE:
        return "data-dir of the configuration file";
    default:
        return "the default";
    }
}

/* Write to `path` the data directory that etcd would use with these options, and return the name of
 * the option that sets it. NULL: etcd would use the same directory as tenured. */
static const char *find_directory_of_etcd(const struct tn__flags *flags, char path[TN_PATH_BYTES])
{
    if (tn__flag_given(flags, "config-file")) {
        const char *given = tn__flag_text_of_file(flags, "data-dir");
        const char *name = tn__flag_text_of_file(flags, "name");
        snprintf(path, TN_PATH_BYTES, "%s%s",
                 given != NULL  ? given
                 : name != NULL ? name
                                : "default",
                 given != NULL ? "" : ".etcd");
        return given != NULL ? "data-dir of the configuration file"
                             : "etcd's default for a configuration file without data-dir";
    }
    const char *variable = get_variable("ETCD_DATA_DIR");
    if (variable == NULL || tn__flag_source(flags, "data-dir") == TN_FROM_FLAG) {
        return NULL;
    }
    snprintf(path, TN_PATH_BYTES, "%s", variable);
    return "ETCD_DATA_DIR";
}

static size_t length_without_end_slashes(const char *path)
{
    size_t length = strlen(path);
    while (length > 0 && path[length - 1] == '/') {
        length--;
    }
    return length;
}

/* Directories that do not exist yet are compared by their paths. */
static bool are_same(const char *a, const char *b)
{
    struct stat of_a;
    struct stat of_b;
    if (stat(a, &of_a) == 0 && stat(b, &of_b) == 0) {
        return of_a.st_dev == of_b.st_dev && of_a.st_ino == of_b.st_ino;
    }
    size_t length = length_without_end_slashes(a);
    return length == length_without_end_slashes(b) && memcmp(a, b, length) == 0;
}

/* The container image sets TENURED_DATA_DIR, so the user may not know of that variable. A directory
 * that it overrides is then the user's volume, and `chosen` is lost with the container. */
static bool check_overridden(const struct tn__flags *flags, const char *chosen, bool has_data)
{
    const char *of_file =
        tn__flag_given(flags, "config-file") ? tn__flag_text_of_file(flags, "data-dir") : NULL;
    const char *named = of_file != NULL ? of_file : get_variable("ETCD_DATA_DIR");
    const char *option = of_file != NULL ? "data-dir of the configuration file" : "ETCD_DATA_DIR";
    if (tn__flag_source(flags, "data-dir") != TN_FROM_ENVIRONMENT ||
        get_variable("TENURED_DATA_DIR") == NULL || named == NULL || are_same(named, chosen)) {
        return true;
    }
    if (has_data) {
        tn__message(TN_LEVEL_WARNING,
                    "this member's data is in %s (TENURED_DATA_DIR, which the container image "
                    "sets), and not in %s (%s). In a container, check that %s is a volume that "
                    "you keep, and make both options name it",
                    chosen, named, option, chosen);
    } else {
        tn__message(TN_LEVEL_ERROR,
                    "the options name two data directories, and both are empty: %s "
                    "(TENURED_DATA_DIR, which the container image sets) overrides %s (%s). To use "
                    "the second one, set TENURED_DATA_DIR=%s",
                    chosen, named, option, named);
    }
    return has_data;
}

/* Bitnami's image of etcd turns authentication on if this variable is set at the first start. */
static bool check_root_password(const struct tn__directory *own, const char *chosen)
{
    if (get_variable("ETCD_ROOT_PASSWORD") == NULL || !tn__directory_is_new(own)) {
        return true;
    }
    tn__message(TN_LEVEL_ERROR,
                "ETCD_ROOT_PASSWORD does not turn authentication on, so the new data directory %s "
                "would be open to all clients. Unset the variable, and start the server. Then run, "
                "once for the cluster: tenure user add root; tenure user grant root root; tenure "
                "auth enable",
                chosen);
    return false;
}

bool tn__daemon_check_directory(const struct tn__flags *flags, const char *chosen)
{
    static struct tn__directory own;
    static struct tn__directory other;
    const struct tn__files files = tn__file_posix();
    char path[TN_PATH_BYTES];
    const char *option = find_directory_of_etcd(flags, path);
    if (tn__directory_inspect(&own, &files, chosen) != TN_OK) {
        return true; /* startup itself reports a problem with `chosen` */
    }
    if (!check_root_password(&own, chosen)) {
        return false;
    }
    if (option == NULL || are_same(path, chosen)) {
        return true;
    }
    /* If etcd's directory cannot be read, assume that it contains etcd's data. */
    other.has_etcd = tn__directory_inspect(&other, &files, path) != TN_OK || other.has_etcd;
    enum tn__directory_choice choice = tn__directory_compare(&own, &other);
    const char *own_option = name_own_option(flags);
    if (choice == TN_CHOICE_CLEAR) {
        return check_overridden(flags, chosen, own.has_node_file || own.has_fence || own.has_etcd);
    }
    if (choice == TN_CHOICE_IN_USE) {
        tn__message(TN_LEVEL_WARNING,
                    "this member goes on with data directory %s (%s). %s (%s) has data too, which "
                    "is not used. Make both options name the same directory",
                    chosen, own_option, path, option);
    } else {
        tn__message(TN_LEVEL_ERROR,
                    "the options name two data directories: %s (%s) %s, and %s (%s), which etcd "
                    "uses, has data. Make both options name the one that has the cluster's data",
                    chosen, own_option,
                    choice == TN_CHOICE_EMPTIER ? "is empty" : "has etcd's files", path, option);
    }
    return choice == TN_CHOICE_IN_USE;
}
