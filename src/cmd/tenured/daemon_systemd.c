/* See daemon_systemd.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_systemd.h"

#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "flags/messages.h"
#include "node/node_health.h"

/*
 * Longest interval between two checks by the watchdog thread, in microseconds. The interval is a
 * quarter of systemd's WatchdogSec= if that is shorter.
 */
#define CHECK_US_MAX 1000000ULL

static struct sockaddr_un address;
static socklen_t address_bytes; /* 0: there is no systemd */

static pthread_mutex_t watched_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct tn_node *watched;
static unsigned long long check_us;

static void find_address(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || path[0] == '\0' || strlen(path) >= sizeof(address.sun_path)) {
        return;
    }
    address.sun_family = AF_UNIX;
    memcpy(address.sun_path, path, strlen(path));
    if (path[0] == '@') {
        address.sun_path[0] = '\0'; /* a socket in Linux's abstract namespace */
    }
    address_bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
}

static bool has_systemd(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_address);
    return address_bytes != 0;
}

/*
 * Send a status message to systemd. The socket is created once and stays open, so this still works
 * when the process has run out of file descriptors.
 */
static void notify(const char *text)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static int file = -1;
    pthread_mutex_lock(&mutex);
    if (has_systemd() && file < 0) {
        file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    }
    if (file >= 0) { /* a failed send is ignored: systemd has its own timeouts */
        (void)sendto(file, text, strlen(text), MSG_NOSIGNAL, (const struct sockaddr *)&address,
                     address_bytes);
    }
    pthread_mutex_unlock(&mutex);
}

void tn__systemd_notify_started(const char *waits_for)
{
    char text[1100];
    snprintf(text, sizeof(text), "READY=1\nSTATUS=%s", waits_for);
    notify(text);
}

void tn__systemd_watch(struct tn_node *node)
{
    pthread_mutex_lock(&watched_mutex);
    watched = node;
    pthread_mutex_unlock(&watched_mutex);
}

static void *run_watchdog(void *unused)
{
    const struct timespec pause = {.tv_sec = (time_t)(check_us / 1000000),
                                   .tv_nsec = (long)(check_us % 1000000 * 1000)};
    for (uint64_t former = UINT64_MAX;; nanosleep(&pause, NULL)) {
        pthread_mutex_lock(&watched_mutex);
        uint64_t ticks = watched != NULL ? tn__node_ticks(watched) : UINT64_MAX;
        pthread_mutex_unlock(&watched_mutex);
        if (ticks == UINT64_MAX || ticks != former) {
            notify("WATCHDOG=1");
        }
        former = ticks;
    }
    return unused;
}

bool tn__systemd_start_watchdog(void)
{
    const char *limit = getenv("WATCHDOG_USEC");
    const char *process = getenv("WATCHDOG_PID");
    check_us = limit != NULL ? strtoull(limit, NULL, 10) / 4 : 0;
    if (!has_systemd() || check_us == 0 ||
        (process != NULL && strtol(process, NULL, 10) != getpid())) {
        return true;
    }
    check_us = check_us < CHECK_US_MAX ? check_us : CHECK_US_MAX;
    sigset_t all;
    sigset_t former;
    pthread_t thread;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &former);
    int error = pthread_create(&thread, NULL, run_watchdog, NULL);
    pthread_sigmask(SIG_SETMASK, &former, NULL);
    if (error != 0) {
        tn__message(TN_LEVEL_ERROR, "the thread for systemd's watchdog can't be started: %s",
                    strerror(error));
        return false;
    }
    pthread_detach(thread);
    return true;
}
