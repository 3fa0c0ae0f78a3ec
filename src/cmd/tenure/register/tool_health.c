/* See tool_health.h. */
#define _GNU_SOURCE
#include "cmd/tenure/register/tool_health.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/numbers.h"
#include "cmd/common/cmd_guard_group.h"
#include "cmd/common/cmd_print.h"
#include "common/os/clock.h"
#include "common/os/journal.h"

#define STARTING_PAUSE_NS (200 * TN_MILLISECOND)

struct tn__health tn__health_begin(const char *command, tn_time interval_ns)
{
    return (struct tn__health){.command = command,
                               .interval_ns = interval_ns,
                               .slow_at = tn__clock_now() + 3 * interval_ns,
                               .errors = -1};
}

bool tn__health_is_good(const struct tn__health *health)
{
    return health->state == TN_HEALTH_PASSING || health->state == TN_HEALTH_DOUBTED;
}

/* ---- Results --------------------------------------------------------------------------------- */

static void pass(struct tn__health *health)
{
    if (!tn__health_is_good(health)) {
        tn__cmd_print(stderr, "%stenure: the check has succeeded\n",
                      tn__journal_stderr(TN_LEVEL_INFO));
    }
    health->state = TN_HEALTH_PASSING;
}

static void fail(struct tn__health *health, const char *reason)
{
    tn_time now = tn__clock_now();
    const char *news = NULL;
    if (health->state == TN_HEALTH_PASSING) {
        health->state = TN_HEALTH_DOUBTED;
    } else if (health->state == TN_HEALTH_DOUBTED) {
        health->state = TN_HEALTH_FAILING;
        news = "has failed twice, so the key is removed";
    } else if (health->state == TN_HEALTH_STARTING) {
        health->due_at = tn__smaller(health->due_at, now + STARTING_PAUSE_NS);
        if (now >= health->slow_at) {
            health->slow_at = TN_TIME_NEVER;
            news = "has not succeeded yet, so the key is not written";
        }
    }
    if (news != NULL) {
        tn__cmd_print(stderr, "%stenure: the check %s: %s%s%s\n",
                      tn__journal_stderr(TN_LEVEL_WARNING), news, reason,
                      health->said[0] != '\0' ? ": " : "", health->said);
    }
}

/* ---- One run --------------------------------------------------------------------------------- */

static void close_errors(struct tn__health *health)
{
    if (health->errors >= 0) {
        (void)close(health->errors);
    }
    health->errors = -1;
}

/* One read at a time, so that an endless output does not delay the kill. */
static void read_errors(struct tn__health *health)
{
    char bytes[4096];
    ssize_t count = health->errors >= 0 ? read(health->errors, bytes, sizeof(bytes)) : 0;
    for (ssize_t i = 0; i < count; i++) {
        if (bytes[i] == '\n' || bytes[i] == '\r') {
            health->column = 0;
        } else if (health->column < sizeof(health->said) - 1) {
            health->said[health->column++] = bytes[i];
            health->said[health->column] = '\0';
        }
    }
    if (count == 0) {
        close_errors(health);
    }
}

[[noreturn]] static void become_run(const char *command, int errors, pid_t parent)
{
    sigset_t none;
    int nowhere = open("/dev/null", O_RDWR | O_CLOEXEC);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)sigemptyset(&none);
    if (getppid() == parent && dup2(errors, STDERR_FILENO) >= 0 && nowhere >= 0 &&
        dup2(nowhere, STDIN_FILENO) >= 0 && dup2(nowhere, STDOUT_FILENO) >= 0) {
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        (void)execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        (void)dprintf(STDERR_FILENO, "/bin/sh cannot be run");
    }
    _exit(TN_CMD_NOT_EXECUTABLE);
}

static void begin_run(struct tn__health *health)
{
    int ends[2];
    pid_t parent = getpid();
    health->said[0] = '\0';
    health->column = 0;
    health->due_at = tn__clock_now() + health->interval_ns;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        fail(health, strerror(errno));
        return;
    }
    pid_t pid = fork();
    int reason = errno;
    if (pid == 0) {
        become_run(health->command, ends[1], parent);
    }
    (void)close(ends[1]);
    health->errors = ends[0];
    if (pid < 0) {
        close_errors(health);
        fail(health, strerror(reason));
        return;
    }
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    (void)setpgid(pid, pid); /* the child does it, too: either may be first */
    health->pid = pid;
}

/* The caller reaps it like any orphan. So a run that SIGKILL does not end delays nothing. */
static void kill_run(struct tn__health *health)
{
    if (health->pid != 0) {
        (void)kill(-health->pid, SIGKILL);
    }
    health->pid = 0;
    close_errors(health);
}

void tn__health_tend(struct tn__health *health)
{
    read_errors(health);
    if (tn__clock_now() < health->due_at) {
        return;
    }
    if (health->pid != 0) {
        kill_run(health);
        fail(health, "it has taken over a third of the TTL");
    }
    begin_run(health);
}

void tn__health_reaped(struct tn__health *health, int status)
{
    char reason[32];
    read_errors(health);
    close_errors(health);
    health->pid = 0;
    if (status == 0) {
        pass(health);
        return;
    }
    if (WEXITSTATUS(status) == TN_CMD_NOT_FOUND && health->slow_at != TN_TIME_NEVER) {
        health->slow_at = 0; /* a mistyped check does not get better */
    }
    (void)snprintf(reason, sizeof(reason), "%s %d", WIFSIGNALED(status) ? "signal" : "status",
                   WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    fail(health, reason);
}

void tn__health_end(struct tn__health *health)
{
    kill_run(health);
    health->due_at = TN_TIME_NEVER;
}
