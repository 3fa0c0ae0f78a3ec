/* Checkpoints that go from member to member, as the replica sees them (K2). transfer.h has the
 * protocol.
 *
 *   log machine: CHECKPOINT_NEEDED --> copy --> executor loads --> CHECKPOINT --> log machine
 *
 * The executor's thread does all that reads and writes files. It is woken for that, and reports. */
#include "node/replica/replica.h"

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/node_base/crc32c.h"
#include "common/node_base/mark.h"
#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"
#include "paxos/log/log_progress.h"
#include "node/replica/peers/replica_delays.h"
#include "node/replica/peers/replica_health.h"

#define OUTRUN_REPORT_NS (60 * TN_SECOND)

/* ---- What the transfer asks for -------------------------------------------------------------- */

void tn__replica_transfer_post(void *context, uint32_t member, struct tn_log_message *message,
                               const void *bytes, uint32_t count)
{
    const struct tn__replica_group *group = context;
    if (count > 0 && tn__executor_halted(group->executor) == TN_HALT_DIFFERS) {
        return; /* C5: this piece was requested before the halt */
    }
    const struct tn_log_entry entry = {.value = {.kind = TN_LOG_VALUE_PAYLOAD,
                                                 .handle = (uint64_t)(uintptr_t)bytes,
                                                 .bytes = count,
                                                 .digest = tn__crc32c(0, bytes, count)}};
    message->group = group->id;
    message->entries_count = count > 0 ? 1 : 0;
    tn__frames_add_message(&group->replica->frames, 1U << member, message, &entry);
}

uint32_t tn__replica_transfer_next(void *context, tn_member_set tried)
{
    const struct tn__replica_group *group = context;
    const struct tn__frames *frames = &group->replica->frames;
    const struct tn__frames_options *options = &frames->options;
    tn_member_set others = ((tn_member_set)1 << options->members_count) - 1;
    others &= ~((tn_member_set)1 << options->self) & ~group->replica->members.roster.witnesses;
    tn_member_set members = frames->connected[TN_CHANNEL_BULK] & others & group->peers & ~tried;
    tn_member_set ahead = members & tn__log_ahead(group->log);
    members = ahead != 0 ? ahead : members; /* a dead member may still count as connected */
    tn_member_set quick = members & ~tn__replica_slow_links(group->replica, options->self);
    members = quick != 0 ? quick : members;
    struct tn_log_status status;
    uint32_t leader = TN_TRANSFER_NOBODY;
    tn_log_status(group->log, group->replica->now, &status);
    for (; members != 0; members &= members - 1) {
        uint32_t member = (uint32_t)__builtin_ctz(members);
        if (options->members[member] != status.leader) {
            return member;
        }
        leader = member; /* it has the most to do */
    }
    return leader;
}

void tn__replica_transfer_report(void *context, const struct tn__transfer_progress *progress)
{
    const struct tn__replica_group *group = context;
    const struct tn__replica_world *world = &group->replica->world;
    if (world->transfer_progress != NULL) {
        world->transfer_progress(world->context, group->id,
                                 group->replica->frames.options.members[progress->member],
                                 progress);
    }
}

/* ---- Steps ----------------------------------------------------------------------------------- */

/* The machines are loaded. From here on the log goes on behind the checkpoint. */
static void take_over(struct tn__replica_group *group, const struct tn_log_recovered *found)
{
    struct tn__replica *replica = group->replica;
    struct tn_log_status status;
    tn__proposals_loaded(group->proposals, group->executor->ahead_upto, replica->now);
    const struct tn__checkpoints *checkpoints = &group->executor->checkpoints;
    if (replica->world.keep != NULL) {
        replica->world.keep(replica->world.context, group->id,
                            checkpoints->hold < checkpoints->gap_first ? checkpoints->gap_first
                                                                       : 0);
    }
    struct tn_log_event event = {.kind = TN_LOG_EVENT_CHECKPOINT, .recovered = found};
    tn__replica_event(replica, group, &event);
    tn_log_status(group->log, replica->now, &status);
    tn_assert(status.committed >= found->committed && status.applied >= found->committed);
    if (status.retained == found->committed + 1) {
        tn__replica_drop_log(group, status.retained);
    }
    tn__replica_compare_members(group);
    tn__replica_look_executed(group);
}

/* The machines are loaded, or the copy was no good. */
static void look_at_load(struct tn__replica_group *group)
{
    struct tn__transfer *transfer = &group->executor->transfer;
    struct tn_log_recovered found;
    tn__executor_ask(group->executor); /* a machine may need several tries */
    if (!tn__executor_end_load(group->executor, &found)) {
        return;
    }
    tn__transfer_rest(transfer);
    if (found.committed > 0) {
        tn_mark("transfer: the machines are loaded");
        transfer->receiver.ended_at = group->replica->now;
        take_over(group, &found);
    } else {
        tn_mark("transfer: the copy could not be loaded");
        tn__replica_begin_transfer(group);
    }
}

/* Report the faults that a transfer has met. A damaged checkpoint is replaced by a new one as soon
 * as a later slot is executed. */
static void take_transfer_faults(struct tn__replica_group *group)
{
    const struct tn__replica_world *world = &group->replica->world;
    struct tn__checkpoints *checkpoints = &group->executor->checkpoints;
    struct tn__sender *sender = &group->executor->transfer.sender;
    struct tn__receiver *receiver = &group->executor->transfer.receiver;
    tn_assert(sender->faulty <= checkpoints->slot);
    if (sender->fault != TN_OK && world->transfer_failed != NULL) {
        world->transfer_failed(world->context, group->id, sender->faulty, sender->fault);
    }
    if (sender->export_fault != TN_OK && world->export_failed != NULL) {
        world->export_failed(world->context, group->id, sender->export_fault);
    }
    if (receiver->fault == TN_ERROR_VERSION) {
        tn__executor_halt(group->executor, TN_HALT_CHECKPOINT);
        tn__replica_wake_executor(group, true);
    } else if (receiver->fault != TN_OK && world->transfer_failed != NULL) {
        world->transfer_failed(world->context, group->id, 0, receiver->fault);
    }
    bool replaces = sender->fault != TN_OK && sender->faulty == checkpoints->slot;
    sender->fault = sender->export_fault = receiver->fault = TN_OK;
    if (replaces) {
        tn__checkpoints_ask(checkpoints, checkpoints->slot + 1);
        tn__replica_look_at_checkpoint(group);
        tn_mark("transfer: the sender cannot read its checkpoint");
    }
}

bool tn__replica_has_damaged_checkpoint(const struct tn__replica *replica)
{
    for (uint32_t i = 0; i < replica->groups_count; i++) {
        const struct tn__executor *executor = replica->groups[replica->order[i]].executor;
        if (executor != NULL && executor->checkpoints.slot != 0 &&
            executor->checkpoints.slot == executor->transfer.sender.faulty) {
            return true;
        }
    }
    return false;
}

/* The argument of tn__transfer_compare_links(). */
static tn_time find_quicker_link(struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__receiver *receiver = &group->executor->transfer.receiver;
    tn_member_set slow = tn__replica_slow_links(replica, tn__replica_self(replica));
    if (receiver->member >= TN_MEMBERS_MAX || (slow >> receiver->member & 1U) == 0) {
        return TN_TIME_NEVER;
    }
    uint32_t next = tn__replica_transfer_next(group, receiver->tried);
    if (next == TN_TRANSFER_NOBODY) {
        next = tn__replica_transfer_next(group, (tn_member_set)1 << receiver->member);
    }
    return next < TN_MEMBERS_MAX && (slow >> next & 1U) == 0 ? replica->health.links[next].probe_ns
                                                             : TN_TIME_NEVER;
}

/* Has the receiver work of its own, so that it does not wait for the sender? */
static bool is_receiver_busy(const struct tn__receiver *receiver)
{
    return receiver->state == TN_RECEIVER_COPIES ? receiver->next > receiver->kept
                                                 : receiver->state != TN_RECEIVER_RESTS;
}

/* The full members of the group but one, which is the receiver. */
static uint32_t count_senders(const struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    const struct tn__roster *roster = &replica->members.roster;
    tn_member_set others = tn__roster_members(roster) & group->peers & ~roster->witnesses &
                           ~tn__member_bit(tn__replica_self(replica));
    return (uint32_t)tn__larger(tn__members_in(others), 1);
}

/* K9: the sender has given up its file for space. On a slow link the receiver learns that only
 * after all that is queued for it, so the sender warns, too. */
static void report_outrun(struct tn__replica_group *group)
{
    const struct tn__replica *replica = group->replica;
    struct tn__sender *sender = &group->executor->transfer.sender;
    const struct tn__transfer_progress progress = {.stage = TN_TRANSFER_OUTRUN,
                                                   .is_sender = true,
                                                   .member = sender->job_member,
                                                   .slot = sender->slot};
    if (replica->now >= sender->quiet_until && progress.member < TN_MEMBERS_MAX &&
        (tn__replica_troubles(replica, progress.member) & TN_TROUBLE_BEHIND) != 0) {
        sender->quiet_until = replica->now + OUTRUN_REPORT_NS;
        tn__replica_transfer_report(group, &progress);
    }
}

void tn__replica_poll_transfer(struct tn__replica_group *group)
{
    struct tn__transfer *transfer = &group->executor->transfer;
    struct tn_log_status status;
    if (transfer->receiver.lacked == 0) {
        return;
    }
    tn_log_status(group->log, group->replica->now, &status);
    if (status.needs_checkpoint == 0 && status.committed >= status.ahead) {
        tn__transfer_caught_up(transfer, group->replica->now);
    }
}

void tn__replica_look_at_transfer(struct tn__replica_group *group)
{
    struct tn__executor *executor = group->executor;
    struct tn__transfer *transfer = &executor->transfer;
    struct tn_log_status status = {0};
    tn_time now = group->replica->now;
    if (transfer->receiver.state == TN_RECEIVER_LOADS) {
        look_at_load(group);
    } else if (transfer->receiver.state != TN_RECEIVER_RESTS) {
        tn_log_status(group->log, now, &status);
        bool needs = status.needs_checkpoint != 0 && tn__executor_halted(executor) == TN_HALT_NONE;
        tn__transfer_follow(transfer, needs, status.committed, now);
    }
    if (group->replica->disk_budget.is_short) {
        tn__transfer_remove_leftover(transfer);
    }
    transfer->receiver.is_paused = group->replica->disk_budget.is_outdated ||
                                   (tn__checkpoints_are_saving(&executor->checkpoints) &&
                                    tn__disk_budget_is_scarce(&group->replica->disk_budget));
    transfer->sender.needs_space = tn__disk_budget_waits(&group->replica->disk_budget);
    transfer->sender.waits_since = group->replica->disk_budget.waits_since;
    transfer->sender.paused_at = &group->replica->copy_paused_at;
    transfer->sender.senders_count = transfer->sender.needs_space ? count_senders(group) : 0;
    transfer->sender.newest = executor->checkpoints.slot;
    transfer->sender.random = group->replica->random;
    uint64_t held = tn__transfer_hold(transfer);
    bool works = tn__transfer_look(transfer, status.committed, now);
    if (tn__transfer_hold(transfer) > held) {
        if (transfer->sender.needs_space && transfer->sender.id == 0) {
            report_outrun(group);
        }
        tn__replica_shorten_log(group);
    }
    take_transfer_faults(group);
    if (transfer->receiver.state == TN_RECEIVER_COPIES) {
        tn__transfer_compare_links(transfer, find_quicker_link(group), now);
    }
    if (transfer->receiver.state == TN_RECEIVER_WHOLE) { /* no further value would end its wait */
        tn__checkpoints_stop_waiting(&executor->checkpoints);
        tn__replica_look_at_checkpoint(group);
    }
    if (tn__transfer_may_load(transfer) && !tn__digest_has_work(&executor->digest) &&
        tn__executor_begin_load(executor)) {
        tn__transfer_loads(transfer);
        works = true;
    }
    tn__log_set_copying(group->log, is_receiver_busy(&transfer->receiver), now);
    if (works) {
        tn__executor_ask(executor);
        tn__replica_wake_executor(group, true);
    }
}

void tn__replica_begin_transfer(struct tn__replica_group *group)
{
    struct tn_log_status status;
    tn_time now = group->replica->now;
    tn_log_status(group->log, now, &status);
    if (tn__executor_can_load(group->executor) &&
        tn__executor_halted(group->executor) == TN_HALT_NONE) {
        tn__transfer_begin(&group->executor->transfer, status.committed, now);
    } /* else the world says what is wrong */
}

/* Would the next checkpoint drop the slot? Only then does the member need the log that is kept for
 * those that have copied a checkpoint. All members ask for slots now and then. */
static bool is_far_behind(const struct tn__replica_group *group, uint64_t slot, uint64_t committed)
{
    uint64_t keep = tn__checkpoints_tail(&group->executor->checkpoints);
    return slot < committed && committed - slot > keep;
}

void tn__replica_transfer_message(struct tn__replica_group *group,
                                  const struct tn_log_message *message, const void *bytes,
                                  uint32_t count)
{
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    if (group->is_witnessed) {
        return; /* X6: its checkpoint has no state */
    }
    if (group->executor == NULL || status.state == TN_LOG_STATE_STOPPED) {
        return; /* C3: what a member has that differs from a majority must not spread */
    }
    if (tn__executor_halted(group->executor) == TN_HALT_DIFFERS) {
        return; /* C5: likewise */
    }
    if (message->kind == TN_LOG_FETCH) {
        if (is_far_behind(group, message->slot, status.committed)) {
            tn__transfer_heard(&group->executor->transfer, group->replica->now);
        }
        return;
    }
    atomic_store(&group->executor->files.log_end, tn__larger(status.proposed, status.recovery_end));
    tn__transfer_message(&group->executor->transfer, message, bytes, count, group->replica->now);
    tn__replica_look_at_transfer(group);
    tn__replica_follow(group->replica, group);
}
