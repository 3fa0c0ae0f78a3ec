/* The lease rule objects as a model for the explorer: small clusters of the very code that
 * production runs.
 *
 * A configuration says how many proposers and acceptors there are, what may happen to them, and how
 * far the search goes. The state of a cluster (explore_lease_state.h) is packed to about a hundred
 * bytes; each transition unpacks the one rule object concerned, calls its function, checks it and
 * packs it again, so what is searched is src/paxos/lease and nothing else.
 *
 * What stands around the rule objects here is what a node does around them: the restart wait (A4),
 * the choice of a fresh ballot, the ceiling's gate before each answer (F1), the floor after a
 * restart (F2), a log that decides the voters (J), the network and the passing of time. */
#ifndef TN_CHECK_EXPLORE_LEASE_H
#define TN_CHECK_EXPLORE_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "sim/check/explore.h"
#include "sim/check/lease_rows.h"

enum tn__explore_lease_feature {
    /* Those of a row (lease_rows.h) */
    TN_EXPLORE_CRASH = TN_LEASE_CRASH,         /* nodes crash and restart, a proposer once */
    TN_EXPLORE_RELEASE = TN_LEASE_RELEASE,     /* an owner may release */
    TN_EXPLORE_DROP = TN_LEASE_DROP,           /* a message may be lost, not only late for ever */
    TN_EXPLORE_RENEW = TN_LEASE_RENEW,         /* an owner may start an attempt */
    TN_EXPLORE_ABANDON = TN_LEASE_ABANDON,     /* an attempt may be given up at any time (P5) */
    TN_EXPLORE_REDELIVER = TN_LEASE_REDELIVER, /* a delivered message may stay in the network */
    /* and others */
    TN_EXPLORE_WITHDRAW = 1U << 16,      /* a release may end an attempt that owns nothing */
    TN_EXPLORE_POLITE = 1U << 7,         /* our A1: a closed answer leaves the promise as it is */
    TN_EXPLORE_ANSWERS = 1U << 8,        /* refusals travel; else they arrive at once or are lost */
    TN_EXPLORE_FENCED = 1U << 9,         /* F1, F2, F4 with the real ceiling object; inv.L11 */
    TN_EXPLORE_WRITE_FAILS = 1U << 10,   /* F4: a write of the ceiling may fail */
    TN_EXPLORE_WRITE_AT_ONCE = 1U << 15, /* F1, J4: a write is over in the step that asks for it */
    TN_EXPLORE_GIVE = 1U << 17,   /* H4: an owner may give its lease away, and its client goes on */
    TN_EXPLORE_REPORT = 1U << 18, /* A5: an acceptor may learn that a process has ended */
    TN_EXPLORE_RETRACT = 1U << 19, /* P7: an attempt that fails may release its votes */
    TN_EXPLORE_FORGET = 1U << 11,  /* a quiet name's record may be dropped into the floor (F2) */
    TN_EXPLORE_ENDLESS = 1U << 12, /* no horizon: remaining times, ranks, ages */
    TN_EXPLORE_RATES = 1U << 13,   /* every node has a clock of its own */
    TN_EXPLORE_STALE = 1U << 14,   /* not ours: an acceptor's `now` may be one tick old (T1) */
};

#define TN_EXPLORE_LEASE_VERSIONS 3

/* The voters of one version: so many acceptors from that one on. */
struct tn__explore_version {
    uint8_t first;
    uint8_t count;
};

struct tn__explore_lease_config {
    const char *name;
    const char *about;
    uint32_t features;          /* enum tn__explore_lease_feature */
    uint8_t proposers;          /* 1 or 2 */
    uint8_t acceptors;          /* 1 to 5 */
    uint8_t ballots;            /* how many attempts in all; ENDLESS: 0 */
    uint8_t horizon;            /* the last moment; ENDLESS: 0 */
    uint8_t messages;           /* in flight at most */
    uint8_t proposer_ticks;     /* D_P */
    uint8_t acceptor_ticks;     /* D_A */
    uint8_t restart_wait_ticks; /* D_Q */
    uint8_t guide;              /* enum tn__lease_guide (lease_rows.h) */
    uint8_t rate_slow;          /* RATES: a clock ticks at least so often ... */
    uint8_t rate_fast;          /* ... in so many moments, and once in each at most */
    /* J: the versions of the voters, one after another; none: they never change */
    struct tn__explore_version versions[TN_EXPLORE_LEASE_VERSIONS];
    uint8_t versions_count;
    /* J: the number of a ballot that was active before version 1, and below its ceiling. Then the
     * versions begin with 2, as they have a predecessor. [0: they begin with 1] */
    uint8_t former_ballot;
    uint8_t stride;   /* FENCED: ballots that a raised ceiling covers beyond the asked one */
    uint8_t setting;  /* where mutants run: not among those that must exhaust */
    uint8_t violates; /* it shows a bound to be tight: a violation is the right verdict */
    uint8_t seconds;  /* about how long it takes on one core, reduced; 255: longer */
};

/* The configurations by index; false past the last one. */
bool tn__explore_lease_config_at(uint32_t index, struct tn__explore_lease_config *config);

bool tn__explore_lease_config_find(const char *name, struct tn__explore_lease_config *config);

/* How a configuration is to be explored. */
struct tn__explore_lease {
    const struct tn__explore_lease_config *config; /* the copy below */
    struct tn__explore_lease_config config_copy;
    bool normalise;        /* merge states that no future event can tell apart */
    bool symmetry;         /* merge states that differ in names alone */
    uint32_t alike;        /* bit i: acceptor i is a member of the same versions as i - 1 */
    const char *invariant; /* judge by this one alone, e.g. "inv.L1"; NULL: by all */
    struct tn__explore_model model;
};

/* Fill `lease` and its model. `lease` must stay where it is while the model is in use. */
void tn__explore_lease_init(struct tn__explore_lease *lease,
                            const struct tn__explore_lease_config *config, bool reduced);

#endif
