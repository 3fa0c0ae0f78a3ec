/* Text that others have chosen is printed so that it commands no terminal and hides nothing. */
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

#include "cmd/common/cmd_print.h"

static void shows(const char *text, const char *expected)
{
    char shown[256];
    tn__cmd_visible(shown, sizeof(shown), text);
    assert_string_equal(shown, expected);
}

static void ordinary_text_is_left_alone(void **state)
{
    (void)state;
    shows("", "");
    shows("nightly backup, 2 of 3", "nightly backup, 2 of 3");
    shows("K\xc3\xb6ln \xe6\x97\xa5\xe6\x9c\xac \xf0\x9f\x94\x92",
          "K\xc3\xb6ln \xe6\x97\xa5\xe6\x9c\xac \xf0\x9f\x94\x92");
}

static void what_commands_a_terminal_is_shown(void **state)
{
    (void)state;
    shows("a\x1b[2Jb\r\n", "a<U+001B>[2Jb<U+000D><U+000A>");
    shows("a\x7f", "a<U+007F>");
    shows("job\xc2\x9b"
          "2J",
          "job<U+009B>2J");
}

static void what_turns_or_hides_text_is_shown(void **state)
{
    (void)state;
    shows("a\xe2\x80\xae"
          "b",
          "a<U+202E>b"); /* right-to-left override */
    shows("a\xe2\x81\xa6"
          "b",
          "a<U+2066>b"); /* isolate */
    shows("a\xe2\x80\x8b"
          "b",
          "a<U+200B>b"); /* zero width space */
    shows("\xef\xbb\xbf"
          "a",
          "<U+FEFF>a");                       /* byte order mark */
    shows("\xe3\x85\xa4", "<U+3164>");        /* filler */
    shows("a\xf3\xa0\x81\x81", "a<U+E0041>"); /* tag */
}

static void bytes_that_are_not_utf8_are_shown(void **state)
{
    (void)state;
    shows("a\x9b"
          "2J",
          "a<9B>2J");
    shows("\xc0\x9b", "<C0><9B>");         /* overlong */
    shows("\xed\xa0\x80", "<ED><A0><80>"); /* half of a pair */
    shows("\xe2\x80", "<E2><80>");         /* cut off */
    shows("\xf5\x80\x80\x80", "<F5><80><80><80>");
}

static void a_cut_leaves_whole_characters(void **state)
{
    (void)state;
    char shown[8];
    tn__cmd_visible(shown, sizeof(shown), "abcd\x1b");
    assert_string_equal(shown, "abcd");
    tn__cmd_visible(shown, 3, "a\xc3\xb6");
    assert_string_equal(shown, "a");
}

static void printing_keeps_only_the_line_ends_of_the_format(void **state)
{
    (void)state;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    tn__cmd_print(out, "%s: %d\n%s\n", "a\tb", 5, "\nc d\n");
    fclose(out);
    assert_string_equal(text, "a<U+0009>b: 5\n<U+000A>c d<U+000A>\n");
    free(text);
}

/* Each write is one datagram. The stream has no buffer, like standard error. */
static void a_line_is_one_write(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends), 0);
    FILE *out = fdopen(ends[0], "w");
    assert_int_equal(setvbuf(out, NULL, _IONBF, 0), 0);
    tn__cmd_print(out, "tenure: %s\n", "a\tb");
    char first[64] = "";
    assert_true(read(ends[1], first, sizeof(first) - 1) > 0);
    assert_int_equal(fclose(out), 0);
    close(ends[1]);
    assert_string_equal(first, "tenure: a<U+0009>b\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ordinary_text_is_left_alone),
        cmocka_unit_test(what_commands_a_terminal_is_shown),
        cmocka_unit_test(what_turns_or_hides_text_is_shown),
        cmocka_unit_test(bytes_that_are_not_utf8_are_shown),
        cmocka_unit_test(a_cut_leaves_whole_characters),
        cmocka_unit_test(printing_keeps_only_the_line_ends_of_the_format),
        cmocka_unit_test(a_line_is_one_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
