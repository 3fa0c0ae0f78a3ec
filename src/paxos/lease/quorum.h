/* Majorities of a set of voters; answers are remembered as sets, never counted. */
#ifndef TN_LEASE_QUORUM_H
#define TN_LEASE_QUORUM_H

#include <stdbool.h>
#include <stdint.h>

#include <tenure/types.h>

#include "common/base/assert.h"

static inline uint32_t tn__members_in(tn_member_set set)
{
    return (uint32_t)__builtin_popcount(set);
}

static inline tn_member_set tn__member_bit(uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    return (tn_member_set)1 << member;
}

/* The member with the lowest place, as a set. */
static inline tn_member_set tn__first_member(tn_member_set set)
{
    return set & (~set + 1);
}

static inline tn_member_set tn__members_all(uint32_t members_count)
{
    tn_assert(members_count >= 1 && members_count <= TN_MEMBERS_MAX);
    return ((tn_member_set)1 << members_count) - 1;
}

/* The smallest size of a majority. */
static inline uint32_t tn__quorum_size(tn_member_set voters)
{
    return tn__members_in(voters) / 2 + 1;
}

/* Are the members of the set a majority of the voters? */
static inline bool tn__quorum_reached(tn_member_set set, tn_member_set voters)
{
    tn_assert((set & ~voters) == 0);
    return tn__members_in(set) >= tn__quorum_size(voters);
}

/* Can the voters outside the set no longer be a majority? */
static inline bool tn__quorum_ruled_out(tn_member_set against, tn_member_set voters)
{
    tn_assert((against & ~voters) == 0);
    return tn__members_in(voters & ~against) < tn__quorum_size(voters);
}

#endif
