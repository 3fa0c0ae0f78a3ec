/* Lines of metrics: see metrics_text.h. */
#include "server/api/monitor/metrics_text.h"

#include <stdio.h>

#include "common/base/random.h"

void tn__metric_head(struct tn__text *text, const char *name, const char *kind, const char *help)
{
    tn__text_add(text, "# HELP %s %s.\n# TYPE %s %s\n", name, help, name, kind);
}

void tn__metric_number(struct tn__text *text, const char *name, const char *kind, const char *help,
                       uint64_t number)
{
    tn__metric_head(text, name, kind, help);
    tn__text_add(text, "%s %llu\n", name, (unsigned long long)number);
}

void tn__metric_label(struct tn__text *text, const char *value)
{
    for (const char *c = value; *c != '\0'; c++) {
        if (*c == '\\' || *c == '"') {
            tn__text_add(text, "\\%c", *c);
        } else if (*c == '\n') {
            tn__text_add(text, "\\n");
        } else {
            tn__text_add(text, "%c", *c);
        }
    }
}

void tn__metric_span(struct tn__text *text, tn_time span)
{
    char digits[32];
    int length =
        snprintf(digits, sizeof(digits), "%llu.%09llu", (unsigned long long)(span / TN_SECOND),
                 (unsigned long long)(span % TN_SECOND));
    while (digits[length - 1] == '0') {
        length--;
    }
    length -= digits[length - 1] == '.';
    tn__text_add(text, "%.*s", length, digits);
}

void tn__metric_histogram(struct tn__text *text, const char *name, const char *help,
                          const struct tn__histogram *of, tn_time first, tn_time last)
{
    uint64_t count = 0;
    tn__u128 sum = 0;
    tn__metric_head(text, name, "histogram", help);
    for (uint32_t i = 0; i < TN_HISTOGRAM_BUCKETS; i++) {
        uint64_t here = atomic_load_explicit(&of->counts[i], memory_order_relaxed);
        tn_time begin = i == 0 ? 0 : tn__histogram_end(i - 1);
        tn_time end = tn__histogram_end(i);
        bool is_last = end == TN_TIME_NEVER;
        count += here;
        sum += (tn__u128)here * (is_last ? begin : begin + (end - begin) / 2);
        if ((i + 1) % TN_HISTOGRAM_PARTS == 0 && end >= first && end <= last) {
            tn__text_add(text, "%s_bucket{le=\"", name);
            tn__metric_span(text, end);
            tn__text_add(text, "\"} %llu\n", (unsigned long long)count);
        }
    }
    tn__text_add(text, "%s_bucket{le=\"+Inf\"} %llu\n%s_sum %llu.%09llu\n%s_count %llu\n", name,
                 (unsigned long long)count, name, (unsigned long long)(sum / TN_SECOND),
                 (unsigned long long)(sum % TN_SECOND), name, (unsigned long long)count);
}
