/* The progress bar: nothing where no terminal is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/common/cmd_progress.h"

/* What is printed to standard error for these steps. */
static size_t print(bool is_shown, char *text, size_t size)
{
    struct tn__progress progress = {.what = "saving", .is_shown = is_shown};
    int kept = dup(STDERR_FILENO);
    int pipes[2];
    assert_int_equal(pipe(pipes), 0);
    dup2(pipes[1], STDERR_FILENO);
    tn__progress_show(&progress, 512, 1024);
    tn__progress_end(&progress);
    fflush(stderr);
    dup2(kept, STDERR_FILENO);
    close(kept);
    close(pipes[1]);
    ssize_t count = read(pipes[0], text, size - 1);
    close(pipes[0]);
    text[count > 0 ? count : 0] = '\0';
    return (size_t)(count > 0 ? count : 0);
}

static void test_a_bar_is_drawn_and_removed(void **state)
{
    (void)state;
    char text[200];
    assert_int_equal(print(false, text, sizeof(text)), 0);
    assert_true(print(true, text, sizeof(text)) > 0);
    assert_string_equal(text, "\rsaving [###############...............] 50 %  0.5 KiB     "
                              "\r\033[K");
}

static void test_bytes_have_the_unit_that_fits(void **state)
{
    (void)state;
    char text[32];
    tn__progress_bytes(text, sizeof(text), 1536);
    assert_string_equal(text, "1.5 KiB");
    tn__progress_bytes(text, sizeof(text), 5ULL << 30);
    assert_string_equal(text, "5.0 GiB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_bar_is_drawn_and_removed),
        cmocka_unit_test(test_bytes_have_the_unit_that_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
