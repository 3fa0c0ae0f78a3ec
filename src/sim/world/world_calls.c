/* What programs and clients ask of a simulated process: proposals, reads, groups and leases. The
 * replica decides what becomes of them. */
#include <string.h>

#include "common/base/assert.h"
#include "node/replica/durable/repair.h"
#include "node/replica/members/replica_deletions.h"
#include "sim/world/world_discarding.h"
#include "sim/world/world_internal.h"

struct sim_call {
    struct tn__call call;
    struct tn__world_group *group;
    uint64_t name; /* of the command */
    tn_time ends_at;         /* its deadline on the clock of the process; 0: it was cancelled */
    uint64_t leader_version; /* that the member had executed before it */
    uint64_t committed;      /* the member's commit index before it */
};

struct sim_read {
    struct tn__read read;
    struct tn__world_group *group;
    uint64_t token;
};

static void on_call_ended(struct tn__call *ended, const struct tn_proposal_result *result)
{
    const struct sim_call *call = (struct sim_call *)(void *)ended; /* its first member */
    struct tn__world *world = call->group->process->world;
    struct tn_proposal_result told = *result;
    static const uint8_t wrong[8] = {0xff};
    if (tn__world_unsafe(world, TN_UNSAFE_WRONG_RESULT) && result->bytes_count == sizeof(wrong) &&
        tn__random_below(&world->random, 20) == 0) {
        told.bytes = wrong; /* a canary */
    }
    const struct tn__world_group *group = call->group;
    const struct tn__world_call_end end = {
        .call = ended,
        .is_given_up = group->is_closing || group->process->stage != TN_STAGE_RUNS ||
                       tn__sim_now(group->process) >= call->ends_at,
        .has_loaded = group->executor != NULL && group->executor->ahead_upto > call->committed,
        .leader_version = call->leader_version};
    TN__TELL(call->group->process, .kind = TN_SIGHT_ENDED, .group = call->group->key,
             .word = call->name, .outcome = &told,
             .end = tn__log_envelope_has_member_id(&ended->envelope) ? &end : NULL);
}

static void on_read_ended(struct tn__read *ended, const struct tn_read_result *result)
{
    const struct sim_read *read = (struct sim_read *)(void *)ended; /* its first member */
    TN__TELL(read->group->process, .kind = TN_SIGHT_READ, .group = read->group->key,
             .word = read->token, .read = result);
}

/* One block: the struct, then lead, envelope and value. */
struct tn__call *tn__sim_call_new(struct tn__world_process *process, size_t struct_bytes,
                                  uint32_t machine, const struct tn__world_proposal *proposal,
                                  uint32_t bytes, uint8_t **value)
{
    const struct tn__memory *memory = &process->memory;
    bool is_once = !tn__world_unsafe(process->world, TN_UNSAFE_TWICE);
    const struct tn__log_envelope envelope = {
        .machine = machine,
        .node = process->id,
        .restart_word = process->restart_word,
        .leader_version = proposal->leader_version,
        .client = is_once ? proposal->client : 0,
        .sequence = is_once ? proposal->sequence : 0,
        .member_id.sequence =
            proposal->wants_member_id && proposal->client == 0 ? TN_MEMBER_ID_WANTED : 0,
    };
    size_t lead = struct_bytes + TN_PAYLOAD_LEAD_BYTES;
    size_t before = lead + tn__log_envelope_bytes(&envelope);
    size_t tag_bytes = machine == TN_MACHINE_SYSTEM ? TN_ENVELOPE_TAG_BYTES : 0;
    struct tn__call *call = memory->allocate(memory->context, NULL, before + tag_bytes + bytes);
    tn_time now = tn__sim_now(process);
    tn_time timeout = proposal->timeout_ns;
    tn__call_init(call, memory, (uint8_t *)call + lead);
    call->deadline = timeout > TN_TIME_NEVER - now ? TN_TIME_NEVER : now + timeout;
    call->begun_at = now;
    call->envelope = envelope;
    call->value_bytes = bytes;
    *value = (uint8_t *)call + before;
    return call;
}

static uint32_t prepared_bytes_max(const struct tn__world_group *group,
                                   const struct tn__world_proposal *proposal)
{
    bool is_prepared = group->machine.prepare_value != NULL && !proposal->skips_preparation;
    return is_prepared ? TN_VALUE_BYTES_DEFAULT : 0;
}

/* `command` NULL: the registration of a client. */
static void submit(struct tn__world_group *group, const struct tn__log_command *command,
                   uint64_t name, const struct tn__world_proposal *proposal)
{
    uint8_t *value;
    struct sim_call *call = (void *)tn__sim_call_new(
        group->process, sizeof(*call), command != NULL ? TN_REGISTERS_MACHINE : TN_MACHINE_SYSTEM,
        proposal, command != NULL ? TN_LOG_COMMAND_BYTES + command->padding : 0, &value);
    call->group = group;
    call->name = name;
    call->ends_at = call->call.deadline;
    call->leader_version = group->executor != NULL ? group->executor->state.leader.version : 0;
    call->committed = group->executor != NULL ? tn__executor_committed(group->executor) : 0;
    call->call.ended = on_call_ended;
    call->call.context = group;
    if (command != NULL) {
        (void)tn__log_command_write(command, value);
        call->call.prepared_bytes_max = prepared_bytes_max(group, proposal);
    }
    tn__replica_propose(group->process->replica, group->key, &call->call);
}

void tn__world_register(struct tn__world *world, uint32_t process, uint32_t group, uint64_t name,
                        tn_time timeout_ns)
{
    submit(&world->processes[process].groups[group], NULL, name,
           &(struct tn__world_proposal){.timeout_ns = timeout_ns});
    tn__sim_turn_end(&world->processes[process]);
}

void tn__world_propose(struct tn__world *world, uint32_t process, uint32_t group,
                       const struct tn__log_command *commands, uint32_t count,
                       const struct tn__world_proposal *proposal)
{
    for (uint32_t i = 0; i < count; i++) {
        submit(&world->processes[process].groups[group], &commands[i], commands[i].name, proposal);
    }
    tn__sim_turn_end(&world->processes[process]);
}

void tn__world_propose_bytes(struct tn__world *world, uint32_t process, struct tn__span value,
                             const struct tn__world_proposal *proposal)
{
    struct tn__world_group *group = &world->processes[process].groups[0];
    uint8_t *bytes;
    struct sim_call *call = (void *)tn__sim_call_new(
        group->process, sizeof(*call), group->machine.id, proposal, (uint32_t)value.count, &bytes);
    call->group = group;
    call->name = call->ends_at = call->leader_version = call->committed = 0;
    call->call.ended = on_call_ended;
    call->call.prepared_bytes_max = prepared_bytes_max(group, proposal);
    memcpy(bytes, value.at, value.count);
    tn__replica_propose(group->process->replica, 0, &call->call);
    tn__sim_turn_end(group->process);
}

void tn__world_cancel(struct tn__world *world, uint32_t index, uint32_t group, uint64_t name)
{
    struct tn__world_process *process = &world->processes[index];
    if (!tn__world_runs(world, index) || process->groups[group].log == NULL) {
        return;
    }
    uint32_t key = process->groups[group].key;
    const struct tn__proposals *proposals = tn__replica_proposals(process->replica, key);
    struct tn__call *call = NULL;
    for (uint32_t place = 0; place < TN_CALL_PLACES && call == NULL; place++) {
        call = proposals->lists[place].first;
        while (call != NULL && ((struct sim_call *)(void *)call)->name != name) {
            call = call->next;
        }
    }
    if (call != NULL) {
        ((struct sim_call *)(void *)call)->ends_at = 0;
        TN__GIVE(process, tn__replica_cancel, key, call);
        tn__sim_turn_end(process);
    }
}

bool tn__world_current(struct tn__world *world, uint32_t process, uint32_t group, uint64_t *slot)
{
    struct tn__world_group *target = &world->processes[process].groups[group];
    *slot = tn__executor_executed(target->executor);
    tn_time until = tn__latest_until(&target->latest, *slot);
    return tn__sim_now(target->process) < until ||
           (until != 0 && tn__world_unsafe(world, TN_UNSAFE_OLD_LEASE));
}

void tn__world_read(struct tn__world *world, uint32_t process, uint32_t group,
                    enum tn_read_kind kind, tn_time timeout_ns, uint64_t token)
{
    struct tn__world_group *target = &world->processes[process].groups[group];
    const struct tn__memory *memory = &target->process->memory;
    struct sim_read *read = memory->allocate(memory->context, NULL, sizeof(*read));
    *read = (struct sim_read){
        .read = {.ended = on_read_ended,
                 .kind = kind,
                 .deadline = tn__sim_now(target->process) + timeout_ns},
        .group = target,
        .token = token,
    };
    TN__GIVE(target->process, tn__replica_read, target->key, &read->read);
    tn__sim_turn_end(target->process);
}

/* ---- Leaders --------------------------------------------------------------------------------- */

void tn__world_log_event(struct tn__world *world, uint32_t index, uint32_t group,
                         struct tn_log_event event)
{
    struct tn__world_process *process = &world->processes[index];
    if (tn__world_runs(world, index)) {
        event.now = tn__sim_now(process);
        event.random = tn__sim_random(process);
        tn__replica_log(process->replica, process->groups[group].key, &event);
        tn__sim_turn_end(process);
    }
}

void tn__world_tenure(struct tn__world *world, uint32_t process, uint32_t group, uint64_t token,
                      tn_time deadline)
{
    const struct tn_log_event event = {
        .kind = TN_LOG_EVENT_TENURE, .token = token, .deadline = deadline};
    tn__world_log_event(world, process, group, event);
}

struct tn_log_status tn__world_log_status(const struct tn__world *world, uint32_t process,
                                          uint32_t group)
{
    struct tn_log_status status = {0};
    if (world->processes[process].groups[group].log != NULL) {
        tn_log_status(world->processes[process].groups[group].log, tn__world_local(world, process),
                      &status);
    }
    return status;
}

uint64_t tn__world_leads(const struct tn__world *world, uint32_t process, uint32_t group)
{
    const struct tn__world_group *led = &world->processes[process].groups[group];
    bool has_tenure = led->token != 0 && tn__world_local(world, process) < led->deadline;
    return has_tenure ? tn__executor_version(led->executor, led->token) : 0;
}

/* ---- Groups ---------------------------------------------------------------------------------- */

void tn__world_open_group(struct tn__world *world, uint32_t group)
{
    tn_assert((world->options.unopened >> group & 1U) != 0);
    world->options.unopened &= ~(1U << group);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        struct tn__world_process *process = &world->processes[i];
        if (process->replica != NULL) {
            tn__sim_add_group(&process->groups[group]);
            tn__sim_turn_end(process);
        }
    }
}

bool tn__world_uses_store(const struct tn__world *world, uint32_t index)
{
    return world->options.has_new_store == 0 || world->processes[index].data.uses_store;
}

static void open_wanted_store(void *context, uint64_t restart_word)
{
    struct tn__world_process *process = context;
    struct tn__world *world = process->world;
    if (process->replica == NULL || process->restart_word != restart_word) {
        return; /* its next start opens the store */
    }
    if (process->is_paused) {
        tn__world_wake_uncounted(world, world->now + 10 * TN_MILLISECOND, open_wanted_store,
                                 process, restart_word);
    } else {
        tn__sim_add_group(&process->groups[0]);
        tn__sim_turn_end(process);
    }
}

void tn__world_want_store(struct tn__world *world, uint32_t index)
{
    struct tn__world_process *process = &world->processes[index];
    if (process->replica != NULL && !tn__world_uses_store(world, index)) {
        process->data.uses_store = true;
        tn__world_wake(world, world->now, open_wanted_store, process, process->restart_word);
    }
}

bool tn__world_close_group(struct tn__world *world, uint32_t index, uint32_t which)
{
    struct tn__world_process *process = &world->processes[index];
    struct tn__world_group *group = &process->groups[which];
    if (!tn__world_runs(world, index) || group->log == NULL || group->service != NULL ||
        tn__replica_here(process->replica, group->key) == NULL || /* a store before its first use */
        process->jobs[TN_JOB_SAVE + which].at != 0) {
        return false;
    }
    uint64_t word = process->restart_word;
    group->is_closing = true;
    TN__GIVE(process, tn__replica_close, &process->recovery, group->key);
    world->counts.changes[TN_CHANGE_SUPERSEDED] += process->recovery.groups[which]->next_key != 0;
    process->jobs[TN_JOB_APPLY + which] = (struct tn__world_plan){0};
    tn__sim_turn_end(process);
    if (process->restart_word == word) { /* else it has crashed */
        tn__sim_apply_close(group);
    }
    return true;
}

bool tn__world_settle_group(struct tn__world *world, uint32_t index, uint32_t key, bool deletes)
{
    uint32_t which = tn__world_index_of(key);
    struct tn__world_process *process = &world->processes[index];
    struct tn__world_group *group = &process->groups[which];
    uint32_t deleted;
    struct tn_log_record record;
    if (process->replica == NULL || group->log != NULL) {
        return true; /* a start opens all groups that were not deleted */
    }
    if (process->is_paused || tn__sim_discard(group) != TN_OK ||
        tn__recovery_settle(&process->recovery, which, process->writer.disk, &deleted) != TN_OK) {
        return false;
    }
    if (deleted != TN_NO_GROUP) {
        tn__wal_drop(process->wal, deleted);
        tn__log_writer_gave_up(&process->writer, world->now);
        tn__replica_announce_deletion(process->replica, tn__sim_now(process));
        tn__sim_turn_end(process);
    }
    uint32_t found = tn__recovery_group(&process->recovery, which)->key;
    if (found > world->keys[which]) {
        return true; /* it is deleted, maybe since before the last start */
    }
    if (tn__sim_store_retire(group)) {
        return false;
    }
    bool is_refused = world->options.refounds != 0 && /* G12.kept: since the program closed it */
                      tn__replica_check_deletion(process->replica, key) == TN_ERROR_NOT_IN_GROUP;
    if (deletes && found == key && !is_refused &&
        tn__repair_delete_group(process->replica, &process->recovery, which, &record) == TN_OK) {
        tn__sim_store_append(process, &record, NULL);
        tn__sim_turn_end(process);
        return false;
    }
    if (tn__sim_reopen_group(group) != TN_OK) { /* the program ends, and its start fails, too */
        tn_assert(process->refused_groups != 0);
        tn__sim_apply_close(group);
        tn__world_crash(world, index, TN_SIM_DISK_PROCESS_ONLY, 0);
        return true;
    }
    tn__sim_add_group(group);
    tn__sim_turn_end(process);
    return true;
}

void tn__world_hand_over(struct tn__world *world, uint32_t index, uint32_t group,
                         tn_node_id successor)
{
    const struct tn__world_process *process = &world->processes[index];
    struct tn_request request;
    if (process->lease != NULL && !process->is_paused &&
        tn__replica_hand_over(process->replica, process->groups[group].key, successor,
                              tn__sim_now(process), &request) == TN_OK) {
        tn__world_request(world, index, &request);
    }
}

void tn__world_checkpoint(struct tn__world *world, uint32_t index, uint32_t group)
{
    struct tn__world_process *process = &world->processes[index];
    uint64_t slot;
    if (tn__world_runs(world, index) && tn__world_serves(world, index, group)) {
        tn_maybe(tn__replica_checkpoint(process->replica, process->groups[group].key,
                                        tn__sim_now(process), tn__sim_random(process),
                                        &slot) == TN_OK);
        tn__sim_turn_end(process);
    }
}

/* ---- The lease machine ----------------------------------------------------------------------- */

void tn__sim_lease_open(struct tn__world_process *process)
{
    const struct tn__world *world = process->world;
    const struct tn__node_record *record = &process->node_file.record;
    struct tn_lease_options options = world->options.lease;
    if (options.tables_count == 0) {
        return;
    }
    void *memory = tn__world_zeroed(tn_lease_size(&options)); /* with room for each place */
    options.restart_word = process->restart_word;
    options.random = tn__sim_random(process);
    if (process->data.disk != NULL) {
        options.ceiling = record->ceiling;
        options.configuration = record->configuration;
        memcpy(options.former_restart_wait_ns, record->restart_wait_ns,
               sizeof(options.former_restart_wait_ns));
        options.vanished_restart_wait_ns = record->vanished_ns;
    }
    options.self = (uint16_t)process->member;
    if (world->options.changes != 0) {
        tn__members_begin_leases(&record->members, process->member, &options);
    }
    if ((process->mistakes & TN_MISTAKE_MEMBERS) != 0) {
        options.voters = (1U << tn__sim_named_members(process).count) - 1;
    }
    for (uint32_t i = 0; i < options.tables_count; i++) {
        options.tables[i] = tn__world_asked(process, i);
    }
    process->lease = tn_lease_init(memory, &options, tn__sim_now(process));
}

void tn__world_request(struct tn__world *world, uint32_t index, const struct tn_request *request)
{
    struct tn__world_process *process = &world->processes[index];
    if (process->lease != NULL && !process->is_paused) {
        const struct tn_event event = {.kind = TN_EVENT_REQUEST,
                                       .request = request,
                                       .now = tn__sim_now(process),
                                       .random = tn__sim_random(process)};
        tn__replica_lease(process->replica, &event);
        tn__sim_turn_end(process);
    }
}

void tn__world_ask(struct tn__world *world, uint32_t process, enum tn_request_kind kind,
                   const char *name)
{
    struct tn_request request = {.kind = (uint8_t)kind, .name_bytes = (uint8_t)strlen(name)};
    tn_assert(strlen(name) >= 1 && strlen(name) <= sizeof(request.name));
    memcpy(request.name, name, strlen(name));
    tn__world_request(world, process, &request);
}

bool tn__world_view(const struct tn__world *world, uint32_t index, uint32_t table, const char *name,
                    uint32_t name_bytes, struct tn_lease_view *view)
{
    const struct tn__world_process *process = &world->processes[index];
    return process->lease != NULL && tn_lease_who(process->lease, table, name, name_bytes,
                                                  tn__sim_now(process), view) == TN_OK;
}
