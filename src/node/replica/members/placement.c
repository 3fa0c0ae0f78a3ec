/* The rules of placement.h. */
#include "node/replica/members/placement.h"

#include <tenure/error.h>

#include "paxos/lease/quorum.h"
#include "node/replica/members/membership.h"

/* X2: each majority of the voters must include a full member. */
static bool can_govern(const struct tn__roster *roster, tn_member_set voters)
{
    return voters != 0 && tn__has_full_majorities(voters, roster->witnesses);
}

struct tn__placement tn__placement_of_all(const struct tn__roster *roster, uint32_t key)
{
    return (struct tn__placement){.key = key,
                                  .members = tn__roster_members(roster),
                                  .voters = tn__roster_voters(roster),
                                  .leaving = roster->leaving};
}

struct tn__placement tn__placement_resolve(const struct tn__placement *decided,
                                           const struct tn__roster *roster)
{
    struct tn__placement placement = *decided;
    placement.members = tn__members_meant(roster, decided->members, decided->version);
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
        placement.leaving |= tn__first_member(leavers);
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

struct tn__placement tn__placement_change(const struct tn__placement *from, tn_member_set added,
                                          tn_member_set removed)
{
    struct tn__placement to = *from;
    to.members |= added;
    to.leaving = (from->leaving | (removed & from->members)) & ~added;
    to.is_followed = 0;
    return to;
}

/* ---- Questions ------------------------------------------------------------------------------- */

/* An earlier configuration may have the same members. So until the placement is marked as followed,
 * the version must match too. Only that shows that no proposal for an earlier placement can still
 * be committed. */
bool tn__placement_governs(const struct tn__placement *placement, const struct tn__roster *roster,
                           const struct tn_log_configuration *newest)
{
    return newest->voters == placement->voters &&
           newest->learners == (placement->members & ~placement->voters) &&
           tn__members_meant(roster, placement->members, newest->version) == placement->members &&
           (placement->is_followed != 0 || newest->version >= placement->version);
}

/* After a start, the placement may be older than the group's log, because the member was added
 * again. It must not delete then. The data of a dissolved group stays until a program deletes
 * it. */
bool tn__placement_releases(const struct tn__placement *placement, uint32_t place,
                            uint32_t configuration)
{
    return tn__placement_excludes(placement, place) && placement->members != 0 &&
           configuration <= placement->version;
}
