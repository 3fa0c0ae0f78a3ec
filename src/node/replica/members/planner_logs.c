/* The planner: each log gets the members that the cluster log has decided for it (G2). */
#include "node/replica/members/planner_internal.h"

static tn_member_set storing_voters(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    return group->log.voters & ~(is_cluster(group) ? 0 : seen->roster->witnesses); /* X9 */
}

bool tn__plan_can_store(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    tn_member_set sound = storing_voters(seen, group) & ~tn__unsound(group);
    return sound == storing_voters(seen, group) || is_majority(sound, group->log.voters);
}

struct tn__step tn__plan_check_stored(const struct tn__seen *seen,
                                      const struct tn__seen_group *group)
{
    if (group->log.is_stored) {
        return done;
    }
    return tn__plan_can_store(seen, group)
               ? under_way(group)
               : tn__plan_check_sound(seen, group, storing_voters(seen, group));
}

/* Can the voters of the placement take the log over? A damaged voter can be repaired only by the
 * current voters (W3). `learners` have to catch up first (X8). */
static struct tn__step check_reach(const struct tn__seen *seen, const struct tn__seen_group *group,
                                   tn_member_set learners)
{
    tn_member_set voters = group->placement.voters;
    tn_member_set able = group->log.able & ~tn__unsound(group);
    tn_member_set lacking = learners & ~(able & group->log.caught_up);
    if (!is_majority(able, voters)) {
        return tn__plan_check_proven(seen, group, voters & ~able);
    }
    struct tn__step step = tn__plan_check_sound(seen, group, lacking);
    return is_done(step) && lacking != 0
               ? waiting(seen, TN_OBSTACLE_CATCHING_UP, group->placement.key, lacking)
               : step;
}

/* G9: has a member failed after the last step, while the log's present voters can still go on? */
static bool must_undo(const struct tn__seen *seen, const struct tn__seen_group *group,
                      tn_member_set promoted)
{
    const struct tn__seen_log *log = &group->log;
    bool has_open_step = is_placed(group) && group->placement.voters != log->voters;
    bool can_go_back =
        (log->voters & ~group->placement.members) == 0 && is_majority(log->able, log->voters);
    return log->leads && has_open_step && can_go_back &&
           !is_done(check_reach(seen, group, promoted));
}

struct tn__step tn__plan_log(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    const struct tn__placement *placement = &group->placement;
    const struct tn__seen_log *log = &group->log;
    const struct tn__obstacle quorum = tn__plan_quorum(seen, group);
    if (quorum.kind != TN_OBSTACLE_NONE) {
        return (struct tn__step){.kind = TN_STEP_WAIT, .why = quorum};
    }
    bool is_followed = log->is_open ? log->is_followed : log->voters == placement->voters;
    if (is_followed && (log->is_in_force || !log->is_open)) {
        return done;
    }
    if (!is_majority(~tn__unsound(group), log->voters)) {
        return tn__plan_check_sound(seen, group, log->voters);
    }
    if (log->is_open && !log->is_in_force) {
        return under_way(group);
    }
    bool must_learn = is_placed(group) || seen->roster->witnesses != 0;
    tn_member_set promoted = must_learn ? placement->voters & ~log->voters : 0;
    if (must_undo(seen, group, promoted)) {
        return (struct tn__step){.kind = TN_STEP_UNDO};
    }
    if ((placement->voters & log->unnamed) != 0) {
        return step_if(!log->is_changing, TN_STEP_ENROL, group, 0);
    }
    struct tn__step step = check_reach(seen, group, promoted & ~seen->roster->leaving);
    if (!is_done(step)) {
        return step;
    }
    if (log->settings != TN_OBSTACLE_NONE) {
        return waiting(seen, log->settings, placement->key, 0);
    }
    return step_if(log->leads && !(must_learn && log->is_changing), TN_STEP_CONFIGURE, group, 0);
}

struct tn__step tn__plan_check_log(const struct tn__seen *seen, const struct tn__seen_group *group)
{
    struct tn__step step = tn__plan_log(seen, group);
    return tn__step_acts(step) ? under_way(group) : step;
}

struct tn__step tn__plan_check_logs(const struct tn__seen *seen, uint32_t demands)
{
    if (seen->closed_of_all != TN_NO_GROUP) {
        return waiting(seen, TN_OBSTACLE_CLOSED, seen->closed_of_all, seen->own);
    }
    bool with_lost = (demands & WITH_LOST) != 0;
    bool with_stored = (demands & WITH_STORED) != 0;
    struct tn__step step = done;
    for (uint32_t i = 0; i <= seen->groups_count && is_done(step); i++) {
        const struct tn__seen_group *group = log_on_all(seen, i);
        if (group != NULL && (with_lost || !tn__plan_is_lost(seen, group))) {
            step = tn__plan_check_log(seen, group);
            step = is_done(step) && with_stored ? tn__plan_check_stored(seen, group) : step;
        }
    }
    bool have_moved = !with_stored || is_majority(seen->moved, seen->roster->voters);
    return is_done(step) && !have_moved ? under_way(&seen->cluster) : step;
}

struct tn__step tn__plan_wait_for_actor(const struct tn__seen *seen, tn_member_set actors,
                                        struct tn__step otherwise)
{
    if (seen->closed_of_all != TN_NO_GROUP && (actors & seen->own) != 0) {
        return waiting(seen, TN_OBSTACLE_CLOSED, seen->closed_of_all, seen->own);
    }
    for (uint32_t i = 0; i < seen->groups_count; i++) {
        const struct tn__seen_group *group = log_on_all(seen, i);
        tn_member_set closed = group != NULL ? actors & group->soundness.closed : 0;
        if (closed != 0) {
            return waiting(seen, TN_OBSTACLE_CLOSED, group->placement.key, closed);
        }
    }
    return otherwise;
}
