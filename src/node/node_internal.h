/* The inside of a node, shared by the files of this folder; nobody else includes it.
 *
 *   node_config.c   options checked and copied; ids, tables, cluster id
 *   node.c          open, the loop's thread, stop, close
 *   node_turn.c     the turn: events into the replica, and what it asks for
 *   node_timer.c    the timer on CLOCK_BOOTTIME, and the self-check for suspends
 *   node_config_tls.c     the options of TLS
 *   node_certificates.c   TLS files of both ports, read at the start and anew
 *   node_file_writer.c   the node file, written by a thread beside the loop
 *   node_calls.c    calls of other threads, carried out on the loop
 *   node_members.c  the members: names, addresses, changes; node_start.c  how a node becomes one
 *   node_lease.c    handles of names, and the words that any thread may read
 *   node_status.c   who, status; node_events.c  what has happened
 *
 * The client API (src/api) is a guest of the loop: struct tn__node_front.
 *
 * Everything here belongs to the loop's thread, but for what is marked [any]. docs/runtime.md walks
 * a message and a renewal through these files. */
#ifndef TN_NODE_NODE_INTERNAL_H
#define TN_NODE_NODE_INTERNAL_H

/* uv.h needs more of the system's headers than plain C17 shows. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <pthread.h>
#include <stdatomic.h>

#include <tenure/group.h>
#include <tenure/node.h>

#include "base/pause.h"
#include "net/listener.h"
#include "net/peers.h"
#include "node/node_events.h"
#include "node/node_failure.h"
#include "node/node_health.h"
#include "node/node_start.h"
#include "os/thread.h"
#include "replica/greeting.h"
#include "replica/replica.h"
#include "store/node_file.h"
#include "wire/lock_codec.h"

/* ---- Configuration: a checked copy of the options --------------------------------------- */

struct tn__node_tls_files {
    bool used;
    char ca_file[1024]; /* "": clients show no certificate */
    char certificate_file[1024];
    char key_file[1024];
    char crl_file[1024]; /* "": none */
    char cipher_suites[2048];
    uint32_t version_min;
    uint32_t version_max;
    uint32_t self_signed_years; /* 0: the operator has made the certificate */
};

struct tn__node_config {
    char name[TN_MEMBER_NAME_BYTES_MAX + 1];
    char cluster[TN_NAME_BYTES_MAX + 1];
    uint8_t cluster_id[16];
    /* The members by place. Of a cluster whose members can change, node_members.c keeps them. */
    struct tn__roster roster;
    struct tn__peers_member members[TN_MEMBERS_MAX];
    tn_node_id ids[TN_MEMBERS_MAX]; /* 0: the place is free */
    uint32_t members_count;         /* all of them have places below */
    uint32_t self;
    struct tn__peers_member listed[TN_MEMBERS_MAX]; /* those that this start names */
    uint32_t listed_count;                          /* 0: it names none */
    struct tn__peers_member join[TN_MEMBERS_MAX];   /* without names */
    uint32_t join_count;
    bool follows;
    char peer_address[TN_ADDRESS_BYTES_MAX +
                      1]; /* where other members reach this one; "": nowhere */
    uint32_t drift_ppm;
    char table_names[TN_TABLES_MAX][TN_NAME_BYTES_MAX + 1];
    struct tn_lease_options
        lease; /* tables completed; what the node file holds is filled in at open */
    uint32_t appliers_count;
    uint64_t log_segment_bytes;
    uint64_t catch_up_bytes_per_second;
    bool log_by_thread;
    bool bootstrap;
    bool diskless;
    char data_dir[1024];
    char listen_peer[TN_ADDRESS_LIST_BYTES];    /* with commas; "": does not listen */
    char listen_client[TN_ADDRESS_LIST_BYTES];  /* the same; "": no client API */
    char listen_metrics[TN_ADDRESS_LIST_BYTES]; /* the same; "": none */
    uint64_t client_connections_max;
    char client_url[TN_CLIENT_URL_BYTES_MAX + 1]; /* "" until the port is bound, if not given */
    char cluster_key_file[1024];                  /* "": none */
    char reporter[1024];                          /* the program; "": none */
    struct tn__node_tls_files peer_tls;
    struct tn__node_tls_files client_tls;
    char permissions_file[1024]; /* "": every client may do everything */
    bool login_required;
    enum tn_certificate_user certificate_user;
    bool store; /* the client API serves a key-value store */
    uint64_t store_bytes_max;
    uint32_t store_request_bytes_max;
    uint32_t store_txn_ops_max;
    tn_time store_history_ns;         /* 0: no bound by time */
    uint64_t store_history_revisions; /* 0: no bound by number */
    char backup_dir[1024];            /* "": none */
    tn_time backup_every_ns;
    uint32_t backups_kept;
    tn_time store_login_ns;
    uint32_t store_password_cost;
    tn_time store_notify_ns;
    void (*on_notice)(struct tn_node *node, const struct tn_notice *notice, void *data);
    void (*on_log)(enum tn_level level, const char *text, void *data);
    void (*on_members)(struct tn_node *node, const struct tn_members *members, void *data);
    void *data;
};

/* Errors: TN_ERROR_INVALID, with the option named in `why`. */
int tn__node_config_take(struct tn__node_config *config, const struct tn_node_options *options,
                         char *why, size_t why_size);
/* The part of it that sets `peer_tls` and `client_tls`. */
int tn__node_config_take_tls(struct tn__node_config *config, const struct tn_node_options *options,
                             char *why, size_t why_size);

/* The first bytes of the SHA-256 of a cluster's name. False: it can't be computed. */
bool tn__node_config_digest(const char *cluster, uint8_t cluster_id[16]);

/* The index of a table or member by name; -1: there is none. */
int32_t tn__node_config_table(const struct tn__node_config *config, const char *name);
int32_t tn__node_config_member(const struct tn__node_config *config, const char *name);
/* The index of the table, and the length of a lock's name. Errors: TN_ERROR_INVALID,
 * TN_ERROR_NOT_FOUND: there is no such table. */
int tn__node_config_name(const struct tn__node_config *config, const char *table, const char *name,
                         uint32_t *index, uint32_t *name_bytes);

/* ---- The client API as the node sees it ------------------------------------------------- */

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

/* C9: the member where clients of this node may go on when it stops, and the URL of its client API.
 * The URL is "" if no member has told one. 0: there is no such member. */
tn_node_id tn__node_successor(const struct tn_node *node, char url[TN_CLIENT_URL_BYTES_MAX + 1]);

/* C9: send a lock to a member. It is lost if that is not connected. */
void tn__node_send_lock(struct tn_node *node, tn_node_id to, const struct tn__moved_lock *lock);

/* Have `peers` listen where the options say. Errors: as tn__peers_listen(). */
int tn__node_listen(const struct tn_node *node, struct tn__peers *peers, const char *addresses,
                    char *why, size_t why_size);

/* The port of the client API; 0: there is none. */
uint16_t tn__node_client_port(const struct tn_node *node);

/* Who wants to hear of the answers to tn__peers_ping(): benchmarks, which measure the connections
 * that the votes take. */
struct tn__node_probe {
    void *context;
    void (*on_pong)(void *context, struct tn_node *node, uint32_t member, uint64_t word);
};

/* ---- Calls of other threads ------------------------------------------------------------- */

struct tn__node_call {
    struct tn__node_call *next;
    int (*function)(struct tn_node *node, void *argument); /* on the loop; its result is returned */
    void *argument;
    int result;
    bool done;
    pthread_cond_t finished;
};

struct tn__node_calls {
    pthread_mutex_t mutex;
    struct tn__node_call *first;
    struct tn__node_call *last;
    uint32_t count;
    bool closed; /* the loop takes no more */
    uint64_t refused;
    uv_async_t wake;
};

/* Carry `function` out on the loop and wait for its result [any; directly if this is the loop].
 * `must`: also when too many wait. Errors: TN_ERROR_BUSY, TN_ERROR_CLOSED, TN_ERROR_WRONG_THREAD
 * (the loop of another node), those of the function. */
int tn__node_call(struct tn_node *node, int (*function)(struct tn_node *node, void *argument),
                  void *argument, bool must);

/* From now on this thread is the loop of `node`. */
void tn__node_calls_enter(const struct tn_node *node);

/* Is this thread the node's loop? [any] */
bool tn__node_on_loop(const struct tn_node *node);

/* From now on this thread runs callbacks or state machines of `node`: its loop, an applier, the
 * saver. What waits for one of these must not be called there: does this thread do that? [any] */
void tn__node_serve(const struct tn_node *node);
bool tn__node_is_served_here(const struct tn_node *node);

int tn__node_calls_init(struct tn_node *node);
void tn__node_calls_run(struct tn_node *node);
/* The loop ends: answer CLOSED to who waits, and to all who come later. */
void tn__node_calls_close(struct tn_node *node);
void tn__node_calls_free(struct tn_node *node);

/* ---- Certificates and other files that are read at the start and anew -------------------- */

/* Stamps of the files of one port (node_certificates.c), under the mutex of their watcher. */
struct tn__node_stamps {
    uint64_t used;    /* of the files that are in use */
    uint64_t seen;    /* at the last look */
    uint64_t refused; /* of the last files whose fault was logged */
};

/* Errors: as tn__tls_context_open(). */
int tn__node_certificates_open(struct tn_node *node, char *why, size_t why_size);
/* Start the thread that reads changed files. Errors: TN_ERROR_NO_MEMORY. */
int tn__node_certificates_watch(struct tn_node *node);
/* Precondition: the node takes no more calls. */
void tn__node_certificates_close(struct tn_node *node);
/* Log what an operator should know of the files that are in use. */
void tn__node_files_remark(struct tn_node *node);

/* ---- The node file ---------------------------------------------------------------------- */

/* The thread that writes. Under the mutex: all but `node_file`, which is the thread's alone. */
struct tn__node_file_writer {
    struct tn__node_file node_file;
    bool open;
    struct tn__worker worker;
    pthread_mutex_t writing;                        /* held around each write of `node_file` */
    bool noted;                                     /* the next four are to be written */
    struct tn__roster members;                      /* a copy of those in `greeting` */
    struct tn__member_start starts[TN_MEMBERS_MAX]; /* V4: a copy of those in `greeting` */
    enum tn__directory_state state;                 /* likewise */
    tn_time lease_ns[TN_TABLES_MAX];                /* Q5: a copy of those of the replica */
    bool pending;                                   /* `next` is to be written */
    struct tn_record next; /* the newest record: a later one replaces an earlier one whole */
    uint64_t reported;     /* every write up to this number was told to the machine */
    uint64_t finished;     /* every write up to this number has ended */
    int finished_error;    /* how the last of them ended */
    uint32_t next_level;   /* a feature level that is to be written; 0: none */
    uint32_t ended_level;  /* one whose write has ended, for the loop; 0: none */
    int level_error;       /* how the last such write ended */
    uv_async_t wake;
};

/* The start has opened `node_file`: take what it holds into the configuration. */
void tn__node_file_writer_begin(struct tn_node *node);
int tn__node_file_writer_start(struct tn_node *node);
/* Remember that the log has this segment [not loop; waits for the disk]. Errors: as
 * tn__node_file_write_log(). */
int tn__node_file_writer_log(struct tn_node *node, uint64_t segment);
/* Write soon what `greeting` remembers (V4), and the lease times in use. */
void tn__node_file_writer_note(struct tn_node *node);
/* Write the feature level, then call tn__node_level_written(). */
void tn__node_file_writer_level(struct tn_node *node, uint32_t level);
void tn__node_file_writer_append(struct tn_node *node, const struct tn_record *record);
void tn__node_file_writer_stop(struct tn_node *node);

/* ---- Members ----------------------------------------------------------------------------- */

struct tn__node_members {
    pthread_mutex_t mutex; /* of the members in the configuration; the loop alone writes them */
    bool has_news;         /* the connections and the program are to follow */
    struct tn__worker keeper;
    bool wants_log;       /* under its mutex */
    struct tn_group *log; /* the cluster log; the keeper's */
};

/* Take the members from the node file, if there is one. */
void tn__node_members_begin(struct tn_node *node);
int tn__node_members_start(struct tn_node *node);
void tn__node_members_stop(struct tn_node *node);
/* The replica's world: the members have changed; the cluster log is wanted. */
void tn__node_members_change(void *context, const struct tn__roster *roster);
void tn__node_members_want_log(void *context);
void tn__node_members_turn_end(struct tn_node *node);
/* This node takes no part any more, as the greeting says: note it, and end all connections. */
void tn__node_members_end(struct tn_node *node);
void tn__node_members_fill(const struct tn_node *node, struct tn_members *members);
/* As tn_node_member_remove(), at once [loop]. TN_ERROR_BUSY: it is being decided. */
int tn__node_member_remove(struct tn_node *node, tn_node_id id, uint32_t version);
/* As tn__replica_obey() [loop]. TN_ERROR_REMOVED: this node has left the cluster. */
int tn__node_members_obey(struct tn_node *node, struct tn__members_order *order);
/* Have the roster show this node's client URL [loop]. */
void tn__node_members_publish(struct tn_node *node);
/* For the replica's world. */
enum tn__calling tn__node_members_calling(void *context);
/* The place and the id of a member by name [any]; -1 and 0: there is none. */
int32_t tn__node_member_find(struct tn_node *node, const char *name, tn_node_id *id);
/* The name of a member [any]; "": it is none. */
void tn__node_member_name(struct tn_node *node, tn_node_id id,
                          char name[TN_MEMBER_NAME_BYTES_MAX + 1]);
void tn__node_members_copy(struct tn_node *node, struct tn__roster *roster); /* [any] */
/* Is this node the only member? [any] */
bool tn__node_is_alone(struct tn_node *node);

/* ---- The reporter (reporter.h) ------------------------------------------------------------ */

struct tn__reporter_memory;

struct tn__node_reporter {
    struct tn__reporter_memory *memory; /* NULL: there is none */
    int file;                           /* of the memory */
    pid_t process;                      /* 0: it does not run */
};

/* Make the memory, before the replica needs it; start the process; end it. */
void tn__node_reporter_open(struct tn_node *node);
void tn__node_reporter_start(struct tn_node *node);
void tn__node_reporter_close(struct tn_node *node);
/* What the replica notes there; NULL: there is no reporter. */
struct tn__crash_notes *tn__node_reporter_notes(const struct tn_node *node);
/* The members have changed: forget how to speak to those that have left. */
void tn__node_reporter_follow(struct tn_node *node, const struct tn__roster *roster);
/* Events of the peers. */
void tn__node_reporter_on_contact(void *owner, uint32_t member,
                                  const struct tn__report_contact *contact);
void tn__node_reporter_on_report(void *owner, uint32_t member, uint64_t restart_word,
                                 const struct tn__report *report);

/* ---- Greetings of members (replica/greeting.h) ------------------------------------------ */

/* What this node states about itself. */
void tn__node_greeting_hello(const struct tn_node *node, struct tn__hello *hello);

void tn__node_greeting_init(struct tn_node *node);
/* This node's data directory is out of date: report it, and end all connections (V4). */
void tn__node_greeting_silence(struct tn_node *node);
/* Events of the peers. */
void tn__node_greeting_on_hello(void *owner, const struct tn__hello_arrival *arrival,
                                struct tn__hello_answer *answer);
bool tn__node_greeting_on_agreed(void *owner, uint32_t member,
                                 const struct tn__hello_accepted *accepted);
void tn__node_greeting_on_refused(void *owner, uint32_t member,
                                  const struct tn__frame_header *header, int error);

/* ---- Leases of the program
 * ----------------------------------------------------------------------- */

/* Until when this node owns a name, for any thread. The loop alone writes it. A sequence lock:
 * `deadline` is 0 while the name is not owned; an odd sequence means that they are being written.
 */
struct tn__lease_words {
    _Atomic uint32_t sequence;
    _Atomic uint64_t token;
    _Atomic uint64_t deadline;
};

struct tn_node_lease {
    struct tn_node *node;
    struct tn_node_lease *next; /* in its bucket */
    void (*on_change)(struct tn_node_lease *lease, const struct tn_notice *notice, void *data);
    void *data;
    uint32_t hash;
    uint8_t table;
    uint8_t priority;
    uint8_t name_bytes;
    /* Set when the program lets go, cleared when a new tenure opens: a renewal that was under way
     * makes it no owner again. */
    bool let_go;
    char name[TN_NAME_BYTES_MAX];
    tn_time told; /* until when clients were told that this node owns the name; 0: they were not */
    struct tn__lease_words words;
};

struct tn__node_leases {
    struct tn_node_lease **buckets;
    uint32_t buckets_count; /* a power of two */
    uint32_t count;
    /* For tn_node_lease_wait(). */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    _Atomic uint32_t waiters;
    bool closed; /* under the mutex */
};

int tn__node_leases_init(struct tn_node *node);
void tn__node_leases_free(struct tn_node *node);

/* The loop: this node owns the name until `deadline`; 0: it does not. */
void tn__lease_words_write(struct tn__lease_words *words, uint64_t token, tn_time deadline);
/* As tn_node_lease_owned() [any]. */
bool tn__lease_words_read(const struct tn__lease_words *words, const struct tn_node *node,
                          uint64_t *token, tn_time *deadline);
/* The program's lease on a name, or NULL. The client API asks before it uses a name. */
/* Does the name belong to the groups? Only they open such leases, by tn__node_lease_open(). */
bool tn__node_lease_is_reserved(const char *name, size_t name_bytes);
int tn__node_lease_open(struct tn_node *node, const char *table, const char *name,
                        const struct tn_node_lease_options *options, struct tn_node_lease **lease);
struct tn_node_lease *tn__node_lease_find(struct tn_node *node, uint32_t table, const char *name,
                                          uint32_t name_bytes);
/* A client is told that this node owns the name until `deadline`. If it is the program's lease, it
 * is not released before. */
void tn__node_lease_tell(struct tn_node *node, uint32_t table, const char *name,
                         uint32_t name_bytes, tn_time deadline);
void tn__node_leases_notice(struct tn_node *node, const struct tn_notice *notice);
/* No lease is owned any more: after a suspend, and when the node stops. */
void tn__node_leases_forsake(struct tn_node *node);
void tn__node_leases_close(struct tn_node *node);

/* ---- Groups (node_groups.h); all on the loop, and nothing while there are none ----------- */

struct tn__groups;

/* Ids of groups that programs cannot open: the cluster log, which decides who the members are, and
 * the key-value store of the client API. */
#define TN_CLUSTER_GROUP TN_GROUP_ID_MAX
#define TN_STORE_GROUP (TN_GROUP_ID_MAX - 1)

/* As tn_group_open(), also for these ids. The loop itself may execute what is brief, and then calls
 * back. NULL: nothing is. */
int tn__node_group_open(struct tn_node *node, const struct tn_group_options *options,
                        tn__is_brief *is_brief, struct tn_group **group, char *why,
                        size_t why_size);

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

/* What the replica asks for groups; the context is the node. */
void tn__groups_world(struct tn__replica_world *world);
/* The turn ends: frames to the connections, and when these have gone, records to the disk. */
void tn__node_groups_turn_end(struct tn_node *node);
void tn__node_groups_turn_write(struct tn_node *node);
tn_time tn__node_groups_deadline(const struct tn_node *node);
void tn__node_groups_timers(struct tn_node *node, tn_time now);
/* Wake the threads that execute: calls may wait for what is committed now. */
void tn__node_groups_wake(struct tn_node *node);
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
/* The node stops: all calls end, and the threads of groups. */
void tn__node_groups_stop(struct tn_node *node);
/* This node leads no group any more. */
void tn__node_groups_forsake(struct tn_node *node);
/* The loop has ended, or never ran. */
void tn__node_groups_free(struct tn_node *node);

/* ---- The node --------------------------------------------------------------------------- */

/* What the replica takes: by malloc(), so any thread may free it. */
extern const struct tn__memory tn__node_memory;

/* Requests that were made inside a step, carried out right after it. */
#define TN_NODE_REQUESTS_MAX 65536U

/* How far the timer may lag so that many names share a turn: a 200th of the shortest D_P. */
#define TN_NODE_SLACK_DIVISOR 200U
#define TN_NODE_SLACK_NS_MAX (20 * TN_MILLISECOND)

/* A suspend lasts longer than this, and two reads of clocks seldom do. */
#define TN_NODE_SUSPEND_NS_MIN ((int64_t)(10 * TN_MILLISECOND))

struct tn_node {
    struct tn__node_config config;
    uv_loop_t loop;
    bool loop_open;
    bool thread_running;
    pthread_t thread;
    _Atomic bool stop_wanted; /* [any] */
    bool stopping;
    struct tn__net *net;
    struct tn__peers *peers;
    struct tn__tls_context *peer_tls;   /* NULL: plain connections */
    struct tn__tls_context *client_tls; /* the same */
    struct tn__node_stamps peer_stamps;
    struct tn__node_stamps client_stamps;
    struct tn__worker file_watcher;
    struct tn__client_port client_port;
    struct tn_lease *lease;
    void *lease_memory;
    size_t lease_bytes;
    struct tn__replica *replica;
    size_t replica_bytes;
    struct tn__node_file_writer file_writer;
    struct tn__greeting greeting;
    _Atomic uint32_t level; /* the feature level in use */
    struct tn__node_members members;
    struct tn__node_reporter reporter;
    struct tn__node_failure failure;
    struct tn__node_health health;
    struct tn__node_calls calls;
    struct tn__node_leases leases;
    tn__node_front_open *open_front;
    struct tn__node_front front;
    const char *waits_for; /* before it is a member: what has to happen first; NULL: it is one */
    struct tn__node_probe probe;
    struct tn__groups *groups;    /* NULL until the first group is opened */
    pthread_mutex_t groups_mutex; /* held while one is opened or closed */
    struct tn_node_counters counters;
    uint64_t random;
    tn_time opened_at;

    /* The turn. */
    uint32_t stepping; /* inside an event of the replica; callbacks may cause another one there */
    bool turn_begun;   /* something happened since the last turn's end */
    bool turn_ends;    /* what is left for the loop now needs another turn */
    bool handles_open; /* prepare, check and calls.wake */
    uv_prepare_t prepare;
    uv_check_t check;
    struct tn_request *requests;
    uint32_t requests_head;
    uint32_t requests_count;
    uint32_t requests_capacity; /* a power of two */

    /* The timer. */
    int timer_file;
    uv_poll_t timer;
    uv_idle_t at_once;    /* active: something is due, so the next poll does not wait */
    tn_time timer_armed;  /* TN_TIME_NEVER: not */
    tn_time timer_ran_at; /* the last time the machine was given TIMER */
    tn_time slack;
    bool timer_more; /* work was left over: go on at once */

    /* The self-check. */
    _Atomic uint64_t
        suspended_ns; /* [any] how long the machine had been suspended when last seen */
    tn_time turn_began_at;
    tn_time now;        /* the clock, as it was read last */
    bool has_called;    /* callbacks of the program, which may block, since the clock was read */
    tn_time checked_at; /* the last self-check */
    struct tn__pause pause; /* the last one of the loop that may explain a wait */

    struct tn__node_events events; /* [any] */
};

/* Log a line [any thread that may log, see node.h]. */
__attribute__((format(printf, 3, 4))) void
tn__node_log(const struct tn_node *node, enum tn_level level, const char *format, ...);

/* Ask the machine for something. Inside a step it is carried out right after it, else at once.
 * Errors: TN_ERROR_BUSY (TN_NODE_REQUESTS_MAX wait), TN_ERROR_CLOSED (the node stops). */
int tn__node_request(struct tn_node *node, const struct tn_request *request);

/* Something has come from outside: the turn that it belongs to will be ended before the loop
 * sleeps. Every callback of the loop that may step the machine, or gathers output, calls it first.
 */
void tn__node_turn_begin(struct tn_node *node);

void tn__node_turn_init(struct tn_node *node);
/* Make the replica around node->lease. Errors: TN_ERROR_NO_MEMORY. */
int tn__node_replica_open(struct tn_node *node);
void tn__node_turn_end(struct tn_node *node);
/* Events of the replica are given between these two. What callbacks request meanwhile is carried
 * out at the end. Call the first one when the bytes of the event have arrived (T1): it returns the
 * time, and reads the clock once for the event and the turn that it begins. */
tn_time tn__node_enter(struct tn_node *node);
void tn__node_leave(struct tn_node *node);
/* Give the machine one event; `now` and randomness are filled in. */
void tn__node_step(struct tn_node *node, struct tn_event *event);
extern const struct tn__peers_events tn__node_peers_events;

int tn__node_timer_init(struct tn_node *node, char *why, size_t why_size);
/* Follow the shortest lease time that the replica uses. */
void tn__node_timer_pace(struct tn_node *node);
void tn__node_timer_close(struct tn_node *node);
/* Give TIMER while it is due, within the slack; arm the timer for what is next. */
tn_time tn__node_timer_run(struct tn_node *node); /* the clock after it */
void tn__node_timer_arm(struct tn_node *node);
/* Was something due already when the last turn ended? */
bool tn__node_timer_is_due(const struct tn_node *node);
/* If the machine was suspended since the last look, every lease is lost. The time since `due`, when
 * the loop should have come, is noted as a pause. */
void tn__node_self_check(struct tn_node *node, tn_time now, tn_time due);
/* Nanoseconds suspended since boot; read again while that is more than expected, as a delay between
 * the reads of two clocks looks like a suspend [any]. */
uint64_t tn__node_suspended(uint64_t expected);
bool tn__node_was_suspended(uint64_t seen); /* [any] */

/* A slice of `why` for callers that gave none. */
void tn__node_why(char *why, size_t why_size, const char *text);

#endif
