/*
 * What the client API (src/api) and backups (src/backup) may use of a node. They are guests of its
 * loop, and `struct tn_node` is opaque to them: they read its parts through const pointers, and
 * change it only by the functions here.
 *
 * Everything belongs to the loop's thread, but for what is marked [any].
 */
#ifndef TN_NODE_NODE_FRONT_H
#define TN_NODE_NODE_FRONT_H

/* uv.h needs more of the system's headers than plain C17 shows. */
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

/* ---- The guest
 * -------------------------------------------------------------------------------- */

/* A guest on the loop. All functions are set, or `context` is NULL and there is none. While the
 * node waits for its admission (node_start.h), only on_timer(), on_turn_end(), on_stop() and free()
 * are called. */
struct tn__node_front {
    void *context;
    /* A notice of the machine, within the step that made it. May call tn__node_request(): what it
     * asks is carried out right after this step, before any other event. */
    void (*on_notice)(void *context, const struct tn_notice *notice, tn_time now);
    /* When on_timer() is wanted next; TN_TIME_NEVER. Asked at the end of each turn. */
    tn_time (*deadline)(void *context);
    void (*on_timer)(void *context, tn_time now);
    /* The turn ends: hand gathered output to the kernel. */
    void (*on_turn_end)(void *context);
    /* Do clients hold or await this name? Then the program may not have it too. */
    bool (*uses)(void *context, uint32_t table, const char *name, uint32_t name_bytes);
    /* C9: the node does not vote any more, so it can renew no lock: give them to another member. */
    void (*on_vote_lost)(void *context);
    /* Q5: the node uses another lease time in this table. */
    void (*on_lease_time)(void *context, uint32_t table, tn_time proposer_ns);
    /* What this learner is to become, by the place that was reserved for it. */
    enum tn__calling (*calling)(void *context);
    /* C9: a member gives this node a lock, with its client. */
    void (*on_lock)(void *context, const struct tn__moved_lock *lock, tn_node_id from, tn_time now);
    /* C9: a member is connected, perhaps again. */
    void (*on_member)(void *context, tn_node_id member);
    /* Another member has the group TN_STORE_GROUP open, and this one has not. */
    void (*on_store_missing)(void *context);
    /* Another member has sent a note. False: it is not valid. */
    bool (*on_note)(void *context, tn_node_id from, struct tn__span bytes);
    /* Has an operator reserved a place for a new member with this "HOST:PORT", and is it free? */
    bool (*is_reserved)(void *context, const char *address);
    /* The revision of the key-value store; 0: it is not open. */
    uint64_t (*revision)(void *context);
    /* The port that clients connect to. */
    uint16_t (*port)(void *context);
    /* Read the files of the API anew, on a thread of the program; `why` gives the reason. */
    int (*reload)(struct tn_node *node, char *why, size_t why_size);
    /* The node is about to stop. False: clients wait for the outcome of what they have asked for.
     * Then the front wakes the loop (calls.wake) when this is to be called again. */
    bool (*may_stop)(void *context);
    /* The node stops: tell clients, end connections. The node releases the names afterwards. */
    void (*on_stop)(void *context);
    /* The loop has ended, or never ran: free everything. The context is gone after it. */
    void (*free)(void *context);
};

/* Make the client API: listen on config.listen_client and set node->front. While node->waits_for is
 * set, the node has no leases, and the API answers clients what it waits for. */
typedef int tn__node_front_open(struct tn_node *node, char *why, size_t why_size);

/* tn__api_open() with the function that makes the client API (api/port/api_open.c). */
int tn__node_open(struct tn_node **node, const struct tn_node_options *options,
                  tn__node_front_open *open_front, struct tn__node_opening *opening, char *why,
                  size_t why_size);

/* For tn__node_front_open; all zero: the guest is gone. */
void tn__node_set_front(struct tn_node *node, const struct tn__node_front *front);
/* The guest's context; NULL: there is none. */
void *tn__node_front_of(const struct tn_node *node);

/* ---- Parts of the node
 * ------------------------------------------------------------------------ */

/* Its options never change [any]. Its members do. */
const struct tn__node_config *tn__node_config_of(const struct tn_node *node);
/* Before the node is a member: what has to happen first. The next four are not there then. */
const char *tn__node_wait_of(const struct tn_node *node);
const struct tn__replica *tn__node_replica_of(const struct tn_node *node);
const struct tn_lease *tn__node_leases_of(const struct tn_node *node);
const struct tn__greeting *tn__node_greeting_of(const struct tn_node *node);
const struct tn__peers *tn__node_peers_of(const struct tn_node *node);
/* NULL: plain connections. */
struct tn__tls_context *tn__node_peer_tls_of(const struct tn_node *node);
struct tn__tls_context *tn__node_client_tls_of(const struct tn_node *node);
/* For the guest's own listeners and streams. */
struct tn__net *tn__node_net_of(const struct tn_node *node);
/* The reason of tn__node_fail(); NULL: the node works. */
const char *tn__node_failure_of(const struct tn_node *node);
/* The clock, as it was read last. */
tn_time tn__node_time_of(const struct tn_node *node);
/* Before the loop runs. Afterwards only its `directory` may be read [any]. */
const struct tn__node_file *tn__node_file_of(const struct tn_node *node);
/* The ceiling in the node file [not loop; waits for the disk]. */
uint64_t tn__node_stored_ceiling(struct tn_node *node);

/* ---- The loop
 * --------------------------------------------------------------------------------- */

/* What the replica takes: by malloc(), so any thread may free it. */
extern const struct tn__memory tn__node_memory;

/* Log a line [any thread that may log, see node.h]. */
__attribute__((format(printf, 3, 4))) void
tn__node_log(const struct tn_node *node, enum tn_level level, const char *format, ...);

/* A slice of `why` for callers that gave none. */
void tn__node_why(char *why, size_t why_size, const char *text);

/* Carry `function` out on the loop and wait for its result [any; directly if this is the loop].
 * `must`: also when too many wait. Errors: TN_ERROR_BUSY, TN_ERROR_CLOSED, TN_ERROR_WRONG_THREAD
 * (the loop of another node), those of the function. */
int tn__node_call(struct tn_node *node, int (*function)(struct tn_node *node, void *argument),
                  void *argument, bool must);

/* Something that another thread leaves for the loop: see node_groups.h. */
struct tn__op {
    struct tn__op *next;
    uint32_t kind; /* enum tn__op_kind */
};

/* A function that the loop is to run. */
struct tn__errand {
    struct tn__op op;
    void (*run)(struct tn__errand *errand); /* it may free the errand */
};

/* Leave an errand for the loop [any]. The node must have opened a group. Returns false if the loop
 * takes no more: the errand stays the caller's. */
bool tn__node_errand(struct tn_node *node, struct tn__errand *errand);

/* Something has come from outside: the turn that it belongs to will be ended before the loop
 * sleeps. Every callback of the loop that may step the machine, or gathers output, calls it first.
 */
void tn__node_turn_begin(struct tn_node *node);

/* Have the loop ask `may_stop` again. */
void tn__node_wake(struct tn_node *node);

uint64_t tn__node_random(struct tn_node *node);

/* ---- Leases
 * ----------------------------------------------------------------------------------- */

/* Ask the machine for something. Inside a step it is carried out right after it, else at once.
 * Errors: TN_ERROR_BUSY (TN_NODE_REQUESTS_MAX wait), TN_ERROR_CLOSED (the node stops). */
int tn__node_request(struct tn_node *node, const struct tn_request *request);
/* Does the name belong to the groups? Only they open such leases, by tn__node_lease_open(). */
bool tn__node_lease_is_reserved(const char *name, size_t name_bytes);
/* The program's lease on a name, or NULL. The client API asks before it uses a name. */
struct tn_node_lease *tn__node_lease_find(struct tn_node *node, uint32_t table, const char *name,
                                          uint32_t name_bytes);
/* A client is told that this node owns the name until `deadline`. If it is the program's lease, it
 * is not released before. */
void tn__node_lease_tell(struct tn_node *node, uint32_t table, const char *name,
                         uint32_t name_bytes, tn_time deadline);
/* C9: the member where clients of this node may go on when it stops, and the URL of its client API.
 * The URL is "" if no member has told one. 0: there is no such member. */
tn_node_id tn__node_successor(const struct tn_node *node, char url[TN_CLIENT_URL_BYTES_MAX + 1]);
/* C9: send a lock to a member. It is lost if that is not connected. */
void tn__node_send_lock(struct tn_node *node, tn_node_id to, const struct tn__moved_lock *lock);

/* ---- Members
 * ---------------------------------------------------------------------------------- */

/* Why a member of another cluster was refused a moment ago; NULL: none was. */
const char *tn__node_other_cluster(const struct tn_node *node, tn_time now);
void tn__node_members_fill(const struct tn_node *node, struct tn_members *members);
/* The place and the id of a member by name [any]; -1 and 0: there is none. */
int32_t tn__node_member_find(struct tn_node *node, const char *name, tn_node_id *id);
/* The name of a member [any]; "": it is none. */
void tn__node_member_name(struct tn_node *node, tn_node_id id,
                          char name[TN_MEMBER_NAME_BYTES_MAX + 1]);
/* As tn__replica_begin_change() [loop]. */
void tn__node_begin_change(struct tn_node *node, struct tn__member_change *change);
/* As tn__replica_cancel_change() [loop]. */
void tn__node_cancel_change(struct tn_node *node, struct tn__member_change *change);
/* Have the roster show this node's client URL [loop]. */
void tn__node_members_publish(struct tn_node *node);
/* As tn__replica_send_note(). */
void tn__node_send_note(struct tn_node *node, tn_node_id to, struct tn__span note);

/* ---- Groups
 * ----------------------------------------------------------------------------------- */

/* Ids of groups that programs cannot open: the cluster log, which decides who the members are, and
 * the key-value store of the client API. */
#define TN_CLUSTER_GROUP TN_GROUP_ID_MAX
#define TN_STORE_GROUP (TN_GROUP_ID_MAX - 1)

/* As tn_group_open(), also for these ids. The loop itself may execute what is brief, and then calls
 * back. NULL: nothing is. */
int tn__node_group_open(struct tn_node *node, const struct tn_group_options *options,
                        tn__is_brief *is_brief, struct tn_group **group, char *why,
                        size_t why_size);
/* The state of groups from id `first` on, at most `most` of them; returns how many. */
uint32_t tn__node_groups_look(const struct tn_node *node, uint32_t first,
                              struct tn_group_status *statuses, uint32_t most);
/* The key of the open group with this id [loop]; TN_NO_GROUP: there is none. */
uint32_t tn__node_group_key(const struct tn_node *node, uint32_t id);
/* Let `successor` lead the group with this id; 0: any other member [loop]. Errors:
 * TN_ERROR_NOT_FOUND (no such leased group is open), those of tn_group_hand_over(). */
int tn__node_group_hand_over(struct tn_node *node, uint32_t id, tn_node_id successor);
/* The member whose lease to lead this group has not run out, as far as this node knows [loop]. 0:
 * none. */
tn_node_id tn__node_group_leader(const struct tn_node *node, uint32_t id);
/* The version that tn_group_leader() gives, without its search for the name [any]. */
uint64_t tn__node_group_version(const struct tn_group *group);
/* Somebody waits for each commit of this group here, or nobody does any more: tn__replica_await()
 * [loop, in an errand]. */
void tn__node_group_await(struct tn_node *node, uint32_t id, bool is_awaited);
/* A long command of the group has made a step [the thread that executes]. */
void tn__node_group_stepped(struct tn_group *group);

#endif
