/*
 * Keeps tenured from serving an empty store beside the directory that etcd has used.
 *
 * With a configuration file, etcd ignores its flags and its environment. tenured lets those
 * override the file. So the same unit can name two data directories.
 */
#ifndef TN_CMD_DAEMON_DIRECTORY_H
#define TN_CMD_DAEMON_DIRECTORY_H

#include "flags/flags.h"

/* May tenured start on `chosen`? If not, the reason is logged. */
bool tn__daemon_check_directory(const struct tn__flags *flags, const char *chosen);

#endif
