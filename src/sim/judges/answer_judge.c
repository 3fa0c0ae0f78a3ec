/* See answer_judge.h. Sets of members are bit masks by member id. */
#include "sim/judges/answer_judge.h"

#include <stdlib.h>

#include "node/replica/members/obstacle_text.h"
#include "sim/judges/log_judge_internal.h"
#include "sim/judges/obstacle_truth.h"

/* The longest wait of a step, not counting some lease durations. It allows for the next
 * coordinator, an absent leaving member, and elections. */
#define WAIT_NS_MAX (40 * TN_SECOND)

/* A new member may take this long to connect, and its program to open the groups. */
#define ORDINARY_START_NS (3 * TN_SECOND)

struct tn__answer_judge {
    struct tn__world *world;
    const struct tn__members_truth *truth;
};

static void object_to(struct tn__answer_judge *judge, const struct tn__sight *sight,
                      const char *rule, const char *what)
{
    char bytes[120];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__obstacle_add_reason(&text, *sight->obstacle, judge->truth->roster);
    BROKEN(rule, "%s: %s", what, bytes);
}

static bool has_old_roster(const struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    return tn__world_roster(judge->world, sight->process)->version != judge->truth->roster->version;
}

static bool allows_ignorance(const struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    return TN_ALLOWS(judge->world, UNINFORMED,
                     tn__world_stays_faulty(judge->world, sight->process));
}

/* ---- Pending changes ------------------------------------------------------------------------- */

static bool is_overdue(const struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    const struct tn__members_truth *truth = judge->truth;
    return tn__truth_is_quiet(truth, WAIT_NS_MAX + 2 * truth->notice_ns) &&
           !allows_ignorance(judge, sight);
}

/* Does the obstacle ask an operator to start a member, or to have it open a group, although that
 * member was admitted a moment ago and does so by itself? */
static bool is_false_alarm(const struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    const struct tn__members_truth *truth = judge->truth;
    enum tn__obstacle_kind kind = sight->obstacle->kind;
    uint32_t process = tn__truth_process_of(truth, sight->obstacle->member);
    int32_t place = tn__roster_find(truth->roster, sight->obstacle->member);
    if (process == TN_WORLD_NONE || place < 0 ||
        (kind != TN_OBSTACLE_NOT_CONNECTED && kind != TN_OBSTACLE_CLOSED)) {
        return false;
    }
    const struct tn__roster *roster = truth->roster;
    bool is_new = ((roster->voters | roster->ready | roster->leaving) >> place & 1U) == 0;
    bool is_just_admitted = roster->since[place] == roster->version &&
                            sight->real < truth->changed_at + ORDINARY_START_NS;
    return is_new && is_just_admitted;
}

static void judge_wait(struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    if (!tn__obstacle_is_true(judge->truth, sight->process, *sight->obstacle, NULL)) {
        object_to(judge, sight, "Z4.true", "the obstacle is false");
    } else if (is_false_alarm(judge, sight)) {
        object_to(judge, sight, "Z4.calm", "an ordinary start is shown as a warning");
    } else if (!tn__obstacle_needs_operator(sight->obstacle->kind) && is_overdue(judge, sight)) {
        object_to(judge, sight, "Z3.ends", "a wait does not end");
    }
}

static bool is_replaced(const struct tn__members_truth *truth, uint32_t place)
{
    const struct tn__roster *roster = truth->roster;
    return (tn__truth_lost(truth) & tn__truth_bit(roster->ids[place])) != 0 &&
           tn__roster_find_name(roster, roster->names[place]) != (int32_t)place;
}

/* The members whose WAL may have been damaged at their last start. */
static uint32_t find_fragile(const struct tn__members_truth *truth)
{
    uint32_t fragile = 0;
    for (uint32_t i = 0; i < truth->world->nodes_count; i++) {
        const struct tn__world_process *process = &truth->world->processes[i];
        bool is_fragile = (truth->logs->harmed >> i & 1U) != 0 || process->writer.damaged;
        fragile |=
            is_fragile && tn__world_is_member(truth->world, i) ? tn__truth_bit(process->id) : 0;
    }
    return fragile;
}

/* W3: the new voters need a majority without the members whose repair is not stored yet. */
static bool may_await_repair(const struct tn__members_truth *truth, const struct tn__sight *sight,
                             uint32_t log)
{
    const struct tn__roster *roster = truth->roster;
    uint32_t voters =
        tn__truth_ids(roster, roster->voters) & ~tn__truth_bit((tn_node_id)sight->word);
    uint32_t fragile = find_fragile(truth) & voters;
    uint32_t missing = fragile | tn__truth_ids(roster, roster->leaving);
    for (uint32_t g = 0; g < truth->world->options.groups_count; g++) {
        missing |=
            tn__truth_group(truth, g).is_placed ? 0 : tn__truth_doubtful(truth, sight->process, g);
    }
    return !tn__truth_is_majority(~missing, voters) &&
           (fragile & tn__truth_impaired(truth, sight->process, log, TN_TRUTH_DAMAGED)) != 0;
}

static bool is_held_by_its_group(const struct tn__members_truth *truth,
                                 const struct tn__sight *sight)
{
    if (sight->obstacle->kind != TN_OBSTACLE_NO_QUORUM || sight->obstacle->group == TN_NO_GROUP) {
        return false;
    }
    uint32_t log = tn__world_index_of(sight->obstacle->group);
    const struct tn__true_group group = tn__truth_group(truth, log);
    return group.is_placed && (group.members & tn__truth_bit((tn_node_id)sight->word)) != 0 &&
           !TN_ALLOWS(truth->world, AWAITS_REPAIR, may_await_repair(truth, sight, log));
}

/* Z1: must a member know that this held learner can't be promoted? */
static bool is_promotion_blocked(const struct tn__members_truth *truth,
                                 const struct tn__sight *sight)
{
    uint32_t cluster_log = truth->world->options.groups_count - 1;
    uint32_t voters = tn__truth_ids(truth->roster, truth->roster->voters);
    uint32_t learner = tn__truth_bit((tn_node_id)sight->word);
    uint32_t away = tn__truth_unsound(truth, sight->process, cluster_log) &
                    ~tn__truth_reconnected(truth, sight->process);
    bool is_next = truth->roster->leaving == 0 && tn__truth_is_quiet(truth, truth->notice_ns);
    return is_next && (away & voters) != 0 &&
           !tn__truth_is_majority(voters & ~away, voters | learner);
}

static void see_member_obstacle(struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    const struct tn__roster *roster = judge->truth->roster;
    const struct tn__obstacle *obstacle = sight->obstacle;
    uint32_t place = (uint32_t)tn__roster_find(roster, (tn_node_id)sight->word);
    tn_member_set rests = (roster->voters | roster->followers | roster->held) & ~roster->leaving;
    if (obstacle->kind == TN_OBSTACLE_NONE) {
        if ((rests >> place & 1U) == 0) {
            BROKEN("Z4.named", "the change of member %u has no obstacle", roster->ids[place]);
        } else if ((roster->held >> place & 1U) != 0 && is_promotion_blocked(judge->truth, sight) &&
                   !allows_ignorance(judge, sight)) {
            BROKEN("Z4.named", "member %u can't be promoted, and has no obstacle",
                   roster->ids[place]);
        }
        return;
    }
    judge_wait(judge, sight);
    if ((roster->voters >> place & 1U) != 0 && is_replaced(judge->truth, place) &&
        is_held_by_its_group(judge->truth, sight)) {
        object_to(judge, sight, "Z4.replaced", "a replaced member keeps its vote");
    }
}

static void judge_settled(struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    const struct tn__members_truth *truth = judge->truth;
    const struct tn__true_group group = tn__truth_group(truth, sight->group);
    uint32_t missed = tn__truth_missed(truth, sight->process, sight->group);
    if (tn__truth_is_quiet(truth, truth->notice_ns) &&
        !tn__truth_is_majority(~missed, group.voters) && !allows_ignorance(judge, sight)) {
        BROKEN("Z5.settled", "group %u is settled, and has no quorum", sight->group);
    } else if (group.is_placed &&
               (group.leaving != 0 || !tn__truth_survives(truth, sight->group, ~group.voters))) {
        BROKEN("Z5.settled", "group %u is settled, and needs a former voter", sight->group);
    }
}

/* ---- MAY STOP -------------------------------------------------------------------------------- */

static void judge_may_stop(struct tn__answer_judge *judge, const struct tn__sight *sight)
{
    const struct tn__members_truth *truth = judge->truth;
    tn_node_id id = (tn_node_id)sight->word;
    uint32_t stopped = tn__truth_stopped(truth);
    for (uint32_t g = 0; g < judge->world->options.groups_count; g++) {
        uint32_t unsound =
            tn__truth_unsound(truth, sight->process, g) | tn__truth_slow(truth, sight->process, g);
        if (tn__truth_survives(truth, g, unsound) &&
            !tn__truth_survives(truth, g, unsound | tn__truth_bit(id))) {
            BROKEN("Z5.may_stop", "member %u may stop, and log %u has no quorum without it", id, g);
        } else if (tn__truth_survives(truth, g, stopped)) {
            (void)TN_ALLOWS(judge->world, UNNOTICED_FAULT,
                            !tn__truth_survives(truth, g, stopped | tn__truth_bit(id)));
        }
    }
}

/* ---- Observing ------------------------------------------------------------------------------- */

static void see_for_answers(void *context, const struct tn__sight *sight)
{
    struct tn__answer_judge *judge = context;
    const struct tn__obstacle *obstacle = sight->obstacle;
    if ((obstacle == NULL && sight->kind != TN_SIGHT_MAY_STOP) ||
        TN_ALLOWS(judge->world, OLD_ROSTER, has_old_roster(judge, sight))) {
        return;
    }
    if (obstacle == NULL) {
        judge_may_stop(judge, sight);
    } else if (sight->kind == TN_SIGHT_MEMBER_WAITS) {
        see_member_obstacle(judge, sight);
    } else if (sight->kind == TN_SIGHT_GROUP_WAITS) {
        (obstacle->kind == TN_OBSTACLE_NONE ? judge_settled : judge_wait)(judge, sight);
    } else if (!tn__obstacle_is_true(judge->truth, sight->process, *obstacle, sight->order)) {
        object_to(judge, sight, "Z6", "the reason of a refusal is false");
    }
}

struct tn__answer_judge *tn__answer_judge_new(const struct tn__members_truth *truth)
{
    struct tn__answer_judge *judge = malloc(sizeof(*judge));
    tn_assert(judge != NULL);
    *judge = (struct tn__answer_judge){.world = truth->world, .truth = truth};
    if (truth->world->options.changes != 0) {
        tn__world_observe(truth->world, see_for_answers, judge);
    }
    return judge;
}
