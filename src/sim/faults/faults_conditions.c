/* The choice of distances, bandwidths, write times and periods of flapping (world/conditions.h).
 * Each follows the lease time, because the product's limits do. */
#include <inttypes.h>

#include "sim/faults/faults_internal.h"

/* A connection ends after 3 s of silence (faults_connections.c). */
#define ENDS_CONNECTION_NS (4 * TN_SECOND)

static uint64_t pick_of_three(struct tn__faults *faults, uint64_t first, uint64_t second,
                              uint64_t third)
{
    uint64_t which = tn__faults_below(faults, 3);
    return which == 0 ? first : which == 1 ? second : third;
}

/* ---- Distances ------------------------------------------------------------------------------- */

enum layout {
    LAYOUT_EQUAL,  /* each member has a region of its own */
    LAYOUT_SITES,  /* two or three sites, with no distance within one */
    LAYOUT_DETOUR, /* one link is far longer than the way through any third member */
    LAYOUT_RANDOM,
    LAYOUTS_COUNT,
};

static void set_distances(struct tn__faults *faults)
{
    struct tn__member_conditions *of = faults->world->conditions.of;
    tn_time farthest = faults->options.distance_ns;
    uint64_t layout = tn__faults_below(faults, LAYOUTS_COUNT);
    uint64_t sites = 2 + tn__faults_below(faults, 2);
    uint64_t end = tn__faults_below(faults, faults->nodes_count);
    for (uint32_t i = 0; i < faults->nodes_count; i++) {
        for (uint32_t j = 0; j < i; j++) {
            tn_time distance = farthest;
            if (layout == LAYOUT_SITES) { /* the first two sites are nearer to each other */
                distance = i % sites == j % sites ? 0 : farthest / 3 * (i % sites + j % sites);
            } else if (layout == LAYOUT_DETOUR) {
                distance = j == end % i && i == (end > 0 ? end : 1) ? farthest : farthest / 16;
            } else if (layout == LAYOUT_RANDOM) {
                distance = tn__faults_below(faults, farthest + 1);
            }
            of[i].distance_ns[j] = of[j].distance_ns[i] = distance;
        }
    }
}

void tn__faults_conditions_begin(struct tn__faults *faults)
{
    if (tn__faults_strikes(faults, TN_FAULT_DISTANT, MILLION)) {
        set_distances(faults);
    }
    if (tn__faults_strikes(faults, TN_FAULT_BANDWIDTH, MILLION)) {
        faults->world->conditions.link_rate = faults->options.link_rate;
    }
}

/* ---- Faults of one member -------------------------------------------------------------------- */

static struct tn__flapping pick_flapping(struct tn__faults *faults, tn_time longest_ns)
{
    tn_time lease = faults->table->proposer_ns;
    struct tn__flapping flapping = {.since = faults->world->now};
    flapping.down_ns = pick_of_three(faults, lease, 3 * lease, longest_ns);
    flapping.up_ns = lease * pick_of_three(faults, 1, 3, 8) + tn__faults_below(faults, lease);
    return flapping;
}

/* With a lease time of 1 s, logs get 64 kbit/s to 100 Mbit/s. Leases alone send far less. */
static uint64_t pick_uplink(struct tn__faults *faults)
{
    static const uint64_t rates[] = {8000, 8000, 32000, 32000, 125000, 125000, 3750000, 12500000};
    uint64_t bytes = rates[tn__faults_below(faults, sizeof(rates) / sizeof(rates[0]))];
    bytes /= faults->shape->groups_count > 0 ? 1 : 8;
    return bytes * TN_SECOND / faults->table->proposer_ns;
}

void tn__faults_set_condition(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    struct tn__member_conditions *own = &faults->world->conditions.of[process];
    tn_time lease = faults->table->proposer_ns;
    if (fault == TN_FAULT_SLOW_UPLINK) {
        own->uplink_rate = pick_uplink(faults);
        faults->router_queue_ns = pick_of_three(faults, 0, lease / 10, lease / 5);
    } else if (fault == TN_FAULT_SLOW_WRITES) {
        own->write_ns = lease + tn__faults_below(faults, lease * pick_of_three(faults, 1, 4, 9));
    } else if (fault == TN_FAULT_LINKS_FLAP) {
        own->links = pick_flapping(faults, ENDS_CONNECTION_NS);
    } else if (fault == TN_FAULT_DISK_FLAPS) {
        own->disk = pick_flapping(faults, 10 * lease);
    }
}

void tn__faults_show_condition(struct tn__faults *faults, enum tn__fault fault, uint32_t process)
{
    const struct tn__member_conditions *own = &faults->world->conditions.of[process];
    const struct tn__flapping *flapping = own->links.down_ns != 0 ? &own->links : &own->disk;
    char bytes[128];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__text_add(&text, "%s", tn__fault_words[fault].name);
    if (own->uplink_rate != 0) {
        tn__text_add(&text, ": %" PRIu64 " bytes a second, and %" PRIu64 " ns in the router",
                     own->uplink_rate, faults->router_queue_ns);
    } else if (own->write_ns != 0) {
        tn__text_add(&text, ": %" PRIu64 " ns", own->write_ns);
    } else if (flapping->down_ns != 0) {
        tn__text_add(&text, ": down for %" PRIu64 " ns, up for %" PRIu64, flapping->down_ns,
                     flapping->up_ns);
    }
    tn__world_show_fault(faults->world, process, bytes);
}

void tn__faults_clear_conditions(struct tn__faults *faults, uint32_t process)
{
    struct tn__member_conditions *own = &faults->world->conditions.of[process];
    own->uplink_rate = own->write_ns = 0;
    own->links = own->disk = (struct tn__flapping){0};
    own->missing = 0;
}
