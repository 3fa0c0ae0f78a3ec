/* See daemon_systemd.h. */
#define _GNU_SOURCE
#include "cmd/tenured/daemon_systemd.h"

#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/common/cmd_notify.h"
#include "node/flags/messages.h"
#include "node/runtime/node_health.h"

/*
 * Longest interval between two checks by the watchdog thread, in microseconds. The interval is a
 * quarter of systemd's WatchdogSec= if that is shorter.
 */
#define CHECK_US_MAX 1000000ULL

static pthread_mutex_t watched_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct tn_node *watched;
static unsigned long long check_us;

void tn__systemd_notify_started(const char *waits_for)
{
    char text[1100];
    snprintf(text, sizeof(text), "READY=1\nSTATUS=%s", waits_for);
    tn__notify_send(text);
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
            tn__notify_send("WATCHDOG=1");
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
    if (!tn__notify_has_socket() || check_us == 0 ||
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
