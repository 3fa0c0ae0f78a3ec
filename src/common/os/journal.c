/* Priorities for systemd's journal: see journal.h. */
#define _GNU_SOURCE
#include "common/os/journal.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_journal(int file)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat status;
    char *end;
    return stream != NULL && fstat(file, &status) == 0 &&
           strtoull(stream, &end, 10) == status.st_dev && *end == ':' &&
           strtoull(end + 1, &end, 10) == status.st_ino && *end == '\0';
}

const char *tn__journal_prefix(int file, enum tn_level level)
{
    static const char *const prefixes[] = {
        [TN_LEVEL_ERROR] = "<3>",
        [TN_LEVEL_WARNING] = "<4>",
        [TN_LEVEL_INFO] = "<6>",
        [TN_LEVEL_DEBUG] = "<7>",
    };
    return is_journal(file) ? prefixes[level] : "";
}

const char *tn__journal_stderr(enum tn_level level)
{
    return tn__journal_prefix(STDERR_FILENO, level);
}
