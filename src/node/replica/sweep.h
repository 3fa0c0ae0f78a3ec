/* The sweep: one step of the replica for many groups.
 *
 * Four events concern many groups at once. Each is one sweep over these groups:
 *
 *   event                     each group                         all groups together
 *   the turn ends             proposes its calls as one run      one frame a member, one batch
 *   a frame arrives           accepts a run, or counts a vote    one batch, or one wake-up
 *   a batch is durable        lets its vote go                   one frame of votes
 *   timers are due            sends heartbeats, releases calls   one frame a member
 *
 * Each run keeps its own ballot, slots and record, and the machine of its group decides about it.
 * So a sweep has the outcome of its groups' single steps, in its order.
 *
 * With many groups the processor's cache has nothing of a group when its turn comes. A single step
 * would wait for each piece of memory, one after the other. A sweep knows its groups beforehand.
 * While one group is stepped, the memory of the next ones is fetched, in stages, because each stage
 * holds the addresses of the next:
 *
 *   4 groups ahead   the group's record in the replica
 *   3 groups ahead   the fields of its log machine, its executor and its proposals
 *   2 groups ahead   the places of their rings and queues
 *   1 group ahead    for a frame: the calls and payloads that these point to
 *
 * Fetching only reads. It changes no outcome. */
#ifndef TN_REPLICA_SWEEP_H
#define TN_REPLICA_SWEEP_H

#include <tenure/log.h>

struct tn__replica_group;

/* A frame may name a group more than once. */
#define TN_SWEEP_GROUPS_MAX TN_LOG_FRAME_MESSAGES_MAX

struct tn__sweep {
    enum tn_log_event_kind kind; /* what the machines will get */
    uint32_t count;
    uint32_t next; /* of `groups` */
    struct tn__replica_group *groups[TN_SWEEP_GROUPS_MAX];
};

void tn__sweep_begin(struct tn__sweep *sweep, enum tn_log_event_kind kind);

/* Before the first tn__sweep_next(). `group` may be NULL, or one that leaves. */
void tn__sweep_add(struct tn__sweep *sweep, struct tn__replica_group *group);

/* The group whose turn it is, as it was added. NULL also after the last one. */
struct tn__replica_group *tn__sweep_next(struct tn__sweep *sweep);

#endif
