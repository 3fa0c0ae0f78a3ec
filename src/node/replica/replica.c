/* The replica as a whole: leases, members, and what comes back to the node itself. The header has
 * the theory, replica_logs.c the groups. */
#include "node/replica/replica.h"

#include <string.h>

#include "common/base/assert.h"
#include "paxos/lease/lease_intervals.h"
#include "paxos/lease/lease_locks.h"
#include "paxos/lease/quorum.h"
#include "node/replica/members/replica_date.h"
#include "node/replica/members/replica_refounding.h"
#include "node/replica/peers/replica_delays.h"
#include "node/replica/peers/replica_health.h"
#include "node/replica/peers/replica_links.h"
#include "node/replica/peers/replica_relay.h"
#include "node/replica/replica_give_way.h"
#include "node/replica/replica_release.h"
#include "node/replica/replica_stop.h"
#include "paxos/wire/codec.h"

/* Messages of leases that wait for the node file, and of each group for its log. */
#define WAITING_ITEMS 4096U
#define WAITING_OF_A_GROUP 4U
#define WAITING_ENTRIES (8U * TN_LOG_RUN_MAX)

/* What the steps of one event send to the node itself. */
#define OWN_MESSAGES (2U * TN_EFFECT_MESSAGES_MAX + 2U * TN_LOG_EFFECT_MESSAGES_MAX)
#define OWN_ENTRIES (4U * TN_LOG_RUN_MAX)

_Static_assert((WAITING_ENTRIES & (WAITING_ENTRIES - 1)) == 0, "a ring");
_Static_assert((OWN_ENTRIES & (OWN_ENTRIES - 1)) == 0, "a ring");

/* ---- Memory ---------------------------------------------------------------------------------- */

static size_t padded(size_t bytes)
{
    return (bytes + 63) / 64 * 64;
}

static uint32_t waiting_slots(uint32_t groups_max)
{
    return WAITING_ITEMS + WAITING_OF_A_GROUP * groups_max;
}

static size_t ring_bytes(uint32_t slots, uint32_t entries)
{
    return padded(slots * sizeof(struct tn__outbox_slot)) +
           padded(entries * sizeof(struct tn_log_entry));
}

size_t tn__replica_size(uint32_t groups_max)
{
    tn_assert(groups_max <= TN_GROUPS_MAX);
    return padded(sizeof(struct tn__replica)) +
           padded(groups_max * sizeof(struct tn__replica_group)) +
           2 * padded(groups_max * sizeof(uint32_t)) +
           padded(groups_max * sizeof(struct tn__heap_entry)) +
           ring_bytes(waiting_slots(groups_max), groups_max == 0 ? 0 : WAITING_ENTRIES) +
           ring_bytes(OWN_MESSAGES, groups_max == 0 ? 0 : OWN_ENTRIES);
}

static void *carve(uint8_t **memory, size_t bytes)
{
    void *part = *memory;
    tn_assert((uintptr_t)part % 64 == 0);
    *memory += padded(bytes);
    return part;
}

static void carve_ring(uint8_t **memory, struct tn__outbox_ring *ring, uint32_t slots,
                       uint32_t entries)
{
    ring->slots_count = slots;
    ring->entries_count = entries;
    ring->slots = carve(memory, slots * sizeof(struct tn__outbox_slot));
    ring->entries = carve(memory, entries * sizeof(struct tn_log_entry));
}

static uint64_t counter_seen(void *context)
{
    const struct tn__replica *replica = context;
    struct tn_lease_status status = {0};
    if (replica->lease != NULL) {
        tn_lease_status(replica->lease, 0, &status);
    }
    return status.counter;
}

static bool send_frame(void *context, uint32_t member, enum tn__channel channel,
                       struct tn__buffer *frame)
{
    const struct tn__replica *replica = context;
    return replica->world.send(replica->world.context, member, channel, frame);
}

/* ---- Life ------------------------------------------------------------------------------------ */

struct tn__replica *tn__replica_init(void *memory, const struct tn__replica_options *options)
{
    const struct tn__replica_world *world = &options->world;
    uint32_t groups_max = options->groups_max;
    tn_assert(memory != NULL && (uintptr_t)memory % 64 == 0);
    tn_assert(options->frames.self < options->frames.members_count);
    tn_assert(options->frames.members_count <= TN__FRAMES_MEMBERS_MAX);
    tn_assert(world->send != NULL && (options->lease == NULL || world->notify_lease != NULL));
    tn_assert(options->lease == NULL || world->write_node_file != NULL);
    tn_assert(groups_max == 0 || (world->write != NULL && world->read != NULL));
    uint8_t *rest = memory;
    struct tn__replica *replica = carve(&rest, sizeof(*replica));
    /* The last part is written before it is read: most of the memory is left as it is. */
    memset(replica, 0, offsetof(struct tn__replica, items));
    replica->world = *world;
    replica->watch = options->watch;
    replica->frames.options = options->frames;
    for (uint32_t channel = 0; channel < TN_CHANNELS_END; channel++) {
        replica->frames.connected[channel] = options->frames.connected;
    }
    replica->frames.send = send_frame;
    replica->frames.counter = counter_seen;
    replica->frames.context = replica;
    replica->notes = options->notes != NULL ? options->notes : &replica->notes_here;
    replica->lease = options->lease;
    replica->look_at = TN_TIME_NEVER;
    replica->stops_due_at = TN_TIME_NEVER;
    replica->members.look_at = TN_TIME_NEVER;
    replica->members.group = TN_NO_GROUP;
    replica->members.date_ns = options->date_ns;
    replica->members.places = options->places != 0 ? options->places : TN_MEMBERS_MAX;
    replica->frames.level = options->level != 0 ? options->level : TN_FEATURE_LEVEL_FLOOR;
    tn__levels_init(&replica->levels,
                    options->level_known != 0 ? options->level_known : TN_FEATURE_LEVEL,
                    replica->frames.level, options->frames.restart_word);
    memset(replica->frames.versions, tn__protocol_of_level(replica->levels.known),
           sizeof(replica->frames.versions));
    memcpy(replica->lease_ns, options->lease_ns, sizeof(replica->lease_ns));
    replica->witness_bytes_max =
        options->witness_bytes_max != 0 ? options->witness_bytes_max : TN_WITNESS_BYTES_DEFAULT;
    replica->budget =
        tn__value_budget_of(options->value_budget_bytes != 0 ? options->value_budget_bytes
                                                             : TN_VALUE_BUDGET_BYTES_DEFAULT);
    replica->groups_max = groups_max;
    replica->groups = carve(&rest, groups_max * sizeof(struct tn__replica_group));
    replica->order = carve(&rest, groups_max * sizeof(uint32_t));
    replica->heap_places = carve(&rest, groups_max * sizeof(uint32_t));
    replica->heap_entries = carve(&rest, groups_max * sizeof(struct tn__heap_entry));
    memset(replica->groups, 0, (size_t)(rest - (uint8_t *)replica->groups));
    carve_ring(&rest, &replica->outbox.waiting, waiting_slots(groups_max),
               groups_max == 0 ? 0 : WAITING_ENTRIES);
    carve_ring(&rest, &replica->outbox.own, OWN_MESSAGES, groups_max == 0 ? 0 : OWN_ENTRIES);
    tn_assert((size_t)(rest - (uint8_t *)memory) == tn__replica_size(groups_max));
    if (replica->lease != NULL) {
        struct tn_lease_status status;
        tn_lease_status(replica->lease, 0, &status);
        tn_assert(status.self == options->frames.self);
        tn__replica_begin_times(replica);
        tn__lease_use_tags(replica->lease);
        tn__lease_limit_yielding(replica->lease, tn__replica_may_yield, replica);
    }
    return replica;
}

void tn__replica_free(struct tn__replica *replica)
{
    if (replica != NULL) {
        for (uint32_t i = 0; i < replica->groups_count; i++) {
            /* Calls would be lost: the world has removed the groups that take some. */
            tn_assert(replica->groups[replica->order[i]].proposals == NULL);
        }
        tn__memory_free(replica->frames.options.memory, replica->members.placements);
        tn__cluster_log_free(&replica->members.cluster_log);
        tn__health_free(&replica->health, replica->frames.options.memory);
        tn__frames_free(&replica->frames);
    }
}

/* The clock is read after each event, but not always in the order in which events are given. */
void tn__replica_enter(struct tn__replica *replica, tn_time now, uint64_t random)
{
    tn_assert(replica->outbox.ready.first == NULL);
    if (now > replica->now + TN_LATE_TIMER_NS && replica->lease != NULL) {
        tn__replica_paused(replica, tn_lease_deadline(replica->lease), now);
    }
    replica->now = now > replica->now ? now : replica->now;
    replica->random = random;
}

uint64_t tn__replica_dropped(const struct tn__replica *replica)
{
    return replica->outbox.dropped;
}

void tn__replica_check(const struct tn__replica *replica)
{
    tn__frames_check(&replica->frames);
    tn__outbox_check(&replica->outbox);
    tn__levels_check(&replica->levels);
    tn_assert(replica->heap_count <= replica->groups_count);
    tn_assert(replica->groups_count <= replica->groups_max);
    for (const struct tn__call *call = replica->ended; call != NULL; call = call->next) {
        tn_assert(call->place == TN_CALL_OUT && call->error != 0);
    }
    uint32_t waiting = tn__outbox_check_line(&replica->node_file);
    waiting += tn__replica_check_groups(replica);
    tn_assert(replica->outbox.waiting.used == waiting);
}

/* ---- Steps of the lease machine -------------------------------------------------------------- */

static void send_item(struct tn__replica *replica, tn_member_set to,
                      const struct tn_message *message)
{
    if (replica->watch.item != NULL) {
        replica->watch.item(replica->watch.context, to, message);
    }
    tn__frames_add_item(&replica->frames, to, message);
    tn__replica_relay_item(replica, to, message);
}

static tn_member_set own_bit(const struct tn__replica *replica)
{
    return tn__member_bit(replica->frames.options.self);
}

static void post_item(struct tn__replica *replica, const struct tn_message *message)
{
    struct tn__outbox_slot *kept;
    tn_member_set now = tn__outbox_post(&replica->outbox, &replica->node_file, message->after,
                                        message->to, own_bit(replica), NULL, 0, &kept);
    if (now != 0) {
        send_item(replica, now, message);
    }
    if (kept != NULL) {
        kept->item = *message;
        kept->item.to = message->to & ~now;
    }
}

static void step_lease(struct tn__replica *replica, const struct tn_event *event)
{
    struct tn_effects *effects = &replica->effects;
    const struct tn__replica_world *world = &replica->world;
    tn_lease_step(replica->lease, event, effects);
    tn_assert(effects->records_count <= TN_EFFECT_RECORDS_MAX);
    tn_assert(effects->messages_count <= TN_EFFECT_MESSAGES_MAX);
    tn_assert(effects->notices_count <= TN_EFFECT_NOTICES_MAX);
    if (event->kind == TN_EVENT_WRITTEN) {
        tn__outbox_written(&replica->outbox, &replica->node_file, event->write);
    }
    for (uint32_t i = 0; i < effects->records_count; i++) {
        tn_assert(effects->records[i].write > replica->node_file.appended);
        replica->node_file.appended = effects->records[i].write;
        world->write_node_file(world->context, &effects->records[i]);
    }
    for (uint32_t i = 0; i < effects->messages_count; i++) {
        post_item(replica, &effects->messages[i]);
    }
    for (uint32_t i = 0; i < effects->notices_count; i++) {
        world->notify_lease(world->context, &effects->notices[i]);
        if (replica->groups_count > 0) {
            tn__replica_lead(replica, &effects->notices[i]);
        }
    }
}

/* Items that are ready, from this one on: those to others are sent, those to the node itself make
 * one frame. It needs no random number: the machine has taken in that of the cause. */
static void run_items(struct tn__replica *replica, struct tn__outbox_slot *slot)
{
    struct tn__outbox *outbox = &replica->outbox;
    uint32_t count = 0;
    while (slot != NULL) {
        tn_member_set self = own_bit(replica);
        if ((slot->item.to & ~self) != 0) {
            send_item(replica, slot->item.to & ~self, &slot->item);
        }
        if ((slot->item.to & self) != 0) {
            replica->items[count] = slot->item;
            replica->items[count].from = (uint8_t)replica->frames.options.self;
            count += !tn__replica_refuses_lease(replica, &slot->item);
        }
        tn_assert(slot->line == &replica->node_file && count <= TN_FRAME_ITEMS_MAX);
        tn__outbox_free(outbox, slot, false);
        const struct tn__outbox_slot *next = outbox->ready.first;
        bool more = next != NULL && next->line == &replica->node_file && count < TN_FRAME_ITEMS_MAX;
        slot = more ? tn__outbox_next(outbox) : NULL;
    }
    struct tn_event event = {
        .kind = TN_EVENT_FRAME,
        .from = replica->frames.options.self,
        .now = replica->now,
        .restart_word = replica->frames.options.restart_word,
        .items = replica->items,
        .items_count = count,
    };
    if (count > 0) {
        step_lease(replica, &event);
    }
}

void tn__replica_run(struct tn__replica *replica)
{
    struct tn__outbox_slot *slot;
    while ((slot = tn__outbox_next(&replica->outbox)) != NULL) {
        if (slot->line == &replica->node_file) {
            run_items(replica, slot);
        } else {
            tn__replica_run_message(replica, slot);
        }
    }
}

void tn__replica_lease(struct tn__replica *replica, const struct tn_event *event)
{
    tn_assert(replica->lease != NULL && replica->outbox.ready.first == NULL);
    tn__replica_enter(replica, event->now, event->random);
    struct tn_event held_back;
    struct tn_request request;
    if (event->kind == TN_EVENT_REQUEST && replica->groups_count > 0) {
        request = *event->request;
        held_back = *event;
        held_back.request = &request;
        event = &held_back;
        tn__replica_hold_back(replica, &request);
    }
    if (replica->watch.lease_event != NULL) {
        replica->watch.lease_event(replica->watch.context, event);
    }
    if (event->kind == TN_EVENT_WRITE_FAILED) {
        /* F4: what waited for the write is never sent. Nor is what waited for an earlier one: that
         * was passed over in favour of this one, and a later write may hold less than either. */
        tn__outbox_fail(&replica->outbox, &replica->node_file, event->write);
    }
    step_lease(replica, event);
    tn__replica_run(replica);
    if (event->kind == TN_EVENT_TIMER && replica->stops_due_at <= event->now) {
        tn__replica_poll_stops(replica);
    }
    if (event->kind == TN_EVENT_TIMER && replica->look_at <= event->now) {
        tn__replica_look_at_leases(replica);
    }
    if (event->kind == TN_EVENT_TIMER && replica->members.look_at <= event->now) {
        tn__replica_do_members(replica);
    }
}

tn_time tn__replica_lease_deadline(const struct tn__replica *replica)
{
    tn_time deadline = tn_lease_deadline(replica->lease);
    deadline = replica->look_at < deadline ? replica->look_at : deadline;
    deadline = replica->stops_due_at < deadline ? replica->stops_due_at : deadline;
    return replica->members.look_at < deadline ? replica->members.look_at : deadline;
}

/* ---- Members --------------------------------------------------------------------------------- */

static enum tn__frame_fault take_items(struct tn__replica *replica, uint32_t member,
                                       const uint8_t *bytes, const struct tn__frame_header *header)
{
    if (replica->lease == NULL) {
        return TN_FRAME_FAULT_KIND;
    }
    enum tn__frame_fault fault =
        tn__frame_items_read(bytes, header, (uint8_t)member, replica->items);
    if (fault != TN_FRAME_FAULT_NONE) {
        return fault;
    }
    replica->frames.options.counters->items_in += header->items_count;
    uint32_t count = 0;
    for (uint32_t i = 0; i < header->items_count; i++) {
        if (!tn__replica_refuses_lease(replica, &replica->items[i]) && count++ != i) {
            replica->items[count - 1] = replica->items[i];
        }
    }
    struct tn_event event = {
        .kind = TN_EVENT_FRAME,
        .from = member,
        .now = replica->now,
        .random = replica->random,
        .restart_word = header->restart_word,
        .counter = header->counter,
        .items = replica->items,
        .items_count = count,
    };
    tn__replica_lease(replica, &event);
    return TN_FRAME_FAULT_NONE;
}

/* False: the note is malformed. */
static bool take_note_frame(struct tn__replica *replica, uint32_t member, struct tn__span note)
{
    if (tn__is_way_note(note)) {
        return tn__replica_take_way_note(replica, member, note);
    }
    if (tn__is_link_note(note)) {
        return tn__replica_take_link_note(replica, member, note);
    }
    if (tn__is_relay_note(note)) {
        return tn__replica_take_relay_note(replica, member, note);
    }
    if (tn__is_end_note(note)) {
        return tn__replica_take_end_note(replica, member, note);
    }
    if (tn__is_delay_report(note)) {
        return tn__replica_take_delay_report(replica, member, note);
    }
    if (tn__health_is_note(note) || tn__is_group_report(note)) {
        return member < TN_MEMBERS_MAX && tn__replica_take_report(replica, member, note);
    }
    return replica->world.note == NULL ||
           replica->world.note(replica->world.context, replica->frames.options.members[member],
                               note);
}

enum tn__frame_fault tn__replica_frame(struct tn__replica *replica, uint32_t member,
                                       const uint8_t *bytes, const struct tn__frame_header *header,
                                       tn_time now, uint64_t random)
{
    tn__replica_enter(replica, now, random);
    tn_assert(member < replica->frames.options.members_count);
    tn_assert(replica->outbox.ready.first == NULL);
    if (header->sender != replica->frames.options.members[member]) {
        return TN_FRAME_FAULT_SENDER; /* it has left, and its place may have another member */
    }
    if (header->level > replica->levels.known) {
        return TN_FRAME_FAULT_PROTOCOL;
    }
    if (header->kind == TN_FRAME_LEVEL) {
        return tn__replica_take_level_message(replica, member, bytes);
    }
    if (header->level > replica->levels.used && !tn__replica_takes_level(replica, header->level)) {
        if (header->kind == TN_FRAME_NOTE && member < TN_MEMBERS_MAX) {
            tn__health_forget(&replica->health, member); /* Z4: this may be a newer report */
        }
        return TN_FRAME_FAULT_NONE; /* U5: a network may lose it, too */
    }
    if (header->level == replica->levels.used && member < TN_MEMBERS_MAX) {
        replica->health.below_level &= ~tn__member_bit(member);
    }
    if (member < TN_MEMBERS_MAX && (replica->health.below_level >> member & 1U) != 0 &&
        header->kind != TN_FRAME_NOTE) {
        return TN_FRAME_FAULT_NONE; /* it drops the answers, so its ballots only block others */
    }
    if (header->kind == TN_FRAME_ITEMS) {
        return take_items(replica, member, bytes, header);
    }
    if (header->kind == TN_FRAME_LOG) {
        return tn__replica_take_messages(replica, member, bytes, header);
    }
    if (header->kind == TN_FRAME_NOTE) {
        const struct tn__span note = {bytes + TN_FRAME_HEADER_BYTES,
                                      header->length - TN_FRAME_HEADER_BYTES};
        return take_note_frame(replica, member, note) ? TN_FRAME_FAULT_NONE : TN_FRAME_FAULT_ITEM;
    }
    return TN_FRAME_FAULT_KIND;
}

void tn__replica_connected(struct tn__replica *replica, uint32_t member, uint64_t restart_word,
                           uint64_t counter, const struct tn__program *program, tn_time now,
                           uint64_t random)
{
    tn_assert(restart_word != 0);
    tn__replica_enter(replica, now, random);
    tn__frames_connected(&replica->frames, member, TN_CHANNEL_CONTROL);
    replica->frames.awaits_bulk |= replica->groups_count > 0 ? 1U << member : 0;
    if (member < TN_MEMBERS_MAX) {
        replica->members.seen_at[member] = replica->now;
        tn__replica_follow_date(replica, member, program);
        tn__health_connected(&replica->health.links[member], restart_word, replica->now,
                             tn__replica_shortest_lease(replica));
    }
    tn__replica_announced(replica, member, program);
    memcpy(replica->asked_ns[member], program->asked_ns, sizeof(program->asked_ns));
    tn__replica_follow_times(replica);
    struct tn_event event = {
        .kind = TN_EVENT_CONNECTED,
        .from = member,
        .now = now,
        .random = random,
        .restart_word = restart_word,
        .counter = counter,
    };
    if (replica->lease != NULL) {
        tn__replica_lease(replica, &event);
    }
}

void tn__replica_disconnected(struct tn__replica *replica, uint32_t member)
{
    tn__frames_disconnected(&replica->frames, member);
    if (member < TN_MEMBERS_MAX) {
        tn__levels_disconnected(&replica->levels, member);
        replica->members.seen_at[member] = replica->now;
        tn__health_forget(&replica->health, member);
        tn__round_trips_forget(&replica->round_trips, member);
        tn__bulk_links_disconnected(&replica->links, member);
        tn__health_disconnected(&replica->health.links[member]);
        replica->left |= tn__member_bit(member);
    }
}

void tn__replica_round_trip(struct tn__replica *replica, uint32_t member, tn_time sample_ns,
                            tn_time now, uint64_t random)
{
    tn_assert(member != tn__replica_self(replica));
    tn__replica_enter(replica, now, random);
    tn__round_trips_add(&replica->round_trips, member, sample_ns);
    replica->round_trips.has_relays = tn__replica_has_relays(replica);
    if (replica->round_trips.to[member].samples_count == TN_ROUND_TRIP_SAMPLES) {
        /* It has had two seconds and five round trips. A member without groups makes none. */
        replica->frames.awaits_bulk &= ~tn__member_bit(member);
    }
    const struct tn__round_trip *trip = &replica->round_trips.to[member];
    struct tn__link_health *link = &replica->health.links[member];
    tn__health_heard(link, trip->least_ns, replica->now);
    if ((replica->links.pings.members >> member & 1U) == 0) { /* it gets no bulk pings */
        tn__wait_clock_stop(&link->clock, trip->median_ns - link->distance_ns, replica->now,
                            tn__replica_shortest_lease(replica));
    }
}

void tn__replica_flush(struct tn__replica *replica)
{
    tn_assert(replica->outbox.ready.first == NULL);
    tn__frames_flush(&replica->frames);
    tn__replica_send_bulk_pings(replica);
}
