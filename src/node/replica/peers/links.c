/* See links.h. */
#include "node/replica/peers/links.h"

#include "common/base/numbers.h"
#include "paxos/lease/quorum.h"

void tn__bulk_links_arriving(struct tn__bulk_links *links, uint32_t member, uint64_t bytes,
                             bool is_whole, tn_time now)
{
    struct tn__bulk_link *link = &links->to[member];
    if (!is_whole || bytes > TN_SHORT_COPY_BYTES_MAX) {
        links->pings.to[member].arrived_at = now;
    }
    link->heard_at = bytes >= TN_PROBE_BYTES ? now : link->heard_at;
    link->busy_at = bytes > TN_PROBE_BYTES ? now : link->busy_at;
    link->part_at = is_whole ? link->part_at : now;
    link->received += is_whole ? bytes : 0;
    link->partial = is_whole ? 0 : bytes;
}

bool tn__bulk_links_may_probe(const struct tn__bulk_links *links, uint32_t member)
{
    const struct tn__bulk_link *link = &links->to[member];
    return tn__larger(link->receipt.stamp, links->pings.to[member].confirmed) >= link->sent_before;
}

uint64_t tn__bulk_links_stamp(struct tn__bulk_links *links, uint32_t member, tn_time now)
{
    struct tn__bulk_link *link = &links->to[member];
    links->stamp = tn__larger(now, links->stamp + 1);
    link->sent_before = link->sent;
    link->sent = links->stamp;
    link->roster_probe = link->roster_probe != 0 ? link->roster_probe : now;
    return link->sent;
}

tn_member_set tn__bulk_links_tested(const struct tn__bulk_links *links)
{
    tn_member_set tested = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX && links->roster_version != 0; i++) {
        const struct tn__bulk_link *link = &links->to[i];
        uint64_t confirmed = tn__smaller(link->receipt.stamp, links->pings.to[i].confirmed);
        tested |=
            link->roster_probe != 0 && confirmed >= link->roster_probe ? tn__member_bit(i) : 0;
    }
    return tested;
}

void tn__bulk_links_disconnected(struct tn__bulk_links *links, uint32_t member)
{
    struct tn__bulk_link *link = &links->to[member];
    *link = (struct tn__bulk_link){.heard_at = link->heard_at,
                                   .busy_at = link->busy_at,
                                   .probed_at = link->probed_at,
                                   .received = link->received};
    tn__bulk_pings_forget(&links->pings, member);
}
