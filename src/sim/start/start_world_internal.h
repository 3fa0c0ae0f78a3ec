/* Internals of the simulation of node startup (start_world.h). start_world.c injects faults and
 * runs administrative commands. start_world_starts.c runs and checks each machine's startup.
 * start_world_members.c simulates the machines that have finished startup. */
#ifndef TN_SIM_START_WORLD_INTERNAL_H
#define TN_SIM_START_WORLD_INTERNAL_H

#include "node/replica/peers/greeting.h"
#include "sim/world/sim_disk.h"
#include "sim/start/start_world.h"
#include "node/start/start.h"

#define TN_START_MACHINES 3U
#define TN_START_CLUSTERS_MAX 256U

/* A connection that a starting machine has dialled. */
struct tn__start_dial {
    enum { TN_DIAL_IDLE = 0, TN_DIAL_HELLO, TN_DIAL_ANSWER, TN_DIAL_REFUSAL } phase;
    /* In TN_DIAL_HELLO: the target machine's `epoch` when it accepted the connection. If that epoch
     * changes, the target has closed the connection. */
    uint64_t far_epoch;
    struct tn__hello hello;         /* in TN_DIAL_HELLO and TN_DIAL_ANSWER: the message in flight */
    struct tn__start_reply refusal; /* in TN_DIAL_REFUSAL: the refusal in flight */
    /* Connections to this peer that have ended in the current round of handshakes. */
    uint32_t ended_count;
};

struct tn__start_machine {
    uint32_t index;
    char name[2];
    enum { TN_MACHINE_DOWN = 0, TN_MACHINE_STARTS, TN_MACHINE_SERVES } state;
    struct tn__sim_disk *disk;
    struct tn__sim_disk *old_copy; /* an earlier copy of `disk`; NULL: none was made */
    /* Incremented each time the machine closes all its connections. */
    uint64_t epoch;
    struct tn__start start;
    struct tn__start_dial dials[TN_START_MACHINES - 1];
    struct tn__node_file file;
    struct tn__greeting greeting;
    uint32_t greeted; /* bit set of the machines to which this member is connected */

    /* The remaining fields are for the invariant checks. Times are simulation step numbers. */
    struct tn__directory found; /* what the data directory held when the machine last booted */
    uint64_t begun_at;
    uint64_t serves_since;
    /* The simulation step at which the data directory became that of a cluster member. 0: the
     * directory does not belong to a member. */
    uint64_t owned_at;
    const struct tn__start_cluster *cluster; /* the cluster in which this machine served last */
    bool has_founded;                        /* the running process has founded a new cluster */
};

struct tn__start_cluster {
    struct tn__roster newest;
    bool has_served; /* a voter of this cluster has finished starting, and served */
    uint8_t backup;  /* the number of the backup that the store was restored from; 0: none */
};

struct tn__start_world {
    uint64_t random;
    uint64_t step;
    bool has_lists;
    bool is_calm;
    /* Entry i: the link between the two machines other than i is cut. */
    bool is_cut[TN_START_MACHINES];
    /* For each link, indexed like `is_cut`: the simulation step since which it has lost no
     * message. */
    uint64_t intact_since[TN_START_MACHINES];
    struct tn__start_machine machines[TN_START_MACHINES];
    struct tn__start_cluster clusters[TN_START_CLUSTERS_MAX];
    uint32_t clusters_count;
    struct tn__start_counts *counts;
    struct tn__text *why; /* the text of a violated invariant; empty if there is none */
};

static inline uint32_t tn__start_link(const struct tn__start_machine *a,
                                      const struct tn__start_machine *b)
{
    return TN_START_MACHINES - a->index - b->index;
}

static inline bool tn__start_is_active(const struct tn__start_machine *machine)
{
    return machine->state == TN_MACHINE_SERVES && !machine->greeting.out_of_date &&
           !machine->greeting.removed;
}

/* start_world_starts.c */
void tn__start_world_draw(struct tn__start_world *world, void *bytes, size_t count);
void tn__start_world_violate(struct tn__start_world *world, const struct tn__start_machine *machine,
                             const char *what);
/* Build the machine's handshake message (HELLO). With `has_list` (--peers) its member list has all
 * machines, otherwise only this one. */
void tn__start_world_hello(const struct tn__start_machine *machine, bool has_list,
                           struct tn__hello *hello);
void tn__start_world_boot(struct tn__start_world *world, struct tn__start_machine *machine);
void tn__start_world_stop(struct tn__start_world *world, struct tn__start_machine *machine,
                          enum tn__sim_disk_crash crash);
/* Simulate the next event of a machine that is starting. */
void tn__start_world_advance(struct tn__start_world *world, struct tn__start_machine *machine);
/* Deliver a handshake message (HELLO) to a starting machine on an incoming connection. */
void tn__start_world_accept(struct tn__start_machine *machine, const struct tn__hello *hello,
                            struct tn__hello_answer *answer);

/* start_world_members.c */
/* Find the cluster with the cluster id of `roster` (a member list). Returns NULL if no member of
 * that cluster has served yet. */
struct tn__start_cluster *tn__start_world_cluster(struct tn__start_world *world,
                                                  const struct tn__roster *roster);
/* Turn a machine whose startup has reached TN_START_DONE into a running member. */
void tn__start_world_serve(struct tn__start_machine *machine);
void tn__start_world_admit(struct tn__start_world *world, struct tn__start_machine *member,
                           const struct tn__hello *hello, struct tn__hello_answer *answer);
void tn__start_world_greet(struct tn__start_world *world, struct tn__start_machine *member,
                           struct tn__start_machine *other);
/* Let `member` commit the next membership change that is due, such as promoting a learner or
 * removing a member that leaves. */
void tn__start_world_change(struct tn__start_world *world, struct tn__start_machine *member);

#endif
