/* Each process measures its round trips to the members, as the runtime does
 * (common/node_base/round_trips.h): when a connection begins, and then twice in a lease time.
 *
 *   IDLE --tick--> PING --> PONG --> BACK --sample--> IDLE
 *
 * A ping is no frame of the world, but takes as long as one on the control connection. It is never
 * lost while its connection stands. It waits for the end of a cut or of a pause instead, as over
 * TCP. Pings do not count as events of the run. */
#include "sim/faults/faults_internal.h"

#define PINGS_IN_A_LEASE 2U

static void end_leg(void *context, uint64_t word);

/* Does the connection on which the ping was sent still stand? */
static bool is_current(const struct tn__faults *faults, uint32_t process, uint32_t peer)
{
    const struct tn__world *world = faults->world;
    return tn__world_is_connected(world, process, peer) &&
           world->processes[peer].restart_word == faults->links[process][peer].ping.peer_word;
}

/* Let the ping do its next step, if it can now. */
static void advance(struct tn__faults *faults, uint32_t process, uint32_t peer)
{
    struct tn__world *world = faults->world;
    struct tn__faults_ping *ping = &faults->links[process][peer].ping;
    uint32_t at = ping->state == TN_PING_PONG ? peer : process;
    uint32_t next = ping->state == TN_PING_PONG ? process : peer;
    if (ping->state == TN_PING_IDLE || ping->is_travelling) {
        return;
    }
    if (!is_current(faults, process, peer)) {
        ping->state = TN_PING_IDLE;
    } else if (ping->state == TN_PING_BACK && tn__world_runs(world, process)) {
        ping->state = TN_PING_IDLE;
        tn__world_round_trip(world, process, peer, tn__world_local(world, process) - ping->sent_at);
    } else if (tn__world_runs(world, at) && !tn__faults_is_silenced(faults, at, next)) {
        ping->is_travelling = true;
        tn__faults_wake_uncounted(faults, tn__faults_ping_delay(faults, at, next), end_leg,
                                  ping->number << 16 | process << 8 | peer);
    }
}

static void end_leg(void *context, uint64_t word)
{
    struct tn__faults *faults = context;
    uint32_t process = word >> 8 & 0xff;
    uint32_t peer = word & 0xff;
    struct tn__faults_ping *ping = &faults->links[process][peer].ping;
    if (ping->number == word >> 16) {
        ping->is_travelling = false;
        ping->state = ping->state == TN_PING_PING ? TN_PING_PONG : TN_PING_BACK;
        advance(faults, process, peer);
    }
}

void tn__faults_ping(void *context, uint32_t process, uint32_t peer)
{
    struct tn__faults *faults = context;
    const struct tn__world *world = faults->world;
    if (process >= faults->nodes_count || peer >= faults->nodes_count ||
        !tn__world_is_up(world, peer)) {
        return;
    }
    struct tn__faults_ping *ping = &faults->links[process][peer].ping;
    *ping = (struct tn__faults_ping){.state = TN_PING_PING,
                                     .number = ping->number + 1,
                                     .peer_word = world->processes[peer].restart_word,
                                     .sent_at = tn__world_local(world, process)};
    advance(faults, process, peer);
}

void tn__faults_advance_pings(struct tn__faults *faults)
{
    for (uint32_t i = 0; i < faults->nodes_count * faults->nodes_count; i++) {
        advance(faults, i / faults->nodes_count, i % faults->nodes_count);
    }
}

void tn__faults_forget_pings(struct tn__faults *faults, uint32_t process)
{
    for (uint32_t peer = 0; peer < faults->nodes_count; peer++) {
        struct tn__faults_ping *ping = &faults->links[process][peer].ping;
        *ping = (struct tn__faults_ping){.number = ping->number + 1};
    }
}

void tn__faults_ping_all(void *context, uint64_t unused)
{
    struct tn__faults *faults = context;
    tn__faults_advance_pings(faults);
    for (uint32_t i = 0; i < faults->nodes_count * faults->nodes_count; i++) {
        uint32_t process = i / faults->nodes_count;
        uint32_t peer = i % faults->nodes_count;
        if (process != peer && tn__world_runs(faults->world, process) &&
            faults->links[process][peer].ping.state == TN_PING_IDLE) {
            tn__faults_ping(faults, process, peer);
        }
    }
    tn__faults_wake_uncounted(faults, faults->table->proposer_ns / PINGS_IN_A_LEASE,
                              tn__faults_ping_all, unused);
}
