/* Threads and signals of common/os/thread.h: no write ends the program, and its handlers are its
 * own. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <tenure/error.h>

#include "common/node_os/file_posix.h"
#include "common/os/thread.h"

static _Atomic int handled;

static void on_signal(int number)
{
    atomic_store(&handled, number);
}

/* Write a byte at 8 KiB of a file that may have 4 KiB. */
static int write_beyond_the_limit(void)
{
    FILE *file = tmpfile();
    struct tn__files files = tn__file_posix();
    size_t done = 0;
    int error = files.operations->write(files.context, fileno(file), 8192, "x", 1, &done);
    fclose(file);
    return error;
}

static void *write_on_thread(void *error)
{
    *(int *)error = write_beyond_the_limit();
    return NULL;
}

/* In a process of its own, as the limit stays: its status is 0 if all is as expected. */
static int try_writes(void)
{
    const struct rlimit limit = {.rlim_cur = 4096, .rlim_max = 4096};
    setrlimit(RLIMIT_FSIZE, &limit);
    int error = 0;
    pthread_t thread;
    if (tn__thread_start(&thread, write_on_thread, &error) != 0 ||
        pthread_join(thread, NULL) != 0 || error != TN_ERROR_FILE_LIMIT) {
        return 1;
    }
    struct tn__signals signals;
    tn__thread_hold_signals(&signals);
    error = write_beyond_the_limit();
    tn__thread_release_signals(&signals);
    if (error != TN_ERROR_FILE_LIMIT) {
        return 2;
    }
    signal(SIGXFSZ, on_signal);
    (void)write_beyond_the_limit(); /* the program's own writes are as before */
    return atomic_load(&handled) == SIGXFSZ ? 0 : 3;
}

static void a_write_beyond_the_limit_is_an_error_and_no_signal(void **state)
{
    (void)state;
    pid_t child = fork();
    if (child == 0) {
        _exit(try_writes());
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void a_signal_that_was_pending_before_stays(void **state)
{
    (void)state;
    sigset_t pipe;
    struct tn__signals signals;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    signal(SIGPIPE, on_signal);
    pthread_sigmask(SIG_BLOCK, &pipe, NULL);
    raise(SIGPIPE);
    tn__thread_hold_signals(&signals);
    tn__thread_release_signals(&signals);
    assert_int_equal(atomic_load(&handled), 0);
    pthread_sigmask(SIG_UNBLOCK, &pipe, NULL);
    assert_int_equal(atomic_load(&handled), SIGPIPE);
    signal(SIGPIPE, SIG_DFL);
}

static void *look_at_mask(void *mask)
{
    pthread_sigmask(SIG_SETMASK, NULL, mask);
    return NULL;
}

static void a_thread_takes_no_signals_of_the_program(void **state)
{
    (void)state;
    sigset_t mask;
    pthread_t thread;
    assert_int_equal(tn__thread_start(&thread, look_at_mask, &mask), 0);
    pthread_join(thread, NULL);
    assert_true(sigismember(&mask, SIGTERM) && sigismember(&mask, SIGCHLD));
    assert_false(sigismember(&mask, SIGSEGV));
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    assert_false(sigismember(&mask, SIGTERM)); /* here nothing changes */
}

/* The words of struct sched_attr: size and policy, flags, nice value and priority, slice. */
static void look_at_slice(uint64_t words[6])
{
    memset(words, 0, 6 * sizeof(words[0]));
    assert_int_equal(syscall(SYS_sched_getattr, 0, words, 6 * sizeof(words[0]), 0), 0);
}

static void *look_at_own_slice(void *words)
{
    look_at_slice(words);
    return NULL;
}

static void *hurry(void *threads)
{
    uint64_t(*words)[6] = threads;
    pthread_t thread;
    look_at_slice(words[0]);
    tn__thread_hurry();
    look_at_slice(words[1]);
    if (tn__thread_start(&thread, look_at_own_slice, words[2]) == 0) {
        pthread_join(thread, NULL);
    }
    return NULL;
}

static void a_thread_in_a_hurry_has_a_short_slice_and_so_have_the_ones_it_starts(void **state)
{
    (void)state;
    uint64_t words[3][6];
    pthread_t thread;
    assert_int_equal(tn__thread_start(&thread, hurry, words), 0);
    pthread_join(thread, NULL);
    assert_int_equal(words[1][0], words[0][0]);
    assert_int_equal(words[1][2], words[0][2]);                   /* the nice value stays */
    assert_int_equal(words[1][3], words[0][3] == 0 ? 0 : 100000); /* 0: the kernel has no slices */
    assert_int_equal(words[2][3], words[1][3]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_write_beyond_the_limit_is_an_error_and_no_signal),
        cmocka_unit_test(a_signal_that_was_pending_before_stays),
        cmocka_unit_test(a_thread_takes_no_signals_of_the_program),
        cmocka_unit_test(a_thread_in_a_hurry_has_a_short_slice_and_so_have_the_ones_it_starts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
