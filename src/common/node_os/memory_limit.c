/*
 * Finds this process's memory limits and memory use. See memory_limit.h, proc(5) and cgroups(7).
 *
 * /proc/self/cgroup names the process's cgroup in each hierarchy. /proc/self/mountinfo shows where
 * a hierarchy is mounted, and which cgroup is the root of that mount. A container cannot see the
 * cgroups above its own, but cgroup v1 still reports their lowest limit.
 */
#define _GNU_SOURCE
#include "common/node_os/memory_limit.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/numbers.h"

/* ---- Files ----------------------------------------------------------------------------------- */

static FILE *open_below(const char *root, const char *folder, const char *name)
{
    char path[PATH_MAX];
    int length = snprintf(path, sizeof(path), "%s%s/%s", root, folder, name);
    return (size_t)length < sizeof(path) ? fopen(path, "re") : NULL;
}

/*
 * Read the number after `label` on the first line of `file` that begins with `label`. Closes the
 * file, which may be NULL. Returns TN_MEMORY_UNLIMITED if there is no number, as in "max".
 */
static uint64_t take_number(FILE *file, const char *label)
{
    char line[256];
    uint64_t number = TN_MEMORY_UNLIMITED;
    if (file == NULL) {
        return number;
    }
    while (fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, label, strlen(label)) == 0) {
            char *end;
            uint64_t found = strtoull(line + strlen(label), &end, 10);
            number = end > line + strlen(label) ? found : number;
            break;
        }
    }
    (void)fclose(file);
    return number;
}

/* ---- Cgroups --------------------------------------------------------------------------------- */

struct hierarchy {
    const char *type;       /* file system type in mountinfo */
    const char *controller; /* name of the memory controller; "": cgroup v2 lists none */
    struct {
        const char *name;
        const char *label;
    } files[2];
};

static const struct hierarchy hierarchies[] = {
    {"cgroup",
     "memory",
     {{"memory.limit_in_bytes", ""}, {"memory.stat", "hierarchical_memory_limit "}}},
    {"cgroup2", "", {{"memory.max", ""}, {"memory.high", ""}}},
};

/* Is `word` in the comma-separated `list`? This modifies `list`. */
static bool has_word(char *list, const char *word)
{
    for (const char *one; (one = strsep(&list, ",")) != NULL;) {
        if (strcmp(one, word) == 0) {
            return true;
        }
    }
    return false;
}

/* Find the process's cgroup in /proc/self/cgroup, whose lines are "NUMBER:CONTROLLERS:PATH". */
static bool find_cgroup(const char *root, const struct hierarchy *hierarchy, char path[PATH_MAX])
{
    char line[PATH_MAX];
    bool is_found = false;
    FILE *file = open_below(root, "/proc/self", "cgroup");
    if (file == NULL) {
        return false;
    }
    while (!is_found && fgets(line, sizeof(line), file) != NULL) {
        char *rest = line;
        (void)strsep(&rest, ":");
        char *controllers = strsep(&rest, ":");
        is_found = rest != NULL && has_word(controllers, hierarchy->controller);
        if (is_found) {
            (void)snprintf(path, PATH_MAX, "%s", strsep(&rest, "\n"));
        }
    }
    (void)fclose(file);
    return is_found;
}

/* mountinfo writes a blank, a tab, a new line and a backslash as \ and three octal digits. */
static void unescape(char *path)
{
    char *to = path;
    for (const char *from = path; *from != '\0'; from++) {
        if (*from == '\\' && strspn(from + 1, "01234567") >= 3) {
            *to++ = (char)((from[1] - '0') << 6 | (from[2] - '0') << 3 | (from[3] - '0'));
            from += 3;
        } else {
            *to++ = *from;
        }
    }
    *to = '\0';
}

/* The lowest memory limit of a cgroup and its parents, up to the mount point. `below` is the
 * cgroup's path relative to the mount point. */
static uint64_t limit_upwards(const char *root, const struct hierarchy *hierarchy,
                              const char *mounted_at, const char *below)
{
    char folder[PATH_MAX];
    uint64_t limit = TN_MEMORY_UNLIMITED;
    if ((size_t)snprintf(folder, sizeof(folder), "%s%s", mounted_at, below) >= sizeof(folder)) {
        return limit;
    }
    for (char *end = folder + strlen(folder); end != NULL;
         end = strrchr(folder + strlen(mounted_at), '/')) {
        *end = '\0';
        for (size_t i = 0; i < sizeof(hierarchy->files) / sizeof(hierarchy->files[0]); i++) {
            FILE *file = open_below(root, folder, hierarchy->files[i].name);
            limit = tn__smaller(limit, take_number(file, hierarchy->files[i].label));
        }
    }
    return limit;
}

/* The cgroup's memory limit in the mount that this line of /proc/self/mountinfo describes. The line
 * is "ID PARENT DEVICE TOP MOUNTED_AT ... - TYPE SOURCE OPTIONS". */
static uint64_t limit_in_mount(const char *root, const struct hierarchy *hierarchy,
                               const char *cgroup, char *line)
{
    char *words[5];
    char *rest = strstr(line, " - ");
    if (rest == NULL) {
        return TN_MEMORY_UNLIMITED;
    }
    *rest = '\0';
    rest += strlen(" - ");
    const char *type = strsep(&rest, " ");
    (void)strsep(&rest, " ");
    char *options = strsep(&rest, "\n");
    for (size_t i = 0; i < 5; i++) {
        words[i] = strsep(&line, " ");
    }
    char *top = words[3];
    char *mounted_at = words[4];
    if (top == NULL || mounted_at == NULL || strcmp(type, hierarchy->type) != 0 ||
        (hierarchy->controller[0] != '\0' && !has_word(options, hierarchy->controller))) {
        return TN_MEMORY_UNLIMITED;
    }
    unescape(top);
    unescape(mounted_at);
    size_t length = strcmp(top, "/") == 0 ? 0 : strlen(top);
    if (strncmp(cgroup, top, length) != 0 || (cgroup[length] != '/' && cgroup[length] != '\0') ||
        strncmp(cgroup + length, "/../", 4) == 0) {
        return TN_MEMORY_UNLIMITED; /* this mount does not contain the process's cgroup */
    }
    return limit_upwards(root, hierarchy, mounted_at, cgroup + length);
}

static uint64_t limit_in_hierarchy(const char *root, const struct hierarchy *hierarchy)
{
    char cgroup[PATH_MAX];
    char *line = NULL;
    size_t capacity = 0;
    uint64_t limit = TN_MEMORY_UNLIMITED;
    FILE *file =
        find_cgroup(root, hierarchy, cgroup) ? open_below(root, "/proc/self", "mountinfo") : NULL;
    if (file == NULL) {
        return limit;
    }
    while (getline(&line, &capacity, file) > 0) {
        limit = tn__smaller(limit, limit_in_mount(root, hierarchy, cgroup, line));
    }
    free(line);
    (void)fclose(file);
    return limit;
}

uint64_t tn__memory_cgroup_limit(const char *root)
{
    return tn__smaller(limit_in_hierarchy(root, &hierarchies[0]),
                       limit_in_hierarchy(root, &hierarchies[1]));
}

/* ---- The process ----------------------------------------------------------------------------- */

static uint64_t limit_of_resource(uint8_t resource)
{
    struct rlimit limit;
    return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY
               ? (uint64_t)limit.rlim_cur
               : TN_MEMORY_UNLIMITED;
}

void tn__memory_limits(struct tn__memory_limit limits[TN_MEMORY_MEASURES])
{
    long pages = sysconf(_SC_PHYS_PAGES);
    uint64_t machine =
        pages > 0 ? (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) : TN_MEMORY_UNLIMITED;
    uint64_t cgroup = tn__memory_cgroup_limit("");
    limits[TN_MEMORY_RESIDENT] = cgroup < machine
                                     ? (struct tn__memory_limit){cgroup, "the limit of its cgroup"}
                                     : (struct tn__memory_limit){machine, "all of this machine"};
    limits[TN_MEMORY_DATA] = (struct tn__memory_limit){limit_of_resource(RLIMIT_DATA), "ulimit -d"};
    limits[TN_MEMORY_MAPPED] = (struct tn__memory_limit){limit_of_resource(RLIMIT_AS), "ulimit -v"};
}

bool tn__memory_used(uint64_t used[TN_MEMORY_MEASURES])
{
    static const char *const labels[TN_MEMORY_MEASURES] = {
        [TN_MEMORY_RESIDENT] = "RssAnon:",
        [TN_MEMORY_DATA] = "VmData:",
        [TN_MEMORY_MAPPED] = "VmSize:",
    };
    for (size_t i = 0; i < TN_MEMORY_MEASURES; i++) {
        uint64_t kibibytes = take_number(open_below("", "/proc/self", "status"), labels[i]);
        if (kibibytes == TN_MEMORY_UNLIMITED) {
            return false;
        }
        used[i] = kibibytes << 10;
    }
    return true;
}
