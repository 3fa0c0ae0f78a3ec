/* See history.h. */
#define _GNU_SOURCE
#include "server/api/monitor/history.h"

#include "server/api/monitor/metrics.h"
#include "server/api/port/api.h"
#include "server/api/v3/etcd_host.h"
#include "common/base/numbers.h"
#include "common/os/process.h"
#include "node/replica/replica_view.h"

/* The first period is short, so that a member has a sample soon after it begins to serve. */
#define FIRST_PERIOD_NS TN_SECOND

static uint64_t p99_us_since(const struct tn__histogram *histogram,
                             uint64_t counts[TN_HISTOGRAM_BUCKETS])
{
    struct tn_latency latency;
    tn__histogram_read_since(histogram, counts, &latency);
    return latency.p99_ns / TN_MICROSECOND;
}

static struct tn__history_sample read_totals(struct tn__api *api, tn_time now)
{
    const struct tn__latencies *latencies = tn__replica_latencies(tn__node_replica_of(api->node));
    struct tn__metrics_groups groups;
    struct tn__process_usage process;
    struct tn__kv_status status = {0};
    struct tn__usage usage = api->usage_without_store;
    tn__metrics_groups_gather(&groups, api->node);
    tn__process_look_quickly(&process);
    if (api->store != NULL) {
        usage = api->store->service.activity.total;
    }
    if (api->store != NULL && api->store->service.is_open) {
        tn__etcd_lock(&api->store->service);
        tn__kv_status(api->store->kv, &status);
        tn__etcd_unlock(&api->store->service);
    }
    return (struct tn__history_sample){
        .at = now,
        .interval_ms = now / TN_MILLISECOND,
        .requests = usage.of[TN_MEASURE_REQUESTS],
        .sent_bytes = usage.of[TN_MEASURE_SENT],
        .commits = groups.counters.committed,
        .processor_ms = process.cpu_ns / TN_MILLISECOND,
        .commit_p99_us = p99_us_since(&latencies->commit, api->history.commit_counts),
        .sync_p99_us = p99_us_since(&latencies->log_sync, api->history.sync_counts),
        .memory_bytes = process.resident_bytes,
        .store_bytes = status.bytes,
    };
}

/* A total can decrease when a group is closed. The difference is then 0. */
#define FIGURE_count(now, before) ((now) - tn__smaller(now, before))
#define FIGURE_level(now, before) (now)

void tn__history_sample(struct tn__api *api, tn_time now)
{
    struct tn__history *history = &api->history;
    const struct tn__history_sample totals = read_totals(api, now);
    if (history->sample_at != 0) {
        struct tn__history_sample *sample =
            &history->samples[history->samples_count++ % TN_HISTORY_SAMPLES];
        sample->at = now;
#define TAKE_FIGURE(name, kind) sample->name = FIGURE_##kind(totals.name, history->totals.name);
        TN_HISTORY_TABLE(TAKE_FIGURE)
#undef TAKE_FIGURE
    }
    history->totals = totals;
    history->sample_at = now + (history->sample_at != 0 ? TN_HISTORY_PERIOD_NS : FIRST_PERIOD_NS);
}

static void append_figure(json_t *body, const char *name, uint64_t figure)
{
    json_array_append_new(json_object_get(body, name), json_integer((json_int_t)figure));
}

void tn__api_history(struct tn__api_call *call)
{
    const struct tn__history *history = &call->api->history;
    uint64_t seconds = TN_HISTORY_SAMPLES * TN_HISTORY_PERIOD_NS / TN_SECOND;
    if (!tn__api_take_number(call, "seconds", 1, seconds, &seconds)) {
        return;
    }
    json_t *body = json_pack("{s:[]}", "ago_ms");
#define BEGIN_FIGURE(name, kind) json_object_set_new(body, #name, json_array());
    TN_HISTORY_TABLE(BEGIN_FIGURE)
#undef BEGIN_FIGURE
    for (uint64_t i =
             history->samples_count - tn__smaller(history->samples_count, TN_HISTORY_SAMPLES);
         i < history->samples_count; i++) {
        const struct tn__history_sample *sample = &history->samples[i % TN_HISTORY_SAMPLES];
        tn_time ago = call->now - tn__smaller(call->now, sample->at);
        if (ago <= seconds * TN_SECOND) {
            tn__api_charge(call->api, 2);
            append_figure(body, "ago_ms", ago / TN_MILLISECOND);
#define SHOW_FIGURE(name, kind) append_figure(body, #name, sample->name);
            TN_HISTORY_TABLE(SHOW_FIGURE)
#undef SHOW_FIGURE
        }
    }
    if (tn__node_config_of(call->api->node)->is_witness) {
        json_object_del(body, "store_bytes"); /* zeros would mean an empty store */
    }
    tn__api_answer(call->connection, 200, body);
}
