/* The application side of one group at one member: three state machines and on_leader(). They check
 * each callback from the library, and record the first guarantee that is violated.
 *
 * Each machine counts its values, and replies with that count. The machines differ in how their
 * state survives a restart. */
#ifndef TN_TESTS_WITNESS_H
#define TN_TESTS_WITNESS_H

#include <stdatomic.h>

#include <tenure/group.h>

#define WITNESS_LEADERS_MAX 256U

enum witness_machine {
    WITNESS_PINNED = 1, /* has pin(), save(), unpin(), load() and before_propose() */
    WITNESS_PLAIN,      /* has only data_bytes: the library saves and loads its memory */
    WITNESS_DURABLE,    /* has covered(), save() and load(); keeps its state over a restart */
    WITNESS_MACHINES = WITNESS_DURABLE,
};

/* The first bytes of each value. */
struct order {
    uint64_t mark;        /* chosen by the test */
    uint32_t reply_bytes; /* length of the result; it is at least 8, for the count */
    uint32_t rewrites;    /* before_propose() adds 1 */
};

struct tally {
    _Atomic uint64_t count;  /* number of executed values */
    _Atomic uint64_t digest; /* hash of their slots, marks and lengths, in order */
    _Atomic uint64_t slot;   /* slot of the last one */
};

struct witness {
    struct tally tallies[WITNESS_MACHINES + 1]; /* indexed by machine id */
    /* Counted since the group was opened. */
    _Atomic uint32_t pins;
    _Atomic uint32_t unpins;
    _Atomic uint32_t loads;         /* load() calls of WITNESS_PINNED */
    _Atomic uint32_t rewrites;      /* calls of before_propose() */
    _Atomic uint32_t proposed_here; /* executions by WITNESS_PINNED that had this flag */
    _Atomic uint32_t contexts;      /* executions by WITNESS_PINNED that had a context */
    _Atomic uint32_t retries;       /* the last tn_execution.retries that WITNESS_PINNED saw */
    _Atomic uint32_t leaders_count;
    struct tn_leader leaders[WITNESS_LEADERS_MAX];
    _Atomic bool is_changing; /* true between the two calls of on_leader() for one change */
    /* The test sets these. */
    _Atomic bool stalls;            /* WITNESS_PINNED returns TN_EXECUTE_RETRY */
    _Atomic int save_error;         /* its save() returns this */
    _Atomic uint32_t load_failures; /* its load() fails this many more times */

    const char *_Atomic broken; /* the first violated guarantee; NULL: none */
};

/* Reset the witness, except for WITNESS_DURABLE's state, `load_failures` and `broken`. Fill in the
 * machines, on_leader and data of `options`. */
void witness_begin(struct witness *witness, struct tn_state_machine machines[WITNESS_MACHINES],
                   struct tn_group_options *options);

#endif
