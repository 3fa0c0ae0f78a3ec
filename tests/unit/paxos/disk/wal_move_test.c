/* Records that are written again so that the oldest segment can go (wal_move.c): a quiet group and
 * a busy one, whose log is truncated all the time. What a crash leaves is wal_crash_test.c's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/node_base/crc32c.h"
#include "paxos/disk/wal_codec.h"
#include "support/wal_rig.h"

enum {
    BUSY = 0,
    QUIET = 1,
};

struct two {
    struct rig rig;
    uint64_t slot; /* the last of the busy group */
    /* As shown by the last start, of the quiet group's first slot: */
    uint8_t value;
    uint64_t attempt;
};

static const void *same_byte(void *context, uint64_t handle)
{
    static uint8_t bytes[300];
    (void)context;
    memset(bytes, (int)handle, sizeof(bytes));
    return bytes;
}

static struct tn_log_ballot ballot_of(uint64_t attempt)
{
    return (struct tn_log_ballot){
        .attempt = attempt, .token = 1, .restart_word = 9, .mode_number = 1, .node = 1};
}

static void promise(struct two *two, uint32_t group, uint64_t attempt)
{
    struct tn_log_record record = {
        .group = group, .kind = TN_LOG_RECORD_PROMISE, .ballot = ballot_of(attempt)};
    assert_int_equal(tn__wal_batch_add(two->rig.batch, &record, NULL, NULL, NULL), TN_OK);
}

/* `value`: what the slot is filled with. */
static void accept(struct two *two, uint32_t group, uint64_t slot, uint64_t attempt, uint8_t value)
{
    struct tn_log_entry entry = {
        .slot = slot,
        .ballot = ballot_of(attempt),
        .value = {.kind = TN_LOG_VALUE_PAYLOAD, .bytes = 300, .handle = value}};
    entry.value.digest = tn__crc32c(0, same_byte(NULL, value), 300);
    struct tn_log_record record = {.group = group,
                                   .kind = TN_LOG_RECORD_ACCEPT,
                                   .entries_count = 1,
                                   .ballot = ballot_of(attempt)};
    assert_int_equal(tn__wal_batch_add(two->rig.batch, &record, &entry, same_byte, NULL), TN_OK);
}

static void write_batch(struct two *two)
{
    bool more;
    assert_int_equal(tn__wal_write(two->rig.wal, two->rig.batch), TN_OK);
    assert_int_equal(tn__wal_prepare(two->rig.wal, false, &more), TN_OK);
    assert_int_equal(tn__wal_index(two->rig.wal, two->rig.batch), TN_OK);
    tn__wal_batch_clear(two->rig.batch);
}

/* The busy group goes on, and needs its last slot only. */
static void work(struct two *two, uint32_t batches)
{
    for (uint32_t i = 0; i < batches; i++) {
        accept(two, BUSY, ++two->slot, 1, 'b');
        write_batch(two);
        tn__wal_retain(two->rig.wal, BUSY, two->slot);
    }
}

static int show(void *context, const struct tn_log_record *record,
                const struct tn_log_entry *entries, const void *const *bytes)
{
    struct two *two = context;
    for (uint32_t i = 0; i < record->entries_count; i++) {
        if (record->group == QUIET && entries[i].slot == 1) {
            two->value = *(const uint8_t *)bytes[i];
            two->attempt = entries[i].ballot.attempt;
        }
    }
    return 0;
}

static void begin(struct two *two, uint64_t segment_bytes)
{
    memset(two, 0, sizeof(*two));
    rig_init(&two->rig, 1);
    two->rig.options.segment_bytes = segment_bytes;
    assert_int_equal(rig_open(&two->rig), TN_OK);
}

static void start_again(struct two *two)
{
    struct rig *rig = &two->rig;
    tn__wal_batch_free(rig->batch);
    tn__wal_close(rig->wal);
    struct tn__wal_visitor visitor = {.context = two, .record = show};
    rig->why[0] = '\0';
    assert_int_equal(
        tn__wal_open(&rig->wal, &rig->options, &visitor, &rig->report, rig->why, sizeof(rig->why)),
        TN_OK);
    assert_int_equal(tn__wal_batch_new(rig->wal, &rig->batch), TN_OK);
}

static void read_moves(struct two *two)
{
    bool more;
    assert_true(tn__wal_should_move(two->rig.wal, false));
    assert_int_equal(tn__wal_move_find(two->rig.wal, &more), TN_OK);
    assert_int_equal(tn__wal_move_read(two->rig.wal), TN_OK);
}

static bool count_name(void *visitor, const char *name)
{
    bool fresh;
    *(uint32_t *)visitor += tn__wal_name_number(name, &fresh) > 0;
    return true;
}

static uint32_t count_segments(struct two *two)
{
    const struct tn__files *files = &two->rig.options.files;
    uint32_t count = 0;
    assert_int_equal(
        files->operations->list(files->context, two->rig.options.directory, count_name, &count),
        TN_OK);
    return count;
}

static void K1_a_quiet_group_does_not_keep_what_others_need_no_more(void **state)
{
    (void)state;
    struct two two;
    begin(&two, 2048);
    promise(&two, QUIET, 7);
    accept(&two, QUIET, 1, 3, 'q');
    write_batch(&two);
    uint32_t moves = 0;
    for (uint32_t round = 0; round < 200; round++) {
        work(&two, 1);
        if (tn__wal_should_move(two.rig.wal, false)) {
            read_moves(&two);
            assert_int_equal(tn__wal_move_add(two.rig.wal, two.rig.batch), TN_OK);
            moves++;
        }
        assert_in_range(count_segments(&two), 1, 8);
    }
    assert_in_range(moves, 5, 60); /* of more than 60 segments */
    start_again(&two);
    assert_int_equal(two.value, 'q');
    assert_int_equal(two.attempt, 3);
    struct tn_log_recovered found;
    assert_true(tn__wal_found(two.rig.wal, QUIET, &found));
    assert_int_equal(found.promise.attempt, 7);
    assert_int_equal(found.damaged, 0);
    rig_free(&two.rig);
}

/* Write batches of the busy group until one waits for space. */
static void fill_disk(struct two *two)
{
    int error = TN_OK;
    while (error == TN_OK) {
        assert_in_range(two->slot, 0, 1000);
        accept(two, BUSY, ++two->slot, 1, 'b');
        error = tn__wal_write(two->rig.wal, two->rig.batch);
        if (error == TN_OK) {
            assert_int_equal(tn__wal_index(two->rig.wal, two->rig.batch), TN_OK);
            tn__wal_batch_clear(two->rig.batch);
        }
    }
    assert_int_equal(error, TN_ERROR_DISK_FULL);
}

/* The busy group needs all of its slots until the disk is full, and then none. */
static void W4_a_quiet_group_does_not_keep_a_full_disk_full(void **state)
{
    (void)state;
    struct two two;
    begin(&two, 64 << 10);
    accept(&two, QUIET, 1, 3, 'q');
    write_batch(&two);
    /* Five segments fit, and not even a short further one. */
    tn__sim_disk_arm(two.rig.disk, &(struct tn__sim_disk_plan){.space_bytes = 196 << 10});
    fill_disk(&two);
    assert_false(tn__wal_should_move(two.rig.wal, true));
    accept(&two, QUIET, 1, 4, 'n'); /* the waiting batch is newer than what is moved */
    tn__wal_retain(two.rig.wal, BUSY, two.slot);
    assert_int_equal(tn__wal_write(two.rig.wal, two.rig.batch), TN_ERROR_DISK_FULL);
    read_moves(&two);
    assert_int_equal(tn__wal_move_add(two.rig.wal, NULL), TN_OK);
    assert_int_equal(tn__wal_move_write(two.rig.wal), TN_OK);
    assert_int_equal(tn__wal_move_index(two.rig.wal), TN_OK);
    assert_false(tn__wal_should_move(two.rig.wal, true));
    write_batch(&two);
    assert_in_range(count_segments(&two), 2, 3);
    start_again(&two);
    assert_int_equal(two.rig.report.damaged, 0);
    assert_int_equal(two.value, 'n');
    rig_free(&two.rig);
}

/* This disk frees a removed file when the directory is synced. A writer tries again later (W4). */
static void write_when_freed(struct two *two)
{
    const struct tn__wal_options *options = &two->rig.options;
    bool more;
    int error = tn__wal_write(two->rig.wal, two->rig.batch);
    assert_int_equal(
        options->files.operations->sync_directory(options->files.context, options->directory),
        TN_OK);
    error = error == TN_ERROR_DISK_FULL ? tn__wal_write(two->rig.wal, two->rig.batch) : error;
    assert_int_equal(error, TN_OK);
    assert_int_equal(tn__wal_prepare(two->rig.wal, false, &more), TN_OK);
    assert_int_equal(tn__wal_index(two->rig.wal, two->rig.batch), TN_OK);
    tn__wal_batch_clear(two->rig.batch);
}

/* The first segments double their length, so all older ones together are shorter than the next. */
static void W4_a_log_that_is_not_needed_does_not_keep_a_small_disk_full(void **state)
{
    (void)state;
    for (uint64_t kib = 32; kib <= 128; kib += 8) {
        struct two two;
        begin(&two, 64 << 10);
        tn__sim_disk_arm(two.rig.disk, &(struct tn__sim_disk_plan){.space_bytes = kib << 10});
        fill_disk(&two);
        assert_int_equal(tn__wal_write(two.rig.wal, two.rig.batch), TN_ERROR_DISK_FULL);
        for (uint32_t i = 0; i < 300; i++) {
            tn__wal_retain(two.rig.wal, BUSY, two.slot);
            write_when_freed(&two);
            accept(&two, BUSY, ++two.slot, 1, 'b');
        }
        tn__sim_disk_arm(two.rig.disk, &(struct tn__sim_disk_plan){0});
        start_again(&two);
        assert_int_equal(two.rig.report.damaged, 0);
        rig_free(&two.rig);
    }
}

/* X4: a resting witness writes only records without entries. */
static void K1_a_long_stretch_without_entries_is_waste(void **state)
{
    (void)state;
    struct two two;
    begin(&two, 4 << 20);
    accept(&two, QUIET, 1, 1, 'q');
    for (uint64_t attempt = 2; attempt < 1400; attempt++) {
        promise(&two, BUSY, attempt);
        write_batch(&two);
    }
    assert_true(tn__wal_should_move(two.rig.wal, true));
    accept(&two, BUSY, 1, 1400, 'b');
    write_batch(&two);
    assert_in_range(tn__wal_space(two.rig.wal, BUSY, 1, 1), 300, 130 << 10);
    rig_free(&two.rig);
}

static void a_log_of_which_most_is_needed_is_left_alone(void **state)
{
    (void)state;
    struct two two;
    begin(&two, 2048);
    for (uint64_t slot = 1; slot <= 60; slot++) {
        accept(&two, slot % 3 == 0 ? BUSY : QUIET, slot, 1, 'v');
        write_batch(&two);
        tn__wal_retain(two.rig.wal, BUSY, slot); /* a third is not */
        assert_false(tn__wal_should_move(two.rig.wal, false));
    }
    rig_free(&two.rig);
}

/* The record of the quiet group's first slot was read, to be moved. */
static void begin_with_a_move(struct two *two)
{
    begin(two, 2048);
    accept(two, QUIET, 1, 3, 'o');
    write_batch(two);
    work(two, 40);
    read_moves(two);
}

/* The old record would join the batch that is being made, or the one after it. */
static void move_record(struct two *two, bool later)
{
    if (later) {
        write_batch(two);
        accept(two, BUSY, ++two->slot, 1, 'b');
    }
    assert_int_equal(tn__wal_move_add(two->rig.wal, two->rig.batch), TN_OK);
    write_batch(two);
    start_again(two);
}

/* The slot was accepted again meanwhile, under a higher ballot. */
static void what_is_newer_than_a_moved_record_stays_the_newest(void **state)
{
    (void)state;
    for (uint32_t later = 0; later < 2; later++) {
        struct two two;
        begin_with_a_move(&two);
        accept(&two, QUIET, 1, 4, 'n');
        move_record(&two, later);
        assert_int_equal(two.value, 'n');
        assert_int_equal(two.attempt, 4);
        rig_free(&two.rig);
    }
}

/* A checkpoint has taken the slot's place meanwhile. */
static void K2_what_a_checkpoint_has_replaced_is_not_moved(void **state)
{
    (void)state;
    const struct tn_log_record replaced = {
        .group = QUIET, .kind = TN_LOG_RECORD_LEARN, .ballot = ballot_of(3), .passed = 1};
    for (uint32_t later = 0; later < 2; later++) {
        struct two two;
        struct tn__wal_position position;
        begin_with_a_move(&two);
        assert_int_equal(tn__wal_batch_add(two.rig.batch, &replaced, NULL, NULL, NULL), TN_OK);
        move_record(&two, later);
        assert_int_equal(tn__wal_locate(two.rig.wal, QUIET, 1, &position), TN_ERROR_NOT_FOUND);
        rig_free(&two.rig);
    }
}

/* V4: the batch with the group's last promise is damaged. The old ACCEPT that was moved behind it
 * must not pass for a promise that was read. */
static void V4_a_moved_record_does_not_stand_in_for_a_damaged_promise(void **state)
{
    (void)state;
    struct two two;
    begin(&two, 4096);
    accept(&two, QUIET, 1, 3, 'q');
    write_batch(&two);
    work(&two, 40);
    struct tn__wal_position position;
    do { /* until a segment has just begun: it will hold all that follows */
        work(&two, 1);
        assert_int_equal(tn__wal_locate(two.rig.wal, BUSY, two.slot, &position), TN_OK);
    } while (position.offset / 512 != 2);
    read_moves(&two);
    promise(&two, QUIET, 9);
    write_batch(&two);
    accept(&two, BUSY, ++two.slot, 1, 'b');
    assert_int_equal(tn__wal_move_add(two.rig.wal, two.rig.batch), TN_OK);
    write_batch(&two);
    assert_int_equal(tn__wal_seal(two.rig.wal), TN_OK);
    struct tn__wal_position moved;
    assert_int_equal(tn__wal_locate(two.rig.wal, QUIET, 1, &moved), TN_OK);
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, moved.segment, false);
    uint64_t bad = moved.offset / 512 * 512 - 512; /* the block before holds the promise alone */
    assert_true(tn__sim_disk_flip(two.rig.disk, name, 8 * (bad + 100)));
    start_again(&two);
    assert_int_equal(two.rig.report.damaged, 1);
    struct tn_log_recovered found;
    assert_true(tn__wal_found(two.rig.wal, QUIET, &found));
    assert_int_equal(found.damaged, 2);
    rig_free(&two.rig);
}

/* The old record can't be read: the segment stays, and is not tried again and again. */
static void a_record_that_cannot_be_read_is_not_moved(void **state)
{
    (void)state;
    struct two two;
    begin(&two, 2048);
    accept(&two, QUIET, 1, 3, 'q');
    write_batch(&two);
    work(&two, 40);
    struct tn__wal_position position;
    assert_int_equal(tn__wal_locate(two.rig.wal, QUIET, 1, &position), TN_OK);
    char name[TN_WAL_NAME_BYTES];
    tn__wal_name(name, position.segment, false);
    assert_true(tn__sim_disk_flip(two.rig.disk, name, 8 * (position.offset + 100)));
    bool more;
    assert_true(tn__wal_should_move(two.rig.wal, false));
    assert_int_equal(tn__wal_move_find(two.rig.wal, &more), TN_OK);
    assert_int_equal(tn__wal_move_read(two.rig.wal), TN_ERROR_DAMAGED);
    work(&two, 10);
    assert_false(tn__wal_should_move(two.rig.wal, false));
    rig_free(&two.rig);
}

/* ---- Files --------------------------------------------------------------------------------- */

/* The names of open files, by handle. */
static char open_names[4096][TN_WAL_NAME_BYTES];
static const struct tn__file_operations *disk_operations;

static int open_and_note(void *context, tn__file directory, const char *name, uint32_t mode,
                         tn__file *file)
{
    int error = disk_operations->open(context, directory, name, mode, file);
    if (error == TN_OK) {
        assert_in_range(*file, 0, 4095);
        snprintf(open_names[*file], sizeof(open_names[0]), "%s", name);
    }
    return error;
}

static void close_and_note(void *context, tn__file file)
{
    disk_operations->close(context, file);
    open_names[file][0] = '\0';
}

/* A file that was removed and is open takes its space still. */
static void W4_files_of_removed_segments_are_closed(void **state)
{
    (void)state;
    struct two two;
    memset(&two, 0, sizeof(two));
    memset(open_names, 0, sizeof(open_names));
    rig_init(&two.rig, 1);
    two.rig.options.segment_bytes = 2048;
    disk_operations = tn__sim_disk_files(two.rig.disk).operations;
    struct tn__file_operations noting = *disk_operations;
    noting.open = open_and_note;
    noting.close = close_and_note;
    two.rig.operations = &noting;
    assert_int_equal(rig_open(&two.rig), TN_OK);
    uint32_t removed = 0;
    for (uint32_t round = 0; round < 60; round++) {
        accept(&two, BUSY, ++two.slot, 1, 'b');
        write_batch(&two);
        struct tn__wal_position position;
        assert_int_equal(tn__wal_locate(two.rig.wal, BUSY, two.slot, &position), TN_OK);
        uint8_t buffer[1024];
        struct tn_log_record record;
        struct tn_log_entry entry;
        const void *bytes;
        assert_int_equal(tn__wal_read(two.rig.wal, &position, buffer, sizeof(buffer), &record,
                                      &entry, &bytes, 1),
                         TN_OK);
        tn__wal_retain(two.rig.wal, BUSY, two.slot);
        for (uint32_t i = 0; i < 4096; i++) {
            uint64_t size;
            bool fresh;
            if (tn__wal_name_number(open_names[i], &fresh) > 0 && !fresh) {
                assert_non_null(tn__sim_disk_peek(two.rig.disk, open_names[i], &size));
            }
        }
        removed = (uint32_t)position.segment - count_segments(&two);
    }
    assert_true(removed > 5);
    rig_free(&two.rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(K1_a_quiet_group_does_not_keep_what_others_need_no_more),
        cmocka_unit_test(W4_a_quiet_group_does_not_keep_a_full_disk_full),
        cmocka_unit_test(W4_a_log_that_is_not_needed_does_not_keep_a_small_disk_full),
        cmocka_unit_test(K1_a_long_stretch_without_entries_is_waste),
        cmocka_unit_test(a_log_of_which_most_is_needed_is_left_alone),
        cmocka_unit_test(what_is_newer_than_a_moved_record_stays_the_newest),
        cmocka_unit_test(K2_what_a_checkpoint_has_replaced_is_not_moved),
        cmocka_unit_test(V4_a_moved_record_does_not_stand_in_for_a_damaged_promise),
        cmocka_unit_test(a_record_that_cannot_be_read_is_not_moved),
        cmocka_unit_test(W4_files_of_removed_segments_are_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
