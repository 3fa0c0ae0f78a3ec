/* The memory of a new cluster of three processes while one of them is down, for absent_member.py.
 *
 *   absent_member_bench GROUPS VALUES BYTES
 *
 * Member 0 leads all groups. The program measures it while it is idle, and kills member 2. Then
 * member 0 proposes about so many values, round robin over the groups. It prints one JSON object.
 * Memory is resident and anonymous, so the page cache does not count. */
#define _GNU_SOURCE
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log_cluster.h"

enum { IN_FLIGHT = 64, REST_MS = 3000, WRITE_SECONDS_MAX = 180 };

static void expect(bool holds, const char *text)
{
    if (!holds) {
        fprintf(stderr, "absent_member_bench: %s\n", text);
        exit(1);
    }
}

/* The number after `field` in /proc/PID/status. */
static long status_of(pid_t pid, const char *field)
{
    char line[256];
    long number = -1;
    snprintf(line, sizeof(line), "/proc/%d/status", (int)pid);
    FILE *file = fopen(line, "re");
    while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, field, strlen(field)) == 0) {
            number = strtol(line + strlen(field), NULL, 10);
        }
    }
    expect(file != NULL && fclose(file) == 0 && number >= 0, "a member has ended");
    return number;
}

static long count_descriptors(pid_t pid)
{
    char path[64];
    long count = 0;
    snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
    DIR *directory = opendir(path);
    expect(directory != NULL, "a member has ended");
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        count += entry->d_name[0] != '.';
    }
    closedir(directory);
    return count;
}

static long kib_of_survivors(const struct log_cluster *cluster)
{
    const pid_t *pids = cluster->cluster.pids;
    return status_of(pids[0], "RssAnon:") + status_of(pids[1], "RssAnon:");
}

static uint32_t parse(const char *text, unsigned long most)
{
    char *end = NULL;
    unsigned long number = strtoul(text, &end, 10);
    expect(number >= 1 && number <= most && *end == '\0',
           "GROUPS is 1 to 1000, VALUES 1 to 1000000000, BYTES 1 to 1000000");
    return (uint32_t)number;
}

int main(int argc, char **argv)
{
    expect(argc == 4, "write: absent_member_bench GROUPS VALUES BYTES");
    const struct log_order order = {.groups = parse(argv[1], 1000),
                                    .value_bytes = parse(argv[3], 1000000),
                                    .in_flight = IN_FLIGHT,
                                    .watching = 1,
                                    .seconds = WRITE_SECONDS_MAX};
    uint32_t values = parse(argv[2], 1000000000);
    struct log_cluster cluster = {.has_default_window = true};
    log_cluster_start(&cluster, order.groups, 0);
    cluster_sleep_ms(REST_MS);
    pid_t leader = cluster.cluster.pids[0];
    printf("{\"idle_kib\": %ld, \"threads\": %ld, \"descriptors\": %ld",
           status_of(leader, "RssAnon:"), status_of(leader, "Threads:"), count_descriptors(leader));

    cluster_kill_member(&cluster.cluster, 2);
    cluster_sleep_ms(REST_MS);
    long before_kib = kib_of_survivors(&cluster);
    struct log_result result;
    cluster.watched = 1;
    cluster.watched_target = cluster.page->executed[1] + (values + order.groups - 1) / order.groups;
    log_cluster_order(&cluster, &order, &result);
    printf(", \"added_kib\": %ld}\n", kib_of_survivors(&cluster) - before_kib);
    log_cluster_end(&cluster);
    expect(cluster.watched_at != 0, "the values were not written in three minutes");
    return 0;
}
