/* The interface of a node for the client API (src/api) and backups (src/backup). They run on the
 * node's event loop, and `struct tn_node` is opaque to them. They read its parts through const
 * pointers, and change it only by the functions here. Call each function on the loop's thread,
 * unless it is marked [any]. */
#ifndef TN_NODE_NODE_FRONT_H
#define TN_NODE_NODE_FRONT_H

/* uv.h needs POSIX and GNU declarations that the system headers hide in plain C17. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <pthread.h>
#include <stdatomic.h>

#include <tenure/group.h>
#include <tenure/node.h>

#include "net/listener.h"
#include "node/group/node_opener.h"
#include "node/node_config.h"
#include "node/node_events.h"
#include "node/node_health.h"
#include "node/node_start.h"
#include "replica/greeting.h"
#include "replica/replica.h"
#include "store/node_file.h"
#include "wire/lock_codec.h"

/* ---- Callbacks of the client API ------------------------------------------------------------- */

/* The callbacks by which the event loop drives the client API (the *front*). All are set, unless
 * `context` is NULL: then there is no client API. While the node waits to be admitted to the
 * cluster (node_start.h), only on_timer(), on_turn_end(), on_stop() and free() are called. */
struct tn__node_front {
    void *context;
    /* Handle a notification of the lease protocol, during the protocol step that produced it. May
     * call tn__node_request(). That request runs right after this step, before any other event. */
    void (*on_notice)(void *context, const struct tn_notice *notice, tn_time now);
    /* Returns when to call on_timer() next, or TN_TIME_NEVER. Called after each loop iteration. */
    tn_time (*deadline)(void *context);
    void (*on_timer)(void *context, tn_time now);
    /* The event loop iteration ends: write the buffered output to the sockets. */
    void (*on_turn_end)(void *context);
    /* Do clients hold or wait for this lock? Then the embedding program may not use its name. */
    bool (*uses)(void *context, uint32_t table, const char *name, uint32_t name_bytes);
    /* This node has lost its vote, so it cannot renew locks. Move them to another member (C9). */
    void (*on_vote_lost)(void *context);
    /* The node has switched to another lease duration for this lease table (Q5). */
    void (*on_lease_time)(void *context, uint32_t table, tn_time proposer_ns);
    /* Should this node, a learner, become a voter? That depends on the reservation that `etcdctl
     * member add` made for it. */
    enum tn__calling (*calling)(void *context);
    /* Another member hands a client's lock over to this node (C9). */
    void (*on_lock)(void *context, const struct tn__moved_lock *lock, tn_node_id from, tn_time now);
    /* A member has connected or reconnected, so clients' locks can be handed over to it (C9). */
    void (*on_member)(void *context, tn_node_id member);
    /* Another member has the key-value store's group (TN_STORE_GROUP) open, and this one has
     * not. */
    void (*on_store_missing)(void *context);
    /* Handle a message that another member has sent outside the log. False: it is invalid. */
    bool (*on_note)(void *context, tn_node_id from, struct tn__span bytes);
    /* Is there an unused reservation (`etcdctl member add`) for this "HOST:PORT"? */
    bool (*is_reserved)(void *context, const char *address);
    /* The revision of the key-value store; 0: it is not open. */
    uint64_t (*revision)(void *context);
    /* The port that clients connect to. */
    uint16_t (*port)(void *context);
    /* Reload the client API's permissions file. Runs on a thread of the embedding program, not on
     * the event loop. `why` gets an error message. */
    int (*reload)(struct tn_node *node, char *why, size_t why_size);
    /* May the node stop? False: clients still wait for the results of their requests. Then the
     * client API wakes the loop (calls.wake) when this function is to be called again. */
    bool (*may_stop)(void *context);
    /* The node stops: notify clients and close connections. The node then releases its leases. */
    void (*on_stop)(void *context);
    /* The event loop has ended, or never ran. Free everything, including `context`. */
    void (*free)(void *context);
};

/* Create the client API: listen on config.listen_client and set node->front. While the node waits
 * to join a cluster, it has no leases, and the API replies with the text node->waits_for. */
typedef int tn__node_front_open(struct tn_node *node, char *why, size_t why_size);

/* Open a node, as tn__api_open() does (api/port/api_open.c). `open_front` creates its client
 * API. */
int tn__node_open(struct tn_node **node, const struct tn_node_options *options,
                  tn__node_front_open *open_front, struct tn__node_opening *opening, char *why,
                  size_t why_size);

/* Register the client API's callbacks, from a tn__node_front_open function. All zero: remove
 * them. */
void tn__node_set_front(struct tn_node *node, const struct tn__node_front *front);
/* The `context` that the client API has registered; NULL: there is no client API. */
void *tn__node_front_of(const struct tn_node *node);

/* ---- Parts of the node ----------------------------------------------------------------------- */

/* The node's configuration. Its options never change, so any thread may read them [any]. Its member
 * list does change. */
const struct tn__node_config *tn__node_config_of(const struct tn_node *node);
/* While the node is not a member yet: a text that says what it waits for. During that wait the
 * replica, the leases, the handshake state (greeting) and the peers do not exist. */
const char *tn__node_wait_of(const struct tn_node *node);
const struct tn__replica *tn__node_replica_of(const struct tn_node *node);
const struct tn_lease *tn__node_leases_of(const struct tn_node *node);
const struct tn__greeting *tn__node_greeting_of(const struct tn_node *node);
const struct tn__peers *tn__node_peers_of(const struct tn_node *node);
/* The TLS contexts of the peer port and the client port; NULL: that port does not use TLS. */
struct tn__tls_context *tn__node_peer_tls_of(const struct tn_node *node);
struct tn__tls_context *tn__node_client_tls_of(const struct tn_node *node);
/* The node's network layer, on which the client API opens its own listeners and streams. */
struct tn__net *tn__node_net_of(const struct tn_node *node);
/* The reason that was passed to tn__node_fail(); NULL: the node has not failed. */
const char *tn__node_failure_of(const struct tn_node *node);
/* The time at which the node last read its clock. */
tn_time tn__node_time_of(const struct tn_node *node);
/* The node file, which stores the member's identity and an upper bound on its ballots. Use it
 * before the event loop runs. Afterwards only its field `directory` may be read [any]. */
const struct tn__node_file *tn__node_file_of(const struct tn_node *node);
/* The ballot ceiling in the node file: a durable upper bound on all ballots that this node has
 * answered [not loop; waits for the disk]. */
uint64_t tn__node_stored_ceiling(struct tn_node *node);

/* ---- The loop -------------------------------------------------------------------------------- */

/* The replica's allocator. It uses malloc(), so any thread may free the memory. */
extern const struct tn__memory tn__node_memory;

/* Log a line [any thread that may log, see node.h]. */
__attribute__((format(printf, 3, 4))) void
tn__node_log(const struct tn_node *node, enum tn_level level, const char *format, ...);

/* Copy the error message `text` into the buffer `why`. Does nothing if `why` is NULL. */
void tn__node_why(char *why, size_t why_size, const char *text);

/* Run `function` on the event loop and wait for its result [any; directly if this is the loop].
 * `must`: queue the call even if too many calls are waiting. Errors: TN_ERROR_BUSY,
 * TN_ERROR_CLOSED, TN_ERROR_WRONG_THREAD (called on another node's loop), those of `function`. */
int tn__node_call(struct tn_node *node, int (*function)(struct tn_node *node, void *argument),
                  void *argument, bool must);

/* An operation that another thread queues for the event loop: see node_groups.h. */
struct tn__op {
    struct tn__op *next;
    uint32_t kind; /* enum tn__op_kind */
};

/* A task (errand) that another thread queues for the event loop. */
struct tn__errand {
    struct tn__op op;
    void (*run)(struct tn__errand *errand); /* may free its argument */
};

/* Queue a task for the event loop [any]. The node must have opened a group. Returns false if the
 * loop accepts no more tasks. Then the caller still owns `errand`. */
bool tn__node_errand(struct tn_node *node, struct tn__errand *errand);

/* Make the event loop do its end-of-iteration work, such as flushing buffered output, before it
 * sleeps again. Every loop callback that may run the lease protocol or buffer output calls this
 * first. */
void tn__node_turn_begin(struct tn_node *node);

/* Wake the event loop, so that it calls the client API's may_stop() again. */
void tn__node_wake(struct tn_node *node);

uint64_t tn__node_random(struct tn_node *node);

/* ---- Leases ---------------------------------------------------------------------------------- */

/* Submit a request to the lease protocol. It runs at once, or right after the protocol step that is
 * in progress. Errors: TN_ERROR_BUSY (TN_NODE_REQUESTS_MAX are queued), TN_ERROR_CLOSED (the node
 * stops). */
int tn__node_request(struct tn_node *node, const struct tn_request *request);
/* Is this lease name reserved for the leader leases of groups? Only groups open such leases, by
 * tn__node_lease_open(). */
bool tn__node_lease_is_reserved(const char *name, size_t name_bytes);
/* The embedding program's lease on this name, or NULL. The client API checks this before it uses
 * the name for a lock. */
struct tn_node_lease *tn__node_lease_find(struct tn_node *node, uint32_t table, const char *name,
                                          uint32_t name_bytes);
/* Record that a client was told that this node owns the name until `deadline`. If the embedding
 * program has the lease on that name, the lease is not released before then. */
void tn__node_lease_tell(struct tn_node *node, uint32_t table, const char *name,
                         uint32_t name_bytes, tn_time deadline);
/* The member to which this node's clients can move when it stops (C9); 0: there is none. `url` gets
 * the URL of that member's client API, or "" if none was announced. */
tn_node_id tn__node_successor(const struct tn_node *node, char url[TN_CLIENT_URL_BYTES_MAX + 1]);
/* Hand a client's lock over to a member (C9). The message is lost if that member is not
 * connected. */
void tn__node_send_lock(struct tn_node *node, tn_node_id to, const struct tn__moved_lock *lock);

/* ---- Members --------------------------------------------------------------------------------- */

/* The reason why this node has recently refused a peer of another cluster; NULL: it refused
 * none. */
const char *tn__node_other_cluster(const struct tn_node *node, tn_time now);
void tn__node_members_fill(const struct tn_node *node, struct tn_members *members);
/* Find a member by name [any]. Returns its member index and sets `id`; -1 and id 0: not found. */
int32_t tn__node_member_find(struct tn_node *node, const char *name, tn_node_id *id);
/* Copy the name of the member with this id [any]. The name is "" if no member has the id. */
void tn__node_member_name(struct tn_node *node, tn_node_id id,
                          char name[TN_MEMBER_NAME_BYTES_MAX + 1]);
/* Start a membership change: see tn__replica_begin_change() [loop]. */
void tn__node_begin_change(struct tn_node *node, struct tn__member_change *change);
/* Stop retrying and reporting a membership change: see tn__replica_cancel_change() [loop]. */
void tn__node_cancel_change(struct tn_node *node, struct tn__member_change *change);
/* Publish this node's client URL in the cluster's member list [loop]. */
void tn__node_members_publish(struct tn_node *node);
/* Send a best-effort message to a member, outside the log: see tn__replica_send_note(). */
void tn__node_send_note(struct tn_node *node, tn_node_id to, struct tn__span note);

/* ---- Groups ---------------------------------------------------------------------------------- */

/* Ids of groups that programs cannot open: the cluster log, which decides who the members are, and
 * the key-value store of the client API. */
#define TN_CLUSTER_GROUP TN_GROUP_ID_MAX
#define TN_STORE_GROUP (TN_GROUP_ID_MAX - 1)

/* Like tn_group_open(), but the ids of the built-in groups are allowed. If `is_brief` returns true
 * for a command, the event loop itself may execute it and run its callback. If `is_brief` is NULL,
 * the loop executes no command. */
int tn__node_group_open(struct tn_node *node, const struct tn_group_options *options,
                        tn__is_brief *is_brief, struct tn_group **group, char *why,
                        size_t why_size);
/* Get the status of at most `most` groups, from id `first` on. Returns their number. */
uint32_t tn__node_groups_look(const struct tn_node *node, uint32_t first,
                              struct tn_group_status *statuses, uint32_t most);
/* The key by which the replica identifies the open group with this id [loop]; TN_NO_GROUP: no such
 * group is open. */
uint32_t tn__node_group_key(const struct tn_node *node, uint32_t id);
/* Transfer the leadership of the group with this id to `successor`; 0: to any other member [loop].
 * Errors: TN_ERROR_NOT_FOUND (no such group with a leader lease is open), those of
 * tn_group_hand_over(). */
int tn__node_group_hand_over(struct tn_node *node, uint32_t id, tn_node_id successor);
/* The member that holds an unexpired leader lease of this group, as far as this node knows; 0: none
 * [loop]. */
tn_node_id tn__node_group_leader(const struct tn_node *node, uint32_t id);
/* The version number that identifies the group's current leadership. It is the same as in
 * tn_group_leader(), but this function does not look up the leader's name [any]. */
uint64_t tn__node_group_version(const struct tn_group *group);
/* Set whether something on this node, such as a watcher, waits for each commit of this group. If
 * so, commits are applied without delay: see tn__replica_await() [loop, in a task of
 * tn__node_errand()]. */
void tn__node_group_await(struct tn_node *node, uint32_t id, bool is_awaited);
/* Report progress while one log entry takes long to apply, so that this member does not count as
 * stuck [the thread that executes]. */
void tn__node_group_stepped(struct tn_group *group);

#endif
