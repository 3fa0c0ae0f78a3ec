/* The inside of a node, shared by the files of this folder and its subfolders.
 *
 *   node_config.c   options checked and copied; ids, tables, cluster id
 *   node.c          open, the loop's thread, close; node_stop.c  the orderly stop
 *   node_turn.c     the turn: events into the replica, and what it asks for
 *   node_timer.c    the timer on CLOCK_BOOTTIME, and the self-check for suspends
 *   node_config_tls.c     the options of TLS
 *   node_derived.c        the keys and hosts of derived certificates
 *   node_certificates.c   TLS files of both ports, read at the start and anew
 *   node_calls.c    calls of other threads, carried out on the loop
 *   node_callbacks.c      what surrounds each callback of the program
 *   node_members.c  the members: names, addresses, changes; node_start.c  how a node becomes one
 *   node_lease.c    handles of names, and the words that any thread may read
 *   node_status.c   who, status; node_events.c  what has happened
 *   group/          groups and their threads; disk/  the node file and the WAL
 *
 * The client API (src/server/api) is a guest of the loop, and sees only node_front.h.
 *
 * Everything here belongs to the loop's thread, but for what is marked [any]. runtime.md walks
 * a message and a renewal through these files. */
#ifndef TN_NODE_NODE_INTERNAL_H
#define TN_NODE_NODE_INTERNAL_H

/* First: it defines _GNU_SOURCE. */
#include "node/runtime/group/node_witness.h"
#include "node/runtime/node_callbacks.h"
#include "node/runtime/node_derived.h"
#include "node/runtime/node_front.h"
#include "node/runtime/node_stop.h"

#include "common/node_base/pause.h"
#include "common/node_os/completion.h"

/* ---- Ports ------------------------------------------------------------------------------- */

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
    struct tn__completion finished;
};

struct tn__node_calls {
    pthread_mutex_t mutex;
    struct tn__node_call *first;
    struct tn__node_call *last;
    struct tn__node_call *queries; /* of tn__node_query(); empty while `is_lent` */
    _Atomic bool is_lent;          /* the holder of the mutex may read the loop's state */
    uint32_t count;                /* of waiting calls and queries */
    bool closed;                   /* the loop takes no more */
    uint64_t refused;
    uv_async_t wake;
};

/* From now on this thread is the loop of `node`. */
void tn__node_calls_enter(struct tn_node *node);

/* As tn__node_call(), but it never waits for a callback of the program. `function` may run on the
 * caller's thread, and under the mutex of the calls. So it must give the replica no event, and must
 * neither log nor use libuv's handles. */
int tn__node_query(struct tn_node *node, int (*function)(struct tn_node *node, void *argument),
                   void *argument);

/* The node whose loop this thread is; NULL: none. */
struct tn_node *tn__node_of_loop(void);

/* The calling loop lends its state to queries, or takes it back. False: nothing has changed. */
bool tn__node_lend(void);
bool tn__node_reclaim(void);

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
    uint64_t used;     /* of the files that are in use */
    uint64_t seen;     /* at the last look */
    uint64_t refused;  /* of the last files whose fault was logged */
    uint64_t remarked; /* a hash of the last warning about the files in use */
};

/* Errors: as tn__tls_context_open(). */
int tn__node_certificates_open(struct tn_node *node, char *why, size_t why_size);
/* Start the thread that reads changed files and renews derived certificates. Precondition: the loop
 * does not run. Errors: as tn__tls_context_open(). */
int tn__node_certificates_watch(struct tn_node *node, char *why, size_t why_size);
/* Precondition: the node takes no more calls. */
void tn__node_certificates_close(struct tn_node *node);
/* Log what an operator should know of the files that are in use. */
void tn__node_files_remark(struct tn_node *node);

/* ---- The node file ---------------------------------------------------------------------- */

/* The thread that writes. Under the mutex: all but `node_file`, which is the thread's alone. */
struct tn__node_file_writer {
    struct tn__node_file node_file;
    bool open;
    /* The data directory, from the node's stop until it is freed; else TN_FILE_NONE. A backup on
     * another thread may still read through this handle, so its number must not be reused. */
    tn__file kept_directory;
    struct tn__worker worker;
    pthread_mutex_t writing;                        /* held around each write of `node_file` */
    bool noted;                                     /* the next four are to be written */
    struct tn__roster members;                      /* a copy of those in `greeting` */
    struct tn__member_start starts[TN_MEMBERS_MAX]; /* V4: a copy of those in `greeting` */
    enum tn__directory_state state;                 /* likewise */
    tn_time lease_ns[TN_TABLES_MAX];                /* Q5: a copy of those of the replica */
    bool pending;                                   /* `next` is to be written */
    struct tn_record next;        /* the newest record: a later one replaces an earlier one whole */
    uint64_t reported;            /* every write up to this number was told to the machine */
    uint64_t finished;            /* every write up to this number has ended */
    int finished_error;           /* how the last of them ended */
    uint32_t next_level;          /* a feature level that is to be written; 0: none */
    uint32_t ended_level;         /* one whose write has ended, for the loop; 0: none */
    int level_error;              /* how the last such write ended */
    _Atomic uint64_t free_bytes;  /* of the disk, as the thread has last measured them [any] */
    _Atomic uint64_t free_inodes; /* likewise */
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
void tn__node_file_writer_free(struct tn_node *node);

/* ---- Members ----------------------------------------------------------------------------- */

struct tn__node_members {
    pthread_mutex_t mutex; /* of the members in the configuration; the loop alone writes them */
    bool has_news;         /* the connections and the program are to follow */
    bool has_placements;   /* the members of open groups are to be reported: */
    uint64_t placed_ids[(TN_GROUP_ID_MAX + 1) / 64]; /* a bit for each of these groups */
    struct tn_members listed;       /* for the lists of groups (node_group_members.c), */
    tn_time listed_until;           /* until then, */
    tn_member_set listed_connected; /* and while just these are connected */
    struct tn__opener_job opening;
    struct tn_group *log; /* the cluster log; the opener's */
};

/* Take the members from the node file, if there is one. */
void tn__node_members_begin(struct tn_node *node);
/* The replica's world: the members have changed; the cluster log is wanted. */
void tn__node_members_change(void *context, const struct tn__roster *roster);
void tn__node_members_want_log(void *context);
void tn__node_members_turn_end(struct tn_node *node);
/* This node takes no part any more, as the greeting says: note it, and end all connections. */
void tn__node_members_end(struct tn_node *node);
/* For the replica's world. */
enum tn__calling tn__node_members_calling(void *context);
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

/* ---- Greetings of members (greeting.h) ------------------------------------------------------- */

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
    uint32_t owned_count; /* leases whose words have a deadline */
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
int tn__node_lease_open(struct tn_node *node, const char *table, const char *name,
                        const struct tn_node_lease_options *options, struct tn_node_lease **lease);
void tn__node_leases_notice(struct tn_node *node, const struct tn_notice *notice);
/* No lease is owned any more: after a suspend, and when the node is closed. */
void tn__node_leases_forsake(struct tn_node *node);
void tn__node_leases_close(struct tn_node *node);

/* ---- Groups (node_groups.h); all on the loop, and nothing while there are none ----------- */

struct tn__groups;

/* What the replica asks for groups; the context is the node. */
void tn__groups_world(struct tn__replica_world *world);
/* The turn ends: frames to the connections, and when these have gone, records to the disk. */
void tn__node_groups_turn_end(struct tn_node *node);
void tn__node_groups_turn_write(struct tn_node *node);
tn_time tn__node_groups_deadline(const struct tn_node *node);
void tn__node_groups_timers(struct tn_node *node, tn_time now);
/* Wake the threads that execute: calls may wait for what is committed now. */
void tn__node_groups_wake(struct tn_node *node);
/* The node begins to stop: wake the threads that wait for a checkpoint. */
void tn__node_groups_end_waits(struct tn_node *node);
/* The node stops: all calls end, and the threads of groups. */
void tn__node_groups_stop(struct tn_node *node);
/* This node leads no group any more. */
void tn__node_groups_forsake(struct tn_node *node);
/* The loop has ended, or never ran. */
void tn__node_groups_free(struct tn_node *node);

/* ---- The node --------------------------------------------------------------------------- */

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
    pthread_t thread;
    _Atomic bool stop_wanted; /* [any] */
    struct tn__node_stop stop;
    bool stopping; /* the stop is done, and the loop only closes its handles */
    struct tn__net *net;
    struct tn__peers *peers;
    struct tn__tls_context *peer_tls;   /* NULL: plain connections */
    struct tn__tls_context *client_tls; /* the same */
    struct tn__node_derived derived;
    uint64_t key_tag; /* see tn__node_key_tag() */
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
    char data_path[4096]; /* config.data_dir, absolute: the program may change its directory */
    struct tn__greeting greeting;
    _Atomic uint32_t level; /* the feature level in use */
    struct tn__node_members members;
    struct tn__node_opener opener;
    struct tn__node_witness witness;
    struct tn__node_reporter reporter;
    struct tn__node_failure failure;
    struct tn__node_health health;
    struct tn__node_calls calls;
    struct tn__callback_monitor monitor;
    struct tn__node_leases leases;
    tn__node_front_open *open_front;
    const char *program;      /* see tn__node_program_of() */
    bool has_warned_of_store; /* other members have a key-value store, and this one has none */
    struct tn__node_front front;
    const char *waits_for; /* before it is a member: what has to happen first; NULL: it is one */
    struct tn__node_probe probe;
    struct tn__groups *groups;    /* NULL until the first group is opened */
    pthread_mutex_t groups_mutex; /* held while one is opened or closed */
    struct tn_node_counters counters;
    uint64_t random;
    tn_time opened_at;
    tn_time other_cluster_until; /* tn__node_other_cluster() */
    enum tn__refusal_cause other_cluster_cause;
    char other_cluster[TN_WHY_BYTES_MAX + 1];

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

#endif
