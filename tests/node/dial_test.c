/* Dialling: by name and by number, to nobody, and given up while it goes on. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <tenure/error.h>

#include "node/net/listener.h"
#include "node/net/ports.h"
#include "node/net/stream.h"
#include "support/free_port.h"
#include "support/node_cluster.h"
#include "support/temporary.h"

static uv_loop_t loop;
static struct tn__net *net;
static uint32_t opened;
static uint32_t closed;
static int closed_error;
static struct tn__stream *stream;
static struct tn__listener *listener;

static void on_open(void *owner)
{
    (void)owner;
    opened += 1;
    tn__stream_close(stream);
    tn__listener_close(listener);
}

static size_t on_bytes(void *owner, const uint8_t *bytes, size_t length)
{
    (void)owner;
    (void)bytes;
    return length;
}

static void on_close(void *owner, int error, const char *why)
{
    (void)owner;
    assert_string_not_equal(why, "");
    closed += 1;
    closed_error = error;
}

static const struct tn__stream_events events = {
    .on_open = on_open, .on_bytes = on_bytes, .on_close = on_close};

static void on_accept(void *owner, struct tn__net *of, uv_stream_t *listening)
{
    (void)owner; /* not taken: the listener closes it */
    (void)of;
    (void)listening;
}

static int begin(void **state)
{
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    net = calloc(1, sizeof(*net));
    net->loop = &loop;
    opened = 0;
    closed = 0;
    return 0;
}

static int end(void **state)
{
    (void)state;
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(net->streams_count, 0);
    assert_int_equal(uv_loop_close(&loop), 0);
    free(net);
    return 0;
}

static void dial(const char *host, uint16_t port, uint32_t attempt)
{
    char text[64];
    snprintf(text, sizeof(text), "%s:%u", host, (unsigned)port);
    struct tn__stream_options options = {
        .events = &events, .owner = &loop, .input_bytes_max = 10, .output_bytes_max = 10};
    stream = tn__stream_dial(net, &options, text, attempt);
    assert_non_null(stream);
    assert_int_equal(closed, 0); /* told later, never inside the call */
}

static void a_name_with_several_addresses_is_tried_until_one_answers(void **state)
{
    (void)state;
    for (uint32_t attempt = 0; attempt < 3; attempt++) { /* each begins at another address */
        char why[128];
        assert_int_equal(
            tn__listener_open(&listener, net, "127.0.0.1:0", on_accept, &loop, why, sizeof(why)),
            0);
        dial("localhost", tn__listener_port(listener), attempt);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(opened, attempt + 1);
        assert_int_equal(closed, 0);
    }
}

static void where_nobody_listens_every_address_is_refused_and_it_is_told_once(void **state)
{
    (void)state;
    static const char *const hosts[] = {"127.0.0.1", "[::1]", "localhost"};
    for (uint32_t i = 0; i < 3; i++) {
        closed = 0;
        dial(hosts[i], cluster_free_port(), 0);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(opened, 0);
        assert_int_equal(closed, 1);
        assert_true(closed_error == TN_ERROR_REFUSED || closed_error == TN_ERROR_IO);
    }
}

static void a_dial_that_is_given_up_ends_without_a_word(void **state)
{
    (void)state;
    static const char *const hosts[] = {"127.0.0.1", "localhost"};
    for (uint32_t rounds = 0; rounds < 8; rounds++) { /* given up at each stage of it */
        dial(hosts[rounds % 2], cluster_free_port(), 0);
        for (uint32_t i = 0; i < rounds / 2 && closed == 0; i++) {
            uv_run(&loop, UV_RUN_ONCE);
        }
        if (closed == 0) {
            tn__stream_close(stream);
            uv_run(&loop, UV_RUN_DEFAULT);
            assert_int_equal(closed, 0);
        }
        closed = 0;
        assert_int_equal(net->streams_count, 0);
    }
}

static void a_taken_port_and_a_host_without_address_are_named(void **state)
{
    (void)state;
    char why[200] = "";
    assert_int_equal(
        tn__listener_open(&listener, net, "127.0.0.1:0", on_accept, &loop, why, sizeof(why)), 0);
    char text[64];
    snprintf(text, sizeof(text), "127.0.0.1:%u", (unsigned)tn__listener_port(listener));
    struct tn__listener *second = NULL;
    assert_int_equal(tn__listener_open(&second, net, text, on_accept, &loop, why, sizeof(why)),
                     TN_ERROR_ADDRESS_IN_USE);
    assert_null(second);
    assert_non_null(strstr(why, text));
    assert_int_equal(
        tn__listener_open(&second, net, "192.0.2.1:80", on_accept, &loop, why, sizeof(why)),
        TN_ERROR_NO_ADDRESS);
    assert_non_null(strstr(why, "192.0.2.1:80"));
    assert_int_equal(
        tn__listener_open(&second, net, "none.invalid:80", on_accept, &loop, why, sizeof(why)),
        TN_ERROR_NO_ADDRESS);
    tn__listener_close(listener);
}

static bool is_reached(const char *host, uint16_t port)
{
    struct sockaddr_storage address = {0};
    if (uv_ip4_addr(host, port, (struct sockaddr_in *)&address) != 0) {
        assert_int_equal(uv_ip6_addr(host, port, (struct sockaddr_in6 *)&address), 0);
    }
    int file = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool reached = connect(file, (const struct sockaddr *)&address, sizeof(address)) == 0;
    close(file);
    return reached;
}

static int listen_on(struct tn__listener **opens, const char *first, const char *second,
                     uint16_t port)
{
    char text[128];
    int length = snprintf(text, sizeof(text), "%s:%u", first, (unsigned)port);
    if (second != NULL) {
        snprintf(text + length, sizeof(text) - (size_t)length, ",%s:%u", second, (unsigned)port);
    }
    return tn__listener_open(opens, net, text, on_accept, &loop, NULL, 0);
}

static void localhost_and_all_addresses_have_both_families(void **state)
{
    (void)state;
    static const char *const hosts[][2] = {
        {"localhost"}, {"0.0.0.0"}, {"[::]"}, {"0.0.0.0", "[::1]"}};
    if (listen_on(&listener, "[::1]", NULL, 0) != 0) {
        skip();
    }
    tn__listener_close(listener);
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        uint16_t port = free_port();
        assert_int_equal(listen_on(&listener, hosts[i][0], hosts[i][1], port), 0);
        assert_true(is_reached("127.0.0.1", port) && is_reached("::1", port));
        tn__listener_close(listener);
    }
    assert_int_equal(listen_on(&listener, "localhost", NULL, 0), 0);
    assert_true(is_reached("127.0.0.1", tn__listener_port(listener)));
    tn__listener_close(listener);
    /* Else some clients of localhost would reach another program. */
    static const char *const taken[] = {"127.0.0.1", "[::1]"};
    for (size_t i = 0; i < 2; i++) {
        struct tn__listener *second;
        uint16_t port = free_port();
        assert_int_equal(listen_on(&listener, taken[i], NULL, port), 0);
        assert_int_equal(listen_on(&second, "localhost", NULL, port), TN_ERROR_ADDRESS_IN_USE);
        tn__listener_close(listener);
    }
}

static void on_other_accept(void *owner, struct tn__net *of, uv_stream_t *listening)
{
    on_accept(owner, of, listening);
    fail();
}

static void a_kept_port_is_open_between_two_listeners(void **state)
{
    (void)state;
    struct tn__ports ports = {0};
    char folder[64];
    char text[160];
    uint16_t port = free_port();
    net->ports = &ports;
    assert_true(test_temporary_folder(folder, sizeof(folder), "dial-test"));
    snprintf(text, sizeof(text), "localhost:%u,unix://%s/socket", (unsigned)port, folder);
    const char *path = strstr(text, folder);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(tn__listener_open(&listener, net, text, on_accept, &loop, NULL, 0), 0);
        assert_null(ports.first);
        tn__listener_close(listener);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_true(is_reached("127.0.0.1", port) && access(path, F_OK) == 0);
    }
    assert_int_equal(tn__listener_open(&listener, net, text, on_other_accept, &loop, NULL, 0),
                     TN_ERROR_ADDRESS_IN_USE);
    assert_int_equal(listen_on(&listener, "0.0.0.0", NULL, port), 0); /* the kept ones give way */
    tn__listener_close(listener);
    tn__ports_close(&ports);
    net->ports = NULL;
    assert_false(is_reached("127.0.0.1", port));
    assert_int_equal(rmdir(folder), 0);
}

static void the_file_of_a_unix_socket_is_replaced_if_nothing_listens_there(void **state)
{
    (void)state;
    char why[200] = "";
    char folder[64];
    char text[96];
    assert_true(test_temporary_folder(folder, sizeof(folder), "dial-test"));
    snprintf(text, sizeof(text), "unix://%s/socket", folder);
    const char *path = text + strlen("unix://");
    struct sockaddr_un address;
    assert_int_equal(tn__address_parse_unix(&address, text, why, sizeof(why)), 0);
    int file = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(file, (const struct sockaddr *)&address, sizeof(address)), 0);
    close(file);
    assert_int_equal(access(path, F_OK), 0);
    assert_int_equal(tn__listener_open(&listener, net, text, on_accept, &loop, why, sizeof(why)),
                     0);
    assert_int_equal(tn__listener_port(listener), 0);
    struct tn__listener *second = NULL;
    assert_int_equal(tn__listener_open(&second, net, text, on_accept, &loop, why, sizeof(why)),
                     TN_ERROR_ADDRESS_IN_USE);
    assert_non_null(strstr(why, text));
    assert_int_equal(access(path, F_OK), 0);
    tn__listener_close(listener);
    assert_int_equal(access(path, F_OK), -1);

    file = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600); /* a file of the user */
    close(file);
    assert_int_equal(tn__listener_open(&second, net, text, on_accept, &loop, why, sizeof(why)),
                     TN_ERROR_ADDRESS_IN_USE);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
}

static void of_a_list_the_address_that_answers_is_taken(void **state)
{
    (void)state;
    for (uint32_t attempt = 0; attempt < 3; attempt++) {
        char why[128];
        assert_int_equal(
            tn__listener_open(&listener, net, "127.0.0.2:0", on_accept, &loop, why, sizeof(why)),
            0);
        dial("127.0.0.3:1,[::1]:1,127.0.0.2", tn__listener_port(listener), attempt);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(opened, attempt + 1);
        assert_int_equal(closed, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_name_with_several_addresses_is_tried_until_one_answers,
                                        begin, end),
        cmocka_unit_test_setup_teardown(
            where_nobody_listens_every_address_is_refused_and_it_is_told_once, begin, end),
        cmocka_unit_test_setup_teardown(a_dial_that_is_given_up_ends_without_a_word, begin, end),
        cmocka_unit_test_setup_teardown(localhost_and_all_addresses_have_both_families, begin, end),
        cmocka_unit_test_setup_teardown(a_kept_port_is_open_between_two_listeners, begin, end),
        cmocka_unit_test_setup_teardown(a_taken_port_and_a_host_without_address_are_named, begin,
                                        end),
        cmocka_unit_test_setup_teardown(
            the_file_of_a_unix_socket_is_replaced_if_nothing_listens_there, begin, end),
        cmocka_unit_test_setup_teardown(of_a_list_the_address_that_answers_is_taken, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
