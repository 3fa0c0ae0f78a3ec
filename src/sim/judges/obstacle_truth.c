/* See obstacle_truth.h. Sets of members are bit masks by member id. */
#include "sim/judges/obstacle_truth.h"

#include "common/base/numbers.h"
#include "sim/judges/log_judge_internal.h"

#define STEADY_LEASES 10U

/* What an obstacle is about. */
struct claim {
    const struct tn__members_truth *truth;
    uint32_t observer;
    uint32_t log; /* the group, or the cluster log */
    bool is_of_cluster;
    struct tn__true_group group; /* as it would be with the order that is refused */
    uint32_t member;
    uint32_t witnesses;
    uint32_t leaders; /* the full voters of the cluster: only they get a group's lease */
};

static uint32_t count_of(uint32_t members)
{
    return (uint32_t)__builtin_popcount(members);
}

/* The members that have had one of these problems. A problem in any log may hold the cluster up. */
static uint32_t find_impaired(const struct claim *claim, uint32_t problems)
{
    uint32_t impaired = 0;
    for (uint32_t g = 0; g < claim->truth->world->options.groups_count; g++) {
        if (g == claim->log || claim->is_of_cluster) {
            impaired |= tn__truth_impaired(claim->truth, claim->observer, g, problems);
        }
    }
    return impaired;
}

static bool has_had(const struct claim *claim, uint32_t problems)
{
    return (find_impaired(claim, problems) & claim->member) != 0;
}

/* A link has two ends, and the fault may be at either one. */
static bool has_had_a_bad_link(const struct claim *claim, struct tn__obstacle obstacle)
{
    const struct tn__members_truth *truth = claim->truth;
    uint32_t ends = claim->member | tn__truth_bit(obstacle.other);
    uint32_t process = tn__truth_process_of(truth, obstacle.member);
    return process == TN_WORLD_NONE ||
           (tn__truth_impaired(truth, process, claim->log, TN_TRUTH_APART | TN_TRUTH_LINKS) &
            ends) != 0 ||
           TN_ALLOWS(truth->world, WAS_SLOW, (tn__truth_may_seem_slow(truth) & ends) != 0);
}

/* G7: a member that lacks the record, as after the loss of its checkpoint, uses its own options. */
static bool do_settings_differ(const struct claim *claim)
{
    const struct tn__world *world = claim->truth->world;
    const struct tn_log_status own = tn__world_log_status(world, claim->observer, claim->log);
    for (uint32_t i = 0; i < world->nodes_count && own.recorded == 0; i++) {
        const struct tn_log_status other = tn__world_log_status(world, i, claim->log);
        if (other.voters != 0 &&
            (other.window_slots != own.window_slots || other.mode != own.mode)) {
            return true;
        }
    }
    return false;
}

static bool lacks_quorum(const struct claim *claim)
{
    const struct tn__true_group *group = &claim->group;
    uint32_t missing =
        tn__truth_impaired(claim->truth, claim->observer, claim->log, TN_TRUTH_MISSING);
    bool is_lost = tn__truth_may_seem_lost(claim->truth, claim->log, missing, claim->leaders) ||
                   !tn__truth_is_majority(~missing, group->voters) ||
                   (group->log_voters & ~missing & claim->leaders) == 0;
    uint32_t behind =
        tn__truth_impaired(claim->truth, claim->observer, claim->log, TN_TRUTH_BEHIND);
    bool lacks_state = (group->log_voters & claim->witnesses) != 0 &&
                       (group->log_voters & ~(claim->witnesses | missing | behind)) == 0;
    return (is_lost || lacks_state) && (claim->member & missing) != 0;
}

/* The other full voters that stay. */
static uint32_t find_keepers(const struct claim *claim)
{
    return claim->group.voters & ~claim->group.leaving & ~claim->witnesses & ~claim->member;
}

static bool is_voter(const struct claim *claim)
{
    return ((claim->group.voters | claim->group.log_voters) & claim->member) != 0;
}

static bool is_only_copy(const struct claim *claim)
{
    uint32_t doubtful = tn__truth_doubtful(claim->truth, claim->observer, claim->log);
    bool has_copy = is_voter(claim) || (claim->member & claim->truth->have_stored[claim->log]) != 0;
    return has_copy && (claim->member & claim->group.members & ~claim->witnesses) != 0 &&
           (find_keepers(claim) & ~doubtful) == 0;
}

static bool has_namesake(const struct tn__roster *roster, tn_node_id id)
{
    int32_t place = tn__roster_find(roster, id);
    uint32_t count = 0;
    for (uint32_t i = 0; i < roster->count && place >= 0; i++) {
        count += roster->names[i][0] == roster->names[place][0];
    }
    return count > 1;
}

/* The reasons why a change can't be cancelled. */
static bool is_true_of_cancelling(const struct claim *claim, struct tn__obstacle obstacle)
{
    const struct tn__roster *roster = claim->truth->roster;
    const struct tn__true_group *group = &claim->group;
    uint32_t changing = (group->leaving | (group->members & ~group->voters)) &
                        ~tn__truth_ids(roster, roster->followers | roster->held);
    switch (obstacle.kind) {
    case TN_OBSTACLE_TOO_LATE:
        return (claim->member & (group->voters ^ group->leaving)) != 0;
    case TN_OBSTACLE_REPLACED:
        return has_namesake(roster, obstacle.member);
    case TN_OBSTACLE_LEAVES_CLUSTER:
        return (claim->member & tn__truth_ids(roster, roster->leaving)) != 0;
    default:
        return claim->is_of_cluster ? (changing & claim->member) == 0 : group->leaving == 0;
    }
}

/* Has the member only one link to a majority, whose other end has a fault of its links? */
static bool has_only_a_bad_link(const struct claim *claim)
{
    const struct tn__roster *roster = claim->truth->roster;
    uint32_t others = tn__truth_ids(roster, UINT32_MAX) & ~claim->member;
    uint32_t ends = count_of(others) == 1 ? others : tn__truth_ids(roster, roster->voters);
    return count_of(ends) == 1 &&
           (ends & tn__truth_ids(roster, claim->truth->world->bad_links)) != 0;
}

/* Timeouts of connections do not shrink with the lease time, and witnesses and free groups probe
 * their links by the election timeout. An observer that has just started has no reports yet. */
static bool are_faults_steady(const struct claim *claim, enum tn__obstacle_kind kind)
{
    const struct tn__members_truth *truth = claim->truth;
    const struct tn__world_options *options = &truth->world->options;
    bool needs_probes =
        kind == TN_OBSTACLE_ISOLATED || kind == TN_OBSTACLE_LINK || kind == TN_OBSTACLE_NO_QUORUM;
    tn_time span = tn__larger(STEADY_LEASES * options->lease.tables[0].proposer_ns,
                              truth->notice_ns + (needs_probes ? 2 * options->log.election_ns : 0));
    tn_time since = tn__larger(truth->faulted_at, truth->processes[claim->observer].runs_since);
    return truth->world->now >= tn__time_after(tn__larger(since, truth->healed_at), span);
}

static bool is_true_of_health(const struct claim *claim, struct tn__obstacle obstacle)
{
    const struct tn__members_truth *truth = claim->truth;
    switch (obstacle.kind) {
    case TN_OBSTACLE_RESTART_WAIT:
        return has_had(claim, TN_TRUTH_RESTARTING);
    case TN_OBSTACLE_REPAIRING:
        return has_had(claim, TN_TRUTH_DAMAGED);
    case TN_OBSTACLE_DAMAGED_ALONE:
        return has_had(claim, TN_TRUTH_DAMAGED | TN_TRUTH_CLOSED);
    case TN_OBSTACLE_JOINING:
    case TN_OBSTACLE_NOT_CONNECTED:
        return has_had(claim, TN_TRUTH_APART);
    case TN_OBSTACLE_DISK:
        return has_had(claim, TN_TRUTH_DISK | TN_TRUTH_DAMAGED);
    case TN_OBSTACLE_ISOLATED:
        return has_had(claim, TN_TRUTH_LINKS) ||
               tn__truth_may_seem_lost(truth, claim->log, find_impaired(claim, TN_TRUTH_LINKS),
                                       UINT32_MAX) ||
               TN_ALLOWS(truth->world, ONLY_LINK, has_only_a_bad_link(claim));
    case TN_OBSTACLE_SLOW:
        return has_had(claim, TN_TRUTH_DISK | TN_TRUTH_LINKS) ||
               TN_ALLOWS(truth->world, WAS_SLOW,
                         (tn__truth_may_seem_slow(truth) & claim->member) != 0);
    case TN_OBSTACLE_LINK:
        return has_had_a_bad_link(claim, obstacle);
    case TN_OBSTACLE_OPENING:
    case TN_OBSTACLE_CLOSED:
        return has_had(claim, TN_TRUTH_CLOSED);
    case TN_OBSTACLE_NO_QUORUM:
        return lacks_quorum(claim) ||
               TN_ALLOWS(truth->world, ONLY_LINK, has_only_a_bad_link(claim));
    case TN_OBSTACLE_HAS_LEADER:
        return tn__truth_is_majority(~tn__truth_missed(truth, claim->observer, claim->log),
                                     claim->group.log_voters) ||
               TN_ALLOWS(truth->world, IDLE_GROUP, !tn__truth_is_quiet(truth, truth->notice_ns));
    default: /* a mere delay: answer_judge.c checks that it ends */
        return true;
    }
}

static bool is_true(const struct claim *claim, struct tn__obstacle obstacle)
{
    const struct tn__members_truth *truth = claim->truth;
    const struct tn__true_group *group = &claim->group;
    switch (obstacle.kind) {
    case TN_OBSTACLE_SETTINGS:
        return do_settings_differ(claim);
    case TN_OBSTACLE_THIRD_MEMBER:
        return count_of(group->voters) == 1 && !is_voter(claim);
    case TN_OBSTACLE_WITNESS_MAJORITY:
        return count_of(group->members & claim->witnesses) > count_of(find_keepers(claim));
    case TN_OBSTACLE_LAST_VOTER:
        return is_voter(claim) && (find_keepers(claim) & claim->leaders) == 0;
    case TN_OBSTACLE_OLD_LIST:
        return truth->world->options.listed_count != 0;
    case TN_OBSTACLE_ONLY_COPY:
        return is_only_copy(claim);
    case TN_OBSTACLE_TOO_LATE:
    case TN_OBSTACLE_REPLACED:
    case TN_OBSTACLE_LEAVES_CLUSTER:
    case TN_OBSTACLE_NOTHING_PENDING:
        return is_true_of_cancelling(claim, obstacle);
    default:
        return is_true_of_health(claim, obstacle) ||
               TN_ALLOWS(truth->world, UNSTEADY, !are_faults_steady(claim, obstacle.kind));
    }
}

/* G11: the successors of those among `members` that leave the cluster. */
static uint32_t find_successors(const struct tn__roster *roster, uint32_t members)
{
    tn_member_set successors = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        if ((tn__truth_ids(roster, roster->leaving & 1U << i) & members) != 0) {
            successors |= tn__roster_namesakes(roster, i);
        }
    }
    return tn__truth_ids(roster, successors & ~roster->leaving);
}

static void add_order(struct claim *claim, const struct tn__members_order *order)
{
    const struct tn__roster *roster = claim->truth->roster;
    if (order->kind == TN_ORDER_REMOVE) {
        claim->group.leaving |= tn__truth_bit(order->member) & claim->group.members;
    } else if (order->kind == TN_ORDER_CHANGE_GROUP && order->group == claim->log) {
        claim->group.members |= tn__truth_ids(roster, order->added_places);
        claim->group.leaving |= tn__truth_ids(roster, order->removed_places);
    }
}

bool tn__obstacle_is_true(const struct tn__members_truth *truth, uint32_t observer,
                          struct tn__obstacle obstacle, const struct tn__members_order *order)
{
    const struct tn__roster *roster = truth->roster;
    uint32_t cluster_log = truth->world->options.groups_count - 1;
    uint32_t log = obstacle.group == TN_NO_GROUP ? cluster_log : tn__world_index_of(obstacle.group);
    if (log > cluster_log) {
        return false;
    }
    struct claim claim = {.truth = truth,
                          .observer = observer,
                          .log = log,
                          .is_of_cluster = log == cluster_log,
                          .group = tn__truth_group(truth, log),
                          .member = tn__truth_bit(obstacle.member),
                          .witnesses = tn__truth_ids(roster, roster->witnesses),
                          .leaders = tn__truth_ids(roster, roster->voters & ~roster->witnesses)};
    claim.group.members |= find_successors(roster, claim.group.members);
    if (order != NULL) {
        add_order(&claim, order);
    }
    return is_true(&claim, obstacle);
}
