/* Lease hand-over (H4) with the real drivers: the owner (*giver*) passes a lease to a chosen node
 * (*heir*) while other nodes request it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "support/lease_world.h"

#define D_P (10 * TN_SECOND)
#define NAME "billing"

#define HEIR 0U
#define GIVER 1U

/* The third member does not vote, as during its restart wait. `take_over` receives the heir's
 * request. */
static struct lease_world *given_away(struct tn_request *take_over)
{
    static const struct tn_lease_table_options table = {.proposer_ns = D_P, .names_max = 64};
    struct lease_world *world = world_new(3, &table, true);
    world_request(world, GIVER, TN_REQUEST_ACQUIRE, NAME);
    world_run(world, world->now);
    assert_true(world_owns(world, GIVER, NAME));
    world_crash(world, 2);

    struct tn_request give = {
        .kind = TN_REQUEST_GIVE, .name_bytes = sizeof(NAME) - 1, .successor = HEIR + 1};
    memcpy(give.name, NAME, sizeof(NAME) - 1);
    world_submit(world, GIVER, &give);
    *take_over = give;
    take_over->kind = TN_REQUEST_ACQUIRE;
    take_over->successor = 0;
    take_over->heir_of = world_last(world, GIVER, TN_NOTICE_RELEASED)->ballot;
    return world;
}

/* The giver has a waiting client, so it requests the lease again. Its Prepare would raise its own
 * promise between the heir's Prepare and Accept, and the lease that the heir has accepted would
 * then block the name. */
static void H4_the_giver_does_not_disturb_the_attempt_of_its_heir(void **state)
{
    (void)state;
    for (uint32_t delivered = 0; delivered < 8; delivered++) {
        struct tn_request take_over;
        struct lease_world *world = given_away(&take_over);
        world_submit(world, HEIR, &take_over);
        for (uint32_t i = 0; i < delivered && world->mail_count > 0; i++) {
            world_deliver(world, 0);
        }
        world_request(world, GIVER, TN_REQUEST_ACQUIRE, NAME);
        world_run(world, world->now + D_P / 4);
        assert_true(world_owns(world, HEIR, NAME));
        world_free(world);
    }
}

/* The hand-over message is late, and the giver's Prepare crosses the heir's with a higher
 * ballot. */
static void H4_an_heir_that_is_outbid_does_not_wait_for_the_lease_that_it_inherits(void **state)
{
    (void)state;
    struct tn_request take_over;
    struct lease_world *world = given_away(&take_over);
    world_run(world, world->now + D_P / 4);
    world_request(world, GIVER, TN_REQUEST_ACQUIRE, NAME);
    world_submit(world, HEIR, &take_over);
    world_run(world, world->now);
    assert_false(world_owns(world, HEIR, NAME));

    world_run(world, world->now + D_P / 4);
    assert_true(world_owns(world, HEIR, NAME));
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(H4_the_giver_does_not_disturb_the_attempt_of_its_heir),
        cmocka_unit_test(H4_an_heir_that_is_outbid_does_not_wait_for_the_lease_that_it_inherits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
