/*
 * Detects data directories of a newer version. Each offline tool scans the whole directory before
 * it changes a file, so that the newer version finds it untouched. A starting node skips this slow
 * scan: it relies on the node file, which records each feature level before any other file uses it
 * (U4).
 */
#ifndef TN_NODE_NODE_LATER_H
#define TN_NODE_NODE_LATER_H

#include <stddef.h>

/*
 * Scan the node file, the log and the checkpoints, without locking the directory. The only error is
 * TN_ERROR_VERSION: a newer version has written one of them, and `why` names it. The caller finds
 * and reports all other errors when it opens the directory.
 */
int tn__node_refuse_later(const char *path, char *why, size_t why_size);

#endif
