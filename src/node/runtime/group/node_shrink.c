/* See node_shrink.h. */
#define _GNU_SOURCE
#include "node/runtime/group/node_shrink.h"

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "node/runtime/group/node_groups.h"
#include "common/node_os/memory.h"

/* Memory is released when the state has shrunk by 1/LOST_PART, and by at least LOST_BYTES_MIN. */
#define LOST_PART 8U
#define LOST_BYTES_MIN (4U << 20)

/* After a state machine's data has shrunk, the node returns free memory to the OS this many times.
 * The interval starts at a second and doubles, so the last time is after 15 s. */
#define TIMES 5U

#define EAGER_NS (TN_SECOND / 2)

void tn__shrink_expect(struct tn__shrink *shrink, tn_time now)
{
    shrink->eager_until = now + EAGER_NS;
}

static void release_memory_if_due(struct tn__shrink *shrink, struct tn_group *group, uint64_t bytes)
{
    tn_time now = group->node->now;
    uint64_t most = tn__larger(shrink->bytes_most, bytes);
    shrink->bytes_most = most;
    if (most - bytes >= tn__larger(most / LOST_PART, LOST_BYTES_MIN)) {
        *shrink = (struct tn__shrink){.bytes_most = bytes, .times_left = TIMES, .next_at = now};
    }
    bool is_due = shrink->times_left > 0 && now >= shrink->next_at;
    if (is_due) {
        shrink->next_at = now + (TN_SECOND << (TIMES - shrink->times_left));
        shrink->times_left -= 1;
        tn__shrink_expect(shrink, now);
    }
    tn__memory_be_eager(now < shrink->eager_until);
    if (is_due) {
        tn__applier_give_back(group->applier);
        tn__readings_give_back(&group->groups->readings);
        tn__memory_give_back();
    }
}

void tn__shrink_look(struct tn__shrink *shrink, struct tn_group *group, uint64_t bytes)
{
    struct tn_node *node = group->node;
    if (!node->stopping && group->here) {
        tn__replica_sized(node->replica, group->key, bytes, node->now,
                          tn__random_next(&node->random));
        release_memory_if_due(shrink, group, bytes);
    }
}
