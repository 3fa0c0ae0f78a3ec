/* See opening.h. */
#include "node/replica/durable/opening.h"

#include <string.h>

#include <tenure/error.h>

#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "node/convert/former_groups.h"
#include "node/replica/apply/log_envelope.h"
#include "node/replica/durable/first_state.h"
#include "node/replica/durable/foreign_state.h"
#include "node/replica/durable/group_marks.h"
#include "node/replica/durable/retirement.h"
#include "node/replica/apply/once_id.h"

/* ---- The checkpoint -------------------------------------------------------------------------- */

static int open_group_checkpoint(struct tn__opening *opening, char *why, size_t why_size)
{
    const struct tn__checkpoints_options *checkpoints = &opening->executor.checkpoints;
    tn__system_state_init(&opening->state, &opening->executor.memory, &opening->log,
                          opening->once_clients_max);
    opening->has_state = true;
    if (opening->once_bytes_max != 0) {
        opening->state.once.bytes_max = opening->state.lanes.bytes_max = opening->once_bytes_max;
    }
    int error = tn__checkpoints_open(&opening->from, &checkpoints->place, checkpoints->cluster_id,
                                     checkpoints->key, &opening->state, why, why_size);
    opening->is_checkpoint_damaged = error == TN_ERROR_DAMAGED;
    if (opening->is_checkpoint_damaged) {
        tn_mark("opening: the checkpoint is damaged");
    }
    return error == TN_ERROR_DAMAGED || error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

int tn__opening_begin(struct tn__opening *opening, char *why, size_t why_size)
{
    const struct tn__roster *roster = opening->roster;
    struct tn__checkpoints_options *checkpoints = &opening->executor.checkpoints;
    struct tn__recovery_group *found = tn__recovery_group(opening->recovery, opening->log.group);
    if (found == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    opening->found = found;
    opening->executor.group = checkpoints->group = opening->log.group;
    opening->executor.restart_word = opening->log.restart_word;
    checkpoints->key = found->key;
    if (roster != NULL) {
        bool is_first =
            opening->decides_members || tn__former_group_has_founders(roster, found->key);
        tn__members_begin_log(
            roster, is_first ? TN_FIRST_FOUNDERS : tn__recovery_first(found, roster->founded),
            &opening->log);
    }
    struct tn__refounded next;
    int error = tn__retirement_find_refounding(&checkpoints->place, opening->log.group, &next);
    opening->is_former = next.key > found->key;
    error = error == TN_OK ? tn_log_options_complete(&opening->log, why, why_size) : error;
    return error == TN_OK ? open_group_checkpoint(opening, why, why_size) : error;
}

/* ---- The log --------------------------------------------------------------------------------- */

size_t tn__opening_log_bytes(struct tn__opening *opening)
{
    tn__settings_recover(opening->found, opening->from != NULL, &opening->state, &opening->log);
    return tn_log_size(&opening->log);
}

static uint64_t give_recovered(void *context, const void *bytes, uint32_t count)
{
    const struct tn__opening *opening = context;
    return tn__payload_give(opening->payloads, opening->executor.held, bytes, count);
}

static void take_recovered(void *, uint64_t handle)
{
    tn__payload_let_go(handle);
}

/* Slots up to here are in every machine's own durable state. */
static uint64_t covered_by_all(const struct tn__executor_options *options)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; i < options->machines_count; i++) {
        const struct tn_state_machine *machine = &options->machines[i];
        least = tn__smaller(
            least, machine->covered != NULL ? machine->covered(machine->data, options->group) : 0);
    }
    return least;
}

/* Release c710730 has truncated logs without a checkpoint. If the machines cover what is gone, the
 * state of an empty log becomes that before the first slot that is left. */
static int begin_truncated(struct tn__opening *opening)
{
    const struct tn__recovery_group *found = opening->found;
    struct tn__system_state *state = &opening->state;
    uint64_t first = found->recovered.retained;
    uint64_t checksum = 0;
    if (opening->from != NULL || first <= 1 || covered_by_all(&opening->executor) < first - 1) {
        return TN_OK;
    }
    int error = tn__former_group_find_chain(opening->source.read, opening, found->key,
                                            &found->recovered, &checksum);
    if (error == TN_OK) {
        state->slot = first - 1;
        state->checksum = checksum;
        state->once.lacks_beginning = true;
    }
    return error == TN_ERROR_NOT_FOUND || error == TN_ERROR_DAMAGED ? TN_OK : error;
}

/* Fill in `recovered`. */
static int find_log_start(struct tn__opening *opening)
{
    struct tn__recovery_source *source = &opening->source;
    source->context = opening;
    source->give = give_recovered;
    source->take_back = take_recovered;
    source->state = &opening->state;
    source->place = &opening->executor.checkpoints.place;
    source->self = opening->log.self;
    source->covered = source->accepts_loss ? covered_by_all(&opening->executor) : 0;
    int error = begin_truncated(opening);
    if (error == TN_OK) {
        error = tn__recovery_begin(opening->recovery, opening->found, source, &opening->recovered);
    }
    opening->refusal = error == TN_ERROR_DAMAGED ? TN_OPENING_LOST_SLOTS : TN_OPENING_NOT_REFUSED;
    return error;
}

/* Is the accepted loss a gap after the checkpoint? Valid until the executor starts. */
static bool has_accepted_gap(const struct tn__opening *opening)
{
    return opening->recovered.applied > opening->state.slot;
}

/* The envelope is all zero if the slot's value has none. Errors: those of source->read. */
static int read_stored_envelope(struct tn__opening *opening, uint64_t slot,
                                struct tn__log_envelope *envelope)
{
    const struct tn_log_entry *entry = NULL;
    const void *bytes = NULL;
    int error = opening->source.read(opening, opening->found->key, slot, &entry, &bytes);
    if (error != TN_OK || entry->value.kind != TN_LOG_VALUE_PAYLOAD ||
        tn__log_envelope_read(envelope, bytes, entry->value.bytes) == 0) {
        *envelope = (struct tn__log_envelope){0};
    }
    return error;
}

/* Has this client registered between the gap and the slot `before`? */
static int find_client_after_gap(struct tn__opening *opening, uint64_t id, uint64_t before,
                                 bool *is_found)
{
    uint64_t lost = opening->recovered.applied;
    *is_found = id > lost && id < before; /* without a tag, the id is the slot */
    for (uint64_t slot = tn__once_id_next_slot(id, lost); slot < before && !*is_found;
         slot += TN_TAGGED_ID_STEP) {
        struct tn__log_envelope envelope;
        int error = read_stored_envelope(opening, slot, &envelope);
        if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
            return error;
        }
        *is_found = tn__once_id(envelope.cluster_tag, slot) == id;
    }
    return TN_OK;
}

/* Can the lost slots decide whether the value of this slot is executed (N4, N7, S2)? */
static int check_dependence_on_gap(struct tn__opening *opening, uint64_t slot, bool *depends)
{
    struct tn__log_envelope envelope;
    bool is_known = true;
    int error = read_stored_envelope(opening, slot, &envelope);
    if (error == TN_OK && envelope.client != 0) {
        error = find_client_after_gap(opening, envelope.client, slot, &is_known);
    }
    *depends = !is_known || envelope.leader_version != 0 ||
               (envelope.prepared_for != 0 && envelope.prepared_for <= opening->recovered.applied);
    return error;
}

/* A replay that skips or repeats such a value would give a state that has never existed. */
static int check_values_after_gap(struct tn__opening *opening)
{
    const struct tn__recovery_source *source = &opening->source;
    for (uint64_t slot = source->covered; slot < opening->found->highest; slot++) {
        bool depends = false;
        int error = check_dependence_on_gap(opening, slot + 1, &depends);
        if (error != TN_OK) {
            return error == TN_ERROR_NOT_FOUND ? TN_OK : error; /* the prefix ends there */
        }
        if (depends) {
            opening->refusal = TN_OPENING_LOST_HISTORY;
            return TN_ERROR_DAMAGED;
        }
    }
    return TN_OK;
}

static bool is_only_member(const struct tn__opening *opening)
{
    return opening->roster != NULL ? __builtin_popcount(tn__roster_members(opening->roster)) == 1
                                   : opening->log.nodes_count == 1;
}

/* G5: a log that has lost its beginning does not show whether the group is older than the recovery.
 * So a member that fetches all slots again takes the first voters from slot 1, as a new member
 * does. A marked group is known to be older. */
static void forget_assumed_founders(struct tn__opening *opening)
{
    struct tn__recovery_group *found = opening->found;
    bool fetches_all = found->recovered.committed > 0 && opening->recovered.committed == 0 &&
                       !is_only_member(opening);
    if (found->first == TN_FIRST_FOUNDERS && fetches_all && !opening->is_marked) {
        found->first = TN_FIRST_NAMED;
        tn__members_begin_log(opening->roster, found->first, &opening->log);
        tn__log_configurations_begin(&opening->state.configurations, &opening->log);
        opening->recovered.configurations = opening->state.configurations;
    }
}

int tn__opening_recover(struct tn__opening *opening, void *memory, tn_time now)
{
    const struct tn__recovery_source *source = &opening->source;
    int error = find_log_start(opening);
    error =
        error == TN_OK ? tn__first_state_check(opening->found, source, &opening->recovered) : error;
    error = error == TN_OK && has_accepted_gap(opening) ? check_values_after_gap(opening) : error;
    if (error != TN_OK) {
        return error;
    }
    forget_assumed_founders(opening);
    struct tn_log *log = tn_log_init(memory, &opening->log, &opening->recovered, now);
    error = opening->watch != NULL ? opening->watch(opening) : TN_OK;
    error = error == TN_OK ? tn__recovery_fill(opening->found, source, &opening->recovered, log)
                           : error;
    return error == TN_OK
               ? tn__first_state_fill(opening->found, source, opening->recovered.committed, log)
               : error;
}

/* ---- The machines ---------------------------------------------------------------------------- */

static bool has_covered_machine(const struct tn__executor_options *options)
{
    for (uint32_t i = 0; i < options->machines_count; i++) {
        if (options->machines[i].covered != NULL) {
            return true;
        }
    }
    return false;
}

static int refuse_machine(struct tn__opening *opening, enum tn__opening_refusal refusal,
                          const struct tn__executor *executor, uint32_t place)
{
    opening->refusal = refusal;
    opening->machine = executor->machines[place].id;
    opening->machine_slot = executor->covered[place];
    return TN_ERROR_DAMAGED;
}

/* Is this the first opening after tn_backup_restore()? */
static bool has_restore_mark(const struct tn__opening *opening)
{
    const struct tn__checkpoint_head *head =
        opening->from != NULL ? tn__checkpoint_head(opening->from) : NULL;
    return head != NULL && head->slot >= TN_RESTORE_SKIPPED_SLOTS &&
           tn__files_has_restore_mark(&opening->executor.checkpoints.place, head);
}

/* K6: were the files of machine `i` put in place? They were if they have a slot, although this
 * member has never stored one. Files with a lower slot than a restored checkpoint are replaced or
 * refused when that is loaded. */
static bool has_stray_files(const struct tn__opening *opening, const struct tn__executor *executor,
                            uint32_t i)
{
    const struct tn_state_machine *machine = &executor->machines[i];
    bool is_new = opening->found->highest == 0 && opening->recovered.damaged == 0 &&
                  !opening->is_checkpoint_damaged;
    if (executor->options.is_witness || !is_new) {
        return false;
    }
    if (has_restore_mark(opening)) {
        return executor->covered[i] >= executor->state.slot;
    }
    if (machine->load_files == NULL || executor->covered[i] <= executor->state.slot) {
        return false;
    }
    if (opening->from == NULL) { /* the state has a slot if a loss of the log was accepted */
        return executor->state.slot == 0 && !tn__recovery_has_begun(opening->found);
    }
    /* A restore by an older release has left no mark. But a member with an origin mark has opened
     * the group before. It has copied the checkpoint, and may have crashed during the load. */
    const struct tn__checkpoint_place *place = &opening->executor.checkpoints.place;
    uint64_t origin;
    return executor->state.slot >= TN_RESTORE_SKIPPED_SLOTS &&
           tn__files_inbox_is_whole(place, tn__checkpoint_head(opening->from), machine->id) &&
           tn__group_mark_read(place, TN_GROUP_MARK_ORIGIN, opening->found->key, &origin) != TN_OK;
}

/* Refuse a state that is not of this log, before a load overwrites it. */
static int check_own_states(struct tn__opening *opening, struct tn__executor *executor)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        if (has_stray_files(opening, executor, i)) {
            tn_mark("opening: a new member has files");
            return refuse_machine(opening, TN_OPENING_STRAY_FILES, executor, i);
        }
    }
    if (!has_covered_machine(&executor->options)) {
        return TN_OK;
    }
    bool is_foreign = false;
    int error = tn__foreign_state_recall(executor, &is_foreign);
    if (error == TN_OK && opening->roster != NULL && opening->roster->founded > 1) {
        /* A damaged log without a trace of the group may be that of a new member, too. */
        bool is_new = executor->options.committed == 0 && !tn__recovery_has_begun(opening->found) &&
                      !opening->is_checkpoint_damaged;
        error = tn__foreign_state_suspect(executor, opening->roster->founded, is_new);
    }
    return is_foreign ? refuse_machine(opening, TN_OPENING_FOREIGN_STATE, executor,
                                       tn__foreign_state_machine(executor))
                      : error;
}

static int load_opened_machines(struct tn__opening *opening, struct tn__executor *executor)
{
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        executor->given[i] = tn__larger(executor->given[i], opening->given[i]);
    }
    int error = opening->from != NULL
                    ? tn__executor_load(executor, opening->from, &opening->machine)
                    : TN_OK;
    opening->refusal = opening->machine != 0 ? TN_OPENING_NOT_LOADED : TN_OPENING_NOT_REFUSED;
    executor->ahead_upto = tn__larger(executor->ahead_upto, opening->survival.kept);
    return error == TN_OK && has_restore_mark(opening)
               ? tn__files_unmark_restore(&opening->executor.checkpoints.place,
                                          tn__checkpoint_head(opening->from))
               : error;
}

/* The executor will execute the slots up to `committed` from the log. */
static int start_executor(struct tn__opening *opening, uint64_t committed,
                          struct tn__executor **executor)
{
    struct tn__system_state *state = &opening->state;
    struct tn__executor_options *options = &opening->executor;
    struct tn_checkpoint *from = opening->from;
    if (opening->recovered.applied > state->slot) { /* a loss of slots was accepted */
        state->slot = opening->recovered.applied;
        state->checksum = 0;
        if (state->once.reserved_upto < state->slot) { /* N4: a lost slot may be a client's id */
            state->once.reserved_upto = state->slot;
        }
        state->configurations = opening->recovered.configurations;
    }
    options->state = state;
    options->committed = committed;
    options->checkpoints.slot = from != NULL ? tn__checkpoint_head(from)->slot : 0;
    options->checkpoints.bytes = from != NULL ? tn__checkpoint_bytes(from) : 0;
    if (committed == 0) { /* K3: a new log had no hold */
        options->checkpoints.grace_ns = 0;
    }
    int error = tn__replica_executor(executor, options);
    opening->has_state = error != TN_OK;
    if (error == TN_OK && options->is_witness) {
        tn__executor_reserve_position(*executor);
    }
    if (error == TN_OK && opening->is_former && !options->is_witness) { /* G12.left */
        tn__executor_halt(*executor, TN_HALT_LEFT);
        return TN_OK;
    }
    error = error == TN_OK ? check_own_states(opening, *executor) : error;
    return error == TN_OK ? load_opened_machines(opening, *executor) : error;
}

static int unmark_survivor(const struct tn__opening *opening)
{
    const struct tn__checkpoint_place *place = &opening->executor.checkpoints.place;
    uint32_t key = opening->found->key;
    int error = tn__group_mark_remove(place, TN_GROUP_MARK_REPLAYED, key);
    return error == TN_OK ? tn__group_mark_remove(place, TN_GROUP_MARK_RECOVERED, key) : error;
}

static int recall_loss(const struct tn__opening *opening, uint32_t key)
{
    uint64_t unused;
    int error =
        tn__group_mark_read(&opening->executor.checkpoints.place, TN_GROUP_MARK_LOSS, key, &unused);
    if (error == TN_OK) {
        opening->recovery->has_accepted_loss = true;
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

/* The cluster log is open before a member is admitted, while other groups may be closed. */
static int recall_all_losses(const struct tn__opening *opening)
{
    int error = TN_OK;
    for (const struct tn__recovery_group *found = opening->recovery->first;
         found != NULL && error == TN_OK; found = found->next) {
        error = recall_loss(opening, found->key);
    }
    return error;
}

/* N4, S1: the lost slots may have been ids and versions. The mark is durable before the log stores
 * the loss, after which no start finds the damage. */
static int remember_loss(const struct tn__opening *opening)
{
    const struct tn__checkpoint_place *place = &opening->executor.checkpoints.place;
    uint32_t key = opening->found->key;
    if (opening->roster == NULL || !is_only_member(opening)) {
        return TN_OK;
    }
    if (opening->decides_members) {
        return recall_all_losses(opening);
    }
    if (!opening->source.accepts_loss || opening->found->recovered.damaged == 0) {
        return recall_loss(opening, key);
    }
    opening->recovery->has_accepted_loss = true;
    return tn__group_mark_write(place, TN_GROUP_MARK_LOSS, key, 0);
}

/* In a cluster, other members may have the slots that a machine is ahead by. */
int tn__opening_start(struct tn__opening *opening, struct tn__executor **executor)
{
    bool has_gap = has_accepted_gap(opening);
    int error = remember_loss(opening);
    error =
        error == TN_OK ? start_executor(opening, opening->recovered.committed, executor) : error;
    if (error == TN_OK && has_gap) { /* W3: only a later checkpoint stores that accepted loss */
        tn__checkpoints_ask(&(*executor)->checkpoints, opening->recovered.applied);
    }
    opening->log_end = tn__larger(opening->found->highest, opening->recovered.committed);
    if (opening->recovered.damaged != 0) { /* G10: also a log that was deleted when it left */
        opening->log_end = tn__larger(opening->log_end, opening->recovered.damaged_upto);
    }
    if (error == TN_OK && (*executor)->covered_most > opening->log_end && is_only_member(opening) &&
        !opening->is_former) {
        return refuse_machine(opening, TN_OPENING_AHEAD_ALONE, *executor,
                              tn__foreign_state_machine(*executor));
    }
    /* G4: a damaged group commits nothing. It keeps its mark until the program accepts the loss. */
    return error == TN_OK && opening->is_marked && opening->recovered.damaged == 0
               ? unmark_survivor(opening)
               : error;
}

/* ---- After a recovery (survivor.h) ----------------------------------------------------------- */

static bool has_begun_before(const struct tn__opening *opening)
{
    return opening->from != NULL || tn__recovery_has_begun(opening->found);
}

/* Can new members replay the log up to `kept`, while a checkpoint would not give them the state? */
static bool should_keep_log(const struct tn__opening *opening, uint64_t kept)
{
    const struct tn__executor_options *options = &opening->executor;
    bool can_copy = has_begun_before(opening);
    for (uint32_t i = 0; i < options->machines_count; i++) {
        const struct tn_state_machine *machine = &options->machines[i];
        if (machine->covered != NULL && machine->covered(machine->data, options->group) > kept) {
            return false;
        }
        can_copy = can_copy && (tn__machine_saves(machine) || machine->pin_files != NULL);
    }
    return !can_copy && opening->recovered.retained <= 1;
}

/* Below feature level 6, a machine may have got chosen values that the log had not stored. If it
 * covers an unconfirmed slot, the log may have other values there and after it, which were never
 * chosen. A mark tells that from the slots that an interrupted opening has executed. */
static int check_machines_follow_log(const struct tn__opening *opening,
                                     const struct tn__executor *executor, bool *follows)
{
    const struct tn__checkpoint_place *place = &opening->executor.checkpoints.place;
    uint32_t key = opening->found->key;
    uint64_t kept = opening->survival.kept;
    uint64_t committed = opening->recovered.committed;
    *follows = executor->covered_most <= kept;
    if (!*follows || kept == committed || executor->state.level >= TN_FEATURE_LOG_FIRST) {
        return TN_OK;
    }
    if (executor->covered_most <= committed) {
        return tn__group_mark_write(place, TN_GROUP_MARK_REPLAYED, key, kept);
    }
    uint64_t replayed;
    int error = tn__group_mark_read(place, TN_GROUP_MARK_REPLAYED, key, &replayed);
    *follows = replayed == kept;
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

/* The prefix ends with the machines' state, unless the log is known to continue that. It also ends
 * there after a gap: without the once-only ids of the lost slots, a later value may have another
 * effect than it had in the former cluster (N4). */
static int execute_kept_prefix(struct tn__opening *opening, struct tn__executor *executor,
                               bool has_gap)
{
    struct tn__survival *survival = &opening->survival;
    uint64_t chosen =
        tn__larger(has_gap ? 0 : opening->recovered.committed, executor->covered_most);
    bool follows = false;
    int error = tn__survivor_execute(executor, &opening->source,
                                     tn__smaller(chosen, survival->kept), opening->pause);
    if (error == TN_OK && !has_gap) {
        error = check_machines_follow_log(opening, executor, &follows);
    }
    survival->has_ended_ids = !follows;
    if (error == TN_OK && follows) {
        error = tn__survivor_execute(executor, &opening->source, survival->kept, opening->pause);
    }
    survival->kept = executor->state.slot;
    return error;
}

/* N4: a checkpoint of level 1 shows only by a registered client that ids can't be chosen. Without
 * one, an ended id would later pass as a chosen one. So it gets a client from the skipped slots.
 * False: there is no memory. */
static bool end_once_only_ids(struct tn__system_state *state, uint64_t covered)
{
    bool are_chosen = state->once.chosen_count > 0 && state->once.reserved_upto != UINT64_MAX;
    tn__once_end_ids(&state->once, covered);
    tn__once_free(&state->lanes); /* it may lack requests, and no copy reaches the new cluster */
    tn__once_init_lanes(&state->lanes, &state->once);
    if (state->level >= TN_FEATURE_CHOSEN_IDS || are_chosen) {
        return true;
    }
    if (!tn__once_reserve(&state->once)) {
        return false;
    }
    uint64_t unused = tn__larger(state->slot, covered) + TN_RESTORE_SKIPPED_SLOTS;
    tn__once_register(&state->once, unused, unused);
    return true;
}

static int checkpoint_survivor(struct tn__opening *opening, struct tn__executor *executor)
{
    struct tn__survival *survival = &opening->survival;
    struct tn__system_state *state = &executor->state;
    /* With this level, the files of the new checkpoint can be copied at once. */
    state->level = (uint32_t)tn__larger(state->level, TN_FEATURE_MACHINE_FILES);
    if (!has_begun_before(opening) || !tn__survivor_can_drop_log(executor)) {
        opening->log_end = survival->kept;
        return executor->covered_most > survival->kept
                   ? refuse_machine(opening, TN_OPENING_NOT_COPIED, executor,
                                    tn__foreign_state_machine(executor))
                   : TN_OK;
    }
    if (survival->has_ended_ids) {
        tn_mark("survivor: a machine may be ahead of the log");
        if (!end_once_only_ids(state, executor->covered_most)) {
            return TN_ERROR_NO_MEMORY;
        }
    }
    tn_mark("survivor: its checkpoint is due");
    int error = tn__survivor_begin_epoch(executor, opening->roster);
    opening->refusal = error != TN_OK ? TN_OPENING_NOT_SAVED : TN_OPENING_NOT_REFUSED;
    survival->slot = error == TN_OK ? state->slot : 0;
    return error;
}

/* Afterwards the opening is as after tn__opening_begin(), but for what the machines have got. */
static int reopen_survivor(struct tn__opening *opening, struct tn__executor **executor, char *why,
                           size_t why_size)
{
    tn_mark("survivor: it opens the group again");
    memcpy(opening->given, (*executor)->given, sizeof(opening->given));
    tn__executor_close(*executor);
    tn__executor_free(*executor);
    *executor = NULL;
    tn__checkpoint_close(opening->from);
    opening->from = NULL;
    int error = open_group_checkpoint(opening, why, why_size);
    return error == TN_OK && opening->state.slot < opening->survival.slot ? TN_ERROR_DAMAGED
                                                                          : error;
}

static int restore_in_place(struct tn__opening *opening, struct tn__executor **executor, char *why,
                            size_t why_size)
{
    bool has_gap = has_accepted_gap(opening);
    int error = start_executor(opening, opening->survival.kept, executor);
    if (error != TN_OK) {
        return error;
    }
    error = execute_kept_prefix(opening, *executor, has_gap);
    opening->refusal = error != TN_OK ? TN_OPENING_NOT_EXECUTED : TN_OPENING_NOT_REFUSED;
    error = error == TN_OK ? checkpoint_survivor(opening, *executor) : error;
    return error == TN_OK ? reopen_survivor(opening, executor, why, why_size) : error;
}

static int resume_survivor(struct tn__opening *opening, struct tn__executor **executor, char *why,
                           size_t why_size)
{
    struct tn__prefix prefix;
    tn__settings_recover(opening->found, opening->from != NULL, &opening->state, &opening->log);
    int error = find_log_start(opening);
    if (error != TN_OK || opening->recovered.damaged != 0) {
        return error;
    }
    error = tn__recovery_prefix(opening->found, &opening->source, opening->recovered.committed,
                                &prefix);
    if (error != TN_OK || should_keep_log(opening, prefix.kept)) {
        return error;
    }
    opening->survival.kept = prefix.kept;
    return restore_in_place(opening, executor, why, why_size);
}

/* ---- After a refounding (first_state.h) ------------------------------------------------------ */

static int execute_first_prefix(struct tn__opening *opening, const struct tn__first_state *first,
                                struct tn__executor **executor)
{
    const struct tn__recovery_source payloads = {
        .context = opening, .give = give_recovered, .take_back = take_recovered};
    opening->recovered.damaged = opening->found->recovered.damaged;
    opening->survival.kept = first->kept;
    int error = start_executor(opening, first->kept, executor);
    if (error != TN_OK) {
        return error;
    }
    error = tn__first_state_execute(first, *executor, &payloads, opening->pause);
    opening->refusal = TN_OPENING_NOT_EXECUTED;
    if (error == TN_OK) {
        error = tn__survivor_skip_to(*executor, first->first_slot);
        opening->refusal = error != TN_OK ? TN_OPENING_NOT_SAVED : TN_OPENING_NOT_REFUSED;
    }
    opening->survival.slot = error == TN_OK ? first->first_slot : 0;
    return error;
}

/* G12.prefix, G12.slots */
static int resume_source(struct tn__opening *opening, struct tn__executor **executor, char *why,
                         size_t why_size)
{
    const struct tn__checkpoint_place *place = &opening->executor.checkpoints.place;
    struct tn__first_state first = {0};
    int error = tn__first_state_read_prefix(opening->found, place, opening->state.slot, &first);
    if (error == TN_OK && first.kept != 0) {
        error = execute_first_prefix(opening, &first, executor);
        error = error == TN_OK ? reopen_survivor(opening, executor, why, why_size) : error;
    }
    tn__buffer_free(&first.prefix, &place->memory);
    return error;
}

int tn__opening_resume(struct tn__opening *opening, struct tn__executor **executor, char *why,
                       size_t why_size)
{
    const struct tn__checkpoint_place *place = &opening->executor.checkpoints.place;
    uint32_t key = opening->found->key;
    uint64_t unused;
    bool is_due = false;
    int error = opening->is_former ? TN_OK : resume_source(opening, executor, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    error = opening->roster != NULL && opening->roster->founded > 1
                ? tn__group_mark_read(place, TN_GROUP_MARK_RECOVERED, key, &unused)
                : TN_ERROR_NOT_FOUND;
    opening->is_marked = error == TN_OK;
    error = opening->is_marked
                ? tn__survivor_is_older(opening->found, opening->roster, place, &is_due)
                : error;
    if (error != TN_OK && error != TN_ERROR_NOT_FOUND) {
        return error;
    }
    /* Members that have joined a survivor have nothing of its group yet. */
    if (opening->source.accepts_loss && !is_due && !is_only_member(opening)) {
        opening->refusal = TN_OPENING_NOT_ALONE;
        return TN_ERROR_INVALID;
    }
    return is_due && !opening->is_former && has_covered_machine(&opening->executor)
               ? resume_survivor(opening, executor, why, why_size)
               : TN_OK;
}

void tn__opening_end(struct tn__opening *opening)
{
    if (opening->has_state) {
        tn__system_state_free(&opening->state);
    }
    tn__checkpoint_close(opening->from);
}
