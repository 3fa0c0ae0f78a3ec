/* Asserts that the etcd server does bounded work for each event that it handles (such as a request
 * or a timer), and each time it holds the store's lock. Work is not measured in time, but in units
 * called `looks`: one unit is about one visited key. See world_service.h. */
#include "sim/world/world_service.h"

#include "common/base/assert.h"
#include "server/kv/kv_internal.h"

/* A long request runs in steps, each with a work budget. A step may exceed its budget by this many
 * units. This allows for work that a step can't interrupt: a search in the store's key tree, or one
 * sift in the heap that sorts a range's results. */
#define STEP_SLACK_LOOKS 4U

/* The store limits how much work it does without a pause, but can't pause within a put. It counts
 * this many bytes of the put's value as one unit of work, like one visited key (kv_txn.c). */
#define PUT_BYTES_PER_LOOK 256U

/* Assert that the service did bounded work for an event that resumed up to `calls_count` client
 * calls. Each call may do about 2 * step_looks_max units of work, such as keys visited. The factor
 * is 2 because a call that lists items may use step_looks_max units to collect them, and as many to
 * return them. */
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
    /* While it holds the store's lock, a watch stream reads key changes for one watcher after
     * another, until it has read 4 * `step` changes. The last watcher may exceed that limit: it
     * reads up to 2 * `step` changes, and then skips up to `step` changes of other keys. */
    tn_assert(work.followed - host->held_work.followed <= 7 * step + STEP_SLACK_LOOKS);
}
