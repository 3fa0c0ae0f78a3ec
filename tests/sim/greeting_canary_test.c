/* What the rules of greetings are for. Each world has one member that was started wrongly. If its
 * HELLO shows that, the others refuse it and nothing happens. If it does not, as in a cluster
 * without the rule, the judge must see what breaks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/world_script.h"

static struct tn__world_options world_of(uint32_t nodes, uint32_t diskless)
{
    return (struct tn__world_options){.nodes_count = nodes,
                                      .lease = {.diskless = diskless,
                                                .tables_count = 1,
                                                .tables = {{.proposer_ns = TN_SECOND,
                                                            .renew_ns = 900 * TN_MILLISECOND,
                                                            .names_max = 16}}}};
}

/* Until every restart wait is over, also one of twice the usual length. */
static void wait_out(struct world_script *script)
{
    tn__world_run(script->world, script->world->now + 5 * TN_SECOND);
    script_finish_writes(script);
}

static void restart(struct world_script *script, uint32_t node, uint32_t mistakes)
{
    script->world->processes[node].next_mistakes = mistakes;
    if (tn__world_is_up(script->world, node)) {
        tn__world_crash(script->world, node, TN_SIM_DISK_ANY, 0);
    }
    assert_int_equal(tn__world_start(script->world, node), 0);
    wait_out(script);
}

/* It asks again after a rejection, so there are several rounds. */
static void ask(struct world_script *script, uint32_t node, uint32_t among)
{
    tn__world_ask(script->world, node, TN_REQUEST_ACQUIRE, "a");
    for (uint32_t i = 0; i < 20 && !script_owns(script, node, "a"); i++) {
        script_deliver(script, among);
        tn__world_run(script->world, script->world->now + 10 * TN_MILLISECOND);
    }
    script_deliver(script, 0);
}

/* Two worlds: with HELLO as it should be nothing breaks, without it this rule does. */
static void compare(void (*play)(struct world_script *script, uint32_t untold), const char *rule)
{
    struct world_script script;
    play(&script, 0);
    assert_int_equal(script.world->violations.count, 0);
    script_end(&script);
    play(&script, TN_MISTAKE_UNTOLD);
    assert_int_not_equal(script_violations(&script, "greeting"), 0);
    assert_int_not_equal(script_violations(&script, rule), 0);
    script_end(&script);
}

/* a names a, b and c, the others also d and e: two majorities without a common member. */
static void other_members(struct world_script *script, uint32_t untold)
{
    struct tn__world_options options = world_of(5, 1);
    script_begin(script, &options);
    restart(script, 0, TN_MISTAKE_MEMBERS | untold);
    ask(script, 0, 0x03);
    assert_int_equal(script_owns(script, 0, "a"), untold != 0);
    ask(script, 4, 0x1c);
    assert_true(script_owns(script, 4, "a"));
}

static void F3_a_member_with_other_members_is_refused(void **state)
{
    (void)state;
    compare(other_members, "inv.L1");
}

/* Only members without disks need equal durations. Here the acceptors have a second line of
 * defence: they answer no Prepare of other durations. All else that such a member does would
 * count. */
static void other_durations(struct world_script *script, uint32_t untold)
{
    struct tn__world_options options = world_of(3, 0);
    options.lease.diskless = 1;
    script_begin(script, &options);
    restart(script, 0, TN_MISTAKE_DURATIONS | untold);
    ask(script, 0, 0x07);
    assert_false(script_owns(script, 0, "a"));
    ask(script, 2, 0x05);
    assert_false(script_owns(script, 2, "a"));
}

static void T2_a_member_with_other_durations_is_refused(void **state)
{
    (void)state;
    compare(other_durations, "greeting");
}

static void other_cluster(struct world_script *script, uint32_t untold)
{
    struct tn__world_options options = world_of(3, 0);
    script_begin(script, &options);
    restart(script, 0, TN_MISTAKE_CLUSTER | untold);
    ask(script, 0, 0x07);
    assert_int_equal(script_owns(script, 0, "a"), untold != 0);
}

static void a_member_of_another_cluster_is_refused(void **state)
{
    (void)state;
    compare(other_cluster, "greeting");
}

/* b has voted for a's high token, and c knows b's latest start. Then a is gone, and b comes back
 * with another directory, which does not know that token. */
static void another_directory(struct world_script *script, uint32_t untold, bool empty)
{
    struct tn__world_options options = world_of(3, 0);
    script_begin(script, &options);
    struct tn__sim_disk *wrong =
        empty ? tn__sim_disk_new(1) : tn__sim_disk_copy(script->world->processes[1].data.disk, 1);
    restart(script, 1, 0);
    assert_true(tn__world_greet(script->world, 2, 1));
    for (uint32_t i = 0; i < 6; i++) { /* each start raises the ceiling by a stride */
        restart(script, 0, 0);
    }
    ask(script, 0, 0x03);
    assert_true(script_owns(script, 0, "a"));
    tn__world_crash(script->world, 0, TN_SIM_DISK_ANY, 0);
    tn__world_crash(script->world, 1, TN_SIM_DISK_ANY, 0);
    script_swap_disk(script, 1, wrong, empty);
    restart(script, 1, TN_MISTAKE_DIRECTORY | untold);
    ask(script, 2, 0x06);
    assert_int_equal(script_owns(script, 2, "a"), untold != 0);
    assert_int_equal(script->world->processes[1].greeting.out_of_date, untold == 0);
}

static void an_old_directory(struct world_script *script, uint32_t untold)
{
    another_directory(script, untold, false);
}

static void an_empty_directory(struct world_script *script, uint32_t untold)
{
    another_directory(script, untold, true);
}

static void V4_a_member_with_a_backup_of_its_directory_is_refused(void **state)
{
    (void)state;
    compare(an_old_directory, "inv.L11");
}

static void V4_a_member_that_begins_anew_under_its_old_name_is_refused(void **state)
{
    (void)state;
    compare(an_empty_directory, "inv.L11");
}

/* b votes for a, and comes back with an empty directory. That has no record of b's restart wait:
 * here its wait ends at once. Then b's vote arrives, and makes a the owner. */
static void vote_before_a_wrong_start(struct world_script *script, uint32_t untold)
{
    struct tn__world_options options = world_of(3, 0);
    script_begin(script, &options);
    struct tn__world *world = script->world;
    assert_true(tn__world_greet(world, 2, 1));
    tn__world_ask(world, 0, TN_REQUEST_ACQUIRE, "a");
    while (world->frames[0]->kind != TN_MESSAGE_ACCEPTED) {
        (world->frames[0]->to == 2 ? tn__world_drop_frame : tn__world_deliver_frame)(
            world, world->frames[0]);
        assert_int_not_equal(world->frames_count, 0);
    }
    tn__world_crash(world, 1, TN_SIM_DISK_ANY, 0);
    script_swap_disk(script, 1, tn__sim_disk_new(1), true);
    world->processes[1].next_mistakes = TN_MISTAKE_DIRECTORY | untold;
    assert_int_equal(tn__world_start(world, 1), 0);
    tn__world_jump(world, 1, 2 * TN_SECOND);
    assert_int_equal(tn__world_greet(world, 2, 1), untold != 0);
    tn__world_deliver_frame(world, world->frames[0]);
    assert_true(script_owns(script, 0, "a"));
}

static void L4_a_wrong_directory_counts_as_down_only_while_it_is_refused(void **state)
{
    (void)state;
    struct world_script script;
    vote_before_a_wrong_start(&script, 0);
    assert_int_equal(script.world->violations.count, 0);
    script_end(&script);
    vote_before_a_wrong_start(&script, TN_MISTAKE_UNTOLD);
    assert_int_equal(script_violations(&script, "inv.L4"), 1);
    script_end(&script);
}

/* Of two processes that run from copies of one directory, the members take the later start. */
static void V4_of_a_directory_and_its_copy_one_counts(void **state)
{
    (void)state;
    struct world_script script;
    struct tn__world_options options = world_of(3, 0);
    script_begin(&script, &options);
    struct tn__world *world = script.world;
    assert_true(tn__world_greet(world, 0, 1));
    uint32_t copy = tn__world_start_copy(script.world, 1);
    assert_int_not_equal(copy, TN_WORLD_NONE);
    assert_true(tn__world_greet(world, 0, copy));
    assert_int_equal(world->processes[0].greeted & 2U, 0);
    assert_false(tn__world_greet(world, 0, 1));
    assert_true(world->processes[1].greeting.out_of_date);
    assert_false(tn__world_greet(world, 2, 1)); /* not even one that knows of no copy */
    tn__world_crash(script.world, 1, TN_SIM_DISK_ANY, 0);
    assert_int_equal(tn__world_start(script.world, 1), 0);
    assert_false(tn__world_greet(world, 2, 1)); /* for ever */
    assert_true(tn__world_greet(world, 2, copy));
    script_end(&script);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(F3_a_member_with_other_members_is_refused),
        cmocka_unit_test(T2_a_member_with_other_durations_is_refused),
        cmocka_unit_test(a_member_of_another_cluster_is_refused),
        cmocka_unit_test(V4_a_member_with_a_backup_of_its_directory_is_refused),
        cmocka_unit_test(V4_a_member_that_begins_anew_under_its_old_name_is_refused),
        cmocka_unit_test(L4_a_wrong_directory_counts_as_down_only_while_it_is_refused),
        cmocka_unit_test(V4_of_a_directory_and_its_copy_one_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
