/* The loads of locks_bench.c, through tenure/client.h:
 *
 *   client_locks_bench lease|durable own|fight|pass CLIENTS SECONDS PORT...
 *   client_locks_bench shared own|beside CLIENTS SECONDS PORT...
 *
 * Each client has a thread and a `struct tn_client` of its own. It knows all ports, and the first
 * ports of the clients are spread over the members. Two holders of one name end the program. It
 * prints one JSON object. The load `beside` is like `own`, but 1,000 other shared locks hold the
 * first client's name meanwhile. */
#define _GNU_SOURCE
#include <err.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <tenure/client.h>

#define CLIENTS_MAX 256
#define HOLDERS 1000
#define SAMPLES_MAX (1U << 22)
#define LIMIT (30 * TN_SECOND)

/* Before a lock passes, its waiter gets this many milliseconds to queue up. The pause varies, so
 * that the releases do not keep step with a timer of the server. */
#define PAUSE_MS_MIN 12
#define PAUSE_MS_SPREAD 5
/* The former holder queues up so much later, so that its requests do not delay the new holder. */
#define RETURN_MS 4

enum load { LOAD_OWN, LOAD_FIGHT, LOAD_PASS, LOAD_BESIDE, LOADS };

struct locker {
    pthread_t thread;
    struct tn_client *client;
    char name[32];
};

static enum load load;
static const char *lock_options[3];
static tn_time end_ns;
static tn_time samples[SAMPLES_MAX];
static atomic_uint samples_count;

/* These belong to the holder of a shared name. */
static atomic_bool is_held;
static _Atomic(const struct locker *) last_holder;
static _Atomic tn_time released_ns;

static bool is_contended()
{
    return load == LOAD_FIGHT || load == LOAD_PASS;
}

static void add_sample(tn_time began_ns)
{
    unsigned index = samples_count++;
    if (index >= SAMPLES_MAX) {
        errx(1, "there are more than %u samples: give fewer seconds", SAMPLES_MAX);
    }
    samples[index] = tn_client_now() - began_ns;
}

static struct tn_lock *acquire(const struct locker *locker)
{
    char why[512];
    struct tn_lock *lock;
    if (tn_client_lock(locker->client, locker->name, lock_options, LIMIT, &lock, why,
                       sizeof(why)) != TN_OK) {
        errx(1, "%s", why);
    }
    if (is_contended() && atomic_exchange(&is_held, true)) {
        errx(1, "two clients hold one lock");
    }
    return lock;
}

static void release(struct tn_lock *lock)
{
    char why[512];
    is_held = false;
    if (tn_lock_close(lock, why, sizeof(why)) != TN_OK) {
        errx(1, "%s", why);
    }
}

static void *run_cycles(void *argument)
{
    do {
        tn_time began_ns = tn_client_now();
        release(acquire(argument));
        add_sample(began_ns);
    } while (tn_client_now() < end_ns);
    return NULL;
}

static void *run_passes(void *argument)
{
    const struct locker *locker = argument;
    do {
        struct tn_lock *lock = acquire(locker);
        const struct locker *former = atomic_exchange(&last_holder, locker);
        if (former != NULL && former != locker) {
            add_sample(released_ns);
        }
        usleep(1000 * (PAUSE_MS_MIN + samples_count % PAUSE_MS_SPREAD));
        released_ns = tn_client_now();
        release(lock);
        usleep(1000 * RETURN_MS);
    } while (tn_client_now() < end_ns);
    return NULL;
}

/* A first lock opens the connections, and is not measured. */
static void open_locker(struct locker *locker, int index, char **ports, int ports_count)
{
    char endpoints[512] = "endpoints=";
    for (int i = 0; i < ports_count; i++) {
        size_t length = strlen(endpoints);
        snprintf(endpoints + length, sizeof(endpoints) - length, "%s127.0.0.1:%s", i > 0 ? "," : "",
                 ports[(index + i) % ports_count]);
    }
    const char *options[] = {endpoints, NULL};
    char why[512];
    if (tn_client_open(options, NULL, NULL, &locker->client, why, sizeof(why)) != TN_OK) {
        errx(1, "%s", why);
    }
    snprintf(locker->name, sizeof(locker->name), "%012d%04d", getpid(), is_contended() ? 0 : index);
    release(acquire(locker));
}

static int compare_times(const void *one, const void *other)
{
    tn_time a = *(const tn_time *)one;
    tn_time b = *(const tn_time *)other;
    return (a > b) - (a < b);
}

static void measure(struct locker *lockers, long count, double seconds)
{
    tn_time began_ns = tn_client_now();
    end_ns = began_ns + (tn_time)(seconds * 1e9);
    for (long i = 0; i < count; i++) {
        if (pthread_create(&lockers[i].thread, NULL, load == LOAD_PASS ? run_passes : run_cycles,
                           &lockers[i]) != 0) {
            errx(1, "no thread can be started");
        }
    }
    for (long i = 0; i < count; i++) {
        pthread_join(lockers[i].thread, NULL);
    }
    double per_second = samples_count * 1e9 / (double)(tn_client_now() - began_ns);
    qsort(samples, samples_count, sizeof(samples[0]), compare_times);
    tn_time median_ns = samples[samples_count / 2];
    printf("{\"count\": %u, \"per_second\": %.1f, \"median_us\": %.2f}\n", samples_count,
           per_second, (double)median_ns / 1e3);
}

static void measure_beside_holders(struct locker *lockers, long count, double seconds)
{
    struct rlimit files; /* each holder has a descriptor */
    if (getrlimit(RLIMIT_NOFILE, &files) != 0 ||
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}) != 0) {
        err(1, "the limit of open files");
    }
    struct tn_lock *holders[HOLDERS];
    for (int i = 0; i < HOLDERS; i++) {
        holders[i] = acquire(&lockers[0]);
    }
    measure(lockers, count, seconds);
    for (int i = 0; i < HOLDERS; i++) {
        release(holders[i]);
    }
}

int main(int argc, char **argv)
{
    static const char *const loads[LOADS] = {"own", "fight", "pass", "beside"};
    static struct locker lockers[CLIENTS_MAX];
    const char *recipe = argc >= 6 ? argv[1] : "";
    while (argc >= 6 && load < LOADS && strcmp(argv[2], loads[load]) != 0) {
        load++;
    }
    bool is_plain = strcmp(recipe, "lease") == 0;
    bool is_exclusive = is_plain || strcmp(recipe, "durable") == 0;
    bool is_shared = strcmp(recipe, "shared") == 0;
    if (load == LOADS || (is_exclusive ? load == LOAD_BESIDE : !is_shared || is_contended())) {
        errx(2, "usage: client_locks_bench lease|durable own|fight|pass CLIENTS SECONDS PORT...\n"
                "or: client_locks_bench shared own|beside CLIENTS SECONDS PORT...");
    }
    long count = strtol(argv[3], NULL, 10);
    double seconds = strtod(argv[4], NULL);
    if (count < 1 || count > CLIENTS_MAX || (load == LOAD_PASS && count != 2) ||
        !(seconds > 0 && seconds <= 60)) {
        errx(2, "give 1 to %d clients (2 for pass), and at most 60 s", CLIENTS_MAX);
    }
    lock_options[0] = is_plain ? NULL : recipe;
    lock_options[1] = is_shared ? "ttl=10m" : NULL; /* so that no holder renews during the run */
    for (int i = 0; i < count; i++) {
        open_locker(&lockers[i], i, argv + 5, argc - 5);
    }
    if (load == LOAD_BESIDE) {
        measure_beside_holders(lockers, count, seconds);
    } else {
        measure(lockers, count, seconds);
    }
    for (int i = 0; i < count; i++) {
        tn_client_close(lockers[i].client);
    }
    return 0;
}
