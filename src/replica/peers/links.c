/* See links.h. */
#include "replica/peers/links.h"

#include "base/numbers.h"
#include "lease/quorum.h"
#include "replica/peers/delays.h"

/* A probe time matters from this part of L on: as the usual delay, it can excuse a slow member. */
#define NOTABLE_PARTS 8U

/* Such a probe time is measured again after so many lease times. */
#define TIMING_LEASES 5U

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
    link->unconfirmed_since = link->unconfirmed_since != 0 ? link->unconfirmed_since : link->sent;
    if (link->timing.stamp == 0) {
        link->timing.stamp = link->sent;
        link->timing.received = link->receipt.received;
    }
    return link->sent;
}

tn_time tn__bulk_link_lateness(const struct tn__bulk_link *link, tn_time now)
{
    return link->unconfirmed_since != 0 ? now - tn__smaller(now, link->unconfirmed_since) : 0;
}

struct tn__receipt tn__bulk_links_receipt(const struct tn__bulk_links *links, uint32_t member,
                                          tn_time now)
{
    const struct tn__bulk_link *link = &links->to[member];
    return (struct tn__receipt){
        .stamp = link->arrived,
        .received = link->received + link->partial,
        .late_ns = tn__bulk_link_lateness(link, now),
        .test_id = link->test.id,
        .passed = link->test.passed,
    };
}

void tn__bulk_links_take_receipt(struct tn__bulk_links *links, uint32_t member,
                                 const struct tn__receipt *receipt, tn_time now)
{
    struct tn__bulk_link *link = &links->to[member];
    link->receipt = *receipt;
    link->receipt_at = now;
    /* A later stamp than any that was sent is one of a former process, which had another clock. */
    link->receipt.stamp = receipt->stamp <= link->sent ? receipt->stamp : 0;
    receipt = &link->receipt;
    /* The probe after the confirmed one was sent at most L / 2 later. */
    link->unconfirmed_since =
        receipt->stamp >= link->sent ? 0 : tn__larger(link->unconfirmed_since, receipt->stamp);
}

void tn__bulk_link_time_probe(struct tn__bulk_link *link, tn_time distance_ns, tn_time lease_ns,
                              tn_time now)
{
    struct tn__probe_timing *timing = &link->timing;
    const struct tn__receipt *receipt = &link->receipt;
    if (receipt->stamp <= timing->measured) {
        return;
    }
    tn_time took_ns = now - tn__smaller(now, receipt->stamp + distance_ns);
    bool is_timed = timing->stamp != 0 && receipt->stamp >= timing->stamp;
    timing->stamp = is_timed ? 0 : timing->stamp;
    if (tn__delay_is_slow(took_ns, 0, lease_ns)) {
        if (!is_timed || !timing->was_late) {
            timing->was_late = timing->was_late || is_timed;
            return;
        }
        uint64_t bytes = receipt->received - tn__smaller(receipt->received, timing->received);
        took_ns /= tn__larger(bytes / TN_PROBE_BYTES, 1);
    }
    timing->measured = receipt->stamp;
    timing->probe_ns = took_ns;
    timing->was_late = false;
}

tn_time tn__bulk_link_timing_gap(const struct tn__bulk_link *link, bool is_untested,
                                 tn_time lease_ns)
{
    if (is_untested || link->timing.was_late) {
        return link->unconfirmed_since != 0 ? lease_ns : 0;
    }
    return link->timing.probe_ns >= lease_ns / NOTABLE_PARTS ? TIMING_LEASES * lease_ns
                                                             : TN_TIME_NEVER;
}

tn_member_set tn__bulk_links_tested(const struct tn__bulk_links *links)
{
    tn_member_set tested = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX && links->roster_version != 0; i++) {
        tested |= links->to[i].timing.measured > links->roster_stamp ? tn__member_bit(i) : 0;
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
