/* Process 1 of a container, as the parent of the server: see daemon_init.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_init.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/flags/messages.h"

/* The longest wait, in seconds, for other processes after the server has ended. The process that
 * reports the server's crash to the peers needs 2 s. */
#define LINGER_S_MAX 3U

/* A shell adds this to the number of the signal that ended a program. */
#define STATUS_OF_SIGNAL 128

/* Forward signals to the server process, and reap child processes. Returns the server's exit status
 * when no child is left, or LINGER_S_MAX seconds after the server has ended. The signals in `taken`
 * must be blocked. */
static int supervise(pid_t server, const sigset_t *taken)
{
    int status = -1; /* the server's exit status; -1 while it runs */
    for (;;) {
        int number = sigwaitinfo(taken, NULL);
        if (number == SIGALRM && status >= 0) {
            return status;
        }
        if (number > 0 && number != SIGCHLD && status < 0) {
            kill(server, number);
        }
        int how = 0;
        pid_t ended = 0;
        while ((ended = waitpid(-1, &how, WNOHANG)) > 0) {
            if (ended == server && status < 0) {
                status = WIFEXITED(how) ? WEXITSTATUS(how) : STATUS_OF_SIGNAL + WTERMSIG(how);
                alarm(LINGER_S_MAX);
            }
        }
        if (ended < 0) { /* no child is left */
            return status;
        }
    }
}

void tn__daemon_leave_process_one(void)
{
    if (getpid() != 1) {
        return;
    }
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGALRM, SIGCHLD};
    sigset_t taken;
    sigset_t before;
    sigemptyset(&taken);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        sigaddset(&taken, numbers[i]);
    }
    signal(SIGCHLD, SIG_DFL); /* ignoring SIGCHLD would discard the child's exit status */
    sigprocmask(SIG_BLOCK, &taken, &before);
    pid_t server = fork();
    if (server > 0) {
        _exit(supervise(server, &taken));
    }
    if (server == 0) {
        /* A terminal sends Ctrl-C to a whole process group. The server must get it only once,
         * because a second signal ends it before it has released its locks. */
        setpgid(0, 0);
    } else {
        tn__message(TN_LEVEL_WARNING,
                    "the server stays process 1 (fork: %s): if it crashes as the leader, failover "
                    "waits until its lease has expired",
                    strerror(errno));
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
}
