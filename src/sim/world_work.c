/* Asserts that the etcd server does bounded work in one event of the service, and while it holds
 * the store's lock. Work is counted in the store's own units (`looks`), not in time. See
 * world_service.h. */
#include "sim/world_service.h"

#include "base/assert.h"
#include "kv/kv_internal.h"

/* A long request runs in steps, each with a work budget. A step may exceed its budget by this many
 * units. This allows for work that a step can't interrupt: a search in the store's key tree, or one
 * sift in the heap that sorts a range's results. */
#define STEP_SLACK_LOOKS 4U

/* The store executes a put in one piece, and counts one unit of work per this many bytes of its
 * value (kv_txn.c). */
#define PUT_BYTES_PER_LOOK 256U

/* Assert that the service did bounded work for `calls_count` client calls. Each call may use twice
 * the work budget (step_looks_max): one step of a list request may spend one budget on collecting
 * items, and another on returning them. */
void tn__sim_service_turned(struct tn__world_service *host, uint32_t calls_count)
{
    uint64_t step = 2 * (uint64_t)host->service.options.step_looks_max + STEP_SLACK_LOOKS;
    tn_assert(host->looks <= calls_count * step);
    host->looks = 0;
}

static struct tn__world_work work_of(const struct tn__world_service *host)
{
    const struct tn__kv_counters *counters = &host->kv->store->counters;
    const struct tn__etcd_feed *feed = &host->service.feed;
    return (struct tn__world_work){counters->looks - counters->looks_in_pauses, counters->swept,
                                   feed->told_count, feed->looks_count - feed->told_count};
}

void tn__sim_service_hold(void *context)
{
    struct tn__world_service *host = context;
    tn_assert(!host->is_held);
    host->is_held = true;
    host->held_work = work_of(host);
}

void tn__sim_service_release(void *context)
{
    struct tn__world_service *host = context;
    const struct tn__world_work work = work_of(host);
    uint64_t step = host->service.options.step_looks_max;
    uint64_t put = host->service.options.request_bytes_max / PUT_BYTES_PER_LOOK;
    tn_assert(host->is_held);
    host->is_held = false;
    /* The work under the store's lock may be twice the budget (step_looks_max). A listing or a copy
     * of the store may spend one budget on collecting items, and another on returning them. A
     * command that has almost used up its budget may start a range read, which gets a new
     * budget. */
    tn_assert(work.looks - host->held_work.looks <= 2 * (step + STEP_SLACK_LOOKS) + put);
    tn_assert(work.swept - host->held_work.swept <= step);
    tn_assert(work.told - host->held_work.told <= step + 1);
    /* Under the store's lock, a watch stream serves its watchers until it has used 4 * `step` units
     * of work. The watcher that crosses this limit may use up to 2 * `step` more. */
    tn_assert(work.followed - host->held_work.followed <= 6 * step + STEP_SLACK_LOOKS);
}
