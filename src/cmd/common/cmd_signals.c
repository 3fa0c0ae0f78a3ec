/* Signals sent to `tenure`: see cmd_signals.h. */
#define _GNU_SOURCE
#include "cmd/common/cmd_signals.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <unistd.h>

#include "common/base/assert.h"

enum state { EXIT = 0, NOTE, FORWARD };

/* What the handler reads and writes: it can be given nothing. */
static volatile sig_atomic_t state;
static volatile sig_atomic_t noted;
static volatile sig_atomic_t has_ctrl_c; /* the terminal has sent SIGINT */
static volatile sig_atomic_t leads_session;
static int ends[2] = {-1, -1};
static const struct tn__guard *volatile forward_to;
static struct tn_client *volatile to_cancel;
static volatile sig_atomic_t defers_end;
static volatile sig_atomic_t deferred; /* the last such signal */
static volatile sig_atomic_t owed;     /* the last one that has not reached the command */

static sigset_t before_hold;

/* With SIGPIPE handled, a write to a closed pipe fails instead of ending a program that holds a
 * lock. SIGTSTP is added when a command runs: until then Ctrl-Z stops this program as any other. */
static const int handled[] = {SIGINT,  SIGTERM, SIGHUP,  SIGQUIT, SIGUSR1,
                              SIGUSR2, SIGCONT, SIGPIPE, SIGWINCH};

static bool asks_to_end(int number)
{
    switch (number) {
    case SIGINT:
    case SIGTERM:
    case SIGQUIT:
        return true;
    case SIGHUP:
    case SIGUSR1:
    case SIGUSR2:
        return state != FORWARD;
    case SIGPIPE:
        return state == EXIT; /* the reader of the output has gone */
    default:
        return false;
    }
}

/* The first process of a container survives the signal, and leaves by itself. */
_Noreturn void tn__signals_end_by(int number)
{
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    signal(number, SIG_DFL);
    raise(number);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    _exit(128 + number);
}

/* Did the terminal send the signal to this program's whole process group? A hangup goes to the
 * leader of the session alone. */
static bool is_from_terminal(int number, const siginfo_t *info)
{
    bool is_hangup = number == SIGHUP || number == SIGCONT;
    return info->si_code == SI_KERNEL && !(is_hangup && leads_session);
}

/* The default action of SIGTSTP, from its handler. Returns when the program is continued. */
static void suspend(void)
{
    const struct sigaction plain = {.sa_handler = SIG_DFL};
    struct sigaction before;
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, SIGTSTP);
    sigaction(SIGTSTP, &plain, &before);
    raise(SIGTSTP);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    sigaction(SIGTSTP, &before, NULL);
}

static void forward(int number, const siginfo_t *info)
{
    bool has_arrived = forward_to->shares_group && is_from_terminal(number, info);
    if (defers_end && (number == SIGINT || number == SIGTERM)) {
        deferred = number;
        owed = has_arrived ? owed : number;
    } else if (!has_arrived) {
        tn__guard_signal(forward_to, number);
    }
    if (asks_to_end(number)) {
        tn__guard_limit_linger(forward_to);
    }
    if (forward_to->shares_group && number == SIGTSTP) {
        suspend(); /* the shell waits for this process to stop */
    }
}

static void on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    int kept = errno;
    if (number == SIGINT && is_from_terminal(number, info)) {
        has_ctrl_c = 1;
    }
    if (state == FORWARD && number != SIGPIPE) {
        forward(number, info);
    }
    if (asks_to_end(number)) {
        if (state == EXIT) {
            tn__signals_end_by(number);
        }
        noted = number;
        tn_client_cancel(to_cancel);
        ssize_t written = write(ends[1], "", 1);
        tn_maybe(written == 1); /* a full pipe is readable as well */
    }
    errno = kept;
}

static void handle(int number)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_RESTART | SA_SIGINFO};
    struct sigaction before;
    if (sigaction(number, NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
        sigaction(number, &action, NULL);
    }
}

void tn__signals_open(void)
{
    state = EXIT;
    leads_session = getsid(0) == getpid();
    signal(SIGCHLD, SIG_DFL); /* ignored, it would take the guardian's status away */
    for (size_t i = 0; i < sizeof(handled) / sizeof(handled[0]); i++) {
        handle(handled[i]);
    }
}

int tn__signals_note(void)
{
    if (ends[0] < 0 && pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        return -1;
    }
    struct sigaction action = {.sa_handler = SIG_DFL};
    struct sigaction before;
    if (sigaction(SIGTSTP, NULL, &before) == 0 && before.sa_sigaction == on_signal) {
        sigaction(SIGTSTP, &action, NULL);
    }
    state = NOTE;
    forward_to = NULL;
    return ends[0];
}

int tn__signals_noted(void)
{
    return noted;
}

void tn__signals_hold(void)
{
    sigset_t all;
    handle(SIGTSTP);
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before_hold);
}

void tn__signals_go_on(const struct tn__guard *guard)
{
    tn_assert(state == NOTE);
    forward_to = guard;
    state = guard == NULL ? NOTE : FORWARD;
    sigprocmask(SIG_SETMASK, &before_hold, NULL);
}

void tn__signals_cancel(struct tn_client *client)
{
    to_cancel = client;
    if (noted != 0) {
        tn_client_cancel(client);
    }
}

void tn__signals_defer(bool defers)
{
    defers_end = defers;
    if (!defers && owed != 0 && state == FORWARD) {
        tn__guard_signal(forward_to, owed);
    }
    owed = 0;
}

bool tn__signals_has_deferred(void)
{
    char bytes[64];
    while (read(ends[0], bytes, sizeof(bytes)) > 0) {
    }
    return deferred != 0;
}

void tn__signals_repeat_ctrl_c(int status)
{
    if (status == 128 + SIGINT && has_ctrl_c && !leads_session) {
        tn__signals_end_by(SIGINT);
    }
}
