/* Priorities for lines that go to systemd's journal.
 *
 * systemd sets JOURNAL_STREAM to the device and inode of the stream that leads to the journal
 * (systemd.exec(5)). The journal reads a prefix such as "<4>" as the priority of that line, and
 * removes it (sd-daemon(3)). A child process inherits the variable even if its output is
 * redirected. So this module compares JOURNAL_STREAM with the output's own device and inode. */
#ifndef TN_OS_JOURNAL_H
#define TN_OS_JOURNAL_H

#include <tenure/node.h>

/* The prefix for a line of this level on descriptor `file`; "" if `file` is not the journal.
 * Allocates nothing and takes no lock, so a signal handler may call it. */
const char *tn__journal_prefix(int file, enum tn_level level);

/* tn__journal_prefix() for standard error. */
const char *tn__journal_stderr(enum tn_level level);

#endif
