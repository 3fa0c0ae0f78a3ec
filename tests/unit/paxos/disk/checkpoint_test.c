/* Checkpoint files: what is written is read back; every crash, every failing operation and every
 * damaged byte. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/node_base/crc32c.h"
#include "common/base/random.h"
#include "sim/world/sim_disk.h"
#include "paxos/disk/checkpoint.h"

enum {
    GROUP = 7,
    BLOCK_BYTES = 512,
    PARTS = 4,
    OPERATIONS_MAX = 500,
};

static const uint8_t cluster_id[16] = {1, 2, 3};
static const char whole_name[] = "00000007.checkpoint";
static char why[512];
static uint64_t allocations_left;

static void *allocate(void *context, void *block, size_t bytes)
{
    (void)context;
    if (bytes == 0) {
        free(block);
        return NULL;
    }
    if (allocations_left == 0) {
        return NULL;
    }
    allocations_left--;
    return realloc(block, bytes);
}

static struct tn__checkpoint_place place_of(struct tn__sim_disk *disk)
{
    struct tn__checkpoint_place place = {.files = tn__sim_disk_files(disk),
                                         .memory = {.allocate = allocate}};
    allocations_left = UINT64_MAX;
    int error =
        place.files.operations->open_directory(place.files.context, "d", true, &place.directory);
    if (error != 0) {
        place.directory = TN_FILE_NONE;
    }
    return place;
}

/* ---- A checkpoint at slot s is a function of s alone ----------------------------------------- */

/* Part i of the checkpoint has id 10 * i, and this many bytes. */
static uint32_t part_bytes(uint64_t slot, uint32_t i)
{
    uint64_t random = 100 * slot + i;
    uint64_t lengths[] = {0, 1, 3 * BLOCK_BYTES, 2 * BLOCK_BYTES};
    return (uint32_t)tn__random_below(&random, lengths[(slot + i) % 4] + 1);
}

static uint8_t part_byte(uint64_t slot, uint32_t i, uint32_t at)
{
    return (uint8_t)(slot * 31 + i * 7 + at + (at >> 8));
}

static int save(const struct tn__checkpoint_place *place, uint64_t slot)
{
    struct tn__checkpoint_head head = {.group = GROUP,
                                       .block_bytes = BLOCK_BYTES,
                                       .slot = slot,
                                       .checksum = slot * 1000,
                                       .id = {(uint8_t)slot}};
    memcpy(head.cluster_id, cluster_id, sizeof(cluster_id));
    struct tn_checkpoint *to;
    int error = tn__checkpoint_create(&to, place, &head);
    if (error != 0) {
        assert_null(to);
        return error;
    }
    uint64_t random = slot;
    for (uint32_t i = 0; i < PARTS; i++) {
        (void)tn__checkpoint_begin_part(to, 10 * i);
        uint32_t count = part_bytes(slot, i);
        for (uint32_t at = 0; at < count;) {
            uint8_t bytes[700];
            uint32_t length = 1 + (uint32_t)tn__random_below(&random, sizeof(bytes));
            length = length < count - at ? length : count - at;
            for (uint32_t j = 0; j < length; j++) {
                bytes[j] = part_byte(slot, i, at + j);
            }
            (void)tn_checkpoint_write(to, bytes, length); /* finish() returns the error */
            at += length;
        }
        (void)tn__checkpoint_end_part(to);
    }
    error = tn__checkpoint_finish(to);
    tn__checkpoint_close(to);
    return error;
}

static void must_hold(struct tn_checkpoint *from, uint64_t slot, uint64_t seed)
{
    assert_int_equal(tn__checkpoint_head(from)->checksum, slot * 1000);
    uint32_t part;
    uint64_t random = seed;
    for (uint32_t i = 0; i < PARTS; i++) {
        assert_int_equal(tn__checkpoint_next_part(from, &part), 0);
        assert_int_equal(part, 10 * i);
        uint32_t at = 0;
        size_t length = 1;
        while (length > 0) {
            uint8_t bytes[900];
            size_t capacity = 1 + (size_t)tn__random_below(&random, sizeof(bytes));
            assert_int_equal(tn_checkpoint_read(from, bytes, capacity, &length), 0);
            assert_true(length == capacity || at + length == part_bytes(slot, i));
            for (uint32_t j = 0; j < length; j++) {
                assert_int_equal(bytes[j], part_byte(slot, i, at + j));
            }
            at += (uint32_t)length;
        }
        assert_int_equal(at, part_bytes(slot, i));
        assert_true(tn__checkpoint_part_is_read(from));
    }
    assert_int_equal(tn__checkpoint_next_part(from, &part), TN_ERROR_NOT_FOUND);
}

static int open_whole(const struct tn__checkpoint_place *place, struct tn_checkpoint **from)
{
    why[0] = '\0';
    int error = tn__checkpoint_open(from, place, whole_name, cluster_id, GROUP, why, sizeof(why));
    assert_true((error == 0) == (*from != NULL));
    assert_true((error == 0) == (why[0] == '\0'));
    return error;
}

/* The slot of the checkpoint that is there and whole. */
static uint64_t load(const struct tn__checkpoint_place *place)
{
    struct tn_checkpoint *from;
    int error = open_whole(place, &from);
    if (error == TN_ERROR_NOT_FOUND) {
        return 0;
    }
    if (error != 0) {
        fail_msg("%s", why);
    }
    uint64_t slot = tn__checkpoint_head(from)->slot;
    must_hold(from, slot, slot);
    tn__checkpoint_close(from);
    return slot;
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void what_is_written_is_read_back(void **state)
{
    (void)state;
    for (uint64_t slot = 1; slot <= 400; slot++) {
        struct tn__sim_disk *disk = tn__sim_disk_new(slot);
        tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.short_transfers = slot % 2 == 0});
        struct tn__checkpoint_place place = place_of(disk);
        assert_int_equal(load(&place), 0);
        assert_int_equal(save(&place, slot), 0);
        tn__sim_disk_restart(disk, TN_SIM_DISK_LOSE_ALL);
        place = place_of(disk);
        assert_int_equal(load(&place), slot);
        tn__sim_disk_free(disk);
    }
}

static void a_part_that_is_not_wanted_is_passed_over(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    for (uint64_t slot = 1; slot <= 50; slot++) {
        assert_int_equal(save(&place, slot), 0);
        struct tn_checkpoint *from;
        assert_int_equal(open_whole(&place, &from), 0);
        uint32_t part = 1;
        for (uint32_t i = 0; i < PARTS; i++) {
            assert_int_equal(tn__checkpoint_next_part(from, &part), 0);
            assert_int_equal(part, 10 * i);
            assert_int_equal(tn__checkpoint_part_is_read(from), part_bytes(slot, i) == 0);
            uint8_t byte;
            size_t count = 1;
            assert_int_equal(tn_checkpoint_read(from, NULL, 0, &count), TN_OK);
            assert_int_equal(count, 0);
            if (slot % 2 == 0) {
                assert_int_equal(tn_checkpoint_read(from, &byte, 1, &count), 0);
                assert_int_equal(count, part_bytes(slot, i) > 0);
            }
        }
        assert_int_equal(tn__checkpoint_next_part(from, &part), TN_ERROR_NOT_FOUND);
        tn__checkpoint_close(from);
    }
    tn__sim_disk_free(disk);
}

/* Two checkpoints, and the machine crashes in the midst of each operation. */
static void K1_a_crash_at_any_operation_leaves_a_whole_checkpoint(void **state)
{
    (void)state;
    static const enum tn__sim_disk_crash crashes[] = {TN_SIM_DISK_LOSE_ALL, TN_SIM_DISK_ANY,
                                                      TN_SIM_DISK_PROCESS_ONLY};
    uint64_t renewed = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        bool crashed = true;
        for (uint64_t n = 1; crashed; n++) {
            assert_in_range(n, 1, OPERATIONS_MAX);
            struct tn__sim_disk *disk = tn__sim_disk_new(1000 * n + seed);
            struct tn__checkpoint_place place = place_of(disk);
            assert_int_equal(save(&place, seed + 1), 0);
            tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.crash_at = n});
            int error = save(&place, seed + 2);
            crashed = tn__sim_disk_crashed(disk);
            assert_true(error == 0 || crashed); /* the former file is freed after the switch */
            tn__sim_disk_restart(disk, crashes[seed % 3]);
            place = place_of(disk);
            uint64_t found = load(&place);
            assert_true(found == seed + 2 || (error != 0 && found == seed + 1));
            renewed += crashed && found == seed + 2;
            assert_int_equal(save(&place, seed + 3), 0); /* what was left over is no hindrance */
            assert_int_equal(load(&place), seed + 3);
            tn__sim_disk_free(disk);
        }
    }
    assert_true(renewed > 10);
}

/* Operation n fails, with this error and what a failed sync leaves behind. */
static void fail_everywhere(int fail_error, uint32_t failed_sync)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        uint64_t failures = 0;
        for (uint64_t n = 1; failures + 1 >= n; n++) {
            assert_in_range(n, 1, OPERATIONS_MAX);
            struct tn__sim_disk *disk = tn__sim_disk_new(1000 * n + seed);
            struct tn__checkpoint_place place = place_of(disk);
            assert_int_equal(save(&place, seed + 1), 0);
            tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.fail_at = n,
                                                               .fail_error = fail_error,
                                                               .failed_sync = failed_sync});
            int error = save(&place, seed + 2);
            failures += error != 0;
            assert_true(error == 0 || error == fail_error);
            tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){0});
            assert_null(tn__sim_disk_peek(disk, "00000007.checkpoint.new", &(uint64_t){0}));
            struct tn__sim_disk *crashed = tn__sim_disk_copy(disk, n);
            tn__sim_disk_restart(crashed, TN_SIM_DISK_LOSE_ALL);
            place = place_of(crashed);
            uint64_t found = load(&place);
            assert_true(found == seed + 2 || (error != 0 && found == seed + 1));
            tn__sim_disk_free(crashed);
            place = place_of(disk);
            assert_int_equal(save(&place, seed + 3), 0);
            tn__sim_disk_restart(disk, TN_SIM_DISK_LOSE_ALL);
            place = place_of(disk);
            assert_int_equal(load(&place), seed + 3);
            tn__sim_disk_free(disk);
        }
        assert_true(failures >= 6);
    }
}

static void K1_a_failure_of_any_operation_is_returned_and_leaves_a_whole_checkpoint(void **state)
{
    (void)state;
    fail_everywhere(TN_ERROR_IO, TN_SIM_DISK_CLEAN);
    fail_everywhere(TN_ERROR_IO, TN_SIM_DISK_REVERTED);
    fail_everywhere(TN_ERROR_DISK_FULL, TN_SIM_DISK_CLEAN);
}

static void a_full_disk_gets_its_space_back(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    assert_int_equal(save(&place, 3), 0);
    uint64_t bytes = 0;
    assert_non_null(tn__sim_disk_peek(disk, whole_name, &bytes));
    tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.space_bytes = bytes + 4200});
    assert_int_equal(save(&place, 6), TN_ERROR_DISK_FULL);
    assert_int_equal(load(&place), 3);
    assert_null(tn__sim_disk_peek(disk, "00000007.checkpoint.new", &bytes));
    tn__sim_disk_free(disk);
}

static void a_writer_that_is_given_up_leaves_the_former_checkpoint(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    assert_int_equal(save(&place, 3), 0);
    struct tn__checkpoint_head head = {.group = GROUP, .block_bytes = BLOCK_BYTES, .slot = 4};
    struct tn_checkpoint *to;
    assert_int_equal(tn__checkpoint_create(&to, &place, &head), 0);
    assert_int_equal(tn_checkpoint_write(to, "x", 1), TN_ERROR_INVALID); /* of no part */
    assert_int_equal(tn__checkpoint_begin_part(to, 0), 0);
    assert_int_equal(tn_checkpoint_write(to, "x", 1), 0);
    tn__checkpoint_close(to);
    assert_null(tn__sim_disk_peek(disk, "00000007.checkpoint.new", &(uint64_t){0}));
    assert_int_equal(load(&place), 3);
    allocations_left = 0;
    struct tn_checkpoint *from;
    assert_int_equal(save(&place, 4), TN_ERROR_NO_MEMORY);
    assert_int_equal(open_whole(&place, &from), TN_ERROR_NO_MEMORY);
    tn__sim_disk_free(disk);
}

/* The log shares the disk: it never waits for more than 16 blocks of a checkpoint. */
static void little_is_ever_left_to_sync(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    struct tn__checkpoint_head head = {.group = GROUP, .block_bytes = BLOCK_BYTES, .slot = 4};
    struct tn_checkpoint *to;
    assert_int_equal(tn__checkpoint_create(&to, &place, &head), 0);
    assert_int_equal(tn__checkpoint_begin_part(to, 0), 0);
    uint64_t most = 0;
    for (uint32_t i = 0; i < 1000; i++) {
        uint8_t bytes[BLOCK_BYTES] = {0};
        assert_int_equal(tn_checkpoint_write(to, bytes, sizeof(bytes)), 0);
        uint64_t pending = tn__sim_disk_pending(disk);
        most = pending > most ? pending : most;
    }
    assert_in_range(most, 12, 48); /* with the sizes */
    tn__checkpoint_close(to);
    tn__sim_disk_free(disk);
}

static void every_damaged_bit_is_noticed(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    assert_int_equal(save(&place, 2), 0);
    uint64_t bytes = 0;
    assert_non_null(tn__sim_disk_peek(disk, whole_name, &bytes));
    assert_true(bytes > TN_CHECKPOINT_HEAD_BYTES + 2 * BLOCK_BYTES);
    for (uint64_t bit = 0; bit < 8 * bytes; bit++) {
        struct tn_checkpoint *from;
        assert_true(tn__sim_disk_flip(disk, whole_name, bit));
        assert_int_equal(open_whole(&place, &from), TN_ERROR_DAMAGED);
        assert_true(tn__sim_disk_flip(disk, whole_name, bit));
    }
    assert_int_equal(load(&place), 2);
    tn__sim_disk_free(disk);
}

static void a_file_that_is_cut_or_too_long_is_noticed(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    assert_int_equal(save(&place, 2), 0);
    uint64_t bytes = 0;
    const uint8_t *found = tn__sim_disk_peek(disk, whole_name, &bytes);
    uint8_t *copy = calloc(1, bytes + 2 * BLOCK_BYTES);
    assert_non_null(copy);
    memcpy(copy, found, bytes);
    for (uint64_t length = 0; length < bytes + 2 * BLOCK_BYTES; length++) {
        struct tn_checkpoint *from;
        tn__sim_disk_put(disk, whole_name, copy, length);
        assert_int_equal(open_whole(&place, &from), length == bytes ? 0 : TN_ERROR_DAMAGED);
        tn__checkpoint_close(from);
    }
    free(copy);
    tn__sim_disk_free(disk);
}

/* A copy that was cut goes on with the next block. Blocks of another checkpoint, or at another
 * place, are refused. */
static void K2_a_copy_is_checked_block_by_block(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    uint8_t files[2][8192] = {{0}};
    uint64_t lengths[2] = {0};
    struct tn__checkpoint_head heads[2];
    for (uint64_t i = 0; i < 2; i++) {
        assert_int_equal(save(&place, i == 0 ? 2 : 6), 0);
        const uint8_t *found = tn__sim_disk_peek(disk, whole_name, &lengths[i]);
        assert_in_range(lengths[i], TN_CHECKPOINT_HEAD_BYTES + 2 * BLOCK_BYTES, sizeof(files[i]));
        memcpy(files[i], found, lengths[i]);
        assert_int_equal(tn__checkpoint_head_decode(&heads[i], files[i]), 0);
    }
    bool is_last = false;
    for (uint64_t number = 0; !is_last; number++) {
        uint64_t offset = tn__checkpoint_block_offset(&heads[0], number);
        uint64_t count = lengths[0] - offset < BLOCK_BYTES ? lengths[0] - offset : BLOCK_BYTES;
        const uint8_t *block = files[0] + offset;
        bool other;
        assert_int_equal(tn__checkpoint_block_check(&heads[1], number, block, count, &other),
                         TN_ERROR_DAMAGED);
        assert_int_equal(tn__checkpoint_block_check(&heads[0], number + 1, block, count, &other),
                         TN_ERROR_DAMAGED);
        assert_int_equal(tn__checkpoint_block_check(&heads[0], number, block, count - 1, &other),
                         TN_ERROR_DAMAGED);
        assert_int_equal(tn__checkpoint_block_check(&heads[0], number, block, 7, &other),
                         TN_ERROR_DAMAGED);
        assert_int_equal(tn__checkpoint_block_check(&heads[0], number, block, count, &is_last), 0);
        assert_int_equal(is_last, offset + count == lengths[0]);
    }
    tn__sim_disk_put(disk, "copy", files[0], lengths[0]);
    assert_int_equal(load(&place), 6);
    assert_int_equal(tn__checkpoint_switch(&place, GROUP, "copy", BLOCK_BYTES), 0);
    tn__sim_disk_restart(disk, TN_SIM_DISK_LOSE_ALL);
    place = place_of(disk);
    assert_int_equal(load(&place), 2);
    tn__sim_disk_free(disk);
}

static uint32_t cuts_count;

static int count_cut(void *context, tn__file file, uint64_t bytes)
{
    cuts_count++;
    return tn__sim_disk_files(context).operations->truncate(context, file, bytes);
}

/* A copy takes the place of a file of 200 blocks. True: it has done so without an error. */
static bool switch_to_copy(const struct tn__sim_disk_plan *plan, uint64_t seed)
{
    static uint8_t former[200 * BLOCK_BYTES];
    struct tn__sim_disk *disk = tn__sim_disk_new(seed);
    struct tn__checkpoint_place place = place_of(disk);
    struct tn__file_operations counting = *place.files.operations;
    counting.truncate = count_cut;
    place.files.operations = &counting;
    memset(former, 1, sizeof(former));
    tn__sim_disk_put(disk, whole_name, former, sizeof(former));
    tn__sim_disk_put(disk, "copy", "new", 3);
    tn__sim_disk_arm(disk, plan);
    cuts_count = 0;
    int error = tn__checkpoint_switch(&place, GROUP, "copy", BLOCK_BYTES);
    tn__sim_disk_restart(disk, TN_SIM_DISK_ANY);
    uint64_t bytes = 0;
    assert_non_null(tn__sim_disk_peek(disk, whole_name, &bytes));
    assert_true(bytes == 3 || (error != 0 && bytes == sizeof(former)));
    tn__sim_disk_free(disk);
    return error == 0;
}

static void K2_a_copy_frees_the_former_checkpoint_in_pieces_when_no_crash_needs_it(void **state)
{
    (void)state;
    assert_true(switch_to_copy(&(struct tn__sim_disk_plan){0}, 1));
    assert_int_equal(cuts_count, 3);
    uint32_t failures = 0;
    for (uint64_t seed = 0; seed < 20; seed++) {
        for (uint64_t n = 1; n <= 10; n++) {
            failures += !switch_to_copy(&(struct tn__sim_disk_plan){.crash_at = n}, seed);
            failures += !switch_to_copy(&(struct tn__sim_disk_plan){.fail_at = n}, seed);
        }
    }
    assert_true(failures > 0);
}

static void a_checkpoint_of_another_cluster_group_or_version_is_refused_by_name(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__checkpoint_place place = place_of(disk);
    assert_int_equal(save(&place, 2), 0);
    struct tn_checkpoint *from;
    static const uint8_t other[16] = {9};
    assert_int_equal(tn__checkpoint_open(&from, &place, whole_name, other, GROUP, why, sizeof(why)),
                     TN_ERROR_WRONG_CLUSTER);
    assert_non_null(strstr(why, "00000007.checkpoint belongs to another cluster"));
    assert_int_equal(
        tn__checkpoint_open(&from, &place, whole_name, cluster_id, 8, why, sizeof(why)),
        TN_ERROR_DAMAGED);
    assert_non_null(strstr(why, "group 7"));
    uint8_t head[TN_CHECKPOINT_HEAD_BYTES];
    assert_true(tn__sim_disk_look(disk, whole_name, 0, head, sizeof(head)));
    head[8] += 1;
    uint32_t sum = tn__crc32c(0, head, sizeof(head) - 4);
    memcpy(head + sizeof(head) - 4, &sum, 4);
    assert_true(tn__sim_disk_patch(disk, whole_name, 0, head, sizeof(head)));
    assert_int_equal(open_whole(&place, &from), TN_ERROR_VERSION);
    assert_non_null(strstr(why, "later version"));
    tn__sim_disk_free(disk);
}

static void names_are_told_from_those_of_other_files(void **state)
{
    (void)state;
    uint32_t group;
    const char *suffix;
    assert_true(tn__checkpoint_is_name("0002000a.checkpoint.new", &group, &suffix));
    assert_int_equal(group, 0x2000a);
    assert_string_equal(suffix, ".new");
    assert_true(tn__checkpoint_is_name(whole_name, &group, &suffix));
    assert_int_equal(group, GROUP);
    assert_string_equal(suffix, "");
    static const char *const others[] = {"", "lock", "00000001.wal", "0000000G.checkpoint",
                                         "0000007.checkpoint"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        assert_false(tn__checkpoint_is_name(others[i], &group, &suffix));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_told_from_those_of_other_files),
        cmocka_unit_test(what_is_written_is_read_back),
        cmocka_unit_test(a_part_that_is_not_wanted_is_passed_over),
        cmocka_unit_test(K1_a_crash_at_any_operation_leaves_a_whole_checkpoint),
        cmocka_unit_test(K1_a_failure_of_any_operation_is_returned_and_leaves_a_whole_checkpoint),
        cmocka_unit_test(a_full_disk_gets_its_space_back),
        cmocka_unit_test(a_writer_that_is_given_up_leaves_the_former_checkpoint),
        cmocka_unit_test(little_is_ever_left_to_sync),
        cmocka_unit_test(every_damaged_bit_is_noticed),
        cmocka_unit_test(a_file_that_is_cut_or_too_long_is_noticed),
        cmocka_unit_test(K2_a_copy_is_checked_block_by_block),
        cmocka_unit_test(K2_a_copy_frees_the_former_checkpoint_in_pieces_when_no_crash_needs_it),
        cmocka_unit_test(a_checkpoint_of_another_cluster_group_or_version_is_refused_by_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
