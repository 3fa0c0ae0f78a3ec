/* Sends signals to the process group of the command that `tenure lock` runs while it holds a
 * distributed lock: see cmd_guard_group.h. */
#define _GNU_SOURCE
#include "cmd/common/cmd_guard_group.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/os/journal.h"

/* Bounds the walk from a process to its ancestors. */
#define ANCESTORS_MAX 4096U

struct pid_list {
    pid_t *pids;
    size_t count;
    size_t capacity;
};

bool tn__guard_read_process(pid_t pid, struct tn__process *process)
{
    char path[64];
    char line[512];
    (void)snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    line[fread(line, 1, sizeof(line) - 1, file)] = '\0';
    (void)fclose(file);
    /* "PID (NAME) STATE PARENT", and the name may contain any character. */
    const char *name = strchr(line, '(');
    const char *end = strrchr(line, ')');
    if (name == NULL || end == NULL || strlen(end) < 5) {
        return false;
    }
    (void)snprintf(process->name, sizeof(process->name), "%.*s", (int)(end - name - 1), name + 1);
    process->is_zombie = end[2] == 'Z';
    process->parent = (pid_t)strtol(end + 4, NULL, 10);
    return true;
}

pid_t tn__guard_parent_of(pid_t pid)
{
    struct tn__process process;
    return tn__guard_read_process(pid, &process) ? process.parent : 0;
}

bool tn__guard_descends_from(pid_t pid, pid_t ancestor)
{
    pid_t at = pid;
    for (unsigned step = 0; step < ANCESTORS_MAX; step++) {
        pid_t parent = tn__guard_parent_of(at);
        if (parent == ancestor) {
            return true;
        }
        if (parent != 0) {
            at = parent;
        } else if (at != pid && getpgid(at) < 0) {
            /* Process `at` has just ended, so its children have a new parent. The chain of
             * ancestors of `pid` has changed, so walk it again from the start. */
            at = pid;
        } else {
            return false;
        }
    }
    return false;
}

static bool append(struct pid_list *list, pid_t pid)
{
    if (list->count == list->capacity) {
        size_t capacity = 2 * list->capacity + 16;
        pid_t *pids = realloc(list->pids, capacity * sizeof(*pids));
        if (pids == NULL) {
            return false;
        }
        list->pids = pids;
        list->capacity = capacity;
    }
    list->pids[list->count++] = pid;
    return true;
}

/* Signal the command and its descendants, which share the process group of `tenure lock`. All
 * processes are found before the first one gets the signal. Otherwise, if a signal handler started
 * a cleanup process, that new process would get the signal too. */
static void signal_shared(const struct tn__guard_group *group, int number)
{
    struct pid_list list = {0};
    DIR *folder = opendir("/proc");
    for (const struct dirent *entry; folder != NULL && (entry = readdir(folder)) != NULL;) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && pid != group->command && getpgid(pid) == group->tool_group &&
            tn__guard_descends_from(pid, group->guardian) && !append(&list, pid)) {
            (void)kill(pid, number);
        }
    }
    if (folder != NULL) {
        (void)closedir(folder);
    }
    if (getpgid(group->command) != group->command) {
        (void)kill(group->command, number);
    }
    for (size_t i = 0; i < list.count; i++) {
        (void)kill(list.pids[i], number);
    }
    free(list.pids);
}

bool tn__guard_group_has(const struct tn__guard_group *group, pid_t pid)
{
    pid_t its_group = getpgid(pid);
    return its_group == group->command || (group->is_shared && its_group == group->tool_group);
}

void tn__guard_group_signal(const struct tn__guard_group *group, int number)
{
    if (group->is_shared) {
        signal_shared(group, number);
    }
    /* Signal the process group that the command leads. Even a command that was started in the
     * process group of `tenure lock` may have moved to its own, as timeout(1) and shells do. */
    (void)kill(-group->command, number);
}

void tn__guard_pass_pending(pid_t command)
{
    static const int of_terminal[] = {SIGINT, SIGQUIT, SIGHUP};
    sigset_t pending;
    sigpending(&pending);
    for (size_t i = 0; i < sizeof(of_terminal) / sizeof(of_terminal[0]); i++) {
        if (sigismember(&pending, of_terminal[i]) == 1) {
            kill(command, of_terminal[i]);
        }
    }
}

[[noreturn]] void tn__guard_execute(char *const *argv)
{
    execvp(argv[0], argv);
    int reason = errno;
    fprintf(stderr, "%stenure: %s cannot be run: %s\n", tn__journal_stderr(TN_LEVEL_ERROR), argv[0],
            strerror(reason));
    _exit(reason == ENOENT ? TN_CMD_NOT_FOUND : TN_CMD_NOT_EXECUTABLE);
}
