/* See checkpoints.h. */
#include "replica/checkpoints.h"

#include <string.h>

#include <tenure/error.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/random.h"
#include "base/text.h"

#define LOG_BYTES_MIN_DEFAULT (64ULL << 20)

/* A state has shrunk when it has this part of its highest size, and has lost this part of
 * `log_bytes_min`. So the checkpoint writes at most a third of what it frees. */
#define SHRUNK_PART 4U

/* Of the usual tail, what is kept then. */
#define SHORT_TAIL_PART 16U

/* After a failure. A full disk is full for longer as a rule, and each try costs the disk's time. */
#define CHECKPOINT_PAUSE_NS (60 * TN_SECOND)

static void hand_on_checkpoint(struct tn__checkpoints *checkpoints,
                               enum tn__checkpoints_state state)
{
    atomic_store_explicit(&checkpoints->state, state, memory_order_release);
}

static enum tn__checkpoints_state state_of(const struct tn__checkpoints *checkpoints)
{
    return atomic_load_explicit(&checkpoints->state, memory_order_acquire);
}

void tn__checkpoints_init(struct tn__checkpoints *checkpoints,
                          const struct tn__checkpoints_options *options)
{
    *checkpoints = (struct tn__checkpoints){.options = *options,
                                            .slot = options->slot,
                                            .bytes = options->bytes,
                                            .state_bytes_most = options->bytes,
                                            .tail_slots = UINT64_MAX,
                                            .short_tail_slots = UINT64_MAX,
                                            .hold = UINT64_MAX};
    struct tn__checkpoints_options *own = &checkpoints->options;
    own->block_bytes = own->block_bytes != 0 ? own->block_bytes : TN_CHECKPOINT_BLOCK_BYTES_DEFAULT;
    own->log_bytes_min = own->log_bytes_min != 0 ? own->log_bytes_min : LOG_BYTES_MIN_DEFAULT;
}

/* ---- The loop -------------------------------------------------------------------------------- */

uint64_t tn__checkpoints_log_bytes(const struct tn__checkpoints *checkpoints,
                                   uint64_t executed_bytes)
{
    tn_assert(executed_bytes >= checkpoints->executed_then);
    return executed_bytes - checkpoints->executed_then;
}

/* With a log as long as the checkpoint, both together need at most three times the disk space of
 * the state, and at most half of what is written is checkpoints. */
static bool is_due(const struct tn__checkpoints *checkpoints, uint64_t executed_bytes)
{
    uint64_t log_bytes = tn__checkpoints_log_bytes(checkpoints, executed_bytes);
    return checkpoints->has_shrunk ||
           (log_bytes > checkpoints->options.log_bytes_min && log_bytes > checkpoints->bytes);
}

bool tn__checkpoints_sized(struct tn__checkpoints *checkpoints, uint64_t state_bytes)
{
    uint64_t most = tn__larger(checkpoints->state_bytes_most, state_bytes);
    bool shrinks = state_bytes <= most / SHRUNK_PART &&
                   most - state_bytes > checkpoints->options.log_bytes_min / SHRUNK_PART;
    checkpoints->state_bytes_most = shrinks ? state_bytes : most;
    checkpoints->has_shrunk = checkpoints->has_shrunk || shrinks;
    return shrinks;
}

bool tn__checkpoints_look(struct tn__checkpoints *checkpoints, uint64_t executed,
                          uint64_t executed_bytes, tn_time now, uint64_t random)
{
    enum tn__checkpoints_state state = state_of(checkpoints);
    tn_assert(executed >= checkpoints->slot);
    if ((state != TN_CHECKPOINTS_REST && state != TN_CHECKPOINTS_PAUSE) ||
        executed == checkpoints->slot) {
        return false;
    }
    bool pauses = state == TN_CHECKPOINTS_PAUSE && now < checkpoints->resume_at;
    bool is_asked = checkpoints->asked > checkpoints->slot;
    if (!is_asked && (pauses || !is_due(checkpoints, executed_bytes))) {
        return false;
    }
    for (uint32_t i = 0; i < TN_CHECKPOINT_ID_BYTES; i += 8) {
        uint64_t word = tn__random_next(&random);
        memcpy(checkpoints->id + i, &word, sizeof(word));
    }
    checkpoints->wanted_at = now;
    checkpoints->job_follows_shrinking = checkpoints->has_shrunk;
    checkpoints->has_shrunk = false;
    hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_WANTED);
    return true;
}

/* The checkpoint that was begun needs a further report of the program. */
static bool awaits_truncation(const struct tn__checkpoints *checkpoints)
{
    return checkpoints->job_error == TN_OK && checkpoints->job_covered > checkpoints->truncated;
}

bool tn__checkpoints_may_save(struct tn__checkpoints *checkpoints, uint64_t stored)
{
    bool may = state_of(checkpoints) == TN_CHECKPOINTS_BEGUN && !awaits_truncation(checkpoints) &&
               (checkpoints->job_error != TN_OK || checkpoints->job_slot <= stored);
    if (may) {
        hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_SAVING);
    }
    return may;
}

void tn__checkpoints_add_skipped(struct tn__checkpoints *checkpoints,
                                 const struct tn__skipped_slots *skipped)
{
    tn_assert(state_of(checkpoints) == TN_CHECKPOINTS_SAVING);
    if (checkpoints->job_error == TN_OK && checkpoints->job_level >= TN_FEATURE_CHECKPOINT_SLOTS &&
        !tn__skipped_slots_copy(&checkpoints->job_skipped, skipped,
                                &checkpoints->options.place.memory, checkpoints->job_slot)) {
        checkpoints->job_error = TN_ERROR_NO_MEMORY;
    }
}

bool tn__checkpoints_are_awaited(const struct tn__checkpoints *checkpoints)
{
    enum tn__checkpoints_state state = state_of(checkpoints);
    return state == TN_CHECKPOINTS_WANTED ||
           (state == TN_CHECKPOINTS_BEGUN && !awaits_truncation(checkpoints));
}

void tn__checkpoints_close(struct tn__checkpoints *checkpoints)
{
    if (state_of(checkpoints) == TN_CHECKPOINTS_BEGUN) {
        hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_SAVING);
        tn__checkpoints_cancel(checkpoints);
    }
    tn_assert(checkpoints->to == NULL && checkpoints->pinned_count == 0);
}

void tn__checkpoints_ask(struct tn__checkpoints *checkpoints, uint64_t slot)
{
    tn_assert(slot > 0);
    checkpoints->asked = slot > checkpoints->asked ? slot : checkpoints->asked;
}

/* A program may report each slot. So a checkpoint is asked for only when it frees as many slots as
 * the log keeps, and not after a failure. */
void tn__checkpoints_truncate(struct tn__checkpoints *checkpoints, uint64_t slot)
{
    checkpoints->truncated = tn__larger(checkpoints->truncated, slot);
    if (slot > checkpoints->slot && slot - checkpoints->slot >= checkpoints->options.keep_slots &&
        checkpoints->error == TN_OK) {
        tn__checkpoints_ask(checkpoints, slot);
    }
}

/* The tail behind a state that has shrunk. The job has so many slots since the last checkpoint. */
static uint64_t short_tail(const struct tn__checkpoints *checkpoints, uint64_t slots)
{
    uint64_t usual = tn__smaller(checkpoints->options.keep_slots, checkpoints->tail_slots);
    uint64_t slot_bytes = (checkpoints->job_executed - checkpoints->executed_then) / slots + 1;
    return tn__smaller(usual, checkpoints->options.log_bytes_min / slot_bytes) / SHORT_TAIL_PART;
}

int tn__checkpoints_saved(struct tn__checkpoints *checkpoints, tn_time now)
{
    tn_assert(state_of(checkpoints) == TN_CHECKPOINTS_SAVING && checkpoints->to == NULL);
    checkpoints->tries += 1;
    checkpoints->error = checkpoints->job_error;
    if (checkpoints->error != TN_OK) {
        checkpoints->asked = 0; /* the waiting callers get the error */
        checkpoints->has_shrunk = checkpoints->has_shrunk || checkpoints->job_follows_shrinking;
        checkpoints->resume_at = now + CHECKPOINT_PAUSE_NS;
        hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_PAUSE);
        return checkpoints->error;
    }
    tn_assert(checkpoints->job_slot > checkpoints->slot);
    uint64_t slots = checkpoints->job_slot - checkpoints->slot;
    uint64_t times = (checkpoints->job_executed - checkpoints->executed_then) /
                     checkpoints->options.log_bytes_min;
    checkpoints->tail_slots = times > 0 ? slots / times : checkpoints->tail_slots;
    checkpoints->short_tail_slots =
        checkpoints->job_follows_shrinking ? short_tail(checkpoints, slots) : UINT64_MAX;
    checkpoints->slot = checkpoints->job_slot;
    checkpoints->bytes = checkpoints->job_bytes;
    checkpoints->executed_then = checkpoints->job_executed;
    hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_REST);
    return TN_OK;
}

bool tn__checkpoints_rest(const struct tn__checkpoints *checkpoints)
{
    enum tn__checkpoints_state state = state_of(checkpoints);
    return state == TN_CHECKPOINTS_REST || state == TN_CHECKPOINTS_PAUSE;
}

void tn__checkpoints_received(struct tn__checkpoints *checkpoints, uint64_t slot, uint64_t bytes,
                              uint64_t executed_bytes)
{
    tn_assert(tn__checkpoints_rest(checkpoints) && slot > checkpoints->slot);
    checkpoints->slot = slot;
    checkpoints->bytes = bytes;
    checkpoints->executed_then = executed_bytes;
}

uint64_t tn__checkpoints_log_ahead(const struct tn__checkpoints *checkpoints)
{
    uint64_t least = checkpoints->options.log_bytes_min;
    uint64_t bytes = checkpoints->bytes;
    return checkpoints->slot == 0 ? 0 : least + (bytes > least ? bytes : least);
}

uint64_t tn__checkpoints_tail(const struct tn__checkpoints *checkpoints)
{
    uint64_t keep = tn__smaller(checkpoints->options.keep_slots, checkpoints->tail_slots);
    return tn__smaller(keep, checkpoints->short_tail_slots);
}

uint64_t tn__checkpoints_first_kept(const struct tn__checkpoints *checkpoints)
{
    uint64_t keep = tn__checkpoints_tail(checkpoints);
    bool is_own = checkpoints->slot > checkpoints->options.slot;
    uint64_t last = checkpoints->truncated != 0
                        ? tn__smaller(checkpoints->slot, checkpoints->truncated)
                        : checkpoints->slot;
    uint64_t first = is_own && last > keep ? last + 1 - keep : 1;
    return first < checkpoints->hold ? first : checkpoints->hold;
}

/* ---- The executor ---------------------------------------------------------------------------- */

/* The state of one machine, or what is pinned of it, becomes a part. */
static int save_machine(struct tn__checkpoints *checkpoints, const struct tn_state_machine *machine,
                        void *pinned)
{
    struct tn_checkpoint *to = checkpoints->to;
    int error = tn__checkpoint_begin_part(to, machine->id);
    int failure = TN_OK;
    if (error == TN_OK && machine->save == NULL) {
        error = tn_checkpoint_write(to, machine->data, machine->data_bytes);
    } else if (error == TN_OK) {
        failure = machine->save(machine->data, pinned, to);
    }
    int ended = tn__checkpoint_end_part(to);
    /* An error of the file comes first: the machine may only hand it on. */
    error = error == TN_OK ? ended : error;
    if (error == TN_OK && failure != TN_OK) {
        checkpoints->failed_machine = machine->id;
        error = failure;
    }
    return error;
}

static int begin_written_file(struct tn__checkpoints *checkpoints,
                              const struct tn__system_state *state)
{
    const struct tn__checkpoints_options *options = &checkpoints->options;
    struct tn__checkpoint_head head = {.group = options->key,
                                       .block_bytes = options->block_bytes,
                                       .slot = state->slot,
                                       .checksum = state->checksum};
    memcpy(head.cluster_id, options->cluster_id, sizeof(head.cluster_id));
    memcpy(head.id, checkpoints->id, sizeof(head.id));
    int error = tn__checkpoint_create(&checkpoints->to, &options->place, &head);
    if (error != TN_OK) {
        return error;
    }
    error = tn__checkpoint_begin_part(checkpoints->to, TN_CHECKPOINT_PART_SYSTEM);
    error = error == TN_OK ? tn__system_state_save(state, checkpoints->to) : error;
    int ended = tn__checkpoint_end_part(checkpoints->to);
    return error == TN_OK ? ended : error;
}

/* A part with the id of a machine and a slot in each pair. Without pairs there is no such part. */
static int save_pairs(struct tn_checkpoint *to, uint32_t part, const void *pairs, size_t count)
{
    if (count == 0) {
        return TN_OK;
    }
    int error = tn__checkpoint_begin_part(to, part);
    error = error == TN_OK ? tn_checkpoint_write(to, pairs, count * sizeof(uint64_t[2])) : error;
    int ended = tn__checkpoint_end_part(to);
    return error == TN_OK ? ended : error;
}

static int save_last(const struct tn__checkpoints *checkpoints,
                     const struct tn_state_machine *machines, uint32_t machines_count,
                     const uint64_t *given)
{
    uint64_t pairs[TN_MACHINES_MAX][2];
    size_t count = 0;
    if (checkpoints->job_level < TN_FEATURE_CHECKPOINT_SLOTS) {
        return TN_OK;
    }
    for (uint32_t i = 0; i < machines_count; i++) {
        if (tn__machine_saves(&machines[i]) && machines[i].covered != NULL) {
            pairs[count][0] = machines[i].id;
            pairs[count++][1] = given[i];
        }
    }
    return save_pairs(checkpoints->to, TN_CHECKPOINT_PART_LAST, pairs, count);
}

static int save_covered(struct tn__checkpoints *checkpoints,
                        const struct tn_state_machine *machines, uint32_t machines_count,
                        const uint64_t *given)
{
    uint64_t pairs[TN_MACHINES_MAX][2];
    size_t count = 0;
    checkpoints->job_covered = 0;
    for (uint32_t i = 0; i < machines_count; i++) {
        if (!tn__machine_saves(&machines[i])) {
            tn_assert(machines[i].covered != NULL);
            pairs[count][0] = machines[i].id;
            pairs[count++][1] = given[i];
            checkpoints->job_covered = tn__larger(checkpoints->job_covered, given[i]);
        }
    }
    return save_pairs(checkpoints->to, TN_CHECKPOINT_PART_COVERED, pairs, count);
}

void tn__checkpoints_begin(struct tn__checkpoints *checkpoints,
                           const struct tn__system_state *state,
                           const struct tn_state_machine *machines, uint32_t machines_count,
                           const uint64_t *given, uint64_t executed_bytes)
{
    tn_assert(state_of(checkpoints) == TN_CHECKPOINTS_WANTED && checkpoints->to == NULL);
    tn_assert(machines_count <= TN_MACHINES_MAX);
    checkpoints->job_slot = state->slot;
    checkpoints->job_level = state->level;
    checkpoints->job_executed = executed_bytes;
    checkpoints->failed_machine = 0;
    checkpoints->pinned_count = 0;
    int error = begin_written_file(checkpoints, state);
    error = error == TN_OK ? save_covered(checkpoints, machines, machines_count, given) : error;
    error = error == TN_OK ? save_last(checkpoints, machines, machines_count, given) : error;
    for (uint32_t i = 0; i < machines_count && error == TN_OK; i++) {
        const struct tn_state_machine *machine = &machines[i];
        if (!tn__machine_saves(machine)) {
            continue;
        }
        if (machine->pin == NULL) {
            error = save_machine(checkpoints, machine, NULL);
            continue;
        }
        void *pinned = machine->pin(machine->data, checkpoints->options.group);
        if (pinned == NULL) {
            checkpoints->failed_machine = machine->id;
            error = TN_ERROR_NO_MEMORY;
            continue;
        }
        checkpoints->pinned[checkpoints->pinned_count++] =
            (struct tn__pinned){.machine = machine, .pinned = pinned};
    }
    checkpoints->job_error = error;
    hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_BEGUN);
}

void tn__checkpoints_refuse(struct tn__checkpoints *checkpoints, int error)
{
    tn_assert(state_of(checkpoints) == TN_CHECKPOINTS_WANTED && checkpoints->to == NULL);
    tn_assert(error != TN_OK && checkpoints->pinned_count == 0);
    checkpoints->job_error = error;
    checkpoints->failed_machine = 0;
    hand_on_checkpoint(checkpoints, TN_CHECKPOINTS_BEGUN);
}

/* ---- The saver ------------------------------------------------------------------------------- */

static int save_skipped(const struct tn__checkpoints *checkpoints)
{
    if (checkpoints->job_skipped.count == 0 && checkpoints->job_skipped.complete_from == 0) {
        return TN_OK;
    }
    int error = tn__checkpoint_begin_part(checkpoints->to, TN_CHECKPOINT_PART_SKIPPED);
    error =
        error == TN_OK ? tn__skipped_slots_save(&checkpoints->job_skipped, checkpoints->to) : error;
    int ended = tn__checkpoint_end_part(checkpoints->to);
    return error == TN_OK ? ended : error;
}

void tn__checkpoints_save(struct tn__checkpoints *checkpoints)
{
    tn_assert(state_of(checkpoints) == TN_CHECKPOINTS_SAVING);
    int error = checkpoints->job_error;
    tn_assert(error != TN_OK || checkpoints->to != NULL);
    for (uint32_t i = 0; i < checkpoints->pinned_count; i++) {
        const struct tn__pinned *pinned = &checkpoints->pinned[i];
        error = error == TN_OK ? save_machine(checkpoints, pinned->machine, pinned->pinned) : error;
        if (pinned->machine->unpin != NULL) {
            pinned->machine->unpin(pinned->machine->data, pinned->pinned);
        }
    }
    checkpoints->pinned_count = 0;
    error = error == TN_OK ? save_skipped(checkpoints) : error;
    tn__skipped_slots_free(&checkpoints->job_skipped, &checkpoints->options.place.memory);
    error = error == TN_OK ? tn__checkpoint_finish(checkpoints->to) : error;
    if (checkpoints->to != NULL) {
        checkpoints->job_bytes = tn__checkpoint_bytes(checkpoints->to);
    }
    tn__checkpoint_close(checkpoints->to);
    checkpoints->to = NULL;
    checkpoints->job_error = error;
}

void tn__checkpoints_cancel(struct tn__checkpoints *checkpoints)
{
    checkpoints->job_error = TN_ERROR_CANCELLED;
    tn__checkpoints_save(checkpoints);
}

/* ---- A start --------------------------------------------------------------------------------- */

/* The system state is that of the head's slot, or the file is none of ours. Bytes behind it are
 * fields of a later version. */
int tn__checkpoints_load_system(struct tn_checkpoint *from, struct tn__system_state *state)
{
    const struct tn__checkpoint_head *head = tn__checkpoint_head(from);
    uint32_t part = 0;
    int error = tn__checkpoint_next_part(from, &part);
    error = error == TN_ERROR_NOT_FOUND || (error == TN_OK && part != TN_CHECKPOINT_PART_SYSTEM)
                ? TN_ERROR_DAMAGED
                : error;
    error = error == TN_OK ? tn__system_state_load(state, from) : error;
    error = error == TN_OK && !tn__checkpoint_part_is_read(from) ? TN_ERROR_VERSION : error;
    bool fits = error != TN_OK || (state->slot == head->slot && state->checksum == head->checksum);
    return fits ? error : TN_ERROR_MALFORMED;
}

static int open_named(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                      const char *suffix, const uint8_t cluster_id[16], uint32_t key,
                      struct tn__system_state *state, char *why, size_t why_size)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, key, suffix);
    int error = tn__checkpoint_open(from, place, name, cluster_id, key, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    error = tn__checkpoints_load_system(*from, state);
    if (error != TN_OK) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text, "checkpoint %s: the state of the log in it can't be used: %s", name,
                     error == TN_ERROR_VERSION ? "it " TN_WRITTEN_LATER : tn_strerror(error));
        tn__checkpoint_close(*from);
        *from = NULL;
    }
    return error;
}

int tn__checkpoints_read(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                         const uint8_t cluster_id[16], uint32_t key, struct tn__system_state *state,
                         char *why, size_t why_size)
{
    return open_named(from, place, "", cluster_id, key, state, why, why_size);
}

int tn__checkpoints_open(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                         const uint8_t cluster_id[16], uint32_t key, struct tn__system_state *state,
                         char *why, size_t why_size)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, key, TN_CHECKPOINT_RECEIVED); /* half a copy */
    (void)place->files.operations->unlink(place->files.context, place->directory, name);
    int error = tn__checkpoints_read(from, place, cluster_id, key, state, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    /* K1: an earlier process may have ended before the file's name was durable. */
    error = place->files.operations->sync_directory(place->files.context, place->directory);
    if (error != TN_OK) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text, "the data directory can't be synced: %s. Check the disk",
                     tn_strerror(error));
        tn__checkpoint_close(*from);
        *from = NULL;
    }
    return error;
}

int tn__checkpoints_receive(struct tn_checkpoint **from, const struct tn__checkpoint_place *place,
                            const uint8_t cluster_id[16], uint32_t key,
                            struct tn__system_state *state, char *why, size_t why_size)
{
    char name[TN_CHECKPOINT_NAME_BYTES];
    tn__checkpoint_name(name, key, TN_CHECKPOINT_RECEIVED);
    int error =
        open_named(from, place, TN_CHECKPOINT_RECEIVED, cluster_id, key, state, why, why_size);
    if (error != TN_OK) {
        return error;
    }
    error = tn__checkpoint_switch(place, key, name, tn__checkpoint_head(*from)->block_bytes);
    if (error != TN_OK) {
        tn__checkpoint_close(*from);
        *from = NULL;
    }
    return error;
}

/* Into a copy first, as a struct of another version of the program may have another size. */
static int load_data(struct tn_checkpoint *from, const struct tn_state_machine *machine)
{
    const struct tn__memory *memory = tn__checkpoint_memory(from);
    void *copy = memory->allocate(memory->context, NULL, machine->data_bytes);
    size_t count = 0;
    if (copy == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    int error = tn_checkpoint_read(from, copy, machine->data_bytes, &count);
    if (error == TN_OK && (count != machine->data_bytes || !tn__checkpoint_part_is_read(from))) {
        error = TN_ERROR_INVALID;
    }
    if (error == TN_OK) {
        memcpy(machine->data, copy, machine->data_bytes);
    }
    (void)memory->allocate(memory->context, copy, 0);
    return error;
}

static int load_machine(struct tn_checkpoint *from, uint32_t group,
                        const struct tn_state_machine *machine)
{
    if (machine->load == NULL && machine->data_bytes > 0) {
        return load_data(from, machine);
    }
    if (machine->load == NULL) {
        return TN_ERROR_INVALID; /* an earlier version of the program could save it */
    }
    int error = machine->load(machine->data, group, from);
    return error == TN_OK && !tn__checkpoint_part_is_read(from) ? TN_ERROR_INVALID : error;
}

/* The place of the machine with this id; `machines_count`: there is none. */
static uint32_t place_of_machine(const struct tn__checkpoint_target *target, uint64_t id)
{
    uint32_t place = 0;
    while (place < target->machines_count && target->machines[place].id != id) {
        place++;
    }
    return place;
}

/* Read a part of save_pairs(). slots[i] is set for each machine i that it names. */
static int load_pairs(struct tn_checkpoint *from, struct tn__checkpoint_target *target,
                      uint64_t slots[TN_MACHINES_MAX])
{
    uint64_t pairs[TN_MACHINES_MAX][2];
    size_t bytes = 0;
    int error = tn_checkpoint_read(from, pairs, sizeof(pairs), &bytes);
    if (error == TN_OK && (bytes % sizeof(pairs[0]) != 0 || !tn__checkpoint_part_is_read(from))) {
        error = TN_ERROR_MALFORMED;
    }
    for (size_t pair = 0; error == TN_OK && pair < bytes / sizeof(pairs[0]); pair++) {
        uint32_t i = place_of_machine(target, pairs[pair][0]);
        if (i < target->machines_count) {
            slots[i] = pairs[pair][1];
        } else {
            target->is_foreign = true;
        }
    }
    return error;
}

/* Check the machines against the part that save_covered() has written. */
static int load_covered(struct tn_checkpoint *from, struct tn__checkpoint_target *target)
{
    uint64_t needed[TN_MACHINES_MAX] = {0};
    int error = load_pairs(from, target, needed);
    for (uint32_t i = 0; error == TN_OK && i < target->machines_count; i++) {
        if (target->covered[i] < needed[i]) {
            target->machine = target->machines[i].id;
            error = TN_ERROR_OUT_OF_DATE;
        }
    }
    return error;
}

/* last[i]: no later value is in the state of machine i. A machine that has had no value is loaded
 * in any case, as its state may not be the first one of the others. */
static int load_part(struct tn_checkpoint *from, struct tn__checkpoint_target *target, uint32_t id,
                     const uint64_t *last)
{
    uint32_t i = place_of_machine(target, id);
    if (i == target->machines_count) {
        target->is_foreign = true;
        return TN_OK;
    }
    const struct tn_state_machine *machine = &target->machines[i];
    if (machine->covered != NULL && target->given[i] != 0 && target->given[i] >= last[i]) {
        return TN_OK;
    }
    int error = load_machine(from, target->group, machine);
    if (error == TN_OK) {
        target->given[i] = last[i];
    } else {
        target->machine = id;
    }
    return error;
}

int tn__checkpoints_load(struct tn_checkpoint *from, struct tn__checkpoint_target *target)
{
    uint64_t last[TN_MACHINES_MAX];
    uint32_t part = 0;
    target->is_foreign = false;
    target->machine = 0;
    for (uint32_t i = 0; i < TN_MACHINES_MAX; i++) {
        last[i] = tn__checkpoint_head(from)->slot;
    }
    int error;
    while ((error = tn__checkpoint_next_part(from, &part)) == TN_OK) {
        if (part == TN_CHECKPOINT_PART_COVERED) {
            error = load_covered(from, target);
        } else if (part == TN_CHECKPOINT_PART_LAST) {
            error = load_pairs(from, target, last);
        } else if (part != TN_CHECKPOINT_PART_SKIPPED) {
            error = load_part(from, target, part, last);
        } else if (target->skipped != NULL) {
            error = tn__skipped_slots_load(target->skipped, target->memory, from);
        }
        if (error != TN_OK) {
            return error;
        }
    }
    return error == TN_ERROR_NOT_FOUND ? TN_OK : error;
}

void tn__checkpoints_check(const struct tn__checkpoints *checkpoints, uint64_t executed)
{
    enum tn__checkpoints_state state = state_of(checkpoints);
    uint64_t first = tn__checkpoints_first_kept(checkpoints);
    tn_assert(checkpoints->slot <= executed);       /* 1 */
    tn_assert(first <= checkpoints->slot + 1);      /* 2 */
    tn_assert(first == 1 || checkpoints->slot > 0); /* 2 */
    tn_assert(state == TN_CHECKPOINTS_BEGUN || state == TN_CHECKPOINTS_SAVING ||
              checkpoints->to == NULL); /* 3 */
    tn_assert(state != TN_CHECKPOINTS_REST || checkpoints->error == TN_OK);
}
