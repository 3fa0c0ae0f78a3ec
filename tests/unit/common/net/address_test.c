/* Addresses as people write them: what is taken, what is refused, what counts as this machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <tenure/error.h>

#include "common/net/address.h"

struct taken {
    const char *text;
    const char *host;
    uint16_t port;
    bool loopback;
    bool numeric;
};

static const struct taken good[] = {
    {"localhost:2380", "localhost", 2380, true, false},
    {"127.0.0.1:0", "127.0.0.1", 0, true, true},
    {"127.8.9.10:1", "127.8.9.10", 1, true, true},
    {"[::1]:65535", "::1", 65535, true, true},
    {"[fe80::1%eth0]:80", "fe80::1%eth0", 80, false, true},
    {"0.0.0.0:2380", "0.0.0.0", 2380, false, true},
    {"[::]:2380", "::", 2380, false, true},
    {"a-host.example:443", "a-host.example", 443, false, false},
    {"localhost.example:443", "localhost.example", 443, false, false},
    {"128.0.0.1:443", "128.0.0.1", 443, false, true},
};

static void hosts_and_ports_are_taken_apart(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        struct tn__address address;
        char why[128];
        if (tn__address_parse(&address, good[i].text, why, sizeof(why)) != 0) {
            fail_msg("%s: %s", good[i].text, why);
        }
        char port[8];
        snprintf(port, sizeof(port), "%u", (unsigned)good[i].port);
        assert_string_equal(address.host, good[i].host);
        assert_string_equal(address.port, port);
        assert_int_equal(address.port_number, good[i].port);
        assert_int_equal(tn__address_is_loopback(&address), good[i].loopback);
        assert_int_equal(tn__address_is_numeric(&address), good[i].numeric);
    }
}

static void what_is_no_address_is_refused_with_its_text(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",           "host",        "host:",     ":80",      "host:x",       "host:-1",
        "host:65536", "host:123456", "::1:80",    "[::1]80",  "[::1:80",      "[]:80",
        "[:80",       "ho st:80",    "host/a:80", "host:8 0", "user@host:80", "host:+80",
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct tn__address address;
        char why[160] = "";
        assert_int_equal(tn__address_parse(&address, bad[i], why, sizeof(why)), TN_ERROR_INVALID);
        assert_non_null(strstr(why, bad[i]));
        assert_int_equal(tn__address_parse(&address, bad[i], NULL, 0), TN_ERROR_INVALID);
    }
    char longest[TN_ADDRESS_BYTES_MAX + 1];
    memset(longest, 'h', sizeof(longest));
    memcpy(longest + sizeof(longest) - 4, ":80", 4);
    struct tn__address address;
    assert_int_equal(tn__address_parse(&address, longest, NULL, 0), 0);
    char over[TN_ADDRESS_BYTES_MAX + 2] = "h";
    memcpy(over + 1, longest, sizeof(longest));
    assert_int_equal(tn__address_parse(&address, over, NULL, 0), TN_ERROR_INVALID);
}

static void a_unix_socket_is_a_file_and_only_for_clients(void **state)
{
    (void)state;
    static const char *const good_ones[][2] = {
        {"unix:///run/tenured.sock", "/run/tenured.sock"},
        {"unixs:///run/tenured.sock", "/run/tenured.sock"},
        {"unix://localhost:2379", "localhost:2379"},
    };
    struct sockaddr_un file;
    struct tn__address address;
    char why[200] = "";
    for (size_t i = 0; i < sizeof(good_ones) / sizeof(good_ones[0]); i++) {
        assert_true(tn__address_is_unix(good_ones[i][0]));
        assert_int_equal(tn__address_parse_unix(&file, good_ones[i][0], why, sizeof(why)), 0);
        assert_int_equal(file.sun_family, AF_UNIX);
        assert_string_equal(file.sun_path, good_ones[i][1]);
        assert_int_equal(tn__address_parse(&address, good_ones[i][0], why, sizeof(why)),
                         TN_ERROR_INVALID);
        assert_non_null(strstr(why, "only clients can use a unix socket"));
    }
    assert_false(tn__address_is_unix("unix:80"));
    assert_int_equal(tn__address_parse_unix(&file, "unix://", NULL, 0), TN_ERROR_INVALID);
    char text[sizeof("unix://") + sizeof(file.sun_path)] = "unix://";
    memset(text + 7, 'a', sizeof(file.sun_path) - 1);
    assert_int_equal(tn__address_parse_unix(&file, text, why, sizeof(why)), 0);
    text[strlen(text)] = 'a';
    assert_int_equal(tn__address_parse_unix(&file, text, why, sizeof(why)), TN_ERROR_INVALID);
    assert_non_null(strstr(why, "1 to 107 bytes"));
}

static void a_client_is_an_address_or_a_network_of_IPv6(void **state)
{
    (void)state;
    static const struct {
        const char *address;
        const char *client;
    } cases[] = {
        {"10.1.2.3:456", "10.1.2.3"},
        {"[2001:db8:1:2:3:4:5:6]:1", "2001:db8:1:2::/64"},
        {"[2001:db8:1:2:ffff::1]:2", "2001:db8:1:2::/64"},
        {"[2001:db8:1:3::1]:2", "2001:db8:1:3::/64"},
        {"[::1]:2", "::/64"},
        {"[::ffff:10.1.2.3]:456", "10.1.2.3"},
        {"unix", "unix"},
        {"unknown", "unknown"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char client[64];
        tn__address_client(cases[i].address, client, sizeof(client));
        assert_string_equal(client, cases[i].client);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_and_ports_are_taken_apart),
        cmocka_unit_test(what_is_no_address_is_refused_with_its_text),
        cmocka_unit_test(a_unix_socket_is_a_file_and_only_for_clients),
        cmocka_unit_test(a_client_is_an_address_or_a_network_of_IPv6),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
