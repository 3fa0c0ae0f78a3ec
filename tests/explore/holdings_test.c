/* Exhaustive searches of model/holdings_model.h. In each state its invariants hold, and each change
 * ends once nothing fails any more. */
/* timeout: 900 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "model/holdings_model.h"
#include "support/search.h"
#include "support/slow_build.h"

enum { A = 1, B = 2, C = 4, D = 8, E = 16, ON_ALL = 0 };

/* The founders of a cluster, and of its group. */
struct founders {
    uint32_t count;
    uint32_t witnesses;
    uint32_t of_group;
};

/* `settling` has the states from which all changes are known to end. */
static bool settles(struct search *settling, struct holdings state)
{
    uint32_t known = settling->count;
    while (holdings_go_on(&state)) {
        holdings_normalise(&state);
        uint32_t count = settling->count;
        uint32_t index = search_reach(settling, &state, (struct search_step){0});
        if (index < count) {
            return index < known; /* else the steps go round in a circle */
        }
    }
    return holdings_is_settled(&state);
}

static void reach_successors(struct search *search, uint32_t index)
{
    const struct holdings state = *(const struct holdings *)search_state(search, index);
    for (const struct holdings_event *event = holdings_events; event->name != NULL; event++) {
        for (uint32_t argument = 0; argument < event->arguments_count; argument++) {
            struct holdings next = state;
            if (event->step(&next, argument)) {
                holdings_normalise(&next);
                search_reach(search, &next, (struct search_step){event->name, index, argument});
            }
        }
    }
}

/* What some execution breaks. `first` says what may happen. */
static const char *explore(struct founders founders, struct holdings first)
{
    struct search search = search_new(sizeof(first));
    struct search settling = search_new(sizeof(first));
    const char *broken = NULL;
    holdings_found(&first, founders.count, founders.witnesses, founders.of_group);
    search_reach(&search, &first, (struct search_step){0});
    for (uint32_t i = 0; i < search.count && broken == NULL; i++) {
        const struct holdings *state = search_state(&search, i);
        broken = holdings_judge(state);
        broken = broken != NULL || settles(&settling, *state) ? broken : "progress";
        if (broken != NULL) {
            search_print_trace(&search, i);
        }
        reach_successors(&search, i);
    }
    printf("# %u members, witnesses %#x, group %#x: %u states, %s\n", founders.count,
           founders.witnesses, founders.of_group, search.count, broken != NULL ? broken : "sound");
    search_free(&search);
    search_free(&settling);
    return broken != NULL ? broken : "none";
}

static void assert_sound(struct holdings first, bool has_list)
{
    static const struct founders all[] = {{3, 0, ON_ALL},
                                          {3, 0, A},
                                          {3, 0, A | B},
                                          {3, C, ON_ALL},
                                          {3, C, A},
                                          {3, C, A | C},
                                          {3, C, A | B | C},
                                          {4, D, A},
                                          {4, D, A | B},
                                          {4, D, A | B | C},
                                          {4, D, A | B | D},
                                          {5, D | E, ON_ALL},
                                          {5, D | E, A | B | D},
                                          {5, D | E, A | B | D | E}};
    for (uint32_t i = 0; i < (TN_SLOW_BUILD ? 5 : sizeof(all) / sizeof(all[0])); i++) {
        first.listed_count = (uint8_t)(has_list ? all[i].count : 0);
        assert_string_equal(explore(all[i], first), "none");
    }
}

static void two_changes_end_and_break_nothing(void **state)
{
    (void)state;
    assert_sound((struct holdings){.group_orders = 2}, false);
    assert_sound((struct holdings){.group_orders = 1, .roster_orders = 1}, false);
}

static void a_change_with_a_value_and_a_fault_ends_and_breaks_nothing(void **state)
{
    (void)state;
    assert_sound((struct holdings){.group_orders = 1, .faults = 1, .values = 1}, false);
    assert_sound((struct holdings){.roster_orders = 1, .faults = 1, .values = 1}, false);
}

static void two_changes_with_a_fault_end_also_among_members_with_an_old_list(void **state)
{
    (void)state;
    for (uint8_t orders = 0; orders <= 2; orders++) {
        const struct holdings first = {.is_prompt = 1,
                                       .group_orders = orders,
                                       .roster_orders = (uint8_t)(2 - orders),
                                       .faults = 1};
        assert_sound(first, false);
        assert_sound(first, true);
    }
}

static void G4_a_recovery_may_come_before_during_and_after_changes(void **state)
{
    (void)state;
    assert_sound(
        (struct holdings){
            .is_prompt = 1, .group_orders = 1, .roster_orders = 1, .faults = 1, .recoveries = 1},
        false);
}

static void each_rule_is_needed(void **state)
{
    (void)state;
    static const struct {
        struct founders founders;
        struct holdings first;
        const char *broken;
    } rows[] = {
        {{4, D, A}, {.lack = LACKS_LEARNING, .group_orders = 1}, "inv.X8"},
        {{4, D, A | B | C}, {.lack = LACKS_ONE_CHANGE, .group_orders = 1, .faults = 1}, "inv.X8"},
        {{4, D, A | B}, {.lack = LACKS_STORING, .group_orders = 1}, "inv.spare"},
        {{4, D, A}, {.lack = LACKS_VERSION, .group_orders = 2, .faults = 1}, "progress"},
        {{4, D, A | B | C}, {.lack = LACKS_RELEASE, .group_orders = 2}, "inv.G10"},
        {{4, D, A | B | D}, {.lack = LACKS_COPIES, .values = 1}, "inv.spare"},
        {{4, D, A}, {.lack = LACKS_NEEDED, .roster_orders = 1}, "progress"},
        {{4, D, A}, {.lack = LACKS_KEPT_VOTE, .group_orders = 1, .roster_orders = 1}, "progress"},
        {{4, D, A | B}, {.lack = LACKS_RECOVERY, .group_orders = 1, .recoveries = 1}, "inv.G4"},
    };
    for (uint32_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_string_equal(explore(rows[i].founders, rows[i].first), rows[i].broken);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_rule_is_needed),
        cmocka_unit_test(G4_a_recovery_may_come_before_during_and_after_changes),
        cmocka_unit_test(two_changes_with_a_fault_end_also_among_members_with_an_old_list),
        cmocka_unit_test(a_change_with_a_value_and_a_fault_ends_and_breaks_nothing),
        cmocka_unit_test(two_changes_end_and_break_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
