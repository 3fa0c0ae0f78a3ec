/* See cmd_progress.h. */
#include "cmd/common/cmd_progress.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/os/clock.h"

#define WIDTH 30U
#define DRAW_AGAIN_NS (100 * TN_MILLISECOND)

bool tn__progress_wanted(void)
{
    return isatty(STDERR_FILENO) != 0;
}

void tn__progress_bytes(char *text, size_t size, uint64_t bytes)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    double value = (double)bytes / 1024;
    size_t unit = 0;
    while (value >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0])) {
        value /= 1024;
        unit++;
    }
    snprintf(text, size, "%.1f %s", value, units[unit]);
}

void tn__progress_show(void *progress, uint64_t done, uint64_t all)
{
    struct tn__progress *own = progress;
    tn_time now = tn__clock_now();
    if (!own->is_shown || now < own->next) {
        return;
    }
    own->next = now + DRAW_AGAIN_NS;
    uint64_t percent = all == 0 ? 0 : done >= all ? 99 : done * 100 / all;
    char bar[WIDTH + 1];
    char bytes[32];
    memset(bar, '.', WIDTH);
    memset(bar, '#', percent * WIDTH / 100);
    bar[WIDTH] = '\0';
    tn__progress_bytes(bytes, sizeof(bytes), done);
    fprintf(stderr, "\r%s [%s] %2u %%  %-12s", own->what, bar, (unsigned)percent,
            own->hides_bytes ? "" : bytes);
    fflush(stderr);
}

void tn__progress_end(struct tn__progress *progress)
{
    if (progress->next != 0) {
        fprintf(stderr, "\r\033[K"); /* to the end of the line */
        fflush(stderr);
    }
    progress->next = 0;
}
