/* The scripts' helper; the header tells what it is. */
#include "support/world_script.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

void script_finish_writes(struct world_script *script)
{
    uint32_t count = script->world->nodes_count;
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < 8 && (script->world->processes[i].jobs[TN_JOB_RECORD].at != 0);
             k++) {
            tn__world_do(script->world, i, TN_JOB_RECORD, &(struct tn__sim_disk_plan){0});
        }
    }
}

/* Frames and records of the node file wait for the script. */
static void hold(void *context, struct tn__world_frame *frame)
{
    (void)context;
    (void)frame;
}

static tn_time when(void *context, uint32_t process, enum tn__world_job job, tn_time due,
                    struct tn__sim_disk_plan *faults)
{
    const struct tn__world *world = context;
    (void)process;
    (void)faults;
    tn_time at = due > world->now ? due : due + TN_WORLD_SOON_NS;
    return job == TN_JOB_RECORD ? TN_TIME_NEVER : at;
}

void script_begin(struct world_script *script, const struct tn__world_options *options)
{
    script->world = tn__world_new(options, NULL, 0);
    tn_assert(script->world != NULL);
    script->world->hooks =
        (struct tn__world_hooks){.context = script->world, .sent = hold, .when = when};
    script->judge = tn__lease_judge_new(script->world);
    for (uint32_t i = 0; i < options->nodes_count; i++) {
        int error = tn__world_start(script->world, i);
        tn_assert(error == 0);
    }
    tn_time restart_wait = script->world->options.lease.tables[0].restart_wait_ns;
    tn__world_run(script->world, script->world->now + TN_MILLISECOND);
    script_finish_writes(script);
    tn__world_run(script->world, script->world->now + 2 * restart_wait);
    script_finish_writes(script);
}

void script_end(struct world_script *script)
{
    free(script->judge);
    tn__world_free(script->world);
}

void script_deliver(struct world_script *script, uint32_t among)
{
    for (uint32_t i = 0; i < 10000; i++) {
        script_finish_writes(script);
        if (script->world->frames_count == 0) {
            return;
        }
        struct tn__world_frame *frame = script->world->frames[0];
        if ((among >> frame->from & among >> frame->to & 1U) != 0) {
            tn__world_deliver_frame(script->world, frame);
        } else {
            tn__world_drop_frame(script->world, frame);
        }
    }
    tn_assert(false);
}

void script_swap_disk(struct world_script *script, uint32_t process, struct tn__sim_disk *disk,
                      bool is_new)
{
    struct tn__world_directory other = {.disk = disk, .is_new = is_new};
    tn__world_swap_directory(script->world, process, &other);
    tn__sim_disk_free(other.disk);
}

bool script_owns(struct world_script *script, uint32_t process, const char *name)
{
    struct tn_lease_view view;
    return tn__world_view(script->world, process, 0, name, (uint32_t)strlen(name), &view) &&
           view.owned != 0;
}

uint32_t script_violations(struct world_script *script, const char *rule)
{
    uint32_t found = 0;
    uint32_t count = script->world->violations.count;
    for (uint32_t i = 0; i < count && i < TN_VIOLATIONS_MAX; i++) {
        found += strcmp(script->world->violations.list[i].rule, rule) == 0;
    }
    return found;
}
