/* A member's process is killed, and its reporter tells the others (reporter.h): with certificates,
 * with a cluster key, and with neither. No other program can say so. */
/* packages: openssl */
/* needs: bin/tenured */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "node/net/peers_internal.h"
#include "node/net/stream_internal.h"
#include "node/runtime/node_internal.h"
#include "support/hello.h"
#include "support/node_cluster.h"
#include "support/socket_io.h"
#include "support/temporary.h"
#include "paxos/wire/report.h"

#define ENDED "the process of member c has ended"

static char directory[64];
static char authority[128];
static char certificate[128];
static char key[128];
static char cluster_key[128];

static int make_files(void **state)
{
    (void)state;
    char command[512];
    assert_true(test_temporary_folder(directory, sizeof(directory), "tenure-reporter"));
    snprintf(command, sizeof(command), "sh '%s/tests/support/certificates.sh' %s", TN_SOURCE_DIR,
             directory);
    assert_int_equal(system(command), 0);
    snprintf(authority, sizeof(authority), "%s/ca.pem", directory);
    snprintf(certificate, sizeof(certificate), "%s/node.pem", directory);
    snprintf(key, sizeof(key), "%s/node.key", directory);
    snprintf(cluster_key, sizeof(cluster_key), "%s/cluster.key", directory);
    FILE *file = fopen(cluster_key, "w");
    assert_true(file != NULL && fputs("a secret of all members", file) >= 0);
    fclose(file);
    return chmod(cluster_key, 0600);
}

static int remove_files(void **state)
{
    (void)state;
    char command[128];
    snprintf(command, sizeof(command), "rm -r %s", directory);
    return system(command);
}

enum secrets { NO_SECRETS, WITH_KEY, WITH_CERTIFICATES };

static void make(struct cluster *cluster, enum secrets secrets)
{
    cluster_make(cluster, 3, "127.0.0.1");
    for (uint32_t i = 0; i < 3; i++) {
        struct tn_node_options *options = &cluster->nodes[i].options;
        if (secrets == WITH_KEY) {
            options->cluster_key_file = cluster_key;
        } else if (secrets == WITH_CERTIFICATES) {
            options->peer_tls = (struct tn_node_tls){
                .ca_file = authority, .certificate_file = certificate, .key_file = key};
        }
    }
}

/* The reporter ends after two seconds. A busy machine may need longer for the connections. */
static bool both_are_told(struct cluster *cluster)
{
    const struct timespec pause = {.tv_nsec = 10 * 1000 * 1000};
    for (uint32_t i = 0; i < 400; i++) {
        if (cluster_count_log(cluster, 0, ENDED) != 0 &&
            cluster_count_log(cluster, 1, ENDED) != 0) {
            return true;
        }
        (void)nanosleep(&pause, NULL);
    }
    return false;
}

static bool kill_one(enum secrets secrets)
{
    struct cluster cluster;
    make(&cluster, secrets);
    cluster.nodes[2].options.reporter = TN_BINARY_DIR "/bin/tenured";
    pid_t member = fork();
    assert_true(member >= 0);
    if (member == 0) {
        cluster_start(&cluster, 2);
        for (;;) {
            pause();
        }
    }
    cluster_start(&cluster, 0);
    cluster_start(&cluster, 1);
    cluster_await_connected(&cluster, 3);
    assert_int_equal(kill(member, SIGKILL), 0);
    assert_int_equal(waitpid(member, NULL, 0), member);
    if (!both_are_told(&cluster)) {
        cluster_end(&cluster);
        return false;
    }
    uint32_t first = cluster_count_log(&cluster, 0, "member a may take over");
    uint32_t second = cluster_count_log(&cluster, 0, "member b may take over");
    assert_int_equal(first + second, 1); /* one successor, and all know it */
    assert_int_equal(cluster_count_log(&cluster, 1, first != 0 ? "member a may" : "member b may"),
                     1);
    cluster_end(&cluster);
    return true;
}

static void others_learn_of_the_end(enum secrets secrets)
{
    uint32_t tries = 0;
    while (!kill_one(secrets)) {
        assert_in_range(++tries, 1, 9);
    }
}

static void the_end_of_a_killed_process_is_reported(void **state)
{
    (void)state;
    others_learn_of_the_end(NO_SECRETS);
}

static void the_end_is_reported_with_a_cluster_key(void **state)
{
    (void)state;
    others_learn_of_the_end(WITH_KEY);
}

static void the_end_is_reported_with_certificates(void **state)
{
    (void)state;
    others_learn_of_the_end(WITH_CERTIFICATES);
}

/* Send these bytes to the first node, which must end the connection without a word that is a
 * frame of members. */
static void expect_refusal(const struct cluster *cluster, const uint8_t *bytes, size_t length)
{
    int file = cluster_connect(cluster, 0);
    uint8_t answer[4096];
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    assert_true(socket_receive(file, answer, sizeof(answer)) <= 0);
    close(file);
}

/* It knows the cluster, the member and the restart word, but no code. */
static void a_stranger_cannot_report(void **state)
{
    (void)state;
    static const enum secrets all[] = {NO_SECRETS, WITH_KEY, WITH_CERTIFICATES};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        struct cluster cluster;
        static struct tn_node_status status;
        make(&cluster, all[i]);
        cluster_start_all(&cluster);
        cluster_await_connected(&cluster, 3);
        struct tn__hello hello = hello_of(3, 3);
        const struct tn__frame_header header = {
            .cluster_tag = tn__frame_cluster_tag(hello.cluster_id),
            .restart_word = cluster.nodes[2].node->config.lease.restart_word,
            .sender = 3,
            .receiver = 1};
        uint8_t bytes[TN_FRAME_REPORT_BYTES];
        for (uint8_t step = TN_REPORT_CONTACT; step < TN_REPORT_STEPS_END; step++) {
            const struct tn__report report = {.step = step, .successor = 2};
            tn__report_write(bytes, &header, &report);
            expect_refusal(&cluster, bytes, sizeof(bytes));
        }
        cluster_status(&cluster, 0, &status);
        assert_int_equal(status.connected_count, 3);
        assert_int_equal(status.counters.disconnects, 0);
        assert_int_equal(cluster_count_log(&cluster, 0, ENDED), 0);
        cluster_end(&cluster);
    }
}

static uint32_t contacts;

static void count_contact(void *owner, uint32_t member, const struct tn__report_contact *contact)
{
    (void)owner;
    assert_int_equal(member, 2);
    assert_int_equal(contact->node, 3);
    contacts++;
}

/* Else leases would be free while that member may still read. */
static void R8_a_member_without_an_address_is_waited_for(void **state)
{
    (void)state;
    static const struct tn__peers_events events = {.on_contact = count_contact};
    static struct tn__peers peers = {.events = &events, .peers[2].id = 3};
    static struct tn__stream stream = {.tcp.io_watcher.fd = -1};
    struct link link = {.peers = &peers, .stream = &stream, .member = 2};
    const struct tn__frame_header header = {.sender = 3, .receiver = 1};
    const struct tn__report report = {.step = TN_REPORT_CONTACT};
    uint8_t bytes[TN_FRAME_REPORT_BYTES];
    tn__report_write(bytes, &header, &report);
    assert_int_equal(tn__link_take_contact(&link, bytes), TN_FRAME_FAULT_NONE);
    assert_int_equal(contacts, 1);
}

/* Only a reporter may speak without TLS where members have certificates. */
static void a_member_without_a_certificate_is_refused_by_a_sentence(void **state)
{
    (void)state;
    struct cluster cluster;
    make(&cluster, WITH_CERTIFICATES);
    cluster_start_all(&cluster);
    struct tn__hello hello = hello_of(3, 3);
    uint8_t bytes[TN_FRAME_GREETING_BYTES_MAX];
    uint32_t length = tn__hello_write(bytes, &hello, 1, 0);
    int file = cluster_connect(&cluster, 0);
    assert_true(send(file, bytes, length, MSG_NOSIGNAL) == (ssize_t)length);
    const struct tn__frame_expected anything = {0};
    struct tn__frame_header header;
    struct tn__refusal refusal;
    ssize_t got = socket_receive(file, bytes, sizeof(bytes));
    assert_true(got > TN_FRAME_HEADER_BYTES);
    assert_int_equal(tn__frame_open(bytes, (uint32_t)got, &anything, &header), 0);
    assert_int_equal(header.kind, TN_FRAME_REFUSAL);
    assert_int_equal(tn__refusal_read(bytes, &header, &refusal), TN_OK);
    assert_int_equal(refusal.error, TN_ERROR_TLS);
    close(file);
    cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_end_of_a_killed_process_is_reported),
        cmocka_unit_test(the_end_is_reported_with_a_cluster_key),
        cmocka_unit_test(the_end_is_reported_with_certificates),
        cmocka_unit_test(a_stranger_cannot_report),
        cmocka_unit_test(R8_a_member_without_an_address_is_waited_for),
        cmocka_unit_test(a_member_without_a_certificate_is_refused_by_a_sentence),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
