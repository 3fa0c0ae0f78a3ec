/* Connections end when nothing arrives for a while, and are made anew when frames pass again.
 *
 * A real node ticks twice a second, and closes a connection after six silent ticks
 * (node/net/peers.h). A cut in one direction ends the connection at both sides. The ticks run only
 * while there is something to notice, so that they use no events in a sound cluster. */
#include "paxos/lease/quorum.h"
#include "sim/faults/faults_internal.h"

#define TICK_NS (500 * TN_MILLISECOND)
#define SILENT_TICKS 6U

/* The bulk connection ends with the control connection. */
bool tn__faults_is_silenced(const struct tn__faults *faults, uint32_t from, uint32_t to)
{
    return tn__faults_is_cut(faults, from, to) ||
           (tn__faults_on_link(faults, TN_FAULT_JAMMED, from, to) & faults->jams_control) != 0;
}

bool tn__faults_are_parted(void *context, uint32_t member, uint32_t other)
{
    return tn__faults_is_silenced(context, member, other) ||
           tn__faults_is_silenced(context, other, member);
}

static bool is_silent_to(struct tn__faults *faults, uint32_t process, uint32_t peer)
{
    return tn__faults_are_parted(faults, process, peer) ||
           tn__faults_ails(faults, TN_FAULT_DEAD, peer);
}

/* One tick of a running process, for its connection to one peer. */
static void tick_link(struct tn__faults *faults, uint32_t process, uint32_t peer)
{
    struct tn__faults_link *link = &faults->links[peer][process];
    if (is_silent_to(faults, process, peer)) {
        link->silent_ticks += link->silent_ticks < SILENT_TICKS;
        if (link->silent_ticks == SILENT_TICKS) {
            tn__faults_drop_unsent(faults, tn__member_bit(process), tn__member_bit(peer));
            faults->world->counts.changes[TN_CHANGE_DISCONNECTED] +=
                tn__world_end_connection(faults->world, process, peer);
        }
        return;
    }
    if (link->silent_ticks == SILENT_TICKS) {
        tn__world_connect(faults->world, process, peer);
    }
    link->silent_ticks = 0;
}

void tn__faults_end_silent_connection(struct tn__faults *faults, uint32_t process, uint32_t peer)
{
    if (tn__world_runs(faults->world, process) && is_silent_to(faults, process, peer)) {
        faults->links[peer][process].silent_ticks = SILENT_TICKS;
        tick_link(faults, process, peer);
    }
}

static void tick(void *context, uint64_t unused)
{
    struct tn__faults *faults = context;
    tn_maybe(unused == 0);
    bool goes_on = faults->network != TN_FAULTS_COUNT || tn__faults_lasting(faults) != 0;
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        for (uint32_t peer = 0; peer < faults->nodes_count; peer++) {
            if (!tn__world_is_up(faults->world, i)) {
                faults->links[peer][i].silent_ticks = 0;
            } else if (peer != i && tn__world_runs(faults->world, i)) {
                tick_link(faults, i, peer);
            }
            goes_on = goes_on || faults->links[peer][i].silent_ticks != 0;
        }
    }
    faults->is_ticking = false;
    if (goes_on) {
        tn__faults_watch_connections(faults);
    }
}

void tn__faults_watch_connections(struct tn__faults *faults)
{
    if (!faults->is_ticking) {
        faults->is_ticking = true;
        tn__faults_wake(faults, TICK_NS, tick, 0);
    }
}
