/* The inside of the simulated clients of locks, for their own files only.
 *
 *   lock_clients.c   what clients do, and the judges of what they are told
 *   lock_ports.c     the client port of each process: its queue, and its host of forwarding */
#ifndef TN_SIM_LOCK_CLIENTS_INTERNAL_H
#define TN_SIM_LOCK_CLIENTS_INTERNAL_H

#include "base/random.h"
#include "locks/lease_forward.h"
#include "sim/clients/lock_clients.h"
#include "sim/world/world_internal.h"

#define TN_LOCK_SCRIPTED ((uint32_t)(TN_LOCK_SCRIPTED_NAME - 'x')) /* the number of that name */
#define TN_LOCK_REQUESTS_KEPT 256U
#define TN_LOCK_CALLS_KEPT 1024U
#define TN_LOCK_GIFTS_KEPT 16U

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
    uint32_t calls;  /* acquires so far: an answer to an earlier one is not for this one */
    uint64_t closed; /* the cookie of the last connection that it has closed */
    uint64_t word;   /* of the run that it has asked */
    uint64_t token;  /* of the lock that it holds */
    uint64_t request;
    struct tn__lock_id lock;
    tn_time sent;  /* real: of its last acquire */
    tn_time until; /* real: it acts on the name until then; 0: it does not */
};

/* A request other than an acquire. Its number is the cookie. */
struct tn__lock_call {
    uint64_t number;
    uint32_t client;
    uint32_t name;
    uint64_t request; /* of the client then */
    struct tn__lock_id lock;
    tn_time sent;     /* real */
    tn_time answered; /* real; 0: not yet */
};

/* The last grant of a name, at whichever member. */
struct tn__lock_grant {
    struct tn__lock_id lock;
    uint64_t token;
    tn_time at; /* real */
};

/* What one process has for its clients. */
struct tn__lock_port {
    struct tn__lock_clients *clients;
    uint32_t process;
    uint32_t runs;                   /* how often it was opened */
    struct tn__lease_clients *queue; /* NULL: it is closed */
    struct tn__forward *forward;
    struct tn_request requests[TN_LOCK_REQUESTS_KEPT]; /* the newest ones; to be carried out */
    uint32_t count;                                    /* of all that ever were */
    uint32_t successor;                                /* the process that gets its locks */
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

/* Other users of the ports (sim/jobs). Their cookies have this bit. */
#define TN_LOCK_GUEST_COOKIE (1U << 31)

struct tn__lock_guests {
    void *context; /* NULL: there are none */
    void (*answered)(void *context, const struct tn__forward_caller *caller,
                     const struct tn__client_answer *answer);
    bool (*identify)(void *context, uint64_t cookie, struct tn__forward_identity *identity);
    void (*closed)(void *context, uint32_t process);
};

struct tn__lock_clients {
    struct tn__world *world;
    struct tn__lock_clients_options options;
    uint64_t random;
    struct tn__lock_grant grants[TN_LOCK_SCRIPTED + 1];
    tn_time event_ends[TN_LOCK_SCRIPTED + 1]; /* real: the latest end in an owner's event */
    struct tn__hostile_client clients[TN_LOCK_CLIENTS_MAX];
    struct tn__lock_port ports[TN_MEMBERS_MAX];
    struct tn__lock_gift gifts[TN_LOCK_GIFTS_KEPT];
    struct tn__lock_call calls[TN_LOCK_CALLS_KEPT];
    uint32_t gifts_count;  /* ever given; the newest ones are kept */
    uint32_t calls_count;  /* likewise */
    uint32_t forced_count; /* requests of operators that have reached an owner */
    struct tn__lock_guests guests;
    bool is_stopped;
    struct tn__lock_listener listener; /* of scripted clients */
};

/* The key of the client whose name is this letter. */
static inline uint64_t tn__lock_client_key(char name)
{
    return (uint64_t)name - 'A' + 1;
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

/* A member is about to end the lock of a name, for the operator's request with this cookie. */
void tn__lock_judge_end(struct tn__lock_clients *clients, uint32_t process, uint32_t cookie);

/* The answer to an acquire or an event of a session, and the answer to another request. `clocks`:
 * the number of members whose clocks have measured its time. */
void tn__lock_take_answer(struct tn__lock_clients *clients, const struct tn__client_answer *answer,
                          uint32_t clocks);
void tn__lock_take_outcome(struct tn__lock_clients *clients, uint64_t cookie,
                           const struct tn__client_answer *answer, uint32_t clocks);

/* ---- lock_ports.c ---------------------------------------------------------------------------- */

tn__see tn__lock_ports_see;

/* Does the port take requests now? */
bool tn__lock_port_serves(const struct tn__lock_port *port);

/* The port's time. */
tn_time tn__lock_port_now(const struct tn__lock_port *port);

/* Carry out what the queue has put out, and plan the port's timer. */
void tn__lock_port_carry_out(struct tn__lock_port *port,
                             const struct tn__lease_clients_output *output);
void tn__lock_port_plan_timer(struct tn__lock_port *port);

/* Give the locks to another process. `returns`: those that have come from there. */
void tn__lock_port_give(struct tn__lock_port *port, uint32_t successor, bool returns);

void tn__lock_port_open(struct tn__lock_port *port);
void tn__lock_port_close(struct tn__lock_port *port);

struct tn__forward_identity tn__lock_identity(const struct tn__hostile_client *client);

#endif
