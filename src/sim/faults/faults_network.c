/* Faults of the network: the faults of each frame, and the episodes that cut, slow and turn. */
#include <string.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/base/numbers.h"
#include "sim/faults/faults_internal.h"
#include "paxos/wire/frame.h"

#define LENGTH_OFFSET 8U /* of a frame's length field (paxos/wire/frame.h) */
#define BURST_LOSS_PPM 900000U

/* SLOW_LINK: so many bytes pass in a usual delay, of leases and of logs. */
#define SLOW_LEASE_BYTES 64U
#define SLOW_LOG_BYTES 2048U

/* No connection ends by a shorter outage (faults_connections.c). */
#define SHORT_OUTAGE_NS (5 * TN_SECOND / 2)

static struct tn__faults_link *link_of(struct tn__faults *faults,
                                       const struct tn__world_frame *frame)
{
    const struct tn__world_process *processes = faults->world->processes;
    return &faults->links[processes[frame->from].member][processes[frame->to].member];
}

/* The part of a delay that is picked for each frame or ping. */
static tn_time pick_delay(struct tn__faults *faults, uint32_t from, uint32_t to)
{
    tn_time delay = faults->options.delay_ns;
    uint32_t ppm = faults->options.trouble_ppm;
    if (tn__faults_strikes(faults, TN_FAULT_TAIL, ppm)) {
        return delay * (10 + tn__faults_below(faults, 200));
    }
    if (tn__faults_ails(faults, TN_FAULT_SLOW_NODE, to) ||
        tn__faults_ails(faults, TN_FAULT_SLOW_NODE, from)) {
        return 1 + tn__faults_below(faults, 100 * delay);
    }
    return delay / 2 + tn__faults_below(faults, delay) + 1;
}

static tn_time delay_of(struct tn__faults *faults, const struct tn__world_frame *frame)
{
    if (tn__faults_strikes(faults, TN_FAULT_PARKED, faults->options.trouble_ppm / 4)) {
        return 1 + tn__faults_below(
                       faults, 8 * (faults->table->acceptor_ns + faults->table->restart_wait_ns));
    }
    return pick_delay(faults, frame->from, frame->to);
}

tn_time tn__faults_ping_delay(struct tn__faults *faults, uint32_t from, uint32_t to)
{
    tn_time free_at = faults->links[from][to].free_at;
    tn_time wait = free_at > faults->world->now ? free_at - faults->world->now : 0;
    return wait + tn__faults_control_wait(faults, from, to) +
           tn__faults_route_delay(faults, from, to) + pick_delay(faults, from, to);
}

/* For how long a frame waits for a flapping link; 0: it passes now, or is lost. A connection that
 * outlasts an outage loses nothing, as TCP sends it again. Before the healing, frames are lost. */
static tn_time find_outage_wait(const struct tn__faults *faults,
                                const struct tn__world_frame *frame)
{
    const struct tn__world *world = faults->world;
    uint32_t from = world->processes[frame->from].member;
    uint32_t to = world->processes[frame->to].member;
    const struct tn__flapping *ends[] = {&world->conditions.of[from].links,
                                         &world->conditions.of[to].links};
    if (!faults->is_calm || tn__faults_stays_cut(faults, from, to) ||
        tn__larger(ends[0]->down_ns, ends[1]->down_ns) >= SHORT_OUTAGE_NS) {
        return 0;
    }
    return tn__larger(tn__flapping_down_for(ends[0], world->now),
                      tn__flapping_down_for(ends[1], world->now));
}

/* Frames of a link keep their order, as those of one connection do. */
static tn_time arrival(struct tn__faults *faults, const struct tn__world_frame *frame)
{
    tn_time now = faults->world->now;
    tn_time at = now + delay_of(faults, frame);
    struct tn__faults_link *link = link_of(faults, frame);
    if (faults->network == TN_FAULT_LIFO) {
        faults->hits[TN_FAULT_LIFO]++;
        return faults->network_end + (faults->network_end - now);
    }
    if (faults->network == TN_FAULT_SLOW_LINK) {
        tn_time begins = link->free_at > now ? link->free_at : now;
        link->free_at = begins + faults->options.delay_ns * frame->bytes_count /
                                     (frame->of_lease ? SLOW_LEASE_BYTES : SLOW_LOG_BYTES);
        faults->hits[TN_FAULT_SLOW_LINK]++;
        at = link->free_at + (at - now);
    }
    bool is_held_up = at - now > 8 * faults->options.delay_ns;
    at += tn__faults_route_delay(faults, faults->world->processes[frame->from].member, frame->to);
    at += find_outage_wait(faults, frame);
    if (is_held_up) {
        return at; /* held up alone: the connection was lost, and made anew behind it */
    }
    if (tn__faults_strikes(faults, TN_FAULT_REORDER, 300000)) {
        return at;
    }
    tn_time *last_at =
        frame->is_bulk && faults->options.has_two_channels ? &link->last_bulk_at : &link->last_at;
    *last_at = at <= *last_at ? *last_at + 1 : at;
    return *last_at;
}

static enum tn__fault link_loss_of(const struct tn__faults *faults,
                                   const struct tn__world_frame *frame)
{
    uint32_t from = faults->world->processes[frame->from].member;
    uint32_t to = faults->world->processes[frame->to].member;
    if (frame->bytes_count > TN_FAULTS_SHORT_BYTES &&
        tn__faults_on_link(faults, TN_FAULT_LOSES_LONG, from, to) != 0) {
        return TN_FAULT_LOSES_LONG;
    }
    tn_member_set jams = frame->is_bulk ? ~faults->jams_control : faults->jams_control;
    bool is_jammed = (tn__faults_on_link(faults, TN_FAULT_JAMMED, from, to) & jams) != 0;
    return is_jammed ? TN_FAULT_JAMMED : TN_FAULTS_COUNT;
}

bool tn__faults_blocks(const struct tn__faults *faults, const struct tn__world_frame *frame)
{
    return tn__faults_is_cut(faults, frame->from, frame->to) ||
           link_loss_of(faults, frame) != TN_FAULTS_COUNT;
}

static enum tn__fault loss_of(struct tn__faults *faults, const struct tn__world_frame *frame)
{
    const struct tn__world_process *processes = faults->world->processes;
    if (tn__faults_is_cut(faults, processes[frame->from].member, processes[frame->to].member) &&
        find_outage_wait(faults, frame) == 0) {
        return faults->cut[processes[frame->from].member] != 0 ? faults->network : TN_FAULT_CUT_OFF;
    }
    enum tn__fault of_link = link_loss_of(faults, frame);
    if (faults->is_calm || of_link != TN_FAULTS_COUNT) {
        return of_link;
    }
    if (faults->network == TN_FAULT_TARGETED && frame->kind == faults->targeted &&
        frame->of_lease == faults->is_lease_targeted) {
        return TN_FAULT_TARGETED;
    }
    if (faults->network == TN_FAULT_LOSS_BURST &&
        tn__faults_below(faults, MILLION) < BURST_LOSS_PPM) {
        return TN_FAULT_LOSS_BURST;
    }
    if (tn__faults_draw(faults, TN_FAULT_LOSS, faults->options.loss_ppm)) {
        return TN_FAULT_LOSS;
    }
    bool full = tn__faults_has(faults, TN_FAULT_QUEUE_FULL) &&
                link_of(faults, frame)->frames > faults->options.queue_frames;
    return full ? TN_FAULT_QUEUE_FULL : TN_FAULTS_COUNT;
}

/* To the wrong node, or over another peer's connection. */
static void misdirect(struct tn__faults *faults, struct tn__world_frame *frame)
{
    const struct tn__world_process *processes = faults->world->processes;
    uint32_t other = (uint32_t)tn__faults_below(faults, faults->nodes_count);
    while (other == processes[frame->from].member || other == processes[frame->to].member) {
        other = (other + 1) % faults->nodes_count;
    }
    *(tn__faults_below(faults, 2) == 0 ? &frame->to : &frame->from) = other;
    frame->accepted = false;
    frame->foreign = true;
}

/* As a member of another cluster would send it: a valid checksum, and not ours. */
static void change_cluster(struct tn__faults *faults, struct tn__world_frame *frame)
{
    struct tn__frame_expected anything = {0};
    struct tn__frame_header header;
    if (tn__frame_open(frame->bytes, frame->bytes_count, &anything, &header) ==
        TN_FRAME_FAULT_NONE) {
        header.cluster_tag ^= 1ULL << tn__faults_below(faults, 64);
        tn__frame_seal(frame->bytes, &header);
    }
    frame->foreign = true;
}

/* Once more, unless the network is full: as it is, to be refused, or to a copy of its receiver. */
static void send_copy(struct tn__faults *faults, const struct tn__world_frame *frame, tn_time at,
                      enum tn__fault fault)
{
    struct tn__world_frame *copy = tn__world_copy_frame(faults->world, frame);
    if (copy == NULL) {
        return;
    }
    if (fault == TN_FAULT_WRONG_CONNECTION) {
        misdirect(faults, copy);
    } else if (fault == TN_FAULT_STALE_CLUSTER) {
        change_cluster(faults, copy);
    } else if (fault == TN_FAULT_COPY) {
        copy->to = faults->nodes_count;
    }
    link_of(faults, copy)->frames++;
    tn__world_plan_frame(faults->world, copy, at);
}

static void corrupt(struct tn__faults *faults, struct tn__world_frame *frame)
{
    uint32_t bytes = frame->bytes_count;
    uint32_t at = (uint32_t)tn__faults_below(faults, bytes);
    uint32_t run = 1 + (uint32_t)tn__faults_below(faults, bytes - at);
    uint8_t with = (uint8_t)(1 + tn__faults_below(faults, 255));
    uint64_t kind = tn__faults_below(faults, 4);
    if (kind == 0) {
        frame->bytes[at] ^= (uint8_t)(1U << with % 8);
    } else if (kind == 1) {
        for (uint32_t i = 0; i < run; i++) {
            frame->bytes[at + i] ^= with;
        }
    } else if (kind == 2) {
        tn__put_u32(frame->bytes + LENGTH_OFFSET, bytes + run);
    } else {
        frame->bytes_count = at + (at == 0 ? 1 : 0);
    }
    frame->damaged = true;
}

void tn__faults_frame_sent(void *context, struct tn__world_frame *frame)
{
    struct tn__faults *faults = context;
    link_of(faults, frame)->frames++;
    if (!tn__faults_queue_frame(faults, frame)) {
        tn__faults_frame_leaves(faults, frame);
    }
}

void tn__faults_frame_leaves(struct tn__faults *faults, struct tn__world_frame *frame)
{
    uint32_t ppm = faults->options.trouble_ppm;
    enum tn__fault loss = loss_of(faults, frame);
    if (loss != TN_FAULTS_COUNT) {
        bool counts_its_beginning = (tn__fault_bit(loss) & TN_LASTING_FAULTS) != 0;
        faults->hits[loss] += !counts_its_beginning;
        tn__world_drop_frame(faults->world, frame);
        return;
    }
    tn_time at = arrival(faults, frame);
    if (tn__faults_strikes(faults, TN_FAULT_DUPLICATE, ppm)) {
        tn_time late = tn__faults_below(faults, 2) == 0 ? faults->options.delay_ns
                                                        : 4 * faults->table->restart_wait_ns;
        send_copy(faults, frame, at + tn__faults_below(faults, late), TN_FAULT_DUPLICATE);
    }
    if (faults->nodes_count >= 3 && tn__faults_strikes(faults, TN_FAULT_WRONG_CONNECTION, ppm)) {
        send_copy(faults, frame, at, TN_FAULT_WRONG_CONNECTION);
    }
    if (tn__faults_strikes(faults, TN_FAULT_STALE_CLUSTER, ppm)) {
        send_copy(faults, frame, at, TN_FAULT_STALE_CLUSTER);
    }
    const struct tn__world_process *copy = &faults->world->processes[faults->nodes_count];
    if (copy->replica != NULL && copy->member == frame->to && tn__faults_below(faults, 2) != 0) {
        send_copy(faults, frame, at, TN_FAULT_COPY);
    }
    if (tn__faults_strikes(faults, TN_FAULT_CORRUPT, 2 * ppm)) {
        corrupt(faults, frame);
    } else if (tn__faults_strikes(faults, TN_FAULT_CONCATENATED, ppm)) {
        /* The beginning of another one is behind it: the whole one may be taken. */
        uint32_t more = (uint32_t)tn__faults_below(faults, frame->bytes_count);
        memcpy(frame->bytes + frame->bytes_count, frame->bytes, more);
        frame->bytes_count += more;
    }
    tn__world_plan_frame(faults->world, frame, at);
}

/* A frame has left the network: one less in its link's queue; note what it was. */
void tn__faults_frame_gone(struct tn__faults *faults, const struct tn__sight *sight)
{
    const struct tn__world_frame *frame = sight->frame;
    struct tn__faults_link *link = link_of(faults, frame);
    link->frames -= link->frames > 0;
    if (sight->kind != TN_SIGHT_DELIVERED || frame->from >= faults->nodes_count ||
        frame->to >= faults->nodes_count) {
        return;
    }
    uint64_t to_word = faults->world->processes[frame->to].restart_word;
    uint64_t from_word = faults->world->processes[frame->from].restart_word;
    if (frame->to_word != 0 && frame->to_word != to_word) {
        faults->hits[TN_FAULT_AFTER_RESTART]++;
    }
    if (from_word != 0 && frame->from_word != from_word) {
        faults->hits[TN_FAULT_STALE_INCARNATION]++;
    }
}

/* ---- Episodes -------------------------------------------------------------------------------- */

static void cut(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    tn_member_set all = (1U << faults->nodes_count) - 1;
    tn_member_set side = 1 + (tn_member_set)tn__faults_below(faults, all);
    bool is_deaf = tn__faults_below(faults, 2) == 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (fault == TN_FAULT_GRAPH) {
            faults->cut[i] = (tn_member_set)tn__faults_below(faults, all + 1ULL);
        } else if (fault == TN_FAULT_ONE_WAY) {
            faults->cut[i] = is_deaf ? 1U << process : i == process ? all : 0;
        } else {
            faults->cut[i] = (side >> i & 1U) != 0 ? all & ~side : side;
        }
    }
}

bool tn__faults_begin_network(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    const tn_time periods[] = {faults->table->proposer_ns, faults->table->renew_ns,
                               faults->shape->log.heartbeat_ns, faults->shape->log.election_ns};
    tn_time mean = faults->options.network_ns;
    tn_time lasts = tn__faults_span(faults, mean != 0 ? mean : faults->table->proposer_ns);
    if (faults->network != TN_FAULTS_COUNT) {
        return false; /* one at a time */
    }
    faults->network = fault;
    if (fault == TN_FAULT_FLAP) {
        uint64_t period = tn__faults_below(faults, faults->shape->groups_count > 0 ? 4 : 2);
        faults->flap_ns = periods[period] / 2 + 1;
        lasts = faults->flap_ns * (8 + tn__faults_below(faults, 16));
    } else if (fault == TN_FAULT_LIFO) {
        lasts = faults->options.delay_ns * (1 + tn__faults_below(faults, 8));
    } else if (fault == TN_FAULT_TARGETED) {
        faults->is_lease_targeted =
            faults->shape->groups_count == 0 || tn__faults_below(faults, 3) == 0;
        uint32_t kinds = faults->is_lease_targeted ? (uint32_t)TN_MESSAGE_KINDS_END
                                                   : (uint32_t)TN_LOG_MESSAGE_KINDS_END;
        faults->targeted = 1 + (uint32_t)tn__faults_below(faults, kinds - 1);
    }
    if (fault == TN_FAULT_PARTITION || fault == TN_FAULT_ONE_WAY || fault == TN_FAULT_GRAPH ||
        fault == TN_FAULT_FLAP) {
        cut(faults, fault, process);
        tn__faults_watch_connections(faults);
    }
    faults->network_end = faults->world->now + lasts;
    tn__faults_wake(faults, lasts, tn__faults_network_end, 0);
    return false; /* what it does to frames is counted */
}

bool tn__faults_leave_to_witnesses(struct tn__faults *faults, uint32_t process, tn_time lasts)
{
    if (faults->network != TN_FAULTS_COUNT) {
        return false;
    }
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        if (i != process && !tn__world_is_witness(faults->world, i)) {
            faults->cut[i] |= 1U << process;
            faults->cut[process] |= 1U << i;
        }
    }
    faults->network = TN_FAULT_GRAPH;
    faults->network_end = faults->world->now + lasts;
    tn__faults_watch_connections(faults);
    tn__faults_wake(faults, lasts, tn__faults_network_end, 0);
    return true;
}

void tn__faults_network_end(void *context, uint64_t whom)
{
    struct tn__faults *faults = context;
    tn_maybe(whom == 0);
    memset(faults->cut, 0, sizeof(faults->cut));
    faults->network = TN_FAULTS_COUNT;
    faults->flap_ns = 0;
    tn__faults_advance_pings(faults);
    /* Connections that a cut has ended are made anew. */
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        for (uint32_t j = 0; j < faults->nodes_count; j++) {
            faults->links[i][j].free_at = 0;
            if (i != j && tn__faults_below(faults, 2) == 0) {
                tn__faults_wake(faults, tn__faults_below(faults, TN_MILLISECOND),
                                tn__faults_connect, i * 256 + j);
            }
        }
    }
}
