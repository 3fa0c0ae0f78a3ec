/* The program `tenure-sim run` itself: its statuses, its last line, its refusals. */
/* needs: bin/tenure-sim */
#define _XOPEN_SOURCE 700

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "sim/simulation/verdicts.h"

#define OUTPUT_BYTES 65536U

static char output[OUTPUT_BYTES];

/* Run the program with these arguments; its output is kept. Returns its status. */
static int run(const char *arguments)
{
    char command[1024];
    snprintf(command, sizeof(command), TN_BINARY_DIR "/bin/tenure-sim run %s 2>&1", arguments);
    FILE *pipe = popen(command, "r");
    assert_non_null(pipe);
    size_t length = fread(output, 1, sizeof(output) - 1, pipe);
    output[length] = '\0';
    static char rest[4096];
    for (uint32_t i = 0; i < 100000 && fread(rest, 1, sizeof(rest), pipe) > 0; i++) {
    }
    int status = pclose(pipe);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

/* The same with a terminal as the standard output. */
static int run_at_terminal(const char *arguments)
{
    int master = posix_openpt(O_RDWR | O_NOCTTY);
    assert_true(master >= 0 && grantpt(master) == 0 && unlockpt(master) == 0);
    char command[1024];
    snprintf(command, sizeof(command), TN_BINARY_DIR "/bin/tenure-sim run %s >%s", arguments,
             ptsname(master));
    FILE *pipe = popen(command, "r");
    assert_non_null(pipe);
    size_t length = 0;
    ssize_t count;
    while ((count = read(master, output + length, sizeof(output) - 1 - length)) > 0) {
        length += (size_t)count;
    }
    output[length] = '\0';
    int status = pclose(pipe);
    close(master);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static unsigned count_lines(void)
{
    unsigned count = 0;
    for (const char *at = output; *at != '\0'; at++) {
        count += *at == '\n';
    }
    return count;
}

static void A_terminal_gets_the_summary_and_a_pipe_the_details(void **state)
{
    (void)state;
    assert_int_equal(run_at_terminal("--workload lease --nodes 3 --seed 5 --events 300"), 0);
    assert_int_equal(count_lines(), 10);
    assert_non_null(strstr(output, "seed 5: 3 members with leases\r\n"));
    assert_non_null(strstr(output, "\nnetwork "));
    assert_non_null(strstr(output, "\nsafety     ok"));
    assert_non_null(strstr(output, "\nprogress   ok"));
    assert_int_equal(run("--workload lease --seed 5 --events 300"), 0);
    assert_null(strstr(output, "\nsafety "));
    unsigned details = count_lines();
    assert_true(details > 100);
    assert_int_equal(run_at_terminal("--workload lease --seed 5 --events 300 --verbose"), 0);
    assert_int_equal(count_lines(), details + 9);
    assert_int_equal(run_at_terminal("--workload lease --seed 5 --events 300 --json"), 0);
    assert_string_equal(output + strlen(output) - 3, "}\r\n");
}

static void add_run(struct tn__verdicts *verdicts, uint64_t seed, struct tn__violations violations)
{
    struct tn__text text;
    tn__text_init(&text, output, sizeof(output));
    tn__verdicts_add(verdicts, seed, &violations);
    tn__verdicts_print(verdicts, &text);
}

static void Safety_and_progress_have_verdicts_of_their_own(void **state)
{
    (void)state;
    struct tn__verdicts verdicts = {0};
    add_run(&verdicts, 9, (struct tn__violations){1, {{.rule = "inv.P1"}}});
    assert_non_null(strstr(output, "\nprogress   not judged"));
    add_run(&verdicts, 8, (struct tn__violations){2, {{.rule = "members"}, {.rule = "obstacle"}}});
    add_run(&verdicts, 7, (struct tn__violations){2, {{.rule = "S4"}, {.rule = "linear"}}});
    add_run(&verdicts, 6, (struct tn__violations){0});
    assert_string_equal(output, "safety     BROKEN in 2 of 4 runs; seed 7 breaks linear\n"
                                "progress   BROKEN in 2 of 4 runs; seed 7 breaks S4\n");
}

static void A_seed_that_passes_ends_with_0_and_one_object(void **state)
{
    (void)state;
    assert_int_equal(run("--seed 5 --events 2000 --json"), 0);
    assert_non_null(strstr(output, "seed 5\n"));
    char *last = strstr(output, "{\"hash\":\"");
    assert_non_null(last);
    assert_non_null(strstr(last, "\"events\":"));
    assert_non_null(strstr(last, "\"violations\":0"));
    assert_string_equal(last + strlen(last) - 2, "}\n");
}

static void Seconds_and_nodes_bound_the_run_and_threads_do_not_change_it(void **state)
{
    (void)state;
    assert_int_equal(run("--seed 5 --seconds 3 --nodes 3 --quiet"), 0);
    assert_non_null(strstr(output, "nodes 3,"));
    char hash[64];
    assert_int_equal(run("--seed 5 --seeds 6 --events 1000 --quiet"), 0);
    assert_int_equal(sscanf(strstr(output, "\nhash "), "\nhash %40s", hash), 1);
    assert_int_equal(run("--seed 5 --seeds 6 --events 1000 --threads 3 --quiet"), 0);
    assert_non_null(strstr(output, hash));
}

static void The_trace_prints_what_happens(void **state)
{
    (void)state;
    assert_int_equal(run("--workload lease --seed 5 --events 300 --trace --quiet"), 0);
    assert_non_null(strstr(output, "started"));
    assert_non_null(strstr(output, "PREPARE"));
}

static void Logs_are_run_and_counted_in_the_same_way(void **state)
{
    (void)state;
    assert_int_equal(run("--workload log --seed 5 --events 1500 --json"), 0);
    assert_non_null(strstr(output, "seed 5\n"));
    assert_non_null(strstr(output, "MISDIRECTED")); /* the table has the faults of logs */
    assert_non_null(strstr(output, " slots, "));
    char *last = strstr(output, "{\"hash\":\"");
    assert_non_null(last);
    assert_non_null(strstr(last, "\"committed\":"));
    assert_non_null(strstr(last, "\"violations\":0"));
    char hash[64];
    assert_int_equal(run("--workload log --seed 5 --seeds 6 --events 800 --quiet"), 0);
    assert_int_equal(sscanf(strstr(output, "\nhash "), "\nhash %40s", hash), 1);
    assert_int_equal(run("--workload log --seed 5 --seeds 6 --events 800 --threads 3 --quiet"), 0);
    assert_non_null(strstr(output, hash));
    assert_int_equal(run("--workload log --seed 5 --events 2500 --trace --quiet"), 0);
    assert_non_null(strstr(output, "ACCEPTED"));
}

/* The number after `"key":` in the last line. */
static uint64_t total_of(const char *key)
{
    char quoted[32];
    snprintf(quoted, sizeof(quoted), "\"%s\":", key);
    const char *last = strstr(output, "{\"hash\":\"");
    assert_non_null(last);
    const char *found = strstr(last, quoted);
    assert_non_null(found);
    return strtoull(found + strlen(quoted), NULL, 10);
}

/* A recovery skips billions of slot numbers. A real slot takes several events. */
static void Slots_that_a_recovery_skips_are_not_counted(void **state)
{
    (void)state;
    assert_int_equal(run("--workload recovery --seeds 4 --quiet --json"), 0);
    assert_in_range(total_of("committed"), 1, total_of("events"));
}

static void Allowances_are_counted_in_the_table_and_in_the_object(void **state)
{
    (void)state;
    assert_int_equal(run("--workload log --slow --seed 1 --seeds 8 --events 300 --json"), 0);
    const char *row = strstr(output, "\nFAULTY_MEMBER ");
    unsigned seeds = 0;
    unsigned times = 0;
    assert_non_null(row);
    assert_int_equal(sscanf(row, " FAULTY_MEMBER %u %u", &seeds, &times), 2);
    assert_in_range(seeds, 1, 8);
    char field[64];
    snprintf(field, sizeof(field), "\"FAULTY_MEMBER\":%u,", times);
    assert_non_null(strstr(output, field));
    assert_non_null(strstr(output, "\"RACING_LOGIN\":0,"));
}

static void A_campaign_that_is_ended_prints_its_totals(void **state)
{
    (void)state;
    assert_int_equal(run("--seeds 1000000 --quiet & sleep 1; kill -TERM $!; wait $!"), 0);
    assert_non_null(strstr(output, " 0 violations; "));
}

static void Wrong_arguments_end_with_2_and_name_themselves(void **state)
{
    (void)state;
    static const char *const wrong[] = {"--nodes 16",
                                        "--nodes 0",
                                        "--seeds 0",
                                        "--seed x",
                                        "--threads 0",
                                        "--workload logs",
                                        "--workload log --without BUGS",
                                        "--workload log --nodes 9",
                                        "--workload calm --nodes 2",
                                        "--workload calm --slow",
                                        "--without BUGS",
                                        "--events -1",
                                        "--seconds 0",
                                        "--no-such-thing",
                                        "more"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(run(wrong[i]), 2);
        assert_true(strlen(output) > 10);
    }
    assert_int_equal(run("--help"), 0);
    assert_non_null(strstr(output, "--without"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(A_terminal_gets_the_summary_and_a_pipe_the_details),
        cmocka_unit_test(Safety_and_progress_have_verdicts_of_their_own),
        cmocka_unit_test(A_seed_that_passes_ends_with_0_and_one_object),
        cmocka_unit_test(Seconds_and_nodes_bound_the_run_and_threads_do_not_change_it),
        cmocka_unit_test(The_trace_prints_what_happens),
        cmocka_unit_test(Logs_are_run_and_counted_in_the_same_way),
        cmocka_unit_test(Slots_that_a_recovery_skips_are_not_counted),
        cmocka_unit_test(Allowances_are_counted_in_the_table_and_in_the_object),
        cmocka_unit_test(A_campaign_that_is_ended_prints_its_totals),
        cmocka_unit_test(Wrong_arguments_end_with_2_and_name_themselves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
