/*
 * Keeps tenured from serving an empty store while etcd's data is in another directory.
 *
 * With a configuration file, etcd ignores its flags and its environment. tenured lets those
 * override the file. So the same service definition can name two data directories.
 */
#ifndef TN_CMD_DAEMON_DIRECTORY_H
#define TN_CMD_DAEMON_DIRECTORY_H

#include "flags/flags.h"

/* Check that tenured may use the data directory `chosen`. Returns false, and logs the reason, if
 * etcd would use another directory with the same options, that directory has data, and tenured has
 * not used `chosen` before. */
bool tn__daemon_check_directory(const struct tn__flags *flags, const char *chosen);

#endif
