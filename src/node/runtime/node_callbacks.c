/* See node_callbacks.h. */
#define _GNU_SOURCE
#include "node/runtime/node_callbacks.h"

#include <stdio.h>

#include "node/runtime/group/node_groups.h"
#include "common/os/clock.h"

/* A callback is logged when so many polls in a row have found it. */
#define POLLS_PER_LEASE 4U

/* The fields of a slot's `running`. The kind is in the lowest byte. */
#define GROUP_SHIFT 8
#define NUMBER_SHIFT 24
#define OF_NODE TN_GROUP_ID_MAX /* in place of a group's id */

static struct tn__callback begin_in(struct tn__callback_slot *slot, uint64_t group,
                                    enum tn__callback_kind kind, bool lends)
{
    uint64_t outer = atomic_load_explicit(&slot->running, memory_order_relaxed);
    uint64_t running = ++slot->begun_count << NUMBER_SHIFT | group << GROUP_SHIFT | kind;
    atomic_store_explicit(&slot->running, running, memory_order_relaxed);
    return (struct tn__callback){.slot = slot, .outer = outer, .lends = lends};
}

struct tn__callback tn__callback_begin(const struct tn_node *node, enum tn__callback_kind kind)
{
    if (!tn__node_on_loop(node)) {
        return (struct tn__callback){.slot = NULL};
    }
    return begin_in(&tn__node_of_loop()->monitor.loop, OF_NODE, kind, tn__node_lend());
}

struct tn__callback tn__group_callback_begin(struct tn_group *group, enum tn__callback_kind kind)
{
    if (group->id >= TN_STORE_GROUP) {
        return (struct tn__callback){.slot = NULL};
    }
    return tn__node_on_loop(group->node)
               ? begin_in(&group->node->monitor.loop, group->id, kind, tn__node_lend())
               : begin_in(&group->callback_slot, group->id, kind, false);
}

void tn__callback_end(struct tn__callback callback)
{
    if (callback.slot != NULL) {
        atomic_store_explicit(&callback.slot->running, callback.outer, memory_order_relaxed);
    }
    if (callback.lends) {
        (void)tn__node_reclaim();
    }
}

/* ---- The monitor ----------------------------------------------------------------------------- */

static void log_blocked(const struct tn_node *node, uint64_t running, bool is_loop)
{
#define CALLBACK_TEXT(name, text) text,
    static const char *const texts[] = {TN_CALLBACK_TABLE(CALLBACK_TEXT)};
#undef CALLBACK_TEXT
    char prefix[16] = "";
    unsigned group = (uint16_t)(running >> GROUP_SHIFT);
    if (group != OF_NODE) {
        (void)snprintf(prefix, sizeof(prefix), "group %u: ", group);
    }
    tn__node_log(node, TN_LEVEL_WARNING,
                 "%sthe callback %s has blocked for about a lease time (%llu ms). Until it "
                 "returns, %s. Move slow work to another thread, and check whether a thread holds "
                 "the callback's mutex while it waits for the library",
                 prefix, texts[(uint8_t)running],
                 (unsigned long long)(atomic_load(&node->monitor.lease_ns) / TN_MILLISECOND),
                 is_loop ? "this member renews no lease and answers no other member"
                         : "the group executes nothing at this member");
}

/* Under the monitor's mutex. */
static void poll_slots(struct tn_node *node)
{
    struct tn__callback_monitor *monitor = &node->monitor;
    for (struct tn__callback_slot *slot = &monitor->loop; slot != NULL; slot = slot->next) {
        uint64_t running = atomic_load_explicit(&slot->running, memory_order_relaxed);
        slot->polls = running != 0 && running == slot->seen ? slot->polls + 1 : 0;
        slot->seen = running;
    }
    struct tn__callback_slot *slot = &monitor->loop;
    while (slot != NULL) {
        if (slot->polls != POLLS_PER_LEASE - 1) {
            slot = slot->next;
            continue;
        }
        uint64_t running = slot->seen;
        bool is_loop = slot == &monitor->loop;
        slot->polls += 1; /* it is logged once */
        pthread_mutex_unlock(&monitor->worker.mutex);
        log_blocked(node, running, is_loop);
        pthread_mutex_lock(&monitor->worker.mutex);
        slot = &monitor->loop; /* groups may have been closed meanwhile */
    }
}

static void *run_monitor(void *argument)
{
    struct tn_node *node = argument;
    struct tn__worker *worker = &node->monitor.worker;
    tn__thread_name("tn-callbacks");
    tn__node_serve(node);
    pthread_mutex_lock(&worker->mutex);
    while (!worker->stop) {
        tn_time interval = atomic_load(&node->monitor.lease_ns) / POLLS_PER_LEASE;
        tn__worker_sleep(worker, tn__clock_awake() + interval);
        poll_slots(node);
    }
    pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

int tn__callback_monitor_start(struct tn_node *node)
{
    return node->config.on_log != NULL ? tn__worker_start(&node->monitor.worker, run_monitor, node)
                                       : TN_OK;
}

void tn__callback_monitor_add(struct tn_group *group)
{
    struct tn__callback_monitor *monitor = &group->node->monitor;
    if (group->node->config.on_log != NULL) {
        pthread_mutex_lock(&monitor->worker.mutex);
        group->callback_slot.next = monitor->loop.next;
        monitor->loop.next = &group->callback_slot;
        pthread_mutex_unlock(&monitor->worker.mutex);
    }
}

void tn__callback_monitor_remove(struct tn_group *group)
{
    struct tn__callback_monitor *monitor = &group->node->monitor;
    if (group->node->config.on_log != NULL) {
        pthread_mutex_lock(&monitor->worker.mutex);
        struct tn__callback_slot *before = &monitor->loop;
        while (before->next != &group->callback_slot) {
            before = before->next;
        }
        before->next = group->callback_slot.next;
        pthread_mutex_unlock(&monitor->worker.mutex);
    }
}
