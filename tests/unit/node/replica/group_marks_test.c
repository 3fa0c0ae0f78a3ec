/* A mark that was reported as written outlasts a power loss (group_marks.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/node_os/memory.h"
#include "node/replica/durable/group_marks.h"
#include "node/replica/durable/retirement.h"
#include "sim/world/sim_disk.h"

constexpr uint32_t GROUP = 7;
constexpr uint64_t ROUNDS = 240;
constexpr uint64_t OPERATIONS_MAX = 12; /* of one write, with the read before it */

static struct tn__checkpoint_place restart(struct tn__sim_disk *disk, enum tn__sim_disk_crash crash)
{
    tn__sim_disk_restart(disk, crash);
    struct tn__checkpoint_place place = {.files = tn__sim_disk_files(disk),
                                         .memory = tn__memory_heap};
    assert_int_equal(
        place.files.operations->open_directory(place.files.context, "d", true, &place.directory),
        TN_OK);
    return place;
}

/* The failed sync may leave the name or the bytes in the page cache alone. */
static void G12_a_repeated_mark_is_durable_after_any_failed_operation(void **)
{
    const struct tn__refounded refounded = {
        .key = GROUP + TN_GROUP_KEY_STEP, .source = 2, .state_id = 9};
    for (uint64_t round = 0; round < ROUNDS; round++) {
        struct tn__sim_disk *disk = tn__sim_disk_new(round);
        struct tn__checkpoint_place place = restart(disk, TN_SIM_DISK_LOSE_ALL);
        tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.fail_at = 1 + round % OPERATIONS_MAX});
        (void)tn__retirement_mark_refounding(&place, refounded);
        tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){});
        assert_int_equal(tn__retirement_mark_refounding(&place, refounded), TN_OK);
        place = restart(disk, TN_SIM_DISK_LOSE_ALL);
        struct tn__refounded found;
        assert_int_equal(tn__retirement_find_refounding(&place, GROUP, &found), TN_OK);
        assert_memory_equal(&found, &refounded, sizeof(found));
        tn__sim_disk_free(disk);
    }
}

static void a_crash_leaves_the_former_slot_or_the_new_one(void **)
{
    uint64_t crashes = 0;
    for (uint64_t round = 0; round < ROUNDS; round++) {
        struct tn__sim_disk *disk = tn__sim_disk_new(round);
        struct tn__checkpoint_place place = restart(disk, TN_SIM_DISK_LOSE_ALL);
        assert_int_equal(tn__group_mark_write(&place, TN_GROUP_MARK_RECOVERED, GROUP, 5), TN_OK);
        tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.crash_at = 1 + round % OPERATIONS_MAX});
        int error = tn__group_mark_write(&place, TN_GROUP_MARK_RECOVERED, GROUP, 6);
        crashes += error != TN_OK ? 1 : 0;
        place = restart(disk, TN_SIM_DISK_ANY);
        uint64_t slot;
        assert_int_equal(tn__group_mark_read(&place, TN_GROUP_MARK_RECOVERED, GROUP, &slot), TN_OK);
        assert_true(slot == 6 || (slot == 5 && error != TN_OK));
        tn__sim_disk_free(disk);
    }
    assert_in_range(crashes, 1, ROUNDS - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G12_a_repeated_mark_is_durable_after_any_failed_operation),
        cmocka_unit_test(a_crash_leaves_the_former_slot_or_the_new_one),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
