/* The swarm: a seed gives the whole run. It decides whether the run has leases or logs, which
 * faults are off, how many nodes there are, the durations, the speed of the network, and the errors
 * of the clocks. So runs differ in kind and not only in chance. A run with all faults at once would
 * hide a failure that one fault causes alone. */
#ifndef TN_SIM_SWARM_H
#define TN_SIM_SWARM_H

#include "common/base/text.h"
#include "sim/calm/calm_programs.h"
#include "sim/faults/faults.h"
#include "sim/clients/lock_clients.h"
#include "sim/clients/log_clients.h"
#include "sim/clients/service_clients.h"
#include "sim/registry/registry.h"
#include "sim/writers/writers.h"

/* What a run is about. */
enum tn__workload {
    TN_WORKLOAD_NODE = 0, /* one of the others, or leases beside logs: drawn from the seed */
    TN_WORKLOAD_LEASE,
    TN_WORKLOAD_LOG,
    TN_WORKLOAD_STORE,    /* etcd's server, on a key-value store */
    TN_WORKLOAD_MEMBERS,  /* logs or that server, with members that change, and witnesses */
    TN_WORKLOAD_RECOVERY, /* the same, and each seed loses a majority */
    TN_WORKLOAD_JOBS,     /* leases or etcd's server, with the client of `tenure lock` */
    TN_WORKLOAD_CALM,     /* programs and an operator without faults (calm/calm_judge.h) */
    TN_WORKLOAD_DAY,      /* the same with a write a second, and a judge of the disks */
    TN_WORKLOAD_WRITES,   /* etcd's server, with the client of once-only writes */
    TN_WORKLOAD_REGISTRY, /* etcd's server, with the client's registrations and watches */
    TN_WORKLOAD_REPAIRS,  /* groups that move, with `tenure groups recover` and `restore` */
};

static inline bool tn__workload_is_calm(enum tn__workload workload)
{
    return workload == TN_WORKLOAD_CALM || workload == TN_WORKLOAD_DAY;
}

/* What happens to a cluster with etcd's server after the faults, one thing alone. */
enum tn__trial {
    TN_TRIAL_RESTART = 0, /* a member restarts, and is made the leader */
    TN_TRIAL_ROLLING,     /* the same, as soon as that member is ready */
    TN_TRIAL_HAND_OVER,
    TN_TRIAL_ALONE, /* all members but one stand still */
    TN_TRIAL_STALL, /* a member executes nothing */
    TN_TRIAL_COLD,  /* both, and that member has just restarted */
    TN_TRIAL_LONG,  /* a command takes long, and longer at one member */
};

struct tn__swarm {
    struct tn__world_options world;
    struct tn__faults_options faults;
    struct tn__calm_options calm;
    struct tn__lock_clients_options locks;      /* count 0: there are none */
    struct tn__log_clients_options clients;     /* count 0: there are none */
    struct tn__service_clients_options callers; /* with world.store */
    struct tn__sim_writers_options writers;         /* count 0: there are none */
    struct tn__registry_options registry;
    enum tn__trial trial;                       /* with world.store */
    uint64_t events;                            /* under faults, unless the request has a number */
    bool spares_lease_trials; /* no steady phase, and no trials of locks and leaders */
    bool is_slow;             /* a world with distances, bandwidths, or one of TN_SLOW_FAULTS */
    uint32_t losses_count;    /* how often a majority is lost for good under faults (G4) */
    bool has_calm_loss;       /* that also happens once after the healing */
    uint64_t jobs_phase;      /* see client/protocol/renewal_grid.h */
    bool has_jobs;            /* jobs/jobs.h */
    bool judges_disks;        /* calm/disk_judge.h */
    bool spares_last_crash;   /* the run ends without a crash of all nodes */
};

struct tn__swarm_request {
    tn__fault_set without; /* faults to leave off, which changes nothing else that is drawn */
    uint64_t seed;
    enum tn__workload workload;
    uint32_t nodes; /* 0, or a fixed count */
    bool is_slow;   /* only worlds with distances, bandwidths, or one of TN_SLOW_FAULTS */
    bool aims;      /* with AT_MARK, storage stress, comparisons, small budgets and spreading */
    bool prepares;  /* the registers have prepare_value() (N7) */
    bool has_advised_disks; /* a calm world has them; with `aims`, a share of the seeds has */
    uint64_t renewal_phase; /* of jobs (renewal_grid.h); 0: they have no grid */
    tn_time write_ns;   /* a calm world's mean time between two values; 0: by the seed */
    uint64_t log_bytes; /* a day's bound on the log, a multiple of 1 KiB; 0: 8 MiB */
};

static inline bool tn__swarm_is_calm(const struct tn__swarm *swarm)
{
    return swarm->calm.threads_count != 0;
}

void tn__swarm_draw(const struct tn__swarm_request *request, struct tn__swarm *swarm);

/* The scopes of rare states that the seed is in: a bit for each enum tn__scope. */
uint32_t tn__swarm_scopes(const struct tn__swarm *swarm);

/* The options as text, several lines. */
void tn__swarm_print(const struct tn__swarm *swarm, struct tn__text *text);

#endif
