/* The options with which a simulated process opens a group (a replicated log).
 *
 * If options.varies is set, they are picked at random at each opening, so they differ between
 * members and between restarts. But all members must use the same window_slots and mode. So
 * these two are random only in a cluster that can change. There an entry of the group's log sets
 * them, and overrides each member's own values (G7). */
#include <stdlib.h>

#include "paxos/log/log_enlarge.h"
#include "sim/world/world_internal.h"

static void draw_options(struct tn__world_group *group, bool may_differ,
                         struct tn_log_options *options)
{
    uint64_t *random = &group->process->world->random;
    if (may_differ) {
        options->window_slots = TN__LOG_WINDOW_MIN << tn__random_below(random, 6);
        options->mode = TN_LOG_MODE_LEASED + (uint32_t)tn__random_below(random, 2);
    }
    options->retain_slots = options->window_slots * (2U << tn__random_below(random, 3));
    options->waiting_max = 4U << 4 * tn__random_below(random, 3);
    group->keep_slots = tn__random_below(random, 2) * tn__random_below(random, 200);
    group->priority = (uint8_t)tn__random_below(random, 3);
}

void tn__sim_choose_options(struct tn__world_group *group, struct tn__opening *opening)
{
    struct tn__world_process *process = group->process;
    const struct tn__world_options *world = &process->world->options;
    struct tn_log_options *options = &opening->log;
    bool is_program = !tn__world_decides_members(world, group->index);
    group->keep_slots = world->keep_slots;
    if (is_program && process->window_slots != 0) {
        options->window_slots = process->window_slots;
        options->retain_slots = 4 * process->window_slots;
    }
    if (is_program && world->varies != 0) {
        draw_options(group, world->changes != 0, options);
    }
    if (is_program && tn__world_is_witness(process->world, process->index)) {
        draw_options(group, true, options); /* a witness does not know the programs' options */
    }
}

struct tn_log *tn__sim_enlarge(void *context, uint32_t group, size_t bytes)
{
    struct tn__world_group *moved =
        &((struct tn__world_process *)context)->groups[tn__world_index_of(group)];
    struct tn_log *former = moved->log;
    moved->log = tn__log_enlarge(tn__world_zeroed(bytes), former);
    free(former);
    return moved->log;
}
