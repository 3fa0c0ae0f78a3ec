/* See executor_digest.h. */
#include "node/replica/compare/executor_digest.h"

#include "common/base/assert.h"
#include "common/node_base/hash.h"
#include "node/replica/apply/executor.h"
#include "paxos/disk/differs_file.h"

/* ---- Computing ------------------------------------------------------------------------------- */

static void unpin_for_digest(struct tn__executor *executor, uint32_t place)
{
    const struct tn_state_machine *machine = &executor->machines[place];
    if (executor->digest.pinned[place] != NULL && machine->unpin != NULL) {
        machine->unpin(machine->data, executor->digest.pinned[place]);
    }
    executor->digest.pinned[place] = NULL;
}

void tn__executor_cancel_digest(struct tn__executor *executor)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        unpin_for_digest(executor, i);
    }
    atomic_store(&executor->digest.is_computing, false);
}

static void finish_digest(struct tn__executor *executor, int error)
{
    struct tn__executor_digest *digest = &executor->digest;
    atomic_store(&digest->slot, 0);
    atomic_store(&digest->value, digest->sum);
    atomic_store(&digest->error, error > 0 ? TN_ERROR_INVALID : error);
    atomic_store(&digest->slot, digest->digests.slot);
    tn__executor_cancel_digest(executor);
    tn__executor_ask(executor);
}

/* The members may register their machines in any order, so the digests are added up. */
static int call_digest(struct tn__executor *executor, uint32_t place)
{
    struct tn__executor_digest *digest = &executor->digest;
    const struct tn_state_machine *machine = &executor->machines[place];
    int result = machine->digest(machine->data, executor->options.group, digest->pinned[place],
                                 &digest->partial);
    if (result == TN_OK) {
        digest->sum += tn__hash_xxh64(machine->id, digest->partial);
        digest->partial = 0;
        unpin_for_digest(executor, place);
    }
    return result;
}

static void begin_own_digest(struct tn__executor *executor)
{
    struct tn__executor_digest *digest = &executor->digest;
    int error = TN_OK;
    tn_assert(executor->run.machines == 0);
    digest->sum = digest->partial = 0;
    atomic_store(&digest->is_computing, true);
    for (uint32_t i = 0; i < executor->options.machines_count && error == TN_OK; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if (machine->digest != NULL && machine->pin != NULL) {
            digest->pinned[i] = machine->pin(machine->data, executor->options.group);
            error = digest->pinned[i] != NULL ? TN_OK : TN_ERROR_NO_MEMORY;
        } else if (machine->digest != NULL) {
            error = call_digest(executor, i);
        }
    }
    if (error != TN_OK) {
        finish_digest(executor, error);
    }
}

static void continue_digest(struct tn__executor *executor)
{
    int result = TN_OK;
    for (uint32_t i = 0; i < executor->options.machines_count && result == TN_OK; i++) {
        result = executor->digest.pinned[i] != NULL ? call_digest(executor, i) : TN_OK;
    }
    if (result != TN_DIGEST_MORE) {
        finish_digest(executor, result);
    }
}

bool tn__executor_digest_step(struct tn__executor *executor)
{
    struct tn__executor_digest *digest = &executor->digest;
    if (atomic_load(&digest->is_file_due)) {
        const struct tn__checkpoint_place *place = &executor->checkpoints.options.place;
        atomic_store(&digest->file_error, tn__differs_file_write(&place->files, place->directory));
        atomic_store(&digest->is_file_due, false);
        tn__executor_ask(executor);
    }
    if (!atomic_load(&digest->is_computing) || atomic_load(&executor->stopped)) {
        return false; /* after a stop, the close unpins */
    }
    if (tn__executor_halted(executor) != TN_HALT_NONE) {
        tn__executor_cancel_digest(executor);
    } else {
        continue_digest(executor);
    }
    return atomic_load(&digest->is_computing);
}

/* ---- Entries --------------------------------------------------------------------------------- */

static bool can_give_digest(const struct tn__executor *executor, const struct tn__digests *entry)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        if (executor->machines[i].digest != NULL && executor->given[i] > entry->slot) {
            return false;
        }
    }
    return entry->slot > executor->options.committed &&
           entry->machines == executor->digest.machines &&
           tn__digests_member(entry, executor->options.node) != 0;
}

bool tn__executor_compare(struct tn__executor *executor, uint64_t slot, const uint8_t *bytes,
                          size_t count)
{
    struct tn__executor_digest *digest = &executor->digest;
    tn_node_id self = executor->options.node;
    struct tn__digests entry;
    if (!tn__digests_read(&entry, slot, bytes, count)) {
        tn__executor_halt(executor, TN_HALT_ENTRY);
        return false;
    }
    if (digest->machines == 0 || entry.roster_version < digest->founded) {
        return true;
    }
    if (entry.slot > digest->digests.slot) {
        tn__executor_cancel_digest(executor);
    }
    (void)tn__digests_merge(&digest->digests, &entry);
    if (entry.slot == slot && can_give_digest(executor, &entry)) {
        begin_own_digest(executor);
    }
    if (executor->options.halts_if_different &&
        (tn__digests_outvote(&digest->digests, self) || tn__digests_outvote(&entry, self))) {
        atomic_store(&digest->is_file_due, true);
        tn__executor_halt(executor, TN_HALT_DIFFERS); /* C5 */
    }
    tn__executor_item_at(&executor->next)->has_digests = true;
    tn__executor_ask(executor);
    return true;
}

int tn__executor_recall_difference(struct tn__executor *executor)
{
    const struct tn__checkpoint_place *place = &executor->options.checkpoints.place;
    int error = executor->options.halts_if_different
                    ? tn__differs_file_find(&place->files, place->directory)
                    : TN_ERROR_NOT_FOUND;
    if (error == TN_OK) {
        tn__executor_halt(executor, TN_HALT_DIFFERS);
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}
