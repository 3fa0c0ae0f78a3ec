/* Links with a bandwidth. A frame waits in its connection until all its bytes are sent, and then
 * travels like any other.
 *
 * A member has a control and a bulk connection to each peer. The connections that have something to
 * send share their bottleneck equally, as TCP connections do. The bottleneck is the member's uplink
 * if that is slow, and else the link. So a short frame overtakes a long one on another connection,
 * and waits behind one on its own.
 *
 * A connection sends its oldest frame in parts, and its share is computed anew for each part. The
 * receiver learns of each part on a bulk connection, as in the runtime. The parts do not count as
 * events of the run. */
#include "common/base/numbers.h"
#include "sim/faults/faults_internal.h"

#define PACKET_BYTES 1460U
#define PACKET_HEADER_BYTES 52U

/* A part takes at most this fraction of a lease time, unless it is a single packet. */
#define PARTS_IN_A_LEASE 16U

/* A connection drops the frames beyond these. They would use up the world's room for frames. */
#define QUEUE_FRAMES_MAX 96U

static uint64_t rate_of(const struct tn__faults *faults, uint32_t from, uint32_t to)
{
    const struct tn__conditions *conditions = &faults->world->conditions;
    uint64_t uplink = conditions->of[from].uplink_rate;
    uint64_t downlink = conditions->of[to].downlink_rate;
    return uplink != 0 ? uplink : downlink != 0 ? downlink : conditions->link_rate;
}

/* The bytes a second that a connection gets while it sends. 0: there is no limit. */
static uint64_t share_of(const struct tn__faults *faults, uint32_t from, uint32_t to, bool is_bulk)
{
    bool has_uplink = faults->world->conditions.of[from].uplink_rate != 0;
    uint64_t rate = rate_of(faults, from, to);
    uint32_t senders = 1;
    for (uint32_t peer = 0; peer < faults->nodes_count; peer++) {
        for (uint32_t channel = 0; channel < 2 && (has_uplink || peer == to); channel++) {
            bool is_other = peer != to || channel != is_bulk;
            senders += is_other && faults->links[from][peer].is_sending[channel];
        }
    }
    return (rate + senders - 1) / senders;
}

static tn_time time_for(uint64_t bytes, uint64_t rate)
{
    return rate != 0 ? bytes * TN_SECOND / rate : 0;
}

/* What waits in one connection. */
struct send_queue {
    struct tn__world_frame *oldest; /* NULL: nothing does */
    uint64_t bytes;
    uint32_t frames;
};

static struct send_queue find_queue(const struct tn__world *world, uint32_t from, uint32_t to,
                                    bool is_bulk)
{
    struct send_queue queue = {0};
    for (uint32_t i = 0; i < world->frames_count; i++) {
        struct tn__world_frame *frame = world->frames[i];
        if (frame->unsent_bytes != 0 && frame->from == from && frame->to == to &&
            frame->is_bulk == is_bulk) {
            queue.oldest = queue.oldest != NULL ? queue.oldest : frame;
            queue.bytes += frame->unsent_bytes;
            queue.frames++;
        }
    }
    return queue;
}

/* ---- Sending --------------------------------------------------------------------------------- */

static void end_part(void *context, uint64_t word);

/* The word of a part is its length, and below that a byte each for the channel and both ends. */
static void begin_part(struct tn__faults *faults, uint32_t from, uint32_t to, bool is_bulk)
{
    const struct tn__world_frame *frame = find_queue(faults->world, from, to, is_bulk).oldest;
    faults->links[from][to].is_sending[is_bulk] = frame != NULL;
    if (frame == NULL) {
        return;
    }
    uint64_t share = share_of(faults, from, to, is_bulk);
    uint64_t most = share * (faults->table->proposer_ns / PARTS_IN_A_LEASE) / TN_SECOND;
    uint64_t bytes = frame->unsent_bytes;
    if (share != 0) {
        bytes = tn__smaller(bytes, tn__larger(most, PACKET_BYTES));
    }
    tn__faults_wake_uncounted(faults, time_for(bytes, share), end_part,
                              bytes << 24 | (uint64_t)is_bulk << 16 | from << 8 | to);
}

static void end_part(void *context, uint64_t word)
{
    struct tn__faults *faults = context;
    uint32_t to = word & 0xff;
    uint32_t from = word >> 8 & 0xff;
    bool is_bulk = (word >> 16 & 1U) != 0;
    struct tn__world_frame *frame = find_queue(faults->world, from, to, is_bulk).oldest;
    if (frame != NULL) { /* else its connection has ended */
        frame->unsent_bytes -= (uint32_t)tn__smaller(word >> 24, frame->unsent_bytes);
        if (frame->unsent_bytes == 0) {
            tn__faults_frame_leaves(faults, frame);
        } else if (is_bulk && frame->unsent_bytes < frame->bytes_count &&
                   !tn__faults_blocks(faults, frame)) {
            tn__world_show_part(faults->world, frame, frame->bytes_count - frame->unsent_bytes);
        }
    }
    begin_part(faults, from, to, is_bulk);
}

bool tn__faults_queue_frame(struct tn__faults *faults, struct tn__world_frame *frame)
{
    if (frame->from >= faults->nodes_count) {
        return false; /* a copy of a member runs on another machine */
    }
    bool is_sending = faults->links[frame->from][frame->to].is_sending[frame->is_bulk];
    if (!is_sending && rate_of(faults, frame->from, frame->to) == 0) {
        return false;
    }
    if (is_sending && find_queue(faults->world, frame->from, frame->to, frame->is_bulk).frames ==
                          QUEUE_FRAMES_MAX) {
        tn__world_drop_frame(faults->world, frame);
        return true;
    }
    frame->unsent_bytes = frame->bytes_count + PACKET_HEADER_BYTES;
    if (!is_sending) {
        begin_part(faults, frame->from, frame->to, frame->is_bulk);
    }
    return true;
}

void tn__faults_drop_unsent(struct tn__faults *faults, tn_member_set from, tn_member_set to)
{
    struct tn__world *world = faults->world;
    for (uint32_t i = world->frames_count; i > 0; i--) {
        struct tn__world_frame *frame = world->frames[i - 1];
        if (frame->unsent_bytes != 0 && (from >> frame->from & to >> frame->to & 1U) != 0) {
            tn__world_drop_frame(world, frame);
        }
    }
}

/* ---- Delays ---------------------------------------------------------------------------------- */

tn_time tn__faults_route_delay(const struct tn__faults *faults, uint32_t from, uint32_t to)
{
    const struct tn__member_conditions *sender = &faults->world->conditions.of[from];
    bool is_saturated = false;
    for (uint32_t peer = 0; peer < faults->nodes_count && sender->uplink_rate != 0; peer++) {
        is_saturated = is_saturated || faults->links[from][peer].is_sending[true];
    }
    return sender->distance_ns[to] / 2 + (is_saturated ? faults->router_queue_ns : 0);
}

tn_time tn__faults_control_wait(const struct tn__faults *faults, uint32_t from, uint32_t to)
{
    if (rate_of(faults, from, to) == 0) {
        return 0;
    }
    return time_for(find_queue(faults->world, from, to, false).bytes + PACKET_HEADER_BYTES,
                    share_of(faults, from, to, false));
}
