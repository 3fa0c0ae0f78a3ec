/* A library for LD_PRELOAD that delays each write and sync while the file SLOW_FILE exists, by
 * SLOW_MS [20]. While the file HANG_FILE exists, they wait. With NO_RING the kernel seems to have
 * no io_uring, so a thread writes the log by these calls. */
/* The C library's headers give parameters reserved names. */
/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void delay(void)
{
    const char *path = getenv("SLOW_FILE");
    const char *hang = getenv("HANG_FILE");
    while (hang != NULL && access(hang, F_OK) == 0) {
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    if (path != NULL && access(path, F_OK) == 0) {
        const char *text = getenv("SLOW_MS");
        long ms = text != NULL ? strtol(text, NULL, 10) : 20;
        nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000}, NULL);
    }
}

ssize_t pwrite(int file, const void *bytes, size_t count, off_t offset)
{
    delay();
    return syscall(SYS_pwrite64, file, bytes, count, offset);
}

ssize_t pwrite64(int file, const void *bytes, size_t count, off_t offset)
{
    return pwrite(file, bytes, count, offset);
}

int fdatasync(int file)
{
    delay();
    return (int)syscall(SYS_fdatasync, file);
}

struct io_uring;
int io_uring_queue_init(unsigned entries, struct io_uring *ring, unsigned flags)
{
    int (*real)(unsigned, struct io_uring *, unsigned) =
        getenv("NO_RING") != NULL ? NULL : dlsym(RTLD_NEXT, "io_uring_queue_init");
    return real != NULL ? real(entries, ring, flags) : -ENOSYS;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
