/* What the files of the simulated world have in common, for these files only.
 *
 *   world.c              the queue of events, the loop, observers, clocks, options
 *   world_process.c      starting, crashing, pausing, turns, jobs; what a replica asks for
 *   world_stop.c         the orderly stop
 *   world_frames.c       frames; which processes accept each other
 *   world_members.c      members that come and go
 *   world_recovery.c     a new cluster after a lost majority
 *   world_levels.c       feature levels, and programs that do not know them
 *   world_store.c        the data directory: node file, write-ahead log, recovery, loads
 *   world_apply.c        executors, and checkpoints
 *   world_space.c        disks of the advised size
 *   world_files.c        the registers as a machine with files
 *   world_calls.c        what programs and clients ask of a process; its lease machine
 *   world_service.c      the host of etcd's server
 *   world_streams.c      its form: the calls of its clients
 */
#ifndef TN_SIM_WORLD_INTERNAL_H
#define TN_SIM_WORLD_INTERNAL_H

#include "common/base/random.h"
#include "node/replica/durable/opening.h"
#include "sim/world/world.h"
#include "sim/world/world_space.h"

/* ---- machines.c ------------------------------------------------------------------------------ */

void *tn__world_aligned(size_t bytes); /* for every machine */
void *tn__world_zeroed(size_t bytes);
/* The memory of all that may use malloc. */
extern const struct tn__memory tn__sim_memory;

/* ---- world.c --------------------------------------------------------------------------------- */

void tn__world_tell(struct tn__world *world, struct tn__sight *sight, uint32_t process);
/* The same of what a process does, unless it is dying: then it does nothing more. */
void tn__sim_tell(const struct tn__world_process *process, struct tn__sight *sight);
/* With the fields of the sight as they are initialised. */
#define TN__TELL(process, ...) tn__sim_tell(process, &(struct tn__sight){__VA_ARGS__})
/* In place of what `plan` had. */
void tn__world_plan(struct tn__world *world, struct tn__world_plan *plan, tn_time at,
                    tn__happening *happen, void *context, uint64_t word);
static inline bool tn__world_unsafe(const struct tn__world *world, enum tn__world_unsafe what)
{
    return (world->options.unsafe & (uint32_t)what) != 0;
}

/* What an event is given: its time, and randomness. */
static inline tn_time tn__sim_now(const struct tn__world_process *process)
{
    return tn__world_local(process->world, process->index);
}

static inline uint64_t tn__sim_random(struct tn__world_process *process)
{
    return tn__random_next(&process->world->random);
}

/* Give the replica of a process an event (a function of replica.h). */
#define TN__GIVE(process, event, ...)                                                              \
    event((process)->replica, __VA_ARGS__, tn__sim_now(process), tn__sim_random(process))

/* ---- world_options.c ------------------------------------------------------------------------- */

/* Choose the options of this opening of a group, which has read its checkpoint. */
void tn__sim_choose_options(struct tn__world_group *group, struct tn__opening *opening);
/* `enlarge` of the replica's world. */
struct tn_log *tn__sim_enlarge(void *context, uint32_t group, size_t bytes);

/* ---- world_process.c ------------------------------------------------------------------------- */

/* A job of the process is to end then, by the clock of the world. */
void tn__sim_plan(struct tn__world_process *process, uint32_t job, tn_time at);
/* The same for a job that begins now: the hook sets the time, and the faults. */
void tn__sim_begin(struct tn__world_process *process, enum tn__world_job kind, uint32_t which);
/* How long the machine of this group needs for one run of its executor. */
tn_time tn__sim_run_ns(const struct tn__world_process *process, uint32_t group);
/* What the hook says of such a job. */
tn_time tn__sim_when(struct tn__world_process *process, enum tn__world_job kind, tn_time due,
                     struct tn__sim_disk_plan *faults);
/* Something was done on the disk, which had faults. False: the machine has crashed in its midst. */
bool tn__sim_survives(struct tn__world_process *process);
/* When the process needs a timer, on its own clock. */
tn_time tn__sim_deadline(const struct tn__world_process *process);
void tn__sim_turn_end(struct tn__world_process *process);
/* One more effect. False: the process has died before it, so it does not happen. */
bool tn__sim_effect(struct tn__world_process *process);
/* The program opens the group, if it has it already. */
void tn__sim_add_group(struct tn__world_group *group);

/* ---- world_frames.c -------------------------------------------------------------------------- */

tn__frames_send tn__world_send;

void tn__sim_greetings_init(struct tn__world *world);
/* The members as the next start of this process names them. */
struct tn__roster tn__sim_named_members(const struct tn__world_process *process);
/* A run begins, and ends. */
void tn__sim_greetings_start(struct tn__world_process *process);
void tn__sim_greetings_end(struct tn__world_process *process);
/* The two processes must greet each other again. */
void tn__sim_disconnect(struct tn__world_process *process, uint32_t peer);
/* The replica's world: the members have changed. */
void tn__sim_on_members(void *context, const struct tn__roster *roster);

/* ---- world_members.c ------------------------------------------------------------------------- */

/* The process becomes the member at its index of `roster`, with an empty disk. */
void tn__sim_new_member(struct tn__world_process *process, const struct tn__roster *roster,
                        uint32_t level);

/* ---- world_levels.c -------------------------------------------------------------------------- */

/* A run begins: set the versions of its HELLO. */
void tn__sim_levels_start(struct tn__world_process *process, struct tn__hello *hello);
/* The process has started, or has another roster. */
void tn__sim_levels_look(const struct tn__world_process *process);
/* The replica's world: a level is decided, stored or used. */
void tn__sim_on_levels(void *context, const struct tn__levels *levels);
void tn__sim_level_finish(struct tn__world_process *process);
/* The process writes these entries; has ended a turn; sends a frame of this version. */
void tn__sim_levels_judge_entries(const struct tn__world_process *process,
                                  const struct tn_log_entry *entries, uint32_t count);
void tn__sim_levels_judge_groups(const struct tn__world_process *process);
void tn__sim_levels_judge_frame(const struct tn__world_process *process, uint32_t member,
                                uint8_t version);

/* ---- world_budget.c -------------------------------------------------------------------------- */

/* The process has ended a turn. */
void tn__sim_judge_budget(const struct tn__world_process *process);

/* ---- world_store.c --------------------------------------------------------------------------- */

int tn__sim_node_file_open(struct tn__world_process *process, char *why, size_t why_size);
void tn__sim_record_begin(struct tn__world_process *process);
void tn__sim_record_finish(struct tn__world_process *process);
/* The options of the log on this disk, except for its directory. */
struct tn__wal_options tn__sim_wal_options(const struct tn__world_process *process,
                                           struct tn__sim_disk *disk,
                                           const struct tn__node_record *record);
int tn__sim_store_open(struct tn__world_process *process, char *why, size_t why_size);
/* Make the log machine and the executor of a group of what the log has. Errors: those of the disk.
 */
int tn__sim_store_open_group(struct tn__world_group *group);
/* tn__sim_retire() with the log of the process. */
bool tn__sim_store_retire(struct tn__world_group *group);
void tn__sim_store_close(struct tn__world_process *process);
void tn__sim_store_append(struct tn__world_process *process, const struct tn_log_record *record,
                          const struct tn_log_entry *entries);
/* Begin what is to be done to the log next (node/replica/durable/log_writer.h). */
void tn__sim_store_go_on(struct tn__world_process *process);
void tn__sim_store_finish(struct tn__world_process *process);
/* The process crashes in the midst of it. */
void tn__sim_store_crash(struct tn__world_process *process);
/* The replica's world: these slots are not needed any more; and: read the log. */
uint64_t tn__sim_store_space(void *context, uint32_t key, uint64_t first, uint64_t last);
void tn__sim_store_give_up(void *context, uint32_t group, uint64_t slot, uint64_t bytes);
bool tn__sim_store_load(void *context, uint32_t group, const struct tn_log_load *load);
void tn__sim_store_serve(struct tn__world_process *process, uint32_t which);

/* ---- world_calls.c --------------------------------------------------------------------------- */

void tn__sim_lease_open(struct tn__world_process *process);
/* A call with room for a value of `bytes`, at *value. It begins a struct of `struct_bytes`. The
 * caller sets `ended`, and proposes it. */
struct tn__call *tn__sim_call_new(struct tn__world_process *process, size_t struct_bytes,
                                  uint32_t machine, const struct tn__world_proposal *proposal,
                                  uint32_t bytes, uint8_t **value);

/* ---- world_service.c ------------------------------------------------------------------------- */

/* Make the group's store, its machine and its server. */
void tn__sim_service_new(struct tn__world_group *group);
/* The replica has the group. */
void tn__sim_service_start(struct tn__world_service *host);
/* TN_JOB_SERVE. */
void tn__sim_service_run(struct tn__world_service *host);
/* The process ends, before its replica does. `is_orderly`: the calls get an error first. */
void tn__sim_service_stop(struct tn__world_service *host, bool is_orderly);
/* After the executor. */
void tn__sim_service_free(struct tn__world_service *host);
/* The replica's world: a note has come. */
bool tn__sim_service_on_note(void *context, tn_node_id from, struct tn__span bytes);
bool tn__sim_service_has_commands(void *context, uint32_t group);
bool tn__sim_service_on_witness_note(void *context, tn_node_id from, struct tn__span bytes);
/* tn__executor_options.leader_changes. */
void tn__sim_service_on_leader(void *context, const struct tn__leader_record *former,
                               const struct tn__leader_record *leader, bool is_made);

/* ---- world_apply.c --------------------------------------------------------------------------- */

struct tn__checkpoint_place tn__sim_checkpoint_place(struct tn__world_process *process);
/* Make the machine of a group that is being opened, and set the options of its executor. */
void tn__sim_apply_prepare(struct tn__world_group *group, struct tn__opening *opening);
void tn__sim_apply_close(struct tn__world_group *group);
/* The replica's world: the executor has work. */
void tn__sim_apply_wake(void *context, uint32_t key, bool is_awaited);
void tn__sim_apply_run(struct tn__world_group *group);
/* The replica's world: the rest of a checkpoint is planned. */
void tn__sim_save(void *context, uint32_t key, struct tn__checkpoints *checkpoints);
void tn__sim_save_finish(struct tn__world_group *group);
/* The process crashes in the midst of it. */
void tn__sim_save_crash(struct tn__world_group *group);

/* world_stop.c: a turn has ended. */
void tn__sim_end_if_stopped(struct tn__world_process *process);

/* world_files.c: add the functions for files and commit() to the group's machine. */
void tn__sim_give_files(struct tn__world_group *group);

/* world_times.c: the durations of a start, for its HELLO; tn__replica_world.lease_time. */
void tn__sim_times_start(const struct tn__world_process *process, struct tn__hello *hello);
void tn__sim_on_lease_time(void *context, uint32_t table, tn_time proposer_ns);

#endif
