/* Appliers: the threads that run the executors (replica/executor.h), each for the groups whose id
 * falls to it.
 *
 *   loop:     the replica has put something into a group's queue --> the group is given to its
 *             applier, which is woken
 *   applier:  takes the groups that were given, and runs each for up to ENTRIES_AT_ONCE entries,
 *             until none has work --> the loop gets an op, if the replica has asked for it
 *
 * Giving. The loop puts an item, then sets `given`. The applier clears `given`, then looks at the
 * items. Both change `given` by an exchange, so either the applier sees the item, or the loop sees
 * `given` cleared and gives the group again. `asleep` works the same way: the applier sets it, then
 * looks for groups; the loop gives a group, then clears it and posts if it was set.
 *
 * An applier wakes at once if a call, a read or a new leader waits for the execution. Else, as at
 * most members, it wakes a little later, once for many commits.
 *
 * Standing in. To wake a thread, have it execute one command, and be woken by it takes longer than
 * the command. So while the applier sleeps, the loop itself executes what is brief. The one of them
 * that holds `running` executes. The loop never waits for it. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/prefetch.h"
#include "node/node_groups.h"
#include "os/clock.h"
#include "os/thread.h"

/* Items of one group in one go, so that the groups of a thread take turns. */
#define ENTRIES_AT_ONCE 512U

/* Commits that no caller waits for wake the applier with the first turn after so long. */
#define LAZY_NS (2 * TN_MILLISECOND)

/* ---- The thread ------------------------------------------------------------------------------ */

static void leave(struct tn__applier *applier, struct tn_group *group)
{
    struct tn_group **link = &applier->active;
    while (*link != NULL && *link != group) {
        link = &(*link)->active_next;
    }
    if (*link != NULL) {
        *link = group->active_next;
    }
    (void)sem_post(&group->ended); /* the group may be freed from here on */
}

static void take_given(struct tn__applier *applier)
{
    uint32_t put = atomic_load_explicit(&applier->put, memory_order_acquire);
    for (uint32_t i = applier->taken; i != put; i++) {
        const struct tn_group *group = applier->given[i % TN_GIVEN_MAX].group;
        TN__PREFETCH_MEMBERS(group, given, execute_at);
        TN__PREFETCH_MEMBERS(group, node, executor);
    }
    for (; applier->taken != put; applier->taken++) {
        const struct tn__given *given = &applier->given[applier->taken % TN_GIVEN_MAX];
        struct tn_group *group = given->group;
        if (given->ends) {
            leave(applier, group);
            continue;
        }
        (void)atomic_exchange(&group->given, false);
        group->execute_at = 0;
        if (!group->active) {
            group->active = true;
            group->active_next = applier->active;
            applier->active = group;
        }
    }
}

static void report_passed_over(struct tn_group *group)
{
    uint64_t slot = tn__executor_passed_over(group->executor);
    if (slot != 0 && !group->passed_over_told) {
        group->passed_over_told = true;
        tn__node_log(group->node, TN_LEVEL_WARNING,
                     "group %u: slot %llu is for a state machine that this member has not "
                     "registered, and is not executed here. The log is kept until the group is "
                     "opened with that machine: register the same ones at all members",
                     group->id, (unsigned long long)slot);
    }
}

static void run_group(struct tn_group *group, tn_time now)
{
    uint64_t executed = tn__executor_executed(group->executor);
    tn_time begun_at = tn__clock_now();
    group->execute_at = tn__executor_run(group->executor, now, ENTRIES_AT_ONCE);
    executed = tn__executor_executed(group->executor) - executed;
    if (executed > 0) { /* two looks at the clock for all these values */
        tn__histogram_add(&group->node->replica->latencies.execution,
                          (tn__clock_now() - begun_at) / executed, executed);
    }
    report_passed_over(group);
    if (tn__executor_tells(group->executor) && !atomic_exchange(&group->told, true)) {
        (void)tn__groups_leave(group->groups, &group->executed, &group->executed);
    }
}

/* Have the memory of the next three groups fetched, in stages (replica/sweep.h). */
static void prefetch_following(const struct tn_group *group)
{
    static void (*const stages[])(const struct tn__executor *) = {
        tn__executor_prefetch_values, tn__executor_prefetch_items, tn__executor_prefetch_machines};
    for (uint32_t i = 0; i < 3 && (group = group->active_next) != NULL; i++) {
        stages[i](group->executor);
    }
}

/* Run each group that has work now. Returns when the next one has. */
static tn_time run_groups(struct tn__applier *applier)
{
    tn_time soonest = TN_TIME_NEVER;
    struct tn_group **link = &applier->active;
    while (*link != NULL) {
        struct tn_group *group = *link;
        prefetch_following(group);
        if (group->execute_at != 0) { /* a machine has asked for a retry */
            applier->now = tn__clock_now();
        }
        if (group->execute_at <= applier->now) {
            run_group(group, applier->now);
        }
        if (group->execute_at == TN_TIME_NEVER) {
            group->active = false;
            *link = group->active_next;
            continue;
        }
        soonest = group->execute_at < soonest ? group->execute_at : soonest;
        link = &group->active_next;
    }
    return soonest;
}

static void wait_until(struct tn__applier *applier, tn_time due)
{
    if (due == TN_TIME_NEVER) {
        (void)sem_wait(&applier->wanted);
        return;
    }
    tn_time now = tn__clock_now();
    tn_time wait = due > now ? due - now : 0;
    tn_time end = tn__clock_awake() + (wait < TN_SECOND ? wait : TN_SECOND);
    struct timespec when = {
        .tv_sec = (time_t)(end / TN_SECOND),
        .tv_nsec = (long)(end % TN_SECOND),
    };
    (void)sem_clockwait(&applier->wanted, CLOCK_MONOTONIC, &when);
}

static void *run_applier(void *argument)
{
    struct tn__applier *applier = argument;
    tn__thread_hurry();
    tn__node_serve(applier->groups->node);
    while (!atomic_load(&applier->stop)) {
        pthread_mutex_lock(&applier->running);
        take_given(applier);
        tn_time due = run_groups(applier);
        (void)atomic_exchange(&applier->asleep, due != 0);
        bool is_idle = due != 0 && applier->taken == atomic_load(&applier->put);
        pthread_mutex_unlock(&applier->running);
        if (is_idle && !atomic_load(&applier->stop)) {
            wait_until(applier, due);
        }
        atomic_store(&applier->asleep, false);
    }
    return NULL;
}

int tn__appliers_start(struct tn__groups *groups, uint32_t count)
{
    tn_assert(count >= 1 && count <= TN_APPLIERS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct tn__applier *applier = &groups->appliers[i];
        applier->groups = groups;
        (void)sem_init(&applier->wanted, 0, 0); /* holds no resources on Linux */
        (void)pthread_mutex_init(&applier->running, NULL);
        if (tn__thread_start(&applier->thread, run_applier, applier) != 0) {
            return TN_ERROR_NO_MEMORY;
        }
        groups->appliers_count += 1;
    }
    return 0;
}

void tn__appliers_stop(struct tn__groups *groups)
{
    for (uint32_t i = 0; i < groups->appliers_count; i++) {
        atomic_store(&groups->appliers[i].stop, true);
        (void)sem_post(&groups->appliers[i].wanted);
    }
    for (uint32_t i = 0; i < groups->appliers_count; i++) {
        struct tn__applier *applier = &groups->appliers[i];
        pthread_join(applier->thread, NULL);
        for (; applier->taken != atomic_load(&applier->put); applier->taken++) {
            const struct tn__given *given = &applier->given[applier->taken % TN_GIVEN_MAX];
            if (given->ends) {
                (void)sem_post(&given->group->ended);
            }
        }
    }
}

/* ---- Giving [loop] --------------------------------------------------------------------------- */

static void push(struct tn__applier *applier, struct tn__given given)
{
    uint32_t put = atomic_load_explicit(&applier->put, memory_order_relaxed);
    applier->given[put % TN_GIVEN_MAX] = given;
    atomic_store_explicit(&applier->put, put + 1, memory_order_release);
}

void tn__apply_wake(struct tn_group *group, bool is_awaited)
{
    struct tn__applier *applier = group->applier;
    if (group->ending) {
        return;
    }
    if (!atomic_exchange(&group->given, true)) {
        push(applier, (struct tn__given){.group = group});
    }
    if (!applier->owed) {
        applier->owed = true;
        applier->owed_since = group->node->now;
    }
    applier->hurried = applier->hurried || is_awaited;
}

/* False: the applier has to execute. */
static bool stand_in(struct tn__applier *applier)
{
    if (pthread_mutex_trylock(&applier->running) != 0) {
        return false;
    }
    take_given(applier);
    bool is_brief = true;
    for (struct tn_group *group = applier->active; group != NULL; group = group->active_next) {
        is_brief = is_brief && group->is_brief != NULL &&
                   tn__executor_is_brief(group->executor, group->is_brief);
    }
    bool is_done = is_brief && run_groups(applier) == TN_TIME_NEVER;
    pthread_mutex_unlock(&applier->running);
    return is_done;
}

void tn__appliers_wake(struct tn__groups *groups)
{
    groups->appliers_due = TN_TIME_NEVER;
    for (uint32_t i = 0; i < groups->appliers_count; i++) {
        struct tn__applier *applier = &groups->appliers[i];
        if (!applier->owed) {
            continue;
        }
        tn_time due = applier->owed_since + LAZY_NS;
        if (!applier->hurried && groups->node->now < due) {
            groups->appliers_due = due < groups->appliers_due ? due : groups->appliers_due;
            continue;
        }
        bool is_executed = stand_in(applier);
        applier->owed = false;
        applier->hurried = false;
        if (!is_executed && atomic_exchange(&applier->asleep, false)) {
            (void)sem_post(&applier->wanted);
        }
    }
}

/* ---- Groups come and go ---------------------------------------------------------------------- */

static int end_on_loop(struct tn_node *node, void *argument)
{
    struct tn_group *group = argument;
    if (node->stopping) {
        return TN_ERROR_CLOSED;
    }
    tn__executor_stop(group->executor);
    group->ending = true;
    push(group->applier, (struct tn__given){.group = group, .ends = true});
    if (atomic_exchange(&group->applier->asleep, false)) {
        (void)sem_post(&group->applier->wanted);
    }
    return 0;
}

void tn__apply_end(struct tn_group *group)
{
    if (tn__node_call(group->node, end_on_loop, group, true) == 0) {
        while (sem_wait(&group->ended) != 0) { /* a signal came */
        }
    }
}
