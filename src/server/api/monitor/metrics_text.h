/* Lines of the Prometheus text format 0.0.4. Pure. */
#ifndef TN_API_METRICS_TEXT_H
#define TN_API_METRICS_TEXT_H

#include <tenure/types.h>

#include "common/node_base/histogram.h"
#include "common/base/text.h"

/* The lines above the samples of a metric. `kind` is "counter", "gauge" or "histogram"; `help` is a
 * sentence without its dot. */
void tn__metric_head(struct tn__text *text, const char *name, const char *kind, const char *help);

/* A metric with one sample. */
void tn__metric_number(struct tn__text *text, const char *name, const char *kind, const char *help,
                       uint64_t number);

/* The value of a label, escaped. */
void tn__metric_label(struct tn__text *text, const char *value);

/* A histogram with one bucket for each power of two of a millisecond, from `first` to `last`. The
 * sum is computed from finer buckets, so it is exact to a sixteenth: that saves the program a
 * second atomic add for each event. */
void tn__metric_histogram(struct tn__text *text, const char *name, const char *help,
                          const struct tn__histogram *of, tn_time first, tn_time last);

/* A span in seconds, with no more digits than it needs: "0.001", "2". */
void tn__metric_span(struct tn__text *text, tn_time span);

#endif
