/* See shortage.h. This code allocates nothing and takes no lock. */
#define _GNU_SOURCE
#include "common/node_os/shortage.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/os/journal.h"
#include "common/os/log_batch.h"

/* How long to wait for standard error to accept the exit message. A blocked standard error must not
 * keep the process alive. */
#define WRITE_WAIT_MS 1000

[[noreturn]] void tn__shortage_end(enum tn__shortage shortage)
{
    static const char *const messages[] = {
        [TN_SHORTAGE_MEMORY] = "tenure: this member ends, because it is out of memory. Give it "
                               "more memory, and start it again\n",
        [TN_SHORTAGE_DESCRIPTORS] =
            "tenure: this member ends, because it cannot open or watch another file or connection. "
            "Raise ulimit -n or fs.epoll.max_user_watches, and start it again\n",
    };
    tn__log_batch_rescue();
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&out, 1, WRITE_WAIT_MS) != 0) {
        const char *prefix = tn__journal_stderr(TN_LEVEL_ERROR);
        ssize_t written = prefix[0] != '\0' ? write(STDERR_FILENO, prefix, strlen(prefix)) : 0;
        written += write(STDERR_FILENO, messages[shortage], strlen(messages[shortage]));
        (void)written; /* there is no other place to report to */
    }
    _exit(EXIT_FAILURE);
}
