/*
 * Keeps tenured from serving an empty store while etcd's data is in another directory.
 *
 * With a configuration file, etcd ignores its flags and its environment. tenured lets those
 * override the file. So the same service definition can name two data directories.
 */
#ifndef TN_CMD_DAEMON_DIRECTORY_H
#define TN_CMD_DAEMON_DIRECTORY_H

#include "flags/flags.h"

/* May tenured start on the data directory `chosen`, given the one that etcd would use with the same
 * options? If not, the reason is logged. */
bool tn__daemon_check_directory(const struct tn__flags *flags, const char *chosen);

#endif
