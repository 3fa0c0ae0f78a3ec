/* etcd's server in the simulated world (options.store), and the way of its clients to it.
 *
 * Each process has the real service (service/service.h) on the real key-value store, which is the
 * machine of group 0. Both read the process's own clock. All events of the service are given in one
 * job, TN_JOB_SERVE. So they wait while the process is paused, and end with it.
 *
 *     client --tn__world_stream_send()--> delay --> form --> service --> replica
 *     client <-- take() <-- delay <-- as fast as the client reads <-- `out` <--'
 *
 * A *stream* is one call of a client at one run of a process. A *parcel* is what travels on it, in
 * order. Messages are structs. Each side gets a copy, made through protobuf. Streams and parcels
 * stay until the world ends, so clients and judges may keep pointers to them.
 *
 * Observers see each parcel when the client sends it (TN_SIGHT_ASKED) and when the client gets it
 * (TN_SIGHT_ANSWERED), and each command that a store executes (TN_SIGHT_STORED). */
#ifndef TN_SIM_WORLD_SERVICE_H
#define TN_SIM_WORLD_SERVICE_H

#include "service/etcd_call.h"
#include "sim/world.h"

/* ---- Streams --------------------------------------------------------------------------------- */

enum tn__parcel_kind {
    TN_PARCEL_OPEN = 1, /* of the client: the first one */
    TN_PARCEL_MESSAGE,
    TN_PARCEL_END,  /* no more messages follow; of the member: with `code` and `text` */
    TN_PARCEL_GONE, /* the client has left, or the process has ended */
};

struct tn__world_parcel {
    struct tn__world_stream *stream;
    struct tn__world_parcel *next;
    enum tn__parcel_kind kind;
    uint32_t code;    /* a status of gRPC; 0: well */
    const char *text; /* of that status */
    const struct tn__etcd_type *type;
    void *message;
    struct tn__span bytes; /* the message as protobuf */
    tn_time sent_at;       /* real times */
    tn_time arrives_at;
    uint64_t
        slot; /* of a member's parcel: the member had executed this one when it wrote the parcel */
};

struct tn__world_parcels {
    struct tn__world_parcel *first;
    struct tn__world_parcel *last; /* valid while there is a first one */
    tn_time arrives_at;            /* no later parcel arrives earlier */
};

struct tn__world_stream_options {
    uint32_t process;
    const char *method; /* of gRPC, or its end: "KV/Put" */
    const char *token;  /* NULL: none. It stays until the world ends */
    tn_time timeout_ns; /* that the client states; 0: none */
    tn_time delay_ns;   /* of a parcel, on average */
    tn_time late_ns;    /* the first parcels of the client take so much longer */
    tn_time read_ns;    /* the client takes what was written, and the next only after this time */
    size_t share_bytes; /* see tn__etcd_keep() */
    bool needs_leader;  /* see struct tn__etcd_call */
    bool measures;      /* the form must know the length of a long answer first, as gRPC does */
    /* The client gets a parcel. This may call everything. */
    void (*take)(void *context, const struct tn__world_parcel *parcel);
    void *context;
};

struct tn__world_stream {
    struct tn__world *world;
    struct tn__world_stream_options options;
    const struct tn__etcd_route *route;
    uint64_t number;       /* from 0 on */
    uint64_t restart_word; /* of the process; 0: it was down */
    tn_node_id member;     /* the id of that process */
    bool is_over;          /* the client has left, or has got END or GONE */

    /* At the member. */
    struct tn__world_stream *next;    /* in the host's list, until the form has left the call */
    struct tn__etcd_call *call;       /* NULL: it has not begun, or the form has left it */
    uint64_t begun_slot;              /* the member had executed this one when the call began */
    struct tn__world_parcels sent;    /* by the client, and not yet seen by the service */
    struct tn__world_parcel *unseen;  /* the first of them that has not arrived; NULL: none */
    struct tn__world_parcels written; /* by the service, and not yet taken by the client */
    struct tn__buffer parts;          /* of a long answer, so far */
    bool had_parts;                   /* its answer came in parts */
    tn_time readable_at;
};

/* Begin a call. If the process is down, the client gets GONE. */
struct tn__world_stream *tn__world_stream_open(struct tn__world *world,
                                               const struct tn__world_stream_options *options);
void tn__world_stream_send(struct tn__world_stream *stream, const struct tn__etcd_type *type,
                           const void *message);
/* The client sends no more, and still reads. */
void tn__world_stream_close(struct tn__world_stream *stream);
/* The client reads no more. The member finds that out `after_ns` later. */
void tn__world_stream_leave(struct tn__world_stream *stream, tn_time after_ns);

/* The error of etcd that a parcel states. NONE: it is no such error, or none at all. */
enum tn__etcd_error tn__world_parcel_error(const struct tn__world_parcel *parcel);

/* A message as protobuf, until the world ends. */
struct tn__span tn__world_encoded(struct tn__world *world, const struct tn__etcd_type *type,
                                  const void *message);

/* ---- Hosts ----------------------------------------------------------------------------------- */

/* What a store has executed. */
struct tn__world_stored {
    struct tn__span command;
    struct tn__span result;
    uint32_t level; /* the feature level of the group */
};

/* The hash of a password is the password behind this letter. */
#define TN_WORLD_HASH_MARK '#'

/* The last piece of a backup in tenure's format and in etcd's, in the place of the SHA-256. */
#define TN_WORLD_BACKUP_END "end of a backup"
#define TN_WORLD_SNAPSHOT_END "end of a snapshot"

struct tn__world_errand; /* Of world_service.c. */

/* Units of work of a process, since its start. */
struct tn__world_work {
    uint64_t looks; /* of the store, with the lock */
    uint64_t swept;
    uint64_t told;     /* changes and followers that the feed has looked at */
    uint64_t followed; /* changes that followers have looked at */
};

struct tn__world_service {
    struct tn__world_process *process;
    struct tn__kv *kv;
    struct tn__kv_host kv_host;
    struct tn_state_machine machine; /* the store's own */
    struct tn__kv_quota quota;
    struct tn__memory memory; /* of the service */
    uint32_t blocks;          /* of it, not freed yet */
    struct tn__world_stream *streams;
    struct tn__world_errand *errands; /* under way or due, the oldest first */
    uint64_t looks;                   /* that were charged in the present turn */
    struct tn__world_work held_work;  /* when the store's lock was taken */
    bool is_held;                     /* that lock */
    bool is_started;                  /* the replica has the group */
    bool is_stopped;                  /* the process ends */
    bool is_stalled;                  /* the store executes nothing; the simulation sets this */
    bool takes_steps;                 /* meanwhile, as in a long command; likewise */
    uint32_t steps;                   /* of such commands; all others take no time */
    bool needs_turn;                  /* the replica has got an event in this job */
    bool has_changed;                 /* tn__service_changed() is due */
    bool has_new_leader;              /* tn__service_led() is due */
    bool follows;                     /* as the service has asked */
    bool is_awaited;                  /* as the replica was told */
    struct tn__service service;
};

/* The host of a process. NULL: it is down. */
static inline struct tn__world_service *tn__world_service(const struct tn__world *world,
                                                          uint32_t process)
{
    return world->processes[process].groups[0].service;
}

/* ---- Between world_service*.c, world_streams.c and world_work.c ------------------------------ */

/* Have TN_JOB_SERVE run at this real time, or earlier. */
void tn__sim_service_wake(struct tn__world_service *host, tn_time at);
/* The service has had an event that served up to so many calls. Assert that each took one step. */
void tn__sim_service_turned(struct tn__world_service *host, uint32_t calls_count);
/* The store's lock. The release asserts that the work since the hold was bounded. */
void tn__sim_service_hold(void *context);
void tn__sim_service_release(void *context);
/* Functions of struct tn__service_host. */
const struct tn__roster *tn__sim_service_roster(void *context);
void tn__sim_service_contact(void *context, uint32_t place, struct tn__service_contact *contact);
void tn__sim_service_begin_change(void *context, struct tn__member_change *change);
void tn__sim_service_cancel_change(void *context, struct tn__member_change *change);
int tn__sim_service_hand_over(void *context, tn_node_id successor);
void tn__sim_service_health(void *context, struct tn__facts *facts);
struct tn__service_backup *tn__sim_service_backup(void *context, struct tn__arena *arena,
                                                  bool is_for_etcd);
/* tn__service_calling() of this process. */
enum tn__calling tn__sim_service_calling(struct tn__world_service *host);
/* Give the service what has arrived, and the clients what they take. Returns the next time. */
tn_time tn__sim_streams_run(struct tn__world_service *host);
/* The process ends. */
void tn__sim_streams_end(struct tn__world_service *host, bool is_orderly);

#endif
