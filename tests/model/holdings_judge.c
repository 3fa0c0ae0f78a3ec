/* See holdings_internal.h. */
#include "model/holdings_internal.h"

bool holdings_can_resume(const struct holdings *state, uint32_t group, tn_member_set members)
{
    const struct holdings_group *one = &state->groups[group];
    uint32_t slot = one->last;
    members &= ~(tn_member_set)(one->damaged | state->lost);
    while (slot > 0 && (holdings_holders(state, group, slot) & members) == 0) {
        slot--;
    }
    for (uint32_t i = 0; i < PLACES; i++) {
        if (slot == 0 || ((members & state->witnesses & BIT(i)) != 0 && one->stored[i] > slot)) {
            return false;
        }
    }
    for (; slot <= one->last; slot++) {
        if (!is_majority(members, one->log[slot].voters)) {
            return false;
        }
    }
    return true;
}

/* Z1 in one log. A newcomer is sound, and may fail at once unless all voters are sound. */
static bool takes_quorum(tn_member_set sound, tn_member_set voters, tn_member_set member)
{
    tn_member_set counted = (voters & ~sound) == 0 ? sound : sound & ~member;
    return is_majority(sound, voters) &&
           (!is_majority(counted, voters ^ member) || (member & ~voters & ~sound) != 0);
}

/* The same, also for a majority of quick voters. */
static bool takes_any_quorum(const struct holdings *state, tn_member_set sound,
                             tn_member_set voters, tn_member_set member)
{
    return takes_quorum(sound, voters, member) ||
           takes_quorum(sound & ~(tn_member_set)state->slow, voters, member);
}

void holdings_judge_step(struct holdings *state, const struct tn__placement *placement,
                         struct tn__step step)
{
    bool is_cluster = placement->key == TN_NO_GROUP;
    bool changes_vote = step.kind == TN_STEP_GIVE_VOTE || step.kind == TN_STEP_TAKE_VOTE;
    tn_member_set sound = is_cluster ? up_of(state) : holdings_able(state, placement->key);
    bool breaks = changes_vote && takes_any_quorum(state, sound, placement->voters, step.member);
    for (uint32_t i = 0; i < state->groups_count && is_cluster && changes_vote; i++) {
        breaks = breaks ||
                 (state->groups[i].placed.version == 0 && holdings_has_leader(state, i) &&
                  takes_any_quorum(state, holdings_able(state, i), placement->voters, step.member));
    }
    if (breaks && state->unnoticed == 0) {
        state->broken = BREAKS_Z1;
    }
    tn_member_set voteless = state->witnesses | state->followers | state->held;
    tn_member_set added = placement->members & ~(placement->voters | placement->leaving | voteless);
    tn_member_set copies = step.kind == TN_STEP_TAKE_VOTE ? sound & ~(tn_member_set)state->slow
                           : step.kind == TN_STEP_RELEASE ? ~(tn_member_set)state->lost
                                                          : 0;
    /* Beside a lone voter no learner can vote. A member without a vote does not wait for that. */
    bool lacks_third = step.kind == TN_STEP_RELEASE && tn__members_in(state->roster.voters) == 1;
    if (!is_cluster && !lacks_third && added != 0 &&
        (step.member & copies & ~(tn_member_set)state->witnesses) != 0) {
        state->broken = BREAKS_Z2;
    }
}

/* Can the rest of these members go on in each log in which all of them can? */
static bool can_spare(const struct holdings *state, tn_member_set all, tn_member_set member)
{
    tn_member_set rest = all & ~member;
    bool goes_on =
        !is_majority(all, state->roster.voters) || is_majority(rest, state->roster.voters);
    for (uint32_t i = 0; i < state->groups_count; i++) {
        tn_member_set members = holdings_placement(state, i).members;
        goes_on = goes_on && (!holdings_can_resume(state, i, members & all) ||
                              holdings_can_resume(state, i, members & rest));
    }
    return goes_on;
}

/* Z5: if any member reports that another one may stop, the rest can go on without that one. They
 * need no slow member for it, unless they did before. */
static bool may_stop_is_true(const struct holdings *state)
{
    struct tn__obstacle why[TN_MEMBERS_MAX];
    tn_member_set may_stop = 0;
    for (tn_member_set left = up_of(state) & ~(tn_member_set)state->witnesses; left != 0;
         left &= left - 1) {
        may_stop |= tn__plan_may_stop(
            holdings_see(state, (uint32_t)__builtin_ctz(left), HOLDINGS_GROUPS), why);
    }
    for (may_stop &= up_of(state); may_stop != 0; may_stop &= may_stop - 1) {
        tn_member_set member = tn__first_member(may_stop);
        if (!can_spare(state, up_of(state), member) ||
            (state->slow != 0 &&
             !can_spare(state, up_of(state) & ~(tn_member_set)state->slow, member))) {
            return false;
        }
    }
    return true;
}

const char *holdings_judge(const struct holdings *state)
{
    static const char *const invariants[] = {NULL, "inv.G4", "inv.G10", "inv.X8", "Z1", "Z2", "Z3"};
    if (state->broken != 0) {
        return invariants[state->broken];
    }
    if (!tn__has_full_majorities(state->roster.voters, state->witnesses)) {
        return "inv.X2";
    }
    for (uint32_t i = 0; i < state->groups_count; i++) {
        const struct holdings_group *group = &state->groups[i];
        tn_member_set members = holdings_placement(state, i).members;
        if (members != 0 &&
            !tn__has_full_majorities(group->log[group->last].voters, state->witnesses)) {
            return "inv.X2";
        }
        if (members != 0 && group->is_doomed == 0 && !holdings_can_resume(state, i, members)) {
            return "inv.G10";
        }
    }
    return state->unnoticed != 0 || may_stop_is_true(state) ? NULL : "Z5";
}

/* Does each member that should vote have its vote? In a group, a witness may stay a learner if X2
 * demands that. */
static bool has_all_votes(const struct holdings *state, tn_member_set members, tn_member_set voters)
{
    tn_member_set learners = members & ~(voters | state->followers | state->held);
    return learners == 0 ||
           ((learners & ~(tn_member_set)state->witnesses) == 0 &&
            !tn__has_full_majorities(voters | tn__first_member(learners), state->witnesses));
}

bool holdings_is_settled(const struct holdings *state)
{
    const struct holdings_configuration *roster = &state->roster;
    bool is_settled = (state->leaving | state->wanted | (state->lost & roster->members)) == 0 &&
                      (roster->members & ~(roster->voters | state->followers | state->held)) == 0;
    for (uint32_t i = 0; i < state->groups_count && is_settled; i++) {
        const struct holdings_configuration *last = &state->groups[i].log[state->groups[i].last];
        const struct tn__placement placement = holdings_placement(state, i);
        is_settled = placement.members == 0 ||
                     (placement.leaving == 0 && last->members == placement.members &&
                      last->voters == placement.voters && holdings_has_leader(state, i) &&
                      (placement.version == 0 || placement.is_followed != 0) &&
                      has_all_votes(state, placement.members, placement.voters));
    }
    return is_settled;
}
