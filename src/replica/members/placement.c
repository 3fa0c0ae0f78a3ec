/* The rules of placement.h. */
#include "replica/members/placement.h"

#include <tenure/error.h>

#include "lease/quorum.h"
#include "replica/members/membership.h"

static tn_member_set lowest_of(tn_member_set members)
{
    return members & (~members + 1);
}

/* E12: those of `members` whose places have not changed hands since this version. */
static tn_member_set unchanged_since(const struct tn__roster *roster, tn_member_set members,
                                     uint32_t version)
{
    members &= tn__roster_members(roster);
    for (uint32_t i = 0; i < roster->count; i++) {
        members &= tn__members_means(roster, i, version) ? UINT32_MAX : ~tn__member_bit(i);
    }
    return members;
}

/* X2 */
static bool can_govern(const struct tn__roster *roster, tn_member_set voters)
{
    return voters != 0 && tn__has_full_majorities(voters, roster->witnesses);
}

/* The members that get no vote in the cluster, also after its pending changes, and so none in a
 * group. */
static tn_member_set find_voteless(const struct tn__roster *roster)
{
    const struct tn__members_view all = {.connected = UINT32_MAX};
    if (roster->ready == 0) {
        return roster->followers;
    }
    struct tn__roster later = *roster;
    for (tn_member_set voters; tn__members_next_voters(&later, &all, &voters);) {
        later.voters = voters; /* each member changes at most once */
        later.ready &= ~voters;
    }
    return roster->followers | later.ready;
}

struct tn__placement tn__placement_of_all(const struct tn__roster *roster, uint32_t key)
{
    return (struct tn__placement){.key = key,
                                  .members = tn__roster_members(roster),
                                  .voters = roster->voters,
                                  .leaving = roster->leaving};
}

struct tn__placement tn__placement_resolve(const struct tn__placement *decided,
                                           const struct tn__roster *roster)
{
    struct tn__placement placement = *decided;
    placement.members = unchanged_since(roster, decided->members, decided->version);
    placement.voters &= placement.members;
    placement.leaving &= placement.members;
    if (decided->version < roster->founded) { /* G4: only the survivor is left, or none */
        placement.voters = placement.members;
        placement.leaving = 0;
        placement.is_followed = 0;
    }
    tn_member_set leavers = placement.members & roster->leaving & ~placement.leaving;
    for (; leavers != 0; leavers &= leavers - 1) {
        int32_t successor = tn__roster_find_name(roster, roster->names[__builtin_ctz(leavers)]);
        placement.members |= tn__member_bit((uint32_t)successor) & ~roster->leaving;
        placement.leaving |= lowest_of(leavers);
        placement.is_followed = 0;
    }
    return placement;
}

/* ---- Requests -------------------------------------------------------------------------------- */

int tn__placement_found(const struct tn__roster *roster, uint32_t key, tn_member_set members,
                        struct tn__placement *to)
{
    *to = (struct tn__placement){
        .key = key, .members = members, .voters = members & roster->voters, .is_followed = 1};
    if ((members & roster->leaving) != 0) {
        return TN_ERROR_NOT_FOUND;
    }
    return can_govern(roster, to->voters) && can_govern(roster, members & ~roster->followers)
               ? TN_OK
               : TN_ERROR_LAST_VOTER;
}

int tn__placement_change(const struct tn__placement *from, const struct tn__roster *roster,
                         tn_member_set added, tn_member_set removed, struct tn__placement *to)
{
    *to = *from;
    to->members |= added;
    to->leaving = (from->leaving | (removed & from->members)) & ~added;
    to->is_followed = 0;
    tn_member_set staying = to->members & ~to->leaving & ~find_voteless(roster);
    if ((added & roster->leaving) != 0) {
        return TN_ERROR_NOT_FOUND;
    }
    if ((staying & ~roster->witnesses) == 0) {
        return TN_ERROR_ONLY_COPY;
    }
    return can_govern(roster, staying) ? TN_OK : TN_ERROR_LAST_VOTER;
}

void tn__placement_abandon(const struct tn__placement *from, const struct tn__roster *roster,
                           uint32_t place, struct tn__placement *to)
{
    *to = *from;
    to->leaving |= tn__member_bit(place);
    to->is_followed = 0;
    if ((to->voters & ~to->leaving & ~roster->witnesses) == 0) {
        *to = (struct tn__placement){.key = from->key};
    }
}

/* ---- Steps ----------------------------------------------------------------------------------- */

/* The learners that are to get a vote as soon as they can. X2 keeps surplus witnesses from it. */
static tn_member_set find_candidates(const struct tn__placement *placement,
                                     const struct tn__roster *roster)
{
    tn_member_set learners =
        placement->members & ~placement->voters & ~placement->leaving & ~find_voteless(roster);
    bool takes_witness = false;
    if ((learners & roster->witnesses) != 0) {
        tn_member_set voters = placement->voters | lowest_of(learners & roster->witnesses);
        takes_witness =
            can_govern(roster, voters) && can_govern(roster, voters & ~placement->leaving);
    }
    return takes_witness ? learners : learners & ~roster->witnesses;
}

/* The first of `leavers` without whose vote the group can go on, and keeps its state at a member
 * that can lead. */
static tn_member_set find_dispensable(const struct tn__placement *placement,
                                      const struct tn__roster *roster,
                                      const struct tn__placement_view *view, tn_member_set leavers)
{
    for (; leavers != 0; leavers &= leavers - 1) {
        tn_member_set rest = placement->voters & ~lowest_of(leavers);
        if (can_govern(roster, rest) && tn__quorum_reached(view->able & rest, rest) &&
            (rest & view->caught_up & roster->voters & ~roster->witnesses) != 0) {
            return lowest_of(leavers);
        }
    }
    return 0;
}

/* A dead voter goes first. A living one stays until its successors vote, if they are connected. */
static tn_member_set next_group_voters(const struct tn__placement *placement,
                                       const struct tn__roster *roster,
                                       const struct tn__placement_view *view)
{
    tn_member_set leavers = placement->voters & placement->leaving;
    tn_member_set dead = find_dispensable(placement, roster, view, leavers & ~view->connected);
    tn_member_set candidates = find_candidates(placement, roster);
    tn_member_set ready = candidates & roster->voters & view->able & view->caught_up; /* G9 */
    if (dead != 0) {
        return placement->voters & ~dead;
    }
    if ((candidates & view->connected) != 0) {
        return placement->voters | lowest_of(ready);
    }
    return placement->voters & ~find_dispensable(placement, roster, view, leavers);
}

/* A member has failed between a step and the configuration that follows it. */
static bool is_out_of_reach(const struct tn__placement *placement,
                            const struct tn__placement_view *view)
{
    tn_member_set promoted = placement->voters & ~view->voters;
    return placement->voters != view->voters &&
           (!tn__quorum_reached(view->able & placement->voters, placement->voters) ||
            (promoted & ~(view->able & view->caught_up)) != 0);
}

bool tn__placement_step(const struct tn__placement *from, const struct tn__roster *roster,
                        const struct tn__placement_view *view, struct tn__placement *to)
{
    *to = *from;
    to->is_followed = 0;
    if (!view->is_followed) { /* G10: only a step back is allowed */
        to->voters = view->voters;
        return is_out_of_reach(from, view) && (view->voters & ~from->members) == 0 &&
               tn__quorum_reached(view->able & view->voters, view->voters);
    }
    tn_member_set gone = from->leaving & ~from->voters;
    if (gone != 0 && view->is_stored) {
        to->members &= ~gone;
        to->leaving &= ~gone;
        return true;
    }
    to->voters = next_group_voters(from, roster, view);
    to->is_followed = to->voters == from->voters;
    return to->voters != from->voters || (from->is_followed == 0 && view->is_stored);
}

/* A damaged voter comes back with the help of the present voters only (W3). */
bool tn__placement_may_follow(const struct tn__placement *placement,
                              const struct tn__roster *roster,
                              const struct tn__placement_view *view)
{
    tn_member_set promoted = placement->voters & ~view->voters & ~roster->leaving;
    bool has_all_copies = roster->witnesses == 0 && placement->version == 0;
    return tn__quorum_reached(view->able & placement->voters, placement->voters) &&
           (has_all_copies || (!view->is_changing && (promoted & ~view->caught_up) == 0));
}

/* ---- Questions ------------------------------------------------------------------------------- */

bool tn__placement_is_settled(const struct tn__placement *placement,
                              const struct tn__roster *roster)
{
    return placement->members == 0 || (placement->is_followed != 0 && placement->leaving == 0 &&
                                       find_candidates(placement, roster) == 0);
}

bool tn__placement_has_changed(const struct tn__placement *placement,
                               const struct tn__roster *roster, tn_member_set added,
                               tn_member_set removed)
{
    return placement->is_followed != 0 && (placement->members & removed) == 0 &&
           (added & (~placement->members | find_candidates(placement, roster))) == 0;
}

tn_member_set tn__placement_needed(const struct tn__placement *placement,
                                   const struct tn__roster *roster, bool has_successor)
{
    tn_member_set full = placement->voters & ~roster->witnesses;
    tn_member_set staying = placement->members & ~placement->leaving & ~find_voteless(roster);
    staying &= placement->voters | ~roster->witnesses; /* X2: a surplus witness stays a learner */
    tn_member_set needed = tn__members_in(full) == 1 ? full : 0;
    for (tn_member_set left = has_successor ? 0 : staying & ~roster->witnesses; left != 0;
         left &= left - 1) {
        needed |= can_govern(roster, staying & ~lowest_of(left)) ? 0 : lowest_of(left);
    }
    return needed;
}

/* The group's log may lack the last step, and so have one voter more or less. */
void tn__placed_members_add(struct tn__placed_members *all, const struct tn__placement *placement,
                            const struct tn__roster *roster)
{
    uint32_t staying = tn__members_in(placement->voters & ~roster->leaving & ~roster->witnesses);
    all->members |= placement->members;
    all->last |= staying + placement->is_followed < 2 ? placement->members : 0;
}

/* An earlier configuration may have the same members. While a step is open, only the version shows
 * that no proposal for an earlier placement can follow. */
bool tn__placement_governs(const struct tn__placement *placement, const struct tn__roster *roster,
                           const struct tn_log_configuration *newest)
{
    return newest->voters == placement->voters &&
           newest->learners == (placement->members & ~placement->voters) &&
           unchanged_since(roster, placement->members, newest->version) == placement->members &&
           (placement->is_followed != 0 || newest->version >= placement->version);
}

/* After a start, a member may have an older placement than its log of the group: it was added
 * again. The data of a dissolved group stay until a program deletes them. */
bool tn__placement_releases(const struct tn__placement *placement, uint32_t place,
                            uint32_t configuration)
{
    return tn__placement_excludes(placement, place) && placement->members != 0 &&
           configuration <= placement->version;
}
