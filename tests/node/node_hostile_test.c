/* What comes to the peer port from those who are no members, or behave as none: garbage, floods,
 * silence, too many. The members must not notice, and memory stays bounded. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/random.h"
#include "node/net/peers.h"
#include "support/hello.h"
#include "support/node_cluster.h"
#include "support/socket_io.h"

static struct cluster cluster;
static struct tn_node_lease *lease;

static int start(void **state)
{
    (void)state;
    cluster_make(&cluster, 3, "127.0.0.1");
    cluster_start_all(&cluster);
    assert_int_equal(tn_node_lease_open(cluster.nodes[0].node, "fast", "demo", NULL, &lease), 0);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    cluster_await_connected(&cluster, 3);
    return 0;
}

static int end(void **state)
{
    (void)state;
    cluster_end(&cluster);
    return 0;
}

static void members_are_unharmed(void)
{
    static struct tn_node_status status;
    for (uint32_t i = 0; i < 3; i++) {
        cluster_status(&cluster, i, &status);
        assert_int_equal(status.connected_count, 3);
        assert_int_equal(status.counters.disconnects, 0);
    }
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
}

/* The node must end the connection; whatever it says before is thrown away. */
static void expect_end(int file)
{
    char bytes[4096];
    ssize_t length = 0;
    do {
        length = socket_receive(file, bytes, sizeof(bytes));
        assert_false(length < 0 && (errno == EAGAIN || errno == EWOULDBLOCK));
    } while (length > 0);
    close(file);
}

static uint64_t counter(size_t offset)
{
    static struct tn_node_status status;
    cluster_status(&cluster, 0, &status);
    uint64_t value;
    memcpy(&value, (const char *)&status.counters + offset, sizeof(value));
    return value;
}

#define COUNTER(field) counter(offsetof(struct tn_node_counters, field))

static void garbage_is_cut_off_at_its_first_wrong_byte(void **state)
{
    (void)state;
    uint64_t seed = 20250114;
    printf("# seed %llu\n", (unsigned long long)seed);
    uint64_t before = COUNTER(garbage);
    for (uint32_t round = 0; round < 50; round++) {
        uint8_t bytes[512];
        size_t length = 1 + tn__random_below(&seed, sizeof(bytes));
        for (size_t i = 0; i < length; i++) {
            bytes[i] = (uint8_t)tn__random_next(&seed);
        }
        bytes[0] |= 1; /* no frame begins so */
        int file = cluster_connect(&cluster, 0);
        assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
        expect_end(file);
    }
    assert_int_equal(COUNTER(garbage), before + 50);
    members_are_unharmed();
}

/* A HELLO as member c would send it, for a node that listens at `index`. */
static uint32_t hello_of_c(uint8_t *bytes, uint64_t restart_word, bool diskless)
{
    static struct tn_node_status status;
    cluster_status(&cluster, 0, &status);
    struct tn__hello hello = hello_of(3, 3);
    hello.restart_word = restart_word;
    hello.drift_ppm = status.drift_ppm;
    hello.diskless = diskless ? 1 : 0;
    hello.tables[0].proposer_ns = status.tables[0].options.proposer_ns;
    hello.tables[0].acceptor_ns = status.tables[0].options.acceptor_ns;
    hello.tables[0].restart_wait_ns = status.tables[0].options.restart_wait_ns;
    return tn__hello_write(bytes, &hello, 1, 0);
}

static void a_length_that_no_greeting_has_is_not_awaited(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    (void)hello_of_c(bytes, 1ULL << 32, false);
    static const uint32_t lengths[] = {
        TN_FRAME_GREETING_BYTES_MAX + 1, TN_FRAME_BYTES_MAX, 1U << 30, UINT32_MAX, 0, 47};
    for (uint32_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        tn__put_u32(bytes + 8, lengths[i]);
        int file = cluster_connect(&cluster, 0);
        assert_true(send(file, bytes, 12, MSG_NOSIGNAL) == 12);
        expect_end(file);
    }
    members_are_unharmed();
}

static void a_stranger_may_not_send_items(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    (void)hello_of_c(bytes, 1ULL << 32, false);
    bytes[5] = TN_FRAME_ITEMS;
    tn__put_u16(bytes + 6, 200);
    tn__put_u32(bytes + 8, 40000);
    int file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, TN_FRAME_HEADER_BYTES, MSG_NOSIGNAL) == TN_FRAME_HEADER_BYTES);
    expect_end(file);
    members_are_unharmed();
}

static void an_earlier_start_of_a_connected_member_is_refused(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = hello_of_c(bytes, 0, false); /* count 0 is before every start */
    int file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    uint8_t answer[TN_FRAME_GREETING_BYTES_MAX];
    ssize_t got = socket_receive_all(file, answer, sizeof(answer));
    assert_true(got > TN_FRAME_HEADER_BYTES);
    assert_int_equal(answer[5], TN_FRAME_REFUSAL);
    close(file);
    cluster_await_log(&cluster, 0, "a second c, from");
    members_are_unharmed();
}

static void who_never_says_hello_is_closed_and_does_not_keep_others_out(void **state)
{
    (void)state;
    enum { MANY = TN_PEERS_STRANGERS_MAX + 20 };
    int files[MANY];
    uint64_t before = COUNTER(strangers);
    for (uint32_t i = 0; i < MANY; i++) {
        files[i] = cluster_connect(&cluster, 0);
    }
    members_are_unharmed();
    for (uint32_t i = 0; i < MANY; i++) {
        expect_end(files[i]);
    }
    assert_true(COUNTER(strangers) >= before + MANY);
    members_are_unharmed();
}

/* Keeps many silent connections, and replaces each one as soon as the node has closed it. They all
 * fit into the kernel's queue of the listener. Beyond that, the kernel would drop attempts at
 * random, and the node would never see the member's. */
static void *flood(void *argument)
{
    const _Atomic bool *over = argument;
    enum { HELD = 8 * TN_PEERS_STRANGERS_MAX };
    struct pollfd files[HELD];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(cluster.nodes[0].port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    for (uint32_t i = 0; i < HELD; i++) {
        files[i] = (struct pollfd){.fd = -1, .events = POLLRDHUP, .revents = POLLHUP};
    }
    while (!atomic_load(over)) {
        for (struct pollfd *file = files; file < files + HELD; file++) {
            if (file->revents != 0) {
                close(file->fd);
                file->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
                (void)connect(file->fd, (struct sockaddr *)&address, sizeof(address));
            }
        }
        (void)poll(files, HELD, 100);
    }
    for (uint32_t i = 0; i < HELD; i++) {
        close(files[i].fd);
    }
    return NULL;
}

/* The flood comes from the members' own address, so that only time tells them apart. */
static void a_member_gets_in_while_strangers_flood_the_port(void **state)
{
    (void)state;
    cluster_stop(&cluster, 2);
    static _Atomic bool over;
    pthread_t thread;
    uint64_t before = COUNTER(strangers);
    assert_int_equal(pthread_create(&thread, NULL, flood, (void *)&over), 0);
    tn_time since = 0;
    while (COUNTER(strangers) < before + 1000 && cluster_patience(&since)) {
    }
    for (uint32_t i = 0; i < 3; i++) {
        cluster_start(&cluster, 2);
        cluster_await_connected(&cluster, 3);
        if (i < 2) {
            cluster_stop(&cluster, 2);
        }
    }
    atomic_store(&over, true);
    pthread_join(thread, NULL);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    assert_in_range(cluster_count_log(&cluster, 0, "connection from"), 1, 60);
}

/* More silent connections than could run into their time limit while anybody waits. */
static void a_member_gets_in_past_a_thousand_silent_connections(void **state)
{
    (void)state;
    enum { SILENT = 900 };
    static int files[SILENT];
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = limit.rlim_max < 4096 ? limit.rlim_max : 4096;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    cluster_stop(&cluster, 2);
    for (uint32_t i = 0; i < SILENT; i++) {
        files[i] = cluster_connect(&cluster, 0);
    }
    cluster_start(&cluster, 2);
    cluster_await_connected(&cluster, 3);
    for (uint32_t i = 0; i < SILENT; i++) {
        close(files[i]);
    }
}

/* Keeps the loop of its node busy until it is told to go on. */
static sem_t is_blocked;
static sem_t may_go_on;

static void block(struct tn_node_lease *changed, const struct tn_notice *notice, void *data)
{
    (void)changed;
    (void)data;
    static bool has_blocked; /* the lease may run out meanwhile, and open a second time */
    if (notice->kind == TN_NOTICE_OPENED && !has_blocked) {
        has_blocked = true;
        sem_post(&is_blocked);
        sem_wait(&may_go_on);
    }
}

/* All connect while the loop is busy, so that it finds them at once. None may be closed to make
 * room before its greeting was read. */
static void whoever_greets_at_once_is_heard_in_a_crowd_too(void **state)
{
    (void)state;
    enum { MANY = 6 * TN_PEERS_STRANGERS_MAX };
    int files[MANY];
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = hello_of_c(bytes, 0, false);
    assert_int_equal(sem_init(&is_blocked, 0, 0), 0);
    assert_int_equal(sem_init(&may_go_on, 0, 0), 0);
    struct tn_node_lease *blocker = NULL;
    struct tn_node_lease_options options = {.on_change = block};
    assert_int_equal(tn_node_lease_open(cluster.nodes[0].node, "fast", "block", &options, &blocker),
                     0);
    sem_wait(&is_blocked);
    for (uint32_t i = 0; i < MANY; i++) {
        files[i] = cluster_connect(&cluster, 0);
        assert_true(send(files[i], bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    }
    sem_post(&may_go_on);
    for (uint32_t i = 0; i < MANY; i++) {
        uint8_t answer[TN_FRAME_HEADER_BYTES];
        assert_int_equal(socket_receive_all(files[i], answer, sizeof(answer)), sizeof(answer));
        assert_int_equal(answer[5], TN_FRAME_REFUSAL);
        close(files[i]);
    }
    tn_node_lease_close(blocker);
}

static void
a_hello_in_single_bytes_is_understood_and_one_cut_short_is_not_awaited_for_ever(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = hello_of_c(bytes, 0, false);
    int file = cluster_connect(&cluster, 0);
    for (uint32_t i = 0; i < length; i++) {
        assert_true(send(file, bytes + i, 1, MSG_NOSIGNAL) == 1);
    }
    uint8_t answer[TN_FRAME_GREETING_BYTES_MAX];
    assert_true(socket_receive_all(file, answer, sizeof(answer)) > TN_FRAME_HEADER_BYTES);
    assert_int_equal(answer[5], TN_FRAME_REFUSAL);
    close(file);
    file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, length - 1, MSG_NOSIGNAL) == (ssize_t)length - 1);
    expect_end(file);
    members_are_unharmed();
}

/* The HELLO of protocol 1 has another layout. */
static void a_program_of_an_older_protocol_is_told_to_upgrade(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    struct tn__frame_header header;
    struct tn__frame_expected any = {0};
    uint32_t length = hello_of_c(bytes, 1ULL << 32, false);
    assert_int_equal(tn__frame_open(bytes, length, &any, &header), TN_FRAME_FAULT_NONE);
    header.version = 1;
    tn__frame_seal(bytes, &header);
    int file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    assert_true(socket_receive_all(file, bytes, sizeof(bytes)) > TN_FRAME_HEADER_BYTES);
    assert_int_equal(bytes[5], TN_FRAME_REFUSAL);
    close(file);
    members_are_unharmed();
}

static void V4_a_stranger_cannot_say_that_a_directory_is_out_of_date(void **state)
{
    (void)state;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    struct tn__frame_header header;
    struct tn__frame_expected any = {0};
    uint32_t length = hello_of_c(bytes, 1ULL << 32, false);
    assert_int_equal(tn__frame_open(bytes, length, &any, &header), TN_FRAME_FAULT_NONE);
    length = tn__refusal_write(bytes, &header, TN_ERROR_OUT_OF_DATE, "go away");
    int file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    expect_end(file);
    static struct tn_node_status status;
    cluster_status(&cluster, 0, &status);
    assert_int_equal(status.out_of_date, 0);
    members_are_unharmed();
}

/* Becomes member c in the eyes of node a: greets, agrees, and then sends what it likes. Diskless,
 * as a directory of c would have to be its latest. */
static int pose_as_c(uint8_t *bytes)
{
    uint32_t length = hello_of_c(bytes, 77ULL << 32, true);
    int file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    uint8_t answer[TN_FRAME_HEADER_BYTES];
    assert_int_equal(socket_receive_all(file, answer, sizeof(answer)), sizeof(answer));
    assert_int_equal(answer[5], TN_FRAME_HELLO);
    struct tn__frame_header header;
    struct tn__frame_expected any = {0};
    assert_int_equal(tn__frame_open(bytes, length, &any, &header), TN_FRAME_FAULT_NONE);
    header.kind = TN_FRAME_ITEMS;
    header.length = TN_FRAME_HEADER_BYTES;
    header.items_count = 0;
    tn__frame_seal(bytes, &header);
    assert_true(send(file, bytes, TN_FRAME_HEADER_BYTES, MSG_NOSIGNAL) == TN_FRAME_HEADER_BYTES);
    return file;
}

static void a_member_that_sends_garbage_is_cut_and_comes_back(void **state)
{
    (void)state;
    cluster_stop(&cluster, 2);
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    int file = pose_as_c(bytes);
    static struct tn_node_status status;
    tn_time since = 0;
    do {
        cluster_status(&cluster, 0, &status);
    } while (status.members[2].restart_word != 77ULL << 32 && cluster_patience(&since));
    assert_int_equal(status.members[2].restart_word, 77ULL << 32);
    bytes[20] ^= 1; /* the frame again, one bit changed: its checksum is wrong */
    assert_true(send(file, bytes, TN_FRAME_HEADER_BYTES, MSG_NOSIGNAL) == TN_FRAME_HEADER_BYTES);
    expect_end(file);
    cluster_await_log(&cluster, 0, "checksum does not match");
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    cluster_start(&cluster, 2); /* the real one */
    cluster_await_connected(&cluster, 3);
}

static void a_member_that_floods_and_never_reads_is_cut(void **state)
{
    (void)state;
    cluster_stop(&cluster, 2);
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    int file = pose_as_c(bytes);
    struct tn__frame_header header;
    struct tn__frame_expected any = {0};
    assert_int_equal(tn__frame_open(bytes, TN_FRAME_HEADER_BYTES, &any, &header),
                     TN_FRAME_FAULT_NONE);
    header.kind = TN_FRAME_PING; /* each wants an answer, and none is read */
    uint64_t before = COUNTER(floods);
    static uint8_t flood[1000 * TN_FRAME_PING_BYTES];
    for (uint32_t i = 0; i < 1000; i++) {
        tn__frame_ping_write(flood + i * TN_FRAME_PING_BYTES, &header, i);
    }
    bool cut = false;
    for (uint32_t i = 0; i < 20000 && !cut; i++) { /* 1 GB at the most */
        size_t done = 0;
        while (done < sizeof(flood) && !cut) {
            ssize_t sent = send(file, flood + done, sizeof(flood) - done, MSG_NOSIGNAL);
            cut = sent <= 0;
            done += sent > 0 ? (size_t)sent : 0;
        }
    }
    close(file);
    assert_true(cut);
    tn_time since = 0;
    while (COUNTER(floods) == before && cluster_patience(&since)) {
    }
    assert_int_equal(COUNTER(floods), before + 1);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    cluster_start(&cluster, 2);
    cluster_await_connected(&cluster, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(garbage_is_cut_off_at_its_first_wrong_byte),
        cmocka_unit_test(a_length_that_no_greeting_has_is_not_awaited),
        cmocka_unit_test(a_stranger_may_not_send_items),
        cmocka_unit_test(V4_a_stranger_cannot_say_that_a_directory_is_out_of_date),
        cmocka_unit_test(an_earlier_start_of_a_connected_member_is_refused),
        cmocka_unit_test(a_program_of_an_older_protocol_is_told_to_upgrade),
        cmocka_unit_test(who_never_says_hello_is_closed_and_does_not_keep_others_out),
        cmocka_unit_test(
            a_hello_in_single_bytes_is_understood_and_one_cut_short_is_not_awaited_for_ever),
        cmocka_unit_test(a_member_gets_in_while_strangers_flood_the_port),
        cmocka_unit_test(a_member_gets_in_past_a_thousand_silent_connections),
        cmocka_unit_test(whoever_greets_at_once_is_heard_in_a_crowd_too),
        cmocka_unit_test(a_member_that_sends_garbage_is_cut_and_comes_back),
        cmocka_unit_test(a_member_that_floods_and_never_reads_is_cut),
    };
    return cmocka_run_group_tests(tests, start, end);
}
