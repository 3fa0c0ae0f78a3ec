/* See copies.h. */
#include "node/replica/members/copies.h"

#include "common/base/conditions.h"
#include "paxos/lease/quorum.h"

/* The connected members that are not known to lack a part of the group's state. A new member lacks
 * one until it is ready (G3), and a learner of a placed group until a leader has listed it. */
static tn_member_set find_complete(const struct tn__seen *seen, const struct tn__own_log *log)
{
    uint32_t state = log->status.state;
    bool is_complete = state != TN_LOG_STATE_DAMAGED && state != TN_LOG_STATE_STOPPED &&
                       state != TN_LOG_STATE_BEHIND && !log->lacks_dropped;
    uint32_t lacks = tn__conditions_with_effect(TN_EFFECT_NO_COPY);
    tn_member_set complete = is_complete ? seen->own : 0;
    for (tn_member_set left = seen->view.connected & ~seen->own; left != 0; left &= left - 1) {
        complete |=
            (seen->conditions[__builtin_ctz(left)] & lacks) == 0 ? tn__first_member(left) : 0;
    }
    const struct tn__roster *roster = seen->roster;
    if (log->placement.version != 0) {
        complete &= log->placement.voters | log->placement.leaving | log->status.voters |
                    log->holders | log->stored | roster->followers;
    }
    return complete &
           (tn__roster_voters(roster) | roster->ready | roster->followers | roster->leaving);
}

/* The members to which this one has no connection, but a connected one has. */
static tn_member_set find_cut_off(const struct tn__seen *seen)
{
    tn_member_set reached = 0;
    for (uint32_t i = 0; i < seen->roster->count; i++) {
        reached |= seen->reached[i];
    }
    return reached & ~seen->view.connected;
}

/* A leader includes itself among the holders. A set without the current leader is from a former
 * one. */
static bool has_leaders_list(const struct tn__seen *seen, const struct tn__own_log *log)
{
    int32_t leader = tn__roster_find(seen->roster, log->status.leader);
    return seen->roster->witnesses != 0 && leader >= 0 &&
           ((seen->view.connected & log->holders) >> leader & 1U) != 0;
}

struct tn__copies tn__count_copies(const struct tn__seen *seen, uint32_t key,
                                   const struct tn__own_log *log)
{
    const struct tn__roster *roster = seen->roster;
    const struct tn_log_status *status = &log->status;
    bool reads_former =
        log->placement.version != 0 && !tn__seen_has_recent_voters(roster, seen->own, log);
    tn_member_set voters = reads_former ? log->placement.voters : status->voters;
    tn_member_set full = (voters | (reads_former ? 0 : status->learners)) &
                         tn__roster_members(roster) & ~roster->witnesses;
    tn_member_set connected = seen->view.connected;
    tn_member_set complete = find_complete(seen, log);
    bool reaches_only_one =
        (roster->witnesses & voters) != 0 && tn__members_in(full & connected) == 1;
    struct tn__copies copies = {.group = key};
    if (has_leaders_list(seen, log)) {
        /* After this member has connected, the leader's set lacks it for one round trip. */
        tn_member_set own = status->committed >= status->ahead ? complete & seen->own : 0;
        copies.holders = (log->holders | own) & full;
    } else if (reaches_only_one && !log->is_witnessed) {
        copies.holders = find_cut_off(seen) & full & voters;
        copies.cut_off = copies.holders != 0 ? full & complete : 0;
    }
    if (copies.holders == 0 && log->stored != 0 && (log->stored & connected) == 0) {
        full &= log->stored; /* only these have the data, until a leader reports another member */
    }
    if (copies.holders == 0) {
        copies.holders = full & complete;
    }
    if (copies.holders == 0) {
        copies.awaited = voters & full & ~connected;
    }
    copies.holders &= ~(roster->leaving | log->placement.leaving);
    copies.cut_off &= ~(roster->leaving | log->placement.leaving);
    return copies;
}

/* Just after a start, this member may not know yet that it lacks slots. So it also needs the
 * positions of the witnesses that vote (`unheard`). */
tn_member_set tn__only_copies(const struct tn__seen *seen, const struct tn__own_log *log,
                              tn_member_set *unheard)
{
    const struct tn__roster *roster = seen->roster;
    *unheard = 0;
    if (roster->witnesses == 0 || !log->has_copies) {
        return 0;
    }
    const struct tn__copies copies = tn__count_copies(seen, TN_NO_GROUP, log);
    tn_member_set known = copies.holders | copies.awaited | copies.cut_off;
    tn_member_set away = roster->voters & ~seen->view.connected;
    if (copies.holders == seen->own || copies.cut_off == seen->own) {
        *unheard = log->unheard & seen->view.connected & ~seen->own &
                   (roster->voters | log->status.voters);
    }
    tn_member_set only = (tn__members_in(known) == 1 ? known : 0) | (*unheard != 0 ? away : 0);
    return only & log->peers & ~roster->witnesses;
}
