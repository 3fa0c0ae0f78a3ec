/* Shifts the wall clock of a process. The file WALL_CLOCK_FILE holds the shift in seconds. It is
 * read at each call, so a test can make the clock jump. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* These replace the C library's functions. tenured reads the first, and OpenSSL the second. */
int shifted_clock(clockid_t clock, struct timespec *now) __asm__("clock_gettime");
time_t shifted_seconds(time_t *seconds) __asm__("time");

int shifted_clock(clockid_t clock, struct timespec *now)
{
    int status = (int)syscall(SYS_clock_gettime, clock, now);
    const char *path = clock == CLOCK_REALTIME ? getenv("WALL_CLOCK_FILE") : NULL;
    int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file >= 0) {
        char text[32] = "";
        now->tv_sec += read(file, text, sizeof(text) - 1) > 0 ? strtoll(text, NULL, 10) : 0;
        close(file);
    }
    return status;
}

time_t shifted_seconds(time_t *seconds)
{
    struct timespec now = {0};
    shifted_clock(CLOCK_REALTIME, &now);
    if (seconds != NULL) {
        *seconds = now.tv_sec;
    }
    return now.tv_sec;
}
