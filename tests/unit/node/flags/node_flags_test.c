/* The flags of a node in a program that has flags of its own (tn_node_options_parse()). */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <tenure/tenure.h>

#include "node/flags/node_flags.h"
#include "support/temporary.h"

static char line[1024];
static char *argv[32];
static int argc;
static char why[512];

/* Parse the words, and return the error. */
static int parse(struct tn_node_options *options, const char *words)
{
    snprintf(line, sizeof(line), "demo %s", words);
    argc = 0;
    for (char *rest = line, *word; (word = strsep(&rest, " ")) != NULL;) {
        argv[argc++] = word;
    }
    argv[argc] = NULL;
    why[0] = '\0';
    return tn_node_options_parse(options, &argc, argv, why, sizeof(why));
}

static void flags_of_the_node_become_options(void **state)
{
    (void)state;
    struct tn_node_options options = {0};
    assert_int_equal(parse(&options, "--name b --peers a=h:1,b=localhost:2 --insecure --bootstrap "
                                     "--data-dir=d --lease 2s --client-ca c --client-cert e "
                                     "--client-key k --drift-ppm 7"),
                     TN_OK);
    assert_int_equal(argc, 1);
    assert_string_equal(options.name, "b");
    assert_int_equal(options.members_count, 2);
    assert_string_equal(options.members[1].peer_address, "localhost:2");
    assert_int_equal(options.bootstrap + options.peer_plain + options.client_plain, 3);
    assert_string_equal(options.data_dir, "d");
    assert_int_equal(options.tables[0].options.proposer_ns, 2 * TN_SECOND);
    assert_string_equal(options.client_tls.key_file, "k");
    assert_int_equal(options.drift_ppm, 7);
    assert_non_null(options.on_log);
}

static void what_is_not_given_stays_as_the_program_has_set_it(void **state)
{
    (void)state;
    const struct tn_node_table table = {.name = "own"};
    struct tn_node_options options = {
        .cluster = "counter", .drift_ppm = 9, .tables = &table, .tables_count = 1};
    assert_int_equal(parse(&options, ""), TN_OK);
    assert_string_equal(options.cluster, "counter");
    assert_string_equal(options.name, "default");
    assert_string_equal(options.data_dir, "default.tenure");
    assert_null(options.listen_client);
    assert_int_equal(options.drift_ppm, 9);
    assert_ptr_equal(options.tables, &table);
    assert_int_equal(parse(&options, "--cluster other --diskless"), TN_OK);
    assert_string_equal(options.cluster, "other");
    assert_null(options.data_dir);
    assert_int_equal(options.diskless, 1);
    assert_int_equal(parse(&options, ""), TN_OK);
    assert_null(options.data_dir);
    assert_int_equal(parse(&options, "--data-dir d"), TN_OK);
    assert_string_equal(options.data_dir, "d");
    assert_int_equal(options.diskless, 0);
}

static void no_option_changes_without_its_flag(void **state)
{
    (void)state;
    struct tn_node_options options;
    struct tn_node_options before;
    /* An earlier call of this thread leaves nothing behind. */
    options = (struct tn_node_options){0};
    assert_int_equal(parse(&options, "--advertise-peer h:1 --listen-peer h:2 --listen-client h:3 "
                                     "--listen-metrics-urls h:4 --peers a=h:5 --join h:6"),
                     TN_OK);
    /* The parser follows only the pointers that are set below. */
    memset(&options, 1, sizeof(options));
    options.name = "own";
    options.client_url = "http://localhost:1,http://h:1";
    options.members = NULL;
    options.members_count = 0;
    options.tables = &(struct tn_node_table){.name = "own"};
    options.tables_count = 1;
    memcpy(&before, &options, sizeof(before));
    assert_int_equal(parse(&options, ""), TN_OK);
    assert_memory_equal(&options, &before, sizeof(before));
}

static void a_program_has_the_flags_for_tls_and_metrics(void **state)
{
    (void)state;
    struct tn_node_options options = {0};
    setenv("TENURED_CERT_NAMES", "a,b", 1);
    assert_int_equal(parse(&options, "--derived-tls require --second-key-file next "
                                     "--listen-metrics-urls http://h:1,https://h:2"),
                     TN_OK);
    unsetenv("TENURED_CERT_NAMES");
    assert_int_equal(argc, 1);
    assert_int_equal(options.derived_tls, TN_DERIVED_TLS_REQUIRE);
    assert_string_equal(options.second_key_file, "next");
    assert_string_equal(options.certificate_names, "a,b");
    assert_string_equal(options.listen_metrics, "h:1,https://h:2");

    options =
        (struct tn_node_options){.derived_tls = TN_DERIVED_TLS_ALLOW, .listen_metrics = "h:3"};
    setenv("ETCD_LISTEN_METRICS_URLS", "h:4", 1); /* only tenured takes the place of etcd */
    assert_int_equal(parse(&options, ""), TN_OK);
    unsetenv("ETCD_LISTEN_METRICS_URLS");
    assert_string_equal(options.listen_metrics, "h:3");
    assert_int_equal(parse(&options, "--derived-tls off --listen-metrics-urls="), TN_OK);
    assert_int_equal(options.derived_tls, TN_DERIVED_TLS_OFF);
    assert_null(options.listen_metrics);
}

static void flags_of_the_program_are_left_to_it(void **state)
{
    (void)state;
    struct tn_node_options options = {0};
    assert_int_equal(parse(&options, "file --every 5 --name=a -x --help --want y -- --name c"),
                     TN_OK);
    static const char *const left[] = {"demo",   "file", "--every", "5",      "-x", "--help",
                                       "--want", "y",    "--",      "--name", "c"};
    assert_int_equal(argc, sizeof(left) / sizeof(left[0]));
    for (int i = 0; i < argc; i++) {
        assert_string_equal(argv[i], left[i]);
    }
    assert_null(argv[argc]);
    assert_string_equal(options.name, "a");
}

static void a_list_is_one_text_or_several(void **state)
{
    (void)state;
    char path[256];
    char words[300];
    struct tn_node_options options = {0};
    assert_int_equal(parse(&options, "--join h:1,h:2 --join h:3 --listen-peer h:4"), TN_OK);
    assert_int_equal(options.join_count, 3);
    assert_string_equal(options.join[2], "h:3");
    test_temporary(path, sizeof(path), "node_flags_list.yaml");
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs("join: [h:5, h:6]\nlisten-client: [localhost:1, localhost:2]\nlisten-peer: h:4\n", file);
    fclose(file);
    snprintf(words, sizeof(words), "--config-file %s", path);
    options = (struct tn_node_options){0};
    assert_int_equal(parse(&options, words), TN_OK);
    unlink(path);
    assert_int_equal(options.join_count, 2);
    assert_string_equal(options.join[0], "h:5");
    assert_string_equal(options.listen_client, "localhost:1,localhost:2");
}

static void an_error_names_the_flag(void **state)
{
    (void)state;
    static const struct {
        const char *words;
        const char *said;
    } cases[] = {
        {"--lease 5", "--lease: \"5\" is not a duration"},
        {"--name", "--name: needs a value"},
        {"--peers a", "--peers: \"a\" is not NAME=HOST:PORT"},
        {"--table a=1s --lease 1s", "--lease: cannot be used with --table"},
        {"--diskless --data-dir d", "cannot be used together"},
        {"--config-file /nonexistent/x", "cannot be read: No such file"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct tn_node_options options = {0};
        assert_int_equal(parse(&options, cases[i].words), TN_ERROR_INVALID);
        if (strstr(why, cases[i].said) == NULL) {
            fail_msg("\"%s\" is answered: %s", cases[i].words, why);
        }
    }
}

static void environment_and_file_count_too(void **state)
{
    (void)state;
    char path[256];
    char words[300];
    struct tn_node_options options = {.cluster = "own"};
    test_temporary(path, sizeof(path), "node_flags.yaml");
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs("name: file\ncluster: file\n", file);
    fclose(file);
    setenv("TENURED_NAME", "variable", 1);
    snprintf(words, sizeof(words), "--config-file %s", path);
    assert_int_equal(parse(&options, words), TN_OK);
    unsetenv("TENURED_NAME");
    unlink(path);
    assert_string_equal(options.name, "variable");
    assert_string_equal(options.cluster, "file");
}

static void the_help_is_for_any_program(void **state)
{
    (void)state;
    const char *text = tn_node_options_help();
    assert_non_null(strstr(text, "  --peers NAME=HOST:PORT,..."));
    assert_non_null(strstr(text, "  --listen-metrics-urls URL,..."));
    assert_non_null(strstr(text, "with _ for -.\n")); /* the end is not cut off */
    assert_non_null(strstr(text, "TENURED_ and the name"));
    assert_null(strstr(text, "--want"));
    assert_null(strstr(text, "--help"));
    assert_ptr_equal(text, tn_node_options_help());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flags_of_the_node_become_options),
        cmocka_unit_test(what_is_not_given_stays_as_the_program_has_set_it),
        cmocka_unit_test(no_option_changes_without_its_flag),
        cmocka_unit_test(a_program_has_the_flags_for_tls_and_metrics),
        cmocka_unit_test(flags_of_the_program_are_left_to_it),
        cmocka_unit_test(a_list_is_one_text_or_several),
        cmocka_unit_test(an_error_names_the_flag),
        cmocka_unit_test(environment_and_file_count_too),
        cmocka_unit_test(the_help_is_for_any_program),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
