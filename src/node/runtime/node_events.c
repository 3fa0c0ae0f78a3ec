/* See node_events.h. */
#include "node/runtime/node_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/numbers.h"
#include "node/runtime/group/group_name.h"
#include "common/os/clock.h"
#include "node/replica/leader_change.h"

/* Add an event to the ring buffer of its kind. `took`: the duration of a slow write; 0 for other
 * events. Slow writes of one burst are merged into one event. */
static void add(struct tn_node *node, enum tn__node_event_kind kind, enum tn_level level,
                tn_time now, tn_time took, const char *text)
{
    struct tn__node_event_ring *ring = &node->events.rings[kind];
    pthread_mutex_lock(&node->events.mutex);
    struct tn__node_event *event = &ring->events[ring->newest];
    if (took == 0 || event->count == 0 || now >= event->at + TN_NODE_EVENTS_BURST_NS) {
        ring->newest = (ring->newest + 1) % TN_NODE_EVENTS_OF_KIND;
        event = &ring->events[ring->newest];
        *event = (struct tn__node_event){.at = now, .level = level};
        (void)snprintf(event->text, sizeof(event->text), "%s", text);
    }
    event->count += 1;
    event->longest_ns = took > event->longest_ns ? took : event->longest_ns;
    pthread_mutex_unlock(&node->events.mutex);
}

void tn__node_event(struct tn_node *node, enum tn__node_event_kind kind, enum tn_level level,
                    const char *format, ...)
{
    char text[TN_NODE_EVENT_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    add(node, kind, level, tn__clock_now(), 0, text);
}

void tn__node_log_event(struct tn_node *node, enum tn__node_event_kind kind, enum tn_level level,
                        const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    tn__node_event(node, kind, level, "%s", text);
    tn__node_log(node, level, "%s", text);
}

void tn__node_event_if_slow(struct tn_node *node, enum tn__node_event_kind kind, tn_time begun_at,
                            tn_time now)
{
    if (now >= begun_at + TN_NODE_EVENTS_SLOW_NS) {
        add(node, kind, TN_LEVEL_WARNING, now, now - begun_at,
            kind == TN_NODE_EVENT_SLOW_DISK ? "a write to the disk was slow"
                                            : "a write to the key-value store was slow");
    }
}

/* ---- Changes of the leader ------------------------------------------------------------------- */

/* The first reason counts: a member that stops releases its lease, and then its process ends. */
static void record_end(struct tn_node *node, uint32_t group, tn_node_id leader, const char *reason)
{
    if (node->events.leaders[group] == leader && node->events.end_reasons[group] == NULL) {
        node->events.end_reasons[group] = reason;
    }
}

void tn__node_events_hand_over(struct tn_node *node, uint32_t group)
{
    record_end(node, group, node->config.ids[node->config.self], "has handed over on request");
}

void tn__node_events_crash(struct tn_node *node, tn_node_id member)
{
    for (uint32_t group = 0; group <= TN_GROUP_ID_MAX; group++) {
        record_end(node, group, member, "is no longer running");
    }
}

/* The pause of the event loop that explains the expiry of a lease; 0: none does. A pause within the
 * present turn is not in node->pause yet. */
static tn_time pause_before_expiry(const struct tn_node *node, tn_time lease_ns)
{
    tn_time now = tn__clock_now();
    const struct tn__pause *pause = &node->pause;
    tn_time recent_ns = now < pause->ended_at + lease_ns ? pause->ended_at - pause->begun_at : 0;
    tn_time pause_ns = tn__larger(recent_ns, now - node->turn_began_at);
    return pause_ns >= lease_ns / 4 ? pause_ns : 0;
}

static void report_own_end(struct tn_node *node, uint32_t group, const struct tn_notice *notice)
{
    bool has_expired = notice->kind != TN_NOTICE_RELEASED && notice->reason == TN_REASON_EXPIRED;
    tn_time pause_ns =
        has_expired ? pause_before_expiry(node, node->replica->lease_ns[notice->table]) : 0;
    const char *reason = tn__replica_end_reason(node->replica, group, notice,
                                                atomic_load(&node->stop_wanted), pause_ns != 0);
    const char **recorded = &node->events.end_reasons[group];
    *recorded = *recorded != NULL ? *recorded : reason;
    if (group == TN_STORE_GROUP && pause_ns != 0) {
        tn__node_log(node, TN_LEVEL_WARNING,
                     "this member is no longer the leader of the store: it %s. Its event loop did "
                     "not run for %llu ms. Check its processor time, or raise --election-timeout",
                     reason, (unsigned long long)(pause_ns / TN_MILLISECOND));
    } else if (group == TN_STORE_GROUP) {
        tn__node_log(node, TN_LEVEL_INFO, "this member is no longer the leader of the store: it %s",
                     *recorded);
    }
}

/* Explain why a preferred member does not take the lead back (node/replica/peers/health.h). */
static void report_suspicion(struct tn_node *node)
{
    tn_time until = node->replica->health.suspect_until;
    if (node->now < until) {
        tn__node_log(node, TN_LEVEL_INFO,
                     "this member has lately lost the lead by a pause or by its links. If it has "
                     "a leader priority, that is suspended for %llu s",
                     (unsigned long long)((until - node->now + TN_SECOND - 1) / TN_SECOND));
    }
}

static void report_leader(struct tn_node *node, uint32_t group, tn_node_id leader)
{
    tn_node_id former = node->events.leaders[group];
    const char *reason = node->events.end_reasons[group];
    node->events.leaders[group] = leader;
    node->events.end_reasons[group] = NULL;
    if (former == leader && reason == NULL) {
        return;
    }
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    char after[TN_NODE_EVENT_TEXT_BYTES] = "";
    if (former != 0 && former != leader) {
        tn__node_member_name(node, former, name);
        (void)snprintf(after, sizeof(after), " after %s, which %s", name,
                       reason != NULL ? reason : "has not renewed its lease");
    }
    char text[2 * TN_NODE_EVENT_TEXT_BYTES];
    tn__node_member_name(node, leader, name);
    (void)snprintf(text, sizeof(text), "member %s leads %s%s", name, tn__group_name(group).text,
                   former == leader ? " again" : after);
    if (former != leader) {
        tn__node_event(node, TN_NODE_EVENT_LEADER, TN_LEVEL_INFO, "%s", text);
    }
    tn__node_log(node, TN_LEVEL_INFO, "%s", text);
    /* This line concerns the whole member, so it is not repeated for each group. */
    if (group == TN_STORE_GROUP && former == node->config.ids[node->config.self] &&
        leader != former) {
        report_suspicion(node);
    }
}

/* Detect leader changes from the lease that the leader of each replicated log (group) holds. Lease
 * notifications arrive when the change happens. The log's entries are not used for this, because
 * they would replay old changes whenever this member starts or catches up. */
void tn__node_events_notice(struct tn_node *node, const struct tn_notice *notice)
{
    if (notice->kind == TN_NOTICE_RENEWED || notice->kind == TN_NOTICE_FAILED ||
        !tn__node_lease_is_reserved(notice->name, notice->name_bytes)) {
        return;
    }
    char name[TN_NAME_BYTES_MAX + 1];
    char *end;
    (void)snprintf(name, sizeof(name), "%.*s", (int)notice->name_bytes, notice->name);
    unsigned long group = strtoul(name + strlen(TN_GROUP_LEASE_PREFIX), &end, 10);
    if (*end != '\0' || group >= TN_CLUSTER_GROUP) {
        return;
    }
    if (notice->kind == TN_NOTICE_OPENED || notice->kind == TN_NOTICE_LEARNED) {
        report_leader(node, (uint32_t)group, notice->node);
    } else if (notice->kind == TN_NOTICE_LOST || notice->kind == TN_NOTICE_RELEASED) {
        report_own_end(node, (uint32_t)group, notice);
    } else if (notice->kind == TN_NOTICE_FREED) {
        record_end(node, (uint32_t)group, notice->node, "has released its lease");
    }
}

void tn__node_events_copy(struct tn_node *node, enum tn__node_event_kind kind,
                          struct tn__node_event_ring *ring)
{
    pthread_mutex_lock(&node->events.mutex);
    *ring = node->events.rings[kind];
    pthread_mutex_unlock(&node->events.mutex);
}
