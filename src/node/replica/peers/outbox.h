/* The outbox: where a node's messages wait for the write that they name.
 *
 * Each message has the number of the write that must be durable before the message may leave
 * (`after`). A *line* counts the writes of one file: the node file for leases, or the log of one
 * group. The messages of a line that wait are linked in the order in which they were made.
 *
 *                       after > durable
 *   message --> post() -----------------> waiting --written()--> ready --next()--> the replica
 *                 |                          |                     ^               sends it, steps
 *                 |                          +--fail()--> dropped  |               itself with it
 *                 +--> others: sent at once, without a copy        |
 *                 +--> this node itself ---------------------------+
 *
 * So a node's messages to itself obey the same rule, and its own vote never counts before it is
 * durable (V3, N3). The outbox keeps copies of entries, with a reference for each payload.
 *
 * Memory. Slots are taken in any order. The slot that was freed last is used next, as the processor
 * still has it. Entries lie in a ring, in the order of the slots in use: nearly the order in which
 * they are freed. The entries of one message are contiguous, so a message that does not fit before
 * the end of the ring skips the rest of it. Messages that wait and messages that are ready have a
 * ring each: a slow disk never takes the room that a node needs for its messages to itself.
 *
 * Invariants (tn__outbox_check):
 *   1  every message in a line waits for a write above its `durable`, and not above its `appended`;
 *   2  between events no message is ready;
 *   3  a ring's slots in use are linked both ways, and their entries lie between head and tail in
 *      the same order. */
#ifndef TN_REPLICA_OUTBOX_H
#define TN_REPLICA_OUTBOX_H

#include <tenure/event.h>
#include <tenure/log.h>

struct tn__block;
struct tn__outbox_line;

struct tn__outbox_slot {
    union {
        struct tn_message item;        /* of the lease machine */
        struct tn_log_message message; /* of a log; its entries_first is 0 */
    };
    struct tn__outbox_line *line;
    struct tn__outbox_slot *next; /* in its line, or among the ready ones */
    struct tn__outbox_slot *older;
    struct tn__outbox_slot *newer; /* of a free slot: the next free one */
    uint64_t after;
    uint64_t entries_from; /* the ring's tail before this message */
    uint64_t entries_at;
    uint32_t entries_count;
    bool used;
};

struct tn__outbox_list {
    struct tn__outbox_slot *first;
    struct tn__outbox_slot *last;
};

struct tn__outbox_line {
    uint64_t durable;  /* every write up to this one is done */
    uint64_t appended; /* the newest write that was asked for */
    struct tn__outbox_list waiting;
};

struct tn__outbox_ring {
    struct tn__outbox_slot *slots;
    struct tn_log_entry *entries;
    uint32_t slots_count;
    uint32_t entries_count; /* a power of two, or 0 */
    uint32_t used;
    uint32_t touched; /* slots that were ever used: the first ones */
    struct tn__outbox_slot *oldest;
    struct tn__outbox_slot *newest;
    struct tn__outbox_slot *free;
    uint64_t entries_head;
    uint64_t entries_tail;
};

/* Begins as zeros, but for the memory of the rings and its size. */
struct tn__outbox {
    struct tn__outbox_ring waiting;
    struct tn__outbox_ring own;
    struct tn__outbox_list ready;
    uint64_t dropped; /* messages lost for want of room, or because their write failed */
};

/* Post a message to the members `to`, of which `self` is this node. Returns those to whom the
 * caller sends it now. If others are left, *kept is a slot into which the caller copies the
 * message, with the members that are left as its receivers; else, or if there is no room, it is
 * NULL. */
tn_member_set tn__outbox_post(struct tn__outbox *outbox, struct tn__outbox_line *line,
                              uint64_t after, tn_member_set to, tn_member_set self,
                              const struct tn_log_entry *entries, uint32_t entries_count,
                              struct tn__outbox_slot **kept);

/* Every write of the line up to `write` is done: what waited for it is ready. */
void tn__outbox_written(struct tn__outbox *outbox, struct tn__outbox_line *line, uint64_t write);

/* The write `write` has failed: drop what waits for it or for an earlier one (F4, V2). */
void tn__outbox_fail(struct tn__outbox *outbox, struct tn__outbox_line *line, uint64_t write);

/* Take out the message that became ready first. NULL: there is none. The slot is the caller's until
 * tn__outbox_free(). */
struct tn__outbox_slot *tn__outbox_next(struct tn__outbox *outbox);

/* The copies of the message's entries. */
const struct tn_log_entry *tn__outbox_entries(const struct tn__outbox *outbox,
                                              const struct tn__outbox_slot *slot);

/* Free a slot. `references`: give back those of its entries; false: the machine has taken them. */
void tn__outbox_free(struct tn__outbox *outbox, struct tn__outbox_slot *slot, bool references);

void tn__outbox_check(const struct tn__outbox *outbox);
/* Returns how many messages wait in the line. */
uint32_t tn__outbox_check_line(const struct tn__outbox_line *line);

#endif
