/* See daemon_allocator.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_allocator.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/os/journal.h"
#include "common/node_os/memory.h"

#define C_LIBRARY "libc.so.6"

/* Execute this program again, with the C library first in LD_PRELOAD so that its malloc() is used.
 * Returns only on failure, with the reason. */
static const char *execute_with_c_allocator(char **argv)
{
    const char *others = getenv("LD_PRELOAD");
    if (others != NULL && strncmp(others, C_LIBRARY, strlen(C_LIBRARY)) == 0) {
        /* The C library is already first in LD_PRELOAD, but the faulty allocator is still in use.
         * The loader may ignore LD_PRELOAD, for example if the executable has file capabilities. */
        return "LD_PRELOAD has no effect";
    }
    char path[PATH_MAX] = ""; /* the executable's real path, so that the process keeps its name */
    char *list;
    if (readlink("/proc/self/exe", path, sizeof(path) - 1) < 0 ||
        asprintf(&list, C_LIBRARY " %s", others != NULL ? others : "") < 0) {
        return strerror(errno);
    }
    if (setenv("LD_PRELOAD", list, 1) == 0) {
        execv(path, argv);
    }
    const char *reason = strerror(errno);
    free(list);
    return reason;
}

bool tn__daemon_ensure_sound_allocator(char **argv)
{
    if (!tn__memory_has_faulty_allocator()) {
        return true;
    }
    fprintf(stderr,
            "%stenured: " TN_MEMORY_FAULTY_ALLOCATOR
            ", and the switch to the C library's allocator has failed: %s. Install a later "
            "mimalloc, or build tenured on this machine\n",
            tn__journal_stderr(TN_LEVEL_ERROR), execute_with_c_allocator(argv));
    return false;
}
