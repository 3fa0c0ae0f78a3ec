/* See tool_runnable.h. */
#define _GNU_SOURCE
#include "cmd/tenure/register/tool_runnable.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/common/cmd_guard_group.h"

/* Linux reads so much of a script's first line, and follows so many interpreters. */
#define LINE_BYTES 256
#define INTERPRETERS_MAX 4

/* 0, or the error that execve() would give for the lack of this file or of the right to run it. */
static int check_file(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0) {
        return errno;
    }
    return S_ISREG(status.st_mode) && eaccess(path, X_OK) == 0 ? 0 : EACCES;
}

/* The same for the search of execvp(), which finds `path`. */
static int find_command(const char *name, char path[PATH_MAX])
{
    const char *folders = getenv("PATH");
    if (strchr(name, '/') != NULL) {
        (void)snprintf(path, PATH_MAX, "%s", name);
        return check_file(name);
    }
    int result = ENOENT;
    for (const char *at = folders != NULL ? folders : "/bin:/usr/bin"; result != 0; at++) {
        int length = (int)strcspn(at, ":");
        (void)snprintf(path, PATH_MAX, "%.*s%s%s", length, at, length > 0 ? "/" : "", name);
        int error = check_file(path);
        result = error == 0 || error == EACCES ? error : result;
        at += length;
        if (*at == '\0') {
            break;
        }
    }
    return result;
}

/* Check the interpreter of the script at `path`, and put it there. For "#!/usr/bin/env NAME", that
 * is NAME. `name` is empty if the file is no script. */
static int find_interpreter(char path[PATH_MAX], char name[LINE_BYTES])
{
    char line[LINE_BYTES] = "";
    char argument[LINE_BYTES] = "";
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        line[fread(line, 1, sizeof(line) - 1, file)] = '\0';
        (void)fclose(file);
    }
    line[strcspn(line, "\n")] = '\0';
    name[0] = '\0';
    if (strncmp(line, "#!", 2) != 0 || sscanf(line + 2 + strspn(line + 2, " \t"),
                                              "%255[^ \t]%*[ \t]%255[^ \t]", name, argument) < 1) {
        return 0;
    }
    (void)snprintf(path, PATH_MAX, "%s", name);
    int error = check_file(path);
    if (error == 0 && strcmp(basename(name), "env") == 0 && argument[0] != '\0' &&
        argument[0] != '-') {
        memcpy(name, argument, LINE_BYTES);
        error = find_command(name, path);
    }
    return error;
}

int tn__tool_check_runnable(struct tn__tool *tool, const char *command)
{
    char path[PATH_MAX];
    char name[LINE_BYTES] = "";
    int error = find_command(command, path);
    for (int i = 0; error == 0 && i < INTERPRETERS_MAX && (i == 0 || name[0] != '\0'); i++) {
        error = find_interpreter(path, name);
    }
    int status = error == ENOENT ? TN_CMD_NOT_FOUND : TN_CMD_NOT_EXECUTABLE;
    if (error == 0) {
        return TN_CMD_DONE;
    }
    if (strchr(name, '\r') != NULL) {
        return tn__tool_fail(tool, status, "command",
                             "%s cannot be run: its first line ends with CR LF. Save it with the "
                             "line ends of Unix",
                             command);
    }
    return tn__tool_fail(tool, status, "command", "%s cannot be run: %s%s%s%s", command,
                         name[0] != '\0' ? "its interpreter " : "", name,
                         name[0] != '\0' ? ": " : "", strerror(error));
}
