/* Standard streams: see standard_streams.h. */
#define _GNU_SOURCE
#include "common/node_os/standard_streams.h"

#include <fcntl.h>
#include <unistd.h>

void tn__standard_streams_open(void)
{
    for (int file = STDIN_FILENO; file <= STDERR_FILENO; file++) {
        if (fcntl(file, F_GETFD) < 0) {
            /* The lowest free number is this one. Commands that are started inherit it. */
            (void)open("/dev/null", O_RDWR);
        }
    }
}
