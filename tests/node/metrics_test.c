/* The text of /metrics parses: by hand, after the exposition format. Each sample stands under a
 * HELP and a TYPE of its name, names and labels are well formed, nothing stands twice. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/api/monitor/metrics.h"
#include "server/api/monitor/metrics_etcd.h"
#include "server/api/monitor/metrics_text.h"
#include "common/os/process.h"

static struct tn__latencies latencies;
static char text[TN_METRICS_BYTES_MAX];

static const struct tn__etcd_version version = {.server = "3.7.1", .cluster = "3.7"};

/* Values that are all different, and names that must be escaped. */
static size_t write_some(void)
{
    static struct tn_node_status status;
    static struct tn__lease_clients_status clients;
    static struct tn__api_counters api;
    snprintf(status.name, sizeof(status.name), "a");
    snprintf(status.cluster, sizeof(status.cluster), "od\"d\\\nname");
    status.members_count = TN_MEMBERS_MAX;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        memset(status.members[i].name, '"', TN_MEMBER_NAME_BYTES_MAX);
        status.members[i].id = (tn_node_id)(65520 + i);
        status.members[i].state = i % 2 == 0 ? TN_MEMBER_CONNECTED : TN_MEMBER_WAITING;
    }
    memset(&status.lease_counters, 0xff, sizeof(status.lease_counters));
    memset(&status.counters, 0xff, sizeof(status.counters));
    memset(&clients, 0xff, sizeof(clients));
    memset(&api, 0xff, sizeof(api));
    status.lease_counters.attempts = 12345;
    status.now = 5;
    status.lease.restart_wait_end = 5 + 1500 * TN_MILLISECOND;
    static struct tn__metrics_groups groups;
    memset(&groups, 0xff, sizeof(groups));
    groups.shown_count = TN_METRICS_GROUPS_MAX;
    for (uint32_t i = 0; i < TN_METRICS_GROUPS_MAX; i++) {
        groups.shown[i].group = TN_GROUP_ID_MAX - i;
    }
    static struct tn__process_usage process;
    static struct tn__etcd_metrics etcd;
    memset(&process, 0xff, sizeof(process));
    memset(&etcd.group, 0xff, sizeof(etcd.group));
    memset(&etcd.counters, 0xff, sizeof(etcd.counters));
    for (uint32_t i = 0; i < TN_ETCD_VERSIONS_MAX; i++) {
        snprintf(etcd.counters.versions[i].name, sizeof(etcd.counters.versions[i].name), "3.%013u",
                 i);
    }
    memset(&etcd.watches, 0xff, sizeof(etcd.watches));
    memset(&etcd.store.counters, 0xff, sizeof(etcd.store.counters));
    etcd.version = &version;
    etcd.is_used = true;
    static struct tn__etcd_method_count methods[TN_ETCD_METHODS_MAX];
    memset(methods, 0xff, sizeof(methods));
    methods[0] = (struct tn__etcd_method_count){
        .begun = 9, .ended = {[14] = 8}, .within = {[1] = 6, [11] = 2}, .spent = 31 * TN_SECOND};
    etcd.methods = methods;
    etcd.number = UINT64_MAX;
    etcd.api = &api;
    etcd.latencies = &latencies;
    etcd.peers_count = TN_MEMBERS_MAX;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        etcd.peers[i].number = UINT64_MAX - i;
        memset(&etcd.peers[i].traffic, 0xff, sizeof(etcd.peers[i].traffic));
    }
    etcd.peers[0].traffic = (struct tn__peers_traffic){
        .bytes_out = 77, .round_trips = {[1] = 2, [16] = 1}, .round_trips_ns = 5 * TN_SECOND};
    static const struct tn__health_status healthy;
    struct tn__metrics metrics = {.status = &status,
                                  .conditions = &healthy,
                                  .process = &process,
                                  .etcd = &etcd,
                                  .latencies = &latencies,
                                  .groups = &groups,
                                  .clients = &clients,
                                  .api = &api,
                                  .connections = 7,
                                  .watchers = 8,
                                  .version = "1.2.3"};
    memset(metrics.delays, 0xff, sizeof(metrics.delays));
    return tn__metrics_write(&metrics, text, sizeof(text));
}

static size_t name_length(const char *line)
{
    size_t length = 0;
    while (isalnum((unsigned char)line[length]) || line[length] == '_' || line[length] == ':') {
        length++;
    }
    assert_true(length > 0 && !isdigit((unsigned char)line[0]));
    return length;
}

/* {name="value",...}: quotes and backslashes in values escaped. Returns what follows. */
static const char *after_labels(const char *at)
{
    if (*at != '{') {
        return at;
    }
    do {
        at++;
        at += name_length(at);
        assert_memory_equal(at, "=\"", 2);
        at += 2;
        while (*at != '"') {
            assert_true(*at != '\0' && *at != '\n');
            if (*at == '\\') {
                at++;
                assert_non_null(strchr("\\\"n", *at));
            }
            at++;
        }
        at++;
    } while (*at == ',');
    assert_int_equal(*at, '}');
    return at + 1;
}

static void every_sample_stands_under_its_help_and_type(void **state)
{
    (void)state;
    size_t length = write_some();
    assert_int_equal(length, strlen(text));
    assert_int_equal(text[length - 1], '\n');
    char help[128] = "";
    char type[128] = "";
    char kind[16] = "";
    int samples = 0;
    int types = 0;
    for (char *line = text; line < text + length; line += strlen(line) + 1) {
        line[strcspn(line, "\n")] = '\0';
        if (strncmp(line, "# HELP ", 7) == 0) {
            snprintf(help, sizeof(help), "%.*s", (int)name_length(line + 7), line + 7);
            assert_true(strlen(line + 7) > strlen(help) + 4);
        } else if (strncmp(line, "# TYPE ", 7) == 0) {
            assert_int_equal(sscanf(line + 7, "%127s %15s", type, kind), 2);
            assert_string_equal(type, help);
            assert_true(strcmp(kind, "counter") == 0 || strcmp(kind, "gauge") == 0 ||
                        strcmp(kind, "histogram") == 0);
            bool total = strlen(type) > 6 && strcmp(type + strlen(type) - 6, "_total") == 0;
            bool ours = strncmp(type, "etcd_", 5) != 0; /* etcd has other names */
            assert_true(!ours || total == (strcmp(kind, "counter") == 0));
            types++;
        } else {
            size_t name = name_length(line);
            if (strcmp(kind, "histogram") == 0) {
                while (line[--name] != '_') { /* _bucket, _sum, _count */
                }
            }
            assert_int_equal(name, strlen(type));
            assert_memory_equal(line, type, name);
            const char *value = after_labels(line + name_length(line));
            assert_int_equal(*value, ' ');
            char *end = NULL;
            (void)strtod(value + 1, &end);
            assert_true(end != value + 1 && *end == '\0');
            samples++;
        }
    }
    assert_true(types > 70);
    assert_true(samples >= types + TN_MEMBERS_MAX - 1);
}

static void a_histogram_counts_up_to_each_border(void **state)
{
    (void)state;
    memset(&latencies, 0, sizeof(latencies));
    tn__histogram_add(&latencies.commit, 900 * TN_MICROSECOND, 3);
    tn__histogram_add(&latencies.commit, 3 * TN_SECOND, 1);
    write_some();
    static const char *const lines[] = {
        "# TYPE tenure_commit_duration_seconds histogram",
        "tenure_commit_duration_seconds_bucket{le=\"0.000015625\"} 0",
        "tenure_commit_duration_seconds_bucket{le=\"0.0005\"} 0",
        "tenure_commit_duration_seconds_bucket{le=\"0.001\"} 3",
        "tenure_commit_duration_seconds_bucket{le=\"2.048\"} 3",
        "tenure_commit_duration_seconds_bucket{le=\"4.096\"} 4",
        "tenure_commit_duration_seconds_bucket{le=\"+Inf\"} 4",
        "tenure_commit_duration_seconds_count 4",
    };
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        char line[128];
        snprintf(line, sizeof(line), "\n%s\n", lines[i]);
        if (strstr(text, line) == NULL) {
            fail_msg("there is no line \"%s\"", lines[i]);
        }
    }
    const char *sum = strstr(text, "tenure_commit_duration_seconds_sum ");
    assert_non_null(sum);
    assert_in_range((uint64_t)(strtod(strchr(sum, ' '), NULL) * 1000), 2800, 3250);
    memset(&latencies, 0xff, sizeof(latencies)); /* the longest lines */
}

static void etcds_histograms_have_its_borders(void **state)
{
    (void)state;
    memset(&latencies, 0, sizeof(latencies));
    tn__histogram_add(&latencies.log_sync, 3 * TN_MILLISECOND, 5);
    tn__histogram_add(&latencies.execution, 90 * TN_MILLISECOND, 1);
    tn__histogram_add(&latencies.execution, 110 * TN_MILLISECOND, 2);
    write_some();
    static const char *const lines[] = {
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 0",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"} 5",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.192\"} 5",
        "etcd_server_slow_apply_total 2",
        "grpc_server_started_total{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Range\","
        "grpc_type=\"unary\"} 9",
        "grpc_server_handled_total{grpc_service=\"etcdserverpb.KV\",grpc_method=\"Range\","
        "grpc_type=\"unary\",grpc_code=\"Unavailable\"} 8",
        "grpc_server_handling_seconds_bucket{grpc_service=\"etcdserverpb.KV\",grpc_method="
        "\"Range\","
        "grpc_type=\"unary\",le=\"0.005\"} 0",
        "grpc_server_handling_seconds_bucket{grpc_service=\"etcdserverpb.KV\",grpc_method="
        "\"Range\","
        "grpc_type=\"unary\",le=\"0.01\"} 6",
        "grpc_server_handling_seconds_bucket{grpc_service=\"etcdserverpb.KV\",grpc_method="
        "\"Range\","
        "grpc_type=\"unary\",le=\"+Inf\"} 8",
        "etcd_network_peer_sent_bytes_total{To=\"ffffffffffffffff\"} 77",
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"ffffffffffffffff\",le=\"0.0001\"} 0",
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"ffffffffffffffff\",le=\"0.0002\"} 2",
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"ffffffffffffffff\",le=\"3.2768\"} 2",
        "etcd_network_peer_round_trip_time_seconds_bucket{To=\"ffffffffffffffff\",le=\"+Inf\"} 3",
        "etcd_network_peer_round_trip_time_seconds_sum{To=\"ffffffffffffffff\"} 5",
    };
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        char line[160];
        snprintf(line, sizeof(line), "\n%s\n", lines[i]);
        if (strstr(text, line) == NULL) {
            fail_msg("there is no line \"%s\"", lines[i]);
        }
    }
    assert_null(strstr(text, "fsync_duration_seconds_bucket{le=\"0.0005\"}"));
    memset(&latencies, 0xff, sizeof(latencies));
}

static void no_metric_stands_twice(void **state)
{
    (void)state;
    write_some();
    for (const char *at = strstr(text, "# TYPE "); at != NULL; at = strstr(at + 1, "# TYPE ")) {
        char line[160];
        snprintf(line, sizeof(line), "# TYPE %.*s ", (int)name_length(at + 7), at + 7);
        assert_null(strstr(at + 1, line));
    }
}

static void values_are_those_given(void **state)
{
    (void)state;
    write_some();
    assert_non_null(strstr(text, "\ntenure_lease_attempts_total 12345\n"));
    assert_non_null(strstr(text, "\ntenure_restart_wait_seconds 1.500000000\n"));
    assert_non_null(strstr(text, "\ntenure_client_connections 7\n"));
    assert_non_null(strstr(text, "cluster=\"od\\\"d\\\\\\nname\""));
    assert_non_null(strstr(text, "\ntenure_api_errors_total{error=\"held\"} "));
    assert_non_null(strstr(text, "\ntenure_lease_losses_total 18446744073709551615\n"));
}

static void the_process_is_told_what_it_uses(void **state)
{
    (void)state;
    struct tn__process_usage before;
    struct tn__process_usage after;
    tn__process_look(&before);
    FILE *file = fopen("/dev/null", "r");
    assert_non_null(file);
    tn__process_look(&after);
    fclose(file);
    assert_int_equal(after.files_count, before.files_count + 1);
    assert_true(after.files_max > after.files_count);
    assert_true(after.memory_bytes > after.resident_bytes && after.resident_bytes > 65536);
    assert_true(after.cpu_ns >= before.cpu_ns && after.cpu_ns < 1000 * TN_SECOND);
    uint64_t started = tn__process_started_at();
    assert_in_range(started, 1700000000, 5000000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_sample_stands_under_its_help_and_type),
        cmocka_unit_test(a_histogram_counts_up_to_each_border),
        cmocka_unit_test(etcds_histograms_have_its_borders),
        cmocka_unit_test(no_metric_stands_twice),
        cmocka_unit_test(values_are_those_given),
        cmocka_unit_test(the_process_is_told_what_it_uses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
