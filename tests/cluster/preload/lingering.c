/* Keeps tenured in two states that otherwise last only a moment.
 *
 * Removed: the signal by which it stops itself is dropped.
 * Stopping: its clock stands still once the file LINGERING_FILE exists, so no wait ends. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000

/* These replace the C library's functions. */
int held_clock(clockid_t clock, struct timespec *now) __asm__("clock_gettime");
int kill_others(pid_t process, int number) __asm__("kill");

int held_clock(clockid_t clock, struct timespec *now)
{
    static _Atomic int64_t held_ns; /* 0: the clock runs */
    int status = (int)syscall(SYS_clock_gettime, clock, now);
    const char *path = clock == CLOCK_BOOTTIME ? getenv("LINGERING_FILE") : NULL;
    if (path != NULL && access(path, F_OK) == 0) {
        int64_t none = 0;
        /* A second ahead, because another thread may just have read a later time. */
        atomic_compare_exchange_strong(&held_ns, &none,
                                       (now->tv_sec + 1) * SECOND_NS + now->tv_nsec);
        *now = (struct timespec){held_ns / SECOND_NS, held_ns % SECOND_NS};
    }
    return status;
}

int kill_others(pid_t process, int number)
{
    return process == getpid() && number == SIGTERM ? 0 : (int)syscall(SYS_kill, process, number);
}
