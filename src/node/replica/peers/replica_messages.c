/* A frame of log messages has arrived. It is one sweep (sweep.h) over the groups that it names. */
#include "node/replica/replica.h"

#include <string.h>

#include "node/replica/apply/replica_replay.h"
#include "node/replica/candidacy.h"
#include "node/replica/members/replica_placements.h"
#include "node/replica/peers/replica_delays.h"
#include "node/replica/peers/replica_status.h"
#include "node/replica/durable/replica_witness.h"
#include "node/replica/replica_stop.h"
#include "paxos/wire/log_codec.h"

/* S4: the leader of a free group has no lease to lose. Heartbeats that trickle out of its saturated
 * uplink would hold off the election, and its report that it gives way waits behind them. */
static bool is_stale_heartbeat(const struct tn__replica_group *group,
                               const struct tn_log_message *message)
{
    if (message->kind != TN_LOG_HEARTBEAT || group->table >= 0) {
        return false;
    }
    struct tn_log_status status;
    tn_log_status(group->log, group->replica->now, &status);
    return tn__replica_is_late_for_majority(group->replica, message->from, status.voters,
                                            tn__log_election_ns(group->log) / 2) &&
           tn__replica_why_not_lead(group, false) == TN_UNFIT_NONE && tn__log_is_able(group->log);
}

/* The payloads of the message that was read go into one block, which the group's list holds, and
 * their handles into the entries. False: no memory; the message is lost, as on any network. */
static bool take_payloads(struct tn__replica *replica, const struct tn__replica_group *group,
                          uint32_t count)
{
    struct tn_log_entry *entries = replica->entries;
    size_t bytes = 0;
    uint32_t held = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (entries[i].value.kind == TN_LOG_VALUE_PAYLOAD) {
            bytes += TN_PAYLOAD_LEAD_BYTES + entries[i].value.bytes;
            held += 1;
        }
    }
    if (held == 0) {
        return true;
    }
    struct tn__block *block = tn__block_make(replica->frames.options.memory, bytes);
    if (block == NULL) {
        return false;
    }
    uint8_t *at = tn__block_bytes(block);
    for (uint32_t i = 0; i < count; i++) {
        struct tn_log_value *value = &entries[i].value;
        if (value->kind == TN_LOG_VALUE_PAYLOAD) {
            value->handle = tn__block_place(block, at);
            memcpy(at + TN_PAYLOAD_LEAD_BYTES, replica->payloads[i], value->bytes);
            at += TN_PAYLOAD_LEAD_BYTES + value->bytes;
        }
    }
    tn__block_hold(group->held, block, held);
    tn__block_release(block);
    return true;
}

static bool is_for_log_machine(struct tn__replica_group *group, struct tn_log_message *message)
{
    return tn__replica_counts(group, message->from, message->kind) &&
           tn__replica_admits(group, message) && !is_stale_heartbeat(group, message) &&
           !tn__replica_awaits_naming(group, message);
}

/* Find the groups that the frame names. A single message has no later one to fetch for. */
static void begin_sweep(struct tn__replica *replica, struct tn__log_reader reader)
{
    uint32_t id;
    bool is_many = reader.left > 1;
    tn__sweep_begin(&replica->sweep, TN_LOG_EVENT_MESSAGE);
    while (is_many && tn__log_reader_skip(&reader, &id)) {
        tn__sweep_add(&replica->sweep, tn__replica_here(replica, id));
    }
}

enum tn__frame_fault tn__replica_take_messages(struct tn__replica *replica, uint32_t member,
                                               const uint8_t *bytes,
                                               const struct tn__frame_header *header)
{
    struct tn_node_counters *counters = replica->frames.options.counters;
    struct tn__log_reader reader;
    struct tn_log_message message;
    bool is_counted = false; /* the frame, as traffic of the bulk connection */
    tn__log_reader_begin(&reader, bytes, header);
    begin_sweep(replica, reader);
    while (tn__log_reader_next(&reader, &message, replica->entries, replica->payloads)) {
        (void)tn__sweep_next(&replica->sweep); /* only the checked message names the group */
        if (!is_counted && tn__frames_is_bulk(message.kind) && member < TN_MEMBERS_MAX) {
            tn__bulk_links_arriving(&replica->links, member, header->length, true, replica->now);
            is_counted = true;
        }
        if (message.kind == TN_LOG_CLOSING || message.kind == TN_LOG_CLOSING_ANSWER) {
            tn__replica_take_closing(replica, member, &message);
            counters->log_messages_in += 1;
            continue;
        }
        struct tn__replica_group *group = tn__replica_here(replica, message.group);
        if (group == NULL && replica->world.stray != NULL) {
            replica->world.stray(replica->world.context, member, message.group);
        }
        if (group == NULL) {
            tn__replica_want_group(replica, message.group);
        }
        if (group != NULL && (group->peers >> member & 1U) == 0) {
            group = NULL; /* G8: one of the two is outside the group */
        }
        message.from = (uint8_t)member;
        if (group != NULL &&
            (message.kind == TN_LOG_STATUS_QUERY || message.kind == TN_LOG_STATUS)) {
            tn__replica_take_status(group, &message);
            counters->log_messages_in += 1;
            continue;
        }
        if (group != NULL &&
            (message.kind == TN_LOG_CHECKPOINT_ASK || message.kind == TN_LOG_CHECKPOINT_PIECE)) {
            tn__replica_transfer_message(group, &message, replica->payloads[0],
                                         message.entries_count > 0 ? replica->entries[0].value.bytes
                                                                   : 0);
            counters->log_messages_in += 1;
            continue;
        }
        if (group != NULL && message.kind == TN_LOG_FETCH) {
            tn__replica_transfer_message(group, &message, NULL, 0);
        }
        if (group == NULL || !is_for_log_machine(group, &message) ||
            !take_payloads(replica, group, message.entries_count)) {
            counters->log_messages_stray += 1;
            continue;
        }
        struct tn_log_event event = {
            .kind = TN_LOG_EVENT_MESSAGE,
            .from = member,
            .restart_word = header->restart_word,
            .message = &message,
            .entries = replica->entries,
            .entries_count = message.entries_count,
        };
        tn__replica_event(replica, group, &event);
        tn__replica_find_replay_end(group);
        counters->log_messages_in += 1;
    }
    return reader.fault;
}
