/* A service that uses tenure/client.h as the guide shows: client_service THREADS SECONDS.
 *
 * Each thread counts up in a key of its own, with that time limit for each put. The service
 * holds a lock of each kind, and watches the keys. A count advances only after TN_OK, so the watch
 * must see each number exactly once.
 *
 * For each line on standard input, the service prints "puts N" when each thread has made another
 * put. At the end of the input it stops. Each fault is a line on standard error. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/client.h>

#define THREADS_MAX 64
#define PREFIX "service/"
#define PATIENCE_NS (30 * TN_SECOND)

static struct tn_client *client;
static tn_time limit_ns;
static atomic_bool is_stopping;
static atomic_int faults;

static struct counter {
    pthread_t thread;
    atomic_long written;
    atomic_long seen;
} counters[THREADS_MAX];
static long counters_count;

static void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    faults++;
}

static void *count(void *argument)
{
    struct counter *counter = argument;
    char key[32];
    char value[32];
    char why[512];
    snprintf(key, sizeof(key), PREFIX "%td", counter - counters);
    while (!is_stopping) {
        int length = snprintf(value, sizeof(value), "%ld", counter->written + 1);
        int error = tn_client_put(client, key, value, (size_t)length, TN_IF_ANY, limit_ns, NULL,
                                  why, sizeof(why));
        if (error == TN_OK) {
            counter->written++;
        } else if (error != TN_ERROR_TIMEOUT) { /* that put was not done, and is repeated */
            fail(tn_err_name(error), why);
        }
        usleep(1000 * (useconds_t)counters_count);
    }
    return NULL;
}

static void *follow(void *watch)
{
    const struct tn_watch_event *event;
    char why[512];
    for (;;) {
        int error = tn_watch_next(watch, TN_SECOND, &event, why, sizeof(why));
        if (error == TN_ERROR_CANCELLED) {
            return NULL;
        }
        if (error == TN_ERROR_TIMEOUT) {
            continue;
        }
        if (error != TN_OK || event->kind != TN_WATCH_PUT) {
            fail("the watch has a gap", why);
            return NULL;
        }
        struct counter *counter = &counters[strtol(event->pair.key + strlen(PREFIX), NULL, 10)];
        long number = strtol(event->pair.value, NULL, 10);
        if (number != counter->seen + 1) {
            fail("a put is missing or repeated", event->pair.key);
        }
        counter->seen = number;
    }
}

static void await(const atomic_long *number, long least, const char *what)
{
    tn_time end = tn_client_now() + PATIENCE_NS;
    while (*number < least && tn_client_now() < end) {
        usleep(1000);
    }
    if (*number < least) {
        fail(what, "it makes no progress");
        exit(1);
    }
}

static long await_puts(void)
{
    long sum = 0;
    for (long i = 0; i < counters_count; i++) {
        await(&counters[i].written, counters[i].written + 1, "a thread");
        sum += counters[i].written;
    }
    return sum;
}

static void need(int error, const char *why)
{
    if (error != TN_OK) {
        fail(tn_err_name(error), why);
        exit(1);
    }
}

int main(int argc, char **argv)
{
    static const char *const kinds[2][2] = {{NULL}, {"durable", NULL}};
    static const char *const names[2] = {"plain", "durable"};
    struct tn_lock *locks[2];
    struct tn_watch *watch;
    pthread_t watcher;
    int64_t revision;
    char why[512];
    counters_count = argc == 3 ? strtol(argv[1], NULL, 10) : 0;
    if (counters_count < 1 || counters_count > THREADS_MAX) {
        return 2;
    }
    limit_ns = strtoull(argv[2], NULL, 10) * TN_SECOND;
    need(tn_client_open(NULL, NULL, NULL, &client, why, sizeof(why)), why);
    for (int i = 0; i < 2; i++) {
        need(tn_client_lock(client, names[i], kinds[i], PATIENCE_NS, &locks[i], why, sizeof(why)),
             why);
    }
    need(tn_client_put(client, "start", "", 0, TN_IF_ANY, PATIENCE_NS, &revision, why, sizeof(why)),
         why);
    need(tn_client_watch(client, PREFIX, true, revision + 1, &watch, why, sizeof(why)), why);
    pthread_create(&watcher, NULL, follow, watch);
    for (long i = 0; i < counters_count; i++) {
        pthread_create(&counters[i].thread, NULL, count, &counters[i]);
    }
    for (char line[16]; fgets(line, sizeof(line), stdin) != NULL;) {
        printf("puts %ld\n", await_puts());
        fflush(stdout);
    }
    is_stopping = true;
    for (long i = 0; i < counters_count; i++) {
        pthread_join(counters[i].thread, NULL);
        await(&counters[i].seen, counters[i].written, "the watch");
    }
    for (int i = 0; i < 2; i++) {
        if (!tn_lock_held(locks[i], NULL, NULL)) {
            fail("a lock is lost", names[i]);
        }
        need(tn_lock_close(locks[i], why, sizeof(why)), why);
    }
    tn_client_cancel(client);
    pthread_join(watcher, NULL);
    tn_watch_close(watch);
    tn_client_close(client);
    return faults != 0;
}
