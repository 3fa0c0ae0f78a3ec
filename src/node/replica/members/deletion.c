/* The rules of deletion.h. */
#include "node/replica/members/deletion.h"

#include "paxos/lease/quorum.h"

bool tn__deletion_is_allowed(const struct tn__placement *placement, uint32_t key, uint32_t place)
{
    return placement->members == 0 || key != placement->key ||
           !tn__placement_excludes(placement, place);
}

bool tn__deletion_holds_up(const struct tn__placement *placement, uint32_t key)
{
    return placement->key < key && (placement->members != 0 || placement->awaits_refounding != 0);
}

/* A member that is away reports nothing, but has left a placed group if it has deleted it. A voter
 * also leaves because it is replaced, so a learner that stays keeps the group alive. */
static bool ends_the_group(const struct tn__placement *placement, const struct tn__roster *roster,
                           tn_member_set deleters, tn_member_set own)
{
    tn_member_set full = placement->members & ~roster->witnesses;
    if ((full & placement->voters & ~deleters) == 0) {
        return true;
    }
    return placement->version == 0
               ? tn__quorum_reached(deleters & placement->voters, placement->voters)
               : (own & placement->voters) != 0 && (full & ~placement->leaving & ~own) == 0;
}

bool tn__deletion_next(const struct tn__placement *placement, const struct tn__roster *roster,
                       tn_member_set deleters, uint32_t place, struct tn__placement *next)
{
    tn_member_set own = tn__member_bit(place) & deleters & placement->members;
    if (own != 0 && ends_the_group(placement, roster, deleters, own)) {
        *next =
            (struct tn__placement){.key = placement->key, .is_followed = placement->version == 0};
        return true;
    }
    /* Z2: if a learner left, the member that it was to replace would leave without a successor. */
    bool is_awaited = (own & placement->voters) == 0 &&
                      (placement->leaving & ~roster->witnesses & ~deleters) != 0;
    *next = tn__placement_change(placement, 0, is_awaited ? 0 : own);
    return placement->version != 0 && next->leaving != placement->leaving;
}
