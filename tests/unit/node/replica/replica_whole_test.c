/* When a damaged log counts as whole again (W3), with real log machines. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include <tenure/error.h>

#include "node/replica/replica.h"
#include "support/replica_world.h"

static const struct tn__memory heap = {.allocate = test_allocate};

/* No event comes, so the replica asks for nothing. */
static void no_write(void *context, const struct tn_log_record *record,
                     const struct tn_log_entry *entries)
{
    fail_msg("%p %p %p", context, (const void *)record, (const void *)entries);
}

static bool no_read(void *context, uint32_t group, const struct tn_log_load *load)
{
    fail_msg("%p %u %p", context, group, (const void *)load);
    return false;
}

static struct tn__replica *replica_new(void)
{
    static struct tn_node_counters counters;
    const struct tn__replica_options options = {
        .frames = {.restart_word = 1,
                   .members = {1, 2, 3},
                   .members_count = 3,
                   .counters = &counters,
                   .memory = &heap},
        .world = {.send = test_send_none, .write = no_write, .read = no_read},
        .groups_max = 4,
    };
    return tn__replica_init(aligned_alloc(64, tn__replica_size(4)), &options);
}

static struct tn__block held;

static void add(struct tn__replica *replica, const struct tn__recovery *recovery, uint32_t id,
                uint8_t damaged)
{
    struct tn_log_options options = {
        .nodes = {1, 2, 3}, .nodes_count = 3, .group = id, .restart_word = 1};
    const struct tn_log_recovered recovered = {
        .retained = 1, .damaged = damaged, .damaged_upto = 9};
    assert_int_equal(tn_log_options_complete(&options, NULL, 0), TN_OK);
    size_t bytes = (tn_log_size(&options) + 63) / 64 * 64;
    void *memory = aligned_alloc(64, bytes);
    assert_non_null(memory);
    struct tn_log *log = tn_log_init(memset(memory, 0, bytes), &options, &recovered, 1);
    const struct tn__replica_group_options added = {
        .id = id, .log = log, .held = &held, .table = -1, .recovery = recovery};
    assert_int_equal(tn__replica_add(replica, &added, 1, 1), TN_OK);
}

static void remove_all(struct tn__replica *replica)
{
    for (uint32_t id = 0; id < 2; id++) {
        struct tn_log *log = tn__replica_here(replica, id)->log;
        (void)tn__replica_remove(replica, id, 2, 1);
        free(log);
    }
    tn__replica_free(replica);
    free(replica);
}

static void W3_a_log_is_whole_when_all_its_groups_are_open_and_none_is_damaged(void **state)
{
    (void)state;
    for (uint8_t damaged = 0; damaged < 3; damaged++) {
        struct tn__replica *replica = replica_new();
        tn__block_list_init(&held);
        struct tn__recovery recovery;
        const struct tn__wal_report report = {0};
        assert_int_equal(tn__recovery_init(&recovery, &heap, 4, &report), TN_OK);
        tn__recovery_group(&recovery, 1)->highest = 9;
        assert_non_null(tn__recovery_group(&recovery, 2)); /* it was deleted: nothing is left */
        add(replica, &recovery, 0, damaged);
        assert_false(tn__replica_is_whole(replica)); /* group 1 is not open */
        add(replica, &recovery, 1, 0);
        assert_int_equal(tn__replica_is_whole(replica), damaged == 0);
        tn__recovery_free(&recovery);
        remove_all(replica);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(W3_a_log_is_whole_when_all_its_groups_are_open_and_none_is_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
