/* A program whose standard streams are closed, and the library in it. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <tenure/node.h>

#include "common/node_os/standard_streams.h"

/* The status of a child that runs `test`; a signal counts as 128 and its number. */
static int in_a_child(int (*test)(void))
{
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        _exit(test());
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int fill_streams(void)
{
    close(STDIN_FILENO);
    close(STDERR_FILENO);
    tn__standard_streams_open();
    int next = open("/dev/null", O_RDONLY);
    return next > STDERR_FILENO && write(STDERR_FILENO, "x", 1) == 1 ? 0 : 1;
}

static int run_node(void)
{
    for (int file = STDIN_FILENO; file <= STDERR_FILENO; file++) {
        close(file);
    }
    struct tn_node *node = NULL;
    struct tn_node_options options = {.listen_client = "127.0.0.1:0", .diskless = 1};
    int error = tn_node_open(&node, &options, NULL, 0);
    return error == 0 ? tn_node_close(node) : 1;
}

static void closed_streams_are_filled_and_a_node_opens_and_closes_without_them(void **state)
{
    (void)state;
    assert_int_equal(in_a_child(fill_streams), 0);
    assert_int_equal(in_a_child(run_node), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(closed_streams_are_filled_and_a_node_opens_and_closes_without_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
