/*
 * A node's recent events for operators: the latest ones of each kind since its start.
 *
 * Each kind has its own ring buffer, so that a hundred checkpoints do not push out a leader change.
 * Slow writes come in bursts, so all within TN_NODE_EVENTS_BURST_NS are merged into one event.
 *
 * Every client may read the events, so their texts contain no keys, users or paths.
 *
 * Any thread may add events. A mutex guards the ring buffers, and a thread that holds it takes no
 * other mutex.
 */
#ifndef TN_NODE_NODE_EVENTS_H
#define TN_NODE_NODE_EVENTS_H

#include <pthread.h>

#include <tenure/node.h>

#define TN_NODE_EVENTS_OF_KIND 32U
#define TN_NODE_EVENT_TEXT_BYTES 192U
#define TN_NODE_EVENTS_BURST_NS (10 * TN_SECOND)
#define TN_NODE_EVENTS_SLOW_NS (100 * TN_MILLISECOND)

enum tn__node_event_kind {
    TN_NODE_EVENT_LEADER = 0,
    TN_NODE_EVENT_MEMBER,
    TN_NODE_EVENT_CONNECTION,
    TN_NODE_EVENT_ALARM,
    TN_NODE_EVENT_SLOW_WRITE,
    TN_NODE_EVENT_SLOW_DISK,
    TN_NODE_EVENT_CHECKPOINT,
    TN_NODE_EVENT_BACKUP,
    TN_NODE_EVENT_KINDS_END,
};

struct tn__node_event {
    tn_time at; /* for a burst, the time of its first event */
    /* Duration of the slowest write merged into this event; 0: the event is not about slow
     * writes. */
    tn_time longest_ns;
    uint64_t count; /* how many events were merged into this one; 0: the entry is empty */
    enum tn_level level;
    char text[TN_NODE_EVENT_TEXT_BYTES];
};

struct tn__node_event_ring {
    uint32_t newest; /* index of the latest event in `events` */
    struct tn__node_event events[TN_NODE_EVENTS_OF_KIND];
};

struct tn__node_events {
    pthread_mutex_t mutex; /* guards `rings` */
    struct tn__node_event_ring rings[TN_NODE_EVENT_KINDS_END];
    /* The last leader seen for each replicated log, by group id; 0: none seen. Only the event
     * loop's thread uses this array. */
    tn_node_id leaders[TN_GROUP_ID_MAX + 1];
    /* Likewise, why that leader's tenure ends, such as "is stopping"; NULL: no end is known. */
    const char *end_reasons[TN_GROUP_ID_MAX + 1];
};

/* Add an event to the node's list of recent events for operators. A long text is truncated. */
__attribute__((format(printf, 4, 5))) void tn__node_event(struct tn_node *node,
                                                          enum tn__node_event_kind kind,
                                                          enum tn_level level, const char *format,
                                                          ...);

/* Add an event to the node's list of recent events for operators, and also log its text. */
__attribute__((format(printf, 4, 5))) void tn__node_log_event(struct tn_node *node,
                                                              enum tn__node_event_kind kind,
                                                              enum tn_level level,
                                                              const char *format, ...);

/* Call when a write ends. If it took TN_NODE_EVENTS_SLOW_NS or longer, this adds an event of `kind`
 * to the node's list of recent events. */
void tn__node_event_if_slow(struct tn_node *node, enum tn__node_event_kind kind, tn_time begun_at,
                            tn_time now);

/* The leader of a replicated log is the node that holds the log's leader lease. Add an event if
 * `notice` shows that such a lease has a new holder, and print it, with the reason that this member
 * knows. For the key-value store's log, also print the end of each tenure of this member. Call this
 * and the next two functions on the event loop's thread. */
void tn__node_events_notice(struct tn_node *node, const struct tn_notice *notice);

/* This member is about to hand over the group with this id, as an operator or program requested. */
void tn__node_events_hand_over(struct tn_node *node, uint32_t group);

/* The process of `member` has ended, and its leases are about to be freed. */
void tn__node_events_crash(struct tn_node *node, tn_node_id member);

void tn__node_events_copy(struct tn_node *node, enum tn__node_event_kind kind,
                          struct tn__node_event_ring *ring);

#endif
