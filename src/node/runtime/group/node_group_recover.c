/* A group begins (node/replica/durable/opening.h). This file has the program's options, the memory
 * and the messages. All of it runs on the thread that opens the group. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#include "common/base/text.h"
#include "node/runtime/group/group_name.h"
#include "node/runtime/group/node_group_compare.h"
#include "node/runtime/group/node_group_covered.h"
#include "node/runtime/group/node_group_settings.h"
#include "node/runtime/group/node_groups.h"
#include "common/os/clock.h"
#include "node/replica/durable/opening.h"

void tn__group_why_not_loaded(const struct tn_group *group, uint32_t machine, int error,
                              const char *checkpoint, char *why, size_t why_size)
{
    uint32_t data_bytes = 0;
    bool has_files = false;
    bool is_registered = false;
    const char *reason = NULL;
    for (uint32_t i = 0; i < group->machines_count; i++) {
        if (group->machines[i].id == machine) {
            is_registered = true;
            has_files = group->machines[i].load_files != NULL;
            data_bytes = group->machines[i].data_bytes;
            reason = tn__machine_reason(&group->machines[i], group->id);
        }
    }
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    tn__text_add(&text, "state machine %u could not load its state from %s: ", machine, checkpoint);
    if (error == TN_ERROR_VERSION) {
        tn__text_add(&text, "it " TN_WRITTEN_LATER);
    } else if (error == TN_ERROR_NOT_FOUND && !is_registered) {
        tn__text_add(&text, "it is not registered here. Open a restored group with the machine ids "
                            "of its backup");
    } else if (error == TN_ERROR_NOT_EMPTY) {
        tn__text_add(&text, "it has data from before the restore or recovery, and nothing replaces "
                            "it. Move the data of this machine aside, and open the group again");
    } else if (error == TN_ERROR_OUT_OF_DATE && has_files) {
        tn__text_add(&text, "its files are older than the log. Check their path. If they are lost, "
                            "move the rest and the data directory aside, and start this member");
    } else if (error == TN_ERROR_CONFLICT && has_files) {
        tn__text_add(&text, "after load_files(), covered() does not return the slot that the files "
                            "had at pin_files() or tn_backup_from_files(). Check their names and "
                            "slot. Test the machine with tenure/sim.h");
    } else if (error == TN_ERROR_OUT_OF_DATE) {
        tn__text_add(
            &text,
            "the log was truncated above the slot that the machine covers. Move its "
            "state aside, give it a copy of another member's state, and open the group again");
    } else if (error != TN_ERROR_INVALID || (reason != NULL && data_bytes == 0)) {
        tn__text_add(&text, "%s", reason != NULL ? reason : tn_strerror(error));
    } else if (data_bytes > 0) {
        tn__text_add(&text,
                     "its data_bytes is %u, and the saved state has another size. Keep the size, "
                     "or give a save() and a load() that reads both sizes",
                     data_bytes);
    } else {
        tn__text_add(&text, "load() has not read all that was saved, or is missing");
    }
}

struct reading {
    struct tn_group *group;
    struct tn__wal_slots *cursor;
};

static int read_entry(void *context, uint32_t key, uint64_t slot, const struct tn_log_entry **entry,
                      const void **bytes)
{
    const struct reading *reading = ((const struct tn__opening *)context)->context;
    return tn__store_entry(&reading->group->groups->store, reading->cursor, key, slot, entry,
                           bytes);
}

static void pause_opening(tn_time ns)
{
    const struct timespec time = {.tv_sec = (time_t)(ns / TN_SECOND),
                                  .tv_nsec = (long)(ns % TN_SECOND)};
    (void)nanosleep(&time, NULL); /* a signal only makes the retry earlier */
}

/* Why has the first opening after a recovery failed? */
static void explain_failed_survival(struct tn__executor *executor, enum tn__opening_refusal refusal,
                                    int error, struct tn__text *text)
{
    char stall[TN_WHY_BYTES_MAX + 1];
    const char *reason = tn_strerror(error);
    if (tn__executor_halted(executor) == TN_HALT_MACHINE) {
        (void)snprintf(stall, sizeof(stall), "state machine %u is not registered",
                       tn__executor_missing_machine(executor));
        reason = stall;
    } else if (tn__executor_halted(executor) != TN_HALT_NONE) {
        reason = "it needs a later version";
    } else if (tn__executor_describe_stall(executor, stall, sizeof(stall))) {
        reason = stall;
    } else if (executor->files.failure[0] != '\0') {
        reason = executor->files.failure;
    }
    tn__text_add(text, "after the recovery, %s: %s. Repair that, and open the group again",
                 refusal == TN_OPENING_NOT_EXECUTED ? "the log can't be executed"
                                                    : "no checkpoint can be written",
                 reason);
}

static void explain_refusal(const struct tn_group *group, const struct tn__opening *opening,
                            int error, char *why, size_t why_size)
{
    unsigned long long slot = opening->machine_slot;
    unsigned long long end = opening->log_end;
    struct tn__text text;
    tn__text_init(&text, why, why_size);
    switch (opening->refusal) {
    case TN_OPENING_NOT_REFUSED:
        break;
    case TN_OPENING_NOT_ALONE:
        tn__text_add(&text, "accept_loss: this is for single nodes only. This node gets lost "
                            "values from the other members: leave accept_loss out");
        break;
    case TN_OPENING_LOST_SLOTS:
        tn__text_add(&text, "the log has lost committed values that neither a checkpoint nor a "
                            "machine's own state covers: restore the data of the machines, or keep "
                            "this directory and restore a backup into a new one");
        break;
    case TN_OPENING_LOST_HISTORY:
        tn__text_add(&text, "the machines have yet to execute values that depend on a lost part of "
                            "the log. Copy this directory, and restore a backup. Or run tenure "
                            "recover on it, to continue with the machines' state");
        break;
    case TN_OPENING_NOT_LOADED:
        tn__group_why_not_loaded(group, opening->machine, error, "the checkpoint", why, why_size);
        break;
    case TN_OPENING_STRAY_FILES:
        tn__text_add(
            &text,
            "state machine %u has files with the slot %llu, but this member is new in the group. "
            "Move them aside, as they may have the only copy of some writes, and open it again. A "
            "new cluster can begin with them through tn_backup_from_files()",
            opening->machine, slot);
        break;
    case TN_OPENING_FOREIGN_STATE:
        tn__text_add(&text,
                     "state machine %u has covered slot %llu. Its state may be of another "
                     "log. " TN_MOVE_STATE_ASIDE TN_STATE_IS_COPIED,
                     opening->machine, slot);
        break;
    case TN_OPENING_AHEAD_ALONE:
        tn__text_add(&text,
                     "state machine %u has covered slot %llu, but the log ends at slot %llu. Use "
                     "the latest data directory. If that is lost, keep the machine's state, and %s",
                     opening->machine, slot, end,
                     end > 0 ? "run tenure recover on this directory to continue with it"
                             : "begin with it through tn_backup_from_files()");
        break;
    case TN_OPENING_NOT_COPIED:
        tn__text_add(
            &text,
            "state machine %u has covered slot %llu, but the recovered log ends at slot %llu, so "
            "new members need a copy of the state. Keep it. Recover another member, or %s",
            opening->machine, slot, end,
            end > 0 ? "register all machines with save() and load()"
                    : "begin with it through tn_backup_from_files()");
        break;
    case TN_OPENING_NOT_EXECUTED:
    case TN_OPENING_NOT_SAVED:
        explain_failed_survival(group->executor, opening->refusal, error, &text);
        break;
    }
}

static bool is_node_stopping(void *context)
{
    const struct tn_group *group = context;
    return atomic_load(&group->node->stop_wanted);
}

/* A machine may execute values here, and use the group from execute(). The loop does not have the
 * group yet, so it counts as closed. That must not cancel the checkpoint. */
static int resume(struct tn_group *group, struct tn__opening *opening, char *why, size_t why_size)
{
    const struct tn__survival *survival = &opening->survival;
    opening->executor.checkpoints.place.is_cancelled = is_node_stopping;
    atomic_store(&group->closed, true);
    int error = tn__opening_resume(opening, &group->executor, why, why_size);
    atomic_store(&group->closed, false);
    opening->executor.checkpoints.place = tn__group_place(group);
    if (error == 0 && survival->slot != 0) {
        tn__node_log(group->node, TN_LEVEL_INFO,
                     "%s is recovered with this member's state, which new members must copy. Its "
                     "log had %llu slots, and continues after slot %llu%s",
                     tn__group_name(group->id).text, (unsigned long long)survival->kept,
                     (unsigned long long)survival->slot,
                     survival->has_ended_ids ? ". Its clients need new once-only ids" : "");
    }
    return error;
}

static int make_log(struct tn_group *group, struct tn__opening *opening,
                    const struct tn__settings *wanted)
{
    const struct tn_log_options *log = &opening->log;
    group->log_bytes = tn__opening_log_bytes(opening);
    const struct tn__settings kept = {.window_slots = log->window_slots,
                                      .mode = (uint8_t)log->mode};
    tn__group_use_settings(group, wanted, &kept);
    void *memory =
        mmap(NULL, group->log_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return TN_ERROR_NO_MEMORY;
    }
    group->log = group->log_memory = memory;
    return tn__opening_recover(opening, memory, tn__clock_now());
}

static int recover(struct tn_group *group, struct tn__opening *opening, char *why, size_t why_size)
{
    int error = tn__opening_begin(opening, why, why_size);
    if (error != 0) {
        return error;
    }
    if (opening->is_checkpoint_damaged) {
        tn__node_log(group->node, TN_LEVEL_ERROR,
                     "%s: %s. This member replays its log from the beginning%s",
                     tn__group_name(group->id).text, why,
                     tn__node_is_alone(group->node)
                         ? ". If that is gone, restore a backup. A program can also try accept_loss"
                         : ", and fetches missing data from the other members");
    }
    tn__node_why(why, why_size, "");
    group->key = opening->found->key;
    const struct tn__settings wanted = {.window_slots = opening->log.window_slots,
                                        .mode = (uint8_t)opening->log.mode};
    error = resume(group, opening, why, why_size);
    if (error == 0) {
        tn__node_why(why, why_size, "");
        error = make_log(group, opening, &wanted);
    }
    uint64_t *keep_slots = &opening->executor.checkpoints.keep_slots;
    *keep_slots = *keep_slots != 0 ? *keep_slots : opening->log.retain_slots;
    error = error == 0 ? tn__opening_start(opening, &group->executor) : error;
    if (opening->refusal != TN_OPENING_NOT_REFUSED) {
        explain_refusal(group, opening, error, why, why_size);
    } else if (error == TN_ERROR_VERSION) {
        tn__node_why(why, why_size, "the checkpoint " TN_WRITTEN_LATER);
    }
    return error == TN_ERROR_NOT_EMPTY ? TN_ERROR_DAMAGED : error; /* as for stray files */
}

static struct tn__checkpoints_options checkpoint_options(struct tn_group *group,
                                                         const struct tn_group_options *options)
{
    bool is_of_program = group->id != TN_STORE_GROUP && group->id != TN_CLUSTER_GROUP;
    return (struct tn__checkpoints_options){
        .place = tn__group_place(group),
        .bounds = {.space_bytes = options->checkpoint_log_bytes,
                   .replay_ns = options->checkpoint_replay_ns},
        .grace_ns = is_of_program ? TN_CHECKPOINT_GRACE_NS : 0,
        .keep_slots = options->log_keep_slots,
    };
}

int tn__group_recover(struct tn_group *group, const struct tn_group_options *options, char *why,
                      size_t why_size)
{
    const struct tn__node_config *config = &group->node->config;
    struct tn__roster roster;
    tn__node_members_copy(group->node, &roster);
    struct reading reading = {.group = group, .cursor = calloc(1, sizeof(*reading.cursor))};
    struct tn__opening opening = {
        .context = &reading,
        .recovery = &group->groups->store.recovery,
        .roster = &roster,
        .decides_members = group->id == TN_CLUSTER_GROUP,
        .once_clients_max = TN_ONCE_CLIENTS_MAX,
        .log = {.self = (uint16_t)config->self,
                .group = group->id,
                .mode = group->mode,
                .window_slots = options->window_slots,
                .fetch_bytes = TN_READING_BYTES_MAX,
                .waiting_max = options->waiting_max,
                .drift_ppm = config->lease.drift_ppm,
                .restart_word = config->lease.restart_word},
        .executor = {.node = config->ids[config->self],
                     .is_witness = group->is_witnessed,
                     .halts_if_different = group->id == TN_STORE_GROUP,
                     .compare_every_ns = config->compare_every_ns,
                     .compared = tn__group_compared,
                     .checkpoints = checkpoint_options(group, options),
                     .transfer_bytes_per_second = config->catch_up_bytes_per_second,
                     .machines_count = group->machines_count,
                     .machines = group->machines,
                     .held = &group->held,
                     .memory = tn__node_memory,
                     .leader_changes = tn__group_leader_changes,
                     .leader_context = group},
        .payloads = &tn__node_memory,
        .source = {.read = read_entry, .accepts_loss = options->accept_loss != 0},
        .pause = pause_opening,
    };
    group->applier = &group->groups->appliers[group->id % group->groups->appliers_count];
    memcpy(opening.executor.checkpoints.cluster_id, config->cluster_id, sizeof(config->cluster_id));
    int error =
        reading.cursor != NULL ? recover(group, &opening, why, why_size) : TN_ERROR_NO_MEMORY;
    tn__opening_end(&opening);
    tn__wal_slots_end(reading.cursor);
    free(reading.cursor);
    return error;
}
