/* Members under TLS: both sides show a certificate, and what is wrong with one is said by name. */
/* packages: openssl */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/tls.h"
#include "support/group_cluster.h"
#include "support/node_cluster.h"
#include "support/temporary.h"

static char directory[64];
static char paths[16][128];

static const char *path_of(uint32_t slot, const char *file)
{
    snprintf(paths[slot], sizeof(paths[slot]), "%s/%s", directory, file);
    return paths[slot];
}

static int make_certificates(void **state)
{
    (void)state;
    assert_true(test_temporary_folder(directory, sizeof(directory), "tenure-tls"));
    char command[512];
    snprintf(command, sizeof(command), "sh '%s/tests/support/certificates.sh' %s", TN_SOURCE_DIR,
             directory);
    assert_int_equal(system(command), 0);
    return 0;
}

static int remove_certificates(void **state)
{
    (void)state;
    char command[128];
    snprintf(command, sizeof(command), "rm -r %s", directory);
    assert_int_equal(system(command), 0);
    return 0;
}

/* Each node its own slots of paths. */
static void use(struct cluster *cluster, uint32_t index, const char *authority, const char *name)
{
    char file[64];
    struct tn_node_tls *tls = &cluster->nodes[index].options.peer_tls;
    tls->ca_file = path_of(3 * index, authority);
    snprintf(file, sizeof(file), "%s.pem", name);
    tls->certificate_file = path_of(3 * index + 1, file);
    snprintf(file, sizeof(file), "%s.key", name);
    tls->key_file = path_of(3 * index + 2, file);
}

static void elect_on(const char *host)
{
    struct cluster cluster;
    cluster_make(&cluster, 3, host);
    cluster.table.options.proposer_ns = CLUSTER_LASTING_NS;
    cluster.table.options.renew_ns = CLUSTER_LASTING_NS / 3; /* fewer renewals of the many names */
    for (uint32_t i = 0; i < 3; i++) {
        use(&cluster, i, "ca.pem", "node");
    }
    cluster_start_all(&cluster);
    cluster_await_connected(&cluster, 3);
    struct tn_node_lease *lease = NULL;
    assert_int_equal(tn_node_lease_open(cluster.nodes[2].node, "fast", "demo", NULL, &lease), 0);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    enum { NAMES = 300 };
    static struct tn_node_lease *leases[NAMES]; /* frames of several records */
    for (uint32_t i = 0; i < NAMES; i++) {
        char name[65];
        snprintf(name, sizeof(name), "%064u", i);
        assert_int_equal(tn_node_lease_open(cluster.nodes[1].node, "fast", name, NULL, &leases[i]),
                         0);
    }
    for (uint32_t i = 0; i < NAMES; i++) {
        assert_int_equal(tn_node_lease_wait(leases[i], CLUSTER_PATIENCE_NS), 0);
    }
    cluster_end(&cluster);
}

static void groups_replicate_under_tls_over_both_connections(void **state)
{
    (void)state;
    static struct group_cluster cluster;
    group_cluster_make(&cluster, 3, TN_LOG_MODE_LEASED);
    for (uint32_t i = 0; i < 3; i++) {
        use(&cluster.cluster, i, "ca.pem", "node");
    }
    group_cluster_start_all(&cluster);
    static char large[1 << 20];
    memset(large, 'x', sizeof(large));
    struct tn_propose_options options = {.machine = GROUP_MACHINE,
                                         .timeout_ns = CLUSTER_PATIENCE_NS,
                                         .client = group_cluster_register(&cluster, 0)};
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(group_cluster_add(&cluster, i % 3, 't', 1), i + 1);
        options.sequence = i + 1;
        assert_int_equal(tn_group_propose_wait(cluster.groups[i % 3], large, sizeof(large),
                                               &options, NULL, 0, NULL),
                         0);
    }
    group_cluster_await_equal(&cluster, 12);
    group_cluster_end(&cluster);
}

static void members_elect_under_tls_by_address(void **state)
{
    (void)state;
    elect_on("127.0.0.1");
}

static void members_elect_under_tls_by_host_name(void **state)
{
    (void)state;
    elect_on("localhost");
}

static void members_elect_under_tls_over_ipv6(void **state)
{
    (void)state;
    elect_on("[::1]");
}

/* Members a and b agree; c shows something else, and `teller` must say `text`. */
static void expect_trouble(const char *authority, const char *name, uint32_t teller,
                           const char *text)
{
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    use(&cluster, 0, "ca.pem", "node");
    use(&cluster, 1, "ca.pem", "node");
    use(&cluster, 2, authority, name);
    cluster_start_all(&cluster);
    cluster_await_log(&cluster, teller, text);
    struct tn_node_lease *lease = NULL;
    assert_int_equal(tn_node_lease_open(cluster.nodes[0].node, "fast", "demo", NULL, &lease), 0);
    assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PATIENCE_NS), 0);
    static struct tn_node_status status;
    cluster_status(&cluster, 0, &status);
    assert_int_equal(status.connected_count, 2);
    /* It has not shown that it speaks for c, so nothing is noted of c. */
    assert_int_equal(status.members[2].state, TN_MEMBER_CONNECTING);
    assert_string_equal(status.members[2].why, "");
    cluster_end(&cluster);
}

static void a_certificate_of_another_authority_is_refused(void **state)
{
    (void)state;
    expect_trouble("ca.pem", "stranger", 0,
                   "the certificate of stranger (DNS:localhost, IP:127.0.0.1, IP:::1) is refused: "
                   "unable to get local issuer");
}

static void an_authority_that_does_not_vouch_for_the_others_refuses_them(void **state)
{
    (void)state;
    expect_trouble("stranger_ca.pem", "node", 2, "is refused: self-signed");
}

static void a_certificate_that_is_over_is_refused(void **state)
{
    (void)state;
    expect_trouble("ca.pem", "expired", 0, "the peer's certificate has expired on 2020-01-02");
}

static void who_dials_refuses_a_certificate_made_out_to_another_host(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    use(&cluster, 0, "ca.pem", "elsewhere"); /* a is dialled by both */
    use(&cluster, 1, "ca.pem", "node");
    use(&cluster, 2, "ca.pem", "node");
    cluster_start_all(&cluster);
    cluster_await_log(&cluster, 1, "IP address mismatch");
    cluster_await_log(&cluster, 2, "IP address mismatch");
    cluster_end(&cluster);
}

static void
who_is_dialled_refuses_a_certificate_of_neither_the_members_host_nor_its_name(void **state)
{
    (void)state;
    expect_trouble("ca.pem", "elsewhere", 0,
                   "the certificate of elsewhere (DNS:elsewhere.example) is not for c: it names "
                   "neither 127.0.0.1 nor c");
    expect_trouble("ca.pem", "elsewhere", 2, "it refuses this node: the certificate of elsewhere");
    expect_trouble(
        "ca.pem", "any", 0,
        "the certificate of any (DNS:*, DNS:*.example, DNS:*.0.0.1, IP:127.0.0.2) is not for c");
}

static void who_is_dialled_takes_a_certificate_of_the_members_name(void **state)
{
    (void)state;
    static const char *const names[] = {"c", "named"}; /* as common name, as alternative name */
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct cluster cluster;
        cluster_make(&cluster, 3, "127.0.0.1");
        use(&cluster, 0, "ca.pem", "node");
        use(&cluster, 1, "ca.pem", "node");
        use(&cluster, 2, "ca.pem", names[i]); /* c dials, and is never dialled */
        cluster_start_all(&cluster);
        cluster_await_connected(&cluster, 3);
        cluster_end(&cluster);
    }
}

static void a_members_certificate_does_not_speak_for_another_member(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    use(&cluster, 0, "ca.pem", "node");
    use(&cluster, 1, "ca.pem", "c"); /* it is member b that shows it */
    use(&cluster, 2, "ca.pem", "c");
    cluster_start_all(&cluster);
    cluster_await_log(&cluster, 0, "the certificate of c (DNS:elsewhere.example) is not for b");
    cluster_await_log(&cluster, 0, "member c (");
    cluster_end(&cluster);
}

static void a_plain_member_and_one_under_tls_do_not_meet(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    use(&cluster, 0, "ca.pem", "node");
    use(&cluster, 1, "ca.pem", "node");
    cluster_start_all(&cluster);
    cluster_await_log(&cluster, 0, "connects without: start all members with certificates");
    cluster_await_log(&cluster, 2, "connects without: start all members with certificates");
    cluster_end(&cluster);
}

static void self_signed_members_meet_each_other_and_no_member_with_an_authority(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    use(&cluster, 0, "ca.pem", "node");
    for (uint32_t i = 1; i < 3; i++) {
        cluster.nodes[i].options.peer_self_signed_years = 1;
    }
    cluster_start_all(&cluster);
    cluster_await_log(&cluster, 0, "is refused: self-signed");
    cluster_await_log(&cluster, 1, "members are not authenticated");
    cluster_await_log(&cluster, 1, "member c (");
    cluster_stop(&cluster, 0);
    struct tn_node_options *options = &cluster.nodes[0].options;
    options->peer_self_signed_years = 1;
    options->peer_tls = (struct tn_node_tls){.ca_file = options->peer_tls.ca_file};
    cluster_start_refused(&cluster, 0, TN_ERROR_INVALID);
    assert_non_null(strstr(cluster.nodes[0].why, "a CA refuses self-signed certificates"));
    cluster_end(&cluster);
}

static void copy(const char *from, const char *to)
{
    char command[256];
    snprintf(command, sizeof(command), "cp %s/%s %s/%s", directory, from, directory, to);
    assert_int_equal(system(command), 0);
}

/* Members a and c are revoked while they run. Member b, which dials a and is dialled by c, reads
 * the changed list by itself. */
static void revoked_members_are_refused_after_a_reload(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    copy("none.crl", "live.crl");
    static const char *const names[] = {"node", "second", "c"};
    for (uint32_t i = 0; i < 3; i++) {
        use(&cluster, i, "ca.pem", names[i]);
    }
    cluster.nodes[1].options.peer_tls.crl_file = path_of(15, "live.crl");
    cluster_start_all(&cluster);
    cluster_await_connected(&cluster, 3);
    copy("some.crl", "live.crl");
    cluster_await_log(&cluster, 1, "TLS for members is reloaded");
    for (uint32_t i = 0; i < 3; i += 2) {
        cluster_stop(&cluster, i);
        cluster_start(&cluster, i);
    }
    cluster_await_log(&cluster, 1,
                      "certificate of node (DNS:localhost, IP:127.0.0.1, IP:::1) is "
                      "refused: certificate revoked");
    cluster_await_log(&cluster, 1,
                      "certificate of c (DNS:elsewhere.example) is refused: certificate "
                      "revoked");
    cluster_end(&cluster);
}

static void a_reload_that_fails_changes_nothing(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    for (uint32_t i = 0; i < 3; i++) {
        use(&cluster, i, "ca.pem", "node");
    }
    copy("node.pem", "live.pem");
    cluster.nodes[0].options.peer_tls.certificate_file = path_of(1, "live.pem");
    cluster_start_all(&cluster);
    copy("elsewhere.pem", "live.pem");
    char why[256];
    assert_int_equal(tn_node_reload(cluster.nodes[0].node, why, sizeof(why)), TN_ERROR_TLS);
    assert_non_null(strstr(why, "node.key"));
    cluster_await_log(&cluster, 0, why);
    assert_int_equal(tn_node_reload(cluster.nodes[0].node, NULL, 0), TN_ERROR_TLS);
    cluster_stop(&cluster, 1);
    cluster_start(&cluster, 1);
    cluster_await_connected(&cluster, 3);
    copy("node.pem", "live.pem");
    assert_int_equal(tn_node_reload(cluster.nodes[0].node, why, sizeof(why)), 0);
    assert_string_equal(why, "");
    cluster_end(&cluster);
}

static void files_that_cannot_be_used_are_named_with_the_cause(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_make(&cluster, 3, "127.0.0.1");
    use(&cluster, 0, "ca.pem", "nothing");
    cluster_start_refused(&cluster, 0, TN_ERROR_TLS);
    assert_non_null(strstr(cluster.nodes[0].why, "nothing.pem cannot be used: No such file"));
    use(&cluster, 0, "nowhere.pem", "node");
    cluster_start_refused(&cluster, 0, TN_ERROR_TLS);
    assert_non_null(strstr(cluster.nodes[0].why, "nowhere.pem"));
    use(&cluster, 0, "ca.pem", "node");
    cluster.nodes[0].options.peer_tls.key_file = path_of(2, "elsewhere.key");
    cluster_start_refused(&cluster, 0, TN_ERROR_TLS);
    assert_non_null(strstr(cluster.nodes[0].why, "elsewhere.key"));
    struct tn__tls_context *context = NULL;
    struct tn__tls_files files = {.ca_file = "ca.pem"};
    char why[256];
    assert_int_equal(tn__tls_context_open(&context, &files, why, sizeof(why)), TN_ERROR_TLS);
    assert_null(context);
    cluster_end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_elect_under_tls_by_address),
        cmocka_unit_test(groups_replicate_under_tls_over_both_connections),
        cmocka_unit_test(members_elect_under_tls_by_host_name),
        cmocka_unit_test(members_elect_under_tls_over_ipv6),
        cmocka_unit_test(a_certificate_of_another_authority_is_refused),
        cmocka_unit_test(an_authority_that_does_not_vouch_for_the_others_refuses_them),
        cmocka_unit_test(a_certificate_that_is_over_is_refused),
        cmocka_unit_test(who_dials_refuses_a_certificate_made_out_to_another_host),
        cmocka_unit_test(
            who_is_dialled_refuses_a_certificate_of_neither_the_members_host_nor_its_name),
        cmocka_unit_test(who_is_dialled_takes_a_certificate_of_the_members_name),
        cmocka_unit_test(a_members_certificate_does_not_speak_for_another_member),
        cmocka_unit_test(a_plain_member_and_one_under_tls_do_not_meet),
        cmocka_unit_test(self_signed_members_meet_each_other_and_no_member_with_an_authority),
        cmocka_unit_test(revoked_members_are_refused_after_a_reload),
        cmocka_unit_test(a_reload_that_fails_changes_nothing),
        cmocka_unit_test(files_that_cannot_be_used_are_named_with_the_cause),
    };
    return cmocka_run_group_tests(tests, make_certificates, remove_certificates);
}
