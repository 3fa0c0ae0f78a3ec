/* See discarding.h. */
#include "node/replica/durable/discarding.h"

#include "common/base/numbers.h"
#include "node/replica/durable/group_marks.h"

bool tn__discarding_applies(const struct tn__discarding *discarding)
{
    for (uint32_t i = 0; i < discarding->machines_count; i++) {
        if (discarding->machines[i].discard_state == nullptr) {
            return false;
        }
    }
    return discarding->machines_count > 0;
}

bool tn__discarding_is_due(const struct tn__replica_group *group)
{
    return group->part == TN_GROUP_DELETED &&                     /* G13.left */
           !atomic_load(&group->executor->removes) &&             /* likewise */
           tn__executor_halted(group->executor) != TN_HALT_AHEAD; /* G13.foreign */
}

/* The highest slot that a machine has stored itself. False: no machine has covered(). */
static bool find_stored_slot(const struct tn__discarding *discarding, uint64_t *slot)
{
    bool has_covered = false;
    *slot = 0;
    for (uint32_t i = 0; i < discarding->machines_count; i++) {
        const struct tn_state_machine *machine = &discarding->machines[i];
        if (machine->covered != nullptr) {
            has_covered = true;
            *slot = tn__larger(*slot, machine->covered(machine->data, discarding->id));
        }
    }
    return has_covered;
}

/* G13.foreign. The opening of a former key does not check the state, and halts as one that has
 * left. */
static int refuse_foreign_state(const struct tn__discarding *discarding,
                                const struct tn__checkpoint_place *place)
{
    uint64_t foreign;
    uint64_t stored;
    int error = tn__group_mark_read(place, TN_GROUP_MARK_FOREIGN, discarding->id, &foreign);
    if (foreign != 0 && find_stored_slot(discarding, &stored) && stored == foreign) {
        return TN_ERROR_DAMAGED;
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

int tn__discarding_begin(const struct tn__discarding *discarding,
                         const struct tn__checkpoint_place *place, bool *has_left, bool *must_run)
{
    uint64_t unused;
    int error = *has_left
                    ? refuse_foreign_state(discarding, place)
                    : tn__group_mark_read(place, TN_GROUP_MARK_DISCARDING, discarding->id, &unused);
    *must_run = false;
    if (error != TN_OK) {
        return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
    }
    /* G13.again. A mark that is there already may not be durable yet. */
    error = tn__group_mark_write(place, TN_GROUP_MARK_DISCARDING, discarding->id, 0);
    *must_run = error == TN_OK;
    *has_left = *has_left && !*must_run;
    return error;
}

static int discard_machine(const struct tn_state_machine *machine, uint32_t id,
                           struct tn__text *why)
{
    int error = machine->discard_state(machine->data, id);
    if (error != TN_OK) {
        const char *reason = tn__machine_reason(machine, id);
        error = error < 0 ? error : TN_ERROR_INVALID;
        tn__text_add(why, "state machine %u could not discard its state: %s", machine->id,
                     reason != nullptr ? reason : tn_strerror(error));
        return error;
    }
    if (machine->covered != nullptr && machine->covered(machine->data, id) != 0) {
        tn__text_add(why,
                     "after discard_state(), covered() of state machine %u does not return 0. "
                     "Let discard_state() delete the stored slot, too",
                     machine->id);
        return TN_ERROR_CONFLICT;
    }
    return TN_OK;
}

int tn__discarding_run(const struct tn__discarding *discarding, struct tn__text *why)
{
    int error = TN_OK;
    for (uint32_t i = 0; error == TN_OK && i < discarding->machines_count; i++) {
        error = discard_machine(&discarding->machines[i], discarding->id, why);
    }
    return error;
}

int tn__discarding_undo_opening(const struct tn__discarding *discarding, struct tn__text *why)
{
    int error = TN_OK;
    for (uint32_t i = 0; error == TN_OK && i < discarding->machines_count; i++) {
        if (discarding->machines[i].covered == nullptr) { /* G13.failed */
            error = discard_machine(&discarding->machines[i], discarding->id, why);
        }
    }
    return error;
}

int tn__discarding_end(const struct tn__discarding *discarding,
                       const struct tn__checkpoint_place *place)
{
    uint64_t slot;
    int error = tn__group_mark_read(place, TN_GROUP_MARK_DISCARDING, discarding->id, &slot);
    if (error == TN_OK) { /* G13.new */
        return tn__group_mark_remove(place, TN_GROUP_MARK_DISCARDING, discarding->id);
    }
    if (error != TN_ERROR_NOT_FOUND) {
        return error;
    }
    /* An earlier try may have removed the mark, but not durably. Its machines are still empty. */
    bool may_return =
        tn__discarding_applies(discarding) && find_stored_slot(discarding, &slot) && slot == 0;
    if (!may_return) {
        return TN_OK;
    }
    error = tn__group_mark_write(place, TN_GROUP_MARK_DISCARDING, discarding->id, 0);
    return error == TN_OK ? tn__group_mark_remove(place, TN_GROUP_MARK_DISCARDING, discarding->id)
                          : error;
}
