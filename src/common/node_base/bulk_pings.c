#include "common/node_base/bulk_pings.h"

#include <stddef.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"

/* A ping can be lost. It is repeated after three times the wait so far, within these limits. */
#define PING_GAP_FACTOR 3U
#define PING_GAP_NS_MIN (20 * TN_MILLISECOND)
#define PING_GAP_NS_MAX (500 * TN_MILLISECOND)

/* Frames count as arriving for so long after their last part. */
#define ARRIVING_NS TN_SECOND

static bool answers_pings(const struct tn__bulk_pings *pings, uint32_t member)
{
    return pings != NULL && member < TN_MEMBERS_MAX && (pings->members >> member & 1U) != 0;
}

static tn_time next_ping_at(const struct tn__bulk_ping *ping)
{
    tn_time gap_ns = PING_GAP_FACTOR * (ping->last_at - ping->first_at);
    return ping->last_at + tn__smaller(tn__larger(gap_ns, PING_GAP_NS_MIN), PING_GAP_NS_MAX);
}

void tn__bulk_pings_request(struct tn__bulk_pings *pings, uint32_t member, tn_time now)
{
    tn_assert(member < TN_MEMBERS_MAX);
    struct tn__bulk_ping *ping = &pings->to[member];
    ping->first_at = ping->first_at != 0 ? ping->first_at : now;
    ping->last_at = now;
    pings->due |= (tn_member_set)1 << member;
}

tn_time tn__bulk_pings_await_sent(struct tn__bulk_pings *pings, uint32_t member, tn_time sent_at,
                                  tn_time now)
{
    if (!answers_pings(pings, member) || pings->to[member].confirmed >= sent_at) {
        return 0;
    }
    const struct tn__bulk_ping *ping = &pings->to[member];
    if (ping->first_at == 0 || now >= next_ping_at(ping)) {
        tn__bulk_pings_request(pings, member, now);
    }
    return next_ping_at(ping);
}

tn_time tn__bulk_pings_await_answer(struct tn__bulk_pings *pings, uint32_t member,
                                    tn_time overdue_at, tn_time now)
{
    tn_time arrived_at = answers_pings(pings, member) ? pings->to[member].arrived_at : 0;
    bool is_arriving = arrived_at != 0 && now < arrived_at + ARRIVING_NS;
    return is_arriving ? tn__bulk_pings_await_sent(pings, member, overdue_at, now) : 0;
}

void tn__bulk_pings_take_pong(struct tn__bulk_pings *pings, uint32_t member, tn_time sent_at)
{
    tn_assert(member < TN_MEMBERS_MAX);
    struct tn__bulk_ping *ping = &pings->to[member];
    if (sent_at > ping->last_at) {
        return; /* for a former process, which had another clock */
    }
    ping->confirmed = tn__larger(ping->confirmed, sent_at);
    ping->first_at = sent_at == ping->last_at ? 0 : ping->first_at;
}

void tn__bulk_pings_forget(struct tn__bulk_pings *pings, uint32_t member)
{
    tn_assert(member < TN_MEMBERS_MAX);
    pings->members &= ~((tn_member_set)1 << member);
    pings->due &= pings->members;
    pings->to[member] = (struct tn__bulk_ping){0};
}
