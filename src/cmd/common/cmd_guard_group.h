/* The process group of the command that `tenure lock` (the tool) runs while it holds a lock. The
 * command has its own group, or shares the tool's (cmd_guard.h). */
#ifndef TN_CMD_CMD_GUARD_GROUP_H
#define TN_CMD_CMD_GUARD_GROUP_H

#include <sys/types.h>

/* Statuses of a command that could not be run, as shells have them. */
#define TN_CMD_NOT_FOUND 127
#define TN_CMD_NOT_EXECUTABLE 126

struct tn__guard_group {
    pid_t guardian;
    pid_t command;  /* the command's process, which must not have been reaped yet */
    bool is_shared; /* the command was started in `tool_group` */
    /* The process group of `tenure lock`. 0: its leader is outside the PID namespace. */
    pid_t tool_group;
};

/* Send a signal to the process group of the command that runs under the lock. If the command shares
 * the group of `tenure lock`, only descendants of the guardian (the command's supervisor process)
 * get it, and not the calling script or the rest of its pipeline. The search of /proc is not
 * atomic, so it can miss a process that is forked meanwhile. The guardian finds that one later, as
 * an orphan. */
void tn__guard_group_signal(const struct tn__guard_group *group, int number);

/* Does tn__guard_group_signal() reach this descendant of the guardian? */
bool tn__guard_group_has(const struct tn__guard_group *group, pid_t pid);

/* Call this after the fork of a command that shares the group. The command has missed a signal that
 * the terminal sent just before, which is still pending here. */
void tn__guard_pass_pending(pid_t command);

/* Replace this process by the command, or exit with a message and one of the statuses above. */
[[noreturn]] void tn__guard_execute(char *const *argv);

/* A part of /proc/PID/stat. */
struct tn__process {
    pid_t parent;
    bool is_zombie;
    char name[16];
};

/* False: the process is gone. */
bool tn__guard_read_process(pid_t pid, struct tn__process *process);

bool tn__guard_descends_from(pid_t pid, pid_t ancestor);

/* The parent of a process. 0: the process is gone, or its parent is outside the PID namespace. */
pid_t tn__guard_parent_of(pid_t pid);

#endif
