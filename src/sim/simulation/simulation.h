/* One simulated run: a seed in, a verdict out.
 *
 *   draw the swarm --> faults, until the events or the seconds are used up
 *     --> in some seeds, up to three times: a majority is lost, a new cluster begins, more faults
 *     --> heal; the last loss may also come after that                            (G4.named)
 *     --> the change of members under way, if any, comes to its end               (members)
 *     --> each sound member commits a write and answers a read, in each group     (progress)
 *     --> every log goes on: each client is answered again                        (liveness)
 *     --> no calls any more: nothing waits, all members have executed the same    (converged)
 *     --> within 2 (D_P + D_Q) and the back-offs every name has an owner          (liveness)
 *     --> for ten lease times no owner changes                                    (steady)
 *     --> etcd's server: its clients are answered, then one trial (swarm.h), and all leases end
 *     --> machines get stuck, and their group has a leader that can work            (S4)
 *     --> crash all nodes, start again, and once more                             (restart)
 * A calm world has no faults and no healing, and ends when its members have converged.
 * A minority may stay faulty throughout (faults/faults_lasting.c). The judges of leases and logs
 * watch every step, and the histories of the clients are judged at the end. A run is a function of
 * its request: two runs with the same hash over all events
 * were the same run. */
#ifndef TN_SIM_SIMULATION_H
#define TN_SIM_SIMULATION_H

#include "sim/jobs/jobs.h"
#include "sim/judges/lease_judge.h"
#include "sim/judges/service_judge.h"
#include "sim/simulation/swarm.h"

enum tn__simulation_phase {
    TN_SIMULATION_HEALED = 1, /* all faults have ended */
    TN_SIMULATION_STEADY,     /* everything has an owner, and shall keep it */
    TN_SIMULATION_RESTARTED,  /* all nodes have crashed and started again */
    TN_SIMULATION_RECOVERED,  /* the only member of a new cluster has started */
    TN_SIMULATION_CALM,       /* a calm world is set up, and no node has started */
};

/* For canaries: a run that goes wrong on purpose. Called when a phase begins; may do anything. */
struct tn__simulation_sabotage {
    void *context;
    void (*begin)(void *context, struct tn__world *world, enum tn__simulation_phase phase);
};

struct tn__simulation_request {
    struct tn__swarm_request swarm;
    uint64_t events_max; /* of the faulty part, about; 0: as the swarm has it */
    tn_time span_ns;     /* of the faulty part; 0: as long as there are events */
    uint32_t unsafe;     /* enum tn__world_unsafe, for canaries */
    tn__see *see;        /* a trace; may be NULL */
    const struct tn__simulation_sabotage *sabotage; /* may be NULL */
};

struct tn__simulation_result {
    uint64_t hash[2];
    uint64_t events;
    uint64_t events_under_faults;
    tn_time simulated_ns;
    uint64_t tenures;
    uint64_t committed; /* slots, of all groups */
    tn__fault_set faults_on;
    uint32_t scopes; /* of tn__swarm_scopes() */
    struct tn__world_counts counts;
    struct tn__world_counts counts_under_faults; /* as they were at the healing */
    struct tn__jobs_counts jobs;
    struct tn__write_counts writes;
    struct tn__registry_counts registry;
    struct tn__violations violations;
};

void tn__simulation_run(const struct tn__simulation_request *request,
                        struct tn__simulation_result *result);

/* Of a request whose run shows a violation: leave off one fault after the other, as long as some
 * violation stays. Returns the set left off; what remains is needed. */
tn__fault_set tn__simulation_shrink(const struct tn__simulation_request *request);

#endif
