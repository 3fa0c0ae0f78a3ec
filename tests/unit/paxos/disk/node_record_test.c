/* What the node file says of members, tables and starts (node_record.h), and what a start makes of
 * it: former formats, changed lists of members, restart waits that follow the names of tables. */
#include "node_file_life.h"

static const tn_time second = TN_SECOND;

/* ---- Members --------------------------------------------------------------------------------- */

static void F3_a_start_with_other_members_is_refused_and_changes_nothing(void **state)
{
    (void)state;
    static const struct tn__roster others[] = {
        {.count = 4, .ids = {1, NODE, 4, 5}, .names = {"one", "three", "four", "five"}},
        {.count = 2, .ids = {1, NODE}, .names = {"one", "three"}},
        {.count = 3, .ids = {1, NODE, 4}, .names = {"one", "three", "new"}},
        {.count = 3, .ids = {1, NODE, 5}, .names = {"one", "three", "four"}},
        {.count = 1, .ids = {NODE}, .names = {"three"}},
    };
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct judge judge = {0};
    must_open(disk, &judge);
    for (uint32_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        struct tn__node_file_options options = options_of(disk);
        struct tn__node_file node_file;
        options.members = &others[i];
        assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)),
                         TN_ERROR_WRONG_CONFIGURATION);
        assert_non_null(strstr(why, "has the members one (id 1), three (id 3), four (id 4); this"));
        assert_non_null(strstr(why, "Start with the old names"));
        assert_non_null(strstr(why, "tenure members remove"));
    }
    must_open(disk, &judge);
    assert_int_equal(judge.restarts, 2);
    tn__sim_disk_free(disk);
}

/* ---- Tables ---------------------------------------------------------------------------------- */

struct table {
    char name[TN_NAME_BYTES_MAX + 1];
    tn_time own_ns; /* D_Q, as this start has it */
};

/* A start with these tables (as many as have names), which writes what its machine would: the
 * larger of the former and its own, as nothing is waited out yet. Returns what it found. */
static struct tn__node_record start_with(struct tn__sim_disk *disk, const struct table *given)
{
    char table_names[TN_TABLES_MAX][TN_NAME_BYTES_MAX + 1] = {""};
    struct tn__node_file_options options = options_of(disk);
    struct tn__node_file node_file;
    options.table_names = (const char(*)[TN_NAME_BYTES_MAX + 1]) table_names;
    options.tables_count = 0;
    for (; given[options.tables_count].name[0] != '\0'; options.tables_count++) {
        memcpy(table_names[options.tables_count], given[options.tables_count].name,
               sizeof(table_names[0]));
    }
    assert_int_equal(tn__node_file_open(&node_file, &options, why, sizeof(why)), TN_OK);
    struct tn__node_record found = node_file.record;
    struct tn_record record = {.ceiling = 5, .configuration = 1, .vanished_ns = found.vanished_ns};
    for (uint32_t i = 0; i < options.tables_count; i++) {
        tn_time former = found.restart_wait_ns[i];
        record.restart_wait_ns[i] = former > given[i].own_ns ? former : given[i].own_ns;
    }
    assert_int_equal(tn__node_file_write(&node_file, &record), TN_OK);
    tn__node_file_close(&node_file);
    return found;
}

static void A4_a_restart_wait_follows_the_name_of_its_table(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct tn__node_record found =
        start_with(disk, (struct table[4]){{"a", second}, {"b", 30 * second}, {"c", 3 * second}});
    assert_int_equal(found.restart_wait_ns[1], 0);
    /* In another order; and d is new where nothing is gone. */
    found = start_with(
        disk,
        (struct table[5]){{"a", second}, {"c", 3 * second}, {"d", second}, {"b", second}, {"", 0}});
    assert_int_equal(found.restart_wait_ns[0], second);
    assert_int_equal(found.restart_wait_ns[1], 3 * second);
    assert_int_equal(found.restart_wait_ns[2], 0);
    assert_int_equal(found.restart_wait_ns[3], 30 * second);
    assert_int_equal(found.vanished_ns, 0);
    tn__sim_disk_free(disk);
}

static void
A4_a_table_that_is_removed_and_comes_back_shorter_waits_for_its_former_time(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    struct table without[] = {{"a", second}, {"c", second}, {"", 0}};
    struct table shorter[] = {{"a", second}, {"b", second}, {"c", second}, {"", 0}};
    struct table renamed[] = {{"a", second}, {"x", second}, {"c", second}, {"", 0}};
    (void)start_with(disk, (struct table[4]){{"a", second}, {"b", 30 * second}, {"c", second}});
    struct tn__node_record found = start_with(disk, without);
    assert_int_equal(found.restart_wait_ns[0], second); /* those that stay wait no longer */
    assert_int_equal(found.restart_wait_ns[1], second);
    assert_int_equal(found.vanished_ns, 30 * second);
    found = start_with(disk, without);
    assert_int_equal(found.vanished_ns, 30 * second);
    struct tn__sim_disk *other = tn__sim_disk_copy(disk, 2);
    assert_int_equal(start_with(disk, shorter).restart_wait_ns[1], 30 * second);
    assert_int_equal(start_with(other, renamed).restart_wait_ns[1], 30 * second);
    tn__sim_disk_free(disk);
    tn__sim_disk_free(other);
}

/* Clients that name no table get the first, groups the last. */
static void A4_a_table_that_becomes_a_default_waits_as_long_as_the_former_default(void **state)
{
    (void)state;
    struct tn__sim_disk *disk = tn__sim_disk_new(1);
    (void)start_with(disk, (struct table[4]){{"a", 9 * second}, {"b", second}, {"c", 7 * second}});
    struct tn__node_record found =
        start_with(disk, (struct table[4]){{"b", second}, {"a", 9 * second}, {"c", 7 * second}});
    assert_int_equal(found.restart_wait_ns[0], 9 * second);
    found = start_with(
        disk, (struct table[5]){
                  {"b", second}, {"a", 9 * second}, {"c", 7 * second}, {"d", second}, {"", 0}});
    assert_int_equal(found.restart_wait_ns[3], 7 * second);
    tn__sim_disk_free(disk);
}

/* ---- Starts of members ----------------------------------------------------------------------- */

static void V4_the_latest_starts_and_the_mark_are_kept_also_by_a_later_write(void **state)
{
    (void)state;
    for (uint64_t fail_at = 0; fail_at <= 4; fail_at++) {
        struct tn__sim_disk *disk = tn__sim_disk_new(1);
        struct judge judge = {0};
        struct tn__node_file node_file;
        struct tn__member_start starts[TN_MEMBERS_MAX] = {{0}};
        assert_int_equal(open_words(disk, &node_file, &judge), TN_OK);
        starts[2].restart_word = 77;
        starts[2].disk_id[15] = 1;
        tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){.fail_at = fail_at});
        assert_int_equal(
            tn__node_file_write_members(&node_file, &members, starts,
                                        fail_at % 2 == 0 ? TN_DIRECTORY_OUT_OF_DATE : 0),
            fail_at == 0 ? TN_OK : TN_ERROR_IO);
        tn__sim_disk_arm(disk, &(struct tn__sim_disk_plan){0});
        assert_int_equal(raise_ceiling(&node_file, &judge, 10), TN_OK);
        tn__node_file_close(&node_file);
        tn__sim_disk_restart(disk, TN_SIM_DISK_LOSE_ALL);
        assert_int_equal(open_words(disk, &node_file, &judge), TN_OK);
        assert_memory_equal(node_file.record.starts, starts, sizeof(starts));
        assert_int_equal(node_file.record.state, fail_at % 2 == 0 ? TN_DIRECTORY_OUT_OF_DATE : 0);
        assert_int_equal(tn__node_file_write_members(&node_file, &members, starts, 0), TN_OK);
        assert_int_equal(node_file.record.state,
                         fail_at % 2 == 0 ? TN_DIRECTORY_OUT_OF_DATE : 0); /* for ever */
        tn__node_file_close(&node_file);
        tn__sim_disk_free(disk);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(F3_a_start_with_other_members_is_refused_and_changes_nothing),
        cmocka_unit_test(A4_a_restart_wait_follows_the_name_of_its_table),
        cmocka_unit_test(
            A4_a_table_that_is_removed_and_comes_back_shorter_waits_for_its_former_time),
        cmocka_unit_test(A4_a_table_that_becomes_a_default_waits_as_long_as_the_former_default),
        cmocka_unit_test(V4_the_latest_starts_and_the_mark_are_kept_also_by_a_later_write),
    };
    return cmocka_run_group_tests_name("words_record", tests, NULL, NULL);
}
