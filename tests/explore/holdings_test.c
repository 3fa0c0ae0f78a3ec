/* Exhaustive searches of model/holdings_model.h. In each state its invariants hold, and each change
 * ends once nothing fails any more, if the operator applies the remedies that the planner names. */
/* timeout: 1800 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "model/holdings_model.h"
#include "support/search.h"
#include "support/slow_build.h"

enum { A = 1, B = 2, C = 4, D = 8, E = 16, ON_ALL = 0, NO_GROUP = 1 << 8 };

/* The founders of a cluster, and of its groups. */
struct founders {
    uint32_t count;
    uint32_t witnesses;
    uint32_t of_groups[HOLDINGS_GROUPS];
};

static const struct founders with_one_group[] = {{1, 0, {ON_ALL, NO_GROUP}},
                                                 {1, 0, {A, NO_GROUP}},
                                                 {2, 0, {ON_ALL, NO_GROUP}},
                                                 {2, 0, {A | B, NO_GROUP}},
                                                 {2, B, {ON_ALL, NO_GROUP}},
                                                 {3, 0, {ON_ALL, NO_GROUP}},
                                                 {3, 0, {A, NO_GROUP}},
                                                 {3, 0, {A | B, NO_GROUP}},
                                                 {3, C, {ON_ALL, NO_GROUP}},
                                                 {3, C, {A, NO_GROUP}},
                                                 {3, C, {A | C, NO_GROUP}},
                                                 {3, C, {A | B | C, NO_GROUP}},
                                                 {4, C | D, {ON_ALL, NO_GROUP}},
                                                 {4, D, {A | B, NO_GROUP}},
                                                 {4, D, {A | B | C, NO_GROUP}},
                                                 {4, D, {A | B | D, NO_GROUP}},
                                                 {5, D | E, {ON_ALL, NO_GROUP}},
                                                 {5, D | E, {A | B | D, NO_GROUP}},
                                                 {5, D | E, {A | B | D | E, NO_GROUP}},
                                                 {0}};

static const struct founders with_two_groups[] = {{1, 0, {ON_ALL, A}},     {2, 0, {A, B}},
                                                  {3, 0, {ON_ALL, B | C}}, {3, 0, {A | B, B | C}},
                                                  {3, C, {ON_ALL, A | C}}, {0}};

/* Run without further faults until all changes end. Returns the invariant that breaks on the way;
 * NULL: none. `settling` has the states that are already known to reach the end. */
static const char *settle(struct search *settling, struct holdings *state)
{
    uint32_t known = settling->count;
    while (holdings_go_on(state)) {
        holdings_normalise(state);
        uint32_t count = settling->count;
        uint32_t index = search_reach(settling, state, (struct search_step){0});
        if (state->broken != 0) {
            return holdings_judge(state);
        }
        if (index < count) {
            return index < known ? NULL : "progress"; /* the steps go round in a circle */
        }
    }
    return holdings_is_settled(state) ? NULL : "progress";
}

static void reach_successors(struct search *search, uint32_t index)
{
    const struct holdings state = *(const struct holdings *)search_state(search, index);
    for (const struct holdings_event *event = holdings_events; event->name != NULL; event++) {
        bool is_spent = event->budget != 0 && ((const uint8_t *)&state)[event->budget] == 0;
        for (uint32_t argument = 0; argument < event->arguments_count && !is_spent; argument++) {
            struct holdings next = state;
            if (event->budget != 0) {
                ((uint8_t *)&next)[event->budget]--;
            }
            if (event->step(&next, argument)) {
                holdings_normalise(&next);
                search_reach(search, &next, (struct search_step){event->name, index, argument});
            }
        }
    }
}

/* Returns an invariant that some execution breaks. `first` has the budgets of faults and orders. */
static const char *explore(struct founders founders, struct holdings first)
{
    struct search search = search_new(sizeof(first));
    struct search settling = search_new(sizeof(first));
    const char *broken = NULL;
    holdings_found(&first, founders.count, founders.witnesses);
    for (uint32_t i = 0; i < HOLDINGS_GROUPS && founders.of_groups[i] != NO_GROUP; i++) {
        holdings_found_group(&first, founders.of_groups[i]);
    }
    search_reach(&search, &first, (struct search_step){0});
    for (uint32_t i = 0; i < search.count && broken == NULL; i++) {
        struct holdings state = *(const struct holdings *)search_state(&search, i);
        broken = holdings_judge(&state);
        broken = broken != NULL ? broken : settle(&settling, &state);
        if (broken != NULL) {
            search_print_trace(&search, i);
            holdings_print(&state);
        }
        reach_successors(&search, i);
    }
    printf("# %u members, witnesses %#x, groups %#x and %#x: %u states, %s\n", founders.count,
           founders.witnesses, founders.of_groups[0], founders.of_groups[1], search.count,
           broken != NULL ? broken : "sound");
    search_free(&search);
    search_free(&settling);
    return broken != NULL ? broken : "none";
}

/* Search each way to split `orders` between the cluster and the groups, in the clusters with at
 * most `most` founders. */
static void assert_sound(const struct founders *all, uint32_t most, uint8_t orders,
                         struct holdings first)
{
    bool has_list = first.listed_count != 0;
    most = TN_SLOW_BUILD ? 2 : most;
    for (; all->count != 0 && all->count <= most; all++) {
        first.listed_count = (uint8_t)(has_list ? all->count : 0);
        for (first.group_orders = 0; first.group_orders <= orders; first.group_orders++) {
            first.roster_orders = (uint8_t)(orders - first.group_orders);
            assert_string_equal(explore(*all, first), "none");
        }
    }
}

static void one_change_with_a_value_and_an_unnoticed_fault(void **state)
{
    (void)state;
    assert_sound(with_one_group, 5, 1, (struct holdings){.is_stale = 1, .faults = 1, .values = 1});
}

static void two_changes(void **state)
{
    (void)state;
    assert_sound(with_one_group, 3, 2, (struct holdings){0});
}

static void two_changes_with_an_unnoticed_fault(void **state)
{
    (void)state;
    assert_sound(with_one_group, 4, 2,
                 (struct holdings){.is_prompt = 1, .is_stale = 1, .faults = 1});
}

static void two_changes_with_a_fault_among_members_with_an_old_list(void **state)
{
    (void)state;
    assert_sound(with_one_group, 3, 2,
                 (struct holdings){.is_prompt = 1, .listed_count = 1, .faults = 1});
}

static void two_changes_with_a_fault_and_two_groups(void **state)
{
    (void)state;
    assert_sound(with_two_groups, 3, 2, (struct holdings){.is_prompt = 1, .faults = 1});
}

static void G4_a_recovery_may_come_before_during_and_after_a_change(void **state)
{
    (void)state;
    assert_sound(with_one_group, 5, 1,
                 (struct holdings){.is_prompt = 1, .faults = 1, .recoveries = 1});
}

static void each_rule_is_needed(void **state)
{
    (void)state;
    static const struct {
        uint32_t
            of_group; /* in a cluster of three full members and a witness; ON_ALL: without it */
        struct holdings first;
        const char *broken;
    } rows[] = {
        {A, {.lack = LACKS_LEARNING, .group_orders = 1}, "inv.X8"},
        {A | B | C, {.lack = LACKS_ONE_CHANGE, .group_orders = 1, .faults = 1}, "inv.X8"},
        {A | B, {.lack = LACKS_STORING, .group_orders = 1}, "Z5"},
        {A, {.lack = LACKS_VERSION, .group_orders = 2, .faults = 1}, "progress"},
        {A | B | C, {.lack = LACKS_RELEASE, .group_orders = 2}, "inv.G10"},
        {A | B | D, {.lack = LACKS_COPIES, .values = 1}, "Z5"},
        {A, {.lack = LACKS_DRY_RUN, .roster_orders = 1}, "Z3"},
        {A, {.lack = LACKS_KEPT_VOTE, .group_orders = 1, .roster_orders = 1}, "Z3"},
        {A | B, {.lack = LACKS_RECOVERY, .group_orders = 1, .recoveries = 1}, "inv.G4"},
        {A | B | C, {.lack = LACKS_SOUNDNESS, .group_orders = 1, .faults = 1}, "Z1"},
        {A | B | D, {.lack = LACKS_SUCCESSORS, .group_orders = 1}, "Z2"},
        {ON_ALL, {.lack = LACKS_KNOWING, .roster_orders = 2}, "Z5"},
    };
    for (uint32_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct founders founders = {rows[i].of_group != ON_ALL ? 4 : 3,
                                          rows[i].of_group != ON_ALL ? D : 0,
                                          {rows[i].of_group, NO_GROUP}};
        assert_string_equal(explore(founders, rows[i].first), rows[i].broken);
    }
}

/* An argument is a pattern for the names of the tests to run. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_rule_is_needed),
        cmocka_unit_test(G4_a_recovery_may_come_before_during_and_after_a_change),
        cmocka_unit_test(one_change_with_a_value_and_an_unnoticed_fault),
        cmocka_unit_test(two_changes_with_an_unnoticed_fault),
        cmocka_unit_test(two_changes_with_a_fault_among_members_with_an_old_list),
        cmocka_unit_test(two_changes_with_a_fault_and_two_groups),
        cmocka_unit_test(two_changes),
    };
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
