/* What the files of tenure bench share. */
#ifndef TN_CMD_TOOL_BENCH_H
#define TN_CMD_TOOL_BENCH_H

#include "cmd/tenure/tool.h"

/* The prefix of all keys that a benchmark writes. */
#define TN_BENCH_PREFIX "tenure-bench/"

/* tn__tool_bench_clear() deletes all keys below TN_BENCH_PREFIX. tn__tool_bench_kubernetes() runs
 * the Kubernetes workload. Both return the exit status, and report any failure. */
int tn__tool_bench_clear(struct tn__tool *tool);
int tn__tool_bench_kubernetes(struct tn__tool *tool);

#endif
