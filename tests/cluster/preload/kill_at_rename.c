/* A library for LD_PRELOAD that ends the process by SIGKILL before it renames a file whose name
 * contains the text of TN_KILL_AT. With TN_STOP_AT, the signal is SIGSTOP. */
#define _GNU_SOURCE
#include <signal.h>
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
    if (text != NULL && strstr(from, text) != NULL) {
        kill(getpid(), SIGSTOP);
    }
    return (int)syscall(SYS_renameat2, from_directory, from, to_directory, to, 0);
}
