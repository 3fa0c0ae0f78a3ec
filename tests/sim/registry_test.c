/* Seeds with the client's registrations and watches (sim/registry/registry.h). The patches
 * registry-* in tests/faults show that their rules can fail. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sim/simulation/simulation.h"

/* The seeds go on until each situation is reached. */
#define SEEDS_MIN 4U
#define SEEDS_MAX 40U

static void keys_return_and_watchers_follow_in_each_situation(void **)
{
    uint32_t missed = (1U << TN_REGISTRY_SITUATIONS_COUNT) - 1;
    for (uint32_t seed = 1; seed <= SEEDS_MIN || missed != 0; seed++) {
        if (seed > SEEDS_MAX) {
            fail_msg("no seed reaches the situations %#x", missed);
        }
        const struct tn__simulation_request request = {
            .swarm = {.seed = seed, .workload = TN_WORKLOAD_REGISTRY}};
        struct tn__simulation_result result;
        tn__simulation_run(&request, &result);
        if (result.violations.count != 0) {
            fail_msg("seed %u breaks %s: %s", seed, result.violations.list[0].rule,
                     result.violations.list[0].text);
        }
        for (uint32_t i = 0; i < TN_REGISTRY_SITUATIONS_COUNT; i++) {
            missed &= result.registry.of[i] != 0 ? ~(1U << i) : UINT32_MAX;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_return_and_watchers_follow_in_each_situation)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
