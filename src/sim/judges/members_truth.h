/* The true state of the members of a simulated cluster: what the cluster log has decided, what each
 * disk has, and which member has been unsound for how long. The judges of the promises Z1 to Z6
 * (members.md) compare the planner's decisions with it. It shares no code with the planner.
 *
 * A member is *sound* for a log if it is connected, and can store and vote there. No node can know
 * that at once. So each question has two answers, with a margin between them:
 *
 *   unsound    The observer must know it. The member has had no connection to the observer for
 *              TN_TRUTH_APART_NS. Or the network is healed, and the member's disk or log has been
 *              out of order for `notice_ns`, which is time enough to detect and report that.
 *   doubtful   The observer may think so. The member has had any problem within `notice_ns`, or
 *              the network is not healed yet. Or it may still be remembered as slow.
 *
 * Sets of members are bit masks by member id here, not by member index: bit 0 stands for member id
 * 1. */
#ifndef TN_SIM_MEMBERS_TRUTH_H
#define TN_SIM_MEMBERS_TRUTH_H

#include "common/base/assert.h"
#include "sim/judges/log_judge.h"

#define TN_TRUTH_IDS_MAX 32U
#define TN_TRUTH_APART_NS (2 * TN_SECOND)

/* Problems of a member in one log, as bits of a set. */
enum tn__truth_problem {
    TN_TRUTH_APART = 1 << 0,      /* it is down, paused, or not connected to the observer */
    TN_TRUTH_DISK = 1 << 1,       /* a write is slow or has failed, or the disk is full */
    TN_TRUTH_DAMAGED = 1 << 2,    /* the log is damaged, or has stopped */
    TN_TRUTH_CLOSED = 1 << 3,     /* the group is not open, or the member is outside it */
    TN_TRUTH_BEHIND = 1 << 4,     /* it needs a checkpoint */
    TN_TRUTH_RESTARTING = 1 << 5, /* its restart wait is not over */
    TN_TRUTH_LINKS = 1 << 6,      /* its links lose long frames, or jam one channel */
};
#define TN_TRUTH_PROBLEMS 7U

/* With one of these problems a member does not count for a quorum. */
#define TN_TRUTH_MISSING (TN_TRUTH_APART | TN_TRUTH_DISK | TN_TRUTH_DAMAGED | TN_TRUTH_LINKS)

/* A time that is named `since` is 0 while its condition does not hold. */
struct tn__truth_process {
    tn_time apart_since[TN_TRUTH_IDS_MAX]; /* disconnected from each member, while it runs */
    tn_time apart_at[TN_TRUTH_IDS_MAX];    /* when that was last seen */
    tn_time stalled_since;                 /* one write of its log is pending */
    tn_time level_since;                   /* its node file lacks a level that it has learned */
    tn_time full_since;                    /* its disk has no free space */
    tn_time slow_since; /* it has been slow, or has had to be remembered as that */
    tn_time slow_until; /* the end of that, unless another write is slow */
    bool was_needed;    /* it was faulty at a step of a change that could not do without it */
    tn_time damaged_since[TN_WORLD_GROUPS_MAX];
    tn_time impaired_at[TN_WORLD_GROUPS_MAX][TN_TRUTH_PROBLEMS]; /* when each was last seen */
    tn_time runs_since;                   /* its start, or the end of its pause */
    uint64_t batch;                       /* the last batch that it has written */
    uint64_t stored[TN_WORLD_GROUPS_MAX]; /* the commit index on its disk */
    /* When `stored` last reached a new configuration, and what it was before the recent ones. */
    tn_time switched_at[TN_WORLD_GROUPS_MAX];
    uint64_t stored_before[TN_WORLD_GROUPS_MAX];
};

struct tn__members_truth {
    struct tn__world *world;
    const struct tn__log_judge *logs;
    const struct tn__roster *roster; /* the newest one that is decided */
    tn_time notice_ns;
    tn_time healed_at;  /* when fault injection ended; TN_TIME_NEVER: not yet */
    tn_time changed_at; /* when `roster` was decided */
    tn_time moved_at;   /* when a process last started, ended or went on after a pause */
    tn_time faulted_at; /* when a lasting or imposed fault last began or ended */
    tn_time sampled_at;
    uint32_t version;                          /* of the roster at `changed_at` */
    uint32_t have_stored[TN_WORLD_GROUPS_MAX]; /* the members that have ever had a slot of it */
    struct tn__truth_process processes[TN_WORLD_NODES_MAX];
};

/* The members of a group, as the cluster log has decided them. */
struct tn__true_group {
    bool is_placed;   /* else it is on all members */
    uint32_t members; /* 0: it is dissolved */
    uint32_t voters;
    uint32_t leaving;
    uint32_t log_voters; /* the voters of the newest configuration in its own log */
};

/* Create the tracker, after `logs`. It does nothing unless the members change. Free it with
 * free(). */
struct tn__members_truth *tn__members_truth_new(struct tn__world *world,
                                                const struct tn__log_judge *logs);

/* Record that fault injection has ended: frames arrive promptly, and no new fault begins. */
void tn__members_truth_heal(struct tn__members_truth *truth);

static inline uint32_t tn__truth_bit(tn_node_id id)
{
    tn_assert(id <= TN_TRUTH_IDS_MAX);
    return id != 0 ? 1U << (id - 1) : 0;
}

static inline bool tn__truth_is_majority(uint32_t members, uint32_t voters)
{
    return 2 * __builtin_popcount(members & voters) > __builtin_popcount(voters);
}

/* Convert a set of member indexes in `roster` to a set of member ids. */
uint32_t tn__truth_ids(const struct tn__roster *roster, tn_member_set places);

/* The process that has the directory of this member; TN_WORLD_NONE: no machine has it. */
uint32_t tn__truth_process_of(const struct tn__members_truth *truth, tn_node_id id);

/* The members of the roster whose directory no machine has. */
uint32_t tn__truth_lost(const struct tn__members_truth *truth);

struct tn__true_group tn__truth_group(const struct tn__members_truth *truth, uint32_t group);

/* The unsound and the doubtful members (see the top of this file), for the process `observer` and
 * the log of `group`. */
uint32_t tn__truth_unsound(const struct tn__members_truth *truth, uint32_t observer,
                           uint32_t group);
uint32_t tn__truth_doubtful(const struct tn__members_truth *truth, uint32_t observer,
                            uint32_t group);

/* The members that the observer must count as slow in this log, as their disks or links keep
 * failing for a lease time. 0 unless the other voters are a majority, and beyond doubt. */
uint32_t tn__truth_slow(const struct tn__members_truth *truth, uint32_t observer, uint32_t group);

/* The members that an observer may count as slow, or remember as that. */
uint32_t tn__truth_may_seem_slow(const struct tn__members_truth *truth);

/* The unsound members that the observer must miss in the quorum of `group`. A group does not need
 * the observer's links, so a member is there while another one reports that it reaches it. The last
 * report of a paused member stands, because a pause ends no connection in this world. */
uint32_t tn__truth_missed(const struct tn__members_truth *truth, uint32_t observer, uint32_t group);

/* The members whose connections to the observer are so new that their reports may be missing. */
uint32_t tn__truth_reconnected(const struct tn__members_truth *truth, uint32_t observer);

/* The members that have had one of these problems (enum tn__truth_problem) within `notice_ns`. */
uint32_t tn__truth_impaired(const struct tn__members_truth *truth, uint32_t observer,
                            uint32_t group, uint32_t problems);

/* The members that are down or paused now. */
uint32_t tn__truth_stopped(const struct tn__members_truth *truth);

/* Has the network been healed for `span`, without a new roster, a start or a crash? */
bool tn__truth_is_quiet(const struct tn__members_truth *truth, tn_time span);

/* Can the group commit without the members `gone`, also after a restart of all others? The others
 * need a majority of each configuration that, according to their disks, may still be in force. */
bool tn__truth_survives(const struct tn__members_truth *truth, uint32_t group, uint32_t gone);

/* May an observer think that the group can't commit without the members `gone`? A report of new
 * voters takes time, like that of a problem, so the configurations of the last `notice_ns` count,
 * too. Each one needs a majority, and one of `leaders`. */
bool tn__truth_may_seem_lost(const struct tn__members_truth *truth, uint32_t group, uint32_t gone,
                             uint32_t leaders);

#endif
