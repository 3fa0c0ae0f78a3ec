/* A group begins: its checkpoint, its log and its machines are read from the disk.
 *
 *   checkpoint --> system state --> recovery.h decides what of the log counts --> log machine
 *             '--> state machines, by load() --> executor, which begins after the checkpoint
 *
 * All of it runs on the thread that opens the group. A machine whose own durable state covers the
 * checkpoint is not loaded from it. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/text.h"
#include "convert/former_groups.h"
#include "node/group/group_name.h"
#include "node/group/node_group_settings.h"
#include "node/group/node_groups.h"
#include "os/clock.h"

/* ---- Log and executor ------------------------------------------------------------------------ */

static int complete_log(const struct tn_group *group, struct tn__recovery_group *found,
                        const struct tn_group_options *options, struct tn_log_options *log,
                        char *why, size_t why_size)
{
    const struct tn__node_config *config = &group->node->config;
    struct tn__roster roster;
    tn__node_members_copy(group->node, &roster);
    *log = (struct tn_log_options){
        .self = (uint16_t)config->self,
        .group = group->id,
        .mode = group->mode,
        .window_slots = options->window_slots,
        .fetch_bytes = TN_READING_BYTES_MAX,
        .waiting_max = options->waiting_max,
        .drift_ppm = config->lease.drift_ppm,
        .restart_word = config->lease.restart_word,
    };
    bool has_founders =
        group->id == TN_CLUSTER_GROUP || tn__former_group_has_founders(&roster, found->key);
    tn__members_begin_log(
        &roster, has_founders ? TN_FIRST_FOUNDERS : tn__recovery_first(found, roster.founded), log);
    return tn_log_options_complete(log, why, why_size);
}

static int make_log(struct tn_group *group, const struct tn_log_options *log,
                    const struct tn_log_recovered *recovered)
{
    group->log_bytes = tn_log_size(log);
    void *memory =
        mmap(NULL, group->log_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return TN_ERROR_NO_MEMORY;
    }
    group->log_memory = memory;
    group->log = tn_log_init(memory, log, recovered, tn__clock_now());
    return 0;
}

/* K1: the checkpoint, if there is a whole one; else *from is NULL, and `state` that of an empty
 * log. The group then needs the whole log, from its own disk or from the other members. */
static int open_checkpoint(struct tn_group *group, struct tn__system_state *state,
                           struct tn_checkpoint **from, char *why, size_t why_size)
{
    const struct tn__checkpoint_place place = tn__group_place(group);
    int error = tn__checkpoints_open(from, &place, group->node->config.cluster_id, group->key,
                                     state, why, why_size);
    if (error == TN_ERROR_DAMAGED) {
        tn__node_log(group->node, TN_LEVEL_ERROR,
                     "%s: %s. This member replays its log from the beginning, and fetches missing "
                     "data from the other members",
                     tn__group_name(group->id).text, why);
    }
    if (error == TN_ERROR_DAMAGED || error == TN_ERROR_NOT_FOUND) {
        tn__node_why(why, why_size, "");
        return 0;
    }
    return error;
}

void tn__group_why_not_loaded(const struct tn_group *group, uint32_t machine, int error,
                              const char *checkpoint, char *why, size_t why_size)
{
    uint32_t data_bytes = 0;
    bool has_files = false;
    for (uint32_t i = 0; i < group->machines_count; i++) {
        has_files =
            group->machines[i].id == machine ? group->machines[i].load_files != NULL : has_files;
        data_bytes = group->machines[i].id == machine ? group->machines[i].data_bytes : data_bytes;
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    tn__text_add(&text, "state machine %u could not load its state from %s: ", machine, checkpoint);
    if (error == TN_ERROR_VERSION) {
        tn__text_add(&text, "it " TN_WRITTEN_LATER);
    } else if (error == TN_ERROR_OUT_OF_DATE && has_files) {
        tn__text_add(&text, "its files are older than the log. Check their path. If they are lost, "
                            "start this member with an empty data directory");
    } else if (error == TN_ERROR_CONFLICT && has_files) {
        tn__text_add(&text, "after load_files(), covered() does not return the slot that the files "
                            "had at pin_files(). Test the machine with tenure/sim.h");
    } else if (error == TN_ERROR_OUT_OF_DATE) {
        tn__text_add(&text, "the log was truncated above the slot that the machine covers. Give it "
                            "a copy of another member's state, and open the group again");
    } else if (error != TN_ERROR_INVALID) {
        tn__text_add(&text, "%s", tn_strerror(error));
    } else if (data_bytes > 0) {
        tn__text_add(&text,
                     "its data_bytes is %u, and the saved state has another size. Keep the size, "
                     "or give a save() and a load() that reads both sizes",
                     data_bytes);
    } else {
        tn__text_add(&text, "load() has not read all that was saved, or is missing");
    }
}

/* The machines are loaded from the checkpoint `from`; NULL: they begin with slot 1. The executor
 * takes the contents of `state`. */
static int make_executor(struct tn_group *group, uint64_t keep_slots,
                         const struct tn__system_state *state, struct tn_checkpoint *from,
                         uint64_t committed, char *why, size_t why_size)
{
    const struct tn__node_config *config = &group->node->config;
    struct tn__executor_options executor = {
        .group = group->id,
        .node = config->ids[config->self],
        .waits_for_machines = group->waits_for_machines,
        .is_witness = group->is_witnessed,
        .restart_word = config->lease.restart_word,
        .state = state,
        .checkpoints = {.place = tn__group_place(group),
                        .group = group->id,
                        .key = group->key,
                        .keep_slots = keep_slots,
                        .slot = from != NULL ? tn__checkpoint_head(from)->slot : 0,
                        .bytes = from != NULL ? tn__checkpoint_bytes(from) : 0},
        .committed = committed,
        .transfer_bytes_per_second = config->catch_up_bytes_per_second,
        .machines_count = group->machines_count,
        .machines = group->machines,
        .held = &group->held,
        .memory = tn__node_memory,
        .leader_changes = tn__group_leader_changes,
        .leader_context = group,
    };
    memcpy(executor.checkpoints.cluster_id, config->cluster_id, sizeof(config->cluster_id));
    uint32_t machine = 0;
    int error = tn__replica_executor(&group->executor, &executor);
    if (error == 0 && from != NULL) {
        error = tn__executor_load(group->executor, from, &machine);
    }
    if (machine != 0) {
        tn__group_why_not_loaded(group, machine, error, "the checkpoint", why, why_size);
    } else if (error == TN_ERROR_VERSION) {
        tn__node_why(why, why_size, "the checkpoint " TN_WRITTEN_LATER);
    }
    return error;
}

struct reading {
    struct tn_group *group;
    struct tn__wal_slots *cursor;
};

static int read_entry(void *context, uint32_t key, uint64_t slot, const struct tn_log_entry **entry,
                      const void **bytes)
{
    const struct reading *reading = context;
    return tn__store_entry(&reading->group->groups->store, reading->cursor, key, slot, entry,
                           bytes);
}

static uint64_t give_payload(void *context, const void *bytes, uint32_t count)
{
    const struct reading *reading = context;
    return tn__payload_give(&tn__node_memory, &reading->group->held, bytes, count);
}

static void take_payload(void *context, uint64_t handle)
{
    (void)context;
    (void)tn__block_let_go(tn__block_of(handle));
}

/* Slots up to here are in every machine's own durable state. */
static uint64_t covered_by_all(const struct tn_group *group)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; i < group->machines_count; i++) {
        const struct tn_state_machine *machine = &group->machines[i];
        uint64_t covered =
            machine->covered != NULL ? machine->covered(machine->data, group->id) : 0;
        least = covered < least ? covered : least;
    }
    return least;
}

/* Release c710730 has truncated logs without a checkpoint. If the machines cover what is gone, the
 * state of an empty log becomes that before the first slot that is left. */
static int begin_truncated(struct reading *reading, const struct tn__recovery_group *found,
                           struct tn__system_state *state)
{
    uint64_t first = found->recovered.retained;
    uint64_t checksum = 0;
    if (first <= 1 || covered_by_all(reading->group) < first - 1) {
        return 0;
    }
    int error =
        tn__former_group_find_chain(read_entry, reading, found->key, &found->recovered, &checksum);
    if (error == 0) {
        state->slot = first - 1;
        state->checksum = checksum;
        state->once.lacks_beginning = true;
    }
    return error == TN_ERROR_NOT_FOUND || error == TN_ERROR_DAMAGED ? 0 : error;
}

/* The machines, and what the store holds of the group. */
static int recover(struct tn_group *group, const struct tn_group_options *options,
                   const struct tn_log_options *log, struct tn__system_state *state,
                   struct tn_checkpoint *from, struct tn__wal_slots *cursor, char *why,
                   size_t why_size)
{
    struct tn__recovery *recovery = &group->groups->store.recovery;
    const struct tn__recovery_group *found = recovery->groups[group->id];
    struct reading reading = {.group = group, .cursor = cursor};
    const struct tn__checkpoint_place place = tn__group_place(group);
    const struct tn__recovery_source source = {
        .context = &reading,
        .read = read_entry,
        .give = give_payload,
        .take_back = take_payload,
        .state = state,
        .place = &place,
        .accepts_loss = options->accept_loss != 0,
        .covered = options->accept_loss != 0 ? covered_by_all(group) : 0,
        .self = log->self,
    };
    struct tn_log_recovered recovered;
    int error = from == NULL ? begin_truncated(&reading, found, state) : 0;
    error = error == 0 ? tn__recovery_begin(recovery, found, &source, &recovered) : error;
    if (error == TN_ERROR_DAMAGED) {
        tn__node_why(why, why_size,
                     "the log has lost committed values that neither a checkpoint nor a machine's "
                     "own state covers: restore the data of the machines, or delete the group and "
                     "begin it anew");
    }
    if (error == 0) {
        error = make_log(group, log, &recovered);
    }
    if (error == 0) {
        error = tn__recovery_fill(found, &source, &recovered, group->log);
    }
    bool has_lost = error == 0 && recovered.applied > state->slot;
    if (has_lost) {
        state->slot = recovered.applied;
        state->checksum = 0;
        if (state->once.reserved_upto < state->slot) { /* N4: a lost slot may be a client's id */
            state->once.reserved_upto = state->slot;
        }
        state->configurations = recovered.configurations;
    }
    uint64_t keep_slots = options->log_keep_slots;
    keep_slots = keep_slots != 0 ? keep_slots : log->retain_slots;
    return error == 0
               ? make_executor(group, keep_slots, state, from, recovered.committed, why, why_size)
               : error;
}

/* G7: the window and the mode of a group do not change with the options of a later opening. */
static void keep_settings(struct tn_group *group, const struct tn__recovery_group *found,
                          bool has_checkpoint, struct tn__system_state *state,
                          struct tn_log_options *log)
{
    const struct tn__settings wanted = {.window_slots = log->window_slots,
                                        .mode = (uint8_t)log->mode};
    tn__settings_recover(found, has_checkpoint, state, log);
    const struct tn__settings kept = {.window_slots = log->window_slots,
                                      .mode = (uint8_t)log->mode};
    tn__group_use_settings(group, &wanted, &kept);
}

int tn__group_recover(struct tn_group *group, const struct tn_group_options *options, char *why,
                      size_t why_size)
{
    struct tn_log_options log;
    struct tn__recovery_group *found =
        tn__recovery_group(&group->groups->store.recovery, group->id);
    struct tn__wal_slots *cursor = calloc(1, sizeof(*cursor));
    int error = found == NULL || cursor == NULL
                    ? TN_ERROR_NO_MEMORY
                    : complete_log(group, found, options, &log, why, why_size);
    if (error == 0) {
        struct tn__system_state state;
        struct tn_checkpoint *from = NULL;
        group->key = found->key;
        tn__system_state_init(&state, &tn__node_memory, &log, TN_ONCE_CLIENTS_MAX);
        error = open_checkpoint(group, &state, &from, why, why_size);
        if (error == 0) {
            keep_settings(group, found, from != NULL, &state, &log);
            error = recover(group, options, &log, &state, from, cursor, why, why_size);
        }
        if (group->executor == NULL) {
            tn__system_state_free(&state);
        }
        tn__checkpoint_close(from);
    }
    tn__wal_slots_end(cursor);
    free(cursor);
    group->applier = &group->groups->appliers[group->id % group->groups->appliers_count];
    return error;
}
