/* The feature level of real nodes: its initial value, when it rises, and what they send to a peer
 * of release afc5a8d9. That peer is imitated here; `make upgrade` runs the real one. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "paxos/disk/node_record.h"
#include "support/hello.h"
#include "support/node_cluster.h"
#include "support/socket_io.h"

static struct cluster cluster;

static int end(void **state)
{
    (void)state;
    cluster_end(&cluster);
    return 0;
}

static uint32_t level_of(uint32_t index)
{
    return tn_node_feature_level(cluster.nodes[index].node);
}

static void await_level(uint32_t index)
{
    tn_time since = 0;
    while (level_of(index) != TN_FEATURE_LEVEL) {
        assert_true(cluster_patience(&since));
    }
}

/* Check the format version in both copies of the node file. */
static void assert_format(uint32_t index, uint32_t format)
{
    for (uint32_t slot = 0; slot < 2; slot++) {
        char path[200];
        uint8_t head[12];
        snprintf(path, sizeof(path), "%s/words.%u", cluster.nodes[index].data_dir, (unsigned)slot);
        FILE *file = fopen(path, "rb");
        assert_non_null(file);
        assert_int_equal(fread(head, 1, sizeof(head), file), sizeof(head));
        assert_int_equal(fclose(file), 0);
        assert_int_equal(tn__get_u32(head + 8), format);
    }
}

/* The next frame of the connection. */
static struct tn__frame_header receive(int file, uint8_t bytes[TN_FRAME_BYTES_MAX])
{
    const struct tn__frame_expected anything = {0};
    struct tn__frame_header header;
    assert_int_equal(socket_receive_all(file, bytes, 12), 12);
    uint32_t length = tn__get_u32(bytes + 8);
    assert_in_range(length, TN_FRAME_HEADER_BYTES, TN_FRAME_BYTES_MAX);
    assert_int_equal(socket_receive_all(file, bytes + 12, length - 12), length - 12);
    assert_int_equal(tn__frame_open(bytes, length, &anything, &header), TN_FRAME_FAULT_NONE);
    return header;
}

/* Connect to member a and do the handshake as member c, at feature level 1 and without a data
 * directory. */
static int greet_as_former_c(uint8_t *bytes)
{
    static struct tn_node_status status;
    cluster_status(&cluster, 0, &status);
    struct tn__hello hello = hello_of(3, 3);
    hello.version_max = TN_PROTOCOL_VERSION_MIN;
    hello.drift_ppm = status.drift_ppm;
    hello.diskless = 1;
    hello.tables[0].proposer_ns = status.tables[0].options.proposer_ns;
    hello.tables[0].acceptor_ns = status.tables[0].options.acceptor_ns;
    hello.tables[0].restart_wait_ns = status.tables[0].options.restart_wait_ns;
    uint32_t length = tn__hello_write(bytes, &hello, 1, 0);
    int file = cluster_connect(&cluster, 0);
    assert_int_equal(send(file, bytes, length, MSG_NOSIGNAL), length);
    return file;
}

static void U1_the_level_rises_with_the_last_member_and_shuts_out_former_programs(void **state)
{
    (void)state;
    static uint8_t bytes[TN_FRAME_BYTES_MAX];
    struct tn_node_lease *lease = NULL;
    cluster_make(&cluster, 3, "127.0.0.1");
    cluster_start(&cluster, 0);
    cluster_start(&cluster, 1);
    assert_int_equal(tn_node_lease_open(cluster.nodes[0].node, "fast", "demo", NULL, &lease), 0);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);

    int file = greet_as_former_c(bytes);
    struct tn__frame_header header = receive(file, bytes);
    assert_int_equal(header.kind, TN_FRAME_HELLO);
    header = (struct tn__frame_header){.cluster_tag = header.cluster_tag,
                                       .restart_word = hello_of(3, 3).restart_word,
                                       .length = TN_FRAME_HEADER_BYTES,
                                       .sender = 3,
                                       .receiver = 1,
                                       .version = TN_PROTOCOL_VERSION_MIN,
                                       .kind = TN_FRAME_ITEMS};
    tn__frame_seal(bytes, &header);
    assert_int_equal(send(file, bytes, header.length, MSG_NOSIGNAL), header.length);
    do { /* read until a lease renewal, which the replica builds */
        header = receive(file, bytes);
        assert_int_equal(header.version, TN_PROTOCOL_VERSION_MIN);
    } while (header.items_count == 0);
    close(file);
    assert_int_equal(level_of(0), 1);
    assert_format(0, TN_NODE_FILE_FORMAT);

    cluster_start(&cluster, 2);
    for (uint32_t i = 0; i < 3; i++) {
        await_level(i);
        assert_format(i, TN_NODE_FILE_FORMAT_LEVELS);
        cluster_stop(&cluster, i);
    }
    cluster_start(&cluster, 0);
    assert_int_equal(level_of(0), TN_FEATURE_LEVEL);
    struct tn__refusal refusal;
    file = greet_as_former_c(bytes);
    header = receive(file, bytes);
    close(file);
    assert_int_equal(header.kind, TN_FRAME_REFUSAL);
    assert_int_equal(tn__refusal_read(bytes, &header, &refusal), TN_OK);
    assert_int_equal(refusal.error, TN_ERROR_VERSION);
    assert_non_null(strstr(refusal.text, "upgrade it to " TN_VERSION_TEXT));
}

static void a_new_cluster_and_its_newcomers_begin_at_the_highest_level(void **state)
{
    (void)state;
    cluster_make_founded(&cluster);
    for (uint32_t i = 0; i < 2; i++) {
        cluster_start(&cluster, i);
        assert_int_equal(level_of(i), TN_FEATURE_LEVEL);
        assert_int_equal(cluster_count_log(&cluster, i, "feature level"), 0);
    }
}

static void a_member_that_comes_back_without_its_directory_follows_the_level(void **state)
{
    (void)state;
    struct tn_node_lease *lease = NULL;
    cluster_make(&cluster, 3, "127.0.0.1");
    cluster_start_all(&cluster);
    await_level(0);
    cluster_stop(&cluster, 1);
    cluster_stop(&cluster, 2);
    cluster.nodes[2].options.data_dir = NULL;
    cluster.nodes[2].options.bootstrap = 0;
    cluster_start(&cluster, 2);
    assert_int_equal(tn_node_lease_open(cluster.nodes[0].node, "fast", "demo", NULL, &lease), 0);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    assert_int_equal(level_of(2), TN_FEATURE_LEVEL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(
            U1_the_level_rises_with_the_last_member_and_shuts_out_former_programs, end),
        cmocka_unit_test_teardown(a_new_cluster_and_its_newcomers_begin_at_the_highest_level, end),
        cmocka_unit_test_teardown(a_member_that_comes_back_without_its_directory_follows_the_level,
                                  end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
