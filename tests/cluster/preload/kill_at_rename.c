/* A library for LD_PRELOAD that ends the process by SIGKILL before it renames a file whose name
 * contains the text of TN_KILL_AT. With TN_STOP_AT, the first such rename gets SIGSTOP. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int renameat(int from_directory, const char *from, int to_directory, const char *to);

int renameat(int from_directory, const char *from, int to_directory, const char *to)
{
    const char *text = getenv("TN_KILL_AT");
    if (text != NULL && strstr(from, text) != NULL) {
        kill(getpid(), SIGKILL);
    }
    text = getenv("TN_STOP_AT");
    static atomic_flag has_stopped = ATOMIC_FLAG_INIT;
    if (text != NULL && strstr(from, text) != NULL && !atomic_flag_test_and_set(&has_stopped)) {
        kill(getpid(), SIGSTOP);
    }
    return (int)syscall(SYS_renameat2, from_directory, from, to_directory, to, 0);
}
