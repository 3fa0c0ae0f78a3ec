/* The failed assertion: say which and where, then abort. It lives here because it prints; the pure
 * folders only declare it (common/base/assert.h), the one symbol of ours that they leave
 * undefined. */
#include "common/base/assert.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/os/journal.h"
#include "common/os/log_batch.h"

_Noreturn void tn__assert_failed(const char *expression, const char *file, int line)
{
    tn__log_batch_rescue();
    fprintf(stderr, "%stenure: assertion failed: %s (%s:%d)\n", tn__journal_stderr(TN_LEVEL_ERROR),
            expression, file, line);
    fflush(stderr);
    errno = 0; /* tenured takes an abort with ENOMEM for a shortage (daemon_shortage.c) */
    abort();
}
