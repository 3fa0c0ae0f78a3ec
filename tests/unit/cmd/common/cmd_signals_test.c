/* The one handler of cmd_signals.h, in a child process for each test. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/common/cmd_guard.h"
#include "cmd/common/cmd_signals.h"
#include "common/os/clock.h"

/* Run `body` in a child; its exit status, or 128 and the number of the signal that ended it. */
static int in_a_child(int (*body)(void))
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        signal(SIGINT, SIG_DFL);
        _exit(body());
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

static int is_readable(int descriptor)
{
    struct pollfd wait = {.fd = descriptor, .events = POLLIN};
    return poll(&wait, 1, 0) == 1;
}

static int end_at_once(void)
{
    tn__signals_open();
    raise(SIGWINCH);
    raise(SIGTERM);
    return 1;
}

static void at_first_a_signal_ends_the_program(void **state)
{
    (void)state;
    assert_int_equal(in_a_child(end_at_once), 128 + SIGTERM);
}

static int note(void)
{
    signal(SIGHUP, SIG_DFL); /* the tests may run under nohup */
    tn__signals_open();
    int wake = tn__signals_note();
    raise(SIGWINCH);
    raise(SIGPIPE);
    if (wake < 0 || is_readable(wake) || tn__signals_noted() != 0) {
        return 1;
    }
    raise(SIGHUP);
    return is_readable(wake) && tn__signals_noted() == SIGHUP ? 0 : 2;
}

static void a_noted_signal_wakes_every_wait(void **state)
{
    (void)state;
    assert_int_equal(in_a_child(note), 0);
}

static int ignore(void)
{
    signal(SIGHUP, SIG_IGN);
    tn__signals_open();
    raise(SIGHUP);
    tn__signals_note();
    raise(SIGHUP);
    return tn__signals_noted();
}

static void what_was_ignored_stays_ignored(void **state)
{
    (void)state;
    assert_int_equal(in_a_child(ignore), 0);
}

static int hold_back(void)
{
    tn__signals_open();
    tn__signals_note();
    tn__signals_hold();
    raise(SIGTERM);
    if (tn__signals_noted() != 0) {
        return 1;
    }
    tn__signals_go_on(NULL);
    return tn__signals_noted() == SIGTERM ? 0 : 2;
}

static void a_signal_that_is_held_back_is_not_lost(void **state)
{
    (void)state;
    assert_int_equal(in_a_child(hold_back), 0);
}

/* A signal comes while the command is being started: it belongs to the command. */
static int pass_on(void)
{
    struct tn__guard guard;
    struct tn__guard_lease lease = {.token = 1};
    struct tn__guard_report report = {0};
    char shell[] = "/bin/sh";
    char flag[] = "-c";
    char script[] = "sleep 1000";
    char *argv[] = {shell, flag, script, NULL};
    tn__signals_open();
    tn__signals_note();
    if (!tn__guard_open(&guard, argv, false, NULL)) {
        return 1;
    }
    tn__signals_hold();
    raise(SIGUSR1);
    tn_time far = tn__clock_now() + 600 * TN_SECOND;
    if (!tn__guard_start(&guard, &lease, far, far)) {
        return 2;
    }
    tn__signals_go_on(&guard);
    while (report.kind != TN_GUARD_GONE && report.kind != TN_GUARD_DIED) {
        struct pollfd wait = {.fd = guard.reports, .events = POLLIN};
        poll(&wait, 1, -1);
        report = tn__guard_read(&guard);
    }
    tn__signals_note();
    tn__guard_close(&guard);
    bool passed = WIFSIGNALED(report.status) && WTERMSIG(report.status) == SIGUSR1;
    return !passed ? 3 : tn__signals_noted() != 0 ? 4 : 0;
}

static void a_signal_at_the_start_reaches_the_command(void **state)
{
    (void)state;
    assert_int_equal(in_a_child(pass_on), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(at_first_a_signal_ends_the_program),
        cmocka_unit_test(a_noted_signal_wakes_every_wait),
        cmocka_unit_test(what_was_ignored_stays_ignored),
        cmocka_unit_test(a_signal_that_is_held_back_is_not_lost),
        cmocka_unit_test(a_signal_at_the_start_reaches_the_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
