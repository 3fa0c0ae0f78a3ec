/* What the permission file allows each certificate name, asked for over TLS. Certificates are made
 * by openssl, and the client is curl: what a person would use. */
/* packages: openssl curl */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <netinet/in.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <tenure/error.h>

#include "server/api/port/api.h"
#include "node/runtime/node_internal.h"
#include "support/node_cluster.h"
#include "support/temporary.h"

static struct cluster cluster;
static char folder[128];
static char paths[4][160]; /* ca.pem, node.pem, node.key, permissions.json */

/* A prefix that is longer than the head of a long name (server/locks/lock_name.h). */
#define JOBS                                                                                       \
    "tenants/6f1c2a34-9b1d-4e0a-8c55-0d7e3f6a1b22/jobs/0b5e7c1d-2f3a-4c6b-8d9e-a1b2c3d4e5f6/"

static const char script[] =
    "set -e; cd %s\n"
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=ca \\\n"
    "  -keyout ca.key -out ca.pem\n"
    "printf 'subjectAltName=IP:127.0.0.1\\n' >names\n"
    "for name in node ops deploy-bot stranger; do\n"
    "  openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name \\\n"
    "    -keyout $name.key -out $name.csr\n"
    "  openssl x509 -req -in $name.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 \\\n"
    "    -extfile names -out $name.pem\n"
    "done\n"
    "cat odd.pem >>ca.pem\n";

static void write_file(const char *name, const char *text)
{
    char path[192];
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

/* A certificate for "ops", a zero byte and an x, which no tool makes. It is its own authority. */
static void make_odd_certificate(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *made = X509_new();
    char path[192];
    assert_non_null(key);
    X509_set_version(made, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(made), 7);
    X509_gmtime_adj(X509_getm_notBefore(made), -3600);
    X509_gmtime_adj(X509_getm_notAfter(made), 86400);
    X509_NAME *name = X509_NAME_new();
    assert_int_equal(X509_NAME_add_entry_by_NID(name, NID_commonName, V_ASN1_UTF8STRING,
                                                (const unsigned char *)"ops\0x", 5, -1, 0),
                     1);
    X509_set_subject_name(made, name);
    X509_set_issuer_name(made, name);
    X509_NAME_free(name);
    X509_set_pubkey(made, key);
    assert_true(X509_sign(made, key, EVP_sha256()) > 0);
    snprintf(path, sizeof(path), "%s/odd.pem", folder);
    FILE *file = fopen(path, "w");
    PEM_write_X509(file, made);
    fclose(file);
    snprintf(path, sizeof(path), "%s/odd.key", folder);
    file = fopen(path, "w");
    PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL);
    fclose(file);
    X509_free(made);
    EVP_PKEY_free(key);
}

static int set_up(void **state)
{
    (void)state;
    if (system("command -v openssl curl >/dev/null") != 0) {
        print_message("openssl or curl is missing: nothing is tested here\n");
        return 0;
    }
    assert_true(test_temporary_folder(folder, sizeof(folder), "tenure-rights"));
    make_odd_certificate();
    char *command = NULL;
    assert_true(asprintf(&command, script, folder) > 0);
    char *quiet = NULL;
    assert_true(asprintf(&quiet, "( %s ) >/dev/null 2>&1", command) > 0);
    assert_int_equal(system(quiet), 0);
    free(quiet);
    free(command);
    write_file("permissions.json", "{\"deploy-bot\": {\"locks\": [\"deploy/\", \"" JOBS "a\"]},"
                                   " \"ops\": {\"locks\": [\"\"], \"operate\": true}}");
    static const char *const names[] = {"ca.pem", "node.pem", "node.key", "permissions.json"};
    for (int i = 0; i < 4; i++) {
        snprintf(paths[i], sizeof(paths[i]), "%s/%s", folder, names[i]);
    }
    cluster_make(&cluster, 1, "127.0.0.1");
    cluster.nodes[0].options.listen_client = "127.0.0.1:0";
    cluster.nodes[0].options.store = 1;
    cluster.nodes[0].options.client_tls = (struct tn_node_tls){
        .ca_file = paths[0], .certificate_file = paths[1], .key_file = paths[2]};
    cluster.nodes[0].options.permissions_file = paths[3];
    cluster_start_all(&cluster);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    if (folder[0] != '\0') {
        char command[192];
        cluster_end(&cluster);
        snprintf(command, sizeof(command), "rm -r %s", folder);
        assert_int_equal(system(command), 0);
    }
    return 0;
}

/* The status with which the client with this certificate is answered; 0: it is not. */
static int ask(const char *client, const char *path, const char *body)
{
    char command[1024];
    snprintf(command, sizeof(command),
             "cd %s && curl -s -o /dev/null -w '%%{http_code}' --max-time 60 --cacert ca.pem "
             "--cert %s.pem --key %s.key %s%s%s 'https://127.0.0.1:%u%s'",
             folder, client, client, body != NULL ? "-d '" : "", body != NULL ? body : "",
             body != NULL ? "'" : "", (unsigned)tn__node_client_port(cluster.nodes[0].node), path);
    FILE *said = popen(command, "r");
    int status = 0;
    assert_non_null(said);
    assert_int_equal(fscanf(said, "%d", &status), 1);
    pclose(said);
    return status;
}

#define NEEDS_TOOLS()                                                                              \
    if (folder[0] == '\0') {                                                                       \
        skip();                                                                                    \
    }

static void each_name_may_do_what_the_file_says(void **state)
{
    (void)state;
    NEEDS_TOOLS();
    static const char deploy[] = "{\"name\": \"deploy/web\", \"wait_ms\": 60000, \"ttl_ms\": 50}";
    static const char other[] = "{\"name\": \"payroll\", \"wait_ms\": 60000, \"ttl_ms\": 50}";
    static const char holding[] = "{\"holding\": \"00000000000000000000000000000000\"}";
    static const char hand_over[] = "{\"name\": \"payroll\", \"to\": \"z\"}"; /* no such member */
    static const struct {
        const char *client;
        const char *path;
        const char *body;
        int status;
    } cases[] = {
        {"ops", "/v1/acquire", other, 200},
        {"ops", "/v1/hand-over", hand_over, 404},
        {"deploy-bot", "/v1/acquire", deploy, 200},
        {"deploy-bot", "/v1/acquire", other, 403},
        {"deploy-bot", "/v1/acquire", "{\"name\": \"" JOBS "a1\", \"wait_ms\": 60000}", 200},
        {"deploy-bot", "/v1/acquire", "{\"name\": \"" JOBS "b1\", \"wait_ms\": 60000}", 403},
        {"deploy-bot", "/v1/acquire", "{}", 400},
        {"deploy-bot", "/v1/hand-over", hand_over, 403},
        {"stranger", "/v1/acquire", deploy, 403},
        {"stranger", "/v1/renew", holding, 403},
        {"stranger", "/v1/hand-over", hand_over, 403},
        {"stranger", "/v1/who?name=payroll", NULL, 200},
        {"stranger", "/v1/status", NULL, 200},
        {"odd", "/v1/status", NULL, 200},
        {"odd", "/v1/acquire", other, 403}, /* "ops", a zero byte and more is not "ops" */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        int status = ask(cases[i].client, cases[i].path, cases[i].body);
        if (status != cases[i].status) {
            fail_msg("%s %s %s: %d", cases[i].client, cases[i].path,
                     cases[i].body != NULL ? cases[i].body : "", status);
        }
    }
}

static void a_file_is_read_anew_unless_it_is_wrong(void **state)
{
    (void)state;
    NEEDS_TOOLS();
    static const char lock[] = "{\"name\": \"new\", \"wait_ms\": 60000, \"ttl_ms\": 50}";
    char why[256] = "";
    struct tn_node *node = cluster.nodes[0].node;
    assert_int_equal(ask("deploy-bot", "/v1/acquire", lock), 403);
    write_file("permissions.json", "{\"deploy-bot\": {\"locks\": [\"new\"]}}");
    assert_int_equal(tn_node_reload(node, why, sizeof(why)), 0);
    assert_int_equal(ask("deploy-bot", "/v1/acquire", lock), 200);
    assert_int_equal(ask("ops", "/v1/acquire", lock), 403);
    write_file("permissions.json", "{\"ops\": {\"locks\": \"\"}}");
    assert_int_equal(tn_node_reload(node, why, sizeof(why)), TN_ERROR_INVALID);
    assert_non_null(strstr(why, "\"ops\""));
    assert_int_equal(ask("deploy-bot", "/v1/acquire", lock), 200); /* as before */
}

static void a_star_is_no_wildcard_and_the_log_says_what_to_write(void **state)
{
    (void)state;
    NEEDS_TOOLS();
    static const char lock[] = "{\"name\": \"deploy/web\", \"wait_ms\": 60000, \"ttl_ms\": 50}";
    static const char star[] = "{\"name\": \"deploy/*\", \"wait_ms\": 60000, \"ttl_ms\": 50}";
    assert_int_equal(cluster_count_log(&cluster, 0, "wildcard"), 0);
    write_file("permissions.json", "{\"deploy-bot\": {\"locks\": [\"a\", \"deploy/*\"]},"
                                   " \"*\": {\"locks\": [\"\"]}}");
    assert_int_equal(tn_node_reload(cluster.nodes[0].node, NULL, 0), 0);
    assert_int_equal(cluster_count_log(&cluster, 0, "wildcard"), 2);
    assert_int_equal(cluster_count_log(&cluster, 0, "write \"deploy/\""), 1);
    assert_int_equal(ask("deploy-bot", "/v1/acquire", lock), 403);
    assert_int_equal(ask("deploy-bot", "/v1/acquire", star), 200);
    cluster_stop(&cluster, 0);
    cluster_start(&cluster, 0);
    assert_int_equal(cluster_count_log(&cluster, 0, "wildcard"), 4);
}

static void a_node_does_not_start_with_a_file_that_it_cannot_use(void **state)
{
    (void)state;
    NEEDS_TOOLS();
    write_file("permissions.json", "{");
    cluster_stop(&cluster, 0);
    cluster_start_refused(&cluster, 0, TN_ERROR_INVALID);
    assert_non_null(strstr(cluster.nodes[0].why, "permissions.json"));
    write_file("permissions.json", "{}");
    struct tn_node_tls files = cluster.nodes[0].options.client_tls;
    cluster.nodes[0].options.client_tls = (struct tn_node_tls){0};
    cluster_start_refused(&cluster, 0, TN_ERROR_INVALID);
    assert_non_null(strstr(cluster.nodes[0].why, "permissions_file"));
    cluster.nodes[0].options.client_tls = files;
    cluster_start(&cluster, 0);
}

/* ---- Shares ------------------------------------------------------------------------------ */

struct session {
    SSL *tls;
    int file;
};

/* Connect from 127.0.0.`source` with the certificate of "ops". False: the node has refused. */
static bool open_idle(struct session *session, SSL_CTX *context, uint32_t source)
{
    session->file = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in address = {.sin_family = AF_INET};
    address.sin_addr.s_addr = htonl(0x7f000000U | source);
    assert_int_equal(bind(session->file, (struct sockaddr *)&address, sizeof(address)), 0);
    address.sin_port = htons(tn__node_client_port(cluster.nodes[0].node));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(session->file, (struct sockaddr *)&address, sizeof(address)), 0);
    session->tls = SSL_new(context);
    SSL_set_fd(session->tls, session->file);
    return SSL_connect(session->tls) == 1;
}

/* The same, and the status of an answer; 0: there is none. */
static int open_session(struct session *session, SSL_CTX *context, uint32_t source)
{
    static const char request[] = "GET /v1/who?name=n HTTP/1.1\r\n\r\n";
    char answer[512] = "";
    int status = 0;
    if (open_idle(session, context, source) &&
        SSL_write(session->tls, request, sizeof(request) - 1) > 0 &&
        SSL_read(session->tls, answer, sizeof(answer) - 1) > 0) {
        assert_int_equal(sscanf(answer, "HTTP/1.1 %d ", &status), 1);
    }
    return status;
}

static void a_certificate_has_one_share_from_whatever_address(void **state)
{
    (void)state;
    NEEDS_TOOLS();
    signal(SIGPIPE, SIG_IGN); /* OpenSSL writes to what may be closed */
    enum { FILES = 80, SPARES = 10, PLACES = FILES / 2 - SPARES };
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    struct rlimit few = {.rlim_cur = FILES, .rlim_max = limit.rlim_max};
    write_file("permissions.json", "{}");
    cluster_stop(&cluster, 0);
    cluster.nodes[0].options.client_connections_max = PLACES / 2;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    cluster_start(&cluster, 0);
    cluster.nodes[0].options.client_connections_max = 0;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    char path[2][192];
    snprintf(path[0], sizeof(path[0]), "%s/ops.pem", folder);
    snprintf(path[1], sizeof(path[1]), "%s/ops.key", folder);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    assert_int_equal(SSL_CTX_use_certificate_file(context, path[0], SSL_FILETYPE_PEM), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(context, path[1], SSL_FILETYPE_PEM), 1);
    struct session sessions[PLACES];
    for (uint32_t i = 0; i < PLACES; i++) {
        int status = open_session(&sessions[i], context, 2 + i);
        assert_int_equal(status, i < PLACES / 2 ? 200 : 429);
    }
    assert_int_equal(ask("deploy-bot", "/v1/who?name=n", NULL), 200);
    /* Idle on spare places, of which it has half too: the next ones are closed. */
    struct session idle[SPARES];
    for (uint32_t i = 0; i < SPARES; i++) {
        assert_true(open_idle(&idle[i], context, 100 + i) || i >= SPARES / 2);
    }
    assert_int_equal(ask("deploy-bot", "/v1/who?name=n", NULL), 200);
    for (uint32_t i = 0; i < PLACES + SPARES; i++) {
        struct session *session = i < PLACES ? &sessions[i] : &idle[i - PLACES];
        SSL_free(session->tls);
        close(session->file);
    }
    SSL_CTX_free(context);
}

/* Keys are no names of locks, so writing needs the right to lock every name. */
static void only_clients_that_may_lock_every_name_write_the_store(void **state)
{
    (void)state;
    if (folder[0] == '\0') {
        return;
    }
    static const char put[] = "{\"key\": \"AAAA\"}";
    tn_time since = 0;
    for (int status = 0; status != 200; assert_true(status == 200 || cluster_patience(&since))) {
        status = ask("ops", "/v3/kv/put", put); /* 503 until the store has a leader */
        assert_true(status == 200 || status == 503);
    }
    assert_int_equal(ask("deploy-bot", "/v3/kv/put", put), 403);
    assert_int_equal(ask("stranger", "/v3/lease/grant", "{}"), 403);
    assert_int_equal(ask("stranger", "/v3/kv/range", put), 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_name_may_do_what_the_file_says),
        cmocka_unit_test(only_clients_that_may_lock_every_name_write_the_store),
        cmocka_unit_test(a_file_is_read_anew_unless_it_is_wrong),
        cmocka_unit_test(a_star_is_no_wildcard_and_the_log_says_what_to_write),
        cmocka_unit_test(a_certificate_has_one_share_from_whatever_address),
        cmocka_unit_test(a_node_does_not_start_with_a_file_that_it_cannot_use),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
