/* Lines of the log: for people, as JSON, and with text in them that others have chosen. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "node/flags/messages.h"

static char *printed;
static size_t printed_bytes;

static const char *print(bool json, enum tn_level level, const char *text)
{
    free(printed);
    FILE *out = open_memstream(&printed, &printed_bytes);
    assert_non_null(out);
    tn__messages_open(out, "n1", TN_LEVEL_INFO, json);
    tn__message(level, "%s", text);
    fclose(out);
    return printed;
}

static int forget(void **state)
{
    (void)state;
    free(printed);
    printed = NULL;
    return 0;
}

static void a_line_has_level_node_and_text(void **state)
{
    (void)state;
    assert_non_null(
        strstr(print(false, TN_LEVEL_WARNING, "a peer is gone"), "Z warning n1: a peer is gone\n"));
}

static void a_line_begins_with_the_time_and_aligns_its_level(void **state)
{
    (void)state;
    struct timespec before;
    struct timespec after;
    struct tm parts = {0};
    clock_gettime(CLOCK_REALTIME, &before);
    const char *line = print(false, TN_LEVEL_INFO, "up");
    clock_gettime(CLOCK_REALTIME, &after);
    const char *rest = strptime(line, "%Y-%m-%dT%H:%M:%S.", &parts);
    assert_ptr_equal(rest, line + strlen("2000-01-01T00:00:00."));
    assert_in_range(timegm(&parts), before.tv_sec, after.tv_sec);
    assert_int_equal(strspn(rest, "0123456789"), 3);
    assert_string_equal(rest + 3, "Z info    n1: up\n");
}

static void a_line_of_the_next_second_has_its_own_time(void **state)
{
    a_line_begins_with_the_time_and_aligns_its_level(state);
    struct timespec next;
    clock_gettime(CLOCK_REALTIME, &next);
    next = (struct timespec){.tv_sec = next.tv_sec + 1};
    while (clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &next, NULL) == EINTR) {
    }
    a_line_begins_with_the_time_and_aligns_its_level(state);
}

static void lines_below_the_level_are_left_out(void **state)
{
    (void)state;
    assert_string_equal(print(false, TN_LEVEL_DEBUG, "detail"), "");
    assert_int_equal(tn__messages_level("debug"), TN_LEVEL_DEBUG);
    assert_int_equal(tn__messages_level("error"), TN_LEVEL_ERROR);
}

static void control_characters_stay_out_of_the_terminal(void **state)
{
    (void)state;
    assert_non_null(strstr(print(false, TN_LEVEL_INFO, "a\x1b[31m\nb"), "a?[31m?b\n"));
}

static void any_text_makes_one_line_of_json(void **state)
{
    (void)state;
    static char longest[5000];
    memset(longest, '"', sizeof(longest) - 1);
    longest[0] = 'x'; /* once with an odd number before the quotes, once with an even one */
    const char *const texts[] = {"plain", "\"quoted\\\"", "two\nlines\t\x1b",
                                 "",      longest,        longest + 1};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        const char *line = print(true, TN_LEVEL_INFO, texts[i]);
        assert_ptr_equal(strchr(line, '\n'), line + strlen(line) - 1);
        json_t *object = json_loads(line, 0, NULL);
        assert_non_null(object);
        assert_string_equal(json_string_value(json_object_get(object, "level")), "info");
        json_decref(object);
    }
}

/* Write to a file, while JOURNAL_STREAM has that file's device, and its inode plus `offset`. */
static const char *print_under_systemd(unsigned offset, bool json, enum tn_level level)
{
    static char line[256];
    struct stat status;
    FILE *out = tmpfile();
    assert_non_null(out);
    assert_int_equal(fstat(fileno(out), &status), 0);
    snprintf(line, sizeof(line), "%llu:%llu", (unsigned long long)status.st_dev,
             (unsigned long long)status.st_ino + offset);
    assert_int_equal(setenv("JOURNAL_STREAM", line, 1), 0);
    tn__messages_open(out, "n1", TN_LEVEL_DEBUG, json);
    tn__message(level, "text");
    assert_int_equal(unsetenv("JOURNAL_STREAM"), 0);
    rewind(out);
    assert_non_null(fgets(line, sizeof(line), out));
    fclose(out);
    return line;
}

static void a_line_for_the_journal_begins_with_its_priority(void **state)
{
    (void)state;
    assert_memory_equal(print_under_systemd(0, false, TN_LEVEL_ERROR), "<3>2", 4);
    assert_memory_equal(print_under_systemd(0, false, TN_LEVEL_WARNING), "<4>2", 4);
    assert_memory_equal(print_under_systemd(0, false, TN_LEVEL_INFO), "<6>2", 4);
    assert_memory_equal(print_under_systemd(0, false, TN_LEVEL_DEBUG), "<7>2", 4);
    assert_memory_equal(print_under_systemd(0, true, TN_LEVEL_WARNING), "<4>{", 4);
}

static void a_redirected_line_of_a_service_has_no_priority(void **state)
{
    (void)state;
    assert_int_equal(print_under_systemd(1, false, TN_LEVEL_ERROR)[0], '2');
    assert_int_equal(print_under_systemd(1, true, TN_LEVEL_ERROR)[0], '{');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_line_has_level_node_and_text, forget),
        cmocka_unit_test_teardown(a_line_begins_with_the_time_and_aligns_its_level, forget),
        cmocka_unit_test_teardown(a_line_of_the_next_second_has_its_own_time, forget),
        cmocka_unit_test_teardown(lines_below_the_level_are_left_out, forget),
        cmocka_unit_test_teardown(control_characters_stay_out_of_the_terminal, forget),
        cmocka_unit_test_teardown(any_text_makes_one_line_of_json, forget),
        cmocka_unit_test(a_line_for_the_journal_begins_with_its_priority),
        cmocka_unit_test(a_redirected_line_of_a_service_has_no_priority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
