/* The bounds of the client port, each met for real: the places of connections and watchers and each
 * client's share of them, clients that read slowly or never, and what all of them cost in memory.
 *
 * Client and node are one process, so its peak of memory counts both; sockets of clients are bare,
 * without a buffer. Sanitizers keep memory of their own: there the peak is not looked at. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "server/api/port/api.h"
#include "support/client_port.h"
#include "support/slow_build.h"
#include "support/socket_io.h"

/* ---- Tools ------------------------------------------------------------------------------- */

/* A connected socket with the smallest buffer that the kernel gives, so that unread answers stay in
 * the node. Each address of loopback is a client of its own: 127.0.0.`client`. */
static int connect_as(uint8_t client)
{
    int file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(file >= 0);
    int small = 4096;
    struct timeval limit = {.tv_sec = 60};
    assert_int_equal(setsockopt(file, SOL_SOCKET, SO_RCVBUF, &small, sizeof(small)), 0);
    assert_int_equal(setsockopt(file, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)), 0);
    struct sockaddr_in source = {.sin_family = AF_INET};
    source.sin_addr.s_addr = htonl(0x7f000000U | client);
    assert_int_equal(bind(file, (struct sockaddr *)&source, sizeof(source)), 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(client_port_of(0))};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(file, (struct sockaddr *)&address, sizeof(address)), 0);
    return file;
}

static int connect_bare(void)
{
    return connect_as(1);
}

static bool send_text(int file, const char *text)
{
    return send(file, text, strlen(text), MSG_NOSIGNAL) == (ssize_t)strlen(text);
}

/* The status of the answer to a request on a bare socket; 0: the node closed instead. */
static int status_of(int file, const char *target)
{
    char text[2048];
    int status = 0;
    snprintf(text, sizeof(text), "GET %s HTTP/1.1\r\n\r\n", target);
    if (!send_text(file, text)) {
        return 0;
    }
    ssize_t length = socket_receive(file, text, sizeof(text) - 1);
    if (length <= 0) {
        return 0;
    }
    text[length] = '\0';
    assert_int_equal(sscanf(text, "HTTP/1.1 %d ", &status), 1);
    return status;
}

/* A line of /metrics, asked for on a connection that stands: "tenure_api_cut_total". */
static int64_t metric(struct http_client *client, const char *name)
{
    http_ask(client, "GET", "/metrics", NULL);
    struct http_answer answer = http_receive(client);
    assert_int_equal(answer.status, 200);
    char line[96];
    snprintf(line, sizeof(line), "\n%s ", name);
    const char *found = strstr(answer.text, line);
    assert_non_null(found);
    int64_t value = strtoll(found + strlen(line), NULL, 10);
    http_answer_free(&answer);
    return value;
}

/* How many connections have been cut, looked at once for every 64 KiB that were read. */
static int64_t metric_at(struct http_client *client, size_t read, size_t *looked_at)
{
    if (read < *looked_at) {
        return 0;
    }
    *looked_at = read + 65536;
    return metric(client, "tenure_api_cut_total");
}

static size_t memory_line(const char *field)
{
    char line[128];
    size_t kib = 0;
    FILE *file = fopen("/proc/self/status", "r");
    assert_non_null(file);
    while (fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, field, strlen(field)) == 0) {
            kib = strtoul(line + strlen(field), NULL, 10);
        }
    }
    fclose(file);
    return kib << 10;
}

/* Begin to watch the peak of memory: the bytes in use now. */
static size_t peak_begin(void)
{
    malloc_trim(0);
    int file = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)!write(file, "5", 1); /* the peak is from now on */
        close(file);
    }
    return memory_line("VmRSS:");
}

static void peak_expect(size_t before, size_t bytes_max)
{
    size_t peak = memory_line("VmHWM:");
    size_t grown = peak > before ? peak - before : 0;
    printf("# memory grew by %zu KiB, %zu are allowed\n", grown >> 10, bytes_max >> 10);
    if (!TN_SLOW_BUILD) {
        assert_in_range(grown, 0, bytes_max);
    }
}

/* Files for `count` connections, both ends in this process. */
static bool files_suffice(rlim_t count)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    if (limit.rlim_cur < 2 * count + 100) {
        limit.rlim_cur = 2 * count + 100 < limit.rlim_max ? 2 * count + 100 : limit.rlim_max;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    }
    return limit.rlim_cur >= 2 * count + 100;
}

/* ---- Connections ------------------------------------------------------------------------- */

_Static_assert(TN_API_FILES_RESERVED == 1024 && TN_API_INNERS_MAX == 4096 &&
                   TN_API_WATCHERS_MAX == 256,
               "docs/reference/api.md says these numbers");

/* An idle connection, its stream included: measured 5.5 KiB. */
#define IDLE_CONNECTION_BYTES_MAX (10U << 10)

/* A node that may open few files has few places. The test itself needs more, later. */
#define FEW_FILES 200U
#define FEW_PLACES (FEW_FILES / 2 - TN_API_SPARES_MAX)

static int start_with_few_files(void **state)
{
    struct rlimit limit;
    struct rlimit few;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    few = limit;
    few.rlim_cur = FEW_FILES;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    client_port_start_one(state);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    return 0;
}

static void places_follow_the_limit_of_open_files(void **state)
{
    (void)state;
    assert_int_equal(tn__api_places_count(0), 4); /* unknown */
    assert_int_equal(tn__api_places_count(100), 50);
    assert_int_equal(tn__api_places_count(1024), 512);
    assert_int_equal(tn__api_places_count(8192), 7168);
    assert_int_equal(tn__api_places_count(UINT64_MAX), TN_API_CONNECTIONS_MAX); /* no limit */
}

/* Connect as this client until it has no ordinary place any more; returns how many it got. The last
 * answer was `status`. */
static uint32_t take_places(uint8_t client, int *files, int status)
{
    for (uint32_t count = 0;; count++) {
        files[count] = connect_as(client);
        int answered = status_of(files[count], "/v1/who?name=n");
        if (answered != 200) {
            assert_int_equal(answered, status);
            close(files[count]);
            return count;
        }
    }
}

static void an_option_limits_the_connections_of_each_client(void **state)
{
    (void)state;
    int files[8];
    cluster_stop(&client_port_cluster, 0);
    client_port_cluster.nodes[0].options.client_connections_max = 3;
    cluster_start(&client_port_cluster, 0);
    assert_int_equal(take_places(2, files, 429), 3);
    assert_int_equal(take_places(3, files + 3, 429), 3);
    for (uint32_t i = 0; i < 6; i++) {
        close(files[i]);
    }
}

static void one_client_may_take_all_places_and_monitors_are_always_served(void **state)
{
    (void)state;
    static int files[FEW_FILES];
    struct held held = client_port_acquire(0, "n", 60000); /* healthy from now on */
    client_port_release(0, &held, 200);
    uint32_t count = take_places(2, files, 503);
    assert_in_range(count, FEW_PLACES - 2, FEW_PLACES); /* the two before may not be closed yet */
    int file = connect_as(2);
    assert_int_equal(status_of(file, "/health"), 200); /* also for the client that has all */
    assert_int_equal(status_of(file, "/health"), 0);   /* once a connection */
    close(file);
    for (tn_time since = 0; count < FEW_PLACES; assert_true(cluster_patience(&since))) {
        count += take_places(3, files + count, 503);
    }
    static const struct {
        const char *target;
        int status;
    } cases[] = {{"/v1/who?name=n", 503}, {"/health", 200},  {"/livez", 200},
                 {"/readyz", 200},        {"/metrics", 200}, {"/v1/status", 200},
                 {"/v1/leases", 503},     {"/v1/watch", 503}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        file = connect_as(100);
        assert_int_equal(status_of(file, cases[i].target), cases[i].status);
        close(file);
    }
    close(files[0]); /* a place that is free is given again */
    tn_time since = 0;
    for (int status = 0; status != 200; assert_true(cluster_patience(&since))) {
        files[0] = connect_as(100);
        status = status_of(files[0], "/v1/who?name=n");
        if (status != 200) {
            close(files[0]);
        }
    }
    for (uint32_t i = 0; i < FEW_PLACES; i++) {
        close(files[i]);
    }
}

static void two_thousand_idle_connections_cost_little(void **state)
{
    (void)state;
    enum { COUNT = 2500 };
    if (!files_suffice(COUNT)) {
        print_message("this machine does not allow so many open files\n");
        skip();
    }
    assert_int_equal(client_port_start_one(state), 0);
    size_t before = peak_begin();
    static int files[COUNT];
    for (uint32_t i = 0; i < COUNT; i++) {
        files[i] = connect_bare();
        if (i % 64 == 0) { /* what waits to be accepted stays within the kernel's backlog */
            assert_int_equal(status_of(files[i], "/v1/who?name=n"), 200);
        }
    }
    assert_int_equal(status_of(files[COUNT - 1], "/v1/who?name=n"), 200);
    peak_expect(before, (size_t)COUNT * IDLE_CONNECTION_BYTES_MAX);
    for (uint32_t i = 0; i < COUNT; i++) {
        close(files[i]);
    }
    client_port_end(state);
}

/* ---- Watchers ---------------------------------------------------------------------------- */

static void each_client_has_its_share_of_the_watchers_and_each_watcher_is_told(void **state)
{
    (void)state;
    static int files[TN_API_WATCHERS_MAX];
    uint32_t count = 0;
    for (uint8_t client = 2; count < TN_API_WATCHERS_MAX; client++) {
        uint32_t free_places = TN_API_WATCHERS_MAX - count;
        for (uint32_t i = 0; i < (free_places + 1) / 2; i++) {
            files[count] = connect_as(client);
            assert_int_equal(status_of(files[count++], "/v1/watch?name=n"), 200);
        }
        int file = connect_as(client);
        assert_int_equal(status_of(file, "/v1/watch?name=n"), free_places == 1 ? 503 : 429);
        close(file);
    }
    struct held held = client_port_acquire(0, "n", 60000);
    for (uint32_t i = 0; i < TN_API_WATCHERS_MAX; i++) {
        char text[8192] = "";
        size_t length = 0;
        while (strstr(text, "\"opened\"") == NULL) {
            ssize_t got = socket_receive(files[i], text + length, sizeof(text) - 1 - length);
            assert_true(got > 0);
            length += (size_t)got;
            text[length] = '\0';
        }
    }
    client_port_release(0, &held, 200);
    close(files[0]);
    tn_time since = 0;
    for (int status = 0; status != 200; assert_true(cluster_patience(&since))) {
        files[0] = connect_as(100);
        status = status_of(files[0], "/v1/watch?name=n");
        if (status != 200) {
            close(files[0]);
        }
    }
    for (uint32_t i = 0; i < TN_API_WATCHERS_MAX; i++) {
        close(files[i]);
    }
}

/* One that is not read: 1 MiB of output, twice that because a buffer grows by doubling, and as much
 * again for the part that was handed over and not taken by the kernel yet. */
#define UNREAD_CONNECTION_BYTES_MAX (4U << 20)
#define OTHER_BYTES_MAX (8U << 20)

static void a_watcher_that_does_not_keep_up_is_cut_and_the_others_are_told(void **state)
{
    (void)state;
    enum { NAMES = 500 };
    static struct tn_node_lease *leases[NAMES];
    for (uint32_t i = 0; i < NAMES; i++) { /* each is renewed several times a second */
        char name[TN_NAME_BYTES_MAX + 1];
        snprintf(name, sizeof(name), "%064u", i);
        assert_int_equal(
            tn_node_lease_open(client_port_cluster.nodes[0].node, "fast", name, NULL, &leases[i]),
            0);
    }
    struct http_client looker;
    struct http_client reader;
    http_connect(&looker, client_port_of(0));
    http_connect(&reader, client_port_of(0));
    size_t before = peak_begin();
    int slow = connect_bare();
    assert_int_equal(status_of(slow, "/v1/watch"), 200); /* and nothing more is read */
    http_ask(&reader, "GET", "/v1/watch", NULL);
    assert_int_equal(http_receive_head(&reader), 200);
    static char bytes[65537];
    ssize_t got = 0;
    size_t looked_at = 0;
    for (size_t read = 0; metric_at(&looker, read, &looked_at) == 0; read += (size_t)got) {
        got = socket_receive(reader.file, bytes, sizeof(bytes) - 1); /* taken, and not looked at */
        assert_true(got > 0);
        assert_true(read < 1U << 26);
    }
    peak_expect(before, UNREAD_CONNECTION_BYTES_MAX + OTHER_BYTES_MAX);
    do { /* the end comes: what the kernel still held, and no more */
        got = socket_receive(slow, bytes, sizeof(bytes) - 1);
    } while (got > 0);
    assert_true(got == 0 || errno == ECONNRESET);
    close(slow);
    got = socket_receive(reader.file, bytes, sizeof(bytes) - 1);
    assert_true(got > 0);
    assert_int_equal(metric(&looker, "tenure_api_cut_total"), 1);
    http_close(&reader);
    http_close(&looker);
    for (uint32_t i = 0; i < NAMES; i++) {
        tn_node_lease_close(leases[i]);
    }
}

static void clients_that_never_read_cost_bounded_memory_until_they_are_cut(void **state)
{
    (void)state;
    enum { CLIENTS = 16, ROUNDS = 4000 };
    int files[CLIENTS];
    struct http_client looker;
    http_connect(&looker, client_port_of(0));
    (void)metric(&looker, "tenure_api_cut_total");
    size_t before = peak_begin();
    for (int i = 0; i < CLIENTS; i++) {
        files[i] = connect_bare();
    }
    for (int round = 0; round < ROUNDS; round++) { /* 40 MB of answers each: no socket holds it */
        for (int i = 0; i < CLIENTS; i++) {
            (void)send_text(files[i], "GET /metrics HTTP/1.1\r\n\r\n");
        }
    }
    /* A node under a sanitizer may take so long that a request does not arrive whole in its time:
     * then that connection is closed for this. */
    tn_time since = 0;
    int64_t least = TN_SLOW_BUILD ? 1 : CLIENTS;
    while (metric(&looker, "tenure_api_cut_total") < least) {
        assert_true(cluster_patience(&since));
    }
    for (int i = 0; i < CLIENTS; i++) {
        while (send_text(files[i], "GET /metrics HTTP/1.1\r\n\r\n")) {
            assert_true(cluster_patience(&since)); /* one way or the other, each is ended */
        }
    }
    assert_in_range(metric(&looker, "tenure_api_cut_total"), least, CLIENTS);
    peak_expect(before, CLIENTS * UNREAD_CONNECTION_BYTES_MAX + OTHER_BYTES_MAX);
    client_port_expect(0, "/v1/who?name=n", NULL, 200, "");
    for (int i = 0; i < CLIENTS; i++) {
        close(files[i]);
    }
    http_close(&looker);
}

#define WITH_ONE(name) cmocka_unit_test_setup_teardown(name, client_port_start_one, client_port_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(places_follow_the_limit_of_open_files),
        cmocka_unit_test_setup_teardown(
            one_client_may_take_all_places_and_monitors_are_always_served, start_with_few_files,
            client_port_end),
        cmocka_unit_test(two_thousand_idle_connections_cost_little),
        WITH_ONE(an_option_limits_the_connections_of_each_client),
        WITH_ONE(each_client_has_its_share_of_the_watchers_and_each_watcher_is_told),
        WITH_ONE(a_watcher_that_does_not_keep_up_is_cut_and_the_others_are_told),
        WITH_ONE(clients_that_never_read_cost_bounded_memory_until_they_are_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
