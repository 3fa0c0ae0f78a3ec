/* The etcd server in the simulated world (options.store), and the transport between it and its
 * clients.
 *
 * Each process runs the real service (service/service.h) on the real key-value store, which is the
 * state machine of group 0. Both read the process's own clock. One scheduled job, TN_JOB_SERVE,
 * delivers all events of the service. So they wait while the process is paused, and end with it.
 *
 *     client --tn__world_stream_send()--> delay --> transport --> service --> replica
 *     client <-- take() <-- delay <-- as fast as the client reads <-- `out` <--'
 *
 * A *stream* is one call of a client to one run of a process. A *parcel* is a message or a control
 * event on a stream; parcels stay in order. Messages are structs. Each side gets a copy, made
 * through protobuf. Streams and parcels stay allocated until the world ends, so clients and
 * checkers may keep pointers to them.
 *
 * Observers see each parcel when the client sends it (TN_SIGHT_ASKED) and when the client gets it
 * (TN_SIGHT_ANSWERED), and each command that a store executes (TN_SIGHT_STORED). */
#ifndef TN_SIM_WORLD_SERVICE_H
#define TN_SIM_WORLD_SERVICE_H

#include "service/etcd_call.h"
#include "sim/world.h"

/* ---- Streams --------------------------------------------------------------------------------- */

enum tn__parcel_kind {
    TN_PARCEL_OPEN = 1, /* the client opens the stream; always the first thing that it sends */
    TN_PARCEL_MESSAGE,
    TN_PARCEL_END, /* no more messages follow; from the member, `code` and `text` give the status */
    TN_PARCEL_GONE, /* the client has left, or the process has ended */
};

struct tn__world_parcel {
    struct tn__world_stream *stream;
    struct tn__world_parcel *next;
    enum tn__parcel_kind kind;
    uint32_t code;    /* a gRPC status code; 0: OK */
    const char *text; /* the gRPC status message */
    const struct tn__etcd_type *type;
    void *message;
    struct tn__span bytes; /* the message as protobuf */
    tn_time sent_at;       /* this and `arrives_at` are real time, not a member's clock */
    tn_time arrives_at;
    /* In a response: the last log slot that the member had executed when it wrote this. */
    uint64_t slot;
};

struct tn__world_parcels {
    struct tn__world_parcel *first;
    struct tn__world_parcel *last; /* valid only if `first` is not NULL */
    tn_time arrives_at; /* the latest arrival time so far, which keeps the messages in order */
};

struct tn__world_stream_options {
    uint32_t process;
    const char *method; /* the gRPC method without its package, such as "KV/Put" */
    const char *token;  /* the auth token, or NULL. The string must live until the world ends */
    tn_time timeout_ns; /* the timeout that the client sends with the call; 0: none */
    tn_time delay_ns;   /* the average network delay of a message */
    tn_time late_ns;    /* an extra delay for the opening of the stream */
    tn_time read_ns;    /* the client's pause after each read, which simulates a slow reader */
    /* The most bytes that the service may keep for this client: tn__etcd_keep(). */
    size_t share_bytes;
    bool needs_leader; /* the client wants an error from a member without a leader */
    bool measures; /* the transport needs the length of a long response in advance, as gRPC does */
    /* Called when a response or the end of the stream reaches the client. The callback may call any
     * function of the simulation. */
    void (*take)(void *context, const struct tn__world_parcel *parcel);
    void *context;
};

struct tn__world_stream {
    struct tn__world *world;
    struct tn__world_stream_options options;
    const struct tn__etcd_route *route;
    uint64_t number;       /* streams are numbered from 0, in the order of opening */
    uint64_t restart_word; /* identifies the run of the target process; 0: the process was down */
    tn_node_id member;     /* the member id of the target process */
    bool is_over; /* the client has left, or has received TN_PARCEL_END or TN_PARCEL_GONE */

    /* The remaining fields are the stream's state at the serving member. */

    /* In the member's list of streams, until the transport releases the call. */
    struct tn__world_stream *next;
    struct tn__etcd_call *call; /* NULL: the call has not begun, or the transport has released it */
    uint64_t begun_slot; /* the last log slot that the member had executed when the call began */
    struct tn__world_parcels sent; /* sent by the client, and not yet read by the service */
    /* The first entry of `sent` that has not arrived yet; NULL: none. */
    struct tn__world_parcel *unseen;
    struct tn__world_parcels written; /* written by the service, and not yet read by the client */
    struct tn__buffer parts; /* the bytes so far of a long response that is written in parts */
    bool had_parts;          /* the response was written in parts */
    tn_time readable_at;
};

/* Begin a client's call. If the target process is down, the client receives TN_PARCEL_GONE. */
struct tn__world_stream *tn__world_stream_open(struct tn__world *world,
                                               const struct tn__world_stream_options *options);
void tn__world_stream_send(struct tn__world_stream *stream, const struct tn__etcd_type *type,
                           const void *message);
/* Half-close the stream: the client sends no more messages, but still reads. */
void tn__world_stream_close(struct tn__world_stream *stream);
/* The client abandons the call. The member notices after the network delay plus `after_ns`. */
void tn__world_stream_leave(struct tn__world_stream *stream, tn_time after_ns);

/* The etcd error whose text is this response's status message. Returns TN_ETCD_ERROR_NONE if the
 * status is OK, or is not one of etcd's errors. */
enum tn__etcd_error tn__world_parcel_error(const struct tn__world_parcel *parcel);

/* Encode a message as protobuf. The bytes stay valid until the simulated world ends. */
struct tn__span tn__world_encoded(struct tn__world *world, const struct tn__etcd_type *type,
                                  const void *message);

/* ---- The server in one process --------------------------------------------------------------- */

/* A command that a key-value store has executed, and its result. */
struct tn__world_stored {
    struct tn__span command;
    struct tn__span result;
    uint32_t level; /* the feature level of the group */
};

/* In the simulation, the hash of a password is this character followed by the password. */
#define TN_WORLD_HASH_MARK '#'

/* The simulation ends a backup with one of these texts instead of a SHA-256: the first for tenure's
 * format, the second for etcd's. */
#define TN_WORLD_BACKUP_END "end of a backup"
#define TN_WORLD_SNAPSHOT_END "end of a snapshot"

struct tn__world_errand; /* An asynchronous task, defined in world_service.c. */

/* Units of work of a process, since its start. */
struct tn__world_work {
    uint64_t looks; /* units of work that the store has done while its lock was held */
    uint64_t swept;
    uint64_t told; /* changes and watchers that the feed, which dispatches changes, has visited */
    uint64_t followed; /* changes that the watchers themselves have visited */
};

struct tn__world_service {
    struct tn__world_process *process;
    struct tn__kv *kv;
    struct tn__kv_host kv_host;
    /* The store's own state machine, without the simulation's wrapper. */
    struct tn_state_machine machine;
    struct tn__kv_quota quota;
    struct tn__memory memory; /* the service's allocator */
    uint32_t blocks;          /* blocks from `memory` that are not freed yet */
    struct tn__world_stream *streams;
    /* Asynchronous tasks that are running or due, the oldest first. */
    struct tn__world_errand *errands;
    uint64_t looks;                  /* units of work charged during the service's current event */
    struct tn__world_work held_work; /* the work counters when the store's lock was taken */
    bool is_held;                    /* the store's lock is held */
    bool is_started;                 /* the replica has opened the store's group */
    bool is_stopped;                 /* the process is stopping */
    bool is_stalled;                 /* the store executes nothing; the simulation sets this */
    bool takes_steps;                /* the stall simulates a long command that runs in steps */
    uint32_t steps;      /* steps of such long commands so far; other commands take no time */
    bool needs_turn;     /* the replica got an event in this job, so tn__sim_turn_end() is due */
    bool has_changed;    /* the store has changed, so tn__service_changed() is due */
    bool has_new_leader; /* the group has a new leader, so tn__service_led() is due */
    bool follows;    /* the service wants tn__service_changed() after each change of the store */
    bool is_awaited; /* the value of `follows` last passed to tn__replica_await() */
    struct tn__service service;
};

/* The simulated etcd server of a process. Returns NULL if the process is down. */
static inline struct tn__world_service *tn__world_service(const struct tn__world *world,
                                                          uint32_t process)
{
    return world->processes[process].groups[0].service;
}

/* ---- Between world_service*.c, world_streams.c and world_work.c ------------------------------ */

/* Schedule TN_JOB_SERVE, which runs the service's events, for the real time `at` or earlier. */
void tn__sim_service_wake(struct tn__world_service *host, tn_time at);
/* Call this after an event of the service that advanced at most `calls_count` client calls. Asserts
 * that the work stayed within one step's budget per call. */
void tn__sim_service_turned(struct tn__world_service *host, uint32_t calls_count);
/* Take and release the key-value store's lock. The release asserts that the work under the lock was
 * bounded. */
void tn__sim_service_hold(void *context);
void tn__sim_service_release(void *context);
/* The simulation's callbacks for struct tn__service_host. */
const struct tn__roster *tn__sim_service_roster(void *context);
void tn__sim_service_contact(void *context, uint32_t place, struct tn__service_contact *contact);
void tn__sim_service_begin_change(void *context, struct tn__member_change *change);
void tn__sim_service_cancel_change(void *context, struct tn__member_change *change);
int tn__sim_service_hand_over(void *context, tn_node_id successor);
void tn__sim_service_health(void *context, struct tn__facts *facts);
struct tn__service_backup *tn__sim_service_backup(void *context, struct tn__arena *arena,
                                                  bool is_for_etcd);
/* The role that this learner is to get, by its reservation: see tn__service_calling(). */
enum tn__calling tn__sim_service_calling(struct tn__world_service *host);
/* Deliver the requests that have arrived to the service, and send responses to the clients that are
 * ready to read. Returns when this function must run again. */
tn_time tn__sim_streams_run(struct tn__world_service *host);
/* End all streams, because the process stops. Unless `is_orderly`, their connections just break. */
void tn__sim_streams_end(struct tn__world_service *host, bool is_orderly);

#endif
