/* The loop's side of the executor: the queue, its bound, and entries that are read back from the
 * log. executor.h explains both sides. */
#include "node/replica/apply/executor.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"
#include "paxos/log/log_share.h"

#define ITEMS_MAX_DEFAULT 4096U
#define BYTES_MAX_DEFAULT (64ULL << 20)

/* Until the log is read again after it could not be read. */
#define READ_AGAIN_NS TN_SECOND

/* ---- Life ------------------------------------------------------------------------------------ */

static bool machines_are_valid(const struct tn__executor_options *options)
{
    if (options->machines_count > TN_MACHINES_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < options->machines_count; i++) {
        const struct tn_state_machine *machine = &options->machines[i];
        if (tn__machine_fault(machine) != NULL) {
            return false;
        }
        for (uint32_t j = 0; j < i; j++) {
            if (options->machines[j].id == machine->id) {
                return false;
            }
        }
    }
    return true;
}

/* At the start, the machine has this slot before any execution. */
static void note_covered(struct tn__executor *executor, uint32_t place, uint64_t slot)
{
    executor->covered[place] = executor->given[place] = slot;
    executor->covered_most = executor->ahead_upto = tn__larger(executor->covered_most, slot);
}

/* Ask each machine which slots its own durable state covers. */
static void ask_covered(struct tn__executor *executor)
{
    const struct tn__executor_options *options = &executor->options;
    for (uint32_t i = 0; i < options->machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        uint64_t covered =
            machine->covered != NULL ? machine->covered(machine->data, options->group) : 0;
        note_covered(executor, i, covered);
        executor->stores_state = executor->stores_state || machine->covered != NULL;
    }
}

static void *allocate_block(const struct tn__executor *executor, void *block, size_t bytes)
{
    const struct tn__memory *memory = &executor->options.memory;
    return memory->allocate(memory->context, block, bytes);
}

static struct tn__executor_block *make_block(const struct tn__executor *executor, uint64_t first)
{
    struct tn__executor_block *block = allocate_block(executor, NULL, sizeof(*block));
    if (block != NULL) {
        block->next = NULL;
        block->first = first;
    }
    return block;
}

static void set_defaults(struct tn__executor_options *options)
{
    options->items_max = options->items_max != 0 ? options->items_max : ITEMS_MAX_DEFAULT;
    options->bytes_max = options->bytes_max != 0 ? options->bytes_max : BYTES_MAX_DEFAULT;
}

static void init_transfer(struct tn__executor *executor)
{
    const struct tn__executor_options *options = &executor->options;
    struct tn__transfer_options transfer = {.place = options->checkpoints.place,
                                            .group = options->checkpoints.key,
                                            .bytes_per_second = options->transfer_bytes_per_second,
                                            .post = options->post,
                                            .report = options->report_transfer,
                                            .next_member = options->next_member};
    memcpy(transfer.cluster_id, options->checkpoints.cluster_id, sizeof(transfer.cluster_id));
    for (uint32_t i = 0; i < options->machines_count; i++) {
        if (executor->machines[i].pin_files != NULL) {
            transfer.exporter =
                (struct tn__exporter){.context = executor,
                                      .block_bytes = executor->checkpoints.options.block_bytes,
                                      .may_export = tn__executor_may_export,
                                      .begin = tn__executor_export,
                                      .end = tn__executor_unpin_files};
        }
    }
    if (transfer.exporter.context != NULL) {
        tn__files_remove_stale(&transfer.place, transfer.group);
    }
    tn__transfer_init(&executor->transfer, &transfer);
}

int tn__executor_new(struct tn__executor **executor, const struct tn__executor_options *options)
{
    *executor = NULL;
    if (!machines_are_valid(options) || options->committed < options->state->slot) {
        return TN_ERROR_INVALID;
    }
    tn_assert(options->caller_of != NULL && options->passed != NULL && options->read_back != NULL);
    tn_assert(options->context_of != NULL && options->answered != NULL);
    tn_assert(options->node != 0 && options->held != NULL);
    struct tn__executor *made =
        options->memory.allocate(options->memory.context, NULL, sizeof(*made));
    if (made == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    memset(made, 0, sizeof(*made));
    made->options = *options;
    set_defaults(&made->options);
    if (options->machines_count > 0) {
        memcpy(made->machines, options->machines,
               options->machines_count * sizeof(options->machines[0]));
    }
    made->options.machines = made->machines;
    made->share_bytes = UINT64_MAX;
    made->options.committed = options->is_witness ? options->state->slot : options->committed;
    made->committed = made->readable = made->options.committed;
    made->executed = made->queued = made->passed = options->state->slot;
    struct tn__executor_block *block = make_block(made, 0);
    made->last.block = made->oldest.block = made->next.block = block;
    int error = block != NULL ? tn__executor_recall_difference(made) : TN_ERROR_NO_MEMORY;
    if (error != TN_OK) {
        tn__executor_free(made);
        return error;
    }
    ask_covered(made);
    tn__checkpoints_init(&made->checkpoints, &options->checkpoints);
    init_transfer(made);
    for (uint32_t i = 0; i < options->machines_count; i++) {
        made->run.is_possible = made->run.is_possible || made->machines[i].commit != NULL;
    }
    made->state = *options->state;
    made->clients = made->state.once.count;
    tn__executor_show_leader(made);
    tn__executor_show_standing(made);
    made->options.state = NULL;
    *executor = made;
    return TN_OK;
}

struct tn__checkpoint_target tn__executor_target(struct tn__executor *executor)
{
    return (struct tn__checkpoint_target){.group = executor->options.group,
                                          .machines_count = executor->options.machines_count,
                                          .machines = executor->machines,
                                          .place = &executor->checkpoints.options.place,
                                          .covered = executor->covered,
                                          .given = executor->given};
}

void tn__executor_await_machine(struct tn__executor *executor, uint32_t id)
{
    atomic_store(&executor->missing, id); /* first, so that a report of the halt has it */
    tn__executor_halt(executor, TN_HALT_MACHINE);
}

int tn__executor_load(struct tn__executor *executor, struct tn_checkpoint *from, uint32_t *machine)
{
    struct tn__checkpoint_target target = tn__executor_target(executor);
    tn_assert(executor->last.position == 0 && executor->state.slot > 0);
    if (tn__executor_halted(executor) == TN_HALT_DIFFERS) {
        return TN_OK; /* C5: the member votes, also if the store would refuse its wrong state */
    }
    target.skipped = &executor->skipped;
    target.memory = &executor->options.memory;
    int error = tn__checkpoints_load(from, &target);
    *machine = target.machine;
    executor->positions.holders = target.holders;
    if (target.is_foreign) {
        tn__executor_await_machine(executor, target.foreign_machine);
    }
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        if (executor->given[i] > executor->state.slot) { /* K6: it was sent ahead of the log */
            note_covered(executor, i, executor->given[i]);
        }
    }
    /* With wrong ids after a restore, empty machines would serve in place of the backup's. */
    bool is_restored = executor->state.slot >= TN_RESTORE_SKIPPED_SLOTS;
    if (error == TN_OK && is_restored && target.machines_count > 0 && target.is_foreign &&
        !target.has_registered) {
        *machine = target.foreign_machine;
        return TN_ERROR_NOT_FOUND;
    }
    return error;
}

void tn__executor_attach(struct tn__executor *executor, void *context)
{
    tn_assert(executor->last.position == 0);
    executor->options.context = context;
    executor->transfer.options.context = context;
}

void tn__executor_free(struct tn__executor *executor)
{
    if (executor == NULL) {
        return;
    }
    tn_assert(executor->oldest.position == executor->last.position); /* it was closed */
    tn_assert(executor->reads.count == 0 && executor->reads.spare == NULL);
    while (executor->oldest.block != NULL) {
        struct tn__executor_block *block = executor->oldest.block;
        executor->oldest.block = block->next;
        (void)allocate_block(executor, block, 0);
    }
    tn__system_state_free(&executor->state);
    tn__skipped_slots_free(&executor->skipped, &executor->options.memory);
    tn__executor_free_prefix(executor);
    if (executor->reply.bytes != NULL) {
        (void)allocate_block(executor, executor->reply.bytes, 0);
    }
    if (executor->run.results.bytes != NULL) {
        (void)allocate_block(executor, executor->run.results.bytes, 0);
    }
    (void)allocate_block(executor, executor, 0);
}

/* ---- Releasing ------------------------------------------------------------------------------- */

struct tn__executor_item *tn__executor_item_at(struct tn__executor_place *place)
{
    if (place->position - place->block->first == TN_EXECUTOR_BLOCK_ITEMS) {
        place->block = place->block->next;
    }
    uint64_t index = place->position - place->block->first;
    tn_assert(index < TN_EXECUTOR_BLOCK_ITEMS);
    return &place->block->items[index];
}

static void report_attempt(const struct tn__executor_options *options,
                           const struct tn__executor_item *item)
{
    const struct tn_log_value *value = &item->entry.value;
    struct tn__log_envelope envelope;
    uint32_t length =
        tn__log_envelope_read(&envelope, tn__payload_bytes(value->handle), value->bytes);
    tn_assert(length > 0);
    options->attempted(options->context, &envelope, item->has_conflict);
}

static void release_entries(struct tn__executor *executor, uint64_t end)
{
    const struct tn__executor_options *options = &executor->options;
    struct tn__executor_place *oldest = &executor->oldest;
    for (; oldest->position < end; oldest->position++) {
        struct tn__executor_block *block = oldest->block;
        struct tn__executor_item *item = tn__executor_item_at(oldest);
        if (oldest->block != block) { /* the executor has taken an item of the next one */
            (void)allocate_block(executor, block, 0);
        }
        if (item->is_skipped) {
            tn__skipped_slots_add(&executor->skipped, item->entry.slot);
        }
        if (item->is_attempt && options->attempted != NULL) {
            report_attempt(options, item);
        }
        if (item->has_digests) {
            options->digests_executed(options->context, &item->entry);
        }
        if (item->caller != NULL) {
            options->passed(options->context, item->caller, false);
        }
        if (item->entry.value.handle != 0) {
            tn__payload_let_go(item->entry.value.handle);
        }
        executor->bytes -= item->entry.value.bytes;
        executor->passed = item->entry.slot;
    }
}

/* ---- Putting --------------------------------------------------------------------------------- */

/* Room for the next item. NULL: the queue is full, or there is no memory. */
static struct tn__executor_item *find_room(struct tn__executor *executor)
{
    struct tn__executor_place *last = &executor->last;
    struct tn__executor_block *block = last->block;
    uint64_t used = last->position - executor->oldest.position;
    if (used >= executor->options.items_max || /* each item may turn out to be skipped */
        !tn__skipped_slots_reserve(&executor->skipped, &executor->options.memory, used + 1)) {
        return NULL;
    }
    if (last->position - block->first == TN_EXECUTOR_BLOCK_ITEMS) {
        block->next = make_block(executor, last->position);
        if (block->next == NULL) {
            return NULL;
        }
    }
    return tn__executor_item_at(last);
}

/* Where the items end that may be executed. K8: a machine with covered() gets only stored ones. */
static uint64_t executable_end(const struct tn__executor *executor)
{
    uint64_t stored = tn__larger(executor->readable, executor->passed); /* or in a checkpoint */
    bool waits = executor->stores_state && executor->queued > stored;
    return executor->last.position - (waits ? executor->queued - stored : 0);
}

static void publish_entries(struct tn__executor *executor)
{
    atomic_store_explicit(&executor->put, executable_end(executor), memory_order_release);
}

uint64_t tn__executor_kept_bytes(const struct tn__executor *executor)
{
    uint64_t items = executor->last.position - executor->oldest.position;
    return executor->bytes + items * TN_VALUE_OVERHEAD_BYTES;
}

/* How many more values of `next_bytes` fit into the queue. An empty queue takes one of any size. */
static uint64_t count_fitting(const struct tn__executor *executor)
{
    uint64_t bytes_max = executor->options.bytes_max;
    uint64_t share = executor->share_bytes;
    uint64_t free_bytes = bytes_max - tn__smaller(bytes_max, executor->bytes);
    uint64_t free_share = share - tn__smaller(share, tn__executor_kept_bytes(executor));
    uint64_t count = tn__smaller(free_bytes / tn__larger(executor->next_bytes, 1),
                                 free_share / (executor->next_bytes + TN_VALUE_OVERHEAD_BYTES));
    return executor->bytes == 0 ? tn__larger(count, 1) : count;
}

static bool has_space_for(const struct tn__executor *executor, uint64_t bytes)
{
    uint64_t kept = tn__executor_kept_bytes(executor) + bytes + TN_VALUE_OVERHEAD_BYTES;
    return executor->bytes == 0 || (executor->bytes + bytes <= executor->options.bytes_max &&
                                    kept <= executor->share_bytes);
}

/* Queue as many of these entries as there is room for. */
static void queue_entries(struct tn__executor *executor, const struct tn_log_entry *entries,
                          uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct tn_log_value *value = &entries[i].value;
        tn_assert(entries[i].slot == executor->queued + 1); /* P8 */
        tn_assert(value->kind != TN_LOG_VALUE_NONE);
        executor->next_bytes = value->bytes;
        bool fits = has_space_for(executor, value->bytes);
        struct tn__executor_item *item = fits ? find_room(executor) : NULL;
        if (item == NULL) {
            break;
        }
        *item = (struct tn__executor_item){.entry = entries[i]};
        if (value->handle != 0) {
            tn__block_hold(executor->options.held, tn__block_of(value->handle), 1);
            item->caller = executor->options.caller_of(executor->options.context, &entries[i]);
        }
        executor->bytes += value->bytes;
        executor->queued += 1;
        executor->last.position += 1;
    }
    publish_entries(executor);
}

/* Find out up to which slot the log can be read. */
static void note_readable(struct tn__executor *executor)
{
    uint64_t stored = tn__pending_writes_stored(&executor->pending);
    uint64_t committed = tn__executor_committed(executor);
    executor->readable = tn__larger(executor->readable, tn__smaller(stored, committed));
}

void tn__executor_writing(struct tn__executor *executor, const struct tn_log_record *record,
                          const struct tn_log_entry *entries)
{
    uint32_t count = record->entries_count;
    if (record->passed != 0) { /* K2: the later slots follow a gap until this record is durable */
        tn__pending_writes_add(&executor->pending, record->write, 1);
    } else if (count > 0 && entries[count - 1].slot > executor->readable) {
        tn__pending_writes_add(&executor->pending, record->write, entries[0].slot);
    }
}

void tn__executor_commit(struct tn__executor *executor, const struct tn_log_entry *entries,
                         uint32_t count)
{
    uint64_t committed = tn__executor_committed(executor);
    tn_assert(count > 0 && entries[0].slot == committed + 1); /* P8 */
    release_entries(executor, tn__executor_taken(executor));
    atomic_store_explicit(&executor->committed, committed + count, memory_order_release);
    note_readable(executor);
    if (executor->queued == committed && !executor->loading.is_under_way) {
        queue_entries(executor, entries, count);
    }
}

bool tn__executor_written(struct tn__executor *executor, uint64_t write)
{
    uint64_t end = executable_end(executor);
    tn__pending_writes_complete(&executor->pending, write);
    note_readable(executor);
    publish_entries(executor);
    return executable_end(executor) > end;
}

void tn__executor_halt(struct tn__executor *executor, enum tn_halt reason)
{
    uint8_t none = TN_HALT_NONE;
    if (atomic_compare_exchange_strong(&executor->halt, &none, (uint8_t)reason)) {
        tn__executor_ask(executor);
    }
}

void tn__executor_log_ends(struct tn__executor *executor, uint64_t slot)
{
    if (slot < executor->covered_most) {
        tn__executor_halt(executor, TN_HALT_AHEAD);
    }
}

/* ---- Reading back ---------------------------------------------------------------------------- */

/* Have the next entries read back, if some are missing and half the queue is free. Only about
 * as many are read as will fit, because the others would be read again. */
static void read_entries_back(struct tn__executor *executor, tn_time now)
{
    const struct tn__executor_options *options = &executor->options;
    uint64_t used = executor->last.position - executor->oldest.position;
    if (tn__executor_halted(executor) != TN_HALT_NONE) {
        executor->read_at = 0;
        return;
    }
    if (now < executor->read_at) {
        return;
    }
    executor->read_at = 0; /* also if the share has shrunk: then a release brings the next try */
    if (executor->reading != 0 || executor->queued >= executor->readable ||
        executor->loading.is_under_way || used > options->items_max / 2 ||
        executor->bytes > options->bytes_max / 2 ||
        (executor->bytes > 0 && tn__executor_kept_bytes(executor) > executor->share_bytes / 2)) {
        return;
    }
    uint64_t room = tn__smaller(options->items_max - used, count_fitting(executor));
    uint64_t missing = executor->readable - executor->queued;
    if (room == 0) {
        return;
    }
    executor->reading = executor->queued + 1;
    if (!options->read_back(options->context, executor->reading,
                            executor->reading + (missing < room ? missing : room))) {
        tn__executor_loaded(executor, NULL, 0, now);
    }
}

uint64_t tn__executor_turn(struct tn__executor *executor, tn_time now)
{
    release_entries(executor, tn__executor_taken(executor));
    tn__executor_release_reads(executor);
    read_entries_back(executor, now);
    return executor->passed;
}

void tn__executor_loaded(struct tn__executor *executor, const struct tn_log_entry *entries,
                         uint32_t count, tn_time now)
{
    if (executor->reading == 0 || (count > 0 && entries[0].slot != executor->reading)) {
        return; /* for an earlier opening of the group */
    }
    executor->reading = 0;
    if (count > 0) {
        queue_entries(executor, entries, count);
        read_entries_back(executor, now); /* the log is read while these are executed */
    } else {
        executor->read_at = now + READ_AGAIN_NS;
    }
}

/* ---- Checkpoints ----------------------------------------------------------------------------- */

bool tn__executor_saves_all(const struct tn__executor *executor)
{
    uint32_t level = atomic_load(&executor->level);
    for (uint32_t i = 0; i < executor->options.machines_count; i++) {
        const struct tn_state_machine *machine = &executor->machines[i];
        if (!tn__machine_saves(machine) && !tn__machine_uses_files(machine, level)) {
            return false;
        }
    }
    return true;
}

/* Why the group makes none. */
static enum tn_checkpoint_obstacle find_obstacle(const struct tn__executor *executor)
{
    if (!tn__executor_saves_all(executor)) {
        return TN_CHECKPOINT_NO_SAVE;
    }
    return tn__executor_missing_machine(executor) != 0 ? TN_CHECKPOINT_NO_MACHINE
           : executor->checkpoints.error != TN_OK      ? TN_CHECKPOINT_FAILED
                                                       : TN_CHECKPOINT_NO_OBSTACLE;
}

bool tn__executor_wants_checkpoint(struct tn__executor *executor, struct tn__checkpoint_poll *poll)
{
    enum tn_checkpoint_obstacle obstacle = find_obstacle(executor);
    uint64_t executed = tn__executor_executed(executor);
    poll->executed = executed;
    poll->stored = executor->readable;
    poll->executed_bytes = atomic_load_explicit(&executor->executed_bytes, memory_order_relaxed);
    poll->executed_ns = atomic_load_explicit(&executor->executed_ns, memory_order_relaxed);
    return obstacle != TN_CHECKPOINT_NO_SAVE && obstacle != TN_CHECKPOINT_NO_MACHINE &&
           tn__executor_halted(executor) != TN_HALT_LEFT && !executor->loading.is_under_way &&
           tn__executor_halted(executor) != TN_HALT_DIFFERS && executed >= executor->ahead_upto &&
           tn__checkpoints_look(&executor->checkpoints, poll);
}

bool tn__executor_may_save(struct tn__executor *executor)
{
    uint64_t stored = tn__smaller(executor->readable, executor->passed); /* K4: `skipped` has it */
    bool may = tn__checkpoints_may_save(&executor->checkpoints, stored);
    if (may) {
        tn__checkpoints_add_skipped(&executor->checkpoints, &executor->skipped);
    }
    return may;
}

void tn__executor_stop(struct tn__executor *executor)
{
    atomic_store_explicit(&executor->stopped, true, memory_order_relaxed);
}

void tn__executor_close(struct tn__executor *executor)
{
    release_entries(executor, executor->last.position);
    tn__executor_close_reads(executor);
    tn__executor_cancel_digest(executor);
    tn__checkpoints_close(&executor->checkpoints);
    tn__transfer_close(&executor->transfer);
    tn__executor_unpin_backup(executor);
    publish_entries(executor);
    executor->next = executor->last;
    executor->run.machines = 0;
    atomic_store(&executor->taken, executor->last.position);
    tn_assert(executor->bytes == 0);
}

/* ---- Looking --------------------------------------------------------------------------------- */

tn_time tn__executor_deadline(const struct tn__executor *executor)
{
    return executor->read_at != 0 ? executor->read_at : TN_TIME_NEVER;
}

void tn__executor_ask(struct tn__executor *executor)
{
    (void)atomic_exchange(&executor->tells, true);
}

bool tn__executor_tells(struct tn__executor *executor)
{
    return atomic_exchange(&executor->tells, false);
}

bool tn__executor_is_behind(const struct tn__executor *executor)
{
    return executor->queued < tn__executor_committed(executor);
}

bool tn__executor_is_quiet(const struct tn__executor *executor)
{
    return executor->oldest.position == executor->last.position && executor->reads.count == 0 &&
           !tn__executor_is_behind(executor);
}

uint64_t tn__executor_executed(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->executed, memory_order_acquire);
}

uint64_t tn__executor_taken(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->taken, memory_order_acquire);
}

uint64_t tn__executor_committed(const struct tn__executor *executor)
{
    return atomic_load_explicit(&executor->committed, memory_order_acquire);
}

enum tn_halt tn__executor_halted(const struct tn__executor *executor)
{
    return (enum tn_halt)atomic_load_explicit(&executor->halt, memory_order_acquire);
}

int tn__executor_error(const struct tn__executor *executor)
{
    enum tn_halt halt = tn__executor_halted(executor);
    return halt == TN_HALT_NONE                               ? TN_OK
           : halt == TN_HALT_AHEAD || halt == TN_HALT_DIFFERS ? TN_ERROR_DAMAGED
           : halt == TN_HALT_LEFT                             ? TN_ERROR_NOT_IN_GROUP
                                                              : TN_ERROR_VERSION;
}

uint32_t tn__executor_missing_machine(const struct tn__executor *executor)
{
    return atomic_load(&executor->missing);
}

uint64_t tn__executor_leader(const struct tn__executor *executor, tn_node_id *node)
{
    uint64_t leader = atomic_load(&executor->leader);
    *node = (tn_node_id)(leader / TN_LEADER_NODE_ONE);
    return leader % TN_LEADER_NODE_ONE;
}

/* The executor clears the token, stores the leader, then stores the new token. A token is never
 * used again. So a leader that is read between two loads of the same token is that of this token.
 */
uint64_t tn__executor_version(const struct tn__executor *executor, uint64_t token)
{
    tn_node_id node;
    bool before = token != 0 && atomic_load(&executor->leader_token) == token;
    uint64_t version = tn__executor_leader(executor, &node);
    return before && atomic_load(&executor->leader_token) == token ? version : 0;
}

void tn__executor_status(const struct tn__executor *executor, struct tn_group_status *status)
{
    status->executed = tn__executor_executed(executor);
    status->halt = tn__executor_halted(executor);
    status->stalled = atomic_load(&executor->stalled) != TN_RETRY_NONE || executor->read_at != 0 ||
                      status->halt != TN_HALT_NONE;
    status->retries = atomic_load(&executor->retries_all);
    status->once_ids = atomic_load(&executor->clients);
    status->checkpoint_slot = executor->checkpoints.slot;
    status->checkpoint_bytes = executor->checkpoints.bytes;
    status->log_bytes = tn__checkpoints_log_bytes(
        &executor->checkpoints,
        atomic_load_explicit(&executor->executed_bytes, memory_order_relaxed));
    status->checkpoint_obstacle = (uint32_t)find_obstacle(executor);
    status->comparison = executor->check.reported;
}

/* Invariants 2, 4 and 5. */
static void check_items(const struct tn__executor *executor)
{
    struct tn__executor_place place = executor->oldest;
    uint64_t taken = tn__executor_taken(executor);
    uint64_t slot = executor->passed;
    uint64_t bytes = 0;
    for (; place.position < executor->last.position; place.position++) {
        const struct tn__executor_item *item = tn__executor_item_at(&place);
        if (place.position == taken) {
            tn_assert(slot == tn__executor_executed(executor));
        }
        slot += 1;
        tn_assert(item->entry.slot == slot);
        bytes += item->entry.value.bytes;
        if (item->entry.value.handle != 0) {
            tn_assert(tn__block_of(item->entry.value.handle)->held > 0);
        }
    }
    tn_assert(slot == executor->queued);
    tn_assert(bytes == executor->bytes);
}

void tn__executor_check(const struct tn__executor *executor)
{
    uint64_t taken = tn__executor_taken(executor);
    uint64_t committed = tn__executor_committed(executor);
    tn_assert(executor->oldest.position <= taken); /* invariant 1 */
    tn_assert(taken <= executor->last.position && taken <= executor->next.position);
    tn_assert((taken < executor->next.position) == (executor->run.machines != 0));
    tn_assert(atomic_load(&executor->put) == executable_end(executor));
    tn_assert(executor->last.position - executor->oldest.position <= executor->options.items_max);
    tn_assert(executor->passed <= tn__executor_executed(executor));
    tn_assert(tn__executor_executed(executor) <= executor->queued);
    tn_assert(executor->queued <= committed && executor->readable <= committed); /* invariant 3 */
    tn_assert(executor->reading == 0 || executor->reading == executor->queued + 1);
    tn_assert(executor->reading <= executor->readable);
    check_items(executor);
    tn__executor_check_reads(executor);
    tn_assert(executor->options.is_witness || /* invariant 6 */
              executor->state.slot - tn__executor_executed(executor) ==
                  executor->next.position - taken);
    tn__system_state_check(&executor->state);
    tn__checkpoints_check(&executor->checkpoints, executor->state.slot);
    tn__transfer_check(&executor->transfer);
}
