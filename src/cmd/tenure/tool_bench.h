/* What the files of tenure bench share. */
#ifndef TN_CMD_TOOL_BENCH_H
#define TN_CMD_TOOL_BENCH_H

#include "cmd/tenure/tool.h"

/* How all keys of a measurement begin. */
#define TN_BENCH_PREFIX "tenure-bench/"

/* Delete these keys. Both return the status of the command, after a complaint if it has failed. */
int tn__tool_bench_clear(struct tn__tool *tool);
int tn__tool_bench_kubernetes(struct tn__tool *tool);

#endif
