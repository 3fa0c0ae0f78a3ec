/* The exceptions that the judges make to their rules, each with its reason.
 *
 * A judge checks its rule first, and calls TN_ALLOWS() only for an outcome that breaks it. So a
 * count shows how many checks would have failed; a judge that polls counts each poll. The rows
 * after "Not tried" count skipped checks instead, and the last ones the operator's repairs. */
#ifndef TN_SIM_ALLOWANCES_H
#define TN_SIM_ALLOWANCES_H

#include "sim/world/world.h"

/* X(name, rule, reason) */
#define TN_ALLOWANCE_TABLE(X)                                                                      \
    /* Leases and locks */                                                                         \
    X(OWN_OVERLAP, "inv.L12", "an owner renews its running lease with the new voters")             \
    X(ADOPTED_LOCK, "inv.L1", "both owners serve one adopted lock, or the older lock has ended")   \
    X(REUSED_COUNTER, "inv.L6", "a copy or a diskless node differs by its restart word")           \
    X(QUEUED_MESSAGE, "J2, inv.L2", "the message was made earlier, and has waited for a write")    \
    X(PREFERRED_OWNER, "steady", "a lease moves to a node with a better priority")                 \
    X(SLOW_OWNER, "steady", "an owner with slow or flapping links cannot renew in time")           \
    X(SHORT_LEASE, "lock.prompt", "the lease time is below ten round trips")                       \
    X(MISSING_LINK, "lock.prompt", "members without a link may need two lease times")              \
    X(RENEWED_FIRST, "lock.fast", "a lease that has lost a third of its time is renewed first")    \
    X(HASTY_JOB, "job.keeps", "the lease time is below fifty round trips or four margins")         \
    /* Logs */                                                                                     \
    X(DELETED_LOG, "inv.P4", "a member that has deleted its log returns as damaged")               \
    X(WITNESS_RELOADS, "K2", "a witness loads its position again at each start")                   \
    X(FULL_DISK_DROPS, "K1", "a full disk cannot record the commit index before it frees space")   \
    X(LOST_RESULT, "N4", "a machine with covered() loses its results at a restart")                \
    X(LEARNER_LEAVES, "X8", "a learner that is leaving need not catch up first")                   \
    X(IDLE_WITNESS, "converged", "an unneeded witness gets nothing until a position is due")       \
    X(LATENT_FAULT, "converged", "the fault of an idle group's member shows only at a write")      \
    X(DISSOLVED_GROUP, "liveness", "a client may keep calling a dissolved group")                  \
    X(NO_READ_QUORUM, "progress", "a read needs direct links to a majority")                       \
    /* Leaders */                                                                                  \
    X(SPLIT_VOTES, "S4", "a second split vote blocks the lease for one more lease time")           \
    X(FAULTY_WINNER, "S4", "a faulty member has won the election, and must give way in turn")      \
    X(FAULTY_SERVES, "S4", "a faulty successor may stay while it commits")                         \
    X(SLOW_AGAIN, "S4", "a member gives way for slow links only once in its period")               \
    X(FAULTY_RESIGNS, "S4.once", "a member with a lasting fault also gives way for that fault")    \
    X(PREFERRED_LEADER, "S4", "a better priority takes the lead, also after each flap")            \
    /* Changes of the members */                                                                   \
    X(UNNOTICED_FAULT, "Z1, Z5", "the member has failed too recently for the node to know it")     \
    X(UNSTEADY, "Z4, Z6", "the faults have not been steady for ten lease times")                   \
    X(WAS_SLOW, "Z4, Z6", "a delay is remembered, and includes the links to a majority")           \
    X(ONLY_LINK, "Z4, Z6", "no member can find out which end of its only link is faulty")          \
    X(IDLE_GROUP, "Z6", "a group looks sound until the reports on a change have arrived")          \
    X(UNINFORMED, "Z3 to Z5", "a faulty member lacks reports")                                     \
    X(AWAITS_REPAIR, "Z4.replaced", "the new voters need a repair that the lost group blocks")     \
    X(LOST_GROUP, "G6.promoted", "a group without a quorum delays no promotion")                   \
    X(CLUSTER_LEAVER, "Z2.log", "a member that leaves the cluster loses its logs in any case")     \
    X(ABSENT_LEAVER, "J10", "a removed member that is not connected cannot help the others")       \
    X(NO_MACHINE, "members", "the simulator has no machine for the third member")                  \
    X(OLD_SETTING, "U2, Q5", "a new level or lease time needs all members, and one is faulty")     \
    /* etcd's server */                                                                            \
    X(FAULTY_SERVER, "silent", "a member with a lasting fault may refuse its calls")               \
    X(FAULTY_LEADER, "silent", "a faulty leader may give way during a long command")               \
    X(SLOW_LEADER, "silent, lease.P3", "a slow leader delays commands until it is replaced")       \
    X(DROPPED_RESULT, "silent", "a retry times out if newer results have displaced its own")       \
    X(SHARED_REQUEST, "silent",                                                                    \
      "a lease call shares the request of a call that has waited longer")                          \
    X(TTLS_RESTARTED, "lease.P3", "a new leader that cannot date the renewals restarts the TTLs")  \
    X(RACING_LOGIN, "rights", "a login may fail while a password or authentication changes")       \
    X(SMALL_SHARE, "watch", "the client's share of memory is too small for another watcher")       \
    X(COMPACTED_PREV, "watch", "as in etcd, a compacted prev_kv is omitted")                       \
    /* Not tried */                                                                                \
    X(FAULTY_MEMBER, "progress", "the member has a lasting fault, or no link to the leader")       \
    X(OLD_ROSTER, "Z3 to Z6", "a member that lacks the newest roster answers for an older one")    \
    X(WITNESS_LEAVES, "X3, X5", "a witness that has left the group drops all its slots")           \
    X(LOST_RESULTS, "inv.P6", "a system state that has lost results has another digest")           \
    X(LOST_LOG, "Z1", "a log that has no quorum cannot lose it")                                   \
    X(AFTERMATH, "S4", "reports of a fault can move the lead for four more lease times")           \
    X(NO_FORWARDING, "lock.any", "the lease time is too short, or only a witness could relay")     \
    X(TIMES_DIFFER, "lock.roll", "a member takes over no lock that outlasts its own lease time")   \
    X(LONG_COMMAND, "silent", "calls wait behind a command that is executed in steps")             \
    X(IMPORTED, "store", "an import changes the hash without a new revision")                      \
    X(SEARCH_ENDS, "linear", "the search is out of budget; the check by slots is exact")           \
    /* The operator repairs a lasting fault */                                                     \
    X(NEEDED_LINK, "members", "a quorum needs a bad link, which no change could have avoided")     \
    X(NEEDED_SLOW, "members", "a quorum needs a slow member, for lack of others")                  \
    X(NEEDED_MEMBER, "members", "a change needs a member whose disk is full")

enum tn__allowance {
#define TN_ALLOWANCE_ENUM(name, rule, reason) TN_ALLOWANCE_##name,
    TN_ALLOWANCE_TABLE(TN_ALLOWANCE_ENUM)
#undef TN_ALLOWANCE_ENUM
        TN_ALLOWANCES_COUNT,
};
static_assert(TN_ALLOWANCES_COUNT <= TN_ALLOWANCES_MAX, "the world counts each allowance");

/* Returns `applies`, and counts a use if that is true. */
static inline bool tn__allows(struct tn__world *world, enum tn__allowance allowance, bool applies)
{
    world->counts.allowances[allowance] += applies;
    return applies;
}

#define TN_ALLOWS(world, name, applies) tn__allows(world, TN_ALLOWANCE_##name, applies)

#endif
