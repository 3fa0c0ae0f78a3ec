/* client_load_bench LOAD: a service on tenure/client.h, for client.py and python_client.py. The
 * environment has the client's options.
 *
 *   puts      In each batch, each thread writes one key. Prints the number of connections.
 *   watches   Opens watches of keys that do not change, prints their number when each has listed
 *             its key, and keeps them until the end of the standard input.
 *   registrations   Registers keys, prints their number, and keeps them likewise. */
#define _GNU_SOURCE
#include <err.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <tenure/client.h>

enum { THREADS = 50, BATCHES = 20, WATCHES = 100, REGISTRATIONS = 1000 };
#define LIMIT (60 * TN_SECOND)

static struct tn_client *client;
static pthread_barrier_t batch_begins;
static atomic_int connections;

/* The shared library calls this in place of libc's connect(). */
int counting_connect(int socket, const void *address, socklen_t length) __asm__("connect");

__attribute__((visibility("default"))) int counting_connect(int socket, const void *address,
                                                            socklen_t length)
{
    connections++;
    return (int)syscall(SYS_connect, socket, address, length);
}

static void *put_in_each_batch(void *unused)
{
    char why[512];
    for (int i = 0; i < BATCHES; i++) {
        pthread_barrier_wait(&batch_begins);
        if (tn_client_put(client, "/state", "v", 1, TN_IF_ANY, LIMIT, NULL, why, sizeof(why)) !=
            TN_OK) {
            errx(1, "%s", why);
        }
    }
    return unused;
}

static void run_puts(void)
{
    pthread_t threads[THREADS];
    pthread_barrier_init(&batch_begins, NULL, THREADS);
    for (int i = 0; i < THREADS; i++) {
        if (pthread_create(&threads[i], NULL, put_in_each_batch, NULL) != 0) {
            errx(1, "no thread can be started");
        }
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    if (connections == 0) {
        errx(1, "the connections were not counted: link with the shared library");
    }
    printf("%d\n", connections);
}

static void run_watches(void)
{
    char why[512];
    struct tn_watch *watches[WATCHES];
    const struct tn_watch_event *event;
    for (int i = 0; i < WATCHES; i++) {
        char key[32];
        snprintf(key, sizeof(key), "/setting%d", i);
        if (tn_client_watch(client, key, false, 0, &watches[i], why, sizeof(why)) != TN_OK ||
            tn_watch_next(watches[i], LIMIT, &event, why, sizeof(why)) != TN_OK ||
            tn_watch_next(watches[i], LIMIT, &event, why, sizeof(why)) != TN_OK) {
            errx(1, "%s", why);
        }
    }
    dprintf(STDOUT_FILENO, "%d\n", WATCHES);
    while (getchar() != EOF) {
    }
    for (int i = 0; i < WATCHES; i++) {
        if (tn_watch_next(watches[i], 0, &event, why, sizeof(why)) != TN_ERROR_TIMEOUT) {
            errx(1, "a watch was not idle: %s", why);
        }
        tn_watch_close(watches[i]);
    }
}

static void run_registrations(void)
{
    static const char value[100];
    char why[512];
    struct tn_registration *registrations[REGISTRATIONS];
    for (int i = 0; i < REGISTRATIONS; i++) {
        char key[32];
        snprintf(key, sizeof(key), "/instance%d", i);
        if (tn_client_register(client, key, value, sizeof(value), NULL, LIMIT, &registrations[i],
                               why, sizeof(why)) != TN_OK) {
            errx(1, "%s", why);
        }
    }
    dprintf(STDOUT_FILENO, "%d\n", REGISTRATIONS);
    while (getchar() != EOF) {
    }
    for (int i = 0; i < REGISTRATIONS; i++) {
        if (!tn_registration_active(registrations[i])) {
            errx(1, "a registration has expired");
        }
        if (tn_registration_close(registrations[i], why, sizeof(why)) != TN_OK) {
            errx(1, "%s", why);
        }
    }
}

int main(int argc, char **argv)
{
    char why[512] = "usage: client_load_bench puts|watches|registrations";
    const char *name = argc == 2 ? argv[1] : "";
    void (*run)(void) = strcmp(name, "puts") == 0            ? run_puts
                        : strcmp(name, "watches") == 0       ? run_watches
                        : strcmp(name, "registrations") == 0 ? run_registrations
                                                             : NULL;
    if (run == NULL || tn_client_open(NULL, NULL, NULL, &client, why, sizeof(why)) != TN_OK) {
        errx(2, "%s", why);
    }
    run();
    tn_client_close(client);
    return 0;
}
