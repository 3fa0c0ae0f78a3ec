/* A progress bar on standard error, if that is a terminal. */
#ifndef TN_CMD_CMD_PROGRESS_H
#define TN_CMD_CMD_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <tenure/types.h>

struct tn__progress {
    const char *what; /* "saving", "checking" */
    bool is_shown;    /* the caller sets it by tn__progress_wanted() */
    bool hides_bytes; /* the numbers count something else, so only the percentage is shown */
    tn_time next;     /* when it may be drawn again */
};

bool tn__progress_wanted(void);

/* So many of all bytes are done. `all` may be an estimate: the bar is never full. Draws at most ten
 * times a second. `progress` is a struct tn__progress. */
void tn__progress_show(void *progress, uint64_t done, uint64_t all);

/* Remove the bar. */
void tn__progress_end(struct tn__progress *progress);

/* "12.3 MiB" */
void tn__progress_bytes(char *text, size_t size, uint64_t bytes);

#endif
