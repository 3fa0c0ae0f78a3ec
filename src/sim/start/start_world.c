/* The simulation of node starts (start_world.h): the operator's actions and the faults. */
#include "sim/start/start_world_internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/random.h"
#include "paxos/lease/quorum.h"
#include "node/start/founding.h"

#define FAULTY_STEPS_MAX 1200U
#define CALM_STEPS_MAX 20000U

/* On average, one simulation step in this many is a fault or an action of the operator. */
#define STEPS_PER_FAULT 25U

static uint32_t pick(struct tn__start_world *world, uint32_t count)
{
    return (uint32_t)tn__random_below(&world->random, count);
}

/* ---- The operator ---------------------------------------------------------------------------- */

static void replace_disk(struct tn__start_world *world, struct tn__start_machine *machine,
                         struct tn__sim_disk *disk)
{
    tn__start_world_stop(world, machine, TN_SIM_DISK_PROCESS_ONLY);
    tn__sim_disk_free(machine->disk);
    machine->disk = disk;
    machine->owned_at = 0;
}

static void wipe(struct tn__start_world *world, struct tn__start_machine *machine)
{
    replace_disk(world, machine, tn__sim_disk_new(tn__random_next(&world->random)));
}

static void run_init(struct tn__start_world *world, struct tn__start_machine *machine)
{
    struct tn__hello hello;
    char why[TN_WHY_BYTES_MAX + 1];
    wipe(world, machine);
    tn__start_world_hello(machine, false, &hello);
    hello.members.addresses[0][0] = '\0';
    struct tn__founding_options options = {
        .files = tn__sim_disk_files(machine->disk),
        .path = "data",
        .alone = &hello.members,
        .table_names = (const char (*)[TN_NAME_BYTES_MAX + 1]) hello.table_names,
        .tables_count = hello.tables_count,
    };
    memcpy(options.digest, hello.cluster_id, sizeof(options.digest));
    tn__start_world_draw(world, &options.entropy, sizeof(options.entropy));
    int error = tn__founding_init(&machine->file, &options, why, sizeof(why));
    tn_assert(error == TN_OK);
}

/* Make the machine's data directory a new cluster of one member, restored from the backup with the
 * number `backup`. With 0, this simulates `tenure recover`. Returns false if the directory belongs
 * to no member. */
static bool go_alone(struct tn__start_world *world, struct tn__start_machine *machine,
                     uint8_t backup)
{
    const struct tn__files files = tn__sim_disk_files(machine->disk);
    const struct tn__restored from = {
        .backup = {backup}, .revision = backup, .ceiling = (world->step + 1) << 32};
    char why[TN_WHY_BYTES_MAX + 1];
    uint8_t cluster_id[16];
    tn__start_world_stop(world, machine, TN_SIM_DISK_PROCESS_ONLY);
    if (tn__node_file_look(&machine->file, &files, "data", why, sizeof(why)) != TN_OK) {
        return false;
    }
    bool is_member = machine->file.record.state != TN_DIRECTORY_LEFT;
    tn__start_world_draw(world, cluster_id, sizeof(cluster_id));
    int error = is_member ? tn__founding_go_alone(&machine->file, &from, cluster_id) : TN_OK;
    tn_assert(error == TN_OK);
    tn__node_file_close(&machine->file);
    return is_member;
}

static void run_restore(struct tn__start_world *world, struct tn__start_machine *machine,
                        uint8_t backup)
{
    run_init(world, machine);
    bool is_done = go_alone(world, machine, backup);
    tn_assert(is_done);
}

/* Wipe and set up all machines at once, as a deployment script would. */
static void set_up_all(struct tn__start_world *world)
{
    uint32_t kind = pick(world, 4);
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        struct tn__start_machine *machine = &world->machines[i];
        wipe(world, machine);
        if (kind == 0 || (kind == 1 && pick(world, 2) == 0)) {
            run_restore(world, machine, 1);
        } else if (kind > 1 && !world->has_lists && (i == 0 || kind == 3)) {
            run_init(world, machine);
        }
    }
}

static void cut_link(struct tn__start_world *world, uint32_t link, bool is_cut)
{
    uint32_t a = (link + 1) % TN_START_MACHINES;
    uint32_t b = (link + 2) % TN_START_MACHINES;
    world->is_cut[link] = is_cut;
    world->intact_since[link] = world->step;
    world->machines[a].greeted &= ~(1U << b);
    world->machines[b].greeted &= ~(1U << a);
}

static void disturb(struct tn__start_world *world)
{
    struct tn__start_machine *machine = &world->machines[pick(world, TN_START_MACHINES)];
    uint32_t kind = pick(world, 16);
    if (kind < 4) {
        tn__start_world_stop(world, machine, (enum tn__sim_disk_crash)pick(world, 3));
    } else if (kind < 7) {
        cut_link(world, machine->index, kind == 4);
    } else if (kind < 9) {
        wipe(world, machine);
    } else if (kind == 9 && !world->has_lists) {
        run_init(world, machine);
    } else if (kind == 10) {
        run_restore(world, machine, (uint8_t)(1 + pick(world, 2)));
    } else if (kind == 11 && machine->owned_at != 0) {
        tn_maybe(go_alone(world, machine, 0));
        /* The directory belongs to a new cluster from this step on. */
        machine->owned_at = world->step;
    } else if (kind == 12) {
        set_up_all(world);
    } else if (kind > 12 && machine->old_copy != NULL && kind != 13) {
        replace_disk(world, machine, machine->old_copy);
        machine->old_copy = NULL;
    } else if (kind > 12) {
        tn__sim_disk_free(machine->old_copy);
        machine->old_copy = tn__sim_disk_copy(machine->disk, tn__random_next(&world->random));
    }
}

/* Repair the cluster as the manual advises: run `tenure recover` on one running, up-to-date member,
 * and wipe all other machines. If there is no such member, the machines create a new cluster. */
static void repair(struct tn__start_world *world)
{
    const struct tn__start_machine *kept = NULL;
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        struct tn__start_machine *machine = &world->machines[i];
        if (kept == NULL && tn__start_is_active(machine) && go_alone(world, machine, 0)) {
            kept = machine;
        } else {
            wipe(world, machine);
        }
    }
    if (kept == NULL && !world->has_lists) {
        run_init(world, &world->machines[0]);
    }
}

/* ---- A run ----------------------------------------------------------------------------------- */

static void take_step(struct tn__start_world *world)
{
    struct tn__start_machine *machine = &world->machines[pick(world, TN_START_MACHINES)];
    uint32_t other = (machine->index + 1 + pick(world, TN_START_MACHINES - 1)) % TN_START_MACHINES;
    world->step += 1;
    if (!world->is_calm && pick(world, STEPS_PER_FAULT) == 0) {
        disturb(world);
    } else if (machine->state == TN_MACHINE_DOWN && pick(world, 4) == 0) {
        tn__start_world_boot(world, machine);
    } else if (machine->state == TN_MACHINE_STARTS) {
        tn__start_world_advance(world, machine);
    } else if (tn__start_is_active(machine) && pick(world, 2) == 0) {
        tn__start_world_greet(world, machine, &world->machines[other]);
    } else if (tn__start_is_active(machine)) {
        tn__start_world_change(world, machine);
    }
}

static bool is_complete(struct tn__start_world *world)
{
    const struct tn__roster *first = &world->machines[0].greeting.hello.members;
    bool is_so = tn__members_in(first->voters) == TN_START_MACHINES && first->leaving == 0;
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        const struct tn__start_machine *machine = &world->machines[i];
        is_so = is_so && tn__start_is_active(machine) &&
                tn__roster_equal(first, &machine->greeting.hello.members);
    }
    return is_so;
}

static void run_calm(struct tn__start_world *world)
{
    world->is_calm = true;
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        cut_link(world, i, false);
    }
    if (!is_complete(world)) {
        repair(world);
    }
    for (uint32_t i = 0; i < CALM_STEPS_MAX && world->why->length == 0 && !is_complete(world);
         i++) {
        take_step(world);
    }
    if (!is_complete(world)) {
        tn__start_world_violate(world, &world->machines[0], "inv.B6: the cluster does not form");
    }
}

bool tn__start_world_run(uint64_t seed, struct tn__start_counts *counts, struct tn__text *why)
{
    struct tn__start_world *world = calloc(1, sizeof(*world));
    tn_assert(world != NULL);
    world->random = seed;
    world->counts = counts;
    world->why = why;
    world->has_lists = pick(world, 2) == 0;
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        world->machines[i].index = i;
        world->machines[i].name[0] = (char)('a' + i);
        world->machines[i].disk = tn__sim_disk_new(seed);
    }
    set_up_all(world);
    for (uint32_t left = pick(world, FAULTY_STEPS_MAX); left > 0 && why->length == 0; left--) {
        take_step(world);
    }
    run_calm(world);
    for (uint32_t i = 0; i < TN_START_MACHINES; i++) {
        tn__sim_disk_free(world->machines[i].disk);
        tn__sim_disk_free(world->machines[i].old_copy);
    }
    free(world);
    return why->length == 0;
}
