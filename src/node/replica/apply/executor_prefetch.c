/* What a commit and an execution read, fetched ahead of them (sweep.h). */
#include "node/replica/apply/executor.h"

#include "common/node_base/prefetch.h"
#include "node/replica/apply/call.h"

/* Of a short run. A long one needs no help: the processor notices that items are read in order. */
#define RUN_ITEMS 3U

/* The items from the place on that lie in its block, at most RUN_ITEMS. Nothing is read. */
static void prefetch_items(struct tn__executor_place place)
{
    tn__prefetch(&place.block->first, sizeof(place.block->first));
    tn__prefetch(&place.block->items[place.position % TN_EXECUTOR_BLOCK_ITEMS],
                 RUN_ITEMS * sizeof(struct tn__executor_item));
}

/* What the items from the place to before `end` point to. They must have been put. */
static void prefetch_values(struct tn__executor_place place, uint64_t end)
{
    for (uint32_t i = 0; i < RUN_ITEMS && place.position < end; i++, place.position++) {
        const struct tn__executor_item *item = tn__executor_item_at(&place);
        tn__payload_prefetch(item->entry.value.handle);
        if (item->caller != NULL) {
            tn__prefetch(item->caller, sizeof(struct tn__call));
        }
    }
}

void tn__executor_prefetch_state(const struct tn__executor *executor)
{
    TN__PREFETCH_MEMBERS(executor, options.bytes_max, executed);
    TN__PREFETCH_MEMBERS(executor, loading.job, loading.job);
    TN__PREFETCH_MEMBERS(executor, transfer.receiver.again_at, transfer.sender.job);
}

void tn__executor_prefetch_queue(const struct tn__executor *executor)
{
    prefetch_items(executor->oldest);
    prefetch_items(executor->last);
}

void tn__executor_prefetch_released(const struct tn__executor *executor)
{
    prefetch_values(executor->oldest, executor->last.position);
}

void tn__executor_prefetch_machines(const struct tn__executor *executor)
{
    TN__PREFETCH_MEMBERS(executor, options, state.configurations.count);
    TN__PREFETCH_MEMBERS(executor, state.once, machines[0]);
    TN__PREFETCH_MEMBERS(executor, covered_most, given[0]);
    TN__PREFETCH_MEMBERS(executor, checkpoints.state, checkpoints.state);
    TN__PREFETCH_MEMBERS(executor, transfer.receiver.job, transfer.sender.job);
}

void tn__executor_prefetch_items(const struct tn__executor *executor)
{
    prefetch_items(executor->next);
}

void tn__executor_prefetch_values(const struct tn__executor *executor)
{
    prefetch_values(executor->next, atomic_load_explicit(&executor->put, memory_order_acquire));
}
