/* Writes that are slow or fail, and disks that lie. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "sim/faults/faults_internal.h"
#include "paxos/disk/checkpoint.h"
#include "paxos/disk/wal_codec.h"

#define BLOCK 512U
#define SLOWEST_NS (60 * TN_SECOND)
#define OLDER_SEGMENTS 4U /* that are harmed beside the newest one */

/* ---- Which disks may be damaged -------------------------------------------------------------- */

bool tn__faults_has_state(const struct tn__faults *faults, uint32_t process,
                          enum tn_log_state state)
{
    bool has = false;
    for (uint32_t g = 0; g < faults->shape->groups_count; g++) {
        has = has || (tn__world_log_status(faults->world, process, g).state == state &&
                      !tn__world_is_outside(faults->world, process, g));
    }
    return has;
}

/* A node that is up, and counts as damaged in no group, has got back all that it may have lost. The
 * disk must show that too: a start before that finds the damage again. */
bool tn__faults_all_sound(struct tn__faults *faults)
{
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        const struct tn__log_writer *writer = &faults->world->processes[i].writer;
        if (i != faults->mistaken && tn__world_is_up(faults->world, i) && !writer->damaged &&
            writer->disk != TN_LOG_DISK_FAILED &&
            !tn__faults_has_state(faults, i, TN_LOG_STATE_DAMAGED) &&
            !tn__faults_has_state(faults, i, TN_LOG_STATE_STOPPED)) {
            faults->hurt &= ~(1U << i);
        }
    }
    return faults->hurt == 0;
}

bool tn__faults_may_hurt(struct tn__faults *faults, uint32_t process)
{
    if (faults->shape->groups_count == 0 || process == faults->mistaken) {
        return false; /* there is no log, or it is elsewhere */
    }
    tn_member_set voters = faults->shape->log.voters;
    tn_maybe(tn__faults_all_sound(faults));
    tn_member_set unsound = faults->hurt | tn__faults_lasting(faults);
    if (faults->shape->changes != 0) {
        return tn__operator_may_lose(faults, process);
    }
    tn_member_set hurt = (unsound | faults->deleters | 1U << process) & voters;
    uint32_t may = ((uint32_t)__builtin_popcount(voters) - 1) / 2;
    return (uint32_t)__builtin_popcount(hurt) <= may;
}

/* ---- Lies ------------------------------------------------------------------------------------ */

/* The first block of a record that has replaced an unchosen value. False: the log has none that a
 * later batch vouches for. */
static bool find_replacing_block(const struct tn__faults *faults, uint32_t process,
                                 char name[TN_WAL_NAME_BYTES], uint64_t *offset)
{
    const struct tn__world_directory *data = &faults->world->processes[process].data;
    const struct tn__wal_position *record = &faults->unchosen.replacing[process];
    uint8_t block[BLOCK];
    *offset = record->offset / BLOCK * BLOCK;
    if (record->segment == 0 || record->segment > data->vouched.segment ||
        (record->segment == data->vouched.segment && *offset + BLOCK > data->vouched.offset)) {
        return false;
    }
    tn__wal_name(name, record->segment, false);
    return tn__sim_disk_look(data->disk, name, *offset, block, BLOCK);
}

/* A block of the log that a later batch vouches for. False: there is none. */
static bool pick_block(struct tn__faults *faults, uint32_t process, char name[TN_WAL_NAME_BYTES],
                       uint64_t *offset)
{
    const struct tn__world_directory *data = &faults->world->processes[process].data;
    if (find_replacing_block(faults, process, name, offset)) {
        faults->unchosen.replacing[process].segment = 0;
        return true;
    }
    uint64_t newest = data->vouched.segment;
    uint64_t segment =
        newest - tn__faults_below(faults, newest < OLDER_SEGMENTS ? newest : OLDER_SEGMENTS);
    uint64_t bytes = 0;
    tn__wal_name(name, segment, false);
    bool is_there = tn__sim_disk_peek(data->disk, name, &bytes) != NULL;
    bytes = segment == newest ? data->vouched.offset : bytes;
    *offset = tn__faults_below(faults, bytes / BLOCK) * BLOCK;
    return is_there && bytes >= BLOCK;
}

/* What the block held before its last write, maybe when the file was another segment. */
static void look_before(const struct tn__faults *faults, uint32_t process, const char *name,
                        uint64_t offset, uint8_t block[BLOCK])
{
    const struct tn__sim_disk *older = faults->backups[process].disk;
    struct tn__wal_head head = {0};
    char former[TN_WAL_NAME_BYTES];
    tn_maybe(tn__sim_disk_look(faults->world->processes[process].data.disk, name, 0, block, BLOCK));
    tn_maybe(tn__wal_head_decode(block, &head) == TN_WAL_WHOLE);
    tn__wal_name(former, head.former, false);
    memset(block, 0, BLOCK);
    if (older != NULL && !tn__sim_disk_look(older, name, offset, block, BLOCK)) {
        tn_maybe(tn__sim_disk_look(older, former, offset, block, BLOCK));
    }
}

static bool lie(struct tn__faults *faults, uint32_t process, enum tn__fault fault)
{
    const struct tn__world_directory *data = &faults->world->processes[process].data;
    uint64_t offset = 0;
    uint8_t block[BLOCK];
    char name[TN_WAL_NAME_BYTES];
    if (fault == TN_FAULT_LOG_LOST || fault == TN_FAULT_FILE_LOST) {
        /* The last batches are in the newest file: if only one is lost, it is an older one. */
        bool loses_all = fault == TN_FAULT_LOG_LOST;
        bool has_lost = false;
        uint64_t end = loses_all ? data->latest.segment + 3 : data->vouched.segment;
        for (uint64_t s = end; s > 1 && (loses_all || !has_lost); s--) {
            tn__wal_name(name, s - 1, false);
            has_lost = tn__sim_disk_remove(data->disk, name) || has_lost;
        }
        if (has_lost && !loses_all && tn__faults_below(faults, 2) == 0) {
            tn__sim_disk_put(data->disk, name, block, 0); /* it is there, and empty */
        }
        return has_lost;
    }
    if (!pick_block(faults, process, name, &offset)) {
        return false;
    }
    if (fault == TN_FAULT_ROT) {
        for (uint64_t i = 1 + tn__faults_below(faults, 4); i > 0; i--) {
            tn__sim_disk_flip(data->disk, name, 8 * offset + tn__faults_below(faults, 8 * BLOCK));
        }
        return true;
    }
    char other[TN_WAL_NAME_BYTES];
    uint64_t other_offset = 0;
    if (fault == TN_FAULT_LOST_SYNC) {
        look_before(faults, process, name, offset, block);
    } else if (!pick_block(faults, process, other, &other_offset) || /* MISDIRECTED */
               !tn__sim_disk_look(data->disk, other, other_offset, block, BLOCK)) {
        return false;
    }
    return tn__sim_disk_patch(data->disk, name, offset, block, BLOCK);
}

/* A checkpoint is lost, or a bit of it changes. If the log is shorter, others have to send one. */
static bool harm_checkpoint(struct tn__faults *faults, uint32_t process, uint32_t group)
{
    struct tn__sim_disk *disk = faults->world->processes[process].data.disk;
    char name[TN_CHECKPOINT_NAME_BYTES];
    uint64_t bytes = 0;
    uint64_t kind = tn__faults_below(faults, 8);
    tn__checkpoint_name(name, faults->world->processes[process].groups[group].key, "");
    tn_maybe(tn__sim_disk_peek(disk, name, &bytes) != NULL);
    return kind == 0  ? tn__sim_disk_remove(disk, name)
           : kind < 3 ? tn__sim_disk_flip(disk, name, tn__faults_below(faults, 8 * bytes))
                      : false;
}

void tn__faults_harm(struct tn__faults *faults, uint32_t process)
{
    static const enum tn__fault lies[] = {TN_FAULT_LOST_SYNC, TN_FAULT_MISDIRECTED, TN_FAULT_ROT,
                                          TN_FAULT_FILE_LOST, TN_FAULT_LOG_LOST};
    bool is_harmed = false;
    for (uint32_t i = 0; i < sizeof(lies) / sizeof(lies[0]) && !is_harmed; i++) {
        is_harmed = tn__faults_draw(faults, lies[i], MILLION / 5) &&
                    tn__faults_may_hurt(faults, process) && lie(faults, process, lies[i]);
        faults->hits[lies[i]] += is_harmed;
    }
    bool harms = faults->options.harms_checkpoints != 0 && !faults->is_calm &&
                 tn__faults_may_hurt(faults, process);
    for (uint32_t g = 0; harms && g < faults->shape->groups_count; g++) {
        is_harmed = harm_checkpoint(faults, process, g) || is_harmed;
    }
    if (is_harmed) {
        faults->hurt |= 1U << process;
        tn__world_harmed(faults->world, process);
    }
    if (process != faults->mistaken && faults->world->processes[process].data.disk != NULL &&
        (tn__faults_has(faults, TN_FAULT_LOST_SYNC) ||
         tn__faults_has(faults, TN_FAULT_OLD_DIRECTORY))) {
        tn__sim_disk_free(faults->backups[process].disk);
        faults->backups[process] = tn__world_copy_directory(faults->world, process);
    }
}

/* ---- Writes ---------------------------------------------------------------------------------- */

/* What may happen to the jobs of a disk, and in how many of their first operations. */
static const struct {
    enum tn__fault failure;
    uint32_t failure_ppm;
    uint32_t crash_ppm;
    uint32_t operations;
} troubles[] = {
    [TN_JOB_WRITE] = {TN_FAULT_SYNC_FAILED, 500, 0, 3},
    [TN_JOB_RECORD] = {TN_FAULT_RECORD_FAILED, MILLION / 5, MILLION / 10, 4},
    [TN_JOB_SAVE] = {TN_FAULT_RECORD_FAILED, MILLION / 8, MILLION / 10, 12},
};

bool tn__faults_is_disk_full(void *context, uint32_t process)
{
    const struct tn__faults *faults = context;
    return tn__faults_ails(faults, TN_FAULT_DISK_FULL, process) ||
           tn__faults_ails(faults, TN_FAULT_STAYS_FULL, process);
}

tn_time tn__faults_use_disk(struct tn__faults *faults, uint32_t process, enum tn__world_job job,
                            struct tn__sim_disk_plan *plan)
{
    uint32_t operations = troubles[job].operations;
    if (tn__faults_strikes(faults, troubles[job].failure, troubles[job].failure_ppm)) {
        plan->fail_at = 1 + tn__faults_below(faults, operations);
        plan->fail_count = 1 + tn__faults_below(faults, 3);
        plan->failed_sync = (uint32_t)tn__faults_below(faults, 2); /* a sync is among them or not */
        bool is_full = job != TN_JOB_WRITE && tn__faults_below(faults, 2) == 0;
        plan->fail_error = is_full ? TN_ERROR_DISK_FULL : TN_ERROR_IO;
    } else if (tn__faults_strikes(faults, TN_FAULT_CRASH_IN_WRITE, troubles[job].crash_ppm)) {
        plan->crash_at = 1 + tn__faults_below(faults, operations);
    }
    plan->may_crash = tn__faults_has(faults, TN_FAULT_AT_MARK);
    plan->short_transfers = tn__faults_strikes(faults, TN_FAULT_SHORT, MILLION / 50);
    if ((job == TN_JOB_WRITE && tn__faults_ails(faults, TN_FAULT_DISK_FULL, process)) ||
        tn__faults_ails(faults, TN_FAULT_STAYS_FULL, process)) {
        plan->space_bytes = 1; /* no file grows */
    }
    if (tn__faults_ails(faults, TN_FAULT_DISK_HANGS, process)) {
        return TN_TIME_NEVER;
    }
    tn_time sync = faults->options.sync_ns;
    tn_time took = sync / 2 + tn__faults_below(faults, sync) + 1;
    took += job == TN_JOB_WRITE ? faults->slow_write_ns : 0;
    if (tn__faults_ails(faults, TN_FAULT_SLOW_DISK, process)) {
        took *= 10 + tn__faults_below(faults, 1000);
    }
    const struct tn__member_conditions *own =
        &faults->world->conditions.of[faults->world->processes[process].member];
    return faults->world->now + tn__flapping_down_for(&own->disk, faults->world->now) +
           own->write_ns + (took < SLOWEST_NS ? took : SLOWEST_NS);
}
