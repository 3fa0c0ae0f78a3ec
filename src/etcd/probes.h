/* What the probes of a member answer: one table from the facts that hold to the probes that fail.
 * docs/api.md has the same table. api/monitor/api_probes.c gathers the facts. Pure.
 *
 *   1. A probe passes unless a fact holds whose row names it.
 *   2. Only a fact that a new start ends fails /livez.
 *   3. Another member that is down is no fact, as long as a majority works. */
#ifndef TN_ETCD_PROBES_H
#define TN_ETCD_PROBES_H

#include <tenure/log.h>

#include "base/text.h"

/* If several facts fail a probe, the first one is its reason. */
enum tn__fact {
    TN_FACT_JOINING,     /* the node is no member yet */
    TN_FACT_FAILED,      /* node_failure.h */
    TN_FACT_HALTED,      /* node_group_halt.h */
    TN_FACT_OUT_OF_DATE, /* V4, J10 */
    TN_FACT_NO_MAJORITY,
    TN_FACT_RESTART_WAIT,    /* of a table that clients use now */
    TN_FACT_IDLE_WAIT,       /* of another table, in which other members need this one's vote */
    TN_FACT_LONE_IDLE_WAIT,  /* the same without other members */
    TN_FACT_NODE_FILE,       /* it can't be written */
    TN_FACT_CORRUPT,         /* an alarm */
    TN_FACT_NOSPACE,         /* an alarm */
    TN_FACT_DISK_FAULT,      /* node_store_fault.h: it hangs, or has damage */
    TN_FACT_DISK_FULL,       /* W4 */
    TN_FACT_CATCHING_UP,     /* the store has data that this member has not executed yet */
    TN_FACT_NO_LEADER,       /* of a store that has had one */
    TN_FACT_NO_LEADER_YET,   /* the store is not in use, or has its first election */
    TN_FACT_NOTHING_COMMITS, /* struct tn__commit_watch */
    TN_FACT_UNSURE,          /* Y9: of the ages of leases */
    TN_FACT_NO_READ,         /* a read of the latest state has failed just now */
    TN_FACT_LACKS_VOTE,      /* it is meant to have one */
    TN_FACT_NO_VOTER,        /* it is a learner or a follower, as meant or not */
    TN_FACTS_END,
};

/* Each fact as a sentence for people; NULL: it does not hold. */
struct tn__facts {
    const char *reasons[TN_FACTS_END];
};

/* What can be asked, as bits of a set. The checks come first, in the order of their list. */
enum tn__probe {
    TN_CHECK_NODE = 1 << 0,
    TN_CHECK_LATEST_DATA = 1 << 1,
    TN_CHECK_MAJORITY = 1 << 2,
    TN_CHECK_RESTART_WAIT = 1 << 3,
    TN_CHECK_DATA_DIR = 1 << 4,
    TN_CHECK_STORE = 1 << 5,
    TN_CHECK_VOTE = 1 << 6,
    TN_CHECK_DATA_CORRUPTION = 1 << 7,
    TN_CHECK_SERIALIZABLE_READ = 1 << 8,
    TN_CHECK_LINEARIZABLE_READ = 1 << 9,
    TN_CHECK_NON_LEARNER = 1 << 10, /* no part of /readyz: a learner may be meant to stay one */
    TN_ALARM_CORRUPT = 1 << 11,     /* these two can only be excluded */
    TN_ALARM_NOSPACE = 1 << 12,
    TN_PROBE_LIVEZ = 1 << 13,
    TN_PROBE_HEALTH = 1 << 14,
    TN_PROBE_OWN_HEALTH = 1 << 15, /* /health?serializable=true */
    TN_PROBE_GRPC = 1 << 16,
    TN_PROBE_ERRORS = 1 << 17,    /* the list `errors` of maintenance/status */
    TN_PROBE_NOT_READY = 1 << 18, /* the field of /v1/status */
    TN_PROBE_READYZ = TN_CHECK_NON_LEARNER - 1,
    TN_PROBE_CHECKS = TN_ALARM_CORRUPT - 1,
};

/* The name of a check or an alarm; NULL: `probe` is neither. */
const char *tn__probe_name(uint32_t probe);

/* The table: does the fact fail one of `probes`? Not if one of its own checks is `excluded`. */
bool tn__fact_fails(enum tn__fact fact, uint32_t probes, uint32_t excluded);

/* Why one of `probes` fails; NULL: all pass. */
const char *tn__probe_fault(const struct tn__facts *facts, uint32_t probes, uint32_t excluded);

/* Append a line for each of `checks`, as the components of Kubernetes list theirs. */
#define TN_PROBE_LIST_BYTES_MAX 8192U
void tn__probe_list(const struct tn__facts *facts, uint32_t checks, uint32_t excluded,
                    struct tn__text *text);

/* For how long a group has had a leader and work to commit, and has committed nothing. All zero at
 * first. A follower may keep slots of a former leader for ever, so only slots count that it has
 * accepted between two looks under the same leader. */
struct tn__commit_watch {
    uint64_t token;     /* of the promise, */
    uint64_t proposed;  /* and these two slots, */
    uint64_t committed; /* at the last look */
    uint64_t awaited;   /* the highest slot that the present leader is known to have proposed */
    tn_time since;      /* 0: nothing waits */
};

/* Look at the group, and return that time. `has_calls`: proposals of this member are open. */
tn_time tn__commit_watch_look(struct tn__commit_watch *watch, const struct tn_log_status *log,
                              bool has_calls, tn_time now);

#endif
