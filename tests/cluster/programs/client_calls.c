/* client_calls CASE: one case of client_calls.test.py, the test of tenure/client.h. */
#define _GNU_SOURCE
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "client_cases.h"

enum { LOCKS = 200, THREADS = 4, ROUNDS = 10, KEYS = 120 };

static atomic_int warnings;
static char await_frozen[] = "await_frozen";

/* ---- Helpers --------------------------------------------------------------------------------- */

static void on_warning(const char *text, void *data)
{
    CHECK(data == &warnings && *text != '\0' && strchr(text, '\n') == NULL);
    warnings++;
}

static int try_lock(const char *name, const char *const *options, tn_time wait)
{
    struct tn_lock *lock;
    int error = tn_client_lock(client, name, options, wait, &lock, WHY);
    return error != TN_OK ? error : tn_lock_close(lock, WHY);
}

static pthread_t start(void *(*run)(void *), void *data)
{
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, run, data) == 0);
    return thread;
}

static void *cancel_after(void *request)
{
    script(request);
    tn_client_cancel(client);
    return NULL;
}

/* ---- Arguments and logins -------------------------------------------------------------------- */

static void bad_options(void)
{
    static const char *const of_client[][2] = {
        {"colour=red", "colour"},       {"endpoints=", "endpoints"},
        {"endpoints=a:b", "endpoints"}, {"timeout", "NAME=VALUE"},
        {"timeout=0", "timeout"},       {"--timeout=soon", "timeout"},
        {"key=a.pem", "option cert"},   {"user=ann", "password"},
        {"user=\xff:a", "UTF-8"},       {"endpoints=htps://a:1", "scheme"},
    };
    static const char *const of_lock[][4] = {
        {"colour", "colour=red"},       {"limit", "limit=0"},
        {"limit", "shared", "limit=2"}, {"table", "durable", "table=a"},
        {"priority", "priority=16"},    {"ttl", "ttl=soon"},
        {"durable", "durable=perhaps"}, {"twice", "shared", "shared"},
        {"table", "table=missing"},     {"margin", "margin=1h"},
        {"label", "label=\xff"},        {"margin", "durable", "margin=1h"},
        {"table", "table=\xff"},
    };
    struct tn_client *other;
    for (size_t i = 0; i < sizeof(of_client) / sizeof(of_client[0]); i++) {
        FAILS(tn_client_open(LIST(of_client[i][0]), NULL, NULL, &other, WHY), INVALID,
              of_client[i][1]);
    }
    for (size_t i = 0; i < sizeof(of_lock) / sizeof(of_lock[0]); i++) {
        FAILS(try_lock("options", &of_lock[i][1], LONG), INVALID, of_lock[i][0]);
    }
    static char label[100000] = "label=";
    memset(label + strlen(label), 'x', sizeof(label) - sizeof("label="));
    FAILS(try_lock("options", LIST(label), LONG), INVALID, "");
    FAILS(tn_client_open(LIST("ca=missing.pem"), NULL, NULL, &other, WHY), TLS, "missing.pem");
}

static void bad_arguments(void)
{
    struct tn_pair *pair;
    struct tn_watch *watch;
    const struct tn_watch_event *event;
    FAILS(tn_client_open(NULL, NULL, NULL, NULL, WHY), INVALID, "NULL");
    FAILS(tn_client_get(NULL, "a", LONG, &pair, WHY), INVALID, "client");
    FAILS(tn_client_get(client, "", LONG, &pair, WHY), INVALID, "key");
    FAILS(tn_client_get(client, "a", LONG, NULL, WHY), INVALID, "pair");
    FAILS(tn_client_put(client, "a", NULL, 1, TN_IF_ANY, LONG, NULL, WHY), INVALID, "value");
    FAILS(tn_client_put(client, "a", "", 0, -3, LONG, NULL, WHY), INVALID, "-3");
    FAILS(tn_client_delete(client, NULL, TN_IF_ANY, LONG, WHY), INVALID, "key");
    FAILS(tn_client_lock(client, "a", NULL, LONG, NULL, WHY), INVALID, "NULL");
    FAILS(try_lock(NULL, NULL, LONG), INVALID, "name");
    FAILS(try_lock("\xff", NULL, LONG), INVALID, "UTF-8");
    FAILS(tn_client_watch(client, "", false, 0, &watch, WHY), INVALID, "key");
    FAILS(tn_client_watch(client, "a", false, -1, &watch, WHY), INVALID, "revision");
    FAILS(tn_watch_next(NULL, 0, &event, WHY), INVALID, "watch");
    CHECK(tn_client_get(client, "", LONG, &pair, NULL, 100) == TN_ERROR_INVALID);
    CHECK(tn_client_get(client, "", LONG, &pair, why, 4) == TN_ERROR_INVALID && strlen(why) == 3);
    OK(tn_lock_close(NULL, WHY));
    tn_watch_close(NULL);
    tn_client_cancel(NULL);
    tn_client_close(NULL);
}

/* Each kind of call ends with this error. */
static void all_fail(int error, const char *reason, tn_time wait)
{
    const struct tn_write write = {.key = "a"};
    struct tn_pair *pair;
    struct tn_list *list;
    struct tn_holder *holder;
    CHECK(is_error(tn_client_get(client, "a", wait, &pair, WHY), error, reason));
    CHECK(is_error(tn_client_put(client, "a", "", 0, TN_IF_ANY, wait, NULL, WHY), error, reason));
    CHECK(is_error(tn_client_delete(client, "a", TN_IF_ANY, wait, WHY), error, reason));
    CHECK(is_error(tn_client_list(client, "a", 0, wait, &list, WHY), error, reason));
    CHECK(is_error(tn_client_write(client, &write, 1, NULL, wait, NULL, WHY), error, reason));
    CHECK(is_error(tn_client_holder(client, "a", wait, &holder, WHY), error, reason));
    CHECK(is_error(try_lock("a", NULL, wait), error, error == TN_ERROR_DENIED ? "" : reason));
    CHECK(is_error(try_lock("a", LIST("durable", TTL), wait), error, reason));
}

static void no_server(void)
{
    const struct tn_watch_event *event;
    all_fail(TN_ERROR_TIMEOUT, "127.0.0.1", 0);
    all_fail(TN_ERROR_TIMEOUT, "127.0.0.1", SHORT);
    FAILS(tn_client_delete(client, "a", TN_IF_ANY, 5, WHY), TIMEOUT, "5 nanoseconds");
    tn_client_close(client);
    OK(tn_client_open(NULL, on_warning, &warnings, &client, WHY));
    struct tn_watch *watch = watch_prefix("a", 0);
    while (warnings == 0) {
        FAILS(tn_watch_next(watch, SHORT, &event, WHY), TIMEOUT, "");
    }
    tn_watch_close(watch);
}

/* The environment has the user root and its password file. */
static void logins(void)
{
    const struct tn_watch_event *event;
    int64_t revision = put("login", "1", TN_IF_ANY);
    reopen(LIST("user=root:secret"));
    struct tn_watch *watch = watch_prefix("login", revision);
    CHECK(comes(watch, TN_WATCH_PUT, "login", "1", revision));
    tn_watch_close(watch);
    OK(try_lock("login", LIST("durable", TTL), LONG));
    OK(try_lock("plain-login", NULL, LONG));

    reopen(LIST("user=root:wrong"));
    all_fail(TN_ERROR_DENIED, "password", LONG);
    watch = watch_prefix("login", 0);
    FAILS(tn_watch_next(watch, LONG, &event, WHY), DENIED, "password");
    FAILS(tn_watch_next(watch, 0, &event, WHY), DENIED, "password");
    tn_watch_close(watch);

    reopen(LIST("user=ann:secret")); /* ann has no role */
    all_fail(TN_ERROR_DENIED, "", LONG);
    FAILS(tn_client_delete(client, "a", TN_IF_ANY, LONG, WHY), DENIED, "no role");
    unsetenv("TENURE_USER");
    reopen(NULL);
    all_fail(TN_ERROR_DENIED, "user", LONG);
}

/* ---- Keys and watches ------------------------------------------------------------------------ */

static void conditions(void)
{
    struct tn_pair *pair;
    FAILS(tn_client_get(client, "key", LONG, &pair, WHY), NOT_FOUND, "key");
    FAILS(tn_client_put(client, "key", "x", 1, 1, LONG, NULL, WHY), CONFLICT, "key");
    FAILS(tn_client_delete(client, "key", 1, LONG, WHY), CONFLICT, "key");
    FAILS(tn_client_delete(client, "key", TN_IF_ANY, LONG, WHY), NOT_FOUND, "key");
    FAILS(tn_client_delete(client, "key", TN_IF_MISSING, LONG, WHY), NOT_FOUND, "key");
    int64_t first = put("key", "1", TN_IF_MISSING);
    int64_t second = put("key", "2", first);
    FAILS(tn_client_put(client, "key", "x", 1, TN_IF_MISSING, LONG, NULL, WHY), CONFLICT, "key");
    FAILS(tn_client_put(client, "key", "x", 1, first, LONG, NULL, WHY), CONFLICT, "key");
    FAILS(tn_client_delete(client, "key", TN_IF_MISSING, LONG, WHY), CONFLICT, "key");
    FAILS(tn_client_delete(client, "key", first, LONG, WHY), CONFLICT, "key");
    CHECK(second == first + 1 && has("key", "2", 1, second));
    int64_t longer = put("key2", "", TN_IF_ANY);
    OK(tn_client_delete(client, "key", second, LONG, WHY));
    FAILS(tn_client_get(client, "key", LONG, &pair, WHY), NOT_FOUND, "key");
    CHECK(has("key2", "", 0, longer));
}

static void values(void)
{
    static unsigned char bytes[11 << 20];
    int64_t revision;
    for (int i = 0; i < 1000; i++) {
        bytes[i] = (unsigned char)i;
    }
    OK(tn_client_put(client, "\xff\n", bytes, 1000, TN_IF_ANY, LONG, &revision, WHY));
    /* The server refuses the first two sizes, and the library the third. */
    static const size_t sizes[] = {1600 << 10, 5 << 20, sizeof(bytes)};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        FAILS(tn_client_put(client, "\xff\n", bytes, sizes[i], TN_IF_ANY, LONG, NULL, WHY),
              TOO_LARGE, "");
    }
    CHECK(has("\xff\n", bytes, 1000, revision));
}

static void changes(void)
{
    const struct tn_watch_event *event;
    struct tn_watch *single;
    int64_t first = put("w/a", "1", TN_IF_ANY);
    struct tn_watch *watch = watch_prefix("w/", 0);
    CHECK(comes(watch, TN_WATCH_LIST_BEGIN, "", "", first));
    put("w/ab", "2", TN_IF_ANY); /* during the list */
    put("w0", "outside", TN_IF_ANY);
    OK(tn_client_delete(client, "w/a", TN_IF_ANY, LONG, WHY));
    OK(tn_client_watch(client, "w/a", false, first, &single, WHY));
    tn_client_close(client); /* the watches keep working */
    client = NULL;
    CHECK(comes(watch, TN_WATCH_PUT, "w/a", "1", first));
    CHECK(comes(watch, TN_WATCH_LIST_END, "", "", first));
    CHECK(comes(watch, TN_WATCH_PUT, "w/ab", "2", first + 1));
    CHECK(comes(watch, TN_WATCH_DELETE, "w/a", "", first + 3));
    CHECK(!is_readable(tn_watch_fd(watch), 0));
    FAILS(tn_watch_next(watch, SHORT, &event, WHY), TIMEOUT, "");
    CHECK(comes(single, TN_WATCH_PUT, "w/a", "1", first));
    CHECK(comes(single, TN_WATCH_DELETE, "w/a", "", first + 3));
    tn_watch_close(watch);
    tn_watch_close(single);
}

/* The list needs two pages, because KEYS is above TN_PAGE_PAIRS_FIRST. */
static void compaction(void)
{
    const struct tn_watch_event *event;
    char keys[KEYS][16];
    int64_t last = 0;
    for (int i = 0; i < KEYS; i++) {
        snprintf(keys[i], sizeof(keys[i]), "c/%03d", i);
        last = put(keys[i], keys[i], TN_IF_ANY);
    }
    script("compact");
    struct tn_watch *watch = watch_prefix("c/", last - 1);
    FAILS(tn_watch_next(watch, LONG, &event, WHY), COMPACTED, "revision");
    CHECK(comes(watch, TN_WATCH_LIST_BEGIN, "", "", last));
    put(keys[KEYS - 1], "later", TN_IF_ANY); /* the last page must not show this */
    for (int i = 0; i < KEYS; i++) {
        CHECK(comes(watch, TN_WATCH_PUT, keys[i], keys[i], last - (KEYS - 1) + i));
    }
    CHECK(comes(watch, TN_WATCH_LIST_END, "", "", last));
    CHECK(comes(watch, TN_WATCH_PUT, keys[KEYS - 1], "later", last + 1));
    tn_watch_close(watch);
}

/* ---- Locks ----------------------------------------------------------------------------------- */

static void exclude(const char *name, const char *const *options)
{
    uint64_t first;
    uint64_t second;
    tn_time deadline;
    struct tn_lock *lock = take(name, options);
    CHECK(tn_lock_held(lock, &first, &deadline) && first > 0 && deadline > tn_client_now());
    FAILS(try_lock(name, options, 0), HELD, name);
    OK(tn_lock_close(lock, WHY));
    OK(tn_client_lock(client, name, options, 0, &lock, WHY));
    tn_client_close(client); /* the lock keeps working */
    client = NULL;
    CHECK(tn_lock_held(lock, &second, NULL) && second > first);
    OK(tn_lock_close(lock, WHY));
}

static void plain_lock(void)
{
    exclude("plain", NULL);
}

static void durable_lock(void)
{
    exclude("durable", LIST("durable", TTL));
}

static void several_holders(void)
{
    struct tn_lock *locks[] = {
        take("shared", LIST("shared", TTL)), take("shared", LIST("shared", TTL)),
        take("limit", LIST("limit=2", TTL)), take("limit", LIST("limit=2", TTL))};
    FAILS(try_lock("shared", LIST("durable", TTL), 0), HELD, "shared");
    FAILS(try_lock("limit", LIST("limit=2", TTL), 0), HELD, "limit");
    FAILS(try_lock("limit", LIST("limit=3", TTL), LONG), CONFLICT, "limit");
    for (size_t i = 0; i < sizeof(locks) / sizeof(locks[0]); i++) {
        OK(tn_lock_close(locks[i], WHY));
    }
    OK(try_lock("shared", LIST("durable", TTL), 0));
}

/* A holder may use the time that it was granted, so these locks have the shorter default TTL. */
static void forced_unlock(void)
{
    struct tn_lock *locks[] = {take("forced1", NULL), take("forced2", LIST("durable"))};
    script("unlock --force forced1");
    script("unlock --force --durable forced2");
    for (size_t i = 0; i < sizeof(locks) / sizeof(locks[0]); i++) {
        uint64_t token = 0;
        CHECK(is_readable(tn_lock_fd(locks[i]), LONG));
        CHECK(!tn_lock_held(locks[i], &token, NULL) && token > 0);
        FAILS(tn_lock_close(locks[i], WHY), NOT_OWNER, "operator");
    }
}

/* One lock finds the thread of an earlier one, and the other finds that such a thread has ended. */
static void later_locks(void)
{
    struct tn_lock *locks[] = {take("later1", NULL), take("later2", NULL)};
    OK(tn_lock_close(locks[0], WHY));
    OK(tn_lock_close(locks[1], WHY));
    CHECK(!is_readable(-1, SHORT));
    for (int i = 0; i < ROUNDS; i++) {
        OK(tn_lock_close(take("later1", NULL), WHY));
    }
    tn_time first[2];
    for (size_t i = 0; i < 2; i++) {
        locks[i] = take(i == 0 ? "later1" : "later2", NULL);
        CHECK(tn_lock_held(locks[i], NULL, &first[i]));
    }
    for (size_t i = 0; i < 2; i++) {
        for (tn_time deadline = first[i]; deadline == first[i];) {
            CHECK(!is_readable(tn_lock_fd(locks[i]), SHORT));
            CHECK(tn_lock_held(locks[i], NULL, &deadline));
        }
        OK(tn_lock_close(locks[i], WHY));
    }
}

static void many_locks(void)
{
    struct tn_lock *locks[LOCKS];
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){FILES_MAX, FILES_MAX}) == 0);
    for (int i = 0; i < LOCKS; i++) {
        char name[32];
        snprintf(name, sizeof(name), "many%d", i);
        locks[i] = take(name, i % 2 == 0 ? NULL : LIST("durable", TTL));
    }
    CHECK(count_descriptors() <= 3 * LOCKS + 1); /* one is the client's */
    for (int i = 0; i < LOCKS; i++) {
        OK(tn_lock_close(locks[i], WHY));
    }
}

/* ---- Cancellation and frozen members --------------------------------------------------------- */

static void cancel_wait(const char *name, const char *const *options)
{
    char request[64];
    snprintf(request, sizeof(request), "await_waiter %s", name);
    struct tn_lock *lock = take(name, options);
    pthread_t thread = start(cancel_after, request);
    FAILS(try_lock(name, options, TN_TIME_NEVER), CANCELLED, "");
    pthread_join(thread, NULL);
    all_fail(TN_ERROR_CANCELLED, "cancelled", LONG);
    reopen(NULL);
    CHECK(tn_lock_held(lock, NULL, NULL) && !is_readable(tn_lock_fd(lock), 0));
    FAILS(try_lock(name, options, 0), HELD, name);
    OK(tn_lock_close(lock, WHY));
    OK(try_lock(name, options, LONG)); /* the cancelled wait was withdrawn */
}

static void cancel_lock(void)
{
    cancel_wait("cancel1", NULL);
    cancel_wait("cancel2", LIST("durable", TTL));
}

static void cancel_reads(void)
{
    struct tn_pair *pair;
    const struct tn_watch_event *event;
    script("freeze_at /v3/kv/range");
    pthread_t thread = start(cancel_after, await_frozen);
    FAILS(tn_client_get(client, "a", TN_TIME_NEVER, &pair, WHY), CANCELLED, "cancelled");
    pthread_join(thread, NULL);

    reopen(NULL);
    script("freeze_at /v3/watch");
    struct tn_watch *watch = watch_prefix("silent", INT32_MAX);
    thread = start(cancel_after, await_frozen);
    FAILS(tn_watch_next(watch, TN_TIME_NEVER, &event, WHY), CANCELLED, "cancelled");
    CHECK(is_readable(tn_watch_fd(watch), LONG));
    pthread_join(thread, NULL);
    tn_watch_close(watch);
}

static void frozen_member(void)
{
    struct tn_pair *pair;
    script("freeze_at /v3/session/txn");
    pthread_t thread = start(cancel_after, await_frozen);
    FAILS(tn_client_delete(client, "frozen", TN_IF_ANY, TN_TIME_NEVER, WHY), UNKNOWN, "");
    pthread_join(thread, NULL);

    script("freeze_at /v3/session/txn");
    reopen(LIST("timeout=1s"));
    FAILS(tn_client_put(client, "frozen", "", 0, TN_IF_ANY, LONG, NULL, WHY), UNKNOWN, "");
    /* A member that was frozen before the call does not get the write. */
    script(await_frozen);
    FAILS(tn_client_put(client, "unsent", "", 0, TN_IF_ANY, SHORT, NULL, WHY), TIMEOUT, "");
    script("thaw");
    reopen(NULL);
    FAILS(tn_client_get(client, "unsent", LONG, &pair, WHY), NOT_FOUND, "unsent");
}

/* The member freezes after a renewal. A thread that runs late makes no check fail. */
static void margin(void)
{
    const tn_time margin_ns = 3 * TN_SECOND; /* twice the default */
    struct tn_lock *lock = take("margin", LIST("durable", "ttl=6s", "margin=3s"));
    tn_time granted;
    tn_time deadline;
    tn_lock_held(lock, NULL, &granted);
    while (tn_lock_held(lock, NULL, &deadline) && deadline == granted) {
        usleep(10000);
    }
    script("freeze");
    for (tn_time before = tn_client_now(); tn_lock_held(lock, NULL, &deadline);
         before = tn_client_now()) {
        CHECK(before < deadline - margin_ns);
        usleep(10000);
    }
    CHECK(tn_client_now() + margin_ns >= deadline);
    CHECK(is_readable(tn_lock_fd(lock), margin_ns / 4));
    script("thaw");
    FAILS(tn_lock_close(lock, WHY), NOT_OWNER, "margin");
}

/* ---- Processes and threads ------------------------------------------------------------------- */

static void child_process(void)
{
    const struct tn_watch_event *event;
    struct tn_lock *lock = take("parent", NULL);
    int64_t revision = put("parent", "1", TN_IF_ANY);
    struct tn_watch *watch = watch_prefix("parent", revision);
    CHECK(is_readable(tn_watch_fd(watch), LONG));
    pid_t child = fork();
    if (child == 0) {
        all_fail(TN_ERROR_CLOSED, "fork", LONG);
        FAILS(tn_watch_next(watch, LONG, &event, WHY), CLOSED, "fork");
        CHECK(!tn_lock_held(lock, NULL, NULL));
        CHECK(!tn_watch_in_touch(watch));
        FAILS(tn_lock_close(lock, WHY), CLOSED, "fork");
        tn_watch_close(watch);
        tn_client_cancel(client);
        reopen(NULL);
        FAILS(tn_client_write(client, NULL, 0, lock, LONG, NULL, WHY), CLOSED, "fork");
        FAILS(try_lock("parent", NULL, 0), HELD, "parent");
        _exit(0);
    }
    int status;
    CHECK(waitpid(child, &status, 0) == child && status == 0);
    CHECK(comes(watch, TN_WATCH_PUT, "parent", "1", revision));
    CHECK(comes(watch, TN_WATCH_PUT, "parent", "2", put("parent", "2", revision)));
    tn_watch_close(watch);
    CHECK(!is_readable(tn_lock_fd(lock), 0));
    OK(tn_lock_close(lock, WHY));
}

/* Without the exclusion, the condition of a put would fail. */
static void *count_up(void *common_lock)
{
    for (int i = 0; i < ROUNDS; i++) {
        struct tn_pair *pair;
        char value[32];
        struct tn_lock *lock = take("counter", NULL);
        OK(tn_client_get(client, "count", LONG, &pair, WHY));
        snprintf(value, sizeof(value), "%ld", strtol(pair->value, NULL, 10) + 1);
        put("count", value, pair->revision);
        free(pair);
        OK(tn_lock_close(lock, WHY));
        CHECK(tn_lock_held(common_lock, NULL, NULL));
    }
    return NULL;
}

static void threads(void)
{
    pthread_t counters[THREADS];
    struct tn_lock *lock = take("common", NULL);
    int64_t first = put("count", "0", TN_IF_MISSING);
    struct tn_watch *watch = watch_prefix("count", first);
    for (int i = 0; i < THREADS; i++) {
        counters[i] = start(count_up, lock);
    }
    for (int i = 0; i <= THREADS * ROUNDS; i++) {
        char value[32];
        snprintf(value, sizeof(value), "%d", i);
        CHECK(comes(watch, TN_WATCH_PUT, "count", value, first + i));
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(counters[i], NULL);
    }

    /* SIGUSR1 ends the process if the thread of the lock or the watch does not block it. */
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGUSR1);
    pthread_sigmask(SIG_BLOCK, &blocked, NULL);
    CHECK(kill(getpid(), SIGUSR1) == 0 && sigwaitinfo(&blocked, NULL) == SIGUSR1);
    pthread_sigmask(SIG_UNBLOCK, &blocked, NULL);
    tn_watch_close(watch);
    OK(tn_lock_close(lock, WHY));
}

/* ---- The program ----------------------------------------------------------------------------- */

static const struct client_case cases[] = {
    CASE(bad_options),   CASE(bad_arguments), CASE(no_server),       CASE(logins),
    CASE(conditions),    CASE(values),        CASE(changes),         CASE(compaction),
    CASE(plain_lock),    CASE(durable_lock),  CASE(several_holders), CASE(forced_unlock),
    CASE(many_locks),    CASE(cancel_lock),   CASE(cancel_reads),    CASE(frozen_member),
    CASE(child_process), CASE(threads),       CASE(margin),          CASE(later_locks),
};

int main(int argc, char **argv)
{
    return run_case(cases, sizeof(cases) / sizeof(cases[0]), argc, argv);
}
