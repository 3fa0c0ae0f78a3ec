/* See cmd_restore.h. */
#define _GNU_SOURCE
#include "cmd/common/cmd_restore.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/numbers.h"
#include "node/flags/flags.h"
#include "node/runtime/node_internal.h"
#include "common/os/clock.h"
#include "common/os/entropy.h"
#include "node/replica/durable/checkpoints.h"
#include "paxos/disk/small_file.h"
#include "server/api/v3/etcd_host.h"

/* ---- The store ------------------------------------------------------------------------------- */

/* The store cannot handle a failed allocation, so exit. The next restore removes the files that
 * this one has begun to write. */
static void *allocate(void *context, void *block, size_t bytes)
{
    void *made = tn__node_memory.allocate(context, block, bytes);
    if (made == NULL && bytes > 0) {
        fprintf(stderr,
                "%s: out of memory. The whole key-value store must fit into it: allow "
                "more, or use a larger machine\n",
                program_invocation_short_name);
        _exit(TN_CMD_FAILED);
    }
    return made;
}

const struct tn__memory tn__restore_memory = {.allocate = allocate};

static tn_time now(void *)
{
    return tn__clock_now();
}

/* The store's lock and change callbacks are empty, because only one thread uses the store. */
static void do_nothing(void *)
{
}

struct tn__kv *tn__restore_store(void)
{
    static const struct tn__kv_host host = {
        .memory = &tn__restore_memory,
        .now = now,
        .lock = do_nothing,
        .unlock = do_nothing,
        .changed = do_nothing,
    };
    return tn__kv_new(&host);
}

/* ---- Its checkpoint -------------------------------------------------------------------------- */

int tn__restore_state(const struct tn__node_record *record, uint64_t slot,
                      struct tn__system_state *state)
{
    const struct tn__roster *members = &record->members;
    int32_t place = tn__roster_find(members, (tn_node_id)record->node);
    /* The log options need a valid member index in `self`. A node that was removed from the cluster
     * has none, so use the first member's. The choice of index does not affect `*state`. */
    struct tn_log_options log = {
        .self = (uint16_t)(place >= 0 ? place : __builtin_ctz(tn__roster_members(members))),
        .group = TN_STORE_GROUP,
        .mode = TN_LOG_MODE_LEASED,
        .restart_word = 1,
    };
    char why[TN_WHY_BYTES_MAX + 1];
    tn__members_begin_log(members, TN_FIRST_FOUNDERS, &log);
    int error = tn_log_options_complete(&log, why, sizeof(why));
    if (error == TN_OK) {
        tn__system_state_init(state, &tn__node_memory, &log, TN_ONCE_CLIENTS_MAX);
        state->slot = slot;
        /* A leader's term is the log slot that records its election. Record a leader with the term
         * `slot`. The first real election is recorded in a later slot, so the term that clients see
         * never falls. */
        state->leader = (struct tn__leader_record){
            .node = slot > 0 ? members->ids[__builtin_ctz(members->voters)] : 0, .version = slot};
    }
    return error;
}

static int write_parts(struct tn_checkpoint *to, const struct tn__system_state *state,
                       struct tn__kv *kv)
{
    struct tn_state_machine machine;
    tn__kv_machine(kv, &machine);
    int error = tn__checkpoint_begin_part(to, TN_CHECKPOINT_PART_SYSTEM);
    error = error == TN_OK ? tn__system_state_save(state, to) : error;
    error = error == TN_OK ? tn__checkpoint_end_part(to) : error;
    error = error == TN_OK ? tn__checkpoint_begin_part(to, machine.id) : error;
    if (error == TN_OK) {
        void *pinned = machine.pin(machine.data, TN_STORE_GROUP);
        error = machine.save(machine.data, pinned, to);
        machine.unpin(machine.data, pinned);
    }
    error = error == TN_OK ? tn__checkpoint_end_part(to) : error;
    return error == TN_OK ? tn__checkpoint_finish(to) : error;
}

/* Write the store as a checkpoint at log slot max(revision, 2). Slot 1 names the initial voters,
 * and a joining member may derive that slot from the cluster's membership history. So the
 * checkpoint must be above slot 1. The term that etcd clients see is a log slot, so starting the
 * log at the revision keeps that term from falling. A revision that follows the date would use
 * up the slots, so the slot has a limit. */
int tn__restore_write_store(const struct tn__node_file *file, void *kv)
{
    struct tn__kv_status status;
    struct tn__system_state state;
    struct tn_checkpoint *to = NULL;
    tn__kv_status(kv, &status);
    uint64_t slot = status.revision > 2 ? (uint64_t)status.revision : 2;
    slot = tn__smaller(slot, TN_RESTORE_SKIPPED_SLOTS / 2);
    const struct tn__checkpoint_place place = {
        .files = file->files, .directory = file->directory, .memory = tn__node_memory};
    struct tn__checkpoint_head head = {
        .group = TN_STORE_GROUP, .block_bytes = TN_CHECKPOINT_BLOCK_BYTES_DEFAULT, .slot = slot};
    memcpy(head.cluster_id, file->record.cluster_id, sizeof(head.cluster_id));
    int error = tn__entropy_draw(head.id, sizeof(head.id));
    error = error == TN_OK ? tn__restore_state(&file->record, slot, &state) : error;
    if (error != TN_OK) {
        return error;
    }
    error = tn__checkpoint_create(&to, &place, &head);
    error = error == TN_OK ? write_parts(to, &state, kv) : error;
    tn__checkpoint_close(to);
    tn__system_state_free(&state);
    bool has_auth = error == TN_OK && tn__kv_auth_version(kv) % 2 != 0;
    return has_auth ? tn__small_file_write(&file->files, file->directory, TN_NODE_FILE_AUTH, "", 0)
                    : error;
}
