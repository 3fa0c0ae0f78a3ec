/* The rule of spread.h.
 *
 * The members do not count how many groups each of them leads, because they would act on different
 * counts. Nor does the preferred voter ask with a better priority: the program may use all 16
 * priorities, and a member without the option would outrank the others. */
#include "node/replica/spread.h"

#include <string.h>

#include "common/base/assert.h"
#include "paxos/lease/quorum.h"
#include "node/replica/members/membership.h"

#define SPREAD_CHECKS_PER_LEASE 4U

/* A candidate asks again after the acceptors' grant and a back-off: within so many grants. */
#define REQUEST_GAP_GRANTS 3U

/* ---- The preferred voter --------------------------------------------------------------------- */

/* A member that is being replaced has the name of its successor, and a lower id. */
static bool is_sorted_before(const struct tn__roster *roster, uint32_t place, uint32_t other)
{
    int order = strcmp(roster->names[place], roster->names[other]);
    return order != 0 ? order < 0 : roster->ids[place] < roster->ids[other];
}

static uint32_t count_sorted_before(const struct tn__roster *roster, tn_member_set members,
                                    uint32_t place)
{
    uint32_t count = 0;
    for (; members != 0; members &= members - 1) {
        count += is_sorted_before(roster, (uint32_t)__builtin_ctz(members), place);
    }
    return count;
}

int32_t tn__spread_preferred(const struct tn__roster *roster, tn_member_set voters,
                             uint32_t version, uint32_t id)
{
    bool is_outdated = roster->version != 0 && roster->version < version;
    if (is_outdated || tn__members_meant(roster, voters, version) != voters) {
        return -1;
    }
    tn_member_set full = voters & ~roster->witnesses;
    for (tn_member_set left = full; left != 0; left &= left - 1) {
        int32_t place = __builtin_ctz(left);
        if (count_sorted_before(roster, full, (uint32_t)place) == id % tn__members_in(full)) {
            return place;
        }
    }
    return -1;
}

/* ---- Catching up ----------------------------------------------------------------------------- */

bool tn__spread_ask(struct tn__spread *spread, uint32_t member, uint64_t executed, tn_time now,
                    tn_time lease_ns)
{
    tn_assert(member < TN_MEMBERS_MAX && executed != 0);
    tn_time period_ns = lease_ns / SPREAD_CHECKS_PER_LEASE;
    if (spread->check_at == 0) {
        *spread = (struct tn__spread){.check_at = now + period_ns, .executed = executed};
    }
    spread->asked_at = now;
    spread->favoured |= tn__member_bit(member);
    /* The reply to the last check may still be on its way. */
    tn_time replied_at = spread->caught_up_at[member];
    return replied_at != 0 && now - replied_at <= 2 * period_ns;
}

tn_member_set tn__spread_check(struct tn__spread *spread, uint64_t executed, tn_time now,
                               tn_time lease_ns, tn_time acceptor_ns)
{
    tn_assert(spread->check_at != 0 && spread->check_at <= now);
    if ((now - spread->asked_at) / REQUEST_GAP_GRANTS >= acceptor_ns) {
        *spread = (struct tn__spread){0};
        return 0;
    }
    spread->mark = spread->executed;
    spread->executed = executed;
    spread->check_at = now + lease_ns / SPREAD_CHECKS_PER_LEASE;
    return spread->favoured;
}

void tn__spread_record_reply(struct tn__spread *spread, uint32_t member, uint64_t slot, tn_time now)
{
    tn_assert(member < TN_MEMBERS_MAX);
    spread->caught_up_at[member] = spread->mark != 0 && slot >= spread->mark ? now : 0;
}
