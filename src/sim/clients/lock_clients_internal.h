/* The inside of the simulated clients of locks, for their own files only.
 *
 *   lock_clients.c   what clients do, and the judges of what they are told
 *   lock_adoptions.c adoptions that are late, doubled or forged, and the judges of adoption
 *   lock_ports.c     the client port of each process: the host of its lock service */
#ifndef TN_SIM_LOCK_CLIENTS_INTERNAL_H
#define TN_SIM_LOCK_CLIENTS_INTERNAL_H

#include "common/base/random.h"
#include "server/locks/lock_service.h"
#include "sim/clients/lock_clients.h"
#include "sim/world/world_internal.h"

#define TN_LOCK_SCRIPTED ((uint32_t)(TN_LOCK_SCRIPTED_NAME - 'x')) /* the number of that name */
#define TN_LOCK_REQUESTS_KEPT 256U
#define TN_LOCK_CALLS_KEPT 1024U
#define TN_LOCK_GIFTS_KEPT 16U
#define TN_LOCK_RELEASES_KEPT 256U
#define TN_LOCK_SLOTS 128U

enum tn__hostile_state {
    TN_LOCK_IDLE = 0,
    TN_LOCK_WAITING,
    TN_LOCK_HOLDING,
    TN_LOCK_MOVING, /* its id has ended, perhaps by a move: it repeats its acquire */
};

struct tn__hostile_client {
    enum tn__hostile_state state;
    uint32_t process; /* that has the connection of its last acquire */
    uint32_t name;
    uint8_t priority;
    char own_name;
    uint32_t rate_ppm;
    uint32_t calls; /* acquires so far: an answer to an earlier one is not for this one */
    uint64_t word;  /* of the run that it has asked */
    bool has_held;  /* its present request has been granted */
    uint64_t token; /* of that lock; 0 without disks */
    uint64_t request;
    struct tn__lock_id lock;
    tn_time sent;                 /* real: of its last acquire */
    tn_time until;                /* real: it acts on the name until then; 0: it does not */
    struct tn__lock_id adoptable; /* the last id that was granted as adoptable; or none */
    bool adopts;                  /* its last acquire is an adoption */
    uint64_t use; /* a number for its present unbroken use of a lock, unique among all clients */
    struct tn__lock_id forced; /* its last lock that an operator's request has reached */
    tn_time forced_until;      /* real: the end of `use` that an operator was promised; 0: none */
};

/* A request other than an acquire. Its number is the cookie. */
/* The last lease that a process has won for a name. */
struct tn__lock_lease {
    uint64_t tag;         /* that a majority has accepted with it; 0: none */
    uint64_t tag_changes; /* counts the leases whose tag differed from that of the one before */
};

struct tn__lock_call {
    uint64_t number;
    uint32_t client;
    uint32_t name;
    uint64_t request; /* of the client then */
    struct tn__lock_id lock;
    tn_time sent;       /* real */
    tn_time answered;   /* real; 0: not yet */
    uint64_t ended_use; /* of an operator: the `use` whose lock it has reached; 0: none */
    bool is_forged;     /* of an adoption: it has a wrong secret, or another client's certificate */

    /* H15: the lock that an operator's request has reached, and its member's lease at that time. */
    struct tn__lock_id ended;
    const struct tn__lock_lease *tagged_lease; /* NULL: it did not have the lock's tag */
    uint64_t tag_changes;
};

/* The last grant of a name, at whichever member. */
struct tn__lock_grant {
    struct tn__lock_id lock;
    uint64_t token;
    tn_time at; /* real */
};

/* The client's end of a connection. */
struct tn__lock_user {
    /* NULL: the slot is free. It must not call the port. */
    void (*take)(void *context, uint64_t number, const struct tn__lock_answer *answer);
    void *context;
    uint64_t number;
    char name;
    char token[24]; /* `number` in digits, by which a judge at another member knows the request */
};

/* What one process has for its clients. */
struct tn__lock_port {
    struct tn__lock_service service; /* must be the first field */
    struct tn__lock_clients *clients;
    uint32_t process;
    uint32_t runs;                   /* how often it was opened */
    struct tn__lease_clients *queue; /* of the service, for judges; NULL: it is closed */
    struct tn__lock_user users[TN_LOCK_SLOTS];
    struct tn_request requests[TN_LOCK_REQUESTS_KEPT]; /* the newest ones; to be carried out */
    uint32_t count;                                    /* of all that ever were */
    char successor_url; /* the process that gets its locks, as a letter from a */
    tn_time opened_at[TN_LOCK_NAMES_MAX + 1]; /* real: when its last tenure of each name began */
    struct tn__lock_lease leases[TN_LOCK_NAMES_MAX + 1];
    struct tn__world_plan timer;
};

/* A lock on its way. */
struct tn__lock_gift {
    struct tn__moved_lock lock;
    uint32_t to;
    tn_node_id from;
    uint64_t to_word;       /* of the run that was connected to the giver; 0: none was */
    struct tn_event header; /* of its frame, for the lease machine */
};

/* Other users of the ports (sim/jobs). */
struct tn__lock_guests {
    void *context; /* NULL: there are none */
    void (*closed)(void *context, uint32_t process);
};

struct tn__lock_clients {
    struct tn__world *world;
    struct tn__lock_clients_options options;
    uint64_t random;
    struct tn__lock_grant grants[TN_LOCK_SCRIPTED + 1];
    tn_time event_ends[TN_LOCK_SCRIPTED + 1]; /* real: the latest end in an owner's event */
    tn_time granted_until; /* C2: real; the end, at its member, of the grant that is delivered */
    struct tn__hostile_client clients[TN_LOCK_CLIENTS_MAX];
    struct tn__lock_port ports[TN_MEMBERS_MAX];
    struct tn__lock_gift gifts[TN_LOCK_GIFTS_KEPT];
    struct tn__lock_call calls[TN_LOCK_CALLS_KEPT];
    struct tn__lock_id releases[TN_LOCK_RELEASES_KEPT]; /* locks that their clients have released */
    uint64_t uses_count;
    uint64_t adopted_count;                  /* adoptions after which a client went on */
    uint32_t gifts_count;                    /* ever given; the newest ones are kept */
    uint32_t calls_count;                    /* likewise */
    uint32_t releases_count;                 /* likewise */
    uint32_t stops_count;                    /* orderly stops of ports */
    uint32_t forced_count;                   /* requests of operators that have reached an owner */
    tn_time forced_at[TN_LOCK_SCRIPTED + 1]; /* when a member last executed one, by name */
    struct tn__lock_guests guests;
    bool is_stopped;
    struct tn__lock_listener listener; /* of scripted clients */
};

/* The key of the client whose name is this letter. */
static inline uint64_t tn__lock_client_key(char name)
{
    return tn__lock_key(0, tn__lock_text(&name, 1));
}

static inline uint64_t tn__lock_below(struct tn__lock_clients *clients, uint64_t bound)
{
    return tn__random_below(&clients->random, bound);
}

/* ---- lock_clients.c -------------------------------------------------------------------------- */

/* A member has granted a lock, whether or not its client learns of that. */
void tn__lock_judge_grant(struct tn__lock_clients *clients, uint32_t process,
                          const struct tn__client_answer *answer);

/* This port has put out an answer, or has received it from the lock's member. */
void tn__lock_judge_event(const struct tn__lock_port *port, const struct tn__client_answer *answer,
                          bool is_forwarded);

/* A member ends the lock of a name, for the operator's request with this cookie. */
void tn__lock_judge_end(struct tn__lock_clients *clients, uint32_t process, uint32_t cookie);

/* lock.C1: the client may act for so long from `sent`, on its own clock. */
void tn__lock_take_time(struct tn__lock_clients *clients, struct tn__hostile_client *client,
                        tn_time sent, tn_time valid_ns);

/* Record a request of the client. Returns the number of its call. */
uint32_t tn__lock_begin_call(struct tn__lock_clients *clients,
                             const struct tn__hostile_client *client, struct tn__lock_id lock);

/* ---- lock_adoptions.c ------------------------------------------------------------------------ */

/* Send an adoption of the client's lock that arrives late, and may be forged. */
void tn__lock_send_stray(struct tn__lock_clients *clients, const struct tn__hostile_client *client);

/* Has a member recently released this lock, under any of its ids? */
bool tn__lock_was_released(const struct tn__lock_clients *clients, struct tn__lock_id lock);

/* Record a notice about the lease, before the lock service gets it. */
void tn__lock_note_lease(struct tn__lock_lease *lease, const struct tn_notice *notice);

/* H10: the port's member grants a lock. */
void tn__lock_judge_tag(const struct tn__lock_port *port, const struct tn__client_answer *answer);

/* The client has got this answer to an adoption of its lock. */
void tn__lock_judge_adoption(struct tn__lock_clients *clients,
                             const struct tn__hostile_client *client,
                             const struct tn__client_answer *answer);

/* An operator's request has reached this lock. Later it is acknowledged, with the holder's time. */
void tn__lock_note_end(struct tn__lock_clients *clients, struct tn__lock_call *call,
                       struct tn__lock_id lock);
void tn__lock_note_acknowledged_end(struct tn__lock_clients *clients,
                                    const struct tn__lock_call *call, tn_time remaining);

/* The client's time, or the end that an operator was promised, has changed. */
void tn__lock_judge_forced(struct tn__lock_clients *clients,
                           const struct tn__hostile_client *client);

/* ---- lock_ports.c ---------------------------------------------------------------------------- */

tn__see tn__lock_ports_see;

/* Does the port take requests now? */
bool tn__lock_port_serves(const struct tn__lock_port *port);

/* The port's time. */
tn_time tn__lock_port_now(const struct tn__lock_port *port);

/* Send a request on a new connection, and close that one. */
void tn__lock_port_request(struct tn__lock_port *port, struct tn__lock_user user,
                           struct tn__lock_request request);
void tn__lock_port_hang_up(struct tn__lock_port *port, const void *context, uint64_t number);

/* Give the locks to another process. `stops`: as the first step of a stop. */
void tn__lock_port_give(struct tn__lock_port *port, uint32_t successor, bool stops);

/* Read the keys of a lock at the port's store, if it has one. */
struct tn__key_read;
void tn__lock_port_read(const struct tn__lock_port *port, struct tn__key_read *read);

void tn__lock_port_open(struct tn__lock_port *port);
void tn__lock_port_close(struct tn__lock_port *port);

#endif
