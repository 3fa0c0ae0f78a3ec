/* The parts of start_world.h: the operator (start_world.c), starting machines with their judge
 * (start_world_starts.c), and members (start_world_members.c). */
#ifndef TN_SIM_START_WORLD_INTERNAL_H
#define TN_SIM_START_WORLD_INTERNAL_H

#include "replica/greeting.h"
#include "sim/sim_disk.h"
#include "sim/start_world.h"
#include "start/start.h"

#define TN_START_MACHINES 3U
#define TN_START_CLUSTERS_MAX 256U

/* A connection that a starting machine has dialled. */
struct tn__start_dial {
    enum { TN_DIAL_IDLE = 0, TN_DIAL_HELLO, TN_DIAL_ANSWER, TN_DIAL_REFUSAL } phase;
    uint64_t far_epoch;             /* HELLO: of the machine that has accepted the connection */
    struct tn__hello hello;         /* HELLO, ANSWER: under way */
    struct tn__start_reply refusal; /* REFUSAL: likewise */
    uint32_t ended_count;           /* connections to this target in this round */
};

struct tn__start_machine {
    uint32_t index;
    char name[2];
    enum { TN_MACHINE_DOWN = 0, TN_MACHINE_STARTS, TN_MACHINE_SERVES } state;
    struct tn__sim_disk *disk;
    struct tn__sim_disk *old_copy; /* NULL: none was made */
    uint64_t epoch;                /* rises when the machine closes its connections */
    struct tn__start start;
    struct tn__start_dial dials[TN_START_MACHINES - 1];
    struct tn__node_file file;
    struct tn__greeting greeting;
    uint32_t greeted; /* the machines with which this member has a connection */

    /* For the judge. Times are steps. */
    struct tn__directory found; /* when the start began */
    uint64_t begun_at;
    uint64_t serves_since;
    uint64_t owned_at; /* when the directory became a member's; 0: it is none's */
    const struct tn__start_cluster *cluster; /* in which it has served last */
    bool has_founded;                        /* this start was the first of its cluster */
};

struct tn__start_cluster {
    struct tn__roster newest;
    bool has_served; /* a voter of it has opened */
    uint8_t backup;  /* that its store was restored from; 0: none */
};

struct tn__start_world {
    uint64_t random;
    uint64_t step;
    bool has_lists;
    bool is_calm;
    bool is_cut[TN_START_MACHINES];           /* the link between the two other machines */
    uint64_t intact_since[TN_START_MACHINES]; /* likewise: it has lost nothing since */
    struct tn__start_machine machines[TN_START_MACHINES];
    struct tn__start_cluster clusters[TN_START_CLUSTERS_MAX];
    uint32_t clusters_count;
    struct tn__start_counts *counts;
    struct tn__text *why; /* not empty: an invariant is broken */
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
/* What the machine's options make of it. `has_list`: else its members are itself alone. */
void tn__start_world_hello(const struct tn__start_machine *machine, bool has_list,
                           struct tn__hello *hello);
void tn__start_world_boot(struct tn__start_world *world, struct tn__start_machine *machine);
void tn__start_world_stop(struct tn__start_world *world, struct tn__start_machine *machine,
                          enum tn__sim_disk_crash crash);
/* One event of a starting machine. */
void tn__start_world_advance(struct tn__start_world *world, struct tn__start_machine *machine);
/* A starting machine gets a HELLO on a connection that it has not dialled. */
void tn__start_world_accept(struct tn__start_machine *machine, const struct tn__hello *hello,
                            struct tn__hello_answer *answer);

/* start_world_members.c */
/* NULL: no member of it has served yet. */
struct tn__start_cluster *tn__start_world_cluster(struct tn__start_world *world,
                                                  const struct tn__roster *roster);
/* The start is DONE. */
void tn__start_world_serve(struct tn__start_machine *machine);
void tn__start_world_admit(struct tn__start_world *world, struct tn__start_machine *member,
                           const struct tn__hello *hello, struct tn__hello_answer *answer);
void tn__start_world_greet(struct tn__start_world *world, struct tn__start_machine *member,
                           struct tn__start_machine *other);
/* Promote a learner, or dismiss a member that leaves. */
void tn__start_world_change(struct tn__start_world *world, struct tn__start_machine *member);

#endif
