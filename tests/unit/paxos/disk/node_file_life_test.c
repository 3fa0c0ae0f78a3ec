/* The node file after writes that fail in one of the two files, and over many lives full of faults.
 */
#include "node_file_life.h"

/* A write gets into the first file alone and fails; the next one, which asks for less, starts with
 * the other file and is cut off after it. */
static void crash_after_a_failed_write(const struct tn_record *failed, const struct tn_record *next,
                                       struct tn__node_file *node_file, struct tn__sim_disk *disk)
{
    struct judge judge = {0};
    assert_int_equal(open_words(disk, node_file, &judge), TN_OK);
    tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.fail_at = 3}); /* write, sync, write */
    assert_int_equal(tn__node_file_write(node_file, failed), TN_ERROR_IO);
    /* unlink, open, write, sync, rename, sync the directory; write the first file. */
    tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.crash_at = 7});
    assert_int_not_equal(tn__node_file_write(node_file, next), TN_OK);
    tn__sim_disk_restart(disk, TN_SIM_DISK_LOSE_ALL);
}

static void F1_J4_less_after_a_failed_write_and_then_a_crash_contradict_nothing(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(9);
    struct tn__node_file node_file;
    struct tn__node_file_options options = options_of(disk);
    struct tn_record failed = {.ceiling = 20, .configuration = 1};
    struct tn_record next = {.ceiling = 15, .configuration = 1};
    crash_after_a_failed_write(&failed, &next, &node_file, disk);
    assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
    assert_int_equal(node_file.record.ceiling, 20);
    tn__node_file_close(&node_file);
    tn__sim_disk_free(disk);

    disk = tn__sim_disk_new(9);
    options = options_of(disk);
    failed.configuration = 2; /* J4: each later write names the version as well */
    crash_after_a_failed_write(&failed, &next, &node_file, disk);
    assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
    assert_int_equal(node_file.record.configuration, 2);
    tn__node_file_close(&node_file);
    tn__sim_disk_free(disk);
}

/* The starts of members are written beside the records of the machine. */
static void J4_a_write_for_another_purpose_does_not_take_the_version_back(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(9);
    struct tn__node_file node_file;
    struct tn__node_file_options options = options_of(disk);
    const struct tn_record moved = {.ceiling = 20, .configuration = 2};
    const struct tn__member_start starts[TN_MEMBERS_MAX] = {{0}};
    assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
    tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.fail_at = 3});
    assert_int_not_equal(tn__node_file_write(&node_file, &moved), TN_OK);
    tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){0});
    assert_int_equal(tn__node_file_write_members(&node_file, &members, starts, 0), TN_OK);
    tn__node_file_close(&node_file);
    assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
    assert_int_equal(node_file.record.configuration, 2);
    tn__node_file_close(&node_file);
    tn__sim_disk_free(disk);
}

/* Everything at once, for long: failures and crashes by chance over many incarnations. */
static void F1_chance_failures_and_crashes_over_many_lives_lose_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct tn__sim_disk *disk = tn__sim_disk_new(seed);
        struct judge judge = {0};
        uint64_t random = seed;
        for (uint32_t life = 0; life < 100; life++) {
            struct tn__sim_disk_plan plan = {
                .fail_at = 1 + tn__random_below(&random, 60),
                .crash_at = 1 + tn__random_below(&random, 60),
                .failed_sync = (uint32_t)tn__random_below(&random, 2),
                .short_transfers = tn__random_below(&random, 2) == 0,
            };
            tn__sim_disk_arm(disk, &plan);
            live(disk, &judge);
            tn__sim_disk_restart(disk, tn__random_below(&random, 3) == 0 ? TN_SIM_DISK_PROCESS_ONLY
                                                                         : TN_SIM_DISK_ANY);
        }
        /* A start is 21 operations or more, so it fails or crashes in more than half of the lives.
         */
        if (judge.restarts < 25) {
            fail_msg("seed %llu: only %u starts", (unsigned long long)seed, judge.restarts);
        }
        must_open(disk, &judge);
        tn__sim_disk_free(disk);
    }
}

static void a_start_raises_a_lower_level_to_the_floor_once(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    const struct tn__node_file_options options = options_of(disk);
    struct tn__node_file node_file;
    assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
    assert_int_equal(node_file.record.level, TN_FEATURE_LEVEL_FLOOR);
    assert_false(node_file.is_raised); /* the directory is new */
    tn__node_file_close(&node_file);
    assert_int_equal(tn__node_file_look(&node_file, &options.files, "data", why, sizeof(why)), 0);
    node_file.record.level = node_file.level_asked = TN_FEATURE_LEVEL_FIRST;
    assert_int_equal(tn__node_file_recover(&node_file, &members), TN_OK);
    tn__node_file_close(&node_file);
    for (uint32_t start = 0; start < 2; start++) {
        assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
        assert_int_equal(node_file.record.level, TN_FEATURE_LEVEL_FLOOR);
        assert_int_equal(node_file.is_raised, start == 0);
        tn__node_file_close(&node_file);
    }
    tn__sim_disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_raises_a_lower_level_to_the_floor_once),
        cmocka_unit_test(F1_J4_less_after_a_failed_write_and_then_a_crash_contradict_nothing),
        cmocka_unit_test(J4_a_write_for_another_purpose_does_not_take_the_version_back),
        cmocka_unit_test(F1_chance_failures_and_crashes_over_many_lives_lose_nothing),
    };
    return cmocka_run_group_tests_name("node_file_life", tests, NULL, NULL);
}
