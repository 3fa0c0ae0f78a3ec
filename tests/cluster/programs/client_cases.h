/* What the programs with the cases of client_calls.test.py share.
 *
 * The environment names the server. A case that passes prints nothing. Standard input is a socket
 * to the script, which carries out what a client can't do, such as a forced unlock. */
#ifndef TN_TESTS_CLIENT_CASES_H
#define TN_TESTS_CLIENT_CASES_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <err.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/client.h>

#define LONG (60 * TN_SECOND)        /* for a call that must succeed */
#define SHORT (100 * TN_MILLISECOND) /* for a call that can't succeed */
#define TTL "ttl=120s"
#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define WHY why, sizeof(why)
#define CHECK(holds) check(holds, #holds, __LINE__)
#define OK(call) CHECK(is_error(call, TN_OK, ""))
#define FAILS(call, error, reason) CHECK(is_error(call, TN_ERROR_##error, reason))

enum { FILES_MAX = 1024 };

static _Thread_local char why[1024];
static struct tn_client *client; /* opened before each case, and closed after it */

static inline void check(bool holds, const char *text, int line)
{
    if (!holds) {
        warnx("line %d: %s\nwhy: %s", line, text, why);
        _exit(1);
    }
}

/* An error must have a reason, which contains `reason`. */
static inline bool is_error(int error, int expected, const char *reason)
{
    if (error != expected) {
        warnx("the result is %d, not %d", error, expected);
    }
    return error == expected && (error == TN_OK || (*why != '\0' && strstr(why, reason) != NULL));
}

/* Returns when the script has carried out the request. */
static inline void script(const char *request)
{
    char done;
    CHECK(dprintf(STDIN_FILENO, "%s\n", request) > 0 && read(STDIN_FILENO, &done, 1) == 1);
}

static inline bool is_readable(int descriptor, tn_time wait)
{
    struct pollfd input = {.fd = descriptor, .events = POLLIN};
    return poll(&input, 1, (int)(wait / TN_MILLISECOND)) == 1 && input.revents == POLLIN;
}

static inline void reopen(const char *const *options)
{
    tn_client_close(client);
    OK(tn_client_open(options, NULL, NULL, &client, WHY));
}

static inline int64_t put(const char *key, const char *value, int64_t if_revision)
{
    int64_t revision = 0;
    OK(tn_client_put(client, key, value, strlen(value), if_revision, LONG, &revision, WHY));
    return revision;
}

static inline bool has(const char *key, const void *value, size_t bytes, int64_t revision)
{
    struct tn_pair *pair;
    OK(tn_client_get(client, key, LONG, &pair, WHY));
    bool is_equal = pair->key_bytes == strlen(key) && strcmp(pair->key, key) == 0 &&
                    pair->value_bytes == bytes && memcmp(pair->value, value, bytes) == 0 &&
                    pair->value[bytes] == '\0' && pair->revision == revision;
    free(pair);
    return is_equal;
}

static inline struct tn_lock *take(const char *name, const char *const *options)
{
    struct tn_lock *lock;
    OK(tn_client_lock(client, name, options, LONG, &lock, WHY));
    CHECK(tn_lock_held(lock, NULL, NULL) && !is_readable(tn_lock_fd(lock), 0));
    return lock;
}

static inline struct tn_watch *watch_prefix(const char *prefix, int64_t revision)
{
    struct tn_watch *watch;
    OK(tn_client_watch(client, prefix, true, revision, &watch, WHY));
    return watch;
}

static inline bool comes(struct tn_watch *watch, enum tn_watch_kind kind, const char *key,
                         const char *value, int64_t revision)
{
    const struct tn_watch_event *event;
    CHECK(is_readable(tn_watch_fd(watch), LONG));
    OK(tn_watch_next(watch, 0, &event, WHY));
    const struct tn_pair *pair = &event->pair;
    snprintf(WHY, "event %d: %s=%.99s at %lld", event->kind, pair->key, pair->value,
             (long long)pair->revision);
    return event->kind == kind && strcmp(pair->key, key) == 0 && strcmp(pair->value, value) == 0 &&
           pair->revision == revision;
}

/* All descriptors of the library must be closed by exec(). */
static inline int count_descriptors(void)
{
    int count = 0;
    for (int descriptor = STDERR_FILENO + 1; descriptor < FILES_MAX; descriptor++) {
        int flags = fcntl(descriptor, F_GETFD);
        CHECK(flags < 0 || (flags & FD_CLOEXEC) != 0);
        count += flags >= 0;
    }
    return count;
}

/* ---- The program ----------------------------------------------------------------------------- */

struct signals {
    sighandler_t handlers[NSIG];
    int is_blocked[NSIG];
};

static inline struct signals read_signals(void)
{
    struct signals signals = {0};
    sigset_t mask;
    pthread_sigmask(SIG_BLOCK, NULL, &mask);
    for (int number = 1; number < NSIG; number++) {
        struct sigaction action = {0};
        sigaction(number, NULL, &action);
        signals.handlers[number] = action.sa_handler;
        signals.is_blocked[number] = sigismember(&mask, number);
    }
    return signals;
}

#define CASE(name) {#name, name}

struct client_case {
    const char *name;
    void (*run)(void);
};

static inline int run_case(const struct client_case *cases, size_t count, int argc, char **argv)
{
    for (size_t i = 0; argc == 2 && i < count; i++) {
        if (strcmp(cases[i].name, argv[1]) == 0) {
            struct signals before = read_signals();
            reopen(NULL);
            cases[i].run();
            tn_client_close(client);
            struct signals after = read_signals();
            CHECK(memcmp(before.handlers, after.handlers, sizeof(after.handlers)) == 0);
            CHECK(memcmp(before.is_blocked, after.is_blocked, sizeof(after.is_blocked)) == 0);
            CHECK(count_descriptors() == 0);
            return 0;
        }
    }
    errx(2, "usage: %s CASE", argv[0]);
}

#endif
