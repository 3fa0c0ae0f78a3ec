/* GET /v1/events: this member's recent events (node/runtime/node_events.h), the newest first. */
#define _GNU_SOURCE
#include "server/api/port/api.h"

#include <string.h>

#include "common/os/clock.h"

static json_t *event_of(enum tn__node_event_kind kind, const struct tn__node_event *event,
                        tn_time now)
{
    static const char *const names[TN_NODE_EVENT_KINDS_END] = {
        [TN_NODE_EVENT_LEADER] = "leader",         [TN_NODE_EVENT_MEMBER] = "member",
        [TN_NODE_EVENT_CONNECTION] = "connection", [TN_NODE_EVENT_ALARM] = "alarm",
        [TN_NODE_EVENT_SLOW_WRITE] = "slow_write", [TN_NODE_EVENT_SLOW_DISK] = "slow_disk",
        [TN_NODE_EVENT_CHECKPOINT] = "checkpoint", [TN_NODE_EVENT_BACKUP] = "backup",
    };
    const char *level = event->level == TN_LEVEL_ERROR     ? "error"
                        : event->level == TN_LEVEL_WARNING ? "warning"
                                                           : "info";
    json_t *shown = json_pack("{s:s, s:s, s:o, s:o}", "kind", names[kind], "level", level, "ago_ms",
                              tn__api_json_milliseconds(now > event->at ? now - event->at : 0),
                              "text", tn__api_json_bytes(event->text, strlen(event->text)));
    if (event->longest_ns != 0) {
        json_object_set_new(shown, "count", json_integer((json_int_t)event->count));
        json_object_set_new(shown, "longest_ms", tn__api_json_milliseconds(event->longest_ns));
    }
    return shown;
}

/* Each kind of event has a ring buffer. Return the kind whose buffer has the newest event, or
 * TN_NODE_EVENT_KINDS_END if all buffers are empty. */
static enum tn__node_event_kind
find_newest(const struct tn__node_event_ring rings[TN_NODE_EVENT_KINDS_END])
{
    enum tn__node_event_kind found = TN_NODE_EVENT_KINDS_END;
    tn_time latest = 0;
    for (enum tn__node_event_kind kind = 0; kind < TN_NODE_EVENT_KINDS_END; kind++) {
        const struct tn__node_event *event = &rings[kind].events[rings[kind].newest];
        if (event->count > 0 && event->at >= latest) {
            found = kind;
            latest = event->at;
        }
    }
    return found;
}

void tn__api_events(struct tn__api_call *call)
{
    struct tn__node_event_ring rings[TN_NODE_EVENT_KINDS_END];
    for (enum tn__node_event_kind kind = 0; kind < TN_NODE_EVENT_KINDS_END; kind++) {
        tn__node_events_copy(call->api->node, kind, &rings[kind]);
    }
    json_t *events = json_array();
    tn_time now = tn__clock_now();
    for (enum tn__node_event_kind kind; (kind = find_newest(rings)) != TN_NODE_EVENT_KINDS_END;) {
        struct tn__node_event_ring *ring = &rings[kind];
        json_array_append_new(events, event_of(kind, &ring->events[ring->newest], now));
        ring->events[ring->newest].count = 0;
        ring->newest = (ring->newest + TN_NODE_EVENTS_OF_KIND - 1) % TN_NODE_EVENTS_OF_KIND;
    }
    tn__api_charge(call->api, (uint32_t)json_array_size(events) * TN_API_COST_REQUEST);
    tn__api_answer(call->connection, 200, json_pack("{s:o}", "events", events));
}
