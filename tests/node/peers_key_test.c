/* The cluster key: members that share it work, all others are kept out and told why, and what was
 * recorded of a greeting is worth nothing (src/common/net/cluster_key.c, peers_proof.c,
 * paxos/wire/proof.c). */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/net/key_proof.h"
#include "support/group_cluster.h"
#include "support/hello.h"
#include "support/node_cluster.h"
#include "support/socket_io.h"
#include "support/temporary.h"

static char directory[128];
static char right_key[192];
static char other_key[192];

static void write_file(char *path, size_t path_size, const char *name, const char *text,
                       mode_t mode)
{
    snprintf(path, path_size, "%s/%s", directory, name);
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_true(file >= 0);
    assert_int_equal(write(file, text, strlen(text)), strlen(text));
    assert_int_equal(fchmod(file, mode), 0);
    close(file);
}

static int make_keys(void **state)
{
    (void)state;
    assert_true(test_temporary_folder(directory, sizeof(directory), "tenure-key"));
    write_file(right_key, sizeof(right_key), "right", "0123456789abcdef\n", 0600);
    write_file(other_key, sizeof(other_key), "other", "0123456789abcdeF\n", 0600);
    return 0;
}

static int remove_keys(void **state)
{
    (void)state;
    char command[160];
    snprintf(command, sizeof(command), "rm -r %s", directory);
    assert_int_equal(system(command), 0);
    return 0;
}

/* ---- The file -------------------------------------------------------------------------------- */

static void a_key_is_read_without_its_line_end(void **state)
{
    (void)state;
    struct tn__cluster_key key;
    char path[192];
    char why[TN_WHY_BYTES_MAX + 1] = "";
    static const char *const texts[] = {"0123456789abcdef", "0123456789abcdef\n",
                                        "0123456789abcdef\r\n"};
    for (uint32_t i = 0; i < 3; i++) {
        write_file(path, sizeof(path), "key", texts[i], 0400);
        assert_int_equal(tn__cluster_key_read(&key, path, why, sizeof(why)), 0);
        assert_int_equal(key.length, 16);
        assert_memory_equal(key.bytes, "0123456789abcdef", 16);
        unlink(path);
    }
}

static void a_key_file_that_cannot_be_used_is_refused_by_name(void **state)
{
    (void)state;
    static char long_text[TN_CLUSTER_KEY_BYTES_MAX + 2];
    memset(long_text, 'x', sizeof(long_text) - 1);
    const struct {
        const char *text;
        mode_t mode;
        const char *why;
    } files[] = {
        {"0123456789abcde\n", 0600, "this file has 15"},
        {"", 0600, "this file has 0"},
        {long_text, 0600, "at least 1025"},
        {"0123456789abcdef", 0604, "the mode 600"},
        {"0123456789abcdef", 0640, "the mode 600"},
    };
    struct tn__cluster_key key;
    char path[192];
    char why[TN_WHY_BYTES_MAX + 1] = "";
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        write_file(path, sizeof(path), "bad", files[i].text, files[i].mode);
        assert_int_equal(tn__cluster_key_read(&key, path, why, sizeof(why)), TN_ERROR_KEY);
        assert_non_null(strstr(why, files[i].why));
        assert_non_null(strstr(why, path));
        assert_int_equal(key.length, 0);
    }
    assert_int_equal(tn__cluster_key_read(&key, "/nowhere/key", why, sizeof(why)), TN_ERROR_KEY);
    assert_non_null(strstr(why, "No such file"));
    unlink(path);
    assert_int_equal(mkfifo(path, 0600), 0); /* opening one blocks, unless told otherwise */
    assert_int_equal(tn__cluster_key_read(&key, path, why, sizeof(why)), TN_ERROR_KEY);
    assert_non_null(strstr(why, "not a regular file"));
}

/* ---- Members --------------------------------------------------------------------------------- */

static void members_with_one_key_elect_and_replicate(void **state)
{
    (void)state;
    static struct group_cluster cluster;
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    for (uint32_t i = 0; i < 3; i++) {
        cluster.cluster.nodes[i].options.cluster_key_file = right_key;
    }
    group_cluster_start_all(&cluster);
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(group_cluster_add(&cluster, i % 3, 't', 1), i + 1);
    }
    group_cluster_await_equal(&cluster, 6);
    group_cluster_end(&cluster);
}

/* Node b dials node a. What either says of the other must name the cause. */
static void expect_apart(const char *key_of_a, const char *key_of_b, const char *a_says,
                         const char *b_says)
{
    struct cluster cluster;
    cluster_make(&cluster, 2, "127.0.0.1");
    cluster.nodes[0].options.cluster_key_file = key_of_a;
    cluster.nodes[1].options.cluster_key_file = key_of_b;
    cluster_start_all(&cluster);
    cluster_await_log(&cluster, 0, a_says);
    cluster_await_log(&cluster, 1, b_says);
    static struct tn_node_status status;
    cluster_status(&cluster, 1, &status);
    assert_int_equal(status.connected_count, 1);
    assert_int_equal(status.members[0].error, TN_ERROR_KEY);
    cluster_status(&cluster, 0, &status);
    assert_int_equal(status.connected_count, 1);
    cluster_end(&cluster);
}

static void both_sides_say_that_keys_differ_or_one_is_missing(void **state)
{
    (void)state;
    expect_apart(right_key, other_key, "its cluster key is not the one of this member",
                 "its cluster key is not the one of this member");
    expect_apart(right_key, NULL, "it has no cluster key and this member has one",
                 "it has a cluster key and this member has none");
    expect_apart(NULL, right_key, "it has a cluster key and this member has none",
                 "it has no cluster key and this member has one");
}

static void with_a_key_addresses_beyond_loopback_need_no_other_choice(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 2, "127.0.0.1");
    char anywhere[32];
    snprintf(anywhere, sizeof(anywhere), "0.0.0.0:%u", (unsigned)cluster.nodes[0].port);
    cluster.nodes[0].options.listen_peer = anywhere;
    cluster_start_refused(&cluster, 0, TN_ERROR_INVALID);
    assert_non_null(strstr(cluster.nodes[0].why, "cluster_key_file"));
    cluster.nodes[0].options.cluster_key_file = right_key;
    cluster_start(&cluster, 0);
    cluster_end(&cluster);
}

/* ---- Strangers ------------------------------------------------------------------------------- */

static void send_all(int file, const uint8_t *bytes, size_t length)
{
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
}

/* One whole frame; its length, or 0 when the other side has closed. */
static uint32_t receive(int file, uint8_t *bytes)
{
    if (socket_receive_all(file, bytes, TN_FRAME_HEADER_BYTES) != TN_FRAME_HEADER_BYTES) {
        return 0;
    }
    uint32_t length = (uint32_t)bytes[8] | (uint32_t)bytes[9] << 8;
    assert_in_range(length, TN_FRAME_HEADER_BYTES, TN_FRAME_GREETING_BYTES_MAX);
    uint32_t rest = length - TN_FRAME_HEADER_BYTES;
    assert_int_equal(socket_receive_all(file, bytes + TN_FRAME_HEADER_BYTES, rest), rest);
    return length;
}

/* The next frame is a refusal that says nothing of its sender. */
static void expect_nameless_refusal(int file)
{
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    static const uint8_t zero[32];
    assert_true(receive(file, bytes) > 0);
    assert_int_equal(bytes[5], TN_FRAME_REFUSAL);
    assert_memory_equal(bytes + 16, zero, 32); /* cluster, restart word, counter, ids */
    assert_int_equal(socket_receive(file, bytes, 1), 0);
    close(file);
}

static struct cluster cluster;

static int start_cluster(void **state)
{
    (void)state;
    cluster_make(&cluster, 3, "127.0.0.1");
    for (uint32_t i = 0; i < 3; i++) {
        cluster.nodes[i].options.cluster_key_file = right_key;
    }
    return 0;
}

static int end_cluster(void **state)
{
    (void)state;
    cluster_end(&cluster);
    return 0;
}

/* Listens where node a is expected, hands everything on, and keeps what the dialling side sent. */
struct relay {
    int listening;
    const struct cluster *cluster;
    pthread_t thread;
    pthread_mutex_t mutex;
    uint8_t sent[4096];
    size_t sent_bytes;
};

static void relay_one(struct relay *relay, int from, int to, bool keep)
{
    uint8_t bytes[65536];
    ssize_t length = 0;
    while ((length = recv(from, bytes, sizeof(bytes), MSG_DONTWAIT)) > 0) {
        pthread_mutex_lock(&relay->mutex);
        if (keep && relay->sent_bytes + (size_t)length <= sizeof(relay->sent)) {
            memcpy(relay->sent + relay->sent_bytes, bytes, (size_t)length);
            relay->sent_bytes += (size_t)length;
        }
        pthread_mutex_unlock(&relay->mutex);
        (void)send(to, bytes, (size_t)length, MSG_NOSIGNAL);
    }
}

static void *run_relay(void *argument)
{
    struct relay *relay = argument;
    int near = accept(relay->listening, NULL, NULL);
    int far = cluster_connect(relay->cluster, 0);
    struct pollfd files[2] = {{.fd = near, .events = POLLIN}, {.fd = far, .events = POLLIN}};
    while (poll(files, 2, -1) > 0 && ((files[0].revents | files[1].revents) & POLLHUP) == 0) {
        relay_one(relay, near, far, true);
        relay_one(relay, far, near, false);
        char byte;
        if (recv(near, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0 ||
            recv(far, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0) {
            break;
        }
    }
    close(near);
    close(far);
    return NULL;
}

static void a_recorded_greeting_is_worth_nothing(void **state)
{
    (void)state;
    static struct relay relay = {.cluster = &cluster, .mutex = PTHREAD_MUTEX_INITIALIZER};
    struct sockaddr_in address = {.sin_family = AF_INET};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof(address);
    relay.listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(relay.listening, (struct sockaddr *)&address, length), 0);
    assert_int_equal(getsockname(relay.listening, (struct sockaddr *)&address, &length), 0);
    assert_int_equal(listen(relay.listening, 1), 0);
    assert_int_equal(pthread_create(&relay.thread, NULL, run_relay, &relay), 0);

    cluster_start(&cluster, 0);
    char detour[64];
    snprintf(detour, sizeof(detour), "127.0.0.1:%u", (unsigned)ntohs(address.sin_port));
    struct tn_node_member members[3];
    memcpy(members, cluster.members, sizeof(members));
    members[0].peer_address = detour;
    cluster.nodes[2].options.members = members;
    cluster_start(&cluster, 2);
    cluster_await_log(&cluster, 0, "member c");
    cluster_await_log(&cluster, 2, "connected");
    cluster_stop(&cluster, 2);
    pthread_join(relay.thread, NULL);
    close(relay.listening);

    assert_true(relay.sent_bytes > 2 * TN_FRAME_PROOF_BYTES + TN_FRAME_HEADER_BYTES);
    int file = cluster_connect(&cluster, 0);
    send_all(file, relay.sent, relay.sent_bytes);
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    assert_int_equal(receive(file, bytes), TN_FRAME_PROOF_BYTES);
    expect_nameless_refusal(file);
    static struct tn_node_status status;
    cluster_status(&cluster, 0, &status);
    assert_int_equal(status.connected_count, 1);
    assert_int_equal(status.members[2].connects_count, 1);

    cluster.nodes[2].options.members = cluster.members;
    cluster_start(&cluster, 1);
    cluster_start(&cluster, 2);
    cluster_await_connected(&cluster, 3);
}

/* What answers where member a should be knows no key: it gets no HELLO. Only b dials. c has stored
 * the relay's address, so this one is its fallback, where it sends no refusal. */
static void who_is_dialled_and_has_no_key_learns_nothing(void **state)
{
    (void)state;
    cluster_stop(&cluster, 2);
    cluster_stop(&cluster, 0);
    int listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(cluster.nodes[0].port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int on = 1;
    assert_int_equal(setsockopt(listening, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    assert_int_equal(bind(listening, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(listen(listening, 8), 0);
    int file = accept(listening, NULL, NULL);
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    assert_int_equal(receive(file, bytes), TN_FRAME_PROOF_BYTES);
    struct tn__proof proof = {.nonce = "any", .code = "any"};
    tn__proof_write(bytes, &proof);
    send_all(file, bytes, TN_FRAME_PROOF_BYTES);
    expect_nameless_refusal(file);
    close(listening);
    cluster_start(&cluster, 0);
    cluster_start(&cluster, 2);
    cluster_await_connected(&cluster, 3);
}

/* Give back what the node itself has sent: its own nonce, and its own code. */
static void a_reflected_proof_is_worth_nothing(void **state)
{
    (void)state;
    int file = cluster_connect(&cluster, 0);
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    struct tn__proof proof = {.nonce = "any"};
    tn__proof_write(bytes, &proof);
    send_all(file, bytes, TN_FRAME_PROOF_BYTES);
    assert_int_equal(receive(file, bytes), TN_FRAME_PROOF_BYTES);
    int second = cluster_connect(&cluster, 0); /* a code for this nonce, from another connection */
    send_all(second, bytes, TN_FRAME_PROOF_BYTES);
    uint8_t code[TN_FRAME_GREETING_BYTES_MAX];
    assert_int_equal(receive(second, code), TN_FRAME_PROOF_BYTES);
    close(second);
    send_all(file, code, TN_FRAME_PROOF_BYTES);
    expect_nameless_refusal(file);
    file = cluster_connect(&cluster, 0);
    send_all(file, bytes, TN_FRAME_PROOF_BYTES);
    assert_int_equal(receive(file, bytes), TN_FRAME_PROOF_BYTES);
    send_all(file, bytes, TN_FRAME_PROOF_BYTES);
    expect_nameless_refusal(file);
}

static void a_stranger_learns_nothing_and_changes_nothing(void **state)
{
    (void)state;
    static struct tn_node_status before;
    static struct tn_node_status after;
    cluster_status(&cluster, 0, &before);
    struct tn__hello hello = hello_of(3, 3);
    hello.restart_word = 99ULL << 32;
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = tn__hello_write(bytes, &hello, 1, TN_COUNTER_MAX);
    for (uint32_t i = 0; i < 100; i++) {
        int file = cluster_connect(&cluster, 0);
        send_all(file, bytes, length);
        expect_nameless_refusal(file);
    }
    cluster_status(&cluster, 0, &after);
    assert_int_equal(after.connected_count, 3);
    assert_memory_equal(&after.members[2].restart_word, &before.members[2].restart_word, 8);
    assert_string_equal(after.members[2].why, "");
    assert_int_equal(after.counters.disconnects, before.counters.disconnects);
    assert_int_equal(cluster_count_log(&cluster, 0, "a second c"), 0);
    assert_in_range(cluster_count_log(&cluster, 0, "connection from"), 1, 30); /* and not 100 */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_is_read_without_its_line_end),
        cmocka_unit_test(a_key_file_that_cannot_be_used_is_refused_by_name),
        cmocka_unit_test(members_with_one_key_elect_and_replicate),
        cmocka_unit_test(both_sides_say_that_keys_differ_or_one_is_missing),
        cmocka_unit_test(with_a_key_addresses_beyond_loopback_need_no_other_choice),
    };
    const struct CMUnitTest strangers[] = {
        cmocka_unit_test(a_recorded_greeting_is_worth_nothing),
        cmocka_unit_test(who_is_dialled_and_has_no_key_learns_nothing),
        cmocka_unit_test(a_reflected_proof_is_worth_nothing),
        cmocka_unit_test(a_stranger_learns_nothing_and_changes_nothing),
    };
    (void)make_keys(NULL);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    failed += cmocka_run_group_tests(strangers, start_cluster, end_cluster);
    (void)remove_keys(NULL);
    return failed;
}
