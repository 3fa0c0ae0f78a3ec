/* Is a whole run awake? Runs that are sabotaged on purpose, each at the phase whose verdict must
 * say so; and an operator who does not wait, whom the judge must find by chance. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/kv/kv_internal.h"
#include "node/replica/peers/replica_links.h"
#include "sim/judges/allowances.h"
#include "sim/simulation/simulation.h"
#include "sim/world/world_internal.h"
#include "sim/world/world_service.h"

#define SEEDS_MAX 60U

static uint32_t count_of(const struct tn__simulation_result *result, const char *rule)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < result->violations.count && i < TN_VIOLATIONS_MAX; i++) {
        count += strcmp(result->violations.list[i].rule, rule) == 0;
    }
    return count;
}

static void hold(void *context, struct tn__world_frame *frame)
{
    (void)context;
    (void)frame;
}

/* From this phase on no frame arrives. */
static void stand_still(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    const enum tn__simulation_phase *from = context;
    if (phase == *from) {
        world->hooks = (struct tn__world_hooks){.sent = hold};
    }
}

/* When all faults are over no node goes on. */
static void fall_asleep(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    (void)context;
    for (uint32_t i = 0; phase == TN_SIMULATION_HEALED && i < world->nodes_count; i++) {
        tn__world_pause(world, i);
    }
}

/* Whoever owns the first name gives it up, again and again. */
static void pass_round(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    (void)context;
    tn_time lease = world->options.lease.tables[0].proposer_ns;
    if (phase != TN_SIMULATION_STEADY) {
        return;
    }
    for (uint32_t round = 0; round < 8; round++) {
        for (uint32_t i = 0; i < world->nodes_count; i++) {
            struct tn_lease_view view;
            if (tn__world_view(world, i, 0, "a", 1, &view) && view.owned != 0) {
                tn__world_ask(world, i, TN_REQUEST_DROP, "a");
            }
        }
        tn__world_run(world, world->now + lease);
    }
}

static void run_sabotaged(uint64_t seed, uint32_t nodes, const struct tn__simulation_sabotage *by,
                          struct tn__simulation_result *result)
{
    struct tn__simulation_request request = {
        .swarm = {.seed = seed, .nodes = nodes, .workload = TN_WORKLOAD_LEASE},
        .events_max = 2000,
        .sabotage = by};
    tn__simulation_run(&request, result);
}

/* A single voter would need no frames. */
static uint64_t find_seed_of_three_voters(void)
{
    struct tn__swarm_request request = {.nodes = 3, .workload = TN_WORKLOAD_LEASE};
    struct tn__swarm swarm;
    do {
        request.seed++;
        tn__swarm_draw(&request, &swarm);
    } while (swarm.world.standby_count != 0);
    return request.seed;
}

static void A_cluster_that_finds_no_owner_is_seen_by_liveness(void **state)
{
    (void)state;
    enum tn__simulation_phase from = TN_SIMULATION_HEALED;
    struct tn__simulation_sabotage sabotage = {&from, stand_still};
    struct tn__simulation_result result;
    run_sabotaged(find_seed_of_three_voters(), 3, NULL, &result);
    assert_int_equal(result.violations.count, 0);
    run_sabotaged(find_seed_of_three_voters(), 3, &sabotage, &result);
    assert_int_equal(count_of(&result, "liveness"), 1);
    assert_int_equal(result.violations.count, 1);
}

static void A_name_that_goes_round_is_seen_by_steady(void **state)
{
    (void)state;
    struct tn__simulation_sabotage sabotage = {NULL, pass_round};
    struct tn__simulation_result result;
    run_sabotaged(find_seed_of_three_voters(), 3, &sabotage, &result);
    assert_int_equal(count_of(&result, "steady"), 1);
    assert_int_equal(result.violations.count, 1);
}

static void A_cluster_that_does_not_come_back_is_seen_by_restart(void **state)
{
    (void)state;
    enum tn__simulation_phase from = TN_SIMULATION_RESTARTED;
    struct tn__simulation_sabotage sabotage = {&from, stand_still};
    struct tn__simulation_result result;
    run_sabotaged(find_seed_of_three_voters(), 3, &sabotage, &result);
    assert_int_equal(count_of(&result, "restart"), 1);
    assert_int_equal(result.violations.count, 1);
}

static void J_a_change_of_voters_that_does_not_end_is_seen(void **state)
{
    (void)state;
    struct tn__simulation_sabotage sabotage = {NULL, fall_asleep};
    struct tn__simulation_result result = {0};
    for (uint64_t seed = 1; seed <= SEEDS_MAX && count_of(&result, "members") == 0; seed++) {
        run_sabotaged(seed, 3, &sabotage, &result);
    }
    assert_int_equal(count_of(&result, "members"), 1);
}

/* An operator who opens the next version at once, and never says that a step is a larger one. */
static bool is_careless_operator_found(struct tn__swarm *swarm)
{
    swarm->faults.careless = 1;
    struct tn__world *world = tn__world_new(&swarm->world, NULL, 0);
    struct tn__lease_judge *judge = tn__lease_judge_new(world);
    struct tn__faults *faults = tn__faults_new(world, &swarm->faults);
    while (world->events < 20000 && world->violations.count == 0 &&
           tn__world_step(world, TN_TIME_NEVER - 1)) {
    }
    bool is_found = world->violations.count != 0;
    const char *rule = world->violations.list[0].rule;
    assert_true(!is_found || strcmp(rule, "J6") == 0);
    tn__world_free(world);
    free(judge);
    tn__faults_free(faults);
    return is_found;
}

static void J6_changes_of_voters_that_wait_for_nothing_are_found_by_chance(void **state)
{
    (void)state;
    uint32_t found = 0;
    for (uint64_t seed = 1; seed <= SEEDS_MAX && found == 0; seed++) {
        struct tn__swarm swarm;
        const struct tn__swarm_request request = {.seed = seed, .workload = TN_WORKLOAD_LEASE};
        tn__swarm_draw(&request, &swarm);
        found += swarm.world.standby_count != 0 && is_careless_operator_found(&swarm);
    }
    assert_int_not_equal(found, 0);
}

/* ---- A recovery (G4) ------------------------------------------------------------------------- */

/* The survivor is the only process that runs. It breaks the rule that `context` names. */
static void spoil_recovery(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    if (phase != TN_SIMULATION_RECOVERED) {
        return;
    }
    const struct tn_notice notice = {
        .kind = TN_NOTICE_OPENED, .token = 1, .ballot.counter = 1, .name = "a", .name_bytes = 1};
    const struct tn_log_entry entry = {.slot = 1, .value.kind = TN_LOG_VALUE_CONFIGURATION};
    struct tn__sight sight = {.process = tn__world_someone(world, &world->random),
                              .kind = TN_SIGHT_LEASE,
                              .lease = &notice};
    if (strcmp(context, "inv.P6") == 0) {
        world->processes[sight.process].groups[0].registers.executions++;
        return;
    }
    if (strcmp(context, "inv.P1") == 0) {
        sight = (struct tn__sight){.process = sight.process,
                                   .kind = TN_SIGHT_COMMIT,
                                   .entries = &entry,
                                   .entries_count = 1};
    }
    for (uint32_t i = 0; i < world->observers_count; i++) {
        world->observers[i].see(world->observers[i].context, &sight);
    }
}

/* Pings and probes pass, so that no member can name a slow link as the reason of its wait. */
static void pass_only_pings(void *context, struct tn__world_frame *frame)
{
    struct tn__world *world = context;
    const struct tn__span body = {frame->bytes + TN_FRAME_HEADER_BYTES,
                                  frame->bytes_count - TN_FRAME_HEADER_BYTES};
    if (!tn__is_link_note(body)) {
        hold(context, frame);
    } else {
        tn__world_plan_frame(world, frame, world->now + TN_MICROSECOND);
    }
}

static void stand_still_unnoticed(void *context, struct tn__world *world,
                                  enum tn__simulation_phase phase)
{
    if (phase == *(const enum tn__simulation_phase *)context) {
        world->hooks = (struct tn__world_hooks){.context = world, .sent = pass_only_pings};
    }
}

static bool recovery_breaks(const char *rule, const struct tn__simulation_sabotage *by)
{
    struct tn__simulation_result result = {0};
    for (uint64_t seed = 1; seed <= 4ULL * SEEDS_MAX && count_of(&result, rule) == 0; seed++) {
        const struct tn__simulation_request request = {
            .swarm = {.seed = seed, .workload = TN_WORKLOAD_RECOVERY},
            .events_max = 2000,
            .sabotage = by};
        struct tn__swarm swarm;
        tn__swarm_draw(&request.swarm, &swarm);
        if (swarm.has_calm_loss) {
            tn__simulation_run(&request, &result);
        }
    }
    return count_of(&result, rule) > 0;
}

static void G4_a_recovery_that_breaks_a_promise(void **state)
{
    (void)state;
    char rules[][12] = {"inv.L11", "inv.P1", "inv.P6"};
    enum tn__simulation_phase phase = TN_SIMULATION_RECOVERED;
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        const struct tn__simulation_sabotage by = {rules[i], spoil_recovery};
        assert_true(recovery_breaks(rules[i], &by));
    }
    const struct tn__simulation_sabotage silence = {&phase, stand_still_unnoticed};
    assert_true(recovery_breaks("Z3.ends", &silence));
}

/* All members are down at the loss, so the survivor starts without a majority. */
static void crash_all(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    (void)context;
    for (uint32_t i = 0; i < world->nodes_count && phase == TN_SIMULATION_HEALED; i++) {
        tn__world_crash(world, i, TN_SIM_DISK_LOSE_ALL, 0);
    }
}

static void G4_a_survivor_that_has_not_read_the_cluster_log_names_the_recovery(void **state)
{
    (void)state;
    const struct tn__simulation_sabotage by = {NULL, crash_all};
    struct tn__simulation_request request = {.swarm.workload = TN_WORKLOAD_RECOVERY,
                                             .sabotage = &by};
    for (uint64_t recovered = 0; recovered < 8;) {
        struct tn__swarm swarm;
        struct tn__simulation_result result;
        assert_true(++request.swarm.seed < 5000);
        tn__swarm_draw(&request.swarm, &swarm);
        if (swarm.has_calm_loss) {
            tn__simulation_run(&request, &result);
            assert_int_equal(count_of(&result, "G4.named"), 0);
            recovered += result.counts.changes[TN_CHANGE_RECOVERED];
        }
    }
}

/* The survivor's store is opened as if no recovery had happened. */
static void forget_recovery(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    (void)context;
    for (uint32_t i = 0; i < world->nodes_count && phase == TN_SIMULATION_RECOVERED; i++) {
        world->processes[i].data.was_recovered = false;
    }
}

typedef int executor(void *data, const struct tn_execution *execution);

static executor *execute_soundly;

static int keep_history(void *data, const struct tn_execution *execution)
{
    struct tn__kv *kv = data;
    int64_t compacted = kv->store->compacted;
    int outcome = execute_soundly(data, execution);
    uint8_t command = *(const uint8_t *)execution->bytes;
    if (command == TN_KV_RAISE || command == TN_KV_RAISE_TO_FLOOR) {
        kv->store->compacted = compacted;
    }
    return outcome;
}

/* A store that deletes all keys when it raises its revision. */
static int lose_keys(void *data, const struct tn_execution *execution)
{
    struct tn__kv *kv = data;
    if (*(const uint8_t *)execution->bytes != TN_KV_RAISE) {
        return execute_soundly(data, execution);
    }
    static const uint8_t zero;
    const struct tn__etcd_delete_range_request all = {.key = {&zero, 1}, .range_end = {&zero, 1}};
    struct tn__buffer command = {0};
    struct tn_execution deletion = *execution;
    tn__kv_command(TN_KV_DELETE_RANGE, &all, kv->host.memory, &command);
    deletion.bytes = command.bytes;
    deletion.bytes_count = (uint32_t)command.length;
    int64_t revision = kv->store->revision;
    assert_int_equal(execute_soundly(data, &deletion), TN_EXECUTED);
    kv->host.memory->allocate(kv->host.memory->context, command.bytes, 0);
    int outcome = execute_soundly(data, execution);
    kv->store->revision = kv->store->compacted = revision + TN_KV_RAISED;
    return outcome;
}

/* The survivor's store executes by the function that `context` points to. */
static void spoil_store(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    executor *const *wrong = context;
    for (uint32_t i = 0; i < world->nodes_count && phase == TN_SIMULATION_RECOVERED; i++) {
        struct tn__world_service *host = tn__world_service(world, i);
        if (host != NULL) {
            execute_soundly = host->machine.execute;
            host->machine.execute = *wrong;
        }
    }
}

/* Run the seeds that recover a store, until `count` have done so or one fails. Returns the
 * violations of `rule`, or of all rules if that is NULL. */
static uint32_t recover_stores(uint32_t count, const char *rule,
                               const struct tn__simulation_sabotage *by)
{
    struct tn__simulation_request request = {.swarm.workload = TN_WORKLOAD_RECOVERY,
                                             .sabotage = by};
    uint32_t violations = 0;
    while (count > 0 && violations == 0) {
        struct tn__swarm swarm;
        struct tn__simulation_result result;
        assert_true(++request.swarm.seed < 5000);
        tn__swarm_draw(&request.swarm, &swarm);
        if (swarm.has_calm_loss && swarm.world.store != 0) {
            tn__simulation_run(&request, &result);
            count -= result.counts.changes[TN_CHANGE_RECOVERED] != 0;
            violations += rule != NULL ? count_of(&result, rule) : result.violations.count;
        }
    }
    return violations;
}

static void G4_a_recovered_store_must_raise_its_revision(void **state)
{
    (void)state;
    const struct tn__simulation_sabotage by = {NULL, forget_recovery};
    assert_int_equal(recover_stores(6, NULL, NULL), 0);
    assert_int_not_equal(recover_stores(6, "G4.revision", &by), 0);
}

static void G4_a_recovered_store_must_keep_its_keys_and_drop_its_history(void **state)
{
    (void)state;
    executor *wrong = lose_keys;
    const struct tn__simulation_sabotage by = {&wrong, spoil_store};
    assert_int_not_equal(recover_stores(20, "store", &by), 0);
    wrong = keep_history;
    assert_int_not_equal(recover_stores(6, "G4.history", &by), 0);
}

static void hold_answer(void *context, const struct tn__sight *sight)
{
    (void)context;
    if (sight->kind == TN_SIGHT_ASKED) {
        sight->parcel->stream->readable_at = TN_TIME_NEVER;
    }
}

/* The recovered cluster commits, but sends etcd's clients nothing. */
static void hold_answers(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    if (phase == TN_SIMULATION_RECOVERED) {
        tn__world_observe(world, hold_answer, context);
    }
}

static void G4_a_recovered_store_must_serve_its_clients(void **state)
{
    (void)state;
    const struct tn__simulation_sabotage by = {NULL, hold_answers};
    assert_int_not_equal(recover_stores(2, "silent", &by), 0);
}

/* A store that puts a key of its own before each command. */
static int execute_with_a_put(void *data, const struct tn_execution *execution)
{
    struct tn__kv *kv = data;
    const struct tn__etcd_put_request put = {.key = {(const uint8_t *)"own", 3}};
    struct tn__buffer command = {0};
    struct tn_execution own = *execution;
    tn__kv_command(TN_KV_PUT, &put, kv->host.memory, &command);
    own.bytes = command.bytes;
    own.bytes_count = (uint32_t)command.length;
    int outcome = execute_soundly(data, &own);
    kv->host.memory->allocate(kv->host.memory->context, command.bytes, 0);
    return outcome == TN_EXECUTED ? execute_soundly(data, execution) : outcome;
}

/* The registers of a seed with a store stay empty, so only the stores can differ. */
static void G4_the_stores_of_a_recovered_cluster_must_be_equal(void **state)
{
    (void)state;
    executor *wrong = execute_with_a_put;
    const struct tn__simulation_sabotage by = {&wrong, spoil_store};
    assert_int_not_equal(recover_stores(6, "store", &by), 0);
}

/* ---- A steady load (S4) ---------------------------------------------------------------------- */

static void hold_under_load(void *context, const struct tn__sight *sight)
{
    struct tn__world *world = context;
    (void)sight;
    if (world->counts.changes[TN_CHANGE_LOAD] != 0) {
        world->hooks.sent = hold;
    }
}

/* No frame arrives once the trial of a steady load has begun. */
static void stop_load(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    (void)context;
    if (phase == TN_SIMULATION_HEALED) {
        tn__world_observe(world, hold_under_load, world);
    }
}

static void S4_writes_that_stop_beside_a_slow_member_are_seen(void **state)
{
    (void)state;
    const struct tn__simulation_sabotage by = {NULL, stop_load};
    struct tn__simulation_request request = {
        .swarm = {.workload = TN_WORKLOAD_LOG, .is_slow = true},
        .events_max = 300,
        .sabotage = &by};
    struct tn__simulation_result result = {0};
    while (++request.swarm.seed <= SEEDS_MAX && count_of(&result, "S4.writes") == 0) {
        tn__simulation_run(&request, &result);
    }
    assert_int_not_equal(count_of(&result, "S4.writes"), 0);
}

/* ---- Suspicion (S4) -------------------------------------------------------------------------- */

struct suspicion_canary {
    struct tn__world *world;
    const char *rule;
    bool were_all_slow;
};

/* Each leader resigns for as long as all links are slow. */
static void resign(void *context, uint64_t word)
{
    struct tn__world *world = context;
    if (world->conditions.link_rate == 0) {
        return;
    }
    for (uint32_t i = 0; i < world->nodes_count * world->options.groups_count; i++) {
        tn__world_hand_over(world, i % world->nodes_count, i / world->nodes_count, 0);
    }
    tn__world_wake(world, world->now + 2 * world->options.lease.tables[0].proposer_ns, resign,
                   world, word);
}

static void spoil_trial(void *context, const struct tn__sight *sight)
{
    struct suspicion_canary *canary = context;
    struct tn__world *world = canary->world;
    if (world->conditions.link_rate != 0 && !canary->were_all_slow) {
        canary->were_all_slow = true;
        if (strcmp(canary->rule, "S4.once") == 0) {
            tn__world_wake(world, world->now + 1, resign, world, 0);
        }
    }
    if (sight->kind != TN_SIGHT_FAULT) {
        return;
    }
    /* No frame arrives once a leader among suspects gets sick, or once a sick one has recovered. */
    if ((strcmp(canary->rule, "S4") == 0 && canary->were_all_slow) ||
        (strcmp(canary->rule, "S4.returns") == 0 && strcmp(sight->text, "ends") == 0 &&
         world->counts.changes[TN_CHANGE_LOAD] != 0)) {
        world->hooks.sent = hold;
    }
}

static void watch_trials(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    struct suspicion_canary *canary = context;
    if (phase == TN_SIMULATION_HEALED) {
        *canary = (struct suspicion_canary){.world = world, .rule = canary->rule};
        tn__world_observe(world, spoil_trial, canary);
    }
}

static void S4_each_broken_rule_of_suspicion_is_seen(void **state)
{
    (void)state;
    static const char *const rules[] = {"S4.once", "S4.returns", "S4"};
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        struct suspicion_canary canary = {.rule = rules[i]};
        const struct tn__simulation_sabotage by = {&canary, watch_trials};
        struct tn__simulation_request request = {.swarm = {.without = ~(tn__fault_set)0,
                                                           .workload = TN_WORKLOAD_LOG,
                                                           .nodes = 3,
                                                           .is_slow = true},
                                                 .events_max = 1,
                                                 .sabotage = &by};
        struct tn__simulation_result result = {0};
        while (++request.swarm.seed <= 20ULL * SEEDS_MAX && count_of(&result, rules[i]) == 0) {
            struct tn__swarm swarm;
            tn__swarm_draw(&request.swarm, &swarm);
            if (swarm.world.groups_count == 1) {
                tn__simulation_run(&request, &result);
            }
        }
        assert_int_not_equal(count_of(&result, rules[i]), 0);
    }
}

/* ---- Reasons (Z4, Z6) ------------------------------------------------------------------------ */

struct false_reason {
    enum tn__obstacle_kind kind;
    bool is_steady;
};

/* A member gives a reason about itself, in a world without faults. */
static void give_reason(void *context, struct tn__world *world, enum tn__simulation_phase phase)
{
    const struct false_reason *reason = context;
    if (phase != TN_SIMULATION_HEALED) {
        return;
    }
    tn__world_run(world,
                  world->now + 60 * TN_SECOND + 20 * world->options.lease.tables[0].proposer_ns);
    uint32_t process = tn__world_someone(world, &world->random);
    if (!reason->is_steady) {
        tn__world_show_fault(world, process, "ends");
    }
    const struct tn__obstacle obstacle = {
        .kind = reason->kind, .member = world->processes[process].id, .group = TN_NO_GROUP};
    tn__world_tell(world, &(struct tn__sight){.kind = TN_SIGHT_OBSTACLE, .obstacle = &obstacle},
                   process);
}

static bool is_reason_refuted(enum tn__obstacle_kind kind, bool is_steady)
{
    struct false_reason reason = {kind, is_steady};
    const struct tn__simulation_sabotage by = {&reason, give_reason};
    const struct tn__simulation_request request = {.swarm = {.without = ~TN_MEMBER_FAULTS,
                                                             .seed = 1,
                                                             .workload = TN_WORKLOAD_MEMBERS,
                                                             .nodes = 3},
                                                   .events_max = 1,
                                                   .sabotage = &by};
    struct tn__simulation_result result;
    tn__simulation_run(&request, &result);
    assert_true(count_of(&result, "Z6") + result.counts.allowances[TN_ALLOWANCE_UNSTEADY] > 0);
    return count_of(&result, "Z6") != 0;
}

static void Z6_a_false_reason_passes_only_about_health_and_while_faults_change(void **state)
{
    (void)state;
    assert_true(is_reason_refuted(TN_OBSTACLE_ISOLATED, true));
    assert_false(is_reason_refuted(TN_OBSTACLE_ISOLATED, false));
    assert_true(is_reason_refuted(TN_OBSTACLE_REPLACED, false));
}

static void Z4_a_run_that_does_not_converge_prints_the_obstacle(void **state)
{
    (void)state;
    enum tn__simulation_phase from = TN_SIMULATION_HEALED;
    struct tn__simulation_sabotage sabotage = {&from, stand_still};
    struct tn__simulation_request request = {
        .swarm.workload = TN_WORKLOAD_MEMBERS, .events_max = 2000, .sabotage = &sabotage};
    struct tn__simulation_result result = {0};
    while (++request.swarm.seed <= 4ULL * SEEDS_MAX && count_of(&result, "obstacle") == 0) {
        tn__simulation_run(&request, &result);
    }
    assert_int_not_equal(count_of(&result, "obstacle"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(G4_a_recovery_that_breaks_a_promise),
        cmocka_unit_test(G4_a_survivor_that_has_not_read_the_cluster_log_names_the_recovery),
        cmocka_unit_test(G4_a_recovered_store_must_raise_its_revision),
        cmocka_unit_test(G4_a_recovered_store_must_keep_its_keys_and_drop_its_history),
        cmocka_unit_test(G4_a_recovered_store_must_serve_its_clients),
        cmocka_unit_test(G4_the_stores_of_a_recovered_cluster_must_be_equal),
        cmocka_unit_test(S4_writes_that_stop_beside_a_slow_member_are_seen),
        cmocka_unit_test(S4_each_broken_rule_of_suspicion_is_seen),
        cmocka_unit_test(Z6_a_false_reason_passes_only_about_health_and_while_faults_change),
        cmocka_unit_test(A_cluster_that_finds_no_owner_is_seen_by_liveness),
        cmocka_unit_test(A_name_that_goes_round_is_seen_by_steady),
        cmocka_unit_test(A_cluster_that_does_not_come_back_is_seen_by_restart),
        cmocka_unit_test(J_a_change_of_voters_that_does_not_end_is_seen),
        cmocka_unit_test(J6_changes_of_voters_that_wait_for_nothing_are_found_by_chance),
        cmocka_unit_test(Z4_a_run_that_does_not_converge_prints_the_obstacle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
