/* The plan of faults: what goes wrong in a simulated run, when, and how often (simulation.md).
 *
 * The plan is the hooks of a world. Faults of single frames, writes and timers are drawn for each.
 * Episodes begin, last and end: a partition, a pause, a slow disk. Which faults are on, and how
 * strong, is drawn by the swarm (sim/simulation/swarm.h). Everything follows from the plan's own
 * stream of random numbers.
 *
 * A run is faulty first and calm later: tn__faults_heal() ends every episode and brings all nodes
 * back. From then on frames arrive soon, timers fire when due and writes succeed. Only
 * the lasting faults of a minority go on.
 *
 * What a disk may lose. A fault may take data that a disk had reported as durable. At one time this
 * happens to no more voters than may fail. The next voter is hit only when the earlier ones have
 * got back all that they may have lost (W3). A batch that may be the last one is spared: nothing on
 * the disk shows that it was whole, so a start would cut it as torn, and the loss would not be
 * noticed.
 *
 * The plan has no faults that break what safety rests on (T2, T3, the node file): a clock beyond
 * rho, a lost node file, a copied directory that votes. Canaries do those. */
#ifndef TN_SIM_FAULTS_H
#define TN_SIM_FAULTS_H

#include "common/base/random.h"
#include "common/base/text.h"
#include "sim/world/world.h"

/* Name, number in the list of faults, which function begins it if it is an episode, sentence. */
#define TN_FAULT_TABLE(X)                                                                          \
    X(LOSS, "N1", none, "a frame is lost")                                                         \
    X(LOSS_BURST, "N1", network, "for a while almost everything is lost")                          \
    X(TAIL, "N2", none, "a frame takes many times longer than others")                             \
    X(PARKED, "N2", none, "a frame is held past leases, restarts and restart waits")               \
    X(REORDER, "N3", none, "frames of one link overtake each other")                               \
    X(LIFO, "N3", network, "for a while the last frame sent is the first to arrive")               \
    X(DUPLICATE, "N4", none, "a frame arrives twice, at once or much later")                       \
    X(AFTER_RESTART, "N4", none, "a frame arrives at a later run of its addressee")                \
    X(WRONG_CONNECTION, "N4", none, "a frame arrives at another node, or as if from another")      \
    X(CORRUPT, "N5", none, "bits or bytes of a frame are changed, its length too, or it is cut")   \
    X(CONCATENATED, "N5", none, "frames arrive in one piece, the last cut short")                  \
    X(PARTITION, "N6", network, "two sides do not hear each other")                                \
    X(ONE_WAY, "N6", network, "a node speaks and hears nothing, or hears and is not heard")        \
    X(GRAPH, "N7", network, "any directed graph of links is cut")                                  \
    X(CLIENT_CUT, "N8", none, "an answer does not reach the client")                               \
    X(FLAP, "N9", network, "a cut comes and goes with the period of leases, renewals, heartbeats") \
    X(SLOW_LINK, "N10", network, "a link carries few bytes a second")                              \
    X(QUEUE_FULL, "N10", none, "a full queue drops what comes last")                               \
    X(RECONNECT, "N11", reconnect, "a connection is made anew, the old one still delivers")        \
    X(HALF_OPEN, "N11", none, "one side sees a new connection, the other does not")                \
    X(STALE_CLUSTER, "N12", none, "a frame of another cluster arrives")                            \
    X(STALE_INCARNATION, "N12", none, "a frame of an earlier run of its sender arrives")           \
    X(BURST, "N13", none, "a paused node finds ten or more frames")                                \
    X(TARGETED, "N14", network, "for a while all frames that begin with one kind are lost")        \
    X(CRASH_AT_EFFECT, "C1", crash_soon, "a node crashes between two effects of a turn")           \
    X(CRASH_IN_WRITE, "C1", crash, "a node crashes in the midst of a write")                       \
    X(CRASH_IN_START, "C2", none, "a node crashes in its recovery, at any operation (C9)")         \
    X(CRASH_ALL, "C4", crash, "all nodes crash at once")                                           \
    X(CRASH_MAJORITY, "C4", crash, "a majority crashes at once")                                   \
    X(EMPTY_DIRECTORY, "C5", no_data, "a node finds its directory empty, and must not start")      \
    X(LOG_LOST, "C5", none, "a node finds its log gone")                                           \
    X(CLOCK_AT_START, "C6", none, "a restarted machine's clock begins anew")                       \
    X(PAUSE, "C7", pause, "a node stands still, a millisecond to an hour")                         \
    X(STALL, "C7", pause, "a node stands still between acting and sending")                        \
    X(SLOW_NODE, "C8", ailing, "a node takes long for everything")                                 \
    X(RETRY, "C8", ailing, "a state machine asks for retries")                                     \
    X(COPY, "C9", copy, "two processes run as one node, from copies of one directory")             \
    X(OVERRUN, "C12", none, "timers are dispatched after the frames that waited")                  \
    X(RATES, "T1", none, "clocks run at different rates, often exactly 1 - rho or 1 + rho (T2)")   \
    X(RATE_CHANGE, "T1", rate, "a clock's rate changes")                                           \
    X(RATES_ADVERSE, "T1", rates, "the owner's clock is slow, the acceptors' are fast")            \
    X(COARSE, "T7", none, "clocks move in steps")                                                  \
    X(CLOCK_HIGH, "T7", none, "clocks read about 2^63")                                            \
    X(TIMER, "T8", none, "a timer fires early or late")                                            \
    X(SCATTER, "D1", none, "a crash keeps any sectors not synced yet, torn ones too (D2, D13)")    \
    X(KILLED, "D14", none, "a process ends, its machine does not, and may report that (A5)")       \
    X(LOST_SYNC, "D3", none, "a block that was synced has its old content again")                  \
    X(MISDIRECTED, "D4", none, "a block holds what was meant for another")                         \
    X(READ_ERROR, "D6", none, "a read fails")                                                      \
    X(ROT, "D7", none, "bits of a block are inverted (D16, D17, D18)")                             \
    X(SYNC_FAILED, "D8", none, "an operation of a write fails for good, a sync among them (D9)")   \
    X(RECORD_FAILED, "D10", none, "a write of the node file or of a checkpoint fails")             \
    X(DISK_FULL, "D10", ailing, "there is no space for another segment (D11)")                     \
    X(SHORT, "D10", none, "reads and writes move a few bytes at a time")                           \
    X(SLOW_DISK, "D12", ailing, "for a while writes take up to a minute")                          \
    X(FILE_LOST, "D15", none, "a segment is missing or empty")                                     \
    X(OVERLAP, "L1", misled, "a node believes that an earlier tenure of its own still lasts")      \
    X(WRONG_LEADER, "L2", misled, "a node is told of a wrong leader")                              \
    X(OPERATED, "L3", operate, "a member hands a group over, closes it for a while or deletes it") \
    X(MEMBERS, "C3", none, "the voters change: one comes or goes")                                 \
    X(MEMBERS_IN_A_ROW, "C3", none, "the next change of voters is made as soon as it may be")      \
    X(OTHER_OPTIONS, "C13", none, "a node is started with other members, durations or cluster id") \
    X(OLD_DIRECTORY, "C14", none, "a node is started from a backup of its directory")              \
    X(NEW_DIRECTORY, "C14", none, "a node is begun anew in an empty directory under its old name") \
    X(DEAD, "C15", none, "a member stays down to the end")                                         \
    X(CUT_OFF, "N15", none, "a member stays cut off from the others to the end")                   \
    X(DISK_HANGS, "D19", none, "no write of a member ends any more")                               \
    X(STAYS_FULL, "D20", none, "the disk of a member stays full to the end")                       \
    X(LOSES_LONG, "N16", none, "the links of a member lose long frames to the end")                \
    X(JAMMED, "N17", none, "one of a member's two channels carries nothing to the end")            \
    X(SLOW_UPLINK, "N18", none, "all that a member sends shares a slow uplink to the end")         \
    X(LINKS_FLAP, "N19", none, "the links of a member come and go to the end")                     \
    X(NO_LINK, "N20", none, "two members have no link to each other to the end")                   \
    X(SLOW_WRITES, "D21", none, "each write of a member takes up to ten lease times to the end")   \
    X(DISK_FLAPS, "D22", none, "the disk of a member hangs and works in turn to the end")          \
    X(DISTANT, "N21", none, "the members are far apart, with round trips of up to 300 ms")         \
    X(BANDWIDTH, "N22", none, "each link carries a limited number of bytes a second")              \
    X(AT_MARK, "C16", none, "a node crashes or stalls at a coverage mark")                         \
    X(UNCHOSEN, "N23", none, "a leader is cut off until others have filled its open slots")

enum tn__fault {
#define TN_FAULT_ENUM(name, id, episode, sentence) TN_FAULT_##name,
    TN_FAULT_TABLE(TN_FAULT_ENUM)
#undef TN_FAULT_ENUM
        TN_FAULTS_COUNT,
};

typedef tn__u128 tn__fault_set;
_Static_assert(TN_FAULTS_COUNT <= 128, "a set has one bit for each fault");

struct tn__fault_words {
    const char *name; /* "LOSS" */
    const char *id;   /* "N1" */
    const char *text; /* the sentence */
};
extern const struct tn__fault_words tn__fault_words[TN_FAULTS_COUNT];

static inline tn__fault_set tn__fault_bit(enum tn__fault fault)
{
    return (tn__fault_set)1 << (uint32_t)fault;
}

/* The changes of voters (J1 to J10): without groups decided by the log of faults_voters.c, else by
 * the cluster's own log. */
#define TN_MEMBER_FAULTS                                                                           \
    (tn__fault_bit(TN_FAULT_MEMBERS) | tn__fault_bit(TN_FAULT_MEMBERS_IN_A_ROW))

/* Mistakes of the operator at a start (faults_process.c). */
#define TN_OPERATOR_FAULTS                                                                         \
    (tn__fault_bit(TN_FAULT_OTHER_OPTIONS) | tn__fault_bit(TN_FAULT_OLD_DIRECTORY) |               \
     tn__fault_bit(TN_FAULT_NEW_DIRECTORY))

/* Faults of a member's links, in one direction or both, that leave some frames through. */
#define TN_LINK_FAULTS (tn__fault_bit(TN_FAULT_LOSES_LONG) | tn__fault_bit(TN_FAULT_JAMMED))

/* LOSES_LONG drops the frames that are longer than this. */
#define TN_FAULTS_SHORT_BYTES 1000U

/* Links and disks that are slow, flap or are missing (world/conditions.h). */
#define TN_SLOW_LINK_FAULTS                                                                        \
    (tn__fault_bit(TN_FAULT_SLOW_UPLINK) | tn__fault_bit(TN_FAULT_LINKS_FLAP) |                    \
     tn__fault_bit(TN_FAULT_NO_LINK))
#define TN_SLOW_DISK_FAULTS                                                                        \
    (tn__fault_bit(TN_FAULT_SLOW_WRITES) | tn__fault_bit(TN_FAULT_DISK_FLAPS))
#define TN_SLOW_FAULTS (TN_SLOW_LINK_FAULTS | TN_SLOW_DISK_FAULTS)

/* Faults of a member that the healing does not end (faults_lasting.c). */
#define TN_LASTING_FAULTS                                                                          \
    (tn__fault_bit(TN_FAULT_DEAD) | tn__fault_bit(TN_FAULT_CUT_OFF) |                              \
     tn__fault_bit(TN_FAULT_DISK_HANGS) | tn__fault_bit(TN_FAULT_STAYS_FULL) | TN_LINK_FAULTS |    \
     TN_SLOW_FAULTS)

#define TN_FAULTS_NAMES_MAX 4U

struct tn__faults_options {
    tn__fault_set faults; /* those that are on */
    uint64_t seed;
    tn_time delay_ns;      /* a usual delay of a frame, at least TN_MICROSECOND */
    tn_time distance_ns;   /* with DISTANT: the longest round trip, without the usual delays */
    uint64_t link_rate;    /* with BANDWIDTH: bytes a second */
    tn_time sync_ns;       /* a usual write with its sync */
    tn_time apply_ns;      /* until what is committed is executed */
    tn_time episode_ns;    /* the mean time between episodes */
    tn_time network_ns;    /* how long one of the network lasts on average; 0: a lease */
    tn_time request_ns;    /* the mean time between requests of the program; 0: there are none */
    tn_time change_ns;     /* the mean time from one change of members to the next, or nearly */
    tn_time granularity;   /* of all clocks, with COARSE */
    uint32_t loss_ppm;     /* chance of a frame to be lost, with LOSS */
    uint32_t trouble_ppm;  /* chance of a frame for each other fault of frames */
    uint32_t queue_frames; /* of a link, with QUEUE_FULL */
    uint32_t names_count;  /* 0 to TN_FAULTS_NAMES_MAX: "a", "b", "c", "d", that programs use */
    uint32_t priorities;   /* 1: nodes ask with different priorities (H3) */
    uint32_t upgrades;     /* 1: members get later programs, and go back (C10) */
    uint32_t retimes;      /* 1: an operator changes the lease time (Q1 to Q5) */
    uint32_t careless;     /* 1: changes of voters wait for nothing (J6): a canary */
    uint32_t harms_checkpoints; /* 1: checkpoints are damaged or lost; the log must have it all */
    bool stresses_storage;      /* more marks are picked */
    bool has_two_channels;      /* control frames and bulk frames overtake each other */
};

/* How much longer than `delay_ns` a frame of a few kilobytes may take between sound members. */
tn_time tn__faults_route_ns(const struct tn__faults_options *options);

/* The longest round trip of short frames between sound members, after the healing. */
static inline tn_time tn__faults_round_trip_ns(const struct tn__faults_options *options)
{
    return 3 * options->delay_ns + 2 * tn__faults_route_ns(options);
}

struct tn__faults; /* Opaque. */

/* Begin with a new world, and become its hooks: set the clocks, start all nodes. */
struct tn__faults *tn__faults_new(struct tn__world *world,
                                  const struct tn__faults_options *options);
void tn__faults_free(struct tn__faults *faults);

/* Let an operator change the members, if the world has a cluster log (operator.h). */
struct tn__members_truth;
void tn__faults_operate(struct tn__faults *faults, const struct tn__members_truth *truth);

/* End all faults but the lasting ones, start or resume the nodes, and let each want every name. */
void tn__faults_heal(struct tn__faults *faults);

/* After healing, for trials: the process gets DEAD, CUT_OFF, DISK_HANGS, SLOW_WRITES, SLOW_UPLINK,
 * or one of TN_LINK_FAULTS on its bulk channel, until tn__faults_lift(). */
void tn__faults_impose(struct tn__faults *faults, enum tn__fault fault, uint32_t process);
void tn__faults_lift(struct tn__faults *faults, enum tn__fault fault, uint32_t process);

/* After healing, for trials: the process stands still for so long, from now on. */
void tn__faults_stall(struct tn__faults *faults, uint32_t process, tn_time pause_ns);

/* Cut the links of a process to all others except witnesses, for so long. False: the network has
 * another fault now. */
bool tn__faults_leave_to_witnesses(struct tn__faults *faults, uint32_t process, tn_time lasts);
/* Likewise: each write of a log that begins from now on takes so much longer. */
void tn__faults_slow_disks(struct tn__faults *faults, tn_time extra_ns);

/* After healing: has every change of members come to its end, and does every node know of it? */
bool tn__faults_settled(const struct tn__faults *faults);

/* A run has not converged: add the obstacles that each member names to its violations. */
void tn__faults_explain(const struct tn__faults *faults);

/* Every node that runs wants every name. */
void tn__faults_want_all(struct tn__faults *faults);

/* Q5: do all running members use the lease time of the table? */
bool tn__faults_are_timed(const struct tn__faults *faults);

/* If a fault keeps all frames of `peer` from `process`, their connection ends there at once. */
void tn__faults_end_silent_connection(struct tn__faults *faults, uint32_t process, uint32_t peer);

#endif
