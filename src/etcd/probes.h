/*
 * Decides the results of a member's health probes: one table maps each health condition (a *fact*)
 * to the probes that it fails. docs/api.md has the same table. api/monitor/api_probes.c collects
 * the conditions. Pure.
 *
 *   1. A probe passes unless a current condition lists it in its row.
 *   2. /livez fails only for a condition that a restart resolves.
 *   3. A probe fails only if this member can't serve. The troubles of other members, failing
 *      backups and expiring certificates are warnings.
 *
 * The status page, `tenure status` and the metrics show tn__health_verdict() of the same
 * conditions.
 */
#ifndef TN_ETCD_PROBES_H
#define TN_ETCD_PROBES_H

#include <tenure/log.h>

#include "base/text.h"

/* If several conditions fail a probe, the first one is reported as the reason. */
enum tn__fact {
    TN_FACT_JOINING,     /* the node is not a member yet */
    TN_FACT_FAILED,      /* node_failure.h */
    TN_FACT_HALTED,      /* node_group_halt.h */
    TN_FACT_OUT_OF_DATE, /* stale data directory, or removed member (V4, J10) */
    TN_FACT_NO_MAJORITY,
    TN_FACT_RESTART_WAIT,    /* no votes yet after a restart, in a lease table in use */
    TN_FACT_IDLE_WAIT,       /* likewise in an unused table, where peers need this vote */
    TN_FACT_LONE_IDLE_WAIT,  /* likewise on a single node */
    TN_FACT_NODE_FILE,       /* the node file cannot be written */
    TN_FACT_CORRUPT,         /* an alarm */
    TN_FACT_NOSPACE,         /* an alarm */
    TN_FACT_DISK_FAULT,      /* the disk hangs, or has damage (node_store_fault.h) */
    TN_FACT_DISK_FULL,       /* W4 */
    TN_FACT_CATCHING_UP,     /* the store has data that this member has not executed yet */
    TN_FACT_NO_LEADER,       /* the store has lost its leader */
    TN_FACT_NO_LEADER_YET,   /* the store is unused, or in its first election */
    TN_FACT_NOTHING_COMMITS, /* struct tn__commit_watch */
    TN_FACT_UNSURE,          /* the ages of the leases are not known yet (Y9) */
    TN_FACT_NO_READ,         /* a linearizable read has just failed */
    TN_FACT_LACKS_VOTE,      /* the member should vote, but does not yet */
    TN_FACT_NO_VOTER,        /* it is a learner or a follower, intended or not */
    TN_FACT_OTHER_CLUSTER,   /* a member of another cluster keeps connecting */
    TN_FACT_LEADERLESS_LOG,  /* a leased group of the embedding program has no leader */
    TN_FACT_MEMBER_AWAY,     /* another member is not connected */
    TN_FACT_MEMBER_TROUBLE,  /* another member has reported a trouble (replica/health.h) */
    TN_FACT_BACKUP,          /* this member's last scheduled backup has failed */
    TN_FACT_CERTIFICATE,     /* one of its certificates expires soon */
    TN_FACTS_END,
};

/* A human-readable reason for each condition; NULL: the condition is absent. */
struct tn__facts {
    const char *reasons[TN_FACTS_END];
    char away[256]; /* room for the reasons that name members */
    char troubled[512];
};

enum tn__verdict { TN_VERDICT_OK = 0, TN_VERDICT_WARNING, TN_VERDICT_FAILING };

/* The names that the API and the metrics use. */
const char *tn__verdict_name(enum tn__verdict verdict);
const char *tn__fact_name(enum tn__fact fact);

/* FAILING: the condition fails /readyz or /health. OK: it is normal, and is not shown. */
enum tn__verdict tn__fact_verdict(enum tn__fact fact);

/* The worst verdict of the present conditions. */
enum tn__verdict tn__health_verdict(const struct tn__facts *facts);

/*
 * Probes and their checks, as bits of a set. The checks come first, in the order of their output.
 */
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
    TN_CHECK_NON_LEARNER = 1 << 10, /* not part of /readyz: a learner may be permanent */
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

/* Does the condition fail one of `probes`? Not if one of its own checks is `excluded`. */
bool tn__fact_fails(enum tn__fact fact, uint32_t probes, uint32_t excluded);

/* Why one of `probes` fails; NULL: all pass. */
const char *tn__probe_fault(const struct tn__facts *facts, uint32_t probes, uint32_t excluded);

/* Append a line for each of `checks`, as the components of Kubernetes list theirs. */
#define TN_PROBE_LIST_BYTES_MAX 8192U
void tn__probe_list(const struct tn__facts *facts, uint32_t checks, uint32_t excluded,
                    struct tn__text *text);

/*
 * Detects stalled commits: measures how long a group has had a leader and pending work without
 * committing anything. Starts zeroed. A follower may keep uncommitted slots of a former leader
 * forever, so only slots count that it has accepted between two polls under the same leader.
 */
struct tn__commit_watch {
    uint64_t token;     /* the promise's token at the last poll */
    uint64_t proposed;  /* the last proposed slot at the last poll */
    uint64_t committed; /* the last committed slot at the last poll */
    uint64_t awaited;   /* the highest slot that the current leader is known to have proposed */
    tn_time since;      /* start of the stall; 0: nothing is pending */
};

/* Poll the group, and return the stall's duration. `has_calls`: this member has open proposals. */
tn_time tn__commit_watch_look(struct tn__commit_watch *watch, const struct tn_log_status *log,
                              bool has_calls, tn_time now);

#endif
