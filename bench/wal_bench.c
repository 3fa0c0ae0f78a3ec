/* The store alone, on real files.
 *
 *   wal_bench recovery DIR MEBIBYTES VALUE_BYTES ROUNDS
 *     a log of that size is written; a round reads its files and sums them (the floor), then starts
 *     the log. {"read_ms", "recovery_ms", "records", "bytes"}
 *   wal_bench append DIR WRITES ROUNDS
 *     a round appends batches of one 100 byte value, each synced, once by direct writes and once by
 *     fdatasync, in turns. {"direct_us", "data_sync_us"}: medians
 *   wal_bench segments DIR ROUNDS
 *     a round appends as much as three segments of 16 MiB hold, one value after the other, in three
 *     ways: into one file that is there (the floor); into a log that keeps all; into a log that
 *     gives up all but the last value, and so uses its files again. Medians and 99th
 *     percentiles
 *
 * DIR is made, and what is in it is removed. One JSON object a round. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "common/os/clock.h"
#include "common/node_os/file_posix.h"
#include "common/node_os/file_probe.h"
#include "common/node_os/memory.h"
#include "paxos/disk/wal.h"

enum {
    ENTRIES = 64,
    READ_BYTES = 1 << 20,
    BLOCK_BYTES = 4096,
    SHORT_SEGMENT_BYTES = 16 << 20,
};

struct bench {
    struct tn__files files;
    tn__file directory;
    struct tn__wal *wal;
    struct tn__wal_batch *batch;
    struct tn__wal_report report;
    uint64_t slot;
    uint32_t direct;
    uint64_t segment_bytes;
    bool can_direct;
    uint64_t summed;
    uint8_t *buffer;
};

static void die(const char *what, int error)
{
    fprintf(stderr, "wal_bench: %s: %s\n", what, tn_strerror(error));
    exit(1);
}

static const void *value_of(void *context, uint64_t handle)
{
    (void)handle;
    return context;
}

static void open_log(struct bench *bench)
{
    struct tn__wal_options options = {
        .files = bench->files,
        .directory = bench->directory,
        .segment_bytes = bench->segment_bytes,
        .block_bytes = BLOCK_BYTES,
        .direct = bench->direct,
        .zeros = tn__memory_zeros(),
        .allocate = tn__memory_resize,
    };
    struct tn__wal_visitor visitor = {0};
    char why[256];
    int error = tn__wal_open(&bench->wal, &options, &visitor, &bench->report, why, sizeof(why));
    if (error == TN_OK) {
        error = tn__wal_batch_new(bench->wal, &bench->batch);
    }
    if (error != TN_OK || bench->report.damaged) {
        die(why, error);
    }
}

static void close_log(struct bench *bench)
{
    tn__wal_batch_free(bench->batch);
    tn__wal_close(bench->wal);
}

static void append(struct bench *bench, uint32_t count, uint32_t value_bytes)
{
    static struct tn_log_entry entries[ENTRIES];
    struct tn_log_ballot ballot = {.attempt = 1, .node = 1, .mode_number = 1};
    for (uint32_t i = 0; i < count; i++) {
        entries[i] = (struct tn_log_entry){
            .slot = ++bench->slot,
            .ballot = ballot,
            .value = {.kind = TN_LOG_VALUE_PAYLOAD, .bytes = value_bytes},
        };
    }
    struct tn_log_record record = {.kind = TN_LOG_RECORD_ACCEPT,
                                   .ballot = ballot,
                                   .entries_count = count,
                                   .committed = bench->slot - count};
    tn__wal_batch_clear(bench->batch);
    int error = tn__wal_batch_add(bench->batch, &record, entries, value_of, bench->buffer);
    if (error == TN_OK) {
        error = tn__wal_write(bench->wal, bench->batch);
    }
    if (error != TN_OK) {
        die("append", error);
    }
}

static bool remove_name(void *visitor, const char *name)
{
    const struct bench *bench = visitor;
    (void)bench->files.operations->unlink(bench->files.context, bench->directory, name);
    return true;
}

static void empty_directory(struct bench *bench)
{
    (void)bench->files.operations->list(bench->files.context, bench->directory, remove_name, bench);
}

/* Read a file whole and sum it. */
static bool read_name(void *visitor, const char *name)
{
    struct bench *bench = visitor;
    tn__file file;
    size_t done = 1;
    uint32_t sum = 0;
    if (bench->files.operations->open(bench->files.context, bench->directory, name, TN_FILE_READ,
                                      &file) != TN_OK) {
        return true;
    }
    for (uint64_t at = 0; done > 0; at += done) {
        if (bench->files.operations->read(bench->files.context, file, at, bench->buffer, READ_BYTES,
                                          &done) != TN_OK) {
            die("read", TN_ERROR_IO);
        }
        sum = tn__crc32c(sum, bench->buffer, done);
        bench->summed += done;
    }
    bench->files.operations->close(bench->files.context, file);
    bench->buffer[0] = (uint8_t)sum; /* used, so that it is summed */
    return true;
}

static void recovery(struct bench *bench, uint64_t mebibytes, uint32_t value_bytes, uint32_t rounds)
{
    empty_directory(bench);
    open_log(bench);
    for (uint64_t bytes = 0; bytes < mebibytes << 20; bytes += tn__wal_batch_bytes(bench->batch)) {
        append(bench, ENTRIES, value_bytes);
    }
    close_log(bench);
    for (uint32_t round = 0; round < rounds + 1; round++) { /* the first one warms the cache */
        bench->summed = 0;
        tn_time began = tn__clock_now();
        (void)bench->files.operations->list(bench->files.context, bench->directory, read_name,
                                            bench);
        tn_time read = tn__clock_now() - began;
        began = tn__clock_now();
        open_log(bench);
        tn_time recovered = tn__clock_now() - began;
        close_log(bench);
        if (round > 0) {
            printf(
                "{\"read_ms\": %.2f, \"recovery_ms\": %.2f, \"records\": %llu, \"bytes\": %llu}\n",
                (double)read / 1e6, (double)recovered / 1e6,
                (unsigned long long)bench->report.records_count, (unsigned long long)bench->summed);
            fflush(stdout);
        }
    }
    empty_directory(bench);
}

static int compare_times(const void *a, const void *b)
{
    tn_time left = *(const tn_time *)a;
    tn_time right = *(const tn_time *)b;
    return left < right ? -1 : left > right;
}

/* The median of `count` appends, idle moments left to the making of the next segment. */
static double time_appends(struct bench *bench, uint32_t direct, tn_time *times, uint32_t count)
{
    bench->direct = direct;
    open_log(bench);
    for (bool more = true; more;) {
        (void)tn__wal_prepare(bench->wal, true, &more);
    }
    for (uint32_t i = 0; i < count; i++) {
        tn_time began = tn__clock_now();
        append(bench, 1, 100);
        times[i] = tn__clock_now() - began;
    }
    close_log(bench);
    empty_directory(bench);
    qsort(times, count, sizeof(times[0]), compare_times);
    return (double)times[count / 2] / 1e3;
}

static void appends(struct bench *bench, uint32_t count, uint32_t rounds)
{
    tn_time *times = calloc(count, sizeof(times[0]));
    if (times == NULL) {
        die("append", TN_ERROR_NO_MEMORY);
    }
    empty_directory(bench);
    for (uint32_t round = 0; round < rounds; round++) {
        double direct = bench->can_direct ? time_appends(bench, 1, times, count) : 0;
        double synced = time_appends(bench, 0, times, count);
        printf("{\"direct_us\": %.2f, \"data_sync_us\": %.2f}\n", direct, synced);
        fflush(stdout);
    }
    free(times);
}

/* ---- Over several segments ------------------------------------------------------------------- */

static void print_times(const char *name, tn_time *times, uint32_t count)
{
    qsort(times, count, sizeof(times[0]), compare_times);
    printf("\"%smedian_us\": %.1f, \"%sp99_us\": %.1f", name, (double)times[count / 2] / 1e3, name,
           (double)times[count / 100 * 99] / 1e3);
}

/* The same blocks, synced one by one, into a file that was written before. */
static void time_floor(struct bench *bench, tn_time *times, uint32_t count)
{
    const struct tn__file_operations *operations = bench->files.operations;
    void *block = tn__memory_resize(NULL, NULL, READ_BYTES, true);
    uint32_t mode = TN_FILE_READ | TN_FILE_WRITE | TN_FILE_CREATE;
    tn__file file;
    int error = operations->open(bench->files.context, bench->directory, "floor",
                                 mode | (bench->direct ? TN_FILE_DIRECT : 0), &file);
    if (error != TN_OK || block == NULL) {
        die("floor", error);
    }
    memset(block, 0, READ_BYTES);
    for (uint64_t at = 0; at < SHORT_SEGMENT_BYTES && error == TN_OK; at += READ_BYTES) {
        error = tn__file_write_all(&bench->files, file, at, block, READ_BYTES);
    }
    error = error == TN_OK ? operations->sync(bench->files.context, file) : error;
    for (uint32_t i = 0; i < count && error == TN_OK; i++) {
        tn_time began = tn__clock_now();
        uint64_t at = (uint64_t)i * BLOCK_BYTES % SHORT_SEGMENT_BYTES;
        error = tn__file_write_all(&bench->files, file, at, block, BLOCK_BYTES);
        if (error == TN_OK && !bench->direct) {
            error = operations->data_sync(bench->files.context, file);
        }
        times[i] = tn__clock_now() - began;
    }
    if (error != TN_OK) {
        die("floor", error);
    }
    operations->close(bench->files.context, file);
    (void)tn__memory_resize(NULL, block, 0, true);
}

/* As in a node with one client: what is due for the next segment is done behind each append, and
 * the next append waits for it. */
static void append_in_turn(struct bench *bench, bool gives_up, uint32_t count, uint32_t value_bytes)
{
    int error = TN_OK;
    bool more;
    if (tn__wal_has_ahead(bench->wal, false)) {
        error = tn__wal_prepare(bench->wal, false, &more);
    }
    append(bench, count, value_bytes);
    error = error == TN_OK ? tn__wal_index(bench->wal, bench->batch) : error;
    if (error != TN_OK) {
        die("append", error);
    }
    if (gives_up) {
        tn__wal_retain(bench->wal, 0, bench->slot);
    }
}

static void time_segments(struct bench *bench, bool gives_up, tn_time *times, uint32_t count)
{
    open_log(bench);
    /* The first segments of a run are short. They have grown when each file was used twice. */
    for (uint32_t i = 0; i < 12 * (SHORT_SEGMENT_BYTES / READ_BYTES); i++) {
        append_in_turn(bench, gives_up, ENTRIES, READ_BYTES / ENTRIES);
    }
    (void)sleep(1); /* the disk ends what that gave it to do */
    for (uint32_t i = 0; i < count; i++) {
        tn_time began = tn__clock_now();
        append_in_turn(bench, gives_up, 1, 100);
        times[i] = tn__clock_now() - began;
    }
    close_log(bench);
    empty_directory(bench);
}

static void segments(struct bench *bench, uint32_t rounds)
{
    const uint32_t count = 3 * SHORT_SEGMENT_BYTES / BLOCK_BYTES;
    tn_time *times = calloc(count, sizeof(times[0]));
    if (times == NULL) {
        die("segments", TN_ERROR_NO_MEMORY);
    }
    bench->direct = bench->can_direct;
    bench->segment_bytes = SHORT_SEGMENT_BYTES;
    empty_directory(bench);
    for (uint32_t round = 0; round < rounds; round++) {
        printf("{");
        time_floor(bench, times, count);
        print_times("floor_", times, count);
        printf(", ");
        time_segments(bench, false, times, count);
        print_times("kept_", times, count);
        printf(", ");
        time_segments(bench, true, times, count);
        print_times("", times, count);
        printf("}\n");
        fflush(stdout);
    }
    free(times);
}

static int run(struct bench *bench, int argc, char **argv)
{
    const char *what = argc > 1 ? argv[1] : "";
    uint32_t numbers[3] = {0};
    for (int i = 3; i < argc && i < 6; i++) {
        numbers[i - 3] = (uint32_t)strtoul(argv[i], NULL, 10);
    }
    if (argc == 6 && strcmp(what, "recovery") == 0) {
        recovery(bench, numbers[0], numbers[1], numbers[2]);
    } else if (argc == 5 && strcmp(what, "append") == 0) {
        appends(bench, numbers[0], numbers[1]);
    } else if (argc == 4 && strcmp(what, "segments") == 0) {
        segments(bench, numbers[0]);
    } else {
        fprintf(stderr, "usage: wal_bench recovery DIR MEBIBYTES VALUE_BYTES ROUNDS\n"
                        "       wal_bench append DIR WRITES ROUNDS\n"
                        "       wal_bench segments DIR ROUNDS\n");
        return 2;
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct bench bench = {.files = tn__file_posix(),
                          .segment_bytes = (uint64_t)64 << 20,
                          .buffer = calloc(1, READ_BYTES)};
    if (bench.buffer == NULL || argc < 3) {
        return run(&bench, 0, argv);
    }
    int error = bench.files.operations->open_directory(bench.files.context, argv[2], true,
                                                       &bench.directory);
    struct tn__file_probe probe;
    if (error == TN_OK) {
        error = tn__file_posix_probe(bench.directory, &probe);
    }
    if (error != TN_OK) {
        die(argv[2], error);
    }
    bench.can_direct = probe.can_direct;
    int status = run(&bench, argc, argv);
    (void)rmdir(argv[2]);
    free(bench.buffer);
    return status;
}
