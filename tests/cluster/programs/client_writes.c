/* client_writes CASE: the cases of client_calls.test.py for transactions, guards, lists, holders,
 * and the contact of a watch. */
#define _GNU_SOURCE
#include "client_cases.h"

#define PUT(name, text) .key = (name), .value = (text), .value_bytes = strlen(text)
#define WRITES(...) ((const struct tn_write[]){__VA_ARGS__})
#define WRITE(guard, ...)                                                                          \
    tn_client_write(client, WRITES(__VA_ARGS__),                                                   \
                    sizeof(WRITES(__VA_ARGS__)) / sizeof(struct tn_write), guard, LONG, &written,  \
                    WHY)

enum { OPERATIONS_MAX = 128, MANY_KEYS = 100000 };

static int64_t written; /* the revision of the last WRITE() that has succeeded */

static bool is_missing(const char *key)
{
    struct tn_pair *pair;
    int error = tn_client_get(client, key, LONG, &pair, WHY);
    free(pair);
    return error == TN_ERROR_NOT_FOUND;
}

/* Put the keys PREFIX000000 and so on, from the number `first` on, in one write. */
static int put_keys(const char *prefix, size_t first, size_t count)
{
    char keys[OPERATIONS_MAX + 1][32];
    struct tn_write writes[OPERATIONS_MAX + 1];
    for (size_t i = 0; i < count; i++) {
        snprintf(keys[i], sizeof(keys[i]), "%s%06zu", prefix, first + i);
        writes[i] = (struct tn_write){PUT(keys[i], keys[i] + strlen(prefix))};
    }
    return tn_client_write(client, writes, count, NULL, LONG, &written, WHY);
}

/* ---- Transactions ---------------------------------------------------------------------------- */

static void transactions(void)
{
    int64_t old = put("t/old", "1", TN_IF_ANY);
    OK(WRITE(NULL, {PUT("t/a", "1")}, {.key = "t/empty"}, {.key = "t/none", .is_delete = true}));
    int64_t first = written;
    CHECK(first == old + 1 && has("t/a", "1", 1, first) && has("t/empty", "", 0, first));

    FAILS(WRITE(NULL, {PUT("t/new", "1"), .revision = TN_IF_MISSING},
                {.key = "t/old", .is_delete = true}, {PUT("t/a", "2"), .revision = old}),
          CONFLICT, "\"t/a\"");
    FAILS(WRITE(NULL, {PUT("t/a", "2"), .revision = TN_IF_MISSING}), CONFLICT, "\"t/a\"");
    FAILS(tn_client_put(client, "t/a", "2", 1, 0, LONG, NULL, WHY), CONFLICT, "\"t/a\"");
    FAILS(WRITE(NULL, {PUT("t/new", "1")}, {PUT("t/a", "2"), .is_conditional = true}), CONFLICT,
          "\"t/a\"");
    CHECK(is_missing("t/new") && has("t/old", "1", 1, old) && has("t/a", "1", 1, first));

    OK(WRITE(NULL, {PUT("t/new", "1"), .is_conditional = true, .revision = TN_IF_MISSING},
             {.key = "t/old", .is_delete = true, .is_conditional = true, .revision = old},
             {PUT("t/a", "2"), .is_conditional = true, .revision = first}, {PUT("t/empty", "3")}));
    CHECK(written == first + 1 && is_missing("t/old") && has("t/new", "1", 1, written));
    CHECK(has("t/a", "2", 1, written) && has("t/empty", "3", 1, written));

    FAILS(put_keys("t/many", 0, OPERATIONS_MAX + 1), TOO_LARGE, "--max-txn-ops");
    CHECK(is_missing("t/many000000"));
    OK(put_keys("t/many", 0, OPERATIONS_MAX));
    OK(tn_client_write(client, NULL, 0, NULL, LONG, NULL, WHY));
}

static void bad_writes(void)
{
    FAILS(WRITE(NULL, {PUT("b/a", "1")}, {PUT("b/a", "2")}), INVALID, "twice");
    FAILS(WRITE(NULL, {PUT("b/a", "1")}, {.key = "\xff", .is_delete = true},
                {.key = "\xff", .is_delete = true}),
          INVALID, "twice");
    FAILS(WRITE(NULL, {PUT("b/a", "1")}, {0}), INVALID, "key");
    FAILS(WRITE(NULL, {PUT("b/a", "1"), .revision = -7}), INVALID, "-7");
    FAILS(WRITE(NULL, {PUT("b/a", "1"), .is_delete = true}), INVALID, "deletion");
    FAILS(WRITE(NULL, {PUT("b/a", "1"), .ends_with_guard = true}), INVALID, "needs a guard");
    FAILS(WRITE(NULL, {"b/a", "", 6 << 20, .revision = 0}, {"b/b", "", 6 << 20, .revision = 0}),
          TOO_LARGE, "10 MiB");
    FAILS(WRITE(NULL, {.key = "b/a", .is_delete = true, .ttl_ns = LONG}), INVALID, "deletion");
    FAILS(WRITE(NULL, {PUT("b/a", "1"), .ends_with_guard = true, .ttl_ns = LONG}), INVALID,
          "leave out ttl_ns");
    FAILS(WRITE(NULL, {PUT("b/a", "1"), .ttl_ns = 60}), INVALID, "TN_SECOND");
    FAILS(WRITE(NULL, {PUT("b/a", "1"), .ttl_ns = TN_TIME_NEVER}), INVALID, "give 0");
    FAILS(tn_client_write(client, NULL, 1, NULL, LONG, NULL, WHY), INVALID, "NULL");
    CHECK(is_missing("b/a"));
}

/* A program that was compiled with a longer struct. */
static void later_headers(void)
{
    struct {
        struct tn_write write;
        int64_t added;
    } writes[] = {{{PUT("h/a", "1")}, 0}, {{PUT("h/b", "2")}, 1}};
    const struct tn_size sizes[] = {{tn_client_sizes[0].id, sizeof(writes[0])}, TN_SIZES_END};
    FAILS(tn_client_write_sized(sizes, client, &writes[0].write, 2, NULL, LONG, NULL, WHY),
          OLD_LIBRARY, "tn_write");
    CHECK(is_missing("h/a"));
    writes[1].added = 0;
    OK(tn_client_write_sized(sizes, client, &writes[0].write, 2, NULL, LONG, &written, WHY));
    CHECK(has("h/a", "1", 1, written) && has("h/b", "2", 1, written));
}

/* A program that was compiled with the struct that ends before the TTL. */
static void earlier_headers(void)
{
    const struct tn_write write = {PUT("e/a", "1"), .ttl_ns = TN_TIME_NEVER};
    const struct tn_size sizes[] = {{tn_client_sizes[0].id, offsetof(struct tn_write, ttl_ns)},
                                    TN_SIZES_END};
    OK(tn_client_write_sized(sizes, client, &write, 1, NULL, LONG, &written, WHY));
}

/* ---- TTLs: key_ttl.test.py looks at the leases ----------------------------------------------- */

static void several_ttls(void)
{
    struct tn_lock *lock = take("ttl-guard", LIST("durable", TTL));
    OK(WRITE(lock, {PUT("several/a", ""), .ttl_ns = 100 * TN_SECOND},
             {PUT("several/b", ""), .ttl_ns = 200 * TN_SECOND},
             {PUT("several/c", ""), .ttl_ns = 100 * TN_SECOND}, {PUT("several/d", "")}));
    OK(tn_lock_close(lock, WHY));
}

static void *cancel_at_input(void *unused)
{
    char byte;
    if (read(STDIN_FILENO, &byte, 1) == 1) {
        tn_client_cancel(client);
    }
    return unused;
}

/* Put $KEY for 99.5 s if it is missing, and print the outcome. A byte of input cancels that. */
static void put_with_ttl(void)
{
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, cancel_at_input, NULL) == 0);
    const struct tn_write write = {PUT(getenv("KEY"), "v"), .is_conditional = true,
                                   .ttl_ns = 99500 * TN_MILLISECOND};
    int error = tn_client_write(client, &write, 1, NULL, 0, NULL, WHY);
    dprintf(STDOUT_FILENO, "%s\n",
            error == TN_OK               ? "done"
            : error == TN_ERROR_CONFLICT ? "conflict"
            : error == TN_ERROR_UNKNOWN  ? "unknown"
                                         : "not_done");
    CHECK(pthread_join(thread, NULL) == 0);
}

/* ---- Guards ---------------------------------------------------------------------------------- */

static void guard_with(const char *const *options)
{
    struct tn_lock *lock = take("g", options);
    OK(WRITE(lock, {PUT("g-stays", "1")}, {PUT("g-ends", "1"), .ends_with_guard = true}));
    int64_t first = written;
    FAILS(WRITE(lock, {PUT("g-stays", "2"), .is_conditional = true}), CONFLICT, "g-stays");
    FAILS(WRITE(lock, {PUT("g-stays", "2")}, {PUT("g/key", "")}), INVALID, "waiter");
    OK(tn_client_write(client, NULL, 0, lock, LONG, NULL, WHY));
    CHECK(has("g-ends", "1", 1, first));
    OK(tn_lock_close(lock, WHY));
    CHECK(is_missing("g-ends") && has("g-stays", "1", 1, first));
}

static void guards(void)
{
    guard_with(LIST("durable", TTL));
    guard_with(LIST("shared", TTL));
    guard_with(LIST("limit=2", TTL));
}

/* The holder itself learns of these ends only at its next renewal. */
static void lost_guards(void)
{
    struct tn_lock *lock = take("lost", LIST("durable", TTL));
    OK(WRITE(lock, {PUT("lost-ends", "1"), .ends_with_guard = true}));
    script("unlock --force --durable lost");
    FAILS(WRITE(lock, {PUT("lost-late", "")}), NOT_OWNER, "by force");
    FAILS(WRITE(lock, {PUT("lost-ends", "2"), .is_conditional = true}), NOT_OWNER, "\"lost\"");
    CHECK(has("lost-ends", "1", 1, written));
    (void)tn_lock_close(lock, WHY);

    lock = take("lost", LIST("durable", TTL));
    script("revoke lost");
    struct tn_lock *next = take("lost", LIST("durable", TTL));
    FAILS(WRITE(lock, {PUT("lost-late", ""), .ends_with_guard = true}), NOT_OWNER, "expired");
    CHECK(is_missing("lost-late") && is_missing("lost-ends"));
    OK(WRITE(next, {PUT("lost-late", "")}));
    (void)tn_lock_close(lock, WHY);
    OK(tn_lock_close(next, WHY));
}

static void plain_guard(void)
{
    struct tn_lock *lock = take("plain", NULL);
    FAILS(WRITE(lock, {PUT("plain-key", "")}), INVALID, "durable");
    CHECK(is_missing("plain-key"));
    OK(tn_lock_close(lock, WHY));
}

/* ---- Lists ----------------------------------------------------------------------------------- */

static void fill(const char *prefix, size_t count)
{
    for (size_t first = 0; first < count; first += 100) {
        OK(put_keys(prefix, first, 100));
    }
}

/* The list must have the first `count` keys of fill(). */
static struct tn_list *list_of(const char *prefix, size_t limit, size_t count, bool has_more)
{
    struct tn_list *list;
    OK(tn_client_list(client, prefix, limit, LONG, &list, WHY));
    CHECK(list->count == count && list->has_more == has_more);
    for (size_t i = 0; i < count; i++) {
        char key[32];
        const struct tn_pair *pair = list->pairs[i];
        CHECK(pair->key_bytes == (size_t)snprintf(key, sizeof(key), "%s%06zu", prefix, i));
        CHECK(strcmp(pair->key, key) == 0 && strcmp(pair->value, key + strlen(prefix)) == 0);
        CHECK(pair->value_bytes == 6 && pair->revision > 0 && pair->revision <= list->revision);
    }
    return list;
}

static void lists(void)
{
    struct tn_list *list;
    FAILS(tn_client_list(client, NULL, 0, LONG, &list, WHY), INVALID, "prefix");
    FAILS(tn_client_list(client, "", 0, LONG, NULL, WHY), INVALID, "NULL");
    fill("l/", 700);
    int64_t last = put("l0", "after the prefix", TN_IF_ANY);
    list = list_of("l/", 0, 700, false);
    CHECK(list->revision == last);
    free(list);
    free(list_of("l/", 1, 1, true));
    free(list_of("l/", 699, 699, true));
    free(list_of("l/", 700, 700, false));
    free(list_of("l/", 701, 700, false));
    free(list_of("none/", 0, 0, false));
    OK(tn_client_list(client, "", 0, 0, &list, WHY));
    CHECK(list->count > 700);
    free(list);
}

/* The script acts between the first two pages. */
static void list_revision(void)
{
    fill("r/", 300);
    script("between_pages del r/000299");
    struct tn_list *list = list_of("r/", 0, 300, false);
    CHECK(list->revision == written && is_missing("r/000299"));
    free(list);

    script("between_pages compact_after del r/000298");
    list = list_of("r/", 0, 298, false);
    CHECK(list->revision == written + 2);
    free(list);
}

/* getrusage() would include the script's memory from before exec(). */
static size_t peak_bytes(void)
{
    char status[4096] = "";
    FILE *file = fopen("/proc/self/status", "re");
    CHECK(file != NULL && fread(status, 1, sizeof(status) - 1, file) > 0 && fclose(file) == 0);
    const char *peak = strstr(status, "VmHWM:");
    CHECK(peak != NULL);
    return strtoul(peak + strlen("VmHWM:"), NULL, 10) * 1024;
}

static void fill_for_list_memory(void)
{
    fill("m/", MANY_KEYS);
}

/* Small pairs are the worst case. A sanitizer keeps freed memory. */
static void list_memory(void)
{
    free(list_of("m/", 1, 1, true));
    size_t before = peak_bytes();
    struct tn_list *list = list_of("m/", 0, MANY_KEYS, false);
    size_t result = MANY_KEYS * (sizeof(void *) + sizeof(struct tn_pair) + 9 + 7);
    snprintf(WHY, "%zu bytes for a result of %zu", peak_bytes() - before, result);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
    CHECK(peak_bytes() - before <= 2 * result);
#endif
    free(list);
}

/* ---- Holders --------------------------------------------------------------------------------- */

static bool is_holder(const struct tn_holder *holder, struct tn_lock *lock, const char *label,
                      const char *table)
{
    uint64_t token;
    tn_lock_held(lock, &token, NULL);
    return holder != NULL && holder->token == token && strcmp(holder->label, label) == 0 &&
           holder->label_bytes == strlen(label) &&
           (table != NULL ? strcmp(holder->table, table) == 0 : holder->table == NULL);
}

static void *wait_for_lock(void *name)
{
    OK(tn_lock_close(take(name, LIST("durable", TTL, "label=waits")), WHY));
    return NULL;
}

static void durable_holders(void)
{
    static char name[] = "who";
    struct tn_holder *holder;
    FAILS(tn_client_holder(client, "", LONG, &holder, WHY), INVALID, "name");
    FAILS(tn_client_holder(client, name, LONG, NULL, WHY), INVALID, "NULL");
    FAILS(tn_client_holder(client, name, LONG, &holder, WHY), NOT_FOUND, name);
    put("data/key", "no lock", TN_IF_ANY);
    FAILS(tn_client_holder(client, "data", LONG, &holder, WHY), NOT_FOUND, "data");

    struct tn_lock *first = take(name, LIST("shared", TTL, "label=první & 1"));
    struct tn_lock *second = take(name, LIST("shared", TTL));
    pthread_t waiter;
    CHECK(pthread_create(&waiter, NULL, wait_for_lock, name) == 0);
    script("await_waiter who --durable");
    OK(tn_client_holder(client, name, 0, &holder, WHY));
    CHECK(is_holder(holder, first, "první & 1", NULL) && is_holder(holder->next, second, "", NULL));
    CHECK(holder->next->next == NULL);
    free(holder);
    OK(tn_lock_close(first, WHY));
    OK(tn_lock_close(second, WHY));
    pthread_join(waiter, NULL);
    FAILS(tn_client_holder(client, name, LONG, &holder, WHY), NOT_FOUND, name);
    CHECK(holder == NULL);
}

static void plain_holders(void)
{
    const char *name = "a name/with & more?";
    struct tn_holder *holder;
    struct tn_lock *first = take(name, LIST("label=one"));
    struct tn_lock *second = take(name, LIST("table=leader", "label=two"));
    OK(tn_client_holder(client, name, LONG, &holder, WHY));
    CHECK(is_holder(holder, first, "one", "names") &&
          is_holder(holder->next, second, "two", "leader") && holder->next->next == NULL);
    free(holder);
    OK(tn_lock_close(first, WHY));
    first = take(name, LIST("label=two", "ttl=1s")); /* as the second lock of Python's lead() */
    OK(tn_client_holder(client, name, LONG, &holder, WHY));
    CHECK(is_holder(holder, second, "two", "leader") && holder->next == NULL);
    free(holder);
    OK(tn_lock_close(first, WHY));
    OK(tn_lock_close(second, WHY));
    FAILS(tn_client_holder(client, name, LONG, &holder, WHY), NOT_FOUND, name);
}

/* ---- Watches --------------------------------------------------------------------------------- */

static void await_contact(const struct tn_watch *watch, bool is_in_touch)
{
    for (tn_time end = tn_client_now() + LONG; tn_watch_in_touch(watch) != is_in_touch;) {
        CHECK(tn_client_now() < end);
        usleep(10000);
    }
}

static void contact(void)
{
    int64_t revision = put("c", "1", TN_IF_ANY);
    struct tn_watch *watch = watch_prefix("c", 0);
    CHECK(comes(watch, TN_WATCH_LIST_BEGIN, "", "", revision) && !tn_watch_in_touch(watch));
    CHECK(comes(watch, TN_WATCH_PUT, "c", "1", revision));
    CHECK(comes(watch, TN_WATCH_LIST_END, "", "", revision) && tn_watch_in_touch(watch));
    tn_client_cancel(client);
    CHECK(!tn_watch_in_touch(watch) && !tn_watch_in_touch(NULL));
    tn_watch_close(watch);

    reopen(LIST("timeout=500ms"));
    watch = watch_prefix("c", revision + 1);
    await_contact(watch, true);
    script("freeze");
    usleep(1000000); /* twice the timeout */
    CHECK(!tn_watch_in_touch(watch));
    script("thaw");
    await_contact(watch, true);
    tn_watch_close(watch);
}

static const struct client_case cases[] = {
    CASE(transactions), CASE(bad_writes),      CASE(later_headers),
    CASE(guards),       CASE(lost_guards),     CASE(plain_guard),
    CASE(lists),        CASE(list_revision),   CASE(fill_for_list_memory),
    CASE(list_memory),  CASE(durable_holders), CASE(plain_holders),
    CASE(contact),      CASE(earlier_headers), CASE(several_ttls),
    CASE(put_with_ttl),
};

int main(int argc, char **argv)
{
    return run_case(cases, sizeof(cases) / sizeof(cases[0]), argc, argv);
}
