/* Backups that a member makes by itself: when, under which names, and how many stay. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "server/backup/backup_disk.h"
#include "server/backup/backup_schedule.h"
#include "node/runtime/group/node_groups.h"
#include "node/runtime/node_internal.h"
#include "support/temporary.h"

static void nothing(void *context)
{
    (void)context;
}

static tn_time no_time(void *context)
{
    (void)context;
    return 1;
}

/* How many backups of this member are in the directory; `*newest` gets the last name. */
static uint32_t count_files(const char *folder, const char *member, char newest[64])
{
    uint32_t count = 0;
    DIR *directory = opendir(folder);
    assert_non_null(directory);
    newest[0] = '\0';
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (strncmp(entry->d_name, member, strlen(member)) == 0 &&
            strstr(entry->d_name, ".unfinished") == NULL) {
            count++;
            if (strcmp(entry->d_name, newest) > 0) {
                snprintf(newest, 64, "%.63s", entry->d_name);
            }
        }
    }
    closedir(directory);
    return count;
}

static void make_file(const char *folder, const char *name)
{
    char path[256];
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fclose(file);
}

static void test_one_is_made_when_it_is_due_and_the_oldest_goes(void **state)
{
    (void)state;
    char folder[200];
    char newest[64];
    char command[256];
    assert_true(test_temporary_folder(folder, sizeof(folder), "backups"));
    const struct tn__kv_host host = {.memory = &tn__node_memory,
                                     .now = no_time,
                                     .lock = nothing,
                                     .unlock = nothing,
                                     .changed = nothing};
    struct tn__kv *kv = tn__kv_new(&host);
    struct tn_node *node = calloc(1, sizeof(*node));
    assert_non_null(node);
    snprintf(node->config.name, sizeof(node->config.name), "a");
    snprintf(node->config.backup_dir, sizeof(node->config.backup_dir), "%s", folder);
    node->config.backup_every_ns = 3600 * TN_SECOND;
    node->config.backups_kept = 2;
    make_file(folder, "a-20200101T000000Z.backup");
    make_file(folder, "a-20200102T000000Z.backup");
    make_file(folder, "ab-20200101T000000Z.backup"); /* another member's */
    struct tn__backup_schedule schedule = {.cluster = 0xab};
    tn__backup_schedule_start(&schedule, node, kv, &host);
    const struct timespec pause = {.tv_nsec = 1000000};
    for (uint32_t i = 0; count_files(folder, "a-2020", newest) != 1; i++) {
        assert_true(i < 30000);
        nanosleep(&pause, NULL);
    }
    tn__backup_schedule_stop(&schedule);
    assert_int_equal(count_files(folder, "a-", newest), 2);
    const struct tn__node_event_ring *ring = &node->events.rings[TN_NODE_EVENT_BACKUP];
    assert_string_equal(ring->events[ring->newest].text, "a scheduled backup is written");
    assert_true(strcmp(newest, "a-2020") > 0);
    assert_true(strstr(newest, "Z-00000000000000ab.backup") != NULL);
    assert_int_equal(count_files(folder, "ab-", newest), 1);
    /* The next one is not due, also after a restart. */
    assert_int_equal(
        remove(
            (snprintf(command, sizeof(command), "%s/a-20200102T000000Z.backup", folder), command)),
        0);
    tn__backup_schedule_start(&schedule, node, kv, &host);
    tn__backup_schedule_stop(&schedule);
    assert_int_equal(count_files(folder, "a-", newest), 1);
    snprintf(command, sizeof(command), "rm -r %s", folder);
    assert_int_equal(system(command), 0);
    tn__kv_free(kv);
    free(node);
}

static void test_the_newest_of_each_cluster_stays(void **state)
{
    (void)state;
    enum { UNTAGGED, LOST, OWN };
    const struct {
        struct tn__backup_entry entry;
        bool may_be_deleted;
    } rows[] = {
        {{.made_at = 90, .cluster = LOST, .is_ahead = true}, true},
        {{.made_at = 91, .cluster = LOST, .is_ahead = true}, false},
        {{.made_at = 92, .cluster = OWN, .is_ahead = true}, true},
        {{.made_at = 1, .cluster = UNTAGGED}, true},
        {{.made_at = 2, .cluster = LOST}, true},
        {{.made_at = 3, .cluster = UNTAGGED}, false},
        {{.made_at = 4, .cluster = LOST}, false},
        {{.made_at = 5, .cluster = OWN}, true},
        {{.made_at = 6, .cluster = OWN}, false},
    };
    const size_t count = sizeof(rows) / sizeof(rows[0]);
    struct tn__backup_entry entries[sizeof(rows) / sizeof(rows[0])];
    for (size_t i = 0; i < count; i++) {
        entries[i] = rows[count - 1 - i].entry;
    }
    qsort(entries, count, sizeof(entries[0]), tn__backup_entry_compare);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(entries[i].made_at, rows[i].entry.made_at);
        assert_int_equal(tn__backup_may_delete(entries, count, i, OWN), rows[i].may_be_deleted);
    }
}

static void halt(void *context)
{
    struct tn__executor *executor = context;
    atomic_store(&executor->halt, TN_HALT_DIFFERS);
}

/* The schedule first takes the store's lock when it has opened the file. That halts the store. */
static void test_one_that_a_halt_cancels_counts_as_failed(void **state)
{
    (void)state;
    static struct tn__executor executor;
    static struct tn_group group = {.executor = &executor};
    static struct tn_node node = {
        .config = {.name = "a", .backup_every_ns = TN_SECOND, .backups_kept = 2}};
    const struct tn__kv_host host = {.memory = &tn__node_memory,
                                     .now = no_time,
                                     .lock = nothing,
                                     .unlock = nothing,
                                     .changed = nothing};
    const struct tn__kv_host halting = {.context = &executor, .lock = halt, .unlock = nothing};
    struct tn__kv *kv = tn__kv_new(&host);
    char *folder = node.config.backup_dir;
    assert_true(test_temporary_folder(folder, sizeof(node.config.backup_dir), "backups"));
    struct tn__backup_schedule schedule = {.group = &group};
    tn__backup_schedule_start(&schedule, &node, kv, &halting);
    for (uint32_t i = 0; i < 30000 && !atomic_load(&node.health.backup_fails); i++) {
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
    bool is_reported = atomic_load(&node.health.backup_fails);
    tn__backup_schedule_stop(&schedule);
    assert_true(is_reported);
    assert_int_equal(rmdir(folder), 0); /* no file is left */
    tn__kv_free(kv);
}

/* An empty file that the next call of fstatvfs() fills, as the thread of the WAL might. */
static FILE *growing_segment;

int fstatvfs(int descriptor, struct statvfs *status)
{
    (void)descriptor;
    if (growing_segment != NULL) {
        assert_int_equal(posix_fallocate(fileno(growing_segment), 0, 1 << 20), 0);
        fclose(growing_segment);
        growing_segment = NULL;
    }
    *status = (struct statvfs){0}; /* a disk without a limit */
    return 0;
}

static void test_a_segment_that_is_made_during_a_measurement_counts_as_data(void **state)
{
    (void)state;
    static struct tn__node_config config;
    char folder[200];
    char path[256];
    assert_true(test_temporary_folder(folder, sizeof(folder), "backups"));
    snprintf(config.backup_dir, sizeof(config.backup_dir), "%s", folder);
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", folder);
    snprintf(path, sizeof(path), "%s/0000000000000002.new", folder);
    growing_segment = fopen(path, "w");
    assert_non_null(growing_segment);
    assert_in_range(tn__backup_disk_measure(&config, 0).data_bytes, 1 << 20, 2 << 20);
    assert_int_equal(remove(path), 0);
    assert_int_equal(remove(folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_is_made_when_it_is_due_and_the_oldest_goes),
        cmocka_unit_test(test_the_newest_of_each_cluster_stays),
        cmocka_unit_test(test_one_that_a_halt_cancels_counts_as_failed),
        cmocka_unit_test(test_a_segment_that_is_made_during_a_measurement_counts_as_data),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
