/* See source_judge.h. */
#include "sim/calm/source_judge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"

/* A member asks each new connection for slots, and polls all members in turn for news. */
#define FETCHES_MAX 2U

/* Of one group at one member. All zero: the rule does not apply. */
struct catch_up {
    bool is_judged;
    uint32_t fetches;  /* from witnesses in a row, of slots below `retained` */
    uint64_t fetched;  /* the first slot of the last one. A repetition does not count */
    uint64_t retained; /* the highest that a full member has reported */
};

struct tn__source_judge {
    struct tn__world *world;
    struct catch_up catch_ups[TN_WORLD_NODES_MAX][TN_WORLD_GROUPS_MAX];
};

static void see_event(struct tn__source_judge *judge, const struct tn__sight *sight)
{
    struct catch_up *own = &judge->catch_ups[sight->process][sight->group];
    const struct tn_log_message *message = sight->event->message;
    if (sight->event->kind == TN_LOG_EVENT_CHECKPOINT) {
        *own = (struct catch_up){0};
    } else if (sight->event->kind == TN_LOG_EVENT_MESSAGE && own->is_judged &&
               tn__world_is_full(judge->world, message->from) &&
               judge->world->processes[message->from].stage == TN_STAGE_RUNS) {
        own->retained = tn__larger(own->retained, message->retained);
    }
}

static void see_fetch(struct tn__source_judge *judge, const struct tn__sight *sight)
{
    struct catch_up *own = &judge->catch_ups[sight->process][sight->group];
    uint64_t slot = sight->message->slot;
    if (!tn__world_is_witness(judge->world, (uint32_t)__builtin_ctzll(sight->word))) {
        own->fetches = 0;
        return;
    }
    if (slot <= own->fetched || slot >= own->retained ||
        tn__conditions_slow_links(&judge->world->conditions, sight->process)) {
        return; /* a copy over a slow link may stall, and then a witness is the next source */
    }
    own->fetched = slot;
    if (++own->fetches > FETCHES_MAX) {
        tn__world_object(judge->world, sight->process, "calm.copies",
                         "group %u: it fetches slot %" PRIu64
                         " from a witness, and a checkpoint has replaced all below %" PRIu64,
                         sight->group, slot, own->retained);
    }
}

static void see(void *context, const struct tn__sight *sight)
{
    struct tn__source_judge *judge = context;
    if (sight->kind == TN_SIGHT_STARTED) {
        for (uint32_t g = 0; g < TN_WORLD_GROUPS_MAX; g++) {
            judge->catch_ups[sight->process][g].is_judged =
                tn__world_is_full(judge->world, sight->process);
        }
    } else if (sight->kind == TN_SIGHT_STOPS || sight->kind == TN_SIGHT_CLOSES) {
        memset(judge->catch_ups, 0, sizeof(judge->catch_ups));
    } else if (sight->kind == TN_SIGHT_EVENT) {
        see_event(judge, sight);
    } else if (sight->kind == TN_SIGHT_SENT && sight->message->kind == TN_LOG_FETCH) {
        see_fetch(judge, sight);
    }
}

struct tn__source_judge *tn__source_judge_new(struct tn__world *world)
{
    struct tn__source_judge *judge = calloc(1, sizeof(*judge));
    tn_assert(judge != NULL);
    judge->world = world;
    tn__world_observe(world, see, judge);
    return judge;
}
